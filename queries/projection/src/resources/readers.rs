//! The thread pool for parallel scans of large tables, shared by all statements.
//!
//! A statement runs on one thread, and reading a row costs more than most operators spend on it. The pool therefore
//! reads parts of a large table in parallel and passes the results to the statement's thread.

use std::cell::Cell;
use std::sync::LazyLock;

use rayon::{ThreadPool, ThreadPoolBuilder};

/// The stack size that a thread needs to compile and run plans. Only the pages in use are backed by memory.
pub const EXEC_STACK_BYTES: usize = 64 << 20;

/// The minimum row count for a parallel scan. Scanning a smaller table takes no longer than waking the pool.
pub const PARALLEL_ROWS_MIN: u64 = 1 << 16;

/// The pool, with one thread per core, started by the first parallel scan. A panic in a task fails its statement. The
/// panic hook has already reported it, so the pool's handler does nothing.
static READERS: LazyLock<Option<ThreadPool>> = LazyLock::new(|| {
    let threads = ThreadPoolBuilder::new().thread_name(|number| format!("readers-{number}"));
    // These threads evaluate expressions, so they need as much stack as a statement's thread.
    let threads = threads.stack_size(EXEC_STACK_BYTES);
    threads.panic_handler(|_| ()).build().ok()
});

thread_local! {
    /// Whether this thread is inside [`without_readers`].
    static IS_DISABLED: Cell<bool> = const { Cell::new(false) };
}

/// Restores [`IS_DISABLED`] when dropped, so that a panic does not leave the pool disabled.
struct DisabledGuard(bool);

impl Drop for DisabledGuard {
    fn drop(&mut self) {
        IS_DISABLED.set(self.0);
    }
}

/// Returns the pool, or `None` inside [`without_readers`] or if its threads could not be started.
pub fn readers() -> Option<&'static ThreadPool> {
    if IS_DISABLED.get() { None } else { READERS.as_ref() }
}

/// Runs `work` without the pool, for a thread that must not block. Another statement can occupy all of the pool's
/// threads until it ends, and a thread that waits for them does not check for cancellation.
pub fn without_readers<T>(work: impl FnOnce() -> T) -> T {
    let _guard = DisabledGuard(IS_DISABLED.replace(true));
    work()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_pool_is_unavailable_only_inside_without_readers() {
        assert!(without_readers(readers).is_none());
        assert!(readers().is_some());
    }
}
