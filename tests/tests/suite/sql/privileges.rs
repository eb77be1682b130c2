//! Privileges on tables and views, compared statement by statement with PostgreSQL 15.

use rotabase_tests::client::{TestClient, cells, connect};
use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;
use tokio_postgres::Client;

/// The parts of Rotabase's schema that the scripts use.
const POSTGRES_SCHEMA: &str = "
    CREATE TABLE airports (code text PRIMARY KEY, minimum_ground_time interval);
    CREATE TABLE rotations (name text);
    CREATE TABLE legs (id uuid);
    CREATE FUNCTION changes_since(timestamptz) RETURNS SETOF legs LANGUAGE sql AS 'SELECT * FROM legs';";

const SETUP: &str = "
    INSERT INTO airports (code) VALUES ('FRA'), ('MUC');
    INSERT INTO rotations (name) VALUES ('JFK');
    CREATE ROLE anna; CREATE ROLE ben; CREATE ROLE author SUPERUSER;";

/// The rows of a statement or its SQLSTATE. Errors about views also include the message.
async fn outcome(client: &Client, sql: &str) -> String {
    match cells(client, sql, "null").await {
        Ok(rows) => format!("{rows:?}"),
        Err(error) => {
            let error = error.as_db_error().unwrap_or_else(|| panic!("{sql}: {error:?}"));
            let message = Some(error.message()).filter(|it| it.contains("for view"));
            format!("{} {}", error.code().code(), message.unwrap_or_default())
        }
    }
}

/// Runs each line as `role: statement` on both servers and compares the outcomes.
async fn compare(script: &str) {
    let (server, postgres) = (Server::start(), Postgres::start());
    postgres.run(POSTGRES_SCHEMA);
    let clients = [server.connect().await, connect(&postgres.conninfo()).await];
    for client in &clients {
        client.batch_execute(SETUP).await.unwrap();
    }
    let mut differences = Vec::new();
    for line in script.lines().map(str::trim).filter(|line| !line.is_empty()) {
        let (role, sql) = line.split_once(": ").expect("a role and a statement");
        let mut outcomes = Vec::new();
        for client in &clients {
            client.batch_execute(&format!("SET SESSION AUTHORIZATION {role}")).await.unwrap();
            outcomes.push(outcome(client, sql).await);
        }
        assert!(!outcomes[1].starts_with("42601"), "the script has a syntax error: {line}");
        if outcomes[0] != outcomes[1] {
            differences.push(format!("{line}: {}, PostgreSQL: {}", outcomes[0], outcomes[1]));
        }
    }
    assert!(differences.is_empty(), "{differences:#?}");
}

#[tokio::test]
async fn a_view_requires_a_grant_and_runs_as_its_owner() {
    compare(
        "rotabase: CREATE VIEW hubs AS SELECT code FROM airports WHERE code = 'FRA'
         rotabase: CREATE VIEW constant AS SELECT 42 AS answer
         rotabase: GRANT SELECT ON hubs TO anna; GRANT SELECT ON airports TO ben
         anna: SELECT * FROM hubs
         anna: SELECT (SELECT count(*) FROM hubs), has_table_privilege('hubs', 'SELECT')
         anna: WITH h AS (SELECT * FROM hubs) SELECT * FROM h
         anna: BEGIN; DECLARE c CURSOR FOR SELECT * FROM hubs; FETCH ALL FROM c; COMMIT
         anna: SELECT * FROM airports
         anna: SELECT * FROM hubs, airports
         anna: SELECT * FROM constant
         ben: SELECT * FROM hubs
         ben: SELECT * FROM hubs WHERE false
         ben: EXPLAIN SELECT * FROM hubs
         ben: COPY (SELECT * FROM hubs) TO STDOUT
         rotabase: GRANT INSERT ON rotations TO anna; GRANT anna TO ben
         anna: INSERT INTO rotations (name) SELECT code FROM hubs
         ben: SELECT * FROM hubs
         rotabase: CREATE OR REPLACE VIEW hubs AS SELECT code FROM airports WHERE code = 'MUC'
         anna: SELECT * FROM hubs
         rotabase: DROP VIEW hubs; CREATE VIEW hubs AS SELECT name FROM rotations
         anna: SELECT * FROM hubs
         rotabase: CREATE VIEW tables AS SELECT 1; GRANT SELECT ON information_schema.tables TO anna
         anna: SELECT * FROM public.tables
         rotabase: CREATE VIEW open_legs AS SELECT name FROM rotations; GRANT SELECT ON legs TO anna
         anna: SELECT * FROM open_legs",
    )
    .await;
}

