//! Tests of position tokens that are passed from one session to the next.

use rotabase_tests::client::TestClient;
use rotabase_tests::files::in_repository;
use rotabase_tests::server::Server;

#[test]
fn a_token_covers_the_one_that_its_session_was_given() {
    let server = Server::start_sharded();
    let first = server.psql("INSERT INTO airports (code) VALUES ('FRA'); SHOW rotabase.position;");
    let first = first.expect_success().lines().last().expect("a token").to_owned();
    let given = format!("SET rotabase.read_after = '{first}'; ");
    let shown = |script: &str| {
        let told = server.psql(&format!("{given}{script} SHOW rotabase.position;"));
        told.expect_success().lines().last().expect("a token").to_owned()
    };
    assert_eq!(shown(""), first, "a session without writes returns the token that it was given");
    let second = shown("INSERT INTO airports (code) VALUES ('MUC'), ('HAM'), ('DEL'), ('BKK');");
    let position_in = |token: &str, shard: &str| -> u64 {
        let mut parts = token.split(',').filter_map(|part| part.split_once(':'));
        parts.find(|part| part.0 == shard).map_or(0, |part| part.1.parse().expect("a number"))
    };
    for part in first.split(',') {
        let (shard, position) = part.split_once(':').expect("a shard and a position");
        assert!(position_in(&second, shard) >= position.parse().expect("a number"), "{second}");
    }
    assert!(second.len() > first.len(), "{second} covers the new write as well as {first}");
}

#[test]
fn current_setting_returns_the_token_of_the_latest_write() {
    let script = "INSERT INTO airports (code) VALUES ('FRA'); \
        SELECT current_setting('rotabase.position'); SHOW rotabase.position;";
    let output = Server::start().run(script);
    let tokens: Vec<&str> = output.lines().skip(1).collect();
    assert!(tokens[0].contains(':') && tokens[0] == tokens[1], "{output}");
}

/// Rows in every shard, and a leg and an assignment that the statements below can name.
const ROWS: [&str; 5] = [
    "INSERT INTO airports (code, minimum_ground_time)
     SELECT code, '1 hour' FROM unnest('{FRA,MUC,HAM,DEL,BKK,VIE,ZRH,LHR}'::text[]) code",
    "INSERT INTO airplanes (registration) VALUES ('D-AAAA')",
    "INSERT INTO rotations (name) VALUES ('first')",
    "INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-AAAA', 'first')",
    LEG,
];

const LEG: &str = "INSERT INTO legs (id, carrier, flight_number, day_of_origin, departure_airport,
        arrival_airport, departure_time, arrival_time)
    VALUES ('00000000-0000-0000-0000-000000000001', 'RB', 1, '2027-05-01', 'FRA', 'MUC',
        '2027-05-01 08:00Z', '2027-05-01 09:00Z') ON CONFLICT DO NOTHING";

const REPEAT_ALL: &str = "UPDATE airports SET minimum_ground_time = '1 hour' WHERE code <> 'LHR'";
const SKIP_ONE: &str = "INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT DO NOTHING";

/// Conditions on `events`.
const OF_AIRPORTS: &str = "aggregate_type = 'Airport' AND aggregate_id <> 'LHR'";
const OF_FRANKFURT: &str = "aggregate_id = 'FRA'";

