//! The feed: the interface through which projections, replicas and subscribers read each shard's committed entries in
//! order.

use std::fmt::Debug;
use std::ops::Range;
use std::time::Duration;

use crate::db::{Direction, StoreError};
use crate::entry::CommittedEntry;
use crate::index::EventRun;
use crate::position::{LogIndex, Position, Positions, ShardId, Version};
use crate::threshold::Threshold;
use crate::timeline::Timeline;

/// The byte limit of one read from the feed. An entry that is larger than the limit is still returned.
pub const FEED_READ_BYTES_MAX: Threshold = Threshold::new(512 << 10, 256);

/// The result of a search for an aggregate's events in the event index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Located {
    /// The aggregate's shard, and the ascending runs of the requested events.
    Runs(ShardId, Vec<EventRun>),
    /// Only a scan finds the events, because the aggregate is damaged or the feed has no index.
    Unindexed,
}

/// A stream of committed entries per shard. A reader can start at any index, and receives stored entries followed by
/// new ones. Local projections, replicas and subscribers all use it. Readers never block writers.
pub trait Feed: Debug + Send + Sync {
    /// Returns the number of shards. Their ids are `0..shards`.
    fn shards(&self) -> u16;

    /// Returns the index of the last committed and applied log entry of `shard`, whether or not it has events.
    fn committed(&self, shard: ShardId) -> LogIndex;

    /// Returns [`Feed::committed`] of every shard as positions.
    fn committed_positions(&self) -> Positions {
        let committed = |shard| (shard, Position::end_of(self.committed(shard)));
        (0..self.shards()).map(ShardId).map(committed).collect()
    }

    /// Appends to `out` the entries of `shard` after `after` and up to [`Feed::committed`], in order. Skips entries
    /// without events, and stops at [`FEED_READ_BYTES_MAX`]. Returns the last index examined, which is the `after` of
    /// the next call.
    fn read(
        &self,
        shard: ShardId,
        after: LogIndex,
        out: &mut Vec<CommittedEntry>,
    ) -> Result<LogIndex, StoreError>;

    /// Returns the entry of `shard` at `index`, or `None` if no events took effect there or it is after
    /// [`Feed::committed`].
    fn entry(&self, shard: ShardId, index: LogIndex) -> Result<Option<CommittedEntry>, StoreError> {
        let mut entries = Vec::new();
        self.read(shard, LogIndex(index.0.saturating_sub(1)), &mut entries)?;
        Ok(entries.into_iter().find(|entry| entry.index == index))
    }

    /// Finds an aggregate's events by its encoded id, as [`Index::runs_at_end`](crate::index::Index::runs_at_end) does.
    /// The index covers at least the entries up to [`Feed::committed`].
    fn locate(
        &self,
        _aggregate: &[u8],
        _versions: Range<Version>,
        _limit: (Direction, u64),
    ) -> Result<Located, StoreError> {
        Ok(Located::Unindexed)
    }

    /// Like [`Feed::entry`], for the entry with which the events of a [located](Feed::locate) run took effect. If they
    /// are stored in a prepare, that is its outcome, which has a later index and another timestamp.
    fn effective_entry(
        &self,
        shard: ShardId,
        held_at: LogIndex,
    ) -> Result<Option<CommittedEntry>, StoreError> {
        self.entry(shard, held_at)
    }

    /// Returns the timeline of the entry of `shard` at `index`, or `None` if this node does not have the entry.
    fn timeline(&self, _shard: ShardId, _index: LogIndex) -> Option<Timeline> {
        Some(Timeline::ORIGINAL)
    }

    /// Records that a client reads the feed's events or waits for them. A cluster member then receives new entries
    /// without a batching delay. This is cheap.
    fn note_reader(&self) {}

    /// Returns a counter that increases with each commit of any shard.
    fn generation(&self) -> u64;

    /// Blocks until [`Feed::generation`] differs from `seen`, or `timeout` has passed; returns the generation.
    fn wait(&self, seen: u64, timeout: Duration) -> u64;
}
