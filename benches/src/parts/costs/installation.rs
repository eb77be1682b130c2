//! Loads the schedule with one server binary, and measures a workload on new servers with copies of it.

use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use rotabase_tests::server::Server;
use tempfile::TempDir;

use super::callgrind::{Callgrind, IdleWork, Totals};
use super::results::{Counts, Times};
use super::stages::Shares;
use super::{Workload, perf};
use crate::connection::Connection;
use crate::options::Options;
use crate::process::{self, cpu_seconds, wait_until_idle};
use crate::rates::Driver;
use crate::rates::shuttles::{self, Shuttle};
use crate::statistics::{median, number};

/// The clients use only this many rotations, because each server must first read them into its caches.
const ROTATIONS_MAX: usize = 512;

/// The samples per second of CPU time. More would slow the server, and overflow perf's buffer.
const FREQUENCY_MAX: f64 = 5000.0;

/// A multiple of the periods of the server's timers.
const IDLE_DURATION: Duration = Duration::from_secs(3);

/// Reads RocksDB by key and by range, on a server that has just started.
const COLD_STATEMENTS: [&str; 2] = [
    "UPDATE legs SET arrival_time = '2027-01-01 07:30Z' WHERE id = md5('1 0')::uuid",
    "SELECT * FROM leg_history WHERE leg_id = md5('2 0')::uuid",
];

/// A server binary with a loaded schedule.
pub(super) struct Installation {
    binary: PathBuf,
    /// Contains the data directory, on which no server runs.
    loaded: TempDir,
    legs: u64,
    shuttles: Vec<Shuttle>,
    idle: IdleWork,
    profiles: PathBuf,
}

/// A server that runs at full speed, with the clients of one workload.
pub(super) struct NativeRun<'a> {
    installation: &'a Installation,
    workload: &'a Workload,
    // Field order matters: the server must be dropped before its directory.
    driver: Driver,
    server: Server,
    _scratch: TempDir,
    /// The costs of one request in each round.
    microseconds: Vec<f64>,
    sleeps: Vec<f64>,
}

impl Installation {
    pub(super) fn load(options: &Options, binary: &Path, profiles: PathBuf) -> Self {
        let loaded = tempfile::tempdir().expect("a temporary directory");
        let mut server = process::start_server(Command::new(binary), &loaded.path().join("data"));
        let session = Connection::open(&server.conninfo());
        shuttles::load(options, &session);

        let legs = session.count("legs");
        let shuttles =
            shuttles::by_client(&session).into_iter().flatten().take(ROTATIONS_MAX).collect();
        drop(session);
        wait_until_idle(server.pid());
        assert!(server.terminate().success(), "the server stops cleanly");

        std::fs::create_dir_all(&profiles).expect("a writable target directory");
        let idle = calibrate(binary, &loaded);
        Self { binary: binary.to_owned(), loaded, legs, shuttles, idle, profiles }
    }

    /// Runs a workload under callgrind.
    pub(super) fn count(&self, workload: &Workload) -> Counts {
        let (scratch, data) = copy_data(&self.loaded);
        let mut callgrind = Callgrind::start(&self.binary, &data, scratch.path());
        let mut driver = self.connect(&callgrind.server, workload);

        // Callgrind translates all code again, which slows the first requests and changes their batches.
        callgrind.instrument();
        driver.run(workload.counted_requests / 4);

        let mut requests = 0;
        let mut duration = Duration::ZERO;
        let totals = callgrind.count(&self.profile(workload, "callgrind"), || {
            let start = Instant::now();
            requests = driver.run(workload.counted_requests);
            duration = start.elapsed();
        });
        let totals = self.idle.subtract_from(totals, duration);

        let per_request = |total| number(total) / number(requests);
        Counts {
            instructions: number(totals.instructions / requests),
            system_calls: per_request(totals.system_calls),
            gets: per_request(totals.gets),
            iterators: per_request(totals.iterators),
        }
    }

