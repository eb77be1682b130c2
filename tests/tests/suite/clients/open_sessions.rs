//! How open sessions experience the changes of others, and how they appear to them. Most tests also run on PostgreSQL.

use std::collections::BTreeMap;
use std::time::Duration;

use bytes::Bytes;
use futures::{SinkExt as _, TryStreamExt as _};
use rotabase_tests::client::{TestClient, cells, connect, sqlstate, state};
use rotabase_tests::cluster::Cluster;
use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::{DEADLINE, Server};
use tokio::time::{sleep, timeout};

const POLL: Duration = Duration::from_millis(20);

/// Runs `check` with the connection string of PostgreSQL, and then with that of Rotabase.
async fn on_both(check: impl AsyncFn(&str)) {
    let postgres = Postgres::start();
    postgres.run("CREATE TABLE rotations (name text)");
    check(&postgres.conninfo()).await;

    let server = Server::start();
    check(&server.conninfo()).await;
}

/// Runs lines of the form `login: SQL` or `login: SQL --> values or SQLSTATE`. Each login keeps its session.
async fn run_script(conninfo: &str, script: &str) {
    let mut sessions = BTreeMap::new();
    for line in script.lines().map(str::trim) {
        let (login, rest) = line.split_once(": ").unwrap();
        let (sql, expected) = rest.split_once(" --> ").unwrap_or((rest, ""));
        let client = match sessions.remove(login) {
            Some(client) => client,
            None => connect(&format!("{conninfo} user={login}")).await,
        };

        let outcome = match cells(&client, sql, "NULL").await {
            Ok(rows) => rows.concat().join("|"),
            Err(error) => sqlstate(&error).to_owned(),
        };
        assert_eq!(outcome, expected, "{line}");
        sessions.insert(login, client);
    }
}

#[tokio::test]
async fn a_transaction_with_definitions_loses_revoked_privileges() {
    let script = "rotabase: CREATE ROLE anna LOGIN; CREATE ROLE chief LOGIN SUPERUSER
        rotabase: GRANT CREATE ON SCHEMA public TO PUBLIC; GRANT SELECT ON rotations TO anna
        anna: BEGIN; CREATE VIEW own AS SELECT 1; PREPARE p AS TABLE rotations; SAVEPOINT s
        rotabase: REVOKE SELECT ON rotations FROM anna; CREATE VIEW later AS SELECT 2; GRANT SELECT ON later TO anna
        anna: EXECUTE p --> 42501
        anna: ROLLBACK TO s; TABLE own; TABLE later; COMMIT --> 1|2
        chief: BEGIN; CREATE VIEW other AS SELECT 1; SAVEPOINT s
        rotabase: ALTER ROLE chief NOSUPERUSER
        chief: DELETE FROM rotations --> 42501
        chief: ROLLBACK TO s; CREATE ROLE spare SUPERUSER --> 42501";
    on_both(async |conninfo| run_script(conninfo, script).await).await;
}

#[tokio::test]
async fn a_transaction_cannot_revert_the_demotion_of_its_role() {
    let script = "rotabase: CREATE ROLE chief LOGIN SUPERUSER
        chief: BEGIN; ALTER ROLE chief SUPERUSER
        rotabase: ALTER ROLE chief NOSUPERUSER
        chief: DELETE FROM rotations --> 40001
        chief: ROLLBACK
        rotabase: ALTER ROLE chief SUPERUSER
        chief: BEGIN; ALTER ROLE chief LOGIN
        rotabase: ALTER ROLE chief NOLOGIN
        chief: COMMIT --> 40001
        rotabase: SELECT rolcanlogin::text FROM pg_roles WHERE rolname = 'chief' --> false";
    let server = Server::start();
    run_script(&server.conninfo(), script).await;
}

#[tokio::test]
async fn an_implicit_transaction_keeps_the_mode_with_which_it_began() {
    let script = "rotabase: SET default_transaction_read_only = on
        rotabase: RESET ALL; INSERT INTO rotations (name) VALUES ('R') --> 25006
        rotabase: RESET ALL; SELECT 1; DELETE FROM rotations --> 25006
        rotabase: RESET ALL; CREATE ROLE anna --> 25006
        rotabase: RESET ALL; CREATE TEMP TABLE staged (code text) --> 25006
        rotabase: EXPLAIN ANALYZE SELECT set_config('default_transaction_read_only', 'off', false); \
            DELETE FROM rotations --> 25006
        rotabase: RESET ALL; BEGIN; SHOW transaction_read_only; ROLLBACK --> on
        rotabase: SET default_transaction_isolation = serializable
        rotabase: RESET ALL; SHOW transaction_isolation --> serializable
        rotabase: SHOW transaction_isolation --> read committed
        rotabase: DELETE FROM rotations";
    on_both(async |conninfo| run_script(conninfo, script).await).await;
}

