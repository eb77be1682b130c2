-- Five house rules and their reference data, for psql or for `rotabase check --rules`.

CREATE OR REPLACE VIEW departure_limits (airport, per_hour) AS
  VALUES ('LHR', 2), ('AMS', 3);

CREATE OR REPLACE VIEW house_rule_departures_per_hour AS
  SELECT id AS leg_id, 'more than ' || per_hour || ' departures from ' || airport || ' in this hour' AS message
  FROM (SELECT id, airport, per_hour,
               count(*) OVER (PARTITION BY airport, date_trunc('hour', departure_time AT TIME ZONE 'UTC')) AS departures
        FROM legs JOIN departure_limits ON airport = departure_airport) counted
  WHERE departures > per_hour;
COMMENT ON VIEW house_rule_departures_per_hour IS 'The departures of each UTC hour fit the slots of their airport.';

CREATE OR REPLACE VIEW type_ranges (aircraft_type, hours) AS
  VALUES ('320', 5), ('321', 6), ('359', 16);

CREATE OR REPLACE VIEW house_rule_range AS
  SELECT id AS leg_id, 'exceeds the ' || hours || '-hour range of type ' || aircraft_type AS message
  FROM legs JOIN type_ranges USING (aircraft_type)
  WHERE arrival_time - departure_time > hours * interval '1 hour';
COMMENT ON VIEW house_rule_range IS 'The block time of a leg is within the range of its planned type.';

CREATE OR REPLACE VIEW house_rule_turn_buffer AS
  SELECT next_leg_id AS leg_id, 'has a buffer of less than 5 minutes at ' || airport AS message
  FROM ground_times
  WHERE spare < interval '5 minutes';
COMMENT ON VIEW house_rule_turn_buffer IS 'Each turn exceeds its minimum ground time by 5 minutes.';

CREATE OR REPLACE VIEW house_rule_daily_block_hours AS
  SELECT NULL::uuid AS leg_id,
         registration || ' has more than 18 block hours on ' || to_char(day::timestamp, 'YYYY-MM-DD') AS message
  FROM block_hours
  WHERE block_time > interval '18 hours';
COMMENT ON VIEW house_rule_daily_block_hours IS 'The legs of an airplane that depart on one UTC day take at most 18 hours.';

CREATE OR REPLACE VIEW maintenance_bases (aircraft_type, base) AS
  VALUES ('320', 'FRA'), ('320', 'MUC'), ('359', 'MUC');

-- An absence begins with a departure from a base, or with the airplane's first leg. Only its first late leg is reported.
CREATE OR REPLACE VIEW house_rule_away_from_base AS
  SELECT DISTINCT ON (registration, away_since)
         id AS leg_id, registration || ' is away from its maintenance bases for more than 3 days' AS message
  FROM (SELECT l.id, registration, arrival_time,
               coalesce(max(CASE WHEN base IS NOT NULL THEN departure_time END) OVER so_far,
                        min(departure_time) OVER so_far) AS away_since
        FROM legs l JOIN airplane_rotations USING (rotation_id) JOIN airplanes a USING (registration)
        LEFT JOIN maintenance_bases b ON b.aircraft_type = a.aircraft_type AND base = departure_airport
        WHERE a.aircraft_type IN (SELECT aircraft_type FROM maintenance_bases)
        WINDOW so_far AS (PARTITION BY registration ORDER BY departure_time)) flown
  WHERE arrival_time - away_since > interval '3 days'
  ORDER BY registration, away_since, arrival_time;
COMMENT ON VIEW house_rule_away_from_base IS 'An airplane returns to a maintenance base of its type within 3 days.';
