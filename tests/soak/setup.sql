-- The rows that all scripts can rely on. No script deletes them.
--: maybe-empty
INSERT INTO airports (code, minimum_ground_time, time_zone)
  SELECT unnest(ARRAY['FRA', 'MUC', 'HAM']), interval '30 minutes', 'Europe/Berlin' ON CONFLICT DO NOTHING;
--: maybe-empty
INSERT INTO rotations (id, name) VALUES (md5('shared')::uuid, 'shared') ON CONFLICT DO NOTHING;
--: maybe-empty
INSERT INTO airplanes (registration, aircraft_type, rotation_id) VALUES ('SHARED', '359', md5('shared')::uuid)
  ON CONFLICT DO NOTHING;
-- These legs have continuity violations.
--: maybe-empty
INSERT INTO legs (id, rotation_id, aircraft_type,
    carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
  SELECT md5('leg' || n)::uuid, md5('shared')::uuid, '359', 'SH', n, date '2026-11-01' + n, 'FRA', 'MUC',
    date '2026-11-01' + n + time '08:00', date '2026-11-01' + n + time '09:00'
  FROM generate_series(1, 4) n ON CONFLICT DO NOTHING;
-- The crowd competes for these rotations.
--: maybe-empty
INSERT INTO rotations (id) SELECT md5('crowd' || n)::uuid FROM generate_series(0, {rotations} - 1) n
  ON CONFLICT DO NOTHING;
