//! The aggregates that depend on the order of their rows, such as `string_agg`, percentiles and sums of floats.
//!
//! The reader threads keep the arguments of all rows. At the end, the rows are arranged by group, in input order, and
//! the groups are accumulated in parallel with the code of the row-based operator.

use std::sync::Arc;

use jiff::tz::TimeZone;
use rayon::iter::{IntoParallelIterator as _, ParallelIterator as _};
use rotabase_projection::column::{Column, Values, index};
use rotabase_values::Datum;
use rotabase_values::error::Result;
use rotabase_values::size::heap_bytes;

use super::super::flow::readers_for;
use super::calls::CallInput;
use crate::exec::environment::Env;
use crate::exec::operators::aggregate::CompiledAggregate;
use crate::exec::position::Scale;

/// The collected rows of one aggregate call, and finally its results.
#[derive(Debug)]
pub(super) struct Collected {
    call: Arc<CompiledAggregate>,
    segments: Vec<Segment>,
    /// The memory that the rows need while their groups are accumulated. It also covers the results.
    bytes: usize,
    /// The result of each group, after [`Collected::finish`].
    results: Vec<Datum>,
}

/// The rows from one chunk.
#[derive(Debug)]
struct Segment {
    place: u64,
    /// The group of each row.
    groups: Vec<u32>,
    columns: Vec<Arc<Column>>,
}

/// The number of a segment and of a row in it.
type RowAddress = (u32, u32);

impl Collected {
    pub(super) fn new(call: Arc<CompiledAggregate>) -> Self {
        Self { call, segments: Vec::new(), bytes: 0, results: Vec::new() }
    }

    pub(super) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Keeps the rows of `input`. Without `groups`, all rows belong to group 0.
    pub(super) fn add(&mut self, input: &CallInput, groups: Option<&[u32]>) {
        let row_bytes = size_of::<(u32, RowAddress)>() + input.columns.len() * size_of::<Datum>();
        self.bytes += input.rows * row_bytes;
        for column in &input.columns {
            // A shared value counts once per row, because the result may contain a copy for each.
            if let Values::Placed(places, values) = &column.values {
                let bytes = |place: &u32| values.get(index(*place)).map_or(0, heap_bytes);
                self.bytes += places.iter().map(bytes).sum::<usize>();
            }
        }
        let groups = groups.map_or_else(|| vec![0; input.rows], <[u32]>::to_vec);
        self.segments.push(Segment { place: input.place, groups, columns: input.columns.clone() });
    }

    /// Adds the rows of `other`. `groups` maps its group numbers to those of `self`.
    pub(super) fn merge(&mut self, other: &Self, groups: &[u32]) {
        self.segments.extend(other.segments.iter().map(|segment| Segment {
            place: segment.place,
            groups: segment.groups.iter().map(|group| groups[index(*group)]).collect(),
            columns: segment.columns.clone(),
        }));
    }

    /// Computes the results of `groups` groups, and frees the rows.
    pub(super) fn finish(&mut self, groups: usize, env: &Env<'_>) -> Result<()> {
        self.segments.sort_by_key(|segment| segment.place);
        let (starts, rows) = self.rows_by_group(groups);
        let result = |group: usize| self.accumulate(&rows[starts[group]..starts[group + 1]], env);
        self.results = match readers_for(u64::try_from(rows.len()).unwrap_or(u64::MAX)) {
            Some(pool) if groups > 1 => {
                pool.install(|| (0..groups).into_par_iter().map(result).collect::<Result<_>>())?
            }
            _ => (0..groups).map(result).collect::<Result<_>>()?,
        };
        self.segments = Vec::new();
        Ok(())
    }

    /// Sorts the rows by group with a counting sort. Also returns the offset of each group, and the end of the last.
    fn rows_by_group(&self, groups: usize) -> (Vec<usize>, Vec<RowAddress>) {
        let mut starts = vec![0; groups + 1];
        for group in self.segments.iter().flat_map(|segment| &segment.groups) {
            starts[index(*group) + 1] += 1;
        }
        for group in 0..groups {
            starts[group + 1] += starts[group];
        }
        let (mut next, mut rows) = (starts.clone(), vec![(0, 0); starts[groups]]);
        for (number, segment) in (0..).zip(&self.segments) {
            for (row, group) in (0..).zip(&segment.groups) {
                let next = &mut next[index(*group)];
                rows[*next] = (number, row);
                *next += 1;
            }
        }
        (starts, rows)
    }

    /// Computes the result of one group.
    fn accumulate(&self, rows: &[RowAddress], env: &Env<'_>) -> Result<Datum> {
        env.check()?;
        let width = self.segments.first().map_or(0, |segment| segment.columns.len());
        if !self.call.is_buffered() {
            return self.feed(rows.iter().copied(), &(0..width).collect::<Vec<_>>(), env);
        }
        if let Some(sorted) = self.sorted_by_position(rows) {
            let key = self.call.is_ordered_set().then_some(0);
            let arguments: Vec<usize> = (1..width).chain(key).collect();
            return self.feed(sorted.into_iter().map(|(_, row)| row), &arguments, env);
        }
        let mut values = Vec::with_capacity(rows.len() * width);
        for row in rows {
            values.extend((0..width).map(|column| self.datum(*row, column)));
        }
        self.call.buffered_value(&values, env)
    }

    /// Sorts rows stably without copying their values. Returns `None` unless the call has one sort key whose values
    /// have distinct integer positions.
    fn sorted_by_position(&self, rows: &[RowAddress]) -> Option<Vec<(i64, RowAddress)>> {
        let (direction, zone) = (self.call.only_direction()?, TimeZone::UTC);
        let mut entries: Vec<(i64, RowAddress)> = Vec::with_capacity(rows.len());
        for row in rows {
            let position = match self.datum(*row, 0) {
                Datum::Null if direction.nulls_first => i64::MIN,
                Datum::Null => i64::MAX,
                Datum::Numeric(_) | Datum::Text(_) | Datum::Uuid(_) => return None,
                value => match Scale::Exact.position(&value, &zone)? {
                    // Nulls and all intervals beyond 64 bits share these positions.
                    i64::MIN | i64::MAX => return None,
                    position if direction.descending => !position,
                    position => position,
                },
            };
            entries.push((position, *row));
        }
        entries.sort_by_key(|entry| entry.0);
        Some(entries)
    }

    /// Accumulates `rows` in order. `columns` lists the accumulator's arguments.
    fn feed(
        &self,
        rows: impl Iterator<Item = RowAddress>,
        columns: &[usize],
        env: &Env<'_>,
    ) -> Result<Datum> {
        let mut accumulator = self.call.accumulator();
        let mut arguments: Vec<Datum> = Vec::with_capacity(columns.len());
        for row in rows {
            env.check()?;
            arguments.clear();
            arguments.extend(columns.iter().map(|column| self.datum(row, *column)));
            self.call.feed(&mut *accumulator, &arguments, env)?;
        }
        accumulator.value(env.eval())
    }

    #[inline]
    fn datum(&self, (segment, row): RowAddress, column: usize) -> Datum {
        self.segments[index(segment)].columns[column].datum(index(row))
    }

    /// Returns the result of a group, after [`Collected::finish`].
    pub(super) fn value(&self, group: usize) -> Datum {
        self.results[group].clone()
    }
}
