//! Tests of the memory that all statements of a node share.

use std::process::Command;

use rotabase_test_size::sized;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::eventually;
use rotabase_tests::server::{Server, binary};
use tokio_postgres::error::SqlState;

fn server_with(megabytes: u64) -> Server {
    Server::start_with(&["--set", &format!("memory_limit_bytes={}", megabytes << 20)])
}

pub(crate) fn assert_peak_below(server: &Server, megabytes: u64) {
    let peak = server.peak_memory().unwrap();
    assert!(peak < megabytes << 20, "{peak} bytes");
}

fn wait_until_all_is_returned(server: &Server) {
    eventually("the memory is returned", || {
        let held = server.metric("rotabase_statement_memory_bytes");
        if held < 1.0 { Ok(()) } else { Err(held.to_string()) }
    });
}

#[tokio::test(flavor = "multi_thread")]
async fn idle_cursors_cannot_exceed_the_limit_together() {
    let server = server_with(400);
    let (client, other) = (TestClient::to(&server).await, TestClient::to(&server).await);
    let rows = "SELECT repeat('x', 10000) || g FROM generate_series(1, 3000) g";
    for query in [format!("CURSOR FOR {rows} ORDER BY 1"), format!("CURSOR WITH HOLD FOR {rows}")] {
        client.run("BEGIN").await;
        let declarations: Vec<_> = (0..40).map(|it| format!("DECLARE c{it} {query}")).collect();
        client.refused(&declarations.join(";"), "53200").await;
        // The console's periodic samples use a session without a client.
        assert_eq!(other.one("SELECT count(client_addr) FROM pg_stat_activity").await, "2");
        client.run("ROLLBACK").await;
        wait_until_all_is_returned(&server);
    }
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn planning_a_season_draws_on_the_limit() {
    let server = server_with(64);
    let client = TestClient::to(&server).await;
    // The legs alone bring the process to its limit, so the guard would cancel a call that grows by many megabytes.
    for (day, legs) in [(1, 200)].into_iter().chain((21..=26).map(|day| (day, 5000))) {
        let date = format!("2026-11-{day:02}");
        let insert = format!(
            "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                departure_time, arrival_time)
             SELECT 'RB', n, '{date}', 'FRA', 'MUC', '{date} 08:00Z', '{date} 09:00Z'
             FROM generate_series(1, {legs}) n"
        );
        client.run(&insert).await;
    }

    client.refused("CALL plan_season()", "53200").await;
    client.run("CALL plan_season(to_time => '2026-11-02Z')").await;
    wait_until_all_is_returned(&server);
}

#[tokio::test(flavor = "multi_thread")]
async fn parsing_and_transactions_draw_on_the_limit() {
    let server = server_with(64);
    let client = TestClient::to(&server).await;
    let list = |items| format!("SELECT 1 IN (0{})", ",2".repeat(items));
    client.refused(&list(100_000), "53200").await;
    assert_eq!(client.one(&list(5000)).await, "f");
    client
        .run_all(&[
            "BEGIN",
            "INSERT INTO rotations (name) SELECT g FROM generate_series(1, 2000) g",
        ])
        .await;
    assert!(server.metric("rotabase_statement_memory_bytes") > 100_000.0);
    client.run("ROLLBACK").await;
    wait_until_all_is_returned(&server);
}

#[tokio::test(flavor = "multi_thread")]
async fn readers_share_one_applied_scenario_until_it_is_dropped() {
    let server = server_with(400);
    let held = || server.metric("rotabase_statement_memory_bytes");
    server.run(
        "CALL create_scenario('test'); SET rotabase.scenario = test;
         INSERT INTO rotations (name) SELECT g FROM generate_series(1, 2000) g; SELECT count(*) FROM rotations;",
    );
    let (kept, mut readers) = (held(), Vec::new());
    assert!(kept > 100_000.0, "{kept}");
    for _ in 0..8 {
        let reader = TestClient::to(&server).await;
        reader.run_all(&["SET rotabase.scenario = test", "BEGIN"]).await;
        assert_eq!(reader.one("SELECT count(*) FROM rotations").await, "2000");
        readers.push(reader);
    }
    assert!(held() < 3.0 * kept, "{} of {kept}", held());
    server.run("CALL drop_scenario('test')");
    for reader in readers {
        assert_eq!(reader.one("SELECT count(*) FROM rotations").await, "2000");
    }
    wait_until_all_is_returned(&server);
}

/// Returns a query that joins the relation of the previous level with itself.
fn self_join(level: usize) -> String {
    format!("SELECT a.code FROM r{0} a JOIN r{0} b ON a.code = b.code", level - 1)
}

#[tokio::test]
#[ignore = "slow"]
async fn chain_of_inlined_self_joins_is_planned_within_the_limit() {
    let server = server_with(400);
    let client = TestClient::to(&server).await;
    client.run("INSERT INTO airports (code) VALUES ('FRA')").await;
    let ctes = (1..=14).map(|it| format!("r{it} AS NOT MATERIALIZED ({})", self_join(it)));
    let ctes = ctes.collect::<Vec<_>>().join(", ");
    let query = format!("WITH r0 AS (SELECT code FROM airports), {ctes} TABLE r14");
    client.run(&format!("EXPLAIN {query}")).await;
    assert_eq!(client.one(&query).await, "FRA");
}

#[tokio::test]
#[ignore = "slow"]
async fn thousands_of_joins_in_nested_views_are_planned_within_the_limit() {
    let server = server_with(600);
    let client = TestClient::to(&server).await;
    client.run("INSERT INTO airports (code) VALUES ('FRA')").await;
    client.run("CREATE VIEW r0 AS SELECT code FROM airports").await;
    for level in 1..=11 {
        client.run(&format!("CREATE VIEW r{level} AS {}", self_join(level))).await;
    }
    assert_eq!(client.one("TABLE r11").await, "FRA");
}

#[tokio::test]
async fn statement_with_uncounted_memory_is_cancelled_and_others_continue() {
    let server = server_with(400);
    let (client, sleeper) = (TestClient::to(&server).await, TestClient::to(&server).await);
    let legs = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
        SELECT 'RB', g, '2026-11-02', 'FRA', 'MUC', '2026-11-02 08:00Z', '2026-11-02 09:00Z' FROM generate_series(1, 9000) g";
    client.run(legs).await;
    eventually("the legs are packed", || {
        server.run("SELECT arrival_airport, count(*) FROM legs GROUP BY 1");
        let packed = server.metric("rotabase_projection_columns_bytes");
        if packed > 0.0 { Ok(()) } else { Err(packed.to_string()) }
    });
    // No reservation covers the input rows of a write.
    let insert = "INSERT INTO rotations (name)
        SELECT concat(repeat('x', 20000), pg_sleep((g % 100 = 0)::int * 0.002)) FROM generate_series(1, 40000) g";
    let (error, ()) =
        tokio::join!(client.refused(insert, "53200"), sleeper.run("SELECT pg_sleep(3)"));
    assert!(error.detail().unwrap().contains("largest statement"), "{error:?}");
    assert_eq!(client.one("SELECT count(*) FROM rotations").await, "0");
    let log = server.wait_for_log("cancelled the largest");
    assert!(log.contains("evicted caches"), "{log}");
    assert!(server.metric("rotabase_projection_columns_bytes") < 1.0);
}

#[test]
fn a_limit_that_cannot_be_kept_is_logged_at_startup() {
    let (limit, cache) = ("memory_limit_bytes=536870912", "aggregate_cache_bytes=268435456");
    let log = server_with(512).log();
    assert!(!log.contains("memory limit"), "{log}");
    server_with(64).wait_for_log("the memory limit cannot be kept");
    Server::start_with(&["--set", limit, "--set", cache]).wait_for_log("cannot be kept");
    server_with(1 << 30).wait_for_log("the memory limit exceeds the memory of the host");
}

#[tokio::test]
#[ignore = "slow"]
async fn an_import_draws_on_the_limit() {
    let server = server_with(64);
    let (mut client, value) = (server.connect().await, "x".repeat(1 << 20));
    let names = (0..15_000).map(|it| format!("{it:0200}")).collect::<Vec<_>>().join("\n");
    let copy = || server.psql(&format!("COPY rotations (name) FROM STDIN;\n{names}\n\\.\n"));
    let (transaction, mut portals) = (client.transaction().await.unwrap(), Vec::new());
    while server.metric("rotabase_statement_memory_bytes") < 29e6 {
        portals.push(transaction.bind("SELECT length($1)", &[&value]).await.unwrap());
    }
    let refused = copy().err;
    assert!(refused.contains("Split the write"), "{refused}");
    drop(portals);
    transaction.rollback().await.unwrap();
    wait_until_all_is_returned(&server);
    copy().expect_success();
    assert_eq!(TestClient::to(&server).await.one("SELECT count(*) FROM rotations").await, "15000");
    wait_until_all_is_returned(&server);
}

#[tokio::test]
#[ignore = "slow"]
async fn a_million_legs_load_and_are_counted_within_512_mebibytes() {
    let (server, scripts) = (server_with(512), tempfile::tempdir().unwrap());
    let mut load = Command::new(binary());
    let legs = sized("100000", "1000000");
    load.args(["workload", "init", "--legs", legs, "--scripts"]).arg(scripts.path());
    let loaded = load.arg(server.conninfo()).output().unwrap();
    assert!(loaded.status.success(), "{loaded:?}");
    let counts = "SELECT departure_airport, count(*) FROM legs GROUP BY 1";
    let client = TestClient::to(&server).await;
    assert_eq!(client.one(&format!("SELECT sum(count) FROM ({counts}) c")).await, legs);
    assert_peak_below(&server, 512);
}

#[tokio::test]
async fn parameters_of_portals_and_literals_of_prepared_statements_draw_on_the_limit() {
    let server = server_with(400);
    let (mut client, value) = (server.connect().await, "x".repeat(8 << 20));
    let transaction = client.transaction().await.unwrap();
    let mut portals = Vec::new();
    let error = loop {
        match transaction.bind("SELECT length($1)", &[&value]).await {
            Ok(portal) => portals.push(portal),
            Err(error) => break error,
        }
        assert!(portals.len() < 26, "the portals hold more than the pool");
    };
    assert_eq!(error.code(), Some(&SqlState::OUT_OF_MEMORY));
    drop((portals, transaction));

    // The process can stay near its limit until the allocator has returned the portals' memory.
    let (query, mut attempts) = (format!("SELECT '{value}'"), 0);
    let _statement = loop {
        match client.prepare(&query).await {
            Err(error) if error.code() == Some(&SqlState::OUT_OF_MEMORY) && attempts < 10 => {
                attempts += 1;
                tokio::time::sleep(std::time::Duration::from_millis(500)).await;
            }
            prepared => break prepared.unwrap(),
        }
    };
    let held = server.metric("rotabase_statement_memory_bytes");
    assert!((16e6..60e6).contains(&held), "{held}");
}

#[tokio::test]
async fn large_value_is_refused_before_it_is_allocated() {
    let server = server_with(400);
    let client = TestClient::to(&server).await;
    for value in [
        "repeat('x', 900000000)",
        "repeat('x', 900000000 + g)",
        "lpad('x', 260000000 + g)",
        "replace(repeat('x', 30000 + g), 'x', repeat('y', 30000))",
        "array_fill(g, ARRAY[6000, 6000])",
    ] {
        client
            .refused(&format!("SELECT {value} IS NULL FROM generate_series(1, 2) g"), "53200")
            .await;
    }
    assert_peak_below(&server, 400);
}

#[tokio::test]
async fn sort_spills_before_the_process_nears_the_limit() {
    let server = server_with(300);
    let client = TestClient::to(&server).await;
    let sorted = "SELECT count(*) FROM
        (SELECT repeat('x', 4000) || g FROM generate_series(1, 80000) g ORDER BY md5(g::text) OFFSET 1) s";
    assert_eq!(client.one(sorted).await, "79999");
}

#[tokio::test]
async fn collected_results_draw_on_the_limit_while_their_portal_is_suspended() {
    let server = server_with(400);
    server.run("INSERT INTO airports (code) VALUES ('FRA'), ('MUC')");
    let mut client = server.connect().await;
    client.batch_execute("CREATE TEMP TABLE t (a int)").await.unwrap();
    let mut held = Vec::new();
    for statement in [
        "WITH x AS (INSERT INTO t VALUES (1)) SELECT repeat('x', 1000) || g FROM generate_series(1, 6000) g",
        "SELECT repeat(code, 1000000) FROM airports FOR UPDATE",
        "DELETE FROM airports RETURNING repeat(code, 1000000)",
    ] {
        let transaction = client.transaction().await.unwrap();
        let portal = transaction.bind(statement, &[]).await.unwrap();
        transaction.query_portal(&portal, 1).await.unwrap();
        held.push(server.metric("rotabase_statement_memory_bytes"));
        transaction.rollback().await.unwrap();
    }
    assert!(held.iter().all(|bytes| (5e6..9e6).contains(bytes)), "{held:?}");
}

#[tokio::test]
async fn a_data_modifying_with_stores_nothing_if_its_result_exceeds_the_limit() {
    let server = server_with(400);
    let client = server.connect().await;
    // The rows share one value, so they count as 300 MB without occupying them.
    let statement = "WITH x AS (INSERT INTO airports (code) VALUES ('FRA'))
        SELECT (SELECT repeat('x', 1000000)) FROM generate_series(1, 300)";
    let error = client.batch_execute(statement).await.unwrap_err();
    assert_eq!(error.code(), Some(&SqlState::OUT_OF_MEMORY));
    assert_eq!(server.run("SELECT count(*) FROM airports"), "0\n");
}

#[tokio::test(flavor = "multi_thread")]
async fn findings_hold_memory_until_their_cursor_closes() {
    let server = server_with(400);
    server.run(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
         SELECT 'RB', g / 2, '2026-11-02', 'FRA', 'MUC', '2026-11-02 08:00Z', '2026-11-02 09:00Z' FROM generate_series(2, 3001) g;",
    );
    let client = TestClient::to(&server).await;

    client
        .run("BEGIN; DECLARE c NO SCROLL CURSOR FOR SELECT days FROM schedule_findings; FETCH c")
        .await;
    assert!(server.metric("rotabase_statement_memory_bytes") > 1_000_000.0);
    client.run("ROLLBACK").await;
    wait_until_all_is_returned(&server);
}
