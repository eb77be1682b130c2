//! An asynchronous subscription to the feed, for clients and other readers without a dedicated thread.
//!
//! A subscription reads only on demand, one batch of one shard at a time. A slow subscriber therefore costs at most one
//! batch of memory and never delays a writer.

use std::sync::Arc;

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::feed::Feed as _;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{ENTRY_EVENTS_MAX, LogIndex, Position, Positions, ShardId};
use tokio::sync::watch;

use crate::feed::NodeFeed;
use crate::pacing::demand::ReaderGuard;

/// A stream of committed entries after a position: first the stored ones, then new ones.
#[derive(Debug)]
pub struct Subscription {
    feed: Arc<NodeFeed>,
    /// The last index read, per shard.
    after: Vec<LogIndex>,
    /// The starting position, for shards in which it lies inside an entry.
    within: Positions,
    /// Which shard is read next, so that a busy one does not starve the others.
    next: usize,
    published: watch::Receiver<u64>,
    /// Keeps replication to this node immediate. `None` in a passive subscription.
    _reader: Option<ReaderGuard>,
}

impl Subscription {
    pub(crate) fn new(
        feed: Arc<NodeFeed>,
        published: watch::Receiver<u64>,
        positions: &Positions,
    ) -> Self {
        let mut within = Positions::default();
        let after = (0..feed.shards()).map(ShardId).map(|shard| {
            let position = positions.get(shard);
            if position.ordinal() + 1 == ENTRY_EVENTS_MAX {
                return position.index();
            }
            within.advance(shard, position);
            if planted::has(Bug::ResumeOffByOne) {
                return position.index();
            }
            LogIndex(position.index().0.saturating_sub(1))
        });
        let reader = Some(feed.demand().subscribe());
        Self { after: after.collect(), within, next: 0, published, feed, _reader: reader }
    }

    /// Stops counting as a reader of this node. Under write load, entries may then arrive up to 100 ms later, in batches
    /// that cost the cluster less.
    #[must_use]
    pub fn passive(self) -> Self {
        Self { _reader: None, ..self }
    }

    /// Waits for the next entries, which are in order within each shard. Entries are returned whole, so if the starting
    /// position lies inside an entry, the result includes events before it. This method is cancel safe.
    pub async fn next(&mut self) -> Result<Vec<CommittedEntry>, StoreError> {
        loop {
            let entries = self.read().await?;
            if !entries.is_empty() {
                return Ok(entries);
            }
            self.changed().await?;
        }
    }

    /// Returns the next available entries of one shard without waiting. The list is empty if there are none. This
    /// method is cancel safe.
    pub async fn read(&mut self) -> Result<Vec<CommittedEntry>, StoreError> {
        // Marked as seen before reading, so that nothing published meanwhile is missed.
        self.published.borrow_and_update();
        for _ in 0..self.after.len() {
            let at = self.next % self.after.len();
            let shard = ShardId(u16::try_from(at).expect("the shard count is at most SHARDS_MAX"));
            loop {
                let mut entries = Vec::new();
                let read = read(&self.feed, shard, self.after[at], &mut entries).await?;
                let stays = read <= self.after[at];
                self.after[at] = self.after[at].max(read);
                if !entries.is_empty() {
                    self.next = at + 1;
                    return Ok(entries);
                }
                if stays {
                    break;
                }
            }
            self.next = at + 1;
        }
        Ok(Vec::new())
    }

    /// Waits until entries may have been published since the last [`Subscription::read`].
    pub async fn changed(&mut self) -> Result<(), StoreError> {
        let closed = |_| StoreError::Io("the node is closed".to_owned());
        self.published.changed().await.map_err(closed)
    }

    /// Returns the positions from which a new subscription would resume this one.
    pub fn positions(&self) -> Positions {
        let mut positions = self.within.clone();
        for (shard, after) in (0..).map(ShardId).zip(&self.after) {
            if *after > LogIndex(0) {
                positions.advance(shard, Position::end_of(*after));
            }
        }
        positions
    }
}

/// Reads the feed, on a blocking thread if that needs disk I/O.
async fn read(
    feed: &Arc<NodeFeed>,
    shard: ShardId,
    after: LogIndex,
    out: &mut Vec<CommittedEntry>,
) -> Result<LogIndex, StoreError> {
    if feed.is_recent(shard, after) {
        return feed.read(shard, after, out);
    }
    let feed = Arc::clone(feed);
    let read = crate::runtime::spawn_blocking(move || {
        let mut entries = Vec::new();
        feed.read(shard, after, &mut entries).map(|looked_at| (entries, looked_at))
    });
    let (entries, looked_at) = read.await.map_err(|error| StoreError::Io(error.to_string()))??;
    out.extend(entries);
    Ok(looked_at)
}
