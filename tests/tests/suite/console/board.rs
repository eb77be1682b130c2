//! Tests of the board's display: unassigned legs, violations, labels, warnings, the toolbar and printed pages.

use rotabase_tests::browser::{Browser, key};
use rotabase_tests::server::Server;
use serde_json::{Value, json};

use super::previews::first_leg;
use super::{BOARD, asked, bar, demo_as, enter, log_in, look, open_page};

/// 60 unassigned legs that are all in the air at once. Every tenth flies to Hamburg.
const UNASSIGNED: &str = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
    SELECT 'RB', 100 + n, '2026-11-03', 'FRA', CASE WHEN n % 10 = 0 THEN 'HAM' ELSE 'MUC' END,
        timestamptz '2026-11-03 08:00Z' + n * interval '1 minute', '2026-11-03 11:00Z' FROM generate_series(1, 60) n";

/// One A320 with a turn of 9:10 on 3 November. A station mismatch and an A350 leg follow in the afternoon.
const ROTATION: &str = "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-RBCA', '320');
    INSERT INTO rotations (name) VALUES ('Week');
    INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-RBCA', 'Week');
    INSERT INTO legs (rotation_id, carrier, flight_number, aircraft_type, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
      SELECT id, 'RB', number, type, departs::date, origin, destination, departs, departs + interval '1 hour'
      FROM rotations, (VALUES (701, '320', 'FRA', 'MUC', timestamptz '2026-11-03 04:00Z'), (702, '320', 'MUC', 'FRA', '2026-11-03 14:10Z'),
        (703, '359', 'HAM', 'FRA', '2026-11-03 18:00Z'), (704, '320', 'FRA', 'MUC', '2026-11-04 08:00Z')) AS leg (number, type, origin, destination, departs)";

/// Opens the board on a schedule, in a window of 1,280 by 720 pixels.
fn board(schedule: &str, view: &str) -> (Server, Browser) {
    let server = Server::start();
    asked(&server, schedule);
    let browser = enter(&server);
    browser.resize(1280, 720);
    look(&server, &browser, view);
    browser.wait(&format!("{BOARD}.findings.isRead"));
    (server, browser)
}

/// Waits until the drawn legs have exactly these flight numbers.
fn wait_for_flights(browser: &Browser, numbers: &str) {
    browser.wait(&format!(
        "{BOARD}.drawn().legs.map(it => {BOARD}.leg(it.id).number).sort().join(' ') === '{numbers}'"
    ));
}

/// Waits until the rows of the board, when redrawn, contain all of the texts.
pub(super) fn wait_for_labels(browser: &Browser, texts: &[&str]) {
    browser.run(&format!(
        "const draw = window.fillText ??= CanvasRenderingContext2D.prototype.fillText;
         window.labels = new Set();
         CanvasRenderingContext2D.prototype.fillText = function (text, ...place) {{
            labels.add(text);
            draw.call(this, text, ...place);
         }};
         {BOARD}.sheet.clear()"
    ));
    browser.wait(&format!("{}.every(it => labels.has(it))", json!(texts)));
}

#[test]
#[ignore = "slow"]
fn scrolling_reaches_every_unassigned_leg() {
    let (_server, browser) = board(UNASSIGNED, "from=2026-11-03T00:00");
    browser.wait(&format!("{BOARD}.layout.titles.pool === '60 unassigned'"));
    let collect = format!(
        "window.seen ??= new Set(); for (const it of {BOARD}.drawn().legs) seen.add(it.id); return seen.size"
    );
    let mut seen = browser.run(&collect);
    assert!(seen.as_u64().unwrap() < 60, "the test needs more legs than fit: {seen}");
    while seen != 60 {
        // A step of this size is not animated, so no lane can pass unseen.
        browser.scroll((700.0, 600.0), (0.0, 55.0));
        browser.wait(&format!("{BOARD}.drawn().legs.some(it => !seen.has(it.id))"));
        seen = browser.run(&collect);
    }
}

#[test]
#[ignore = "slow"]
fn link_click_and_keys_reach_unassigned_legs_in_distant_lanes() {
    let (server, browser) = board(UNASSIGNED, "from=2026-11-03T00:00");
    let [last, above] = [160, 159].map(|number| first_leg(&server, number));
    look(&server, &browser, &format!("leg={last}"));
    browser.wait(&format!("{BOARD}.picked.has('{last}')"));
    browser.click_at(bar(&browser, &above).middle());
    browser.wait(&format!("{BOARD}.picked.has('{above}')"));
    browser.chord(&[], key::DOWN);
    browser.wait(&format!("{BOARD}.picked.has('{last}')"));
    browser.keys("l");
    browser.wait_for_text("Unassigned\t");
}

#[test]
#[ignore = "slow"]
fn filter_applies_to_unassigned_legs() {
    let (server, browser) = board(UNASSIGNED, "from=2026-11-03T00:00");
    browser.press("Filter");
    browser.fill(".menu input[list]", "ham");
    browser.press("Add");
    wait_for_flights(&browser, "110 120 130 140 150 160");
    browser.wait(&format!("{BOARD}.layout.titles.pool === '6 unassigned'"));
    assert!(!browser.text().contains("No legs match"));
    // A filter on aircraft leaves the legs that could be assigned to them.
    look(&server, &browser, "from=2026-11-03T00:00&filter=airport:HAM&filter=registration:D-RBCA");
    wait_for_flights(&browser, "110 120 130 140 150 160");
    // Going to a leg that the filter hides clears the filter.
    let hidden = first_leg(&server, 159);
    browser.run(&format!("return {BOARD}.show({{ leg: '{hidden}' }})"));
    bar(&browser, &hidden);
}

#[test]
#[ignore = "slow"]
fn surface_transport_is_not_counted_as_unassigned() {
    let (server, browser) = board(UNASSIGNED, "from=2026-11-03T00:00&filter=airport:HAM");
    asked(&server, "UPDATE legs SET service_type = 'U' WHERE flight_number <= 120");
    browser.wait(&format!("{BOARD}.layout.titles.pool === '4 unassigned'"));
    // The header counts the whole schedule, regardless of the filter.
    browser.wait("document.querySelector('#unassigned .count').textContent === '40'");
    browser.wait_for_text("Surface transport");
    wait_for_flights(&browser, "110 120 130 140 150 160");
    asked(&server, "UPDATE legs SET service_type = 'V' WHERE flight_number > 120");
    browser.wait(&format!("{BOARD}.layout.titles.pool === '0 unassigned'"));
    browser.wait(&format!("{BOARD}.reading.openDays.size === 0"));
    browser.wait("document.querySelector('#unassigned').hidden");
    browser.wait("!/Plan season|No leg has/.test(document.body.innerText)");
    browser.click_at(bar(&browser, &first_leg(&server, 110)).middle());
    browser.wait_for_text("no aircraft needed");
}

/// Waits until the marker of a violation is drawn in the chart area, with space for its label.
fn wait_for_marker(browser: &Browser, kind: &str, leg: &str) {
    browser.wait(&format!(
        "{BOARD}.picked.has('{leg}') && !{BOARD}.panel.hidden && {BOARD}.drawn().marks.some(it =>
            it.kind === '{kind}' && it.leg === '{leg}' && it.x > {BOARD}.headWidth && it.x < {BOARD}.sheet.width - 20)"
    ));
}

