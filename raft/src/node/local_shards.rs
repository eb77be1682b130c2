//! The table of the shards that a node stores. It changes at run time only on a write node.

use std::collections::BTreeMap;
use std::sync::Arc;

use parking_lot::{Mutex, RwLock};
use rotabase_engine::domain::Domain;
use rotabase_engine::position::ShardId;
use tokio::task::JoinHandle;

use crate::leader::LeaderTask;
use crate::shard::Shard;

/// The open shards of a node, with their leader tasks.
#[derive(Debug)]
pub(crate) struct LocalShards<D: Domain> {
    slots: Vec<RwLock<Option<Arc<Shard<D>>>>>,
    tasks: Mutex<BTreeMap<ShardId, JoinHandle<()>>>,
    /// Held while a shard is opened or deleted, and by the node's shutdown.
    pub(super) changing: tokio::sync::Mutex<()>,
}

impl<D: Domain> LocalShards<D> {
    /// Creates an empty table for a database with `count` shards.
    pub(super) fn new(count: u16) -> Self {
        let slots = (0..count).map(|_| RwLock::new(None)).collect();
        Self { slots, tasks: Mutex::default(), changing: tokio::sync::Mutex::new(()) }
    }

    /// Returns a shard, or `None` if this node does not store it.
    pub(crate) fn get(&self, shard: ShardId) -> Option<Arc<Shard<D>>> {
        self.slots.get(usize::from(shard.0))?.read().clone()
    }

    /// Iterates over the stored shards in ascending order.
    pub(crate) fn iter(&self) -> impl Iterator<Item = Arc<Shard<D>>> + '_ {
        self.slots.iter().filter_map(|slot| slot.read().clone())
    }

    /// Adds a shard and spawns its leader task.
    pub(super) fn insert(&self, shard: Arc<Shard<D>>, task: LeaderTask<D>) {
        let id = shard.id;
        self.tasks.lock().insert(id, crate::runtime::spawn(task.run()));
        *self.slots[usize::from(id.0)].write() = Some(shard);
    }

    /// Removes a shard. Returns it with its leader task, both of which are still running.
    pub(super) fn remove(&self, shard: ShardId) -> Option<(Arc<Shard<D>>, JoinHandle<()>)> {
        let removed = self.slots[usize::from(shard.0)].write().take();
        removed.zip(self.tasks.lock().remove(&shard))
    }

    /// Takes the handles of all leader tasks, for a shutdown.
    pub(super) fn take_tasks(&self) -> Vec<JoinHandle<()>> {
        std::mem::take(&mut *self.tasks.lock()).into_values().collect()
    }
}
