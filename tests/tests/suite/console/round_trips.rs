//! Tests of files that leave the console and matter later: edited timetables, and successive downloads of messages.

use rotabase_tests::http::{self, Answer};

use super::files::{assert_rejected, contents, edited, export, import, replace, upload};
use super::forms::shuttle;
use super::{CLOSE, Client, asked, empty, enter, open_page};

const SERIES: &str = "SELECT flight_number, period_to, days_of_operation, std, aircraft_type, open_legs FROM flight_series ORDER BY 1, 2";
const RETIME: &str = "UPDATE legs SET departure_time = departure_time - interval '5 minutes'";
const TUESDAY: &str = "WHERE flight_number = 100 AND day_of_origin = '2026-11-03'";
const COUNT: &str = "SELECT count(*) FROM legs";

/// Returns the headings and the rows of both flights.
fn timetable(client: &Client) -> [String; 3] {
    let file = export(client, "timetable.csv?time_mode=local&stamps=true").body;
    file.lines().map(str::to_owned).collect::<Vec<_>>().try_into().unwrap()
}

fn load(client: &Client, query: &str, lines: &[&str]) -> Answer {
    upload(client, query, lines.join("\n").as_bytes())
}

/// Sends a file as the Data page does, and returns the result's HTML.
pub(super) fn on_page(client: &Client, query: &str, file: &[u8]) -> String {
    let headers = [("Cookie", client.cookie.as_str()), ("Sec-Fetch-Site", "same-origin"), CLOSE];
    let path = format!("/data/load?format=auto&update=true&{query}");
    http::ask(client.port, "POST", &path, &headers, file).body
}

#[track_caller]
fn between<'t>(text: &'t str, start: &str, end: &str) -> &'t str {
    let (_, rest) = text.split_once(start).unwrap_or_else(|| panic!("{start} is not in {text}"));
    rest.split_once(end).unwrap().0
}

#[test]
fn older_timetable_reverts_later_changes_only_with_overwrite() {
    let (server, client) = shuttle();
    let times = "SELECT departure_time FROM legs ORDER BY 1";
    let exported = asked(&server, times);
    for (mode, change) in [("utc", RETIME), ("local", "DELETE FROM legs")] {
        let file = export(&client, &format!("timetable.xlsx?time_mode={mode}")).bytes;
        // A timetable has no rotations, so it reverts no assignment.
        asked(&server, &format!("UPDATE legs SET rotation_id = NULL {TUESDAY}"));
        import(&client, &file);
        asked(&server, &format!("{change} {TUESDAY}"));
        let changed = contents(&server);
        assert_rejected(&upload(&client, "", &file), "40001", "RB100 has changed");
        assert!(upload(&client, "skip=true", &file).body.contains("1 row was skipped"));
        assert_eq!(contents(&server), changed);
        assert_eq!(upload(&client, "overwrite=true", &file).status, 200);
        assert_eq!(asked(&server, times), exported);
    }
}

#[test]
fn older_timetable_does_not_revert_a_corrected_utc_offset() {
    let (server, client) = shuttle();
    for (mode, column) in [("utc", "departure_utc_offset"), ("local", "arrival_utc_offset")] {
        let file = export(&client, &format!("timetable.xlsx?time_mode={mode}")).bytes;
        asked(&server, &format!("UPDATE legs SET {column} = 120 {TUESDAY}"));
        let corrected = format!("{COUNT} WHERE {column} = 120");

        let answer = upload(&client, "", &file);
        assert_eq!(asked(&server, &corrected), "1");
        assert_rejected(&answer, "40001", "RB100 has changed");

        assert_eq!(upload(&client, "overwrite=true", &file).status, 200);
        assert_eq!(asked(&server, &corrected), "0");
    }
}

#[test]
fn exported_row_replaces_its_series_and_a_removed_row_is_reported() {
    let (server, client) = shuttle();
    let [headings, out, back] = timetable(&client);
    let weekdays = out.replacen("1234567", "12345..", 1);
    let weekend = out.replacen("1234567", ".....67", 1);
    let split = load(&client, "", &[&headings, &weekdays, &weekend, &back]);
    let bad = weekend.replacen("MUC", "Munich", 1);
    let skipped = load(&client, "skip=true", &[&headings, &weekdays, &bad, &back]);
    assert_eq!((split.status, skipped.status, &*asked(&server, COUNT)), (200, 200, "28"));

    let shorter = weekdays.replacen("2026-11-15", "2026-11-08", 1).replacen("07:00", "06:50", 1);
    for _ in 0..2 {
        let answer = load(&client, "", &[&headings, &shorter]);
        assert!(answer.body.contains("1 exported row was removed"), "{}", answer.body);
        let expected =
            "100|2026-11-06|12345..|06:50:00|320|0\n101|2026-11-15|1234567|09:00:00|320|0";
        assert_eq!(asked(&server, SERIES), expected);
    }
}

