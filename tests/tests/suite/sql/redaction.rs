//! Passwords, the statements of other roles and unreadable rows appear in no view, log line, notice or error.

use rotabase_tests::client::TestClient;
use rotabase_tests::files::in_repository;
use rotabase_tests::postgres::Postgres;
use rotabase_tests::schedule::{R1, leg, two_clients};
use rotabase_tests::server::Server;

/// Queries for the session of role `anna`. They return only values that are equal on both servers.
const ACTIVITY: [&str; 5] = [
    "SELECT usename, datname, state, query, backend_type, wait_event, client_addr, \
            client_port IS NULL,
            backend_start IS NULL, query_start IS NULL, state_change IS NULL
     FROM pg_stat_activity WHERE usename = 'anna'",
    "SELECT state, query FROM pg_stat_get_activity(NULL) WHERE pg_get_userbyid(usesysid) = 'anna'",
    "SELECT pg_stat_get_backend_activity(n), pg_stat_get_backend_wait_event(n), \
            pg_stat_get_backend_client_addr(n),
            pg_stat_get_backend_start(n) IS NULL
     FROM pg_stat_get_backend_idset() n WHERE pg_get_userbyid(pg_stat_get_backend_userid(n)) = \
         'anna'",
    "SELECT count(*) FROM pg_stat_ssl JOIN pg_stat_activity USING (pid) WHERE usename = 'anna'",
    "SELECT query FROM activity WHERE usename = 'anna'",
];

/// The results of [`ACTIVITY`] for an unrelated role, a member of `anna` and a superuser.
async fn activity(conninfo: &str) -> Vec<Vec<String>> {
    let talk = TestClient::open(conninfo).await;
    talk.run(
        "CREATE ROLE anna LOGIN; CREATE ROLE guest; CREATE ROLE deputy IN ROLE anna;
         CREATE VIEW activity AS SELECT usename, query FROM pg_stat_activity; GRANT SELECT ON activity TO PUBLIC",
    )
    .await;
    let anna = TestClient::open(&conninfo.replace("user=rotabase", "user=anna")).await;
    anna.run("SELECT 'private'").await;
    while talk
        .one("SELECT wait_event FROM pg_stat_activity WHERE usename = 'anna'")
        .await
        .is_empty()
    {
        tokio::task::yield_now().await;
    }
    let mut results = Vec::new();
    for role in ["guest", "deputy", "rotabase"] {
        talk.run(&format!("SET ROLE {role}")).await;
        for query in ACTIVITY {
            results.push(talk.rows(query).await);
        }
    }
    results
}

#[tokio::test]
async fn the_activity_of_other_roles_is_hidden_as_in_postgresql() {
    let (server, postgres) = (Server::start(), Postgres::start());
    let results = activity(&server.conninfo()).await;
    assert_eq!(results, activity(&postgres.conninfo()).await);
    assert_eq!(results[1], ["|<insufficient privilege>"]);

    let (owner, guest) = (TestClient::to(&server).await, TestClient::to(&server).await);
    let pid = owner.one("SELECT pg_backend_pid()").await;
    let _copy = owner.0.copy_in::<_, bytes::Bytes>("COPY airports FROM STDIN").await.unwrap();
    guest.run("SET ROLE guest").await;
    let session =
        format!("SELECT usename, client, state, query FROM rotabase.sessions WHERE pid = {pid}");
    assert_eq!(guest.one(&session).await, "rotabase|||<insufficient privilege>");
    let progress = "SELECT pid, relid, command, bytes_processed FROM pg_stat_progress_copy";
    assert_eq!(guest.one(progress).await, format!("{pid}|||"));
}

#[tokio::test]
async fn passwords_appear_in_no_view_and_no_log_line() {
    let defaults = "session_defaults={ log_statement = \"all\", log_min_duration_statement = 0 }";
    let server = Server::start_with(&["--set", defaults, "--log-level", "info,rotabase=debug"]);
    let (one, other) = (TestClient::to(&server).await, TestClient::to(&server).await);
    one.run("CREATE ROLE anna PASSWORD 'swordfish'").await;
    for view in ["pg_stat_activity", "rotabase.sessions"] {
        let query = format!("SELECT query FROM {view} WHERE query LIKE 'CREATE%'");
        assert_eq!(other.one(&query).await, "CREATE ROLE anna PASSWORD ***");
    }
    let _prepared = one.0.prepare("ALTER ROLE anna PASSWORD $$swordfish$$").await.unwrap();
    let prepared = one.one("SELECT statement FROM pg_prepared_statements").await;
    assert_eq!(prepared, "ALTER ROLE anna PASSWORD ***");
    one.run("DECLARE c CURSOR WITH HOLD FOR SELECT 'password=swordfish'").await;
    assert!(one.one("SELECT statement FROM pg_cursors").await.ends_with("'password ***"));
    for mistake in [
        "ALTER ROLE anna PASSWORD 'swordfish",
        "ALTER ROLE anna PASSWORD swordfish",
        "ALTER ROLE anna PASSWORD \"swordfish\"",
        "CREATE ROLE ben PASSWORD 'x' swordfish",
    ] {
        one.refused(mistake, "42601").await;
    }
    one.run("SELECT 'last statement'").await;
    let log = server.wait_for_log("last statement");
    assert!(log.contains("statement failed") && !log.contains("swordfish"), "{log}");
    assert!(!server.http("/metrics").1.contains("swordfish"));
}

#[tokio::test]
async fn errors_and_notices_describe_stored_legs_only_to_their_readers() {
    let (server, one, other) = two_clients().await;
    one.run("CREATE ROLE loader; GRANT INSERT ON legs TO loader").await;
    other.run("SET ROLE loader").await;
    let script = "SET ROLE loader; SET rotabase.verdict = on;\n";
    for (can_read, hour) in [(false, 12), (true, 14)] {
        let overlap = leg(Some(R1), 2, 8, "HAM", "CGN");
        let error = format!("{:?}", other.refused(&overlap, "23P01").await);
        assert_eq!(error.contains("LH1"), can_read, "{error}");
        other.run("BEGIN").await;
        let error = format!("{:?}", other.refused(&overlap, "23P01").await);
        assert_eq!(error.contains("LH1"), can_read, "{error}");
        other.run("ROLLBACK").await;

        let insert = leg(Some(R1), hour, hour, "HAM", "CGN");
        let printed = server.psql(&format!("{script}{insert};"));
        assert_eq!(printed.err.contains("violation appeared"), can_read, "{}", printed.err);
        assert_eq!(printed.err.contains("permission denied"), !can_read, "{}", printed.err);

        let file = in_repository("tests/data/ssim/example_local.ssim");
        let printed =
            server.psql(&format!("SET ROLE loader;\n\\copy ssim from '{}'", file.display()));
        assert_eq!(printed.err.contains(" unchanged; "), can_read, "{}", printed.err);
        printed.expect_success();
        one.run("GRANT SELECT ON legs TO loader").await;
    }
}
