//! Tests that the previews of overlaps, imports, tail assignments, minimums and undos equal their outcomes.

use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};
use serde_json::json;

use super::forms::{Page, shuttle, shuttle_on};
use super::{Client, asked, empty};

const OVERLAPS: &str = "SELECT count(*) FROM schedule_violations WHERE kind = 'airplane'";
const ASSIGN: &str =
    "INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-AAAA', 'Extra')";
const UNAFFECTED: &str = "No violations would be added or resolved.";
const IMPORT: &str = "/data/load?format=ssim&replace=true";

/// Adds the unassigned rotation `Extra`, which flies during the shuttle's, and returns its id.
fn add_extra(server: &Server) -> String {
    const EXTRA: &str = "INSERT INTO rotations (name) VALUES ('Extra');
        INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
            departure_time, arrival_time, aircraft_type)
        SELECT id, 'RB', 200, '2026-11-03', 'FRA', 'MUC', '2026-11-03 12:00Z', '2026-11-03 13:00Z', '320'
        FROM rotations WHERE name = 'Extra'";
    asked(server, EXTRA);
    asked(server, "SELECT id FROM rotations WHERE name = 'Extra'")
}

/// Returns an SSIM file in which each flight of carrier XY operates on two Mondays.
fn mondays(flights: &[u32]) -> String {
    let record = |flight: &u32| Record {
        flight: *flight,
        variation: 1,
        sequence: 1,
        period: ("02NOV26", "09NOV26", "1      "),
        airports: ("FRA", "MUC"),
        minutes: (480, 540),
        aircraft_type: "320",
    };
    ssim::file("XY", "02NOV26", "15NOV26", &flights.iter().map(record).collect::<Vec<_>>())
}

fn confirm_import(client: &Client, path: &str, file: &str, preview: &Page) -> Page {
    client.submit_form(&format!("{path}&{}", preview.confirmation()), file)
}

#[test]
fn overlaps_are_previewed_only_when_they_are_added_or_resolved() {
    let (server, client) = shuttle();
    let extra = add_extra(&server);
    let assign = format!("/data/rotations/assign?key={extra}&registration=D-AAAA");
    let preview =
        client.open(&assign).shows(&["1 violation would be added", "Overlapping rotations"]);
    client.submit_form(&assign, &preview.confirmation()).shows(&["Saved:"]);
    assert_eq!(asked(&server, OVERLAPS), "1");

    client.open("/data/airplanes/delete?key=D-BBBB").shows(&[UNAFFECTED]);
    client.open("/data/airports/delete?key=MUC").shows(&[UNAFFECTED]);
    client
        .open(&format!("/data/rotations/delete?key={extra}"))
        .shows(&["1 violation would be resolved", "Overlapping rotations"])
        .lacks("would be added");
}

#[test]
fn imports_and_the_board_preview_overlaps() {
    let (server, client) = shuttle();
    add_extra(&server);
    let on_board = |sql: &str| {
        let change = json!({ "statements": [{ "sql": sql }], "preview": true, "effects": true });
        client.post("/api/change", &change).json()["effects"]["counts"]["violations"].clone()
    };
    assert_eq!(on_board(ASSIGN), json!({ "new": { "airplane": 1 }, "resolved": {} }));
    let (path, file) = ("/data/load?format=auto", "Aircraft,Rotation\nD-AAAA,Extra\n");
    let preview = client
        .submit_form(&format!("{path}&preview=true"), file)
        .shows(&["1 violation would be added", "Overlapping rotations"]);
    confirm_import(&client, path, file, &preview).shows(&["The file was imported."]);
    assert_eq!(asked(&server, OVERLAPS), "1");

    let unrelated = "UPDATE legs SET service_type = 'C' WHERE flight_number = 200";
    assert_eq!(on_board(unrelated), json!({ "new": {}, "resolved": {} }));
    client
        .submit_form(&format!("{path}&preview=true"), "Registration,Type\nD-CCCC,320\n")
        .shows(&[UNAFFECTED]);
}

#[test]
fn an_import_is_saved_only_with_the_outcome_of_its_preview() {
    const FLIGHTS: &str = "SELECT DISTINCT flight_number FROM legs WHERE carrier = 'XY' ORDER BY 1";
    let (server, client) = shuttle_on(Server::start_sharded());
    client.submit_form(IMPORT, &mondays(&[1])).shows(&["The file was imported."]);
    let file = mondays(&[1, 2]);
    let preview = client.submit_form(&format!("{IMPORT}&preview=true"), &file).shows(&[
        "2 new",
        "0 cancelled",
        "Mon 2 Nov – Mon 9 Nov 2026",
    ]);

    assert_eq!(client.submit_form("/api/load?format=ssim", &mondays(&[1, 3])).0.status, 200);
    let preview = confirm_import(&client, IMPORT, &file, &preview).shows(&[
        "Nothing was saved",
        "2 legs cancelled",
        "XY3 FRA–MUC Cancelled",
    ]);
    assert_eq!(asked(&server, FLIGHTS), "1\n3");

    // A change that does not affect the outcome leaves the preview valid.
    asked(&server, "UPDATE legs SET service_type = 'C' WHERE flight_number = 100");
    confirm_import(&client, &format!("{IMPORT}&note=winter"), &file, &preview)
        .shows(&["The file was imported. View or undo", "2 legs cancelled"]);
    assert_eq!(asked(&server, FLIGHTS), "1\n2");
    assert_eq!(asked(&server, "SELECT legs FROM changes WHERE note = 'winter'"), "4");
}

