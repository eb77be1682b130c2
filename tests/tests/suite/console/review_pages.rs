//! Tests of the Violations, Changes, Data and SQL pages.

use rotabase_tests::server::Server;

use super::forms::{shuttle, shuttle_on};
use super::scenarios::asked_in;
use super::{Client, asked, empty, enter, open_page};

const VIOLATIONS: &str = "SELECT count(*) FROM schedule_violations";
const LONG_TURN: &str = "UPDATE airports SET minimum_ground_time = '1:30' WHERE code = 'MUC'";

#[test]
fn violations_page_lists_the_unchecked_parts() {
    let (server, client) = shuttle();
    client.open("/violations").shows(&["No violations. Every leg"]);
    asked(&server, "UPDATE airplanes SET aircraft_type = '319'");
    client.open("/violations").shows(&["Type mismatch on 28 legs"]);
    asked(&server, "UPDATE legs SET rotation_id = NULL WHERE day_of_origin = '2026-11-15'");
    client.open("/violations").shows(&["2 unassigned legs", "Plan season"]);
    asked(
        &server,
        "DELETE FROM airplane_rotations; DELETE FROM airports WHERE code = 'MUC';
        UPDATE airports SET minimum_ground_time = '0';
        UPDATE legs SET rotation_id = NULL WHERE day_of_origin > '2026-11-08';
        UPDATE legs SET service_type = 'U' WHERE day_of_origin = '2026-11-15'",
    );
    client.open("/violations").lacks("Every leg").lacks("Could not").shows(&[
        "No violations found, but parts of the schedule have not been checked.",
        "26 unassigned legs",
        "1 unregistered airport",
        "1 airport without a minimum ground time",
    ]);
    assert_eq!(client.open("/violations").link("do="), "/?do=season");
}

#[test]
#[ignore = "slow"]
fn violations_are_grouped_by_series() {
    let (server, client) = shuttle();
    asked(&server, LONG_TURN);
    asked(
        &server,
        "UPDATE legs SET arrival_airport = 'HAM' WHERE flight_number = 101 AND day_of_origin = '2026-11-04'",
    );
    let page = client.open("/violations").shows(&[
        "15 violations",
        "Mon 2 Nov – Sun 15 Nov 2026 1234567 13 D-AAAA Shuttle",
        "Station mismatch: arrives HAM, next leg departs FRA",
        "RB101/04NOV MUC–HAM → RB100/05NOV FRA–MUC",
    ]);
    let rows = |text: String| text.matches("Ground time at MUC 1:00, minimum 1:30").count();
    // The rerouted leg is a series of its own.
    assert_eq!(rows(page.text()), 2);
    assert_eq!(rows(client.open(&page.link("/violations?series=")).text()), 13);
    let leg = asked(&server, "SELECT leg_id FROM continuity_violations");
    assert_eq!(page.link("do=ferry"), format!("/?leg={leg}&do=ferry"));
    for filter in [
        "kind=continuity",
        "airport=HAM",
        "find=ham",
        &page.link("rotation=").replace("/violations?", "airport=HAM&"),
    ] {
        client
            .open(&format!("/violations?{filter}"))
            .shows(&["1 of 15 violations"])
            .lacks("minimum 1:30");
    }
    for column in ["violation", "legs", "period", "count", "aircraft"] {
        client.open(&format!("/violations?sort=-{column}")).shows(&["minimum 1:30", "arrives HAM"]);
    }
    let text = client.open("/violations?sort=count").text();
    assert!(text.find("arrives HAM") < text.find("1234567 13"), "{text}");
}

