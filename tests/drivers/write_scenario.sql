-- The reference write scenario for pgbench: create a rotation, add :legs legs to it, create an airplane, and assign the
-- rotation. Each client runs it once. :run distinguishes the registrations of several runs.
INSERT INTO rotations (name) VALUES ('pgbench') RETURNING id AS rotation \gset
INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
SELECT :rotation::uuid, 'PG', n, '2027-01-01', 'FRA', 'FRA', timestamptz '2027-01-01 00:00Z' + n * interval '2 hours',
  timestamptz '2027-01-01 01:00Z' + n * interval '2 hours'
FROM generate_series(1, :legs::int) n;
INSERT INTO airplanes (registration) VALUES ('PG-' || :run::int || :client_id::int);
INSERT INTO airplane_rotations (registration, rotation_id) VALUES ('PG-' || :run::int || :client_id::int, :rotation::uuid);
