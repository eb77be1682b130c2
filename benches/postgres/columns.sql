-- Extends schema.sql with the other columns and tables of Rotabase, so that both systems return rows of the same
-- width. `legs` has the same column order in both.
alter table airports
  add version bigint not null default 1,
  add revision bigint not null default 1,
  add time_zone text;
alter table rotations
  add legs bigint not null default 0,
  add first_departure timestamptz,
  add last_arrival timestamptz,
  add version bigint not null default 1,
  add revision bigint not null default 1;
alter table airplanes
  add aircraft_type text,
  add version bigint not null default 1,
  add revision bigint not null default 1;
create table airplane_rotations (
  registration text references airplanes on delete cascade,
  rotation_id uuid references rotations on delete cascade,
  rotation text,
  first_departure timestamptz,
  last_arrival timestamptz,
  primary key (registration, rotation_id)
);
alter table legs
  add departure_utc_offset int not null default 0,
  add arrival_utc_offset int not null default 0,
  add leg_sequence int not null default 1,
  add itinerary_variation int not null default 1,
  add service_type text not null default 'J',
  add aircraft_type text,
  add version bigint not null default 1,
  add operating_carrier text,
  add revision bigint not null default 1;

-- writes.sql adds this constraint again after the load.
alter table legs drop constraint legs_rotation_id_tstzrange_excl;
