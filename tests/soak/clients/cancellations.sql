-- Statements that only a cancellation ends.
--: clients nodes replica
--: pause 3000
--: cancel
SELECT pg_sleep(3600);
--: cancel
SELECT sum(a # b) FROM generate_series(1, 10000000) a, generate_series(1, 10000) b;
--: fails 57014
SELECT pg_cancel_backend(pg_backend_pid()), pg_sleep(3600);
BEGIN;
SET LOCAL statement_timeout = '50ms';
--: fails 57014
SELECT pg_sleep(3600);
ROLLBACK;
--: fails 57P01
SELECT pg_terminate_backend(pg_backend_pid()), pg_sleep(3600);
