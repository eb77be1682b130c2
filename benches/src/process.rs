//! Starts servers, measures the memory and CPU time of processes and the size of directories, and locates this crate's
//! files.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::time::{Duration, Instant};

use nix::time::{ClockId, clock_getcpuclockid};
use nix::unistd::Pid;
use rotabase_tests::server::Server;
use rotabase_tests::tool;

/// Under Valgrind on a busy host, a start can take more than a minute.
const START_TIMEOUT: Duration = Duration::from_secs(300);

/// A server is idle if it uses at most a twentieth of this time, and then has no busy thread.
const IDLE_INTERVAL: Duration = Duration::from_millis(4);

/// The time after which a server counts as idle although it is not.
const IDLE_TIMEOUT: Duration = Duration::from_secs(60);

/// Returns the path of a file of this crate. It is resolved at run time, because several checkouts may share one target
/// directory. Without cargo, the current directory must be the repository root.
pub(crate) fn own_file(name: &str) -> PathBuf {
    let directory = std::env::var_os("CARGO_MANIFEST_DIR");
    directory.map_or_else(|| PathBuf::from("benches"), PathBuf::from).join(name)
}

/// Returns the text of a file of this crate.
pub(crate) fn read_own_file(name: &str) -> String {
    let path = own_file(name);
    std::fs::read_to_string(&path)
        .unwrap_or_else(|error| panic!("could not read {}: {error}", path.display()))
}

/// Starts a server on a data directory. The command names its binary, and any program that wraps it.
pub(crate) fn start_server(command: Command, data: &Path) -> Server {
    Server::try_launch_within(command, data, START_TIMEOUT)
        .unwrap_or_else(|log| panic!("a server did not start: {log}"))
}

/// Copies the data directory of a stopped server to a new path.
pub(crate) fn copy_directory(source: &Path, target: &Path) {
    tool::run(Command::new("cp").arg("-a").arg(source).arg(target), "").expect_success();
}

/// Returns the resident set size of a process, in MiB.
pub(crate) fn resident_mib(pid: u32) -> f64 {
    kilobytes(pid, "status", "VmRSS:") / 1024.0
}

/// Returns the peak resident set size of a process, in MiB.
pub(crate) fn peak_mib(pid: u32) -> f64 {
    kilobytes(pid, "status", "VmHWM:") / 1024.0
}

/// Lowers the peak resident set size of a process to its current one.
pub(crate) fn reset_peak(pid: u32) {
    std::fs::write(format!("/proc/{pid}/clear_refs"), "5").expect("the process is running");
}

/// Returns the CPU time of a process, summed over its current and former threads, or 0 if it has ended.
pub(crate) fn cpu_seconds(pid: u32) -> f64 {
    let time = clock_getcpuclockid(Pid::from_raw(pid.cast_signed())).and_then(ClockId::now);
    time.map_or(0.0, |time| Duration::from(time).as_secs_f64())
}

/// Returns how often each current thread of a process has gone to sleep, by the thread's directory in `/proc`.
pub(crate) fn sleeps(pid: u32) -> BTreeMap<PathBuf, u64> {
    let of_thread = |thread: PathBuf| {
        let status = std::fs::read_to_string(thread.join("status")).ok()?;
        let count =
            status.lines().find_map(|line| line.strip_prefix("voluntary_ctxt_switches:"))?;
        Some((thread, count.trim().parse().ok()?))
    };
    threads(pid).filter_map(of_thread).collect()
}

/// Returns whether a thread of a process is running, or is waiting for a core or for the disk.
pub(crate) fn is_busy(pid: u32) -> bool {
    threads(pid)
        .filter_map(|thread| std::fs::read_to_string(thread.join("stat")).ok())
        .any(|stat| stat.rsplit_once(") ").is_some_and(|(_, state)| state.starts_with(['R', 'D'])))
}

/// Waits until a server has no background work. On a busy host, its CPU time alone would not show that.
pub(crate) fn wait_until_idle(server: u32) {
    let start = Instant::now();
    while start.elapsed() < IDLE_TIMEOUT {
        let before = cpu_seconds(server);
        std::thread::sleep(IDLE_INTERVAL);

        let is_quiet = cpu_seconds(server) - before <= IDLE_INTERVAL.as_secs_f64() / 20.0;
        if is_quiet && !is_busy(server) {
            return;
        }
    }
}

/// Waits up to 20 seconds until a process uses at most a tenth of a core, for example after compactions.
pub(crate) fn settle(pid: u32) {
    for _ in 0..100 {
        let before = cpu_seconds(pid);
        std::thread::sleep(Duration::from_millis(200));
        if cpu_seconds(pid) - before < 0.025 {
            return;
        }
    }
}

/// Writes the dirty pages of the servers' file system, which would otherwise delay the syncs of a measurement.
pub(crate) fn flush_disk() {
    tool::run(Command::new("sync").arg("-f").arg(std::env::temp_dir()), "").expect_success();
}

/// Returns the allocated size of all files below a directory.
pub(crate) fn disk_bytes(directory: &Path) -> f64 {
    use std::os::unix::fs::MetadataExt as _;
    let Ok(entries) = std::fs::read_dir(directory) else { return 0.0 };
    let sizes = entries.flatten().map(|entry| match entry.metadata() {
        Ok(metadata) if metadata.is_dir() => disk_bytes(&entry.path()),
        // `blocks` counts 512-byte units on every file system.
        Ok(metadata) => crate::statistics::number(metadata.blocks()) * 512.0,
        // The file was deleted meanwhile.
        Err(_) => 0.0,
    });
    sizes.sum()
}

fn threads(pid: u32) -> impl Iterator<Item = PathBuf> {
    let entries = std::fs::read_dir(format!("/proc/{pid}/task")).into_iter().flatten().flatten();
    entries.map(|entry| entry.path())
}

fn kilobytes(pid: u32, file: &str, label: &str) -> f64 {
    let text = std::fs::read_to_string(format!("/proc/{pid}/{file}")).unwrap_or_default();
    let line = text.lines().find_map(|line| line.strip_prefix(label)).unwrap_or("0 kB");
    line.split_whitespace().next().and_then(|it| it.parse().ok()).unwrap_or(0.0)
}
