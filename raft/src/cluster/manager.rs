//! Moves each shard's Raft membership toward the placement in the cluster state.
//!
//! Each leader manages its own shard, one step at a time, based only on the current membership. A shard therefore has
//! one manager, and a crash leaves no state to resume. In order of priority:
//!
//! 1. Leave a joint configuration that a former leader left behind.
//! 2. Promote target voters that have caught up. The voters that they replace stay until then, so a replacement
//!    never lowers the number of voters.
//! 3. If the leader is not a target voter, transfer leadership to one. The new leader then demotes the old one.
//! 4. Remove the learners of former members, and those of write nodes that are not target voters.
//! 5. Add a learner on each full node without a replica, and on each write node that is a target voter. A write node
//!    that is still copying another shard is skipped, although two leaders may start at the same moment.
//! 6. Transfer a leadership to a node that leads at least two fewer shards. While a voter is unreachable the threshold
//!    is four, because elections have just moved leaders and each transfer briefly delays writes. A node with most of the
//!    writes skips this step ([`super::leader_affinity`]).
//!
//! Moving a vote to a full node is cheap, because it already has the log as a learner. A write node first copies the
//! whole log (`node/shard_moves.rs`).

use std::collections::{BTreeMap, BTreeSet};
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::ChangeMembers;
use openraft::async_runtime::watch::WatchReceiver;
use rotabase_engine::domain::Domain;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::sort::SharedSort as _;

use super::control::ClusterState;
use super::managed_node::ConfirmPlacement;
use super::voter_placement::Voters;
use crate::node::Node;
use crate::placement::{first_replica_id, placed_replica_id};
use crate::replica::type_config::{NodeAddress, NodeId, ReplicaId};
use crate::shard::{CAUGHT_UP_ENTRIES, Shard};

/// The timeout of one membership change, after which the shard is reassessed.
const CHANGE_TIMEOUT: Duration = Duration::from_secs(5);

/// The difference in the number of led shards that triggers a leadership transfer.
const UNEVEN: usize = 2;

/// The difference that triggers a transfer while a voter is unreachable.
const UNEVEN_WHILE_LOST: usize = 4;

type MembershipChange = ChangeMembers<ReplicaId, NodeAddress>;

/// A shard's replicas as its leader sees them.
#[derive(Debug)]
struct Replicas {
    shard: ShardId,
    here: ReplicaId,
    /// The log index of the membership entry.
    index: LogIndex,
    joint: bool,
    voters: BTreeSet<ReplicaId>,
    node_ids: BTreeMap<ReplicaId, NodeId>,
    /// The replicas that have caught up, including the leader.
    caught_up: BTreeSet<ReplicaId>,
}

/// A change to a shard's membership or leadership.
#[derive(Debug, PartialEq, Eq)]
enum MembershipStep {
    Vote(BTreeSet<ReplicaId>),
    Learn(ReplicaId, NodeAddress),
    Drop(BTreeSet<ReplicaId>),
    Hand(NodeId),
}

impl MembershipStep {
    fn log(&self, shard: u16) {
        match self {
            Self::Vote(voters) => {
                tracing::info!(shard, voters = voters.len(), "changing the voters");
            }
            Self::Learn(_, node) => {
                tracing::info!(shard, node = node.id.0, address = node.address, "adding a learner");
            }
            Self::Drop(replicas) => {
                tracing::info!(shard, replicas = replicas.len(), "removing replicas");
            }
            Self::Hand(node) => tracing::info!(shard, node = node.0, "transferring the leadership"),
        }
    }
}

/// The target membership of a shard.
#[derive(Clone, Copy, Debug)]
struct TargetMembership<'a> {
    state: &'a ClusterState,
    /// The target voters, or `None` if the shard has no placement yet.
    voters: Option<&'a Voters>,
    /// The nodes that store the shard only to vote in it. Empty for the system shard, which every member stores.
    write_nodes: &'a Voters,
    /// The nodes that are still copying some shard.
    catching_up: &'a Voters,
}

