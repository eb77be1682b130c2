//! Measures the CPU time and memory that a job takes in the server and in its commands.

use std::path::Path;
use std::process::Command;

use rotabase_tests::tool;

use crate::process::{self, cpu_seconds, wait_until_idle};
use crate::statistics::median;

#[derive(Clone, Copy, Debug, Default)]
pub(super) struct Cost {
    /// The CPU time.
    pub(super) milliseconds: f64,
    /// The rise of the resident memory at its peak.
    pub(super) mib: f64,
}

impl Cost {
    /// Runs a job, and adds the server's cost to that of the commands, which the job returns. It includes the background
    /// work that follows, such as projections and compactions.
    pub(super) fn of_job(
        server: u32,
        job: impl FnOnce() -> Result<Self, String>,
    ) -> Result<Self, String> {
        wait_until_idle(server);
        process::reset_peak(server);
        let (resident, start) = (process::resident_mib(server), cpu_seconds(server));

        let commands = job()?;
        wait_until_idle(server);
        Ok(Self {
            milliseconds: commands.milliseconds + (cpu_seconds(server) - start) * 1000.0,
            mib: commands.mib + (process::peak_mib(server) - resident).max(0.0),
        })
    }

    /// Runs a shell command in a directory under GNU time, which also counts the processes that the command waits for.
    pub(super) fn of_command(
        command: &str,
        directory: &Path,
        environment: &[(&str, &std::ffi::OsStr)],
    ) -> Result<Self, String> {
        let report = directory.join("time.txt");
        let mut time = Command::new("time");
        time.args(["--format", "%U %S %M", "--output"]).arg(&report).args(["sh", "-c", command]);

        let output = tool::run(time.current_dir(directory).envs(environment.iter().copied()), "");
        if !output.success {
            return Err(format!("{}, in: {command}", output.err.trim()));
        }

        let report = std::fs::read_to_string(report).expect("GNU time writes its report");
        let figures: Vec<f64> = report.split_whitespace().flat_map(str::parse).collect();
        let [user, system, kibibytes] = figures[..] else { panic!("malformed report: {report}") };
        Ok(Self { milliseconds: (user + system) * 1000.0, mib: kibibytes / 1024.0 })
    }

    /// Returns the cost of running `next` after this.
    pub(super) fn followed_by(self, next: Self) -> Self {
        Self { milliseconds: self.milliseconds + next.milliseconds, mib: self.mib.max(next.mib) }
    }

    /// Returns the median time and the highest memory. Later rounds can reuse the memory that the first has allocated.
    pub(super) fn of_rounds(rounds: &[Self]) -> Self {
        Self {
            milliseconds: median(&rounds.iter().map(|it| it.milliseconds).collect::<Vec<_>>()),
            mib: rounds.iter().map(|it| it.mib).fold(0.0, f64::max),
        }
    }
}
