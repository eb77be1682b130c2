SELECT rotation_id, registration, leg_id, next_leg_id, airport, ground_time, required, ground_time - required AS spare
FROM (SELECT legs.rotation_id, flown.registration, legs.id AS leg_id,
             coalesce(later.id,
                      (SELECT first.id
                       FROM legs first
                       WHERE first.rotation_id = following.next_rotation_id
                         AND first.departure_time = following.next_departure)) AS next_leg_id,
             legs.arrival_airport AS airport,
             coalesce(later.departure_time, following.next_departure) - legs.arrival_time AS ground_time,
             greatest(airports.minimum_ground_time, airplanes.minimum_ground_time, interval '0') AS required
      FROM legs
      LEFT JOIN LATERAL (
          SELECT other.id, other.departure_time
          FROM legs other
          WHERE other.rotation_id = legs.rotation_id AND other.departure_time > legs.departure_time
          ORDER BY other.departure_time LIMIT 1) later ON true
      LEFT JOIN (
          airplane_rotations flown
          LEFT JOIN airplanes ON airplanes.registration = flown.registration
          LEFT JOIN (
              SELECT registration, rotation_id,
                     lead(rotation_id) OVER sequence AS next_rotation_id,
                     lead(first_departure) OVER sequence AS next_departure
              FROM airplane_rotations
              WHERE first_departure IS NOT NULL
              WINDOW sequence AS (PARTITION BY registration ORDER BY first_departure, rotation_id)) following
              ON following.registration = flown.registration AND following.rotation_id = flown.rotation_id)
          ON flown.rotation_id = legs.rotation_id
      LEFT JOIN airports ON airports.code = legs.arrival_airport
      WHERE legs.rotation_id IS NOT NULL
        AND (later.id IS NOT NULL OR following.next_departure >= flown.last_arrival)) neighbours
