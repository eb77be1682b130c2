//! Tests nodes that start on an empty directory at a member's address, because its disk is lost or not mounted.

use std::process::Command;
use std::time::{Duration, Instant};

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::server::{Server, binary};
use rotabase_tests::tool;

const VERBOSE: [&str; 5] = ["-At", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=verbose"];

/// The maximum interval at which running members contact each other.
const CALLED_WITHIN: Duration = Duration::from_secs(2);

fn lose_disk(cluster: &mut Cluster, node: usize) {
    cluster.kill(node);
    std::fs::remove_dir_all(cluster.data(node)).expect("its directory");
}

#[test]
#[ignore = "slow"]
fn member_without_its_disk_rejects_statements_and_can_be_replaced() {
    let mut cluster = Cluster::start(3);
    cluster.node(1).run("INSERT INTO airports (code) VALUES ('FRA');");
    lose_disk(&mut cluster, 3);
    // Start it without `--join`, like the first node of a cluster.
    let (data, peer) = (cluster.data(3), cluster.peer(3).to_owned());
    let misplaced = Server::start_on(&data, &["--peer", &peer]);
    let started = Instant::now();
    let mut written = 0;
    while started.elapsed() < CALLED_WITHIN {
        let told = misplaced.psql_with(&VERBOSE, "INSERT INTO airports (code) VALUES ('MUC');");
        written += usize::from(told.success);
        assert!(told.success || told.err.contains("57P03"), "{told:?}");
    }
    assert_eq!(written, 0, "it took a write that no other member has");
    let told = misplaced.psql_with(&VERBOSE, "SELECT count(*) FROM airports;");
    assert!(told.err.contains("57P03") && told.err.contains("expects node 3"), "{told:?}");
    let (status, body) = misplaced.http("/readyz");
    assert!(status.contains("503") && body.contains("expects node 3"), "{status} {body}");
    drop(misplaced);

    std::fs::remove_dir_all(&data).expect("its directory");
    let seed = cluster.peer(1).to_owned();
    let arguments = ["--peer", &peer, "--join", &seed];
    cluster.kill(2);
    let refused = Server::try_start_on(&data, &arguments).expect_err("the quorum needs node 3");
    assert!(refused.contains("If its disk is not mounted, mount it"), "{refused}");
    cluster.restart(2);
    cluster.command(1, &["remove", "3"]).expect_success();
    let replacing = Server::start_on(&data, &arguments);
    cluster.adopt(3, replacing);
    cluster.wait_for_voters(&[1, 2, 4]);
    let codes = "SELECT code FROM airports;";
    assert_eq!(cluster.node(3).run(codes), "FRA\n");
}

/// The container's entrypoint runs `rotabase init`, and the Debian package first starts a server without a peer address.
#[test]
fn prepared_directory_without_events_rejects_statements_at_a_members_address() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    std::fs::write(path("password"), "secret\n").unwrap();
    let mut init = Command::new(binary());
    init.args(["init", "--password-file"]).arg(path("password"));
    tool::run(init.arg("--data").arg(path("initialised")), "").expect_success();
    assert!(Server::start_on(&path("started"), &[]).terminate().success());
    cluster.kill(1);
    // The safeguard must also hold after a restart.
    for name in ["initialised", "started", "initialised"] {
        let misplaced = Server::start_on(&path(name), &["--peer", cluster.peer(1)])
            .reached_at("127.0.0.1", " password=secret");
        let printed = misplaced.psql_with(&VERBOSE, "INSERT INTO airports (code) VALUES ('MUC');");
        let is_rejected = printed.err.contains("57P03") && printed.err.contains("expects node 1");
        assert!(is_rejected, "{name}: {printed:?}");
    }
}

#[test]
fn a_member_is_started_again_with_the_arguments_it_has_joined_with() {
    let mut cluster = Cluster::start_with_shards(3, 3);
    cluster.kill(1);
    let (data, peer, seed) = (cluster.data(1), cluster.peer(1).to_owned(), cluster.peer(2));
    let again = Server::start_on(&data, &["--peer", &peer, "--join", seed]);
    cluster.adopt(1, again);
    cluster.node(1).run("INSERT INTO airports (code) VALUES ('FRA');");
    let codes = "SELECT code FROM airports;";
    assert_eq!(cluster.node(3).run(codes), "FRA\n");
}

#[test]
fn database_with_its_own_data_keeps_serving_at_a_members_address() {
    let mut cluster = Cluster::start(3);
    lose_disk(&mut cluster, 3);
    let data = cluster.data(3);
    let mut alone = Server::start_on(&data, &[]);
    alone.run("INSERT INTO airports (code) VALUES ('HAM');");
    assert!(alone.terminate().success());
    let founder = Server::start_on(&data, &["--peer", cluster.peer(3)]);
    std::thread::sleep(CALLED_WITHIN);
    founder.run("INSERT INTO airports (code) VALUES ('MUC');");
    eventually("it is ready", || {
        let (status, body) = founder.http("/readyz");
        if status.contains("200") { Ok(()) } else { Err(body) }
    });
}
