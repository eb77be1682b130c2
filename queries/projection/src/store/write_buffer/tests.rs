//! Compares the write buffer with an in-memory map, across flushes and failures.

use std::ops::ControlFlow;
use std::path::Path;

use proptest::prelude::*;
use rotabase_engine::db::FamilyOptions;
use rotabase_test_size::sized;

use super::*;
use crate::layout::key::{Key, table};
use crate::layout::rows::{Direction, MemoryRows, Range, ReadRows, WriteRows};
use crate::store::batch::{Batch, Batched};
use crate::tests::scan;

/// The number of distinct keys.
const KEYS: u8 = 120;

/// Changes by key number. `None` deletes the row.
type Changes = Vec<(u8, Option<u8>)>;

type Rows = Vec<(usize, Vec<u8>, Vec<u8>)>;

/// Returns a key in one of three tables, one of which a large flush writes to a separate file.
fn key(number: u8) -> Key {
    let tables = [table::LEGS, table::DEPARTURES, table::LEG_HISTORY];
    Key::table(tables[usize::from(number / 40)]).bytes(&[number % 40 / 4, number % 4])
}

fn open(path: &Path) -> WriteBuffer {
    let options = DbOptions::default();
    let families = [FamilyOptions::new("rows").bloom().universal_compaction()];
    let db = Db::open(path, &families, &options).unwrap();
    let family = db.family("rows");
    WriteBuffer::new(db, family, &options)
}

/// Writes one batch to the buffer and to the model.
fn write_rows(
    buffer: &WriteBuffer,
    model: &mut MemoryRows,
    changes: impl Iterator<Item = (Key, Option<u8>)>,
) -> Result<()> {
    let mut batched = Batched::new(MemoryRows::new());
    for (key, value) in changes {
        let value = value.as_ref().map(std::slice::from_ref);
        batched.set(key.clone(), value);
        model.set(key, value);
    }
    buffer.write(batched.batch.take_tables())
}

fn write(buffer: &WriteBuffer, model: &mut MemoryRows, changes: &Changes) -> Result<()> {
    write_rows(buffer, model, changes.iter().map(|(number, value)| (key(*number), *value)))
}

/// Reads `rows` in every way. The reads use the keys with the sorted `numbers`, and scans stop after `limit` rows.
fn read(rows: &impl ReadRows, numbers: &[u8], limit: usize) -> Vec<Rows> {
    let keys: Vec<Key> = numbers.iter().copied().map(key).collect();
    let row = |at: usize, key: &[u8], value: &[u8]| (at, key.to_vec(), value.to_vec());
    let (mut got, mut all, mut walked, mut prefixed) = (vec![], vec![], vec![], vec![]);
    for key in &keys {
        got.extend(rows.get(key, |value| Ok(row(0, key, value))).unwrap());
    }
    rows.get_all(&keys, &mut |key, value| {
        all.push(row(usize::from(value.is_some()), key, value.unwrap_or_default()));
        Ok(())
    })
    .unwrap();
    rows.walk(&keys, &mut |at, value| {
        walked.push(row(at, &[], value));
        Ok(())
    })
    .unwrap();
    let mut prefixes: Vec<&[u8]> = keys.iter().map(|key| &key[..2]).collect();
    prefixes.dedup();
    let ranges: Vec<Range> = prefixes.iter().map(|it| Range::prefix(Key::from(*it))).collect();
    rows.walk_ranges(&ranges, &mut |at, key, value| {
        prefixed.push(row(at, key, value));
        Ok(ControlFlow::Continue(()))
    })
    .unwrap();
    let mut results = vec![got, all, walked, prefixed];
    let between =
        keys.windows(2).map(|two| Range { from: two[0].clone(), to: Some(two[1].clone()) });
    let whole = [Range { from: Key::default(), to: None }, Range::table(table::LEGS)];
    let ranges: Vec<Range> = between.chain(whole).chain(ranges).collect();
    assert_batches_equal_single_reads(rows, &ranges, limit);
    for range in &ranges {
        for direction in [Direction::Forward, Direction::Backward] {
            let scanned = scan(rows, range, direction, limit);
            results.push(scanned.iter().map(|(key, value)| row(0, key, value)).collect());
        }
    }
    results
}

