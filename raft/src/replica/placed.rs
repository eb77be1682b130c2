//! The metadata records of a write node's replicas, which are created and deleted as votes move.
//!
//! Deleting a replica also deletes its vote, so its id must never be used again. Ids ascend
//! ([`crate::placement::placed_replica_id`]), and the node records the highest one that it has deleted.

use rotabase_engine::db::StoreError;
use rotabase_engine::log::LogStore;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::writer::WriteTask;

use super::records::VOTE;
use super::type_config::ReplicaId;
use crate::codec::{pack, unpack};
use crate::node_type::{NodeType, recorded_node_type};
use crate::storage::shard_log::{ShardLog, submit_and_wait};

/// The name of the record that holds a [`PlacedReplica`]. It exists while the node stores the shard.
pub(crate) const PLACED: &str = "placed_replica";

/// The name of the record that holds the id of the last deleted replica.
const DELETED: &str = "deleted_replica";

/// A write node's replica of one shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct PlacedReplica {
    pub(crate) id: ReplicaId,
    /// The log index of a committed membership that includes the replica. Only a later one can remove it.
    pub(crate) since: LogIndex,
}

/// The recorded replicas of one shard on a write node.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct PlacedRecords {
    pub(crate) stored: Option<PlacedReplica>,
    pub(crate) deleted: Option<ReplicaId>,
}

impl PlacedRecords {
    pub(crate) fn read(log: &ShardLog, shard: ShardId) -> Result<Self, StoreError> {
        let stored = log.meta(shard, PLACED)?.map(|record| unpack(&record)).transpose()?;
        let deleted = log.meta(shard, DELETED)?.map(|record| unpack(&record)).transpose()?;
        Ok(Self {
            stored: stored.map(|(id, since)| PlacedReplica { id: ReplicaId(id), since }),
            deleted: deleted.map(ReplicaId),
        })
    }
}

impl PlacedReplica {
    /// Durably records that the shard's empty log belongs to this replica.
    pub(crate) async fn create(self, log: &ShardLog, shard: ShardId) -> Result<(), StoreError> {
        assert_eq!(log.last(shard), None, "a new replica starts with an empty log");
        let value = pack(&(self.id.0, self.since));
        submit_and_wait(log, |done| WriteTask::Meta { shard, name: PLACED, value, done }).await
    }

    /// Durably deletes the replica, which must be closed. After a crash in between, the replica is still complete.
    pub(crate) async fn delete(self, log: &ShardLog, shard: ShardId) -> Result<(), StoreError> {
        let value = pack(&self.id.0);
        submit_and_wait(log, |done| WriteTask::Meta { shard, name: DELETED, value, done }).await?;
        let records = &[PLACED, VOTE];
        submit_and_wait(log, |done| WriteTask::DeleteShard { shard, records, done }).await
    }
}

/// Returns whether a log holds a replica of `shard`. Only a write node's log lacks some shards.
pub fn stores_shard(log: &LogStore, shard: ShardId) -> Result<bool, StoreError> {
    Ok(recorded_node_type(log)? == NodeType::Full || log.meta(shard, PLACED)?.is_some())
}
