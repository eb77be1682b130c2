//! The memory and processor time of subscriptions to views, and their cancellation.

use std::time::{Duration, Instant};

use rotabase_tests::cluster::eventually;
use rotabase_tests::server::Server;
use tokio_postgres::NoTls;

use super::{Feed, start_with_view};

const POOL: &str = "rotabase_statement_memory_bytes";

fn wait_for_empty_pool(server: &Server) {
    eventually("the memory is released", || {
        let bytes = server.metric(POOL);
        (bytes < 100_000.0).then_some(()).ok_or(format!("{bytes} bytes"))
    });
}

#[tokio::test]
async fn memory_is_held_until_rows_leave_or_the_subscription_ends() {
    let server = start_with_view("SELECT code, repeat('x', 200000) FROM airports");
    let mut feed = Feed::open(&server, "v").await;
    assert!(server.metric(POOL) > 400_000.0);
    server.run("DELETE FROM airports;");
    assert_eq!(feed.changes().await.len(), 2);
    wait_for_empty_pool(&server);
    server.run("INSERT INTO airports (code) VALUES ('FRA');");
    assert_eq!(feed.changes().await.len(), 1);
    feed.client.cancel_token().cancel_query(NoTls).await.unwrap();
    feed.assert_fails("57014").await;
    wait_for_empty_pool(&server);
    feed.client.batch_execute("SELECT 1").await.unwrap();
}

#[test]
fn view_that_exceeds_the_memory_pool_fails() {
    let server = Server::start_with(&["--set", "memory_limit_bytes=268435456"]);
    server.run("CREATE VIEW v AS SELECT n, repeat('x', 1000000) FROM generate_series(1, 200) n;");
    let printed = server
        .psql("SET statement_timeout = '60s'; COPY (SUBSCRIBE TO v) TO STDOUT (FORMAT binary);");
    assert!(printed.err.contains("out of memory"), "{}", printed.err);
    wait_for_empty_pool(&server);
}

#[tokio::test]
async fn cancellation_interrupts_a_run() {
    let server = start_with_view("SELECT pg_sleep(3600) IS NULL FROM airports WHERE code = 'VIE'");
    let mut feed = Feed::open(&server, "v").await;
    server.run("INSERT INTO airports (code) VALUES ('VIE');");
    tokio::time::sleep(Duration::from_millis(300)).await;
    feed.client.cancel_token().cancel_query(NoTls).await.unwrap();
    feed.assert_fails("57014").await;
}

#[tokio::test]
async fn slow_query_is_followed_by_a_pause() {
    let server = start_with_view("SELECT (SELECT count(*) FROM airports), pg_sleep(0.2) IS NULL");
    let mut feed = Feed::open(&server, "v").await;
    let started = Instant::now();
    for code in ["FRA", "MUC"] {
        server.run(&format!("DELETE FROM airports WHERE code = '{code}';"));
        assert_eq!(feed.changes().await.len(), 2);
    }
    // Ten times the first run, less the burst, and then the second run.
    assert!(started.elapsed() >= Duration::from_millis(1700), "{:?}", started.elapsed());
}

#[tokio::test]
async fn client_that_does_not_read_delays_no_writer_and_skips_states() {
    // The padding exceeds the buffers of the sockets.
    let server = start_with_view(
        "SELECT code FROM airports UNION ALL SELECT repeat('x', 20000) FROM generate_series(1, 800), airports WHERE code = 'FRA'",
    );
    let mut feed = Feed::open(&server, "v WITH SNAPSHOT").await;
    server.run("INSERT INTO airports (code) VALUES ('VIE');");
    server.run("DELETE FROM airports WHERE code IN ('VIE', 'FRA');");
    assert_eq!(feed.changes().await.len(), 802);
    let changes = feed.changes().await;
    assert!(changes.len() == 801 && changes.iter().all(|row| row.starts_with("delete")));
}

/// The limit on a subscriber's processor time counts elapsed time, so it holds only for a single thread.
#[tokio::test]
#[ignore = "slow"]
async fn large_scan_uses_no_reader_threads() {
    let server = start_with_view("SELECT count(*), max(md5(id::text)) FROM legs");
    server.run(
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
         SELECT 'XX', 1 + n / 100, day, 'FRA', 'MUC', day + time '06:00', day + time '07:00'
         FROM generate_series(0, 69999) n, LATERAL (SELECT date '2027-01-01' + n % 100 AS day) days;
         TABLE v;",
    );
    let reader_ticks = || -> u64 {
        let threads = std::fs::read_dir(format!("/proc/{}/task", server.pid())).unwrap();
        let stats = threads.flat_map(|it| std::fs::read_to_string(it?.path().join("stat")));
        let user_time = |stat: String| stat.split(' ').nth(13).unwrap().parse::<u64>().unwrap();
        stats.filter(|stat| stat.contains("(readers-")).map(user_time).sum()
    };
    let mut feed = Feed::open(&server, "v").await;
    let before = reader_ticks();
    assert!(before > 0, "the ordinary query has used the reader threads");
    for flight in 1..=3 {
        server.run(&format!("DELETE FROM legs WHERE carrier = 'XX' AND flight_number = {flight};"));
        assert_eq!(feed.changes().await.len(), 2);
    }
    assert_eq!(reader_ticks(), before);
}
