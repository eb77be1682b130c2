-- Loads one day of two airplanes into an empty database, for the guides to routing and scenarios.
\set QUIET on
INSERT INTO airports (code, minimum_ground_time, time_zone)
  VALUES ('FRA', '30 minutes', 'Europe/Berlin'), ('HAM', '30 minutes', 'Europe/Berlin'),
         ('MUC', DEFAULT, 'Europe/Berlin'), ('VIE', '30 minutes', 'Europe/Vienna');
INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-RBCA', '320'), ('D-RBCB', '320');
INSERT INTO rotations (name) VALUES ('A'), ('B');
INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-RBCA', 'A'), ('D-RBCB', 'B');
INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                  departure_time, arrival_time, aircraft_type)
  SELECT (SELECT id FROM rotations WHERE name = line), 'RB', flight, '2026-11-03', origin, destination,
         timestamptz '2026-11-03Z' + departs, timestamptz '2026-11-03Z' + departs + interval '1 hour', '320'
  FROM (VALUES ('A', 1, 'FRA', 'MUC', interval '08:00'), ('A', 2, 'MUC', 'FRA', '10:00'),
               ('A', 3, 'FRA', 'HAM', '14:00'), ('A', 4, 'HAM', 'FRA', '16:00'),
               ('B', 5, 'FRA', 'VIE', '13:00'), ('B', 6, 'VIE', 'FRA', '15:00'))
    AS leg (line, flight, origin, destination, departs);
\set QUIET off
