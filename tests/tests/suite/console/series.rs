//! Tests of the board's edits of series and round trips.

use rotabase_tests::browser::{Browser, key};
use rotabase_tests::server::Server;

use super::editing::{enter_values, flight, include_other_times};
use super::forms::shuttle;
use super::previews::{first_leg, open_with, preview, save_as_previewed, select, small_schedule};
use super::scenarios::asked_in;
use super::{BOARD, asked, look, open_page, with_board};

const VIEW: &str = "from=2026-11-02T00:00";

/// Each flight's departures and aircraft, with the number of legs.
const TIMES: &str =
    "SELECT flight_number, to_char(departure_time, 'HH24:MI'), registration, count(*)
    FROM legs LEFT JOIN airplane_rotations USING (rotation_id) GROUP BY 1, 2, 3 ORDER BY 1, 2, 3";

/// Opens the board of the shuttle after running `more`. Both aircraft have the same type.
fn board_with(more: &str) -> (Server, Browser) {
    let (server, _) = shuttle();
    asked(&server, &format!("UPDATE airplanes SET aircraft_type = '320'; {more}"));
    with_board(server, VIEW)
}

/// Chooses the rest of the series in the open dialog, and waits for its last day.
fn choose_series(browser: &Browser) {
    browser.click("dialog[open] [value=series]");
    browser.wait("document.querySelector('dialog[open] [name=period_to]').value");
}

/// Selects the round trip of a flight's first leg.
fn select_trip(server: &Server, browser: &Browser, flight: u32) {
    select(server, browser, flight);
    browser.keys("w");
    browser.wait(&format!("{BOARD}.picked.size === 2"));
}

#[test]
#[ignore = "slow"]
fn a_series_has_only_the_legs_with_the_same_timing() {
    let (server, browser) = board_with(
        "UPDATE legs SET departure_time = departure_time + '7:15', \
             arrival_time = arrival_time + '7:15'
         WHERE extract(isodow FROM day_of_origin) > 5",
    );
    select(&server, &browser, 101);
    open_with(&browser, "t");
    browser.keys("0805");
    choose_series(&browser);
    browser.press("Daily");
    preview(&browser, "10 legs retimed (largest shift +0:05)");
    browser.click("dialog[open] [name=other_times]");
    browser.wait_for_text("Include 2 legs with other times");
    preview(&browser, "12 legs retimed (largest shift −7:10)");
    browser.click("dialog[open] [name=other_times]");
    assert_eq!(save_as_previewed(&server, &browser, "10 legs retimed"), [10, 0, 0]);
    assert!(asked(&server, TIMES).ends_with("101|08:05|D-AAAA|10\n101|15:15|D-AAAA|4"));
}

#[test]
#[ignore = "slow"]
fn a_series_keeps_the_legs_that_a_colleague_retimes_while_the_form_is_open() {
    let (server, browser) = board_with("");
    select(&server, &browser, 101);
    open_with(&browser, "e");
    choose_series(&browser);
    let retime = |day: &str| {
        let sql = format!(
            "UPDATE legs SET departure_time = departure_time + '5 minutes'
             WHERE flight_number = 101 AND day_of_origin = '{day}'"
        );
        asked(&server, &sql);
    };
    retime("2026-11-05");
    enter_values(&browser, &[("std", "08:10")]);
    preview(&browser, "14 legs retimed");
    browser.wait_for_text("Another user has changed the STD since you opened this form");
    retime("2026-11-02");
    enter_values(&browser, &[("std", "08:00"), ("service_type", "C")]);
    assert_eq!(save_as_previewed(&server, &browser, "14 legs edited"), [14, 0, 0]);
    assert!(asked(&server, TIMES).ends_with("101|08:00|D-AAAA|12\n101|08:05|D-AAAA|2"));
}

#[test]
#[ignore = "slow"]
fn an_edit_stores_the_sta_of_its_form_after_a_colleague_has_moved_the_std() {
    let (server, browser) = board_with("");
    select(&server, &browser, 101);
    open_with(&browser, "e");
    choose_series(&browser);
    asked(
        &server,
        "UPDATE legs SET departure_time = departure_time + '7 minutes'
         WHERE flight_number = 101 AND day_of_origin = '2026-11-05'",
    );
    enter_values(&browser, &[("std", "08:10")]);
    save_as_previewed(&server, &browser, "14 legs retimed");
    let arrivals = "SELECT count(DISTINCT arrival_time::time) FROM legs WHERE flight_number = 101";
    assert_eq!(asked(&server, arrivals), "1");
}