#[test]
#[ignore = "slow"]
fn every_violation_is_shown_beside_the_card() {
    let (server, browser) = demo_as("anna");
    browser.resize(1280, 720);
    let violations = asked(
        &server,
        "SELECT v.kind, l.id, v.other_leg_id FROM schedule_violations v
         JOIN legs l ON l.id = CASE WHEN v.kind = 'airplane' THEN v.other_leg_id ELSE v.leg_id END
         ORDER BY l.departure_time, l.id",
    );
    look(&server, &browser, "from=2026-11-01T00:00&hour=26");
    browser.wait(&format!("{BOARD}.findings.isRead"));
    for row in violations.lines() {
        let [kind, leg, other] = row.split('|').collect::<Vec<_>>()[..] else { panic!("{row}") };
        browser.keys("n");
        wait_for_marker(&browser, kind, leg);
        if matches!(kind, "continuity" | "ground_time") {
            bar(&browser, other);
        }
    }
    // The card opens over the end of this view, where the turn is.
    let turn = "SELECT leg_id, next_leg_id FROM ground_time_violations WHERE airport = 'DEL'";
    let turn = asked(&server, turn);
    let (leg, next) = turn.split_once('|').unwrap();
    look(&server, &browser, &format!("from=2026-11-02T00:00&hour=26&leg={leg}"));
    wait_for_marker(&browser, "ground_time", leg);
    bar(&browser, next);
}

