//! Measures the time from an UPDATE that causes a violation until a subscriber of `schedule_violations` has its row.

use std::time::{Duration, Instant};

use futures::TryStreamExt as _;

use crate::Options;
use crate::load::{self, percentile};
use crate::report::Report;

/// The number of violations that are timed.
const CHANGES: u32 = 20;

/// The time between two changes.
const CHANGE_INTERVAL: Duration = Duration::from_millis(200);

/// Runs the benchmark.
pub(crate) fn run(options: &Options, report: &mut Report) {
    report.define(
        "view feed",
        "one client subscribes to schedule_violations, in which one leg in 500 already has a row; another causes five \
         violations a second; delay is the time from sending the UPDATE to the receipt of the commit row",
    );
    let server = options.start_server();
    server.psql(&schedule(options.schedule)).expect_success();
    let runtime = tokio::runtime::Builder::new_current_thread().enable_all().build();
    let delays = runtime.expect("a runtime").block_on(delays(&options.conninfo(&server)));
    report.cost(
        "view feed: delay of a violation, p50",
        "ms",
        vec![percentile(delays.clone(), 50)],
        None,
    );
    report.cost("  p99", "ms", vec![percentile(delays, 99)], None);
}

/// Returns the statements that store rotations of 500 legs, each with one continuity violation.
fn schedule(legs: u32) -> String {
    format!(
        "INSERT INTO rotations (id) SELECT md5(n::text)::uuid FROM generate_series(0, {legs} / 500) n;
         INSERT INTO legs (id, rotation_id, carrier, flight_number, day_of_origin, departure_airport, arrival_airport, departure_time, arrival_time)
         SELECT md5('leg' || n)::uuid, md5((n / 500)::text)::uuid, 'XX', 1 + n / 500, date '2027-01-01' + n % 500,
           (ARRAY['FRA', 'MUC'])[1 + n % 2], CASE n % 500 WHEN 250 THEN 'VIE' ELSE (ARRAY['MUC', 'FRA'])[1 + n % 2] END,
           timestamptz '2027-01-01 06:00Z' + n % 500 * interval '1 day', timestamptz '2027-01-01 07:00Z' + n % 500 * interval '1 day'
         FROM generate_series(0, {legs} - 1) n;"
    )
}

/// Returns the delay of each violation in seconds.
async fn delays(conninfo: &str) -> Vec<f64> {
    let (subscriber, writer) = (load::connect(conninfo).await, load::connect(conninfo).await);
    let rows = subscriber.copy_out("COPY (SUBSCRIBE TO schedule_violations) TO STDOUT").await;
    let (mut rows, mut delays) = (Box::pin(rows.expect("the subscription starts")), Vec::new());
    for leg in 0..CHANGES {
        tokio::time::sleep(CHANGE_INTERVAL).await;
        let update =
            format!("UPDATE legs SET arrival_airport = 'VIE' WHERE id = md5('leg{leg}')::uuid");
        let started = Instant::now();
        assert_eq!(writer.execute(&update, &[]).await.expect("the UPDATE succeeds"), 1);
        while let Some(row) = rows.try_next().await.expect("the subscription continues")
            && !row.starts_with(b"commit")
        {}
        delays.push(started.elapsed().as_secs_f64());
    }
    delays
}
