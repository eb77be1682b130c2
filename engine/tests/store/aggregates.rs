//! Tests that an aggregate's state matches its events, whether it comes from the cache, a snapshot or the log.

use std::collections::BTreeMap;

use proptest::prelude::*;
use rotabase_engine::aggregates::SNAPSHOT_EVENTS;
use rotabase_engine::entry::{Entry, StoredEvent};
use rotabase_engine::index::{Effect, Indexer};
use rotabase_engine::position::{LogIndex, Version};
use rotabase_test_size::sized;

use crate::support::{LARGE, SHARD, Shard, entry, step};

const NAMES: [&str; 6] = ["a", "ab", "b", "ba", "c", "\u{1}"];

#[derive(Clone, Debug)]
enum Operation {
    Add(Vec<(usize, i64)>),
    Load(usize),
    /// Loads several aggregates together, after emptying the cache if the flag is set.
    LoadAll(Vec<usize>, bool),
    /// Borrows the state, and returns it to the cache if the flag is set.
    Lend(usize, bool),
    Write,
    Reopen,
}

fn any_step() -> impl Strategy<Value = Operation> {
    prop_oneof![
        6 => proptest::collection::vec((0..NAMES.len(), any::<i64>()), 1..20).prop_map(Operation::Add),
        3 => (0..NAMES.len()).prop_map(Operation::Load),
        2 => (0..NAMES.len(), any::<bool>()).prop_map(|(name, back)| Operation::Lend(name, back)),
        3 => (proptest::collection::vec(0..NAMES.len(), 0..9), any::<bool>())
            .prop_map(|(names, cold)| Operation::LoadAll(names, cold)),
        2 => Just(Operation::Write),
        1 => Just(Operation::Reopen),
    ]
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(8, 32)))]

    /// Covers an empty, a small and a large cache, with written and unwritten index rows.
    #[test]
    fn loaded_aggregate_matches_its_events(
        steps in proptest::collection::vec(any_step(), 1..60), cache_bytes in prop_oneof![Just(0), Just(700), Just(1 << 20)],
    ) {
        let directory = tempfile::tempdir().unwrap();
        let mut shard = Shard::open(directory.path(), cache_bytes);
        let mut model: BTreeMap<&str, Vec<i64>> = BTreeMap::new();
        for it in steps {
            match it {
                Operation::Add(added) => {
                    let added: Vec<(&str, i64)> = added.into_iter().map(|(name, number)| (NAMES[name], number)).collect();
                    shard.add(&added);
                    for (name, number) in added {
                        model.entry(name).or_default().push(number);
                    }
                }
                Operation::Load(name) => {
                    let loaded = shard.aggregates.load(&NAMES[name].to_owned()).unwrap();
                    let expected = model.get(NAMES[name]).cloned().unwrap_or_default();
                    prop_assert_eq!(loaded.version, Version(u64::try_from(expected.len()).unwrap()));
                    prop_assert_eq!(loaded.state, &expected);
                }
                Operation::LoadAll(names, cold) => {
                    if cold {
                        shard.aggregates.clear();
                    }
                    let ids: Vec<String> = names.into_iter().map(|name| NAMES[name].to_owned()).collect();
                    shard.aggregates.load_all(&ids).unwrap();
                    for id in ids.iter().rev() {
                        let expected = model.get(id.as_str()).cloned().unwrap_or_default();
                        prop_assert_eq!(shard.aggregates.load(id).unwrap().state, &expected);
                    }
                }
                Operation::Lend(name, back) => {
                    let id = NAMES[name].to_owned();
                    let version = shard.aggregates.load(&id).unwrap().version;
                    let state = shard.aggregates.lend(&id).unwrap();
                    prop_assert_eq!(&state, &model.get(NAMES[name]).cloned().unwrap_or_default());
                    prop_assert!(shard.aggregates.peek(&id).is_none(), "it is not here");
                    if back {
                        shard.aggregates.put(&id, state, version);
                    }
                }
                Operation::Write => {
                    shard.writer.step_write();
                }
                Operation::Reopen => {
                    shard.writer.shutdown();
                    drop(shard);
                    shard = Shard::open(directory.path(), cache_bytes);
                }
            }
            for (name, expected) in &model {
                let count = u64::try_from(expected.len()).unwrap();
                prop_assert_eq!(shard.store.index().version(SHARD, name.as_bytes()).unwrap(), Version(count));
            }
        }
        // From every starting version, the index returns each later version once, in order.
        for (name, expected) in &model {
            let count = u64::try_from(expected.len()).unwrap();
            for after in 0..=count {
                let mut versions = Vec::new();
                shard.store.index().runs(SHARD, name.as_bytes(), Version(after), &mut |run| {
                    versions.extend(run.events().map(|(version, _)| version.0).filter(|version| *version > after));
                    Ok(std::ops::ControlFlow::Continue(()))
                }).unwrap();
                prop_assert_eq!(versions, (after + 1..=count).collect::<Vec<_>>());
            }
        }
    }
}

