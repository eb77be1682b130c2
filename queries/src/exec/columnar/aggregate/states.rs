//! Columnar implementations of `count`, `min`, `max`, `sum` and `avg`. Each aggregate keeps its states in arrays
//! indexed by group number.

use std::hash::BuildHasher as _;
use std::sync::Arc;

use hashbrown::HashTable;
use rustc_hash::FxBuildHasher;

use crate::column::{Column, ColumnKind, Values, code_text};
use crate::error::{Result, SqlError};
use crate::exec::environment::Env;
use crate::plan::{AggregateCall, Expr};
use crate::types::functions::AggregateFunction;
use crate::types::{Datum, Numeric, PgType};

use super::computed::Expressions;
use super::filter::Filter;
use super::flow::FlowColumn;
use crate::column::index;

/// An aggregate call that can be computed directly on columns.
#[derive(Clone, Debug)]
pub(super) struct ColumnarAggregate {
    kind: AggregateOp,
    column: Option<usize>,
    /// The call's `FILTER` clause.
    filter: Option<Arc<Filter>>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum AggregateOp {
    Count,
    /// `count(DISTINCT ..)`.
    CountDistinct,
    Min(ColumnKind),
    Max(ColumnKind),
    Sum,
    Average,
}

/// The states of one aggregate call, indexed by group number.
#[derive(Debug)]
pub(super) struct States {
    plain: ColumnarAggregate,
    /// The number of values aggregated in each group. `count(*)` counts rows, and `count(DISTINCT ..)` distinct values.
    counts: Vec<i64>,
    /// The running sum, minimum or maximum of each group. It is meaningless if the group's count is 0.
    values: Vec<i64>,
    /// The distinct (group, value) pairs for `count(DISTINCT ..)`. The field `places` below is a hash index into this
    /// list.
    seen: Vec<(u32, u128)>,
    places: HashTable<u32>,
}

impl ColumnarAggregate {
    /// Compiles an aggregate call, adding its argument to `computed` if needed. Returns `None` if it requires row-based
    /// execution. The caller must [set](Self::set_filter) the `FILTER` clause separately.
    pub(super) fn of(
        call: &AggregateCall,
        columns: &[FlowColumn],
        computed: &mut Expressions,
    ) -> Option<Self> {
        let argument = match &*call.arguments {
            [] => None,
            // The argument would also be evaluated for rows that `FILTER` excludes, where it could fail.
            [expression] if call.filter.is_some() && !matches!(expression, Expr::Column(..)) => {
                return None;
            }
            [expression] => Some(computed.column(expression, columns)?),
            _ => return None,
        };
        if !call.order.is_empty() {
            return None;
        }
        let (column, kind) = argument.map(|(column, of)| (column, of.kind)).unzip();
        let kind = match (kind_of(call.function, kind)?, call.distinct) {
            (AggregateOp::Count, true) if kind.is_some_and(|kind| kind != ColumnKind::Any) => {
                AggregateOp::CountDistinct
            }
            // DISTINCT does not affect `min` and `max`.
            (kind @ (AggregateOp::Min(_) | AggregateOp::Max(_)), _) | (kind, false) => kind,
            (_, true) => return None,
        };
        Some(Self { kind, column, filter: None })
    }

    /// Restricts the aggregate to the rows that pass `filter`.
    pub(super) fn set_filter(&mut self, filter: Filter) {
        self.filter = Some(Arc::new(filter));
    }

    /// Returns the columns that the argument and the filter reference.
    pub(super) fn columns(&self) -> impl Iterator<Item = usize> + '_ {
        let filter = self.filter.iter().flat_map(|filter| filter.columns());
        self.column.into_iter().chain(filter)
    }

    /// Returns the type of the result column.
    pub(super) fn result(&self) -> FlowColumn {
        let (kind, nullable) = match self.kind {
            AggregateOp::Count | AggregateOp::CountDistinct => (ColumnKind::Int8, false),
            AggregateOp::Min(kind) | AggregateOp::Max(kind) => (kind, true),
            AggregateOp::Sum => (ColumnKind::Int8, true),
            AggregateOp::Average => (ColumnKind::Any, true),
        };
        FlowColumn { kind, nullable }
    }

    /// Returns whether the states can be split by group into hash partitions.
    pub(super) fn is_partitionable(&self) -> bool {
        self.kind != AggregateOp::CountDistinct
    }
}

