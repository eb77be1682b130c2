//! Writes on a cluster member see all acknowledged rows, and keep their features and copies while members come and go.

use rotabase_test_size::sized;
use rotabase_tests::client::TestClient;
use rotabase_tests::cluster::{Cluster, eventually};
use tokio_postgres::SimpleQueryMessage;

#[tokio::test]
#[ignore = "slow"]
async fn writes_see_rows_that_another_node_has_acknowledged() {
    let cluster = Cluster::start_with_shards(3, 4);
    check_single_writes(&cluster).await;
    check_writes_after_a_first_statement(&cluster).await;
    check_reverts(&cluster).await;
}

#[tokio::test]
#[ignore = "slow"]
async fn on_conflict_and_returning_see_rows_that_another_node_has_acknowledged() {
    let cluster = Cluster::start_with_shards(3, 4);
    let (first, second) =
        (TestClient::to(cluster.node(1)).await, TestClient::to(cluster.node(2)).await);
    let kept = second.one("INSERT INTO rotations DEFAULT VALUES RETURNING id").await;

    // Each statement returns 0 if it sees that the rotation `#` is deleted.
    let count = "(SELECT count(*)::text FROM rotations WHERE id = '#')";
    let statements = [
        "INSERT INTO rotations (id, name) VALUES ('#', '0') ON CONFLICT DO NOTHING \
         RETURNING lower(name)"
            .to_owned(),
        format!(
            "INSERT INTO rotations (id) VALUES ('{kept}') \
             ON CONFLICT (id) DO UPDATE SET name = {count} RETURNING name"
        ),
        format!("INSERT INTO rotations DEFAULT VALUES RETURNING {count}"),
        format!("UPDATE rotations SET name = 'kept' WHERE id = '{kept}' RETURNING {count}"),
    ];

    let mut outdated = Vec::new();
    for statement in statements.iter().cycle().take(sized(40, 200)) {
        let id = second.one("INSERT INTO rotations DEFAULT VALUES RETURNING id").await;
        assert_eq!(second.one(&count.replace('#', &id)).await, "1");
        first.run(&format!("DELETE FROM rotations WHERE id = '{id}'")).await;
        if second.rows(&statement.replace('#', &id)).await != ["0"] {
            outdated.push(statement);
        }
    }
    assert!(outdated.is_empty(), "{outdated:#?}");
}

async fn check_single_writes(cluster: &Cluster) {
    let (first, second) = (cluster.node(1).connect().await, cluster.node(2).connect().await);
    let statements = [
        "UPDATE legs SET service_type = 'C' WHERE flight_number = @",
        "UPDATE legs SET service_type = 'C' WHERE id = '#'",
        "DELETE FROM legs WHERE id IN ('#', '#')",
        "DELETE FROM legs WHERE flight_number = @",
        "WITH d AS (DELETE FROM legs WHERE flight_number = @ RETURNING 1) SELECT * FROM d",
        "INSERT INTO rotations (name) SELECT 'r' FROM legs WHERE flight_number = @",
        "SELECT 1 FROM legs WHERE flight_number = @ FOR UPDATE",
    ];
    let insert = first.prepare(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, \
         arrival_airport, departure_time, arrival_time) VALUES ('XX', $1, '2027-03-01', 'MUC', \
         'HAM', '2027-03-01 06:00Z', '2027-03-01 07:15Z') RETURNING id::text",
    );
    let insert = insert.await.unwrap();
    for (number, statement) in (1..=sized(28, 140_i32)).zip(statements.iter().cycle()) {
        let id: String = first.query_one(&insert, &[&number]).await.unwrap().get(0);
        let statement = statement.replace('@', &number.to_string()).replace('#', &id);
        let result = second.simple_query(&statement).await.unwrap();
        assert!(
            matches!(result.last(), Some(SimpleQueryMessage::CommandComplete(1))),
            "{statement}"
        );
    }
}

/// First statements of a transaction, each of which gives it a snapshot.
const FIRST_STATEMENTS: [&str; 13] = [
    "SELECT count(*) FROM airports",
    "SELECT 1",
    "SELECT count(*) FROM airports FOR SYSTEM_TIME AS OF '2020-01-01'",
    "SELECT 1 FROM airports WHERE code = 'FRA' FOR UPDATE",
    "EXPLAIN SELECT * FROM airports",
    "EXECUTE airport('FRA')",
    "EXPLAIN EXECUTE airport('FRA')",
    "DECLARE c CURSOR FOR SELECT * FROM airports",
    "INSERT INTO rotations (name) VALUES ('first')",
    "INSERT INTO rotations (name) SELECT 'many' FROM generate_series(1, 1001)",
    "UPDATE airports SET minimum_ground_time = '1 hour' WHERE code = 'FRA'",
    "DELETE FROM airports WHERE code = 'MUC'",
    "SHOW search_path",
];

