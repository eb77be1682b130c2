//! Members whose logs differ, because two of three were restored from disk snapshots.

use std::fs;

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::command::rotabase;
use rotabase_tests::files::copy_directory;
use rotabase_tests::server::Server;

const VERBOSE: [&str; 5] = ["-At", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=verbose"];
const CODES: &str = "SELECT string_agg(code, ' ' ORDER BY code) FROM airports;";
const DIFFER: &str = "differ at or before entry";
const KEEP: &str = "Keep this node's data directory";

fn insert(server: &Server, code: &str) {
    server.retry(&format!("INSERT INTO airports (code) VALUES ('{code}') ON CONFLICT DO NOTHING;"));
}

fn term(server: &Server) -> u64 {
    server.rows("SELECT term FROM rotabase.shards WHERE shard = 0;").parse().unwrap()
}

/// Returns a stopped cluster of three nodes, with a snapshot of each.
fn stop_and_take_snapshots() -> Cluster {
    with_snapshots(Cluster::start_with_shards(3, 1))
}

fn with_snapshots(mut cluster: Cluster) -> Cluster {
    (1..=3).for_each(|node| cluster.stop(node));
    for node in 1..=3 {
        copy_directory(&cluster.data(node), &cluster.data(node).with_extension("snapshot"));
    }
    cluster
}

/// Starts three nodes, takes a snapshot of each, and then writes `AAA` to all.
fn start_with_snapshots() -> Cluster {
    write_after_snapshots(stop_and_take_snapshots())
}

fn write_after_snapshots(mut cluster: Cluster) -> Cluster {
    (1..=3).for_each(|node| cluster.restart(node));

    insert(cluster.node(1), "AAA");
    cluster.node(3).wait_for_output(CODES, "AAA");
    cluster
}

fn restore(cluster: &Cluster, node: usize) {
    let data = cluster.data(node);
    fs::remove_dir_all(&data).unwrap();
    fs::rename(data.with_extension("snapshot"), &data).unwrap();
}

/// Stops all nodes, restores the first two, and writes `BBB` to them.
fn restore_quorum(cluster: &mut Cluster) {
    for node in [3, 2, 1] {
        cluster.stop(node);
    }
    for node in [1, 2] {
        restore(cluster, node);
        cluster.restart(node);
    }
    insert(cluster.node(1), "BBB");
    cluster.node(2).wait_for_output(CODES, "BBB");
}

fn wait_for_readiness(server: &Server, expected: &str) {
    eventually(&format!("/readyz reports {expected}"), || {
        let (status, reason) = server.http("/readyz");
        let response = format!("{status} {reason}");
        if response.contains(expected) { Ok(()) } else { Err(response) }
    });
}

/// Checks that the restored nodes continue, and that the third serves only its own rows to `eventual` reads.
fn check_split(cluster: &Cluster) {
    let third = cluster.node(3);
    wait_for_readiness(third, KEEP);
    wait_for_readiness(third, "Only if the other nodes have a quorum without this one");
    third.wait_for_log(DIFFER);
    assert_eq!(third.rows(&format!("SET rotabase.consistency = eventual; {CODES}")), "AAA");

    insert(cluster.node(2), "CCC");
    for node in [1, 2].map(|node| cluster.node(node)) {
        node.wait_for_log("the logs of this node and node 3 differ");
        node.wait_for_output(CODES, "BBB CCC");
        wait_for_readiness(node, "200");
    }
}

#[test]
#[ignore = "slow"]
fn a_restored_quorum_continues_without_the_member_that_has_the_lost_rows() {
    let mut cluster = start_with_snapshots();
    restore_quorum(&mut cluster);
    cluster.restart(3);
    check_split(&cluster);

    let (first, third) = (cluster.node(1), cluster.node(3));
    let error = third.psql_with(&VERBOSE, CODES).err;
    assert!(error.contains("57P03") && error.contains(DIFFER) && error.contains(KEEP), "{error}");
    third.wait_for_output(
        "SET rotabase.consistency = eventual; SHOW transaction_read_only;",
        "SET\non",
    );
    let excluded = "rotabase_member_excluded{reason=\"diverged\"}";
    let metrics =
        [third.metric(excluded), first.metric(excluded), first.metric("rotabase_diverged_members")];
    assert_eq!(metrics.map(|it| it.to_string()), ["1", "0", "1"]);

    // Neither side's status advises a restart, which would lose the finding.
    for (node, advice) in [(3, KEEP), (1, "Keep the data directories of both")] {
        let warnings = cluster.wait_for_warning(node, DIFFER);
        assert!(warnings.contains(advice) && warnings.lines().count() == 1, "{warnings}");
    }

    // The manual's remedy replaces the node.
    cluster.stop(3);
    fs::remove_dir_all(cluster.data(3)).unwrap();
    cluster.restart(3);
    cluster.wait_for_voters(&[1, 2, 4]);
    cluster.node(3).wait_for_output(CODES, "BBB CCC");
    eventually("the alert ends", || {
        let members = cluster.node(1).metric("rotabase_diverged_members");
        if members < 1.0 { Ok(()) } else { Err(members.to_string()) }
    });
}

/// Checks that a node that is not excluded explains its missing leader with a divergence.
fn check_missing_leader(server: &Server) {
    wait_for_readiness(server, "no leader reachable from this node, and the logs of this node and");
    wait_for_readiness(server, KEEP);
    assert!(server.metric("rotabase_member_excluded{reason=\"diverged\"}") < 1.0);
}

#[test]
#[ignore = "slow"]
fn a_member_whose_peers_were_restored_at_new_addresses_reports_that_the_logs_differ() {
    let mut cluster = start_with_snapshots();
    for node in [3, 2, 1] {
        cluster.stop(node);
    }
    for node in [1, 2] {
        restore(&cluster, node);
        cluster.change_peer_address(node);
        cluster.restart(node);
    }
    insert(cluster.node(1), "BBB");
    cluster.node(2).wait_for_output(CODES, "BBB");

    cluster.restart(3);
    check_missing_leader(cluster.node(3));
    assert!(cluster.node(3).metric("rotabase_diverged_members") < 1.0);
    let warnings = cluster.wait_for_warning(3, DIFFER);
    assert!(warnings.contains("Keep the data") && warnings.contains("no quorum"), "{warnings}");
    assert!(!warnings.contains("out of service"), "{warnings}");
}

#[test]
#[ignore = "slow"]
fn a_member_without_a_leader_reports_its_divergence_from_a_learner() {
    let cluster = Cluster::start_with_shards(3, 1);
    for command in [["voters", "1"], ["drain", "2"], ["drain", "3"]] {
        eventually("only the first node votes", || {
            let printed = cluster.command(1, &command);
            if printed.success { Ok(()) } else { Err(printed.err) }
        });
    }

    let mut cluster = write_after_snapshots(with_snapshots(cluster));
    restore_quorum(&mut cluster);
    cluster.restart(3);
    cluster.node(2).wait_for_log(DIFFER);

    cluster.kill(1);
    check_missing_leader(cluster.node(2));
}

/// Waits until the third node is rejected. It may also agree with the others, if an election has overwritten one history.
fn check_rejected_or_equal(cluster: &Cluster) {
    eventually("the third node is rejected, or has the same rows", || {
        let reason = cluster.node(3).http("/readyz").1;
        if reason.contains(KEEP) {
            return Ok(());
        }

        let [first, third] = [1, 3].map(|node| cluster.node(node).psql(CODES));
        if first.success && third.success && first.out == third.out {
            return Ok(());
        }
        Err(format!("{reason}: {} and {}", first.out, third.out))
    });
}

#[test]
#[ignore = "slow"]
fn a_crashed_member_applies_no_lost_entry_that_has_the_log_id_of_a_new_one() {
    let mut cluster = stop_and_take_snapshots();
    (1..=2).for_each(|node| cluster.restart(node));
    insert(cluster.node(1), "AAA");
    cluster.restart(3);
    cluster.node(3).wait_for_output(CODES, "AAA");
    (1..=3).for_each(|node| cluster.kill(node));

    // The same directories usually elect the same leader in the same term again.
    for node in 1..=2 {
        restore(&cluster, node);
        cluster.restart(node);
    }
    insert(cluster.node(1), "BBB");
    cluster.restart(3);
    check_rejected_or_equal(&cluster);

    // No node stores the finding, so it must recur after a crash of all.
    (1..=3).for_each(|node| cluster.kill(node));
    (1..=3).for_each(|node| cluster.restart(node));
    check_rejected_or_equal(&cluster);
}

#[test]
fn a_crashed_member_keeps_no_overwritten_row_in_its_projections() {
    let mut cluster = Cluster::start_with_shards(3, 1);
    eventually("the first node leads", || {
        let transfer = cluster.command(1, &["transfer-leader", "0", "1"]);
        if transfer.success { Ok(()) } else { Err(transfer.err) }
    });
    insert(cluster.node(1), "ZZZ");
    for node in 1..=2 {
        cluster.node(node).wait_for_output(CODES, "ZZZ");
        cluster.node(node).signal("-STOP");
        copy_directory(&cluster.data(node), &cluster.data(node).with_extension("snapshot"));
        cluster.node(node).signal("-CONT");
    }
    insert(cluster.node(1), "AAA");
    cluster.node(3).wait_for_output(CODES, "AAA ZZZ");

    // This is the directory of a node that crashed after its projections had flushed the last write.
    let (data, crashed) = (cluster.data(3), cluster.data(3).with_extension("snapshot"));
    cluster.kill(3);
    copy_directory(&data, &crashed);
    cluster.restart(3);
    cluster.node(3).wait_for_output(CODES, "AAA ZZZ");
    cluster.stop(3);
    fs::remove_dir_all(crashed.join("projections")).unwrap();
    fs::rename(data.join("projections"), crashed.join("projections")).unwrap();

    (1..=2).for_each(|node| cluster.kill(node));
    (1..=3).for_each(|node| restore(&cluster, node));
    (1..=2).for_each(|node| cluster.restart(node));
    insert(cluster.node(1), "BBB");
    cluster.restart(3);
    check_rejected_or_equal(&cluster);
}

/// Transfers the leadership until the term has risen by `terms`, and returns that term.
fn raise_term(cluster: &Cluster, terms: u64) -> u64 {
    let raised = term(cluster.node(3)) + terms;
    let mut leaders = ["1", "2", "3"].into_iter().cycle();
    eventually("the term has risen", || {
        cluster.command(1, &["transfer-leader", "0", leaders.next().unwrap()]);
        let term = term(cluster.node(3));
        if term >= raised { Ok(()) } else { Err(term.to_string()) }
    });
    raised
}

#[test]
#[ignore = "slow"]
fn crashes_of_diverged_members_lose_the_last_write_of_neither_side() {
    let mut cluster = stop_and_take_snapshots();
    (1..=3).for_each(|node| cluster.restart(node));
    raise_term(&cluster, 2);
    insert(cluster.node(3), "AAA");
    cluster.node(3).wait_for_output(CODES, "AAA");
    (1..=3).for_each(|node| cluster.kill(node));

    for node in 1..=2 {
        restore(&cluster, node);
        cluster.restart(node);
    }
    insert(cluster.node(1), "BBB");
    cluster.node(2).wait_for_output(CODES, "BBB");
    cluster.restart(3);
    wait_for_readiness(cluster.node(3), KEEP);
    for node in [1, 2].map(|node| cluster.node(node)) {
        node.wait_for_log(DIFFER);
        node.wait_for_output(CODES, "BBB");
    }

    // The third node has the highest term, so it would win the election.
    (1..=3).for_each(|node| cluster.kill(node));
    for node in [3, 1, 2] {
        cluster.restart(node);
    }
    wait_for_readiness(cluster.node(3), KEEP);
    cluster.node(1).wait_for_output(CODES, "BBB");

    // The manual's way back finds the row that only the third node has.
    cluster.stop(3);
    let data = cluster.data(3);
    rotabase(&["recover", "--yes", "--data", data.to_str().unwrap()]).expect_success();
    assert_eq!(Server::start_on(&data, &[]).rows(CODES), "AAA");
}

#[test]
#[ignore = "slow"]
fn a_diverged_member_with_the_highest_term_stops_no_other() {
    let mut cluster = start_with_snapshots();
    let raised = raise_term(&cluster, 10);
    restore_quorum(&mut cluster);

    // The third node is there for the next election.
    for node in [2, 1] {
        cluster.stop(node);
    }
    for node in [3, 1, 2] {
        cluster.restart(node);
    }
    check_split(&cluster);
    assert!(term(cluster.node(1)) < raised);

    // No node has stored the finding, and the others drop it once the third has their history.
    cluster.stop(3);
    restore(&cluster, 3);
    cluster.restart(3);
    cluster.node(3).wait_for_output(CODES, "BBB CCC");
    cluster.node(1).wait_for_log("the log of node 3 no longer differs");
}

#[test]
#[ignore = "slow"]
fn crashes_and_a_restore_of_all_members_stop_no_node() {
    let mut cluster = start_with_snapshots();
    restore_quorum(&mut cluster);
    restore(&cluster, 3);
    cluster.restart(3);

    let mut logs = String::new();
    for (node, code) in [(1, "CCC"), (2, "DDD"), (3, "EEE")] {
        logs += &cluster.node(node).log();
        cluster.kill(node);
        insert(cluster.node(node % 3 + 1), code);
        cluster.restart(node);
    }

    for node in (1..=3).map(|node| cluster.node(node)) {
        node.wait_for_output(CODES, "BBB CCC DDD EEE");
        wait_for_readiness(node, "200");
        logs += &node.log();
    }
    assert!(!logs.contains(DIFFER), "{logs}");
}
