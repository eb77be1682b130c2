//! A separate projection store for one past timestamp, built by replaying the feed without later events.

use std::path::Path;
use std::sync::Arc;

use rotabase_engine::db::DbOptions;
use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::Positions;

use super::{PastError, WAIT};
use crate::follower::Follower;
use crate::layout::rows::Result;
use crate::store::Store;
use crate::store::snapshot::Snapshot;

/// The projections as of one timestamp, replayed into their own directory.
#[derive(Debug)]
pub(super) struct ReplayStore(Follower);

impl ReplayStore {
    /// Creates an empty store at `path` for the timestamp `at`.
    pub(super) fn open(
        path: &Path,
        feed: Arc<dyn Feed>,
        at: Timestamp,
        options: &DbOptions,
    ) -> Result<Self> {
        let store = Store::open(path, feed.shards(), options)?;
        Ok(Self(Follower::open_until(store, feed, at)?))
    }

    /// Replays the feed up to `positions`, and passes the store's size in bytes to `grow` after each step. After a
    /// cancellation, the next call resumes the replay.
    pub(super) fn advance(
        &mut self,
        positions: &Positions,
        stopped: &dyn Fn() -> bool,
        grow: &mut dyn FnMut(u64) -> Result<(), PastError>,
    ) -> Result<Snapshot, PastError> {
        while !(self.0.is_publishable() && self.0.read_to().covers(positions)) {
            if stopped() {
                return Err(PastError::Stopped);
            }
            self.0.step_or_wait(WAIT)?;
            // Buffered rows are not compressed yet, so they would overstate the size on disk.
            self.0.store().wait_for_flush()?;
            grow(self.0.store().bytes())?;
        }
        Ok(self.0.snapshot())
    }

    /// Marks the store for deletion. Its directory is removed when its last snapshot is dropped.
    pub(super) fn discard(self) {
        self.0.store().discard();
    }
}