    pub(super) fn start<'a>(&'a self, workload: &'a Workload) -> NativeRun<'a> {
        let (scratch, data) = copy_data(&self.loaded);
        let server = process::start_server(Command::new(&self.binary), &data);
        let mut driver = self.connect(&server, workload);
        driver.run(workload.timed_requests / 4);
        NativeRun {
            installation: self,
            workload,
            driver,
            server,
            _scratch: scratch,
            microseconds: Vec::new(),
            sleeps: Vec::new(),
        }
    }

    fn connect(&self, server: &Server, workload: &Workload) -> Driver {
        wait_until_idle(server.pid());
        Driver::connect(&server.conninfo(), &self.shuttles, workload.request, workload.clients)
    }

    fn profile(&self, workload: &Workload, extension: &str) -> PathBuf {
        self.profiles.join(&workload.file_stem).with_extension(extension)
    }
}

impl NativeRun<'_> {
    /// Runs a round without a profiler, whose own work would count as the server's.
    pub(super) fn time_round(&mut self) {
        let pid = self.server.pid();
        wait_until_idle(pid);
        let slept = process::sleeps(pid);
        let start = cpu_seconds(pid);

        let requests = number(self.driver.run(self.workload.timed_requests));
        self.microseconds.push((cpu_seconds(pid) - start) * 1e6 / requests);

        // A thread may have started or ended during the round.
        let sleeps = process::sleeps(pid).into_iter();
        let sleeps = sleeps.map(|(thread, count)| count - slept.get(&thread).unwrap_or(&0));
        self.sleeps.push(number(sleeps.sum()) / requests);
    }

    /// Runs two more rounds under perf, and checks the stored data.
    pub(super) fn finish(mut self) -> Times {
        let microseconds = median(&self.microseconds);
        let requests = 2 * self.workload.timed_requests;
        // Unwinding the samples takes longer than the rounds, so a slower server must not get more of them.
        let frequency = number(self.workload.samples) * 1e6 / (microseconds * number(requests));

        let profile = self.installation.profile(self.workload, "perf");
        let samples =
            perf::sample(self.server.pid(), frequency.min(FREQUENCY_MAX), &profile, || {
                self.driver.run(requests);
            });
        self.driver.verify(self.installation.legs);

        let shares = Shares::of(&samples, self.workload.request)
            .unwrap_or_else(|error| panic!("{}: {error}", profile.display()));
        Times { sleeps: median(&self.sleeps), microseconds, shares }
    }
}

/// Returns the work of an idle server under callgrind. Also asserts that callgrind sees RocksDB's reads, because a
/// renamed or inlined function would look like a gain.
fn calibrate(binary: &Path, loaded: &TempDir) -> IdleWork {
    let (scratch, data) = copy_data(loaded);
    let profile = scratch.path().join("profile");
    let mut callgrind = Callgrind::start(binary, &data, scratch.path());
    let session = Connection::open(&callgrind.server.conninfo());
    callgrind.instrument();

    // The timers run at their usual rate only after callgrind has translated their code.
    std::thread::sleep(IDLE_DURATION);
    wait_until_idle(callgrind.server.pid());
    let totals = callgrind.count(&profile, || std::thread::sleep(IDLE_DURATION));

    let Totals { gets, iterators, .. } = callgrind.count(&profile, || {
        session.milliseconds(&COLD_STATEMENTS);
    });
    assert!(
        gets > 0 && iterators > 0,
        "callgrind finds {gets} gets and {iterators} iterators in the first statements of {}\n\
         HINT: Measure a server with symbols. If RocksDB's functions have other names now, change them in \
         benches/src/parts/costs/callgrind.rs.",
        binary.display(),
    );
    IdleWork { totals, duration: IDLE_DURATION }
}

/// Returns a scratch directory, and a copy of the loaded data directory in it.
fn copy_data(loaded: &TempDir) -> (TempDir, PathBuf) {
    let scratch = tempfile::tempdir().expect("a temporary directory");
    let data = scratch.path().join("data");
    process::copy_directory(&loaded.path().join("data"), &data);
    (scratch, data)
}