/// Starts a server on which RB1 leaves FRA at 00:30 local time on four Mondays, and turns too fast at IST. FRA changes its
/// clocks after the second. Each week has its own rotation, and two aircraft alternate.
pub(super) fn weekly_turn() -> (Server, Client) {
    const SCHEDULE: &str = "
        INSERT INTO airports (code, minimum_ground_time, time_zone) VALUES ('FRA', '0:45', 'Europe/Berlin'), ('IST', '0:45', 'Europe/Istanbul');
        INSERT INTO airplanes (registration, aircraft_type, minimum_ground_time) VALUES ('D-A0', '320', '0'), ('D-A1', '320', '0:50');
        INSERT INTO rotations (name) SELECT week::text FROM generate_series(0, 3) week;
        INSERT INTO airplane_rotations (registration, rotation_id) SELECT 'D-A' || name::int % 2, id FROM rotations;
        INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                departure_time, arrival_time, aircraft_type)
            SELECT id, 'RB', flight, day, origin, destination, day + departs, day + departs + interval '3 hours', '320'
            FROM (SELECT id, date '2099-03-16' + 7 * name::int AS day FROM rotations) week, LATERAL (VALUES
                (1, 'FRA', 'IST', interval '0:30'), (2, 'IST', 'FRA', CASE WHEN day < '2099-03-29' THEN interval '4:00' ELSE '4:10' END))
                AS leg (flight, origin, destination, departs)";
    let (server, client) = empty();
    asked(&server, &format!("SET TimeZone = 'Europe/Berlin'; {SCHEDULE}"));
    (server, client)
}

pub(super) fn in_local_time(client: &Client) -> Client {
    Client { port: client.port, cookie: format!("{}; rotabase_times=local", client.cookie) }
}

#[test]
fn a_weekly_short_turn_is_one_row_with_one_fix() {
    const STATE: &str = "SELECT (SELECT count(*) FROM schedule_violations), count(*) FROM changes WHERE note = 'turn'";
    let (server, client) = weekly_turn();
    let page = client.open("/violations").shows(&[
        "Ground time at IST 0:30–0:40, minimum 0:45–0:50",
        "02:30–03:00 Sun 15 Mar – Sun 5 Apr 2099 ......7 4",
    ]);
    in_local_time(&client)
        .open("/violations")
        .shows(&["05:30–06:00 Mon 16 Mar – Mon 6 Apr 2099 1...... 4"]);
    client
        .open("/violations?series=ground_time-RB1-FRA-IST-RB2-IST-FRA-30-45")
        .shows(&["1 of 4 violations"]);
    let path = page.link("/violations/series");
    let first = client.open(&path).shows(&["4 legs retimed", "4 violations would be resolved"]);
    asked(&server, "UPDATE airplanes SET minimum_ground_time = '0:55' WHERE registration = 'D-A1'");
    let confirm = |fields: String| client.submit_form(&path, &format!("{fields}&note=turn"));
    let second = confirm(first.confirmation()).shows(&["Nothing was saved"]);
    assert_eq!(asked(&server, STATE), "4|0");
    confirm(second.confirmation()).shows(&["Saved: RB2 retimed"]);
    assert_eq!(client.open(&path).shows(&["The series has no violations any more."]).0.status, 200);
    assert_eq!(asked(&server, STATE), "0|1");
    let departures = "SELECT string_agg(to_char(departure_time, 'MI'), ' ' ORDER BY departure_time) FROM legs WHERE flight_number = 2";
    assert_eq!(asked(&server, departures), "15 25 15 25");
}

#[test]
fn the_fix_of_a_series_reports_the_days_that_it_leaves() {
    let (server, client) = weekly_turn();
    asked(
        &server,
        "CALL create_scenario('s'); UPDATE airplanes SET minimum_ground_time = '1:35' \
        WHERE registration = 'D-A1';
        UPDATE legs SET day_of_origin = day_of_origin - 35000, departure_time = departure_time - \
            interval '35000 days',
            arrival_time = arrival_time - interval '35000 days' \
            WHERE day_of_origin = '2099-03-16'",
    );
    let path = client.open("/scenario:s/violations").link("/violations/series");
    let preview = client.open(&path).shows(&[
        "1 of 3 violations cannot be fixed",
        "skips 1 violation in the past",
        "Sun 22 Mar 2099 no fix",
    ]);
    client
        .open(&preview.link("by=aircraft"))
        .shows(&["3 of 3 violations cannot be fixed"])
        .lacks("Save");
    client.open(&preview.link("by=unassign")).shows(&["3 violations would be resolved"]);
    client.submit_form(&path, &preview.confirmation()).shows(&["Saved in the scenario"]);
    assert_eq!([asked(&server, VIOLATIONS), asked_in(&server, "s", VIOLATIONS)], ["4", "2"]);
}

