-- Statements that reserve two rotations, and then wait for the locks of their leg ids.
--: crowd
--: pause 50
--: tolerates 23P01
--: maybe-empty
DELETE FROM legs WHERE carrier = 'KL' AND flight_number = {client};
SELECT (random() * 500)::int AS day \gset
INSERT INTO legs (id, rotation_id,
    carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
  SELECT md5('{unique}' || n)::uuid, md5('crowd' || n % {rotations})::uuid, 'KL', {client}, date '2027-01-01' + n,
    'FRA', 'FRA', date '2027-01-01' + n + time '08:00', date '2027-01-01' + n + time '09:00'
  FROM generate_series({day}, {day} + 1) n;
