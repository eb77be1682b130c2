//! Lets a waiting reader apply the missing entries on its own thread. Usually only a command or two are missing, and
//! applying them is faster than waking the projection thread and waiting for it.

use std::sync::atomic::Ordering;

use super::{ProjectionState, Result, StepOutcome};

/// The maximum number of missing log entries that a reader applies itself.
const ENTRIES_MAX: u64 = 16;

/// The maximum number of events in those entries. More would block the reader's thread, which other tasks need.
const EVENTS_MAX: usize = 48;

impl ProjectionState {
    /// Applies the missing entries on the calling thread, if they are few and no other thread is running a step.
    pub(super) fn apply_inline(&self) {
        if self.stop.load(Ordering::Acquire) {
            return;
        }
        let Some(mut following) = self.following.try_lock() else { return };
        let Some(follower) = following.as_mut() else { return };
        if follower.entries_behind() > ENTRIES_MAX
            || follower.store().is_full()
            || !self.is_settled()
        {
            return;
        }
        if let Err(error) = self.step(follower, EVENTS_MAX) {
            // The state of the store is now unknown. Removing the follower makes the projection thread exit.
            *following = None;
            self.fail(&error);
        }
    }

    /// Returns whether a step would only apply entries, with no generation to switch to and no old store to remove.
    fn is_settled(&self) -> bool {
        self.current.read().complete && self.replacement.lock().is_none()
    }

    /// Runs one step on the projection thread. Returns `None` if a failure has removed the follower.
    pub(super) fn step_of_thread(&self) -> Result<Option<StepOutcome>> {
        let mut following = self.following.lock();
        let Some(follower) = following.as_mut() else { return Ok(None) };
        self.step(follower, usize::MAX)?;
        let (folded, is_behind) = (follower.folded(), follower.is_behind());
        Ok(Some(StepOutcome {
            folded,
            newest: follower.newest(),
            is_behind,
            store: follower.store().clone(),
        }))
    }
}
