//! Complete schedules in workbooks, through the import routes.

use rotabase_tests::http;

use super::files::{assert_rejected, export, upload};
use super::import_page::choose;
use super::round_trips::on_page;
use super::sheets::workbook;
use super::{CLOSE, asked, empty, enter_as};

const HEADINGS: &str = "Flight,Date,From,To,STD (local),STA (local)";
const COMPLETE: &str = "complete=2027-11-01/2027-11-07";

/// Returns a sheet with one leg for each flight.
pub(super) fn sheet(flights: &[u32]) -> String {
    let rows = flights.iter().map(|it| format!("RB{it},2027-11-0{it},FRA,MUC,08:00,09:00\n"));
    format!("{HEADINGS}\n{}", rows.collect::<Vec<_>>().concat())
}

#[test]
fn the_sheets_of_a_workbook_form_one_schedule_in_one_change() {
    const LEGS: &str =
        "SELECT string_agg(format('%s/%s/%s %s', flight_number, to_char(day_of_origin, 'DD'),
        leg_sequence, rotation_id IS NOT NULL), ', ' ORDER BY departure_time) FROM legs";
    let (server, client) = empty();
    let version = |flights: &[u32], headings: &str| {
        workbook(&[
            ("Lines", "Rotation,Flight,From,Date\nA,RB9,XXA,2027-11-06", &[]),
            ("Home", &(sheet(flights) + "RB9,2027-11-06,FRA,XXA,22:00,23:30"), &[]),
            ("Abroad", &format!("{headings}\nRB9,2027-11-07,XXA,MUC,00:30,02:00"), &[]),
            ("Airports", "Airport,Time zone\nXXA,Europe/Berlin", &[]),
        ])
    };
    let load = |query: &str, flights: &[u32]| {
        let answer = upload(&client, query, &version(flights, HEADINGS));
        assert_eq!(answer.status, 200, "{}", answer.body);
    };

    load(COMPLETE, &[1, 2, 3]);
    load(COMPLETE, &[1, 3]);
    assert_eq!(asked(&server, LEGS), "1/01/1 f, 3/03/1 f, 9/06/1 f, 9/06/2 t");
    assert_eq!(asked(&server, "SELECT count(*) FROM changes"), "2");

    let unread = upload(&client, COMPLETE, &version(&[1, 3], "Qa,Qb,Qc,Qd,Qe,Qf"));
    assert_rejected(&unread, "22P04", "sheet \"Abroad\"");
}

#[test]
fn a_skipped_sheet_with_a_flight_needs_the_users_choice() {
    // {"sheets":{"B":{"table":""}}}
    const EXCLUSION: &str = "layout=%7B%22sheets%22:%7B%22B%22:%7B%22table%22:%22%22%7D%7D%7D";
    let (_server, client) = empty();
    let with = |name: &str, rows: &str| workbook(&[("A", &sheet(&[1]), &[]), (name, rows, &[])]);

    // A name in parentheses hides the sheet.
    for file in [with("(B)", &sheet(&[2])), with("B", "RB2,2027-11-02,FRA,MUC,08:00,09:00")] {
        assert_rejected(&upload(&client, COMPLETE, &file), "22P04", "seems to have flights");
        assert_eq!(upload(&client, &format!("{COMPLETE}&{EXCLUSION}"), &file).status, 200);
    }
    assert_eq!(upload(&client, COMPLETE, &with("(B)", "FRA,320\nMUC,321")).status, 200);
}

#[test]
fn a_save_without_a_preview_has_the_cancellation_limit() {
    let (server, client) = empty();
    let load = |query: &str, flights: &[u32]| {
        upload(&client, &format!("{COMPLETE}&{query}"), sheet(flights).as_bytes())
    };
    assert_eq!(load("", &[1, 2, 3]).status, 200);

    assert_eq!(load("preview=true", &[1]).status, 200);
    assert_rejected(&load("", &[1]), "22P04", "would cancel");
    assert_eq!(load("cancel_limit=2", &[1]).status, 200);
    assert_eq!(asked(&server, "SELECT flight_number FROM legs"), "1");
}