#[tokio::test]
async fn a_session_keeps_its_role_when_the_name_is_reused() {
    let script =
        "rotabase: CREATE ROLE team; CREATE ROLE anna LOGIN IN ROLE team; CREATE ROLE ben LOGIN
        rotabase: GRANT SELECT ON rotations TO anna
        anna: SET ROLE team
        anna: BEGIN; RESET ROLE
        rotabase: ALTER ROLE anna RENAME TO anne; ALTER ROLE team RENAME TO crew
        rotabase: CREATE ROLE anna SUPERUSER; CREATE ROLE team SUPERUSER
        anna: ROLLBACK
        anna: SELECT current_user, session_user --> crew|anne
        anna: DELETE FROM rotations --> 42501
        anna: DISCARD ALL
        anna: SELECT current_user, count(*) FROM rotations --> anne|0
        anna: ALTER ROLE anna PASSWORD 'taken' --> 42501
        anna: SET ROLE team --> 42501
        anna: SET SESSION AUTHORIZATION anna --> 42501
        rotabase: SELECT usename FROM pg_stat_activity WHERE usename LIKE 'ann%' --> anne
        anna: SET ROLE crew
        ben: SELECT current_user --> ben
        rotabase: DROP ROLE ben, crew; CREATE ROLE ben SUPERUSER; CREATE ROLE crew SUPERUSER
        ben: TABLE rotations --> 42501
        ben: ALTER ROLE ben PASSWORD 'taken' --> 42501
        ben: SET ROLE ben --> 42501
        rotabase: SELECT count(*) FROM pg_stat_activity WHERE usename = 'ben' --> 0
        anna: TABLE rotations --> 42501
        anna: RESET ROLE; SELECT current_user --> anne";
    on_both(async |conninfo| run_script(conninfo, script).await).await;
}

#[tokio::test]
async fn a_selected_role_ends_with_the_login_role() {
    let script = "rotabase: CREATE ROLE team; CREATE ROLE anna LOGIN IN ROLE team
        rotabase: GRANT SELECT ON rotations TO team
        anna: SET ROLE team; TABLE rotations
        rotabase: DROP ROLE anna
        anna: TABLE rotations --> 42501";
    let server = Server::start();
    run_script(&server.conninfo(), script).await;
}

#[tokio::test]
async fn unfinished_work_does_not_pass_to_a_new_role_of_the_same_name() {
    let server = Server::start();
    server.run("CREATE ROLE anna LOGIN SUPERUSER");
    let conninfo = format!("{} user=anna", server.conninfo());

    let author = TestClient::open(&conninfo).await;
    author.run("BEGIN; CREATE VIEW v AS TABLE legs").await;
    let loader = connect(&conninfo).await;
    let mut input = Box::pin(loader.copy_in("COPY rotations (name) FROM STDIN").await.unwrap());
    input.send(Bytes::from("R\n")).await.unwrap();
    let subscriber = connect(&conninfo).await;
    let events = subscriber.copy_out("COPY (SUBSCRIBE TO events) TO STDOUT").await.unwrap();

    server.run("BEGIN; DROP ROLE anna; CREATE ROLE anna SUPERUSER; COMMIT");
    author.refused("COMMIT", "42501").await;
    assert_eq!(state(input.as_mut().finish().await), "42501");
    let ended = timeout(DEADLINE, events.try_collect::<Vec<_>>()).await.unwrap();
    assert_eq!(state(ended), "42501");
}

#[tokio::test]
async fn an_error_in_the_last_result_stores_nothing() {
    let script = "rotabase: INSERT INTO rotations (name) VALUES ('Łódź')
        rotabase: SET client_encoding = 'WIN1252'
        rotabase: UPDATE rotations SET name = name || 'x' RETURNING name --> 22P05
        rotabase: WITH gone AS (DELETE FROM rotations RETURNING name) TABLE gone --> 22P05
        rotabase: DELETE FROM rotations; SELECT chr(321) --> 22P05
        rotabase: INSERT INTO rotations (name) VALUES (chr(321)) RETURNING name --> 22P05
        rotabase: DELETE FROM rotations RETURNING set_config('role', 'nobody', false) --> 22023
        rotabase: UPDATE rotations SET name = set_config('role', 'nobody', false) --> 22023
        rotabase: CREATE ROLE anna
        rotabase: DELETE FROM rotations RETURNING set_config('role', 'anna', false), \
            set_config('log_statement', 'all', false) --> 42501
        rotabase: UPDATE rotations SET name = set_config('session_authorization', 'anna', false) \
            || set_config('role', 'rotabase', false) --> 42501
        rotabase: RESET client_encoding
        rotabase: DELETE FROM rotations WHERE set_config('client_encoding', 'WIN1252', false) <> '' \
            RETURNING name --> 22P05
        rotabase: SELECT current_user --> rotabase
        rotabase: SELECT length(name) FROM rotations --> 4
        rotabase: UPDATE rotations SET name = 'Lodz' RETURNING name --> Lodz";
    on_both(async |conninfo| run_script(conninfo, script).await).await;
}

