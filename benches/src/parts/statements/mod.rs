//! Times everyday statements of planners, dashboards and ORMs on Rotabase and PostgreSQL, and compares their results.
//!
//! The statements are in `benches/statements/`, in the format that [`entries`] describes. They are prepared, and every
//! round fills their placeholders with other values from the season.
//!
//! A read is timed in each [`Mode`]. An entry that writes must end with a query that reads the change. Its time
//! therefore includes applying the events to Rotabase's projections.

mod compare;
mod edits;
mod results;
mod round;
mod sessions;
mod sql;
mod tuning;

use std::collections::BTreeMap;
use std::time::Instant;

use self::edits::Edits;
use self::results::Timing;
use self::round::{Mode, Runner, Times};
use self::sessions::Sessions;
use crate::entries::{self, Entry};
use crate::options::Options;
use crate::placeholders::{self, Parameters};
use crate::process::{self, read_own_file};
use crate::report::Section;
use crate::statistics::median;
use crate::systems::loaded_season::{Baseline, LoadedSeason};

/// The files in `benches/statements/` that contain everyday statements.
const FILES: [&str; 5] = ["planning.sql", "dashboards.sql", "orm.sql", PAGES, "writes.sql"];

/// The file whose queries need [histories](Edits::with_histories).
const PAGES: &str = "pages.sql";

/// The number of samples that warm and tune a query, and are not measured.
const TRIAL_SAMPLES: usize = 6;

/// Summarises the values that the entries write, to show that they restored them.
const CHECKSUM: &str = "SELECT rotation_id, carrier, service_type, aircraft_type, count(*), sum(flight_number), \
    sum(departure_time - timestamptz '2027-01-01'), sum(arrival_time - departure_time) \
    FROM legs GROUP BY 1, 2, 3, 4 ORDER BY 1, 2, 3, 4";

/// Measures the entries that `--statement` selects, or all of them. Prints all results, and returns their summary.
pub(super) fn run(options: &Options, season: &LoadedSeason) -> Section {
    let selected = entries::select(FILES.into_iter().flat_map(read).collect(), &options.statement);
    let entries = selected.unwrap_or_else(|error| panic!("{error}"));
    let all_pages = read(PAGES);
    let (writes, reads): (Vec<_>, Vec<_>) = entries.iter().partition(|entry| entry.is_write());
    let (pages, queries): (Vec<_>, Vec<_>) =
        reads.into_iter().partition(|entry| all_pages.contains(entry));

    let samples = placeholders::parameters(
        &season.postgres.query(&read_own_file("statements/parameters.sql")),
    );
    assert!(
        samples.len() > TRIAL_SAMPLES + options.rounds,
        "the season is too short for the statements; increase --legs"
    );
    let checksum = season.rotabase.query(CHECKSUM).rows;

    let baseline = options.baseline.as_deref().map(|binary| Baseline::load(options, binary));
    let baseline_session = baseline.as_ref().map(|it| &it.session);
    let readers = Sessions::for_reads(season, baseline_session);
    let writers = Sessions::for_writes(season, baseline_session);
    let edits = Edits::read();
    let bench =
        Bench { options, season, baseline: baseline.as_ref(), edits: &edits, samples: &samples };

    // The queries are first, because some return `version` and `revision`, which only Rotabase maintains in all legs.
    let mut timings = Vec::new();
    edits.with_unrelated_leg(&readers, || {
        timings.extend(bench.measure_all(&readers, &queries));
        if !pages.is_empty() {
            edits.with_histories(season, &readers, &samples, || {
                timings.extend(bench.measure_all(&readers, &pages));
            });
        }
    });
    timings.extend(bench.measure_all(&writers, &writes));

    println!("{}", results::all(&timings));
    assert_eq!(timings.len(), entries.len(), "every statement succeeds");
    for session in writers.connections() {
        assert!(session.query(CHECKSUM).rows == checksum, "the writes restore the legs");
    }
    results::section(options.legs, &timings)
}

/// Parses a file with everyday statements. Panics if an entry is invalid.
fn read(name: &str) -> Vec<Entry> {
    let entries = entries::read(&format!("statements/{name}"));
    for entry in &entries {
        entry.validate().unwrap_or_else(|error| panic!("{error}"));
    }
    entries
}

impl Entry {
    /// Returns whether a timed statement changes data.
    fn is_write(&self) -> bool {
        self.timed_statements().any(|statement| sql::is_write(statement))
    }

