//! The directory that a member leaves behind when it is moved by copying.

use std::fs;
use std::path::PathBuf;

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::command::rotabase;
use rotabase_tests::files::copy_directory;
use rotabase_tests::server::Server;

const VERBOSE: [&str; 5] = ["-At", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=verbose"];
const INSERT: &str = "INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT DO NOTHING;";
const CODES: &str = "SELECT code FROM airports;";
const MOVED: &str = "node 3 has moved to another address";
const ANY_ADDRESS: [&str; 2] = ["--peer", "127.0.0.1:0"];

/// Restarts node 3 at a new address, and returns a copy of its directory from before the move.
fn move_third(cluster: &mut Cluster) -> PathBuf {
    let older = cluster.directory().join("older");
    cluster.stop(3);
    copy_directory(&cluster.data(3), &older);
    cluster.change_peer_address(3);
    cluster.restart(3);

    let reached = "SELECT address FROM rotabase.nodes WHERE node = 3 AND connected;";
    cluster.node(2).wait_for_output(reached, cluster.peer(3));
    older
}

fn check_stopped(server: &Server) {
    server.wait_for_log(MOVED);
    let (status, reason) = server.http("/readyz");
    assert!(status.contains("503") && reason.contains(MOVED), "{status}: {reason}");
    let error = server.psql_with(&VERBOSE, "SELECT 1;").err;
    assert!(error.contains("57P03") && error.contains("with the other directory"), "{error}");
    // The copy that has moved can be the stale one.
    assert!(error.contains("Keep it") && !error.contains("newer"), "{error}");
    assert!(server.metric("rotabase_member_excluded{reason=\"outdated\"}") > 0.0);
}

#[test]
fn an_older_directory_forms_no_quorum_with_a_member_that_knew_of_the_move() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    let address = cluster.peer(3).to_owned();
    let older = move_third(&mut cluster);
    cluster.stop(2);
    cluster.node(1).retry(INSERT);
    for node in [3, 1] {
        cluster.stop(node);
    }

    cluster.restart(2);
    let mut stopped = Server::start_on(&older, &["--peer", &address]);
    check_stopped(&stopped);
    let warnings = rotabase(&["cluster", "status", "--peer", &address]).err;
    assert!(warnings.contains(MOVED) && warnings.lines().count() == 1, "{warnings}");
    cluster.node(2).wait_for_log("node 3 with a directory from before its move");
    let error = cluster.node(2).psql_with(&VERBOSE, CODES).err;
    assert!(error.contains("57P03"), "{error}");

    // The directory stays stopped, even though another address makes its count as high as the newer one's.
    assert!(stopped.terminate().success());
    check_stopped(&Server::start_on(&older, &ANY_ADDRESS));

    // The manual's remedy copies the newer directory back.
    fs::remove_dir_all(&older).unwrap();
    copy_directory(&cluster.data(3), &older);
    let returned = Server::start_on(&older, &["--peer", &address]);
    returned.wait_for_output(CODES, "FRA");
    cluster.node(2).wait_for_output(CODES, "FRA");
}

#[test]
#[ignore = "slow"]
fn moves_crashes_and_a_refused_clone_stop_no_node() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    move_third(&mut cluster);
    let clone = cluster.directory().join("clone");
    cluster.kill(3);
    copy_directory(&cluster.data(3), &clone);
    cluster.restart(3);
    Server::try_start_on(&clone, &ANY_ADDRESS).unwrap_err();

    // Node 1 misses the second move, and every quorum then needs node 3.
    for node in [1, 3] {
        cluster.kill(node);
    }
    cluster.change_peer_address(3);
    cluster.restart(3);
    cluster.node(3).retry(INSERT);
    for node in [2, 3] {
        cluster.kill(node);
    }
    for node in [1, 3] {
        cluster.restart(node);
    }
    cluster.node(1).wait_for_output(CODES, "FRA");

    cluster.restart(2);
    for node in (1..=3).map(|node| cluster.node(node)) {
        eventually("the node is ready", || {
            let (status, reason) = node.http("/readyz");
            status.contains("200").then_some(()).ok_or(reason)
        });
        assert!(!node.log().contains("rejecting a process"), "{}", node.log());
    }
}
