-- One durable UPDATE by id: delay the arrival of one of the client's own legs. Prepare with prepare_update_leg.sql, and
-- run with: -D slot=0 -D first_client=0. Concurrent runs need disjoint client numbers.
\set leg (:first_client + :client_id) * 50 + random(0, 49)
\set slot :slot + 1
\set delay 1 + :slot % 601
UPDATE legs SET arrival_time = timestamptz '2026-01-01 07:00Z' + interval '1 minute' * :delay
WHERE id = ('00000002-0000-4000-8000-' || lpad(to_hex(:leg::int), 12, '0'))::uuid;
