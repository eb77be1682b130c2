SELECT airplanes.registration, airplanes.aircraft_type AS airplane_type, legs.*
FROM airplanes
JOIN airplane_rotations flown ON flown.registration = airplanes.registration
JOIN legs ON legs.rotation_id = flown.rotation_id
WHERE legs.aircraft_type <> airplanes.aircraft_type AND legs.service_type NOT IN ('U', 'V')