#[test]
#[ignore = "slow"]
fn overlap_on_the_violations_page_leads_to_its_day() {
    let (server, browser) = demo_as("anna");
    // The earlier rotation of D-RBBF starts two days before the overlap.
    let later = "SELECT other_leg_id FROM schedule_violations WHERE kind = 'airplane' AND registration = 'D-RBBF'";
    let later = asked(&server, later);
    open_page(&server, &browser, "/violations?kind=airplane");
    browser.run(
        "[...document.querySelectorAll('.rows tr')].find(it => it.innerText.includes('D-RBBF'))
            .querySelector('a[href^=\"/?\"]').setAttribute('data-overlap', '')",
    );
    browser.click("[data-overlap]");
    wait_for_marker(&browser, "airplane", &later);
}

#[test]
#[ignore = "slow"]
fn month_marks_only_the_day_of_a_violation() {
    let (_server, browser) = board(ROTATION, "from=2026-11-03T00:00");
    browser.press("Month");
    browser.wait(&format!("{BOARD}.isFar"));
    let marked = browser.run(&format!(
        "const {{ day }} = {BOARD}.layout.content(0, {{ left: 0, width: 1, perPixel: 1 }}, false);
         return [2, 3, 4, 5].filter(it => day(Date.UTC(2026, 10, it) / 864e5).worst)"
    ));
    assert_eq!(marked, json!([3]));
    // The row header of the next day has no marker either.
    let head = format!(
        "return {BOARD}.layout.headOf({BOARD}.lines[0], Date.UTC(2026, 10, 4) * 1e3, Date.UTC(2026, 10, 5) * 1e3).worst"
    );
    assert_eq!(browser.run(&head), Value::Null);
}

#[test]
#[ignore = "slow"]
fn day_and_week_have_labels_and_an_active_button() {
    let (_server, browser) = board(ROTATION, "from=2026-11-03T00:00&hour=20");
    let active = |name: &str| {
        browser.wait(&format!(
            "[...document.querySelectorAll('.steps [aria-pressed=true]')].map(it => it.innerText).join() === '{name}'"
        ));
    };
    active("");
    browser.press("Day");
    active("Day");
    wait_for_labels(&browser, &["04:00-05:00", "MUC · 9:10", "FRA", "HAM"]);
    browser.press("Week");
    active("Week");
    wait_for_labels(&browser, &["MUC", "FRA"]);
    browser.press("Month");
    active("Month");
    browser.click("[aria-label='Zoom in']");
    active("");
    browser.press("Today");
    browser.wait(&format!("Math.abs({BOARD}.span[0] / 1000 - Date.now()) < 2 * 864e5"));
}

#[test]
#[ignore = "slow"]
fn type_mismatch_is_a_warning_and_not_a_violation() {
    let (server, browser) = board(ROTATION, "from=2026-11-03T00:00");
    let mismatch = asked(&server, "SELECT id FROM type_mismatches");
    let warned = format!("{BOARD}.drawn().warnings.map(it => it.leg).join()");
    assert_eq!(browser.wait(&warned), mismatch);
    assert_eq!(browser.run(&format!("return {BOARD}.findings.count")), 1);
    assert!(!browser.text().contains("Type mismatch"));
    browser.press("Legend");
    browser.wait_for_text("Type mismatch");
    browser.chord(&[], key::ESCAPE);
    browser.click_at(bar(&browser, &mismatch).middle());
    browser.wait_for_text("Aircraft type mismatch: planned 359, D-RBCA is 320");
    asked(&server, "UPDATE legs SET aircraft_type = '320'");
    browser.wait(&format!("{warned} === ''"));
}

