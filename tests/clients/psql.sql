-- conda: postgresql=18.6
-- An evening at the prompt: variables, \copy, \d, a transaction that is rolled back, an error.
\pset null '(null)'
\set airport FRA
INSERT INTO airports (code, minimum_ground_time) VALUES (:'airport', '45 minutes'), ('JFK', '2 hours');
INSERT INTO rotations (id, name) VALUES ('0192a000-0000-7000-8000-000000000001', 'New York 1')
  RETURNING id AS rotation \gset
INSERT INTO airplanes (registration, aircraft_type, minimum_ground_time, rotation_id)
  VALUES ('D-AIZA', '320', '00:35', :'rotation') RETURNING registration, minimum_ground_time, rotation_id;

\copy legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time) from stdin with (format csv)
0192a000-0000-7000-8000-000000000011,0192a000-0000-7000-8000-000000000001,LH,400,2026-07-01,FRA,JFK,2026-07-01 08:25Z,2026-07-01 17:05Z
0192a000-0000-7000-8000-000000000012,0192a000-0000-7000-8000-000000000001,LH,401,2026-07-01,JFK,FRA,2026-07-01 20:05Z,2026-07-02 03:25Z
0192a000-0000-7000-8000-000000000013,,LH,402,2026-07-02,FRA,EWR,2026-07-02 11:10Z,2026-07-02 19:45Z
\.
SELECT flight_number, departure_airport || '-' || arrival_airport AS route, departure_time,
       arrival_time - departure_time AS block, operating_carrier FROM legs ORDER BY departure_time;
SELECT id, carrier, suffix, aircraft_type, service_type, revision FROM legs WHERE flight_number = 400 \gx
SELECT day_of_origin, departure_airport, flight_number FROM legs \crosstabview departure_airport day_of_origin flight_number
PREPARE departures (text, date) AS SELECT flight_number FROM legs WHERE departure_airport = $1 AND day_of_origin = $2;
EXECUTE departures ('FRA', '2026-07-02');

UPDATE legs SET departure_time = departure_time + interval '10 minutes' WHERE flight_number = 401
  RETURNING departure_time, revision;
BEGIN;
DELETE FROM legs;
SELECT count(*) FROM legs;
SAVEPOINT before_error;
INSERT INTO airports (code) VALUES ('FRA');
\echo :SQLSTATE
SELECT 1;
\echo :SQLSTATE
ROLLBACK TO before_error;
ROLLBACK;
SELECT count(*) FROM legs;
SELECT seats FROM legs;
\echo :SQLSTATE :ERROR :ROW_COUNT

\copy (SELECT code, minimum_ground_time FROM airports ORDER BY code) to stdout with (format csv, header)
\dt public.a*
\di public.legs*
\d legs_rotation_id_departure_time_idx
DELETE FROM legs WHERE departure_airport = 'JFK';
SELECT format('DELETE FROM %I', name) FROM unnest('{legs,airplanes,rotations,airports}'::text[]) AS name \gexec
