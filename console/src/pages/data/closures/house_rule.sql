CREATE OR REPLACE VIEW house_rule_closures AS
  SELECT DISTINCT m.id AS leg_id,
         CASE WHEN c.closes IS NULL THEN p.registration || ' is banned from '
              ELSE m.movement || ' during the curfew of ' END || m.airport AS message
  FROM (SELECT id, rotation_id, aircraft_type, 'departs' AS movement, departure_airport AS airport, departure_time AS moment FROM legs
        UNION ALL
        SELECT id, rotation_id, aircraft_type, 'lands', arrival_airport, arrival_time FROM legs) m
  JOIN (SELECT closures.*, coalesce(a.time_zone, k.time_zone) AS zone
        FROM (SELECT upper(trim(airport)) AS airport, closes::time, opens::time, upper(trim(aircraft_type)) AS aircraft_type,
                     upper(trim(registration)) AS registration FROM planning_closures) closures
        LEFT JOIN airports a ON a.code = airport
        LEFT JOIN known_airports k ON k.code = airport) c ON c.airport = m.airport
  LEFT JOIN airplane_rotations r ON r.rotation_id = m.rotation_id
  LEFT JOIN airplanes p ON p.registration = r.registration
  WHERE (c.aircraft_type IS NULL OR c.aircraft_type = p.aircraft_type
         OR c.closes IS NOT NULL AND p.aircraft_type IS NULL AND c.aircraft_type = m.aircraft_type)
    AND CASE WHEN c.closes IS NULL THEN p.registration = coalesce(c.registration, p.registration)
             ELSE (m.moment AT TIME ZONE zone)::time - c.closes::interval <> time '00:00'
              AND (m.moment AT TIME ZONE zone)::time - c.closes::interval < c.opens - c.closes::interval END;
COMMENT ON VIEW house_rule_closures IS 'No leg departs or lands during a curfew, or has an airplane that is banned from its airports.';