#[test]
fn overlapping_retiming_offers_to_unassign_its_legs() {
    let (server, client) = shuttle();
    let [headings, out, back] = timetable(&client);
    let later = out.replacen("08:00", "09:30", 1).replacen("07:00", "08:30", 1);
    let file = [headings, later, back].join("\n");
    let page = on_page(&client, "preview=true", file.as_bytes());
    assert!(page.contains("to leave the overlapping legs unassigned"), "{page}");
    assert_eq!(load(&client, "skip=true", &[&file]).status, 200);
    assert!(asked(&server, SERIES).starts_with("100|2026-11-15|1234567|08:30:00|320|14\n"));
}

#[test]
fn unedited_workbook_keeps_filed_offsets_and_leg_sequences() {
    let (server, client) = shuttle();
    asked(&server, "UPDATE legs SET flight_number = 100, departure_utc_offset = 120");
    let before = contents(&server);
    for name in ["timetable", "legs", "schedule"] {
        import(&client, &export(&client, &format!("{name}.xlsx?time_mode=local")).bytes);
        assert_eq!(contents(&server), before, "{name}");
    }
}

#[test]
fn longer_period_does_not_overwrite_a_leg_that_was_added_since() {
    let (_server, client) = shuttle();
    let [headings, out, back] = timetable(&client);
    import(
        &client,
        b"Flight,Date,From,To,STD (UTC),STA (UTC)\nRB100,2026-11-16,FRA,MUC,10:00,11:00",
    );
    let longer = out.replacen("2026-11-15", "2026-11-22", 1);
    assert_rejected(&load(&client, "", &[&headings, &longer, &back]), "40001", "RB100");
}

#[test]
fn second_import_of_a_timetable_names_the_legs_that_the_first_one_added() {
    const KEPT: &str = "added later than the exported legs";
    let (server, client) = shuttle();
    let period = export(&client, "legs.xlsx?to=2026-11-03").bytes;
    assert!(!upload(&client, "", &period).body.contains(KEPT));
    let workbook = export(&client, "schedule.xlsx").bytes;
    let [headings, out, back] = timetable(&client);
    let until = |day| load(&client, "", &[&headings, &out.replacen("2026-11-15", day, 1), &back]);
    assert!(!until("2026-11-22").body.contains(KEPT));
    assert!(!until("2026-11-22").body.contains(KEPT));
    let page = on_page(&client, "preview=true", &workbook);
    for (answer, legs) in [(until("2026-11-20").body, 2), (until("2026-11-15").body, 7), (page, 7)]
    {
        assert!(answer.contains(&format!("{legs} legs have been {KEPT}")), "{answer}");
        assert!(answer.contains("RB100/22NOV26"), "{answer}");
    }
    assert_eq!(asked(&server, COUNT), "35");
}

#[test]
fn second_import_of_a_timetable_does_not_drop_a_reverted_or_repeated_edit() {
    let (server, client) = shuttle();
    let workbook = export(&client, "schedule.xlsx").bytes;
    let [headings, out, back] = timetable(&client);
    let with = |old, new| load(&client, "", &[&headings, &out.replacen(old, new, 1), &back]);
    for (old, new) in [("07:00", "06:50"), ("320", "321"), ("1234567", "12345..")] {
        assert_eq!(with(old, new).status, 200);
        assert_rejected(&with(old, old), "40001", "RB100 has changed");
        assert_rejected(&upload(&client, "", &workbook), "40001", "leg RB100/");
        assert_eq!(load(&client, "overwrite=true", &[&headings, &out, &back]).status, 200);
    }
    assert_eq!([with("100", "200").status, with("100", "200").status], [200; 2]);
    assert_rejected(&with("100", "300"), "40001", "RB100 has changed");
    assert_eq!(asked(&server, COUNT), "28");
}