#[test]
#[ignore = "slow"]
fn an_edit_warns_of_gaps_on_a_new_weekday_and_of_contradicting_offsets() {
    let (server, browser) = board_with(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, \
             arrival_airport, departure_time, arrival_time)
         SELECT 'RB', 7, at::date, 'FRA', 'MUC', at, at + interval '1 hour'
         FROM unnest(ARRAY[0, 7, 35]) g, \
             LATERAL (SELECT timestamptz '2026-11-02 12:00Z' + g * interval '1 day' AS at) t;
         UPDATE legs SET departure_time = departure_time + '1 hour', \
             arrival_time = arrival_time + '1 hour'
         WHERE flight_number = 7 AND day_of_origin = '2026-11-09';
         UPDATE legs SET departure_utc_offset = 0 WHERE flight_number = 7 \
             AND day_of_origin = '2026-11-09'",
    );
    select(&server, &browser, 7);
    open_with(&browser, "e");
    enter_values(&browser, &[("time_mode", "local")]);
    choose_series(&browser);
    enter_values(&browser, &[("std", "13:05")]);
    browser.wait_for_text("1 leg will not depart at the STD of this form");
    browser.wait_for_text("Mon 9 Nov at 14:05");
    browser.run("document.querySelector('dialog[open] [name=day2]').click()");
    browser.wait_for_text("The new weekdays get no leg on 3 of their 5 dates");
}

#[test]
#[ignore = "slow"]
fn a_preview_is_repeated_while_the_database_is_unavailable() {
    let (server, browser) = board_with("");
    select(&server, &browser, 101);
    open_with(&browser, "e");
    browser.run(
        "const original = fetch;
         window.fetch = (url, options) => {
             if (!String(url).includes('api/change')) return original(url, options);
             window.fetch = original;
             return Promise.resolve(new Response('{}', { status: 502 }));
         };",
    );
    enter_values(&browser, &[("std", "08:10")]);
    save_as_previewed(&server, &browser, "1 leg retimed");
}

#[test]
#[ignore = "slow"]
fn the_board_offers_to_plan_rotations_without_aircraft() {
    let (server, browser) = board_with("DELETE FROM airplane_rotations");
    browser.wait("document.querySelector('.pool-actions .main')?.checkVisibility()");
    browser.press("Plan season");
    save_as_previewed(&server, &browser, "28 legs assigned");
    browser.wait("!document.querySelector('.pool-actions').checkVisibility()");
    let left = "SELECT count(*) FROM legs WHERE id NOT IN (SELECT id FROM airplane_legs)";
    assert_eq!(asked(&server, left), "0");
}

#[test]
#[ignore = "slow"]
fn a_new_destination_or_date_keeps_the_block_time() {
    const BLOCK: &str = "SELECT DISTINCT arrival_time - departure_time FROM legs";
    let (server, browser) =
        board_with("INSERT INTO airports (code, time_zone) VALUES ('DOH', 'Asia/Qatar')");
    let block = asked(&server, BLOCK);
    select(&server, &browser, 101);
    open_with(&browser, "e");
    enter_values(&browser, &[("time_mode", "local"), ("to", "DOH")]);
    save_as_previewed(&server, &browser, "1 leg edited");
    open_with(&browser, "e");
    enter_values(&browser, &[("date", "2026-11-20")]);
    preview(&browser, "1 leg retimed");
    browser.wait("!document.querySelector('dialog[open] .details .notice')");
    save_as_previewed(&server, &browser, "1 leg retimed");
    assert_eq!(asked(&server, BLOCK), block);
    let moved =
        "SELECT day_of_origin, departure_time::date FROM legs WHERE arrival_airport = 'DOH'";
    assert_eq!(asked(&server, moved), "2026-11-20|2026-11-20");

    // The board keeps the time mode of the form.
    look(&server, &browser, VIEW);
    select(&server, &browser, 100);
    open_with(&browser, "e");
    enter_values(&browser, &[("sta", "08:10")]);
    preview(&browser, "1 leg retimed (STA +0:10)");
    browser.wait("document.querySelector('dialog[open] [data-block-time]').textContent === '1:10'");
}

