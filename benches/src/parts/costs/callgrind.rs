//! Runs a server under callgrind, and reads the counts from its profile.

use std::ffi::OsString;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::Duration;

use rotabase_tests::server::Server;
use rotabase_tests::tool;

use crate::process;

/// RocksDB constructs one of these for each key of a `Get` or a `MultiGet`, so the count does not depend on batching.
const GET: &str = "rocksdb::LookupKey::LookupKey(";
const ITERATOR: &str = "rocksdb::DBImpl::NewIterator(";

/// These functions enter the kernel only under Valgrind, which hides the vDSO.
const CLOCKS: [&str; 2] = ["clock_gettime", "gettimeofday"];

const OPTIONS: [&str; 6] = [
    "--tool=callgrind",
    "--quiet",
    "--instr-atstart=no",
    "--collect-systime=yes",
    "--compress-strings=no",
    // Valgrind runs one thread at a time. Its default lock lets one of them starve the others.
    "--fair-sched=yes",
];

/// A server under callgrind. It runs several times faster until [`Self::instrument`].
pub(super) struct Callgrind {
    pub(super) server: Server,
    /// Contains the pipes of vgdb, and the dumps.
    scratch: PathBuf,
    dumps: usize,
}

/// The events of all threads.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(super) struct Totals {
    pub(super) instructions: u64,
    pub(super) system_calls: u64,
    pub(super) gets: u64,
    pub(super) iterators: u64,
}

/// The events of an idle server, whose timers check the disk, the clock and the memory.
#[derive(Clone, Copy, Debug)]
pub(super) struct IdleWork {
    pub(super) totals: Totals,
    pub(super) duration: Duration,
}

impl IdleWork {
    /// Removes the timers' share from the totals of a run. Otherwise a busy host would raise the counts, because its
    /// runs take longer.
    pub(super) fn subtract_from(&self, run: Totals, duration: Duration) -> Totals {
        let subtract = |total: u64, idle: u64| {
            let share = u128::from(idle) * duration.as_micros() / self.duration.as_micros();
            total.saturating_sub(share.try_into().expect("a small number"))
        };
        Totals {
            instructions: subtract(run.instructions, self.totals.instructions),
            system_calls: subtract(run.system_calls, self.totals.system_calls),
            ..run
        }
    }
}

impl Callgrind {
    pub(super) fn start(binary: &Path, data: &Path, scratch: &Path) -> Self {
        let mut valgrind = Command::new("valgrind");
        valgrind.args(OPTIONS).arg(path_option("--callgrind-out-file=", &scratch.join("dump")));
        valgrind.arg(pipes(scratch)).arg(binary);
        Self {
            server: process::start_server(valgrind, data),
            scratch: scratch.to_owned(),
            dumps: 0,
        }
    }

    pub(super) fn instrument(&self) {
        self.command("instrumentation on");
    }

    /// Totals the events during `work`, and writes their profile to a file.
    pub(super) fn count(&mut self, profile: &Path, work: impl FnOnce()) -> Totals {
        // A dump resets all counts, while the command `zero` keeps the system calls.
        self.dump();
        work();

        std::fs::copy(self.dump(), profile).expect("callgrind has written its dump");
        let text = std::fs::read_to_string(profile).expect("a readable profile");
        parse(&text).unwrap_or_else(|error| panic!("{}: {error}", profile.display()))
    }

    /// Writes the events since the last dump to a new file.
    fn dump(&mut self) -> PathBuf {
        self.command("dump");
        self.dumps += 1;
        self.scratch.join(format!("dump.{}", self.dumps))
    }

    fn command(&self, command: &str) {
        let mut vgdb = Command::new("vgdb");
        vgdb.arg(pipes(&self.scratch)).arg(format!("--pid={}", self.server.pid()));
        tool::run(vgdb.args(command.split(' ')), "").expect_success();
    }
}

fn pipes(scratch: &Path) -> OsString {
    path_option("--vgdb-prefix=", &scratch.join("vgdb"))
}

fn path_option(name: &str, path: &Path) -> OsString {
    let mut option = OsString::from(name);
    option.push(path);
    option
}

/// Sums a profile whose names are not compressed.
fn parse(profile: &str) -> Result<Totals, String> {
    if !profile.lines().any(|line| line.starts_with("events: Ir sysCount")) {
        return Err("the profile does not count instructions and system calls".to_owned());
    }

    let mut totals = Totals::default();
    let mut is_clock = false;
    let mut callee = "";
    let mut lines = profile.lines();
    while let Some(line) = lines.next() {
        if let Some(function) = line.strip_prefix("fn=") {
            is_clock =
                CLOCKS.iter().any(|clock| function.trim_start_matches('_').starts_with(clock));
        } else if let Some(function) = line.strip_prefix("cfn=") {
            callee = function;
        } else if let Some(call) = line.strip_prefix("calls=") {
            if callee.starts_with(GET) {
                totals.gets += field(call, 0)?;
            } else if callee.starts_with(ITERATOR) {
                totals.iterators += field(call, 0)?;
            }
            // The next line has the cost of the callee, which its own lines repeat.
            lines.next();
        } else if line.starts_with(|first: char| first.is_ascii_digit() || "+-*".contains(first)) {
            totals.instructions += field(line, 1)?;
            if !is_clock {
                totals.system_calls += field(line, 2)?;
            }
        }
    }
    Ok(totals)
}

/// Returns a number of a line. Callgrind omits the zeros at its end.
fn field(line: &str, index: usize) -> Result<u64, String> {
    let text = line.split_whitespace().nth(index).unwrap_or("0");
    text.parse().map_err(|_| format!("malformed line: {line}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    const PROFILE: &str = "\
events: Ir sysCount sysTime
summary: 1390 12

fn=rocksdb::MultiGetContext::MultiGetContext(rocksdb::KeyContext**)
0 1000
cfn=rocksdb::LookupKey::LookupKey(rocksdb::Slice const&, unsigned long)
calls=7 0
0 280
cfn=rocksdb::DBImpl::NewIterator(rocksdb::ReadOptions const&)
calls=2 0
0 50
cfn=rocksdb::DBImpl::NewIteratorImpl(rocksdb::ReadOptions const&)
calls=2 0
0 40

fn=rocksdb::LookupKey::LookupKey(rocksdb::Slice const&, unsigned long)
0 280

fn=clock_gettime@@GLIBC_2.17
42 80 9 1

fn=recv
28 10
+2 15 2
* 5 1

totals: 1390 12 1
";

    #[test]
    fn a_profile_counts_each_instruction_once_and_no_clock_as_a_system_call() {
        let expected = Totals { instructions: 1390, system_calls: 3, gets: 7, iterators: 2 };
        assert_eq!(parse(PROFILE), Ok(expected));
    }

    #[test]
    fn the_idle_work_is_subtracted_in_proportion_to_the_time() {
        let totals = |instructions, system_calls| Totals {
            instructions,
            system_calls,
            gets: 7,
            iterators: 2,
        };
        let idle = IdleWork { totals: totals(300, 30), duration: Duration::from_secs(3) };
        assert_eq!(idle.subtract_from(totals(1000, 40), Duration::from_secs(5)), totals(500, 0));
    }

    #[test]
    fn a_profile_of_another_format_is_rejected() {
        assert!(parse(&PROFILE.replace(" sysCount", "")).is_err());
        assert_eq!(
            parse(&PROFILE.replace("28 10", "28 x")),
            Err("malformed line: 28 x".to_owned())
        );
    }
}
