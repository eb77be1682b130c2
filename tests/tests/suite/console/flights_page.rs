//! Tests of the Flights page. Each preview is compared with the state in SQL after saving.

use rotabase_tests::server::Server;

use super::forms::{Page, shuttle, shuttle_on};
use super::{Client, asked};

/// The form for RB100 as it is, without the days to which it applies.
const RB100: &str =
    "flight=RB100&sequence=1&origin=FRA&std=07:00&destination=MUC&sta=08:00&type=320&service=J";
const WEEKDAYS: &str = "from=2026-11-02&to=2026-11-15&day1=on&day2=on&day3=on&day4=on&day5=on";
const CHANGES: &str = "SELECT count(*) FROM changes";

fn save(client: &Client, path: &str, fields: &str, preview: &Page) -> Page {
    client.submit_form(path, &format!("{fields}&{}", preview.confirmation()))
}

#[test]
fn flights_are_listed_filtered_and_sorted_by_series() {
    let (server, client) = shuttle();
    asked(
        &server,
        "DELETE FROM legs WHERE flight_number = 101 AND extract(isodow FROM day_of_origin) NOT IN (1, 3, 5)",
    );
    client.open("/flights").shows(&[
        "RB100 Mon 2 Nov – Sun 15 Nov 2026 1234567 FRA–MUC 07:00 06:00Z 08:00 07:00Z 1:00 320 J 14",
        "RB101 Mon 2 Nov – Fri 13 Nov 2026 1.3.5.. MUC–FRA",
    ]);
    for filter in [
        "flight=rb100",
        "flight=100",
        "from=2026-11-14",
        "flight=RB&airport=muc&type=320&from=2026-11-14",
    ] {
        client.open(&format!("/flights?{filter}")).shows(&["RB100"]).lacks("RB101");
    }
    client.open("/flights?airport=HAM").shows(&["No flights match the filter."]);
    client.open("/flights?from=2026-02-30").shows(&["Period from is not a valid date"]);
    for column in [
        "flight", "period", "days", "route", "std", "sta", "block", "type", "service", "legs",
        "unknown",
    ] {
        client.open(&format!("/flights?sort=-{column}")).shows(&["RB100", "RB101"]);
    }
    let text = client.open("/flights?sort=-std").text();
    assert!(text.find("RB101") < text.find("RB100"), "{text}");

    asked(&server, "CREATE ROLE guest LOGIN; GRANT SELECT ON ALL TABLES IN SCHEMA public TO guest");
    Client::with_key(&server, "guest")
        .open("/flights")
        .shows(&["RB100"])
        .lacks("Edit")
        .lacks("New flight");
}

#[test]
fn a_new_series_keeps_its_local_times_across_a_clock_change() {
    let (server, client) = shuttle();
    let fields = "flight=x1+20&sequence=1&origin=fra&std=2330&destination=XRY&sta=1:05&sta_day=1&type=321&service=C\
        &from=2026-10-19&to=2026-10-28&day1=on&day3=on";
    let preview = client.submit_form("/flights/new", fields).shows(&[
        "4 legs would be added.",
        "New X120 Mon 19 Oct – Wed 21 Oct 2026 1.3.... FRA–XRY 23:30 21:30Z 01:05+1",
        "New X120 Mon 26 Oct – Wed 28 Oct 2026 1.3.... FRA–XRY 23:30 22:30Z 01:05+1",
        "XRY has no time zone",
    ]);
    let stored = "SET TimeZone = 'UTC'; SELECT string_agg(to_char(departure_time, 'DD HH24:MI') || to_char(arrival_time, '-DD HH24:MI'),
        ', ' ORDER BY departure_time) FROM legs WHERE carrier = 'X1' AND flight_number = 20 AND service_type = 'C'";
    assert_eq!(asked(&server, "SELECT count(*) FROM legs"), "28");
    save(&client, "/flights/new", fields, &preview).shows(&["Saved: X120 added, 4 days."]);
    let times = asked(&server, stored);
    assert!(
        times.ends_with(
            "19 21:30-20 01:05, 21 21:30-22 01:05, 26 22:30-27 01:05, 28 22:30-29 01:05"
        ),
        "{times}"
    );

    // A resubmitted form would create duplicates, which the preview did not show.
    save(&client, "/flights/new", fields, &preview)
        .shows(&["Nothing was saved", "8 violations would be added"]);
    assert_eq!(asked(&server, "SELECT count(*) FROM legs"), "32");
}