#[test]
#[ignore = "slow"]
fn a_retime_in_a_scenario_warns_that_it_replaces_a_change_in_conflict() {
    const WARNING: &str = "edit replaces the scenario's earlier changes to 1 row";
    let shift = |minutes: u32| {
        format!(
            "UPDATE legs SET departure_time = departure_time + '{minutes} minutes'
             WHERE flight_number = 101 AND day_of_origin = '2026-11-02'"
        )
    };
    let (server, browser) = board_with("CALL create_scenario('s')");
    asked_in(&server, "s", &shift(5));
    asked(&server, &shift(10));
    open_page(&server, &browser, &format!("/scenario:s/?{VIEW}"));
    browser.wait(&format!("{BOARD}.drawn().legs.length"));
    select(&server, &browser, 101);
    open_with(&browser, "t");
    browser.keys("+5");
    browser.wait_for_text(&format!("The {WARNING}"));
    browser.press("Save");
    browser.wait_for_text(&format!("the {WARNING}"));

    // Undo brings the replaced change back, and Redo replaces it again.
    let entry = "SELECT (after->>'departure_time')::timestamptz::time, conflict IS NOT NULL FROM scenario_changes('s')";
    for (button, status, expected) in
        [("Undo", "undone", "08:05:00|t"), ("Redo", "redone", "08:15:00|f")]
    {
        browser.press(button);
        browser.wait_for_text(status);
        assert_eq!(asked(&server, entry), expected);
    }
}

#[test]
#[ignore = "slow"]
fn a_round_trip_is_retimed_assigned_unassigned_copied_and_cancelled_for_a_period() {
    let (server, browser) = board_with("");
    let changes = asked(&server, "SELECT count(*) + 5 FROM changes");
    let mondays = |shortcut: &str| {
        open_with(&browser, shortcut);
        choose_series(&browser);
        for day in 2..=7 {
            browser.click(&format!("dialog[open] [name=day{day}]"));
        }
    };
    select_trip(&server, &browser, 100);
    mondays("t");
    enter_values(&browser, &[("time", "0630")]);
    assert_eq!(
        save_as_previewed(&server, &browser, "4 legs retimed (largest shift +0:30)"),
        [4, 0, 0]
    );
    mondays("m");
    enter_values(&browser, &[("aircraft", "D-BBBB")]);
    assert_eq!(
        save_as_previewed(&server, &browser, "4 legs change aircraft (D-AAAA → D-BBBB)"),
        [4, 0, 0]
    );
    assert_eq!(
        asked(&server, TIMES),
        "100|06:00|D-AAAA|12\n100|06:30|D-BBBB|2\n101|08:00|D-AAAA|12\n101|08:30|D-BBBB|2"
    );

    open_with(&browser, "c");
    browser.click("dialog[open] [value=series]");
    enter_values(
        &browser,
        &[("period_from", "2026-11-16"), ("period_to", "2026-11-30"), ("aircraft", "any aircraft")],
    );
    assert_eq!(save_as_previewed(&server, &browser, "6 legs added"), [6, 0, 0]);
    assert_eq!(asked(&server, "SELECT count(*) FROM open_legs"), "0");

    look(&server, &browser, VIEW);
    select_trip(&server, &browser, 101);
    browser.chord(&[key::SHIFT], 'O');
    assert_eq!(save_as_previewed(&server, &browser, "10 legs left unassigned"), [10, 0, 0]);
    open_with(&browser, "\u{E017}");
    choose_series(&browser);
    assert_eq!(save_as_previewed(&server, &browser, "10 legs cancelled"), [10, 0, 0]);
    assert_eq!(asked(&server, TIMES), "100|06:00|D-AAAA|12\n101|08:00|D-AAAA|12");
    assert_eq!(asked(&server, "SELECT count(*) FROM changes"), changes);
}

