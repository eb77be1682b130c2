//! Tests of temporary tables that need a driver, concurrency or special servers. `tests/psql/` and `tests/transcripts/`
//! have the others.

use futures::TryStreamExt as _;
use futures::future::try_join_all;
use rotabase_tests::client::{rows, state};
use rotabase_tests::cluster::Cluster;
use rotabase_tests::server::Server;

const STAGING: &str = "DROP TABLE IF EXISTS staged; DROP VIEW IF EXISTS pg_temp.codes;
    CREATE TEMP TABLE staged (code text); TRUNCATE staged;
    COPY staged FROM STDIN;\nfra\nmuc\n\\.
    BEGIN; UPDATE staged SET code = upper(code); COMMIT;
    WITH gone AS (DELETE FROM staged WHERE code = 'MUC') INSERT INTO staged VALUES ('JFK');
    CREATE TEMP VIEW codes AS TABLE staged;";

#[test]
fn a_replica_joins_staged_rows_with_the_schedule() {
    let server = Server::start();
    server.run("INSERT INTO airports (code) VALUES ('FRA'), ('MUC')");
    let replica = Server::start_with(&["--replica-of", &server.address()]);
    replica.wait_for_output("SELECT count(*) FROM airports", "2\n");
    let joined =
        replica.run(&format!("{STAGING} SELECT code FROM codes JOIN airports USING (code)"));
    assert!(joined.ends_with("FRA\n"), "{joined}");
    let refused = replica.psql(&format!("{STAGING} TRUNCATE staged, airports")).err;
    assert!(refused.contains("cannot execute TRUNCATE"), "{refused}");
}

#[test]
fn a_write_node_inserts_staged_rows() {
    let mut cluster = Cluster::start(1);
    let writer = cluster.add_with(&["--node-type", "write"]);
    cluster
        .node(writer)
        .retry(&format!("{STAGING} INSERT INTO airports (code) SELECT * FROM codes"));
    cluster.node(1).wait_for_output("SELECT code FROM airports ORDER BY 1", "FRA\nJFK\n");
}

#[tokio::test]
async fn pipelined_inserts_follow_a_new_temporary_table() {
    let server = Server::start();
    let client = server.connect().await;
    let insert = client.prepare("INSERT INTO rotations (name) VALUES ('R')").await.unwrap();
    let create = "CREATE TEMP TABLE rotations AS SELECT $1::int AS id, 'R' AS name";
    assert_eq!(client.execute(create, &[&1]).await.unwrap(), 1);
    try_join_all((0..100).map(|_| client.execute(&insert, &[]))).await.unwrap();
    assert_eq!(rows(&client, "SELECT count(DISTINCT ctid) FROM rotations", "").await, ["101"]);
    assert_eq!(server.run("SELECT count(*) FROM events"), "0\n");
}

#[test]
fn a_recomputed_statement_changes_a_temporary_table_once() {
    let server = Server::start();
    server.run("INSERT INTO airports (code, minimum_ground_time) VALUES ('FRA', '30 min')");
    let contended = "WITH noted AS (INSERT INTO attempts DEFAULT VALUES)
        UPDATE airports SET minimum_ground_time = minimum_ground_time + '1 min';";
    let script = format!(
        "CREATE TEMP TABLE attempts (); {} SELECT 'rows', count(*) FROM attempts",
        contended.repeat(15)
    );
    std::thread::scope(|scope| {
        for _ in 0..3 {
            scope.spawn(|| assert_eq!(server.run(&script).lines().last(), Some("rows|15")));
        }
    });
    assert_eq!(server.run("SELECT minimum_ground_time FROM airports"), "01:15:00\n");
}

#[tokio::test]
async fn rows_draw_on_the_memory_pool_until_they_are_removed() {
    let server = Server::start_with(&["--set", "memory_limit_bytes=1073741824"]);
    let (first, second) = (server.connect().await, server.connect().await);
    // The rows share one value, so they count as 300 MB without occupying them.
    let fill =
        "CREATE TEMP TABLE t AS SELECT (SELECT repeat('x', 1000000)) FROM generate_series(1, 300)";
    first.batch_execute(fill).await.unwrap();
    assert_eq!(state(second.batch_execute(fill).await), "53200");
    // These rows would fit into the pool, but a third of it is kept for other uses.
    assert_eq!(state(second.batch_execute(&fill.replace("300", "100")).await), "53200");
    first.batch_execute("TRUNCATE t").await.unwrap();
    second.batch_execute(fill).await.unwrap();
}

