//! Measures the cost of each read consistency level under concurrent writes.

use std::sync::Arc;

use rotabase_tests::server::Server;

use crate::Options;
use crate::load::{self, Worker};
use crate::report::Report;
use crate::verdict::{PLANNERS, plan};

/// The number of reading clients.
const ASKING: u32 = 8;

/// The number of distinct legs that are looked up.
const LEGS: i64 = 1000;

/// The readers' values of `rotabase.consistency`.
const CONSISTENCIES: [&str; 3] = ["eventual", "session", "strong"];

/// Measures the consistency levels in turn within each round.
pub(crate) fn run(options: &Options, report: &mut Report, server: &Server) {
    report.define(
        "queries during planning",
        "8 users alternately query the number of violations and a leg by its key, while 16 users add 2,000 legs per \
         second; repeated for each read consistency",
    );
    let mut figures = CONSISTENCIES.map(|_| (Vec::new(), Vec::new()));
    for round in 0..options.rounds {
        for (place, consistency) in CONSISTENCIES.into_iter().enumerate() {
            let conninfo = server.conninfo();
            let asking = [format!("{conninfo} options='-c rotabase.consistency={consistency}'")];
            let run = u32::try_from(round * CONSISTENCIES.len() + place).expect("few") + 0x1000;
            let asked = std::thread::scope(|scope| {
                let planners = [conninfo];
                let seconds = options.seconds;
                scope.spawn(move || {
                    load::run(&planners, (PLANNERS, 1), seconds, |worker| plan(worker, run))
                });
                load::run(&asking, (ASKING, 1), options.seconds, ask)
            });
            figures[place].0.push(asked.rate());
            figures[place].1.push(asked.percentile(99));
        }
    }
    for (consistency, (rates, tails)) in CONSISTENCIES.into_iter().zip(figures) {
        report.rate(&format!("queries, {consistency}"), "queries/s", rates, None);
        report.cost("  p99", "ms", tails, None);
    }
}

async fn ask(mut worker: Worker) -> Worker {
    let client = Arc::clone(&worker.client);
    let legs = client.query("SELECT id FROM legs LIMIT $1", &[&LEGS]).await.expect("legs");
    let legs: Vec<uuid::Uuid> = legs.iter().map(|row| row.get(0)).collect();
    let count = client.prepare("SELECT count(*) FROM schedule_violations").await.expect("a count");
    let look = client.prepare("SELECT * FROM legs WHERE id = $1").await.expect("a look-up");
    for leg in legs.iter().cycle() {
        if !worker.goes_on() {
            break;
        }
        worker.step(client.query_one(&count, &[])).await.expect("a number");
        worker.step(client.query_one(&look, &[leg])).await.expect("a leg");
    }
    worker
}
