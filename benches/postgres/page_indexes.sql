-- Indexes the tables of page_tables.sql, and records further edits in them.

create index on leg_history (leg_id, changed_at) include (changed_by);
create index on leg_history (transaction_id);
create index on leg_history (changed_at desc, leg_id);

alter table changes add primary key (id);
create index on changes (changed_at);
create index on changes (changed_by, changed_at);
create index on changes (note);

alter table events add primary key (aggregate_id, version);

create index on schedule_violations (leg_id);
create index on schedule_violations (rotation_id);
create index on schedule_violations (registration);

-- Returns a leg with the times that Rotabase's JSON has: in UTC, and with a Z.
create function leg_json(leg legs) returns jsonb language sql stable
return to_jsonb(leg) - 'version' || jsonb_build_object(
  'departure_time', to_char(leg.departure_time, 'YYYY-MM-DD"T"HH24:MI:SS"Z"'),
  'arrival_time', to_char(leg.arrival_time, 'YYYY-MM-DD"T"HH24:MI:SS"Z"'));

-- Records the edits of ../statements/edits.sql. Each is a transaction that retimes one leg within its rotation.
create function leg_retimed() returns trigger language plpgsql set search_path = rotabase, public as $$
declare
  change_id uuid := uuidv7();
  old_json jsonb := leg_json(old) - 'revision';
  new_json jsonb := leg_json(new) - 'revision';
  new_version bigint;
begin
  update rotations set version = version + 1 where id = new.rotation_id returning version into new_version;
  insert into events values (new_version, now(), new.rotation_id, 'LegRescheduled', leg_json(new) - 'rotation_id');
  insert into changes values (change_id, now(), 1, 1, current_user, nullif(current_setting('rotabase.note', true), ''));

  insert into leg_history
  select new.id, now(), change_id, current_user, 'LegRescheduled', old_json, new_json,
         jsonb_object_agg(key, jsonb_build_object('from', old_json -> key, 'to', value))
  from jsonb_each(new_json) where value <> old_json -> key;
  return null;
end $$;

create or replace trigger updated after update on legs for each row execute function leg_retimed();
