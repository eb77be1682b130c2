-- Small writes and their undo. No other script uses ground_time_rules.
--: clients nodes
--: maybe-empty
DELETE FROM airports WHERE code = 'WAW';
--: covers Bound::Insert ConflictAction::Nothing
INSERT INTO airports (code) VALUES ('WAW'), ('FRA') ON CONFLICT DO NOTHING;
--: covers ConflictAction::Update
INSERT INTO airports (code, time_zone) VALUES ('WAW', 'Europe/Warsaw')
  ON CONFLICT (code) DO UPDATE SET time_zone = excluded.time_zone;
--: fails 23505
INSERT INTO airports (code) VALUES ('WAW');
--: covers Bound::With
WITH changed AS (UPDATE airports SET minimum_ground_time = '1 hour' WHERE code = 'WAW' RETURNING code)
  INSERT INTO ground_time_rules (airport, aircraft_type, minimum_ground_time)
  SELECT code, '359', interval '2 hours' FROM changed;
SELECT now() - interval '1 second' AS began \gset
SET rotabase.note = '{unique}';
SET rotabase.verdict = on;
--: covers Bound::Truncate
TRUNCATE ground_time_rules;
SELECT id AS change FROM changes WHERE changed_at >= '{began}' AND note = '{unique}' \gset
SELECT count(*) FROM violations_of_change('{change}');
--: covers Bound::Call ProcedureId::Undo
CALL undo('{change}');
TABLE ground_time_rules;
