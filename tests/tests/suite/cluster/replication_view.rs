//! Read replicas as monitoring sees them: in `pg_stat_replication` and in the metrics.

use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;

fn wait_for_rows(server: &Server, sql: &str, expected: &str) {
    eventually(&format!("{sql} returns {expected:?}"), || {
        let rows = server.run(sql);
        if rows == expected { Ok(()) } else { Err(rows) }
    });
}

#[test]
fn both_sides_show_the_progress_of_a_replica() {
    let primary = Server::start_sharded();
    let replica = Server::start_with(&["--replica-of", &primary.address()]);
    let replayed_at = "SELECT pg_last_xact_replay_timestamp()";
    assert_eq!(replica.run(replayed_at), "\n");

    primary.run("INSERT INTO airports (code) VALUES ('FRA'), ('MUC'); CREATE ROLE anna");
    assert_eq!(replica.run(replayed_at), primary.run("SELECT max(recorded_at) FROM events"));
    let receiver =
        "SELECT status, sender_port, written_lsn = latest_end_lsn FROM pg_stat_wal_receiver";
    wait_for_rows(&replica, receiver, &format!("streaming|{}|t\n", primary.port));
    assert_eq!(replica.run(&format!("SET ROLE anna; {receiver}")), "SET\n||\n");
    assert_eq!(primary.run(&format!("{receiver}; {replayed_at}")), "\n");

    let sender = "SELECT client_hostname, replay_lsn = pg_current_wal_lsn(), replay_lag > '2 s' \
        FROM pg_stat_replication";
    wait_for_rows(&primary, sender, &format!("{}|t|f\n", replica.address()));
    replica.hold(true);
    primary.run("INSERT INTO airports (code) VALUES ('HAM')");
    wait_for_rows(&primary, sender, &format!("{}|f|t\n", replica.address()));

    let report = "SET rotabase.replica_report = '{}'";
    assert!(primary.psql(report).err.contains("report is malformed"));
    assert!(primary.psql(&format!("SET ROLE anna; {report}")).err.contains("permission denied"));
}

#[test]
fn a_replica_is_listed_while_it_is_connected() {
    const SQL: &str = "SELECT usename, application_name, client_addr, state, sync_state, \
        pg_wal_lsn_diff(pg_current_wal_lsn(), sent_lsn) FROM pg_stat_replication";
    const ROW: &str = "rotabase|rotabase replica|127.0.0.1|streaming|async|0\n";
    let primary = Server::start_sharded();
    primary.run("INSERT INTO airports (code) VALUES ('FRA'); CREATE ROLE anna");
    assert_eq!(primary.run(SQL), "");

    let mut replica = Server::start_with(&["--replica-of", &primary.address()]);
    wait_for_rows(&primary, SQL, ROW);
    primary.run("INSERT INTO airports (code) VALUES ('MUC'), ('HAM')");
    wait_for_rows(&primary, SQL, ROW);
    let unprivileged = format!("SET ROLE anna; {SQL}");
    wait_for_rows(&primary, &unprivileged, "SET\nrotabase|rotabase replica||||\n");

    // The alert rules distinguish cluster members from replicas by this metric.
    assert!(!replica.http("/metrics").1.contains("rotabase_protocol_version"));

    replica.kill();
    wait_for_rows(&primary, SQL, "");
}
