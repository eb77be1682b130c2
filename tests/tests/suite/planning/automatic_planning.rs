//! Tests that `chain_open_legs`, `assign_open_rotations` and `plan_season` respect the validation rules and explain their
//! results.

use std::collections::BTreeSet;
use std::fmt::Write as _;

use rotabase_test_size::sized;
use rotabase_tests::client::TestClient;
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

const AIRPORTS: [&str; 4] = ["FRA", "MUC", "HAM", "VIE"];
const TYPES: [&str; 2] = ["320", "321"];

const CLEAR: &str =
    "DELETE FROM airplanes; DELETE FROM legs; DELETE FROM rotations; DELETE FROM airports";

const CHAINED: &str = "SELECT string_agg(flight_number::text, ' ' ORDER BY departure_time)
    FROM legs WHERE rotation_id IS NOT NULL GROUP BY rotation_id ORDER BY 1";

/// Gives the airports of all legs a minimum ground time that every turn of these tests meets.
const SHORT_MINIMUMS: &str = "INSERT INTO airports (code, minimum_ground_time)
    SELECT code, '1 minute' FROM unregistered_airports";

/// A leg of carrier X1 with the day of origin 2026-11-02. Times are minutes from midnight UTC of that day.
struct TestLeg<'a> {
    rotation: Option<&'a str>,
    number: u64,
    airports: [&'a str; 2],
    minutes: [u64; 2],
    aircraft_type: &'a str,
    service_type: &'a str,
}

