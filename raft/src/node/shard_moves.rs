//! Creates and deletes a write node's replicas as the shards' memberships change.
//!
//! ```text
//! leader       adds a learner ──▶ replicates ──▶ promotes it ··· demotes it ──▶ removes it
//!                    │ committed and announced                                     │ committed and announced
//! write node         └──▶ records the replica's id, opens it                       └──▶ closes it, deletes its rows
//! ```
//!
//! The node acts only on committed memberships, in log order. Each step is atomic on disk, so a crash leaves nothing to
//! resume: the next announcement repeats the decision.
//!
//! # Invariants
//!
//! - A replica is deleted only after a committed membership has removed it. No later quorum depends on its log or vote.
//! - A replica is created only as a learner, and with a higher id than all that this node has deleted. A deleted vote is
//!   therefore never cast again, even after a late announcement.

use std::sync::atomic::Ordering;
use std::sync::{Arc, Weak};
use std::time::Duration;

use rotabase_engine::domain::Domain;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::ShardId;

use super::NodeInner;
use super::open::Common;
use crate::announcements::CommittedMembership;
use crate::error::NodeError;
use crate::replica::placed::{PlacedRecords, PlacedReplica};
use crate::replica::type_config::NodeId;

/// The delay before a failed step is retried.
const RETRY_DELAY: Duration = Duration::from_secs(1);

/// A change to the local replica of a shard.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum MoveStep {
    Create(PlacedReplica),
    Delete(PlacedReplica),
    /// The node votes with a replica that it neither stores nor has deleted. Its disk was restored from a snapshot.
    ReportLoss,
}

/// Returns the next step that brings a shard's records on node `here` in line with a committed membership.
fn next_step(
    records: PlacedRecords,
    membership: &CommittedMembership,
    here: NodeId,
) -> Option<MoveStep> {
    let listed = membership.replicas.iter().find(|replica| replica.node_id == here);
    if let Some(stored) = records.stored {
        let is_removed =
            membership.index > stored.since && listed.is_none_or(|it| it.id != stored.id);
        return is_removed.then_some(MoveStep::Delete(stored));
    }
    let is_new = |id| Some(id) > records.deleted || planted::has(Bug::ReplicaIdReused);
    let new = listed.filter(|it| is_new(it.id))?;
    // Only a learner that has caught up becomes a voter, so this node once stored it.
    if new.is_voter {
        return Some(MoveStep::ReportLoss);
    }
    Some(MoveStep::Create(PlacedReplica { id: new.id, since: membership.index }))
}

/// Follows the announced memberships until the node is closed.
pub(super) async fn follow_memberships<D: Domain>(node: Weak<NodeInner<D>>, common: Common<D>) {
    let Some(mut changes) = node.upgrade().map(|it| it.announcements.membership_changes()) else {
        return;
    };
    loop {
        changes.mark_unchanged();
        let mut has_failed = false;
        {
            let Some(node) = node.upgrade().filter(|it| !it.closed.load(Ordering::Acquire)) else {
                return;
            };
            for shard in (0..node.log.shards()).map(ShardId) {
                if let Err(error) = follow_membership(&node, &common, shard).await {
                    tracing::error!(shard = shard.0, %error, "could not create or delete a replica");
                    has_failed = true;
                }
            }
        }
        if has_failed {
            tokio::time::sleep(RETRY_DELAY).await;
        } else if changes.changed().await.is_err() {
            return;
        }
    }
}

/// Takes all steps that a shard's announced membership requires, and opens the replica if there is one.
async fn follow_membership<D: Domain>(
    node: &NodeInner<D>,
    common: &Common<D>,
    shard: ShardId,
) -> Result<(), NodeError> {
    let Some(membership) = node.announcements.membership(shard) else { return Ok(()) };
    let _changing = node.shards.changing.lock().await;
    while !node.closed.load(Ordering::Acquire) {
        let records = PlacedRecords::read(&node.log, shard)?;
        match (next_step(records, &membership, node.config.node_address.id), records.stored) {
            (Some(MoveStep::Create(replica)), _) => {
                tracing::info!(shard = shard.0, replica = replica.id.0, "creating a replica");
                replica.create(&node.log, shard).await?;
            }
            (Some(MoveStep::Delete(replica)), _) => delete(node, shard, replica).await?,
            (Some(MoveStep::ReportLoss), _) => {
                let leader = node.remote_leader(shard, None).unwrap_or_default();
                node.transport.report_rollback(leader);
                break;
            }
            (None, Some(replica)) if node.shard(shard).is_none() => {
                let (opened, task) = common.open_replica(shard, replica.id).await?;
                node.shards.insert(opened, task);
            }
            (None, _) => break,
        }
    }
    Ok(())
}

/// Stops all tasks that write to a shard, then deletes its rows.
async fn delete<D: Domain>(
    node: &NodeInner<D>,
    shard: ShardId,
    replica: PlacedReplica,
) -> Result<(), NodeError> {
    tracing::info!(shard = shard.0, replica = replica.id.0, "deleting a replica that has moved");
    if let Some((open, task)) = node.shards.remove(shard) {
        open.stopping.store(true, Ordering::Release);
        node.transport.leave(shard, open.replica_id);
        open.group.close(shard).await;
        open.wake.notify_one();
        // A task's panic was already reported.
        let _ = task.await;
        open.apply_gate.close().await;
        open.reservations.refuse_waiting();
        open.row_locks.refuse_waiting();
    }
    replica.delete(&node.log, shard).await?;
    node.feed.reset(shard);
    let log = Arc::clone(&node.log);
    if let Err(error) = crate::runtime::spawn_blocking(move || log.reclaim(shard)).await {
        tracing::warn!(shard = shard.0, %error, "could not free the disk space of a deleted replica");
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use rotabase_engine::position::LogIndex;

    use super::*;
    use crate::announcements::AnnouncedReplica;
    use crate::replica::type_config::ReplicaId;

    const HERE: NodeId = NodeId(4);

    fn placed(id: u64, since: u64) -> PlacedReplica {
        PlacedReplica { id: ReplicaId(id), since: LogIndex(since) }
    }

    /// Returns the step for a membership at `index` that lists this node with the given id and vote.
    fn step(records: PlacedRecords, index: u64, listed: Option<(u64, bool)>) -> Option<MoveStep> {
        let replica =
            |(id, is_voter)| AnnouncedReplica { id: ReplicaId(id), node_id: HERE, is_voter };
        let replicas = listed.map(replica).into_iter().collect();
        next_step(records, &CommittedMembership { index: LogIndex(index), replicas }, HERE)
    }

    #[test]
    fn only_a_later_membership_deletes_a_replica() {
        let records = PlacedRecords { stored: Some(placed(7, 20)), deleted: None };
        assert_eq!(step(records, 19, None), None);
        assert_eq!(step(records, 19, Some((6, true))), None);
        assert_eq!(step(records, 21, Some((7, false))), None);
        for listed in [None, Some((8, false))] {
            assert_eq!(step(records, 21, listed), Some(MoveStep::Delete(placed(7, 20))));
        }
    }

    #[test]
    fn deleted_or_lost_replica_is_never_created_again() {
        let records = PlacedRecords { stored: None, deleted: Some(ReplicaId(7)) };
        assert_eq!(step(records, 20, Some((7, false))), None);
        assert_eq!(step(records, 10, Some((6, false))), None);
        assert_eq!(step(records, 30, Some((8, true))), Some(MoveStep::ReportLoss));
        assert_eq!(step(records, 20, Some((7, true))), None);
        assert_eq!(step(records, 30, Some((8, false))), Some(MoveStep::Create(placed(8, 30))));
    }
}
