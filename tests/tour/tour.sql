-- The tour of scripts/run.sh. psql prints each of the following statements and comments.
\set ON_ERROR_STOP on
\set QUIET on
\pset footer off
\pset pager off
\set QUIET off
\set ECHO all
-- 1. Load minimum ground times, flights from an SSIM file, and rotations (the sequences of legs for one airplane).
\copy airports from 'tests/tour/airports.csv' with (format csv, header)
\copy ssim from 'tests/data/ssim/example_local.ssim'
\copy leg_rotations from 'tests/tour/leg_rotations.csv' with (format csv, header)
SELECT name, legs, first_departure FROM rotations ORDER BY name;

-- 2. List the violations. Every write updates them, so there is no validation step to run.
SELECT kind, detail FROM schedule_violations ORDER BY kind, detail;

-- 3. Fix one of the two short ground times: leave Delhi 15 minutes later on the first trip.
SELECT clock_timestamp() AS before_fix \gset
UPDATE legs SET departure_time = departure_time + '15 minutes', arrival_time = arrival_time + '15 minutes'
  WHERE flight_number = 145 AND departure_airport = 'DEL' AND day_of_origin = '2026-11-02';
SELECT count(*) AS short_ground_times FROM ground_time_violations;

-- 4. The UPDATE was stored as an event in the log. The tables are derived from such events.
SELECT event_type, payload ->> 'departure_time' AS departure_time, metadata ->> 'user' AS author
  FROM events WHERE recorded_at > :'before_fix';

-- 5. The log keeps every event, so you can query the schedule as it was before the fix.
SELECT count(*) AS short_ground_times FROM ground_time_violations FOR SYSTEM_TIME AS OF :'before_fix';

-- 6. Undo the fix. This appends another event, and the violation returns.
SELECT id AS fix FROM changes WHERE changed_at > :'before_fix' \gset
CALL undo(:'fix');
SELECT count(*) AS short_ground_times FROM ground_time_violations;
