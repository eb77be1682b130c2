-- The values of the placeholders in the other files: one column per placeholder, and one row per round.
-- Each row describes a short-haul leg from a hub to a smaller airport, at least 40 days before the season ends.
WITH traffic AS (SELECT departure_airport AS code, count(*) AS legs FROM legs GROUP BY 1),
hubs AS (SELECT code FROM traffic WHERE legs > (SELECT max(legs) FROM traffic) / 2),
sample AS (
  SELECT * FROM legs
  WHERE departure_airport IN (TABLE hubs) AND arrival_airport NOT IN (TABLE hubs)
    AND aircraft_type = '320' AND rotation_id IS NOT NULL
    AND day_of_origin BETWEEN (SELECT min(day_of_origin) + 7 FROM legs) AND (SELECT max(day_of_origin) - 40 FROM legs)
  ORDER BY md5(id::text) LIMIT 32)
SELECT sample.id AS leg, carrier, flight_number AS flight, departure_airport AS hub, arrival_airport AS airport,
       departure_time AS time, day_of_origin AS day, day_of_origin + 1 AS next_day, day_of_origin + 7 AS next_week,
       day_of_origin + 30 AS next_month, registration AS airplane, sample.rotation_id AS rotation,
       rotations.name AS rotation_name,
       (SELECT other.rotation_id FROM airplanes other
        WHERE other.aircraft_type = '320' AND other.rotation_id <> sample.rotation_id
        ORDER BY md5(other.registration || sample.id) LIMIT 1) AS other_rotation,
       (SELECT arrival_airport FROM legs
        WHERE departure_airport = sample.departure_airport AND day_of_origin = sample.day_of_origin
          AND arrival_airport <> sample.arrival_airport AND arrival_airport NOT IN (TABLE hubs)
        ORDER BY md5(id::text) LIMIT 1) AS other_airport,
       md5(sample.id::text)::uuid AS new_id,
       'planner_' || row_number() OVER (ORDER BY md5(sample.id::text)) % 8 AS planner,
       row_number() OVER (ORDER BY md5(sample.id::text)) AS round
FROM sample
JOIN rotations ON rotations.id = sample.rotation_id
JOIN airplanes ON airplanes.rotation_id = sample.rotation_id
ORDER BY round;