#[tokio::test]
async fn grant_options_form_chains_that_only_cascade_revokes() {
    let acl = "rotabase: SELECT it::text FROM pg_class, unnest(relacl) it WHERE relname IN ('airports', 'w') ORDER BY 1";
    compare(&format!(
        r#"rotabase: CREATE ROLE "c=1"; GRANT SELECT, TRUNCATE ON airports TO anna WITH GRANT OPTION
         anna: GRANT SELECT, INSERT ON airports TO ben WITH GRANT OPTION
         ben: GRANT ALL ON airports TO "c=1"
         ben: GRANT SELECT ON airports TO anna WITH GRANT OPTION
         {acl}
         ben: SELECT grantor, grantee, is_grantable FROM information_schema.table_privileges WHERE table_name = 'airports' ORDER BY 1
         ben: SELECT grantee::regrole::text FROM pg_class, aclexplode(relacl) WHERE grantor = 'ben'::regrole
         "c=1": SELECT count(*), has_table_privilege('airports', 'SELECT WITH GRANT OPTION') FROM airports
         ben: SELECT has_table_privilege('airports', 'SELECT WITH GRANT OPTION')
         rotabase: DROP ROLE ben
         rotabase: REVOKE SELECT ON airports FROM anna
         rotabase: GRANT SELECT ON airports TO ben WITH GRANT OPTION; ALTER ROLE ben RENAME TO bea
         rotabase: REVOKE GRANT OPTION FOR SELECT ON airports FROM anna CASCADE
         anna: SELECT count(*) FROM airports
         {acl}
         rotabase: REVOKE ALL ON airports FROM bea CASCADE
         "c=1": SELECT count(*) FROM airports
         author: CREATE VIEW v AS SELECT 1 AS one
         rotabase: ALTER ROLE author NOSUPERUSER; GRANT anna TO bea WITH ADMIN OPTION
         author: GRANT SELECT ON v TO anna WITH GRANT OPTION
         bea: GRANT SELECT ON v TO PUBLIC
         rotabase: SELECT pg_has_role(it, 'anna', 'MEMBER WITH ADMIN OPTION') FROM unnest('{{bea,author}}'::name[]) it
         rotabase: ALTER VIEW v RENAME TO w
         {acl}
         rotabase: DROP VIEW w; CREATE VIEW w AS SELECT 2
         bea: SELECT * FROM w"#
    ))
    .await;
}

#[tokio::test]
async fn grants_on_the_schema_and_the_database_take_effect() {
    let held = "SELECT has_schema_privilege('public', 'USAGE'), has_schema_privilege(2200, 'CREATE'), \
        has_database_privilege('rotabase', 'CONNECT'), has_database_privilege('rotabase', 'TEMP')";
    compare(&format!(
        r#"anna: {held}
         rotabase: GRANT SELECT ON airports TO PUBLIC; GRANT USAGE ON SCHEMA public TO nobody
         rotabase: GRANT SELECT ON airports TO PUBLIC; REVOKE ALL ON SCHEMA "public" FROM PUBLIC
         rotabase: REVOKE ALL ON DATABASE "rotabase" FROM PUBLIC
         anna: {held}
         anna: SELECT count(*) FROM public.airports
         rotabase: GRANT ALL ON SCHEMA public TO anna WITH GRANT OPTION; GRANT TEMP ON DATABASE rotabase TO ben
         anna: GRANT USAGE ON SCHEMA public TO ben
         anna: {held}
         ben: {held}
         ben: SELECT count(*) FROM public.airports
         rotabase: SELECT datacl FROM pg_database WHERE datname = 'rotabase'
         rotabase: REVOKE USAGE ON SCHEMA public FROM anna CASCADE; GRANT CONNECT ON DATABASE rotabase TO PUBLIC
         ben: {held}"#
    ))
    .await;
}