#[test]
fn evicted_aggregate_is_snapshotted_and_reloaded() {
    let directory = tempfile::tempdir().unwrap();
    let mut shard = Shard::open(directory.path(), 0);
    let many: Vec<(&str, i64)> = (0..100).map(|number| ("busy", number)).collect();
    for _ in 0..10 {
        shard.add(&many);
        shard.add(&[("other", 1)]);
        step(&shard.writer);
    }
    let stats = shard.aggregates.counters().read();
    assert!(stats.passivations > 0 && stats.snapshots > 0 && stats.aggregates <= 1, "{stats:?}");
    assert!(stats.snapshots <= 1000 / SNAPSHOT_EVENTS.get() + 1, "{stats:?}");
    let numbers = shard.aggregates.load(&"busy".to_owned()).unwrap().state.clone();
    assert_eq!(numbers.len(), 1000);
    shard.writer.shutdown();
    drop(shard);
    let raw = crate::support::open_raw(directory.path());
    let key = [[0, 1].as_slice(), b"busy"].concat();
    assert!(raw.get(raw.family("snapshots"), &key).unwrap().is_some());
    // A corrupt snapshot is ignored, and the state is rebuilt from the log.
    let mut batch = raw.batch();
    batch.put(raw.family("snapshots"), &key, b"damaged");
    raw.write(batch, rotabase_engine::db::Durability::Wal).unwrap();
    drop(raw);
    let mut shard = Shard::open(directory.path(), 1 << 20);
    assert_eq!(*shard.aggregates.load(&"busy".to_owned()).unwrap().state, numbers);
    assert_eq!(shard.aggregates.load(&"busy".to_owned()).unwrap().version, Version(1000));
    let stats = shard.aggregates.counters().read();
    assert_eq!((stats.misses, stats.hits), (1, 1));
}

#[test]
fn entry_that_depends_on_a_lost_entry_is_void() {
    let directory = tempfile::tempdir().unwrap();
    let mut shard = Shard::open(directory.path(), 1 << 20);
    shard.add(&[("a", 1)]);
    // The entry with sequence 1 was lost, so the one with sequence 2 is void. The next entry reuses sequence 1.
    assert_eq!(shard.commit(entry(2, &[("a", 3, 30)])), Effect::Void);
    assert_eq!(shard.commit(entry(1, &[("a", 2, 20)])), Effect::Events);
    assert_eq!(*shard.aggregates.load(&"a".to_owned()).unwrap().state, [1, 20]);
    assert_eq!(shard.store.index().void_entries(SHARD).unwrap(), [LogIndex(1)]);
    step(&shard.writer);
    assert_eq!(shard.store.index().void_entries(SHARD).unwrap(), [LogIndex(1)]);
    assert_eq!(shard.store.index().applied(SHARD).unwrap().entries, 2);
}

#[test]
fn cache_accepts_only_newer_states_from_the_leader() {
    let directory = tempfile::tempdir().unwrap();
    let mut shard = Shard::open(directory.path(), 1 << 20);
    shard.aggregates.put(&"a".to_owned(), vec![1, 2], Version(2));
    shard.aggregates.put(&"a".to_owned(), vec![1], Version(1));
    assert_eq!(shard.aggregates.load(&"a".to_owned()).unwrap().version, Version(2));
    shard.aggregates.clear();
    assert_eq!(shard.aggregates.load(&"a".to_owned()).unwrap().version, Version(0));
}

/// The number of entries over which [`spread`] distributes each aggregate.
const ENTRIES: u32 = 12;

/// A cache that holds 40 of those aggregates, but not all of their entries.
const CACHE_BYTES: usize = 256 << 10;

/// Gives each of 400 aggregates one event in every entry, and returns their ids. None of them is cached.
fn spread(shard: &mut Shard, added: fn(u32) -> i64) -> Vec<String> {
    let ids: Vec<String> = (0..400).map(|number| format!("counter {number}")).collect();
    for number in 0..ENTRIES {
        let (sequence, added) = (u64::from(number), added(number));
        let events: Vec<_> = ids.iter().map(|id| (id.as_str(), sequence + 1, added)).collect();
        assert_eq!(shard.commit(entry(sequence, &events)), Effect::Events);
    }
    step(&shard.writer);
    ids
}

