SELECT registration, (departure_time AT TIME ZONE 'UTC')::date AS day,
       count(*) AS legs, sum(arrival_time - departure_time) AS block_time
FROM airplane_rotations flown JOIN legs ON legs.rotation_id = flown.rotation_id
GROUP BY registration, (departure_time AT TIME ZONE 'UTC')::date
