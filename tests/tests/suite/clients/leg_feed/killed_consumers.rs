//! Consumers lose their connections at random under concurrent writers, and resume from their last position.

use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::join_all;
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;
use tokio_postgres::Client;

use super::consumer::{Feed, Mirror};
use super::{insert_legs, start_with_16_shards};

const WRITERS: u64 = 4;
const STATEMENTS_PER_WRITER: u64 = 100;
const ROTATIONS: u64 = 12;

/// The SQLSTATE classes of statements that lose a race with another writer, or cannot be undone.
const CONFLICT_CLASSES: [&str; 6] = ["22", "23", "40", "55", "0A", "P0"];

fn rotation_id(number: u64) -> String {
    format!("'00000000-0000-4000-8000-{number:012}'")
}

/// Returns a random write. `slot` numbers the legs that it may insert.
fn random_write(random: &SplitMix, slot: u64) -> String {
    let [one, other] = [(); 2].map(|()| rotation_id(random.below(ROTATIONS)));
    let some = format!("flight_number % 40 = {}", random.below(40));
    let delay =
        "departure_time = departure_time + '1 minute', arrival_time = arrival_time + '1 minute'";
    let reused = format!("'11111111-0000-4000-8000-{:012}'", random.below(3));
    match random.below(14) {
        0 | 1 => insert_legs(slot * 4, slot * 4 + random.below(4)),
        2..=4 => format!("UPDATE legs SET rotation_id = {one} WHERE {some}"),
        5 => format!("UPDATE legs SET {delay} WHERE {some}"),
        6 => format!(
            "UPDATE legs SET flight_number = flight_number + 1, arrival_airport = 'HAM' WHERE {some}"
        ),
        7 => format!(
            "UPDATE legs SET rotation_id = CASE rotation_id WHEN {one} THEN {other}::uuid ELSE {one}::uuid END \
             WHERE rotation_id IN ({one}, {other})"
        ),
        8 => format!(
            "BEGIN; UPDATE legs SET rotation_id = NULL WHERE {some}; UPDATE legs SET {delay} WHERE {some}; \
             UPDATE legs SET rotation_id = {one} WHERE {some}; COMMIT"
        ),
        9 => format!("DELETE FROM legs WHERE {some} AND flight_number % 3 = 0"),
        10 => format!(
            "DELETE FROM rotations WHERE id = {one}; INSERT INTO rotations (id) VALUES ({one})"
        ),
        11 => format!("DELETE FROM legs WHERE id = {reused}"),
        // A deleted id returns in another flight, which is usually in another shard.
        12 => format!(
            "INSERT INTO legs (id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time) \
             VALUES ({reused}, 'YY', {}, '2026-01-01', 'FRA', 'MUC', '2026-01-01 10:00Z', '2026-01-01 11:00Z')",
            1 + random.below(999)
        ),
        _ => String::new(),
    }
}

async fn write(client: Client, writer: u64) {
    let random = SplitMix::new(writer);
    for number in 0..STATEMENTS_PER_WRITER {
        let mut sql = random_write(&random, 100 + number * WRITERS + writer);
        if sql.is_empty() {
            let newest = "SELECT id::text FROM changes ORDER BY changed_at DESC LIMIT 1";
            let id: String = client.query_one(newest, &[]).await.unwrap().get(0);
            sql = format!("CALL undo('{id}')");
        }
        if let Err(error) = client.batch_execute(&sql).await {
            let code = error.code().map_or("", |code| code.code());
            assert!(
                CONFLICT_CLASSES.iter().any(|class| code.starts_with(class)),
                "{sql}: {error:?}"
            );
            client.batch_execute("ROLLBACK").await.unwrap();
        }
    }
}

/// Reads a few rows per connection, from a random server each time, until `is_done` is set.
async fn consume(
    servers: [&Server; 2],
    (seed, start, condition): (u64, &str, &str),
    is_done: &AtomicBool,
) -> Mirror {
    let (random, mut mirror) = (SplitMix::new(seed), Mirror::default());
    while !is_done.load(Ordering::Acquire) {
        let clauses = format!("{} WHERE {condition}", mirror.resume_clause(start));
        let mut feed = Feed::open(servers[random.index(servers.len())], &clauses).await;
        for _ in 0..=random.below(3) {
            let position = mirror.position.clone();
            let rows = 1 + random.below(300);
            mirror.consume(&mut feed, rows).await;
            // The connection can be reused only after a heartbeat, because `consume` discards a partial transaction.
            if !mirror.is_at_heartbeat || mirror.position == position {
                break;
            }
        }
    }
    mirror
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn killed_consumers_end_with_exactly_the_legs_of_the_database() {
    let directory = tempfile::tempdir().unwrap();
    let primary = start_with_16_shards(&directory.path().join("primary"));
    let rotations = (0..ROTATIONS).map(|number| format!("({})", rotation_id(number)));
    let rotations = rotations.collect::<Vec<_>>().join(", ");
    let setup = format!("INSERT INTO rotations (id) VALUES {rotations}; {}", insert_legs(0, 79));
    primary.run(&setup);
    let replica =
        Server::start_on(&directory.path().join("replica"), &["--replica-of", &primary.address()]);

    let is_done = AtomicBool::new(false);
    let writers = async {
        let mut tasks = Vec::new();
        for writer in 0..WRITERS {
            tasks.push(tokio::spawn(write(primary.connect().await, writer)));
        }
        let results = join_all(tasks).await;
        is_done.store(true, Ordering::Release);
        results.into_iter().for_each(Result::unwrap);
    };
    let assigned = "rotation_id IS NOT NULL AND arrival_airport = 'MUC'";
    let consumers = [(1, "", "true"), (2, "WITH SNAPSHOT", "true"), (3, "WITH SNAPSHOT", assigned)];
    let consuming = consumers.map(|consumer| consume([&primary, &replica], consumer, &is_done));
    let ((), mut mirrors) = tokio::join!(writers, join_all(consuming));

    for (mirror, (_, start, condition)) in mirrors.iter_mut().zip(consumers) {
        mirror.catch_up(&replica, start, condition).await;
        mirror.assert_equals_legs(&primary, condition);
    }
    mirrors[0].assert_equals_history(&primary);
    // A replay sees the whole log at once, and so merges the shards in another order.
    let mut replayed = Mirror::default();
    replayed.catch_up(&primary, "", "true").await;
    replayed.assert_equals_history(&primary);

    primary.run("TRUNCATE legs;");
    replayed.catch_up(&replica, "", "true").await;
    replayed.assert_equals_legs(&primary, "true");
}
