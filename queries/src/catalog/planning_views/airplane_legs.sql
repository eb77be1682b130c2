SELECT flown.registration, legs.*,
       departure_time AT TIME ZONE 'UTC' + departure_utc_offset * interval '1 minute' AS local_departure,
       arrival_time AT TIME ZONE 'UTC' + arrival_utc_offset * interval '1 minute' AS local_arrival,
       departure_time - coalesce(
           (SELECT before.arrival_time
            FROM legs before
            WHERE before.rotation_id = legs.rotation_id AND before.departure_time < legs.departure_time
            ORDER BY before.departure_time DESC LIMIT 1),
           (SELECT earlier.last_arrival
            FROM airplane_rotations earlier
            WHERE earlier.registration = flown.registration AND earlier.first_departure <= flown.first_departure
              AND (earlier.first_departure < flown.first_departure OR earlier.rotation_id < flown.rotation_id)
            ORDER BY earlier.first_departure DESC, earlier.rotation_id DESC LIMIT 1)) AS ground_time_before
FROM airplane_rotations flown JOIN legs ON legs.rotation_id = flown.rotation_id
