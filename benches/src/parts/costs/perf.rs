//! Samples the call stacks of a server with perf.

use std::io::{BufRead as _, BufReader, Write as _};
use std::path::Path;
use std::process::{Command, Stdio};

use rotabase_tests::tool;

/// The server has no frame pointers, so each sample copies the stack. RocksDB's `MultiGet` has large frames, which
/// would hide its callers in a smaller copy.
const RECORD: &str = "record --quiet --no-buildid --no-buildid-cache --event cpu-clock \
    --call-graph dwarf,65528 --mmap-pages 64M --compression-level=1 --delay -1 --control fd:0,1";

const SCRIPT: &str = "script --fields comm,ip,sym --no-inline --no-demangle --max-stack 512";

/// The call stack of a thread at one moment.
#[derive(Debug, PartialEq, Eq)]
pub(super) struct Sample {
    pub(super) thread: String,
    /// The mangled names, from the innermost function outwards.
    pub(super) functions: Vec<String>,
    pub(super) is_in_kernel: bool,
}

/// Samples a process during `work`, `frequency` times per second of CPU time, and writes the profile to a file.
pub(super) fn sample(pid: u32, frequency: f64, profile: &Path, work: impl FnOnce()) -> Vec<Sample> {
    record(pid, frequency, profile, work);

    let mut script = Command::new("perf");
    script.args(SCRIPT.split_whitespace()).arg("--input").arg(profile);
    let samples = parse(&tool::run(&mut script, "").expect_success());

    // Without the privilege, perf silently omits the kernel, where the log writer spends most of its time.
    assert!(samples.iter().any(|sample| sample.is_in_kernel), "{}", refusal());
    samples
}

fn record(pid: u32, frequency: f64, profile: &Path, work: impl FnOnce()) {
    let mut perf = Command::new("perf");
    perf.args(RECORD.split_whitespace()).args(["--pid", &pid.to_string(), "--output"]).arg(profile);
    perf.arg("--freq").arg(frequency.ceil().to_string());
    let mut perf = perf.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("perf starts");

    let mut commands = perf.stdin.take().expect("piped");
    let mut replies = BufReader::new(perf.stdout.take().expect("piped"));
    let mut acknowledges = |command: &str| {
        let mut reply = String::new();
        let sent = commands.write_all(command.as_bytes());
        sent.and_then(|()| replies.read_line(&mut reply)).is_ok() && reply.contains("ack")
    };

    // After a panic in `work`, perf ends with the server.
    let has_started = acknowledges("enable\n");
    if has_started {
        work();
        acknowledges("stop\n");
    }
    let status = perf.wait().expect("perf was started");
    assert!(has_started && status.success(), "{}", refusal());
}

fn refusal() -> &'static str {
    "perf could not sample the server and the kernel\n\
     HINT: Run as root, or set the sysctl kernel.perf_event_paranoid to -1."
}

/// Parses the output of `perf script`: for each sample the thread's name, and a line for each frame.
fn parse(script: &str) -> Vec<Sample> {
    let sample = |block: &str| {
        let mut lines = block.trim().lines().map(str::trim);
        let thread = lines.next()?.to_owned();
        let frames: Vec<_> = lines.filter_map(|line| line.split_once(' ')).collect();

        let address = frames.first().and_then(|(it, _)| u64::from_str_radix(it, 16).ok());
        let is_in_kernel = address.is_some_and(|address| address >= 1 << 63);
        let functions = frames.iter().map(|(_, name)| (*name).to_owned()).collect();
        Some(Sample { thread, functions, is_in_kernel })
    };
    script.split("\n\n").filter_map(sample).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_sample_has_its_thread_and_its_frames() {
        let script = "log-writer \n\tffffffff81a01b20 do_fsync\n\t  f9c2a fdatasync\n\n\
                      rocksdb:low \n\t   4f10 [unknown]\n\nrotabase \n\n";
        let sample = |thread: &str, functions: &[&str], is_in_kernel| Sample {
            thread: thread.to_owned(),
            functions: functions.iter().map(ToString::to_string).collect(),
            is_in_kernel,
        };

        let expected = [
            sample("log-writer", &["do_fsync", "fdatasync"], true),
            sample("rocksdb:low", &["[unknown]"], false),
            sample("rotabase", &[], false),
        ];
        assert_eq!(parse(script), expected);
    }
}
