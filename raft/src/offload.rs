//! Keeps slow work off the runtime's workers, which also run Raft's heartbeats and the health checks.
//!
//! Offloaded work stays on its thread, and another thread takes over as the worker. The work can therefore borrow from
//! its task. Each switch costs a thread wakeup, so small statements are never offloaded.
//!
//! | Work | Call |
//! | --- | --- |
//! | One synchronous step, such as a file sync or dropping a large value | [`run`], [`run_if_large`] |
//! | All remaining steps of a future that has turned out to be large | [`rest`], [`rest_if_large`], inside a [`scope`] |
//!
//! Offloaded work may block on the disk or on other threads. It must await anything that needs the runtime.

use std::cell::Cell;
use std::future::poll_fn;
use std::pin::Pin;
use std::task::Poll;

/// The maximum number of rows, commands or events that a worker processes in one step.
pub const INLINE_ITEMS_MAX: usize = 1024;

/// Where the future of a [`scope`] is polled.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Mode {
    Inline,
    /// This poll is on a worker, and the next one will be offloaded.
    Requested,
    Offloaded,
}

thread_local! {
    static IS_ENABLED: Cell<bool> = const { Cell::new(false) };
}

tokio::task_local! {
    static MODE: Cell<Mode>;
}

/// Enables offloading on this thread, which must belong to a multi-threaded runtime. All other threads run the work
/// directly, because Tokio cannot replace the thread of the simulation or of a program's `LocalSet`.
pub fn enable_on_this_thread() {
    IS_ENABLED.set(true);
}

/// Runs `work` without occupying a worker. Other futures of the same task wait until it returns.
pub fn run<T>(work: impl FnOnce() -> T) -> T {
    if IS_ENABLED.get() { tokio::task::block_in_place(work) } else { work() }
}

/// Like [`run`] if `items` exceeds [`INLINE_ITEMS_MAX`]. Otherwise calls `work` directly.
pub fn run_if_large<T>(items: usize, work: impl FnOnce() -> T) -> T {
    if items > INLINE_ITEMS_MAX { run(work) } else { work() }
}

/// Polls `future` on a worker until it awaits [`rest`], and through [`run`] from then on.
pub fn scope<F: Future + ?Sized>(mut future: Pin<&mut F>) -> impl Future<Output = F::Output> {
    let mut mode = Mode::Inline;
    poll_fn(move |context| {
        let mut poll = |mode| {
            MODE.sync_scope(Cell::new(mode), || {
                (future.as_mut().poll(context), MODE.with(Cell::get))
            })
        };
        let polled;
        (polled, mode) = match mode {
            Mode::Inline => poll(Mode::Inline),
            Mode::Requested | Mode::Offloaded => run(|| poll(Mode::Offloaded)),
        };
        polled
    })
}

/// Offloads the rest of the innermost [`scope`]. Has no effect outside a scope.
pub fn rest() -> impl Future<Output = ()> {
    rest_if_large(usize::MAX)
}

/// Like [`rest`] if `items` exceeds [`INLINE_ITEMS_MAX`].
pub fn rest_if_large(items: usize) -> impl Future<Output = ()> {
    poll_fn(move |context| {
        let must_switch = items > INLINE_ITEMS_MAX
            && IS_ENABLED.get()
            && MODE.try_with(Cell::get).is_ok_and(|mode| mode != Mode::Offloaded);
        if !must_switch {
            return Poll::Ready(());
        }
        MODE.with(|mode| mode.set(Mode::Requested));
        context.waker().wake_by_ref();
        Poll::Pending
    })
}