/// Returns the columnar implementation of `function` for an argument of this kind, if there is one.
fn kind_of(function: &AggregateFunction, column: Option<ColumnKind>) -> Option<AggregateOp> {
    let ordered = |column: ColumnKind| {
        use ColumnKind::{Any, Dictionary, Uuid};
        (!matches!(column, Uuid | Dictionary | Any)).then_some(column)
    };
    match (function.name, column) {
        ("count", _) => Some(AggregateOp::Count),
        ("min", Some(column)) => ordered(column).map(AggregateOp::Min),
        ("max", Some(column)) => ordered(column).map(AggregateOp::Max),
        ("sum", Some(ColumnKind::Int4)) if function.result == PgType::Int8 => {
            Some(AggregateOp::Sum)
        }
        ("avg", Some(ColumnKind::Int4)) if function.result == PgType::Numeric => {
            Some(AggregateOp::Average)
        }
        _ => None,
    }
}

impl States {
    /// Creates the states of an aggregate, with no groups yet.
    pub(super) fn new(plain: ColumnarAggregate) -> Self {
        let (counts, values, seen) = (Vec::new(), Vec::new(), Vec::new());
        Self { plain, counts, values, seen, places: HashTable::new() }
    }

    /// Returns the approximate memory usage in bytes.
    pub(super) fn bytes(&self) -> usize {
        /// The size of one distinct value, including its slot in a partly filled hash table.
        const SEEN_BYTES: usize = size_of::<(u32, u128)>() + 10;
        (self.counts.len() + self.values.len()) * size_of::<i64>() + self.seen.len() * SEEN_BYTES
    }

    /// Extends the states to `groups` groups.
    pub(super) fn grow(&mut self, groups: usize) {
        self.counts.resize(groups, 0);
        if !matches!(self.plain.kind, AggregateOp::Count | AggregateOp::CountDistinct) {
            self.values.resize(groups, 0);
        }
    }

    /// Removes all states but keeps the allocated capacity. The aggregate must be
    /// [partitionable](ColumnarAggregate::is_partitionable).
    pub(super) fn clear(&mut self) {
        self.counts.clear();
        self.values.clear();
    }

    /// Aggregates `rows` of a chunk. `groups` gives the group of each row, or is `None` if there is no `GROUP BY`.
    pub(super) fn add(
        &mut self,
        columns: &[Arc<Column>],
        rows: &[u32],
        groups: Option<&[u32]>,
        env: &Env<'_>,
    ) -> Result<()> {
        let Some(filter) = &self.plain.filter else {
            self.add_all(columns, rows, groups);
            return Ok(());
        };
        let mut kept = rows.to_vec();
        filter.retain(columns, &mut kept, env)?;
        let groups: Option<Vec<u32>> = groups.map(|groups| {
            let mut left = kept.iter().peekable();
            let of_kept = rows.iter().zip(groups).filter(|(row, _)| left.next_if_eq(row).is_some());
            of_kept.map(|(_, group)| *group).collect()
        });
        self.add_all(columns, &kept, groups.as_deref());
        Ok(())
    }

    fn add_all(&mut self, columns: &[Arc<Column>], rows: &[u32], groups: Option<&[u32]>) {
        let column = self.plain.column.map(|column| &*columns[column]);
        match column {
            None => self.count(rows, groups, |_| true),
            Some(column) => match self.plain.kind {
                AggregateOp::Count => match &column.nulls {
                    None => self.count(rows, groups, |_| true),
                    Some(nulls) => self.count(rows, groups, |row| !nulls[row]),
                },
                AggregateOp::CountDistinct => self.count_distinct(column, rows, groups),
                kind => self.take(kind, column, rows, groups),
            },
        }
    }

    fn count(&mut self, rows: &[u32], groups: Option<&[u32]>, counts: impl Fn(usize) -> bool) {
        match groups {
            None => {
                let counted = rows.iter().filter(|row| counts(index(**row))).count();
                self.counts[0] += i64::try_from(counted).expect("a chunk's row count fits in i64");
            }
            Some(groups) => {
                for (row, group) in rows.iter().zip(groups) {
                    self.counts[index(*group)] += i64::from(counts(index(*row)));
                }
            }
        }
    }

    fn count_distinct(&mut self, column: &Column, rows: &[u32], groups: Option<&[u32]>) {
        for (at, row) in rows.iter().enumerate() {
            let row = index(*row);
            if column.is_null(row) {
                continue;
            }
            let value = match &column.values {
                Values::Int4(values) => u128::from(values[row].cast_unsigned()),
                Values::Int8(values) => u128::from(values[row].cast_unsigned()),
                Values::Uuid(values) => values[row],
                Values::Code(values) => u128::from(values[row]),
                Values::Placed(places, _) => u128::from(places[row]),
            };
            self.add_distinct(groups.map_or(0, |groups| groups[at]), value);
        }
    }