impl<'a> TestLeg<'a> {
    fn new(number: u64, airports: [&'a str; 2], minutes: [u64; 2]) -> Self {
        Self { rotation: None, number, airports, minutes, aircraft_type: "320", service_type: "J" }
    }

    fn in_rotation(self, name: &'a str) -> Self {
        Self { rotation: Some(name), ..self }
    }
}

/// Inserts legs and the rotations that they name.
async fn insert(client: &TestClient, legs: &[TestLeg<'_>]) {
    let names: BTreeSet<&str> = legs.iter().filter_map(|leg| leg.rotation).collect();
    if !names.is_empty() {
        let names = names.into_iter().collect::<Vec<_>>().join("'), ('");
        client.run(&format!("INSERT INTO rotations (name) VALUES ('{names}')")).await;
    }
    let rows = legs.iter().map(|leg| {
        let TestLeg { number, airports: [from, to], minutes: [start, end], .. } = leg;
        let (name, ty, service) = (leg.rotation.unwrap_or(""), leg.aircraft_type, leg.service_type);
        format!("('{name}', {number}, '{from}', '{to}', {start}, {end}, '{ty}', '{service}')")
    });
    let rows = rows.collect::<Vec<_>>().join(", ");
    let sql = format!(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
                           departure_time, arrival_time, aircraft_type, service_type)
         SELECT r.id, 'X1', number, '2026-11-02', origin, destination,
                timestamptz '2026-11-02Z' + departs * interval '1 minute',
                timestamptz '2026-11-02Z' + arrives * interval '1 minute', ty, service
         FROM (VALUES {rows}) AS leg (name, number, origin, destination, departs, arrives, ty, service)
         LEFT JOIN rotations r USING (name)"
    );
    client.run(&sql).await;
}

/// Calls a procedure, and returns the message of its notice followed by the lines of the detail.
fn call(server: &Server, procedure: &str) -> Vec<String> {
    let output = server.psql(&format!("SET rotabase.consistency = strong; CALL {procedure};")).err;
    let (_, notice) = output.split_once("NOTICE:  ").unwrap_or_else(|| panic!("{output}"));
    let lines = notice.lines().take_while(|line| !line.starts_with("HINT:"));
    lines.map(|line| line.trim_start_matches("DETAIL:  ").to_owned()).collect()
}

async fn violations(client: &TestClient) -> BTreeSet<String> {
    let rows = client.rows("SELECT kind, leg_id, other_leg_id FROM schedule_violations").await;
    rows.into_iter().collect()
}

/// Replaces the schedule by three airports and eight airplanes with random minimums. VIE is not registered.
async fn insert_random_fleet(client: &TestClient, random: &SplitMix) {
    let mut sql = format!("{CLEAR};");
    for code in &AIRPORTS[..3] {
        let values = format!("('{code}', '{} minutes')", random.below(5) * 10);
        write!(sql, "INSERT INTO airports (code, minimum_ground_time) VALUES {values};").unwrap();
    }
    for number in 0..8 {
        let (ty, minimum) = (TYPES[number % 2], 20 + random.below(5) * 10);
        let columns = "registration, aircraft_type, minimum_ground_time";
        let values = format!("'D-{number}', '{ty}', '{minimum} minutes'");
        write!(sql, "INSERT INTO airplanes ({columns}) VALUES ({values});").unwrap();
    }
    client.run(&sql).await;
}

/// Inserts 40 short rotations, some with violations, and assigns a few of them at random.
async fn insert_random_rotations(client: &TestClient, random: &SplitMix) {
    let names: Vec<String> = (0..40).map(|number| format!("R{number}")).collect();
    let (mut legs, mut numbers) = (Vec::new(), 1..);
    for name in &names {
        let (mut time, mut from) = (random.below(300) * 10, *random.pick(&AIRPORTS[2..]));
        let aircraft_type = *random.pick(&TYPES);
        for _ in 0..=random.below(3) {
            let to = *random.pick(&AIRPORTS[1..]);
            let leg = TestLeg::new(numbers.next().unwrap(), [from, to], [time, time + 60]);
            legs.push(TestLeg { aircraft_type, ..leg.in_rotation(name) });
            (time, from) = (time + 70 + random.below(8) * 10, to);
        }
    }
    insert(client, &legs).await;
    for name in &names[..random.index(12)] {
        let values = format!("('D-{}', '{name}')", random.below(8));
        let sql =
            format!("INSERT INTO airplane_rotations (registration, rotation) VALUES {values}");
        client.run(&sql).await;
    }
}

#[tokio::test]
#[ignore = "slow"]
async fn assigning_adds_no_violation_and_leaves_only_rotations_that_would() {
    let server = Server::start_sharded();
    let client = TestClient::to(&server).await;
    let unassigned = "r.id NOT IN (SELECT rotation_id FROM airplane_rotations)";
    // An airplane with overlapping rotations is skipped, because its turns are not all checked as violations.
    let alternatives = format!(
        "SELECT format('(%L, %L)', registration, name) FROM rotations r, airplanes a
         WHERE {unassigned} AND aircraft_type IN (SELECT l.aircraft_type FROM legs l WHERE l.rotation_id = r.id)
           AND registration NOT IN (SELECT registration FROM schedule_violations WHERE kind = 'airplane')"
    );
    let mut tried = 0;
    for seed in 0..10 {
        let random = SplitMix::new(seed);
        insert_random_fleet(&client, &random).await;
        insert_random_rotations(&client, &random).await;
        let before = violations(&client).await;
        let notice = call(&server, "assign_open_rotations()");
        let after = violations(&client).await;
        assert!(after.is_subset(&before), "seed {seed}: {:?}", after.difference(&before));
        let explained = notice[1..].iter().map(|line| line.split_once(": ").unwrap().0);
        let left =
            format!("SELECT name FROM rotations r WHERE {unassigned} ORDER BY first_departure, id");
        assert_eq!(explained.collect::<Vec<_>>(), client.rows(&left).await, "seed {seed}");
        for values in client.rows(&alternatives).await {
            let assign = "INSERT INTO airplane_rotations (registration, rotation) VALUES";
            client.run(&format!("BEGIN; {assign} {values}")).await;
            assert!(!violations(&client).await.is_subset(&after), "seed {seed}: {values} fits");
            client.run("ROLLBACK").await;
            tried += 1;
        }
    }
    assert!(tried > 100, "only {tried} alternatives were tried");
}

#[tokio::test]
#[ignore = "slow"]
async fn a_planned_season_counts_the_violations_that_the_view_lists() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let calls =
        ["", ", replan => true", ", ferry_cost => 40", ", replan => true, ferry_cost => 40"];
    let conflicts =
        "SELECT count(*) FILTER (WHERE other_leg_id IS NULL) > 0 AND count(other_leg_id) > 0
        FROM schedule_violations WHERE kind = 'airplane'";

