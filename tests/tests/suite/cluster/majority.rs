//! A cluster keeps working while a minority of its nodes is dead, replaced or moved.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use rotabase_test_size::sized;
use rotabase_tests::cluster::{Cluster, eventually};
use tokio_postgres::Client;

/// A write to every shard.
const WRITE: &str = "INSERT INTO rotations (name) SELECT 'r' || n FROM generate_series(1, 99) n;";

fn wait_for_status(cluster: &Cluster, node: usize, holds: impl Fn(&str) -> bool) {
    eventually("the status has changed", || {
        let status = cluster.command(node, &["status"]).out;
        if holds(&status) { Ok(()) } else { Err(status) }
    });
}

/// Repeats a command that fails until the votes have moved.
fn repeat(cluster: &Cluster, node: usize, arguments: &[&str]) {
    eventually("the command succeeds", || {
        let printed = cluster.command(node, arguments);
        if printed.success { Ok(()) } else { Err(printed.err) }
    });
}

#[test]
#[ignore = "slow"]
fn two_nodes_survive_a_failed_replacement_and_both_keep_their_votes() {
    let mut cluster = Cluster::start_with_shards(3, 4);
    cluster.kill(3);
    cluster.add();
    let votes = "SELECT count(*) FROM rotabase.replicas WHERE node = 4 AND role <> 'learner';";
    cluster.node(1).wait_for_output(votes, "3\n");

    cluster.kill(4);
    cluster.node(1).retry(WRITE);
    repeat(&cluster, 1, &["remove", "3"]);
    repeat(&cluster, 1, &["remove", "4"]);

    let status = cluster.command(1, &["status"]).out;
    assert!(status.contains(", 2 voters per shard (3 configured)"), "{status}");
    assert!(!status.contains("target"), "{status}");
    assert!(cluster.node(1).http("/metrics").1.contains("rotabase_shard_voters_min 2\n"));
    for command in ["drain", "remove"] {
        assert!(!cluster.command(1, &[command, "2"]).success, "{command}");
    }
}

#[test]
#[ignore = "slow"]
fn fewer_voters_are_chosen_among_the_running_nodes() {
    let mut cluster = Cluster::start_with_shards(3, 5);
    cluster.add();
    cluster.add();
    cluster.command(1, &["voters", "5"]).expect_success();
    wait_for_status(&cluster, 1, |it| it.contains(", 5 voters per shard,"));
    // Unlike those of a killed process, the connections of a failed host stay open for a while.
    cluster.node(4).hold(true);
    cluster.node(5).hold(true);

    cluster.command(1, &["voters", "3"]).expect_success();
    wait_for_status(&cluster, 1, |it| it.contains(", 3 voters per shard,"));
    let repeated = cluster.command(1, &["voters", "3"]);
    assert!(repeated.err.contains("is unreachable"), "{repeated:?}");
    cluster.kill(3);
    cluster.node(1).retry(WRITE);
}

#[test]
fn the_status_advises_a_replacement_only_while_a_quorum_is_left() {
    let mut cluster = Cluster::start_with_shards(3, 2);
    cluster.kill(3);
    let warnings = cluster.wait_for_warning(1, "add a node, and then run");
    assert!(
        warnings.contains("node 3 is unreachable") && !warnings.contains("no quorum"),
        "{warnings}"
    );

    cluster.kill(2);
    let warnings = cluster
        .wait_for_warning(1, "node 1 reaches no quorum in the system shard and shards 0, 1,");
    let steps =
        ["on the other nodes", "restart them", "rotabase recover"].map(|it| warnings.find(it));
    assert!(steps[0].is_some() && steps.is_sorted(), "{warnings}");
    assert!(!warnings.contains("add a node") && !warnings.contains("cluster remove"), "{warnings}");
}

#[test]
#[ignore = "slow"]
fn empty_node_replaces_the_dead_member_at_its_address() {
    let mut cluster = Cluster::start_with_shards(3, 2);
    cluster.node(1).run(WRITE);
    cluster.kill(3);
    std::fs::remove_dir_all(cluster.data(3)).unwrap();

    cluster.restart(3);
    eventually("the replacement is ready", || {
        let (status, reason) = cluster.node(3).http("/readyz");
        if status.contains("200") { Ok(()) } else { Err(reason) }
    });
    let status = cluster.command(3, &["status"]).out;
    let data_shards = status.lines().skip(1).filter(|line| line.contains(" 1,2,4"));
    assert_eq!(data_shards.count(), 2, "{status}");
    assert!(!status.contains("target"), "{status}");

    cluster.node(1).wait_for_output("SELECT node FROM rotabase.nodes ORDER BY 1;", "1\n2\n4\n");
    assert_eq!(cluster.command(1, &["remove", "3"]).expect_success(), "done\n");

    cluster.kill(1);
    assert_eq!(cluster.node(3).retry("SELECT count(*) FROM rotations;"), "99\n");
}

