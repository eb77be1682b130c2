//! Tests of renaming, dropping and commenting views, as dbt does when it builds a model.

use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;

/// Each statement prints its result or its SQLSTATE.
const SCRIPT: &str = r#"
\set ON_ERROR_STOP off
\set VERBOSITY sqlstate
CREATE ROLE analyst;
CREATE VIEW "rotabase"."public"."base" AS (SELECT 1 AS n, 'x'::text AS t);
GRANT SELECT ON rotabase.public.base TO analyst;
COMMENT ON VIEW rotabase.public.base IS $doc$The base's rows$doc$;
COMMENT ON COLUMN rotabase.public.base.n IS 'A number';
COMMENT ON COLUMN base.t IS 'A text';
COMMENT ON COLUMN base.t IS NULL;
CREATE VIEW plain AS SELECT 'é' AS e, base.n FROM base;
CREATE VIEW aliased AS SELECT b.n, public.base.t FROM rotabase.public.base b, "base";
CREATE VIEW starred AS SELECT public.base.* FROM public.base UNION ALL TABLE base;
CREATE VIEW shadowed AS WITH base AS (SELECT 7 AS n) SELECT n FROM base;
CREATE VIEW same_name AS WITH base AS (SELECT n FROM base) SELECT n FROM base;
CREATE VIEW indirect AS SELECT n FROM plain;
SELECT 'base'::regclass::oid AS before \gset

BEGIN;
ALTER VIEW base RENAME TO undone;
SELECT * FROM undone;
ROLLBACK;
BEGIN;
CREATE VIEW rotabase.public.base__dbt_tmp AS (SELECT 2 AS n);
ALTER TABLE "rotabase"."public"."base" RENAME TO "Base Backup";
ALTER VIEW rotabase.public.base__dbt_tmp RENAME TO base;
COMMIT;
SELECT '"Base Backup"'::regclass::oid = :before;
SELECT * FROM base;
SELECT * FROM plain, aliased, starred, shadowed, same_name, indirect;
SELECT has_table_privilege('analyst', 'base', 'SELECT'), has_table_privilege('analyst', '"Base Backup"', 'SELECT');
SELECT obj_description(:before, 'pg_class'), col_description(:before, 1), col_description(:before, 2) IS NULL;
SELECT objsubid, description FROM pg_description WHERE objoid = :before ORDER BY 1;
COMMENT ON VIEW "Base Backup" IS '';
SELECT obj_description(:before, 'pg_class') IS NULL;
DROP VIEW IF EXISTS "rotabase"."public"."Base Backup" CASCADE;
SELECT viewname FROM pg_views
  WHERE viewname IN ('base', 'plain', 'aliased', 'starred', 'shadowed', 'same_name', 'indirect') ORDER BY 1;

DROP TABLE IF EXISTS rotabase.public.absent CASCADE;
ALTER VIEW IF EXISTS absent RENAME TO other;
REVOKE SELECT ON rotabase.public.base FROM analyst;
ALTER VIEW absent RENAME TO other;
\echo :SQLSTATE
ALTER VIEW base RENAME TO shadowed;
\echo :SQLSTATE
ALTER VIEW base RENAME TO legs;
\echo :SQLSTATE
ALTER VIEW legs RENAME TO other;
\echo :SQLSTATE
COMMENT ON VIEW legs IS 'x';
\echo :SQLSTATE
COMMENT ON COLUMN base.absent IS 'x';
\echo :SQLSTATE
CREATE VIEW elsewhere.public.other AS SELECT 1;
\echo :SQLSTATE
DROP VIEW elsewhere.public.base;
\echo :SQLSTATE
DROP TABLE IF EXISTS elsewhere.public.absent;
\echo :SQLSTATE
GRANT SELECT ON elsewhere.public.base TO analyst;
\echo :SQLSTATE
BEGIN READ ONLY;
ALTER VIEW base RENAME TO other;
\echo :SQLSTATE
ROLLBACK;
SET ROLE analyst;
ALTER VIEW base RENAME TO other;
\echo :SQLSTATE
COMMENT ON VIEW base IS 'x';
\echo :SQLSTATE
"#;

#[test]
fn views_are_renamed_commented_and_dropped_as_in_postgresql() {
    let (server, postgres) = (Server::start(), Postgres::start());
    postgres.run("CREATE TABLE legs ()");
    let (ours, expected) = (server.psql(SCRIPT), postgres.run(SCRIPT));
    assert!(expected.contains("The base's rows|A number|t\n"), "{expected}");
    assert_eq!(ours.out, expected, "{}", ours.err);
}

#[test]
fn names_and_comments_survive_a_restart() {
    let mut server = Server::start();
    let script = "CREATE VIEW draft AS SELECT 1 AS n; COMMENT ON VIEW draft IS 'kept'; \
                  COMMENT ON COLUMN draft.n IS 'too'; ALTER VIEW draft RENAME TO report;";
    server.run(script);
    server.kill();
    let restarted = Server::start_on(server.data(), &[]);
    let query =
        "SELECT obj_description('report'::regclass), col_description('report'::regclass, 1)";
    assert_eq!(restarted.run(query), "kept|too\n");
}
