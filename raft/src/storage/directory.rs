//! On-disk storage for a node, built from the engine's log, group commit writer and aggregate cache.

use std::collections::BTreeMap;
use std::ops::Range;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;
use parking_lot::Mutex;
use rotabase_engine::aggregates::{
    AGGREGATE_CACHE_BYTES_DEFAULT, AggregateCounters, AggregateStats, Aggregates,
};
use rotabase_engine::db::{Direction, StoreError};
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::Attempt;
use rotabase_engine::feed::Located;
use rotabase_engine::index::{DAMAGE_HINT, IndexProgress, Indexer, Prepared, check_older_index};
use rotabase_engine::log::{Committed, Leader, LogOptions, LogRow, LogSizes, LogStore};
use rotabase_engine::position::{LogIndex, Position, ShardId, Version};
use rotabase_engine::writer::{LogWriter, OnDue, OnFatal, SubmitError, WriteTask};

use crate::node::read_replica::record_follower;
use crate::node_type::NodeType;
use crate::replica::identity;
use crate::replica::type_config::NodeId;
use crate::storage::aggregate_source::{AggregateSource, Store};
use crate::storage::shard_log::{ShardLog, submit, submit_and_wait};

/// A node's storage in a data directory.
#[derive(Debug)]
pub struct DirectoryStore {
    log: Arc<DirectoryLog>,
    aggregate_bytes: usize,
}

#[derive(Debug)]
struct DirectoryLog {
    store: Arc<LogStore>,
    writer: Arc<LogWriter>,
    /// The counters of each shard's aggregate cache.
    counters: Mutex<BTreeMap<ShardId, Arc<AggregateCounters>>>,
}

impl DirectoryStore {
    /// Opens the directory. `on_fatal` is called if a write or sync fails. Nothing is acknowledged after that, and the
    /// process must exit, because the disk's contents are unknown.
    pub fn open(
        path: &Path,
        options: &LogOptions,
        on_fatal: OnFatal,
    ) -> Result<Arc<Self>, StoreError> {
        let store = LogStore::open(path, options)?;
        if let Some(torn) = store.torn_tail() {
            tracing::warn!("{torn}");
        }
        // The database may well be usable with a corrupt old entry.
        if let Err(error) = check_older_index(&store) {
            tracing::warn!(%error, "could not check the log for repeated versions");
        }

        let writer = LogWriter::start(Arc::clone(&store), on_fatal)?;
        let opened = Self::with(store, writer);

        let aggregates = opened.log.damaged_aggregates();
        if aggregates > 0 {
            tracing::error!(aggregates, hint = DAMAGE_HINT, "the log has damaged aggregates");
        }
        Ok(opened)
    }

    /// Opens the directory without writer threads. The caller must step [`DirectoryStore::writer`] whenever `on_due` is
    /// called.
    pub fn stepped(
        path: &Path,
        options: &LogOptions,
        on_fatal: OnFatal,
        on_due: OnDue,
    ) -> Result<Arc<Self>, StoreError> {
        let store = LogStore::open(path, options)?;
        let writer = LogWriter::stepped_when_due(Arc::clone(&store), on_fatal, on_due);
        Ok(Self::with(store, writer))
    }

    fn with(store: Arc<LogStore>, writer: Arc<LogWriter>) -> Arc<Self> {
        Arc::new(Self {
            log: Arc::new(DirectoryLog { store, writer, counters: Mutex::default() }),
            aggregate_bytes: AGGREGATE_CACHE_BYTES_DEFAULT,
        })
    }

    /// Returns the writer through which all log writes go.
    pub fn writer(&self) -> &Arc<LogWriter> {
        &self.log.writer
    }

    /// Returns a store on the same log whose aggregate caches use at most `bytes` in total.
    #[must_use]
    pub fn with_aggregate_bytes(&self, bytes: usize) -> Arc<Self> {
        Arc::new(Self { log: Arc::clone(&self.log), aggregate_bytes: bytes })
    }

    /// Returns the logs as a [`ShardLog`].
    pub fn shard_log(&self) -> Arc<dyn ShardLog> {
        Arc::<DirectoryLog>::clone(&self.log)
    }

    /// Writes all submitted tasks and stops the writer threads.
    pub fn close(&self) {
        self.log.shutdown();
    }

