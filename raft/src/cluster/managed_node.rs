//! The operations that cluster management performs on the control node and the data node.

use std::fmt::Debug;
use std::sync::atomic::Ordering;
use std::time::Duration;

use futures::FutureExt as _;
use openraft::base::BoxFuture;
use rotabase_engine::domain::Domain;
use rotabase_engine::position::{LogIndex, ShardId};

use super::control::ClusterState;
use super::transfer_backoff::TransferReason;
use super::voter_placement::Voters;
use super::{ClusterNetwork, LoggedRows, leader_affinity, logged_rows, manager};
use crate::node::Node;
use crate::replica::type_config::NodeId;
use crate::shard::ShardStatus;

/// How long a node may take to catch up. It outlasts an election.
const CATCH_UP_TIMEOUT: Duration = Duration::from_secs(6);

/// Reports whether the placement that a leader is about to act on is still the cluster's.
pub(crate) type ConfirmPlacement<'a> = dyn Fn() -> BoxFuture<'a, bool> + Sync + 'a;

/// The domain-independent interface through which the cluster manages the control node and the data node.
pub(crate) trait ManagedNode: Debug + Send + Sync + 'static {
    /// Attempts one membership step in each locally led shard, toward the target voters in `voters`. Returns whether
    /// any step was due.
    fn reconcile<'a, 'c: 'a>(
        &'a self,
        state: &'a ClusterState,
        voters: &'a [Voters],
        write_nodes: &'a Voters,
        network: &'a dyn ClusterNetwork,
        confirm: &'a ConfirmPlacement<'c>,
    ) -> BoxFuture<'a, bool>;

    /// Transfers one leadership to a node not in `unfit`, if that improves the balance. Returns whether it did. A node
    /// with most of the writes requests leaderships instead.
    fn balance<'a>(
        &'a self,
        voters: &'a [Voters],
        unfit: &'a [NodeId],
        network: &'a dyn ClusterNetwork,
    ) -> BoxFuture<'a, bool>;

    /// Transfers the leaderships of `node_id` to other reachable voters, where possible.
    fn transfer_from<'a>(
        &'a self,
        node_id: NodeId,
        network: &'a dyn ClusterNetwork,
    ) -> BoxFuture<'a, ()>;

    /// Transfers this node's leaderships to reachable voters not in `unfit`.
    fn transfer_leadership<'a>(
        &'a self,
        unfit: &'a [NodeId],
        network: &'a dyn ClusterNetwork,
    ) -> BoxFuture<'a, ()>;

    /// Waits until the node has applied all entries that are committed in the shards that it stores.
    fn catch_up(&self) -> BoxFuture<'_, Result<(), String>>;

    /// Returns whether the node's disk is full.
    fn is_full(&self) -> bool;

    /// Makes the node reject commands and strong reads, because it is no longer a member.
    fn retire(&self);

    /// Sets the members to which the node announces the shards that it leads.
    fn announce_to(&self, members: Vec<NodeId>);

    /// Transfers a shard's leadership to node `to`.
    fn transfer(&self, shard: ShardId, to: NodeId) -> BoxFuture<'_, Result<(), String>>;

    /// Returns the status of each shard.
    fn status(&self) -> Vec<ShardStatus>;

    /// Reads a shard's log entries starting at `from`, for a member that is repairing its log.
    fn rows(&self, shard: ShardId, from: LogIndex) -> BoxFuture<'_, Result<LoggedRows, String>>;
}

impl<D: Domain> ManagedNode for Node<D> {
    fn reconcile<'a, 'c: 'a>(
        &'a self,
        state: &'a ClusterState,
        voters: &'a [Voters],
        write_nodes: &'a Voters,
        network: &'a dyn ClusterNetwork,
        confirm: &'a ConfirmPlacement<'c>,
    ) -> BoxFuture<'a, bool> {
        let here = self.inner.config.node_address.id;
        let reaches = move |node_id| node_id == here || network.reaches(node_id);
        self.inner.transfers.observe(|shard| self.inner.shard_status(shard), reaches);
        manager::reconcile(self, state, voters, write_nodes, reaches, confirm).boxed()
    }

    fn balance<'a>(
        &'a self,
        voters: &'a [Voters],
        unfit: &'a [NodeId],
        network: &'a dyn ClusterNetwork,
    ) -> BoxFuture<'a, bool> {
        let can_lead = |node_id| network.reaches(node_id) && !unfit.contains(&node_id);
        async move {
            !leader_affinity::attract(self, voters).await
                && manager::balance(self, voters, can_lead).await
        }
        .boxed()
    }

    fn transfer_leadership<'a>(
        &'a self,
        unfit: &'a [NodeId],
        network: &'a dyn ClusterNetwork,
    ) -> BoxFuture<'a, ()> {
        async move {
            let here = self.inner.config.node_address.id;
            for status in Self::status(self) {
                let leads = status.leader.is_some_and(|leader| leader.id == here);
                let can_lead = |it: &NodeId| {
                    *it != here
                        && network.reaches(*it)
                        && !unfit.contains(it)
                        && self.inner.transfers.allows(*it, TransferReason::Required)
                };
                let other = status.voters.into_iter().find(can_lead);

                if leads
                    && let Some(other) = other
                    && let Err(error) = self.transfer_local(status.shard, other).await
                {
                    tracing::info!(
                        shard = status.shard.0,
                        %error,
                        "could not transfer leadership of a shard"
                    );
                }
            }
        }
        .boxed()
    }

    fn catch_up(&self) -> BoxFuture<'_, Result<(), String>> {
        self.catch_up_within(CATCH_UP_TIMEOUT).boxed()
    }

    fn is_full(&self) -> bool {
        self.inner.log.store.is_full()
    }

    fn announce_to(&self, members: Vec<NodeId>) {
        self.inner.announcements.set_recipients(members);
    }

    fn retire(&self) {
        self.inner.removed.store(true, Ordering::Release);
    }

    fn transfer_from<'a>(
        &'a self,
        node_id: NodeId,
        network: &'a dyn ClusterNetwork,
    ) -> BoxFuture<'a, ()> {
        async move {
            for status in Self::status(self) {
                let led = status.leader.is_some_and(|leader| leader.id == node_id);
                let here = self.inner.config.node_address.id;
                let there = |it: &NodeId| *it == here || network.reaches(*it);
                let mut others = status.voters.into_iter().filter(|voter| *voter != node_id);
                let other = others.find(there);
                if led
                    && let Some(other) = other
                    && let Err(error) = self.transfer_leader(status.shard, other).await
                {
                    tracing::info!(
                        shard = status.shard.0,
                        %error,
                        "could not transfer leadership of a shard"
                    );
                }
            }
        }
        .boxed()
    }

    fn transfer(&self, shard: ShardId, to: NodeId) -> BoxFuture<'_, Result<(), String>> {
        async move {
            if shard.0 >= self.shards() {
                return Err(format!("shard {shard} does not exist"));
            }
            self.transfer_leader(shard, to).await.map_err(|error| {
                let status = &Self::status(self)[usize::from(shard.0)];
                if status.leader.is_some() && !status.voters.contains(&to) {
                    format!("node {to} is not a voter of shard {shard}")
                } else {
                    error.to_string()
                }
            })
        }
        .boxed()
    }

    fn status(&self) -> Vec<ShardStatus> {
        Self::status(self)
    }

    fn rows(&self, shard: ShardId, from: LogIndex) -> BoxFuture<'_, Result<LoggedRows, String>> {
        logged_rows::logged_rows(self, shard, from).boxed()
    }
}
