//! Runs `rotabase workload scale --nodes` on a single node, at two shares of its capacity.

use std::process::Command;

use rotabase_tests::binary::binary;
use rotabase_tests::server::Server;
use rotabase_tests::tool;
use serde_json::Value;

use crate::options::Options;
use crate::process::settle;
use crate::report::figures::quantity;
use crate::report::setup::sync_milliseconds;
use crate::report::{Section, table};
use crate::statistics::median;

const SHARES: [(&str, f64); 2] = [("A quarter", 0.25), ("Three quarters", 0.75)];

/// The search for the capacity raises the rate by this factor until the node falls behind.
const FIRST_RATE: f64 = 1000.0;
const RATE_FACTOR: f64 = 1.5;
const SEARCH_SECONDS: u32 = 2;

/// A node falls behind if it completes less than this share of the offered rate.
const COMPLETED_SHARE_MIN: f64 = 0.9;

pub(super) fn run(options: &Options) -> Section {
    let (server, scripts) = (Server::start(), tempfile::tempdir().expect("a temporary directory"));
    let mut init = Command::new(binary());
    init.args(["workload", "init", "--legs=5000", &server.conninfo(), "--scripts"]);
    tool::run(init.arg(scripts.path()), "").expect_success();

    let sync = sync_milliseconds();
    let capacity = capacity(&server, options.seconds.min(SEARCH_SECONDS));
    let rows = SHARES.map(|(label, share)| {
        let offer = |_| offer(&server, share * capacity, options.seconds);
        let rounds: Vec<Value> = (0..options.rounds).map(offer).collect();
        assert!(rounds.iter().all(|it| it["failures"] == 0), "statements failed: {rounds:?}");

        let middle = |name: &str| {
            quantity(median(&rounds.iter().map(|it| figure(it, name)).collect::<Vec<_>>()))
        };
        let [rate, p50, p75, p95, p99, max] =
            ["writes_per_second", "p50_ms", "p75_ms", "p95_ms", "p99_ms", "max_ms"].map(middle);
        [label.to_owned(), rate, p50, p75, p95, p99, max]
    });

    let titles = ["Load", "INSERTs/s", "p50 (ms)", "p75 (ms)", "p95 (ms)", "p99 (ms)", "Max (ms)"];
    let (table, capacity) = (table(titles, &rows), quantity(capacity));
    format!("{table}\nThe capacity was {capacity} INSERTs a second, and `fdatasync` took {sync:.2} ms.\n")
        .into()
}

/// Returns the highest rate that the node completed.
fn capacity(server: &Server, seconds: u32) -> f64 {
    let (mut rate, mut highest) = (FIRST_RATE, 0.0);
    loop {
        let completed = figure(&offer(server, rate, seconds), "writes_per_second");
        highest = completed.max(highest);
        if completed < COMPLETED_SHARE_MIN * rate {
            return highest;
        }
        rate *= RATE_FACTOR;
    }
}

/// Measures one run, after the work of the previous one has ended.
fn offer(server: &Server, rate: f64, seconds: u32) -> Value {
    settle(server.pid());
    let mut scale = Command::new(binary());
    scale.args(["workload", "scale", &server.conninfo(), "--json", "--nodes", &server.address()]);
    scale.args([format!("--rate={rate:.0}"), format!("--seconds={seconds}")]);

    let output = tool::run(&mut scale, "");
    eprint!("{}", output.err);
    output.expect_success().parse().expect("a JSON object")
}

fn figure(run: &Value, name: &str) -> f64 {
    run[name].as_f64().expect("a number")
}
