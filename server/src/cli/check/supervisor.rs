//! Runs a check in a child process if a resource limit can make an allocation fail.
//!
//! A failed allocation aborts its process without running destructors. The parent then removes the data, and returns the
//! exit status of a failed check.

use std::io;
use std::path::Path;
use std::process::{Child, ChildStdout, Command, ExitStatus, Stdio};

use rustix::process::{Pid, Resource, Signal, getrlimit, kill_process};
use tokio::signal::unix::{SignalKind, signal};

use super::{CheckArguments, FAILED};
use crate::cli::error::CliError;
use crate::cli::signals::stop_signal_or_hangup;

/// The variables that size the thread pools. The limits count each thread's whole stack, so one thread per core would
/// exhaust them on a large host.
const THREAD_VARIABLES: [&str; 2] = ["TOKIO_WORKER_THREADS", "RAYON_NUM_THREADS"];

/// The remedy for a check that runs out of memory.
pub(super) const MEMORY_HINT: &str = "Check fewer legs at a time, or provide more memory. \
    The check uses at most half of `ulimit -d` and `ulimit -v`.";

/// Returns whether `ulimit -d` or `ulimit -v` applies to this process.
pub(super) fn is_needed() -> bool {
    [Resource::Data, Resource::As].into_iter().any(|it| getrlimit(it).current.is_some())
}

/// Makes the kernel interrupt this child process if its parent is killed.
pub(super) fn follow_parent() {
    // If the kernel refuses, the check only runs to its end.
    #[cfg(target_os = "linux")]
    let _ = rustix::process::set_parent_process_death_signal(Some(Signal::TERM));
}

/// Runs the check in a child process, and returns its exit status. Sets `is_printed` if the child has printed JSON.
pub(super) fn run(arguments: &CheckArguments, is_printed: &mut bool) -> Result<i32, CliError> {
    let failed = |error| CliError::io("run the check in a child process", error);
    let runtime =
        tokio::runtime::Builder::new_current_thread().enable_all().build().map_err(failed)?;
    let stop = runtime.block_on(async { stop_signal_or_hangup() })?;
    let mut directory = arguments.new_directory()?;

    let mut child = start(directory.path(), arguments.json).map_err(failed)?;
    let output = child.stdout.take().map(|pipe| runtime.spawn_blocking(|| relay(pipe)));
    let status = runtime.block_on(wait(&mut child, stop)).map_err(failed)?;
    if let Some(output) = output {
        *is_printed = runtime.block_on(output).map_err(|error| failed(error.into()))??;
    }

    let Some(code @ 0..=FAILED) = status.code() else {
        return Err(CliError::Usage(format!(
            "the check ended abnormally ({status}) under a memory limit\nhint: {MEMORY_HINT}"
        )));
    };
    if code != FAILED && arguments.data.is_some() {
        directory.keep();
    }
    Ok(code)
}

fn start(directory: &Path, pipes_output: bool) -> io::Result<Child> {
    let mut flag = std::ffi::OsString::from("--supervised-in=");
    flag.push(directory);

    Command::new(std::env::current_exe()?)
        .arg("check")
        .arg(flag)
        .args(std::env::args_os().skip(2))
        .envs(THREAD_VARIABLES.map(|name| (name, "2")))
        .stdout(if pipes_output { Stdio::piped() } else { Stdio::inherit() })
        .spawn()
}

/// Copies the child's output to standard output, and returns whether there was any.
fn relay(mut pipe: ChildStdout) -> Result<bool, CliError> {
    match io::copy(&mut pipe, &mut io::stdout()) {
        Ok(bytes) => Ok(bytes > 0),
        Err(error) if error.kind() == io::ErrorKind::BrokenPipe => Ok(true),
        Err(error) => Err(CliError::io("print", error)),
    }
}

/// Waits for the child to exit, and forwards the first signal of `stop` to it.
async fn wait(
    child: &mut Child,
    stop: impl Future<Output = &'static str>,
) -> io::Result<ExitStatus> {
    let (mut exits, mut stop) = (signal(SignalKind::child())?, std::pin::pin!(stop));
    let mut is_stopping = false;
    loop {
        if let Some(status) = child.try_wait()? {
            return Ok(status);
        }
        tokio::select! {
            _ = exits.recv() => {}
            name = &mut stop, if !is_stopping => {
                let signal = match name {
                    "SIGINT" => Signal::INT,
                    "SIGHUP" => Signal::HUP,
                    _ => Signal::TERM,
                };
                kill_process(Pid::from_child(child), signal)?;
                is_stopping = true;
            }
        }
    }
}