    let mut with_conflicts = 0;
    for seed in 0..sized(8, 200) {
        let random = SplitMix::new(seed);
        insert_random_fleet(&client, &random).await;
        insert_random_rotations(&client, &random).await;
        client.run(&random_complications(&random)).await;

        let arguments = calls[usize::try_from(seed).unwrap() % calls.len()];
        let notice = call(&server, &format!("plan_season('-infinity'{arguments})"));

        let line = notice.iter().find(|line| line.ends_with(" in the window"));
        let counted = line.map_or("0", |line| line.split_once(' ').unwrap().0);
        let listed = client.one("SELECT count(*) FROM schedule_violations").await;
        assert_eq!(counted, listed, "seed {seed}: {notice:?}");
        with_conflicts += usize::from(client.one(conflicts).await == "t");
    }
    assert!(
        with_conflicts > 1,
        "only {with_conflicts} plans kept overlapping and shared rotations"
    );
}

/// Returns SQL that adds overlapping and shared rotations, breaks, checks, a duplicate, and another operator's rotation.
fn random_complications(random: &SplitMix) -> String {
    let mut sql = String::new();
    for _ in 0..12 {
        let values = format!("('D-{}', 'R{}')", random.below(3), random.below(12));
        let insert = "INSERT INTO airplane_rotations (registration, rotation) VALUES";
        write!(sql, "{insert} {values} ON CONFLICT DO NOTHING;").unwrap();
    }

    for airplane in 0..8 {
        let starts = format!("timestamptz '2026-11-02Z' + interval '{} hours'", random.below(50));
        let values = format!(
            "'D-{airplane}', {starts}, {starts} + interval '3 hours', '{}'",
            random.pick(&AIRPORTS)
        );
        let columns = "registration, starts_at, ends_at, airport";
        write!(sql, "INSERT INTO maintenance_periods ({columns}) VALUES ({values});").unwrap();
    }

    let (broken, leased) = (random.below(5), 20 + random.below(10));
    sql + &format!(
        "UPDATE legs SET departure_airport = 'FRA' WHERE flight_number % 5 = {broken};
         UPDATE legs SET flight_number = 999 WHERE flight_number IN (50, 51, 52, 53, 54);
         UPDATE legs SET operating_carrier = 'X2' WHERE rotation_id IN
             (SELECT id FROM rotations WHERE name BETWEEN 'R{leased}' AND 'R35')"
    )
}

#[tokio::test]
async fn chains_that_depart_together_get_the_same_airplanes_in_every_run() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let fleet = "INSERT INTO airplanes (registration, aircraft_type) SELECT 'D-' || n, '320' FROM generate_series(1, 20) n";
    client.run(fleet).await;
    let legs: Vec<_> =
        (1..=20).map(|number| TestLeg::new(number, ["MUC", "FRA"], [0, 60])).collect();
    insert(&client, &legs).await;
    let preview = "BEGIN; CALL chain_open_legs(); CALL assign_open_rotations();
        SELECT registration, rotation FROM airplane_rotations ORDER BY 1; ROLLBACK";

    let first = client.rows(preview).await;

    assert_eq!(first.len(), 20);
    assert_eq!(client.rows(preview).await, first);
}

