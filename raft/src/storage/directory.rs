//! On-disk storage for a node, built from the engine's log, group commit writer and aggregate cache.

use std::path::Path;
use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::aggregates::{AGGREGATE_CACHE_BYTES_DEFAULT, Aggregates};
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::index::{DAMAGE_HINT, check_older_index};
use rotabase_engine::log::{Committed, LogOptions, LogStore};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::writer::{LogWriter, OnDue, OnFatal, WriteTask};

use crate::node::read_replica::record_follower;
use crate::node_type::NodeType;
use crate::replica::identity;
use crate::replica::type_config::NodeId;
use crate::storage::shard_log::{ShardLog, submit, submit_and_wait};

/// A node's storage in a data directory.
#[derive(Debug)]
pub struct DirectoryStore {
    log: Arc<ShardLog>,
    aggregate_bytes: usize,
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
            log: Arc::new(ShardLog { store, writer, counters: Mutex::default() }),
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

    /// Returns the logs of the node's shards.
    pub fn shard_log(&self) -> Arc<ShardLog> {
        Arc::clone(&self.log)
    }

    /// Writes all submitted tasks and stops the writer threads.
    pub fn close(&self) {
        self.log.shutdown();
    }

    /// Returns the id of the node that owns the logs, or `None` for new logs or a read replica.
    pub fn node_id(&self) -> Result<Option<NodeId>, StoreError> {
        Ok(identity::recorded(&self.log, ShardId(0))?.map(|(_, node_id)| node_id))
    }

    /// Records `node_id` as the owner of new logs, which fixes the node's id for later starts.
    pub async fn claim(&self, node_id: NodeId) -> Result<(), StoreError> {
        identity::claim(&self.log, ShardId(0), node_id).await.map(|_| ())
    }

    /// Like [`DirectoryStore::claim`], and also records the node's type.
    pub async fn claim_as(&self, node_id: NodeId, node_type: NodeType) -> Result<(), StoreError> {
        node_type.record_in(&self.log).await?;
        self.claim(node_id).await
    }

    /// Records that new logs belong to a read replica, so that they never open as a writable database.
    pub async fn claim_as_replica(&self) -> Result<(), StoreError> {
        record_follower(&self.log).await
    }

    /// Returns the type of the node that owns the logs.
    pub fn node_type(&self) -> Result<NodeType, StoreError> {
        NodeType::of(&self.log)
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

    /// Creates the size-limited aggregate cache of a shard. Its states include all events whose update of the event
    /// index was submitted to the log writer.
    pub(crate) fn aggregates<D: Domain>(&self, shard: ShardId) -> Aggregates<D> {
        let bytes_max = self.aggregate_bytes / usize::from(self.log.shards()).max(1);
        let aggregates = Aggregates::new(shard, Arc::clone(&self.log.writer), bytes_max);
        self.log.counters.lock().insert(shard, aggregates.counters());
        aggregates
    }
}
