//! Examples of single membership steps.

use super::*;
use crate::cluster::control::Member;

pub(super) fn replica(node_id: u32) -> ReplicaId {
    first_replica_id(NodeId(node_id), ShardId(0))
}

fn ids(node_ids: &[u32]) -> BTreeSet<ReplicaId> {
    node_ids.iter().copied().map(replica).collect()
}

pub(super) fn replicas(voters: &[u32], learners: &[u32]) -> Replicas {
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

pub(super) fn target_of<'a>(
    state: &'a ClusterState,
    voters: Option<&'a Voters>,
) -> TargetMembership<'a> {
    static NONE: Voters = Voters::new();
    TargetMembership {
        state,
        voters,
        write_nodes: &state.write_nodes,
        catching_up: &NONE,
        delayed: &NONE,
    }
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
    assert!(matches!(first, Some(MembershipStep::Learn(it, _)) if it == replica(2)), "{first:?}");
    let (cluster, voters) = (state(members), places(target));
    let wanted = target_of(&cluster, Some(&voters));
    let third = replicas(&[1], &[]).next(wanted, |node_id| node_id == NodeId(3));
    assert!(matches!(third, Some(MembershipStep::Learn(it, _)) if it == replica(3)), "{third:?}");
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
    assert_eq!(step(&replicas(&[1, 2], &[]), &[1, 2], &[2]), Some(MembershipStep::Hand(NodeId(2))));
    assert_eq!(step(&replicas(&[2, 1], &[]), &[1, 2], &[2]), Some(MembershipStep::Vote(ids(&[2]))));
}

#[test]
fn write_node_gets_a_learner_only_where_it_is_to_vote_and_one_at_a_time() {
    let cluster = ClusterState { write_nodes: places(&[4]), ..state(&[1, 2, 3, 4]) };
    let next = |replicas: &Replicas, target: &[u32], catching_up: &[u32]| {
        let (target, catching_up) = (places(target), places(catching_up));
        let wanted =
            TargetMembership { catching_up: &catching_up, ..target_of(&cluster, Some(&target)) };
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

#[test]
fn check_rejects_steps_that_rely_on_unreachable_voters() {
    let check = |voters: &[u32], next: &[u32]| {
        let step = MembershipStep::Vote(ids(next));
        let shard = Replicas { caught_up: ids(&[1, 2, 3, 4, 5]), ..replicas(voters, &[3]) };
        shard.check(&step, |node_id| node_id < NodeId(4))
    };
    assert_eq!(check(&[1, 2, 3, 4, 5], &[1, 4, 5]), Err(UnsafeStep::NoQuorum));
    assert_eq!(check(&[1, 2, 4], &[1, 3, 4]), Err(UnsafeStep::DemotesReachable));
    assert_eq!(check(&[1, 2, 4], &[1, 2, 3]), Ok(()));

    let promotes_lagging = MembershipStep::Vote(ids(&[1, 2, 3]));
    let checked = replicas(&[1], &[2, 3]).check(&promotes_lagging, |_| true);
    assert_eq!(checked, Err(UnsafeStep::NoQuorum));
}

#[test]
fn dead_member_takes_the_vote_of_a_removed_one() {
    let cluster = state(&[2, 3, 4]);
    let target = places(&[2, 3, 4]);
    let reaches = |node_id: NodeId| [2, 4].contains(&node_id.0);
    let next = replicas(&[2, 1, 4], &[3]).next(target_of(&cluster, Some(&target)), reaches);
    assert_eq!(next, Some(MembershipStep::Vote(ids(&[2, 3, 4]))));
}