#[tokio::test]
async fn short_turns_get_the_fast_airplane_or_an_explanation() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client
        .run(
            "INSERT INTO airplanes (registration, aircraft_type, minimum_ground_time)
             VALUES ('D-A', '320', '30 minutes'), ('D-B', '320', '50 minutes'), \
                 ('D-C', '320', '50 minutes')",
        )
        .await;
    let mut legs = Vec::new();
    for (at, (name, ground)) in (1..).zip([("a", 50), ("b", 30), ("c", 35), ("d", 29)]) {
        legs.push(TestLeg::new(at, ["MUC", "FRA"], [at, 60]).in_rotation(name));
        legs.push(TestLeg::new(at, ["FRA", "MUC"], [60 + ground, 200]).in_rotation(name));
    }
    insert(&client, &legs).await;
    let expected = [
        "2 rotations assigned to airplanes; 2 rotations left unassigned",
        "c: its ground time of 0:35 at FRA is below the minimum of every available airplane of type 320",
        "d: its ground time of 0:29 at FRA is below the minimum of every airplane of type 320",
    ];
    assert_eq!(call(&server, "assign_open_rotations()"), expected);
    let assigned = "SELECT registration, rotation FROM airplane_rotations ORDER BY 1";
    assert_eq!(client.rows(assigned).await, ["D-A|b", "D-B|a"]);
    // With many other legs, the aircraft types come from lookups instead of a scan.
    let others: Vec<_> = (10..200).map(|it| TestLeg::new(it, ["HAM", "VIE"], [0, 60])).collect();
    insert(&client, &others).await;
    assert_eq!(call(&server, "assign_open_rotations()")[1..], expected[1..]);
}

#[tokio::test]
async fn assigning_conflicts_with_concurrent_changes_that_would_add_violations() {
    let server = Server::start_sharded();
    let (client, other) = (TestClient::to(&server).await, TestClient::to(&server).await);
    for change in [
        "INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-B', 'open')",
        "UPDATE airplanes SET minimum_ground_time = '2 hours'",
        "UPDATE airports SET minimum_ground_time = '2 hours'",
        "UPDATE legs SET arrival_airport = 'HAM' WHERE flight_number = 1",
        "UPDATE legs SET departure_airport = 'HAM' WHERE flight_number = 2",
    ] {
        client.run(CLEAR).await;
        let assigned = TestLeg::new(1, ["MUC", "FRA"], [0, 60]).in_rotation("flown");
        let open = TestLeg::new(2, ["FRA", "MUC"], [120, 180]).in_rotation("open");
        insert(&client, &[assigned, open]).await;
        client
            .run_all(&[
                "INSERT INTO airports (code, minimum_ground_time) VALUES ('FRA', '1 minute')",
                "INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-A', '320'), \
                 ('D-B', '320')",
                "INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-A', 'flown')",
                "BEGIN ISOLATION LEVEL REPEATABLE READ",
                "CALL assign_open_rotations()",
            ])
            .await;
        other.run(change).await;
        client.refused("COMMIT", "40001").await;
        client.run("CALL assign_open_rotations()").await;
        assert_eq!(violations(&client).await, BTreeSet::new(), "{change}");
    }
}

/// Inserts 40 open flights of one to three legs. Some stops are short, and some change the aircraft type.
async fn insert_random_flights(client: &TestClient, random: &SplitMix) {
    let mut legs = Vec::new();
    for number in 1..=40 {
        let (mut time, first) = (random.below(100) * 10, random.index(4));
        let mut aircraft_type = *random.pick(&TYPES);
        for stop in first..=first + random.index(3) {
            let airports = [stop, stop + 1].map(|at| AIRPORTS[at % 4]);
            legs.push(TestLeg {
                aircraft_type,
                ..TestLeg::new(number, airports, [time, time + 60])
            });
            time += 70 + random.below(10) * 10;
            if random.chance(100) {
                aircraft_type = *random.pick(&TYPES);
            }
        }
    }
    insert(client, &legs).await;
}

