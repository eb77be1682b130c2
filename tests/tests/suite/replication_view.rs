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
