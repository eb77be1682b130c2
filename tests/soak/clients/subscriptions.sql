-- Subscriptions, which wait for the writes of the other scripts.
--: clients nodes replica
SHOW rotabase.barrier \gset
--: covers CopySource::Subscribe Followed::Events
COPY (SUBSCRIBE TO events AFTER '{rotabase.barrier}') TO STDOUT;
--: covers Followed::LegChanges
COPY (SUBSCRIBE TO leg_changes WITH SNAPSHOT) TO STDOUT (FORMAT csv);
--: covers Followed::View
COPY (SUBSCRIBE TO schedule_violations WITH SNAPSHOT) TO STDOUT (FORMAT binary);
COPY (SUBSCRIBE TO rotabase.shards) TO STDOUT (FORMAT csv);
--: covers Followed::Entries
COPY (SUBSCRIBE TO rotabase.entries AFTER '{rotabase.barrier}') TO STDOUT (FORMAT binary);
-- A subscription exists only inside COPY.
--: covers Bound::Subscribe
--: fails 0A000
SUBSCRIBE TO events;
