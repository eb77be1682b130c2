//! Tests that decisions and statements on the pages of a scenario neither lose changes nor reach the plan.

use rotabase_tests::client::LAST_CHANGE;
use rotabase_tests::schedule::uuid;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};
use serde_json::{Value, json};

use super::forms::{Page, shuttle};
use super::review_pages::{in_local_time, weekly_turn};
use super::scenarios::asked_in;
use super::{Client, asked};

const CONFLICTS: &str = "SELECT count(conflict) FROM scenario_changes('s')";

/// Returns the statement that imports XY1 on three Mondays.
fn import(arrival: u32, aircraft_type: &str) -> String {
    let period = ("02NOV26", "16NOV26", "1      ");
    let record = Record {
        flight: 1,
        variation: 1,
        sequence: 1,
        period,
        airports: ("FRA", "MUC"),
        minutes: (480, arrival),
        aircraft_type,
    };
    format!("COPY ssim FROM STDIN;\n{}\\.\n", ssim::file("XY", "02NOV26", "16NOV26", &[record]))
}

fn asm(text: &str) -> String {
    format!("COPY schedule_messages FROM STDIN;\nASM\nUTC\n{text}\n\\.\n")
}

/// Presses the first button called `name` in the list of the scenario's changes.
fn decide(client: &Client, name: &str) -> Page {
    let page = client.get("/scenario:s/changes").body;
    let (_, rest) = page.split_once(&format!("name=\"{name}\" value=\"")).expect("the button");
    client.submit_form(
        "/scenario:s/scenario/decide",
        &format!("{name}={}", rest.split('"').next().unwrap()),
    )
}

/// Presses Undo on the page that reports a saved step.
fn undo(client: &Client, saved: &Page) {
    let (_, step) = saved.0.body.split_once("name=\"undo\" value=\"").expect("the button");
    let form = format!("undo={}", step.split('"').next().unwrap());
    client.submit_form("/scenario:s/scenario/decide", &form);
}

fn with_import() -> (Server, Client) {
    let (server, client) = shuttle();
    asked(&server, &format!("CALL create_scenario('s'); {}", import(540, "320")));
    (server, client)
}

#[test]
fn keeping_a_file_over_an_ad_hoc_message_files_each_leg_once() {
    let (server, client) = with_import();
    asked_in(&server, "s", &import(545, "320"));
    asked(&server, &asm("EQT\nXY001/09NOV26\nJ E95 Y70"));
    client.open("/scenario:s/changes").shows(&["The plan has also changed the filing of XY1."]);
    decide(&client, "keep").shows(&["Saved in the scenario: the imported schedule."]);
    asked(&server, &format!("CALL merge_scenario('s'); {}", asm("CNL\nXY001/16NOV26")));
    let days = "SELECT day_of_origin, arrival_time::time, aircraft_type FROM legs WHERE carrier = 'XY' ORDER BY 1";
    assert_eq!(asked(&server, days), "2026-11-02|08:05:00|320\n2026-11-09|08:05:00|E95");
    assert_eq!(asked(&server, "SELECT count(*) FROM filed_legs"), "2");
}

#[test]
fn keeping_a_change_to_a_flight_keeps_the_whole_flight() {
    const CANCEL: &str = "DELETE FROM legs WHERE carrier = 'XY' AND day_of_origin = '2026-11-02'";
    const EXTEND: &str = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
        VALUES ('XY', 1, '2026-11-02', 'MUC', 'VIE', '2026-11-02 09:00Z', '2026-11-02 10:00Z')";
    for (own, planned, legs) in [(CANCEL, EXTEND, "2"), (EXTEND, CANCEL, "4")] {
        let (server, client) = with_import();
        asked_in(&server, "s", own);
        asked(&server, planned);
        decide(&client, "keep");
        asked(&server, "CALL merge_scenario('s')");
        assert_eq!(asked(&server, "SELECT count(*) FROM legs WHERE carrier = 'XY'"), legs);
    }
}

