//! The row-based operators. Each pulls batches of rows from its inputs and returns batches of rows.

pub(crate) mod aggregate;
pub(crate) mod cte;
pub(crate) mod distinct;
pub(crate) mod filter;
pub(crate) mod function_scan;
pub(crate) mod join;
pub(crate) mod limit;
pub(crate) mod measure;
pub(crate) mod memoize;
mod normalised_key;
pub(crate) mod project;
pub(crate) mod project_set;
pub(crate) mod rescan;
pub(crate) mod scan;
pub(crate) mod set_operation;
mod shared;
pub(crate) mod sort;
pub(crate) mod sort_buffer;
pub(crate) mod values;
pub(crate) mod window;

use rotabase_values::error::Result;
use rotabase_values::size::heap_bytes;
pub(crate) use shared::SharedOperator;

use crate::exec::environment::Env;
use crate::exec::{BATCH_BYTES_MAX, Batch};

/// A node of the executable operator tree.
pub(crate) trait Operator: Send {
    /// Returns the next batch, which is never empty, or `None` at the end. The outer rows must not change between calls
    /// without an [`Operator::rewind`].
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>>;

    /// Resets the operator to its start, so that it can run again with other outer rows.
    fn rewind(&mut self);

    /// Declares an upper bound on the number of rows that will be requested. It is called before the first batch is
    /// read.
    fn bound(&mut self, _rows: usize) {}

    /// Like [`Operator::bound`], but the caller also reads the rows that equal the last one in the first `keys` sort
    /// keys.
    fn bound_with_ties(&mut self, _rows: usize, _keys: usize) {}

    /// Declares that the order of the rows never matters. It is called before the first batch is read.
    fn ignore_order(&mut self) {}
}

/// An operator of any kind.
pub(crate) type BoxOperator = Box<dyn Operator>;

/// A builder for an output batch, which reports when the batch has reached its row or size limit.
#[derive(Debug)]
pub(crate) struct Output {
    batch: Batch,
    rows_max: usize,
    /// The heap size in bytes of the rows added with [`Output::finish_new_row`]. Other rows do not count toward the
    /// size limit.
    bytes: usize,
}

impl Output {
    /// Creates an empty batch that counts as full at the number of rows that `env` requests. The limit is not enforced:
    /// the caller checks [`Output::is_full`].
    pub(crate) fn new(width: usize, env: &Env<'_>) -> Self {
        Self { batch: Batch { width, rows: 0, values: Vec::new() }, rows_max: env.rows, bytes: 0 }
    }

    /// Returns whether the batch has reached its row or size limit.
    pub(crate) fn is_full(&self) -> bool {
        self.batch.rows >= self.rows_max || self.bytes >= BATCH_BYTES_MAX
    }

    /// Returns the value buffer for appending. The caller must call [`Output::finish_row`] after each row.
    pub(crate) fn values(&mut self) -> &mut Vec<rotabase_values::Datum> {
        &mut self.batch.values
    }

    /// The values after the last finished row.
    pub(crate) fn unfinished(&self) -> &[rotabase_values::Datum] {
        &self.batch.values[self.batch.rows * self.batch.width..]
    }

    /// Removes the values appended after the last finished row.
    pub(crate) fn discard_unfinished(&mut self) {
        self.batch.values.truncate(self.batch.rows * self.batch.width);
    }

    /// Marks the appended values as a complete row.
    pub(crate) fn finish_row(&mut self) {
        self.batch.rows += 1;
        debug_assert_eq!(
            self.batch.values.len(),
            self.batch.rows * self.batch.width,
            "a row has one value for each column"
        );
    }

    /// Like [`Output::finish_row`], for a newly allocated row of arbitrary size, which counts toward the size limit.
    pub(crate) fn finish_new_row(&mut self) {
        self.bytes += self.unfinished().iter().map(heap_bytes).sum::<usize>();
        self.finish_row();
    }

    /// Appends a row.
    pub(crate) fn push(&mut self, row: &[rotabase_values::Datum]) {
        self.batch.values.extend_from_slice(row);
        self.finish_row();
    }

    /// Returns the batch, or `None` if it is empty.
    pub(crate) fn finish(self) -> Option<Batch> {
        (self.batch.rows > 0).then_some(self.batch)
    }
}