impl Replicas {
    /// Reads a shard's membership. Returns `None` for a sole voter, which cannot have other replicas.
    fn of<D: Domain>(shard: &Shard<D>) -> Option<Self> {
        let metrics = shard.group.raft()?.metrics();
        let metrics = metrics.borrow_watched();
        let membership = metrics.membership_config.membership();
        let last = metrics.last_log_index.unwrap_or(0);
        let matched = metrics.replication.iter().flatten();
        let caught_up = matched
            .filter(|(_, matched)| {
                matched.as_ref().is_some_and(|it| it.index + CAUGHT_UP_ENTRIES.get() >= last)
            })
            .map(|(replica, _)| *replica)
            .chain([shard.replica_id]);
        Some(Self {
            shard: shard.id,
            here: shard.replica_id,
            index: LogIndex(metrics.membership_config.log_id().as_ref().map_or(0, |it| it.index)),
            joint: membership.get_joint_config().len() > 1,
            voters: membership.get_joint_config().last().cloned().unwrap_or_default(),
            node_ids: membership.nodes().map(|(id, node_address)| (*id, node_address.id)).collect(),
            caught_up: caught_up.collect(),
        })
    }

    /// Returns the next step toward `wanted`. `reaches` reports whether a node is connected.
    fn next(
        &self,
        wanted: TargetMembership<'_>,
        reaches: impl Fn(NodeId) -> bool,
    ) -> Option<MembershipStep> {
        if self.joint {
            return Some(MembershipStep::Vote(self.voters.clone()));
        }
        let target = wanted.voters.filter(|voters| !voters.is_empty());
        let voting = target.and_then(|target| self.next_voters(wanted.state, target, &reaches));
        if voting.is_some() {
            return voting;
        }
        self.next_learners(wanted, reaches)
    }

    /// Returns the next step that removes unneeded learners or adds a missing one.
    fn next_learners(
        &self,
        wanted: TargetMembership<'_>,
        reaches: impl Fn(NodeId) -> bool,
    ) -> Option<MembershipStep> {
        let TargetMembership { state, voters, write_nodes, catching_up } = wanted;
        let needs_replica = |node_id: &NodeId| {
            !write_nodes.contains(node_id) || voters.is_some_and(|voters| voters.contains(node_id))
        };
        let is_kept = |replica: &ReplicaId, node_id: &NodeId| {
            // A leader without a vote keeps its replica until it has transferred the leadership.
            let is_needed = needs_replica(node_id) || *replica == self.here;
            self.voters.contains(replica) || (state.members.contains_key(node_id) && is_needed)
        };
        let gone = self.node_ids.iter().filter(|(replica, node_id)| !is_kept(replica, node_id));
        let gone: BTreeSet<ReplicaId> = gone.map(|(replica, _)| *replica).collect();
        if !gone.is_empty() {
            return Some(MembershipStep::Drop(gone));
        }
        let (id, member) = state.members.iter().find(|(node_id, _)| {
            let has_replica = self.node_ids.values().any(|it| it == *node_id);
            let is_busy = write_nodes.contains(node_id) && catching_up.contains(node_id);
            !has_replica && needs_replica(node_id) && !is_busy && reaches(**node_id)
        })?;
        let replica = if write_nodes.contains(id) {
            placed_replica_id(*id, self.index)
        } else {
            first_replica_id(*id, self.shard)
        };
        Some(MembershipStep::Learn(
            replica,
            NodeAddress { id: *id, address: member.address.clone() },
        ))
    }

