//! The node of a read replica. It stores an exact copy of another node's committed logs and publishes them to its own
//! feed.
//!
//! The caller supplies the entries ([`ReadReplica::append`]) in order and without gaps. They are already committed, so the
//! log is never truncated. They are indexed and published as in [`crate::replica::state_machine`], so subscribers see
//! the same events at the same positions as on the source.
//!
//! This is not a Raft follower, and it does not fetch entries itself.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize};

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::feed::{FEED_READ_BYTES_MAX, Feed as _};
use rotabase_engine::index::{Effect, Indexer};
use rotabase_engine::log::{Committed, LogRow, LogStore, RowKind};
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, Positions, ShardId};
use rotabase_engine::supervision::Supervisor;
use rotabase_engine::writer::WriteTask;
use tokio::sync::Mutex;

use super::local_shards::LocalShards;
use super::{Environment, Node, NodeConfig, NodeInner};
use crate::announcements::Announcements;
use crate::cluster::leader_affinity::LeaderAffinity;
use crate::cluster::transfer_backoff::TransferBackoff;
use crate::error::NodeError;
use crate::feed::{NodeFeed, Published};
use crate::hybrid_clock::HybridClock;
use crate::node_type::NodeType;
use crate::pacing::Pacing;
use crate::remote::peer::PeerHandlerSlot;
use crate::replica::identity;
use crate::row_locks::deadlocks::DeadlockDetector;
use crate::shard::ShardStatus;
use crate::storage::shard_log::{ShardLog, read_row, resolve_all, submit, submit_and_wait};

/// The name of the first shard's metadata record that marks a read replica's log.
pub(super) const FOLLOWER: &str = "follower";

/// The logs of a read replica.
#[derive(Debug)]
pub(crate) struct ReadReplica {
    log: Arc<ShardLog>,
    feed: Arc<NodeFeed>,
    clock: Arc<HybridClock>,
    shards: Vec<Mutex<Indexer>>,
}

impl ReadReplica {
    /// Opens the logs and applies any unapplied entries. Marks new logs as a read replica's.
    pub(crate) async fn open(
        log: Arc<ShardLog>,
        feed: Arc<NodeFeed>,
        clock: Arc<HybridClock>,
    ) -> Result<Self, NodeError> {
        mark(&log).await?;
        let shards = (0..log.shards()).map(|shard| Mutex::new(log.index().indexer(ShardId(shard))));
        let follower = Self { shards: shards.collect(), log, feed, clock };
        for shard in (0..follower.log.shards()).map(ShardId) {
            let mut indexer = follower.shard(shard).lock().await;
            follower.catch_up(shard, &mut indexer).await?;
        }
        Ok(follower)
    }

    /// Returns the index of the next entry to append.
    pub(crate) fn next(&self, shard: ShardId) -> LogIndex {
        self.log.last(shard).map_or(LogIndex(0), |(last, _)| LogIndex(last.0 + 1))
    }

    /// Returns the positions from which to resume replication. The end of each shard's log is fetched again, to verify
    /// that the source has the same history.
    pub(crate) fn resume(&self) -> Positions {
        Positions::before((0..self.log.shards()).map(|shard| self.overlap_start(ShardId(shard))))
    }

    /// Returns the last entry with events, or else the first that is not archived. Entries without events have no
    /// timestamp, so they can be equal in two histories.
    fn overlap_start(&self, shard: ShardId) -> LogIndex {
        let Some((mut index, _)) = self.log.last(shard) else { return LogIndex(0) };

        // The comparison reads an unreadable entry again, and reports the error.
        let lacks_events =
            |index| read_row(&self.log, shard, index).is_ok_and(|row| row.kind != RowKind::Events);
        while index > self.log.first_local(shard) && lacks_events(index) {
            index = LogIndex(index.0 - 1);
        }
        index
    }

    /// Appends, applies and publishes committed entries. Entries that are already stored may be repeated, but must be
    /// identical, or the histories have diverged. Returns before the entries are durable, because they can be fetched
    /// again after a crash.
    pub(crate) async fn append(
        &self,
        shard: ShardId,
        mut rows: Vec<LogRow>,
    ) -> Result<(), StoreError> {
        let mut indexer = self.shard(shard).lock().await;
        // First apply any stored entries that an earlier read error left unapplied.
        self.catch_up(shard, &mut indexer).await?;

        let next = self.next(shard);
        for row in rows.drain(..rows.partition_point(|row| row.index < next)) {
            if read_row(&self.log, shard, row.index)? != row {
                return Err(StoreError::Incompatible(format!(
                    "log entry {} of shard {shard} differs between the upstream and this replica",
                    row.index.0
                )));
            }
        }

        let Some(last) = rows.last() else { return Ok(()) };
        let committed = Committed { index: last.index, leader: last.leader };
        let consecutive = (self.next(shard).0..).zip(&rows).all(|(next, row)| row.index.0 == next);
        if !consecutive {
            let next = self.next(shard).0;
            return Err(StoreError::Incompatible(format!(
                "log entries of shard {shard} are not consecutive: expected entry {next}"
            )));
        }

        // A write failure surfaces in the next task and in the log's health status.
        let done = Box::new(|_| ());
        submit(&self.log, WriteTask::Append { shard, rows: rows.clone(), done }).await?;
        submit(&self.log, WriteTask::Committed(shard, committed)).await?;
        self.apply(shard, &mut indexer, rows).await
    }

