SELECT rotation_id, registration, leg_id, next_leg_id, airport, ground_time, required, ground_time - required AS spare
FROM (SELECT legs.rotation_id, flown.registration, legs.id AS leg_id, next.id AS next_leg_id,
             legs.arrival_airport AS airport, next.departure_time - legs.arrival_time AS ground_time,
             greatest(airports.minimum_ground_time, airplanes.minimum_ground_time, interval '0') AS required
      FROM legs
      LEFT JOIN airplane_rotations flown ON flown.rotation_id = legs.rotation_id
      LEFT JOIN airplanes ON airplanes.registration = flown.registration
      LEFT JOIN airports ON airports.code = legs.arrival_airport
      CROSS JOIN LATERAL (
          (SELECT later.id, later.departure_time
           FROM legs later
           WHERE later.rotation_id = legs.rotation_id AND later.departure_time > legs.departure_time
           ORDER BY later.departure_time LIMIT 1)
          UNION ALL
          (SELECT first.id, first.departure_time
           FROM (SELECT other.rotation_id, other.first_departure
                 FROM airplane_rotations other
                 WHERE other.registration = flown.registration AND other.first_departure >= flown.first_departure
                   AND (other.first_departure > flown.first_departure OR other.rotation_id > flown.rotation_id)
                   AND legs.arrival_time = flown.last_arrival
                 ORDER BY other.first_departure, other.rotation_id LIMIT 1) following
           JOIN legs first ON first.rotation_id = following.rotation_id
               AND first.departure_time = following.first_departure
           WHERE following.first_departure >= flown.last_arrival)
          LIMIT 1) next
      WHERE legs.rotation_id IS NOT NULL) neighbours
