//! The command line of the simulation.
//!
//! - `--seed N` runs one seed deterministically, and `--seeds A..B` runs a range.
//! - `--planted NAME` (or `all`) enables a planted bug and prints the first seed that detects it.
//! - `--notes yes` prints a timeline of the run.
//! - `--sql yes` runs SQL sessions instead of commands. `--sql WORKLOAD` also fixes their workload.
//! - `--write-nodes yes` simulates a cluster with write nodes.
//! - `--key-races yes` uses one shard, and lets writes compete for leg ids and idempotency keys.
//! - `--round-trips yes` counts the round trips of SQL requests, instead of running rounds.
//! - `--shrink yes` lets the seed shrink the thresholds of bytes and counts.

use std::process::ExitCode;

use rotabase_simulation::{Bug, Options, Report, SqlWorkload, Thresholds, run};

const USAGE: &str = "usage: simulate (--seed N | --seeds A..B) [--steps N] [--planted NAME|all] [--log FILTER] [--notes yes] [--sql yes|WORKLOAD] [--write-nodes yes] [--key-races yes] [--round-trips yes] [--shrink yes]";

struct Arguments {
    seeds: std::ops::Range<u64>,
    planted: Vec<Bug>,
    options: Options,
}

fn arguments() -> Option<Arguments> {
    let mut arguments = Arguments { seeds: 0..1, planted: Vec::new(), options: Options::default() };
    let mut given = std::env::args().skip(1);
    while let Some(name) = given.next() {
        let value = given.next()?;
        match name.as_str() {
            "--seed" => {
                let seed = value.parse().ok()?;
                arguments.seeds = seed..seed + 1;
            }
            "--seeds" => {
                let (from, to) = value.split_once("..")?;
                arguments.seeds = from.parse().ok()?..to.parse().ok()?;
            }
            "--log" => {
                let filter = tracing_subscriber::EnvFilter::try_new(value).ok()?;
                tracing_subscriber::fmt().with_env_filter(filter).without_time().init();
            }
            "--notes" => arguments.options.notes = value == "yes",
            "--sql" => {
                let named = SqlWorkload::ALL.into_iter().find(|it| it.name() == value);
                arguments.options.sql = true;
                arguments.options.sql_workload = if value == "yes" { None } else { Some(named?) };
            }
            "--write-nodes" => arguments.options.write_nodes = value == "yes",
            "--key-races" => arguments.options.key_races = value == "yes",
            "--round-trips" if value == "yes" => {
                arguments.options = Options { sql: true, round_trips: true, ..arguments.options };
            }
            "--shrink" if value == "yes" => arguments.options.thresholds = Thresholds::Shrunk,
            "--steps" => arguments.options.steps = value.parse().ok()?,
            "--planted" if value == "all" => arguments.planted = Bug::ALL.to_vec(),
            "--planted" => {
                let named = |bug: &&Bug| format!("{bug:?}") == value;
                arguments.planted.push(*Bug::ALL.iter().find(named)?);
            }
            _ => return None,
        }
    }
    Some(arguments)
}

fn main() -> ExitCode {
    let Some(Arguments { seeds, planted, options }) = arguments() else {
        eprintln!("{USAGE}");
        return ExitCode::from(2);
    };
    let mut code = ExitCode::SUCCESS;
    if planted.is_empty() {
        for seed in seeds {
            let options = Options { seed, ..options };
            let what = if options.is_single_node() { "a single node" } else { "a cluster" };
            let report = run(options);
            let shape = options.shape();
            let shape =
                if options.sql { format!("{} shards", shape.shards) } else { shape.to_string() };
            println!("seed {seed}, {what}, {shape}: {report}");
            if !report.wrong.is_empty() {
                code = ExitCode::FAILURE;
            }
        }
        return code;
    }
    for bug in planted {
        let options = |seed| Options { seed, ..options }.with_bug(bug);
        let found = seeds.clone().find_map(|seed| {
            Some((seed, run(options(seed))))
                .filter(|(_, report): &(_, Report)| !report.wrong.is_empty())
        });
        match found {
            Some((seed, report)) => println!("{bug:?}: seed {seed}: {}", report.wrong[0]),
            None => {
                println!("{bug:?}: not found");
                code = ExitCode::FAILURE;
            }
        }
    }
    code
}
