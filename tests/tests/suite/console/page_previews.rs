//! Tests that the previews of overlaps, imports, tail assignments and copied series equal their outcomes.

use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};
use serde_json::json;

use super::forms::{Page, shuttle, shuttle_on};
use super::{Client, asked};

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
    let flight = "flight=RB300&sequence=1&origin=FRA&std=07:00&destination=MUC&sta=08:00&service=J\
        &from=2026-11-02&to=2026-11-02&day1=on";
    client.submit_form("/flights/new", flight).shows(&[UNAFFECTED]);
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
        "2 cancelled",
        "XY3 FRA–MUC Cancelled",
    ]);
    assert_eq!(asked(&server, FLIGHTS), "1\n3");

    // A change that does not affect the outcome leaves the preview valid.
    asked(&server, "UPDATE legs SET service_type = 'C' WHERE flight_number = 100");
    confirm_import(&client, &format!("{IMPORT}&note=winter"), &file, &preview)
        .shows(&["The file was imported. View or undo", "2 cancelled"]);
    assert_eq!(asked(&server, FLIGHTS), "1\n2");
    assert_eq!(asked(&server, "SELECT legs FROM changes WHERE note = 'winter'"), "4");
}

#[test]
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
fn a_copy_warns_if_a_clock_change_alters_its_block_time() {
    let (server, client) = shuttle();
    let copy = client.open("/flights?flight=RB100").link("/flights/copy");
    let fields = "flight=RB100&sequence=1&origin=FRA&std=07:00&destination=MUC&sta=08:30&type=320&service=J\
        &from=2026-10-19&to=2026-10-26&day1=on";
    client
        .submit_form(&copy, fields)
        .shows(&["2 legs would be added."])
        .lacks("block time")
        .lacks("time zone");
    asked(&server, "UPDATE airports SET time_zone = NULL WHERE code = 'MUC'");
    client.submit_form(&copy, fields).shows(&[
        "The block time changes from 1:30 to 2:30",
        "MUC has no time zone, so it keeps the UTC offset of the selected series",
    ]);
}

#[test]
fn a_city_selects_its_time_zone_or_the_error_names_the_airport() {
    let server = Server::start();
    let client = Client::with_key(&server, "rotabase");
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
