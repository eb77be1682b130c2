-- Statements and units of work in the style of SQLAlchemy, Django and Hibernate. src/entries.rs describes the
-- format of this file.

-- @statement leg by id
SELECT * FROM legs WHERE id = '{leg}'::uuid;

-- @statement leg by designator
SELECT "legs"."id", "legs"."rotation_id", "legs"."departure_time", "legs"."arrival_time" FROM "legs"
WHERE ("legs"."carrier" = '{carrier}' AND "legs"."flight_number" = {flight} AND "legs"."suffix" = ''
  AND "legs"."departure_airport" = '{hub}' AND "legs"."day_of_origin" = '{day}'::date) LIMIT 21;

-- @statement 100 legs by a list of ids
-- @for-each
SELECT string_agg(quote_literal(id), ', ' ORDER BY id) AS ids
FROM (SELECT id FROM legs WHERE day_of_origin = '{day}' ORDER BY md5(id::text) LIMIT 100) chosen;
SELECT * FROM legs WHERE id IN ({ids});
-- @end

-- @statement airport by code
SELECT airports.code, airports.minimum_ground_time, airports.time_zone FROM airports WHERE airports.code = '{airport}';

-- @statement all airplanes
SELECT registration, aircraft_type, minimum_ground_time, rotation_id FROM airplanes ORDER BY registration;

-- @statement all columns of one day's legs
SELECT * FROM legs WHERE day_of_origin = '{day}'::date;

-- @statement existence check
SELECT 1 AS "a" FROM "legs" WHERE "legs"."arrival_airport" = '{airport}' LIMIT 1;

-- @statement keyset page by id
SELECT id, flight_number, departure_time FROM legs WHERE id > '{leg}' ORDER BY id LIMIT 50;

-- @statement keyset page by time and id
SELECT id, flight_number, departure_time FROM legs WHERE (departure_time, id) > ('{time}', '{leg}')
ORDER BY departure_time, id LIMIT 50;

-- @statement page with OFFSET
SELECT id, flight_number, departure_time FROM legs ORDER BY departure_time, id LIMIT 50 OFFSET 2000 + 50 * {round};

-- @statement filtered page with its total count
SELECT count(*) AS count_1 FROM (SELECT legs.id AS legs_id, legs.flight_number AS legs_flight_number FROM legs
  WHERE legs.departure_airport = '{airport}' AND legs.day_of_origin >= '{day}'::date) AS anon_1;
SELECT * FROM legs WHERE legs.departure_airport = '{airport}' AND legs.day_of_origin >= '{day}'::date
ORDER BY legs.departure_time, legs.id LIMIT 25 OFFSET 50;

-- @statement page of legs with their rotations
SELECT legs.id AS legs_id, legs.flight_number AS legs_flight_number, legs.departure_time AS legs_departure_time,
       rotations_1.id AS rotations_1_id, rotations_1.name AS rotations_1_name
FROM legs LEFT OUTER JOIN rotations AS rotations_1 ON rotations_1.id = legs.rotation_id
WHERE legs.departure_airport = '{hub}' AND legs.day_of_origin = '{day}'::date
ORDER BY legs.departure_time, legs.id LIMIT 25;
-- @alternatives
SELECT l.id AS legs_id, flight_number AS legs_flight_number, departure_time AS legs_departure_time,
       r.id AS rotations_1_id, name AS rotations_1_name
FROM (SELECT id, flight_number, departure_time, rotation_id FROM legs
      WHERE departure_airport = '{hub}' AND day_of_origin = '{day}' ORDER BY departure_time, id LIMIT 25) l
LEFT JOIN rotations r ON r.id = rotation_id ORDER BY departure_time, l.id;

-- @statement page of rotations with their leg counts
SELECT r.id, r.name, count(l.id) FROM rotations r LEFT JOIN legs l ON l.rotation_id = r.id
GROUP BY r.id, r.name ORDER BY r.name LIMIT 25 OFFSET {round};
-- @alternatives
SELECT id, name, legs FROM rotations ORDER BY name LIMIT 25 OFFSET {round};

