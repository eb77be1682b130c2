//! Performs the everyday planning tasks from `docs/guide/console.md` in a browser.

use rotabase_tests::browser::{Browser, key};
use rotabase_tests::server::Server;

use super::{BOARD, Bar, asked, bar, demo_as, leg, line, look, minute, said};

/// Selects RB145 from Delhi on the day after the demo date, which has a ground time violation.
const SHORT: &str =
    "flight_number = 145 AND departure_airport = 'DEL' AND day_of_origin = '2026-11-03'";

#[test]
#[ignore = "slow"]
fn planner_reviews_violations_and_recent_changes() {
    let (server, browser) = demo_as("anna");
    let violations = asked(&server, "SELECT count(*) FROM schedule_violations");
    browser.wait(&format!("document.querySelector('nav .count').innerText === '{violations}'"));
    browser.press("Violations");
    for (kind, name) in
        [("ground_time", "▲"), ("continuity", "≠"), ("designator", "="), ("airplane", "‖")]
    {
        let count = asked(
            &server,
            &format!("SELECT count(*) FROM schedule_violations WHERE kind = '{kind}'"),
        );
        let tab = format!(
            "[...document.querySelectorAll('nav.tabs a')].find(it => it.innerText.includes('{name}'))"
        );
        let said = browser.wait(&format!("{tab}.innerText"));
        assert!(said.as_str().unwrap().trim_end().ends_with(&count), "{said}: {count}");
    }
    browser.wait_for_text("Ground time at DEL 1:45, minimum 2:00");
    browser.press("Changes");
    browser.wait_for_text("gate at DEL closes earlier");
    // Another planner makes a change.
    let change = "SET ROLE ben; SET rotabase.note = 'fog';
        UPDATE legs SET service_type = 'G' WHERE flight_number = 870 AND day_of_origin = '2026-11-05'";
    server.psql(change).expect_success();
    look(&server, &browser, "from=2026-11-03T00:00");
    assert_eq!(
        browser.wait(
            "[...document.querySelectorAll('.count.news')].find(it => !it.hidden)?.innerText"
        ),
        "1"
    );
    browser.press("Changes");
    browser.wait_for_text("1 change by other users since your last visit");
    browser.wait_for_text("fog");
}

#[test]
#[ignore = "slow"]
fn planner_fixes_a_ground_time_violation() {
    let (server, browser) = demo_as("anna");
    fix_short_turn(&server, &browser);
}

pub(super) fn fix_short_turn(server: &Server, browser: &Browser) {
    let next = leg(server, SHORT);
    let before = asked(server, &format!("SELECT departure_time FROM legs WHERE id = '{next}'"));
    browser.press("Violations");
    browser.press("Ground time at DEL 1:45");
    let from = bar(browser, &next).middle();
    let short = format!("{BOARD}.drawn().marks.some(it => it.kind === 'ground_time')");
    browser.wait(&short);
    let marks = format!("{BOARD}.drawn().marks.filter(it => it.kind === 'ground_time').length");
    let count = browser.run(&format!("return {marks}")).as_u64().unwrap();
    let minutes = 20.0 * minute(browser);
    browser.fill("input.reason", "time for the gate");
    browser.chord(&[], key::ENTER);
    browser.grab(&[from, (from.0 + minutes / 2.0, from.1), (from.0 + minutes, from.1 + 2.0)]);
    browser.drop();
    said(browser, "· saved");
    browser.wait(&format!("{marks} === {}", count - 1));
    let moved = format!("SELECT departure_time - '{before}' FROM legs WHERE id = '{next}'");
    assert_eq!(asked(server, &moved), "00:20:00");
    let left = format!("SELECT count(*) FROM ground_time_violations WHERE next_leg_id = '{next}'");
    assert_eq!(asked(server, &left), "0");
    // The change is attributed to anna and affects one leg.
    let change = "SELECT changed_by, legs, note FROM changes ORDER BY changed_at DESC LIMIT 1";
    assert_eq!(asked(server, change), "anna|1|time for the gate");

    browser.chord(&[key::CONTROL], 'z');
    said(browser, "undone");
    assert_eq!(asked(server, &moved), "00:00:00");
    browser.chord(&[key::CONTROL, key::SHIFT], 'Z');
    said(browser, "redone");
    assert_eq!(asked(server, &moved), "00:20:00");
    // The undo history survives a reload.
    browser.open(&browser.address());
    bar(browser, &next);
    browser.chord(&[key::CONTROL], 'z');
    said(browser, "undone");
    assert_eq!(asked(server, &moved), "00:00:00");
}

