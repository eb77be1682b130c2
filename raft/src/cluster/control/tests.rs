//! Tests of the cluster state's rules and encodings.

use super::*;

fn member(token: u64) -> Member {
    Member { address: format!("host{token}:7433"), token }
}

fn amend_catalog(revision: u64) -> Command {
    Command::AmendCatalog { revision, part: Bytes::from_static(b"roles"), is_last: true }
}

fn run(commands: impl IntoIterator<Item = Command>) -> ClusterState {
    let mut state = ClusterState::default();
    for command in commands {
        let mut bytes = Vec::new();
        Control::encode_command(&command, &mut bytes);
        assert_eq!(Control::decode_command(&bytes).as_ref(), Ok(&command));
        for event in Control::decide(&ClusterId, &state, &command).expect("taken") {
            let mut bytes = Vec::new();
            let kind = Control::encode_event(&event, &mut bytes);
            assert_eq!(Control::decode_event(kind, &bytes).as_ref(), Ok(&event));
            Control::evolve(&mut state, &event);
        }
    }
    let mut bytes = Vec::new();
    Control::encode_state(&state, &mut bytes);
    assert_eq!(Control::decode_state(&ClusterId, &bytes).as_ref(), Ok(&state));
    state
}

#[test]
fn node_ids_are_not_reused_and_admission_is_idempotent() {
    let state = run([
        Command::Admit(member(1)),
        Command::Admit(member(2)),
        Command::Admit(member(2)),
        Command::Remove(NodeId(2)),
        Command::Admit(member(3)),
        Command::Move(NodeId(1), "elsewhere:1".to_owned()),
        Command::CountShards(4),
        Command::CountShards(9),
        Command::WantVoters(5),
        Command::RaiseLevel(8, NodeId(3)),
        Command::RaiseLevel(7, NodeId(3)),
        Command::RaiseLevel(9, NodeId(2)),
        amend_catalog(0),
    ]);
    assert_eq!((state.shards, state.placement.shards.len()), (4, 4));
    assert_eq!(state.members.keys().copied().collect::<Vec<_>>(), [NodeId(1), NodeId(3)]);
    assert_eq!(state.members[&NodeId(1)].address, "elsewhere:1");
    assert_eq!((state.voters, state.catalog_revision, state.level), (5, 1, 8));
}

/// Runs `commands` on a cluster of four members and eight shards.
fn four_members(commands: &[Command]) -> ClusterState {
    let admissions = (1..=4).map(|it| Command::Admit(member(it)));
    run(admissions.chain([Command::CountShards(8)]).chain(commands.iter().cloned()))
}

#[test]
fn drained_member_has_no_votes_until_restored() {
    let [one, two] = [1, 2].map(NodeId);
    let drained = four_members(&[Command::Drain(two)]);
    assert_eq!(drained.placement.votes_of(two), 0);
    assert!(!drained.placement.system.contains(&two));
    assert_eq!(drained.placement.votes_of(one), 8);
    let restored = four_members(&[Command::Drain(two), Command::Restore(two)]);
    assert_eq!(restored.placement.votes_of(two), 6);
    let removed = four_members(&[Command::Drain(two), Command::Remove(two)]);
    assert!(removed.draining.is_empty());
    assert_eq!(removed.placement.shards, drained.placement.shards);
}

#[test]
fn moving_a_vote_changes_only_that_shard() {
    let before = four_members(&[]);
    let shard = ShardId(3);
    let voters = before.placement.of(shard).expect("placed");
    let from = *voters.first().expect("three vote");
    let to = *before.members.keys().find(|it| !voters.contains(it)).expect("the fourth");
    let after = four_members(&[Command::MoveShard { shard, from, to }]);
    let placed = after.placement.of(shard).expect("placed");
    assert!(placed.contains(&to) && !placed.contains(&from) && placed.len() == 3);
    for shard in (0..8).map(ShardId).filter(|it| *it != shard) {
        assert_eq!(after.placement.of(shard), before.placement.of(shard));
    }
}

#[test]
fn snapshot_with_a_whole_catalog_and_no_placement_decodes() {
    let stored = b"\x01\x01\x0ahost1:7433\x01\x01\x05\x07\x01\x02{}";
    let read = Control::decode_state(&ClusterId, stored).expect("readable");

    assert_eq!(read.members, BTreeMap::from([(NodeId(1), member(1))]));
    assert_eq!((read.last, read.voters, read.catalog_revision), (NodeId(1), 5, 7));
}

fn assert_refused(state: &ClusterState, command: Command, refusal: Refusal) {
    assert_eq!(Control::decide(&ClusterId, state, &command).err().as_ref(), Some(&refusal));
    let mut bytes = Vec::new();
    Control::encode_refusal(&refusal, &mut bytes);
    assert_eq!(Control::decode_refusal(&bytes), Ok(refusal));
}

#[test]
fn invalid_commands_are_refused() {
    let [one, two, four, seven, nine] = [1, 2, 4, 7, 9].map(NodeId);
    let (shard, unknown) = (ShardId(0), ShardId(2));
    let move_shard = |shard, from, to| Command::MoveShard { shard, from, to };

    let single = run([Command::Admit(member(1)), Command::CountShards(2)]);
    assert_refused(&single, Command::Drain(one), Refusal::TooFew(one));
    assert_refused(&single, Command::Drain(seven), Refusal::NoMember(seven));
    assert_refused(&single, Command::Restore(seven), Refusal::NoMember(seven));
    assert_refused(&single, move_shard(unknown, one, one), Refusal::NoShard(unknown));
    assert_refused(&single, move_shard(shard, one, one), Refusal::Votes(shard, one));
    assert_refused(&single, move_shard(shard, one, seven), Refusal::NoMember(seven));
    assert_refused(&single, Command::Remove(one), Refusal::LastMember);
    assert_refused(&single, Command::Remove(seven), Refusal::NoMember(seven));
    assert_refused(&single, Command::WantVoters(2), Refusal::Voters(2));
    assert_refused(&single, amend_catalog(3), Refusal::CatalogChanged);

    let draining = four_members(&[Command::Drain(four)]);
    assert_refused(&draining, Command::Drain(one), Refusal::TooFew(one));
    assert_refused(&draining, move_shard(shard, one, four), Refusal::Draining(four));
    assert_refused(&draining, move_shard(shard, nine, two), Refusal::Votes(shard, two));
}
