//! The interface between Raft and the storage of a node's logs.

use std::fmt::Debug;
use std::ops::Range;

use bytes::Bytes;
use rotabase_engine::aggregates::AggregateStats;
use rotabase_engine::db::{Direction, StoreError};
use rotabase_engine::entry::{Attempt, Entry, ResolvedEntry};
use rotabase_engine::feed::Located;
use rotabase_engine::index::{IndexProgress, Indexer, Prepared};
use rotabase_engine::log::{Committed, Leader, LogRow, LogSizes, RowKind};
use rotabase_engine::parallel::Parallelism;
use rotabase_engine::position::{LogIndex, ShardId, Version};
use rotabase_engine::threshold::Threshold;
use rotabase_engine::writer::{OnDurable, SubmitError, WriteTask};
use tokio::sync::oneshot;

/// The logs of all shards of one node, with the guarantees of [`rotabase_engine::log`] and [`rotabase_engine::writer`].
/// Entries are readable once submitted, and tasks take effect in order. A callback runs when everything submitted up to
/// its task is durable.
pub trait ShardLog: Debug + Send + Sync + 'static {
    /// The number of shards.
    fn shards(&self) -> u16;

    /// Returns the index and leader of a shard's last entry.
    fn last(&self, shard: ShardId) -> Option<(LogIndex, Leader)>;

    /// Returns the leader that proposed the entry at `index`.
    fn leader_at(&self, shard: ShardId, index: LogIndex) -> Option<Leader>;

    /// Returns the last entry of each leader within `from..=to`.
    fn last_of_each_leader(
        &self,
        shard: ShardId,
        from: LogIndex,
        to: LogIndex,
    ) -> Vec<(LogIndex, Leader)>;

    /// Returns the first index from which entries can be read without disk I/O.
    fn in_memory_from(&self, shard: ShardId) -> LogIndex;

    /// Returns the first index that is stored locally. Earlier entries are read from the archive.
    fn first_local(&self, shard: ShardId) -> LogIndex;

    /// Reads and verifies the entries in `range`. Stops at the end of the log, or after the entry that reaches
    /// `bytes_max`.
    fn read(
        &self,
        shard: ShardId,
        range: Range<LogIndex>,
        bytes_max: usize,
    ) -> Result<Vec<LogRow>, StoreError>;

    /// Reads a record that was written by [`WriteTask::Meta`].
    fn meta(&self, shard: ShardId, name: &str) -> Result<Option<Bytes>, StoreError>;

    /// Returns the saved commit index.
    fn committed(&self, shard: ShardId) -> Result<Option<Committed>, StoreError>;

    /// Returns the last applied entry, which is the last one that the event index covers.
    fn applied(&self, shard: ShardId) -> Option<IndexProgress>;

    /// Returns an indexer that continues after the last indexed entry.
    fn indexer(&self, shard: ShardId) -> Indexer;

    /// Returns the indexes of the void entries, whose events have no effect.
    fn void_entries(&self, shard: ShardId) -> Result<Vec<LogIndex>, StoreError>;

    /// Returns the prepares without an outcome. The result omits index updates that are submitted but not yet written,
    /// so it is exact only when the log has just been opened.
    fn prepared(&self, shard: ShardId) -> Result<Vec<Prepared>, StoreError>;

    /// Returns the index of the applied entry that holds an attempt's decision.
    fn decision(&self, shard: ShardId, attempt: Attempt) -> Result<Option<LogIndex>, StoreError>;

    /// Returns the index of the entry that holds an aggregate's newest applied event. After a two-phase commit, that is
    /// the prepare.
    fn newest_event(
        &self,
        shard: ShardId,
        aggregate: &[u8],
    ) -> Result<Option<LogIndex>, StoreError>;

    /// Finds an aggregate's applied events, as [`rotabase_engine::index::Index::runs_at_end`] does.
    fn locate(
        &self,
        _shard: ShardId,
        _aggregate: &[u8],
        _versions: Range<Version>,
        _limit: (Direction, u64),
    ) -> Result<Located, StoreError> {
        Ok(Located::Unindexed)
    }

    /// Submits a write task without blocking.
    fn try_submit(&self, task: WriteTask) -> Result<(), SubmitError>;

    /// Calls `notify` once the write queue may have capacity.
    fn on_capacity(&self, notify: Box<dyn FnOnce() + Send>);

    /// Submits one task for a caller that [`ShardLog::on_capacity`] has notified. A log should accept the task even if
    /// other callers have filled the queue again, so that no shard starves.
    fn submit_after_wait(&self, task: WriteTask) -> Result<(), SubmitError> {
        self.try_submit(task)
    }

    /// Returns the error that has stopped all writes, if any.
    fn failure(&self) -> Option<StoreError>;

    /// Returns whether the disk is too full for new commands. Already decided entries are still written.
    fn is_full(&self) -> bool;

    /// Describes the log corruption that reads have encountered, if any.
    fn corruption(&self) -> Option<String>;

    /// Returns the number of aggregates for which the logs are known to repeat or skip a version.
    fn damaged_aggregates(&self) -> usize {
        0
    }

    /// Returns the approximate total size of the logs, in bytes.
    fn bytes(&self) -> u64;

    /// Returns the number of syncs to disk since the logs were opened.
    fn syncs(&self) -> u64;

    /// Returns the approximate size of one shard's log on disk, in bytes.
    fn shard_bytes(&self, shard: ShardId) -> u64;

    /// Returns the sizes of the log and its derived data.
    fn sizes(&self) -> LogSizes;

    /// Returns the statistics of the aggregate caches.
    fn aggregate_stats(&self) -> AggregateStats;

    /// Returns the usage and the capacity of the block cache, in bytes.
    fn block_cache_bytes(&self) -> (u64, u64);

    /// Frees the disk space of a shard after [`WriteTask::DeleteShard`]. May block.
    fn reclaim(&self, shard: ShardId);

    /// Makes all submitted tasks durable and rejects new ones. May block.
    fn shutdown(&self);
}

