//! Holds servers to equal shares of a core by pausing them, which unlike a cgroup needs no privileges.

use std::io::Write as _;
use std::process::{Child, Command, Stdio};
use std::time::Instant;

use rotabase_tests::server::Server;

use crate::process::cpu_seconds;

/// The most CPU seconds that an idle server can save up. The kernel reports CPU time in hundredths of a second.
const CREDIT_MAX: f64 = 0.02;

/// The limits of some servers. Dropping it resumes them.
pub(super) struct Shares {
    share: f64,
    accounts: Vec<Account>,
    checked_at: Instant,
    /// A shell that sends the signals, so that they need no new process.
    shell: Child,
    /// One endless loop per core, at the lowest priority. A request takes more CPU time on a core that was idle, which
    /// would favour the runs with many servers.
    fillers: Vec<Child>,
}

struct Account {
    pid: u32,
    used: f64,
    /// The CPU seconds that the server may still use. It is paused while they are negative.
    credit: f64,
}

impl Shares {
    pub(super) fn new(servers: &[Server], share: f64) -> Self {
        let account = |pid| Account { pid, used: cpu_seconds(pid), credit: 0.0 };
        let filler = |_| {
            let arguments = ["-n", "19", "sh", "-c", "while kill -0 $PPID; do :; done"];
            Command::new("nice").args(arguments).spawn().expect("nice is installed")
        };
        let cores = std::thread::available_parallelism().map_or(1, usize::from);

        Self {
            share,
            accounts: servers.iter().map(Server::pid).map(account).collect(),
            checked_at: Instant::now(),
            shell: Command::new("sh").stdin(Stdio::piped()).spawn().expect("a shell"),
            fillers: (0..cores).map(filler).collect(),
        }
    }

    /// Pauses the servers that have exceeded their share, and resumes the others.
    pub(super) fn enforce(&mut self) {
        let before = std::mem::replace(&mut self.checked_at, Instant::now());
        let earned = (self.checked_at - before).as_secs_f64() * self.share;

        for account in &mut self.accounts {
            let (used, was_paused) = (cpu_seconds(account.pid), account.credit < 0.0);
            account.credit = (account.credit + earned - (used - account.used)).min(CREDIT_MAX);
            account.used = used;

            if was_paused != (account.credit < 0.0) {
                signal(&mut self.shell, if was_paused { "CONT" } else { "STOP" }, account.pid);
            }
        }
    }
}

fn signal(shell: &mut Child, name: &str, pid: u32) {
    let input = shell.stdin.as_mut().expect("the input is piped");
    input.write_all(format!("kill -{name} {pid}\n").as_bytes()).expect("the shell runs");
}

impl Drop for Shares {
    fn drop(&mut self) {
        for filler in &mut self.fillers {
            let _ = filler.kill();
            let _ = filler.wait();
        }

        for account in &self.accounts {
            signal(&mut self.shell, "CONT", account.pid);
        }
        // Waiting closes the shell's input.
        let _ = self.shell.wait();
    }
}