#[test]
#[ignore = "slow"]
fn planner_retimes_a_flight_on_weekdays() {
    let (server, browser) = demo_as("anna");
    follow_slot(&server, &browser);
}

pub(super) fn follow_slot(server: &Server, browser: &Browser) {
    let flight =
        "flight_number = 230 AND departure_airport = 'FRA' AND day_of_origin >= '2026-11-03'";
    let leg = leg(server, flight);
    let times = format!(
        "SELECT day_of_origin, to_char(departure_time, 'HH24:MI'), arrival_time - departure_time
         FROM legs WHERE {flight} ORDER BY 1"
    );
    let before = asked(server, &times);
    let weekdays = format!(
        "SELECT count(*) FROM legs WHERE {flight} AND extract(isodow FROM day_of_origin) < 6"
    );
    let count = asked(server, &weekdays);
    look(server, browser, &format!("from=2026-11-03T00:00&leg={leg}"));
    browser.click_at(bar(browser, &leg).middle());
    browser.keys("t");
    browser.wait("document.querySelector('dialog[open]')");
    browser.keys("+10");
    browser.chord(&[], key::TAB);
    browser.keys("1-5");
    super::previews::preview(browser, &format!("{count} legs retimed"));
    browser.chord(&[], key::ENTER);
    said(browser, "· saved");
    let after = asked(server, &times);
    let changed =
        before.lines().zip(after.lines()).filter(|(before, after)| before != after).count();
    assert_eq!(changed.to_string(), count, "{before}\n{after}");
    let hers =
        "SELECT legs FROM changes WHERE changed_by = 'anna' ORDER BY changed_at DESC LIMIT 1";
    assert_eq!(asked(server, hers), count);
}

#[test]
#[ignore = "slow"]
fn planner_swaps_two_airplanes() {
    let (server, browser) = demo_as("anna");
    swap_airplanes(&server, &browser);
}

pub(super) fn swap_airplanes(server: &Server, browser: &Browser) {
    let first_of = |airplane| {
        let sql = format!(
            "SELECT id FROM airplane_legs WHERE registration = '{airplane}' AND departure_airport = 'FRA'
             AND departure_time >= '2026-11-03 11:00Z' ORDER BY departure_time LIMIT 1"
        );
        asked(server, &sql)
    };
    let [one, two] = [first_of("D-RBCA"), first_of("D-RBCC")];
    let assigned = "SELECT registration, string_agg(id::text, ' ' ORDER BY departure_time) FROM airplane_legs
        WHERE registration IN ('D-RBCA', 'D-RBCC') AND departure_time >= '2026-11-03 11:00Z' GROUP BY 1 ORDER BY 1";
    let before = asked(server, assigned);
    look(server, browser, "from=2026-11-03T00:00&filter=type:320");
    browser.click_at(bar(browser, &one).middle());
    let second = bar(browser, &two).middle();
    browser.hold(key::CONTROL);
    browser.click_at(second);
    browser.release(key::CONTROL);
    browser.keys("x");
    super::editing::enter_values(browser, &[("until", "")]);
    super::previews::preview(browser, "legs change aircraft");
    browser.chord(&[], key::ENTER);
    said(browser, "· saved");
    let after = asked(server, assigned);
    // The airplanes have swapped their legs, starting with the two selected ones.
    let legs = |text: &str, place: usize, from: &str| {
        let row = text.lines().nth(place).unwrap().split('|').nth(1).unwrap().to_owned();
        row[row.find(from).unwrap_or_else(|| panic!("{from} is not in {text}"))..].to_owned()
    };
    assert_eq!(legs(&before, 0, &one), legs(&after, 1, &one));
    assert_eq!(legs(&before, 1, &two), legs(&after, 0, &two));
}

