//! Tests that readers see a multi-entry transaction completely or not at all.

use std::collections::{BTreeMap, BTreeSet};

use proptest::prelude::*;
use rotabase_engine::entry::{Attempt, CommitStep, EntryCounts};
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, Positions, ShardId};
use rotabase_engine::schedule::AggregateId;
use rotabase_model::{Action, Happened, MemoryFeed, Model, actions};
use uuid::Uuid;

use super::tests::{copy_files, wait_for};
use crate::follower::Follower;
use crate::follower::waiting_entries::partly_folded;
use crate::layout::key::table;
use crate::tests::{Fixture, Rows, contents, schedule};
use crate::{Count, Snapshot};

const SHARDS: u16 = 3;

/// A log entry that has not been appended yet.
#[derive(Clone, Debug)]
struct Part {
    shard: ShardId,
    happened: Vec<Happened>,
    step: CommitStep,
}

/// Turns each statement's events into one entry or into a multi-entry transaction, with at most `split` events per
/// entry.
fn parts_of(feed: &MemoryFeed, happened: &[Happened], split: usize) -> Vec<Part> {
    let mut all = Vec::new();
    for (number, statement) in happened.chunk_by(|a, b| a.timestamp == b.timestamp).enumerate() {
        let mut by_shard: BTreeMap<ShardId, Vec<Happened>> = BTreeMap::new();
        for event in statement {
            by_shard.entry(feed.shard_of(&event.aggregate)).or_default().push(event.clone());
        }

        let entries: Vec<(ShardId, Vec<Happened>)> = by_shard
            .into_iter()
            .flat_map(|(shard, events)| {
                events.chunks(split).map(|chunk| (shard, chunk.to_vec())).collect::<Vec<_>>()
            })
            .collect();

        let mut counts: BTreeMap<ShardId, u32> = BTreeMap::new();
        for (shard, _) in &entries {
            *counts.entry(*shard).or_default() += 1;
        }
        let attempt = Attempt(Uuid::from_u128(u128::try_from(number).unwrap() + 1));
        let parts = EntryCounts(counts.into_iter().collect());

        let alone = entries.len() == 1;
        all.extend(entries.into_iter().map(|(shard, happened)| {
            let parts = parts.clone();
            let step = if alone {
                CommitStep::Events
            } else {
                CommitStep::Decision { attempt, commit: true, parts }
            };
            Part { shard, happened, step }
        }));
    }

    all
}

fn aggregates(part: &Part) -> BTreeSet<AggregateId> {
    part.happened.iter().map(|it| it.aggregate).collect()
}

/// Swaps adjacent entries of a shard that have no aggregate in common, because transaction outcomes can be logged in
/// any order.
fn shuffled(mut parts: Vec<Part>, swaps: &[prop::sample::Index]) -> Vec<Part> {
    for swap in swaps {
        if parts.len() < 2 {
            break;
        }
        let at = swap.index(parts.len() - 1);
        let shard = parts[at].shard;
        let Some(next) = (at + 1..parts.len()).find(|next| parts[*next].shard == shard) else {
            continue;
        };
        if aggregates(&parts[at]).is_disjoint(&aggregates(&parts[next])) {
            parts.swap(at, next);
        }
    }
    parts
}

/// Returns the appended entries that the follower has applied.
fn folded_parts<'a>(appended: &'a [(Part, LogIndex)], follower: &Follower) -> Vec<&'a Part> {
    let folded = |part: &Part, index| follower.has_folded(part.shard, index);
    appended.iter().filter(|(part, index)| folded(part, *index)).map(|(part, _)| part).collect()
}

fn assert_all_or_nothing(seen: &[&Part]) {
    let mut entries: BTreeMap<Attempt, (u64, u64)> = BTreeMap::new();
    for part in seen {
        if let Some((attempt, parts)) = part.step.committed() {
            let counted = entries.entry(attempt).or_insert((0, parts.entries()));
            counted.0 += 1;
        }
    }
    for (attempt, (seen, all)) in entries {
        assert_eq!(seen, all, "transaction {attempt} is partially visible");
    }
}

