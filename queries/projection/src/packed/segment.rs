//! Segments: immutable sets of rows in key order, with dictionary-encoded columns.

use std::cmp::Reverse;
use std::collections::BinaryHeap;
use std::ops::Range;

use super::column::{PackedColumn, Run, gallop, number};
use super::indexes::{IndexKey, Indexes};
use crate::layout::column::{Column, ColumnKind, Values, index};

/// The position of the key column, a `uuid`. Its code is the row number.
pub const KEY: usize = 0;

/// The number of rows that are decoded, packed or filtered at once.
pub const SEGMENT_ROWS: usize = if cfg!(test) { 48 } else { 1 << 13 };

/// Rows in ascending key order.
#[derive(Debug)]
pub struct Segment {
    rows: u32,
    /// `None` marks a column that the table does not store.
    columns: Vec<Option<PackedColumn>>,
    /// The memory use of the columns in bytes.
    bytes: usize,
    pub(super) indexes: Indexes,
}

/// The rows of a segment that were deleted or replaced.
#[derive(Clone, Debug, Default)]
pub(super) struct Deleted {
    bits: Vec<u64>,
    count: u32,
}

impl Deleted {
    pub(super) fn insert(&mut self, row: u32, segment: &Segment) {
        self.bits.resize(index(segment.rows.div_ceil(u64::BITS)), 0);
        self.count += u32::from(!self.contains(row));
        self.bits[index(row / u64::BITS)] |= 1 << (row % u64::BITS);
    }

    #[inline]
    pub(super) fn contains(&self, row: u32) -> bool {
        self.bits.get(index(row / u64::BITS)).is_some_and(|bits| bits >> (row % u64::BITS) & 1 == 1)
    }

    #[inline]
    pub(super) fn count(&self) -> u32 {
        self.count
    }

    pub(super) fn bytes(&self) -> usize {
        size_of_val(&*self.bits)
    }

    /// Returns whether a row in or close to `rows` is deleted.
    pub(super) fn may_overlap(&self, rows: &Range<u32>) -> bool {
        let words = index(rows.start / u64::BITS)..index(rows.end.div_ceil(u64::BITS));
        self.bits.get(words).is_some_and(|words| words.iter().any(|word| *word != 0))
    }
}

impl Segment {
    /// Packs rows whose `keys` ascend strictly. `columns` are the table's columns after the key.
    pub(crate) fn new(keys: Vec<u128>, columns: &[Option<Column>]) -> Self {
        Self::of(keys, columns.iter().map(|column| column.as_ref().map(PackedColumn::new)))
    }

    fn of(mut keys: Vec<u128>, others: impl Iterator<Item = Option<PackedColumn>>) -> Self {
        keys.shrink_to_fit();
        let rows = number(keys.len());
        let keys = Column { kind: ColumnKind::Uuid, values: Values::Uuid(keys), nulls: None };
        let columns: Vec<_> =
            std::iter::once(Some(PackedColumn::ascending(keys))).chain(others).collect();
        let bytes = columns.iter().flatten().map(PackedColumn::bytes).sum();
        Self { rows, columns, bytes, indexes: Indexes::default() }
    }

    /// Combines at least one segment into one. No key may appear twice.
    pub(crate) fn concat(mut segments: Vec<Self>) -> Self {
        if segments.len() == 1 {
            return segments.remove(0);
        }
        let none = Deleted::default();
        Self::merge(&segments.iter().map(|segment| (segment, &none)).collect::<Vec<_>>())
    }

    /// Combines the rows of at least one segment, except the deleted ones. No remaining key may appear twice.
    pub(super) fn merge(inputs: &[(&Self, &Deleted)]) -> Self {
        let runs = runs_in_key_order(inputs);
        let mut keys = Vec::with_capacity(runs.iter().map(|run| run.rows.len()).sum());
        for Run { input, rows } in &runs {
            keys.extend_from_slice(&inputs[*input].0.keys()[index(rows.start)..index(rows.end)]);
        }
        let column = |column: usize| {
            let each = inputs.iter().map(|(segment, _)| segment.columns[column].as_ref());
            Some(PackedColumn::merge(&each.collect::<Option<Vec<_>>>()?, &runs))
        };
        Self::of(keys, (KEY + 1..inputs[0].0.columns.len()).map(column))
    }

    /// Returns the number of rows.
    #[inline]
    pub(super) fn rows(&self) -> u32 {
        self.rows
    }

    /// Returns the key of each row.
    #[inline]
    pub fn keys(&self) -> &[u128] {
        self.column(KEY).keys()
    }

    /// Returns a stored column.
    #[inline]
    pub fn column(&self, column: usize) -> &PackedColumn {
        self.columns[column].as_ref().expect("only stored columns are read")
    }

    /// Returns the memory use in bytes, without indexes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns all row numbers in the order of an index.
    pub(super) fn build_index(&self, key: IndexKey) -> Vec<u32> {
        let first = self.column(key.first);
        match key.second {
            KEY => first.sort(0..self.rows),
            second => first.sort(self.column(second).sort(0..self.rows).into_iter()),
        }
    }
}

/// Lists the rows of `inputs` that are not deleted, in key order.
fn runs_in_key_order(inputs: &[(&Segment, &Deleted)]) -> Vec<Run> {
    let head = |input: usize, row: usize| {
        inputs[input].0.keys().get(row).map(|key| Reverse((*key, input, row)))
    };
    let mut heads: BinaryHeap<_> = (0..inputs.len()).filter_map(|input| head(input, 0)).collect();
    let mut runs = Vec::new();
    while let Some(Reverse((_, input, start))) = heads.pop() {
        let (segment, deleted) = inputs[input];
        let rest = &segment.keys()[start..];
        let length =
            heads.peek().map_or(rest.len(), |Reverse((next, ..))| gallop(rest, |key| key < next));
        // The next key of another input is the same if one of the two rows is deleted.
        let end = start + length.max(1);
        heads.extend(head(input, end));
        let mut start = number(start);
        let end = number(end);
        if deleted.count > 0 {
            for row in (start..end).filter(|row| deleted.contains(*row)) {
                runs.push(Run { input, rows: start..row });
                start = row + 1;
            }
        }
        runs.push(Run { input, rows: start..end });
    }
    runs.retain(|run| !run.rows.is_empty());
    runs
}