/// Loads aggregates of [`spread`] into an empty cache and checks their states. Returns the number of entries read.
fn cold_reads(shard: &mut Shard, ids: &[String], together: bool) -> u64 {
    shard.aggregates.clear();
    let before = shard.aggregates.entries_read();
    if together {
        shard.aggregates.load_all(ids).unwrap();
    }

    let expected: Vec<i64> = (0..i64::from(ENTRIES)).collect();
    for id in ids {
        assert_eq!(*shard.aggregates.load(id).unwrap().state, expected, "{id}");
    }
    step(&shard.writer);
    shard.aggregates.entries_read() - before
}

#[test]
fn aggregates_that_load_together_read_each_entry_once() {
    let directory = tempfile::tempdir().unwrap();
    let mut shard = Shard::open(directory.path(), CACHE_BYTES);
    let (ids, entries) = (spread(&mut shard, i64::from), u64::from(ENTRIES));

    assert_eq!(cold_reads(&mut shard, &ids[..4], false), 4 * entries);
    assert_eq!(cold_reads(&mut shard, &ids[4..8], true), entries);
    assert_eq!(cold_reads(&mut shard, &ids[8..48], true), entries);

    // The remaining aggregates exceed the memory of one batch.
    let passes = cold_reads(&mut shard, &ids[48..], true) / entries;
    assert!((2..20).contains(&passes), "{passes} passes");
}

#[test]
fn load_that_reads_many_entries_writes_one_snapshot() {
    let directory = tempfile::tempdir().unwrap();
    let mut shard = Shard::open(directory.path(), CACHE_BYTES);
    let ids = spread(&mut shard, i64::from);

    for (ids, together) in [(&ids[..4], false), (&ids[4..44], true)] {
        assert!(cold_reads(&mut shard, ids, together) > 0);
        assert_eq!(cold_reads(&mut shard, ids, together), 0);
    }

    // Later events of a loaded aggregate cause no further snapshot.
    shard.add(&[(&ids[44], 1), (&ids[44], 2)]);
    assert_eq!(shard.aggregates.counters().read().snapshots, 45);
}

#[test]
fn damaged_aggregate_does_not_fail_its_batch() {
    for is_detected_by_index in [true, false] {
        let directory = tempfile::tempdir().unwrap();
        let mut shard = Shard::open(directory.path(), CACHE_BYTES);
        if !is_detected_by_index {
            shard.indexer = Indexer::new(SHARD, None);
        }
        shard.commit(entry(0, &[("a", 1, 1), ("b", 1, 1)]));
        shard.commit(entry(1, &[("a", 3, 2), ("b", 2, 2)]));

        let ids = ["a", "b"].map(str::to_owned);
        shard.aggregates.load_all(&ids).unwrap();
        assert!(shard.aggregates.load(&ids[0]).is_err());
        assert_eq!(*shard.aggregates.peek(&ids[1]).unwrap().state, [1, 2]);
    }
}

#[test]
fn states_that_outgrow_their_batch_share_later_passes() {
    let directory = tempfile::tempdir().unwrap();
    let mut shard = Shard::open(directory.path(), CACHE_BYTES);
    let ids = spread(&mut shard, |_| LARGE);

    shard.aggregates.load_all(&ids[..40]).unwrap();
    step(&shard.writer);
    for id in &ids[..40] {
        assert_eq!(shard.aggregates.load(id).unwrap().version, Version(ENTRIES.into()));
    }

    let passes = shard.aggregates.entries_read() / u64::from(ENTRIES);
    assert!((3..=5).contains(&passes), "{passes} passes");
}

#[test]
fn aggregates_before_an_unreadable_one_are_loaded() {
    let directory = tempfile::tempdir().unwrap();
    let mut shard = Shard::open(directory.path(), CACHE_BYTES);
    let valid = entry(0, &[("b", 1, 1)]);
    let events = valid.events.iter().map(|event| StoredEvent { payload: &[], ..event }).collect();
    shard.commit(Entry { events, ..valid });
    shard.commit(entry(1, &[("a", 1, 1)]));

    let ids = ["a", "b"].map(str::to_owned);
    assert!(shard.aggregates.load_all(&ids).is_err());
    assert_eq!(*shard.aggregates.peek(&ids[0]).unwrap().state, [1]);
    assert!(shard.aggregates.peek(&ids[1]).is_none());
}
