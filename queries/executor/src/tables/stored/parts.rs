//! Parallel row scans of large tables.
//!
//! Reading a row costs far more than most operators spend on it, and a statement runs on one thread. The table is
//! therefore split into key ranges, called parts. The shared reader pool reads a few parts ahead, and the statement
//! consumes them in key order. The contents of a part depend only on the snapshot, so the result does not depend on
//! which thread reads it. Rows come in key order, except that the remainder of an oversized part is returned later.
//!
//! The caller supplies the function that reads and decodes a range.

use std::collections::VecDeque;
use std::panic::resume_unwind;
use std::sync::Arc;
use std::sync::mpsc::{Receiver, sync_channel};

use rayon::ThreadPool;
use rotabase_projection::key::Key;
use rotabase_projection::rows::{Direction, Range, Result};
use rotabase_values::Datum;

/// The target number of rows per part.
const PART_ROWS: u64 = 4096;

/// The maximum number of rows per read of a part. Parts can exceed their target size if keys are unevenly distributed.
const PART_ROWS_MAX: usize = 8192;

/// The maximum number of parts that one scan reads ahead. With [`PART_ROWS_MAX`], it bounds memory usage.
const AHEAD_MAX: usize = 8;

/// The maximum number of parts per table. Split points are two bytes long.
const PARTS_MAX: u64 = 1 << 12;

/// Reads up to the given number of rows from a range, and returns the last key if more may follow.
pub(super) type ReadRange =
    dyn Fn(&Range, usize, &mut Vec<Datum>) -> Result<Option<Key>> + Send + Sync;

/// The result of reading a part: its rows and its unread remainder.
type PartResult = Result<(Vec<Datum>, Option<Range>)>;

/// A parallel scan in progress.
pub(super) struct Parts {
    readers: &'static ThreadPool,
    read: Arc<ReadRange>,
    // The parts that have not been started, in key order.
    rest: VecDeque<Range>,
    reading: VecDeque<Receiver<PartResult>>,
    ahead: usize,
    rows_max: usize,
}

impl Parts {
    /// Prepares a scan of `range` with `read`. The range's keys start with a table's prefix byte, and `rows` is the
    /// table's estimated row count.
    pub(super) fn new(
        readers: &'static ThreadPool,
        range: Range,
        rows: u64,
        read: Arc<ReadRange>,
    ) -> Self {
        let ahead = (readers.current_num_threads() + 1).min(AHEAD_MAX);
        let rest = split_range(range, (rows / PART_ROWS).clamp(1, PARTS_MAX));
        Self { readers, read, rest, reading: VecDeque::new(), ahead, rows_max: PART_ROWS_MAX }
    }

    /// Appends the rows of the next part to `out`, and returns whether more may follow.
    pub(super) fn next(&mut self, out: &mut Vec<Datum>) -> Result<bool> {
        while self.reading.len() < self.ahead
            && let Some(range) = self.rest.pop_front()
        {
            self.begin(range);
        }
        let Some(first) = self.reading.pop_front() else { return Ok(false) };
        // Only a panic in the reader thread drops the sender without a result. Resume the panic on this thread, so that
        // the statement fails with XX000 instead of reporting corruption.
        let rows = first.recv().unwrap_or_else(|error| resume_unwind(Box::new(error)));
        let (mut rows, left) = rows?;
        out.append(&mut rows);
        if let Some(left) = left {
            self.rest.push_front(left);
        }
        Ok(!self.reading.is_empty() || !self.rest.is_empty())
    }

    fn begin(&mut self, mut range: Range) {
        let (sender, receiver) = sync_channel(1);
        let (read, rows_max) = (Arc::clone(&self.read), self.rows_max);
        self.readers.spawn(move || {
            let mut rows = Vec::new();
            let last = read(&range, rows_max, &mut rows);
            drop(read);
            let left = last.map(|last| {
                last.map(|last| {
                    range.shrink(&last, Direction::Forward);
                    range
                })
            });
            // The receiver is gone if the statement has ended.
            let _ = sender.send(left.map(|left| (rows, left)));
        });
        self.reading.push_back(receiver);
    }
}