#[test]
#[ignore = "slow"]
fn browser_print_command_prints_the_view() {
    let (_server, browser) = board(&format!("{ROTATION}; {UNASSIGNED}"), "from=2026-11-03T00:00");
    browser.wait(&format!("{BOARD}.canPrint && {BOARD}.sheet.lanes"));
    browser.run(
        "addEventListener('beforeprint', () => window.printed = document.querySelector('.paper')?.textContent)",
    );
    assert!(browser.print().starts_with(b"%PDF"));
    let printed = browser.wait("window.printed");
    for wanted in ["Tue 3 Nov", "D-RBCA", "701", "Unassigned", "101", "Station mismatch"] {
        assert!(printed.as_str().unwrap().contains(wanted), "{wanted} is missing: {printed}");
    }
    browser.wait("!document.querySelector('.paper')");
}

#[test]
#[ignore = "slow"]
fn printed_week_lists_stations_and_times() {
    let overnight = "UPDATE legs SET arrival_time = '2026-11-04 01:00Z' WHERE flight_number = 703;
        INSERT INTO airports (code, time_zone) VALUES ('FRA', 'Europe/Berlin'), ('HAM', 'Europe/Berlin')";
    let schedule = format!("{ROTATION}; {UNASSIGNED}; {overnight}");
    let (_server, browser) = board(&schedule, "from=2026-11-02T00:00&hour=6.55");
    let print = |station: &str, wanted: &[&str]| {
        browser.run("window.print = () => {}; document.querySelector('.paper')?.remove()");
        browser.press("View");
        browser.press("Print");
        browser.wait("document.querySelector('dialog[open]')");
        if !station.is_empty() {
            browser.click("dialog[open] option[value=station]");
            browser.fill("dialog[open] [name=station]", station);
        }
        browser.press("Print");
        let text = browser.wait(
            "[...document.querySelectorAll('.paper text')].map(it => it.textContent).join(' ')",
        );
        let text = text.as_str().unwrap().to_owned();
        assert!(wanted.iter().all(|it| text.contains(it)), "{text}");
        text
    };
    let week = print("", &["D-RBCA 320 701 FRA 04:00 05:00 MUC", "703 HAM 18:00 01:00 FRA +1"]);
    assert_eq!(week.matches(" 11:00 ").count(), 60, "a divided row loses no leg");
    browser.press("Local time");
    let station = print(
        "fra",
        &[
            "D-RBCA 05:00 RB701 MUC",
            "D-RBCA RB702 MUC 16:10 ex HAM 19:00 RB703 FRA",
            "D-RBCA RB703 HAM 02:00 7:00 NS 09:00 RB704 MUC",
        ],
    );
    assert_eq!(station.matches("RB704").count(), 1, "a turn has one line");
}

#[test]
#[ignore = "slow"]
fn card_offers_three_commands_and_a_menu_within_the_privileges() {
    let roles = "CREATE ROLE viewer LOGIN PASSWORD 'secret'; CREATE ROLE timer LOGIN PASSWORD 'secret';
        GRANT SELECT ON ALL TABLES IN SCHEMA public TO viewer, timer; GRANT UPDATE ON legs TO timer";
    let (server, browser) =
        board(&format!("{ROTATION}; {UNASSIGNED}; {roles}"), "from=2026-11-03T00:00");
    let wait_for_buttons = |selector: &str, names: &str| {
        browser.wait(&format!(
            "[...document.querySelectorAll('{selector}')].filter(it => it.checkVisibility()).map(it => it.innerText).join() === '{names}'"
        ));
    };
    browser.click("#unassigned");
    browser.press("RB101");
    browser.wait_for_text("RB101 FRA–MUC");
    wait_for_buttons(".commands button", "Edit,Retime,Assign to aircraft,More");
    wait_for_buttons(".pool-actions .main", "Plan season");
    let select_as = |role: &str| {
        open_page(&server, &browser, "/login");
        log_in(&browser, role, "secret");
        browser.wait("document.querySelector('#board')");
        look(&server, &browser, &format!("leg={}", first_leg(&server, 703)));
        browser.wait_for_text("RB703 HAM–FRA");
    };
    select_as("timer");
    wait_for_buttons(":is(.edit-tools, .ferries, .pool-actions) button", "Undo,Redo");
    browser.press("More");
    wait_for_buttons(
        "[role=menuitem]",
        "Select round trip,Edit…,Retime…,Assign to aircraft…,Swap aircraft…,Unassign,Unassign series…,Pin",
    );
    select_as("viewer");
    wait_for_buttons(":is(.edit-tools, .commands, .ferries, .pool-actions) button", "");
}