#[test]
fn only_a_deliberate_deletion_of_an_imported_leg_leaves_an_entry() {
    // The id is one that a sheet's leg could have.
    const ADD: &str = "INSERT INTO legs (id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
        VALUES ('58590000-0000-8000-8000-000000000000', 'XY', 1, '2026-11-02', 'FRA', 'MUC', '2026-11-02 07:00Z', '2026-11-02 08:00Z')";
    let (server, client) = shuttle();
    asked(&server, "CALL create_scenario('s')");
    let save =
        |change: Value| client.post("/scenario:s/api/change", &change).json()["change"].clone();
    let run = |sql: &str| save(json!({ "statements": [{ "sql": sql }] }));
    let revert = |step: Value| save(json!({ "statements": [], "reverts": step }));
    let entries =
        || asked(&server, "SELECT count(before), count(after) FROM scenario_changes('s')");
    let undone = revert(run(ADD));
    assert_eq!(entries(), "0|0");
    revert(undone);
    let undone = revert(run("DELETE FROM legs WHERE carrier = 'XY'"));
    assert_eq!(entries(), "0|1");
    revert(undone);
    assert_eq!(entries(), "1|0");
}

#[test]
fn the_previews_of_a_merge_and_an_undo_warn_of_a_second_airplane() {
    let (server, client) = shuttle();
    let add = |registration: &str| {
        format!(
            "INSERT INTO maintenance_periods (id, registration, starts_at, ends_at)
             VALUES ('{}', '{registration}', '2027-01-01', '2027-01-02')",
            uuid(1)
        )
    };
    asked(&server, &format!("{}; {}", add("D-AAAA"), add("D-BBBB")));
    asked(&server, "DELETE FROM maintenance_periods WHERE registration = 'D-AAAA'");
    let deletion = asked(&server, LAST_CHANGE);
    asked(&server, "CALL create_scenario('s')");
    asked_in(&server, "s", &add("D-AAAA"));

    let version = asked(&server, "SELECT version FROM scenarios");
    for (procedure, page) in [
        ("undo", format!("/changes/{deletion}/undo")),
        ("merge", format!("/scenario:s/scenario/merge?version={version}")),
    ] {
        let warning = format!("the {procedure} puts 1 maintenance period on a second airplane");
        client.open(&page).shows(&[&warning, "Airplanes D-AAAA and D-BBBB have"]);
    }
}

#[test]
fn keeping_an_edit_keeps_the_other_changes_of_the_file() {
    let (server, client) = with_import();
    asked(
        &server,
        "UPDATE legs SET aircraft_type = 'E90' WHERE carrier = 'XY' AND day_of_origin = '2026-11-09'",
    );
    asked_in(&server, "s", &import(555, "AT7"));
    decide(&client, "drop").lacks("overrules");
    let legs = "SELECT string_agg(arrival_time::time || ' ' || aircraft_type, ', ' ORDER BY day_of_origin) FROM legs WHERE carrier = 'XY'";
    assert_eq!(asked_in(&server, "s", legs), "08:15:00 AT7, 08:15:00 E90, 08:15:00 AT7");
}