/// Returns the rows of the schedule in a snapshot. The history rows and the held entries contain log positions, which
/// differ between feeds.
fn state(snapshot: &Snapshot) -> Rows {
    schedule(snapshot).into_iter().filter(|(key, _)| key[0] != table::HELD).collect()
}

/// Returns the state that a fresh follower produces from these entries.
fn folded(parts: &[&Part]) -> Rows {
    let fixture = Fixture::new(SHARDS, 100);
    for part in parts {
        append(&fixture.feed, part);
    }
    state(&fixture.snapshot())
}

/// Generates actions on existing legs and rotations, so that many of them move a leg between shards.
fn moving(count: std::ops::Range<usize>) -> impl Strategy<Value = Vec<Action>> {
    actions(count).prop_map(|mut actions| {
        let rotations = (0..3).map(|rotation| Action::CreateRotation(rotation, 1));
        let legs = (0..8).map(|leg| {
            let (flight, day, departure) = (leg % 2, leg / 2, leg * 5);
            Action::Schedule { leg, flight, day, from: 0, to: 1, departure, minutes: 20 }
        });
        actions.splice(0..0, rotations.chain(legs));
        actions
    })
}

proptest! {
    #![proptest_config(ProptestConfig { cases: 10, ..ProptestConfig::default() })]

    #[test]
    fn published_snapshots_never_contain_a_partial_transaction(
        actions in moving(20..80),
        swaps in prop::collection::vec(any::<prop::sample::Index>(), 0..60),
        split in 1usize..4,
        order in prop::collection::vec((0..SHARDS, 1usize..4, 0u8..20), 30..60),
        batch_bytes in prop_oneof![Just(1usize), Just(2000), Just(usize::MAX)],
        held_bytes in prop_oneof![Just(0usize), Just(800), Just(usize::MAX)],
        read_max in 1usize..5,
        bulk_threshold in prop_oneof![Just(0usize), Just(usize::MAX)],
    ) {
        let fixture = Fixture::new(SHARDS, read_max);
        let feed = &fixture.feed;
        let open = |name: &str| {
            let follower = fixture.follower(name).with_batch_bytes(batch_bytes);
            follower.with_held_bytes(held_bytes).with_bulk_threshold(bulk_threshold)
        };

        let parts = shuffled(parts_of(feed, &Model::of(&actions).happened, split), &swaps);
        let mut queues: BTreeMap<ShardId, Vec<Part>> = BTreeMap::new();
        for part in parts.into_iter().rev() {
            queues.entry(part.shard).or_default().push(part);
        }

        let mut appended = Vec::new();
        let mut name = "0".to_owned();
        let mut kept = open(&name);
        let mut saved = 0;
        let mut turns = order.iter().cycle();
        let mut shown = Vec::new();
        let mut turn = 0;
        while queues.values().any(|queue| !queue.is_empty()) || !kept.is_caught_up() {
            let (shard, count, event) = turns.next().unwrap();
            let queue = queues.entry(ShardId(*shard)).or_default();
            for part in queue.drain(queue.len().saturating_sub(*count)..).rev() {
                append(feed, &part);
                let index = feed.committed(part.shard);
                appended.push((part, index));
            }

            kept.step().unwrap();
            turn += 1;

            if kept.is_publishable() {
                let seen = folded_parts(&appended, &kept);
                assert_all_or_nothing(&seen);
                let snapshot = kept.snapshot();
                if turn % 24 == 0 && turn <= order.len() {
                    let counted = snapshot.count(Count::Events).unwrap();
                    prop_assert_eq!(events(&kept), counted);
                    prop_assert_eq!(state(&snapshot), folded(&seen));
                }
                shown = contents(&snapshot);
            }

            match event {
                // Stop injecting faults, so that the loop ends.
                _ if turn > order.len() => {}
                // Restart cleanly, and save a copy of the files as the state that a later crash leaves.
                0 => {
                    drop(kept);
                    saved += 1;
                    copy_files(&fixture.path(&name), &fixture.path(&format!("saved{saved}")));
                    kept = open(&name);
                }
                // Simulate a crash by reopening the saved copy.
                1 => {
                    drop(kept);
                    name = format!("saved{saved}");
                    kept = open(&name);
                    saved += 1;
                }
                _ => {}
            }
        }

        let all: Vec<&Part> = appended.iter().map(|(part, _)| part).collect();
        assert_all_or_nothing(&all);
        prop_assert_eq!(kept.waiting().0, 0, "no transaction is pending after all entries have arrived");
        prop_assert_eq!(shown, contents(&kept.snapshot()), "the last published state is final");

        let rebuilt = open("anew").with_batch_bytes(usize::MAX).with_bulk_threshold(usize::MAX).catch_up();
        prop_assert_eq!(contents(kept.store()), contents(&rebuilt), "a rebuild gives the same rows");
    }
}

