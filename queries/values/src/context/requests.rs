//! A queue of requests from statements to their session. It is polled after every statement and is usually empty.

use std::sync::atomic::{AtomicBool, Ordering};

use parking_lot::{Mutex, MutexGuard};

/// A bounded FIFO queue that can be checked for emptiness without locking.
#[derive(Debug)]
pub(super) struct Requests<T> {
    requests: Mutex<Vec<T>>,
    /// Whether the queue may be non-empty. It lets the empty case skip the lock.
    some: AtomicBool,
}

impl<T> Default for Requests<T> {
    fn default() -> Self {
        Self { requests: Mutex::default(), some: AtomicBool::new(false) }
    }
}

impl<T> Requests<T> {
    /// Appends a request. Returns false without appending if the queue already holds `max` requests.
    pub(super) fn push(&self, request: T, max: usize) -> bool {
        let mut requests = self.requests.lock();
        if requests.len() >= max {
            return false;
        }
        requests.push(request);
        self.some.store(true, Ordering::Release);
        true
    }

    /// Whether the queue is empty. Takes no lock.
    pub(super) fn is_empty(&self) -> bool {
        !self.some.load(Ordering::Acquire)
    }

    /// Locks and returns the pending requests.
    pub(super) fn waiting(&self) -> MutexGuard<'_, Vec<T>> {
        self.requests.lock()
    }

    /// Drains the queue.
    pub(super) fn take(&self) -> Vec<T> {
        if self.is_empty() {
            return Vec::new();
        }
        let mut requests = self.requests.lock();
        self.some.store(false, Ordering::Release);
        std::mem::take(&mut requests)
    }
}
