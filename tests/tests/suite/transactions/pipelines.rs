//! Tests of pipelined statements, each of which is its own transaction.

use futures::StreamExt as _;
use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::server::{self, Server};
use tokio::runtime::Runtime;
use tokio_postgres::{Client, Statement};

const ADD_LEG: &str = "INSERT INTO legs (rotation_id, carrier, flight_number, day_of_origin, departure_airport, \
    arrival_airport, departure_time, arrival_time) \
    VALUES ($1::text::uuid, 'LH', 1000 / $3::int4, '2026-01-01', 'FRA', 'MUC', \
    timestamptz '2026-01-01 00:00Z' + interval '1 minute' * $2::bigint, \
    timestamptz '2026-01-01 00:00:59Z' + interval '1 minute' * $2::bigint)";

/// The parameters of one execution of `ADD_LEG`. A divisor of 0 makes it fail.
struct Run {
    rotation: usize,
    minute: i64,
    divisor: i32,
}

/// Returns a mix of valid executions, overlapping legs, missing rotations and divisions by zero.
fn runs() -> Vec<Run> {
    (0..400)
        .map(|number: i64| Run {
            rotation: match number % 40 {
                17 | 18 | 30 => 1,
                25 => 2,
                _ => 0,
            },
            // Some minutes repeat, so the later leg overlaps and is refused.
            minute: if number % 7 == 3 { number - 1 } else { number },
            divisor: i32::from(number % 23 != 11),
        })
        .collect()
}

async fn run(client: &Client, add: &Statement, rotations: &[String], run: &Run) -> String {
    let rotation = &rotations[run.rotation];
    match client.execute(add, &[rotation, &run.minute, &run.divisor]).await {
        Ok(rows) => rows.to_string(),
        Err(error) => error.code().map_or_default(|state| state.code().to_owned()),
    }
}

/// Creates two rotations and returns their ids, plus a third id that does not exist.
async fn rotations(talk: &TestClient, kind: u8) -> Vec<String> {
    let ids: Vec<String> =
        (0..3).map(|number| format!("{kind:08x}-0000-4000-8000-{number:012x}")).collect();
    for id in &ids[..2] {
        talk.run(&format!("INSERT INTO rotations (id) VALUES ('{id}')")).await;
    }
    ids
}

async fn legs(talk: &TestClient, rotation: &str) -> Vec<String> {
    let legs = "SELECT flight_number, departure_time FROM legs WHERE rotation_id";
    talk.rows(&format!("{legs} = '{rotation}' ORDER BY departure_time")).await
}

/// Returns the departure times of a rotation's legs in the order of their events.
async fn history(talk: &TestClient, rotation: &str) -> Vec<String> {
    talk.rows(&format!(
        "SELECT l.departure_time FROM legs l JOIN leg_history h ON h.leg_id = l.id \
         WHERE l.rotation_id = '{rotation}' ORDER BY h.version"
    ))
    .await
}

#[tokio::test]
async fn pipelined_statements_match_sequential_execution() {
    for server in [Server::start(), Server::start_sharded()] {
        end_as_if_they_had_waited(&server).await;
    }
}

async fn end_as_if_they_had_waited(server: &Server) {
    let talk = TestClient::to(server).await;
    let add = talk.0.prepare(ADD_LEG).await.unwrap();
    let (together, alone) = (rotations(&talk, 1).await, rotations(&talk, 2).await);
    let runs = runs();
    let at_once = join_all(runs.iter().map(|it| run(&talk.0, &add, &together, it))).await;
    let mut one_by_one = Vec::new();
    for it in &runs {
        one_by_one.push(run(&talk.0, &add, &alone, it).await);
    }
    assert_eq!(at_once, one_by_one);
    for state in ["1", "23P01", "23503", "22012"] {
        assert!(at_once.iter().any(|it| it == state), "{state} in {at_once:?}");
    }
    for (together, alone) in together.iter().zip(&alone) {
        let (legs, others) = (legs(&talk, together).await, legs(&talk, alone).await);
        assert_eq!(legs, others);
        // The statements were decided in the order in which they were sent.
        assert_eq!(history(&talk, together).await, history(&talk, alone).await);
    }
}

