//! Starts elections immediately when a leader's process exits, without waiting for the election timeout.
//!
//! If a previously connected node refuses connections, its process has ended. A voter that observes this drops the
//! leader's lease and starts a pre-vote. Voters that still receive heartbeats reject the pre-vote, so a minority cannot
//! depose a leader. Voters that have not yet noticed the exit also reject it, so it is repeated for a while. If all
//! attempts fail, the normal election timeout applies.
//!
//! The transport detects the exit. This module only reacts to it.

use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use openraft::async_runtime::watch::WatchReceiver;
use openraft::raft::TransferLeaderRequest;
use rotabase_engine::domain::Domain;

use crate::node::NodeInner;
use crate::replica::type_config::{NodeId, ReplicaId, Vote};
use crate::shard::Shard;

/// The maximum number of pre-vote attempts.
const ATTEMPTS: u32 = 20;

/// The pause between attempts. All attempts together take about one election timeout.
const PAUSE: Duration = Duration::from_millis(25);

/// A leader whose process has exited, and the vote under which it led.
#[derive(Clone, Debug, PartialEq, Eq)]
struct ExitedLeader {
    leader: ReplicaId,
    vote: Vote,
}

/// Starts an election in each shard led by `node_id`, whose process has exited. Returns when each has a new leader or
/// term, or has run out of attempts.
pub(crate) async fn elect_early<D: Domain>(node: Arc<NodeInner<D>>, node_id: NodeId) {
    let led = node.shards.iter().filter_map(|shard| Some((led_by(&shard, node_id)?, shard)));
    // An attempt must not restart the pre-vote before the responses to the previous one can arrive.
    let pause = PAUSE + node.config.timing.extra_round_trip();
    let fitness = led.map(|(lost, shard)| stand(shard, node_id, lost, pause));
    let fitness: Vec<_> = fitness.collect();
    drop(node);
    join_all(fitness).await;
}

/// Returns the shard's leader if it is on `node_id` and the local replica is a running voter.
fn led_by<D: Domain>(shard: &Shard<D>, node_id: NodeId) -> Option<ExitedLeader> {
    let is_running = !shard.group.has_ended();
    let metrics = shard.group.raft()?.server_metrics();
    let metrics = metrics.borrow_watched();
    let membership = metrics.membership_config.membership();
    let leader = metrics.current_leader?;
    let is_there = membership.get_node(&leader)?.id == node_id;
    let votes = membership.voter_ids().any(|voter| voter == shard.replica_id);
    (is_there && votes && is_running).then(|| ExitedLeader { leader, vote: metrics.vote })
}

