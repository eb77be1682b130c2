//! The cancellation flag of a statement, which long-running operations poll.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use crate::error::{Result, SqlError, SqlState};

/// A statement's cancellation flag. Clones share the flag, so another thread can cancel the statement.
#[derive(Clone, Debug, Default)]
pub struct Cancel(Arc<AtomicBool>);

impl Cancel {
    /// Requests cancellation.
    pub fn cancel(&self) {
        self.0.store(true, Ordering::Relaxed);
    }

    /// Clears the flag, discarding an earlier cancellation request.
    pub fn renew(&self) {
        self.0.store(false, Ordering::Relaxed);
    }

    /// Whether the flag is clear and has no other clones, so that another statement can reuse it.
    pub fn is_unused(&self) -> bool {
        Arc::strong_count(&self.0) == 1 && !self.0.load(Ordering::Relaxed)
    }

    /// Fails with 57014 if cancellation was requested.
    #[inline]
    pub fn check(&self) -> Result<()> {
        if self.0.load(Ordering::Relaxed) {
            return Err(SqlError::new(
                SqlState::QUERY_CANCELED,
                "canceling statement due to user request",
            ));
        }
        Ok(())
    }
}