#[test]
#[ignore = "slow"]
fn replacement_keeps_the_drain_and_needs_no_spare_node() {
    for (command, is_drained) in [(["drain", "4"], "t"), (["voters", "5"], "f")] {
        let mut cluster = Cluster::start_with_shards(3, 1);
        cluster.add();
        cluster.command(1, &command).expect_success();
        cluster.kill(4);
        std::fs::remove_dir_all(cluster.data(4)).unwrap();

        cluster.restart(4);
        let added = "SELECT node, draining FROM rotabase.nodes WHERE node > 3;";
        cluster.node(1).wait_for_output(added, &format!("5|{is_drained}\n"));
    }
}

#[test]
#[ignore = "slow"]
fn returning_node_forms_a_quorum_with_a_member_that_it_has_never_seen() {
    let mut cluster = Cluster::start_with_shards(3, 4);
    cluster.kill(3);
    cluster.add();
    let drained = cluster.command(2, &["drain", "1"]);
    assert!(drained.err.contains("stays a voter while node 3 is unreachable"), "{drained:?}");
    repeat(&cluster, 2, &["remove", "1"]);
    cluster.kill(1);
    wait_for_status(&cluster, 4, |it| {
        it.matches(" 2,3,4\n").count() == 4 && !it.contains("configured")
    });

    cluster.kill(2);
    cluster.restart(3);
    cluster.node(3).retry(WRITE);
}

#[test]
#[ignore = "slow"]
fn nodes_return_in_turn_with_new_addresses() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    cluster.kill(3);
    for node in [1, 2] {
        cluster.kill(node);
        cluster.change_peer_address(node);
        cluster.restart(node);
        cluster.node(node).retry(WRITE);
    }

    cluster.change_peer_address(3);
    cluster.restart(3);
    wait_for_status(&cluster, 1, |it| it.contains(cluster.peer(3)) && !it.contains("unreachable"));
    cluster.node(3).retry(WRITE);
}

/// Increments a counter until `stop` is set, and checks each result. Returns the last value.
async fn count(client: Client, number: usize, stop: Arc<AtomicBool>) -> i64 {
    let create = "INSERT INTO rotations (name) VALUES ('1') RETURNING id::text";
    let id: String = client.query_one(create, &[]).await.unwrap().get(0);
    let increment = format!(
        "UPDATE rotations SET name = (name::int + 1)::text WHERE id = '{id}' RETURNING name::int8, version"
    );
    let in_transaction = number.is_multiple_of(2);

    let mut value = 1;
    while !stop.load(Ordering::Relaxed) {
        value += 1;
        if in_transaction {
            client.batch_execute("BEGIN").await.unwrap();
        }
        let row = client.query_one(&increment, &[]).await.unwrap();
        assert_eq!((row.get(0), row.get(1)), (value, value));
        if in_transaction {
            client.batch_execute("COMMIT").await.unwrap();
        }
    }
    value
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "slow"]
async fn clients_of_other_nodes_notice_no_failover() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    let stop = Arc::new(AtomicBool::new(false));
    let mut clients = Vec::new();
    for number in 0..4 {
        let client = cluster.node(1 + number / 2).connect().await;
        clients.push(tokio::spawn(count(client, number, Arc::clone(&stop))));
    }

    for _ in 0..sized(2, 20) {
        eventually("node 3 leads", || {
            cluster.command(1, &["transfer-leader", "0", "3"]);
            let leader = cluster.shards(1).swap_remove(0).0;
            if leader == "3" { Ok(()) } else { Err(leader) }
        });
        cluster.node(3).retry("INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT DO NOTHING;");
        cluster.kill(3);
        cluster.restart(3);
    }

    stop.store(true, Ordering::Relaxed);
    let total: i64 = futures::future::try_join_all(clients).await.unwrap().into_iter().sum();
    let stored = cluster.node(1).retry("SELECT sum(name::int), sum(version) FROM rotations;");
    assert_eq!(stored, format!("{total}|{total}\n"));
}
