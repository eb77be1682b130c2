//! Compares the figures of the board, the reports and the other pages with SQL that computes them in another way.

use rotabase_tests::browser::Browser;
use rotabase_tests::server::Server;
use serde_json::json;

use super::forms::Page;
use super::{BOARD, Client, asked, empty, enter, leg, open_page};

/// Two weeks of round trips whose block times vary by day. The rotations 1 to 4 have aircraft, 5 has none, and flights
/// 60 and 61 have no rotation. The A330s fly every other night and arrive together. One day has a code share and a bus.
const SCHEDULE: &str = "SET TimeZone = 'UTC';
    INSERT INTO airports (code, minimum_ground_time, time_zone)
        VALUES ('FRA', '0:45', 'Europe/Berlin'), ('LIS', '1:00', 'Europe/Lisbon');
    INSERT INTO airplanes (registration, aircraft_type)
        VALUES ('D-1', '320'), ('D-2', '330'), ('D-3', '330'), ('D-4', '330');
    INSERT INTO rotations (name) SELECT n::text FROM generate_series(1, 5) n;
    INSERT INTO airplane_rotations (registration, rotation) SELECT 'D-' || n, n::text FROM generate_series(1, 4) n;
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
            departure_time, arrival_time, aircraft_type)
        SELECT r.id, 'RB', flight, departure::date, (ARRAY['FRA', 'LIS'])[flight % 2 + 1],
            (ARRAY['LIS', 'FRA'])[flight % 2 + 1], departure, departure + (180 + day) * interval '1 minute', planned
        FROM (SELECT *, timestamptz '2026-11-02Z' + (24 * day + hours) * interval '1 hour' AS departure
            FROM generate_series(0, 13) day, (VALUES (10, 6, '320'), (11, 22, '320'), (20, 23, '330'), (21, 29, '330'),
                (30, 23, '330'), (31, 34, '330'), (40, 23, '330'), (41, 39, '330'), (50, 7, '320'), (51, 11, '320'),
                (60, 8, '320'), (61, 16, '320')) AS flights (flight, hours, planned)
            WHERE planned = '320' OR day % 2 = 0) dated
        LEFT JOIN rotations r ON r.name = (flight / 10)::text;
    UPDATE legs SET service_type = 'U' WHERE flight_number IN (50, 51) AND day_of_origin = '2026-11-04';
    UPDATE legs SET operating_carrier = 'XX' WHERE flight_number IN (60, 61) AND day_of_origin = '2026-11-04'";

/// The legs that need an aircraft.
const FLIGHTS: &str = "(SELECT * FROM legs WHERE operating_carrier IS NULL AND service_type = 'J')";

fn schedule() -> (Server, Client) {
    let (server, client) = empty();
    asked(&server, SCHEDULE);
    (server, client)
}

/// Returns the query for `columns` of the unassigned legs. It ends in a condition.
fn unassigned(columns: &str) -> String {
    format!("SELECT {columns} FROM {FLIGHTS} f WHERE id NOT IN (SELECT id FROM airplane_legs)")
}

/// Asserts that a page shows the rows of a query, in their order.
#[track_caller]
fn assert_rows(server: &Server, page: Page, sql: &str) {
    let rows = asked(server, sql).replace('|', " ");
    assert!(!rows.is_empty(), "{sql}");
    page.shows(&[&rows.split_whitespace().collect::<Vec<_>>().join(" ")]);
}

/// Waits until a JavaScript expression, which can use `board`, equals the output of a query.
fn await_figure(server: &Server, browser: &Browser, expression: &str, sql: &str) {
    let expected = json!(asked(server, sql));
    browser.wait(&format!("(board => String({expression}))({BOARD}) === {expected}"));
}

/// Zooms the board to a time range in UTC.
fn zoom(browser: &Browser, from: &str, to: &str) {
    browser.wait(&format!("{BOARD}.findings.isRead"));
    browser.run(&format!(
        "const board = {BOARD};
         board.scale.fit(Date.parse('{from}Z') * 1e3, Date.parse('{to}Z') * 1e3, board.sheet.planWidth);
         board.sheet.zoomed();
         board.moved()"
    ));
}