#[test]
fn the_fix_of_one_day_can_resolve_later_days() {
    let (server, client) = shuttle();
    asked(
        &server,
        "DELETE FROM legs WHERE day_of_origin > '2026-11-04';
        UPDATE airports SET minimum_ground_time = CASE code WHEN 'FRA' THEN interval '21:05' \
            ELSE '1:00' END",
    );
    let path = client.open("/violations").link("/violations/series");
    let preview = client.open(&path).shows(&["Resolved by the fix of an earlier day"]);
    client.submit_form(&path, &preview.confirmation()).shows(&["Saved:"]);
    assert_eq!(asked(&server, VIOLATIONS), "0");
}

#[test]
#[ignore = "slow"]
fn a_large_change_is_described_and_none_of_its_violations_is_hidden() {
    let (server, client) = shuttle();
    asked(
        &server,
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
        SELECT 'XX', flight, day, 'FRA', 'HAM', day, day + interval '1 hour'
        FROM generate_series(1, 35) flight, generate_series(timestamptz '2027-01-01 12:00Z', '2027-10-27 12:00Z', '24 hours') day,
            generate_series(1, 2) duplicate",
    );
    assert_eq!(asked(&server, VIOLATIONS), "21000");
    let page = client.open("/violations").shows(&["Duplicate flight 21,000"]);
    assert_eq!(page.text().matches("1234567 600").count(), 35);
    client.open("/changes").shows(&["21,000 legs, including: XX"]);
}

#[test]
fn changes_are_described() {
    let (server, client) = shuttle_on(Server::start_sharded());
    let changes = [
        (
            "UPDATE legs SET departure_time = departure_time + interval '10 min', \
                arrival_time = arrival_time + interval '10 min'
            WHERE flight_number = 100 AND day_of_origin < '2026-11-11'",
            "RB100 retimed +0:10, 9 days",
        ),
        (
            "UPDATE legs SET rotation_id = NULL WHERE day_of_origin = '2026-11-15'",
            "RB100, RB101 unassigned on Sun 15 Nov",
        ),
        (
            "UPDATE legs SET flight_number = 7 WHERE flight_number = 101",
            "RB101 renumbered to RB7, 14 days",
        ),
        (LONG_TURN, "MUC minimum ground time set to 1:30"),
        ("UPDATE rotations SET name = 'Bavaria'", "rotation Shuttle name set to Bavaria"),
        ("DELETE FROM airplane_rotations", "D-AAAA unassigned from 1 rotation"),
        ("DELETE FROM legs WHERE flight_number = 100", "RB100 cancelled, 14 days"),
    ];
    for (sql, _) in changes {
        asked(&server, sql);
    }
    // Later changes to the same legs do not alter a description.
    client.open("/changes").shows(&changes.map(|(_, description)| description));
    let retime = asked(&server, "SELECT id FROM changes WHERE legs = 9");
    client
        .open(&format!("/changes/{retime}/legs"))
        .shows(&["RB100/02NOV Mon 2 Nov 2026 FRA–MUC STD 06:00 → 06:10"]);

    asked(&server, "CREATE ROLE guest LOGIN; GRANT SELECT ON legs TO guest");
    Client::with_key(&server, "guest")
        .open("/changes")
        .shows(&["RB100 cancelled", "1 airport"])
        .lacks("1:30");
}

