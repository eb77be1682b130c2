//! Backup, archiving, repair and the replacement of full nodes in a cluster with write nodes.

use rotabase_tests::cluster::{Cluster, eventually, free_port};
use rotabase_tests::command::text;
use rotabase_tests::server::Server;

use super::{QUERY, REFUSAL, WRITERS, insert_leg, insert_rotation, rotabase, run, wait_for_rows};
use crate::suite::backup::repairs::corrupt;

/// Summarises all events and rotations.
const CONTENTS: &str =
    "SELECT count(*), md5(string_agg(e::text, '' ORDER BY shard, position)) FROM events e;
    SELECT count(*), md5(string_agg(name, '' ORDER BY id)) FROM rotations";

/// Inserts rotations with statements that span all shards.
pub(super) fn load(server: &Server) {
    for _ in 0..4 {
        run(
            server,
            "INSERT INTO rotations (name) SELECT gen_random_uuid() FROM generate_series(1, 500)",
        );
    }
}

pub(super) fn backup_restores(cluster: &Cluster) {
    let query = cluster.node(QUERY);
    let [backup, data] = ["backup", "restored"].map(|name| query.data().with_file_name(name));
    let expected = run(query, CONTENTS);
    assert!(expected.starts_with("4000|"), "{expected}");
    rotabase(&["backup", "--from", &query.conninfo(), "--to", text(&backup)]).expect_success();
    rotabase(&["restore", "--from", text(&backup), "--data", text(&data)]).expect_success();
    let restored = Server::start_on(&data, &[]);
    assert_eq!(run(&restored, CONTENTS), expected);
    run(&restored, &insert_rotation(1));
}

pub(super) fn write_node_is_no_source(cluster: &Cluster) {
    let writer = cluster.node(WRITERS[0]);
    let [backup, replica] = ["refused", "replica"].map(|name| writer.data().with_file_name(name));
    let arguments = ["backup", "--from", &writer.conninfo(), "--to", text(&backup), "--follow"];
    let (once, following) = (rotabase(&arguments[..5]), rotabase(&arguments));
    assert!(!once.success && !following.success);
    let replica = Server::try_start_on(&replica, &["--replica-of", &writer.address()]).unwrap_err();
    for error in [once.err, following.err, replica] {
        assert!(error.contains(REFUSAL) && error.contains("full node: node 1"), "{error}");
    }
}

/// A query node without free disk space receives no entries. Writes continue, and its lag grows.
pub(super) fn lag_counts_entries_that_were_not_received(cluster: &mut Cluster) {
    cluster.stop(QUERY);
    cluster.restart_with(QUERY, &["--set", "disk_reserve=4611686018427387904"]);
    run(cluster.node(WRITERS[0]), "INSERT INTO airports (code) VALUES ('LAG')");
    eventually("the lag metrics count the missing entry", || {
        let (_, page) = cluster.node(QUERY).http("/metrics");
        let value = |name| page.lines().find_map(|it| it.strip_prefix(name)?.parse::<f64>().ok());
        let lag =
            ["rotabase_projection_lag_entries ", "rotabase_projection_lag_seconds "].map(value);
        lag.iter().all(|it| *it >= Some(1.0)).then_some(()).ok_or(format!("{lag:?}"))
    });
    assert!(cluster.node(QUERY).http("/readyz?max_lag=0.5").0.contains("503"));
    cluster.stop(QUERY);
    cluster.restart(QUERY);
}

/// The query node leads no shard, and still writes the archive.
pub(super) fn full_node_writes_the_archive(cluster: &mut Cluster) {
    let expected = run(cluster.node(QUERY), CONTENTS);
    let setting =
        format!("log_archive={}", cluster.data(QUERY).with_file_name("archive").display());
    let archiving = ["--set", &setting, "--set", "log_keep=0 days"];
    for node in [WRITERS[0], QUERY] {
        cluster.stop(node);
        cluster.restart_with(node, &archiving);
    }
    cluster.node(QUERY).wait_for_log("moved log entries to the archive");
    assert_eq!(run(cluster.node(QUERY), CONTENTS), expected);
    let archived = "SELECT count(*) FROM rotabase.storage WHERE part = 'archive' AND bytes > 0";
    assert_eq!(run(cluster.node(QUERY), archived), "1");
    // A node that had dropped entries would not start without the archive.
    cluster.stop(WRITERS[0]);
    cluster.restart(WRITERS[0]);
}

