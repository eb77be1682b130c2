//! Temporary files for operators that exceed their memory budget.
//!
//! This file implements the sorted runs of an external merge sort. [`rows`] implements unsorted row files and hash
//! partitions. Each file is unlinked as soon as it is open, so it disappears however the statement ends.

mod codec;
mod rows;

use std::fs::File;

use rotabase_projection::column::index;
use rotabase_projection::memory::SPILLING_BYTES_MIN;
use rotabase_projection::memory_pool::PoolShare;
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError};
pub(crate) use rows::{
    BatchStore, RowFile, RowReader, SharedBatches, SpillPartition, SpillPartitioner, can_spill,
};
use tempfile::NamedTempFile;

use crate::exec::environment::Env;
use crate::exec::key::compare_rows;
use crate::exec::operators::sort_buffer::{RowOrder, SortBuffer};

/// The I/O buffer size for each run.
const BUFFER_BYTES: usize = 256 << 10;

/// The sorted runs of an external sort, one temporary file each.
pub(crate) struct Runs {
    /// The memory of the runs' buffers.
    buffers: PoolShare,
    width: usize,
    runs: Vec<Run>,
}

/// A sorted file. Each row starts with its sort key.
struct Run {
    input: RowReader,
    /// The next row, once the merge has started.
    row: Vec<Datum>,
    has_row: bool,
}

impl Runs {
    /// Creates an empty set of runs for rows of `width` columns.
    pub(crate) fn new(width: usize, env: &Env<'_>) -> Self {
        let buffers = PoolShare::new(&env.statement.context.resources.memory_pool);
        Self { buffers, width, runs: Vec::new() }
    }

    /// Writes the rows of `buffer` in the order `rows` as a new run, and clears the buffer.
    pub(crate) fn add(
        &mut self,
        buffer: &mut SortBuffer,
        rows: &[u32],
        order: &RowOrder,
        env: &Env<'_>,
    ) -> Result<()> {
        let mut file = RowFile::with_buffer(BUFFER_BYTES, env)?;
        let keys = order.directions().len();
        for (number, row) in rows.iter().copied().map(index).enumerate() {
            if number % crate::exec::BATCH_ROWS == 0 {
                env.check()?;
            }
            file.push((0..keys).map(|key| buffer.key(order, row, key)).chain(buffer.row(row)))?;
        }
        let input = file.into_reader(keys + self.width)?;
        self.runs.push(Run { input, row: Vec::new(), has_row: false });
        buffer.clear();
        self.buffers.grow(BUFFER_BYTES)
    }

    /// Starts merging the runs.
    pub(crate) fn finish(&mut self, env: &Env<'_>) -> Result<()> {
        for run in &mut self.runs {
            env.check()?;
            run.has_row = run.input.next_row(&mut run.row)?;
        }
        Ok(())
    }

    /// Appends the next row in sort order to `out`. Returns `false` at the end.
    pub(crate) fn next_row(&mut self, order: &RowOrder, out: &mut Vec<Datum>) -> Result<bool> {
        // On a tie, `min_by` picks the earlier run, which keeps the sort stable.
        let runs = self.runs.iter_mut().filter(|run| run.has_row);
        let next = runs.min_by(|a, b| compare_rows(order.directions(), &a.row, &b.row));
        let Some(run) = next else { return Ok(false) };
        out.extend(run.row.drain(order.directions().len()..));
        run.row.clear();
        run.has_row = run.input.next_row(&mut run.row)?;
        Ok(true)
    }
}

/// Creates an unlinked file in the spill directory. Fails with 53200 if the node has too little memory left to process
/// spilled rows in useful portions.
fn temporary_file(env: &Env<'_>) -> Result<File> {
    env.check()?;
    PoolShare::new(&env.statement.context.resources.memory_pool).grow(SPILLING_BYTES_MIN)?;
    let Some(directory) = &env.statement.context.resources.spill_directory else {
        return Err(SqlError::internal("cannot spill to disk without a spill directory"));
    };
    std::fs::create_dir_all(directory).map_err(|error| failed(&error))?;
    // `tempfile::tempfile_in` would create the file readable for others.
    NamedTempFile::new_in(directory).map(NamedTempFile::into_file).map_err(|error| failed(&error))
}

/// Converts an I/O error on a temporary file, such as a full disk, to a SQL error.
fn failed(error: &std::io::Error) -> SqlError {
    SqlError::from_file_error("could not use a temporary file", error)
}
