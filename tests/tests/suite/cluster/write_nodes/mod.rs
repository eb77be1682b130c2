//! Clusters with write nodes. Each test runs several checks on one cluster, because starting it takes most of the time.

mod constraints;
mod idempotency;
mod operations;
mod startup;
mod statements;

use rotabase_tests::cluster::{Cluster, eventually};
use rotabase_tests::command::rotabase;
use rotabase_tests::server::Server;
use rotabase_tests::tool::ProgramOutput;

/// The node that bootstraps the cluster and then becomes its query node.
const QUERY: usize = 1;

/// With four shards and three voters per shard, each of these nodes lacks one shard.
const WRITERS: [usize; 4] = [2, 3, 4, 5];

const AS_WRITE_NODE: [&str; 2] = ["--node-type", "write"];

const REFUSAL: &str = "cannot read tables on a write node";

/// Starts the first node of a cluster with four shards. Long timeouts keep five nodes on a busy host from holding
/// elections.
fn start_full_node() -> Cluster {
    let mut cluster = Cluster::start_with(0, &["--set", "peer_round_trip_ms=150"]);
    let data = cluster.data(QUERY);
    rotabase(&["init", "--shards", "4", "--data", data.to_str().unwrap()]).expect_success();
    cluster.add();
    cluster
}

/// Adds the write nodes to a single-node cluster and drains its full node. Waits until the shards have settled.
fn convert(cluster: &mut Cluster) {
    for _ in WRITERS {
        cluster.add_with(&AS_WRITE_NODE);
    }
    eventually("the full node is drained", || {
        let printed = cluster.command(QUERY, &["drain", "1"]);
        printed.success.then_some(()).ok_or(printed.err)
    });
    for node in WRITERS {
        let stored =
            "SELECT count(last_index), count(size_bytes), count(leader) FROM rotabase.shards";
        wait_for_rows(cluster.node(node), stored, "3|3|4");
    }
}

/// Runs a psql script that writes at most once, and retries it while the cluster has no leader. Returns its rows, or its
/// error with the SQLSTATE.
fn try_run(server: &Server, script: &str) -> Result<String, String> {
    eventually(script, || {
        let flags = ["-qAt", "-v", "ON_ERROR_STOP=1", "-v", "VERBOSITY=verbose"];
        let ProgramOutput { out, err, success } = server.psql_with(&flags, script);
        match success {
            true => Ok(Ok(out.trim_end().to_owned())),
            false if err.contains("57P03") || err.contains("connection to server") => Err(err),
            false => Ok(Err(err)),
        }
    })
}

fn run(server: &Server, script: &str) -> String {
    try_run(server, script).unwrap_or_else(|error| panic!("{script}\n{error}"))
}

/// Asserts that a script fails with an error that contains each of `parts`.
fn assert_fails(server: &Server, script: &str, parts: &[&str]) {
    let error = try_run(server, script).expect_err(script);
    assert!(parts.iter().all(|part| error.contains(part)), "{script}\n{parts:?} in {error}");
}

fn wait_for_rows(server: &Server, query: &str, expected: &str) {
    eventually(&format!("{query} returns {expected}"), || {
        try_run(server, query).and_then(|rows| if rows == expected { Ok(()) } else { Err(rows) })
    });
}

fn rotation_id(number: u32) -> String {
    format!("00000000-0000-4000-9000-{number:012}")
}

fn insert_rotation(number: u32) -> String {
    format!("INSERT INTO rotations (id) VALUES ('{}')", rotation_id(number))
}

/// Returns an INSERT of a leg from `airport` without UTC offsets, which departs at `hour` on a winter day.
fn insert_leg(rotation: u32, airport: &str, hour: u32) -> String {
    format!(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
         departure_time, arrival_time) VALUES ('{}', 'XX', {rotation}, '2027-01-15', '{airport}', 'ZZZ', \
         '2027-01-15 {hour:02}:00Z', '2027-01-15 {hour:02}:50Z')",
        rotation_id(rotation)
    )
}

fn insert_assignment(registration: &str, rotation: u32) -> String {
    let rotation = rotation_id(rotation);
    format!(
        "INSERT INTO airplane_rotations (registration, rotation_id) VALUES ('{registration}', '{rotation}')"
    )
}

#[test]
#[ignore = "slow"]
fn write_nodes_accept_inserts_and_refuse_reads() {
    let mut cluster = start_full_node();
    convert(&mut cluster);
    statements::reference_scenario_runs(&cluster);
    statements::reads_are_refused(&cluster);
    statements::statements_without_tables_work(&cluster);
    statements::transactions_are_decided_at_commit(&cluster);
    statements::time_zone_changes_reach_write_nodes(&cluster);
    statements::status_shows_node_types(&cluster);
    constraints::keys_are_unique(&cluster);
    constraints::references_hold(&cluster);
    constraints::periods_and_rules_have_keys_and_owners(&cluster);
    constraints::inserts_in_a_scenario_are_refused(&cluster);
    constraints::row_locks_block_assignments(&cluster);
    idempotency::one_attempt_commits(&cluster);
}

#[test]
#[ignore = "slow"]
fn write_nodes_keep_the_data_through_repair_and_the_loss_of_all_full_nodes() {
    let mut cluster = start_full_node();
    operations::load(cluster.node(QUERY));
    convert(&mut cluster);
    operations::load(cluster.node(WRITERS[0]));
    operations::backup_restores(&cluster);
    operations::write_node_is_no_source(&cluster);
    operations::lag_counts_entries_that_were_not_received(&mut cluster);
    operations::full_node_writes_the_archive(&mut cluster);
    operations::write_node_repairs_its_log(&mut cluster);
    operations::new_full_node_rebuilds_from_write_nodes(&mut cluster);
}

#[test]
fn write_node_walkthrough_works() {
    let walked = rotabase_tests::walk::walk("docs/operations/write-nodes.md", "Run write nodes");
    let printed = &walked.printed;
    assert!(printed.success && printed.out.ends_with("\nFRA\n"), "{printed:?}\n{}", walked.logs);
}
