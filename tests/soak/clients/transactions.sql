-- Two sessions compete for the same legs, and lock them in opposite orders.
--: clients nodes nodes
--: pause 200
--: covers Utility::Begin
BEGIN;
SELECT id FROM legs WHERE id = md5('leg{client}')::uuid FOR UPDATE;
SELECT id FROM legs WHERE id = md5('leg' || (3 - {client}))::uuid FOR SHARE;
--: covers Utility::Savepoint
SAVEPOINT attempt;
DELETE FROM legs WHERE id = md5('leg{client}')::uuid;
--: covers Utility::RollbackTo
ROLLBACK TO attempt;
UPDATE legs SET itinerary_variation = itinerary_variation % 9 + 1 WHERE id = md5('leg{client}')::uuid;
--: covers Utility::Release
RELEASE attempt;
--: covers Utility::Commit
COMMIT;
BEGIN;
--: covers Utility::SetTransaction
SET TRANSACTION ISOLATION LEVEL SERIALIZABLE;
SET LOCAL rotabase.idempotency_key = '{unique}';
UPDATE legs SET itinerary_variation = itinerary_variation % 9 + 1 WHERE carrier = 'SH' AND flight_number = 3;
COMMIT;
BEGIN;
DELETE FROM rotations WHERE name = 'shared';
--: covers Utility::Rollback
ROLLBACK;
