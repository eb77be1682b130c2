//! The conditions under which a node starts as a write node.

use std::process::Command;

use rotabase_tests::cluster::{Cluster, eventually, free_port};
use rotabase_tests::interruption::{Interrupter, KILL};
use rotabase_tests::server::{Server, binary};

use super::{AS_WRITE_NODE, run, wait_for_rows};

fn new_peer() -> String {
    format!("127.0.0.1:{}", free_port())
}

/// Kills a joining node at its first storage operation after the admission.
fn admit_silent_member(cluster: &Cluster) {
    let interrupter = Interrupter::build();
    let joining = ["--peer", &new_peer(), "--join", cluster.peer(1)];

    let mut operation = 0;
    while cluster.node(1).run("SELECT count(*) FROM rotabase.nodes;") == "1\n" {
        let (data, mut program) = (tempfile::tempdir().unwrap(), Command::new(binary()));
        interrupter.arm(&mut program, operation, KILL);
        let error = Server::try_launch(program, "127.0.0.1", 0, data.path(), &joining).unwrap_err();
        assert!(interrupter.has_fired(), "{error}");
        operation += 1;
    }
}

#[test]
fn a_write_node_starts_only_by_joining_a_cluster() {
    let mut cluster = Cluster::start_with_shards(1, 1);
    let (seed, upstream) = (cluster.peer(1).to_owned(), cluster.node(1).address());
    let data = cluster.data(1).with_file_name("write");
    let refusal = |arguments: &[&str]| {
        let error = Server::try_start_on(&data, &[arguments, &AS_WRITE_NODE].concat()).unwrap_err();
        assert!(!data.join("log").exists(), "{error}");
        error
    };
    for (arguments, reason) in [
        (&[][..], "first node"),
        (&["--peer", &new_peer()], "pass --join"),
        (&["--replica-of", &upstream], "read replica"),
    ] {
        let error = refusal(arguments);
        assert!(error.contains(reason), "{error}");
    }

    // A member that has never connected does not lower the protocol version.
    admit_silent_member(&cluster);
    let (_, metrics) = cluster.node(1).http("/metrics");
    let version = metrics.lines().find_map(|it| it.strip_prefix("rotabase_protocol_version "));
    assert!(version.unwrap().parse::<u16>().unwrap() >= 7, "{metrics}");
    cluster.command(1, &["remove", "2"]).expect_success();
    let joining = ["--peer", &new_peer(), "--join", &seed];

    std::fs::write(data.join("rotabase.toml"), "node_type = \"write\"\n").unwrap();
    let writer = eventually("the write node joins", || Server::try_start_on(&data, &joining));
    run(&writer, "INSERT INTO airports (code) VALUES ('FRA')");
    wait_for_rows(cluster.node(1), "SELECT code FROM airports", "FRA");
    wait_for_rows(&writer, "SELECT node_type FROM rotabase.nodes WHERE this_node", "write");

    cluster.stop(1);
    let as_write = [&["--peer", &seed][..], &AS_WRITE_NODE].concat();
    let error = Server::try_start_on(&cluster.data(1), &as_write).unwrap_err();
    assert!(error.contains("belongs to a full node"), "{error}");
}
