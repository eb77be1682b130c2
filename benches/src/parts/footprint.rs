//! Measures the memory, disk space and startup time of an empty server, and of one that has imported a season.

use std::path::Path;
use std::process::Command;
use std::time::{Duration, Instant};

use rotabase_tests::server::Server;

use super::turns;
use crate::connection::Connection;
use crate::options::Options;
use crate::process::{self, disk_bytes, peak_mib, resident_mib};
use crate::report::figures::{count, quantity};
use crate::report::{Section, table};
use crate::statistics::median;
use crate::systems::season::{Season, TARGETS};

/// The idle time in which the allocator returns freed memory.
const REST: Duration = Duration::from_secs(2);

const CACHES: [&str; 3] = [
    "rotabase_log_cache_bytes",
    "rotabase_projection_cache_bytes",
    "rotabase_aggregate_cache_bytes",
];

/// A server binary, and its server that has imported the season.
struct Build<'a> {
    binary: &'a Path,
    loaded: &'a mut Server,
    sizes: Vec<Figure>,
    /// The seconds of each round.
    starts: Vec<f64>,
    restarts: Vec<f64>,
}

#[derive(Clone)]
struct Figure {
    label: String,
    value: f64,
    unit: &'static str,
}

pub(super) fn run(options: &Options, loaded: &mut Server) -> Section {
    let legs = options.large_legs();
    let binaries = options.binaries();
    let directory = tempfile::tempdir().expect("a temporary directory");
    let mut baseline;

    // The allocator returns memory over time, so each server's sizes are measured right after its own import.
    let mut builds = vec![Build::measure_sizes(&binaries[0], loaded, legs)];
    if let Some(binary) = &options.baseline {
        baseline = process::start_server(Command::new(binary), &directory.path().join("data"));
        Season::with_long_rotations(legs).load(&baseline, &TARGETS);
        builds.push(Build::measure_sizes(binary, &mut baseline, legs));
    }

    for round in 0..options.rounds {
        for build in turns(round, builds.len()) {
            builds[build].time_starts();
        }
    }

    let figures: Vec<_> = builds.iter().map(Build::figures).collect();
    results(&figures[0], figures.get(1).map(Vec::as_slice)).into()
}

impl<'a> Build<'a> {
    fn measure_sizes(binary: &'a Path, loaded: &'a mut Server, legs: u32) -> Self {
        process::settle(loaded.pid());
        let directory = tempfile::tempdir().expect("a temporary directory");
        let empty = process::start_server(Command::new(binary), &directory.path().join("data"));
        std::thread::sleep(REST);

        let peak = format!("Peak memory during an import of {} legs", count(legs));
        let idle = resident_mib(empty.pid());
        let memory = (resident_mib(loaded.pid()) - idle) * f64::from(1 << 20);
        let cached: f64 = CACHES.iter().map(|name| loaded.metric(name)).sum();
        let per_leg = |label, bytes: f64| Figure::new(label, bytes / f64::from(legs), "bytes");

        let sizes = vec![
            Figure::new("Idle memory of an empty database", idle, "MiB"),
            Figure::new(&peak, peak_mib(loaded.pid()), "MiB"),
            per_leg("Further memory per leg after that import", memory),
            per_leg("The log, projection and aggregate caches' share of that", cached),
            per_leg("Disk per leg", disk_bytes(loaded.data())),
            per_leg("The projections' share of that", loaded.metric("rotabase_projection_bytes")),
        ];
        Self { binary, loaded, sizes, starts: Vec::new(), restarts: Vec::new() }
    }

    /// Times the start of an empty server. Then kills the loaded one, and times its start until it counts its legs.
    fn time_starts(&mut self) {
        let directory = tempfile::tempdir().expect("a temporary directory");
        let start = Instant::now();
        let empty =
            process::start_server(Command::new(self.binary), &directory.path().join("data"));
        self.starts.push(start.elapsed().as_secs_f64());
        drop(empty);

        let legs = Connection::open(&self.loaded.conninfo()).count("legs");
        self.loaded.kill();

        let start = Instant::now();
        let mut restarted = process::start_server(Command::new(self.binary), self.loaded.data());
        assert_eq!(Connection::open(&restarted.conninfo()).count("legs"), legs, "no leg is lost");
        self.restarts.push(start.elapsed().as_secs_f64());

        restarted.take_over(self.loaded);
        *self.loaded = restarted;
        // Background work after a start must not run during the next turn.
        process::settle(self.loaded.pid());
    }

    fn figures(&self) -> Vec<Figure> {
        let start = Figure::new("First connection to an empty database", median(&self.starts), "s");
        let restart = Figure::new(
            "First read after `kill -9` of the idle server",
            median(&self.restarts),
            "s",
        );
        [&[start], &self.sizes[..], &[restart]].concat()
    }
}

impl Figure {
    fn new(label: &str, value: f64, unit: &'static str) -> Self {
        Self { label: label.to_owned(), value, unit }
    }

    fn cell(&self) -> String {
        format!("{} {}", quantity(self.value), self.unit)
    }
}

fn results(own: &[Figure], baseline: Option<&[Figure]>) -> String {
    let Some(baseline) = baseline else {
        let rows: Vec<_> = own.iter().map(|figure| [figure.label.clone(), figure.cell()]).collect();
        return table(["Measurement", "Result"], &rows);
    };

    let rows = own.iter().zip(baseline).map(|(own, baseline)| {
        [own.label.clone(), own.cell(), baseline.cell(), super::relative(own.value, baseline.value)]
    });
    let titles = ["Measurement", "Result", "Baseline", "Relative to the baseline"];
    table(titles, &rows.collect::<Vec<_>>())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_baseline_adds_its_figure_and_the_ratio() {
        let [own, baseline] = [700.0, 1000.0].map(|bytes| [Figure::new("Memory", bytes, "bytes")]);

        assert!(results(&own, None).ends_with("| Memory | 700 bytes |\n"));
        let compared = results(&own, Some(&baseline));
        assert!(compared.ends_with("| Memory | 700 bytes | 1,000 bytes | 0.70 |\n"), "{compared}");
    }
}