#[test]
fn timetables_of_another_database_update_legs_and_report_the_omitted_days() {
    let ((server, client), (partner, importer)) = (shuttle(), empty());
    import(&importer, &export(&client, "timetable.xlsx").bytes);
    asked(&server, &format!("{RETIME}; DELETE FROM legs {TUESDAY}"));
    let answer = upload(&importer, "", &export(&client, "timetable.xlsx").bytes);
    assert!(answer.body.contains("1 leg has been kept"), "{}", answer.body);
    assert_eq!(asked(&partner, &format!("{COUNT} WHERE revision = 2; {COUNT}")), "27\n28");
}

#[test]
fn edits_in_either_sheet_of_the_full_workbook_apply_unless_they_conflict() {
    let (server, client) = shuttle();
    let with = |file: &[u8], sheet: u8, old: &str, new: &str| {
        let [old, new] = [old, new].map(|it| format!("<t>{it}</t>"));
        edited(file, |xl| replace(&xl.join(format!("worksheets/sheet{sheet}.xml")), &old, &new))
    };
    let file = export(&client, "schedule.xlsx").bytes;
    let page = on_page(&client, "preview=true", &file);
    let shown = page.replace(between(&page, "How the file was read", "</details>"), "");
    assert!(!shown.contains("class=\"notice\"") && !shown.contains(" open"), "{shown}");

    let retyped = with(&file, 1, "320", "321");
    let both = with(&retyped, 6, "1234567", "12.4567");
    assert_rejected(&upload(&client, "overwrite=true", &both), "40001", "sheet \"Timetable\"");
    import(&client, &retyped);
    let file = export(&client, "schedule.xlsx?time_mode=local").bytes;
    import(&client, &with(&file, 6, "1234567", "12.4567"));
    let expected = "100|2026-11-15|12.4567|07:00:00|321|0\n101|2026-11-15|12.4567|09:00:00|321|0";
    assert_eq!(asked(&server, SERIES), expected);
}

#[test]
fn older_workbook_restores_cancelled_legs_only_with_overwrite_or_as_a_reload() {
    let (server, client) = shuttle();
    for name in ["legs.xlsx", "schedule.xlsx", "timetable.xlsx"] {
        let file = export(&client, name).bytes;
        asked(&server, &format!("DELETE FROM legs {TUESDAY}"));
        assert_rejected(&upload(&client, "", &file), "40001", "RB100");
        for (query, legs) in [("skip=true", "27"), ("overwrite=true", "28")] {
            let status = upload(&client, query, &file).status;
            assert_eq!((status, &*asked(&server, COUNT)), (200, legs), "{name}");
        }
        asked(&server, "DELETE FROM legs");
        let answer = upload(&client, "", &file).body;
        assert!(answer.contains("28 legs have a cancellation"), "{name}: {answer}");
        assert_eq!(asked(&server, COUNT), "28");
    }
}

#[test]
fn timetable_without_stamps_warns_about_the_legs_that_it_changes() {
    let (server, client) = shuttle();
    let file = export(&client, "timetable.csv?time_mode=utc").bytes;
    assert!(!upload(&client, "", &file).body.contains("could not be checked"));
    asked(&server, &format!("{RETIME} {TUESDAY}"));
    let answer = upload(&client, "", &file).body;
    assert!(answer.contains("1 leg has new values that could not be checked"), "{answer}");
}

#[test]
fn refusal_names_the_row_and_skipping_it_applies_the_other_edits() {
    let (server, client) = shuttle();
    let workbook = export(&client, "timetable.xlsx").bytes;
    let [headings, out, back] = timetable(&client);
    let overlap = out.replacen("2026-11-02", "2026-11-15", 1);
    let answer = load(&client, "", &[&headings, &out, &overlap, &back]);
    assert_rejected(&answer, "21000", "leg RB100/15NOV26");

    asked(&server, &format!("{RETIME} {TUESDAY}"));
    let page = on_page(&client, "preview=true", &workbook);
    let error = between(&page, "role=\"alert\"", "</div>");
    assert!(["Timetable", "row 2", "Skip rows"].iter().all(|it| error.contains(it)), "{error}");
    assert!(!error.contains("COPY") && !page.contains(" open"), "{page}");
    load(&client, "skip=true", &[&headings, &out, &back.replacen("09:00", "09:05", 1)]);
    let changed = "SELECT flight_number, count(*) FROM legs WHERE extract(minute FROM departure_time) > 0 GROUP BY 1 ORDER BY 1";
    assert_eq!(asked(&server, changed), "100|1\n101|14");
}

