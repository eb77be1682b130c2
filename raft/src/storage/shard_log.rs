//! A node's logs, and the functions that read and write them for Raft.

use std::collections::BTreeMap;
use std::ops::Range;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use rotabase_engine::aggregates::{AggregateCounters, AggregateStats};
use rotabase_engine::db::{Direction, StoreError};
use rotabase_engine::entry::{Entry, ResolvedEntry};
use rotabase_engine::feed::Located;
use rotabase_engine::index::{Index, IndexProgress};
use rotabase_engine::log::{Committed, Leader, LogRow, LogStore, RowKind};
use rotabase_engine::parallel::Parallelism;
use rotabase_engine::position::{LogIndex, ShardId, Version};
use rotabase_engine::threshold::Threshold;
use rotabase_engine::writer::{LogWriter, OnDurable, SubmitError, WriteTask};
use tokio::sync::oneshot;

/// The logs of all shards of one node, with the guarantees of [`rotabase_engine::log`] and [`rotabase_engine::writer`].
/// Entries are readable once submitted, and tasks take effect in order. A callback runs when everything submitted up to
/// its task is durable.
#[derive(Debug)]
pub struct ShardLog {
    pub(crate) store: Arc<LogStore>,
    pub(super) writer: Arc<LogWriter>,
    /// The counters of each shard's aggregate cache.
    pub(super) counters: Mutex<BTreeMap<ShardId, Arc<AggregateCounters>>>,
}

impl ShardLog {
    /// Returns the number of shards.
    pub fn shards(&self) -> u16 {
        self.store.identity().shards
    }

    /// Returns the index and leader of a shard's last entry.
    pub fn last(&self, shard: ShardId) -> Option<(LogIndex, Leader)> {
        self.store.last(shard)
    }

    /// Returns the leader that proposed the entry at `index`.
    pub fn leader_at(&self, shard: ShardId, index: LogIndex) -> Option<Leader> {
        self.store.leader_at(shard, index)
    }

    /// Returns the first index that is stored locally. Earlier entries are read from the archive.
    pub fn first_local(&self, shard: ShardId) -> LogIndex {
        self.store.first(shard)
    }

    /// Reads and verifies the entries in `range`. Stops at the end of the log, or after the entry that reaches
    /// `bytes_max`.
    pub fn read(
        &self,
        shard: ShardId,
        range: Range<LogIndex>,
        bytes_max: usize,
    ) -> Result<Vec<LogRow>, StoreError> {
        self.store.read(shard, range, bytes_max)
    }

    /// Reads a record that was written by [`WriteTask::Meta`].
    pub fn meta(&self, shard: ShardId, name: &str) -> Result<Option<Bytes>, StoreError> {
        self.store.meta(shard, name)
    }

    /// Returns the saved commit index.
    pub fn committed(&self, shard: ShardId) -> Result<Option<Committed>, StoreError> {
        self.store.committed(shard)
    }

    /// Returns the event index.
    pub fn index(&self) -> &Index {
        self.store.index()
    }

    /// Returns the last applied entry, which is the last one that the event index covers.
    pub fn applied(&self, shard: ShardId) -> Option<IndexProgress> {
        self.index().applied(shard)
    }

    /// Returns the index of the entry that holds an aggregate's newest applied event. After a two-phase commit, that is
    /// the prepare.
    pub fn newest_event(
        &self,
        shard: ShardId,
        aggregate: &[u8],
    ) -> Result<Option<LogIndex>, StoreError> {
        Ok(self.index().newest_run(shard, aggregate)?.map(|run| run.index))
    }

    /// Finds an aggregate's applied events, as [`Index::runs_at_end`] does.
    pub fn locate(
        &self,
        shard: ShardId,
        aggregate: &[u8],
        versions: Range<Version>,
        limit: (Direction, u64),
    ) -> Result<Located, StoreError> {
        let runs = self.index().runs_at_end(shard, aggregate, versions, limit)?;
        // The indexer marks an aggregate before it replaces a run, so this check must be last.
        if self.index().is_damaged(shard, aggregate) {
            return Ok(Located::Unindexed);
        }
        Ok(Located::Runs(shard, runs))
    }

