//! An asynchronous subscription to the raw log entries, for read replicas.
//!
//! It returns each shard's committed entries in order and without gaps, including entries without events. A log built
//! from them has the same entries at the same indexes.

use std::sync::Arc;

use rotabase_engine::db::StoreError;
use rotabase_engine::feed::Feed as _;
use rotabase_engine::log::LogRow;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use tokio::sync::watch;

use crate::feed::NodeFeed;
use crate::pacing::demand::ReaderGuard;

/// A stream of committed raw log entries after a position: first the stored ones, then new ones.
#[derive(Debug)]
pub struct RowSubscription {
    feed: Arc<NodeFeed>,
    /// The next index to read, per shard.
    next: Vec<LogIndex>,
    /// The shard to read next, in round-robin order.
    turn: usize,
    published: watch::Receiver<u64>,
    /// Keeps replication to this node immediate.
    _reader: ReaderGuard,
}

impl RowSubscription {
    pub(crate) fn new(
        feed: Arc<NodeFeed>,
        published: watch::Receiver<u64>,
        positions: &Positions,
    ) -> Self {
        let next = (0..feed.shards()).map(|shard| match positions.get(ShardId(shard)) {
            Position::START => LogIndex(0),
            position if planted::has(Bug::RowsResumeGap) => LogIndex(position.index().0 + 2),
            position => LogIndex(position.index().0 + 1),
        });
        let reader = feed.demand().subscribe();
        Self { next: next.collect(), turn: 0, published, feed, _reader: reader }
    }

    /// Returns the next available entries of one shard without waiting. The list is empty if there are none. This
    /// method is cancel safe.
    pub async fn read(&mut self) -> Result<(ShardId, Vec<LogRow>), StoreError> {
        // Marked as seen before reading, so that nothing published meanwhile is missed.
        self.published.borrow_and_update();
        for _ in 0..self.next.len() {
            let at = self.turn % self.next.len();
            let shard = ShardId(u16::try_from(at).expect("the shard count is at most SHARDS_MAX"));
            let rows = read(&self.feed, shard, self.next[at]).await?;
            self.turn = at + 1;
            if let Some(last) = rows.last() {
                self.next[at] = LogIndex(last.index.0 + 1);
                return Ok((shard, rows));
            }
        }
        Ok((ShardId(0), Vec::new()))
    }

    /// Waits until entries may have been published since the last [`RowSubscription::read`].
    pub async fn changed(&mut self) -> Result<(), StoreError> {
        let closed = |_| StoreError::Io("the node is closed".to_owned());
        self.published.changed().await.map_err(closed)
    }

    /// Returns the position of the last returned entry in each shard.
    pub fn positions(&self) -> Positions {
        Positions::before(self.next.iter().copied())
    }
}

/// Reads committed raw entries, on a blocking thread if that needs disk I/O.
async fn read(
    feed: &Arc<NodeFeed>,
    shard: ShardId,
    from: LogIndex,
) -> Result<Vec<LogRow>, StoreError> {
    if feed.rows_in_memory(shard, from) {
        return feed.rows(shard, from);
    }
    let feed = Arc::clone(feed);
    let read = crate::runtime::spawn_blocking(move || feed.rows(shard, from)).await;
    read.map_err(|error| StoreError::Io(error.to_string()))?
}