-- @statement lazy loading for 25 airplanes
-- @for-each
SELECT rotation_id FROM airplanes WHERE rotation_id IS NOT NULL ORDER BY md5(registration || '{leg}') LIMIT 25;
SELECT r1_0.id, r1_0.name FROM rotations r1_0 WHERE r1_0.id = '{rotation_id}';
SELECT l1_0.id, l1_0.flight_number, l1_0.departure_time, l1_0.arrival_time FROM legs l1_0
WHERE l1_0.rotation_id = '{rotation_id}' AND l1_0.day_of_origin = '{day}';
-- @end

-- @statement unit of work: load, change and refresh a leg
BEGIN;
SELECT id, rotation_id, departure_time, arrival_time FROM legs WHERE legs.id = '{leg}'::uuid;
UPDATE legs SET service_type = 'C' WHERE legs.id = '{leg}'::uuid;
COMMIT;
SELECT id, service_type FROM legs WHERE legs.id = '{leg}'::uuid;
-- @restore
UPDATE legs SET service_type = 'J' WHERE id = '{leg}';

-- @statement unit of work: lock and retime an airplane's week
BEGIN;
SELECT id, departure_time, arrival_time FROM legs
WHERE rotation_id = '{rotation}' AND day_of_origin >= '{day}' AND day_of_origin < '{next_week}' FOR UPDATE;
-- @for-each
SELECT id, departure_time + interval '5 minutes' AS departure, arrival_time + interval '5 minutes' AS arrival FROM legs
WHERE rotation_id = '{rotation}' AND day_of_origin >= '{day}' AND day_of_origin < '{next_week}' ORDER BY id;
UPDATE legs SET departure_time = '{departure}'::timestamptz, arrival_time = '{arrival}'::timestamptz
WHERE legs.id = '{id}'::uuid;
-- @end
COMMIT;
SELECT departure_time FROM legs WHERE id = '{leg}';
-- @restore
UPDATE legs SET departure_time = departure_time - interval '5 minutes', arrival_time = arrival_time - interval '5 minutes'
WHERE rotation_id = '{rotation}' AND day_of_origin >= '{day}' AND day_of_origin < '{next_week}';

-- @statement unit of work: 50 changes with a query after each
BEGIN;
-- @for-each
SELECT id, rotation_id FROM legs WHERE day_of_origin = '{day}' AND service_type = 'J'
ORDER BY id <> '{leg}', md5(id::text) LIMIT 50;
UPDATE legs SET service_type = 'C' WHERE legs.id = '{id}'::uuid;
SELECT id, service_type FROM legs WHERE rotation_id = '{rotation_id}' AND day_of_origin = '{day}';
-- @end
COMMIT;
SELECT service_type FROM legs WHERE id = '{leg}';
-- @restore
UPDATE legs SET service_type = 'J' WHERE day_of_origin = '{day}' AND service_type = 'C';

-- @statement unit of work: new airplane, rotation and 30 legs
BEGIN;
INSERT INTO rotations (id, name) VALUES ('{new_id}', 'Charter {round}');
INSERT INTO airplanes (registration, aircraft_type, rotation_id) VALUES ('ZZ-{round}', '320', '{new_id}');
-- @for-each
SELECT n, timestamptz '{time}' + n * interval '4 hours' AS departure,
       timestamptz '{time}' + n * interval '4 hours' + interval '2 hours' AS arrival,
       CASE n % 2 WHEN 1 THEN '{hub}' ELSE '{airport}' END AS origin,
       CASE n % 2 WHEN 1 THEN '{airport}' ELSE '{hub}' END AS destination
