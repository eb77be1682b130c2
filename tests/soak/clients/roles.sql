-- Roles, grants and default settings.
--: clients nodes
DROP ROLE IF EXISTS trainee, planner, team;
--: covers Utility::CreateRole
CREATE ROLE trainee LOGIN PASSWORD '{unique}';
-- This transaction commits roles together with rows.
BEGIN;
CREATE ROLE team;
--: covers Utility::RenameRole
ALTER ROLE trainee RENAME TO planner;
--: covers Utility::AlterRole
ALTER ROLE planner CONNECTION LIMIT 5;
--: covers Utility::GrantRole
GRANT team TO planner;
--: covers Utility::Grant
GRANT SELECT ON legs TO team WITH GRANT OPTION;
GRANT CREATE ON SCHEMA public TO team;
GRANT CONNECT ON DATABASE rotabase TO team;
INSERT INTO rotations (id, name) VALUES (md5('roles')::uuid, '{unique}')
  ON CONFLICT (id) DO UPDATE SET name = excluded.name;
COMMIT;
SET ROLE planner;
SELECT count(*) FROM legs;
--: fails 42501
DELETE FROM legs;
RESET ROLE;
BEGIN;
--: covers Utility::AlterDefaults DefaultsChange::ResetAll
ALTER ROLE planner RESET ALL;
--: covers DefaultsChange::Set
ALTER DATABASE rotabase SET extra_float_digits = 1;
--: covers DefaultsChange::FromCurrent
ALTER ROLE planner SET timezone FROM CURRENT;
--: covers DefaultsChange::Reset
ALTER ROLE planner RESET lock_timeout;
REVOKE SELECT ON legs FROM team CASCADE;
REVOKE team FROM planner;
COMMIT;
--: covers Utility::DropRole
DROP ROLE team;
