-- Rotabase's tables, with the same columns in `legs`. The initial rows follow, then after_load.sql and writes.sql.

create table airports (
  code text primary key,
  minimum_ground_time interval not null default '0',
  version bigint not null default 1,
  revision bigint not null default 1,
  time_zone text
);

-- Every write of a leg updates its rotation. The free space keeps those updates out of the indexes.
create table rotations (
  id uuid primary key,
  name text,
  legs bigint not null default 0,
  first_departure timestamptz,
  last_arrival timestamptz,
  version bigint not null default 1,
  revision bigint not null default 1
) with (fillfactor = 50);

create table airplanes (
  registration text primary key,
  aircraft_type text,
  minimum_ground_time interval not null default '0',
  rotation_id uuid references rotations,
  version bigint not null default 1,
  revision bigint not null default 1
);
create index on airplanes (rotation_id);

create table airplane_rotations (
  registration text references airplanes on delete cascade,
  rotation_id uuid references rotations on delete cascade,
  rotation text,
  first_departure timestamptz,
  last_arrival timestamptz,
  primary key (registration, rotation_id)
);

-- The triggers lock the rotation, so a foreign key would only repeat their work.
create table legs (
  id uuid not null default uuidv7(),
  rotation_id uuid,
  carrier text not null,
  flight_number int not null,
  suffix text not null default '',
  day_of_origin date not null,
  departure_airport text not null,
  arrival_airport text not null,
  departure_time timestamptz not null,
  arrival_time timestamptz not null check (arrival_time > departure_time),
  departure_utc_offset int not null default 0,
  arrival_utc_offset int not null default 0,
  leg_sequence int not null default 1,
  itinerary_variation int not null default 1,
  service_type text not null default 'J',
  aircraft_type text,
  version bigint not null default 1,
  operating_carrier text,
  revision bigint not null default 1,
  is_pinned boolean not null default false
) with (fillfactor = 90);
