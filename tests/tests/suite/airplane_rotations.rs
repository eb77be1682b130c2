//! Tests of `airplane_rotations`: airplanes with consecutive rotations, the checks between those rotations, and COPY.

use std::fmt::Write as _;

use rotabase_tests::client::TestClient;
use rotabase_tests::schedule::uuid;
use rotabase_tests::server::Server;

/// Returns SQL that creates rotation `R<number>`. Each leg is (from, to, departure, arrival), in hours after `start`.
fn rotation(number: u8, start: &str, legs: &[(&str, &str, i32, i32)]) -> String {
    let id = uuid(number);
    let mut sql = format!("INSERT INTO rotations (id, name) VALUES ('{id}', 'R{number}');");
    for (place, (from, to, departure, arrival)) in legs.iter().enumerate() {
        let flight = u32::from(number) * 100 + u32::try_from(place).unwrap();
        let _ = write!(
            sql,
            "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
               departure_time, arrival_time)
             VALUES ('{id}', 'LH', {flight}, '2026-11-02', '{from}', '{to}',
               {start} + interval '{departure} hours', {start} + interval '{arrival} hours');"
        );
    }
    sql
}

const NOVEMBER: &str = "timestamptz '2026-11-02 00:00Z'";

/// Returns SQL for three one-day rotations. The second starts where the first ends, but the third starts elsewhere.
fn three_days() -> String {
    [
        "INSERT INTO airplanes (registration, minimum_ground_time) VALUES ('D-AIZA', '1 hour'), ('D-AIZB', '0');"
            .to_owned(),
        rotation(1, NOVEMBER, &[("FRA", "JFK", 0, 8), ("JFK", "FRA", 10, 18)]),
        rotation(2, NOVEMBER, &[("FRA", "MUC", 24, 25), ("MUC", "FRA", 27, 28)]),
        rotation(3, NOVEMBER, &[("HAM", "FRA", 48, 49)]),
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
async fn airplane_rotations_supports_dml_and_constraints() {
    let (server, talk) = planned().await;
    talk.run(&insert(&[1])).await;
    // The rotation can be given by id or by name.
    let by_name = "INSERT INTO airplane_rotations (registration, rotation) VALUES ('d-aiza ', 'R2')
        RETURNING registration, right(rotation_id::text, 1), rotation, first_departure, last_arrival";
    let row = "D-AIZA|2|R2|2026-11-03 00:00:00+00|2026-11-03 04:00:00+00";
    assert_eq!(talk.one(by_name).await, row);
    let both = |name: &str| {
        format!("INSERT INTO airplane_rotations VALUES ('D-AIZB', '{}', '{name}')", uuid(3))
    };
    let error = talk.refused(&both("R2"), "23503").await;
    assert!(error.detail().unwrap().contains("(id, name)"), "{error:?}");
    talk.run(&both("R3")).await;
    assert_eq!(talk.rows(ASSIGNMENTS).await, ["D-AIZA|R1|t", "D-AIZA|R2|t", "D-AIZB|R3|t"]);

    // Missing, ambiguous and duplicate references are rejected.
    let insert_values = |values: &str| format!("INSERT INTO airplane_rotations VALUES {values}");
    let unknown = format!("('D-AIZA', '{}')", uuid(99));
    let error = talk.refused(&insert_values(&unknown), "23503").await;
    assert_eq!(error.constraint(), Some("airplane_rotations_rotation_id_fkey"));
    let error = talk.refused(&insert_values(&format!("('D-NONE', '{}')", uuid(1))), "23503").await;
    assert_eq!(error.constraint(), Some("airplane_rotations_registration_fkey"));
    talk.refused(&insert_values("('D-AIZA', NULL, 'R9')"), "23503").await;
    talk.refused(&insert_values("('D-AIZA')"), "23502").await;
    talk.run("INSERT INTO rotations (name) VALUES ('twice'), ('twice')").await;
    talk.refused(&insert_values("('D-AIZA', NULL, 'twice')"), "21000").await;
    let error = talk.refused(&insert(&[3, 1]), "23505").await;
    assert_eq!(error.constraint(), Some("airplane_rotations_pkey"));
    talk.refused(&insert(&[3, 3]), "23505").await;
    assert_eq!(talk.one("SELECT count(*) FROM airplane_rotations").await, "3");
    let skipping = format!("{} ON CONFLICT DO NOTHING RETURNING rotation", insert(&[3, 1, 3]));
    assert_eq!(talk.rows(&skipping).await, ["R3"]);
    talk.refused(
        &format!(
            "{} ON CONFLICT (registration, rotation_id) DO UPDATE SET rotation = 'x'",
            insert(&[1])
        ),
        "0A000",
    )
    .await;

    // The key cannot be updated, and neither can columns derived from legs.
    let update = |set: &str| format!("UPDATE airplane_rotations SET {set} WHERE rotation = 'R1'");
    talk.refused(&update(&format!("rotation_id = '{}'", uuid(2))), "0A000").await;
    talk.refused(&update("first_departure = now()"), "428C9").await;
    talk.run(&update("registration = registration")).await;

    // Rows can be looked up by rotation, and are deleted with their airplane or rotation.
    let by_rotation = format!("WHERE rotation_id = '{}'", uuid(3));
    let explained =
        talk.one(&format!("EXPLAIN SELECT * FROM airplane_rotations {by_rotation}")).await;
    assert!(explained.contains("airplane_rotations_rotation_id_idx"), "{explained}");
    let who = format!("SELECT registration FROM airplane_rotations {by_rotation} ORDER BY 1");
    assert_eq!(talk.rows(&who).await, ["D-AIZA", "D-AIZB"]);
    let deleted = "DELETE FROM airplane_rotations WHERE registration = 'D-AIZA' AND rotation = 'R3' RETURNING rotation";
    assert_eq!(talk.rows(deleted).await, ["R3"]);
    talk.run(&format!("DELETE FROM rotations WHERE id = '{}'", uuid(2))).await;
    talk.run("DELETE FROM airplanes WHERE registration = 'D-AIZB'").await;
    assert_eq!(talk.rows(ASSIGNMENTS).await, ["D-AIZA|R1|t"]);
    talk.run("TRUNCATE airplane_rotations").await;
    assert_eq!(talk.rows(ASSIGNMENTS).await, [""; 0]);
    talk.run(&insert(&[1])).await;
    talk.run("TRUNCATE rotations, legs, airplanes").await;
    assert_eq!(talk.one("SELECT count(*) FROM airplane_rotations").await, "0");
    drop(server);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn continuity_and_ground_time_are_checked_between_rotations() {
    let (_server, talk) = planned().await;
    talk.run(&insert(&[3, 1, 2])).await;
    // R2 ends in FRA, but R3 starts in HAM.
    assert_eq!(talk.rows(VIOLATIONS).await, ["continuity|2|201|300|D-AIZA"]);
    let continuity =
        "SELECT right(rotation_id::text, 1), arrival_airport, next_departure_airport, registration
        FROM continuity_violations";
    assert_eq!(talk.rows(continuity).await, ["2|FRA|HAM|D-AIZA"]);
    let by_rotation = format!(
        "SELECT kind, registration FROM schedule_violations WHERE rotation_id = '{}'",
        uuid(2)
    );
    assert_eq!(talk.rows(&by_rotation).await, ["continuity|D-AIZA"]);

    // The ground time between the first two rotations is six hours.
    let ground_times = "SELECT right(rotation_id::text, 1), registration, airport, ground_time, required, required_by
        FROM ground_time_violations";
    talk.run("UPDATE airplanes SET minimum_ground_time = '7 hours' WHERE registration = 'D-AIZA'")
        .await;
    assert_eq!(
        talk.rows(&format!("{ground_times} WHERE rotation_id = '{}' AND airport = 'FRA'", uuid(1)))
            .await,
        ["1|D-AIZA|FRA|06:00:00|07:00:00|airplane"]
    );
    talk.run("UPDATE airplanes SET minimum_ground_time = '0' WHERE registration = 'D-AIZA'").await;
    assert_eq!(talk.rows(ground_times).await, [""; 0]);
    talk.run("INSERT INTO airports VALUES ('FRA', '6 hours 1 minute')").await;
    assert_eq!(talk.rows(ground_times).await, ["1|D-AIZA|FRA|06:00:00|06:01:00|airport"]);
    talk.run("UPDATE airports SET minimum_ground_time = '6 hours'").await;
    assert_eq!(talk.rows(ground_times).await, [""; 0]);

    // A ferry leg closes the gap, first in a transaction that is rolled back.
    let ferry = format!(
        "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
           departure_time, arrival_time)
         VALUES ('{}', 'LH', 299, '2026-11-02', 'FRA', 'HAM', '2026-11-03 12:00Z', '2026-11-03 13:00Z')",
        uuid(2)
    );
    for (end, left) in [("ROLLBACK", "1"), ("COMMIT", "0")] {
        talk.run("BEGIN").await;
        talk.run(&ferry).await;
        assert_eq!(talk.one("SELECT count(*) FROM schedule_violations").await, "0");
        talk.run(end).await;
        assert_eq!(talk.one("SELECT count(*) FROM schedule_violations").await, left);
    }
    // A violation within a rotation also names the airplane.
    talk.run("UPDATE legs SET arrival_airport = 'BOS' WHERE flight_number = 100").await;
    assert_eq!(talk.rows(continuity).await, ["1|BOS|JFK|D-AIZA"]);
    talk.run("DELETE FROM airplane_rotations WHERE rotation = 'R1'").await;
    assert_eq!(talk.rows(continuity).await, ["1|BOS|JFK|"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn conflicting_assignments_are_violations_not_errors() {
    let (_server, talk) = planned().await;
    // R4 overlaps the end of the first rotation and the start of the second.
    talk.run(&rotation(4, NOVEMBER, &[("HAM", "HAM", 17, 26)])).await;
    talk.run(&insert(&[1, 2, 4])).await;
    let conflicts = ["airplane|1|100|400|D-AIZA", "airplane|4|400|200|D-AIZA"];
    assert_eq!(talk.rows(VIOLATIONS).await, conflicts, "rotations that overlap have no step");
    let detail =
        "SELECT detail FROM schedule_violations WHERE kind = 'airplane' ORDER BY 1 LIMIT 1";
    assert_eq!(
        talk.one(detail).await,
        "airplane D-AIZA has overlapping rotations, starting with LH100/02NOV26 FRA-JFK and LH400/02NOV26 HAM-HAM"
    );
    // Each additional airplane of a rotation is one violation.
    talk.run("DELETE FROM airplane_rotations WHERE rotation <> 'R1'").await;
    talk.run("INSERT INTO airplanes (registration) VALUES ('D-AIZC')").await;
    let others = "INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-AIZC', 'R1'), ('D-AIZB', 'R1')";
    talk.run(others).await;
    let further = ["airplane|1|100||D-AIZB", "airplane|1|100||D-AIZC"];
    assert_eq!(talk.rows(VIOLATIONS).await, further);
    assert_eq!(talk.one("SELECT count(*) FROM schedule_violations").await, "2");
    talk.run("DELETE FROM airplane_rotations WHERE registration = 'D-AIZA'").await;
    assert_eq!(talk.rows(VIOLATIONS).await, further[1..]);
    // A rotation without legs causes no violation.
    talk.run("DELETE FROM legs WHERE rotation_id IS NOT NULL").await;
    assert_eq!(talk.rows(VIOLATIONS).await, [""; 0]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn airplane_shows_current_else_next_else_last_rotation() {
    let server = Server::start();
    let talk = TestClient::to(&server).await;
    let shown = "SELECT right(rotation_id::text, 1) FROM airplanes";
    let start = [
        "INSERT INTO airplanes (registration) VALUES ('D-AIZA')",
        &rotation(1, "now()", &[("FRA", "JFK", -30, -20)]),
        &rotation(2, "now()", &[("JFK", "FRA", -2, 2)]),
        &rotation(3, "now()", &[("FRA", "JFK", 20, 30)]),
        &rotation(4, "now()", &[]),
    ];
    talk.run_all(&start).await;
    assert_eq!(talk.one(shown).await, "");
    let before: String = talk.one("SELECT clock_timestamp()").await;
    for (more, assigned) in [(4, "4"), (1, "1"), (3, "3"), (2, "2")] {
        talk.run(&insert(&[more])).await;
        assert_eq!(talk.one(shown).await, assigned);
    }
    // Only the current rotation matches `rotation_id`, in a filter and in a join.
    for (number, found) in [(1, ""), (2, "D-AIZA"), (3, ""), (4, "")] {
        let wanted =
            format!("SELECT registration FROM airplanes WHERE rotation_id = '{}'", uuid(number));
        assert_eq!(talk.one(&wanted).await, found);
        let explained = talk.one(&format!("EXPLAIN {wanted}")).await;
        assert!(explained.contains("airplanes_rotation_id_idx"), "{explained}");
    }
    let joined = "SELECT name FROM rotations r JOIN airplanes a ON a.rotation_id = r.id";
    assert_eq!(talk.rows(joined).await, ["R2"]);
    // A time travel query shows the rotation that was current at that time.
    let as_of = |instant: &str| {
        format!("SELECT right(rotation_id::text, 1) FROM airplanes FOR SYSTEM_TIME AS OF {instant}")
    };
    assert_eq!(talk.one(&as_of("now()")).await, "2");
    assert_eq!(talk.one(&as_of(&format!("'{before}'::timestamptz"))).await, "");

    // Setting an already assigned rotation changes nothing. Any other value is ambiguous and is rejected.
    let set = |to: &str| format!("UPDATE airplanes SET rotation_id = {to}");
    let revision = "SELECT revision FROM airplanes";
    let revised = talk.one(revision).await;
    talk.run(&set(&format!("'{}'", uuid(3)))).await;
    talk.run(&set("rotation_id")).await;
    assert_eq!((talk.one(shown).await, talk.one(revision).await), ("2".to_owned(), revised));
    talk.run("INSERT INTO rotations (id) VALUES ('00000000-0000-4000-8000-000000000005')").await;
    for other in ["NULL", &format!("'{}'", uuid(5))] {
        let error = talk.refused(&set(other), "55000").await;
        assert!(error.hint().unwrap().contains("airplane_rotations"), "{error:?}");
    }
    // With a single rotation, UPDATE replaces it.
    talk.run("DELETE FROM airplane_rotations WHERE rotation <> 'R3'").await;
    for (to, assigned) in
        [(format!("'{}'", uuid(5)), "5"), ("NULL".to_owned(), ""), (format!("'{}'", uuid(1)), "1")]
    {
        talk.run(&set(&to)).await;
        assert_eq!(talk.one(shown).await, assigned);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn copy_adds_assignments_and_replaces_overlapping_ones() {
    let (server, talk) = planned().await;
    let copy = "COPY airplane_rotations FROM STDIN (FORMAT csv, HEADER)";
    let load = async |rows: &str| talk.copy(copy, rows).await.unwrap();
    assert_eq!(load("registration,rotation\nD-AIZA,R1\nD-AIZA,r 2\nd-aizb,R3\n").await, 3);
    assert_eq!(load(&format!("rotation_id,registration\n{},D-AIZA\n", uuid(3))).await, 1);
    let all = ["D-AIZA|R1|t", "D-AIZA|R2|t", "D-AIZA|R3|t", "D-AIZB|R3|t"];
    assert_eq!(talk.rows(ASSIGNMENTS).await, all);
    // Loading the same row again changes nothing.
    assert_eq!(load("registration,rotation\nD-AIZA,R1\n").await, 1);
    assert_eq!(talk.rows(ASSIGNMENTS).await, all);

    // A loaded rotation replaces one that it overlaps by at least half. R1 lasts 18 hours: R5 overlaps 8 of them, and
    // R6 overlaps 9.
    talk.run(&rotation(5, NOVEMBER, &[("FRA", "FRA", 10, 20)])).await;
    talk.run(&rotation(6, NOVEMBER, &[("FRA", "FRA", -10, 9)])).await;
    let told = |rows: &str| {
        let script = format!("COPY airplane_rotations FROM STDIN (FORMAT csv);\n{rows}\n\\.\n");
        let printed = server.psql(&script);
        assert!(printed.success, "{}", printed.err);
        printed.err
    };
    assert_eq!(told("D-AIZA,R5"), "");
    let notice = told("D-AIZA,R6");
    assert!(
        notice.contains("\"R6\"") && notice.contains("\"R1\"") && notice.contains("D-AIZA"),
        "{notice}"
    );
    let assigned = "SELECT string_agg(rotation, ' ' ORDER BY rotation) FROM airplane_rotations WHERE registration = 'D-AIZA'";
    assert_eq!(talk.one(assigned).await, "R2 R3 R5 R6");
    // Rotations in the same file do not replace each other.
    talk.run("DELETE FROM airplane_rotations").await;
    assert_eq!(told("D-AIZA,R1\nD-AIZA,R6"), "");
    assert_eq!(told("D-AIZA,R6\nD-AIZA,R1\nD-AIZA,R5"), "");
    assert_eq!(talk.one(assigned).await, "R1 R5 R6");
    // A load with an error stores nothing.
    let error = talk.copy(copy, "registration,rotation\nD-AIZA,R2\nD-AIZA,R9\n").await.unwrap_err();
    let error = error.as_db_error().unwrap();
    assert_eq!(error.code().code(), "23503");
    assert_eq!(error.where_(), Some("COPY airplane_rotations, line 3"));
    assert_eq!(talk.one(assigned).await, "R1 R5 R6");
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
    let copy = "COPY airplane_rotations FROM STDIN (FORMAT csv) WHERE rotation = 'R1' OR registration = 'D-AIZB'";
    let rows = format!("D-AIZA,{}\nD-AIZA,R2\nD-AIZB,R2\n", uuid(1));
    assert_eq!(talk.copy(copy, &rows).await.unwrap(), 2);
    assert_eq!(talk.rows(ASSIGNMENTS).await, ["D-AIZA|R1|t", "D-AIZB|R2|t"]);
}

/// The notice of an SSIM reload counts violations between an airplane's rotations too.
#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn ssim_reload_reports_resolved_violations_between_rotations() {
    let (server, talk) = planned().await;
    talk.run(&insert(&[1, 2])).await;
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("schedule.ssim").display().to_string();
    server.run(&format!("\\copy ssim to '{file}'"));
    assert_eq!(talk.rows(VIOLATIONS).await, [""; 0]);
    // The first rotation ends after the second has begun.
    talk.run(
        "UPDATE legs SET departure_time = departure_time + interval '8 hours', arrival_time = arrival_time + interval '8 hours'
         WHERE flight_number = 101",
    )
    .await;
    assert_eq!(talk.rows(VIOLATIONS).await, ["airplane|1|100|200|D-AIZA"]);
    let loaded = server.psql(&format!("\\copy ssim from '{file}' with (overwrite)"));
    assert!(loaded.err.contains("0 violations appeared, 1 ended"), "{}", loaded.err);
    assert_eq!(talk.rows(VIOLATIONS).await, [""; 0]);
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
                        "INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-AIZA', 'N{number}')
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

    // DELETE waits for a locked row, and skips a row that another session has deleted.
    let other = TestClient::to(&server).await;
    talk.run("BEGIN; SELECT FROM airplane_rotations WHERE rotation = 'N1' FOR UPDATE").await;
    let delete = "DELETE FROM airplane_rotations WHERE rotation = 'N1' RETURNING rotation";
    other.refused(&format!("SET lock_timeout = '100ms'; {delete}"), "55P03").await;
    talk.run(&format!("{delete}; COMMIT")).await;
    assert_eq!(other.rows(delete).await, [""; 0]);

    // Transactions that change different assignments both commit. One that depends on the airplane's assignments
    // conflicts.
    talk.run("DELETE FROM airplane_rotations").await;
    for (mine, theirs, both) in [
        (insert(&[1]), insert(&[2]), "R1 R2"),
        (insert(&[3]), "DELETE FROM airplane_rotations WHERE rotation = 'R2'".to_owned(), "R1 R3"),
        ("DELETE FROM airplane_rotations WHERE rotation = 'R1'".to_owned(), insert(&[2]), "R2 R3"),
    ] {
        talk.run(&format!("BEGIN; {mine}")).await;
        other.run(&format!("BEGIN; {theirs}; COMMIT")).await;
        talk.run("COMMIT").await;
        let assigned = "SELECT string_agg(rotation, ' ' ORDER BY rotation) FROM airplane_rotations";
        assert_eq!(talk.one(assigned).await, both);
    }
    talk.run(&format!("BEGIN; {}", insert(&[1]))).await;
    other.run(&insert(&[1])).await;
    talk.refused("COMMIT", "40001").await;
    talk.run("DELETE FROM airplane_rotations").await;
    let give = |number| {
        format!(
            "UPDATE airplanes SET rotation_id = '{}' WHERE registration = 'D-AIZA'",
            uuid(number)
        )
    };
    talk.run(&format!("BEGIN; {}", give(1))).await;
    other.run(&insert(&[2])).await;
    talk.refused("COMMIT", "40001").await;

    // A SERIALIZABLE read conflicts if a change to the airplane's rotations alters its result.
    talk.run("DELETE FROM airplane_rotations").await;
    talk.run(&insert(&[1, 2])).await;
    for read in [
        "SELECT rotation_id FROM airplanes WHERE registration = 'D-AIZA'",
        "SELECT first_departure FROM airplane_rotations WHERE registration = 'D-AIZA'",
        &format!("SELECT * FROM continuity_violations WHERE rotation_id = '{}'", uuid(1)),
    ] {
        talk.run("BEGIN ISOLATION LEVEL SERIALIZABLE").await;
        talk.rows(read).await;
        talk.run("INSERT INTO airports (code) VALUES ('AAA')").await;
        // The second rotation now starts earlier and from another airport.
        let change = format!(
            "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
               departure_time, arrival_time)
             VALUES ('{}', 'LH', 9, '2026-11-02', 'HAM', 'HAM', '2026-11-02 20:00Z', '2026-11-02 21:00Z')",
            uuid(2)
        );
        other.run(&change).await;
        let outcome = talk.0.batch_execute("COMMIT").await;
        let changed = if read.starts_with("SELECT rotation_id") { None } else { Some("40001") };
        let state =
            outcome.err().map(|error| error.as_db_error().unwrap().code().code().to_owned());
        assert_eq!(state.as_deref(), changed, "{read}");
        other.run("DELETE FROM legs WHERE flight_number = 9; DELETE FROM airports").await;
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn history_and_privileges_cover_multiple_rotations() {
    let (server, talk) = planned().await;
    talk.run(&insert(&[1])).await;
    talk.run(&insert(&[2])).await;
    talk.run("DELETE FROM airplane_rotations WHERE rotation = 'R1'").await;
    let history = "SELECT event_type, after->>'rotation_id' = '00000000-0000-4000-8000-000000000001',
        jsonb_array_length(after->'rotations') FROM airplane_history WHERE registration = 'D-AIZA' ORDER BY version";
    assert_eq!(
        talk.rows(history).await,
        [
            "AirplaneRegistered||",
            "RotationAssigned|t|",
            "RotationAssigned|t|2",
            "RotationUnassigned|f|"
        ]
    );

    talk.run("CREATE ROLE planner LOGIN; CREATE ROLE loader LOGIN; GRANT SELECT ON airplane_rotations TO planner").await;
    talk.run("GRANT UPDATE ON airplanes TO loader").await;
    talk.run("SET ROLE planner").await;
    assert_eq!(talk.one("SELECT count(*) FROM airplane_rotations").await, "1");
    talk.refused(&insert(&[3]), "42501").await;
    // For compatibility, UPDATE on `airplanes` still permits this COPY.
    talk.run("SET ROLE loader").await;
    let copy = "COPY airplane_rotations FROM STDIN (FORMAT csv)";
    assert_eq!(talk.copy(copy, "D-AIZA,R3\n").await.unwrap(), 1);
    talk.run("RESET ROLE").await;
    assert_eq!(talk.one("SELECT count(*) FROM airplane_rotations").await, "2");
    drop(server);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn half_a_year_of_assignments_loads_in_one_copy() {
    let server = Server::start();
    let talk = TestClient::to(&server).await;
    talk.run(
        "INSERT INTO airplanes (registration) SELECT 'D-A' || n FROM generate_series(100, 179) n;
         INSERT INTO rotations (name) SELECT 'W' || n FROM generate_series(0, 1794) n;
         INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport,
           departure_time, arrival_time)
         SELECT id, 'LH', 1 + n % 80, date '2026-03-29' + 7 * (n / 80) + leg, 'FRA', 'FRA',
           timestamptz '2026-03-29 00:00Z' + make_interval(days => 7 * (n / 80) + leg),
           timestamptz '2026-03-29 08:00Z' + make_interval(days => 7 * (n / 80) + leg)
         FROM rotations, LATERAL (SELECT substr(name, 2)::int) AS numbers(n), generate_series(0, 6) AS leg",
    )
    .await;
    let mut rows = String::new();
    for number in 0..1795 {
        let _ = writeln!(rows, "D-A{},W{number}", 100 + number % 80);
    }
    let began = std::time::Instant::now();
    let copy = "COPY airplane_rotations FROM STDIN (FORMAT csv)";
    assert_eq!(talk.copy(copy, &rows).await.unwrap(), 1795);
    println!("1,795 rotations for 80 airplanes took {:?}", began.elapsed());
    let kept = "SELECT count(*), count(DISTINCT registration), (SELECT count(*) FROM schedule_violations) FROM airplane_rotations";
    assert_eq!(talk.one(kept).await, "1795|80|0");
}
