//! Measures the figures of `docs/reference/performance.md`, which also describes the method.
//!
//! Each of the [`parts`] starts its [`systems`], checks their results, and returns one section of the [`report`]. A
//! part fails by panicking, which stops its servers. The remaining parts still run.

#![expect(clippy::print_stdout, clippy::print_stderr, reason = "the benchmark prints its results")]

mod connection;
mod entries;
mod options;
mod parts;
mod placeholders;
mod prepared;
mod process;
mod rates;
mod report;
mod statistics;
mod systems;

use std::panic::{AssertUnwindSafe, catch_unwind};
use std::process::ExitCode;
use std::time::Instant;

use clap::Parser as _;
use rotabase_tests::binary::select_profile;

use crate::options::Options;
use crate::parts::{Fixtures, PARTS, Part};
use crate::report::pages::Pages;
use crate::report::setup::Setup;

fn main() -> ExitCode {
    if let Err(error) = run(&Options::parse()) {
        eprintln!("error: {error}");
        return ExitCode::FAILURE;
    }
    ExitCode::SUCCESS
}

fn run(options: &Options) -> Result<(), String> {
    select_profile(if options.write.is_some() { "release" } else { "tuning" })?;
    let setup = Setup::detect(options)?;
    println!("{setup}");

    let parts: Vec<&Part> = PARTS.iter().filter(|part| options.selects(part)).collect();
    let pages = options.write.as_deref().map(Pages::new);
    if let Some(pages) = &pages {
        // A missing system must not erase the published figures.
        setup.require_all_systems()?;
        if options.only.is_empty() { pages.reset(&setup)? } else { pages.resume(&setup)? }
    }

    let mut fixtures = Fixtures::default();
    let mut failed = Vec::new();
    for part in parts {
        println!("## {}\n", part.name);
        let start = Instant::now();
        if let Err(error) = run_part(options, part, &mut fixtures, pages.as_ref()) {
            eprintln!("error: {error}");
            failed.push(part.name);
            fixtures = Fixtures::default();
        }
        eprintln!("{} took {} s\n", part.name, start.elapsed().as_secs());
    }

    if failed.is_empty() {
        return Ok(());
    }
    Err(format!("some parts failed; repeat them with --only {}", failed.join(",")))
}

fn run_part(
    options: &Options,
    part: &Part,
    fixtures: &mut Fixtures,
    pages: Option<&Pages>,
) -> Result<(), String> {
    let section = catch_unwind(AssertUnwindSafe(|| fixtures.run(options, part)))
        .map_err(|_| format!("the part {} failed", part.name))?;
    println!("{}", section.markdown);

    pages.map_or(Ok(()), |pages| pages.publish(part, &section))
}
