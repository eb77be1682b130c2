//! Tests of `maintenance_periods` and `ground_time_rules`. The transcript `maintenance` has those in plain SQL.

use rotabase_tests::cluster::eventually;
use rotabase_tests::command::{back_up, restore, verify};
use rotabase_tests::server::Server;

use super::{leg, period, schedule};

const RULE: &str = "INSERT INTO ground_time_rules (airport, aircraft_type, minimum_ground_time) VALUES ('MUC', '320', '90 minutes');";

#[test]
fn chaining_prefers_the_return_flight_and_names_short_turns() {
    let server = Server::start();
    server
        .psql("INSERT INTO airports (code, minimum_ground_time) VALUES ('LGW', '90 minutes')")
        .expect_success();
    // Flight 2 leaves too soon for the airplane of flight 1, which then waits at LGW when flight 3 arrives.
    let legs = [
        (1, "", "BZO LGW", [6, 8]),
        (2, "", "LGW BZO", [9, 11]),
        (3, "", "VIE LGW", [10, 12]),
        (4, "", "LGW VIE", [14, 16]),
    ];
    let printed = server.psql(&format!("{} CALL chain_open_legs();", legs.map(leg).concat()));
    assert!(printed.err.contains("1 short turn costs an extra airplane"), "{}", printed.err);
    assert!(printed.err.contains("short turn: RB1"), "{}", printed.err);
    let chains = "SELECT string_agg(flight_number::text, ' ' ORDER BY flight_number) FROM legs GROUP BY rotation_id ORDER BY 1";
    assert_eq!(server.psql(chains).expect_success(), "1\n2\n3 4\n");
}

#[test]
fn restarts_replicas_and_backups_keep_both_tables() {
    const SHOWN: &str = "SELECT * FROM maintenance_periods; SELECT * FROM ground_time_rules;
        SELECT * FROM schedule_violations ORDER BY detail;";
    let directory = tempfile::tempdir().unwrap();
    let path = |name: &str| directory.path().join(name);
    let mut server = Server::start_on(&path("plan"), &[]);
    server.psql(&schedule()).expect_success();
    server.psql(&(period("D-A", "'HAM'", [11, 14]) + RULE)).expect_success();
    let expected = server.psql(SHOWN).expect_success();
    assert_eq!(expected.lines().count(), 4);
    let replica = Server::start_on(&path("replica"), &["--replica-of", &server.address()]);
    eventually("the replica has the rows", || {
        Some(replica.psql(SHOWN).out).filter(|it| *it == expected).ok_or_else(String::new)
    });
    back_up(&server, &path("backup")).expect_success();
    server.kill();
    restore(&path("backup"), &path("restored"), &[]).expect_success();
    for name in ["plan", "restored"] {
        let mut server = Server::start_on(&path(name), &[]);
        assert_eq!(server.psql(SHOWN).expect_success(), expected, "{name}");
        server.terminate();
        verify(&path(name));
    }
}
