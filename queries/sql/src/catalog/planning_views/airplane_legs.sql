SELECT flown.registration, legs.id, legs.rotation_id, carrier, flight_number, suffix, day_of_origin,
       departure_airport, arrival_airport, legs.departure_time, legs.arrival_time, departure_utc_offset, arrival_utc_offset,
       leg_sequence, itinerary_variation, service_type, aircraft_type, version, operating_carrier, revision,
       legs.departure_time AT TIME ZONE 'UTC' + departure_utc_offset * interval '1 minute' AS local_departure,
       legs.arrival_time AT TIME ZONE 'UTC' + arrival_utc_offset * interval '1 minute' AS local_arrival,
       legs.departure_time - coalesce(before.arrival_time, earlier.previous_arrival) AS ground_time_before,
       is_pinned
FROM legs
LEFT JOIN LATERAL (
    SELECT other.arrival_time
    FROM legs other
    WHERE other.rotation_id = legs.rotation_id AND other.departure_time < legs.departure_time
    ORDER BY other.departure_time DESC LIMIT 1) before ON true
JOIN (
    airplane_rotations flown
    LEFT JOIN (
        SELECT registration, rotation_id,
               lag(last_arrival) OVER (PARTITION BY registration ORDER BY first_departure, rotation_id) AS previous_arrival
        FROM airplane_rotations
        WHERE first_departure IS NOT NULL) earlier
        ON earlier.registration = flown.registration AND earlier.rotation_id = flown.rotation_id)
    ON flown.rotation_id = legs.rotation_id
