-- Large writes across all shards.
--: clients nodes nodes
--: pause 20000
--: maybe-empty
DELETE FROM legs WHERE carrier = 'B{client}';
INSERT INTO legs (aircraft_type,
    carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
  SELECT '738', 'B{client}', flight, day, 'FRA', 'HAM', day + interval '8 hours', day + interval '9 hours'
  FROM generate_series(1, 20) flight, (SELECT date '2027-01-01' + generate_series(1, {scale}) AS day) days;
--: covers Bound::Update
UPDATE legs SET arrival_time = arrival_time + interval '5 minutes' WHERE carrier = 'B{client}';
--: covers Bound::Delete
DELETE FROM legs WHERE carrier = 'B{client}' AND flight_number > 10 RETURNING id;
SELECT count(*) FROM legs WHERE carrier = 'B{client}' AND arrival_time - departure_time = '65 minutes'
  HAVING count(*) = 10 * {scale};
