//! The cancellation flag of a statement, which long-running operations poll.

use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicU8, Ordering};

use parking_lot::Mutex;

use crate::error::{Result, bail};

/// Flag: cancellation was requested.
const CANCELLED: u8 = 1;

/// Flag: [`Cancel::within`] is running.
const LIMITED: u8 = 2;

/// Flag: the limit of [`Cancel::within`] is exceeded.
const EXCEEDED: u8 = 4;

/// A statement's cancellation flag. Clones share the flag, so another thread can cancel the statement.
#[derive(Clone, Debug, Default)]
pub struct Cancel(Arc<CancelState>);

#[derive(Default)]
struct CancelState {
    flags: AtomicU8,
    /// Returns whether the limit is exceeded. It is set while [`LIMITED`] is.
    is_exceeded: Mutex<Option<Box<dyn FnMut() -> bool + Send>>>,
}

impl fmt::Debug for CancelState {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("CancelState").field("flags", &self.flags).finish_non_exhaustive()
    }
}

/// Removes the limit when dropped, so that a panic does not leave it in place.
struct LimitGuard<'c>(&'c CancelState);

impl Drop for LimitGuard<'_> {
    fn drop(&mut self) {
        let mut is_exceeded = self.0.is_exceeded.lock();
        *is_exceeded = None;
        self.0.flags.fetch_and(CANCELLED, Ordering::Relaxed);
    }
}

impl Cancel {
    /// Requests cancellation.
    pub fn cancel(&self) {
        self.0.flags.fetch_or(CANCELLED, Ordering::Relaxed);
    }

    /// Clears the flag, discarding an earlier cancellation request.
    pub fn renew(&self) {
        self.0.flags.fetch_and(!CANCELLED, Ordering::Relaxed);
    }

    /// Whether the flag is clear and has no other clones, so that another statement can reuse it.
    pub fn is_unused(&self) -> bool {
        Arc::strong_count(&self.0) == 1 && self.0.flags.load(Ordering::Relaxed) == 0
    }

    /// Fails with 57014 if cancellation was requested, or if the limit of [`Self::within`] is exceeded.
    #[inline]
    pub fn check(&self) -> Result<()> {
        if self.0.flags.load(Ordering::Relaxed) != 0 && self.must_stop() {
            bail!(QUERY_CANCELED, "canceling statement due to user request");
        }
        Ok(())
    }

    fn must_stop(&self) -> bool {
        let CancelState { flags, is_exceeded } = &*self.0;
        if flags.load(Ordering::Relaxed) == LIMITED
            && let Some(is_exceeded) = &mut *is_exceeded.lock()
            && is_exceeded()
        {
            flags.fetch_or(EXCEEDED, Ordering::Relaxed);
        }
        flags.load(Ordering::Relaxed) & (CANCELLED | EXCEEDED) != 0
    }

    /// Runs `work` under a limit. Each [check](Self::check) calls `is_exceeded`, and fails once that has returned
    /// `true`. The result of `work` is then discarded. Afterwards the flag has no limit again. Calls must not nest.
    pub fn within<T>(
        &self,
        is_exceeded: impl FnMut() -> bool + Send + 'static,
        work: impl FnOnce() -> T,
    ) -> Option<T> {
        *self.0.is_exceeded.lock() = Some(Box::new(is_exceeded));
        self.0.flags.fetch_or(LIMITED, Ordering::Relaxed);
        let _guard = LimitGuard(&self.0);
        let result = work();
        (self.0.flags.load(Ordering::Relaxed) & EXCEEDED == 0).then_some(result)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_exceeded_limit_stops_only_the_limited_work() {
        let (cancel, mut calls) = (Cancel::default(), 0);
        let is_exceeded = move || {
            calls += 1;
            calls == 3
        };
        let mut passed = Vec::new();
        let work = || passed.extend((0..4).map(|_| cancel.check().is_ok()));
        assert_eq!(cancel.within(is_exceeded, work), None);
        assert_eq!(passed, [true, true, false, false]);
        assert!(cancel.is_unused());
    }

    #[test]
    fn a_cancellation_outlasts_the_limit() {
        let cancel = Cancel::default();
        let work = || {
            cancel.cancel();
            cancel.check().is_err()
        };
        assert_eq!(cancel.within(|| false, work), Some(true));
        assert!(cancel.check().is_err());
    }
}
