//! Reports a panic in background work to the database that owns the work.
//! See "Panics" in `docs/internals/failures.md`.
//!
//! A database opens under its [`Supervisor`]. Supervised tasks and threads run under the same one, so the work that they
//! start inherits it. A statement runs under none, and its panic fails only that statement. A component that a statement
//! can call therefore keeps the supervisor under which it was created.
//!
//! A panic hook cannot replace the supervisor, because the hook belongs to the embedding program. It would also need a
//! mark on every thread that works for a statement, and a missing mark would let a client end the server.

use std::any::type_name;
use std::cell::RefCell;
use std::fmt::Debug;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::pin::Pin;
use std::sync::Arc;
use std::task::{Context, Poll};
use std::thread::JoinHandle;

use crate::entry::CommittedEntry;

/// The reaction of a database to failures of its background work.
pub trait FailureHandler: Debug + Send + Sync {
    /// Fails the database, because the task or thread named `origin` has panicked.
    fn panicked(&self, origin: &str);

    /// Logs an entry that cannot be applied. The panic or error itself is reported afterwards.
    fn unapplied(&self, entry: &UnappliedEntry);

    /// Returns whether a test has requested a panic in the work with this name.
    #[cfg(debug_assertions)]
    fn is_panic_planted(&self, name: &str) -> bool;
}

/// A committed log entry that could not be applied.
#[derive(Debug)]
pub enum UnappliedEntry {
    /// The failure occurs with this entry, and not with only the older ones.
    Cause(CommittedEntry),
    /// The oldest entry of a batch whose failure could not be traced to one entry.
    OldestOfBatch(CommittedEntry),
}

thread_local! {
    static CURRENT: RefCell<Supervisor> = const { RefCell::new(Supervisor(None)) };
}

/// Runs work and reports its panics to a [`FailureHandler`], if it has one.
#[derive(Clone, Debug)]
pub struct Supervisor(Option<Arc<dyn FailureHandler>>);

impl Default for Supervisor {
    /// Returns [`Supervisor::current`], so that a new component inherits the supervisor of its creator.
    fn default() -> Self {
        Self::current()
    }
}

impl Supervisor {
    /// Creates a supervisor that reports to `handler`.
    pub fn new(handler: Arc<dyn FailureHandler>) -> Self {
        Self(Some(handler))
    }

    /// Returns the supervisor of the calling code. Inside a statement, it has no handler.
    pub fn current() -> Self {
        CURRENT.with_borrow(Self::clone)
    }

    /// Returns the handler to which this supervisor reports.
    pub fn handler(&self) -> Option<&dyn FailureHandler> {
        self.0.as_deref()
    }

    /// Reports a panic that the caller has caught.
    pub fn report_panic(&self, origin: &str) {
        if let Some(handler) = self.handler() {
            handler.panicked(origin);
        }
    }

    /// Runs `work` under this supervisor. Returns a panic after reporting it.
    pub fn catch<T>(&self, name: &str, work: impl FnOnce() -> T) -> std::thread::Result<T> {
        self.clone().enter(name, work)
    }

    /// Runs a future under this supervisor. A panic is reported with the future's type name, and then resumes.
    pub fn task<F: Future>(&self, future: F) -> Supervised<F> {
        Supervised { supervisor: self.clone(), future: Box::pin(future) }
    }

    /// Starts a thread under this supervisor. A panic is reported, and then resumes.
    pub fn thread(
        &self,
        name: &'static str,
        work: impl FnOnce() + Send + 'static,
    ) -> std::io::Result<JoinHandle<()>> {
        let mut supervisor = self.clone();
        let run = move || supervisor.enter(name, work).unwrap_or_else(|panic| resume_unwind(panic));
        std::thread::Builder::new().name(name.to_owned()).spawn(run)
    }

    /// Swaps the supervisor into the thread and back. A clone for each poll would contend for the reference count.
    fn enter<T>(&mut self, name: &str, work: impl FnOnce() -> T) -> std::thread::Result<T> {
        self.swap_with_current();
        let result = catch_unwind(AssertUnwindSafe(|| {
            panic_if_planted(name);
            work()
        }));
        self.swap_with_current();
        if result.is_err() {
            self.report_panic(name);
        }
        result
    }

    #[inline]
    fn swap_with_current(&mut self) {
        CURRENT.with_borrow_mut(|current| std::mem::swap(current, self));
    }
}

/// Runs a future under the supervisor of the calling code, on whichever thread polls it.
pub fn supervised<F: Future>(future: F) -> Supervised<F> {
    Supervised { supervisor: Supervisor::current(), future: Box::pin(future) }
}

/// A future that runs under a [`Supervisor`].
#[derive(Debug)]
pub struct Supervised<F> {
    supervisor: Supervisor,
    future: Pin<Box<F>>,
}

impl<F: Future> Future for Supervised<F> {
    type Output = F::Output;

    fn poll(self: Pin<&mut Self>, context: &mut Context<'_>) -> Poll<F::Output> {
        let Self { supervisor, future } = self.get_mut();
        let polled = supervisor.enter(type_name::<F>(), || future.as_mut().poll(context));
        polled.unwrap_or_else(|panic| resume_unwind(panic))
    }
}

/// Panics if a test has requested that for the supervised work with this name.
#[cfg(debug_assertions)]
pub fn panic_if_planted(name: &str) {
    let is_planted =
        CURRENT.with_borrow(|it| it.handler().is_some_and(|it| it.is_panic_planted(name)));
    assert!(!is_planted, "planted panic");
}

/// Does nothing, because this build contains no planted panics.
#[cfg(not(debug_assertions))]
#[inline]
pub const fn panic_if_planted(_: &str) {}

/// Like [`panic_if_planted`] with the name `STAGE of APPLICATION`, for each application that wrote to `entry`.
#[inline]
pub fn panic_if_planted_for(stage: &str, entry: &crate::entry::Entry) {
    if cfg!(debug_assertions) {
        for metadata in &entry.metadata {
            panic_if_planted(&format!("{stage} of {}", metadata.application));
        }
    }
}