#[test]
#[ignore = "slow"]
fn block_hours_cover_whole_days_at_every_zoom() {
    const HEADS: &str = "board.lines.filter(it => it.registration)
        .map(it => board.layout.headOf(it, ...board.layout.averaged).hours).join('\\n')";
    const CELLS: &str = "board.lines.filter(it => it.registration).flatMap(line => Array.from({ length: 14 },
        (_, at) => board.layout.contentOf(line, []).day(Date.UTC(2026, 10, 2 + at) / 864e5).minutes)).join('\\n')";
    let (server, _) = schedule();
    let browser = enter(&server);

    for (from, to, first_day, days) in [
        ("2026-11-04T05:00", "2026-11-04T10:00", "2026-11-04", 1),
        ("2026-11-03T23:00", "2026-11-04T23:00", "2026-11-04", 1),
        ("2026-11-04T03:00", "2026-11-07T09:00", "2026-11-04", 3),
        ("2026-11-13T00:00", "2026-11-20T00:00", "2026-11-13", 3),
        ("2026-10-01T00:00", "2027-01-01T00:00", "2026-11-02", 14),
    ] {
        zoom(&browser, from, to);
        let sql = format!(
            "SELECT to_char(sum(block_time) / {days} + interval '30 s', 'FMHH24:MI') FROM block_hours
             WHERE day >= '{first_day}' AND day < date '{first_day}' + {days} GROUP BY registration ORDER BY registration"
        );
        await_figure(&server, &browser, HEADS, &sql);
    }

    let cells = "SELECT extract(epoch FROM block_time)::int / 60 FROM block_hours ORDER BY registration, day";
    await_figure(&server, &browser, CELLS, cells);
}

#[test]
#[ignore = "slow"]
fn counts_of_the_board_match_sql() {
    let (server, _) = schedule();
    let browser = enter(&server);
    let check = |expression: &str, sql: &str| await_figure(&server, &browser, expression, sql);
    let title = unassigned("count(*) || ' unassigned'");

    for (from, to) in [
        ("2026-11-03T03:00", "2026-11-03T07:30"),
        ("2026-11-03T09:00", "2026-11-06T09:00"),
        ("2026-10-01T00:00", "2026-11-10T00:00"),
    ] {
        zoom(&browser, from, to);
        let sql = format!("{title} AND arrival_time > '{from}Z' AND departure_time < '{to}Z'");
        check("board.layout.titles.pool", &sql);
    }
    let daily = unassigned("day_of_origin - '1970-01-01', count(*)") + " GROUP BY 1 ORDER BY 1";
    check("[...board.reading.unassigned.days].map(it => it.join('|')).sort().join('\\n')", &daily);
    check("board.layout.titles.lines", "SELECT count(*) || ' rows' FROM rotations");

    // The header follows a colleague's change.
    asked(
        &server,
        "DELETE FROM airplanes WHERE registration = 'D-2'; UPDATE airports SET minimum_ground_time = '3:00'",
    );
    check("document.querySelector('#unassigned .count').textContent", &unassigned("count(*)"));
    check(
        "document.querySelector('nav [href$=violations] .count').textContent",
        "SELECT count(*) FROM schedule_violations",
    );

    open_page(&server, &browser, "/?from=2026-11-02T00:00&hour=1&filter=type:330");
    check("board.layout.titles.pool", &format!("{title} AND aircraft_type = '330'"));
}

#[test]
#[ignore = "slow"]
fn times_on_the_card_match_sql() {
    let (server, _) = schedule();
    let browser = enter(&server);
    let await_times = |sql: &str| {
        let times =
            asked(&server, &format!("SELECT to_char(it, 'FMHH24:MI') FROM ({sql}) times (it)"));
        assert!(!times.is_empty(), "{sql}");
        for time in times.lines() {
            browser.wait(&format!("{BOARD}.panel.innerText.includes('{time}')"));
        }
    };
    let [outbound, inbound] = [10, 11]
        .map(|it| leg(&server, &format!("flight_number = {it} AND day_of_origin = '2026-11-09'")));
    let block_time = "SELECT sum(arrival_time - departure_time) FROM legs WHERE id IN";

    open_page(&server, &browser, &format!("/?leg={inbound}"));
    await_times(&format!("{block_time} ('{inbound}')"));
    await_times(&format!(
        "SELECT ground_time FROM ground_times WHERE '{inbound}' IN (leg_id, next_leg_id)"
    ));

    browser.run(&format!("{BOARD}.pick(['{outbound}', '{inbound}'])"));
    await_times(&format!("{block_time} ('{outbound}', '{inbound}')"));
}

#[test]
fn pages_count_the_legs_of_rotations_without_aircraft() {
    let (server, client) = schedule();
    let legs = asked(&server, &unassigned("count(*)"));
    let page = client.open("/violations");
    page.shows(&[&format!("Unassigned {legs}"), &format!("{legs} unassigned legs")]);

    client.open("/flights?flight=50").shows(&["1 unassigned"]);
    client.open("/flights?flight=10").lacks("1 unassigned");
    let first = format!("/?leg={}", leg(&server, "flight_number = 50"));
    assert_eq!(client.open("/unassigned").link("leg="), first);

    asked(
        &server,
        "CALL create_scenario('x'); SET rotabase.scenario = 'x'; DELETE FROM airplane_rotations",
    );
    let all = asked(&server, &format!("SELECT count(*) FROM {FLIGHTS} f"));
    client.open("/scenario:x/changes").shows(&[&format!(" 4 {legs} "), &format!(" 0 {all} ")]);
}

