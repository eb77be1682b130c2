//! Imports in a scenario and in the plan never combine into a leg that neither has planned, and lose no edit.

use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

use super::super::routing::{id, schedule};
use super::{HOURS, shift};

const CONFLICTS: &str = "SELECT count(conflict) FROM scenario_changes('test');";
const MERGE: &str = "CALL merge_scenario('test');";
const DROP_CONFLICTS: &str =
    "SELECT format('CALL drop_scenario_change(%L, %L, %L)', 'test', relation, key)
    FROM scenario_changes('test') WHERE conflict IS NOT NULL \\gexec\n";
const IMPORTED: &str = "SELECT string_agg(to_char(arrival_time, 'DD HH24:MI'), ', ' ORDER BY arrival_time) FROM legs WHERE carrier = 'XY';";

/// A server with two airplanes and the scenario `test`.
struct Fixture(Server);

impl Fixture {
    fn new() -> Self {
        let fixture = Self(Server::start());
        fixture.plan(&(schedule() + "CALL create_scenario('test');"));
        fixture
    }

    /// Runs a script in the plan, and returns its rows.
    fn plan(&self, script: &str) -> String {
        self.0.rows(script)
    }

    fn scenario(&self, script: &str) -> String {
        self.plan(&format!("SET rotabase.scenario = test;\n{script}"))
    }

    /// Runs a script in the scenario, and returns its notices and errors.
    fn warnings(&self, script: &str) -> String {
        self.0.psql(&format!("SET rotabase.scenario = test;\n{script}")).err
    }
}

fn set(number: u32, assignments: &str) -> String {
    format!("UPDATE legs SET {assignments} WHERE id = {};", id(number))
}

/// Returns the script that imports XY1 from 2 to 4 November, with an arrival in minutes after midnight.
fn import(variation: u32, arrival: u32) -> String {
    let record = Record { variation, ..Record::daily(1, ("02NOV26", "04NOV26"), (480, arrival)) };
    format!("COPY ssim FROM STDIN;\n{}\\.\n", ssim::file("XY", "02NOV26", "04NOV26", &[record]))
}

/// Returns the script that enters the legs of `import(1, 540)` by hand. The first is in the rotation of D-B.
fn entered() -> String {
    "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time,
        arrival_time, departure_utc_offset, arrival_utc_offset, aircraft_type)
    SELECT (SELECT id FROM rotations WHERE name = 'D-B' AND n = 0), 'XY', 1, date '2026-11-02' + n, 'FRA', 'MUC',
        timestamptz '2026-11-02 07:00Z' + n * interval '24 hours', timestamptz '2026-11-02 08:00Z' + n * interval '24 hours', 60, 60, '320'
    FROM generate_series(0, 2) n;"
        .to_owned()
}

#[test]
fn equal_legs_that_both_sides_add_are_one_leg() {
    const TAILS: &str = "SELECT count(*), count(rotation_id) FROM legs WHERE carrier = 'XY'";
    let (file, renumbered, by_hand) = (import(1, 540), import(2, 540), entered());
    for (own, planned, tails) in
        [(&by_hand, &file, "3|1"), (&file, &by_hand, "3|1"), (&file, &renumbered, "3|0")]
    {
        let fixture = Fixture::new();
        fixture.scenario(own);
        fixture.plan(planned);
        assert_eq!(fixture.scenario(TAILS), tails);
        // Another write to the scenario does not separate the legs again.
        fixture.scenario(&shift(1, 5));
        fixture.plan(MERGE);
        assert_eq!(fixture.plan(TAILS), tails);
        fixture.plan(&import(1, 545));
        assert_eq!(fixture.plan(IMPORTED), "02 08:05, 03 08:05, 04 08:05");
    }
}

#[test]
fn different_legs_that_both_sides_add_are_in_conflict() {
    let fixture = Fixture::new();
    fixture.scenario(&entered());
    fixture.plan(&import(1, 545));
    assert_eq!(fixture.plan(CONFLICTS), "3");
    let edit = "UPDATE legs SET arrival_time = arrival_time + '5 min' WHERE carrier = 'XY' AND day_of_origin = '2026-11-03'";
    assert!(fixture.warnings(edit).contains("replaces the scenario's earlier changes to 1 row"));
    assert_eq!(fixture.plan(CONFLICTS), "2");
    fixture.plan(&format!("{DROP_CONFLICTS}{MERGE}"));
    assert_eq!(fixture.plan(IMPORTED), "02 08:05, 03 08:10, 04 08:05");
}

#[test]
fn a_deleted_new_leg_stays_deleted_if_the_plan_loads_the_file() {
    const DELETE: &str = "DELETE FROM legs WHERE carrier = 'XY' AND day_of_origin = '2026-11-03';";
    const DROP: &str =
        "SELECT format('CALL drop_scenario_change(%L, %L, %L)', 'test', relation, key)
        FROM scenario_changes('test') WHERE after IS NULL \\gexec\n";
    let write = format!("SET rotabase.scenario = test; {} RESET rotabase.scenario;", shift(1, 5));
    for (file, conflicts, then, merged) in [
        (import(1, 540), "0", "", "02 08:00, 04 08:00"),
        (import(2, 540), "0", write.as_str(), "02 08:00, 04 08:00"),
        (import(1, 540), "0", DROP, "02 08:00, 03 08:00, 04 08:00"),
        (import(1, 545), "4", DROP_CONFLICTS, "02 08:05, 03 08:05, 04 08:05"),
    ] {
        let fixture = Fixture::new();
        fixture.scenario(&(import(1, 540) + DELETE));
        fixture.plan(&file);
        assert_eq!(fixture.plan(CONFLICTS), conflicts);
        fixture.plan(&format!("{then}{MERGE}"));
        assert_eq!(fixture.plan(IMPORTED), merged);
        fixture.plan(&file);
        assert_eq!(fixture.plan(IMPORTED), merged);
    }
}

