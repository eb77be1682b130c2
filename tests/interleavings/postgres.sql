-- Rotabase's writable tables and constraints, as far as the cases use them.
CREATE EXTENSION btree_gist;

CREATE TABLE airports (code text PRIMARY KEY, minimum_ground_time interval NOT NULL DEFAULT '0');
CREATE TABLE airplanes (registration text PRIMARY KEY, aircraft_type text);
CREATE TABLE rotations (id uuid PRIMARY KEY DEFAULT gen_random_uuid(), name text);

CREATE TABLE airplane_rotations (
  registration text REFERENCES airplanes ON DELETE CASCADE,
  rotation_id uuid REFERENCES rotations ON DELETE CASCADE,
  PRIMARY KEY (registration, rotation_id)
);

CREATE TABLE ground_time_rules (
  airport text REFERENCES airports ON DELETE CASCADE,
  aircraft_type text,
  minimum_ground_time interval NOT NULL,
  PRIMARY KEY (airport, aircraft_type)
);

CREATE TABLE maintenance_periods (
  registration text REFERENCES airplanes ON DELETE CASCADE,
  id uuid,
  starts_at timestamptz NOT NULL,
  ends_at timestamptz NOT NULL CHECK (ends_at > starts_at),
  PRIMARY KEY (registration, id)
);

CREATE TABLE legs (
  id uuid PRIMARY KEY,
  rotation_id uuid REFERENCES rotations ON DELETE SET NULL,
  carrier text NOT NULL,
  flight_number int NOT NULL,
  day_of_origin date NOT NULL,
  departure_airport text NOT NULL,
  arrival_airport text NOT NULL,
  departure_time timestamptz NOT NULL,
  arrival_time timestamptz NOT NULL CHECK (arrival_time > departure_time),
  aircraft_type text,
  revision bigint NOT NULL DEFAULT 1,
  -- A deferrable constraint is checked at the end of the statement.
  EXCLUDE USING gist (rotation_id WITH =, tstzrange(departure_time, arrival_time) WITH &&) DEFERRABLE
);

CREATE FUNCTION count_revision() RETURNS trigger LANGUAGE plpgsql
  AS 'BEGIN NEW.revision = OLD.revision + 1; RETURN NEW; END';
CREATE TRIGGER count_revision BEFORE UPDATE ON legs
  FOR EACH ROW WHEN (OLD IS DISTINCT FROM NEW) EXECUTE FUNCTION count_revision();

-- The cases use only negative intervals, which move no other leg.
CREATE PROCEDURE delay_leg(uuid, interval) LANGUAGE sql
  AS 'UPDATE legs SET departure_time = departure_time + $2, arrival_time = arrival_time + $2 WHERE id = $1';
