-- Does the work of writes.sql for all initial legs at once, and builds the indexes that all parts share.

alter table legs add primary key (id);
create index legs_by_rotation on legs (rotation_id, departure_time);
create index legs_by_designator on legs (flight_number, carrier, day_of_origin, suffix, departure_airport);

-- One row per changed leg. The events of a statement share a position, and `leg` is null for a deletion.
create sequence positions;
create table events (position, recorded_at, rotation_id, leg_id, leg) as
  select 0::bigint, now(), rotation_id, id, legs from legs;
create index on events (rotation_id, position) where rotation_id is not null;

create table idempotency_keys (key text primary key);

-- This copy of the airplane's minimum saves a lookup in every check of a turn.
alter table rotations add airplane_ground_time interval;

do $$
declare
  loaded record;
begin
  for loaded in
    select id as rotation_id, times.legs,
           exists (select from (select unnest(arrivals) as arrival, unnest(departures[2:]) as next_departure) turns
                   where next_departure < arrival) as has_overlap
    from rotations,
         lateral (select count(*) as legs, array_agg(departure_time) as departures, array_agg(arrival_time) as arrivals
                  from (select * from legs where rotation_id = rotations.id order by departure_time) ordered) times
  loop
    if loaded.has_overlap then raise exclusion_violation; end if;

    update rotations
    set legs = loaded.legs,
        airplane_ground_time = (select max(minimum_ground_time) from airplanes where rotation_id = rotations.id)
    where id = loaded.rotation_id;
  end loop;

  if (select count(rotation_id) from legs) > (select coalesce(sum(legs), 0) from rotations) then
    raise foreign_key_violation;
  end if;
end $$;
