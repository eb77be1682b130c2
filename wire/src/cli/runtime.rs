//! Builds the Tokio runtime for the server and the other subcommands.

use tokio::runtime::{Builder, Runtime};

use super::error::CliError;

/// The stack size of worker and blocking threads. Both recurse when they bind, run or drop deep plans.
const STACK_BYTES: usize = rotabase_queries::exec::EXEC_STACK_BYTES;

/// The maximum number of threads for blocking work: queries and file access.
const BLOCKING_THREADS_MAX: usize = 128;

/// Creates a runtime with one worker per core, and at least two.
pub(crate) fn new() -> Result<Runtime, CliError> {
    let cores = std::thread::available_parallelism().map_or(2, usize::from);
    Builder::new_multi_thread()
        .worker_threads(cores.max(2))
        .max_blocking_threads(BLOCKING_THREADS_MAX)
        .thread_stack_size(STACK_BYTES)
        .thread_name("rotabase")
        .enable_all()
        .build()
        .map_err(|error| CliError::io("start threads", error))
}
