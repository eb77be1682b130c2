//! The metadata records that identify the replica and node to which a shard's log belongs.

use rotabase_engine::db::StoreError;
use rotabase_engine::position::ShardId;
use rotabase_engine::writer::WriteTask;

use super::records;
use super::type_config::{NodeId, ReplicaId};
use crate::placement::first_replica_id;
use crate::storage::shard_log::{ShardLog, submit_and_wait};

/// The name of the per-shard record with the replica and node ids. Read replicas have none.
const REPLICA: &str = "replica";

/// Returns the replica and node that own a shard's log, or `None` for a new log or a read replica.
pub(crate) fn recorded(
    log: &ShardLog,
    shard: ShardId,
) -> Result<Option<(ReplicaId, NodeId)>, StoreError> {
    log.meta(shard, REPLICA)?.map(|record| records::decode_replica(&record)).transpose()
}

/// Records that a shard's log belongs to the first replica of `node_id`, and returns that replica's id.
pub(crate) async fn claim(
    log: &ShardLog,
    shard: ShardId,
    node_id: NodeId,
) -> Result<ReplicaId, StoreError> {
    let replica = first_replica_id(node_id, shard);
    let value = records::encode_replica(replica, node_id);
    submit_and_wait(log, |done| WriteTask::Meta { shard, name: REPLICA, value, done }).await?;
    Ok(replica)
}