#[tokio::test]
async fn chaining_keeps_every_feasible_stop_and_its_rotations_can_be_assigned() {
    let server = Server::start_sharded();
    let client = TestClient::to(&server).await;
    let stops = "SELECT count(*) FILTER (WHERE feasible AND g.next_leg_id IS DISTINCT FROM next_id),
                        count(*) FILTER (WHERE NOT feasible)
        FROM (SELECT a.id, b.id AS next_id, a.aircraft_type = b.aircraft_type AND b.departure_time - a.arrival_time >=
                  greatest((SELECT minimum_ground_time FROM airports WHERE code = a.arrival_airport),
                           (SELECT min(minimum_ground_time) FROM airplanes WHERE aircraft_type = a.aircraft_type)) AS feasible
              FROM legs a JOIN legs b ON a.flight_number = b.flight_number AND a.arrival_airport = b.departure_airport) s
        LEFT JOIN ground_times g ON g.leg_id = s.id";
    let more_airplanes = "INSERT INTO airplanes (registration, aircraft_type, minimum_ground_time)
        SELECT aircraft_type || '-' || n, aircraft_type, min(minimum_ground_time)
        FROM airplanes, generate_series(1, 40) n GROUP BY aircraft_type, n";
    for seed in 0..sized(3, 10) {
        let random = SplitMix::new(seed);
        insert_random_fleet(&client, &random).await;
        insert_random_flights(&client, &random).await;
        let notice = call(&server, "chain_open_legs()");
        assert_eq!(client.one(stops).await, format!("0|{}", notice.len() - 1), "seed {seed}");
        client.run(more_airplanes).await;
        let notice = call(&server, "assign_open_rotations()");
        assert_eq!(notice.len(), 1, "seed {seed}: {notice:?}");
        assert_eq!(violations(&client).await, BTreeSet::new(), "seed {seed}");
        assert_eq!(client.one("SELECT count(*) FROM open_legs").await, "0", "seed {seed}");
    }
}

#[tokio::test]
async fn a_through_flight_keeps_its_airplane_unless_a_leg_is_in_a_rotation() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let legs = [
        TestLeg::new(10, ["MUC", "FRA"], [360, 420]),
        TestLeg::new(20, ["HAM", "FRA"], [420, 480]),
        TestLeg::new(20, ["FRA", "VIE"], [540, 600]),
        TestLeg::new(30, ["LHR", "CDG"], [0, 60]).in_rotation("planned"),
        TestLeg::new(30, ["CDG", "MAD"], [120, 180]),
    ];
    insert(&client, &legs).await;
    client.run(SHORT_MINIMUMS).await;
    let expected = [
        "4 legs chained into 3 rotations; 1 stop of through flights linked; 1 link not kept",
        "X130 to X130 at CDG, 1 day from 2026-11-02 to 2026-11-02: \
         one of the legs is already in a rotation or outside the selection",
    ];
    assert_eq!(call(&server, "chain_open_legs()"), expected);
    assert_eq!(client.rows(CHAINED).await, ["10", "20 20", "30", "30"]);
}

/// A flight, leg sequence, day of November 2026, airports, local minutes, and the onward flight with its layover.
type SingleLeg<'a> = (u32, u32, u32, [&'a str; 2], [u32; 2], &'a str);

