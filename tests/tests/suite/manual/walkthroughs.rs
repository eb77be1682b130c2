//! Runs shell walkthroughs of the manual. `backups.rs`, `cluster.rs` and `start_stop.rs` run the others.

use rotabase_tests::walk::{WalkthroughOutput, walk};

/// Runs a walkthrough and returns its standard output.
fn run(page: &str, section: &str) -> String {
    let WalkthroughOutput { printed, logs } = walk(page, section);
    assert!(printed.success, "{page}: {}\n{}\n{logs}", printed.out, printed.err);
    printed.out
}

#[test]
fn three_nodes_start_with_tls() {
    let output = run("docs/operations/security.md", "Set up three nodes with TLS");
    assert!(output.ends_with("FRA\n"), "{output}");
}

#[test]
fn a_read_replica_serves_the_primarys_rows() {
    let output = run("docs/operations/replicas.md", "Start a replica");
    assert!(output.ends_with("FRA|t\n"), "{output}");
}

#[test]
fn a_point_in_time_restore_omits_later_changes() {
    let output = run("docs/operations/backup.md", "Restore to a point in time");
    assert!(output.ends_with("\nFRA\n"), "{output}");
}

#[test]
fn a_stopped_node_is_restored_to_the_time_before_a_change() {
    let output = run("docs/operations/recovery.md", "A change cannot be applied");
    assert!(output.ends_with("\nFRA\n"), "{output}");
}

#[test]
fn pgbench_runs_the_shipped_scripts() {
    let output = run("docs/guide/load-testing.md", "Run pgbench");
    assert_eq!(output.matches("\nnumber of failed transactions: 0 ").count(), 2, "{output}");
    assert!(output.contains("violations \n------------\n          0\n"), "{output}");
}
