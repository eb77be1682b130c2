//! Tests that a scenario and the plan never combine into a leg that neither has planned, and lose no edit.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

use super::super::routing::{hour, id, leg, schedule};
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
        self.0
            .psql_with(&["-qAt", "-v", "ON_ERROR_STOP=1"], script)
            .expect_success()
            .trim()
            .to_owned()
    }

    fn scenario(&self, script: &str) -> String {
        self.plan(&format!("SET rotabase.scenario = test;\n{script}"))
    }

    /// Runs a script in the scenario, and returns its notices and errors.
    fn warnings(&self, script: &str) -> String {
        self.0.psql(&format!("SET rotabase.scenario = test;\n{script}")).err
    }

    fn last_change(&self) -> String {
        self.plan("SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1")
    }
}

fn set(number: u32, assignments: &str) -> String {
    format!("UPDATE legs SET {assignments} WHERE id = {};", id(number))
}

/// Returns the script that imports XY1 from 2 to 4 November, with an arrival in minutes after midnight.
fn import(variation: u32, arrival: u32) -> String {
    let record = Record {
        flight: 1,
        variation,
        sequence: 1,
        period: ("02NOV26", "04NOV26", "1234567"),
        airports: ("FRA", "MUC"),
        minutes: (480, arrival),
        aircraft_type: "320",
    };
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
fn route_times_and_offsets_merge_as_one_unit() {
    let fixture = Fixture::new();
    fixture.scenario(
        &[set(1, "arrival_airport = 'FCO'"), shift(2, 10), shift(3, 10), shift(4, 10)].concat(),
    );
    fixture.plan(
        &[
            set(1, "departure_airport = 'FCO'"),
            set(2, "arrival_time = arrival_time + '10 min'"),
            set(3, "arrival_utc_offset = 60"),
            set(4, "aircraft_type = '321', flight_number = 7"),
        ]
        .concat(),
    );
    assert_eq!(fixture.plan(CONFLICTS), "3");
    assert_eq!(fixture.scenario(HOURS), "1@08:00 2@10:00 3@14:00 5@13:00 6@15:00 7@16:10");
    assert_eq!(
        fixture.scenario("SELECT count(*) FROM legs WHERE departure_airport = arrival_airport"),
        "0"
    );
}

#[test]
fn undo_combines_times_but_no_routes() {
    let fixture = Fixture::new();
    let (early, long) = (
        "departure_time = departure_time - interval '5 min'",
        "arrival_time = arrival_time + '30 min'",
    );
    let (origin, destination) = ("departure_airport = 'MUC'", "arrival_airport = 'FCO'");
    for (first, later, is_undone) in [
        (set(1, destination), set(1, origin), false),
        (set(2, destination), set(2, long), false),
        (set(3, long), set(3, destination), false),
        (set(4, early), set(4, long), true),
        (shift(5, 5), set(5, destination), true),
        (set(6, destination), shift(6, 5), true),
    ] {
        fixture.plan(&first);
        let change = fixture.last_change();
        fixture.plan(&later);
        let both = format!("CALL undo('{change}', '{}')", fixture.last_change());
        let error = fixture.0.psql(&format!("CALL undo('{change}')")).err;
        assert_eq!(
            (error.is_empty(), error.contains(&both)),
            (is_undone, !is_undone),
            "{first} {error}"
        );
        if !is_undone {
            fixture.plan(&both);
        }
    }
}

#[test]
fn undo_does_not_split_a_shift_that_took_two_changes() {
    let fixture = Fixture::new();
    let (departure, arrival) = ("departure_time", "arrival_time");
    for (number, moves, is_undone) in [
        (1, [(departure, -55), (arrival, -55)], false),
        (2, [(arrival, 30), (departure, 25)], false),
        (3, [(departure, -55), (arrival, -5)], true),
        (4, [(departure, 5), (arrival, 30)], true),
    ] {
        let changes = moves.map(|(time, minutes)| {
            fixture.plan(&set(number, &format!("{time} = {time} + interval '{minutes} min'")));
            fixture.last_change()
        });
        let script = format!("\\set VERBOSITY verbose\nCALL undo('{}')", changes[0]);
        let error = fixture.0.psql(&script).err;
        assert_eq!(error.is_empty(), is_undone, "{moves:?} {error}");
        if !is_undone {
            let both = format!("CALL undo('{}', '{}')", changes[0], changes[1]);
            assert!(error.contains("55000") && error.contains(&both), "{error}");
            fixture.plan(&both);
        }
    }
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
fn a_filing_of_the_plans_own_legs_deletes_none() {
    let fixture = Fixture::new();
    fixture.plan(&entered());
    fixture.scenario(&import(1, 540));
    fixture.plan(&format!("DELETE FROM legs WHERE carrier = 'XY'; {}{MERGE}", import(1, 540)));
    assert_eq!(fixture.plan(IMPORTED), "02 08:00, 03 08:00, 04 08:00");
}

#[test]
fn a_duplicate_that_the_planner_saw_stays_a_duplicate() {
    let fixture = Fixture::new();
    let second = leg((1, "none", "FRA MUC", [8, 9])).replace(&id(1), &id(9));
    fixture.scenario(&second);
    fixture.plan(&set(1, "rotation_id = NULL"));
    assert_eq!(fixture.scenario("SELECT count(*) FROM legs WHERE flight_number = 1"), "2");
    assert_eq!(fixture.plan(CONFLICTS), "0");
}

#[tokio::test]
async fn a_merge_names_the_legs_that_it_duplicates() {
    let fixture = Fixture::new();
    let add = |number: u32, own: u32| {
        leg((number, "none", "FRA MUC", [8, 9])).replace(&id(number), &id(own))
    };
    let session = TestClient::to(&fixture.0).await;
    session.run_all(&["SET rotabase.scenario = test", "BEGIN", &add(7, 7), &add(8, 8)]).await;
    fixture.plan(&add(7, 9));
    session.run("COMMIT").await;
    // A replaced leg is no duplicate.
    fixture.scenario(&format!("DELETE FROM legs WHERE id = {}; {}", id(1), add(1, 10)));
    let notices = fixture.0.psql(MERGE).err;
    assert!(notices.contains("WARNING:  the merge adds 1 leg whose designator"), "{notices}");
    assert!(notices.contains("RB7/"), "{notices}");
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

#[test]
fn an_edit_is_visible_or_gets_a_warning() {
    let fixture = Fixture::new();
    fixture.scenario(&shift(2, 120));
    fixture.plan(&shift(3, -90));
    // Leg 2 cannot move to 12:00, so it is not in the way there.
    assert!(!fixture.warnings(&shift(1, 195)).contains("the edit"));
    assert_eq!(fixture.scenario(HOURS), "1@11:15 2@10:00 3@12:30 4@16:00 5@13:00 6@15:00");
    // Once leg 3 has left, legs 1 and 2 compete.
    let warnings = fixture.warnings(&shift(3, 90));
    assert!(warnings.contains("the edit puts 1 row in conflict"), "{warnings}");
}

#[test]
fn an_edit_keeps_the_changes_that_the_plan_shares() {
    let fixture = Fixture::new();
    let shared =
        shift(1, 10) + "UPDATE airports SET minimum_ground_time = '1 min' WHERE code = 'FRA';";
    fixture.scenario(&shared);
    fixture.plan(&format!("BEGIN; {shared} COMMIT"));
    let change = fixture.last_change();
    fixture.scenario(&(set(1, "aircraft_type = '321'") + "UPDATE airports SET time_zone = 'UTC'"));
    fixture.plan(&format!("CALL undo('{change}')"));
    assert!(fixture.scenario(HOURS).starts_with("1@08:10"));
    assert_eq!(fixture.scenario("SELECT min(minimum_ground_time) FROM airports"), "00:01:00");
    assert_eq!(fixture.plan(CONFLICTS), "0");
}

#[test]
fn an_export_of_a_scenario_does_not_revert_later_edits() {
    let fixture = Fixture::new();
    for (table, own, later) in [
        ("legs", shift(1, 10), set(1, "aircraft_type = '321'")),
        (
            "airplanes",
            "UPDATE airplanes SET minimum_ground_time = '5 min'".to_owned(),
            "UPDATE airplanes SET aircraft_type = '321'".to_owned(),
        ),
    ] {
        fixture.scenario(&own);
        let load = || {
            let rows = fixture.scenario(&format!("COPY {table} TO STDOUT (FORMAT csv)"));
            format!(
                "BEGIN; COPY {table} FROM STDIN (FORMAT csv, ON_CONFLICT update);\n{rows}\n\\.\nROLLBACK"
            )
        };
        let stale = load();
        fixture.plan(&stale);
        fixture.plan(&later);
        let error = fixture.0.psql(&stale).err;
        assert!(error.contains("has changed since it was exported"), "{table}: {error}");
        fixture.plan(&load());
    }
}

#[test]
fn a_merge_counts_violations_and_names_its_scenario() {
    const NOTE: &str = "SELECT note FROM changes ORDER BY changed_at DESC LIMIT 1";
    let fixture = Fixture::new();
    for (edit, merge, notice, note) in [
        (shift(2, -45), MERGE.to_owned(), "1 violation appeared, 0 ended", "Scenario test"),
        (
            shift(2, 45),
            format!("BEGIN; {MERGE} COMMIT"),
            "0 violations appeared, 1 ended",
            "Scenario test",
        ),
        (
            shift(2, 5),
            format!("SET rotabase.note = own; {MERGE}"),
            "0 violations appeared, 0 ended",
            "own",
        ),
    ] {
        fixture.scenario(&edit);
        let notices = fixture.0.psql(&merge).err;
        assert!(notices.contains(&format!("1 row merged; {notice}")), "{notices}");
        assert_eq!(fixture.plan(NOTE), note);
    }
}

#[test]
fn entering_a_scenario_with_conflicts_warns_once() {
    const WARNING: &str = "scenario \"test\" has 1 row in conflict with the plan";
    let fixture = Fixture::new();
    fixture.scenario(&shift(1, 5));
    assert_eq!(fixture.warnings(HOURS), "");
    fixture.plan(&shift(1, 10));
    let twice = format!("{HOURS}; {HOURS};");
    assert_eq!(fixture.warnings(&twice).matches(WARNING).count(), 1);
    let again = format!("{twice} RESET rotabase.scenario; SET rotabase.scenario = test; {twice}");
    assert_eq!(fixture.warnings(&again).matches(WARNING).count(), 2);
}

#[test]
fn too_many_legs_are_refused_before_they_are_applied() {
    let insert = format!(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
        SELECT 'XY', 1 + n % 9000, date '2026-11-02' + n / 9000, 'FRA', 'MUC', {}, {} FROM generate_series(1, 60000) n",
        hour(8),
        hour(9)
    );
    let error = Fixture::new().warnings(&insert);
    assert!(error.contains("would change at least 53248 rows"), "{error}");
}