#[test]
fn a_preview_lists_the_affected_edits_and_the_other_carriers() {
    let (server, client) = empty();
    let first = sheet(&[1, 2, 3]) + "LH1,2027-11-01,FRA,MUC,08:00,09:00";
    assert_eq!(upload(&client, COMPLETE, first.as_bytes()).status, 200);
    asked(&server, "DELETE FROM legs WHERE flight_number = 2");
    asked(&server, "UPDATE legs SET aircraft_type = '321' WHERE flight_number = 3");

    let next = sheet(&[1]) + "RB3,2027-11-03,FRA,MUC,08:30,09:30";
    let headers = [("Cookie", client.cookie.as_str()), ("Sec-Fetch-Site", "same-origin"), CLOSE];
    let path = format!("/data/load?format=auto&preview=true&{COMPLETE}");
    let page = http::ask(client.port, "POST", &path, &headers, next.as_bytes()).body;

    // The page folds the remarks about the reading away.
    let visible = page.split("How the file was read").next().unwrap();
    assert!(visible.contains("other carriers in the period: LH"), "{page}");
    for expected in [
        "2 edited or deleted legs",
        "RB2/02NOV27 FRA-MUC</b></td><td>deletion</td><td>Ended, because the file and",
        "RB3/03NOV27 FRA-MUC</b></td><td>edit of aircraft type</td><td>Kept",
    ] {
        assert!(page.contains(expected), "{expected}: {page}");
    }
    assert!(!page.contains("affected_edits()"), "{page}");
}

#[test]
fn only_a_ferry_flight_that_a_planner_has_edited_counts_as_omitted() {
    let (server, client) = empty();
    let file =
        sheet(&[1, 2, 3]).replace("STA (local)", "STA (local),Type").replace("09:00", "09:00,320");
    assert_eq!(upload(&client, COMPLETE, file.as_bytes()).status, 200);
    asked(&server, "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-A', '320')");
    asked(&server, "UPDATE airplanes SET minimum_ground_time = '30 minutes'");
    asked(&server, "CALL plan_season(ferry_cost => 40)");
    assert_eq!(asked(&server, "SELECT count(*) FROM legs WHERE service_type = 'P'"), "2");
    client.open("/changes").shows(&["2 ferry flights added"]);

    let is_reported = || upload(&client, COMPLETE, file.as_bytes()).body.contains("the file omits");
    assert!(!is_reported());
    let review = export(&client, "schedule.ssim?check=true").body;
    assert!(review.contains("2 ferry flights") && review.contains("seats of 320"), "{review}");
    assert!(!review.contains("plan_season") && !review.contains("CONFIGURATIONS"), "{review}");

    asked(&server, "UPDATE legs SET flight_number = 77 WHERE service_type = 'P'");
    assert!(is_reported());
}

#[test]
fn a_preview_of_edits_lists_the_rows_that_would_revert_planners_work() {
    let (server, client) = empty();
    assert_eq!(upload(&client, COMPLETE, sheet(&[1, 2, 3]).as_bytes()).status, 200);
    asked(&server, "UPDATE legs SET arrival_time = '2027-11-01 08:10Z' WHERE flight_number = 1");
    asked(&server, "DELETE FROM legs WHERE flight_number = 2");

    let page = on_page(&client, "preview=true", sheet(&[1, 2, 3]).as_bytes());
    assert!(page.contains("has 2 conflicts") && !page.contains("overrules"), "{page}");
    let page = on_page(&client, "preview=true&accept=RB1", sheet(&[1, 2, 3]).as_bytes());
    assert!(page.contains("edits of 1 leg"), "{page}");
}

#[test]
fn skipped_legs_and_questions_have_readable_dates() {
    const SECOND: &str = "RB9,2027-11-03,MUC,FCO,00:30,02:00";
    let (_server, client) = empty();
    let both = format!("{HEADINGS}\nRB9,2027-11-02,FRA,MUC,22:00,23:00\n{SECOND}");
    assert_eq!(upload(&client, COMPLETE, both.as_bytes()).status, 200);
    let page =
        on_page(&client, "complete=2027-11-03/2027-11-07", (sheet(&[4]) + SECOND).as_bytes());
    assert!(page.contains("RB9: 1 leg, Wed 3 Nov 2027"), "{page}");

    let check =
        b"Registration,Start,End,Airport\nD-A,2027-11-02 20:00:00.000,2027-11-03 02:00:00.000,FRA";
    let page = on_page(&client, "", check);
    assert!(page.contains("2027-11-02 20:00&quot; in line 2"), "{page}");
}

