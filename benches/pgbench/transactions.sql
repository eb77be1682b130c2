-- The request of an application that the variable "request" selects. Each of up to 16 clients has its own rotations
-- among the legs of prepare_transactions.sql, and its own flight numbers.
\set leg 16 * random(0, :legs / 16 - 2) + :client_id
\if :request > 0
  BEGIN;
\endif
\if :request = 1
  SELECT * FROM legs WHERE id = md5(:leg::text)::uuid;
\elif :request = 2
  SELECT * FROM legs WHERE id = md5(:leg::text)::uuid FOR UPDATE;
\elif :request = 3
  \set other :leg + 16
  UPDATE legs SET arrival_time = arrival_time + interval '1 minute' WHERE id = md5(:other::text)::uuid;
\endif
\if :request < 4
  UPDATE legs SET arrival_time = arrival_time + interval '1 minute' WHERE id = md5(:leg::text)::uuid;
\else
  \set flight 1 + 16 * random(0, 600) + :client_id
  \set day random(0, 9000)
  INSERT INTO legs (id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
  VALUES (gen_random_uuid(), 'RC', :flight::int, date '2028-01-01' + :day::int, 'FRA', 'MUC',
          timestamptz '2028-01-01 06:00Z' + :day::int * interval '24 hours',
          timestamptz '2028-01-01 07:00Z' + :day::int * interval '24 hours');
\endif
\if :request > 0
  COMMIT;
\endif
