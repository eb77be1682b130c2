-- Statements that a leader decides in one step. They compete with keyed_legs.sql for the same rotations.
--: crowd
--: pause 50
--: tolerates 23P01
--: maybe-empty
DELETE FROM legs WHERE carrier = 'SL' AND flight_number = {client};
SELECT (random() * 500)::int AS day \gset
INSERT INTO legs (rotation_id,
    carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
  VALUES (md5('crowd' || {day} % {rotations})::uuid, 'SL', {client}, date '2027-01-01' + {day}, 'FRA', 'FRA',
    date '2027-01-01' + {day} + time '08:00', date '2027-01-01' + {day} + time '09:00');
UPDATE legs SET arrival_time = arrival_time + interval '5 minutes' WHERE carrier = 'SL' AND flight_number = {client};
