CREATE VIEW house_rule_curfew AS
  SELECT id AS leg_id, 'lands during the curfew of FRA' AS message
  FROM (SELECT *, arrival_time AT TIME ZONE 'Europe/Berlin' AS landing FROM legs) l
  WHERE arrival_airport = 'FRA' AND landing::time NOT BETWEEN '05:00' AND '23:00'
    AND (service_type <> 'M' OR extract(isodow FROM landing) = 7);
COMMENT ON VIEW house_rule_curfew IS
  'No landings at FRA between 23:00 and 05:00, except for mail from Monday to Saturday.';
GRANT SELECT ON house_rule_curfew TO PUBLIC;