#[test]
#[ignore = "slow"]
fn changes_page_finds_notes_of_any_age() {
    let (server, client) = empty();

    // The page first searches the newest 1,000 changes, which exclude the first one.
    let change = |number: usize| {
        let note = match number {
            0 => "Runway closed".to_owned(),
            1..=940 => String::new(),
            _ => format!("Weekly update {number:04}"),
        };
        format!("SET rotabase.note = '{note}'; INSERT INTO rotations (name) VALUES ('R{number}');")
    };
    let changes: Vec<String> = (0..=1000).map(change).collect();
    for script in changes.chunks(200) {
        asked(&server, &script.join("\n"));
    }

    client.open("/changes?find=WAY+clo").shows(&["Runway closed"]).lacks("Weekly").lacks("Older");
    for text in ["snow", "%25"] {
        client.open(&format!("/changes?find={text}")).shows(&["No changes match the filter."]);
    }

    let newest = client.open("/changes?find=weekly").shows(&["update 1000", "update 0951"]);
    let older = client.open(&newest.lacks("update 0950").link("before="));
    older.shows(&["update 0950", "update 0941"]).lacks("update 0951").lacks("Runway");
}

#[test]
fn an_undo_equals_its_preview() {
    let (server, client) = shuttle();
    asked(&server, LONG_TURN);
    let undo = format!(
        "/changes/{}/undo",
        asked(&server, "SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1")
    );
    let preview = client.open(&undo).shows(&["14 violations would be resolved"]);
    assert_eq!(asked(&server, VIOLATIONS), "14");
    let done = client
        .submit_form(&undo, &preview.confirmation())
        .shows(&["MUC minimum ground time set to 0:45"]);
    assert_eq!(asked(&server, VIOLATIONS), "0");
    // A request without the checksum of a preview undoes the change at once.
    client.submit_form(&done.link("/undo"), "note=again");
    assert_eq!(asked(&server, VIOLATIONS), "14");
}

#[test]
#[ignore = "slow"]
fn deletions_ask_first_and_equal_their_previews() {
    const STATE: &str = "SELECT (SELECT count(*) FROM schedule_violations), (SELECT sum(legs) FROM unregistered_airports),
        (SELECT count(*) FROM airplane_rotations), (SELECT count(*) FROM open_legs)";
    let (server, client) = shuttle();
    asked(&server, LONG_TURN);
    for (table, shown, after) in [
        (
            "airports?find=MUC",
            ["28 legs would use an unregistered airport", "14 violations would be resolved"],
            "0|28|1|0",
        ),
        (
            "airplanes?find=AAAA",
            ["1 rotation would lose this aircraft", "28 legs would lose this aircraft"],
            "0|28|0|0",
        ),
        ("rotations", ["Delete rotation Shuttle?", "28 legs would become unassigned"], "0|28|0|28"),
    ] {
        let before = asked(&server, STATE);
        let path = client.open(&format!("/data/{table}")).link("/delete");
        let preview = client.open(&path).shows(&shown);
        client.submit_form(&path, "").shows(&["Nothing was saved"]);
        assert_eq!(asked(&server, STATE), before);
        client.submit_form(&path, &preview.confirmation()).shows(&["Saved:", "deleted"]);
        assert_eq!(asked(&server, STATE), after);
        assert_eq!(client.get(&path).status, 404);
    }
    // The table's own route still deletes a row by key and revision.
    client.submit_form("/data/airplanes", "do=delete&key=D-BBBB&revision=1");
    assert_eq!(asked(&server, "SELECT count(*) FROM airplanes"), "0");
}