#[tokio::test]
async fn a_subscription_follows_a_temporary_view() {
    let server = Server::start();
    let client = server.connect().await;
    let setup = "CREATE TEMP TABLE watched AS SELECT 'FRA' AS code;
        CREATE TEMP VIEW matches AS SELECT code FROM airports JOIN watched USING (code)";
    client.batch_execute(setup).await.unwrap();
    let subscribe = "COPY (SUBSCRIBE TO matches WITH SNAPSHOT) TO STDOUT";
    let mut stream = std::pin::pin!(client.copy_out(subscribe).await.unwrap());
    stream.try_next().await.unwrap();
    server.run("INSERT INTO airports (code) VALUES ('AMS'), ('FRA')");
    let mut received = String::new();
    while !received.contains("insert") {
        received += str::from_utf8(&stream.try_next().await.unwrap().unwrap()).unwrap();
    }
    assert!(received.contains("insert\tFRA\n") && !received.contains("AMS"), "{received}");
}

#[tokio::test]
async fn each_version_that_a_savepoint_keeps_draws_on_the_memory_pool() {
    let server = Server::start();
    let client = server.connect().await;
    let held = || server.metric("rotabase_statement_memory_bytes");
    let held_per_savepoint = async |change: &str| {
        let before = held();
        let changes = format!("SAVEPOINT s; {change};").repeat(20);
        client.batch_execute(&format!("BEGIN; {changes}")).await.unwrap();
        let growth = held() - before;
        client.batch_execute("ROLLBACK").await.unwrap();
        assert!(held() <= before);
        growth / 20.0
    };
    // Each row fills a batch.
    let fill = "CREATE TEMP TABLE wide AS SELECT (SELECT repeat('x', 1100000)) FROM generate_series(1, 50)";
    client.batch_execute(fill).await.unwrap();
    let batch_list = held_per_savepoint("DELETE FROM wide WHERE false").await;
    for number in 0..100 {
        client.batch_execute(&format!("CREATE TEMP TABLE t{number} ()")).await.unwrap();
    }
    let row_map = held_per_savepoint("TRUNCATE t0").await;
    let relation_map = held_per_savepoint("CREATE OR REPLACE TEMP VIEW v AS SELECT 1").await;
    assert!(
        batch_list >= 400.0 && row_map >= 1600.0 && relation_map >= 4400.0,
        "{batch_list} {row_map} {relation_map}"
    );
    assert!(held_per_savepoint("SELECT 1").await < 1.0);
}

#[tokio::test]
async fn a_portal_never_moves_between_a_temporary_table_and_the_schedule() {
    let server = Server::start();
    server.run("INSERT INTO airports (code) VALUES ('FRA')");
    let mut client = server.connect().await;
    let create = "CREATE TEMP TABLE airports AS TABLE airports";
    for (before_bind, after_bind, expected) in [
        (create, "DROP TABLE airports", "55000"),
        (create, "DISCARD TEMP", "55000"),
        (create, "SET LOCAL search_path = public, pg_temp", "55000"),
        (create, "CREATE TEMP TABLE other ()", "00000"),
        ("", create, "55000"),
    ] {
        let transaction = client.transaction().await.unwrap();
        transaction.batch_execute(before_bind).await.unwrap();
        let portal = transaction.bind("DELETE FROM airports", &[]).await.unwrap();
        transaction.batch_execute(after_bind).await.unwrap();
        assert_eq!(state(transaction.query_portal(&portal, 0).await), expected, "{after_bind}");
        transaction.commit().await.unwrap();
        assert_eq!(rows(&client, "SELECT code FROM public.airports", "").await, ["FRA"]);
        client.batch_execute("DISCARD TEMP").await.unwrap();
    }
}

#[test]
fn copy_names_the_column_whose_value_is_too_long() {
    let script = "CREATE TEMP TABLE t (a int, code varchar(3)); COPY t FROM STDIN;\n1\tABCD\n\\.\n";
    let error = Server::start().psql(script).err;
    assert!(error.contains("COPY t, line 1, column code"), "{error}");
}