#[test]
#[ignore = "slow"]
fn the_scenario_prevails_over_rows_that_are_in_the_way_or_missing() {
    const FIRST: &str = "WHERE flight_number = 100 AND day_of_origin = '2026-11-02'";
    const SPARE: &str = "rotation_id = (SELECT id FROM rotations WHERE name = 'Spare')";
    const PERIOD: &str = "INSERT INTO maintenance_periods (registration, starts_at, ends_at) VALUES ('D-BBBB', '2026-11-02', '2026-11-03')";
    const DELETE: &str = "DELETE FROM rotations WHERE name = 'Spare'";
    let assign = format!("UPDATE legs SET {SPARE} {FIRST}");
    let shift = |column: &str, by: &str| {
        format!("UPDATE legs SET {column} = {column} + '{by} min' {FIRST}")
    };
    for (in_scenario, in_plan, check, expected) in [
        (&*assign, DELETE, "SELECT count(*) FROM rotations WHERE legs = 1", "1"),
        (
            DELETE,
            &assign,
            "SELECT count(*), (SELECT count(*) FROM open_legs) FROM rotations",
            "1|1",
        ),
        (
            "DELETE FROM airplanes WHERE registration = 'D-BBBB'",
            PERIOD,
            "SELECT count(*) FROM maintenance_periods",
            "0",
        ),
        (
            &shift("departure_time", "40"),
            &shift("arrival_time", "-40"),
            "SELECT min(arrival_time - departure_time) FROM legs",
            "00:20:00",
        ),
    ] {
        let (server, client) = shuttle();
        asked(&server, "CALL create_scenario('s'); INSERT INTO rotations (name) VALUES ('Spare')");
        asked_in(&server, "s", in_scenario);
        asked(&server, in_plan);
        assert_eq!(asked(&server, CONFLICTS), "1", "{in_scenario}");
        decide(&client, "keep").shows(&["Merge into the plan"]);
        asked(&server, "CALL merge_scenario('s')");
        assert_eq!(asked(&server, check), expected, "{in_scenario}");
    }
}

#[test]
fn an_edit_of_a_row_in_conflict_reports_its_effect() {
    let (server, client) = with_import();
    asked_in(&server, "s", "UPDATE legs SET service_type = 'C' WHERE carrier = 'XY'");
    asked(&server, "UPDATE legs SET service_type = 'G' WHERE carrier = 'XY'");
    let set = |list: &str| {
        let form = format!("write=on&sql=UPDATE legs SET {list} WHERE carrier = 'XY'");
        client.submit_form("/scenario:s/sql", &form)
    };
    set("leg_sequence = 2").shows(&["Warning: the edit is stored, but leaves 3 rows in conflict"]);
    set("service_type = 'F'")
        .shows(&["edit replaces the scenario's earlier changes to 3 rows"])
        .lacks("Warning");
    set("service_type = 'J'").lacks("edit replaces");
}

#[test]
#[ignore = "slow"]
fn undoing_a_kept_designator_restores_its_conflict() {
    const INSERT: &str =
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport,
        arrival_airport, departure_time, arrival_time) VALUES ('XY', %, '2026-11-02', 'FRA', 'MUC',
        '2026-11-02 08:00Z', '2026-11-02 09:00Z')";
    let insert = |number: &str| INSERT.replace('%', number);
    let renumber =
        |number: u32| format!("UPDATE legs SET flight_number = 7 WHERE flight_number = {number}");

    for own in [renumber(1), insert("7")] {
        let (server, client) = super::empty();
        asked(&server, &format!("{}; {}; CALL create_scenario('s')", insert("1"), insert("2")));
        asked_in(&server, "s", &own);
        asked(&server, &renumber(2));

        for _ in 0..2 {
            let kept = decide(&client, "keep");
            assert_eq!(asked(&server, CONFLICTS), "0", "{own}");
            undo(&client, &kept);
            assert_eq!(asked(&server, CONFLICTS), "1", "{own}");
        }
    }
}

#[test]
fn the_sql_page_writes_where_its_banner_says() {
    const REFUSED: &str = "rotabase.scenario cannot be changed on this page";
    let (server, client) = with_import();
    let run = |base: &str, sql: &str| {
        client.submit_form(&format!("{base}/sql"), &format!("write=on&sql={sql}"))
    };
    run("", "SET rotabase.scenario = 's'").shows(&[REFUSED]);
    run("", "SET rotabase.note = 'x'").shows(&["The setting has had no effect"]);
    for leave in ["RESET rotabase.scenario", "SELECT set_config('rotabase.scenario', '', true)"] {
        run("/scenario:s", &format!("{leave}; DELETE FROM legs")).shows(&[REFUSED]);
    }
    run("/scenario:s", "RESET ALL; DELETE FROM legs WHERE carrier = 'XY'").shows(&["DELETE 3"]);
    assert_eq!(
        asked(&server, "SELECT count(*), (SELECT changes FROM scenarios) FROM legs"),
        "31|3"
    );
    // The pooled session returns to the plan.
    run("", "DELETE FROM legs WHERE carrier = 'XY'").shows(&["DELETE 3"]);
}

