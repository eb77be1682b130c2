-- Lists the violations with their legs, as Rotabase's schedule_violations does. It works with and without triggers.

-- This index finds the legs of a designator without the table.
create index on legs (flight_number, carrier, day_of_origin, suffix, departure_airport, id) include (rotation_id);

create view listed_violations as
  select kind, rotation_id, ids[1] as leg_id, ids[2] as other_leg_id
  from broken_turns turn,
       lateral (select array_agg(id) as ids
                from (select id from legs where rotation_id = turn.rotation_id and departure_time >= turn.departure_time
                      order by departure_time limit 2) pair) pairs,
       lateral (values ('continuity', is_discontinuous), ('ground_time', is_short)) kinds (kind, applies)
  where applies
  union all
  select 'designator', rotation_id, id, case id when ids[1] then ids[2] else ids[1] end
  from (select ids, unnest(ids) as id, unnest(rotations) as rotation_id
        from shared_designators shared,
             lateral (select array_agg(id order by id) as ids, array_agg(rotation_id order by id) as rotations from legs
                      where (flight_number, carrier, day_of_origin, suffix, departure_airport)
                          = (shared.flight_number, shared.carrier, shared.day_of_origin, shared.suffix,
                             shared.departure_airport)) partners) listed;

-- Checking one leg anew takes as few probes as reading stored violations would. The planner inlines this function.
create function violations_of_leg(uuid) returns setof listed_violations language sql stable as $$
  select kind, leg.rotation_id, leg.id, other_leg_id from legs leg, lateral (
    select kind, later.id as other_leg_id
    from (select id, departure_airport, departure_time from legs
          where rotation_id = leg.rotation_id and departure_time > leg.departure_time
          order by departure_time limit 1) later,
         lateral (values
           ('continuity', later.departure_airport <> leg.arrival_airport),
           ('ground_time', later.departure_time - leg.arrival_time < greatest(
              (select minimum_ground_time from airports where code = leg.arrival_airport),
              (select airplane_ground_time from rotations where id = leg.rotation_id)))) kinds (kind, applies)
    where applies
    union all
    (select 'designator', id from legs
     where (flight_number, carrier, day_of_origin, suffix, departure_airport)
         = (leg.flight_number, leg.carrier, leg.day_of_origin, leg.suffix, leg.departure_airport) and id <> leg.id
     order by id limit 1)) found
  where leg.id = $1
$$;