fn assert_batches_equal_single_reads(rows: &impl ReadRows, ranges: &[Range], rows_max: usize) {
    // Ranges may also be reversed, and may repeat.
    let reversed = ranges
        .iter()
        .take(2)
        .map(|it| Range { from: it.to.clone().unwrap_or_default(), to: Some(it.from.clone()) });
    let ranges: Vec<Range> =
        reversed.chain(ranges.iter().cloned()).chain(ranges.first().cloned()).collect();
    let read = |key: &[u8], value: &[u8]| Ok([key, value].concat());

    let firsts = ranges.iter().map(|it| rows.first(it, Direction::Forward, read).unwrap());
    assert_eq!(rows.firsts(ranges.clone(), read).unwrap(), firsts.collect::<Vec<_>>());

    let heads: Vec<_> = rows.heads(ranges.clone(), rows_max, read).map(Result::unwrap).collect();
    let expected = ranges.iter().map(|it| rows.chunk(&mut it.clone(), rows_max, read).unwrap());
    assert_eq!(heads, expected.collect::<Vec<_>>());

    let mut chunks = rows.chunks(ranges.clone(), rows_max, read).map(Result::unwrap);
    for mut range in ranges {
        loop {
            let expected = rows.chunk(&mut range, rows_max, read).unwrap();
            assert_eq!(chunks.next().as_ref(), Some(&expected));
            if expected.len() < rows_max {
                break;
            }
        }
    }
    assert_eq!(chunks.next(), None);
}

fn batches() -> impl Strategy<Value = Vec<(Changes, bool)>> {
    let change = || (0..KEYS, prop::option::weighted(0.7, any::<u8>()));
    let changes =
        prop_oneof![prop::collection::vec(change(), 0..4), prop::collection::vec(change(), 0..120)];
    prop::collection::vec((changes, prop::bool::weighted(0.15)), 1..16)
}

proptest! {
    #![proptest_config(ProptestConfig::with_cases(sized(12, 48)))]

    #[test]
    fn every_view_keeps_the_rows_of_its_batch(
        batches in batches(),
        numbers in prop::collection::btree_set(0..KEYS, 0..20),
        limit in 1usize..100,
        bytes_max in prop::sample::select(vec![600, 2000, ACTIVE_BYTES_MAX.get()]),
    ) {
        let numbers: Vec<u8> = numbers.into_iter().collect();
        let directory = tempfile::tempdir().unwrap();
        let mut buffer = open(directory.path());
        buffer.set_bytes_max(bytes_max);
        let (mut model, mut views) = (MemoryRows::new(), Vec::new());
        for (changes, flushes) in &batches {
            write(&buffer, &mut model, changes).unwrap();
            if *flushes {
                buffer.begin_flush();
            }
            let expected = read(&model, &numbers, limit);
            prop_assert_eq!(&read(&*buffer.view().layers(), &numbers, limit), &expected);
            views.push((buffer.view(), expected));
        }
        buffer.flush().unwrap();
        for (view, expected) in views {
            prop_assert_eq!(read(&*view.layers(), &numbers, limit), expected);
        }
        drop(buffer);
        let reopened = open(directory.path()).view().layers();
        prop_assert_eq!(read(&*reopened, &numbers, limit), read(&model, &numbers, limit));
    }
}

#[test]
fn active_changes_override_frozen_ones_and_views_release_flushed_runs() {
    let directory = tempfile::tempdir().unwrap();
    let (buffer, mut model) = (open(directory.path()), MemoryRows::new());
    let all: Vec<u8> = (0..KEYS).collect();
    let every = |step: usize, value: u8| -> Changes {
        (0..KEYS)
            .step_by(step)
            .map(|number| (number, (number % 4 != value).then_some(value)))
            .collect()
    };
    write(&buffer, &mut model, &every(2, 0)).unwrap();
    buffer.flush().unwrap();
    write(&buffer, &mut model, &every(3, 1)).unwrap();
    let (at_freeze, model_at_freeze) = (buffer.view(), model.clone());
    // Freeze without a flush thread, so that the flush stays in flight.
    let frozen = buffer.shared.state.lock().freeze().unwrap();
    write(&buffer, &mut model, &every(5, 2)).unwrap();
    assert_eq!(read(&*buffer.view().layers(), &all, 200), read(&model, &all, 200));

    let (before, flushed) = (buffer.bytes(), frozen.bytes());
    buffer.shared.flush_while_full(frozen);
    assert_eq!((at_freeze.layers().buffered_bytes(), buffer.bytes()), (0, before - flushed));
    assert_eq!(read(&*at_freeze.layers(), &all, 200), read(&model_at_freeze, &all, 200));
    assert_eq!(read(&*buffer.view().layers(), &all, 200), read(&model, &all, 200));
}