/// Returns the statement that retimes all legs of RB1.
fn retime(minutes: u32) -> String {
    format!(
        "UPDATE legs SET departure_time = departure_time + '{minutes} min' WHERE flight_number = 1"
    )
}

#[test]
fn a_series_and_its_conflict_are_shown_in_the_time_mode() {
    const REVIEW: &str = "/scenario:s/changes";
    let (server, utc) = weekly_turn();
    let local = in_local_time(&utc);
    asked(&server, "CALL create_scenario('s')");
    asked_in(&server, "s", &retime(5));
    utc.open(REVIEW).shows(&[
        "23:30 retimed STD +0:05 Sun 15 Mar – Sun 22 Mar 2099 ......7 2",
        "22:30 retimed",
    ]);
    local.open(REVIEW).shows(&["00:30 retimed STD +0:05 Mon 16 Mar – Mon 6 Apr 2099 1...... 4"]);
    asked(&server, &format!("{}; UPDATE legs SET service_type = 'C'", retime(40)));
    utc.open(REVIEW).shows(&["STD 00:10+1 Keep the plan's… STD 23:35 Keep the scenario's"]);
    local.open(REVIEW).shows(&["STD 01:10 Keep the plan's… STD 00:35 Keep the scenario's"]);
    decide(&local, "keep").shows(&["01:10 retimed STD −0:35"]);
    let change =
        format!("/changes/{}/legs", asked(&server, "SELECT id FROM changes WHERE legs = 4"));
    utc.open(&change).shows(&["Sun 15 Mar 2099 FRA–IST STD 23:30 → 00:10+1"]);
    local.open(&change).shows(&["Mon 16 Mar 2099 FRA–IST STD 00:30 → 01:10"]);
}

#[test]
fn conflicts_of_all_tables_show_both_versions() {
    let (server, client) = shuttle();
    asked(
        &server,
        "CALL create_scenario('s');
        INSERT INTO maintenance_periods (registration, starts_at, ends_at) \
        VALUES ('D-BBBB', '2026-11-02Z', '2026-11-03Z')",
    );
    let edits = |digit: u32, cancelled: u32| {
        format!(
        "UPDATE airports SET minimum_ground_time = '0:3{digit}'; UPDATE airplanes SET aircraft_type = '32{digit}';
        UPDATE rotations SET name = 'R{digit}'; UPDATE maintenance_periods SET ends_at = '2026-11-03 0{digit}:00Z';
        INSERT INTO ground_time_rules (airport, aircraft_type, minimum_ground_time) VALUES ('FRA', '320', '0:4{digit}');
        DELETE FROM legs WHERE flight_number = {cancelled}; UPDATE legs SET aircraft_type = '73{digit}'"
    )
    };
    asked_in(&server, "s", &edits(2, 100));
    asked(&server, &edits(1, 101));
    let versions = [
        ("FRA minimum ground time 0:31", "minimum ground time 0:32"),
        ("at FRA minimum ground time 0:41", "minimum ground time 0:42"),
        ("D-AAAA type 321", "type 322"),
        ("name R1", "name R2"),
        ("D-BBBB end Tue 3 Nov 2026 01:00 UTC", "end Tue 3 Nov 2026 02:00 UTC"),
        ("FRA–MUC type 731", "cancelled"),
        ("MUC–FRA cancelled", "type 732"),
    ]
    .map(|(plan, scenario)| format!("{plan} Keep the plan's… {scenario} Keep the scenario's"));
    client.open("/scenario:s/changes").shows(&versions.each_ref().map(String::as_str)).lacks("_");
}

