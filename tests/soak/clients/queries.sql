-- Queries of the schedule, its history and the catalog.
--: clients nodes replica joined
SET rotabase.consistency = strong;
--: covers Bound::Query
SELECT now() AS began \gset
TABLE schedule_violations;
SELECT name, count(*), rank() OVER (ORDER BY count(*)) FROM legs JOIN rotations r ON r.id = rotation_id GROUP BY name;
--: covers Bound::Explain
EXPLAIN ANALYZE SELECT * FROM airplane_legs;
SELECT sum(seats) FROM legs JOIN leg_details ON leg_id = id WHERE carrier = 'SH';
SELECT * FROM flight_series WHERE carrier = 'SH';
SELECT * FROM legs FOR SYSTEM_TIME AS OF '{began}' WHERE carrier = 'SH';
SELECT count(*) FROM changes_since('{began}');
SELECT * FROM leg_history WHERE leg_id = md5('leg4')::uuid LIMIT 10;
SELECT * FROM changes ORDER BY changed_at DESC LIMIT 10;
SET rotabase.consistency = eventual;
SELECT viewname FROM pg_views;
SELECT * FROM pg_stat_activity LEFT JOIN pg_locks USING (pid);
TABLE rotabase.projections;
