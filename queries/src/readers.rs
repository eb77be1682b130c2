//! The thread pool for parallel scans of large tables, shared by all statements.
//!
//! A statement runs on one thread, and reading a row costs more than most operators spend on it. The pool therefore
//! reads parts of a large table in parallel and passes the results to the statement's thread.

use std::sync::LazyLock;

use rayon::{ThreadPool, ThreadPoolBuilder};

use crate::exec::EXEC_STACK_BYTES;

/// The minimum row count for a parallel scan. Scanning a smaller table takes no longer than waking the pool.
pub(crate) const PARALLEL_ROWS_MIN: u64 = 1 << 16;

/// The pool, with one thread per core, started by the first parallel scan. A panic in a task fails its statement. The
/// panic hook has already reported it, so the pool's handler does nothing.
static READERS: LazyLock<Option<ThreadPool>> = LazyLock::new(|| {
    let threads = ThreadPoolBuilder::new().thread_name(|number| format!("readers-{number}"));
    // These threads evaluate expressions, so they need as much stack as a statement's thread.
    let threads = threads.stack_size(EXEC_STACK_BYTES);
    threads.panic_handler(|_| ()).build().ok()
});

/// Returns the pool, or `None` if its threads could not be started.
pub(crate) fn readers() -> Option<&'static ThreadPool> {
    READERS.as_ref()
}
