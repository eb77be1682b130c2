//! Runs shell walkthroughs of the manual. `runbooks.rs`, `cluster.rs`, `start_stop.rs` and `write_nodes` run the others.

use rotabase_tests::walk::{WalkthroughOutput, page_commands, run_commands, section_commands};

/// Runs shell commands, which must succeed, and returns their standard output.
pub(super) fn run(commands: &str) -> String {
    let WalkthroughOutput { printed, logs } = run_commands(commands);
    assert!(printed.success, "{commands}\n{}\n{}\n{logs}", printed.out, printed.err);
    printed.out
}

#[test]
fn a_server_and_then_three_nodes_start_with_tls() {
    let output = run(&page_commands("docs/operations/security.md"));
    assert!(output.ends_with("FRA\n"), "{output}");
}

#[test]
fn a_read_replica_serves_the_primarys_rows() {
    let output = run(&page_commands("docs/operations/replicas.md"));
    assert!(output.ends_with("FRA|t\n"), "{output}");
}

#[test]
fn a_point_in_time_restore_omits_later_changes() {
    let output = run(&page_commands("docs/operations/backup.md"));
    assert!(output.contains("\nDELETE 1\n") && output.ends_with("\nFRA\n"), "{output}");
}

#[test]
fn pgbench_runs_the_shipped_scripts() {
    let output = run(&section_commands("docs/guide/load-testing.md", "Run pgbench"));
    assert_eq!(output.matches("\nnumber of failed transactions: 0 ").count(), 3, "{output}");
    assert!(output.contains("violations \n------------\n          0\n"), "{output}");
}
