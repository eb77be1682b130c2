//! Measures the CPU time and memory of one job per feature and interface, on two seasons of different sizes.
//!
//! The jobs are in `benches/jobs/jobs.sql`, whose format `docs/reference/benchmarks.md` describes.

mod action;
mod console;
mod cost;
mod installation;
mod results;
mod round;

use std::path::{Path, PathBuf};
use std::time::Instant;

use self::cost::Cost;
use self::installation::Installation;
use self::results::JobCosts;
use super::turns;
use crate::entries::{self, Entry};
use crate::options::Options;
use crate::report::Section;
use crate::systems::season::Season;

const JOBS: &str = "jobs/jobs.sql";

/// The smallest season that `rotabase workload generate` writes.
const LEGS_MIN: u32 = 1000;

/// Measures the jobs that `--statement` selects, or all of them. Prints all results, and returns the costliest.
pub(super) fn run(options: &Options) -> Section {
    let jobs = entries::select(entries::read(JOBS), &options.statement);
    let jobs = jobs.unwrap_or_else(|error| panic!("{error}"));

    let generated;
    let seasons: [&Path; 2] = match &options.seasons[..] {
        [small, large] => [small, large],
        _ => {
            let legs = (options.legs / 25).max(LEGS_MIN);
            generated = [legs, 10 * legs].map(Season::with_weekly_rotations_and_violations);
            generated.each_ref().map(Season::directory)
        }
    };

    let load = |binary: &PathBuf| seasons.map(|season| Installation::load(binary, season));
    let installations: Vec<_> = options.binaries().iter().map(load).collect();

    let mut results = Vec::new();
    for job in &jobs {
        match measure(options, job, &installations) {
            Ok(costs) => {
                eprintln!("{}: {:.1?} ms", job.name, costs.own.map(|cost| cost.milliseconds));
                results.push(costs);
            }
            Err(error) => eprintln!("error: {}: {error}", job.name),
        }
    }

    let legs = installations[0].each_ref().map(Installation::legs);
    println!("{}", results::all(legs, &results));
    assert_eq!(results.len(), jobs.len(), "every job succeeds");
    results::costliest(legs, results).into()
}

/// Returns the costs of a job. The first of `installations` is the measured build, and a second the baseline.
fn measure<'a>(
    options: &Options,
    job: &'a Entry,
    installations: &[[Installation; 2]],
) -> Result<JobCosts<'a>, String> {
    let start = Instant::now();
    let mut samples = vec![Vec::new(); installations.len()];

    // The extra rounds outweigh the first one, in which caches are cold.
    for round in 0..options.rounds + 2 {
        for build in turns(round, samples.len()) {
            let [small, large] = &installations[build];
            match small.run(job).and_then(|cost| Ok([cost, large.run(job)?])) {
                Ok(costs) => samples[build].push(costs),
                Err(error) if build == 0 => return Err(error),
                Err(error) => {
                    eprintln!("{}: the baseline cannot run it: {error}", job.name);
                    samples.pop();
                }
            }
        }

        // Long jobs vary least, so they run fewer rounds.
        if start.elapsed() > options.round() / 5 {
            break;
        }
    }

    let summarise = |rounds: &Vec<[Cost; 2]>| {
        [0, 1].map(|size| Cost::of_rounds(&rounds.iter().map(|it| it[size]).collect::<Vec<_>>()))
    };
    Ok(JobCosts { job, own: summarise(&samples[0]), baseline: samples.get(1).map(summarise) })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_job_files_are_valid_and_their_names_are_unique() {
        let jobs = [JOBS, installation::SETUP].into_iter().flat_map(entries::read);
        let mut names = BTreeSet::new();
        for job in jobs {
            for statement in job.timed_statements() {
                action::Action::parse(statement).unwrap();
            }
            assert!(names.insert(job.name.clone()), "two jobs have the name {}", job.name);
        }
    }
}