#[test]
#[ignore = "slow"]
fn card_names_the_period_of_each_maintenance_conflict() {
    let periods = "INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at, description) VALUES
        ('D-RBCA', NULL, '2026-11-03 03:00Z', '2026-11-03 04:30Z', 'airplane wash'),
        ('D-RBCA', 'HAM', '2026-11-03 08:00Z', '2026-11-03 09:00Z', 'A check')";
    let (server, browser) = board(&format!("{ROTATION}; {periods}"), "from=2026-11-03T00:00");
    browser.run(&format!("return {BOARD}.show({{ leg: '{}' }})", first_leg(&server, 701)));
    browser.wait_for_text("overlaps airplane wash, Tue 3 Nov 03:00 – 04:30 UTC");
    browser.wait_for_text("aircraft is at MUC during A check at HAM, Tue 3 Nov 08:00 – 09:00 UTC");
}

/// Checks the two rules of WAI-ARIA that custom controls break most easily.
#[test]
#[ignore = "slow"]
fn controls_have_names_and_valid_roles() {
    let (server, browser) = board(&format!("{ROTATION}; {UNASSIGNED}"), "from=2026-11-03T00:00");
    browser.click_at(bar(&browser, &first_leg(&server, 703)).middle());
    let described = format!(
        "document.getElementById({BOARD}.surface.getAttribute('aria-activedescendant')).ariaLabel"
    );
    assert!(browser.wait(&described).as_str().unwrap().starts_with("RB703, HAM to FRA"));
    let foreign = "return [...document.querySelectorAll('[role=grid] > :not([role=row]), [role=listbox] > :not([role=option])')].length";
    for menu in ["Filter", "Compare", "View"] {
        browser.press(menu);
        browser.wait("document.querySelector(':popover-open')");
        let tree = browser.devtools("Accessibility.getFullAXTree", &json!({}));
        for node in tree["nodes"].as_array().unwrap() {
            let role = node["role"]["value"].as_str().unwrap_or_default();
            if ["button", "combobox", "textbox", "checkbox", "listbox"].contains(&role) {
                assert_ne!(node["name"]["value"], "", "{menu}: {node}");
            }
        }
        assert_eq!(browser.run(foreign), 0);
        browser.chord(&[], key::ESCAPE);
    }
}

#[test]
#[ignore = "slow"]
fn preload_list_equals_the_modules_that_the_browser_imports() {
    let (server, browser) = board(ROTATION, "from=2026-11-03T00:00");
    let page = browser.run(
        "const all = (selector, name) => [...document.querySelectorAll(selector)].map(it => \
             it[name]).sort();
         return [all('script[type=module]', 'src'), all('link[rel=modulepreload]', 'href')]",
    );
    // In a document without preload links, import an export that does not exist. The browser then fetches all static
    // imports but runs no module, so no dynamic import starts.
    open_page(&server, &browser, "/healthz");
    let imported = browser.run_with(
        "const source = arguments[0].map((it, at) => `import { absent as a${at} } from \
             '${it}';`).join('');
         return import(URL.createObjectURL(new Blob([source], { type: 'text/javascript' \
             }))).catch(error => error.name)",
        &[page[0].clone()],
    );
    assert_eq!(imported, "SyntaxError");
    let count = page[1].as_array().unwrap().len();
    let requested = browser.wait(&format!(
        "(names => names.length >= {count} && names.sort())(
            performance.getEntriesByType('resource').map(it => it.name).filter(it => \
            it.endsWith('.js')))"
    ));
    assert_eq!(requested, page[1]);
}

