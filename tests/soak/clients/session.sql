-- Settings, prepared statements, cursors and notifications.
--: clients nodes
--: covers Bound::Empty
;
--: covers Bound::Utility Utility::Set
SET rotabase.consistency = strong;
--: covers Utility::Show
SHOW rotabase.position;
--: covers Utility::ShowAll
SHOW ALL;
--: covers Utility::SetSessionCharacteristics
SET SESSION CHARACTERISTICS AS TRANSACTION ISOLATION LEVEL REPEATABLE READ;
--: covers Bound::Prepare
PREPARE flights (text) AS SELECT id FROM legs WHERE carrier = $1;
--: covers Bound::Execute
EXECUTE flights ('SH');
--: covers Utility::Deallocate
DEALLOCATE flights;
--: covers Utility::Listen
LISTEN schedule_violations;
--: fails 0A000
LISTEN planners;
--: covers Utility::Notify
--: fails 0A000
NOTIFY planners, '{unique}';
BEGIN;
--: covers Utility::LockTable
LOCK legs IN ACCESS SHARE MODE;
--: covers Utility::SetConstraints
SET CONSTRAINTS ALL DEFERRED;
--: covers Bound::DeclareCursor
DECLARE timetable SCROLL CURSOR WITH HOLD FOR SELECT * FROM legs ORDER BY departure_time;
--: covers Utility::Move
MOVE 2 IN timetable;
--: covers Utility::Fetch
FETCH BACKWARD 1 FROM timetable;
COMMIT;
--: covers Utility::Close
CLOSE timetable;
--: covers Utility::Nothing
VACUUM;
ANALYZE;
CHECKPOINT;
--: covers Utility::Unlisten
UNLISTEN *;
--: covers Utility::Reset
RESET rotabase.consistency;
--: covers Utility::ResetAll
RESET ALL;
--: covers Discard::Plans
DISCARD PLANS;
--: covers Discard::Sequences
DISCARD SEQUENCES;
--: covers Discard::Temp
DISCARD TEMP;
--: covers Utility::Discard Discard::All
DISCARD ALL;
