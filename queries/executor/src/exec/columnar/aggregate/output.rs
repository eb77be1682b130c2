//! The source that returns the finished groups of an aggregation, one row each.

use std::collections::VecDeque;
use std::sync::Arc;

use rotabase_projection::column::{Column, Piece, index};
use rotabase_projection::memory::Reservation;
use rotabase_values::Datum;
use rotabase_values::error::Result;

use super::super::computed::column_of;
use super::super::flow::{Chunk, FlowColumn, Source, numbered, numbers, placeholder_column};
use super::dictionary::Dictionary;
use super::partial::PartialAggregate;
use crate::exec::environment::Env;

/// Finished groups of one grouping set.
pub(super) struct FinishedPart<const K: usize> {
    /// The number of the grouping set.
    pub(super) set: i32,
    /// For each group expression, its position in the set's key, or `None` if the set omits it.
    pub(super) key_positions: Vec<Option<usize>>,
    pub(super) groups: PartialAggregate<K>,
}

/// The output of an aggregation: the group expressions, the aggregates and, with several grouping sets, the set's number.
pub(super) struct AggregateSource<const K: usize> {
    pub(super) parts: Vec<FinishedPart<K>>,
    /// The index in `parts` and the group number of each group, in output order.
    pub(super) order: Vec<(u32, u32)>,
    /// For each group expression, its dictionary if it has one.
    pub(super) dictionaries: Vec<Option<Dictionary>>,
    pub(super) columns: Vec<FlowColumn>,
    pub(super) wanted: Vec<bool>,
    #[expect(dead_code, reason = "releases the memory reservation when dropped")]
    pub(super) memory: Vec<Reservation>,
}

/// Returns the groups of `parts` in any order or, if `ordered` is set, by grouping set and first appearance.
pub(super) fn group_order<const K: usize>(
    parts: &[FinishedPart<K>],
    ordered: bool,
) -> Vec<(u32, u32)> {
    let mut order: Vec<(u32, u32)> =
        Vec::with_capacity(parts.iter().map(|part| part.groups.len()).sum());
    for (at, part) in (0..).zip(parts) {
        order.extend((0..).take(part.groups.len()).map(|number| (at, number)));
    }
    if ordered {
        // Each reader's groups are already in order of first appearance, so the input of this sort has long sorted runs.
        order.sort_by_cached_key(|(at, number)| {
            let part = &parts[index(*at)];
            (part.set, part.groups.first_row(*number))
        });
    }
    order
}

impl<const K: usize> FinishedPart<K> {
    fn value(&self, number: u32, column: usize, env: &Env<'_>) -> Result<Datum> {
        if let Some(position) = self.key_positions.get(column) {
            return Ok(position.map_or(Datum::Null, |at| self.groups.groups.value(number, at)));
        }
        match self.groups.states.get(column - self.key_positions.len()) {
            Some(states) => states.value(number, env),
            None => Ok(Datum::Int4(self.set)),
        }
    }
}

impl<const K: usize> AggregateSource<K> {
    fn column(&self, column: usize, groups: &[(u32, u32)], env: &Env<'_>) -> Result<Arc<Column>> {
        let kind = self.columns[column].kind;
        if !self.wanted[column] {
            return Ok(placeholder_column(kind));
        }
        let mut values = Vec::with_capacity(groups.len());
        for (part, number) in groups {
            values.push(self.parts[index(*part)].value(*number, column, env)?);
        }
        if let Some(Some(dictionary)) = self.dictionaries.get(column) {
            dictionary.decode(&mut values);
        }
        column_of(kind, values).map(Arc::new)
    }
}

impl<const K: usize> Source for AggregateSource<K> {
    fn pieces(&self) -> VecDeque<Piece> {
        numbered(self.order.len())
    }

    fn read(&self, piece: Piece, env: &Env<'_>) -> Result<(Chunk, Option<Piece>)> {
        let groups = &self.order[numbers(piece)];
        let columns = (0..self.columns.len()).map(|column| self.column(column, groups, env));
        let columns = columns.collect::<Result<_>>()?;
        let rows = u32::try_from(groups.len()).expect("an output chunk has fewer than 2^32 rows");
        Ok((Chunk { place: 0, columns, rows: (0..rows).collect() }, None))
    }

    fn rows(&self) -> u64 {
        u64::try_from(self.order.len()).unwrap_or(u64::MAX)
    }
}
