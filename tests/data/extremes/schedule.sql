INSERT INTO airports (code, minimum_ground_time, time_zone)
  VALUES ('FRA', '30 minutes', 'Europe/Berlin'), ('MUC', '2 hours', 'Europe/Berlin');
INSERT INTO ground_time_rules VALUES ('FRA', '320', '40 minutes');
INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-A', '320'), ('D-B', '320');
INSERT INTO rotations (name) VALUES ('1'), ('2'), ('3');
INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-A', '1'), ('D-A', '2');
INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                  departure_time, arrival_time, aircraft_type)
  SELECT (SELECT id FROM rotations WHERE name = (n / 2)::text), 'RB', n, '2027-03-10',
         (ARRAY['FRA', 'MUC'])[1 + n % 2], (ARRAY['MUC', 'FRA'])[1 + n % 2],
         timestamptz '2027-03-10 00:00Z' + n * interval '2 hours',
         timestamptz '2027-03-10 01:00Z' + n * interval '2 hours', '320'
  FROM generate_series(2, 7) n;
INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at)
  VALUES ('D-A', 'FRA', '2027-03-10 04:30Z', '2027-03-10 06:30Z'),
         ('D-B', 'MUC', '2027-03-10 22:00Z', '2027-03-10 23:00Z');
