-- Each query must return the same rows on all servers after the load, in any order.
TABLE airports;
TABLE airplanes;
TABLE rotations;
TABLE airplane_rotations;
TABLE legs;
TABLE schedule_violations;
--: maybe-empty
TABLE maintenance_periods;
--: maybe-empty
TABLE ground_time_rules;
--: maybe-empty
TABLE filed_legs;
TABLE leg_details;
--: maybe-empty
TABLE unregistered_airports;
--: maybe-empty
TABLE scenarios;
SELECT * FROM pg_roles;
--: maybe-empty
TABLE pg_auth_members;
--: maybe-empty
TABLE pg_db_role_setting;
SELECT * FROM pg_views WHERE schemaname = 'public';
SELECT relname, relacl, obj_description(oid, 'pg_class') FROM pg_class WHERE relnamespace = 'public'::regnamespace;
-- The history grows with the duration, so only its checksums are compared.
SELECT shard, count(*), max(position), sum(hashtext(e::text)) FROM events e GROUP BY shard;
SELECT count(*), sum(hashtext(c::text)) FROM changes c;
