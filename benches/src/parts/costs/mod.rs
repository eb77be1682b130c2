//! Measures the costs of single requests, in units that depend little on the host's load.
//!
//! Each workload gets new servers and equal requests, so its figures do not depend on the workloads before it. One
//! server runs under [`callgrind`]. Another runs at full speed for the CPU time, which [`perf`] then divides among the
//! [`stages`].

mod callgrind;
mod installation;
mod perf;
mod results;
mod stages;

use std::io::ErrorKind;
use std::num::NonZero;
use std::process::Command;
use std::sync::OnceLock;
use std::sync::atomic::{AtomicUsize, Ordering};

use rotabase_tests::binary::target_directory;

use self::installation::{Installation, NativeRun};
use self::results::{Costs, Counts, Times, WorkloadCosts};
use super::turns;
use crate::entries;
use crate::options::Options;
use crate::rates::Request;
use crate::report::Section;

/// Each request with its name, and with its number in a round at full speed.
const REQUESTS: [(Request, &str, u64); 5] = [
    (Request::SelectOne, "SELECT 1", 12_000),
    (Request::Lookup, "lookup", 12_000),
    (Request::Insert, "INSERT", 4000),
    (Request::Update, "UPDATE", 4000),
    (Request::SelectAndUpdate, "transaction", 2000),
];

const CLIENTS: [usize; 3] = [1, 32, 64];

/// With this many samples, the standard error of a stage with a tenth of the time is a twentieth of its figure.
const SAMPLES: u64 = 4000;

/// A row of the results.
struct Workload {
    name: String,
    /// The name of its profiles, without their extensions.
    file_stem: String,
    request: Request,
    clients: usize,
    /// The number of requests under callgrind.
    counted_requests: u64,
    /// The number of requests in a round at full speed.
    timed_requests: u64,
    /// The number of call stacks that perf should sample.
    samples: u64,
}

/// Measures the workloads that `--statement` selects, or all of them.
pub(super) fn run(options: &Options) -> Section {
    let workloads = entries::select_by(workloads(options), &options.statement, |it| &it.name);
    let workloads = workloads.unwrap_or_else(|error| panic!("{error}"));
    for (program, package) in [("valgrind", "valgrind"), ("perf", "linux-perf")] {
        if let Err(error) = Command::new(program).arg("--version").output() {
            panic!("could not run {program}: {error}\nHINT: Install the package {package}.");
        }
    }

    let profiles = target_directory().join("costs");
    if let Err(error) = std::fs::remove_dir_all(&profiles) {
        assert_eq!(error.kind(), ErrorKind::NotFound, "could not remove {}", profiles.display());
    }

    let builds = options.binaries().into_iter().zip([profiles.clone(), profiles.join("baseline")]);
    let installations: Vec<_> =
        builds.map(|(binary, profiles)| Installation::load(options, &binary, profiles)).collect();

    let times: Vec<_> = workloads.iter().map(|it| time(options, it, &installations)).collect();
    let counts = count(&workloads, &installations);

    let results =
        workloads.into_iter().zip(counts).zip(times).map(|((workload, counts), times)| {
            let mut costs =
                counts.into_iter().zip(times).map(|(counts, times)| Costs { counts, times });
            let own = costs.next().expect("the measured build is first");
            WorkloadCosts { name: workload.name, own, baseline: costs.next() }
        });
    let results: Vec<_> = results.collect();
    format!("{}\nThe profiles are in {}.\n", results::tables(&results), profiles.display()).into()
}

fn workloads(options: &Options) -> Vec<Workload> {
    let of_request = |(request, name, requests): (Request, &str, u64)| {
        let requests = if options.quick { requests / 10 } else { requests };
        CLIENTS.map(|clients| Workload {
            name: format!("{name}, {clients} client{}", if clients == 1 { "" } else { "s" }),
            file_stem: format!("{}-{clients}", name.to_lowercase().replace(' ', "-")),
            request,
            clients,
            counted_requests: requests / if clients == 1 { 8 } else { 4 },
            // A single client waits for each response and each sync.
            timed_requests: if clients == 1 { requests / 4 } else { requests },
            samples: if options.quick { SAMPLES / 4 } else { SAMPLES },
        })
    };
    REQUESTS.into_iter().flat_map(of_request).collect()
}

/// Measures a workload at full speed, on each of the installations in turns.
fn time(options: &Options, workload: &Workload, installations: &[Installation]) -> Vec<Times> {
    let mut runs: Vec<_> = installations.iter().map(|it| it.start(workload)).collect();
    for round in 0..options.rounds {
        for build in turns(round, runs.len()) {
            runs[build].time_round();
        }
    }

    let times: Vec<_> = runs.into_iter().map(NativeRun::finish).collect();
    eprintln!("{}: {:.1} µs", workload.name, times[0].microseconds);
    times
}

/// Counts each workload on each installation. Valgrind uses only one core, so several workloads run at once.
fn count(workloads: &[Workload], installations: &[Installation]) -> Vec<Vec<Counts>> {
    let next = AtomicUsize::new(0);
    let counts: Vec<_> = workloads.iter().map(|_| OnceLock::new()).collect();
    let work = || loop {
        let index = next.fetch_add(1, Ordering::Relaxed);
        let Some(workload) = workloads.get(index) else { return };

        let counts = counts[index]
            .get_or_init(|| Vec::from_iter(installations.iter().map(|it| it.count(workload))));
        eprintln!("{}: {:.0} instructions", workload.name, counts[0].instructions);
    };

    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, NonZero::get) {
            scope.spawn(work);
        }
    });
    counts.into_iter().map(|it| it.into_inner().expect("every workload is counted")).collect()
}
