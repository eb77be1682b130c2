-- A script of the benchmark suite that adds one leg to one of the client's own rotations.
-- It ignores violations, and runs once on an empty database. For a load test, use `rotabase workload init`.
--   psql -v clients=64 -f prepare_add_leg.sql
--   pgbench -n -c 64 -T 10 -D slot=0 -f add_leg.sql
\set r random(0, 999)
\set slot :slot + 1
-- A slot is a minute. The day of origin follows it, because a distant one would cause a warning for each statement.
\set day :slot / 1440
INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
VALUES (('00000000-0000-4000-8000-' || lpad(to_hex(:client_id * 1000 + :r), 12, '0'))::uuid, 'LH', :r + 1, date '2026-01-01' + :day::int, 'FRA', 'MUC',
  timestamptz '2026-01-01 00:00Z' + interval '1 minute' * :slot, timestamptz '2026-01-01 00:00:59Z' + interval '1 minute' * :slot);