#[test]
fn a_rotation_is_assigned_from_a_list() {
    let (server, client) = shuttle();
    asked(
        &server,
        "UPDATE airplanes SET minimum_ground_time = '1:15' WHERE registration = 'D-BBBB'",
    );
    let path = client.open("/data/rotations").link("/assign");
    client
        .open(&path)
        .shows(&["D-AAAA · 320 · available", "D-BBBB · 359 · other type · available"]);
    client.open(&format!("{path}&registration=D-AAAA")).shows(&["already assigned"]);
    let path = format!("{path}&registration=D-BBBB");
    let preview = client.open(&path).shows(&[
        "28 legs would be flown by D-BBBB instead of D-AAAA.",
        "Type mismatch on 28 legs",
        "14 violations would be added",
    ]);
    let state = "SELECT registration, (SELECT count(*) FROM type_mismatches), (SELECT count(*) FROM schedule_violations)
        FROM airplane_rotations";
    assert_eq!(asked(&server, state), "D-AAAA|0|0");
    client.submit_form(&path, &preview.confirmation()).shows(&["D-BBBB assigned to 1 rotation"]);
    assert_eq!(asked(&server, state), "D-BBBB|28|14");
}

#[test]
fn fleet_takes_several_registrations_and_offers_to_assign_them() {
    let (server, client) = shuttle();
    let proposes_type =
        || client.open("/data/airplanes").0.body.contains("name=\"aircraft_type\" value=\"320\"");
    client.open("/data/airplanes").lacks("Plan season");
    assert!(!proposes_type());
    asked(&server, "DELETE FROM airplane_rotations; DELETE FROM airplanes");
    assert!(proposes_type(), "the legs need a type that the fleet lacks");
    client.open("/data/airplane_rotations").shows(&["First add aircraft", "placeholder aircraft"]);
    let add = |list: &str| {
        let form = format!("do=insert&registration={list}&aircraft_type=DH4&minimum_ground_time=");
        client.submit_form("/data/airplanes", &form)
    };
    for refused in [",", "d-a,,d-b", "d-a+d-b", "d-a,D-A"] {
        add(refused).lacks("Saved");
    }
    let page = add("d-a,+d-b,d-c,");
    let page = page.shows(&["No aircraft is assigned to 28 legs.", "Plan season"]);
    assert!(page.0.body.contains("name=\"aircraft_type\" value=\"DH4\""));
    let fleet = "SELECT registration FROM airplanes WHERE aircraft_type = 'DH4' ORDER BY 1";
    assert_eq!(asked(&server, fleet), "D-A\nD-B\nD-C");
}

#[test]
fn aircraft_airports_and_ground_times_are_entered_without_sql() {
    let (server, client) = shuttle();
    let added = client.submit_form(
        "/data/airplanes",
        "do=insert&registration=d-cccc&aircraft_type=DH4&minimum_ground_time=25",
    );
    added.shows(&["Saved: D-CCCC added.", "D-CCCC DH4 0:25"]);
    client
        .submit_form(
            "/data/airplanes",
            "do=update&key=D-CCCC&revision=1&aircraft_type=DH4&minimum_ground_time=1:05",
        )
        .shows(&["DH4 1:05"]);
    client
        .submit_form("/data/airplanes", "do=update&key=D-CCCC&revision=1")
        .shows(&["another user has changed"]);
    asked(&server, "DELETE FROM airports");
    client.open("/data/airports").shows(&["Legs use 2 unregistered airports: FRA MUC"]);
    client.submit_form("/data/airports", "do=register&minimum_for_all=40").lacks("unregistered");
    assert_eq!(
        asked(&server, "SELECT count(*) FROM airports WHERE minimum_ground_time = '40 minutes'"),
        "2"
    );
    let text = client.open("/data/airplanes?sort=-minimum_ground_time").text();
    assert!(text.find("D-CCCC") < text.find("D-AAAA"), "{text}");
    for table in ["rotations?sort=-aircraft", "airplane_rotations?sort=rotation"] {
        client.open(&format!("/data/{table}")).shows(&["Shuttle", "Mon 2 Nov 2026 06:00"]);
    }
}

