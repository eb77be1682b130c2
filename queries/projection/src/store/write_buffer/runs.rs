//! The sorted runs of the write buffer: how they are merged as batches arrive, and how they are searched.
//!
//! Each table has its own stack of runs, whose sizes fall geometrically from the oldest to the newest. A table with
//! `n` changes therefore has O(log n) runs, and each change is copied O(log n) times.

use std::sync::Arc;

use smallvec::SmallVec;

use super::key_filter::KeyFilter;
use crate::layout::rows::{Direction, Range};
use crate::store::sorted_changes::{Change, SortedChanges};

/// A run is merged with the next newer one unless it has more than this many times as many changes. A higher ratio
/// leaves fewer runs to search, and copies each change more often.
const SIZE_RATIO: usize = 4;

/// The number of runs per table for which a cursor needs no allocation.
const INLINE_RUNS: usize = 8;

/// The non-empty runs of one table, oldest first.
#[derive(Clone, Debug)]
struct TableRuns {
    table: u8,
    runs: Arc<Vec<Arc<SortedChanges>>>,
}

/// The changes of consecutive batches. Clones share the runs, and later additions do not affect them.
#[derive(Clone, Debug, Default)]
pub(super) struct Runs {
    /// The changed tables, in key order.
    tables: Arc<Vec<TableRuns>>,
    /// A filter that contains every key, or `None` if lookups must search the runs.
    filter: Option<KeyFilter>,
    bytes: usize,
}

impl Runs {
    pub(super) fn is_empty(&self) -> bool {
        self.tables.is_empty()
    }

    /// Returns the memory use of the runs, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Adds a batch, given as one non-empty list per table.
    pub(super) fn add(&mut self, tables: Vec<SortedChanges>) {
        if self.is_empty() {
            self.filter = Some(KeyFilter::new());
        }
        for mut run in tables {
            if let Some(filter) = &self.filter {
                run.iter().for_each(|(key, _)| filter.insert(key));
            }
            let runs = stack_of(&mut self.tables, run.table());
            while let Some(older) = runs.pop_if(|older| older.len() <= SIZE_RATIO * run.len()) {
                self.bytes -= older.memory_bytes();
                run = SortedChanges::merged(&older, &run);
            }
            self.bytes += run.memory_bytes();
            runs.push(Arc::new(run));
        }
    }

    /// Adds a batch without merging or filtering it. Neither pays off for a batch that is about to be flushed.
    pub(super) fn add_unindexed(&mut self, tables: Vec<SortedChanges>) {
        self.filter = None;
        for run in tables {
            self.bytes += run.memory_bytes();
            stack_of(&mut self.tables, run.table()).push(Arc::new(run));
        }
    }

    /// Returns the newest change of a row, if it has one.
    pub(super) fn get(&self, key: &[u8]) -> Option<Change<'_>> {
        if self.filter.as_ref().is_some_and(|filter| !filter.may_contain(key)) {
            return None;
        }
        let mut runs = self.newest_first(*key.first()?);
        runs.find_map(|run| run.get(run.position(key)).filter(|(found, _)| *found == key))
    }

    fn newest_first(&self, table: u8) -> impl Iterator<Item = &SortedChanges> {
        let found = self.tables.binary_search_by_key(&table, |it| it.table);
        let runs = found.map_or(&[][..], |index| self.tables[index].runs.as_slice());
        runs.iter().rev().map(Arc::as_ref)
    }
}

/// Returns a table's runs for modification.
fn stack_of(tables: &mut Arc<Vec<TableRuns>>, table: u8) -> &mut Vec<Arc<SortedChanges>> {
    let tables = Arc::make_mut(tables);
    let index = tables.binary_search_by_key(&table, |it| it.table).unwrap_or_else(|index| {
        tables.insert(index, TableRuns { table, runs: Arc::default() });
        index
    });
    Arc::make_mut(&mut tables[index].runs)
}

/// Looks up ascending keys. Each search continues from the previous one, so neighbouring keys are cheap.
pub(super) struct Seeker<'r> {
    /// The layers, newest first.
    layers: &'r [&'r Runs],
    table: Option<u8>,
    /// The runs of `table`, newest first, each with the position of the previous key.
    runs: SmallVec<(&'r SortedChanges, usize), INLINE_RUNS>,
}

