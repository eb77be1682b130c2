//! A temporary table as a [`Relation`]: its scan, and its statistics for the optimiser.

use std::collections::BTreeMap;
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use rotabase_projection::statistics::{ColumnStatistics, TableStatistics};
use rotabase_values::error::Result;
use rotabase_values::size::heap_bytes;
use rotabase_values::{Datum, PgType};

use super::rows::TableRows;
use crate::exec::ExecContext;
use crate::relation::{AccessPath, Column, Relation, RelationSchema, RowScan, TEMPORARY};

/// The maximum number of rows from which a column's statistics are computed.
const SAMPLE_ROWS_MAX: usize = 1000;
/// The size above which a value is omitted from a sample.
const SAMPLED_BYTES_MAX: usize = 128;

/// The definition of a temporary table.
#[derive(Debug)]
pub struct TemporaryTable {
    schema: Arc<RelationSchema>,
    owner: String,
    latest: Mutex<LatestRows>,
}

/// The version that estimates describe, and the statistics that were computed from it, by column.
#[derive(Debug, Default)]
struct LatestRows {
    rows: Weak<TableRows>,
    statistics: BTreeMap<usize, Option<Arc<ColumnStatistics>>>,
}

impl TemporaryTable {
    /// Defines a table with the declared `columns`.
    pub fn new(oid: u32, name: String, mut columns: Vec<Column>, owner: String) -> Self {
        columns.push(Column { maintained: true, ..Column::required("ctid", PgType::Tid) });
        let schema = RelationSchema {
            schema: TEMPORARY,
            name: name.into(),
            ..RelationSchema::table(oid, "", columns)
        };
        Self { schema: Arc::new(schema), owner, latest: Mutex::default() }
    }

    /// Returns the role that created the table.
    pub fn owner(&self) -> &str {
        &self.owner
    }

    /// Bases the table's estimates on `rows`, without keeping them in memory.
    pub fn estimate_from(&self, rows: &Arc<TableRows>) {
        let (mut latest, rows) = (self.latest.lock(), Arc::downgrade(rows));
        if !latest.rows.ptr_eq(&rows) {
            *latest = LatestRows { rows, statistics: BTreeMap::new() };
        }
    }

    /// Returns the memory of the table's rows in bytes.
    pub fn bytes(&self) -> usize {
        let rows = self.latest.lock().rows.upgrade();
        rows.map_or(0, |rows| rows.batches.iter().map(|batch| batch.bytes()).sum())
    }
}

impl Relation for TemporaryTable {
    fn schema(&self) -> &Arc<RelationSchema> {
        &self.schema
    }

    fn scan(
        &self,
        context: &ExecContext,
        _: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        let rows = Arc::clone(context.temporary.of(&self.schema)?);
        Ok(Box::new(BatchScan { rows, columns: columns.to_vec(), batch: 0, row: 0 }))
    }

    fn count(&self, context: &ExecContext) -> Result<Option<u64>> {
        Ok(u64::try_from(context.temporary.of(&self.schema)?.count).ok())
    }

    fn estimate(&self) -> u64 {
        let rows = self.latest.lock().rows.upgrade();
        rows.map_or(0, |rows| u64::try_from(rows.count).unwrap_or(u64::MAX))
    }

    fn statistics(&self) -> Option<&dyn TableStatistics> {
        Some(self)
    }

    fn as_temporary(&self) -> Option<&TemporaryTable> {
        Some(self)
    }
}

impl TableStatistics for TemporaryTable {
    fn column(&self, column: usize) -> Option<Arc<ColumnStatistics>> {
        use PgType::{Bool, Date, Int2, Int4, Int8, Text, Tid, TimestampTz, Uuid, Varchar};
        // These are the types that the schedule's tables are joined on.
        let ty = self.schema.columns.get(column)?.ty;
        if !matches!(
            ty,
            Bool | Date | Int2 | Int4 | Int8 | Text | Tid | TimestampTz | Uuid | Varchar
        ) {
            return None;
        }
        let mut latest = self.latest.lock();
        let rows = latest.rows.upgrade()?;
        let count = u64::try_from(rows.count).ok()?;
        let compute = || ColumnStatistics::new(sample(&rows, column), count).map(Arc::new);
        latest.statistics.entry(column).or_insert_with(compute).clone()
    }

    /// Changes whenever the table has doubled or halved.
    fn version(&self) -> u64 {
        u64::from(self.estimate().leading_zeros())
    }
}

/// Returns one value from each run of rows. Its offset in the run varies, because the values may be periodic.
fn sample(rows: &TableRows, column: usize) -> Vec<Datum> {
    let run = rows.count.div_ceil(SAMPLE_ROWS_MAX).max(1);
    let offset = |number: usize| (number.wrapping_mul(0x9e37_79b9) >> 8) % run;
    let mut positions = (0..SAMPLE_ROWS_MAX).map(|number| number * run + offset(number)).peekable();
    let (mut values, mut first) = (Vec::new(), 0);
    for batch in &rows.batches {
        while let Some(position) = positions.next_if(|it| *it < first + batch.len()) {
            values.push(batch.value(position - first, column));
        }
        first += batch.len();
    }
    values.retain(|value| heap_bytes(value) <= SAMPLED_BYTES_MAX);
    values
}

/// A full scan, at the position of its next row.
struct BatchScan {
    rows: Arc<TableRows>,
    columns: Vec<usize>,
    batch: usize,
    row: usize,
}

impl RowScan for BatchScan {
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool> {
        let Some(batch) = self.rows.batches.get(self.batch) else { return Ok(false) };
        let end = self.row.saturating_add(rows_max).min(batch.len());
        out.reserve((end - self.row) * self.columns.len());
        for row in self.row..end {
            out.extend(self.columns.iter().map(|column| batch.value(row, *column)));
        }
        (self.batch, self.row) =
            if end == batch.len() { (self.batch + 1, 0) } else { (self.batch, end) };
        Ok(self.batch < self.rows.batches.len())
    }
}
