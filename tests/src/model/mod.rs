//! Model-based tests: random statements run against a server and against an in-memory model of the manual.
//!
//! ```text
//! generator ──▶ statement ──┬──▶ sql ──▶ client ──▶ server ──▶ outcome, tables, violations ──┬──▶ must be equal
//!                           └──▶ database (schedule, undo, violations) ──▶ prediction ───────┘
//! ```
//!
//! - [`sequential`] runs one client and checks every statement. It also covers time zones, revisions, histories and
//!   verdicts.
//! - [`concurrent`] runs rounds of competing transactions and searches for a serial order that explains each round.
//! - [`faults`] runs such transactions, and reads at every consistency level, while the nodes of a cluster fail.
//! - [`simulated`] plans and checks such rounds for the sessions of the deterministic simulation.
//! - [`scenarios`] edits a scenario and the plan in turn, and merges the scenario.
//! - [`extremes`] gives extreme values to each stored field, and then reads, rebuilds and restores the database.
//! - [`imports`] loads SSIM files concurrently. The server derives those leg ids, so it checks invariants instead.
//!
//! A seed determines the statements and their planned interleaving. The server's timing and the ids that it generates
//! vary between runs, so a race may need several replays.
//!
//! The deployments range from one shard on one node to 16 shards on three. The model omits explicit UTC offsets,
//! `version`, the history rows of assignments, periods and rules, `plan_season`, `chain_open_legs`,
//! `assign_open_rotations`, fixes, repairs and positive delays in `delay_leg`.

mod client;
pub mod concurrent;
mod database;
mod deployment;
pub mod extremes;
pub mod faults;
mod generator;
mod harness;
mod history;
pub mod imports;
pub mod scenarios;
mod schedule;
mod schema;
pub mod sequential;
pub mod simulated;
mod sql;
mod statement;
mod time_zones;
mod undo;
mod violations;

use std::ops::Range;

pub use deployment::Topology;

/// The environment variable that selects the seeds: one number, or a range such as `0..500`.
///
/// It has no `ROTABASE_` prefix, because the server would inherit it and reject it as an unknown setting.
pub const SEEDS_VARIABLE: &str = "MODEL_SEEDS";

/// A description of a difference between the server and the model.
pub type Failure = String;

/// Runs `test` for each seed selected by [`SEEDS_VARIABLE`], or else for each seed in `default`.
///
/// Panics at the first failure, with the seed that replays it.
pub async fn for_each_seed(default: Range<u64>, test: impl AsyncFn(u64) -> Result<(), Failure>) {
    for seed in selected_seeds(default) {
        if let Err(failure) = test(seed).await {
            panic!("{}", with_replay(&failure, seed));
        }
    }
}

fn selected_seeds(default: Range<u64>) -> Range<u64> {
    std::env::var(SEEDS_VARIABLE).map_or(default, |text| {
        parse_seeds(&text).unwrap_or_else(|| panic!("{SEEDS_VARIABLE} must be N or A..B: {text}"))
    })
}

fn with_replay(failure: &str, seed: u64) -> Failure {
    format!("{failure}\n\nReplay this test with {SEEDS_VARIABLE}={seed}")
}

fn parse_seeds(text: &str) -> Option<Range<u64>> {
    let seeds = match text.split_once("..") {
        Some((first, end)) => first.parse().ok()?..end.parse().ok()?,
        None => text.parse().ok().map(|seed: u64| seed..seed + 1)?,
    };
    (!seeds.is_empty()).then_some(seeds)
}
