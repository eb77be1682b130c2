-- psql -v clients=64 -f prepare_update_leg.sql: 50 legs per client for update_leg.sql, each in a rotation of its own.
INSERT INTO rotations (id)
SELECT ('00000001-0000-4000-8000-' || lpad(to_hex(n), 12, '0'))::uuid FROM generate_series(0, :clients * 50 - 1) n;
INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
SELECT ('00000002-0000-4000-8000-' || lpad(to_hex(n), 12, '0'))::uuid, ('00000001-0000-4000-8000-' || lpad(to_hex(n), 12, '0'))::uuid,
  'LX', 1 + n % 9000, date '2026-01-01' + n / 9000, 'FRA', 'MUC', '2026-01-01 06:00Z', '2026-01-01 07:00Z'
FROM generate_series(0, :clients * 50 - 1) n;