FROM generate_series(1, 30) n ORDER BY n;
INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                  departure_time, arrival_time)
VALUES ('{new_id}', 'ZZ', {n}, '{day}', '{origin}', '{destination}', '{departure}', '{arrival}') RETURNING flight_number;
-- @end
COMMIT;
SELECT count(*) FROM legs WHERE rotation_id = '{new_id}';
-- @restore
DELETE FROM legs WHERE rotation_id = '{new_id}';
DELETE FROM airplanes WHERE registration = 'ZZ-{round}';
DELETE FROM rotations WHERE id = '{new_id}';

-- @statement unit of work: get or create 20 legs
BEGIN;
-- @for-each
SELECT n, md5('{leg}' || n)::uuid AS id FROM generate_series(1, 20) n ORDER BY n;
SELECT "legs"."id" FROM "legs"
WHERE ("legs"."carrier" = 'ZZ' AND "legs"."flight_number" = {n} AND "legs"."day_of_origin" = '{day}'::date) LIMIT 21;
SAVEPOINT "s{round}_x{n}";
INSERT INTO "legs" ("id", "carrier", "flight_number", "day_of_origin", "departure_airport", "arrival_airport",
                    "departure_time", "arrival_time")
VALUES ('{id}'::uuid, 'ZZ', {n}, '{day}'::date, '{hub}', '{airport}', '{day} 06:00Z'::timestamptz, '{day} 08:00Z'::timestamptz);
RELEASE SAVEPOINT "s{round}_x{n}";
-- @end
COMMIT;
SELECT id FROM legs WHERE carrier = 'ZZ' AND flight_number = 20 AND day_of_origin = '{day}';
-- @restore
DELETE FROM legs WHERE carrier = 'ZZ';

-- @statement bulk create of 500 legs with VALUES
-- @bulk
-- @for-each
SELECT string_agg('(''ZZ'', ' || n || ', ''{day}'', ''{hub}'', ''{airport}'', ''{day} 06:00Z'', ''{day} 08:00Z'')',
                  ', ' ORDER BY n) AS tuples
FROM generate_series(1, 500) n;
INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
VALUES {tuples};
-- @end
SELECT departure_time FROM legs WHERE carrier = 'ZZ' AND flight_number = 500 AND day_of_origin = '{day}';
-- @restore
DELETE FROM legs WHERE carrier = 'ZZ';

-- @statement bulk update of 100 legs with CASE
-- @bulk
-- @for-each
SELECT string_agg('WHEN id = ' || quote_literal(id) || ' THEN ''C''', ' ' ORDER BY id) AS cases,
       string_agg(quote_literal(id), ', ' ORDER BY id) AS ids
FROM (SELECT id FROM legs WHERE day_of_origin = '{day}' AND service_type = 'J'
      ORDER BY id <> '{leg}', md5(id::text) LIMIT 100) chosen;
UPDATE legs SET service_type = CASE {cases} ELSE NULL END WHERE id IN ({ids});
-- @end
SELECT service_type FROM legs WHERE id = '{leg}';
-- @restore
UPDATE legs SET service_type = 'J' WHERE day_of_origin = '{day}' AND service_type = 'C';

-- @statement page of legs with a count of airplanes
SELECT l.id, count(a.registration) FROM legs l LEFT JOIN airplane_rotations a USING (rotation_id)
GROUP BY l.id ORDER BY l.id LIMIT 20 OFFSET {round};

-- @statement page of distinct departure times
SELECT DISTINCT departure_time FROM legs WHERE departure_time > '{day}' ORDER BY 1 LIMIT 10;

-- @statement page of legs by row number
SELECT * FROM (SELECT id, row_number() OVER (ORDER BY departure_time, id) AS n FROM legs
               WHERE departure_time > '{day}') numbered
WHERE n <= 20 ORDER BY n;

-- @statement page of legs with the next departure of their rotation
SELECT rotation_id, departure_time, lead(departure_time) OVER (PARTITION BY rotation_id ORDER BY departure_time)
FROM legs ORDER BY rotation_id, departure_time LIMIT 20 OFFSET {round};
