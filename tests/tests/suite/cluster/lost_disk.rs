//! Tests nodes that start on an empty directory at a member's address, because its disk is lost or not mounted.

use rotabase_tests::cluster::Cluster;
use rotabase_tests::files::contents;
use rotabase_tests::server::Server;

fn lose_disk(cluster: &mut Cluster, node: usize) {
    cluster.kill(node);
    std::fs::remove_dir_all(cluster.data(node)).expect("its directory");
}

#[test]
#[ignore = "slow"]
fn member_without_its_disk_does_not_start_and_can_be_replaced() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    cluster.node(1).run("INSERT INTO airports (code) VALUES ('FRA');");
    lose_disk(&mut cluster, 3);

    // Start it without `--join`, like the first node of a cluster: without a directory, and on an empty mount point.
    let (data, peer) = (cluster.data(3), cluster.peer(3).to_owned());
    let assert_is_refused = || {
        let error = Server::try_start_on(&data, &["--peer", &peer]).unwrap_err();
        assert!(error.contains("`rotabase init --data") && error.contains("--join"), "{error}");
    };
    assert_is_refused();
    assert!(!data.exists());
    std::fs::create_dir(&data).unwrap();
    assert_is_refused();
    assert!(contents(&data).is_empty());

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