/// Returns an SSIM file of single legs.
fn file_with_onward_flights(legs: &[SingleLeg<'_>]) -> String {
    let dates: Vec<String> = legs.iter().map(|leg| ssim::date((2026, 11, leg.2))).collect();
    let records =
        legs.iter().zip(&dates).map(|(&(flight, sequence, _, route, times, _), day)| Record {
            sequence,
            airports: route.into(),
            ..Record::daily(flight, (day, day), times.into())
        });
    let file = ssim::file("X1", "01NOV26", "30NOV26", &records.collect::<Vec<_>>());
    let (mut legs, mut text) = (legs.iter(), String::new());
    for mut line in file.lines().map(str::to_owned) {
        let onward = if line.starts_with('3') { legs.next().unwrap().5 } else { "" };
        if !onward.is_empty() {
            line.replace_range(137..145, &format!("X1 {onward:>5}"));
        }
        writeln!(text, "{line}").unwrap();
    }
    text
}

#[tokio::test]
async fn onward_flights_are_linked_across_midnight_and_broken_links_are_reported() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run("INSERT INTO airports (code, minimum_ground_time) VALUES ('VIE', '1 hour')").await;
    let file = file_with_onward_flights(&[
        // Flight 2 stays overnight for flight 3. Flight 1 claims it too, but has the longer ground time.
        (1, 1, 2, ["HAM", "FRA"], [1100, 1200], "3 "),
        (2, 1, 2, ["MUC", "FRA"], [1200, 1300], "3 "),
        (3, 1, 3, ["FRA", "LHR"], [420, 480], "51"),
        // The layover of flight 3 is 47 hours.
        (4, 1, 3, ["LHR", "OSL"], [600, 700], "99 "),
        (5, 1, 5, ["LHR", "VIE"], [420, 480], "6 "),
        (6, 1, 5, ["VIE", "ZRH"], [510, 600], ""),
        (7, 1, 2, ["MAD", "BCN"], [400, 500], "8 "),
        (7, 2, 2, ["BCN", "PMI"], [600, 700], ""),
        (8, 1, 2, ["BCN", "AGP"], [550, 650], ""),
    ]);
    client.copy("COPY ssim FROM STDIN", &file).await.unwrap();
    client.run(SHORT_MINIMUMS).await;
    let expected = [
        "9 legs chained into 6 rotations; 1 stop of through flights linked; 2 onward flights linked as filed; \
         4 links not kept",
        "X11 to X13 at FRA, 1 day from 2026-11-02 to 2026-11-02: another arrival takes the onward flight",
        "X14 to X199 at OSL, 1 day from 2026-11-03 to 2026-11-03: \
         the onward flight does not depart within the filed layover",
        "X15 to X16 at VIE, 1 day from 2026-11-05 to 2026-11-05: ground time 0:30 is below the minimum 1:00",
        "X17 to X18 at BCN, 1 day from 2026-11-02 to 2026-11-02: the airplane continues its own flight",
    ];
    assert_eq!(call(&server, "chain_open_legs()"), expected);
    assert_eq!(client.rows(CHAINED).await, ["1", "2 3 5", "4", "6", "7 7", "8"]);
}

#[tokio::test]
async fn a_filed_plane_change_releases_the_airplane_of_a_through_flight() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let file = file_with_onward_flights(&[
        (8, 1, 2, ["BCN", "AGP"], [650, 750], ""),
        (7, 1, 2, ["MAD", "BCN"], [400, 500], "8 "),
        (7, 2, 2, ["BCN", "PMI"], [600, 700], ""),
    ]);
    let segment = format!("{:194}000006\n", format!("{:28}BC210BCNPMI", "4 X1    70102J"));
    let file = file.replace("\n5 X1", &format!("\n{segment}5 X1"));
    client.copy("COPY ssim FROM STDIN", &file).await.unwrap();
    client.run(SHORT_MINIMUMS).await;
    let expected = ["3 legs chained into 2 rotations; 1 onward flight linked as filed"];
    assert_eq!(call(&server, "chain_open_legs()"), expected);
    assert_eq!(client.rows(CHAINED).await, ["7", "7 8"]);
}