/// Returns the SQLSTATE with which a login fails.
async fn login_error(server: &Server, user: &str, password: &str) -> Option<String> {
    let conninfo = format!("{} user={user} password='{password}'", server.conninfo());
    let error = tokio_postgres::connect(&conninfo, tokio_postgres::NoTls).await.err()?;
    Some(error.code().unwrap().code().to_owned())
}

#[tokio::test]
async fn logins_need_connect_also_after_a_restart() {
    let mut first = Server::start();
    first.run(
        "CREATE ROLE team; CREATE USER anna IN ROLE team; CREATE USER ben;
         REVOKE CONNECT ON DATABASE rotabase FROM PUBLIC; GRANT CONNECT ON DATABASE rotabase TO team",
    );
    first.kill();
    let server = Server::start_on(first.data(), &[]);
    for (user, error) in [("rotabase", None), ("anna", None), ("ben", Some("42501"))] {
        assert_eq!(login_error(&server, user, "").await.as_deref(), error, "{user}");
    }
}

#[tokio::test]
async fn an_md5_hash_or_an_empty_string_is_no_password() {
    let server = Server::start();
    for (user, password) in [("anna", "md50123456789abcdef0123456789abcdef"), ("ben", "")] {
        let created = server.psql(&format!("CREATE USER {user} PASSWORD '{password}'"));
        assert_eq!(login_error(&server, user, password).await.as_deref(), Some("28P01"));
        assert!(created.success && created.err.contains("WARNING"), "{}", created.err);
    }
}

#[tokio::test]
async fn nested_views_and_cached_plans_follow_the_privileges_of_each_owner() {
    compare(
        "rotabase: CREATE VIEW inner_view AS SELECT code FROM airports
         author: CREATE VIEW outer_view AS SELECT code FROM inner_view, rotations ORDER BY 1
         rotabase: GRANT SELECT ON outer_view TO anna
         anna: PREPARE p AS SELECT * FROM outer_view
         anna: EXECUTE p
         anna: SELECT * FROM inner_view
         ben: EXECUTE p
         ben: EXPLAIN EXECUTE p
         rotabase: ALTER ROLE author NOSUPERUSER; GRANT SELECT ON rotations TO author
         anna: EXECUTE p
         rotabase: EXECUTE p
         rotabase: GRANT SELECT ON inner_view TO author
         anna: EXECUTE p
         author: EXECUTE p
         rotabase: CREATE OR REPLACE VIEW outer_view AS SELECT code FROM inner_view, rotations ORDER BY 1 DESC
         rotabase: REVOKE SELECT ON rotations FROM author; GRANT SELECT ON rotations TO anna
         anna: EXECUTE p
         rotabase: GRANT SELECT ON rotations TO author; ALTER ROLE author RENAME TO writer
         anna: EXECUTE p
         rotabase: REVOKE SELECT ON outer_view FROM anna
         anna: EXECUTE p
         rotabase: REVOKE SELECT ON rotations, inner_view FROM writer
         rotabase: DROP ROLE writer
         rotabase: DROP VIEW outer_view; DROP ROLE writer",
    )
    .await;
}

#[tokio::test]
async fn functions_in_a_view_run_as_the_caller() {
    compare(
        "rotabase: CREATE VIEW me AS SELECT current_user, has_table_privilege('airports', 'SELECT')
         rotabase: CREATE VIEW recent AS SELECT count(*) FROM changes_since(now())
         rotabase: GRANT SELECT ON me, recent TO anna
         anna: SELECT * FROM me
         anna: SELECT * FROM recent
         rotabase: CREATE VIEW changes_since AS SELECT 1; GRANT SELECT ON changes_since TO anna
         anna: SELECT count(*) FROM changes_since(now())
         rotabase: GRANT SELECT ON legs TO anna
         anna: SELECT * FROM recent",
    )
    .await;
}