    /// Returns the next step toward the target voters, if one is possible now.
    fn next_voters(
        &self,
        state: &ClusterState,
        target: &Voters,
        reaches: impl Fn(NodeId) -> bool,
    ) -> Option<MembershipStep> {
        let is_target =
            |it: &ReplicaId| self.node_ids.get(it).is_some_and(|node_id| target.contains(node_id));
        let reached = |it: &ReplicaId| self.node_ids.get(it).copied().is_some_and(&reaches);
        let ready = |it: &ReplicaId| {
            self.voters.contains(it) || (self.caught_up.contains(it) && reached(it))
        };
        let mut next: BTreeSet<ReplicaId> =
            self.node_ids.keys().filter(|it| is_target(it) && ready(it)).copied().collect();
        let (complete, leads_on) = (next.len() == target.len(), is_target(&self.here));
        if complete && !leads_on {
            let successor = next
                .iter()
                .find(|it| self.voters.contains(it) && self.caught_up.contains(it) && reached(it));
            // The successor will demote this replica.
            if let Some(node_id) = successor.and_then(|it| self.node_ids.get(it)) {
                return Some(MembershipStep::Hand(*node_id));
            }
            // A leader that lost its vote by leaving a joint configuration keeps leading until a successor is ready.
            if next.iter().any(|it| self.voters.contains(it)) {
                return None;
            }
            // No target is a voter yet, so first promote them alongside the leader.
            next.insert(self.here);
            return Some(MembershipStep::Vote(next));
        }
        if !complete {
            next.extend(self.stand_ins(state, target.len() - next.len(), is_target));
            if next.len().is_multiple_of(2) {
                // An even number of voters tolerates no more failures, so postpone one promotion.
                let least = next.iter().copied().find(|it| !self.voters.contains(it));
                next.remove(&least?);
            }
        }
        (!next.is_empty() && next != self.voters).then_some(MembershipStep::Vote(next))
    }

    /// Chooses `count` current voters to stay until their replacements are ready. Prefers the leader, then members that
    /// are not leaving.
    fn stand_ins(
        &self,
        state: &ClusterState,
        count: usize,
        is_target: impl Fn(&ReplicaId) -> bool,
    ) -> Vec<ReplicaId> {
        let rank = |replica: &ReplicaId| {
            let node_id = self.node_ids.get(replica);
            let is_member = node_id.is_some_and(|it| state.members.contains_key(it));
            let leaves = node_id.is_none_or(|it| state.draining.contains(it));
            (*replica != self.here, !is_member, leaves, *replica)
        };
        let mut others: Vec<ReplicaId> =
            self.voters.iter().filter(|it| !is_target(it)).copied().collect();
        others.sort_shared_by_key(rank);
        others.truncate(count);
        others
    }
}

/// Attempts one membership step in each locally led shard, toward the target voters in `voters`. Returns whether any
/// step was due.
pub(super) async fn reconcile<D: Domain>(
    node: &Node<D>,
    state: &ClusterState,
    voters: &[Voters],
    write_nodes: &Voters,
    reaches: impl Fn(NodeId) -> bool + Copy,
    confirm: &ConfirmPlacement<'_>,
) -> bool {
    let (mut changed, mut is_current) = (false, true);
    let mut catching_up =
        if write_nodes.is_empty() { Voters::new() } else { node.inner.nodes_catching_up() };
    for shard in node.inner.shards.iter().filter(|shard| shard.leads()) {
        let voters = voters.get(usize::from(shard.id.0));
        let wanted = TargetMembership { state, voters, write_nodes, catching_up: &catching_up };
        node.inner.pacing.set_target_voters(shard.id, wanted.voters.cloned().unwrap_or_default());
        let Some(replicas) = Replicas::of(&shard) else { continue };
        if let Some(step) = replicas.next(wanted, reaches) {
            changed = true;
            // An outdated placement would undo the steps of a former leader. Leaving a joint configuration needs none.
            if !replicas.joint {
                is_current = is_current && confirm().await;
                let is_unchanged =
                    Replicas::of(&shard).is_some_and(|it| it.index == replicas.index);
                if !is_current || !is_unchanged {
                    continue;
                }
            }
            take(node, &shard, step).await;
            if !write_nodes.is_empty() {
                catching_up = node.inner.nodes_catching_up();
            }
        }
    }
    changed
}

