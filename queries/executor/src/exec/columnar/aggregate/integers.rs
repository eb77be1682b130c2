//! The aggregates whose state consists of integers: `count`, `min` and `max` of fixed-width columns, `sum` and `avg` of
//! `int4`, and `count(DISTINCT ..)`. The states are arrays indexed by group number.

use std::hash::BuildHasher as _;

use hashbrown::HashTable;
use hashbrown::hash_table::Entry;
use rotabase_projection::column::{Column, ColumnKind, Values, code_text, index};
use rotabase_values::error::{Result, SqlError};
use rotabase_values::{Datum, Numeric};
use rustc_hash::FxBuildHasher;
use uuid::Uuid;

use super::calls::IntegerOp;

/// The states of an [`IntegerOp`].
#[derive(Debug)]
pub(super) struct IntegerStates {
    op: IntegerOp,
    /// The number of values aggregated in each group. `count(*)` counts rows.
    counts: Vec<i64>,
    /// The running sum, minimum or maximum of each group. Empty for `count`.
    values: Vec<i64>,
}

/// The states of `count(DISTINCT ..)`.
#[derive(Debug, Default)]
pub(super) struct DistinctCounts {
    counts: Vec<i64>,
    /// The distinct pairs of a group and a value.
    seen: HashTable<GroupValue>,
}

/// A group number and the two halves of a value.
type GroupValue = (u32, (u64, u64));

impl IntegerStates {
    pub(super) fn new(op: IntegerOp) -> Self {
        Self { op, counts: Vec::new(), values: Vec::new() }
    }

    pub(super) fn bytes(&self) -> usize {
        (self.counts.len() + self.values.len()) * size_of::<i64>()
    }

    /// Changes the number of groups.
    pub(super) fn resize(&mut self, groups: usize) {
        self.counts.resize(groups, 0);
        match self.op {
            IntegerOp::Count => {}
            IntegerOp::Min(_) => self.values.resize(groups, i64::MAX),
            IntegerOp::Max(_) => self.values.resize(groups, i64::MIN),
            IntegerOp::Sum | IntegerOp::Average => self.values.resize(groups, 0),
        }
    }

    /// Aggregates `rows` rows with the argument `column`. Without `groups`, all rows belong to group 0.
    pub(super) fn add(&mut self, column: Option<&Column>, rows: usize, groups: Option<&[u32]>) {
        let nulls = column.and_then(|column| column.nulls.as_deref());
        match (groups, nulls) {
            (None, _) => {
                let counted = rows - nulls.map_or(0, |it| it.iter().filter(|null| **null).count());
                self.counts[0] += i64::try_from(counted).expect("a chunk's row count fits in i64");
            }
            (Some(groups), None) => groups.iter().for_each(|it| self.counts[index(*it)] += 1),
            (Some(groups), Some(nulls)) => {
                for (group, null) in groups.iter().zip(nulls) {
                    self.counts[index(*group)] += i64::from(!null);
                }
            }
        }
        match column.map(|column| &column.values) {
            Some(Values::Int4(values)) => self.fold(values, nulls, groups),
            Some(Values::Int8(values)) => self.fold(values, nulls, groups),
            Some(Values::Code(values)) => self.fold(values, nulls, groups),
            // Only `count` takes these.
            None | Some(Values::Uuid(_) | Values::Placed(..)) => {}
        }
    }

    /// Combines each value that is not null into the state of its group.
    fn fold<T: Copy + Into<i64>>(
        &mut self,
        of: &[T],
        nulls: Option<&[bool]>,
        groups: Option<&[u32]>,
    ) {
        let states = &mut self.values;
        // A separate loop per operation keeps this match out of the inner loop.
        match self.op {
            IntegerOp::Count => {}
            IntegerOp::Min(_) => fold(states, of, nulls, groups, i64::min),
            IntegerOp::Max(_) => fold(states, of, nulls, groups, i64::max),
            // The sum of 2^31 32-bit values fits in 64 bits.
            IntegerOp::Sum | IntegerOp::Average => {
                fold(states, of, nulls, groups, i64::wrapping_add);
            }
        }
    }

    /// Merges the states of `other`. `groups` maps its group numbers to those of `self`.
    pub(super) fn merge(&mut self, other: &Self, groups: &[u32]) {
        for (count, group) in other.counts.iter().zip(groups) {
            self.counts[index(*group)] += count;
        }
        self.fold(&other.values, None, Some(groups));
    }

