//! Consumers lose their connections at random under concurrent writers, and resume from their last position.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use futures::future::join_all;
use rotabase_tests::client::TestClient;
use rotabase_tests::random::SplitMix;
use rotabase_tests::server::Server;

use super::consumer::{Feed, Mirror};
use super::writers::{prepare, write_in_bulk, write_randomly};

const WRITERS: u64 = 4;
const WRITES_PER_WRITER: u64 = 60;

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
            // Only a long read completes a large transaction.
            let rows = if random.below(3) == 0 { 20_000 } else { 1 + random.below(300) };
            mirror.consume(&mut feed, rows).await;
            // The connection can be reused only after a heartbeat, because `consume` discards a partial transaction.
            if !mirror.is_at_heartbeat || mirror.position == position {
                break;
            }
        }
        feed.cancel().await;
    }
    mirror
}

async fn check_killed_consumers(shards: u16) {
    let directory = tempfile::tempdir().unwrap();
    let primary = Server::start_with_shards(shards);
    prepare(&primary).await;
    let replica = Server::start_on(directory.path(), &["--replica-of", &primary.address()]);

    let is_done = AtomicBool::new(false);
    let writers = async {
        let mut tasks = vec![tokio::spawn(write_in_bulk(TestClient::to(&primary).await))];
        for writer in 0..WRITERS {
            let client = TestClient::to(&primary).await;
            tasks.push(tokio::spawn(write_randomly(client, writer, WRITES_PER_WRITER)));
        }
        let results = join_all(tasks).await;
        is_done.store(true, Ordering::Release);
        results.into_iter().for_each(Result::unwrap);
    };
    let consumers = [
        (1, "", "true"),
        (2, "WITH SNAPSHOT", "carrier <> 'ZZ'"),
        (3, "WITH SNAPSHOT", "'D-1' = ANY (registrations) OR filed_seats = 151"),
    ];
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
    replayed.assert_equals_legs(&primary, "true");
    replayed.assert_equals_history(&primary);

    primary.run("TRUNCATE legs;");
    replayed.catch_up(&replica, "", "true").await;
    replayed.assert_equals_legs(&primary, "true");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn killed_consumers_of_one_shard_end_with_the_legs_of_the_database() {
    check_killed_consumers(1).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn killed_consumers_of_16_shards_end_with_the_legs_of_the_database() {
    check_killed_consumers(16).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
async fn each_transaction_of_one_writer_leaves_the_legs_as_of_its_time() {
    let server = Server::start_with_shards(16);
    prepare(&server).await;
    write_randomly(TestClient::to(&server).await, 0, WRITES_PER_WRITER).await;

    let (mut feed, mut mirror) = (Feed::open(&server, "").await, Mirror::default());
    let mut rows = Vec::new();
    loop {
        let row = feed.next().await.unwrap();
        match row.op.as_str() {
            "heartbeat" => break,
            "commit" => {
                let time = row.changed_at.clone();
                mirror.commit(std::mem::take(&mut rows), row);
                mirror.assert_equals_legs_as_of(&server, "true", &time);
            }
            _ => rows.push(row),
        }
    }
    mirror.assert_equals_legs(&server, "true");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 2)]
#[ignore = "slow"]
async fn since_cuts_a_log_of_concurrent_writers_at_its_time() {
    let server = Server::start_with_shards(2);
    prepare(&server).await;
    let server = &server;
    let write =
        |writer| async move { write_randomly(TestClient::to(server).await, writer, 40).await };
    join_all((0..WRITERS).map(write)).await;

    // The timestamp of a shard decreases after each of the first times.
    let times = "SELECT recorded_at FROM events \
        WINDOW log AS (PARTITION BY shard ORDER BY position) \
        ORDER BY recorded_at < lag(recorded_at) OVER log DESC NULLS LAST, position LIMIT 8;";
    for time in server.rows(times).lines() {
        let sent = server
            .rows(&format!("COPY (SUBSCRIBE TO events SINCE '{time}' UNTIL CURRENT) TO STDOUT;"));
        let later = server
            .rows(&format!("COPY (SELECT * FROM events WHERE recorded_at > '{time}') TO STDOUT;"));
        let [sent, later] = [&sent, &later]
            .map(|rows| rows.lines().filter(|row| !row.starts_with("-1")).collect::<BTreeSet<_>>());
        assert!(sent == later, "{time}");

        let rows = "SELECT change_id, leg_id, before, after FROM leg_changes";
        let all = format!("{rows}('-infinity') WHERE changed_at > '{time}' ORDER BY 1, 2;");
        assert!(
            server.rows(&format!("{rows}('{time}') ORDER BY 1, 2;")) == server.rows(&all),
            "{time}"
        );
    }
}
