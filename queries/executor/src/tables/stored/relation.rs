//! The [`Relation`] of a stored table, which chooses how to read an access path.

use std::ops::ControlFlow;
use std::sync::Arc;

use rotabase_engine::schedule::UtcTime;
use rotabase_projection::column::ColumnSource;
use rotabase_projection::count::Estimates;
use rotabase_projection::key::Key;
use rotabase_projection::packed::View;
use rotabase_projection::packed_loader;
use rotabase_projection::readers::{PARALLEL_ROWS_MIN, readers};
use rotabase_projection::rows::{Direction, Range, ReadRows};
use rotabase_projection::statistics::TableStatistics;
use rotabase_projection::statistics::samples::{Decode, SampledTable, Samples};
use rotabase_values::Datum;
use rotabase_values::error::Result;

use super::cached_rows::DecodedScan;
use super::packed::{Decoder, PackedColumns};
use super::range::{key, range};
use super::scan::{Rest, TableScan, read_row};
use super::{Table, Versions};
use crate::exec::ExecContext;
use crate::relation::{AccessPath, Bound, Relation, RelationSchema, RowScan};

/// The minimum estimated row count for columnar execution. Smaller tables gain nothing from it.
const COLUMNS_ROWS_MIN: u64 = 2048;

/// The relation for the stored table `T`.
#[derive(Debug)]
pub(in crate::tables) struct TableRelation<T> {
    schema: Arc<RelationSchema>,
    estimates: Arc<Estimates>,
    statistics: Option<SampledTable>,
    table: std::marker::PhantomData<T>,
}

impl<T: Table> TableRelation<T> {
    pub(in crate::tables) fn of(estimates: &Arc<Estimates>) -> Self {
        let relation = Self {
            schema: Arc::new(T::schema()),
            estimates: Arc::clone(estimates),
            statistics: None,
            table: std::marker::PhantomData,
        };
        assert!(relation.schema.indexes.len() == T::INDEXES.len(), "each index has its layout");
        relation
    }

    /// Gives the relation statistics.
    pub(in crate::tables) fn sampled(self, samples: &Arc<Samples>) -> Self {
        let decode: Decode = |snapshot, column, rows| {
            let mut versions = Versions::new(snapshot);
            rows.iter().map(|(key, value)| T::value(column, key, value, &mut versions)).collect()
        };
        let (samples, prefix) = (Arc::clone(samples), T::INDEXES[0].table);
        Self { statistics: Some(SampledTable { samples, count: T::COUNT, prefix, decode }), ..self }
    }
}