async fn stand<D: Domain>(
    shard: Arc<Shard<D>>,
    node_id: NodeId,
    lost: ExitedLeader,
    pause: Duration,
) {
    tracing::info!(shard = shard.id.0, %node_id, "starting an election: the leader's process has ended");
    let Some(replica) = shard.group.raft() else { return };
    // Simulate a transfer from the leader to itself. This ends its lease on this replica if its vote is still current.
    let handed = TransferLeaderRequest::new(lost.vote, lost.leader, None);
    if replica.handle_transfer_leader(handed).await.is_err() {
        return;
    }
    for _ in 0..ATTEMPTS {
        // An error means that the replica is closed.
        if replica.trigger().elect(true).await.is_err() {
            return;
        }
        tokio::time::sleep(pause).await;
        if led_by(&shard, node_id).as_ref() != Some(&lost) {
            return;
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::{AtomicI64, AtomicU64, Ordering};

    use rotabase_engine::env::{Clock, Random};
    use rotabase_engine::position::ShardId;

    use super::*;
    use crate::cluster::control::Control;
    use crate::node::{Environment, Node, NodeConfig};
    use crate::replica::type_config::NodeAddress;
    use crate::shard::ShardStatus;
    use crate::storage::memory::MemoryLog;
    use crate::transport::router::Router;

    /// The timeout for expected events.
    const DEADLINE: Duration = Duration::from_secs(30);

    #[derive(Debug, Default)]
    struct Counting(AtomicI64);

    impl Clock for Counting {
        fn now_microseconds(&self) -> i64 {
            self.0.fetch_add(1, Ordering::Relaxed)
        }
    }

    #[derive(Debug)]
    struct Numbers(AtomicU64);

    impl Random for Numbers {
        fn next_u64(&self) -> u64 {
            self.0.fetch_add(0x9e37_79b9_7f4a_7c15, Ordering::Relaxed)
        }
    }

    struct Voters {
        router: Arc<Router>,
        nodes: Vec<Node<Control>>,
    }

    impl Voters {
        /// Starts three voters, and disables election timeouts once they have a leader.
        async fn start() -> Self {
            let (router, mut nodes) = (Router::new(), Vec::new());
            let node_address = |id: u32| NodeAddress { id: NodeId(id), address: String::new() };
            for id in 1..=3 {
                let config = NodeConfig {
                    node_address: node_address(id),
                    voters: (1..=3).map(node_address).collect(),
                    ..NodeConfig::default()
                };
                let environment = Environment {
                    store: MemoryLog::new(1).store(),
                    transport: router.attach(NodeId(id)),
                    clock: Arc::new(Counting::default()),
                    random: Arc::new(Numbers(AtomicU64::new(u64::from(id)))),
                };
                nodes.push(Node::open(config, environment).await.expect("it opens"));
            }
            let voters = Self { router, nodes };
            voters.agreed(None).await;
            for node in &voters.nodes {
                let shard = node.inner.shard(ShardId(0)).expect("a full node stores every shard");
                let replica = shard.group.raft().expect("one of three");
                replica.runtime_config().elect(false);
            }
            voters
        }

        fn status(&self, node_id: NodeId) -> ShardStatus {
            let node = self.nodes.iter().find(|node| node.inner.config.node_address.id == node_id);
            node.expect("a voter").status().remove(0)
        }

        /// Waits until all voters except `gone` agree on a leader. Returns the leader and its term.
        async fn agreed(&self, gone: Option<NodeId>) -> (NodeId, u64) {
            let until = tokio::time::Instant::now() + DEADLINE;
            loop {
                let ids = self.nodes.iter().map(|node| node.inner.config.node_address.id);
                let known: Vec<_> = ids
                    .filter(|id| Some(*id) != gone)
                    .map(|id| self.status(id))
                    .map(|it| (it.leader.map(|leader| leader.id), it.term))
                    .collect();
                if let (Some(leader), term) = known[0]
                    && known.iter().all(|it| *it == known[0])
                    && Some(leader) != gone
                    && self.status(leader).leading
                {
                    return (leader, term);
                }
                assert!(tokio::time::Instant::now() < until, "no leader was elected: {known:?}");
                tokio::time::sleep(Duration::from_millis(5)).await;
            }
        }

        fn others(&self, node_id: NodeId) -> Vec<Arc<NodeInner<Control>>> {
            let inner = self.nodes.iter().map(|node| Arc::clone(&node.inner));
            inner.filter(|node| node.config.node_address.id != node_id).collect()
        }

        async fn shutdown(self) {
            join_all(self.nodes.iter().map(Node::shutdown)).await;
        }
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn exited_leader_is_replaced_without_an_election_timeout() {
        let voters = Voters::start().await;
        let (leader, term) = voters.agreed(None).await;
        voters.router.remove(leader);
        join_all(voters.others(leader).into_iter().map(|node| elect_early(node, leader))).await;
        let (successor, later) = voters.agreed(Some(leader)).await;
        assert!(
            successor != leader && later > term,
            "{successor} in term {later} after {leader} in {term}"
        );
        voters.shutdown().await;
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn closed_replica_starts_no_election() {
        let voters = Voters::start().await;
        let (leader, _) = voters.agreed(None).await;
        let shard = voters.others(leader)[0].shard(ShardId(0)).expect("a full node");
        assert!(led_by(&shard, leader).is_some());
        voters.shutdown().await;
        assert_eq!(led_by(&shard, leader), None);
    }

    #[tokio::test(flavor = "multi_thread")]
    async fn one_mistaken_voter_cannot_depose_the_leader() {
        let voters = Voters::start().await;
        let known = voters.agreed(None).await;
        let mistaken = voters.others(known.0).remove(0);
        elect_early(Arc::clone(&mistaken), known.0).await;
        assert_eq!(voters.agreed(None).await, known);
        // Wrongly reporting a follower's exit has no effect either.
        elect_early(voters.others(known.0).remove(1), mistaken.config.node_address.id).await;
        assert_eq!(voters.agreed(None).await, known);
        drop(mistaken);
        voters.shutdown().await;
    }
}