async fn take<D: Domain>(node: &Node<D>, shard: &Shard<D>, step: MembershipStep) {
    let Some(raft) = shard.group.raft() else { return };
    step.log(shard.id.0);
    // The replica is about to have peers, so it needs heartbeats.
    raft.runtime_config().tick(true);
    let change = async {
        let changed = match step {
            MembershipStep::Learn(replica, node_id) => {
                raft.add_learner(replica, node_id, false).await
            }
            MembershipStep::Vote(voters) => {
                raft.change_membership(MembershipChange::ReplaceAllVoters(voters), true).await
            }
            MembershipStep::Drop(replicas) => {
                raft.change_membership(MembershipChange::RemoveNodes(replicas), false).await
            }
            MembershipStep::Hand(node_id) => {
                let handed = node.transfer_local(shard.id, node_id).await;
                return handed.map_err(|error| error.to_string());
            }
        };
        changed.map(|_| ()).map_err(|error| error.to_string())
    };
    match tokio::time::timeout(CHANGE_TIMEOUT, change).await {
        Ok(Ok(())) => {}
        Ok(Err(error)) => {
            tracing::info!(shard = shard.id.0, %error, "could not change shard membership");
        }
        Err(_) => tracing::info!(shard = shard.id.0, "shard membership change is slow"),
    }
}

