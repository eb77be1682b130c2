SELECT rotation_id, registration, leg_id, next_leg_id, airport, ground_time, required, ground_time - required AS spare
FROM (SELECT legs.rotation_id, flown.registration, legs.id AS leg_id,
             coalesce(later.id,
                      (SELECT first.id
                       FROM legs first
                       WHERE first.rotation_id = successor.next_rotation_id
                         AND first.departure_time = successor.next_departure)) AS next_leg_id,
             legs.arrival_airport AS airport,
             coalesce(later.departure_time, successor.next_departure) - legs.arrival_time AS ground_time,
             greatest(coalesce(rules.minimum_ground_time, airports.minimum_ground_time),
                      airplanes.minimum_ground_time, interval '0') AS required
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
              WINDOW sequence AS (PARTITION BY registration ORDER BY first_departure, rotation_id)) successor
              ON successor.registration = flown.registration AND successor.rotation_id = flown.rotation_id)
          ON flown.rotation_id = legs.rotation_id
      LEFT JOIN airports ON airports.code = legs.arrival_airport
      LEFT JOIN ground_time_rules rules ON rules.airport = legs.arrival_airport AND rules.aircraft_type = legs.aircraft_type
      WHERE legs.rotation_id IS NOT NULL
        AND (later.departure_time IS NOT NULL OR successor.next_departure >= flown.last_arrival)) neighbours