#[test]
fn generated_rotation_names_are_not_listed() {
    let (server, client) = with_import();
    asked_in(&server, "s", "CALL chain_open_legs()");
    client
        .open("/scenario:s/changes")
        .shows(&["Rotations added 3", "assigned to a rotation without an aircraft"])
        .lacks("XY1 FRA 2026");
    asked(&server, "CALL merge_scenario('s')");
    client.open("/changes").shows(&["3 rotations added"]).lacks("XY1 FRA 2026");
}

#[test]
#[ignore = "slow"]
fn each_role_sees_only_its_commands() {
    let (server, planner) = weekly_turn();
    asked(
        &server,
        "CALL create_scenario('s'); CREATE ROLE viewer LOGIN; CREATE ROLE analyst LOGIN; \
        DELETE FROM airports WHERE code = 'FRA';
        GRANT SELECT ON ALL TABLES IN SCHEMA public TO viewer, analyst; \
            GRANT ALL ON scenarios TO analyst",
    );
    asked_in(&server, "s", &retime(5));
    let clients =
        [planner, Client::with_key(&server, "analyst"), Client::with_key(&server, "viewer")];
    for (path, command, expected) in [
        ("/scenario:s/changes", "Merge into the plan", [true, false, false]),
        ("/scenario:s/changes", "Drop…", [true, true, false]),
        ("/scenario:s/violations", "Fix the series", [true, true, false]),
        ("/violations", "Fix the series", [true, false, false]),
        ("/violations", "Register airports", [true, false, false]),
    ] {
        let shown =
            clients.each_ref().map(|it| it.open(path).shows(&["RB1"]).text().contains(command));
        assert_eq!(shown, expected, "{command} on {path}");
    }
}

#[test]
fn keeping_a_cancellation_also_cancels_the_leg_that_the_plan_has_added() {
    let (server, client) = with_import();
    let load = |records: &[Record<'_>]| {
        let file = ssim::file("XY", "09NOV26", "09NOV26", records);
        format!("COPY ssim FROM STDIN (REPLACE);\n{file}\\.\n")
    };
    let first = Record::daily(1, ("09NOV26", "09NOV26"), (480, 540));
    let second = Record { sequence: 2, airports: ("MUC", "VIE"), minutes: (600, 660), ..first };
    asked_in(&server, "s", &load(&[]));
    asked(&server, &load(&[first, second]));

    decide(&client, "keep").shows(&["Saved in the scenario"]);
    asked(&server, "CALL merge_scenario('s')");
    let days = "SELECT day_of_origin FROM legs WHERE carrier = 'XY' ORDER BY 1";
    assert_eq!(asked(&server, days), "2026-11-02\n2026-11-16");
}

#[test]
fn keeping_a_move_takes_the_row_from_the_plans_airplane() {
    let (server, client) = super::empty();
    asked(
        &server,
        "INSERT INTO airplanes (registration) VALUES ('X-A'), ('X-B'), ('X-C');
         INSERT INTO rotations (name) VALUES ('week');
         INSERT INTO airplane_rotations (registration, rotation) VALUES ('X-A', 'week');
         INSERT INTO maintenance_periods (registration, starts_at, ends_at) VALUES ('X-A', '2027-01-01', '2027-01-02');
         CALL create_scenario('s')",
    );

    for table in ["airplane_rotations", "maintenance_periods"] {
        asked_in(&server, "s", &format!("UPDATE {table} SET registration = 'X-B'"));
        asked(&server, &format!("UPDATE {table} SET registration = 'X-C'"));
        assert_eq!(asked(&server, CONFLICTS), "1");

        // Undoing the decision restores the conflict.
        undo(&client, &decide(&client, "keep"));
        assert_eq!(
            asked(&server, "SELECT count(*), count(conflict) FROM scenario_changes('s')"),
            "1|1"
        );

        decide(&client, "keep").shows(&["Saved in the scenario"]);
        asked(&server, "CALL merge_scenario('s')");
        assert_eq!(asked(&server, &format!("SELECT registration FROM {table}")), "X-B");
    }
}

