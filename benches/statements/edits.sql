-- The untimed edits of src/parts/statements/edits.rs, which expects them in this order. They leave every violation as
-- it is. PostgreSQL does not maintain `revision`, so each UPDATE sets it.

-- This leg has its own rotation and airports, and flies after the season. No read selects it by its values.
-- @statement an unrelated leg
-- @prepare
INSERT INTO rotations (id, name) VALUES (md5('unrelated')::uuid, 'Unrelated');
INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                  departure_time, arrival_time)
VALUES (md5('unrelated')::uuid, md5('unrelated')::uuid, 'ZZ', 9999, '2027-12-01', 'QQA', 'QQB',
        '2027-12-01 06:00Z', '2027-12-01 08:00Z');
-- @measure
UPDATE legs SET revision = revision + 1, arrival_time = departure_time + interval '2 hours' + revision % 2 * interval '1 minute'
WHERE id = md5('unrelated')::uuid;
-- @restore
DELETE FROM legs WHERE id = md5('unrelated')::uuid;
DELETE FROM rotations WHERE id = md5('unrelated')::uuid;

-- These statements run once.
-- @statement bulk edits
-- @for-each
SELECT n FROM generate_series(0, 7) n ORDER BY n;
CREATE ROLE planner_{n} SUPERUSER;
-- @end
SET rotabase.note = 'Shorten a day';
UPDATE legs SET revision = revision + 1, arrival_time = arrival_time - interval '1 minute' WHERE day_of_origin = '{day}';
SET rotabase.note = 'Restore a day';
UPDATE legs SET revision = revision + 1, arrival_time = arrival_time + interval '1 minute' WHERE day_of_origin = '{day}';
RESET rotabase.note;

-- These statements run for each row of parameters.sql. They edit ten legs of its flight, and ten of its rotation.
-- @statement single edits
SET ROLE {planner};
-- @for-each
(SELECT id FROM legs WHERE carrier = '{carrier}' AND flight_number = {flight} AND day_of_origin >= '{day}'
 ORDER BY day_of_origin, id LIMIT 10)
UNION
(SELECT id FROM legs WHERE rotation_id = '{rotation}' AND departure_time >= '{time}' ORDER BY departure_time LIMIT 10)
ORDER BY id;
SET rotabase.note = 'Request {round}: shorten {id}';
UPDATE legs SET revision = revision + 1, arrival_time = arrival_time - interval '1 minute' WHERE id = '{id}';
SET rotabase.note = 'Request {round}: restore {id}';
UPDATE legs SET revision = revision + 1, arrival_time = arrival_time + interval '1 minute' WHERE id = '{id}';
-- @end
RESET rotabase.note;
RESET ROLE;
