//! Accidents with the directories of cluster members.

use std::fs;
use std::process::Command;

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::files::copy_directory;
use rotabase_tests::server::Server;
use rotabase_tests::tool;

const ANY_ADDRESS: [&str; 2] = ["--peer", "127.0.0.1:0"];

#[test]
fn a_clone_does_not_start_until_the_operator_clears_it() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    let clone = cluster.directory().join("clone");
    cluster.kill(3);
    copy_directory(&cluster.data(3), &clone);
    cluster.restart(3);

    let error = Server::try_start_on(&clone, &ANY_ADDRESS).unwrap_err();
    assert!(error.contains("is a clone of node 3") && error.contains(cluster.peer(3)), "{error}");

    cluster.stop(3);
    let error = Server::try_start_on(&clone, &ANY_ADDRESS).unwrap_err();
    assert!(error.contains("An earlier start") && error.contains("cluster/CLONED"), "{error}");

    cluster.change_peer_address(3);
    cluster.restart(3);
    cluster.node(3).retry("INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT DO NOTHING;");

    (1..=3).for_each(|node| cluster.kill(node));
    fs::remove_file(clone.join("cluster/CLONED")).unwrap();
    Server::start_on(&clone, &ANY_ADDRESS);
}

#[test]
#[ignore = "slow"]
fn an_original_neither_writes_nor_votes_after_its_clone_has_taken_its_place() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    let (original, address) = (cluster.directory().join("original"), cluster.peer(3).to_owned());
    // A killed node still knows its leaders after a restart.
    (1..=3).for_each(|node| cluster.kill(node));
    copy_directory(&cluster.data(3), &original);

    // Each directory changes its address twice, so their counts of moves do not show which is older.
    for directory in [&original, &cluster.data(3)] {
        Server::start_on(directory, &ANY_ADDRESS).kill();
    }
    cluster.change_peer_address(3);
    (1..=3).for_each(|node| cluster.restart(node));
    let reached = "SELECT address FROM rotabase.nodes WHERE node = 3 AND connected;";
    for peer in [1, 2] {
        cluster.node(peer).wait_for_output(reached, &format!("{}\n", cluster.peer(3)));
    }

    // A node that is killed just after its join may not have recorded a commit index, and then knows only this peer.
    let original = Server::start_on(&original, &["--peer", &address, "--join", cluster.peer(1)]);
    original.wait_for_log(&format!("the cluster reaches node 3 at {}", cluster.peer(3)));
    original.wait_for_output("SHOW transaction_read_only;", "on\n");
    let (status, reason) = original.http("/readyz");
    assert!(status.contains("503") && reason.contains("a clone at"), "{status}: {reason}");
    let insert = "INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT DO NOTHING;";
    for statement in [insert, "TABLE airports;"] {
        let error = original.psql(statement).err;
        assert!(error.contains("a clone has taken") && !error.contains("Retry"), "{error}");
    }

    assert_eq!(cluster.node(3).run("SHOW transaction_read_only;"), "off\n");
    cluster.node(3).retry(insert);

    // With the original's vote, node 2 would have a quorum.
    cluster.kill(1);
    cluster.kill(3);
    cluster.kill(2);
    cluster.restart(2);
    let read = "SET rotabase.consistency = strong; TABLE airports;";
    let error = cluster.node(2).psql_with(&["-v", "VERBOSITY=verbose"], read).err;
    assert!(error.contains("57P03"), "{error}");
    assert_eq!(original.run("SHOW transaction_read_only;"), "on\n");
}

#[test]
fn the_remedy_for_a_lost_voter_uses_a_spare_node() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    cluster.add();
    cluster.command(1, &["drain", "4"]).expect_success();
    cluster.stop(3);
    let wait_for_remedy = |remedy: &str| {
        eventually("the status names the remedy", || {
            let warning = cluster.command(1, &["status"]).err;
            if warning.contains(remedy) { Ok(()) } else { Err(warning) }
        });
    };

    wait_for_remedy("`rotabase cluster undrain 4`, and then run `rotabase cluster remove 3`");
    cluster.command(1, &["undrain", "4", "--no-wait"]).expect_success();
    wait_for_remedy("have a quorum without it, run `rotabase cluster remove 3`");
}

#[test]
fn an_unusable_directory_adds_no_member() {
    let cluster = Cluster::start_with_shards(1, 1);
    for obstacle in [
        "log",
        "cluster",
        "projections",
        "log/000004.log",
        "cluster/CURRENT",
        "log/LOCK/file",
        "cluster/LOCK/file",
        "log/notes.txt",
        "cluster/notes.txt",
    ] {
        let data = tempfile::tempdir().unwrap();
        let file = data.path().join(obstacle);
        fs::create_dir_all(file.parent().unwrap()).unwrap();
        fs::write(file, "left over").unwrap();
        fs::write(data.path().join("rotabase.toml"), "").unwrap();

        let arguments = [ANY_ADDRESS, ["--join", cluster.peer(1)]].concat();
        let error = Server::try_start_on(data.path(), &arguments).unwrap_err();
        assert_eq!(cluster.node(1).run("SELECT count(*) FROM rotabase.nodes;"), "1\n", "{error}");
    }
}

#[test]
fn a_lost_voter_is_reported_and_clients_skip_it_after_its_removal() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    let system_voters = |cluster: &Cluster, expected: [&str; 2]| {
        eventually("the metrics count the voters", || {
            let metric = |kind| format!("rotabase_shard_voters{kind}{{shard=\"system\"}}");
            let found =
                ["", "_reachable"].map(|it| cluster.node(1).metric(&metric(it)).to_string());
            if found == expected { Ok(()) } else { Err(format!("{found:?}")) }
        });
    };
    system_voters(&cluster, ["3", "3"]);

    cluster.stop(3);
    system_voters(&cluster, ["3", "2"]);
    let status = cluster.command(1, &["status"]);
    assert!(status.out.contains("system shard: voters 1,2,3"), "{status:?}");
    assert!(status.err.contains("rotabase cluster remove 3"), "{status:?}");

    cluster.command(1, &["remove", "3"]).expect_success();
    cluster.restart(3);
    let removed = cluster.node(3);
    removed.wait_for_output("SHOW transaction_read_only;", "on\n");
    let refused = removed.psql("BEGIN; INSERT INTO airports (code) VALUES ('FRA'); COMMIT;");
    assert!(refused.err.contains("removed from the cluster"), "{refused:?}");

    let hosts = format!("{},{}", removed.address(), cluster.node(1).address());
    let url = format!("postgresql://rotabase@{hosts}/rotabase?target_session_attrs=read-write");
    let own = "SELECT node FROM rotabase.nodes WHERE this_node;";
    assert_eq!(tool::run(Command::new("psql").args(["-XAt", &url]), own).expect_success(), "1\n");
}