#[test]
fn preview_lists_losses_first_and_the_import_offers_to_plan() {
    let (_server, client) = shuttle();
    let [headings, out, back] = timetable(&client);
    let moved = out.replacen("2026-11-02,2026-11-15", "2026-11-03,2026-11-17", 1);
    let file = [headings, moved, back].join("\n");
    let page = on_page(&client, "preview=true", file.as_bytes());
    let first = between(&page, "class=\"figures\"", "</ul>");
    assert!(
        first.contains("1 leg cancelled") && first.contains("2 legs left unassigned"),
        "{page}"
    );
    assert!(!page.contains("been cancelled"), "{page}");
    let seen = between(&page, "name=\"seen\" value=\"", "\"");
    let page = on_page(&client, &format!("seen={seen}"), file.as_bytes());
    assert!(page.contains("do=season"), "{page}");
}

#[test]
fn each_partner_and_selection_of_messages_has_its_own_mark() {
    let (server, mut client) = shuttle();
    let since = asked(&server, "SELECT to_char(now(), 'YYYY-MM-DD\"T\"HH24:MI:SS.US')");
    asked(&server, &format!("{RETIME} WHERE flight_number = 100"));
    let login = client.cookie.clone();
    for (query, legs, overlaps) in [
        (&*format!("since={since}&to=2026-11-03"), "2 legs", false),
        ("to=2026-11-03", "0 legs", false),
        (&format!("partner=A%26B;+%C3%96&since={since}"), "14 legs", false),
        ("", "14 legs", true),
        ("", "0 legs", false),
        ("partner=a%26b;+%C3%B6&carrier=RB", "0 legs", false),
    ] {
        let page = export(&client, &format!("schedule.ssm?check=true&{query}")).body;
        assert_eq!(between(&page, "change <b>", "<"), legs, "{query}");
        assert_eq!(page.contains("has received other selections"), overlaps, "{query}");
        assert!(!page.contains("has been restored"), "{query}");
        let query = between(&page, "main\" href=\"?", "\"").replace("&amp;", "&");
        let file = export(&client, &format!("schedule.ssm?{query}"));
        client.cookie =
            format!("{login}; {}", between(file.header("set-cookie").unwrap(), "", ";"));
    }
    assert_eq!(client.get("/data/export/schedule.ssm?check=true&partner=New").status, 400);
    let page = client.get("/data").body;
    assert!(page.contains("A&amp;B; Ö: All flights") && page.contains("/airports.js"), "{page}");

    // A restored database has another cluster ID.
    let source = timetable(&client)[1].split('|').nth(1).unwrap().to_owned();
    client.cookie = client.cookie.replace(&source, "0123456789ab");
    assert!(export(&client, "schedule.ssm?check=true").body.contains("Send a full SSIM file"));
}

/// Reviews and downloads a file, and keeps its mark as a browser does. Returns the review and the file.
fn publish(client: &mut Client, format: &str, query: &str) -> (String, String) {
    let page = export(client, &format!("schedule.{format}?check=true&remember=true&{query}")).body;
    let query = between(&page, "main\" href=\"?", "\"").replace("&amp;", "&");
    let file = export(client, &format!("schedule.{format}?{query}"));
    if let Some(marks) = file.header("set-cookie").filter(|it| it.contains("_sent=")) {
        let login = client.cookie.split(';').next().unwrap();
        client.cookie = format!("{login}; {}", between(marks, "", ";"));
    }
    (page, file.body)
}

#[test]
fn messages_continue_from_the_partners_ssim_file() {
    let (server, mut client) = shuttle();
    publish(&mut client, "ssim", "partner=");
    let refusal = client.get("/data/export/schedule.ssm?check=true");
    assert!(refusal.status == 400 && refusal.body.contains(">Back</a>"));

    publish(&mut client, "ssim", "partner=Agent");
    asked(&server, &format!("{RETIME} {TUESDAY}"));
    assert!(publish(&mut client, "ssm", "partner=Agent").0.contains("change <b>1 leg<"));

    // The file's period conveys the cancellation of a whole day.
    asked(&server, "DELETE FROM legs WHERE day_of_origin = '2026-11-15'");
    let (_, file) = publish(&mut client, "ssim", "partner=Agent");
    assert!(between(&file, "\n2", "\n").contains("02NOV2615NOV26"), "{file}");
    assert_eq!(publish(&mut client, "ssm", "partner=Agent").1, "");
}