#[tokio::test]
async fn notifications_do_not_postpone_the_idle_timeouts() {
    let server = Server::start();
    let sender = TestClient::to(&server).await;
    for setup in
        ["BEGIN; SET idle_in_transaction_session_timeout = 500", "SET idle_session_timeout = 500"]
    {
        let listener = TestClient::to(&server).await;
        listener.run_all(&["LISTEN c", setup]).await;

        let notifying = async {
            while !listener.0.is_closed() {
                sender.run("NOTIFY c").await;
                sleep(POLL).await;
            }
        };
        timeout(DEADLINE, notifying).await.expect(setup);
    }
}

/// Waits until the session `pid` fulfils a condition on `pg_stat_activity`.
async fn wait_for_activity(observer: &TestClient, pid: &str, condition: &str) {
    let query = format!("SELECT 1 FROM pg_stat_activity WHERE pid = {pid} AND {condition}");
    let polling = async {
        while observer.rows(&query).await.is_empty() {
            sleep(POLL).await;
        }
    };
    timeout(DEADLINE, polling).await.expect(&query);
}

#[tokio::test]
async fn a_session_is_active_while_it_transfers_rows() {
    on_both(async |conninfo| {
        let observer = TestClient::open(conninfo).await;
        let client = TestClient::open(conninfo).await;
        let pid = client.one("SELECT pg_backend_pid()").await;
        let shown = format!("SELECT state FROM pg_stat_activity WHERE pid = {pid}");

        let input = client.0.copy_in::<_, Bytes>("COPY rotations (name) FROM STDIN").await.unwrap();
        assert_eq!(observer.one(&shown).await, "active");
        drop(input);
        wait_for_activity(&observer, &pid, "state = 'idle'").await;

        let late = "SELECT CASE WHEN n = 5000 THEN pg_advisory_xact_lock(1) IS NULL END \
                    FROM generate_series(1, 5000) n";
        for sql in
            [late.to_owned(), format!("BEGIN; DECLARE c CURSOR FOR {late}; FETCH ALL c; END")]
        {
            observer.run("SELECT pg_advisory_lock(1)").await;
            let watching = async {
                wait_for_activity(&observer, &pid, "state = 'active' AND wait_event = 'advisory'")
                    .await;
                observer.run("SELECT pg_advisory_unlock(1)").await;
            };
            tokio::join!(client.run(&sql), watching);
            wait_for_activity(&observer, &pid, "state = 'idle'").await;
        }
    })
    .await;
}

/// Checks that each statement appears as blocked by a session that has locked all rows of `table`.
async fn check_lock_waits(conninfo: &str, table: &str, statements: &[&str]) {
    let observer = TestClient::open(conninfo).await;
    let holder = TestClient::open(conninfo).await;
    let waiter = TestClient::open(conninfo).await;
    let pid = waiter.one("SELECT pg_backend_pid()").await;
    let blocked = format!(
        "state = 'active' AND wait_event_type = 'Lock' AND wait_event = 'transactionid' \
         AND pg_blocking_pids(pid) = ARRAY[{}]",
        holder.one("SELECT pg_backend_pid()").await
    );

    for sql in statements {
        holder.run(&format!("BEGIN; SELECT FROM {table} FOR UPDATE")).await;
        let watching = async {
            wait_for_activity(&observer, &pid, &blocked).await;
            holder.run("ROLLBACK").await;
        };
        tokio::join!(waiter.run(sql), watching);
        assert_eq!(observer.one(&format!("SELECT pg_blocking_pids({pid})")).await, "{}");
    }
}

#[tokio::test]
async fn a_wait_for_a_row_lock_names_the_holder() {
    let statements = [
        "SELECT FROM rotations FOR SHARE",
        "UPDATE rotations SET name = 'B'",
        "BEGIN; UPDATE rotations SET name = 'C'; COMMIT",
        "SELECT 1; DELETE FROM rotations",
    ];
    on_both(async |conninfo| {
        TestClient::open(conninfo).await.run("INSERT INTO rotations (name) VALUES ('A')").await;
        check_lock_waits(conninfo, "rotations", &statements).await;
    })
    .await;
}

#[tokio::test]
async fn a_wait_for_a_row_lock_appears_on_the_waiters_node() {
    let cluster = Cluster::start_with_shards(3, 1);
    cluster.node(1).retry("INSERT INTO airports (code) VALUES ('FRA')");

    // At least one of these nodes does not lead the shard.
    for node in [1, 2] {
        let insert = format!(
            "INSERT INTO ground_time_rules (airport, aircraft_type, minimum_ground_time) \
             VALUES ('FRA', '32{node}', '1 hour')"
        );
        cluster.node(node).wait_for_output("SELECT code FROM airports", "FRA\n");
        check_lock_waits(&cluster.node(node).conninfo(), "airports", &[&insert]).await;
    }
}
