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

fn four_members() -> Vec<Command> {
    let mut commands: Vec<Command> = (1..=4).map(|it| Command::Admit(member(it))).collect();
    commands.push(Command::CountShards(8));
    commands
}

#[test]
fn drained_member_has_no_votes_until_restored() {
    let [one, two] = [1, 2].map(NodeId);
    let drained = run(four_members().into_iter().chain([Command::Drain(two)]));
    assert_eq!(drained.placement.votes_of(two), 0);
    assert!(!drained.placement.system.contains(&two));
    assert_eq!(drained.placement.votes_of(one), 8);
    let restored =
        run(four_members().into_iter().chain([Command::Drain(two), Command::Restore(two)]));
    assert_eq!(restored.placement.votes_of(two), 6);
    let removed =
        run(four_members().into_iter().chain([Command::Drain(two), Command::Remove(two)]));
    assert!(removed.draining.is_empty());
    assert_eq!(removed.placement.shards, drained.placement.shards);
}

#[test]
fn moving_a_vote_changes_only_that_shard() {
    let before = run(four_members());
    let shard = ShardId(3);
    let voters = before.placement.of(shard).expect("placed");
    let from = *voters.first().expect("three vote");
    let to = *before.members.keys().find(|it| !voters.contains(it)).expect("the fourth");
    let after = run(four_members().into_iter().chain([Command::MoveShard { shard, from, to }]));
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

#[test]
fn invalid_commands_are_refused() {
    let state = run([Command::Admit(member(1)), Command::CountShards(2)]);
    let [one, seven] = [1, 7].map(NodeId);
    let shard = ShardId(0);
    for (command, refusal) in [
        (Command::Drain(one), Refusal::TooFew(one)),
        (Command::Drain(seven), Refusal::NoMember(seven)),
        (Command::Restore(seven), Refusal::NoMember(seven)),
        (
            Command::MoveShard { shard: ShardId(2), from: one, to: one },
            Refusal::NoShard(ShardId(2)),
        ),
        (Command::MoveShard { shard, from: one, to: one }, Refusal::Votes(shard, one)),
        (Command::MoveShard { shard, from: one, to: seven }, Refusal::NoMember(seven)),
        (Command::Remove(NodeId(1)), Refusal::LastMember),
        (Command::Remove(NodeId(7)), Refusal::NoMember(NodeId(7))),
        (Command::WantVoters(2), Refusal::Voters(2)),
        (amend_catalog(3), Refusal::CatalogChanged),
    ] {
        let refused = Control::decide(&ClusterId, &state, &command);
        assert_eq!(refused.as_ref().map(|_| ()), Err(&refusal));
        let mut bytes = Vec::new();
        Control::encode_refusal(&refusal, &mut bytes);
        assert_eq!(Control::decode_refusal(&bytes), Ok(refusal));
    }
    let state = run(four_members().into_iter().chain([Command::Drain(NodeId(4))]));
    for (command, refusal) in [
        (Command::Drain(one), Refusal::TooFew(one)),
        (Command::MoveShard { shard, from: one, to: NodeId(4) }, Refusal::Draining(NodeId(4))),
        (
            Command::MoveShard { shard, from: NodeId(9), to: NodeId(2) },
            Refusal::Votes(shard, NodeId(2)),
        ),
    ] {
        let refused = Control::decide(&ClusterId, &state, &command);
        assert_eq!(refused.as_ref().map(|_| ()), Err(&refusal));
        let mut bytes = Vec::new();
        Control::encode_refusal(&refusal, &mut bytes);
        assert_eq!(Control::decode_refusal(&bytes), Ok(refusal));
    }
}