#[test]
fn a_file_without_ferry_flights_sets_a_partners_mark() {
    const AGENT: &str = "partner=Agent&omit_ferries=true";
    const AIRPORT: &str = "partner=Airport&omit_ferries=true";
    let (server, mut client) = shuttle();
    asked(&server, "UPDATE legs SET service_type = 'P' WHERE flight_number = 101");
    publish(&mut client, "ssim", "partner=Airport");
    let (review, file) = publish(&mut client, "ssim", AGENT);
    assert!(review.contains("omits ferry flights") && !review.contains("local time"));
    assert!(file.contains("OMITS FERRY FLIGHTS") && !file.contains("\n3 RB  101"), "{file}");
    assert!(client.get("/data").body.contains("Agent: All flights, without ferry flights"));

    for query in [AGENT, AIRPORT] {
        assert!(publish(&mut client, "ssim", query).0.contains("continue from this file"));
    }

    asked(&server, "DELETE FROM legs WHERE day_of_origin = '2026-11-03'");
    let (page, messages) = publish(&mut client, "ssm", "partner=Agent");
    assert!(page.contains("omitted ferry flights") && messages.contains("RB101"), "{page}");
}

#[test]
fn maintenance_messages_name_times_and_pages_instead_of_ids_and_columns() {
    let (server, client) = empty();
    asked(&server, "INSERT INTO airplanes (registration) VALUES ('D-RBAA')");
    let check = |start: &str| {
        let row = format!("D-RBAA,2026-11-09 {start}Z,2026-11-09 11:00Z,BZO");
        on_page(&client, "", format!("Registration,Start,End,Airport\n{row}").as_bytes())
    };

    assert!(check("06:00").contains("The file has unregistered airports: BZO."));
    let moved = b"Registration,Start,End\nD-RBAA,2026-11-09 07:00Z,2026-11-09 11:00Z";
    let page = on_page(&client, "preview=true", moved);
    assert!(page.contains("D-RBAA</b>, Mon 9 Nov 2026") && page.contains("Both stay."), "{page}");
    assert!(!page.contains("maintenance_periods."), "{page}");

    let unknown = b"Registration,Start,End\nD-NONE,2026-11-09 06:00Z,2026-11-09 11:00Z";
    for (page, sentence) in [
        (check("12:00"), "must end after it starts"),
        (on_page(&client, "", unknown), "D-NONE does not exist"),
    ] {
        let visible = between(&page, sentence, "<details");
        assert!(!visible.contains("2026-") && !visible.contains("Key ("), "{visible}");
    }
}

#[test]
#[ignore = "slow"]
fn the_export_form_repeats_a_partners_choice_of_ferry_flights() {
    let (server, _client) = shuttle();
    let browser = enter(&server);
    browser.run("fetch('/data/export/schedule.ssim?partner=Agent&omit_ferries=true').then(() => window.isSent = true)");
    browser.wait("window.isSent");

    open_page(&server, &browser, "/data");
    for (name, omits) in [("agent", "true"), ("Agent 2", "false")] {
        let choice = browser.run(&format!(
            "const form = document.querySelector('#export');
            form.partner.value = '{name}';
            form.partner.dispatchEvent(new Event('input'));
            return form.omit_ferries.value;"
        ));
        assert_eq!(choice, omits);
    }
}

#[test]
fn exports_remember_their_options_and_show_the_notice_and_the_changed_flights() {
    let (server, mut client) = shuttle();
    asked(&server, "UPDATE legs SET aircraft_type = '320'");
    let page = export(&client, "schedule.ssim?check=true").body;
    assert!(page.contains("28 legs without seats"), "{page}");

    let form = "check=true&remember=true&configurations=320%3DY180,+321%3DY220&status=confirmed";
    let checked = export(&client, &format!("schedule.ssim?{form}"));
    assert!(!checked.body.contains("without seats"), "{}", checked.body);
    let cookie = between(checked.header("set-cookie").unwrap(), "", ";");
    client.cookie = format!("{}; {cookie}", client.cookie);
    let page = client.get("/data").body;
    assert!(page.contains("\"320=Y180, 321=Y220\"") && page.contains("\"confirmed\" selected"));

    let since = asked(&server, "SELECT to_char(now(), 'YYYY-MM-DD\"T\"HH24:MI:SS.US')");
    asked(&server, "UPDATE legs SET aircraft_type = '321' WHERE flight_number = 100");
    asked(&server, "DELETE FROM legs WHERE flight_number = 100 AND day_of_origin = '2026-11-02'");
    let page = export(&client, &format!("schedule.ssm?check=true&since={since}")).body;
    let cells = between(&page, "<tbody>", "</tbody>").split(['<', '>']).step_by(2);
    let cells: Vec<&str> = cells.filter(|it| !it.is_empty()).collect();
    assert_eq!(cells, ["RB100", "Mon 2 Nov 2026", "Sun 15 Nov 2026", "0", "13", "1"]);
    let query = between(&page, "main\" href=\"?", "\"").replace("&amp;", "&");
    assert!(export(&client, &format!("schedule.ssm?{query}")).body.contains("J 321 Y.Y220"));

    let cleared = export(&client, "schedule.ssim?check=true&remember=true");
    assert!(cleared.body.contains("without seats"), "{}", cleared.body);
    let refused = client.get("/data/export/schedule.ssim?check=true&remember=true&terminals=FRA");
    assert!(refused.body.contains("no equals sign") && refused.header("set-cookie").is_none());
}

