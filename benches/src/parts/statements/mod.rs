//! Times everyday statements of planners, dashboards and ORMs on Rotabase and PostgreSQL, and compares their results.
//!
//! The statements are in `benches/statements/`, in the format that [`mod@file`] describes. They are prepared, and every
//! round fills their placeholders with other values from the season.

mod compare;
mod file;
mod results;
mod round;
mod sql;
mod tuning;

use std::time::Instant;

use self::file::Entry;
use self::results::Timing;
use self::round::Runner;
use self::sql::Parameters;
use crate::options::Options;
use crate::process::{self, read_own_file};
use crate::report::Section;
use crate::statistics::median;
use crate::systems::loaded_season::LoadedSeason;

/// The files in `benches/statements/` that contain everyday statements.
const FILES: [&str; 4] = ["planning.sql", "dashboards.sql", "orm.sql", "writes.sql"];

/// The number of samples that warm and tune a query, and are not measured.
const TRIAL_SAMPLES: usize = 6;

/// Summarises the values that the entries write, to show that they restored them.
const CHECKSUM: &str = "SELECT rotation_id, carrier, service_type, aircraft_type, count(*), sum(flight_number), \
    sum(departure_time - timestamptz '2027-01-01'), sum(arrival_time - departure_time) \
    FROM legs GROUP BY 1, 2, 3, 4 ORDER BY 1, 2, 3, 4";

/// Measures the entries that `--statement` selects, or all of them.
pub(super) fn run(options: &Options, season: &LoadedSeason) -> Section {
    let mut entries = select(&options.statement).unwrap_or_else(|error| panic!("{error}"));
    // Reads are first, because some return `version` and `revision`, which only Rotabase's writes maintain.
    entries.sort_by_key(Entry::is_write);

    let samples =
        sql::parameters(&season.postgres.query(&read_own_file("statements/parameters.sql")));
    assert!(
        samples.len() > TRIAL_SAMPLES + options.rounds,
        "the season is too short for the statements; increase --legs"
    );
    let checksum = season.rotabase.query(CHECKSUM).rows;

    let mut timings = Vec::new();
    for entry in &entries {
        match measure(options, season, entry, &samples) {
            Ok(milliseconds) => {
                eprintln!("{}: {milliseconds:.3?} ms", entry.name);
                timings.push(Timing { entry, milliseconds });
            }
            Err(error) => {
                eprintln!("error: {}: {error}", entry.name);
                for session in season.sessions() {
                    session.query("ROLLBACK");
                }
            }
        }
        season.postgres.query("RESET ALL");
    }

    assert_eq!(timings.len(), entries.len(), "every statement succeeds");
    for session in season.sessions() {
        assert!(session.query(CHECKSUM).rows == checksum, "the writes restore the legs");
    }
    results::section(options, timings)
}

/// Parses a file of `benches/statements/`.
pub(super) fn read_entries(name: &str) -> Vec<Entry> {
    let text = read_own_file(&format!("statements/{name}"));
    file::parse(&text).unwrap_or_else(|error| panic!("{name}: {error}"))
}

/// Returns the entries whose names contain one of `patterns`, or all if there is no pattern.
fn select(patterns: &[String]) -> Result<Vec<Entry>, String> {
    let mut entries: Vec<_> = FILES.into_iter().flat_map(read_entries).collect();
    let matches = |entry: &Entry, pattern: &String| entry.name.contains(pattern.as_str());
    if let Some(unused) = patterns.iter().find(|it| !entries.iter().any(|entry| matches(entry, it)))
    {
        return Err(format!("no statement has a name that contains \"{unused}\""));
    }

    entries.retain(|entry| patterns.is_empty() || patterns.iter().any(|it| matches(entry, it)));
    Ok(entries)
}

/// Returns the median milliseconds of an entry on each system.
fn measure(
    options: &Options,
    season: &LoadedSeason,
    entry: &Entry,
    samples: &[Parameters],
) -> Result<Vec<f64>, String> {
    let (trials, samples) = samples.split_at(TRIAL_SAMPLES);
    let mut runner = Runner::new(season, entry);
    if entry.is_write() {
        let kind = if entry.is_bulk { "statement" } else { "row" };
        for session in [&season.postgres, &season.with_triggers] {
            session.query(&format!("CALL use_triggers('{kind}')"));
            session.query("VACUUM (INDEX_CLEANUP on) legs, rotations");
        }
        process::settle(season.server.pid());
    } else {
        tuning::tune(season, &mut runner, trials)?;
    }

    let start = Instant::now();
    let mut rounds = Vec::new();
    for values in samples {
        rounds.push(runner.round(values)?);

        // Short statements are noisy, so they continue beyond the wanted number of rounds.
        if rounds.len() > options.rounds && start.elapsed() > options.round() / 10 {
            break;
        }
    }

    // The first round makes the plans.
    let counted = &rounds[1..];
    let of_system =
        |system: usize| median(&counted.iter().map(|it| it[system]).collect::<Vec<_>>());
    Ok((0..counted[0].len()).map(of_system).collect())
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use super::*;

    #[test]
    fn the_statement_files_are_valid_and_their_names_are_unique() {
        let entries = select(&[]).unwrap();
        let names: BTreeSet<_> = entries.iter().map(|entry| &entry.name).collect();
        assert_eq!(names.len(), entries.len());
        assert!(entries.len() >= 70);
    }

    #[test]
    fn patterns_select_by_a_part_of_the_name() {
        let selected = select(&["page by id".to_owned(), "50,000 open".to_owned()]).unwrap();
        let names: Vec<_> = selected.iter().map(|entry| entry.name.as_str()).collect();
        assert_eq!(names, ["keyset page by id", "DELETE of 50,000 open legs"]);
        assert!(select(&["page by id".to_owned(), "no such name".to_owned()]).is_err());
    }
}