#[test]
fn rows_of_the_reports_match_sql() {
    let (server, client) = schedule();

    let utilisation = "SELECT registration, aircraft_type, sum(legs), count(*),
            round(extract(epoch FROM sum(block_time)) / 3600, 2), round(extract(epoch FROM avg(block_time)) / 3600, 2)
        FROM block_hours JOIN airplanes USING (registration) WHERE day >= '2026-11-05' GROUP BY 1, 2 ORDER BY 1";
    assert_rows(&server, client.open("/reports?from=2026-11-05"), utilisation);

    let movements = "SELECT to_char(at AT TIME ZONE 'Europe/Berlin', 'Dy FMDD Mon YYYY HH24:MI'), movement,
            'RB' || flight_number, 'LIS', aircraft_type, (SELECT registration FROM airplane_legs a WHERE a.id = m.id),
            (SELECT concat_ws(' ', 'RB' || flight_number, 'LIS',
                    to_char(departure_time AT TIME ZONE 'Europe/Berlin', 'Dy FMDD Mon YYYY HH24:MI'),
                    to_char(extract(epoch FROM departure_time - at) * interval '1 second', 'FMHH24:MI'),
                    CASE WHEN aircraft_type = '320' OR departure_time - at > '1 day' THEN 'Night stop' END)
                FROM legs n WHERE movement = 'Arrival' AND n.rotation_id = m.rotation_id AND departure_time > at
                ORDER BY departure_time LIMIT 1)
        FROM (SELECT *, CASE departure_airport WHEN 'FRA' THEN departure_time ELSE arrival_time END AS at,
            CASE departure_airport WHEN 'FRA' THEN 'Departure' ELSE 'Arrival' END AS movement FROM legs) m
        WHERE at < '2026-11-05 23:00Z' ORDER BY at, 2, 3";
    assert_rows(
        &server,
        client.open("/reports?report=station&station=FRA&to=2026-11-05"),
        movements,
    );

    // All legs depart on the hour, so each peak includes one.
    let days = format!(
        "WITH busy AS (SELECT at, aircraft_type, count(*) AS aircraft
            FROM generate_series(timestamptz '2026-11-02Z', '2026-11-16Z', '1 hour') at, {FLIGHTS} f, airports
            WHERE code = arrival_airport AND departure_time <= at AND at < arrival_time + minimum_ground_time GROUP BY 1, 2)
        SELECT to_char(day_of_origin, 'Dy FMDD Mon YYYY'), aircraft_type, count(*), max(peak),
            count(DISTINCT registration), count(*) - count(registration)
        FROM {FLIGHTS} f LEFT JOIN (SELECT id, registration FROM airplane_legs) a USING (id)
        JOIN (SELECT at::date AS day_of_origin, aircraft_type, max(aircraft) AS peak FROM busy GROUP BY 1, 2) peaks
            USING (day_of_origin, aircraft_type)
        WHERE day_of_origin >= '2026-11-03' GROUP BY day_of_origin, 2 ORDER BY day_of_origin, 2"
    );
    assert_rows(&server, client.open("/reports?report=fleet&from=2026-11-03"), &days);
}

#[test]
fn aircraft_needed_begins_with_the_season() {
    let (server, client) = schedule();
    let report = || client.open("/reports?report=fleet&from=2026-11-15");
    let types = "SELECT aircraft_type, legs, airplanes_needed, busy_at_peak,
        (SELECT count(*) FROM airplanes a WHERE a.aircraft_type = f.aircraft_type) FROM fleet_requirements f ORDER BY 1";
    assert_rows(&server, report().shows(&["The season needs 6 aircraft"]), types);

    asked(&server, "DELETE FROM legs WHERE flight_number = 61");
    report().shows(&["The season needs at least 6 aircraft", "Lower bound"]);
}

#[test]
fn a_change_counts_the_objects_of_all_its_aircraft() {
    let (server, client) = schedule();
    asked(&server, "DELETE FROM airplane_rotations WHERE registration < 'D-3'");
    asked(
        &server,
        "INSERT INTO maintenance_periods (registration, starts_at, ends_at) SELECT registration, day, day + '1 hour'
         FROM airplanes, generate_series(timestamptz '2026-12-01Z', '2026-12-03Z', '24 hours') day",
    );

    client.open("/changes").shows(&[
        "4 aircraft assigned to 4 rotations",
        "D-1, D-2 unassigned from 2 rotations",
        "12 maintenance periods added",
    ]);
}
