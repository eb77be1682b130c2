//! Tests of SSIM imports after TRUNCATE and DELETE.

use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

const COUNTS: &str = "SELECT (SELECT count(*) FROM legs), (SELECT count(*) FROM filed_legs)";

/// Imports two files of one carrier with 7 and 21 legs in overlapping periods, and returns the notices.
fn import_both(server: &Server) -> String {
    let copies = [(100, "08NOV26"), (200, "22NOV26")].map(|(flight, last)| {
        let record = Record::daily(flight, ("02NOV26", last), (3 * flight, 3 * flight + 60));
        format!(
            "COPY ssim FROM STDIN (PARTIAL);\n{}\\.\n",
            ssim::file("RB", "02NOV26", last, &[record])
        )
    });
    server.psql(&copies.concat()).err
}

#[test]
fn files_load_whole_after_truncate() {
    let server = Server::start_sharded();
    import_both(&server);
    for truncate in [
        "TRUNCATE legs",
        "BEGIN; TRUNCATE legs; COMMIT",
        "CALL chain_open_legs(); TRUNCATE rotations CASCADE",
        "DELETE FROM legs; TRUNCATE legs",
        "CREATE ROLE wiper; GRANT TRUNCATE ON legs TO wiper; SET ROLE wiper; TRUNCATE legs",
    ] {
        server.run(truncate);
        assert_eq!(server.run(COUNTS), "0|0\n", "{truncate}");
        assert!(!import_both(&server).contains("did not restore"), "{truncate}");
        assert_eq!(server.run(COUNTS), "28|28\n", "{truncate}");
    }
}

#[test]
fn a_concurrent_import_keeps_or_loses_its_legs_together_with_their_filings() {
    let server = Server::start();
    let copy = |flight| {
        let record = Record::daily(flight, ("02NOV26", "08NOV26"), (480 + flight, 540));
        let file = ssim::file("RB", "02NOV26", "08NOV26", &[record]);
        format!("COPY ssim FROM STDIN;\n{file}\\.\n")
    };
    let imports: String = (1..=20).map(copy).collect();
    for truncate in ["TRUNCATE legs", "TRUNCATE legs, airports", "BEGIN; TRUNCATE legs; COMMIT"] {
        let script = format!("{truncate};\n{COUNTS};\n").repeat(20);
        let output = std::thread::scope(|scope| {
            scope.spawn(|| server.psql(&imports));
            server.psql(&script).out
        });
        let counts: Vec<_> = output.lines().filter_map(|line| line.split_once('|')).collect();
        assert_eq!(counts.len(), 20, "{output}");
        assert!(counts.iter().all(|(legs, filed)| legs == filed), "{truncate}: {counts:?}");
    }
}

#[test]
fn undo_restores_the_filings_and_a_deleted_leg_stays_deleted() {
    let server = Server::start_sharded();
    import_both(&server);
    server.run("DELETE FROM legs WHERE flight_number = 200 AND day_of_origin = '2026-11-04'");
    let change =
        server.rows("TRUNCATE legs; SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1");
    assert_eq!(server.run(COUNTS), "0|0\n");
    server.run(&format!("CALL undo('{}')", change.lines().last().unwrap()));
    assert_eq!(server.run(COUNTS), "27|28\n");
    assert!(!import_both(&server).contains("did not restore"));
    assert_eq!(server.run(COUNTS), "27|28\n");
}

#[test]
fn an_import_reports_if_most_of_its_legs_stay_deleted() {
    let server = Server::start();
    import_both(&server);
    server.run("DELETE FROM legs");
    import_both(&server);
    assert_eq!(server.run(COUNTS), "28|28\n");

    server.run("DELETE FROM legs WHERE day_of_origin > '2026-11-08'");
    let notices = import_both(&server);
    assert!(
        notices.contains("NOTICE:  the import did not restore 14 of the file's 21"),
        "{notices}"
    );
    assert_eq!(server.run(COUNTS), "14|28\n");
}