#[tokio::test]
async fn every_clause_of_a_statement_is_checked() {
    compare(
        "rotabase: GRANT INSERT ON airports TO anna
         anna: INSERT INTO airports (code) VALUES ('HAM') RETURNING 1
         anna: INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT DO NOTHING
         anna: INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT (code) DO UPDATE SET minimum_ground_time = '2 hours'
         rotabase: GRANT SELECT ON airports TO anna
         anna: INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT (code) DO UPDATE SET minimum_ground_time = '2 hours'
         anna: EXPLAIN DELETE FROM airports
         anna: EXPLAIN INSERT INTO rotations (name) VALUES ('x')
         anna: SELECT 1 FROM rotations WHERE false
         anna: COPY rotations TO STDOUT
         anna: PREPARE echo(text) AS SELECT $1
         anna: EXECUTE echo((SELECT max(name) FROM rotations))
         rotabase: GRANT UPDATE ON airports TO anna
         anna: INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT (code) DO UPDATE SET minimum_ground_time = '2 hours' RETURNING code
         anna: INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT (code) DO UPDATE SET minimum_ground_time = (SELECT max(name) FROM rotations)::interval
         anna: WITH r AS (SELECT name FROM rotations) INSERT INTO airports (code) VALUES ('BER') RETURNING (SELECT name FROM r)
         anna: WITH d AS (DELETE FROM airports RETURNING code) SELECT * FROM d",
    )
    .await;
}

#[tokio::test]
async fn a_locking_clause_needs_update_from_the_role_that_wrote_it() {
    compare(
        "rotabase: CREATE VIEW shared AS SELECT code FROM airports WHERE code = 'FRA' FOR SHARE
         rotabase: GRANT SELECT ON shared, airports TO anna
         anna: SELECT * FROM shared
         anna: SELECT code FROM airports WHERE code = 'FRA' FOR SHARE
         anna: SELECT * FROM (SELECT code FROM airports WHERE code = 'FRA' FOR UPDATE) a
         rotabase: GRANT UPDATE ON airports TO anna
         anna: SELECT code FROM airports WHERE code = 'FRA' FOR UPDATE",
    )
    .await;
}

#[tokio::test]
async fn createrole_does_not_lead_to_a_superuser_or_to_the_log() {
    compare(
        "rotabase: ALTER ROLE anna CREATEROLE; CREATE ROLE backup REPLICATION
         anna: CREATE ROLE carla IN ROLE author
         anna: CREATE ROLE dora IN ROLE ben
         anna: GRANT author TO anna
         anna: ALTER ROLE backup PASSWORD 'known'
         rotabase: GRANT author TO ben WITH ADMIN OPTION
         ben: GRANT author TO anna",
    )
    .await;
}

#[tokio::test]
async fn pipelined_inserts_run_as_the_role_that_set_config_has_set() {
    let server = Server::start();
    let talk = TestClient::to(&server).await;
    talk.run(SETUP).await;
    let insert = talk.0.prepare("INSERT INTO rotations (name) VALUES ($1)").await.unwrap();
    talk.run("SELECT set_config('role', 'anna', false)").await;
    let runs = (0..8).map(|_| talk.0.execute(&insert, &[&"R1"]));
    for result in futures::future::join_all(runs).await {
        assert_eq!(result.unwrap_err().code().map(|it| it.code().to_owned()).unwrap(), "42501");
    }
}

/// Earlier releases stored views without `requires_grant` and checked the reader's privileges on the tables.
#[tokio::test]
async fn a_view_of_an_earlier_release_keeps_its_readers() {
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let mut server = Server::start_on(&data, &[]);
    server.run(SETUP);
    server.run("GRANT SELECT ON airports TO ben");
    assert!(server.terminate().success());
    let file = data.join("catalog.json");
    let mut catalog: serde_json::Value =
        serde_json::from_slice(&std::fs::read(&file).unwrap()).unwrap();
    catalog["views"] = serde_json::json!({ "hubs": {
        "oid": 100_000, "schema": "public", "name": "hubs", "columns": ["code"],
        "query": "SELECT code FROM airports WHERE code = 'FRA'", "owner": "rotabase",
    }});
    std::fs::write(&file, catalog.to_string()).unwrap();

    let server = Server::start_on(&data, &[]);
    let talk = TestClient::to(&server).await;
    assert_eq!(talk.one("SET ROLE ben; SELECT * FROM hubs").await, "FRA");
    talk.refused("SET ROLE anna; SELECT * FROM hubs", "42501").await;
    talk.run("RESET ROLE; GRANT SELECT ON hubs TO anna").await;
    assert_eq!(talk.one("SET ROLE anna; SELECT * FROM hubs").await, "FRA");
}
