CREATE OR REPLACE VIEW house_rule_closures AS
  WITH closures AS (SELECT upper(trim(airport)) AS airport, closes::time, opens::time, upper(trim(aircraft_type)) AS aircraft_type,
                           upper(trim(registration)) AS registration FROM planning_closures)
  SELECT DISTINCT m.id AS leg_id,
         CASE WHEN c.closes IS NULL THEN coalesce(p.registration, 'type ' || m.aircraft_type, 'the fleet') || ' is banned from '
              ELSE m.movement || ' during the curfew of ' END || m.airport AS message
  FROM (SELECT id, rotation_id, aircraft_type, service_type, operating_carrier,
               'departs' AS movement, departure_airport AS airport, departure_time AS moment FROM legs
        UNION ALL
        SELECT id, rotation_id, aircraft_type, service_type, operating_carrier, 'lands', arrival_airport, arrival_time FROM legs) m
  JOIN (SELECT closures.*, coalesce(a.time_zone, k.time_zone) AS zone
        FROM closures
        LEFT JOIN airports a ON a.code = airport
        LEFT JOIN known_airports k ON k.code = airport) c ON c.airport = m.airport
  LEFT JOIN closures following ON following.airport = c.airport AND following.closes - c.opens::interval <= time '00:01'
  LEFT JOIN airplane_rotations r ON r.rotation_id = m.rotation_id
  LEFT JOIN airplanes p ON p.registration = r.registration
  WHERE (c.aircraft_type IS NULL OR c.aircraft_type = p.aircraft_type
         OR (c.closes IS NOT NULL OR p.registration IS NULL) AND p.aircraft_type IS NULL AND c.aircraft_type = m.aircraft_type)
    AND CASE WHEN c.closes IS NULL AND p.registration IS NULL
             THEN c.registration IS NULL AND m.operating_carrier IS NULL AND m.service_type NOT IN ('U', 'V')
              AND coalesce(m.aircraft_type, '') NOT IN ('BUS', 'TRN', 'RFS')
             WHEN c.closes IS NULL THEN p.registration = coalesce(c.registration, p.registration)
             ELSE (m.moment AT TIME ZONE zone)::time - c.closes::interval <> time '00:00'
              AND (m.moment AT TIME ZONE zone)::time - c.closes::interval < c.opens - c.closes::interval
               OR (m.moment AT TIME ZONE zone)::time - c.opens::interval <= following.closes - c.opens::interval
              AND (following.aircraft_type IS NULL OR following.aircraft_type = coalesce(p.aircraft_type, m.aircraft_type)) END;
COMMENT ON VIEW house_rule_closures IS 'No leg departs or lands during a curfew, or has an airplane or a type that is banned from its airports.';
