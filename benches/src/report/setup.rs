//! Describes the build, the host and the options that produce the figures.

use std::fmt;
use std::io::Write as _;
use std::process::Command;
use std::time::{Duration, Instant};

use rotabase_tests::server::binary;
use rotabase_tests::tool;

use super::figures;
use crate::options::Options;
use crate::statistics::median;
use crate::systems::{duckdb, postgres};

/// Figures are published only if the load average is below this value at the start of their run.
const LOAD_MAX: f64 = 1.0;

/// The kernel updates the load average every five seconds. After a build, it falls to a third in about a minute.
const LOAD_INTERVAL: Duration = Duration::from_secs(5);
const LOAD_CHECKS_MAX: usize = 120;

#[derive(Debug, Default)]
pub(crate) struct Setup {
    /// A Markdown table. Figures may share a page only if this text is equal.
    pub(super) identity: String,
    /// The properties of the host that vary between runs.
    pub(super) conditions: String,
    /// The reasons for which compared systems cannot run.
    pub(super) problems: Vec<String>,
}

impl Setup {
    /// Builds the server if necessary. A run that publishes its figures then waits until the host is idle.
    pub(crate) fn detect(options: &Options) -> Result<Self, String> {
        let versions = [postgres::version(&options.postgres), duckdb::version(&options.duckdb)];
        let compared: Vec<_> = versions.iter().flatten().cloned().collect();
        let problems = versions.into_iter().filter_map(Result::err).collect();

        let identity = format!(
            "| Setup | Value |\n| --- | --- |\n| Build | {} |\n| Host | {} |\n\
             | Compared with | {} |\n| Options | {} |\n",
            build(),
            host(),
            compared.join(", "),
            arguments(options),
        );

        let load = if options.write.is_some() {
            wait_until_idle(load_average, || std::thread::sleep(LOAD_INTERVAL))?
        } else {
            load_average()?
        };
        let conditions = format!(
            "At the start of the run, `fdatasync` took {:.2} ms, and the load average was {load:.2}.",
            sync_milliseconds(),
        );
        Ok(Self { identity, conditions, problems })
    }

    pub(crate) fn require_all_systems(&self) -> Result<(), String> {
        self.problems.first().cloned().map_or(Ok(()), Err)
    }
}

impl fmt::Display for Setup {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        writeln!(f, "{}\n{}", self.identity, self.conditions)
    }
}

/// Returns the first load average below [`LOAD_MAX`].
fn wait_until_idle(
    mut read_load: impl FnMut() -> Result<f64, String>,
    pause: impl Fn(),
) -> Result<f64, String> {
    for check in 0..LOAD_CHECKS_MAX {
        let load = read_load()?;
        if load < LOAD_MAX {
            return Ok(load);
        }
        if check == 0 {
            eprintln!("Waiting until the load average falls from {load:.2} to below {LOAD_MAX}.");
        }
        pause();
    }
    Err(format!(
        "the load average did not fall below {LOAD_MAX}\n\
         HINT: Stop the host's other work, or omit --write to only print the figures."
    ))
}

/// Returns the load average of the last minute.
fn load_average() -> Result<f64, String> {
    let text = std::fs::read_to_string("/proc/loadavg").unwrap_or_default();
    let load = text.split(' ').next().and_then(|it| it.parse().ok());
    load.ok_or_else(|| "could not read the load average from /proc/loadavg".to_owned())
}

/// Describes the server. The checksum distinguishes builds of one commit.
fn build() -> String {
    let version = tool::run(Command::new(binary()).arg("--version"), "").expect_success();
    let checksum = tool::run(Command::new("sha256sum").arg(binary()), "").expect_success();
    format!("{}, SHA-256 {}", version.trim().replace('\n', ", "), &checksum[..12])
}

fn host() -> String {
    let cores = std::thread::available_parallelism().map_or(0, std::num::NonZero::get);
    let model = proc_field("cpuinfo", "model name");
    let kibibytes = proc_field("meminfo", "MemTotal").trim_end_matches(" kB").parse::<f64>();
    let gibibytes = kibibytes.unwrap_or_default() / f64::from(1 << 20);
    format!("{cores} cores of {model}, {gibibytes:.0} GiB of memory")
}

fn arguments(options: &Options) -> String {
    let Options { rounds, seconds, legs, .. } = options;
    let quick = if options.quick { ", smoke test" } else { "" };
    let clients = if cfg!(debug_assertions) { ", unoptimised clients" } else { "" };
    format!(
        "{rounds} rounds of {seconds} s, a season of {} legs{quick}{clients}",
        figures::count(legs)
    )
}

/// Returns the first value with this name in a file of `/proc`.
fn proc_field(file: &str, name: &str) -> String {
    let text = std::fs::read_to_string(format!("/proc/{file}")).unwrap_or_default();
    let value = text.lines().find_map(|line| line.strip_prefix(name)?.split_once(':'));
    value.map_or("unknown", |(_, value)| value.trim()).to_owned()
}

/// Returns the median time of a small append and its `fdatasync`.
pub(crate) fn sync_milliseconds() -> f64 {
    let mut file = tempfile::NamedTempFile::new().expect("a temporary file");
    let times = [(); 50].map(|()| {
        let start = Instant::now();
        file.write_all(&[0; 512]).expect("free space");
        file.as_file().sync_data().expect("a disk that syncs");
        start.elapsed().as_secs_f64() * 1000.0
    });
    median(&times)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_published_run_starts_only_on_an_idle_host() {
        let mut loads = [8.38, 1.0, 0.97, 0.5].into_iter();
        assert_eq!(wait_until_idle(|| Ok(loads.next().unwrap()), || ()), Ok(0.97));

        let error = wait_until_idle(|| Ok(1.2), || ()).unwrap_err();
        assert!(error.contains("did not fall below 1"), "{error}");
    }
}
