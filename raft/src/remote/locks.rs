//! A request for row locks: how it reaches a shard's leader, and how that leader responds.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::domain::Domain;
use rotabase_engine::position::{LogIndex, ShardId};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::message::LeaderRequest;
use super::{LeaderHandle, RemoteLeader};
use crate::encoding::milliseconds;
use crate::error::WriteError;
use crate::leader::votes::Votes;
use crate::node::Node;
use crate::node::barrier::Barrier;
use crate::row_locks::{LockError, LockRequest, Locked, WaitEnd};
use crate::shard::Shard;

type LockResult<D> = Result<LockResponse, LockError<D>>;

/// A leader's response to a lock request. A grant describes the shard's [`crate::WritesInFlight`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum LockResponse {
    Reserved,
    Proposed,
    Committed(LogIndex),
    /// Nothing was locked. The requester must ask again after this time.
    Postponed(#[serde(with = "milliseconds")] Duration),
}

/// The position that a leader returns with a grant.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum AfterGrant {
    Nothing,
    /// One that covers the writes in flight to the rows, without a proof of leadership.
    Position,
    /// The same with a proof, if the rows are free. The sender must have read its votes after the statement began.
    Barrier(Votes),
}

impl<D: Domain> LeaderHandle<D> {
    /// Requests locks on behalf of `node`.
    pub(crate) async fn lock(
        &self,
        node: &Node<D>,
        request: LockRequest<D>,
        then: AfterGrant,
    ) -> LockResult<D> {
        match self {
            Self::Local(shard) => {
                lock_locally(node.clone(), Arc::clone(shard), request, then).await
            }
            Self::Remote(leader) => leader.lock(request, then).await,
        }
    }

    /// Cancels a transaction's queued lock requests and, unless `only_waits` is set, releases its locks.
    pub(crate) fn unlock(&self, transaction: Uuid, only_waits: bool) {
        match self {
            Self::Local(shard) => shard.unlock_rows(transaction, only_waits),
            Self::Remote(leader) => {
                let shard = leader.shard;
                // The message is lost only if the connection closes, which also releases the locks.
                leader.notify(&LeaderRequest::<D>::Unlock { shard, transaction, only_waits });
            }
        }
    }
}

impl RemoteLeader {
    async fn lock<D: Domain>(&self, request: LockRequest<D>, then: AfterGrant) -> LockResult<D> {
        let shard = self.shard;
        let asked = self.ask::<D, _>(&LeaderRequest::Lock { shard, request, then });
        asked.await.unwrap_or_else(|_| Err(unavailable(shard)))
    }
}

/// Enters a request into a local lock table at once, so that a later unlock cannot overtake it. The returned future waits
/// for the response.
pub(super) fn lock_locally<D: Domain>(
    node: Node<D>,
    shard: Arc<Shard<D>>,
    request: LockRequest<D>,
    mut then: AfterGrant,
) -> impl Future<Output = LockResult<D>> + Send + use<D> {
    let ids: BTreeSet<D::Id> = request.rows.iter().map(|lock| lock.row.0.clone()).collect();
    let mut ids = Vec::from_iter(ids);
    let locked = shard.lock_rows(request);

    async move {
        match locked.ok_or_else(|| unavailable(shard.id))? {
            Locked::Granted => {}
            Locked::Waiting(end) => match end.await.map_err(|_| unavailable(shard.id))? {
                // The votes are older than the former holder's commit, which a later leader may have stored.
                WaitEnd::Granted if matches!(then, AfterGrant::Barrier(_)) => {
                    then = AfterGrant::Nothing;
                }
                WaitEnd::Granted => {}
                WaitEnd::Deadlocked => return Err(LockError::Deadlock),
            },
            Locked::Postponed(delay) => return Ok(LockResponse::Postponed(delay)),
            Locked::Busy(numbers) => {
                // A deposed leader may still list the locks of a transaction that has ended.
                let proof = Box::pin(shard.prove_leadership(&Votes::default())).await;
                return Err(proof.map_or_else(LockError::Unreachable, |_| LockError::Busy(numbers)));
            }
            Locked::Full => return Err(LockError::Full),
        }

        // A write that reserves from now on is decided after the grant, and meets the locks.
        if shard.reservations.has_writer(&ids) {
            return Ok(LockResponse::Reserved);
        }

        let passed = match then {
            AfterGrant::Nothing => return Ok(LockResponse::Proposed),
            AfterGrant::Position => {
                // The home shard also locks the rows of other shards.
                ids.retain(|id| node.shard_of(id) == shard.id);
                if ids.is_empty() {
                    return Ok(LockResponse::Committed(LogIndex::default()));
                }
                Box::pin(node.position_after_locking(&shard, ids)).await
            }
            AfterGrant::Barrier(votes) => {
                let barrier = Barrier::after_locking(ids);
                let passed = Box::pin(node.pass_locally(&[shard.id], &barrier, None, &votes)).await;
                passed.map(|indexes| indexes[0])
            }
        };
        // After a failure, the requester's own barrier finds the next leader or reports the error.
        Ok(passed.map_or(LockResponse::Proposed, LockResponse::Committed))
    }
}

pub(super) fn unavailable<D: Domain>(shard: ShardId) -> LockError<D> {
    LockError::Unreachable(WriteError::Unavailable { shard })
}