#[tokio::test]
async fn pipelined_read_sees_earlier_writes() {
    let server = Server::start();
    let talk = TestClient::to(&server).await;
    let rotations = rotations(&talk, 1).await;
    let add = talk.0.prepare(ADD_LEG).await.unwrap();
    let count = talk.0.prepare("SELECT count(*) FROM legs").await.unwrap();
    for round in 0..20_i64 {
        let minutes: Vec<i64> = (0..10).map(|leg| round * 10 + leg).collect();
        let runs: Vec<Run> =
            minutes.iter().map(|minute| Run { rotation: 0, minute: *minute, divisor: 1 }).collect();
        let added = join_all(runs.iter().map(|it| run(&talk.0, &add, &rotations, it)));
        let (added, counted) = futures::join!(added, talk.0.query_one(&count, &[]));
        assert!(added.iter().all(|it| it == "1"), "{added:?}");
        assert_eq!(counted.unwrap().get::<_, i64>(0), (round + 1) * 10);
    }
}

#[tokio::test]
async fn pipelined_statements_keep_their_isolation_level() {
    let server = Server::start();
    let client = TestClient::to(&server).await;
    client.run("SET default_transaction_isolation = serializable").await;
    let insert = client.0.prepare("INSERT INTO rotations (name) VALUES ('R')").await.unwrap();
    for inserted in join_all((0..20).map(|_| client.0.execute(&insert, &[]))).await {
        assert_eq!(inserted.unwrap(), 1);
    }

    // Statements that bypass transactions share log entries and their timestamps, whereas a COMMIT follows the previous one.
    assert_eq!(client.one("SELECT count(DISTINCT recorded_at) FROM events").await, "20");
}

/// The number of statements that the client keeps in flight.
const IN_FLIGHT: usize = 64;

#[test]
fn kill_leaves_a_prefix_of_pipelined_statements() {
    let runtime = Runtime::new().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    server::make_sharded(&data);
    let mut server = Server::start_on(&data, &[]);
    let rotations = runtime.block_on(async { rotations(&TestClient::to(&server).await, 1).await });
    let mut stored = 0;
    for round in 0..4 {
        let kill_after = 100 + 37 * round;
        let client = runtime.block_on(server.connect());
        let acknowledged = runtime.block_on(async {
            // Use two prepared statements, like tasks that share one connection.
            let add =
                [client.prepare(ADD_LEG).await.unwrap(), client.prepare(ADD_LEG).await.unwrap()];
            // The rotations are in different shards. Mix alternation with longer runs on one rotation.
            let runs = (stored..).map(|minute| {
                let rotation = usize::from(minute % 3 == 0 || minute % 40 > 30);
                Run { rotation, minute, divisor: 1 }
            });
            let (client, add, rotations) = (&client, &add, &rotations);
            let mut answers = futures::stream::iter(runs)
                .map(|it| async move { run(client, &add[it.rotation], rotations, &it).await })
                .buffered(IN_FLIGHT);
            let mut acknowledged = 0;
            while let Some("1") = answers.next().await.as_deref() {
                acknowledged += 1;
                if acknowledged == kill_after {
                    server.kill();
                }
            }
            acknowledged
        });
        assert!(acknowledged >= kill_after);
        server = Server::start_on(&data, &[]);
        let minutes = "SELECT extract(epoch FROM departure_time - '2026-01-01 00:00Z')::int / 60 FROM legs ORDER BY 1";
        let there = server.run(minutes);
        let there: Vec<i64> = there.lines().map(|minute| minute.parse().unwrap()).collect();
        let count = i64::try_from(there.len()).unwrap();
        assert_eq!(there, (0..count).collect::<Vec<_>>(), "one is missing before a later one");
        assert!(count >= stored + acknowledged, "acknowledged writes are stored");
        stored = count;
    }
}
