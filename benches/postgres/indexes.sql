-- The indexes that a database administrator would add to schema.sql for everyday statements.
create index legs_by_departure_airport on legs (departure_airport, departure_time);
create index legs_by_arrival_airport on legs (arrival_airport, arrival_time);
create index legs_by_departure_time on legs (departure_time);
create index legs_by_day_of_origin on legs (day_of_origin);

-- Rotabase has these indexes too.
create index rotations_by_name on rotations (name);
create index airplanes_by_rotation on airplanes (rotation_id);
create index airplane_rotations_by_rotation on airplane_rotations (rotation_id);