    /// Returns the status of each shard.
    pub(crate) fn status(&self) -> Vec<ShardStatus> {
        let error = self.log.failure().map(|error| error.to_string());
        let status = |shard| {
            let (last_index, leader) = self.log.last(shard).unwrap_or_default();
            ShardStatus {
                term: leader.term,
                last_index,
                error: error.clone(),
                stored: true,
                ..ShardStatus::absent(shard, self.feed.committed(shard))
            }
        };
        (0..self.log.shards()).map(ShardId).map(status).collect()
    }

    /// Applies the stored entries that a crash or a read error left unindexed.
    async fn catch_up(&self, shard: ShardId, indexer: &mut Indexer) -> Result<(), StoreError> {
        loop {
            let next = indexer.applied().map_or(0, |applied| applied.index.0 + 1);
            let end = self.next(shard);
            if next == end.0 {
                return Ok(());
            }
            let skipped = u64::from(planted::has(Bug::CatchUpSkips) && next > 0);
            let next = next + skipped;
            let rows = self.log.read(shard, LogIndex(next)..end, FEED_READ_BYTES_MAX.get())?;
            if rows.is_empty() {
                return Ok(());
            }
            self.apply(shard, indexer, rows).await?;
        }
    }

    async fn apply(
        &self,
        shard: ShardId,
        indexer: &mut Indexer,
        rows: Vec<LogRow>,
    ) -> Result<(), StoreError> {
        let mut entries = Vec::new();
        let mut voids = Vec::new();
        let mut last = None;

        // Do the fallible reads first, because indexing cannot be undone.
        let resolved = resolve_all(&self.log, shard, rows.iter())?;

        for (row, resolved) in rows.into_iter().zip(resolved) {
            last = Some(row.index);
            let Some(resolved) = resolved else {
                indexer.apply(&row, None);
                continue;
            };

            let index = || indexer.apply(&row, Some(&resolved));
            let effect = crate::offload::run_if_large(resolved.entry.events.len(), index);
            let entry = resolved.entry;
            match effect {
                Effect::Events => {
                    self.clock.observe(entry.timestamp);
                    let entry = CommittedEntry { shard, index: row.index, entry };
                    entries.push(Published::new(entry, row.bytes()));
                }
                Effect::Void => voids.push(row.index),
                Effect::None => {}
            }
        }

        if let Some(update) = indexer.take() {
            submit(&self.log, WriteTask::Index(update)).await?;
        }
        if let Some(last) = last {
            self.feed.publish(shard, entries, voids, last);
        }
        Ok(())
    }

    fn shard(&self, shard: ShardId) -> &Mutex<Indexer> {
        self.shards.get(usize::from(shard.0)).expect("the shard exists on this node")
    }
}

impl<D: Domain> Node<D> {
    /// Opens the node of a read replica. It accepts no commands, and receives another node's log entries through
    /// [`Node::append`].
    pub async fn open_read_replica(
        config: NodeConfig,
        environment: Environment,
    ) -> Result<Self, NodeError> {
        let Environment { store, transport, clock, random } = environment;
        let log = store.shard_log();
        let feed = NodeFeed::open(Arc::clone(&log), config.feed_bytes)?;
        let clock = Arc::new(HybridClock::of(&config, clock).without_following());
        let follower =
            ReadReplica::open(Arc::clone(&log), Arc::clone(&feed), Arc::clone(&clock)).await?;

        Ok(Self {
            inner: Arc::new(NodeInner {
                supervisor: Supervisor::current(),
                config,
                shards: LocalShards::new(0),
                node_type: NodeType::Full,
                announcements: Announcements::new(log.shards()),
                peer_handler: PeerHandlerSlot::default(),
                deadlocks: DeadlockDetector::default(),
                follower: Some(follower),
                feed,
                log,
                clock,
                random: Arc::clone(&random),
                metrics: Arc::default(),
                pacing: Arc::new(Pacing::new(Arc::default())),
                transport,
                tasks: parking_lot::Mutex::default(),
                open_writes: AtomicUsize::new(0),
                elections: Arc::default(),
                affinity: LeaderAffinity::default(),
                leader_watch: Arc::default(),
                transfers: TransferBackoff::default(),
                acknowledged: Vec::new(),
                has_settled: AtomicBool::new(false),
                orphaned: Arc::default(),
                run: random.next_u64(),
                next_write: AtomicU64::new(1),
                closed: AtomicBool::new(false),
                removed: AtomicBool::new(false),
            }),
        })
    }

    /// Appends committed entries from the source's log, which must continue the local log. Fails unless this node is a
    /// read replica.
    pub async fn append(&self, shard: ShardId, rows: Vec<LogRow>) -> Result<(), StoreError> {
        let with_vote = || {
            StoreError::Incompatible(
                "only a read replica can append log entries from an upstream".to_owned(),
            )
        };
        self.inner.follower.as_ref().ok_or_else(with_vote)?.append(shard, rows).await
    }