#[test]
fn bulk_deletion_leaves_no_tombstones_for_scans_to_skip() {
    let directory = tempfile::tempdir().unwrap();
    let options = DbOptions::default();
    let families = [FamilyOptions::new("rows").universal_compaction()];
    let db = Db::open(directory.path(), &families, &options).unwrap();
    let buffer = WriteBuffer::new(Arc::clone(&db), db.family("rows"), &options);
    let tombstones_after = |numbers: std::ops::Range<u64>, deletes: bool| {
        let mut batch = Batch::default();
        for key in numbers.map(|it| Key::table(1).uint8(it)) {
            if deletes { batch.delete(key) } else { batch.put(key, &[]) }
        }
        buffer.write(batch.take_tables()).unwrap();
        buffer.flush().unwrap();
        super::join(buffer.flush_thread.lock().take());
        buffer.shared.purge.wait()
    };

    assert_eq!(tombstones_after(0..70_000, false), 0);
    assert_eq!(tombstones_after(0..100, true), 100, "few deletions cause no compaction");
    assert_eq!(tombstones_after(100..69_990, true), 0);

    let mut all = Range::table(1);
    assert_eq!(buffer.latest().chunk(&mut all, usize::MAX, |_, _| Ok(())).unwrap().len(), 10);
}

#[test]
fn failed_flush_keeps_the_rows_readable_and_rejects_writes() {
    let directory = tempfile::tempdir().unwrap();
    let (buffer, mut model) = (open(directory.path()), MemoryRows::new());
    write(&buffer, &mut model, &vec![(1, Some(1))]).unwrap();
    // A directory in the place of the temporary SST file makes the flush fail.
    std::fs::create_dir(directory.path().join("ingest.0.tmp")).unwrap();
    assert!(matches!(buffer.flush(), Err(StoreError::Io(_))));
    assert!(write(&buffer, &mut model.clone(), &vec![(2, Some(2))]).is_err());
    assert_eq!(read(&*buffer.view().layers(), &[1, 2], 9), read(&model, &[1, 2], 9));
}

#[test]
fn searches_of_copied_rotations_see_the_rows_of_their_view() {
    fn leg(rotation: u8, departure: u8) -> Key {
        Key::table(table::ROTATION_LEGS).bytes(&[rotation; 16]).bytes(&[departure])
    }
    fn search(rows: &impl ReadRows) -> Vec<crate::tests::Rows> {
        let mut found = Vec::new();
        for (rotation, from) in (0..4).flat_map(|it| (0..40).map(move |from| (it, from))) {
            let range = Range { from: leg(rotation, from), to: Some(leg(rotation, 3 * from)) };
            for direction in [Direction::Forward, Direction::Backward] {
                found.push(scan(rows, &range, direction, 5));
            }
        }
        found
    }

    let directory = tempfile::tempdir().unwrap();
    let (buffer, mut model) = (open(directory.path()), MemoryRows::new());
    let mut views = Vec::new();
    for round in 0..4_u8 {
        // These rotations are copied at the first attempt, at the last one, and never.
        let changes = [(0, 8), (1, 60), (2, 120)].into_iter().flat_map(|(rotation, legs)| {
            let departures = (0..legs).step_by(usize::from(round) + 1);
            departures.map(move |it| (leg(rotation, it), (it % 5 != round).then_some(round)))
        });
        write_rows(&buffer, &mut model, changes).unwrap();
        if round % 2 == 0 {
            buffer.flush().unwrap();
        }

        views.push((buffer.view(), search(&model)));
        for (view, expected) in &views {
            assert_eq!(search(&*view.layers()), *expected);
        }
    }

    assert!(buffer.cache_bytes() > 1000, "the rotation of 60 legs is copied");
    buffer.evict_cache();
    assert_eq!(buffer.cache_bytes(), 0);
}
