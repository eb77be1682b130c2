//! Tests of the planning procedures `delay_leg`, `chain_open_legs` and `assign_open_rotations`.

use rotabase_tests::client::TestClient;
use rotabase_tests::server::Server;
use rotabase_tests::ssim::{self, Record};

const R1: &str = "00000000-0000-4000-8000-000000000001";
const R2: &str = "00000000-0000-4000-8000-000000000002";

/// `D-AIZA` flies R1 and then R2; times are minutes from midnight of 2026-11-02. The id of a leg ends with its number.
const LEGS: [(&str, u32, &str, &str, u32, u32); 5] = [
    (R1, 1, "FRA", "MUC", 480, 540),
    (R1, 2, "MUC", "FRA", 600, 660),
    (R1, 3, "FRA", "MUC", 720, 780),
    (R2, 4, "MUC", "FRA", 830, 890),
    (R2, 5, "FRA", "MUC", 1200, 1260),
];

fn leg(rotation: Option<&str>, number: u32, airports: (&str, &str), minutes: (u32, u32)) -> String {
    let rotation = rotation.map_or_else(|| "NULL".to_owned(), |id| format!("'{id}'"));
    let time =
        |minutes: u32| format!("timestamptz '2026-11-02 00:00Z' + interval '{minutes} minutes'");
    format!(
        "INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time, aircraft_type)
         VALUES ('{}', {rotation}, 'LH', {number}, '2026-11-02', '{}', '{}', {}, {}, '320');",
        id(number), airports.0, airports.1, time(minutes.0), time(minutes.1)
    )
}

fn id(number: u32) -> String {
    format!("00000000-0000-4000-9000-{number:012}")
}

async fn assigned() -> (Server, TestClient) {
    let server = Server::start();
    let legs: String = LEGS
        .iter()
        .map(|(rotation, number, from, to, start, end)| {
            leg(Some(*rotation), *number, (*from, *to), (*start, *end))
        })
        .collect();
    server.run(&format!(
        "INSERT INTO airports (code, minimum_ground_time, time_zone) VALUES ('FRA', '30 minutes', 'Europe/Berlin'), ('MUC', '20 minutes', NULL);
         INSERT INTO airplanes (registration, aircraft_type, minimum_ground_time) VALUES ('D-AIZA', '320', '25 minutes');
         INSERT INTO rotations (id, name) VALUES ('{R1}', 'R1'), ('{R2}', 'R2');
         INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-AIZA', 'R1'), ('D-AIZA', 'R2');
         {legs}"
    ));
    let talk = TestClient::to(&server).await;
    (server, talk)
}

/// Returns each leg's delay in minutes, relative to `LEGS`.
async fn delays(talk: &TestClient) -> Vec<i64> {
    let rows = talk.rows("SELECT flight_number, (extract(epoch FROM departure_time - '2026-11-02 00:00Z') / 60)::int FROM legs ORDER BY 1").await;
    let minutes = rows.iter().map(|row| row.split_once('|').unwrap().1.parse::<i64>().unwrap());
    minutes.zip(LEGS).map(|(now, (.., planned, _))| now - i64::from(planned)).collect()
}

#[tokio::test]
async fn delay_propagates_only_as_ground_times_require() {
    let (server, talk) = assigned().await;
    // The ground times are 60 minutes in MUC (25 required), 60 in FRA (30 required), and 50 before the next rotation.
    for (by, expected) in [
        ("35 minutes", [35, 0, 0, 0, 0]),
        ("40 minutes", [40, 5, 0, 0, 0]),
        ("70 minutes", [70, 35, 5, 0, 0]),
        ("100 minutes", [100, 65, 35, 10, 0]),
        ("1 day", [1440, 1405, 1375, 1350, 1070]),
        ("-3 hours", [-180, 0, 0, 0, 0]),
        ("0", [0; 5]),
    ] {
        talk.run("BEGIN").await;
        talk.run(&format!("CALL delay_leg('{}', '{by}')", id(1))).await;
        assert_eq!(delays(&talk).await, expected, "{by}");
        assert_eq!(talk.one("SELECT count(*) FROM schedule_violations").await, "0", "{by}");
        talk.run("ROLLBACK").await;
        assert_eq!(delays(&talk).await, [0; 5], "{by}");
    }
    let told = server.psql(&format!("CALL delay_leg('{}', '100 minutes');", id(1))).err;
    let expected = "NOTICE:  leg LH1/02NOV26 FRA-MUC departs 01:40:00 later; delay propagated to 3 legs\n\
        DETAIL:  leg LH2/02NOV26 MUC-FRA by 01:05:00\n";
    assert!(told.contains(expected), "{told}");
    let change = "SELECT count(*), count(DISTINCT transaction_id) FROM leg_history WHERE event_type = 'LegRescheduled'";
    assert_eq!(talk.rows(change).await, ["4|1"], "it is one change");
    // The UTC offset follows FRA's time zone.
    let offsets =
        format!("SELECT departure_utc_offset, arrival_utc_offset FROM legs WHERE id = '{}'", id(1));
    assert_eq!(talk.rows(&offsets).await, ["60|0"]);
}

