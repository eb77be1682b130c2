//! Tests that nothing in a scenario reaches the plan, and of transactions and privileges in scenarios.

use futures::future::join_all;
use rotabase_tests::server::Server;

use super::super::routing::{id, leg};
use super::{HOURS, PLANNED, TestClient, in_scenario, plan_and_scenario, shift};

/// Counts everything that the plan's readers can see.
const PLAN_HISTORY: &str = "SELECT (SELECT count(*) FROM events WHERE aggregate_type <> 'Scenario'), (SELECT count(*) FROM changes),
    (SELECT count(*) FROM leg_history), (SELECT count(*) FROM changes_since('-infinity'))";

#[tokio::test]
async fn no_path_changes_the_plan() {
    const INSERT: &str = "INSERT INTO airports (code) VALUES ($1)";
    let server = Server::start_sharded();
    let (plan, scenario) = plan_and_scenario(&server).await;
    let (history, export) = (plan.one(PLAN_HISTORY).await, "COPY ssim TO STDOUT");
    let client = server.connect().await;
    let prepared = client.prepare(INSERT).await.unwrap();
    client.batch_execute("SET rotabase.scenario = test").await.unwrap();
    let codes = ["AAA", "AAB", "AAC", "AAD"];
    for inserted in join_all(codes.iter().map(|code| client.execute_raw(&prepared, [code]))).await {
        assert_eq!(inserted.unwrap(), 1);
    }
    let script = format!(
        "PREPARE add AS {INSERT}; SET rotabase.scenario = test; EXECUTE add('BBA'); EXPLAIN ANALYZE EXECUTE add('BBB');
        EXPLAIN ANALYZE INSERT INTO airports (code) VALUES ('BBC');
        INSERT INTO airports (code) VALUES ('BBD'); INSERT INTO airports (code) VALUES ('BBE'); INSERT INTO airports (code) VALUES ('BBF');
        WITH a AS (INSERT INTO airports (code) VALUES ('BBG') RETURNING code) SELECT * FROM a;
        COPY airports (code) FROM STDIN;\nBBH\n\\.
        {} CALL delay_leg({}, '1 hour'); DELETE FROM rotations WHERE name = 'D-B'; TRUNCATE airplanes CASCADE;
        COPY schedule_messages FROM STDIN;\nASM\nUTC\nCNL\nRB005/02NOV26\n\\.
        RESET rotabase.scenario; BEGIN; SET LOCAL rotabase.scenario = test; INSERT INTO airports (code) VALUES ('BBI'); RESET rotabase.scenario; COMMIT;",
        leg((7, "", "FRA MUC", [20, 21])),
        id(1)
    );
    server.run(&script);
    assert_eq!(scenario.one("SELECT count(*) FROM airports").await, "15");
    assert_eq!(scenario.one(HOURS).await, "1@09:00 2@10:30 3@14:00 4@16:00 6@15:00 7@20:00");
    assert_eq!(
        [plan.one(PLAN_HISTORY).await, scenario.one(PLAN_HISTORY).await],
        [history.clone(), history]
    );
    assert_eq!(
        scenario.one("SELECT count(*) FROM events").await,
        plan.one("SELECT count(version) FROM events").await
    );
    assert_eq!(plan.one(HOURS).await, PLANNED);
    let in_scenario = format!("SET rotabase.scenario = test; {export}");
    assert!(
        server.psql(&in_scenario).out.contains("RB    7")
            && !server.psql(export).out.contains("RB    7")
    );
    let transaction = plan
        .one(
            "SELECT metadata->>'transaction' FROM events WHERE aggregate_type = 'Scenario' LIMIT 1",
        )
        .await;
    plan.refused(&format!("CALL undo('{transaction}')"), "P0002").await;
}

#[tokio::test]
async fn a_missing_scenario_and_unsupported_statements_fail() {
    let server = Server::start();
    let (plan, scenario) = plan_and_scenario(&server).await;
    for sql in [
        &*format!("CALL undo({})", id(1)),
        "CALL create_scenario('other')",
        "CALL merge_scenario('test')",
        "SELECT * FROM legs FOR UPDATE",
        "WITH l AS (SELECT * FROM legs FOR SHARE) SELECT * FROM l",
        "COPY (SUBSCRIBE TO leg_changes) TO STDOUT",
        "COPY schedule_messages TO STDOUT (SINCE '2026-01-01')",
        "SET LOCAL rotabase.as_of = 'now'; SELECT * FROM legs",
    ] {
        scenario.refused(sql, "0A000").await;
    }
    let verdict = server
        .psql(&format!("SET rotabase.scenario = test; SET rotabase.verdict = on; {}", shift(1, 5)))
        .err;
    assert!(verdict.contains("WARNING:  rotabase.verdict does not report"), "{verdict}");
    plan.run("CREATE VIEW flights AS SELECT flight_number FROM legs; CALL drop_scenario('test')")
        .await;
    for sql in [
        HOURS,
        "SELECT * FROM flights",
        "SELECT * FROM airplane_legs",
        "SELECT count(*) FROM legs",
        "INSERT INTO airports (code) VALUES ('AAA')",
        "TRUNCATE legs",
        "COPY ssim TO STDOUT",
        "EXPLAIN ANALYZE SELECT * FROM legs",
    ] {
        scenario.refused(sql, "42704").await;
    }
    assert_eq!(scenario.one("SELECT count(*) FROM pg_class WHERE relname = 'legs'").await, "1");
    let copied = server
        .psql("SET rotabase.scenario = test; COPY airports (code) FROM STDIN;\nAAA\n\\.\n")
        .err;
    assert!(copied.contains("scenario \"test\" does not exist"), "{copied}");
    scenario.run("DISCARD ALL").await;
    assert_eq!(scenario.one(HOURS).await, PLANNED);
}

