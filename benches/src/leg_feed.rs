//! Measures whether a subscriber of `leg_changes` keeps up with 10,000 commands a second on one node.
//!
//! Clients send one-leg commands at that rate. The lag of a transaction is the time from its `changed_at` until the
//! subscriber has its `commit` row. A feed that falls behind shows a lag that grows to the end of the run. A replay of
//! the whole log then shows the feed's maximum rate.

use std::sync::Arc;
use std::sync::atomic::{AtomicI32, AtomicUsize, Ordering};
use std::time::{Duration, Instant, SystemTime};

use futures::TryStreamExt as _;
use rotabase_tests::server::Server;
use tokio::time::MissedTickBehavior;

use crate::Options;
use crate::load::{self, Load, percentile};
use crate::report::{Report, number};

/// The target rate of all clients together.
const COMMANDS_PER_SECOND: u32 = 10_000;

const CLIENTS: u32 = 64;

const SECONDS_PER_DAY: f64 = 86_400.0;

/// The workloads, each with a statement that changes one leg. `$1` increases with every command, and `$2` is the number
/// of preloaded legs.
const WORKLOADS: [(&str, &str); 2] = [
    (
        "inserts",
        "INSERT INTO legs (carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time) \
         VALUES ('YY', 1 + $1::int % 9999, date '2027-01-01' + $1 / 9999 % $2::int, 'FRA', 'MUC', \
           timestamptz '2027-01-01 06:00Z' + $1 / 9999 % $2 * interval '1 day', timestamptz '2027-01-01 07:00Z' + $1 / 9999 % $2 * interval '1 day')",
    ),
    (
        "updates",
        "UPDATE legs SET arrival_time = arrival_time + interval '1 second' WHERE id = md5(($1::int % $2::int)::text)::uuid",
    ),
];

/// Runs the benchmark.
pub(crate) fn run(options: &Options, report: &mut Report) {
    report.define(
        "leg feed",
        "64 clients send one-leg commands at a total of at most 10,000 a second while one client subscribes to \
         leg_changes in CSV; updates cycle through the preloaded legs; lag is the time from changed_at to the \
         receipt of the commit row",
    );
    let server = options.start_server();
    preload(&server, options.schedule);
    let (conninfo, counter) = (options.conninfo(&server), Arc::new(AtomicI32::new(0)));
    for (name, statement) in WORKLOADS {
        let (mut rates, mut medians, mut tails, mut lasts) = (vec![], vec![], vec![], vec![]);
        for _ in 0..options.rounds {
            let write = || write(options, &conninfo, statement, &counter);
            let (load, lags) = subscribe_during(&conninfo, write);
            assert_eq!(lags.len(), load.steps(), "the feed has one commit row per command");
            rates.push(load.rate());
            lasts.push(lags.last().copied().unwrap_or_default() * 1000.0);
            medians.push(percentile(lags.clone(), 50));
            tails.push(percentile(lags, 99));
        }
        report.rate(&format!("leg feed: {name} with a subscriber"), "commands/s", rates, None);
        report.cost("  lag, p50", "ms", medians, None);
        report.cost("  lag, p99", "ms", tails, None);
        report.cost("  lag of the last command", "ms", lasts, None);
    }
    let replays = (0..options.rounds).map(|_| replay_rate(&conninfo)).collect();
    report.rate("leg feed: replay of the whole log", "transactions/s", replays, None);
}

fn preload(server: &Server, legs: u32) {
    let sql = format!(
        "INSERT INTO legs (id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time) \
         SELECT md5(n::text)::uuid, 'XX', 1 + n % 9999, date '2027-01-01' + n / 9999, 'FRA', 'MUC', \
           timestamptz '2027-01-01 06:00Z' + n / 9999 * interval '1 day', timestamptz '2027-01-01 07:00Z' + n / 9999 * interval '1 day' \
         FROM generate_series(0, {legs} - 1) n;"
    );
    server.psql(&sql).expect_success();
}