/// Transfers one leadership if another voter leads sufficiently fewer shards than this node. Returns whether it did.
pub(super) async fn balance<D: Domain>(
    node: &Node<D>,
    voters: &[Voters],
    reaches: impl Fn(NodeId) -> bool,
) -> bool {
    let here = node.inner.config.node_address.id;
    let mut led: BTreeMap<NodeId, usize> = BTreeMap::new();
    for status in node.status() {
        // The balance is unknown while a shard has no leader.
        let Some(leader) = status.leader else { return false };
        *led.entry(leader.id).or_default() += 1;
    }
    let own = led.get(&here).copied().unwrap_or(0);
    let lost = voters.iter().flatten().any(|node_id| *node_id != here && !reaches(*node_id));
    let uneven = if lost { UNEVEN_WHILE_LOST } else { UNEVEN };
    let mut candidates: Vec<_> = node.inner.shards.iter().filter(|shard| shard.leads()).collect();
    // Transfer the oldest leadership first, so that an operator's recent transfer is not undone.
    candidates.sort_shared_by_key(|shard| shard.leadership.load(Ordering::Relaxed));
    for shard in candidates {
        let Some(replicas) = Replicas::of(&shard) else { continue };
        let stays = voters.get(usize::from(shard.id.0));
        let other = replicas
            .voters
            .iter()
            .filter(|it| **it != replicas.here && replicas.caught_up.contains(it))
            .filter_map(|it| replicas.node_ids.get(it).copied())
            .filter(|node_id| stays.is_none_or(|it| it.contains(node_id)) && reaches(*node_id))
            .min_by_key(|node_id| led.get(node_id).copied().unwrap_or(0));
        let Some(to) = other else { continue };
        if led.get(&to).copied().unwrap_or(0) + uneven <= own {
            tracing::info!(shard = shard.id.0, %to, "transferring leadership");
            return node.transfer_local(shard.id, to).await.is_ok();
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::cluster::control::Member;

    fn replica(node_id: u32) -> ReplicaId {
        first_replica_id(NodeId(node_id), ShardId(0))
    }

    fn ids(node_ids: &[u32]) -> BTreeSet<ReplicaId> {
        node_ids.iter().copied().map(replica).collect()
    }

    fn replicas(voters: &[u32], learners: &[u32]) -> Replicas {
        let node_ids = voters.iter().chain(learners).map(|it| (replica(*it), NodeId(*it)));
        Replicas {
            shard: ShardId(0),
            here: replica(voters[0]),
            index: LogIndex(9),
            joint: false,
            voters: ids(voters),
            node_ids: node_ids.collect(),
            caught_up: ids(voters),
        }
    }

    fn state(members: &[u32]) -> ClusterState {
        let member = |id: &u32| {
            let member = Member { address: format!("host{id}:1"), token: u64::from(*id) };
            (NodeId(*id), member)
        };
        ClusterState { members: members.iter().map(member).collect(), ..ClusterState::default() }
    }

    fn places(node_ids: &[u32]) -> Voters {
        node_ids.iter().copied().map(NodeId).collect()
    }

    fn target_of<'a>(state: &'a ClusterState, voters: Option<&'a Voters>) -> TargetMembership<'a> {
        static NONE: Voters = Voters::new();
        TargetMembership { state, voters, write_nodes: &state.write_nodes, catching_up: &NONE }
    }

    /// Returns the next step, with all nodes reachable.
    fn step(replicas: &Replicas, members: &[u32], target: &[u32]) -> Option<MembershipStep> {
        let (state, target) = (state(members), places(target));
        replicas.next(target_of(&state, Some(&target)), |_| true)
    }

    fn caught_up(mut replicas: Replicas, node_ids: &[u32]) -> Replicas {
        replicas.caught_up.extend(ids(node_ids));
        replicas
    }

    #[test]
    fn leader_without_a_vote_transfers_leadership() {
        let mut replicas = caught_up(replicas(&[2, 3, 4], &[1]), &[1, 2, 3, 4]);
        replicas.here = replica(1);
        let next = step(&replicas, &[1, 2, 3, 4], &[2, 3, 4]);
        assert_eq!(next, Some(MembershipStep::Hand(NodeId(2))));
    }

    #[test]
    fn new_members_become_learners_and_are_promoted_in_pairs() {
        let (members, target) = (&[1, 2, 3][..], &[1, 2, 3][..]);
        let first = step(&replicas(&[1], &[]), members, target);
        assert!(
            matches!(first, Some(MembershipStep::Learn(it, _)) if it == replica(2)),
            "{first:?}"
        );
        let (cluster, voters) = (state(members), places(target));
        let wanted = target_of(&cluster, Some(&voters));
        let third = replicas(&[1], &[]).next(wanted, |node_id| node_id == NodeId(3));
        assert!(
            matches!(third, Some(MembershipStep::Learn(it, _)) if it == replica(3)),
            "{third:?}"
        );
        let learning = replicas(&[1], &[2, 3]);
        assert_eq!(step(&learning, members, target), None, "they are behind");
        let learning = caught_up(learning, &[2]);
        assert_eq!(step(&learning, members, target), None, "two voters are no better than one");
        let learning = caught_up(learning, &[3]);
        assert_eq!(step(&learning, members, target), Some(MembershipStep::Vote(ids(&[1, 2, 3]))));
        assert_eq!(step(&replicas(&[1, 2, 3], &[]), members, target), None);
    }

    #[test]
    fn voter_stays_until_its_replacement_catches_up() {
        let (members, target) = (&[1, 2, 3, 4][..], &[1, 2, 4][..]);
        let behind = replicas(&[1, 2, 3], &[4]);
        assert_eq!(step(&behind, members, target), None, "the fourth is behind");
        let ready = caught_up(behind, &[4]);
        assert_eq!(step(&ready, members, target), Some(MembershipStep::Vote(ids(&[1, 2, 4]))));
        let (cluster, voters) = (state(members), places(target));
        let wanted = target_of(&cluster, Some(&voters));
        assert_eq!(ready.next(wanted, |it| it != NodeId(4)), None, "it is gone again");
        assert_eq!(step(&replicas(&[1, 2, 4], &[3]), members, target), None, "it learns on");
    }

    #[test]
    fn removed_member_votes_until_replaced_and_is_then_dropped() {
        let (members, target) = (&[1, 2, 4][..], &[1, 2, 4][..]);
        let behind = replicas(&[1, 2, 3], &[4]);
        assert_eq!(step(&behind, members, target), None);
        let ready = caught_up(behind, &[4]);
        assert_eq!(step(&ready, members, target), Some(MembershipStep::Vote(ids(&[1, 2, 4]))));
        let replaced = replicas(&[1, 2, 4], &[3]);
        assert_eq!(step(&replaced, members, target), Some(MembershipStep::Drop(ids(&[3]))));
    }

    #[test]
    fn outgoing_leader_transfers_to_a_remaining_voter() {
        let moved = caught_up(replicas(&[1, 2, 3], &[4]), &[4]);
        assert_eq!(step(&moved, &[1, 2, 3, 4], &[2, 3, 4]), Some(MembershipStep::Hand(NodeId(2))));
        let fewer = replicas(&[1, 2, 3], &[]);
        assert_eq!(step(&fewer, &[1, 2, 3], &[3]), Some(MembershipStep::Hand(NodeId(3))));
        // All three voters are replaced one by one, as their replacements catch up.
        let all = caught_up(replicas(&[1, 2, 3], &[4, 5, 6]), &[5]);
        let members = &[1, 2, 3, 4, 5, 6];
        assert_eq!(step(&all, members, &[4, 5, 6]), Some(MembershipStep::Vote(ids(&[1, 2, 5]))));
    }

    #[test]
    fn single_voter_is_replaced_through_a_two_voter_configuration() {
        let alone = replicas(&[1], &[2]);
        assert_eq!(step(&alone, &[1, 2], &[2]), None, "the other is behind");
        let ready = caught_up(alone, &[2]);
        assert_eq!(step(&ready, &[1, 2], &[2]), Some(MembershipStep::Vote(ids(&[1, 2]))));
        assert_eq!(
            step(&replicas(&[1, 2], &[]), &[1, 2], &[2]),
            Some(MembershipStep::Hand(NodeId(2)))
        );
        assert_eq!(
            step(&replicas(&[2, 1], &[]), &[1, 2], &[2]),
            Some(MembershipStep::Vote(ids(&[2])))
        );
    }

    #[test]
    fn write_node_gets_a_learner_only_where_it_is_to_vote_and_one_at_a_time() {
        let cluster = ClusterState { write_nodes: places(&[4]), ..state(&[1, 2, 3, 4]) };
        let next = |replicas: &Replicas, target: &[u32], catching_up: &[u32]| {
            let (target, catching_up) = (places(target), places(catching_up));
            let wanted = TargetMembership {
                catching_up: &catching_up,
                ..target_of(&cluster, Some(&target))
            };
            replicas.next(wanted, |_| true)
        };
        let without = replicas(&[1, 2, 3], &[]);
        assert_eq!(next(&without, &[1, 2, 3], &[]), None);
        assert_eq!(next(&without, &[1, 2, 4], &[4]), None);
        let added = next(&without, &[1, 2, 4], &[]);
        let id = placed_replica_id(NodeId(4), without.index);
        assert!(matches!(added, Some(MembershipStep::Learn(it, _)) if it == id), "{added:?}");
        let demoted = replicas(&[1, 2, 3], &[4]);
        assert_eq!(next(&demoted, &[1, 2, 3], &[]), Some(MembershipStep::Drop(ids(&[4]))));
    }

    #[test]
    fn leftover_joint_configuration_is_completed_first() {
        let mut left = replicas(&[1, 2, 3], &[]);
        left.joint = true;
        assert_eq!(step(&left, &[1], &[1]), Some(MembershipStep::Vote(ids(&[1, 2, 3]))));
    }

    #[test]
    fn voters_do_not_change_without_a_placement() {
        let cluster = state(&[1, 2, 3]);
        let wanted = target_of(&cluster, None);
        let ready = caught_up(replicas(&[1], &[2, 3]), &[2, 3]);
        assert_eq!(ready.next(wanted, |_| true), None);
    }
}