impl<T: Table> Relation for TableRelation<T> {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        if is_whole_table(access)
            && let Some(scan) = DecodedScan::open::<T>(&context.snapshot, columns)?
        {
            return Ok(Box::new(scan));
        }
        let start = match access {
            AccessPath::Full => {
                let layout = &T::INDEXES[0];
                let all = Range::prefix(Key::table(layout.table));
                let large = self.estimates.get(T::COUNT) >= PARALLEL_ROWS_MIN;
                let rest = match large.then(readers).flatten() {
                    Some(readers) => Rest::Whole(readers, all),
                    None => Rest::Range(all),
                };
                (layout, rest, Direction::Forward)
            }
            AccessPath::Index { index, prefix, lower, upper, backward } => {
                let layout = &T::INDEXES[*index];
                let unique = self.schema.indexes[*index].unique;
                let direction = if *backward { Direction::Backward } else { Direction::Forward };
                let range = range(Key::table(layout.table), layout.parts, prefix, lower, upper)?;
                let rest = match range {
                    None => Rest::Nothing,
                    Some(range) if layout.is_key(prefix.len(), unique) => Rest::Row(range.from),
                    Some(range) => Rest::Range(range),
                };
                (layout, rest, direction)
            }
        };
        Ok(Box::new(TableScan::<T>::new(versions(context), start, self.estimate(), columns)))
    }

    fn is_stored(&self) -> bool {
        true
    }

    fn is_key(&self, index: usize, columns: usize) -> bool {
        T::INDEXES[index].is_key(columns, self.schema.indexes[index].unique)
    }

    fn find(
        &self,
        context: &ExecContext,
        index: usize,
        values: &[Datum],
        columns: &[usize],
        out: &mut Vec<Datum>,
    ) -> Result<bool> {
        let layout = &T::INDEXES[index];
        let Some(key) = key(Key::table(layout.table), layout.parts, values)? else {
            return Ok(false);
        };
        Ok(read_row::<T>(&context.snapshot, &key, columns, &mut versions(context), out)?)
    }

    fn columns(
        &self,
        context: &ExecContext,
        columns: &[usize],
    ) -> Result<Option<Arc<dyn ColumnSource>>> {
        if !self.keeps_columns(columns) || T::VERSION.is_some_and(|it| columns.contains(&it)) {
            return Ok(None);
        }
        let Some(view) = self.packed(context, usize::MAX)? else { return Ok(None) };
        Ok(Some(Arc::new(PackedColumns::new(view, columns, self.estimate()))))
    }

    fn packed(&self, context: &ExecContext, effort: usize) -> Result<Option<Arc<View>>> {
        if T::COLUMNS.is_empty() {
            return Ok(None);
        }
        let rows = self.estimates.get(T::COUNT);
        packed_loader::view::<Decoder<T>>(&context.snapshot, rows, effort, &context.eval.cancel)
    }

    fn note_unpacked_read(&self, context: &ExecContext, read: usize) {
        if !T::COLUMNS.is_empty() {
            let (snapshot, cancel) = (&context.snapshot, &context.eval.cancel);
            packed_loader::note_miss::<Decoder<T>>(snapshot, self.estimate(), read, cancel);
        }
    }

    fn finds_more(&self, context: &ExecContext, access: &AccessPath, entries: u64) -> Result<bool> {
        let snapshot = &context.snapshot;
        let AccessPath::Index { index, prefix, lower, upper, .. } = access else {
            return Ok(snapshot.count(T::COUNT)? > entries);
        };
        let layout = &T::INDEXES[*index];
        let range = range(Key::table(layout.table), layout.parts, prefix, lower, upper)?;
        let Some(range) = range else { return Ok(false) };
        let mut left = entries;
        let mut more = false;
        snapshot.visit(&range, Direction::Forward, &mut |_, _| {
            more = left == 0;
            left = left.saturating_sub(1);
            Ok(if more { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
        })?;
        Ok(more)
    }

    fn keeps_columns(&self, columns: &[usize]) -> bool {
        !T::COLUMNS.is_empty()
            && self.estimates.get(T::COUNT) >= COLUMNS_ROWS_MIN
            && columns.iter().all(|column| *column < T::COLUMNS.len())
    }

    fn count(&self, context: &ExecContext) -> Result<Option<u64>> {
        Ok(Some(context.snapshot.count(T::COUNT)?))
    }

    fn can_be_shadowed(&self) -> bool {
        T::CAN_BE_SHADOWED
    }

    fn estimate(&self) -> u64 {
        self.estimates.get(T::COUNT)
    }

    fn statistics(&self) -> Option<&dyn TableStatistics> {
        Some(self.statistics.as_ref()?)
    }

    fn is_unique(&self, columns: &[usize]) -> bool {
        T::UNIQUE == Some(columns)
    }

    fn has_past(&self) -> bool {
        true
    }
}

/// Creates the lookups for a statement's snapshot and start time.
fn versions(context: &ExecContext) -> Versions {
    Versions::at(context.snapshot.clone(), UtcTime(context.eval.statement_time))
}

/// Returns whether an access reads all rows, in ascending order of the primary key or in any order.
fn is_whole_table(access: &AccessPath) -> bool {
    match access {
        AccessPath::Full => true,
        AccessPath::Index { index, prefix, lower, upper, backward } => {
            let is_open = matches!((lower, upper), (Bound::Unbounded, Bound::Unbounded));
            *index == 0 && prefix.is_empty() && is_open && !backward
        }
    }
}
