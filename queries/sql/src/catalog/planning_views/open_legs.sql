SELECT legs.*
FROM legs
WHERE rotation_id IS NULL AND operating_carrier IS NULL AND service_type NOT IN ('U', 'V')