pub(super) fn write_node_repairs_its_log(cluster: &mut Cluster) {
    let (node, data) = (WRITERS[1], cluster.data(WRITERS[1]));
    let offline = |command| rotabase(&[command, "--data", text(&data)]);
    let verified_events = || {
        let report = offline("verify").expect_success();
        let line = report.lines().find(|line| line.starts_with("log:")).expect(&report);
        let events = line.split(", ").find_map(|part| part.strip_suffix(" events"));
        events.expect(&report).parse::<u32>().unwrap()
    };
    cluster.stop(node);
    let events = verified_events();
    assert!((2000..4000).contains(&events), "{events} events in three of four shards");
    offline("rebuild").expect_success();
    assert_eq!(verified_events(), events);
    for arguments in
        [&["recover", "--data", text(&data)][..], &["recover", "--data", text(&data), "--yes"]]
    {
        let refused = rotabase(arguments);
        assert!(!refused.success && refused.err.contains("full node"), "{refused:?}");
    }
    let as_full = ["--peer", cluster.peer(node), "--node-type", "full"];
    let refused = Server::try_start_on(&data, &as_full).unwrap_err();
    assert!(refused.contains("belongs to a write node"), "{refused}");

    corrupt(&data.join("log"), "log");
    // The check records the corrupt file, so that the next start repairs it.
    assert!(!offline("verify").success);
    cluster.restart(node);
    cluster.node(node).wait_for_log("repairing it from other nodes");
    wait_for_rows(cluster.node(node), "SELECT count(last_index) FROM rotabase.shards", "3");
    cluster.stop(node);
    assert_eq!(verified_events(), events);
    cluster.restart(node);
}

/// Adds a second query node, and kills it.
fn add_and_lose_a_query_node(cluster: &Cluster) {
    let (data, peer) =
        (cluster.data(QUERY).with_file_name("second"), format!("127.0.0.1:{}", free_port()));
    let arguments = ["--peer", &peer, "--join", cluster.peer(QUERY)];
    let _second = eventually("the node joins", || Server::try_start_on(&data, &arguments));
    let number = (WRITERS.len() + 2).to_string();
    eventually("the node is drained", || {
        let printed = cluster.command(QUERY, &["drain", &number]);
        printed.success.then_some(()).ok_or(printed.err)
    });
    eventually("a query node cannot lead", || {
        let error = cluster.command(QUERY, &["transfer-leader", "0", &number]).err;
        error.contains("is not a voter of shard 0").then_some(()).ok_or(error)
    });
}

pub(super) fn new_full_node_rebuilds_from_write_nodes(cluster: &mut Cluster) {
    let (restarted, running) = (WRITERS[2], WRITERS[3]);
    run(cluster.node(QUERY), "INSERT INTO airports (code, time_zone) VALUES ('NRT', 'Asia/Tokyo')");
    run(cluster.node(QUERY), &insert_rotation(1));
    let derived = |hour| format!("{} RETURNING departure_utc_offset", insert_leg(1, "NRT", hour));
    wait_for_rows(cluster.node(running), &format!("BEGIN; {}; ROLLBACK", derived(1)), "540");
    let old_events = "SELECT md5(string_agg(e::text, '' ORDER BY shard, position)) FROM events e \
        WHERE event_type NOT ILIKE '%leg%'";
    let expected = run(cluster.node(QUERY), old_events);
    add_and_lose_a_query_node(cluster);
    cluster.kill(QUERY);
    std::fs::remove_dir_all(cluster.data(QUERY)).unwrap();
    std::fs::remove_dir_all(cluster.data(QUERY).with_file_name("archive")).unwrap();

    assert_eq!(run(cluster.node(running), &derived(1)), "540");
    cluster.stop(restarted);
    cluster.restart(restarted);
    eventually("a write node is ready without a full node", || {
        let (status, body) = cluster.node(restarted).http("/readyz");
        status.contains("200").then_some(()).ok_or(body)
    });
    let refused = cluster.node(restarted).psql_with(&["-v", "VERBOSITY=verbose"], &derived(2));
    assert!(refused.err.contains("57P03") && refused.err.contains("time zones"), "{refused:?}");
    let with_offsets = insert_leg(1, "NRT", 3)
        .replace("(rotation_id,", "(departure_utc_offset, arrival_utc_offset, rotation_id,")
        .replace("VALUES (", "VALUES (540, 0, ");
    run(cluster.node(restarted), &with_offsets);

    // The replacement takes the address of the lost node, as a pod of a StatefulSet does.
    let arguments = ["--peer", cluster.peer(QUERY), "--join", cluster.peer(running)];
    let replacement = eventually("the replacement joins", || {
        Server::try_start_on(&cluster.data(QUERY), &arguments)
    });
    eventually("the lost node is removed", || {
        let printed = cluster.command(running, &["remove", "1"]);
        printed.success.then_some(()).ok_or(printed.err)
    });
    assert_eq!(run(cluster.node(restarted), &derived(4)), "540");
    assert_eq!(run(&replacement, old_events), expected);
    assert_eq!(run(&replacement, "SELECT count(*), min(departure_utc_offset) FROM legs"), "3|540");
}