impl Drop for Parts {
    /// Waits for reads in flight, because they keep the snapshot, and through it the store, open.
    fn drop(&mut self) {
        for part in self.reading.drain(..) {
            let _ = part.recv();
        }
    }
}

/// Splits a table's key range into up to `parts` ranges, assuming that the keys after the prefix byte are uniformly
/// distributed.
fn split_range(range: Range, parts: u64) -> VecDeque<Range> {
    let table = range.from[0];
    let place = |part: u64| {
        let start = u16::try_from(part * (1 << 16) / parts)
            .expect("the part number is below the number of parts");
        Key::table(table).bytes(&start.to_be_bytes())
    };
    let Range { mut from, to } = range;
    let mut ranges = VecDeque::new();
    for part in 1..parts {
        let next = place(part);
        if next <= from || to.as_ref().is_some_and(|to| next >= *to) {
            continue;
        }
        ranges
            .push_back(Range { from: std::mem::replace(&mut from, next.clone()), to: Some(next) });
    }
    ranges.push_back(Range { from, to });
    ranges
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rotabase_projection::readers::readers;
    use rotabase_projection::row::corrupted;

    use super::*;

    fn key(place: u16) -> Key {
        Key::table(0x20).bytes(&place.to_be_bytes()).bytes(&[7])
    }

    fn read_from(places: Vec<u16>) -> Arc<ReadRange> {
        let keys: Vec<(Key, i64)> =
            places.into_iter().map(|place| (key(place), i64::from(place))).collect();
        Arc::new(move |range, rows_max, out| {
            let within =
                |key: &Key| *key >= range.from && range.to.as_ref().is_none_or(|to| key < to);
            let mut found = keys.iter().filter(|(key, _)| within(key));
            let mut last = None;
            for (key, value) in found.by_ref().take(rows_max) {
                out.push(Datum::Int8(*value));
                last = Some(key.clone());
            }
            Ok(last.filter(|_| found.next().is_some()))
        })
    }

    fn whole(read: Arc<ReadRange>) -> Parts {
        Parts::new(readers().unwrap(), Range::prefix(Key::table(0x20)), 1 << 16, read)
    }

    fn read_all(mut parts: Parts) -> Vec<i64> {
        let mut out = Vec::new();
        while parts.next(&mut out).unwrap() {}
        let number = |value: &Datum| match value {
            Datum::Int8(number) => *number,
            other => panic!("{other:?}"),
        };
        out.iter().map(number).collect()
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 64, ..ProptestConfig::default() })]

        #[test]
        fn every_row_is_read_once(
            places in prop::collection::btree_set(any::<u16>(), 0..200),
            begun in prop::option::of(any::<u16>()),
            rows in 0..100 * PART_ROWS,
            rows_max in 1usize..30,
        ) {
            let mut range = Range::prefix(Key::table(0x20));
            if let Some(begun) = begun {
                range.from = key(begun);
            }
            let from = begun.unwrap_or(0);
            let expected: Vec<i64> =
                places.iter().filter(|it| **it >= from).map(|it| i64::from(*it)).collect();
            let mut parts = Parts::new(readers().unwrap(), range, rows, read_from(places.into_iter().collect()));
            parts.rows_max = rows_max;
            let mut found = read_all(parts);
            found.sort_unstable();
            prop_assert_eq!(found, expected);
        }
    }

    #[test]
    fn parts_are_returned_in_key_order() {
        let places: Vec<u16> = (0..1000).map(|it| it * 60).collect();
        assert!(read_all(whole(read_from(places))).is_sorted());
    }

    #[test]
    fn read_error_fails_the_scan() {
        let broken = |_: &Range, _: usize, _: &mut Vec<Datum>| Err(corrupted("a row"));
        assert!(whole(Arc::new(broken)).next(&mut Vec::new()).is_err());
    }

    #[test]
    fn reader_panic_resumes_on_the_statement_thread() {
        let broken = |_: &Range, _: usize, _: &mut Vec<Datum>| panic!("a row");
        let read = || whole(Arc::new(broken)).next(&mut Vec::new());
        assert!(std::panic::catch_unwind(read).is_err());
    }
}
