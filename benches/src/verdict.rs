//! Measures violation counts for the whole schedule and for one rotation, under concurrent writes.

use std::sync::Arc;
use std::time::{Duration, Instant};

use rotabase_tests::postgres::Postgres;
use rotabase_tests::server::Server;
use tokio_postgres::types::ToSql;
use uuid::Uuid;

use crate::Options;
use crate::load::{self, Worker};
use crate::report::{Report, some};
use crate::scenarios::ROTABASE;

/// Counts the violations of the three checks in the whole schedule.
const VERDICT: &str = "SELECT (SELECT count(*) FROM continuity_violations), \
    (SELECT count(*) FROM ground_time_violations), (SELECT count(*) FROM designator_violations)";

/// Counts the violations of one rotation. Designator violations do not belong to a rotation.
const OF_ROTATION: &str = "SELECT (SELECT count(*) FROM continuity_violations WHERE rotation_id = $1), \
    (SELECT count(*) FROM ground_time_violations WHERE rotation_id = $1)";

/// The number of concurrent writers.
pub(crate) const PLANNERS: u32 = 16;

/// The commands per second of each writer, for a total of 2,000.
const COMMANDS: u32 = 125;

/// The number of rotations that are queried in turn.
const ROTATIONS: i64 = 1000;

/// The number of queries sent to PostgreSQL, which needs seconds for each.
const POSTGRES_QUERIES: usize = 3;

/// Measures both systems. PostgreSQL runs without concurrent writers.
pub(crate) fn run(
    options: &Options,
    report: &mut Report,
    server: &Server,
    postgres: Option<&Postgres>,
) {
    report.define(
        "verdict",
        "one client queries the counts of the three checks over the whole schedule, and another queries the \
         violations of each of 1,000 rotations in turn, while 16 users add 2,000 legs per second; PostgreSQL runs \
         the same queries on its views, without concurrent writes",
    );
    if let Some(postgres) = postgres {
        // Skip designators: Rotabase has one row per leg, and PostgreSQL's view has one per designator.
        let pairs = "SELECT (SELECT count(*) FROM continuity_violations), (SELECT count(*) FROM ground_time_violations)";
        let counts = (server.psql(pairs), postgres.psql(pairs));
        assert_eq!(
            counts.0.expect_success(),
            counts.1.expect_success(),
            "both databases find the same violations"
        );
    }
    let mut rates = Vec::new();
    for (what, query, of_rotation) in [
        ("whole-schedule verdict", VERDICT, false),
        ("violations of a rotation", OF_ROTATION, true),
    ] {
        let (mut halves, mut tails) = (Vec::new(), Vec::new());
        for run in 0..options.rounds {
            let servers = [server.conninfo()];
            let number = u32::try_from(run).expect("few") * 2 + u32::from(of_rotation);
            let (planned, asked) = std::thread::scope(|scope| {
                let plan =
                    || load::run(&servers, (PLANNERS, 1), options.seconds, |it| plan(it, number));
                let planned = scope.spawn(plan);
                let asked = load::run(&servers, (1, 1), options.seconds, |worker| {
                    ask(worker, query, of_rotation)
                });
                (planned.join().expect("planning ends"), asked)
            });
            rates.push(planned.rate());
            halves.push(asked.percentile(50));
            tails.push(asked.percentile(99));
        }
        let theirs: Vec<f64> = postgres.map_or(Vec::new(), |it| asked_of(it, query, of_rotation));
        report.cost(what, "ms", halves, some(theirs.clone()));
        report.cost("  p99", "ms", tails, some(theirs));
    }
    report.rate("  planned meanwhile", "commands/s", rates, None);
}

/// Adds legs to the worker's own rotation, at [`COMMANDS`] per second. All workers add the same flights, so that the
/// legs change the violations while they are read.
pub(crate) async fn plan(mut worker: Worker, run: u32) -> Worker {
    let client = Arc::clone(&worker.client);
    let rotation = format!("91000000-{run:04x}-4000-8000-{:012x}", worker.number);
    client.execute(ROTABASE.create_rotation, &[&rotation]).await.expect("a rotation");
    let add = client.prepare(ROTABASE.add_leg).await.expect("a statement");
    let mut clock = tokio::time::interval(Duration::from_secs(1) / COMMANDS);
    for leg in 0_i64.. {
        clock.tick().await;
        if !worker.goes_on() {
            break;
        }
        worker.step(client.execute(&add, &[&rotation, &leg])).await.expect("a leg");
    }
    worker
}

/// Runs the query repeatedly until the time is up.
async fn ask(mut worker: Worker, query: &str, of_rotation: bool) -> Worker {
    let client = Arc::clone(&worker.client);
    let rotations = rotations(&client).await;
    let statement = client.prepare(query).await.expect("a statement");
    for rotation in rotations.iter().cycle() {
        if !worker.goes_on() {
            break;
        }
        let all: [&(dyn ToSql + Sync); 1] = [rotation];
        let parameters = if of_rotation { &all[..] } else { &[] };
        worker.step(client.query_one(&statement, parameters)).await.expect("counts");
    }
    worker
}

/// Returns PostgreSQL's query times in milliseconds.
fn asked_of(postgres: &Postgres, query: &str, of_rotation: bool) -> Vec<f64> {
    let runtime = tokio::runtime::Runtime::new().expect("a runtime");
    runtime.block_on(async {
        let client = load::connect(&postgres.conninfo()).await;
        let rotations = rotations(&client).await;
        let statement = client.prepare(query).await.expect("a statement");
        let mut times = Vec::new();
        for rotation in rotations.iter().take(POSTGRES_QUERIES) {
            let all: [&(dyn ToSql + Sync); 1] = [rotation];
            let parameters = if of_rotation { &all[..] } else { &[] };
            let start = Instant::now();
            client.query_one(&statement, parameters).await.expect("counts");
            times.push(start.elapsed().as_secs_f64() * 1000.0);
        }
        times
    })
}

async fn rotations(client: &tokio_postgres::Client) -> Vec<Uuid> {
    let rotations = "SELECT id FROM rotations LIMIT $1";
    let rows = client.query(rotations, &[&ROTATIONS]).await.expect("rotations");
    rows.iter().map(|row| row.get(0)).collect()
}