#[test]
fn reverted_diversion_gets_the_offset_at_the_current_time() {
    let (server, client) = super::empty();
    asked(
        &server,
        "INSERT INTO airports (code, time_zone) VALUES ('VIE', 'Europe/Vienna');
         INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
         VALUES ('XY', 1, '2026-03-28', 'FRA', 'VIE', '2026-03-28 07:00Z', '2026-03-28 08:00Z');
         CALL create_scenario('s')",
    );
    let save =
        |change: Value| client.post("/scenario:s/api/change", &change).json()["change"].clone();
    let set =
        |list: &str| save(json!({ "statements": [{ "sql": format!("UPDATE legs SET {list}") }] }));

    let diversion = set("arrival_airport = 'ALG'");
    set("departure_time = departure_time + '1 day', arrival_time = arrival_time + '1 day'");
    save(json!({ "statements": [], "reverts": diversion }));

    let arrival = "SELECT arrival_airport, arrival_utc_offset FROM legs";
    assert_eq!(asked_in(&server, "s", arrival), "VIE|120");
}

#[test]
#[ignore = "slow"]
fn a_move_is_one_row_of_the_review() {
    const SETUP: &str =
        "INSERT INTO airplanes (registration) VALUES ('X-A'), ('X-B'), ('X-C'), ('X-D');
        INSERT INTO rotations (name) VALUES ('R'); CALL create_scenario('s');
        INSERT INTO airplane_rotations (registration, rotation) VALUES ('X-A', 'R'), ('X-D', 'R');
        INSERT INTO maintenance_periods (registration, id, starts_at, ends_at)
        SELECT unnest(ARRAY['X-A', 'X-D']), '00000000-0000-4000-8000-000000000001'::uuid,
            timestamptz '2027-01-01 01:00Z', timestamptz '2027-01-01 02:00Z'";
    let period = "Maintenance from Fri 1 Jan 2027 01:00 UTC";
    for [table, name, on] in
        [["airplane_rotations", "R", "on"], ["maintenance_periods", period, "aircraft"]]
    {
        let move_to = |airplane: &str| {
            format!("UPDATE {table} SET registration = '{airplane}' WHERE registration = 'X-A'")
        };
        let deletion = format!("DELETE FROM {table} WHERE registration = 'X-A'");
        for (in_plan, planned) in [(move_to("X-C"), "X-C and X-D"), (deletion, "X-D")] {
            let (server, client) = shuttle();
            asked(&server, SETUP);
            asked_in(&server, "s", &move_to("X-B"));
            let subject = format!("{name}: X-A and X-D to X-B and X-D");
            client
                .open("/scenario:s/changes")
                .shows(&["1 changed row", &format!("{subject} moved")]);

            asked(&server, &in_plan);
            let versions =
                format!("{subject} {on} {planned} Keep the plan's… {on} X-B and X-D Keep");
            client.open("/scenario:s/changes").shows(&[&versions]).lacks("00000000-");

            decide(&client, "keep");
            let airplanes = format!(
                "SELECT registration FROM {table} WHERE registration LIKE 'X-%' ORDER BY 1"
            );
            assert_eq!(asked_in(&server, "s", &airplanes), "X-B\nX-D", "{in_plan}");
        }
    }
}

#[test]
fn a_conflict_does_not_name_a_deleted_rotation_by_its_id() {
    let (server, client) = shuttle();
    let id = uuid(7);
    let spare = format!("INSERT INTO rotations (id, name) VALUES ('{id}', 'Spare')");
    asked(&server, &format!("{spare}; CALL create_scenario('s')"));
    let edits = format!(
        "INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-BBBB', 'Spare');
        UPDATE legs SET rotation_id = '{id}' WHERE day_of_origin = '2026-11-15'"
    );
    asked_in(&server, "s", &edits);
    asked(&server, "DELETE FROM rotations WHERE name = 'Spare'");
    let review = client.open("/scenario:s/changes").shows(&["3 conflicts"]).lacks(&id);
    assert_eq!(review.text().matches("The rotation no longer exists.").count(), 3);
}