#[tokio::test]
async fn a_transaction_keeps_its_scenario_and_its_snapshot() {
    let server = Server::start_sharded();
    let (plan, scenario) = plan_and_scenario(&server).await;
    for (client, other) in [(&plan, "test"), (&scenario, "")] {
        client
            .run(&format!(
                "BEGIN; SELECT 1; {HOURS}; SET LOCAL rotabase.scenario = '{other}'; SELECT 2"
            ))
            .await;
        client.refused(HOURS, "25001").await;
        client.run("ROLLBACK").await;
    }
    scenario.run(&format!("BEGIN ISOLATION LEVEL SERIALIZABLE; {}", shift(1, 5))).await;
    plan.run(&(shift(1, -5) + &shift(6, 5))).await;
    assert_eq!(scenario.one(HOURS).await, PLANNED.replace("08:00", "08:05"));
    scenario.run("COMMIT").await;
    assert_eq!(
        scenario.one(HOURS).await,
        PLANNED.replace("08:00", "07:55").replace("15:00", "15:05")
    );

    scenario.run(&format!("BEGIN; {}", shift(2, 5))).await;
    plan.run(&format!("BEGIN; CALL drop_scenario_change('test', 'legs', {})", id(1))).await;
    in_scenario(&server).await.run(&shift(3, 5)).await;
    scenario.refused("COMMIT", "40001").await;
    plan.refused("COMMIT", "40001").await;
}

#[tokio::test]
async fn single_statements_of_many_clients_all_succeed() {
    let server = Server::start();
    let (plan, scenario) = plan_and_scenario(&server).await;
    let edit = async || {
        let client = in_scenario(&server).await;
        for _ in 0..10 {
            client.run(&shift(6, 1)).await;
        }
    };
    let merge = async {
        for _ in 0..5 {
            plan.run("CALL merge_scenario('test')").await;
        }
    };
    tokio::join!(join_all((0..6).map(|_| edit())), merge);
    assert_eq!(scenario.one(HOURS).await, PLANNED.replace("15:00", "16:00"));
}

#[tokio::test]
async fn an_idempotency_key_counts_without_a_change() {
    let server = Server::start();
    let (_, scenario) = plan_and_scenario(&server).await;
    let keyed =
        format!("BEGIN; SET LOCAL rotabase.idempotency_key = 'once'; {} COMMIT", shift(1, 5));
    scenario.run(&keyed).await;
    scenario.refused(&keyed, "23505").await;
    scenario.run("ROLLBACK").await;
    assert_eq!(scenario.one(HOURS).await, PLANNED.replace("08:00", "08:05"));
    assert_eq!(scenario.one("SELECT count(idempotency_key) FROM changes").await, "0");
}

#[tokio::test]
async fn grants_on_scenarios_replace_the_privileges_to_write() {
    let server = Server::start();
    let (plan, scenario) = plan_and_scenario(&server).await;
    plan.run("CREATE ROLE analyst; CREATE ROLE planner; GRANT SELECT ON legs TO analyst; GRANT ALL ON legs TO planner").await;
    let analyst = TestClient::to(&server).await;
    analyst.run("SET ROLE analyst").await;
    for sql in [
        "SELECT * FROM scenarios",
        "SELECT * FROM scenario_changes('test')",
        "CALL create_scenario('x')",
        "CALL drop_scenario('test')",
    ] {
        analyst.refused(sql, "42501").await;
    }
    analyst.run("SET rotabase.scenario = test").await;
    analyst.refused(HOURS, "42501").await;
    plan.run("GRANT SELECT ON scenarios TO analyst, planner").await;
    assert_eq!(analyst.one(HOURS).await, PLANNED);
    scenario.run("SET ROLE planner").await;
    scenario.refused(&shift(1, 5), "42501").await;
    plan.run("GRANT UPDATE ON scenarios TO analyst, planner").await;
    analyst.run(&format!("{} CALL delay_leg({}, '5 minutes')", shift(1, 5), id(6))).await;
    analyst.refused("UPDATE airports SET time_zone = NULL", "42501").await;
    analyst.run("RESET rotabase.scenario").await;
    analyst.refused(&shift(1, 5), "42501").await;
    analyst.refused("CALL merge_scenario('test')", "42501").await;
    assert_eq!(analyst.one("SELECT count(*) FROM scenario_changes('test')").await, "2");
    plan.run("SET ROLE planner; CALL merge_scenario('test')").await;
    scenario.run("INSERT INTO airports (code) VALUES ('AAA')").await;
    analyst.refused("SELECT * FROM scenario_changes('test')", "42501").await;
    plan.refused("CALL merge_scenario('test')", "42501").await;
}