#[tokio::test]
async fn surface_transport_needs_no_airplane() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run("INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-A', '320')").await;
    let surface = |service_type, aircraft_type, leg| TestLeg { aircraft_type, service_type, ..leg };
    let legs = [
        TestLeg::new(1, ["MUC", "FRA"], [100, 160]),
        surface("U", "320", TestLeg::new(2, ["FRA", "CGN"], [200, 260])),
        surface("V", "RFS", TestLeg::new(3, ["FRA", "CGN"], [200, 260])),
        surface("U", "320", TestLeg::new(4, ["FRA", "CGN"], [0, 600]).in_rotation("bus")),
        TestLeg::new(5, ["FRA", "HAM"], [700, 760]).in_rotation("mixed"),
        surface("U", "BUS", TestLeg::new(6, ["HAM", "BRE"], [800, 860]).in_rotation("mixed")),
    ];
    insert(&client, &legs).await;
    client.run(SHORT_MINIMUMS).await;
    assert_eq!(client.rows("SELECT flight_number FROM open_legs").await, ["1"]);
    let expected = ["1 leg chained into 1 rotation; 2 surface legs skipped"];
    assert_eq!(call(&server, "chain_open_legs()"), expected);
    let expected = ["2 rotations assigned to airplanes; 1 surface rotation skipped"];
    assert_eq!(call(&server, "assign_open_rotations()"), expected);
    assert_eq!(client.one("SELECT count(*) FROM type_mismatches").await, "0");
}

#[tokio::test]
async fn a_season_keeps_onward_flights_unless_that_costs_a_leg() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    let file = file_with_onward_flights(&[
        (1, 1, 2, ["HAM", "FRA"], [400, 460], "4 "),
        (2, 1, 2, ["MUC", "FRA"], [410, 470], "3 "),
        (3, 1, 2, ["FRA", "LHR"], [500, 560], ""),
        (4, 1, 2, ["FRA", "OSL"], [510, 570], "7 "),
        (5, 1, 2, ["OSL", "BGO"], [600, 660], ""),
        (6, 1, 2, ["BGO", "OSL"], [700, 760], ""),
        (7, 1, 2, ["OSL", "FRA"], [800, 860], ""),
    ]);
    client.copy("COPY ssim FROM STDIN", &file).await.unwrap();
    let fleet = "INSERT INTO airplanes (registration, aircraft_type, minimum_ground_time)
        SELECT 'D-' || flight_number, aircraft_type, '1 minute' FROM legs WHERE flight_number <= 2";
    client.run(fleet).await;

    let expected = [
        "7 legs assigned, 0 left",
        "broken links: 1 in 1 series",
        "  X14 to X17 at OSL, 1 day from 2026-11-02 to 2026-11-02: \
         the airplane is needed for other legs or for maintenance",
    ];
    assert_eq!(call(&server, "plan_season()")[..3], expected);
    assert_eq!(client.rows(CHAINED).await, ["1 4 5 6 7", "2 3"]);
}

#[tokio::test]
async fn a_season_that_is_planned_in_parts_has_no_violations() {
    let server = Server::start_sharded();
    let client = TestClient::to(&server).await;
    for seed in 0..sized(3, 30) {
        let random = SplitMix::new(seed);
        insert_random_fleet(&client, &random).await;
        insert_random_flights(&client, &random).await;
        let checks = "INSERT INTO maintenance_periods (registration, airport, starts_at, ends_at)
            SELECT registration, 'FRA', '2026-11-02 07:00Z', '2026-11-02 08:00Z' FROM airplanes
            ORDER BY registration LIMIT 3";
        client.run(checks).await;

        for window in ["'2026-11-02 06:00Z', '2026-11-02 12:00Z'", ""] {
            let open = client.one("SELECT count(*) FROM open_legs").await;
            client.run(&format!("CALL plan_season({window})")).await;
            assert_ne!(client.one("SELECT count(*) FROM open_legs").await, open, "seed {seed}");
            assert_eq!(violations(&client).await, BTreeSet::new(), "seed {seed}");
        }
        assert_eq!(client.one("SELECT count(*) FROM type_mismatches").await, "0", "seed {seed}");
    }
}