    fn add_distinct(&mut self, group: u32, value: u128) {
        let (seen, entry) = (&mut self.seen, (group, value));
        let hash = |entry: &(u32, u128)| FxBuildHasher.hash_one(entry);
        if self.places.find(hash(&entry), |at| seen[index(*at)] == entry).is_some() {
            return;
        }
        // The memory budget runs out long before 2^32 values.
        let at = u32::try_from(seen.len()).expect("there are fewer than 2^32 distinct values");
        self.places.insert_unique(hash(&entry), at, |at| hash(&seen[index(*at)]));
        seen.push(entry);
        self.counts[index(group)] += 1;
    }

    fn take(&mut self, kind: AggregateOp, column: &Column, rows: &[u32], groups: Option<&[u32]>) {
        match &column.values {
            Values::Int4(values) => {
                self.take_each(kind, column, rows, groups, |row| i64::from(values[row]));
            }
            Values::Int8(values) => self.take_each(kind, column, rows, groups, |row| values[row]),
            Values::Code(values) => {
                self.take_each(kind, column, rows, groups, |row| i64::from(values[row]));
            }
            // `ColumnarAggregate::of` rejects these columns.
            Values::Uuid(_) | Values::Placed(..) => {}
        }
    }

    #[inline]
    fn take_each(
        &mut self,
        kind: AggregateOp,
        column: &Column,
        rows: &[u32],
        groups: Option<&[u32]>,
        value: impl Fn(usize) -> i64,
    ) {
        for (at, row) in rows.iter().enumerate() {
            let row = index(*row);
            if !column.is_null(row) {
                let group = groups.map_or(0, |groups| index(groups[at]));
                self.fold(kind, group, value(row), 1);
            }
        }
    }

    /// Combines `value`, the sum, minimum or maximum of `count` input values, into a group's state.
    #[inline]
    fn fold(&mut self, kind: AggregateOp, group: usize, value: i64, count: i64) {
        let state = &mut self.values[group];
        let first = self.counts[group] == 0;
        match kind {
            AggregateOp::Min(_) => *state = if first { value } else { value.min(*state) },
            AggregateOp::Max(_) => *state = if first { value } else { value.max(*state) },
            // The sum of 2^31 32-bit values fits in 64 bits.
            AggregateOp::Sum | AggregateOp::Average => *state = state.wrapping_add(value),
            AggregateOp::Count | AggregateOp::CountDistinct => {}
        }
        self.counts[group] += count;
    }

    /// Merges the states of `other`. `groups` maps its group numbers to those of `self`.
    pub(super) fn merge(&mut self, other: &Self, groups: &[u32]) {
        if self.plain.kind == AggregateOp::CountDistinct {
            for (group, value) in &other.seen {
                self.add_distinct(groups[index(*group)], *value);
            }
            return;
        }
        for (at, group) in groups.iter().enumerate() {
            let (count, group) = (other.counts[at], index(*group));
            if self.plain.kind == AggregateOp::Count {
                self.counts[group] += count;
            } else if count > 0 {
                self.fold(self.plain.kind, group, other.values[at], count);
            }
        }
    }

    /// Appends the states of some groups of `other`. The aggregate must be
    /// [partitionable](ColumnarAggregate::is_partitionable).
    pub(super) fn append(&mut self, other: &Self, groups: &[u32]) {
        self.counts.extend(groups.iter().map(|group| other.counts[index(*group)]));
        if !other.values.is_empty() {
            self.values.extend(groups.iter().map(|group| other.values[index(*group)]));
        }
    }

    /// Returns the aggregate's final value for a group.
    pub(super) fn value(&self, group: u32) -> Result<Datum> {
        let group = index(group);
        let count = self.counts[group];
        if matches!(self.plain.kind, AggregateOp::Count | AggregateOp::CountDistinct) {
            return Ok(Datum::Int8(count));
        }
        if count == 0 {
            return Ok(Datum::Null);
        }
        let value = self.values[group];
        let narrow = || i32::try_from(value).unwrap_or_default();
        Ok(match self.plain.kind {
            AggregateOp::Min(kind) | AggregateOp::Max(kind) => match kind {
                ColumnKind::Int4 => Datum::Int4(narrow()),
                ColumnKind::Date => Datum::Date(narrow()),
                ColumnKind::Code => code_text(u32::try_from(value).unwrap_or_default()),
                ColumnKind::Int8 => Datum::Int8(value),
                ColumnKind::TimestampTz => Datum::TimestampTz(value),
                ColumnKind::Uuid | ColumnKind::Dictionary | ColumnKind::Any => {
                    return Err(SqlError::internal("column kind does not support min or max"));
                }
            },
            AggregateOp::Sum | AggregateOp::Count | AggregateOp::CountDistinct => {
                Datum::Int8(value)
            }
            AggregateOp::Average => Datum::from(Numeric::from(value).div(&Numeric::from(count))?),
        })
    }
}
