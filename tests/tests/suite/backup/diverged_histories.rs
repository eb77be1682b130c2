//! A database whose directory was put back from a disk snapshot must not mix its history with the one in its backup or
//! archive.

use std::path::Path;
use std::process::Command;

use rotabase_tests::command::{back_up, rebuild};
use rotabase_tests::server::Server;
use rotabase_tests::tool;

fn insert_airports(server: &Server, codes: &[&str]) {
    for code in codes {
        server.run(&format!("INSERT INTO airports (code) VALUES ('{code}');"));
    }
}

/// Creates a database with one airport in `original`, and a copy of its directory in `snapshot`.
fn create_with_snapshot(original: &Path, snapshot: &Path) {
    let mut server = Server::start_on(original, &[]);
    insert_airports(&server, &["FRA"]);
    assert!(server.terminate().success());
    tool::run(Command::new("cp").arg("-a").args([original, snapshot]), "").expect_success();
}

#[test]
fn a_backup_rejects_a_database_that_was_rolled_back() {
    let directory = tempfile::tempdir().unwrap();
    let [original, snapshot, backup] =
        ["original", "snapshot", "backup"].map(|name| directory.path().join(name));
    create_with_snapshot(&original, &snapshot);
    let server = Server::start_on(&original, &[]);
    insert_airports(&server, &["MUC", "HAM"]);
    back_up(&server, &backup).expect_success();

    let rolled_back = Server::start_on(&snapshot, &[]);
    let shorter = back_up(&rolled_back, &backup);
    assert!(!shorter.success && shorter.err.contains("that the database lacks"), "{shorter:?}");
    insert_airports(&rolled_back, &["DEL", "BOM", "MAA"]);
    let longer = back_up(&rolled_back, &backup);
    assert!(!longer.success && longer.err.contains("differs between"), "{longer:?}");
    back_up(&server, &backup).expect_success();
}

#[test]
fn entries_stay_local_if_the_archive_holds_another_history() {
    let directory = tempfile::tempdir().unwrap();
    let [original, snapshot, archive] =
        ["original", "snapshot", "archive"].map(|name| directory.path().join(name));
    create_with_snapshot(&original, &snapshot);
    let setting = format!("log_archive={}", archive.display());
    let histories = [
        (&original, ["MUC", "HAM", "BER"], "moved log entries to the archive"),
        (&snapshot, ["DEL", "BOM", "MAA"], "differs between the database and the"),
    ];
    for (data, codes, outcome) in histories {
        let mut server = Server::start_on(data, &[]);
        insert_airports(&server, &codes);
        assert!(server.terminate().success());
        let mut server = Server::start_on(data, &["--set", &setting, "--set", "log_keep=0 days"]);
        server.wait_for_log(outcome);
        assert!(server.terminate().success());
    }
    // Without `log_archive`, this succeeds only if the whole log is local.
    rebuild(&snapshot);
    let codes = Server::start_on(&snapshot, &[]).psql("SELECT code FROM airports ORDER BY code;");
    assert_eq!(codes.expect_success(), "BOM\nDEL\nFRA\nMAA\n");
}