#[tokio::test]
async fn planning_procedures_enforce_rules_and_privileges() {
    let (_server, talk) = assigned().await;
    let overlap =
        talk.refused(&format!("CALL delay_leg('{}', '-90 minutes')", id(2)), "23P01").await;
    assert!(overlap.detail().is_some_and(|it| it.contains("LH1/02NOV26 FRA-MUC")), "{overlap:?}");
    let unknown = talk.refused(&format!("CALL delay_leg('{}', '1 hour')", id(99)), "P0002").await;
    assert_eq!(unknown.message(), format!("leg {} does not exist", id(99)));
    talk.refused("CALL delay_leg(NULL, '1 hour')", "22004").await;
    talk.run("CREATE ROLE guest; GRANT SELECT ON legs TO guest").await;
    talk.run("SET ROLE guest").await;
    let calls =
        ["delay_leg(gen_random_uuid(), '1 hour')", "chain_open_legs()", "assign_open_rotations()"];
    for call in calls {
        talk.refused(&format!("CALL {call}"), "42501").await;
    }
    talk.run("RESET ROLE").await;
    talk.run("SET default_transaction_read_only = on").await;
    for call in calls {
        talk.refused(&format!("CALL {call}"), "25006").await;
    }
    assert_eq!(delays(&talk).await, [0; 5]);
}

const CHAINED: &str = "SELECT r.name, string_agg(flight_number::text, ' ' ORDER BY departure_time)
    FROM legs JOIN rotations r ON r.id = rotation_id GROUP BY r.id, r.name ORDER BY 1";

#[tokio::test]
async fn open_legs_are_chained_to_the_latest_arrival_on_the_reverse_route() {
    let server = Server::start();
    let talk = TestClient::to(&server).await;
    talk.run("INSERT INTO airports (code, minimum_ground_time) VALUES ('FRA', '30 minutes')").await;
    for (number, airports, minutes) in [
        (1, ("MUC", "FRA"), (0, 60)),
        (2, ("MUC", "FRA"), (0, 50)),
        (3, ("FRA", "MUC"), (80, 140)),
        (4, ("FRA", "MUC"), (89, 150)),
        (5, ("FRA", "MUC"), (90, 150)),
        (6, ("FRA", "MUC"), (95, 150)),
        (7, ("MUC", "FRA"), (150, 210)),
    ] {
        talk.run(&leg(None, number, airports, minutes)).await;
    }
    talk.run("UPDATE legs SET operating_carrier = 'UA' WHERE flight_number = 6").await;
    talk.run("BEGIN").await;
    talk.run("CALL chain_open_legs()").await;
    let expected = ["LH1 MUC 2026-11-02|1 5 7", "LH2 MUC 2026-11-02|2 3", "LH4 FRA 2026-11-02|4"];
    assert_eq!(talk.rows(CHAINED).await, expected);
    assert_eq!(talk.one("SELECT count(*) FROM schedule_violations").await, "0");
    talk.run("ROLLBACK").await;
    // Legs of different aircraft types are not chained, and legs of other carriers and days stay open.
    talk.run("UPDATE legs SET aircraft_type = '744' WHERE flight_number = 3").await;
    talk.run("UPDATE legs SET carrier = 'EN' WHERE flight_number = 5").await;
    talk.run("UPDATE legs SET day_of_origin = '2026-11-03' WHERE flight_number = 7").await;
    talk.run("CALL chain_open_legs('lh', to_day => '2026-11-02')").await;
    let expected = ["LH1 MUC 2026-11-02|1", "LH2 MUC 2026-11-02|2 4", "LH3 FRA 2026-11-02|3"];
    assert_eq!(talk.rows(CHAINED).await, expected);
    talk.run("CALL chain_open_legs(from_day => '2026-11-03')").await;
    assert_eq!(
        talk.one("SELECT string_agg(flight_number::text, ' ' ORDER BY 1) FROM open_legs").await,
        "5"
    );
    // A new rotation gets a suffix if its name already exists.
    talk.run("UPDATE legs SET rotation_id = NULL WHERE flight_number = 3").await;
    let told = server.psql("CALL chain_open_legs(); CALL chain_open_legs();").err;
    assert!(told.contains("NOTICE:  2 legs chained into 2 rotations\n"), "{told}");
    assert!(told.contains("NOTICE:  0 legs chained into 0 rotations\n"), "{told}");
    assert!(talk.rows(CHAINED).await.contains(&"LH3 FRA 2026-11-02 (2)|3".to_owned()));
    talk.refused("CALL chain_open_legs('no carrier')", "22P02").await;
}