#[test]
#[ignore = "slow"]
fn planner_assigns_open_legs() {
    let (server, browser) = demo_as("anna");
    place_open_legs(&server, &browser);
}

pub(super) fn place_open_legs(server: &Server, browser: &Browser) {
    let open = asked(
        server,
        "SELECT id, departure_time::date FROM open_legs WHERE carrier = 'RB' ORDER BY departure_time",
    );
    assert_eq!(open.lines().count(), 14);
    browser.resize(1600, 2000);
    for row in open.lines() {
        let (leg, day) = row.split_once('|').unwrap();
        // Each day has one standby airplane.
        let free = asked(
            server,
            &format!(
                "SELECT registration FROM airplanes a WHERE aircraft_type = '320' \
                     AND registration LIKE 'D-RBC%'
                 AND NOT EXISTS (SELECT FROM airplane_legs l WHERE l.registration = a.registration
                     AND service_type <> 'G' AND departure_time::date = '{day}')"
            ),
        );
        look(server, browser, &format!("from={day}T00:00&hour=20"));
        let from = bar(browser, leg).middle();
        let to = line(browser, &free);
        browser.grab(&[from, (from.0, from.1 - 20.0), (from.0 + 5.0, to)]);
        browser.drop();
        said(browser, "· saved");
        let assigned = format!("SELECT registration FROM airplane_legs WHERE id = '{leg}'");
        assert_eq!(asked(server, &assigned), free);
    }
    assert_eq!(asked(server, "SELECT count(*) FROM open_legs WHERE carrier = 'RB'"), "0");
}

#[test]
#[ignore = "slow"]
fn planner_undoes_a_change_from_leg_history() {
    let (server, browser) = demo_as("anna");
    undo_from_history(&server, &browser);
}

pub(super) fn undo_from_history(server: &Server, browser: &Browser) {
    let leg = leg(server, SHORT);
    look(server, browser, &format!("from=2026-11-03T00:00&leg={leg}"));
    browser.click_at(bar(browser, &leg).middle());
    browser.keys("h");
    browser.wait_for_text("gate at DEL closes earlier");
    browser.wait_for_text("ben");
    browser.press("Undo this change");
    super::previews::preview(browser, "1 short turn resolved");
    browser.press("Undo the whole change");
    let left = format!("SELECT count(*) FROM ground_time_violations WHERE next_leg_id = '{leg}'");
    rotabase_tests::cluster::eventually("the change is undone", || {
        let left = asked(server, &left);
        if left == "0" { Ok(()) } else { Err(left) }
    });
}

#[test]
#[ignore = "slow"]
fn legs_can_be_edited_by_keyboard() {
    let (server, browser) = demo_as("anna");
    let leg = leg(&server, "flight_number = 870 AND day_of_origin = '2026-11-03'");
    let moved = format!("SELECT to_char(departure_time, 'HH24:MI') FROM legs WHERE id = '{leg}'");
    assert_eq!(asked(&server, &moved), "10:00");
    look(&server, &browser, &format!("from=2026-11-03T00:00&leg={leg}"));
    bar(&browser, &leg);
    browser.keys(".");
    browser.keys(".");
    browser.chord(&[], key::ENTER);
    said(&browser, "· saved");
    assert_eq!(asked(&server, &moved), "10:10");
    // Keys are queued until the board has reloaded, so the message of the first move would still be shown.
    browser.run(&format!("{BOARD}.say('')"));
    // A move that is cancelled with Escape is not stored.
    browser.keys(",");
    browser.chord(&[], key::ESCAPE);
    browser.keys("o");
    browser.chord(&[], key::ENTER);
    said(&browser, "· saved");
    let open = format!("SELECT count(*) FROM open_legs WHERE id = '{leg}'");
    assert_eq!(
        (asked(&server, &moved), asked(&server, &open)),
        ("10:10".to_owned(), "1".to_owned())
    );
    browser.chord(&[key::CONTROL], 'z');
    said(&browser, "undone");
    assert_eq!(asked(&server, &open), "0");
}

