//! Opens the pages of a schedule in which every optional value is NULL. A page fails if it does not expect one of them.

use std::collections::{BTreeSet, VecDeque};

use super::{Client, asked, empty};

/// Has each kind of violation, an open leg, an empty rotation and a rotation without an airplane.
const SCHEDULE: &str = "
    INSERT INTO airports (code, minimum_ground_time) VALUES ('FRA', '1 hour');
    INSERT INTO airplanes (registration) VALUES ('D-AAAA'), ('D-BBBB'), ('D-CCCC');
    INSERT INTO rotations (id) SELECT md5(number::text)::uuid FROM generate_series(1, 4) number;
    INSERT INTO airplane_rotations (registration, rotation_id)
        VALUES ('D-AAAA', md5('1')::uuid), ('D-BBBB', md5('1')::uuid), ('D-AAAA', md5('4')::uuid);
    INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
            departure_time, arrival_time)
        SELECT md5(rotation)::uuid, 'RB', flight, '2036-11-03', origin, destination, at, at + interval '1 hour'
        FROM (VALUES ('1', 1, 'MUC', 'FRA', timestamptz '2036-11-03 08:00Z'), ('1', 2, 'FRA', 'QQZ', '2036-11-03 09:10Z'),
            ('1', 3, 'HAM', 'MUC', '2036-11-03 12:00Z'), ('2', 4, 'MUC', 'FRA', '2036-11-03 08:00Z'),
            ('2', 5, 'FRA', 'MUC', '2036-11-03 09:10Z'), (NULL, 1, 'MUC', 'HAM', '2036-11-03 18:00Z'))
            leg (rotation, flight, origin, destination, at);
    INSERT INTO maintenance_periods (registration, starts_at, ends_at)
        VALUES ('D-AAAA', '2036-11-03 12:30Z', 'infinity');
    CREATE VIEW house_rule_blank AS SELECT NULL::uuid AS leg_id, NULL::text AS message
        UNION ALL SELECT id, NULL FROM legs WHERE rotation_id IS NULL;
    CREATE ROLE reader LOGIN;
    GRANT SELECT ON legs TO reader";

/// Follows the links from `first`, and returns the visited addresses without the values of their filters.
fn crawl(client: &Client, first: &str) -> BTreeSet<String> {
    let mut visited = BTreeSet::new();
    let mut pending = VecDeque::from([first.to_owned()]);
    while let Some(address) = pending.pop_front() {
        let (path, query) = address.split_once('?').unwrap_or((&address, ""));
        let selects_query = |it: &&str| it.starts_with("kind=") || it.starts_with("report=");
        let choice = query.split('&').find(selects_query).unwrap_or_default();
        if path.starts_with("/assets") || !visited.insert(format!("{path}?{choice}")) {
            continue;
        }

        let page = client.get(&address);
        let is_unreadable =
            ["cannot read column", "has no column"].map(|it| page.body.contains(it));
        assert!(page.status < 500 && is_unreadable == [false; 2], "{address}: {}", page.body);

        let links = page.body.split("href=\"/").skip(1).filter_map(|it| it.split('"').next());
        pending.extend(links.map(|link| format!("/{}", link.replace("&amp;", "&"))));
    }
    visited
}

#[test]
#[ignore = "slow"]
fn pages_accept_null_in_every_optional_column() {
    let (server, owner) = empty();
    assert!(crawl(&owner, "/").contains("/data/rotations?"));

    for statement in SCHEDULE.split(';') {
        asked(&server, statement);
    }
    assert_eq!(asked(&server, "SELECT count(DISTINCT kind) FROM schedule_violations"), "5");
    asked(&server, "CALL create_scenario('trial')");
    asked(&server, "SET rotabase.scenario = 'trial'; DELETE FROM legs WHERE flight_number = 2");

    let visited = crawl(&owner, "/");
    for page in ["/violations/cause?kind=designator", "/scenario:trial/scenario/merge?"] {
        assert!(visited.contains(page), "{page} is not among {visited:?}");
    }
    assert!(crawl(&Client::with_key(&server, "reader"), "/").contains("/flights?"));
}