/// Returns `count` transactions, each of which creates one rotation in shard 0 and one in shard 1.
fn transactions(feed: &MemoryFeed, count: usize) -> Vec<[Part; 2]> {
    let created = (0..).map(|rotation| Action::CreateRotation(rotation, 1)).take(count * 12);
    let created = Model::of(&created.collect::<Vec<_>>()).happened;
    let mut of = [0, 1].map(|shard| {
        created.iter().filter(move |it| feed.shard_of(&it.aggregate) == ShardId(shard)).cloned()
    });
    let transaction = |number: usize| {
        let parts = EntryCounts(vec![(ShardId(0), 1), (ShardId(1), 1)]);
        let attempt = Attempt(Uuid::from_u128(u128::try_from(number).unwrap() + 1));
        let timestamp = created[number].timestamp;
        [0, 1].map(|shard: u16| {
            let mut event = of[usize::from(shard)].next().expect("the test has enough entries");
            event.timestamp = timestamp;
            let step = CommitStep::Decision { attempt, commit: true, parts: parts.clone() };
            Part { shard: ShardId(shard), happened: vec![event], step }
        })
    };
    (0..count).map(transaction).collect()
}

fn append(feed: &MemoryFeed, part: &Part) {
    feed.append_entry(part.shard, &part.happened, part.step.clone());
}

fn rotations(follower: &mut Follower) -> u64 {
    while follower.step().unwrap() {}
    assert!(follower.is_publishable());
    follower.snapshot().count(Count::Rotations).unwrap()
}

/// Counts the feed's events that a snapshot's positions and held entries describe as applied.
fn events(follower: &Follower) -> u64 {
    let snapshot = follower.snapshot();
    let (feed, partial) = (snapshot.feed().unwrap(), partly_folded(&snapshot).unwrap());
    let mut events = 0;
    for shard in (0..SHARDS).map(ShardId) {
        let (mut entries, mut after) = (Vec::new(), LogIndex(0));
        while after < feed.committed(shard) {
            after = feed.read(shard, after, &mut entries).unwrap();
        }
        entries.retain(|it| match partial.get(&shard) {
            Some(partial) => it.index <= partial.read_to && !partial.held.contains(&it.index),
            None => it.index <= snapshot.positions().get(shard).index(),
        });
        events += entries.iter().map(|it| it.entry.events.len()).sum::<usize>();
    }
    u64::try_from(events).unwrap()
}

#[test]
fn transactions_in_opposite_shard_order_become_visible_when_complete() {
    let fixture = Fixture::new(SHARDS, 10);
    let feed = &fixture.feed;
    let mut follower = fixture.follower("rows");
    let transactions = transactions(feed, 2);
    append(feed, &transactions[0][0]);
    append(feed, &transactions[1][1]);
    assert_eq!((rotations(&mut follower), follower.waiting().0), (0, 2));
    append(feed, &transactions[0][1]);
    assert_eq!((rotations(&mut follower), follower.waiting().0), (2, 1));
    assert_eq!(follower.waiting().1, BTreeMap::from([(ShardId(0), 1)]));
    append(feed, &transactions[1][0]);
    assert_eq!((rotations(&mut follower), follower.waiting().0), (4, 0));
    assert!(follower.is_caught_up() && follower.waiting().1.is_empty());
}

