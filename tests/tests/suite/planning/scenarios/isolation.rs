//! Nothing in a scenario reaches the plan, and concurrent clients lose no edit.

use futures::future::join_all;
use rotabase_tests::server::Server;

use super::super::routing::{id, leg};
use super::{HOURS, PLANNED, in_scenario, plan_and_scenario, shift};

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
        "PREPARE add AS {INSERT}; SET rotabase.scenario = test; EXECUTE add('BBA'); \
            EXPLAIN ANALYZE EXECUTE add('BBB');
        EXPLAIN ANALYZE INSERT INTO airports (code) VALUES ('BBC');
        INSERT INTO airports (code) VALUES ('BBD'); INSERT INTO airports (code) VALUES ('BBE'); \
        INSERT INTO airports (code) VALUES ('BBF');
        WITH a AS (INSERT INTO airports (code) VALUES ('BBG') RETURNING code) SELECT * FROM a;
        COPY airports (code) FROM STDIN;\nBBH\n\\.
        {} CALL delay_leg({}, '1 hour'); DELETE FROM rotations WHERE name = 'D-B'; \
            TRUNCATE airplanes CASCADE;
        COPY schedule_messages FROM STDIN;\nASM\nUTC\nCNL\nRB005/02NOV26\n\\.
        RESET rotabase.scenario; BEGIN; SET LOCAL rotabase.scenario = test; \
        INSERT INTO airports (code) VALUES ('BBI'); RESET rotabase.scenario; COMMIT;",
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