/// Writes that leave rows unchanged or skip them, each with the condition that selects the events of those rows.
const UNCHANGED: &[(&[&str], &str)] = &[
    (&[REPEAT_ALL], OF_AIRPORTS),
    (&["BEGIN", REPEAT_ALL, "COMMIT"], OF_AIRPORTS),
    (&["BEGIN ISOLATION LEVEL REPEATABLE READ", REPEAT_ALL, "COMMIT"], OF_AIRPORTS),
    (
        &["UPDATE airports SET minimum_ground_time =
           CASE code WHEN 'LHR' THEN interval '2 hours' ELSE '1 hour' END"],
        OF_AIRPORTS,
    ),
    (&["BEGIN", REPEAT_ALL, "INSERT INTO rotations (name) VALUES ('a')", "COMMIT"], OF_AIRPORTS),
    (
        &[
            "BEGIN",
            REPEAT_ALL,
            "INSERT INTO airplanes (registration) VALUES ('D-A'), ('D-B'), ('D-C')",
            "COMMIT",
        ],
        OF_AIRPORTS,
    ),
    (&["UPDATE airports SET minimum_ground_time = '1 hour' WHERE version < 0"], OF_AIRPORTS),
    (&[SKIP_ONE], OF_FRANKFURT),
    (&["BEGIN", SKIP_ONE, "COMMIT"], OF_FRANKFURT),
    (&["BEGIN ISOLATION LEVEL REPEATABLE READ", SKIP_ONE, "COMMIT"], OF_FRANKFURT),
    (&["INSERT INTO airports (code) VALUES ('FRA'), ('CDG') ON CONFLICT DO NOTHING"], OF_FRANKFURT),
    (
        &["INSERT INTO airports (code) VALUES ('ORD'), ('ORD') ON CONFLICT DO NOTHING"],
        "aggregate_id = 'ORD'",
    ),
    (
        &["INSERT INTO airports (code) VALUES ('FRA'), ('MUC'), ('HAM') ON CONFLICT DO NOTHING"],
        "aggregate_id IN ('FRA', 'MUC', 'HAM')",
    ),
    (
        &["INSERT INTO airports (code) VALUES ('FRA')
           ON CONFLICT (code) DO UPDATE SET minimum_ground_time = '0' WHERE false"],
        OF_FRANKFURT,
    ),
    (
        &["INSERT INTO airports (code)
           SELECT 'FRA' WHERE NOT EXISTS (SELECT FROM airports WHERE code = 'FRA')"],
        OF_FRANKFURT,
    ),
    (
        &["WITH added AS (
             INSERT INTO airports (code) VALUES ('FRA') ON CONFLICT DO NOTHING RETURNING code)
           SELECT count(*) FROM added"],
        OF_FRANKFURT,
    ),
    (
        &["INSERT INTO airplane_rotations (registration, rotation) VALUES ('D-AAAA', 'first')
           ON CONFLICT DO NOTHING"],
        "aggregate_id = 'D-AAAA'",
    ),
    (&["UPDATE airplane_rotations SET registration = 'D-AAAA'"], "aggregate_id = 'D-AAAA'"),
    (&[LEG], "aggregate_type = 'Flight'"),
];

/// Returns the aggregates that have an event which meets a condition and lies beyond the session's token.
async fn uncovered(session: &TestClient, condition: &str) -> Vec<String> {
    let token = session.one("SHOW rotabase.position").await;
    let events = session.one(&format!("SELECT count(*) FROM events WHERE {condition}")).await;
    assert_ne!(events, "0", "{condition}");

    let query = format!(
        "SELECT DISTINCT aggregate_id FROM events WHERE {condition} AND NOT EXISTS (
           SELECT FROM unnest(string_to_array('{token}', ',')) pair
           WHERE split_part(pair, ':', 1) = shard::text
             AND nullif(split_part(pair, ':', 2), '')::bigint >= position)"
    );
    session.rows(&query).await
}

#[tokio::test]
async fn a_token_covers_the_rows_that_its_write_left_unchanged_or_skipped() {
    let mut failures = Vec::new();
    for shards in [1, 4] {
        let server = Server::start_with_shards(shards);
        TestClient::to(&server).await.run_all(&ROWS).await;

        for (statements, condition) in UNCHANGED {
            let session = TestClient::to(&server).await;
            session.run_all(statements).await;

            let missing = uncovered(&session, condition).await;
            if !missing.is_empty() {
                failures.push(format!("{shards} shards, {statements:?}: {missing:?}"));
            }
        }
    }
    assert!(failures.is_empty(), "{failures:#?}");
}

#[tokio::test]
async fn a_token_covers_the_legs_that_an_import_left_unchanged() {
    let server = Server::start_sharded();
    let file = std::fs::read_to_string(in_repository("docs/examples/season.ssim")).unwrap();
    TestClient::to(&server).await.copy("COPY ssim FROM STDIN", &file).await.unwrap();

    let session = TestClient::to(&server).await;
    session.copy("COPY ssim FROM STDIN", &file).await.unwrap();
    assert_eq!(uncovered(&session, "true").await, [""; 0]);
}

#[tokio::test]
async fn a_write_that_is_rolled_back_leaves_the_token_unchanged() {
    let server = Server::start_sharded();
    TestClient::to(&server).await.run_all(&ROWS).await;

    let session = TestClient::to(&server).await;
    session.run_all(&["BEGIN", REPEAT_ALL, "ROLLBACK", "SELECT count(*) FROM airports"]).await;
    assert_eq!(session.one("SHOW rotabase.position").await, "0");
}

#[tokio::test]
async fn skipping_a_known_row_needs_no_refusal_and_waits_for_no_row_lock() {
    let server = Server::start_sharded();
    let holder = TestClient::to(&server).await;
    holder.run_all(&ROWS).await;
    holder.run_all(&["BEGIN", "SELECT FROM airports FOR UPDATE"]).await;

    TestClient::to(&server).await.run_all(&["SET statement_timeout = '20s'", SKIP_ONE]).await;
    assert!(server.metric("rotabase_refusals_total") < 0.5);
}

#[tokio::test]
async fn skipping_a_known_row_reports_a_note_that_is_too_long() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client
        .run_all(&[SKIP_ONE, "SELECT set_config('rotabase.note', repeat('x', 70000), false)"])
        .await;

    client.refused(SKIP_ONE, "54000").await;
}
