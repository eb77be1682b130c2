//! Kills the server under load, and checks that acknowledged writes survive and rejected writes never appear.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use rotabase_test_size::sized;
use rotabase_tests::command::{rebuild, verify};
use rotabase_tests::schedule::uuid;
use rotabase_tests::server::Server;
use tokio::runtime::Runtime;
use tokio_postgres::Client;

const CLIENTS: usize = 6;
/// The range from which each round draws the number of acknowledged legs before the kill.
const ACKNOWLEDGED: std::ops::Range<u64> = 5..120;

/// Returns the next pseudo-random number (xorshift64*).
fn draw(state: &mut u64) -> u64 {
    *state ^= *state >> 12;
    *state ^= *state << 25;
    *state ^= *state >> 27;
    state.wrapping_mul(0x2545_F491_4F6C_DD1D)
}

/// The ids of a client's acknowledged and rejected legs.
#[derive(Default)]
struct Told {
    acknowledged: Vec<u128>,
    refused: Vec<u128>,
}

fn leg_id(round: usize, client: usize, number: usize, refused: bool) -> u128 {
    let parts = [round, client, number, usize::from(refused)].map(|it| u128::try_from(it).unwrap());
    (4 << 76) | (8 << 60) | (parts[0] << 48) | (parts[1] << 40) | (parts[2] << 8) | parts[3]
}

/// Adds legs to the client's own rotation until the connection breaks. Every third leg is followed by an overlapping
/// one, which must be refused.
async fn add_legs(client: Client, round: usize, own: usize, count: Arc<AtomicUsize>) -> Told {
    let mut told = Told::default();
    for number in 0.. {
        let slot = round * 100_000 + number;
        for refused in [false, true] {
            if refused && number % 3 > 0 {
                continue;
            }
            let id = uuid::Uuid::from_u128(leg_id(round, own, number, refused));
            let sql = format!(
                "INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, \
                 departure_time, arrival_time) VALUES ('{id}', '{}', 'LH', {}, '2026-01-01', 'FRA', 'MUC', \
                 timestamptz '2026-01-01Z' + {slot} * interval '1 minute', \
                 timestamptz '2026-01-01 00:01Z' + {slot} * interval '1 minute')",
                uuid(own),
                1 + number % 9999,
            );
            match client.batch_execute(&sql).await {
                Ok(()) => {
                    assert!(!refused, "an overlap was accepted");
                    told.acknowledged.push(id.as_u128());
                    count.fetch_add(1, Ordering::SeqCst);
                }
                Err(error) => match error.code() {
                    Some(code) if code.code() == "23P01" && refused => {
                        told.refused.push(id.as_u128());
                    }
                    // The connection broke, so the outcome is unknown.
                    None => return told,
                    Some(_) => panic!("{error:?}"),
                },
            }
        }
    }
    told
}

fn ids(server: &Server) -> BTreeSet<u128> {
    let printed = server.run("SELECT id FROM legs;");
    printed.lines().map(|id| uuid::Uuid::parse_str(id).unwrap().as_u128()).collect()
}

fn projections(server: &Server) -> String {
    let script = "SELECT * FROM airports ORDER BY code; SELECT * FROM airplanes ORDER BY registration; \
        SELECT * FROM rotations ORDER BY id; SELECT * FROM legs ORDER BY id; \
        SELECT * FROM continuity_violations ORDER BY leg_id, next_leg_id; \
        SELECT * FROM ground_time_violations ORDER BY leg_id, next_leg_id, registration; \
        SELECT * FROM designator_violations ORDER BY leg_id; \
        SELECT * FROM schedule_violations ORDER BY kind, leg_id, other_leg_id; \
        SELECT * FROM events ORDER BY shard, position;";
    server.run(script)
}

/// Runs the clients, kills the server after `after` acknowledgements, and returns the recorded outcomes.
fn load_and_kill(runtime: &Runtime, server: &mut Server, round: usize, after: usize) -> Told {
    let count = Arc::new(AtomicUsize::new(0));
    let tasks: Vec<_> = (0..CLIENTS)
        .map(|own| {
            let client = runtime.block_on(server.connect());
            runtime.spawn(add_legs(client, round, own, Arc::clone(&count)))
        })
        .collect();
    let deadline = Instant::now() + Duration::from_secs(60);
    while count.load(Ordering::SeqCst) < after {
        assert!(Instant::now() < deadline, "{} legs in a minute", count.load(Ordering::SeqCst));
        std::thread::yield_now();
    }
    server.kill();
    let mut told = Told::default();
    for task in tasks {
        let more = runtime.block_on(task).unwrap();
        told.acknowledged.extend(more.acknowledged);
        told.refused.extend(more.refused);
    }
    told
}

#[test]
fn acknowledged_writes_survive_a_kill_and_refused_ones_never_appear() {
    let runtime = Runtime::new().unwrap();
    let directory = tempfile::tempdir().unwrap();
    let data = directory.path().join("data");
    let mut server = Server::start_on(&data, &[]);
    let rotations: Vec<String> =
        (0..CLIENTS).map(|own| format!("('{}', 'C{own}')", uuid(own))).collect();
    let script = format!(
        "INSERT INTO rotations (id, name) VALUES {}; \
         INSERT INTO airports (code, minimum_ground_time) VALUES ('MUC', '30 minutes');",
        rotations.join(", ")
    );
    server.run(&script);

    let mut seed = 0x0DDB_1A5E_5BAD_5EED;
    let mut known = BTreeSet::new();
    for round in 0..sized(3, 8) {
        let after = ACKNOWLEDGED.start + draw(&mut seed) % (ACKNOWLEDGED.end - ACKNOWLEDGED.start);
        let after = usize::try_from(after).unwrap();
        let told = load_and_kill(&runtime, &mut server, round, after);
        verify(&data);
        server = Server::start_on(&data, &[]);
        let found = ids(&server);
        known.extend(told.acknowledged);
        assert!(known.is_subset(&found), "round {round}: an acknowledged leg is gone");
        assert!(
            told.refused.iter().all(|id| !found.contains(id)),
            "round {round}: a refused leg is there"
        );
        // Each client had at most one leg in flight.
        assert!(
            found.len() <= known.len() + CLIENTS,
            "round {round}: found legs that no client added"
        );
        known = found;
    }

    let kept = projections(&server);
    assert!(server.terminate().success());
    rebuild(&data);
    let server = Server::start_on(&data, &[]);
    assert_eq!(projections(&server), kept);
}