    /// Submits a write task without blocking.
    pub fn try_submit(&self, task: WriteTask) -> Result<(), SubmitError> {
        self.writer.try_submit(task)
    }

    /// Returns the error that has stopped all writes, if any.
    pub fn failure(&self) -> Option<StoreError> {
        self.writer.failure()
    }

    /// Returns the number of aggregates for which the logs are known to repeat or skip a version.
    pub fn damaged_aggregates(&self) -> usize {
        self.store.shards().map(|shard| self.index().damaged(shard).len()).sum()
    }

    /// Returns the number of syncs to disk since the logs were opened.
    pub fn syncs(&self) -> u64 {
        self.writer.syncs()
    }

    /// Returns the statistics of the aggregate caches.
    pub fn aggregate_stats(&self) -> AggregateStats {
        let mut sum = AggregateStats::default();
        for counters in self.counters.lock().values() {
            let of_shard = counters.read();
            sum.hits += of_shard.hits;
            sum.misses += of_shard.misses;
            sum.passivations += of_shard.passivations;
            sum.snapshots += of_shard.snapshots;
            sum.aggregates += of_shard.aggregates;
            sum.bytes += of_shard.bytes;
        }
        sum
    }

    /// Frees the disk space of a shard after [`WriteTask::DeleteShard`]. May block.
    pub fn reclaim(&self, shard: ShardId) {
        self.counters.lock().remove(&shard);
        self.store.reclaim_shard(shard);
    }

    /// Makes all submitted tasks durable and rejects new ones. May block.
    pub fn shutdown(&self) {
        self.writer.shutdown();
        if self.writer.failure().is_none()
            && let Err(error) = self.store.flush()
        {
            // No data is lost, because derived data is recomputed at the next start.
            tracing::warn!(%error, "could not flush the storage engine");
        }
    }
}

/// Reads one entry. A missing entry is a corruption error.
pub(crate) fn read_row(
    log: &ShardLog,
    shard: ShardId,
    index: LogIndex,
) -> Result<LogRow, StoreError> {
    let rows = log.read(shard, index..LogIndex(index.0 + 1), 1)?;
    rows.into_iter().next().ok_or_else(|| {
        StoreError::Corrupted(format!("log entry {} of shard {shard} is missing", index.0))
    })
}

/// The number of entries that are resolved together. A large statement's outcomes are consecutive, and each expands to
/// the size of its prepare.
pub(crate) const RESOLVED_TOGETHER: Threshold = Threshold::new(4, 1);

/// Resolves entries to the events that take effect with them. Prepares, blank entries and memberships have none. An
/// outcome's events are read from its prepare, in parallel if there are several.
pub(crate) fn resolve_all<'r>(
    log: &ShardLog,
    shard: ShardId,
    rows: impl Iterator<Item = &'r LogRow>,
) -> Result<Vec<Option<ResolvedEntry>>, StoreError> {
    let decode = |row: &LogRow| {
        let has_events = row.kind == RowKind::Events;
        let entry = has_events.then(|| Entry::decode_effective(row.payload.clone())).transpose()?;
        Ok::<_, StoreError>((row.index, entry))
    };
    let entries = rows.map(decode).collect::<Result<Vec<_>, _>>()?;
    let outcomes =
        entries.iter().filter_map(|(_, entry)| entry.as_ref()?.required_prepare()).count();
    let parallelism =
        if outcomes > 1 { crate::runtime::parallelism() } else { Parallelism::single() };
    let resolve = |(index, entry): (_, Option<Entry>)| {
        let prepare =
            |prepared| Ok(Entry::decode_verified(read_row(log, shard, prepared)?.payload)?);
        entry.map(|entry| ResolvedEntry::new(index, entry, prepare)).transpose()
    };
    let resolve_each = || parallelism.each(entries, resolve).into_iter().collect();
    // A read replica can receive all outcomes of a large statement at once.
    if outcomes > RESOLVED_TOGETHER.get() {
        crate::offload::run(resolve_each)
    } else {
        resolve_each()
    }
}