/// Reads one entry. A missing entry is a corruption error.
pub(crate) fn read_row(
    log: &dyn ShardLog,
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
    log: &dyn ShardLog,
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
    log: &dyn ShardLog,
    shard: ShardId,
    row: &LogRow,
) -> Result<Option<ResolvedEntry>, StoreError> {
    Ok(resolve_all(log, shard, std::iter::once(row))?.pop().flatten())
}

/// Submits a task and waits until it is durable. `task` builds it from the completion callback.
pub(crate) async fn submit_and_wait(
    log: &dyn ShardLog,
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
pub(crate) async fn submit(log: &dyn ShardLog, task: WriteTask) -> Result<(), StoreError> {
    let mut submitted = log.try_submit(task);
    loop {
        let task = match submitted {
            Ok(()) => return Ok(()),
            Err(SubmitError::Failed(error)) => return Err(error),
            Err(SubmitError::Full(task)) => task,
        };

        wait_for_capacity(log).await?;
        submitted = log.submit_after_wait(*task);
    }
}

async fn wait_for_capacity(log: &dyn ShardLog) -> Result<(), StoreError> {
    let (room, wait) = oneshot::channel();
    log.on_capacity(Box::new(move || {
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
        let mut waiting = pin!(submit(&*log, append(QUIET, 0, 1)));
        assert!(waiting.as_mut().now_or_never().is_none());

        memory.release();
        fill_queue(1);
        assert!(matches!(waiting.now_or_never(), Some(Ok(()))), "the shard lost its turn");

        // The wait admitted only one task.
        assert!(submit(&*log, append(QUIET, 1, 1)).now_or_never().is_none());
        assert_eq!(log.last(QUIET).map(|(index, _)| index), Some(LogIndex(0)));
    }
}
