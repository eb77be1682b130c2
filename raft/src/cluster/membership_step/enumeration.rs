//! Runs every command on clusters of up to five nodes, with every dead minority and every leader.

use rotabase_engine::domain::Domain as _;

use super::tests::{replica, replicas, target_of};
use super::*;
use crate::cluster::control::{ClusterId, Command, Control, Member};

/// More steps than any change of a shard needs.
const STEPS_MAX: usize = 12;

fn admit(number: u32) -> Command {
    Command::Admit(Member { address: format!("host{number}"), token: number.into() })
}

/// Returns the state after a command, or `None` if the command is refused.
fn after(state: &ClusterState, command: &Command) -> Option<ClusterState> {
    let mut next = state.clone();
    for event in Control::decide(&ClusterId, state, command).ok()? {
        Control::evolve(&mut next, &event);
    }
    Some(next)
}

/// Returns clusters of each size and number of voters, also after a drain or a removal.
fn clusters() -> Vec<ClusterState> {
    let mut clusters = Vec::new();
    for voters in [1, 3, 5] {
        let mut state = ClusterState { voters, shards: 5, ..ClusterState::default() };
        for number in 1..=5 {
            state = after(&state, &admit(number)).unwrap();
            clusters.extend(after(&state, &Command::Drain(NodeId(1))));
            clusters.extend(after(&state, &Command::Remove(NodeId(1))));
            clusters.push(state.clone());
        }
    }
    clusters
}

fn commands(state: &ClusterState) -> Vec<Command> {
    let mut commands = vec![admit(state.last.0 + 1)];
    commands.extend([1, 3, 5].map(Command::WantVoters));
    for &from in state.members.keys() {
        commands.extend([Command::Drain(from), Command::Restore(from), Command::Remove(from)]);
        let shard = ShardId(0);
        commands.extend(state.members.keys().map(|&to| Command::MoveShard { shard, from, to }));
    }
    commands
}

fn minorities(state: &ClusterState) -> BTreeSet<Voters> {
    let ids = || state.members.keys().copied();
    let pairs = ids().flat_map(|one| ids().map(move |other| Voters::from([one, other])));
    pairs.chain([Voters::new()]).filter(|dead| dead.len() * 2 < ids().count()).collect()
}

fn voters_of(shard: &Replicas) -> Voters {
    shard.voters.iter().map(|it| shard.node_ids[it]).collect()
}

/// Takes steps until none is due, and checks each. Learners catch up one at a time.
fn settle(shard: &mut Replicas, wanted: TargetMembership<'_>, live: &Voters) -> Result<(), String> {
    let reaches = |node_id| live.contains(&node_id);
    for _ in 0..STEPS_MAX {
        let Some(step) = shard.next(wanted, reaches) else { return Ok(()) };
        shard.check(&step, reaches).map_err(|reason| format!("{step:?}: {reason}"))?;

        let live_before = voters_of(shard).intersection(live).count();
        match step {
            MembershipStep::Vote(voters) => shard.voters = voters,
            MembershipStep::Hand(node_id) => shard.here = replica(node_id.0),
            MembershipStep::Drop(gone) => shard.node_ids.retain(|it, _| !gone.contains(it)),
            MembershipStep::Learn(new, node) => {
                shard.node_ids.insert(new, node.id);
                shard.caught_up.insert(new);
            }
        }

        let live_after = voters_of(shard).intersection(live).count();
        let live_min = live_before.min(wanted.voters.unwrap().len());
        if live_after < live_min || !reaches(shard.node_ids[&shard.here]) {
            return Err(format!("the shard lost a live voter: {shard:?}"));
        }
    }
    Err(format!("the steps do not end: {shard:?}"))
}

/// Moves each shard that has a quorum while the `dead` nodes are down, and again after their return. Returns the number
/// of cases.
fn move_shards(
    before: &ClusterState,
    state: &ClusterState,
    dead: &Voters,
) -> Result<usize, String> {
    let members: Voters = state.members.keys().copied().collect();
    let live = &members - dead;
    let mut cases = 0;

    for (voters, target) in before.placement.shards.iter().zip(&state.placement.shards) {
        let leaders = voters & &live;
        if leaders.len() * 2 <= voters.len() {
            continue;
        }
        let numbers: Vec<u32> = voters.iter().map(|it| it.0).collect();
        for leader in leaders {
            let mut shard = Replicas { here: replica(leader.0), ..replicas(&numbers, &[]) };
            settle(&mut shard, target_of(state, Some(target)), &live)?;
            settle(&mut shard, target_of(state, Some(target)), &members)?;
            assert_eq!(voters_of(&shard), *target);
            cases += 1;
        }
    }
    Ok(cases)
}

fn run_all_commands() -> Result<usize, String> {
    let mut cases = 0;
    for before in clusters() {
        for command in commands(&before) {
            let Some(state) = after(&before, &command) else { continue };
            for dead in minorities(&before) {
                cases += move_shards(&before, &state, &dead)
                    .map_err(|error| format!("{command:?} without {dead:?}: {error}"))?;
            }
        }
    }
    Ok(cases)
}

#[test]
fn no_command_takes_the_vote_of_a_live_node_while_a_dead_one_keeps_its_own() {
    let cases = run_all_commands().unwrap();
    assert!(cases > 10_000, "only {cases} cases");

    planted::plant(Some(Bug::DeadVoterPreferred));
    assert!(run_all_commands().is_err());
}

#[test]
fn only_the_voters_command_leaves_one_voter_on_several_nodes() {
    for before in clusters().into_iter().filter(|it| it.placement.system.len() >= 2) {
        for command in commands(&before).into_iter().filter(|it| *it != Command::WantVoters(1)) {
            let Some(state) = after(&before, &command) else { continue };
            let fewest = state.placement.shards.iter().map(Voters::len).min().unwrap();
            // `removal.rs` refuses to remove one of two voters.
            assert!(fewest >= 2 || state.members.len() == 1, "{command:?} on {before:?}");
        }
    }
}