    /// Returns the positions from which a read replica resumes replication. They make the source resend each shard's
    /// entries from the last one with events, which are rejected if they differ.
    pub fn resume(&self) -> Positions {
        self.inner.follower.as_ref().map_or_default(ReadReplica::resume)
    }
}

/// Returns whether a log belongs to a read replica.
pub fn is_read_replica(log: &LogStore) -> Result<bool, StoreError> {
    Ok(log.meta(ShardId(0), FOLLOWER)?.is_some())
}

/// Fails if the log belongs to a read replica.
pub(crate) fn refuse_follower(log: &ShardLog) -> Result<(), NodeError> {
    if log.meta(ShardId(0), FOLLOWER)?.is_some() {
        return Err(NodeError::Config(
            "the data directory belongs to a read replica: start it with --replica-of".to_owned(),
        ));
    }
    Ok(())
}

/// Marks a new log as a read replica's. Fails if it belongs to a writable database.
async fn mark(log: &ShardLog) -> Result<(), NodeError> {
    let first = ShardId(0);
    if log.meta(first, FOLLOWER)?.is_some() {
        return Ok(());
    }
    if identity::recorded(log, first)?.is_some() || log.last(first).is_some() {
        return Err(NodeError::Config(
            "the data directory belongs to a writable database, not a read replica: \
             start it without --replica-of"
                .to_owned(),
        ));
    }
    Ok(record_follower(log).await?)
}

/// Durably records that a new log belongs to a read replica.
pub(crate) async fn record_follower(log: &ShardLog) -> Result<(), StoreError> {
    let value = bytes::Bytes::from_static(&[1]);
    let marking = |done| WriteTask::Meta { shard: ShardId(0), name: FOLLOWER, value, done };
    submit_and_wait(log, marking).await
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use rotabase_engine::log::Leader;
    use rotabase_engine::position::Position;

    use super::*;
    use crate::steady_clock::tests::stopped_clock;
    use crate::storage::memory::MemoryLog;

    fn blank(index: u64) -> LogRow {
        let payload = bytes::Bytes::new();
        LogRow { index: LogIndex(index), leader: Leader::default(), kind: RowKind::Blank, payload }
    }

    async fn open(log: &Arc<MemoryLog>) -> Result<(ReadReplica, Arc<NodeFeed>), NodeError> {
        let log = log.shard_log();
        let feed = NodeFeed::open(Arc::clone(&log), 1 << 20)?;
        Ok((ReadReplica::open(log, Arc::clone(&feed), stopped_clock()).await?, feed))
    }

    #[tokio::test]
    async fn entries_must_arrive_in_order_without_gaps() {
        let log = MemoryLog::new(2);
        let (follower, feed) = open(&log).await.unwrap();
        let shard = ShardId(1);
        assert!(follower.append(shard, vec![blank(1)]).await.is_err());
        follower.append(shard, vec![blank(0), blank(1)]).await.unwrap();
        let other = LogRow { leader: Leader { term: 9, node: 9 }, ..blank(1) };
        assert!(follower.append(shard, vec![other]).await.is_err());
        assert!(follower.append(shard, vec![blank(2), blank(4)]).await.is_err());
        follower.append(shard, vec![blank(2)]).await.unwrap();
        assert_eq!((feed.committed(shard), follower.next(shard)), (LogIndex(2), LogIndex(3)));
        let (again, feed) = open(&log).await.unwrap();
        assert_eq!((feed.committed(shard), again.next(shard)), (LogIndex(2), LogIndex(3)));
    }

    #[tokio::test]
    async fn diverging_entries_are_rejected() {
        let log = MemoryLog::new(1);
        let (follower, _) = open(&log).await.unwrap();
        let shard = ShardId(0);
        let row = |index, payload: &'static [u8]| LogRow {
            payload: bytes::Bytes::from_static(payload),
            kind: RowKind::Membership,
            ..blank(index)
        };
        follower.append(shard, vec![blank(0), row(1, b"ours"), row(2, b"ours")]).await.unwrap();
        assert_eq!(follower.resume().get(shard), Position::START);
        follower.append(shard, vec![row(2, b"ours")]).await.unwrap();
        // The entry has the same index, term and leader, but a different payload.
        let other = follower.append(shard, vec![row(2, b"theirs"), row(3, b"theirs")]).await;
        assert!(matches!(other, Err(StoreError::Incompatible(_))), "{other:?}");
        assert_eq!(follower.next(shard), LogIndex(3));
    }

    #[tokio::test]
    async fn repeated_entries_are_accepted() {
        let log = MemoryLog::new(1);
        let (follower, feed) = open(&log).await.unwrap();
        let shard = ShardId(0);
        follower.append(shard, vec![blank(0)]).await.unwrap();
        follower.append(shard, vec![blank(0), blank(1)]).await.unwrap();
        follower.append(shard, vec![blank(0), blank(1)]).await.unwrap();
        assert_eq!((feed.committed(shard), follower.next(shard)), (LogIndex(1), LogIndex(2)));
    }
}