#[test]
fn a_preview_has_the_days_as_read_and_the_day_that_a_partial_schedule_drops() {
    let (_server, client) = empty();
    let timetable = |days: &str| {
        format!(
            "Flight,From,To,STD (UTC),STA (UTC),Period,Days\nRB1,FRA,MUC,08:00,09:00,2027-11-01/2027-11-07,{days}"
        )
    };
    assert_eq!(upload(&client, COMPLETE, timetable("1...5..").as_bytes()).status, 200);

    let page = on_page(&client, "preview=true&partial=true", timetable(".2..5..").as_bytes());
    let visible = page.split("How the file was read").next().unwrap();
    for expected in ["&quot;.2..5..&quot; as Tue, Fri", "has 1 conflict", "RB1</b>, Mon 1 Nov 2027"]
    {
        assert!(visible.contains(expected), "{expected}: {page}");
    }
}

#[test]
fn the_warning_about_a_boundary_has_no_ids_and_no_claim_of_a_retiming() {
    let (server, client) = empty();
    let first = sheet(&[1]) + "RB9,2027-11-07,FRA,MUC,22:50,23:50";
    assert_eq!(upload(&client, COMPLETE, first.as_bytes()).status, 200);
    asked(&server, "UPDATE legs SET aircraft_type = '321' WHERE flight_number = 9");

    let page = on_page(&client, &format!("preview=true&{COMPLETE}"), sheet(&[1]).as_bytes());
    for expected in ["RB9/07NOV27 FRA-MUC is cancelled, and", "matters only if the adjacent period"]
    {
        assert!(page.contains(expected), "{expected}: {page}");
    }
}

const ASSIGNED: &str = "Flight,Date,From,To,STD (local),STA (local),Registration
RB1,2027-11-01,FRA,MUC,08:00,09:00,D-RBAA
RB2,2027-11-01,MUC,FRA,10:00,11:00,D-RBAA
";

/// Counts the assigned legs, the filed ones and the changes.
const FILED: &str = "SELECT (SELECT count(*) FROM airplane_legs), (SELECT count(*) FROM filed_legs), (SELECT count(*) FROM changes)";

#[test]
#[ignore = "slow"]
fn the_form_files_a_first_sheet_for_a_role_that_cannot_read_filings() {
    const ROLE: &str = "CREATE ROLE ben LOGIN;
        GRANT SELECT, INSERT, UPDATE, DELETE ON legs, airplanes, rotations, airplane_rotations TO ben";
    let (server, _client) = empty();
    asked(&server, ROLE);

    let (browser, directory) = (enter_as(&server, "ben", ""), tempfile::tempdir().unwrap());
    browser.press("Data");
    choose(&browser, &directory, "first.csv", ASSIGNED);
    browser.click("#decision:not([hidden]) #accept");
    browser.wait("location.pathname === '/'");
    assert_eq!(asked(&server, FILED), "2|2|1");
}

#[test]
fn an_export_without_automatic_ferry_flights_has_complete_days() {
    let (server, client) = empty();
    let file =
        sheet(&[1, 2, 3]).replace("STA (local)", "STA (local),Type").replace("09:00", "09:00,320");
    assert_eq!(upload(&client, COMPLETE, file.as_bytes()).status, 200);
    asked(&server, "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-A', '320')");
    asked(&server, "UPDATE airplanes SET minimum_ground_time = '30 minutes'");
    asked(&server, "CALL plan_season(ferry_cost => 40)");
    let legs = || asked(&server, "SELECT * FROM legs ORDER BY id");
    let before = legs();

    let exported =
        |clauses: &str| server.psql_with(&["-qAt"], &format!("COPY ssim TO STDOUT {clauses};"));
    let reload = |text: &str| {
        assert_eq!(upload(&client, "replace=true", text.as_bytes()).status, 200);
    };
    for clauses in [
        "WHERE service_type <> 'P'",
        "(TIME_MODE utc) WHERE service_type = 'J' AND day_of_origin BETWEEN '2027-11-01' AND '2027-11-03'",
    ] {
        let output = exported(clauses);
        assert!(!output.out.contains("INCOMPLETE"), "{output:?}");
        assert_eq!(output.out.lines().filter(|it| it.starts_with('2')).count(), 1, "{output:?}");
        assert!(output.err.contains("may cancel such flights"), "{output:?}");
        reload(&output.out);
        assert_eq!(legs(), before);
    }
    assert!(exported("WHERE departure_airport = 'FRA'").out.contains("INCOMPLETE"));

    // Another system's copy files the ferry flights, so a later file could cancel them.
    reload(&exported("").out.replace("ROTABASE", "PARTNER "));
    let output = exported("WHERE service_type <> 'P'");
    assert!(output.out.contains("OMITS FERRY FLIGHTS"), "{output:?}");
    reload(&output.out);
    assert_eq!(legs(), before);
}
