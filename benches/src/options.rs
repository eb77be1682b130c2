//! The command line.

use std::ops::Range;
use std::path::PathBuf;
use std::time::Duration;

use clap::builder::{PathBufValueParser, RangedU64ValueParser, TypedValueParser as _};
use rotabase_tests::binary::binary;

use crate::parts::{PARTS, Part, parse_seeds};

/// Measures Rotabase, and compares it with PostgreSQL and DuckDB.
#[derive(Debug, clap::Parser)]
pub(crate) struct Options {
    /// The parts to run, separated by commas. The default is all but `random` and `costs`.
    #[arg(long, value_delimiter = ',', value_parser = PARTS.map(|part| part.name))]
    pub(crate) only: Vec<String>,
    /// Writes the figures to the README and the performance page of a checkout, by default the current directory.
    #[arg(long, value_name = "CHECKOUT", num_args = 0..=1, default_missing_value = ".")]
    pub(crate) write: Option<PathBuf>,
    /// The directory with the programs of PostgreSQL 18 or later.
    #[arg(long, value_name = "DIRECTORY", default_value = "/usr/lib/postgresql/18/bin")]
    pub(crate) postgres: PathBuf,
    /// A Python interpreter that can import DuckDB.
    #[arg(long, value_name = "PYTHON", default_value = "python3")]
    pub(crate) duckdb: PathBuf,
    /// Duration of a round, in seconds.
    #[arg(long, default_value_t = 5, default_value_if("quick", "true", "1"))]
    #[arg(value_parser = clap::value_parser!(u32).range(1..))]
    pub(crate) seconds: u32,
    /// Number of rounds per figure.
    #[arg(long, default_value_t = 3, default_value_if("quick", "true", "1"))]
    #[arg(value_parser = RangedU64ValueParser::<usize>::new().range(1..))]
    pub(crate) rounds: usize,
    /// Number of legs in the generated season. `footprint` and `scans` use three times as many, and `planning`,
    /// `scenarios` and `replicas` a fifth. `jobs` uses two fifths, and a tenth of that.
    #[arg(long, default_value_t = 500_000, default_value_if("quick", "true", "15000"))]
    #[arg(value_parser = clap::value_parser!(u32).range(5000..=2_000_000))]
    pub(crate) legs: u32,
    /// Smoke test: one short round on small schedules and clusters.
    #[arg(long)]
    pub(crate) quick: bool,
    /// Limits the part `statements`, `jobs` or `costs` to the rows whose names contain this text. Can be repeated.
    #[arg(long, value_name = "TEXT", conflicts_with = "write")]
    pub(crate) statement: Vec<String>,
    /// Another server binary, which the parts `costs`, `footprint`, `jobs` and `statements` measure in turns with
    /// this one. Build both in the same Cargo profile.
    #[arg(long, value_name = "BINARY", conflicts_with = "write")]
    #[arg(value_parser = PathBufValueParser::new().try_map(std::fs::canonicalize))]
    pub(crate) baseline: Option<PathBuf>,
    /// The seasons of the part `jobs`: two directories with files like those of `rotabase workload generate`. The
    /// second has ten times the legs.
    #[arg(long, num_args = 2, value_names = ["SMALL", "LARGE"], conflicts_with = "write")]
    pub(crate) seasons: Vec<PathBuf>,
    /// The seeds of the part `random`: one seed, or `FIRST..END` without the end.
    #[arg(long, default_value = "0..500", value_parser = parse_seeds)]
    pub(crate) seeds: Range<u64>,
}

impl Options {
    pub(crate) fn selects(&self, part: &Part) -> bool {
        if self.only.is_empty() {
            return part.anchor.is_some();
        }
        self.only.iter().any(|name| name == part.name)
    }

    /// Returns the measured server, followed by the baseline if there is one.
    pub(crate) fn binaries(&self) -> Vec<PathBuf> {
        [binary()].into_iter().chain(self.baseline.clone()).collect()
    }

    pub(crate) fn round(&self) -> Duration {
        Duration::from_secs(self.seconds.into())
    }

    /// Returns the size of the season for `footprint` and `scans`, in which fixed costs must not dominate.
    pub(crate) fn large_legs(&self) -> u32 {
        3 * self.legs
    }
}