#[test]
fn deleted_rows_of_a_sheet_stay_deleted_if_the_plan_loads_it() {
    const DELETE: &str =
        "DELETE FROM legs WHERE day_of_origin = '2026-11-03'; DELETE FROM maintenance_periods;";
    let sheets = |arrival: &str| {
        format!(
            "COPY schedule FROM STDIN (FORMAT csv, TIME_MODE utc, ON_CONFLICT ignore);\n\
             Flight,Date,From,To,STD,STA\n\
             XY1,2026-11-02,FRA,MUC,07:00,08:00\nXY1,2026-11-03,FRA,MUC,07:00,{arrival}\n\\.\n\
             COPY schedule FROM STDIN (FORMAT csv);\nregistration,starts_at,ends_at\n\
             D-A,2026-11-05 01:00Z,2026-11-05 02:00Z\n\\.\n"
        )
    };
    let own = sheets("08:00") + DELETE;
    for (own, arrival, conflicts, merged) in [
        (&own, "08:00", "0", "02 08:00"),
        (&format!("BEGIN; {own} COMMIT;"), "08:00", "0", "02 08:00"),
        (&own, "08:05", "1", "02 08:00, 03 08:05"),
    ] {
        let fixture = Fixture::new();
        fixture.scenario(own);
        fixture.plan(&sheets(arrival));
        let added = "SELECT count(*) FROM scenario_changes('test') WHERE conflict LIKE 'The plan has also added leg%'";
        assert_eq!(fixture.plan(added), conflicts);
        assert_eq!(fixture.plan(CONFLICTS), conflicts);
        fixture.plan(&format!("{DROP_CONFLICTS}{MERGE}"));
        assert_eq!(fixture.plan(IMPORTED), merged);
        assert_eq!(fixture.plan("SELECT count(*) FROM maintenance_periods"), "0");
    }
}

#[test]
fn a_filing_of_the_plans_own_legs_deletes_none() {
    let fixture = Fixture::new();
    fixture.plan(&entered());
    fixture.scenario(&import(1, 540));
    fixture.plan(&format!("DELETE FROM legs WHERE carrier = 'XY'; {}{MERGE}", import(1, 540)));
    assert_eq!(fixture.plan(IMPORTED), "02 08:00, 03 08:00, 04 08:00");
}

#[test]
fn an_ad_hoc_message_puts_only_its_day_in_conflict() {
    let fixture = Fixture::new();
    fixture.scenario(&import(1, 540));
    fixture.plan(MERGE);
    fixture.scenario(&import(1, 545));
    fixture.plan("COPY schedule_messages FROM STDIN;\nASM\nUTC\nCNL\nXY001/03NOV26\n\\.\n");
    let filing = "SELECT conflict FROM scenario_changes('test') WHERE relation = 'filed_legs'";
    assert!(fixture.plan(filing).ends_with("in conflict: 2026-11-03."));
    fixture.plan(&format!("{DROP_CONFLICTS}{MERGE}"));
    assert_eq!(fixture.plan(IMPORTED), "02 08:05, 04 08:05");
    fixture.plan(&import(1, 540));
    assert_eq!(fixture.plan(IMPORTED), "02 08:00, 04 08:00");
}

#[test]
fn a_deletion_ignores_variation_and_rotation() {
    let fixture = Fixture::new();
    fixture.plan(&import(1, 540));
    fixture.scenario("DELETE FROM legs WHERE carrier = 'XY' OR flight_number IN (2, 3)");
    fixture.plan(&import(2, 540));
    fixture
        .plan(&(set(2, "rotation_id = NULL") + &set(3, "rotation_id = NULL, service_type = 'C'")));
    assert_eq!(fixture.scenario(HOURS), "1@08:00 3@14:00 4@16:00 5@13:00 6@15:00");
    let conflicts = "SELECT conflict FROM scenario_changes('test') WHERE conflict IS NOT NULL";
    assert!(
        fixture.plan(conflicts).starts_with("The plan has changed the service_type of leg RB3")
    );
}

#[test]
fn legs_and_their_filing_merge_to_the_same_variation() {
    const VARIATIONS: &str = "SELECT DISTINCT l.itinerary_variation, f.itinerary_variation
        FROM legs l JOIN filed_legs f ON f.leg_id = l.id";
    for (base, own, planned, merged) in [
        (import(1, 540), import(1, 545), import(2, 540), "2|2"),
        (import(1, 540), import(2, 540), import(1, 545), "2|2"),
        (import(1, 540), import(2, 540), import(3, 540), "3|3"),
        (String::new(), import(2, 540), entered(), "1|1"),
    ] {
        let fixture = Fixture::new();
        fixture.plan(&base);
        fixture.scenario(&own);
        fixture.plan(&format!("{planned}{DROP_CONFLICTS}{MERGE}"));
        assert_eq!(fixture.plan(VARIATIONS), merged);
        fixture.plan(&import(2, 550));
        assert_eq!(fixture.plan(VARIATIONS), "2|2");
    }
}