#[test]
fn an_ssim_file_that_changes_after_its_review_is_reviewed_again() {
    let (server, client) = shuttle();
    let follow = |page: &str| {
        let query = between(page, "main\" href=\"?", "\"").replace("&amp;", "&");
        export(&client, &format!("schedule.ssim?{query}")).body
    };
    asked(&server, "UPDATE legs SET aircraft_type = '320'");
    let page = export(&client, "schedule.ssim?check=true").body;
    assert!(follow(&page).starts_with("1AIRLINE"));

    asked(&server, &format!("{RETIME} {TUESDAY}"));
    let page = follow(&page);
    assert!(page.contains("has changed since your review"), "{page}");
    assert!(follow(&page).starts_with("1AIRLINE"));
}

#[test]
fn the_review_of_an_export_counts_the_breaches_of_its_legs() {
    let (server, client) = shuttle();
    asked(
        &server,
        "UPDATE legs SET aircraft_type = '320';
        CREATE VIEW house_rule_early AS
            SELECT id AS leg_id, 'is early' AS message FROM legs WHERE day_of_origin < '2026-11-04'",
    );
    let review = |query: &str| {
        export(&client, &format!("schedule.{query}&check=true&configurations=320%3DY180")).body
    };

    let page = review("ssim?from=");
    assert!(page.contains("4 breaches of house rule early"), "{page}");
    let query = between(&page, "main\" href=\"?", "\"").replace("&amp;", "&");
    assert!(export(&client, &format!("schedule.ssim?{query}")).body.starts_with("1AIRLINE"));
    assert!(review("ssim?from=2026-11-03").contains("2 breaches of house rule early"));
    assert!(review("ssm?since=2000-01-01").contains("4 breaches of house rule early"));
    assert!(!review("ssim?from=2026-11-04").contains("house rule"));

    asked(&server, "CREATE VIEW house_rule_bad AS SELECT 1");
    assert!(review("ssim?from=2026-11-04").contains("House rule bad not checked"));
}

#[test]
fn marks_and_options_fit_the_default_header_buffers_of_nginx() {
    let (_server, mut client) = shuttle();
    let login = client.cookie.clone();
    let cookie_of = |client: &Client, path: &str| {
        let answer = export(client, path);
        let lines = answer.headers.iter().map(|(name, value)| name.len() + value.len() + 4);
        assert!(lines.sum::<usize>() < 4000, "{:?}", answer.headers);
        between(answer.header("set-cookie").unwrap(), "", ";").to_owned()
    };
    let form = |types: u32| {
        let entries: Vec<String> = (0..types).map(|it| format!("{it:03}%3DY180")).collect();
        format!("remember=true&configurations={}", entries.join(","))
    };

    let options = cookie_of(&client, &format!("schedule.ssim?check=true&{}", form(290)));
    let messages = format!("schedule.ssm?since=2001-01-01&carrier=XX&{}", form(290));
    for partner in 0..45 {
        let marks = cookie_of(&client, &format!("{messages}&partner=Handling+agent+{partner}"));
        client.cookie = format!("{login}; {options}; {marks}");
        assert!(client.cookie.len() < 8000);
    }

    let page = export(&client, &format!("{messages}&check=true&partner=Handling+agent+45")).body;
    assert!(page.contains("no space to remember"), "{page}");
    let long = export(&client, &format!("schedule.ssim?check=true&{}", form(300)));
    assert!(long.body.contains("too long") && long.header("set-cookie").is_none());
}