impl<'r> Seeker<'r> {
    /// Creates a seeker over `layers`, which are ordered newest first.
    pub(super) fn new(layers: &'r [&'r Runs]) -> Self {
        Self { layers, table: None, runs: SmallVec::new() }
    }

    /// Returns the newest change of a row, if it has one. `key` must not be smaller than the previous key.
    pub(super) fn get(&mut self, key: &[u8]) -> Option<Change<'r>> {
        let table = *key.first()?;
        if self.table.replace(table) != Some(table) {
            let runs = self.layers.iter().flat_map(|layer| layer.newest_first(table));
            self.runs = runs.map(|run| (run, run.position(key))).collect();
        }
        self.runs.iter_mut().find_map(|(run, position)| {
            let run: &'r SortedChanges = run;
            *position = run.position_from(*position, key);
            run.get(*position).filter(|(found, _)| *found == key)
        })
    }
}

/// Returns whether a scan in `direction` reaches `key` before `other`.
pub(super) fn is_before(direction: Direction, key: &[u8], other: &[u8]) -> bool {
    match direction {
        Direction::Forward => key < other,
        Direction::Backward => key > other,
    }
}

/// A run's next change in a scan.
struct Head<'r> {
    run: &'r SortedChanges,
    index: usize,
    change: Change<'r>,
}

/// An iterator over the newest change of each row in a key range.
pub(super) struct Scan<'r> {
    /// The layers, newest first.
    layers: &'r [&'r Runs],
    range: &'r Range,
    direction: Direction,
    /// The tables of the range that the scan has not reached yet.
    tables: std::ops::RangeInclusive<u8>,
    /// The runs of the current table that have changes left, newest first.
    heads: SmallVec<Head<'r>, INLINE_RUNS>,
}

impl<'r> Scan<'r> {
    /// Creates a scan of `layers`, which are ordered newest first.
    pub(super) fn new(layers: &'r [&'r Runs], range: &'r Range, direction: Direction) -> Self {
        let first = range.from.first().copied().unwrap_or_default();
        let last = range.to.as_ref().map_or(u8::MAX, |to| to.first().copied().unwrap_or_default());
        Self { layers, range, direction, tables: first..=last, heads: SmallVec::new() }
    }

    /// Positions the scan at the start of a table's part of the range.
    fn open(&mut self, table: u8) {
        let range = self.range;
        let direction = self.direction;
        let runs = self.layers.iter().flat_map(|layer| layer.newest_first(table));
        self.heads.extend(runs.filter_map(|run| {
            let index = match direction {
                Direction::Forward => run.position(&range.from),
                Direction::Backward => {
                    range.to.as_ref().map_or(run.len(), |to| run.position(to)).checked_sub(1)?
                }
            };
            Some(Head { run, index, change: run.get(index)? })
        }));
    }

    /// Returns the next change of the current table.
    fn next_of_table(&mut self) -> Option<Change<'r>> {
        let direction = self.direction;
        let changes = self.heads.iter().map(|head| head.change);
        // Of equal keys, this keeps the one from the newest run.
        let next = changes.reduce(|a, b| if is_before(direction, b.0, a.0) { b } else { a })?;
        let is_within = match direction {
            Direction::Forward => self.range.to.as_deref().is_none_or(|to| next.0 < to),
            Direction::Backward => next.0 >= &*self.range.from,
        };
        if !is_within {
            self.heads.clear();
            return None;
        }
        self.heads.retain_mut(|head| head.change.0 != next.0 || head.advance(direction).is_some());
        Some(next)
    }
}

impl Head<'_> {
    /// Moves to the run's next change, or returns `None` at its end.
    fn advance(&mut self, direction: Direction) -> Option<()> {
        self.index = match direction {
            Direction::Forward => self.index + 1,
            Direction::Backward => self.index.checked_sub(1)?,
        };
        self.change = self.run.get(self.index)?;
        Some(())
    }
}

impl<'r> Iterator for Scan<'r> {
    type Item = Change<'r>;

    fn next(&mut self) -> Option<Change<'r>> {
        loop {
            if let Some(change) = self.next_of_table() {
                return Some(change);
            }
            let table = match self.direction {
                Direction::Forward => self.tables.next(),
                Direction::Backward => self.tables.next_back(),
            };
            self.open(table?);
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::layout::key::table;

    #[test]
    fn number_of_runs_is_logarithmic() {
        let mut runs = Runs::default();
        for number in 0..4096_u16 {
            let [high, low] = number.reverse_bits().to_be_bytes();
            let mut run = SortedChanges::default();
            run.put(&[table::LEGS, high, low], &[]);
            runs.add(vec![run]);
            assert!(runs.newest_first(table::LEGS).count() <= 6);
        }
        let stack = || runs.newest_first(table::LEGS);
        assert_eq!(stack().map(SortedChanges::len).sum::<usize>(), 4096);
        assert_eq!(stack().map(SortedChanges::memory_bytes).sum::<usize>(), runs.bytes());
    }
}
