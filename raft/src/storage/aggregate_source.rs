//! The traits through which a node opens its logs and a leader loads aggregates.

use std::fmt::Debug;
use std::sync::Arc;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::position::{Position, ShardId, Version};

use crate::storage::shard_log::ShardLog;

/// A size-limited cache of one shard's aggregates. Their states include all events whose update of the event index
/// was submitted to the log writer.
pub trait AggregateSource<D: Domain>: Debug + Send + 'static {
    /// Returns an aggregate's state and version. May read from disk.
    fn load(&mut self, id: &D::Id) -> Result<(&D::State, Version), StoreError>;

    /// Caches aggregates for [`AggregateSource::load`], except damaged ones. May read from disk.
    fn load_all(&mut self, ids: &[D::Id]) -> Result<(), StoreError> {
        ids.iter().try_for_each(|id| match self.load(id).map(drop) {
            Err(_) if self.is_damaged(id) => Ok(()),
            loaded => loaded,
        })
    }

    /// Caches an aggregate for [`AggregateSource::load`] if that needs no disk I/O. Returns whether it is cached.
    fn load_without_disk(&mut self, id: &D::Id) -> Result<bool, StoreError>;

    /// Moves out the state that [`AggregateSource::load`] just returned, to be changed and [put] back. A load in the
    /// meantime reads it again from storage.
    ///
    /// [put]: AggregateSource::put
    fn lend(&mut self, id: &D::Id) -> Result<D::State, StoreError>;

    /// Caches a state whose events are all applied.
    fn put(&mut self, id: &D::Id, state: D::State, version: Version);

    /// Returns whether an aggregate cannot be loaded because the log repeats or skips one of its versions.
    fn is_damaged(&mut self, _id: &D::Id) -> bool {
        false
    }

    /// Empties the cache.
    fn clear(&mut self);
}

/// The storage of one node.
pub trait Store<D: Domain>: Debug + Send + Sync + 'static {
    /// Returns the logs of the node's shards.
    fn log(&self) -> Arc<dyn ShardLog>;

    /// Creates the aggregate cache of a shard.
    fn aggregates(&self, shard: ShardId) -> Box<dyn AggregateSource<D>>;

    /// Returns an aggregate's state and version just before an applied position. May read from disk. The default fails,
    /// which leaves the outcome of a write without a response unknown.
    fn state_before(
        &self,
        _shard: ShardId,
        _id: &D::Id,
        _position: Position,
    ) -> Result<(D::State, Version), StoreError> {
        Err(StoreError::Incompatible("the store cannot read earlier states".to_owned()))
    }
}
