//! A member whose data directory is restored from an older disk snapshot.

use std::process::Command;

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::server::Server;
use rotabase_tests::tool;

const VERBOSE: [&str; 5] = ["-At", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=verbose"];
const REMOVE: &str = "rotabase cluster remove 3 --peer 127.0.0.1:";

/// Waits until a node is ready or reports a rollback. Returns whether it reports one.
fn reports_rollback(server: &Server) -> bool {
    eventually("the node has caught up or reports a rollback", || {
        let (status, body) = server.http("/readyz");
        if status.contains("503") && body.contains(REMOVE) {
            return Ok(true);
        }
        let probe = "SET statement_timeout = '1s'; SELECT count(*) FROM rotations;";
        server.psql(probe).success.then_some(false).ok_or(body)
    })
}

#[test]
#[ignore = "slow"]
fn a_rolled_back_member_stops_voting_and_prints_how_to_replace_it() {
    let mut cluster = Cluster::start_with_shards(3, 4);
    let (data, snapshot) = (cluster.data(3), cluster.data(3).with_extension("snapshot"));
    cluster.stop(3);
    tool::run(Command::new("cp").arg("-a").arg(&data).arg(&snapshot), "").expect_success();
    cluster.restart(3);
    // If every leader happens to change during the restore, the node catches up instead. The test then repeats it.
    let is_detected = (0..5).any(|_| {
        cluster.wait_for_voters(&[1, 2, 3]);
        cluster
            .node(1)
            .retry("INSERT INTO rotations (name) SELECT 'r' FROM generate_series(1, 64);");
        cluster.node(3).retry("SELECT count(*) FROM rotations;");
        cluster.stop(3);
        std::fs::remove_dir_all(&data).unwrap();
        tool::run(Command::new("cp").arg("-a").arg(&snapshot).arg(&data), "").expect_success();
        cluster.restart(3);
        reports_rollback(cluster.node(3))
    });
    assert!(is_detected, "{}", cluster.node(3).log());
    cluster.node(3).wait_for_log(REMOVE);
    let printed = cluster.node(3).psql_with(&VERBOSE, "SELECT 1;");
    assert!(printed.err.contains("57P03") && printed.err.contains(REMOVE), "{printed:?}");
    assert!(printed.err.contains("If the other nodes have a quorum without it"), "{printed:?}");

    // New leaders cannot detect the rollback, so the node must remember it. Nodes 1 and 3 are not a quorum.
    for node in [3, 2, 1] {
        cluster.stop(node);
    }
    cluster.restart(1);
    cluster.restart(3);
    assert!(reports_rollback(cluster.node(3)));
    let printed =
        cluster.node(1).psql_with(&VERBOSE, "INSERT INTO airports (code) VALUES ('FRA');");
    assert!(printed.err.contains("57P03"), "{printed:?}");

    cluster.restart(2);
    let count = cluster.node(1).retry("SELECT count(*) FROM rotations;");
    cluster.stop(3);
    eventually("node 3 is removed", || {
        let printed = cluster.command(1, &["remove", "3"]);
        printed.success.then_some(()).ok_or(printed.err)
    });
    std::fs::remove_dir_all(&data).unwrap();
    cluster.restart(3);
    cluster.wait_for_voters(&[1, 2, 4]);
    assert_eq!(cluster.node(3).retry("SELECT count(*) FROM rotations;"), count);
}

#[test]
fn a_write_node_that_lost_a_moved_shard_reports_a_rollback() {
    let mut cluster = Cluster::start_with_shards(1, 1);
    cluster.command(1, &["voters", "1"]).expect_success();
    cluster.add();
    cluster.add_with(&["--node-type", "write"]);
    let (data, snapshot) = (cluster.data(3), cluster.data(3).with_extension("snapshot"));
    cluster.stop(3);
    tool::run(Command::new("cp").arg("-a").arg(&data).arg(&snapshot), "").expect_success();
    cluster.restart(3);
    cluster.command(1, &["voters", "3"]).expect_success();
    cluster.wait_for_voters(&[1, 2, 3]);
    // After this restart, no leader remembers an acknowledgement of node 3.
    for node in [3, 2, 1] {
        cluster.stop(node);
    }
    std::fs::remove_dir_all(&data).unwrap();
    std::fs::rename(&snapshot, &data).unwrap();
    for node in [1, 2, 3] {
        cluster.restart(node);
    }
    // The snapshot may predate the addresses of the other members.
    let remedy = "rotabase cluster remove 3 --peer";
    cluster.node(3).wait_for_log(remedy);
    let (status, body) = cluster.node(3).http("/readyz");
    assert!(status.contains("503") && body.contains(remedy), "{status} {body}");
}
