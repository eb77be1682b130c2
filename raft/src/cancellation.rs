//! Ends a write's wait for a leader before its timeout.
//!
//! A cancellation acts as if [`Timeouts::started`] had expired. A write that is still waiting fails and can never be
//! stored. A write on which a leader has started returns its real outcome.
//!
//! A cancel request withdraws a write from its queue under the lock with which the leader takes it, so only one of them
//! succeeds. The coordinator infers nothing from sending a withdrawal. It returns 57014 only in place of an error that
//! proves that the write can never be stored. A two-phase commit can be cancelled until it starts to commit.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tokio::sync::Notify;

use crate::request::Timeouts;

/// A flag that tasks can wait for. Its clones share it.
#[derive(Clone, Debug, Default)]
pub struct Cancellation(Arc<Flag>);

#[derive(Debug, Default)]
struct Flag {
    is_set: AtomicBool,
    changed: Notify,
}

impl Cancellation {
    /// Ends the current waits and all later ones.
    pub fn request(&self) {
        self.0.is_set.store(true, Ordering::SeqCst);
        self.0.changed.notify_waiters();
    }

    /// Clears the request.
    pub fn reset(&self) {
        self.0.is_set.store(false, Ordering::SeqCst);
    }

    /// Returns whether the cancellation has been requested.
    pub fn is_requested(&self) -> bool {
        self.0.is_set.load(Ordering::SeqCst)
    }

    /// Completes once the cancellation has been requested.
    pub async fn requested(&self) {
        // The future receives notifications from its creation on, so a request after the check is not missed.
        let changed = self.0.changed.notified();
        if !self.is_requested() {
            changed.await;
        }
    }
}

/// The conditions that end a write's waits. Converting from timeouts gives a write that cannot be cancelled.
#[derive(Clone, Debug)]
pub struct WaitLimits {
    /// The timeouts, measured from the write's submission.
    pub timeouts: Timeouts,
    /// Withdraws the write, unless a leader has started on it.
    pub cancellation: Option<Cancellation>,
}

impl<T: Into<Timeouts>> From<T> for WaitLimits {
    fn from(timeouts: T) -> Self {
        Self { timeouts: timeouts.into(), cancellation: None }
    }
}

impl WaitLimits {
    /// Returns whether the write has been cancelled.
    pub fn is_cancelled(&self) -> bool {
        self.cancellation.as_ref().is_some_and(Cancellation::is_requested)
    }

    /// Awaits `future`, or drops it and returns `None` if the write is cancelled.
    pub async fn unless_cancelled<T>(&self, future: impl Future<Output = T>) -> Option<T> {
        let Some(cancellation) = &self.cancellation else { return Some(future.await) };
        tokio::select! { biased;
            () = cancellation.requested() => None,
            value = future => Some(value),
        }
    }
}
