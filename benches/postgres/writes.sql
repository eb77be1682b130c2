-- The work that Rotabase does for every write of a leg, in the form that costs PostgreSQL least.

-- The exclusion constraint of schema.sql. As in Rotabase, it skips open legs and is checked at the end of a statement.
alter table legs add constraint legs_do_not_overlap
  exclude using gist (rotation_id with =, tstzrange(departure_time, arrival_time) with &&)
  where (rotation_id is not null) deferrable;

-- One history row per changed leg. The triggers run once per statement, and the table has no index.
create table leg_history (changed_at timestamptz not null, operation text not null, like legs);

create function record_leg_history() returns trigger language plpgsql as $$
begin
  insert into leg_history select now(), tg_op, changed.* from changed;
  return null;
end $$;

create trigger record_inserts after insert on legs referencing new table as changed
  for each statement execute function record_leg_history();
create trigger record_updates after update on legs referencing new table as changed
  for each statement execute function record_leg_history();
create trigger record_deletes after delete on legs referencing old table as changed
  for each statement execute function record_leg_history();