/// Runs every combination of isolation level, scope and first statement, directly after another node's write. The
/// quick size runs every fourth, which includes each level, scope and statement.
async fn check_writes_after_a_first_statement(cluster: &Cluster) {
    let (first, third) =
        (TestClient::to(cluster.node(1)).await, TestClient::to(cluster.node(3)).await);
    first
        .run_all(&["INSERT INTO airports (code) VALUES ('FRA')", "CALL create_scenario('s')"])
        .await;
    third.run("PREPARE airport(text) AS SELECT * FROM airports WHERE code = $1").await;
    third.run("UPDATE airports SET minimum_ground_time = '1 minute'").await;
    let (mut number, mut missed) = (0, Vec::new());
    for level in ["read committed", "repeatable read", "serializable"] {
        for (scenario, begin) in [("", "BEGIN;"), ("", ""), ("s", "BEGIN;"), ("s", "")] {
            third.run(&format!("SET default_transaction_isolation = '{level}'")).await;
            third.run(&format!("SET rotabase.scenario = '{scenario}'")).await;
            for statement in FIRST_STATEMENTS {
                number += 1;
                if number % sized(4, 1) != 0 {
                    continue;
                }

                first.run(&format!("INSERT INTO rotations (name) VALUES ('{number}')")).await;
                let write = format!(
                    "UPDATE rotations SET name = 'seen' WHERE name = '{number}' RETURNING name"
                );
                let rows = third.rows(&format!("{begin} {statement}; {write}; ROLLBACK")).await;
                if rows.last().is_none_or(|it| it != "seen") {
                    missed.push(format!("{level} in '{scenario}': {begin} {statement}"));
                }
            }
        }
    }
    assert!(missed.is_empty(), "{missed:#?}");
}

#[tokio::test]
#[ignore = "slow"]
async fn only_transactions_that_may_write_ask_the_leader_for_their_snapshot() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    check_writes_after_a_first_statement(&cluster).await;
    let client = TestClient::to(cluster.node(3)).await;
    client.run("SET rotabase.consistency = session").await;
    let count = "SELECT count(*) FROM airports";
    assert_eq!(client.one(count).await, "1");
    cluster.kill(1);
    cluster.kill(2);
    client.run("SET default_transaction_isolation = serializable").await;
    for scenario in ["", "s"] {
        client.run(&format!("SET rotabase.scenario = '{scenario}'")).await;
        for begin in ["BEGIN READ ONLY", "BEGIN; SET LOCAL rotabase.consistency = eventual"] {
            assert_eq!(client.one(&format!("{begin}; {count}; COMMIT")).await, "1");
        }
        assert_eq!(client.one(count).await, "1");
    }
}

/// Checks that a transaction can revert a change that another node has just acknowledged.
async fn check_reverts(cluster: &Cluster) {
    let (first, second) = (cluster.node(1).connect().await, cluster.node(2).connect().await);
    first.batch_execute("INSERT INTO airplanes (registration) VALUES ('D-AIZA')").await.unwrap();
    let set = |value| {
        format!("UPDATE airplanes SET aircraft_type = {value} WHERE registration = 'D-AIZA'")
    };
    for round in 0..sized(12, 60) {
        first.batch_execute(&set("'777'")).await.unwrap();
        second.batch_execute(&format!("BEGIN; {}; COMMIT", set("NULL"))).await.unwrap();
        let typed = second.query_one(
            "SELECT count(aircraft_type) FROM airplanes FOR SYSTEM_TIME AS OF now()",
            &[],
        );
        assert_eq!(typed.await.unwrap().get::<_, i64>(0), 0, "round {round}");
    }
}

#[test]
fn notes_and_keys_work_on_all_nodes_while_members_are_unknown() {
    let mut cluster = Cluster::start_with_shards(3, 2);
    cluster.kill(3);
    let joined = cluster.add();
    let write = |cluster: &Cluster, node: usize, name: &str| {
        let script = format!(
            "SET rotabase.note = '{name}'; SET rotabase.idempotency_key = '{name}'; \
             INSERT INTO rotations (name) VALUES ('{name}'); SELECT count(*) FROM changes WHERE note = '{name}';"
        );
        let printed = eventually("the shards have leaders", || {
            let printed = cluster
                .node(node)
                .psql_with(&["-qAt", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=verbose"], &script);
            if printed.err.contains("57P03") { Err(printed.err) } else { Ok(printed) }
        });
        assert_eq!(printed.expect_success(), "1\n", "{name}");
    };
    write(&cluster, joined, "on the new node");
    cluster.kill(joined);
    cluster.restart(joined);
    write(&cluster, joined, "after its restart");
}

#[test]
#[ignore = "slow"]
fn remove_keeps_the_only_reachable_full_node_and_the_copies_of_write_nodes() {
    let mut cluster = Cluster::start_with_shards(1, 2);
    let writers = [(); 3].map(|()| cluster.add_with(&["--node-type", "write"]));
    let second = cluster.add();
    for node in [1, second] {
        cluster.command(1, &["drain", &node.to_string()]).expect_success();
    }
    cluster.wait_for_voters(&writers);
    let assert_refused = |cluster: &Cluster, node: usize, cause: &str| {
        let printed = cluster.command(1, &["remove", &node.to_string()]);
        assert!(!printed.success && printed.err.contains(cause), "{printed:?}");
    };
    cluster.kill(second);
    eventually("the second full node is missed", || {
        let status = cluster.command(1, &["status"]).out;
        status.contains("unreachable").then_some(()).ok_or(status)
    });
    assert_refused(&cluster, 1, "only reachable full node");
    let lost = writers[2];
    cluster.kill(lost);
    assert_refused(&cluster, lost, "let a replacement join first");
    // The replacement may take the address of the lost node.
    std::fs::remove_dir_all(cluster.data(lost)).unwrap();
    cluster.restart_with(lost, &["--node-type", "write"]);
    eventually("the lost node is removed", || {
        let printed = cluster.command(1, &["remove", &lost.to_string()]);
        printed.success.then_some(()).ok_or(printed.err)
    });
    cluster.wait_for_voters(&[writers[0], writers[1], second + 1]);
}