    fn validate(&self) -> Result<(), String> {
        let is_restored =
            !self.prepare.is_empty() || !self.restore.is_empty() || self.reinsert.is_some();
        let problem = match self.timed_statements().last() {
            Some(last) if self.is_write() && !last.starts_with("SELECT") => {
                "does not end with a SELECT that reads its change"
            }
            _ if self.is_write() && !is_restored => "does not restore the data",
            _ if !self.is_write() && self.timed_statements().any(|it| it == "BEGIN") => {
                "is a read with its own transaction"
            }
            _ => return Ok(()),
        };
        Err(format!("\"{}\" {problem}", self.name))
    }
}

struct Bench<'a> {
    options: &'a Options,
    season: &'a LoadedSeason,
    baseline: Option<&'a Baseline>,
    edits: &'a Edits,
    samples: &'a [Parameters],
}

impl Bench<'_> {
    /// Returns the timings of the entries that succeed, and prints the errors of the others.
    fn measure_all<'a>(&self, sessions: &Sessions<'_>, entries: &[&'a Entry]) -> Vec<Timing<'a>> {
        self.settle();

        let mut timings = Vec::new();
        for entry in entries {
            let start = Instant::now();
            match self.measure(sessions, entry) {
                Ok(modes) => {
                    eprintln!("{} took {:.1?}", entry.name, start.elapsed());
                    timings.push(Timing { entry, modes });
                }
                Err(error) => {
                    eprintln!("error: {}: {error}", entry.name);
                    for session in sessions.connections() {
                        session.query("ROLLBACK");
                    }
                }
            }
            self.season.postgres.query("RESET ALL");
        }
        timings
    }

    /// Returns the median milliseconds of an entry in each mode, on each system.
    fn measure(
        &self,
        sessions: &Sessions<'_>,
        entry: &Entry,
    ) -> Result<BTreeMap<Mode, Times>, String> {
        let (trials, samples) = self.samples.split_at(TRIAL_SAMPLES);
        let mut runner = Runner::new(sessions, entry, self.edits.unrelated_update());
        if entry.is_write() {
            let kind = if entry.is_bulk { "statement" } else { "row" };
            for session in [&self.season.postgres, &self.season.with_triggers] {
                session.query(&format!("CALL use_triggers('{kind}')"));
                session.query("VACUUM (INDEX_CLEANUP on) legs, rotations");
            }
            self.settle();
        } else {
            tuning::tune(&mut runner, trials)?;
        }

        let start = Instant::now();
        let mut rounds = Vec::new();
        for values in samples {
            let modes = runner.round(values)?;
            let time_per_mode = start.elapsed() / u32::try_from(modes.len()).expect("few modes");
            rounds.push(modes);

            // Short statements are noisy, so they continue beyond the wanted number of rounds.
            if rounds.len() > self.options.rounds && time_per_mode > self.options.round() / 10 {
                break;
            }
        }

        // The first round makes the plans.
        let mut medians = rounds.remove(0);
        for (mode, times) in &mut medians {
            for (system, time) in times {
                *time = median(&rounds.iter().map(|it| it[mode][system]).collect::<Vec<_>>());
            }
        }
        Ok(medians)
    }

    /// Waits until the Rotabase servers have finished the background work of earlier writes.
    fn settle(&self) {
        process::settle(self.season.server.pid());
        if let Some(baseline) = self.baseline {
            process::settle(baseline.server.pid());
        }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_statement_files_are_valid_and_their_names_are_unique() {
        let entries: Vec<_> = FILES.into_iter().flat_map(read).collect();
        let names: BTreeSet<_> = entries.iter().map(|entry| &entry.name).collect();
        assert_eq!(names.len(), entries.len());
        assert!(entries.len() >= 70);
        assert!(sql::is_write(Edits::read().unrelated_update()));
    }

    #[test]
    fn an_entry_that_would_distort_the_results_is_rejected() {
        for (text, expected) in [
            ("-- @statement a\nDELETE FROM legs;", "\"a\" does not end with a SELECT"),
            ("-- @statement a\nDELETE FROM legs;\nSELECT 1;", "\"a\" does not restore the data"),
            ("-- @statement a\nBEGIN;\nSELECT 1;\nCOMMIT;", "\"a\" is a read with its own"),
        ] {
            let error = entries::parse(text).unwrap()[0].validate().unwrap_err();
            assert!(error.starts_with(expected), "{text}: {error}");
        }
    }
}
