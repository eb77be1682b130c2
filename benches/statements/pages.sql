-- Queries for the pages of an application. src/entries.rs describes the format of this file, edits.sql fills the
-- histories, and ../postgres/page_tables.sql has PostgreSQL's tables. A name starts with its group, for --statement.

-- Every read adds changes of the unrelated leg, which a search for a user's changes must skip. It is therefore first.
-- @statement history: a user's last 20 changes
SELECT id AS transaction_id, changed_at, note, legs FROM changes WHERE changed_by = '{planner}'
ORDER BY changed_at DESC LIMIT 20;

-- @statement history: the last 20 changes
SELECT id AS transaction_id, changed_at, changed_by, note, legs FROM changes ORDER BY changed_at DESC LIMIT 20;

-- @statement history: a change by its id
-- @for-each
SELECT id FROM changes WHERE note = 'Request {round}: shorten {leg}';
SELECT changed_at, changed_by, note, legs, rotations FROM changes WHERE id = '{id}';
-- @end

-- @statement history: the legs of one change
-- @for-each
SELECT id FROM changes WHERE note = 'Request {round}: shorten {leg}';
SELECT leg_id, before, after FROM leg_history WHERE transaction_id = '{id}';
-- @end

-- Without the lower bound, Rotabase reads the whole history, and this entry takes longer than all other pages together.
-- @statement history: the last 20 rows of two bulk changes
-- @for-each
SELECT min(changed_at) AS since, max(changed_at) AS until FROM changes WHERE note IN ('Shorten a day', 'Restore a day');
SELECT leg_id, changed_at, changed_by, change FROM leg_history WHERE changed_at BETWEEN '{since}' AND '{until}'
ORDER BY changed_at DESC, leg_id LIMIT 20;
-- @end

-- @statement history: an edited leg
SELECT changed_at, changed_by, event_type, change, after FROM leg_history WHERE leg_id = '{leg}' ORDER BY changed_at;

-- @statement history: an imported leg
-- @for-each
SELECT id FROM legs WHERE carrier = '{carrier}' AND flight_number = {flight} AND day_of_origin >= '{next_month}'
ORDER BY day_of_origin, id LIMIT 1;
SELECT changed_at, changed_by, event_type, change, after FROM leg_history WHERE leg_id = '{id}' ORDER BY changed_at;
-- @end

-- @statement history: a leg's last change
SELECT changed_at, changed_by, change FROM leg_history WHERE leg_id = '{leg}' ORDER BY changed_at DESC LIMIT 1;

-- @statement history: a count for 40 legs of a flight
SELECT count(after) FROM leg_history WHERE leg_id IN
  (SELECT id FROM legs WHERE carrier = '{carrier}' AND flight_number = {flight} ORDER BY day_of_origin, id LIMIT 40);

-- @statement history: one flight in a month
SELECT l.day_of_origin, h.changed_at, h.changed_by, h.event_type, h.change FROM legs l JOIN leg_history h ON h.leg_id = l.id
WHERE l.carrier = '{carrier}' AND l.flight_number = {flight} AND l.day_of_origin BETWEEN '{day}' AND '{next_month}'
ORDER BY l.day_of_origin, l.id, h.changed_at;

-- @statement history: the last editors of a rotation's week
SELECT DISTINCT ON (h.leg_id) h.leg_id, h.changed_at, h.changed_by FROM legs l JOIN leg_history h ON h.leg_id = l.id
WHERE l.rotation_id = '{rotation}' AND l.departure_time >= '{day}' AND l.departure_time < '{next_week}'
ORDER BY h.leg_id, h.changed_at DESC;
-- @alternatives
SELECT l.id AS leg_id, h.changed_at, h.changed_by FROM legs l,
  LATERAL (SELECT changed_at, changed_by FROM leg_history WHERE leg_id = l.id ORDER BY changed_at DESC LIMIT 1) h
WHERE l.rotation_id = '{rotation}' AND l.departure_time >= '{day}' AND l.departure_time < '{next_week}' ORDER BY l.id;

-- @statement stream: the last event
SELECT version, event_type, payload, recorded_at FROM events WHERE aggregate_id = '{rotation}'
ORDER BY version DESC LIMIT 1;

-- @statement stream: the last ten events
SELECT version, event_type, payload, recorded_at FROM events WHERE aggregate_id = '{rotation}'
ORDER BY version DESC LIMIT 10;