#[test]
#[ignore = "slow"]
fn printed_week_marks_a_violation_that_starts_before_it() {
    let later =
        "UPDATE legs SET day_of_origin = '2026-11-17', departure_time = '2026-11-17 18:00Z',
        arrival_time = '2026-11-17 19:00Z' WHERE flight_number = 703";
    let (server, browser) =
        board(&format!("{ROTATION}; {later}"), "from=2026-11-16T00:00&hour=6.55");
    let leg = format!("{BOARD}.leg('{}')", first_leg(&server, 703));
    browser.wait(&leg);
    browser.run(&format!(
        "const leg = {leg}, frame = document.querySelector('script[src$=\"frame.js\"]').src;
         import(new URL('../board/timetable.js', frame)).then(it =>
            window.entry = it.byAircraft({BOARD}, [{{ line: {BOARD}.lines[0], legs: [leg] }}], [leg.day]).rows[0].cells[0][0])"));
    assert_eq!(browser.wait("window.entry")["mark"], "continuity");
}

#[test]
#[ignore = "slow"]
fn table_follows_the_time_mode() {
    let zone = "INSERT INTO airports (code, time_zone) VALUES ('FRA', 'Europe/Berlin'), ('MUC', 'Europe/Athens')";
    let (_server, browser) = board(&format!("{ROTATION}; {zone}"), "from=2026-11-03T00:00");
    browser.keys("l");
    browser.wait_for_text("Tue 3 Nov\t04:00\t05:00");
    browser.press("Local time");
    browser.wait_for_text("Tue 3 Nov\t05:00\t07:00");
}

#[test]
#[ignore = "slow"]
fn chart_names_only_another_type_and_a_month_shows_maintenance() {
    // The tall bars of a printout never have a type, so draw them as on the screen.
    const BARS: &str = "const { board } = document.querySelector('#board');
        const base = document.querySelector('script[src*=board]').src;
        const modules = ['bar.js', 'svg.js'].map(it => import(new URL(it, base)));
        return Promise.all(modules).then(([{ drawBar }, { SvgContext }]) => {
            const svg = new SvgContext(300, 20);
            for (const it of board.drawn().legs) drawBar(svg.context, board.leg(it.id), 0, 0, 300, 20);
            return svg.element.textContent;
        })";
    const DRAWN: &str = "dispatchEvent(new Event('beforeprint'));
        return [...document.querySelectorAll('.paper text')].map(it => it.textContent).join()";
    let check = "INSERT INTO maintenance_periods (registration, starts_at, ends_at, description)
        VALUES ('D-RBCA', '2026-11-10Z', '2026-11-20Z', 'C check')";
    let (server, browser) =
        board(&format!("{ROTATION}; {check}"), "from=2026-11-03T14:00&hour=200");
    browser.wait(&format!("{BOARD}.canPrint"));
    assert_eq!(browser.run(BARS), "RB702MUCFRARB703 · 359HAMFRA");

    open_page(&server, &browser, "/?from=2026-11-01T00:00&hour=1.5");
    browser.wait(&format!("{BOARD}.canPrint && {BOARD}.isFar"));
    assert!(browser.run(DRAWN).as_str().unwrap().contains("C check"));
}

#[test]
#[ignore = "slow"]
fn breakdown_in_a_turn_starts_after_the_arrival() {
    let (server, browser) = board(ROTATION, "from=2026-11-03T12:00&hour=120");
    let arrival = bar(&browser, &first_leg(&server, 702));
    let (x, y) = (arrival.x + arrival.width + 25.0, arrival.middle().1);
    browser.run(&format!(
        "{BOARD}.surface.dispatchEvent(new MouseEvent('contextmenu', {{ clientX: {x}, clientY: {y} }}))"
    ));
    browser.press("Take out of service");

    assert_eq!(browser.wait("document.querySelector('[name=start]').value"), "2026-11-03 15:10");
    browser.wait(
        "document.querySelector('dialog[open] pre').textContent.includes('ferry_cost => 40')",
    );
}