    /// Returns the id of the node that owns the logs, or `None` for new logs or a read replica.
    pub fn node_id(&self) -> Result<Option<NodeId>, StoreError> {
        Ok(identity::recorded(&*self.log, ShardId(0))?.map(|(_, node_id)| node_id))
    }

    /// Records `node_id` as the owner of new logs, which fixes the node's id for later starts.
    pub async fn claim(&self, node_id: NodeId) -> Result<(), StoreError> {
        identity::claim(&*self.log, ShardId(0), node_id).await.map(|_| ())
    }

    /// Like [`DirectoryStore::claim`], and also records the node's type.
    pub async fn claim_as(&self, node_id: NodeId, node_type: NodeType) -> Result<(), StoreError> {
        node_type.record_in(&*self.log).await?;
        self.claim(node_id).await
    }

    /// Records that new logs belong to a read replica, so that they never open as a writable database.
    pub async fn claim_as_replica(&self) -> Result<(), StoreError> {
        record_follower(&*self.log).await
    }

    /// Returns the type of the node that owns the logs.
    pub fn node_type(&self) -> Result<NodeType, StoreError> {
        NodeType::of(&*self.log)
    }

    /// Returns whether the logs have neither an owner nor any entries.
    pub fn is_new(&self) -> Result<bool, StoreError> {
        let shards = (0..self.log.shards()).map(ShardId);
        Ok(self.node_id()?.is_none() && shards.into_iter().all(|it| self.log.last(it).is_none()))
    }

    /// Raises the saved commit indexes to entries that are known to be committed. The shards must not be running.
    pub async fn record_committed(
        &self,
        entries: &[(ShardId, LogIndex)],
    ) -> Result<(), StoreError> {
        let log = &*self.log;
        let mut is_raised = false;
        for &(shard, index) in entries {
            if log.committed(shard)?.is_none_or(|saved| saved.index < index)
                && let Some(leader) = log.leader_at(shard, index)
            {
                submit(log, WriteTask::Committed(shard, Committed { index, leader })).await?;
                is_raised = true;
            }
        }
        if is_raised {
            submit_and_wait(log, WriteTask::Sync).await?;
        }
        Ok(())
    }

    /// Returns the engine's log, for verification, rebuilding and reading past aggregate states.
    pub fn log_store(&self) -> &Arc<LogStore> {
        &self.log.store
    }
}

impl<D: Domain> Store<D> for DirectoryStore {
    fn log(&self) -> Arc<dyn ShardLog> {
        self.shard_log()
    }

    fn aggregates(&self, shard: ShardId) -> Box<dyn AggregateSource<D>> {
        let bytes_max = self.aggregate_bytes / usize::from(self.log.shards()).max(1);
        let aggregates = Aggregates::new(shard, Arc::clone(&self.log.writer), bytes_max);
        self.log.counters.lock().insert(shard, aggregates.counters());
        Box::new(aggregates)
    }

    fn state_before(
        &self,
        shard: ShardId,
        id: &D::Id,
        position: Position,
    ) -> Result<(D::State, Version), StoreError> {
        rotabase_engine::aggregates::state_before::<D>(&self.log.store, shard, id, position)
    }
}

impl<D: Domain> AggregateSource<D> for Aggregates<D> {
    fn load(&mut self, id: &D::Id) -> Result<(&D::State, Version), StoreError> {
        Self::load(self, id).map(|loaded| (loaded.state, loaded.version))
    }

    fn load_all(&mut self, ids: &[D::Id]) -> Result<(), StoreError> {
        Self::load_all(self, ids)
    }

    fn load_without_disk(&mut self, id: &D::Id) -> Result<bool, StoreError> {
        Self::load_without_disk(self, id)
    }

    fn lend(&mut self, id: &D::Id) -> Result<D::State, StoreError> {
        Self::lend(self, id)
    }

    fn put(&mut self, id: &D::Id, state: D::State, version: Version) {
        Self::put(self, id, state, version);
    }

    fn is_damaged(&mut self, id: &D::Id) -> bool {
        Self::is_damaged(self, id)
    }

    fn clear(&mut self) {
        Self::clear(self);
    }
}

impl ShardLog for DirectoryLog {
    fn corruption(&self) -> Option<String> {
        self.store.corruption().map(str::to_owned)
    }

    fn shards(&self) -> u16 {
        self.store.identity().shards
    }

    fn last(&self, shard: ShardId) -> Option<(LogIndex, Leader)> {
        self.store.last(shard)
    }

