//! Recovery of orphaned two-phase commits, whose coordinator or preparing leader may be gone.
//!
//! A shard's new leader finds the open prepares in its log ([`crate::leader`]) and lists them as orphans. This module
//! asks the deciding shard for each one's decision. If there is none, that shard logs an abort, so that the transaction
//! cannot commit later. Recovery needs no operator.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rotabase_engine::domain::Domain;
use rotabase_engine::entry::Attempt;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::ShardId;
use tokio::sync::{Notify, oneshot};

use crate::metrics::add;
use crate::node::NodeInner;
use crate::shard::Shard;
use crate::transactions::orders::{CommitDecision, DecisionResponse, IfUndecided, Order};

/// The delay before retrying orphans that could not be resolved.
const RETRY: Duration = Duration::from_millis(50);

/// Resolves orphans as they appear, until the node is closed.
pub(crate) async fn resolve_orphans<D: Domain>(
    node: std::sync::Weak<NodeInner<D>>,
    orphaned: Arc<Notify>,
) {
    loop {
        let left = {
            let Some(node) = node.upgrade() else { return };
            if node.closed.load(Ordering::Acquire) {
                return;
            }
            resolve_all(&node).await
        };
        if left == 0 {
            orphaned.notified().await;
        } else {
            tokio::time::sleep(RETRY).await;
        }
    }
}

/// Tries to resolve every orphan of the node. Returns the number that remain.
async fn resolve_all<D: Domain>(node: &NodeInner<D>) -> usize {
    let mut left = 0;
    if planted::has(Bug::OrphansForgotten) {
        return left;
    }
    for shard in node.shards.iter() {
        let orphans: Vec<_> = {
            let orphans = shard.orphans.lock();
            orphans.iter().map(|(attempt, deciding)| (*attempt, *deciding)).collect()
        };
        for (attempt, deciding) in orphans {
            if resolve(node, &shard, attempt, deciding).await {
                add(&node.metrics.transactions_resolved, 1);
            } else {
                left += 1;
            }
        }
    }
    left
}

/// Fetches one orphan's decision and logs its outcome. Returns whether that succeeded.
async fn resolve<D: Domain>(
    node: &NodeInner<D>,
    shard: &Shard<D>,
    attempt: Attempt,
    deciding: ShardId,
) -> bool {
    let Some(decision) = ask(node, deciding, attempt).await else { return false };
    tracing::info!(shard = shard.id.0, %attempt, commit = decision.commit, "resolved a prepared transaction");
    let (reply, ended) = oneshot::channel();
    shard.order(Order::Conclude { attempt, write: None, decision, reply });
    let ended = ended.await.is_ok_and(|outcome| outcome.receipt().is_some());
    if !ended {
        // The next leader will list it as an orphan again.
        tracing::debug!(shard = shard.id.0, %attempt, "could not resolve a prepared transaction");
    }
    ended
}

async fn ask<D: Domain>(
    node: &NodeInner<D>,
    deciding: ShardId,
    attempt: Attempt,
) -> Option<CommitDecision> {
    if deciding.0 >= node.log.shards() {
        tracing::error!(%attempt, shard = deciding.0, "a transaction refers to a shard that does not exist");
        return None;
    }
    if planted::has(Bug::ResolvedWithoutAsking) {
        return Some(CommitDecision::abort(node.clock.tick()));
    }

    // A locally applied decision is final, so there is no need to ask the leader.
    if let Some(Ok(Some(decision))) = node.shard(deciding).map(|here| here.stored_decision(attempt))
    {
        return Some(decision);
    }
    let (reply, response) = oneshot::channel();
    node.known_leader(deciding)?.order(Order::Decide {
        attempt,
        if_undecided: IfUndecided::Abort,
        reply,
    });
    match response.await {
        Ok(DecisionResponse::Decided { decision, .. }) => Some(decision),
        Ok(DecisionResponse::Refused(_) | DecisionResponse::Unknown) | Err(_) => None,
    }
}