#[test]
fn an_edit_of_some_days_equals_its_preview() {
    let (server, client) = shuttle_on(Server::start_sharded());
    let path = client.open("/flights?flight=RB100").link("/flights/edit");
    client.open(&path).shows(&["Edit RB100 FRA–MUC"]);
    client.submit_form(&path, &format!("{RB100}&{WEEKDAYS}")).shows(&["Nothing would change."]);
    let fields =
        format!("{}&{WEEKDAYS}&note=slots", RB100.replace(":00", ":20").replace("320", "321"));
    let changes = asked(&server, CHANGES);
    let preview = client.submit_form(&path, &fields).shows(&[
        "10 legs would be changed.",
        "12345.. FRA–MUC 07:20 06:20Z 08:20 07:20Z 1:00 321",
        "Type mismatch on 10 legs",
        "10 violations would be added",
        "Ground time at MUC 0:40, minimum 0:45 RB100/02NOV FRA–MUC → RB101/02NOV MUC–FRA Mon 2 Nov – Fri 13 Nov 2026 12345.. 10",
    ]);
    assert_eq!(asked(&server, CHANGES), changes);
    save(&client, &path, &fields, &preview)
        .shows(&["Saved: RB100 retimed +20 min, type set to 321, 10 days."]);
    let state = "SELECT (SELECT legs FROM changes WHERE note = 'slots'), (SELECT count(*) FROM schedule_violations),
        (SELECT count(*) FROM type_mismatches), (SELECT count(*) FROM legs WHERE (departure_time AT TIME ZONE 'UTC')::time = '06:20')";
    assert_eq!(asked(&server, state), "10|10|10|10");
}

#[test]
fn a_copy_and_a_cancellation_equal_their_previews() {
    let (server, client) = shuttle();
    let list = client.open("/flights?flight=RB100");
    let (copy, cancel) = (list.link("/flights/copy"), list.link("/flights/cancel"));
    let fields = format!(
        "{}&from=2026-11-02&to=2026-11-29&day1=on&rate=2",
        RB100.replace("RB100", "RB102A")
    );
    let preview = client.submit_form(&copy, &fields).shows(&["2 legs would be added.", "RB102A"]);
    save(&client, &copy, &fields, &preview).shows(&["Saved: RB102A added, 2 days."]);
    let copied = "SELECT string_agg(day_of_origin::text, ' ' ORDER BY day_of_origin) FROM open_legs WHERE suffix = 'A'";
    assert_eq!(asked(&server, copied), "2026-11-02 2026-11-16");

    client.open(&cancel).shows(&["14 legs would be cancelled."]);
    let preview = client
        .submit_form(&cancel, WEEKDAYS)
        .shows(&["10 legs would be cancelled.", "9 violations would be added"]);
    // Another user cancels one of the legs first, so the preview is outdated.
    asked(&server, "DELETE FROM legs WHERE flight_number = 100 AND day_of_origin = '2026-11-15'");
    let preview = save(&client, &cancel, WEEKDAYS, &preview).shows(&[
        "Nothing was saved",
        "10 legs would be cancelled.",
        "9 violations would be added",
    ]);
    save(&client, &cancel, WEEKDAYS, &preview).shows(&["Saved: RB100 cancelled, 10 days."]);
    let state = "SELECT count(*), (SELECT count(*) FROM schedule_violations) FROM legs WHERE flight_number = 100";
    assert_eq!(asked(&server, state), "3|10");
}

#[test]
fn invalid_forms_are_rejected_with_a_reason() {
    let (server, client) = shuttle();
    let path = client.open("/flights?flight=RB100").link("/flights/edit");
    let changes = asked(&server, CHANGES);
    for (valid, invalid, message) in [
        ("std=07:00", "std=25:00", "STD (local) is not a valid time"),
        ("flight=RB100", "flight=%C3%84", "is not a valid flight"),
        ("to=2026-11-15", "to=2026-11-01", "the period ends before it starts"),
        ("to=2026-11-15", "to=2026-12-15", "the selected days lie outside the series"),
        ("&day", "&other", "no day of operation is selected"),
        ("sta=08:00", "sta=09:30", "overlap"),
    ] {
        let page = client
            .submit_form(&path, &format!("{RB100}&{WEEKDAYS}&do=save").replace(valid, invalid));
        assert!(page.0.status >= 400, "{invalid}");
        page.shows(&[message]);
    }
    assert_eq!(client.get("/flights/edit?leg=none").status, 404);
    assert_eq!(asked(&server, CHANGES), changes);
}