#[test]
#[ignore = "slow"]
fn a_series_retime_lists_all_overlaps_and_offers_three_ways_to_make_room() {
    let (server, browser) = board_with(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, \
             departure_airport, arrival_airport, departure_time, arrival_time, aircraft_type)
         SELECT rotation_id, carrier, flight_number + 100, day_of_origin, departure_airport, \
             arrival_airport,
            departure_time + '4 hours', arrival_time + '4 hours', aircraft_type FROM legs \
            WHERE extract(isodow FROM day_of_origin) = 3",
    );
    for (choice, headline, expected) in [
        (
            "unassign",
            "4 legs left unassigned",
            "100|08:00|D-AAAA|12\n100|08:00||2\n101|10:00|D-AAAA|12\n101|10:00||2\n200|10:00|D-AAAA|2",
        ),
        (
            "delay",
            "32 legs retimed",
            "100|08:00|D-AAAA|14\n101|10:00|D-AAAA|14\n200|11:45|D-AAAA|2",
        ),
        (
            "refit",
            "4 legs change aircraft",
            "100|08:00|D-AAAA|12\n100|08:00|D-BBBB|2\n101|10:00|D-AAAA|12\n101|10:00|D-BBBB|2\n200|10:00|D-AAAA|2",
        ),
    ] {
        look(&server, &browser, VIEW);
        select_trip(&server, &browser, 100);
        open_with(&browser, "t");
        browser.keys("+2h");
        choose_series(&browser);
        preview(&browser, "Legs would overlap on 2 dates");
        let listed = browser.run("return document.querySelector('.overlaps tbody').innerText");
        assert_eq!(
            listed,
            "Wed 4 Nov\tRB101\t10:00\tRB200 FRA–MUC\nWed 11 Nov\tRB101\t10:00\tRB200 FRA–MUC"
        );
        browser.click(&format!("dialog[open] [name=overlaps][value={choice}]"));
        assert_eq!(save_as_previewed(&server, &browser, headline)[1], 0, "{choice}");
        assert!(asked(&server, TIMES).starts_with(expected), "{choice}: {}", asked(&server, TIMES));
        super::previews::await_saving(&browser, || browser.press("Undo"));
    }
}

#[test]
#[ignore = "slow"]
fn a_return_flight_follows_its_leg_after_the_minimum_ground_time() {
    let (server, browser) = board_with("DELETE FROM legs WHERE flight_number = 101");
    select(&server, &browser, 100);
    open_with(&browser, "v");
    choose_series(&browser);
    let clipped = "return [...document.querySelectorAll('dialog[open] select')].filter(list => {
        const width = list.offsetWidth;
        list.style.cssText = 'width: max-content; max-width: none';
        return list.offsetWidth > width;
    }).map(list => list.name).join()";
    assert_eq!(browser.run(clipped), "", "lists that clip their entries");
    assert_eq!(save_as_previewed(&server, &browser, "14 legs added"), [14, 0, 13]);
    assert!(flight(&server, 101).starts_with("2026-11-02|MUCFRA|02 07:45|02 08:45|320|J|D-AAAA\n"));
}

#[test]
#[ignore = "slow"]
fn an_edit_extends_a_series_and_a_swap_ends_on_its_last_day() {
    let (server, browser) = board_with(
        "INSERT INTO rotations (name) VALUES ('Late'); \
         INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-BBBB', 'Late');
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, \
             departure_airport, arrival_airport, departure_time, arrival_time, aircraft_type)
         SELECT (SELECT id FROM rotations WHERE name = 'Late'), carrier, flight_number + 100, \
             day_of_origin, departure_airport, arrival_airport,
            departure_time + '4 hours', arrival_time + '4 hours', aircraft_type FROM legs",
    );
    look(
        &server,
        &browser,
        &format!("{VIEW}&leg={}&leg={}", first_leg(&server, 100), first_leg(&server, 200)),
    );
    browser.press("Swap aircraft");
    preview(&browser, "4 legs change aircraft (D-AAAA ↔ D-BBBB)");
    enter_values(&browser, &[("until", "")]);
    preview(&browser, "56 legs change aircraft (D-AAAA ↔ D-BBBB)");
    enter_values(&browser, &[("until", "2026-11-04")]);
    assert_eq!(save_as_previewed(&server, &browser, "12 legs change aircraft"), [12, 0, 0]);
    assert!(asked(&server, TIMES).starts_with("100|06:00|D-AAAA|11\n100|06:00|D-BBBB|3\n"));

    look(&server, &browser, VIEW);
    select(&server, &browser, 100);
    open_with(&browser, "e");
    choose_series(&browser);
    enter_values(&browser, &[("period_to", "2026-11-18")]);
    browser.wait_for_text("Aircraft for 3 new legs");
    assert_eq!(save_as_previewed(&server, &browser, "3 legs added"), [3, 0, 0]);
    assert!(flight(&server, 100).ends_with("2026-11-18|FRAMUC|18 06:00|18 07:00|320|J|"));
}