/// Sends commands at the target rate. A client that falls behind catches up in a burst.
fn write(
    options: &Options,
    conninfo: &str,
    statement: &'static str,
    counter: &Arc<AtomicI32>,
) -> Load {
    let legs = i32::try_from(options.schedule).expect("the number of legs fits an integer");
    load::run(&[conninfo.to_owned()], (CLIENTS, 1), options.seconds, |mut worker| {
        let counter = Arc::clone(counter);
        async move {
            let client = Arc::clone(&worker.client);
            let prepared = client.prepare(statement).await.expect("the statement is valid");
            let period = Duration::from_secs(1) * CLIENTS / COMMANDS_PER_SECOND;
            let mut ticks = tokio::time::interval(period);
            ticks.set_missed_tick_behavior(MissedTickBehavior::Burst);
            while worker.goes_on() {
                ticks.tick().await;
                let number = counter.fetch_add(1, Ordering::Relaxed);
                let changed = worker.step(client.execute(&prepared, &[&number, &legs])).await;
                assert_eq!(changed.expect("the command succeeds"), 1);
            }
            worker
        }
    })
}

/// Runs `write` beside a subscriber. Returns its result, and the lag of each transaction in seconds.
fn subscribe_during(conninfo: &str, write: impl FnOnce() -> Load) -> (Load, Vec<f64>) {
    // The number of commands, once all have been acknowledged.
    let commands = AtomicUsize::new(usize::MAX);
    let (started, has_started) = std::sync::mpsc::channel();
    std::thread::scope(|scope| {
        let subscriber = scope.spawn(|| {
            let (mut started, mut lags) = (Some(started), Vec::new());
            subscribe(conninfo, "WITH SNAPSHOT", |row| {
                if row.starts_with("heartbeat") {
                    if let Some(started) = started.take() {
                        started.send(()).expect("the writer is waiting");
                    }
                } else if row.starts_with("commit") && started.is_none() {
                    lags.push(age(row));
                }
                lags.len() < commands.load(Ordering::Acquire)
            });
            lags
        });
        has_started.recv().expect("the subscriber has started");
        let load = write();
        commands.store(load.steps(), Ordering::Release);
        (load, subscriber.join().expect("the subscriber ends"))
    })
}

/// Returns the transactions per second at which a subscriber receives the log after its first transaction, the preload.
fn replay_rate(conninfo: &str) -> f64 {
    let (mut began, mut ended, mut transactions) = (None, Instant::now(), 0);
    subscribe(conninfo, "", |row| {
        if row.starts_with("commit") {
            ended = Instant::now();
            transactions += u64::from(began.is_some());
            began.get_or_insert(ended);
        }
        !row.starts_with("heartbeat")
    });
    number(transactions) / (ended - began.expect("the log has a transaction")).as_secs_f64()
}

/// Passes the rows of a subscription to `receive` until it returns `false`.
fn subscribe(conninfo: &str, start: &str, mut receive: impl FnMut(&str) -> bool) {
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    runtime.expect("a runtime").block_on(async {
        let client = load::connect(conninfo).await;
        let settings = "SET TimeZone = 'UTC'; SET statement_timeout = 0";
        client.batch_execute(settings).await.expect("the settings are valid");
        let sql = format!("COPY (SUBSCRIBE TO leg_changes {start}) TO STDOUT (FORMAT csv)");
        let mut rows = Box::pin(client.copy_out(&sql).await.expect("the subscription starts"));
        while let Some(row) = rows.try_next().await.expect("the subscription continues")
            && receive(std::str::from_utf8(&row).expect("the row is UTF-8"))
        {}
    });
}

/// Returns the seconds since the `changed_at` of a commit row.
fn age(commit: &str) -> f64 {
    let changed_at = commit.split(',').nth(5).expect("a commit row has changed_at");
    let time = changed_at.split([' ', '+']).nth(1).expect("changed_at has a time of day");
    let parts = time.split(':').map(|part| part.parse::<f64>().expect("a number"));
    let changed = parts.fold(0.0, |seconds, part| seconds * 60.0 + part);
    let now = SystemTime::UNIX_EPOCH.elapsed().expect("the clock is after 1970").as_secs_f64();
    (now - changed).rem_euclid(SECONDS_PER_DAY)
}
