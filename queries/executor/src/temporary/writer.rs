//! Builds the next version of a temporary table.

use std::collections::BTreeMap;
use std::mem::take;
use std::sync::Arc;

use rotabase_projection::memory_pool::MemoryPool;
use rotabase_values::context::Settings;
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::size::bytes_of;
use rotabase_values::{Datum, text};

use super::rows::{RowBatch, TableRows};
use crate::exec::{BATCH_ROWS, ExecContext};
use crate::relation::RelationSchema;

/// The size at which a batch ends regardless of its row count.
const BATCH_BYTES_MAX: usize = 1 << 20;
/// The bytes of each value that the detail of a constraint violation shows, as in PostgreSQL.
const SHOWN_BYTES_MAX: usize = 64;
/// The number of offsets in one block of `ctid` values. Offset 0 is invalid.
const BLOCK_OFFSETS: i64 = 1 << 16;

/// The changes of one statement to one table. As in PostgreSQL, an update removes a row and appends its successor.
#[derive(Debug)]
pub struct TableWriter {
    schema: Arc<RelationSchema>,
    settings: Arc<Settings>,
    pool: Arc<MemoryPool>,
    before: Arc<TableRows>,
    /// Whether each row is removed, for the batches of `before` that have such a row.
    removed: BTreeMap<usize, Vec<bool>>,
    appended: Vec<Arc<RowBatch>>,
    pending: PendingRows,
    last_ctid: i64,
}

/// The appended rows that do not fill a batch yet.
#[derive(Debug, Default)]
struct PendingRows {
    ctids: Vec<i64>,
    values: Vec<Datum>,
    bytes: usize,
}

impl TableWriter {
    /// Starts to change the rows `before`.
    pub fn new(
        schema: &Arc<RelationSchema>,
        before: Arc<TableRows>,
        context: &ExecContext,
    ) -> Self {
        Self {
            schema: Arc::clone(schema),
            settings: Arc::clone(&context.eval.settings),
            pool: Arc::clone(&context.resources.memory_pool),
            last_ctid: before.last_ctid,
            before,
            removed: BTreeMap::new(),
            appended: Vec::new(),
            pending: PendingRows::default(),
        }
    }

    /// Appends a row of the declared columns, and returns its `ctid`.
    pub fn append(&mut self, row: &[Datum]) -> Result<Datum> {
        let mut values = self.schema.columns.iter().zip(row);
        if let Some((column, _)) = values.find(|(column, value)| column.not_null && value.is_null())
        {
            return Err(self.null_violation(&column.name, row));
        }
        self.last_ctid += 1;
        self.last_ctid += i64::from(self.last_ctid % BLOCK_OFFSETS == 0);
        self.pending.ctids.push(self.last_ctid);
        self.pending.values.extend_from_slice(row);
        self.pending.bytes += bytes_of(row);
        if self.pending.ctids.len() >= BATCH_ROWS || self.pending.bytes >= BATCH_BYTES_MAX {
            self.end_batch()?;
        }
        Ok(Datum::Int8(self.last_ctid))
    }

    /// Removes a row. Returns `false` if the statement has already changed it, for an earlier match of a join or in
    /// another part of its `WITH` clause.
    pub fn remove(&mut self, ctid: &Datum) -> bool {
        let (Datum::Int8(ctid), batches) = (ctid, &self.before.batches) else { return false };
        let at = batches.partition_point(|batch| batch.ctids.last() < Some(ctid));
        let Some(Ok(row)) = batches.get(at).map(|batch| batch.ctids.binary_search(ctid)) else {
            return false;
        };
        let removed = self.removed.entry(at).or_insert_with(|| vec![false; batches[at].len()]);
        !std::mem::replace(&mut removed[row], true)
    }

    /// Returns the new version, which shares the unchanged batches.
    pub fn finish(mut self) -> Result<TableRows> {
        self.end_batch()?;
        let mut batches = Vec::with_capacity(self.before.batches.len() + self.appended.len());
        for (at, batch) in self.before.batches.iter().enumerate() {
            match self.removed.get(&at) {
                None => batches.push(Arc::clone(batch)),
                Some(removed) if removed.contains(&false) => {
                    let kept = || (0..batch.len()).filter(|row| !removed[*row]);
                    let ctids = kept().map(|row| batch.ctids[row]).collect();
                    let values = kept().flat_map(|row| batch.row(row)).cloned().collect();
                    self.push_merged(&mut batches, RowBatch::new(ctids, values, &self.pool)?)?;
                }
                Some(_) => {}
            }
        }
        for batch in take(&mut self.appended) {
            self.push_merged(&mut batches, batch)?;
        }
        TableRows::new(batches, self.last_ctid, &self.pool)
    }

    fn end_batch(&mut self) -> Result<()> {
        let PendingRows { ctids, values, .. } = take(&mut self.pending);
        if !ctids.is_empty() {
            self.appended.push(RowBatch::new(ctids, values, &self.pool)?);
        }
        Ok(())
    }

    /// Appends a batch, and merges it with predecessors of a similar size. Single-row INSERTs thus fill whole batches,
    /// and copy each row only a logarithmic number of times.
    fn push_merged(
        &self,
        batches: &mut Vec<Arc<RowBatch>>,
        mut batch: Arc<RowBatch>,
    ) -> Result<()> {
        while let Some(last) = batches.pop_if(|last| {
            last.len() < 2 * batch.len()
                && last.len() + batch.len() <= BATCH_ROWS
                && last.bytes() + batch.bytes() <= BATCH_BYTES_MAX
        }) {
            let ctids = [&*last.ctids, &*batch.ctids].concat();
            batch = RowBatch::new(ctids, [&*last.values, &*batch.values].concat(), &self.pool)?;
        }
        batches.push(batch);
        Ok(())
    }

    fn null_violation(&self, column: &str, row: &[Datum]) -> SqlError {
        let values = row.iter().zip(&self.schema.columns).map(|(value, column)| {
            if value.is_null() {
                return "null".to_owned();
            }
            let text = text::to_string(value, column.ty, &self.settings);
            let shown = &text[..text.floor_char_boundary(SHOWN_BYTES_MAX)];
            format!("{shown}{}", if shown.len() < text.len() { "..." } else { "" })
        });
        let (table, values) = (&self.schema.name, values.collect::<Vec<_>>().join(", "));
        let error = error!(
            NOT_NULL_VIOLATION,
            "null value in column \"{column}\" of relation \"{table}\" violates not-null constraint"
        );
        SqlError { table: Some(table.to_string()), column: Some(column.to_owned()), ..error }
            .with_detail(format!("Failing row contains ({values})."))
    }
}