#[test]
fn plan_never_executes_a_write() {
    let (server, client) = shuttle();
    let plan = |sql: &str| {
        client.submit_form("/sql", &format!("give=plan&write=on&sql={}", sql.replace(' ', "+")))
    };
    plan("DELETE FROM legs").shows(&["Delete on legs", "it was not executed"]);
    plan("WITH gone AS (DELETE FROM legs RETURNING id) SELECT * FROM gone").lacks("actual time");
    plan("SELECT 1; COMMIT; DELETE FROM legs")
        .shows(&["cannot show the plan of several statements"]);
    plan("(ANALYZE) DELETE FROM legs").shows(&["syntax error"]);
    plan("SELECT * FROM legs;").shows(&["actual time"]);
    assert_eq!(asked(&server, "SELECT count(*) FROM legs"), "28");
}

#[test]
fn only_the_switch_allows_changes_on_the_sql_page() {
    let (server, client) = shuttle();
    for escape in [
        "RESET ALL",
        "RESET ALL; COMMIT",
        "DISCARD ALL",
        "SET default_transaction_read_only TO off",
        "BEGIN READ WRITE",
    ] {
        let form = format!("sql={escape}; DELETE FROM legs; COMMIT");
        client.submit_form("/sql", &form).shows(&["read-only transaction"]);
    }
    assert_eq!(asked(&server, "SELECT count(*) FROM legs"), "28");

    client.submit_form("/sql", "write=on&sql=DELETE FROM legs");
    assert_eq!(asked(&server, "SELECT count(*) FROM legs"), "0");
}

#[test]
fn the_sql_page_shows_the_results_before_an_error() {
    let (server, client) = shuttle();
    let run = |key: &str, sql: &str| {
        client.submit_form("/sql", &format!("write=on&submission={key}&sql={sql}; SELECT typo"))
    };

    let page = run("first", "DELETE FROM legs");
    page.shows(&["42703", "were rolled back", "DELETE 28"]).lacks("was committed");

    let sql = "BEGIN; DELETE FROM legs WHERE flight_number = 100; COMMIT; SELECT 6 * 7";
    let page = run("second", sql);
    page.shows(&["42703", "was committed before the error", "DELETE 14", "were rolled back"]);
    run("second", sql).shows(&["already saved"]);
    assert_eq!(asked(&server, "SELECT count(*) FROM legs"), "14");
}

#[test]
#[ignore = "slow"]
fn changes_page_fits_a_narrow_window_and_sorts() {
    let (server, _) = shuttle();
    asked(&server, &format!("SET rotabase.note = '{}'; {LONG_TURN}", "terminal".repeat(20)));
    let browser = enter(&server);
    // A window of 1280 pixels at 200% zoom.
    browser.resize(640, 600);
    open_page(&server, &browser, "/changes");
    browser.wait_for_text("14 new");
    browser.wait("[document.documentElement, document.querySelector('.frame')].every(it => it.scrollWidth <= it.clientWidth)");
    let first_row = "document.querySelector('tbody tr').innerText.includes('terminal')";
    browser.wait(first_row);
    browser.wait("document.querySelector('th button')");
    browser.run("document.querySelector('th button').click()");
    browser.wait(&format!("!{first_row}"));
}

#[test]
fn violations_page_shows_the_findings_of_unassigned_legs() {
    let (server, client) = shuttle();
    asked(&server, LONG_TURN);
    client.open("/violations").lacks("Further findings");

    let through = "UPDATE legs SET rotation_id = NULL, flight_number = 100, leg_sequence = flight_number - 99";
    for days in ["day_of_origin > '2026-11-08'", "rotation_id IS NOT NULL"] {
        asked(&server, &format!("{through} WHERE {days}"));
        for path in ["/violations", "/violations/further"] {
            client.open(path).shows(&["Short through stop: RB100 FRA-MUC"]).lacks("No violations");
        }
    }
    let first = asked(&server, "SELECT id FROM legs ORDER BY departure_time LIMIT 1");
    assert!(client.open("/violations").link("leg=").contains(&first));

    asked(&server, "CREATE VIEW schedule_findings AS SELECT 1");
    client.open("/violations").shows(&["schedule_findings is unavailable", "28 unassigned legs"]);
}