#[test]
#[ignore = "slow"]
fn times_keep_their_meaning_across_midnight_clock_changes_and_new_zones() {
    let (server, browser) = small_schedule();
    select(&server, &browser, 401);
    open_with(&browser, "t");
    browser.keys("0010");
    save_as_previewed(&server, &browser, "1 leg retimed (+7:10)");
    assert_eq!(flight(&server, 401), "2026-10-19|HAMMUC|20 00:10|20 01:30|320|J|");

    // Only the origin changes its clocks before the copy's date.
    look(&server, &browser, "from=2026-10-19T00:00&times=local");
    select(&server, &browser, 154);
    open_with(&browser, "c");
    enter_values(&browser, &[("date", "2026-11-09")]);
    save_as_previewed(&server, &browser, "1 leg added");
    assert!(flight(&server, 154).ends_with("2026-11-09|FRADXB|09 07:00|09 13:00|359|J|"));

    // The leg still has the UTC offset of the former zone.
    asked(&server, "UPDATE airports SET time_zone = 'Europe/Helsinki' WHERE code = 'HAM'");
    look(&server, &browser, "from=2026-10-19T00:00&times=local");
    select(&server, &browser, 301);
    open_with(&browser, "t");
    browser.keys("1120");
    preview(&browser, "1 leg retimed");
    assert_eq!(
        browser.run("return document.querySelector('dialog[open] .preview ins').textContent"),
        "11:20"
    );
    save_as_previewed(&server, &browser, "1 leg retimed");
    assert!(flight(&server, 301).starts_with("2026-10-19|HAMFRA|19 08:20|"));
}

#[test]
#[ignore = "slow"]
fn an_edited_series_has_exactly_the_days_and_the_period_of_its_form() {
    const DAYS: &str = "SELECT string_agg(to_char(day_of_origin, 'DD') || service_type, ' ' ORDER BY day_of_origin)
        FROM legs GROUP BY leg_sequence ORDER BY leg_sequence";
    // A through flight on Mondays, Wednesdays and Fridays, with a gap on the second Monday.
    let (server, browser) = board_with(
        "DELETE FROM legs WHERE extract(day FROM day_of_origin) NOT IN (2, 4, 6, 11, 13);
         UPDATE legs SET flight_number = 100, leg_sequence = 2 WHERE flight_number = 101",
    );
    select(&server, &browser, 100);
    open_with(&browser, "e");
    choose_series(&browser);
    browser.click("dialog[open] [name=day3]");
    browser.click("dialog[open] [name=day4]");
    enter_values(&browser, &[("period_to", "2026-11-12")]);
    browser.wait_for_text("Also add 1 date in gaps of the series (Mon 9 Nov)");
    save_as_previewed(&server, &browser, "6 legs cancelled");
    assert_eq!(asked(&server, DAYS), "02J 05J 06J 12J\n02J 05J 06J 12J");

    open_with(&browser, "e");
    browser.click("dialog[open] [value=days]");
    browser.wait("document.querySelector('dialog[open] [name=day4]').checked");
    browser.click("dialog[open] [name=day4]");
    enter_values(&browser, &[("service_type", "C")]);
    save_as_previewed(&server, &browser, "2 legs edited");
    assert_eq!(asked(&server, DAYS), "02C 05J 06C 12J\n02J 05J 06J 12J");

    // The period ends on the last Thursday, which moves to Saturday.
    open_with(&browser, "e");
    choose_series(&browser);
    for day in [4, 5, 6] {
        browser.click(&format!("dialog[open] [name=day{day}]"));
    }
    preview(&browser, "6 legs cancelled");
    browser.press("Include Sat 14 Nov");
    save_as_previewed(&server, &browser, "4 legs added");
    assert_eq!(asked(&server, DAYS), "02C 07C 14C\n02J 07J 14J");
}

