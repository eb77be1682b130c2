//! Round trips and concurrent clients of `airplane_rotations`. Its transcript has the other tests.

use std::fmt::Write as _;

use rotabase_tests::client::TestClient;
use rotabase_tests::schedule::uuid;
use rotabase_tests::server::Server;

/// Returns SQL that creates rotation `R<number>`. Each leg is (from, to, departure, arrival), in hours after [`NOVEMBER`].
fn rotation(number: u8, legs: &[(&str, &str, i32, i32)]) -> String {
    let id = uuid(number);
    let mut sql = format!("INSERT INTO rotations (id, name) VALUES ('{id}', 'R{number}');");
    for (place, (from, to, departure, arrival)) in legs.iter().enumerate() {
        let flight = u32::from(number) * 100 + u32::try_from(place).unwrap();
        let _ = write!(
            sql,
            "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, \
               departure_airport, arrival_airport,
               departure_time, arrival_time)
             VALUES ('{id}', 'LH', {flight}, '2026-11-02', '{from}', '{to}',
               {NOVEMBER} + interval '{departure} hours', \
               {NOVEMBER} + interval '{arrival} hours');"
        );
    }
    sql
}

const NOVEMBER: &str = "timestamptz '2026-11-02 00:00Z'";

/// Returns SQL for three one-day rotations. The second starts where the first ends, but the third starts elsewhere.
fn three_days() -> String {
    [
        "INSERT INTO airplanes (registration, minimum_ground_time) VALUES ('D-AIZA', '1 hour'), \
         ('D-AIZB', '0');"
            .to_owned(),
        rotation(1, &[("FRA", "JFK", 0, 8), ("JFK", "FRA", 10, 18)]),
        rotation(2, &[("FRA", "MUC", 24, 25), ("MUC", "FRA", 27, 28)]),
        rotation(3, &[("HAM", "FRA", 48, 49)]),
    ]
    .concat()
}

fn insert(rotations: &[u8]) -> String {
    let rows = rotations.iter().map(|it| format!("('D-AIZA', '{}')", uuid(*it)));
    let rows = rows.collect::<Vec<_>>().join(", ");
    format!("INSERT INTO airplane_rotations (registration, rotation_id) VALUES {rows}")
}

const ASSIGNMENTS: &str =
    "SELECT registration, rotation, first_departure IS NOT NULL FROM airplane_rotations
    ORDER BY registration, rotation";

const VIOLATIONS: &str =
    "SELECT kind, right(v.rotation_id::text, 1), l.flight_number, o.flight_number, registration
    FROM schedule_violations v JOIN legs l ON l.id = leg_id LEFT JOIN legs o ON o.id = other_leg_id
    ORDER BY 1, 2, 3, 4, 5";

async fn planned() -> (Server, TestClient) {
    let server = Server::start();
    let talk = TestClient::to(&server).await;
    talk.run("SET TimeZone = 'UTC'").await;
    talk.run(&three_days()).await;
    (server, talk)
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn assignments_round_trip_through_copy() {
    let (server, talk) = planned().await;
    talk.run(&insert(&[1, 2, 3])).await;
    talk.run("INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-AIZB', 'R1')")
        .await;
    let assigned = talk.rows(ASSIGNMENTS).await;
    let violations = talk.rows(VIOLATIONS).await;
    let directory = tempfile::tempdir().unwrap();
    for format in ["text", "csv, header", "binary"] {
        let file = |table: &str| directory.path().join(table).display().to_string();
        let tables = ["rotations", "airplanes", "legs", "airplane_rotations"];
        let mut script = String::new();
        for table in tables {
            let _ = writeln!(script, "\\copy {table} to '{}' with (format {format})", file(table));
        }
        script.push_str("BEGIN;\nTRUNCATE airplanes, rotations, legs;\n");
        for table in tables {
            let _ =
                writeln!(script, "\\copy {table} from '{}' with (format {format})", file(table));
        }
        let _ = writeln!(script, "{ASSIGNMENTS};\n\\echo --\n{VIOLATIONS};\nROLLBACK;");
        let out = server.psql_with(&["-v", "ON_ERROR_STOP=1", "-qAt"], &script).expect_success();
        let (rows, found) = out.split_once("--\n").unwrap();
        assert_eq!(rows.lines().collect::<Vec<_>>(), assigned, "{format}");
        assert_eq!(found.lines().collect::<Vec<_>>(), violations, "{format}");
    }
    // COPY with a WHERE clause.
    talk.run("DELETE FROM airplane_rotations").await;
    let copy = "COPY airplane_rotations (registration, rotation) FROM STDIN (FORMAT csv)
        WHERE rotation = 'R1' OR registration = 'D-AIZB'";
    let rows = format!("D-AIZA,{}\nD-AIZA,R2\nD-AIZB,R2\n", uuid(1));
    assert_eq!(talk.copy(copy, &rows).await.unwrap(), 2);
    assert_eq!(talk.rows(ASSIGNMENTS).await, ["D-AIZA|R1|t", "D-AIZB|R2|t"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn concurrent_assignments_to_one_airplane_are_not_lost() {
    let (server, talk) = planned().await;
    talk.run("INSERT INTO rotations (name) SELECT 'N' || n FROM generate_series(1, 40) n").await;
    let mut sessions = Vec::new();
    for session in 0..4 {
        let own = TestClient::to(&server).await;
        sessions.push(tokio::spawn(async move {
            let mut added = 0;
            for number in 1..=40 {
                // Two sessions insert each assignment, and exactly one succeeds.
                if number % 2 == session % 2 {
                    let sql = format!(
                        "INSERT INTO airplane_rotations (registration, rotation) \
                         VALUES ('D-AIZA', 'N{number}')
                         ON CONFLICT DO NOTHING RETURNING rotation"
                    );
                    added += own.rows(&sql).await.len();
                }
            }
            added
        }));
    }
    let mut added = 0;
    for session in sessions {
        added += session.await.unwrap();
    }
    assert_eq!(added, 40);
    assert_eq!(talk.one("SELECT count(*) FROM airplane_rotations").await, "40");
}