    /// Appends the states of some groups of `other`.
    pub(super) fn append(&mut self, other: &Self, groups: &[u32]) {
        self.counts.extend(groups.iter().map(|group| other.counts[index(*group)]));
        if !other.values.is_empty() {
            self.values.extend(groups.iter().map(|group| other.values[index(*group)]));
        }
    }

    /// Returns the aggregate's final value for a group.
    pub(super) fn value(&self, group: usize) -> Result<Datum> {
        let count = self.counts[group];
        let value = self.values.get(group).copied().unwrap_or_default();
        let narrow = || i32::try_from(value).unwrap_or_default();
        Ok(match self.op {
            IntegerOp::Count => Datum::Int8(count),
            _ if count == 0 => Datum::Null,
            IntegerOp::Min(kind) | IntegerOp::Max(kind) => match kind {
                ColumnKind::Int4 => Datum::Int4(narrow()),
                ColumnKind::Date => Datum::Date(narrow()),
                ColumnKind::Code => code_text(u32::try_from(value).unwrap_or_default()),
                ColumnKind::Int8 => Datum::Int8(value),
                ColumnKind::TimestampTz => Datum::TimestampTz(value),
                ColumnKind::Bool | ColumnKind::Uuid | ColumnKind::Dictionary | ColumnKind::Any => {
                    return Err(SqlError::internal("column kind does not support min or max"));
                }
            },
            IntegerOp::Sum => Datum::Int8(value),
            IntegerOp::Average => Datum::from(Numeric::from(value).div(&Numeric::from(count))?),
        })
    }
}

#[inline]
fn fold<T: Copy + Into<i64>>(
    states: &mut [i64],
    values: &[T],
    nulls: Option<&[bool]>,
    groups: Option<&[u32]>,
    combine: impl Fn(i64, i64) -> i64,
) {
    if groups.is_none() && nulls.is_none() {
        states[0] = values.iter().fold(states[0], |state, value| combine(state, (*value).into()));
        return;
    }
    for (row, value) in values.iter().enumerate() {
        if !nulls.is_some_and(|nulls| nulls[row]) {
            let state = &mut states[groups.map_or(0, |groups| index(groups[row]))];
            *state = combine(*state, (*value).into());
        }
    }
}

impl DistinctCounts {
    pub(super) fn bytes(&self) -> usize {
        self.counts.len() * size_of::<i64>() + self.seen.capacity() * (size_of::<GroupValue>() + 1)
    }

    /// Changes the number of groups.
    pub(super) fn resize(&mut self, groups: usize) {
        self.counts.resize(groups, 0);
    }

    /// Adds the values of a column. Without `groups`, all rows belong to group 0.
    pub(super) fn add(&mut self, column: &Column, groups: Option<&[u32]>) {
        let mut last = None;
        for row in (0..column.len()).filter(|row| !column.is_null(*row)) {
            let value = match &column.values {
                Values::Int4(values) => (0, u64::from(values[row].cast_unsigned())),
                Values::Int8(values) => (0, values[row].cast_unsigned()),
                Values::Uuid(values) => Uuid::from_u128(values[row]).as_u64_pair(),
                Values::Code(values) | Values::Placed(values, _) => (0, u64::from(values[row])),
            };
            let pair = (groups.map_or(0, |groups| groups[row]), value);
            // Adjacent rows often have the same value.
            if last.replace(pair) != Some(pair) {
                self.insert(pair);
            }
        }
    }

    #[inline]
    fn insert(&mut self, pair: GroupValue) {
        let hash = |pair: &GroupValue| FxBuildHasher.hash_one(pair);
        if let Entry::Vacant(entry) = self.seen.entry(hash(&pair), |it| *it == pair, hash) {
            entry.insert(pair);
            self.counts[index(pair.0)] += 1;
        }
    }

    /// Merges the states of `other`. `groups` maps its group numbers to those of `self`.
    pub(super) fn merge(&mut self, other: &Self, groups: &[u32]) {
        self.seen.reserve(other.seen.len(), |pair| FxBuildHasher.hash_one(pair));
        for (group, value) in &other.seen {
            self.insert((groups[index(*group)], *value));
        }
    }

    /// Returns the count of a group.
    pub(super) fn value(&self, group: usize) -> Datum {
        Datum::Int8(self.counts[group])
    }
}
