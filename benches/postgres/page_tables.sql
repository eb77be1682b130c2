-- The tables for the pages of an application, with Rotabase's names and the columns that ../statements/pages.sql reads.
-- Their initial rows follow, then page_indexes.sql.
--
-- The schema has the name of the session's user, so it precedes `public` in the search path. Its `events` thus hides
-- the table of after_load.sql, which has no versions and no JSON.

create schema rotabase;

create table rotabase.leg_history (
  leg_id uuid not null,
  changed_at timestamptz not null,
  transaction_id uuid not null,
  changed_by text not null,
  event_type text not null,
  before jsonb,
  after jsonb,
  change jsonb
);

create table rotabase.changes (
  id uuid not null,
  changed_at timestamptz not null,
  legs bigint not null,
  rotations bigint not null,
  changed_by text not null,
  note text
);

create table rotabase.events (
  version bigint not null,
  recorded_at timestamptz not null,
  aggregate_id text not null,
  event_type text not null,
  payload jsonb not null
);

-- No edit changes a violation while this table exists, so it needs no trigger.
create table rotabase.schedule_violations (
  leg_id uuid,
  other_leg_id uuid,
  rotation_id uuid,
  kind text not null,
  registration text,
  detail text not null
);