#[test]
fn continuously_overlapping_transactions_do_not_stall_the_projections() {
    const COUNT: usize = 20;
    let fixture = Fixture::new(SHARDS, 10);
    let feed = &fixture.feed;
    let mut follower = fixture.follower("rows");
    let transactions = transactions(feed, COUNT);
    let mut positions = follower.positions().clone();
    for number in 0..COUNT {
        // The deciding shard alternates, and the other shard logs the outcome a little later. So one transaction is
        // always in flight, and every pair of log prefixes splits some transaction.
        append(feed, &transactions[number][number % 2]);
        if let Some(before) = number.checked_sub(1) {
            append(feed, &transactions[before][number % 2]);
        }
        assert_eq!(rotations(&mut follower), 2 * u64::try_from(number).unwrap());
        assert_eq!(follower.waiting().0, 1);
        if number >= 2 {
            assert!(!positions.covers(follower.positions()), "the positions advance");
        }
        positions = follower.positions().clone();
    }
}

#[test]
fn only_dependent_entries_wait_for_an_incomplete_transaction() {
    let fixture = Fixture::new(SHARDS, 10);
    let feed = &fixture.feed;
    let mut follower = fixture.follower("rows");
    let transactions = transactions(feed, 2);

    append(feed, &transactions[0][0]);
    let mut renamed = transactions[0][0].happened.clone();
    let name = Some("renamed".to_owned());
    renamed[0].event = rotabase_engine::schedule::Event::RotationRenamed { name };
    renamed[0].version = renamed[0].version.next();
    feed.append_entry(ShardId(0), &renamed, CommitStep::Events);
    feed.append_entry(ShardId(0), &transactions[1][0].happened, CommitStep::Events);

    assert_eq!(rotations(&mut follower), 1, "the independent entry is applied");
    let counted = follower.snapshot().count(Count::Events).unwrap();
    assert_eq!(
        (counted, events(&follower)),
        (1, 1),
        "the visible position equals the applied position"
    );
    let before = follower.positions().clone();

    // The state survives a restart.
    follower.store().flush().unwrap();
    drop(follower);
    let mut follower = fixture.follower("rows");
    assert_eq!((rotations(&mut follower), events(&follower)), (1, 1));
    assert_eq!(
        *follower.positions(),
        before,
        "the position stops at the first pending transaction"
    );

    append(feed, &transactions[0][1]);
    assert_eq!((rotations(&mut follower), events(&follower)), (3, 4));
    assert!(follower.positions().get(ShardId(0)) > before.get(ShardId(0)));
    let AggregateId::Rotation(id) = renamed[0].aggregate else { panic!("a rotation") };
    let row = follower.snapshot().rotation(id).unwrap().expect("the value exists");
    assert_eq!(row.name.as_deref(), Some("renamed"));
}

#[test]
fn no_snapshot_is_published_after_a_crash_until_the_partial_transaction_completes() {
    let fixture = Fixture::new(SHARDS, 10);
    let feed = &fixture.feed;
    let one = transactions(feed, 1).remove(0);
    append(feed, &one[0]);
    let path = format!("node/{}.1", crate::PROJECTION_VERSION);
    // With a limit of zero, the entry cannot be held and the transaction is applied in part.
    let mut follower = fixture.follower(&path).with_held_bytes(0);
    while follower.step().unwrap() {}
    follower.store().flush().unwrap();
    drop(follower);
    let projections = fixture.projections();
    let status = projections.status();
    assert_eq!((status.open_transactions, status.awaited), (1, vec![(ShardId(1), 1)]));
    assert!(!status.complete && !projections.reached(&Positions::default()));
    assert_eq!(contents(&projections.snapshot()), []);
    wait_for(&projections, &Positions::default(), || append(feed, &one[1])).unwrap();
    assert_eq!(projections.status().open_transactions, 0);
    assert_eq!(projections.snapshot().count(Count::Rotations).unwrap(), 2);
}