-- @statement stream: 20 imported events from a version
SELECT version, event_type, payload, recorded_at FROM events WHERE aggregate_id = '{rotation}' AND version > {round}
ORDER BY version LIMIT 20;

-- @statement stream: the version and the number of events
SELECT max(version), count(*) FROM events WHERE aggregate_id = '{rotation}';
-- @alternatives
SELECT max(version), max(version) AS count FROM events WHERE aggregate_id = '{rotation}';

-- Four of the 40 legs have violations.
-- @statement violations: a list for 40 legs
-- @for-each
SELECT array_agg(id ORDER BY id) AS ids
FROM ((SELECT id FROM legs WHERE day_of_origin = '{day}' ORDER BY md5(id::text) LIMIT 36) UNION ALL
      (SELECT leg_id FROM schedule_violations ORDER BY md5(leg_id || '{leg}') LIMIT 4)) chosen;
SELECT leg_id, kind, other_leg_id, detail FROM schedule_violations WHERE leg_id = ANY ('{ids}'::uuid[]);
-- @end

-- @statement violations: a count for 40 legs
-- @for-each
SELECT array_agg(id ORDER BY id) AS ids
FROM ((SELECT id FROM legs WHERE day_of_origin = '{day}' ORDER BY md5(id::text) LIMIT 36) UNION ALL
      (SELECT leg_id FROM schedule_violations ORDER BY md5(leg_id || '{leg}') LIMIT 4)) chosen;
SELECT count(*) FROM schedule_violations WHERE leg_id = ANY ('{ids}'::uuid[]);
-- @end

-- @statement violations: one airplane
-- @for-each
SELECT registration FROM schedule_violations WHERE registration IS NOT NULL ORDER BY md5(registration || '{leg}') LIMIT 1;
SELECT kind, leg_id, other_leg_id, detail FROM schedule_violations WHERE registration = '{registration}';
-- @end

-- @statement violations: one rotation
-- @for-each
SELECT rotation_id FROM schedule_violations WHERE rotation_id IS NOT NULL ORDER BY md5(rotation_id || '{leg}') LIMIT 1;
SELECT kind, leg_id, other_leg_id, detail FROM schedule_violations WHERE rotation_id = '{rotation_id}';
-- @end

-- @statement violations: marks on a hub's next 40 departures
SELECT id, flight_number, departure_time, EXISTS (SELECT 1 FROM schedule_violations v WHERE v.leg_id = l.id) AS is_violated
FROM legs l WHERE departure_airport = '{hub}' AND departure_time >= '{time}' ORDER BY departure_time, id LIMIT 40;

-- @statement fleet: one airplane with its rotations
SELECT p.aircraft_type, r.id, r.name, r.legs, r.first_departure, r.last_arrival
FROM airplanes p JOIN airplane_rotations a USING (registration) JOIN rotations r ON r.id = a.rotation_id
WHERE p.registration = '{airplane}' ORDER BY r.first_departure, r.id;

-- @statement fleet: a page of airplanes with their rotations
SELECT p.registration, p.aircraft_type, r.name, r.legs, r.first_departure, r.last_arrival
FROM (SELECT * FROM airplanes ORDER BY registration LIMIT 25 OFFSET {round} / 4) p
LEFT JOIN airplane_rotations a USING (registration) LEFT JOIN rotations r ON r.id = a.rotation_id
ORDER BY p.registration, r.first_departure, r.id;

-- @statement fleet: all airplanes with their rotations
SELECT a.registration, r.name, r.legs, r.first_departure, r.last_arrival
FROM airplane_rotations a JOIN rotations r ON r.id = a.rotation_id ORDER BY a.registration, r.first_departure, r.id;

-- @statement fleet: rotations and legs by aircraft type
SELECT p.aircraft_type, count(*), sum(r.legs)::bigint
FROM airplanes p JOIN airplane_rotations a USING (registration) JOIN rotations r ON r.id = a.rotation_id GROUP BY 1;

-- @statement fleet: rotations without an airplane
SELECT id, name, legs FROM rotations r WHERE NOT EXISTS (SELECT 1 FROM airplane_rotations a WHERE a.rotation_id = r.id);

-- @statement fleet: all airplanes with their numbers of violations
SELECT p.registration, count(v.kind) FROM airplanes p LEFT JOIN schedule_violations v USING (registration)
GROUP BY 1 ORDER BY 1;
