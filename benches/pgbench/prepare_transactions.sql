-- The legs for transactions.sql. Each of 320 rotations flies once a day, and leg n is in rotation n % 320.
INSERT INTO rotations (id) SELECT md5('rotation ' || n)::uuid FROM generate_series(0, 319) n;
INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin,
                  departure_airport, arrival_airport, departure_time, arrival_time)
SELECT md5(n::text)::uuid, md5('rotation ' || n % 320)::uuid, 'RB', 1 + n % 320, date '2027-01-01' + day,
       substr('FRAMUC', 1 + day % 2 * 3, 3), substr('MUCFRA', 1 + day % 2 * 3, 3),
       timestamptz '2027-01-01 06:00Z' + day * interval '24 hours', timestamptz '2027-01-01 07:00Z' + day * interval '24 hours'
FROM (SELECT n, n / 320 AS day FROM generate_series(0, :legs - 1) n) numbered;