/// Resolves one entry to the events that take effect with it.
pub(crate) fn resolve(
    log: &ShardLog,
    shard: ShardId,
    row: &LogRow,
) -> Result<Option<ResolvedEntry>, StoreError> {
    Ok(resolve_all(log, shard, std::iter::once(row))?.pop().flatten())
}

/// Submits a task and waits until it is durable. `task` builds it from the completion callback.
pub(crate) async fn submit_and_wait(
    log: &ShardLog,
    task: impl FnOnce(OnDurable) -> WriteTask,
) -> Result<(), StoreError> {
    let (written, wait) = oneshot::channel();
    let task = task(Box::new(move |result| {
        // The waiter may be gone.
        let _ = written.send(result);
    }));
    submit(log, task).await?;
    wait.await.map_err(|error| StoreError::Io(error.to_string()))?
}

/// Submits a task, waiting asynchronously for queue capacity.
pub(crate) async fn submit(log: &ShardLog, task: WriteTask) -> Result<(), StoreError> {
    match log.try_submit(task) {
        Ok(()) => Ok(()),
        Err(SubmitError::Failed(error)) => Err(error),
        Err(SubmitError::Full(task)) => {
            wait_for_capacity(log).await?;
            // The writer accepts this task even if other callers have filled the queue again, so that no shard starves.
            log.writer.submit_after_wait(*task)
        }
    }
}

async fn wait_for_capacity(log: &ShardLog) -> Result<(), StoreError> {
    let (room, wait) = oneshot::channel();
    log.writer.on_capacity(Box::new(move || {
        // The waiter may be gone.
        let _ = room.send(());
    }));

    let shut_down = || StoreError::Io("the log is shut down".to_owned());
    wait.await.map_err(|_| log.failure().unwrap_or_else(shut_down))
}

#[cfg(test)]
mod tests {
    use std::pin::pin;

    use futures::FutureExt;
    use rotabase_engine::writer::QUEUE_BYTES_MAX;

    use super::*;
    use crate::replica::records::leader_of;
    use crate::replica::type_config::{LeaderId, ReplicaId};
    use crate::storage::memory::MemoryLog;

    const BUSY: ShardId = ShardId(0);
    const QUIET: ShardId = ShardId(1);

    fn append(shard: ShardId, index: u64, bytes: usize) -> WriteTask {
        let row = LogRow {
            index: LogIndex(index),
            leader: leader_of(LeaderId { term: 1, node_id: ReplicaId(1) }),
            kind: RowKind::Events,
            payload: vec![0; bytes].into(),
        };
        WriteTask::Append { shard, rows: vec![row], done: Box::new(|_| ()) }
    }

    #[test]
    fn waiting_shard_submits_although_another_has_refilled_the_queue() {
        let memory = MemoryLog::new(2);
        let log = memory.shard_log();
        let fill_queue = |index| {
            memory.hold();
            log.try_submit(append(BUSY, index, QUEUE_BYTES_MAX.get())).unwrap();
        };

        fill_queue(0);
        let mut waiting = pin!(submit(&log, append(QUIET, 0, 1)));
        assert!(waiting.as_mut().now_or_never().is_none());

        memory.release();
        fill_queue(1);
        assert!(matches!(waiting.now_or_never(), Some(Ok(()))), "the shard lost its turn");

        // The wait admitted only one task.
        assert!(submit(&log, append(QUIET, 1, 1)).now_or_never().is_none());
        assert_eq!(log.last(QUIET).map(|(index, _)| index), Some(LogIndex(0)));
    }
}