#[test]
#[ignore = "slow"]
fn tail_assignments_equal_their_previews() {
    const LIST: &str = "/data/airplane_rotations";
    let (server, client) = shuttle();
    let extra = add_extra(&server);
    assert!(client.get(LIST).body.contains(&format!("action=\"{LIST}/preview\"")));
    let add = |registration: &str| {
        format!("{LIST}/preview?do=insert&registration={registration}&rotation=Extra")
    };
    client.open(&add("D-BBBB")).shows(&["Type mismatch on 1 leg", UNAFFECTED]);
    assert_eq!(client.get(&add("D-NONE")).status, 400);
    let preview = client.open(&add("d-aaaa")).shows(&[
        "Assign rotation Extra to D-AAAA?",
        "1 leg would be flown by D-AAAA.",
        "1 violation would be added",
    ]);
    client.submit_form(&add("d-aaaa"), "do=save&seen=0").shows(&["Nothing was saved"]);
    assert_eq!(asked(&server, OVERLAPS), "0");
    let list = client.submit_form(&add("d-aaaa"), &preview.confirmation()).shows(&["Saved:"]);
    assert_eq!(asked(&server, OVERLAPS), "1");

    let unassign = list.link(&format!("key=D-AAAA%20{extra}"));
    let preview = client
        .open(&unassign)
        .shows(&["Unassign rotation Extra from D-AAAA?", "1 violation would be resolved"]);
    assert_eq!(asked(&server, OVERLAPS), "1");
    client.submit_form(&unassign, &preview.confirmation()).shows(&["Saved:"]);
    assert_eq!(asked(&server, OVERLAPS), "0");
    client.open(&unassign).shows(&["another user has changed or deleted this row"]);

    // A request to the table itself needs no preview.
    client.submit_form(LIST, "do=insert&registration=D-AAAA&rotation=Extra");
    assert_eq!(asked(&server, OVERLAPS), "1");
    client.submit_form(LIST, &format!("do=delete&key=D-AAAA+{extra}&revision=0"));
    assert_eq!(asked(&server, OVERLAPS), "0");
}

#[test]
fn a_minimum_ground_time_is_previewed_if_it_adds_violations() {
    const LIST: &str = "/data/airports";
    let (server, client) = shuttle();
    let form = |minimum: &str, revision: u32| {
        format!(
            "do=update&key=MUC&revision={revision}&minimum_ground_time={minimum}&time_zone=Vienna"
        )
    };
    client.submit_form(LIST, &form("50", 1)).shows(&["Saved:", "Europe/Vienna"]);
    let preview =
        client.submit_form(LIST, &form("1:30", 2)).shows(&["14 violations would be added"]);
    let state = "SELECT minimum_ground_time, (SELECT count(*) FROM schedule_violations) FROM airports WHERE code = 'MUC'";
    assert_eq!(asked(&server, state), "00:50:00|0");
    client
        .submit_form(LIST, &format!("{}&{}", preview.confirmation(), form("1:30", 2)))
        .shows(&["Saved:"]);
    assert_eq!(asked(&server, state), "01:30:00|14");
    client
        .submit_form(LIST, "do=insert&code=MUC")
        .shows(&["Airport MUC already exists."])
        .lacks("Key (");
}

#[test]
fn a_swap_and_its_undo_count_the_legs_that_change_aircraft() {
    let (server, client) = shuttle();
    let change = asked(
        &server,
        "BEGIN; DELETE FROM airplane_rotations; INSERT INTO airplane_rotations (registration, \
             rotation) VALUES ('D-BBBB', 'Shuttle');
         COMMIT; SELECT id FROM changes ORDER BY changed_at DESC LIMIT 1",
    );
    client.open("/changes").shows(&["28 legs change aircraft (D-AAAA → D-BBBB)"]);
    let page = format!("/changes/{}", change.lines().last().unwrap());
    let undo =
        client.open(&page).shows(&["28 legs change aircraft (D-AAAA → D-BBBB)"]).link("/undo");
    client.open(&undo).shows(&["28 legs change aircraft (D-BBBB → D-AAAA)"]);

    asked(&server, "DELETE FROM legs WHERE day_of_origin < '2026-11-05'");
    asked(&server, "DELETE FROM airplanes WHERE registration = 'D-BBBB'");
    let left = asked(&server, "SELECT legs FROM rotations WHERE name = 'Shuttle'");
    asked(&server, "DELETE FROM legs; DELETE FROM rotations");
    let unassigned = format!("{left} legs unassigned from D-BBBB");
    client.open("/changes").shows(&["28 legs change aircraft (D-AAAA → D-BBBB)", &unassigned]);
}