#[tokio::test]
async fn onward_flights_of_a_file_are_linked_first() {
    let server = Server::start();
    let day = ssim::date((2026, 11, 2));
    let record = |flight, airports, minutes| Record {
        flight,
        variation: 1,
        sequence: 1,
        period: (&day, &day, "1"),
        airports,
        minutes,
        aircraft_type: "320",
    };
    let records = [
        record(1, ("FRA", "MUC"), (600, 660)),
        record(2, ("MUC", "FRA"), (700, 760)),
        record(3, ("MUC", "FRA"), (800, 860)),
    ];
    let file = ssim::file("LH", &day, &day, &records);
    // Flight 1 names flight 3 as its onward flight.
    let onward = |line: &str| {
        if line.starts_with("3 LH    1") {
            format!("{}LH    3{}", &line[..137], &line[144..])
        } else {
            line.to_owned()
        }
    };
    let file: Vec<String> = file.lines().map(onward).collect();
    let path = server.data().join("onward.ssim");
    std::fs::write(&path, file.join("\n") + "\n").unwrap();
    let told =
        server.psql(&format!("\\copy ssim from '{}'\nCALL chain_open_legs();", path.display()));
    assert!(
        told.err.contains("3 legs chained into 2 rotations; 1 onward flight linked as filed"),
        "{}",
        told.err
    );
    let talk = TestClient::to(&server).await;
    assert_eq!(talk.rows(CHAINED).await, ["LH1 FRA 2026-11-02|1 3", "LH2 MUC 2026-11-02|2"]);
}

#[tokio::test]
async fn open_rotations_are_assigned_to_available_airplanes() {
    let (server, talk) = assigned().await;
    talk.run("DELETE FROM airplane_rotations WHERE rotation = 'R2'").await;
    talk.run("INSERT INTO airplanes (registration, aircraft_type) VALUES ('D-AIZB', '744')").await;
    for (number, ty, airports, minutes) in [
        (11, "'320'", ("MUC", "HAM"), (835, 890)),
        (12, "'744'", ("HAM", "MUC"), (835, 890)),
        (13, "'380'", ("HAM", "MUC"), (835, 890)),
        (14, "NULL", ("HAM", "MUC"), (835, 890)),
        (15, "'744'", ("HAM", "MUC"), (2000, 2100)),
    ] {
        talk.run(&leg(None, number, airports, minutes)).await;
        talk.run(&format!("UPDATE legs SET aircraft_type = {ty} WHERE flight_number = {number}"))
            .await;
        talk.run(&format!("WITH r AS (INSERT INTO rotations (name) VALUES ('X{number}') RETURNING id) SELECT 1 FROM r")).await;
        talk.run(&format!("UPDATE legs SET rotation_id = r.id FROM rotations r WHERE name = 'X{number}' AND flight_number = {number}")).await;
    }
    let told = server.psql("CALL assign_open_rotations();").err;
    let expected = "NOTICE:  2 rotations assigned to airplanes; 4 rotations left unassigned\n\
        DETAIL:  X11: no airplane of type 320 is available at that time\n\
        X13: there is no airplane of type 380\n\
        X14: its legs have no aircraft type in common\n\
        X15: no airplane of type 744 is available at HAM without breaking continuity\n";
    assert!(told.contains(expected), "{told}");
    let assigned = "SELECT registration, rotation FROM airplane_rotations ORDER BY 1, 2";
    assert_eq!(talk.rows(assigned).await, ["D-AIZA|R1", "D-AIZA|R2", "D-AIZB|X12"]);
    assert_eq!(talk.one("SELECT count(*) FROM schedule_violations").await, "0");
}