#[test]
#[ignore = "slow"]
fn a_new_std_moves_all_legs_equally_across_a_clock_change() {
    const STDS: &str = "SELECT to_char(departure_time, 'HH24:MI'), count(*) FROM legs WHERE flight_number = 154 GROUP BY 1 ORDER BY 1";
    let (server, browser) = small_schedule();
    select(&server, &browser, 154);
    // The flight departs at 08:00 local time on all days.
    asked(
        &server,
        "UPDATE legs SET departure_time = departure_time + '1 hour', arrival_time = arrival_time + '1 hour'
         WHERE day_of_origin >= '2026-10-25'",
    );
    for (shortcut, field, mode, time, includes_others, expected) in [
        ("e", "std", "local", "08:05", false, "06:05|6\n07:05|8"),
        ("e", "std", "utc", "06:10", true, "06:10|6\n07:10|8"),
        ("t", "time", "utc", "06:15", true, "06:15|6\n07:15|8"),
        ("t", "time", "utc", "06:20", false, "06:20|6\n07:15|8"),
    ] {
        open_with(&browser, shortcut);
        choose_series(&browser);
        enter_values(&browser, &[("time_mode", mode), (field, time)]);
        if includes_others {
            browser.press("Daily");
            include_other_times(&browser, 8);
        }
        save_as_previewed(&server, &browser, "legs retimed");
        assert_eq!(asked(&server, STDS), expected, "{time}");
        let axis = browser.run("return document.querySelector('#board > .zone').value");
        assert_eq!(axis, if mode == "utc" { "UTC" } else { "Europe/Berlin" });
    }
}

#[test]
#[ignore = "slow"]
fn a_reason_applies_to_one_change() {
    let (server, browser) = board_with("");
    browser.fill(".reason", "slot");
    for _ in 0..2 {
        select(&server, &browser, 101);
        open_with(&browser, "t");
        browser.keys("+5");
        save_as_previewed(&server, &browser, "1 leg retimed");
    }
    assert_eq!(asked(&server, "SELECT count(*) FROM changes WHERE note LIKE '%slot%'"), "1");
}

#[test]
#[ignore = "slow"]
fn a_series_has_the_same_local_std_and_the_same_sta_or_block_time() {
    let (server, client) = shuttle();
    let changes = [
        // A clock change at both airports, and at the destination only.
        "departure_time = departure_time - '1 hour'::interval, arrival_time = arrival_time - \
            '1 hour'::interval,
            departure_utc_offset = departure_utc_offset + 60, \
            arrival_utc_offset = arrival_utc_offset + 60",
        "arrival_utc_offset = arrival_utc_offset + 60",
        "departure_time = departure_time + '5 min'",
        "arrival_time = arrival_time + '5 min'",
        "arrival_airport = 'VIE'",
    ];
    let mut legs = Vec::new();
    for (change, day) in changes.into_iter().zip(3..) {
        let leg = asked(
            &server,
            &format!(
                "SELECT id FROM legs WHERE flight_number = 100 AND day_of_origin = '2026-11-0{day}'"
            ),
        );
        asked(&server, &format!("UPDATE legs SET {change} WHERE id = '{leg}'"));
        legs.push(leg);
    }
    let first = first_leg(&server, 100);
    let flight =
        &client.post("/api/series", &serde_json::json!({ "legs": [first] })).json()[&first];
    let found: Vec<_> = legs.iter().map(|leg| flight[leg].as_bool()).collect();
    assert_eq!(found, [Some(true), Some(true), Some(false), Some(false), None]);
    assert_eq!(flight.as_object().unwrap().len(), 13);

    let in_utc = serde_json::json!({ "legs": [first], "utc": true });
    let flight = &client.post("/api/series", &in_utc).json()[&first];
    let found: Vec<_> = legs.iter().map(|leg| flight[leg].as_bool()).collect();
    assert_eq!(found, [Some(false), Some(true), Some(false), Some(false), None]);
}