#[test]
#[ignore = "slow"]
fn overlapping_drop_is_refused_and_reverted() {
    let (server, browser) = demo_as("anna");
    let legs = "SELECT id FROM airplane_legs WHERE registration = 'D-RBCA' AND departure_time >= '2026-11-03' ORDER BY departure_time LIMIT 2";
    let legs = asked(&server, legs);
    let (one, two) = legs.split_once('\n').unwrap();
    let changes = asked(&server, "SELECT count(*) FROM changes");
    look(&server, &browser, "from=2026-11-03T00:00&filter=type:320");
    let (from, to) = (bar(&browser, one), bar(&browser, two));
    browser.grab(&[from.middle(), (from.middle().0 + 20.0, from.middle().1), to.middle()]);
    browser.drop();
    said(&browser, "overlap");
    assert_eq!(bar(&browser, one), from);
    // Escape during a drag also returns the leg.
    browser.grab(&[from.middle(), (from.middle().0 + 12.0, from.middle().1)]);
    browser.chord(&[], key::ESCAPE);
    browser.drop();
    assert_eq!(bar(&browser, one), from);
    assert_eq!(asked(&server, "SELECT count(*) FROM changes"), changes);
}

#[test]
#[ignore = "slow"]
fn overlapping_rotations_are_drawn_apart() {
    let (server, browser) = demo_as("anna");
    let legs = "SELECT id FROM airplane_legs WHERE registration = 'D-RBBC' AND departure_time::date = '2026-11-02' ORDER BY departure_time";
    let legs = asked(&server, legs);
    look(&server, &browser, "from=2026-11-02T00:00&filter=registration:D-RBBC");
    let bars: Vec<(&str, Bar)> = legs.lines().map(|leg| (leg, bar(&browser, leg))).collect();
    assert!(bars.len() > 6, "{bars:?}");
    let is_free = |one: Bar, other: Bar| {
        one.x + one.width < other.x + 1.0
            || one.y + one.height < other.y
            || other.y + other.height < one.y
    };
    for (at, (_, one)) in bars.iter().enumerate() {
        for (_, other) in &bars[at + 1..] {
            assert!(is_free(*one, *other), "{one:?} is in the way of {other:?}");
        }
    }
    // Clicking a bar selects its own leg.
    for (leg, place) in bars.iter().take(4) {
        browser.click_at(place.middle());
        browser.wait(&format!("{BOARD}.picked.size === 1 && {BOARD}.picked.has('{leg}')"));
    }
}

#[test]
#[ignore = "slow"]
fn each_visible_line_shows_whether_a_dragged_leg_fits() {
    let (server, browser) = demo_as("anna");
    // The neighbours of a Friday leg extend into the next week, which is not in view.
    let leg = leg(&server, "flight_number = 870 AND day_of_origin = '2026-11-06'");
    look(&server, &browser, "from=2026-11-06T00:00&hour=50");
    let (x, y) = bar(&browser, &leg).middle();
    browser.grab(&[(x, y), (x, y + 32.0)]);
    browser.wait(&format!(
        "{BOARD}.planning.hold.painter.signs.size === {BOARD}.drawn().lines.length"
    ));
}
