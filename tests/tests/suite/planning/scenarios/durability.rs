//! Tests of scenarios across crashes, backups, replicas and the nodes of a cluster.

use rotabase_tests::cluster::Cluster;
use rotabase_tests::command::{back_up, restore, verify};
use rotabase_tests::server::{Server, make_sharded};

use super::super::routing::{period, schedule};
use super::{HOURS, PLANNED, in_scenario, plan_and_scenario, shift};

#[test]
fn restarts_replicas_and_backups_keep_scenarios() {
    let shown = format!(
        "SELECT * FROM scenarios; SELECT * FROM scenario_changes('test'); {HOURS};
        SET rotabase.scenario = test; {HOURS}; SELECT detail FROM schedule_violations"
    );
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);

    make_sharded(&path("plan"));
    let mut server = Server::start_on(&path("plan"), &[]);
    server.run(&format!("{} CALL create_scenario('test');", schedule()));
    let edits =
        format!("SET rotabase.scenario = test; {} {}", shift(1, 5), period("D-A", "NULL", [8, 9]));
    server.run(&edits);
    let expected = server.run(&shown);
    assert!(expected.contains("1@08:05") && expected.contains("maintenance"), "{expected}");

    let replica = Server::start_on(&path("replica"), &["--replica-of", &server.address()]);
    replica.wait_for_output(&shown, &expected);
    assert!(replica.psql(&edits).err.contains("read"));
    back_up(&server, &path("backup")).expect_success();
    server.kill();
    restore(&path("backup"), &path("restored"), &[]).expect_success();
    for name in ["plan", "restored"] {
        let mut server = Server::start_on(&path(name), &[]);
        assert_eq!(server.run(&shown), expected, "{name}");
        server.run("CALL merge_scenario('test')");
        server.terminate();
        verify(&path(name));
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn every_full_node_edits_a_scenario_and_survives_the_loss_of_another() {
    let mut cluster = Cluster::start_with_shards(3, 3);
    let (_, first) = plan_and_scenario(cluster.node(1)).await;
    let (second, third) = (in_scenario(cluster.node(2)).await, in_scenario(cluster.node(3)).await);
    let edit = shift(6, 1);
    for _ in 0..5 {
        tokio::join!(first.run(&edit), second.run(&edit), third.run(&edit));
    }
    let shard: usize = first
        .one("SELECT shard FROM events WHERE aggregate_type = 'Scenario' LIMIT 1")
        .await
        .parse()
        .unwrap();
    let lost: usize = cluster.shards(1)[shard].0.parse().unwrap();
    cluster.kill(lost);
    let node = cluster.node(lost % 3 + 1);
    let strong = "SET rotabase.consistency = strong; SET rotabase.scenario = test;";
    node.retry(&format!("{strong} {HOURS}"));
    let merge = format!(
        "SET rotabase.scenario = test; {edit} RESET rotabase.scenario; CALL merge_scenario('test'); {HOURS}"
    );
    assert_eq!(node.rows(&merge), PLANNED.replace("15:00", "15:16"));
}