    fn leader_at(&self, shard: ShardId, index: LogIndex) -> Option<Leader> {
        self.store.leader_at(shard, index)
    }

    fn last_of_each_leader(
        &self,
        shard: ShardId,
        from: LogIndex,
        to: LogIndex,
    ) -> Vec<(LogIndex, Leader)> {
        self.store.last_of_each_leader(shard, from, to)
    }

    fn in_memory_from(&self, shard: ShardId) -> LogIndex {
        self.store.in_memory_from(shard)
    }

    fn first_local(&self, shard: ShardId) -> LogIndex {
        self.store.first(shard)
    }

    fn read(
        &self,
        shard: ShardId,
        range: Range<LogIndex>,
        bytes_max: usize,
    ) -> Result<Vec<LogRow>, StoreError> {
        self.store.read(shard, range, bytes_max)
    }

    fn meta(&self, shard: ShardId, name: &str) -> Result<Option<Bytes>, StoreError> {
        self.store.meta(shard, name)
    }

    fn committed(&self, shard: ShardId) -> Result<Option<Committed>, StoreError> {
        self.store.committed(shard)
    }

    fn applied(&self, shard: ShardId) -> Option<IndexProgress> {
        self.store.index().applied(shard)
    }

    fn indexer(&self, shard: ShardId) -> Indexer {
        self.store.index().indexer(shard)
    }

    fn damaged_aggregates(&self) -> usize {
        self.store.shards().map(|shard| self.store.index().damaged(shard).len()).sum()
    }

    fn void_entries(&self, shard: ShardId) -> Result<Vec<LogIndex>, StoreError> {
        self.store.index().void_entries(shard)
    }

    fn prepared(&self, shard: ShardId) -> Result<Vec<Prepared>, StoreError> {
        self.store.index().prepared(shard)
    }

    fn decision(&self, shard: ShardId, attempt: Attempt) -> Result<Option<LogIndex>, StoreError> {
        self.store.index().decision(shard, attempt)
    }

    fn newest_event(
        &self,
        shard: ShardId,
        aggregate: &[u8],
    ) -> Result<Option<LogIndex>, StoreError> {
        Ok(self.store.index().newest_run(shard, aggregate)?.map(|run| run.index))
    }

    fn locate(
        &self,
        shard: ShardId,
        aggregate: &[u8],
        versions: Range<Version>,
        limit: (Direction, u64),
    ) -> Result<Located, StoreError> {
        let index = self.store.index();
        let runs = index.runs_at_end(shard, aggregate, versions, limit)?;

        // The indexer marks an aggregate before it replaces a run, so this check must be last.
        if index.is_damaged(shard, aggregate) {
            return Ok(Located::Unindexed);
        }
        Ok(Located::Runs(shard, runs))
    }

    fn try_submit(&self, task: WriteTask) -> Result<(), SubmitError> {
        self.writer.try_submit(task)
    }

    fn on_capacity(&self, notify: Box<dyn FnOnce() + Send>) {
        self.writer.on_capacity(notify);
    }

    fn submit_after_wait(&self, task: WriteTask) -> Result<(), SubmitError> {
        self.writer.submit_after_wait(task).map_err(SubmitError::Failed)
    }

    fn failure(&self) -> Option<StoreError> {
        self.writer.failure()
    }

    fn is_full(&self) -> bool {
        self.store.is_full()
    }

    fn aggregate_stats(&self) -> AggregateStats {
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

    fn sizes(&self) -> LogSizes {
        self.store.sizes()
    }

    fn block_cache_bytes(&self) -> (u64, u64) {
        self.store.block_cache_bytes()
    }

    fn shard_bytes(&self, shard: ShardId) -> u64 {
        self.store.shard_bytes(shard)
    }

    fn syncs(&self) -> u64 {
        self.writer.syncs()
    }

    fn bytes(&self) -> u64 {
        self.store.bytes()
    }

    fn reclaim(&self, shard: ShardId) {
        self.counters.lock().remove(&shard);
        self.store.reclaim_shard(shard);
    }

    fn shutdown(&self) {
        self.writer.shutdown();
        if self.writer.failure().is_none()
            && let Err(error) = self.store.flush()
        {
            // No data is lost, because derived data is recomputed at the next start.
            tracing::warn!(%error, "could not flush the storage engine");
        }
    }
}