#[test]
fn an_import_names_its_file_and_previews_the_edits_that_it_overrules() {
    let (server, client) = shuttle();
    client.submit_form(&format!("{IMPORT}&file=week+45.ssim"), &mondays(&[1, 2]));
    client.open("/changes").shows(&["Import of week 45.ssim: XY1, XY2 added"]);
    asked(
        &server,
        "CREATE ROLE ben; GRANT ALL ON legs TO ben; SET SESSION AUTHORIZATION ben;
         UPDATE legs SET arrival_time = arrival_time + '10 min' WHERE flight_number = 2",
    );
    let later = mondays(&[1, 2]).replace("09000900", "09300930");
    client.submit_form(&format!("{IMPORT}&preview=true"), &later).shows(&[
        "The file overrules planners' edits of 2 legs",
        "XY2 FRA–MUC retimed STA +0:20 ben Mon 2 Nov – Mon 9 Nov 2026 2",
    ]);
}

#[test]
fn an_import_previews_the_changes_that_an_asm_suppresses_and_can_accept_them() {
    let (server, client) = shuttle();
    client.submit_form(IMPORT, &mondays(&[1, 2]));
    client.submit_form("/data/load?format=messages", "ASM\nLT\nEQT\nXY002/09NOV26\nJ 321 Y\n");
    client
        .submit_form(&format!("{IMPORT}&preview=true"), &mondays(&[1]))
        .shows(&["XY2/09NOV26 FRA-MUC is not cancelled.", "Revert edits and ASMs"]);

    client.submit_form(&format!("{IMPORT}&revert=true"), &mondays(&[1]));
    assert_eq!(asked(&server, "SELECT count(*) FROM legs WHERE carrier = 'XY'"), "2");
}

#[test]
fn the_sql_page_shows_the_output_of_copy() {
    let (_server, client) = shuttle();
    let page = client
        .submit_form("/sql", "sql=COPY (SELECT lower(code) FROM airports ORDER BY 1) TO STDOUT");
    page.shows(&["fra muc", "COPY 2"]);
}

#[test]
fn a_city_selects_its_time_zone_or_the_error_names_the_airport() {
    let (_server, client) = empty();
    let resolve = |fields: &str| client.submit_form("/data/airports/zones", fields);
    let body = resolve("FCO=Rome&JFK=new+york&FRA=Europe/Berlin").0.body;
    for (airport, zone) in
        [("FCO", "Europe/Rome"), ("JFK", "America/New_York"), ("FRA", "Europe/Berlin")]
    {
        assert!(body.contains(&format!("name=\"{airport}\" value=\"{zone}\"")), "{body}");
    }
    assert!(resolve("").0.body.contains("data-state=\"resolved\""));
    resolve("FCO=Rome&KGS=Kos").shows(&["no time zone matches \"Kos\" for airport KGS"]);
    resolve("IST=Istanbul").shows(&["for airport IST", "Asia/Istanbul, Europe/Istanbul"]);
}

#[test]
fn a_role_that_cannot_read_the_fleet_gets_the_same_preview() {
    let (server, owner) = shuttle();
    asked(
        &server,
        "CREATE ROLE ben LOGIN; GRANT SELECT ON legs TO ben; GRANT ALL ON airports TO ben",
    );
    for client in [owner, Client::with_key(&server, "ben")] {
        client
            .submit_form("/data/airports", "do=update&key=MUC&revision=1&minimum_ground_time=90")
            .shows(&["14 violations would be added", "Ground time at MUC 1:00, minimum 1:30"]);
    }
}

#[test]
fn losses_come_first_and_are_listed_in_a_large_change() {
    const CHANGE: &str = "
        INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
            SELECT rotation_id, carrier, flight_number, day_of_origin - days, departure_airport, arrival_airport,
                departure_time - days * interval '1 day', arrival_time - days * interval '1 day' FROM legs, (VALUES (14), (28)) AS earlier (days);
        DELETE FROM legs WHERE day_of_origin = '2026-11-15';
        UPDATE legs SET rotation_id = NULL WHERE day_of_origin = '2026-11-13' AND flight_number = 101";
    let (_server, client) = shuttle();
    let change = json!({ "statements": [{ "sql": CHANGE }], "preview": true, "effects": true, "drawn_around": "2026-11-13T00:00Z" });
    let effects = &client.post("/api/change", &change).json()["effects"];
    let facts = [
        ("3 departed legs affected", true),
        ("2 legs cancelled", true),
        ("1 leg left unassigned", true),
        ("1 new station mismatch", true),
        ("56 legs added", false),
    ];
    assert_eq!(
        effects["facts"],
        json!(facts.map(|(text, is_loss)| json!({ "text": text, "is_loss": is_loss })))
    );
    let losses = effects["legs"].as_array().unwrap().iter().filter_map(|it| it["loss"].as_str());
    assert_eq!(losses.collect::<Vec<_>>(), ["unassigned", "cancelled", "cancelled"]);
    assert_eq!(effects["drawn"][0]["after"]["day"], "2026-11-13");
    assert_eq!(effects["violations"][0]["pattern"]["leg"], json!(["RB100", "FRA", "MUC"]));
}
