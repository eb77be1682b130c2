//! Compares the board's contents with query results from psql.

use rotabase_tests::server::Server;

use super::{BOARD, Client, DAY, asked, demo_as, enter, enter_as, look, open_page};

#[test]
#[ignore = "slow"]
fn board_uses_utc_days_regardless_of_role_settings() {
    let server = Server::demo(DAY, &[]);
    asked(
        &server,
        "ALTER ROLE anna SET DateStyle = 'German'; ALTER ROLE anna SET TimeZone = 'Pacific/Auckland'",
    );
    let browser = enter_as(&server, "anna", "");
    look(&server, &browser, "from=2026-11-03T00:00");
    let days =
        "SELECT departure_time::date - '1970-01-01', count(*) FROM open_legs GROUP BY 1 ORDER BY 1";
    let shown = format!("[...{BOARD}.reading.openDays].map(it => it.join('|')).sort().join('\\n')");
    assert_eq!(browser.wait(&shown), asked(&server, days));
}

#[test]
#[ignore = "slow"]
fn lines_are_sorted_by_their_first_departure_in_view() {
    let (server, browser) = demo_as("anna");
    look(&server, &browser, "from=2026-11-04T00:00&sort=departure");
    let first = "SELECT registration FROM airplane_legs WHERE departure_time >= '2026-11-04'
        GROUP BY 1 ORDER BY min(departure_time), 1 LIMIT 20";
    let shown = format!("{BOARD}.lines.slice(0, 20).map(it => it.registration).join('\\n')");
    assert_eq!(browser.wait(&shown), asked(&server, first));
}

#[test]
#[ignore = "slow"]
fn times_with_seconds_are_kept() {
    let (server, browser) = demo_as("anna");
    let flight = "flight_number = 870 AND day_of_origin = '2026-11-03'";
    asked(
        &server,
        &format!("UPDATE legs SET departure_time = '2026-11-03 10:00:01.5Z' WHERE {flight}"),
    );
    let leg = asked(&server, &format!("SELECT id FROM legs WHERE {flight}"));
    look(&server, &browser, "from=2026-11-03T00:00");
    let shown = format!("new Date({BOARD}.leg('{leg}').departure / 1000).toISOString()");
    assert_eq!(browser.wait(&shown), "2026-11-03T10:00:01.500Z");
}

#[test]
#[ignore = "slow"]
fn filters_of_one_kind_are_combined_with_or() {
    let (server, browser) = demo_as("anna");
    let shown = |filter: &str| {
        look(&server, &browser, &format!("from=2026-11-03T00:00&{filter}"));
        browser.wait(&format!("{BOARD}.lines.map(it => it.registration).join(' ')"))
    };
    assert_eq!(shown("filter=registration:D-RBAB&filter=registration:D-RBCA"), "D-RBAB D-RBCA");
    for (role, airplane) in [("carl", "D-RBAC"), ("dora", "D-RBAD")] {
        asked(&server, &format!("CREATE ROLE {role} LOGIN SUPERUSER"));
        let change = format!(
            "UPDATE legs SET service_type = 'C' WHERE id IN (SELECT id FROM airplane_legs WHERE registration = '{airplane}')"
        );
        assert_eq!(Client::with_key(&server, role).sql(&change).status, 200);
    }
    assert_eq!(shown("filter=changed by:carl"), "D-RBAC");
    assert_eq!(shown("filter=changed by:carl&filter=changed by:dora"), "D-RBAC D-RBAD");
}

#[test]
#[ignore = "slow"]
fn more_open_legs_than_a_browser_holds_are_counted() {
    let server = Server::start();
    let legs = "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
        SELECT 'RB', number, day, 'FRA', 'MUC', day + interval '8 hours', day + interval '9 hours'
        FROM generate_series(1, 9600) number, generate_series(timestamptz '2026-11-02Z', '2026-11-22Z', '1 day') day";
    asked(&server, legs);
    let browser = enter(&server);
    open_page(&server, &browser, "/?from=2026-11-02T00:00&hour=2.1");
    browser.wait(&format!("{BOARD}.layout.titles.pool === '201,600 unassigned'"));
    browser.keys("1");
    browser
        .wait(&format!("{BOARD}.layout.pool.lanes.length === 9600 && {BOARD}.drawn().legs.length"));
    assert_eq!(browser.run(&format!("return {BOARD}.parts.said.textContent")), "");
}
