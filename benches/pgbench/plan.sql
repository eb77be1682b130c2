-- The reference write scenario, one statement per pgbench transaction. Each user creates a rotation, adds :legs legs,
-- creates an airplane, assigns the rotation to it and begins again. Every statement is an INSERT, so write nodes accept
-- all of them. Run with: -D slot=0 -D legs=300 -D first_client=0. Concurrent runs need disjoint client numbers.
\set step :slot % (:legs + 3)
\set plan (:first_client + :client_id) * 10000 + :slot / (:legs + 3)
\set slot :slot + 1
\if :step = 0
INSERT INTO rotations (id) VALUES (('00000003-0000-4000-8000-' || lpad(to_hex(:plan::int), 12, '0'))::uuid);
\elif :step <= :legs
INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
VALUES (('00000003-0000-4000-8000-' || lpad(to_hex(:plan::int), 12, '0'))::uuid, 'LH', :step, '2026-01-01', 'FRA', 'MUC',
  timestamptz '2026-01-01 00:00Z' + interval '1 minute' * :step, timestamptz '2026-01-01 00:00:59Z' + interval '1 minute' * :step);
\elif :step = :legs + 1
INSERT INTO airplanes (registration) VALUES ('D' || lpad(:plan::int::text, 8, '0'));
\else
INSERT INTO airplane_rotations (registration, rotation_id)
VALUES ('D' || lpad(:plan::int::text, 8, '0'), ('00000003-0000-4000-8000-' || lpad(to_hex(:plan::int), 12, '0'))::uuid);
\endif
