//! Evaluates window functions over input that does not fit in memory.
//!
//! For each window in turn, the rows are sorted on disk and read back one partition at a time, and the results of that
//! window's calls are appended to them. Each partition must fit in memory.

use rotabase_projection::column::index;
use rotabase_projection::memory::Reservation;
use rotabase_values::Datum;
use rotabase_values::error::Result;
use rotabase_values::size::bytes_of;

use super::{Partition, SharedWindow};
use crate::exec::Batch;
use crate::exec::environment::Env;
use crate::exec::key::equal;
use crate::exec::operators::sort::{Sorted, Sorter};
use crate::exec::operators::sort_buffer::{RowOrder, SortBuffer};
use crate::exec::spill::{RowFile, RowReader};

/// The state of on-disk window evaluation.
pub(super) struct ExternalWindows<'w> {
    windows: &'w [SharedWindow],
    width: usize,
    sorter: Sorter,
}

/// Buffers the rows and sort keys of the current partition.
struct PartitionBuffer {
    batch: Batch,
    keys: SortBuffer,
    order: RowOrder,
    /// The partition's `PARTITION BY` values.
    key: Vec<Datum>,
    memory: Reservation,
}

impl<'w> ExternalWindows<'w> {
    /// Prepares to sort the input for the first window.
    pub(super) fn new(windows: &'w [SharedWindow], width: usize, env: &Env<'_>) -> Self {
        Self { windows, width, sorter: Sorter::new(width, env.statement) }
    }

    /// Adds an input row.
    pub(super) fn push(&mut self, row: &[Datum], env: &Env<'_>) -> Result<()> {
        self.sorter.push(row, &self.windows[0].by, env)
    }

    /// Evaluates all windows. Returns a reader of the input rows with the results appended in call order.
    pub(super) fn finish(mut self, env: &Env<'_>) -> Result<RowReader> {
        let mut places: Vec<usize> = Vec::new();
        let mut out = RowFile::create(env)?;
        for (number, window) in self.windows.iter().enumerate() {
            let next = self.windows.get(number + 1);
            let width = self.width + places.len();
            let mut sorter = Sorter::new(width + window.calls.len(), env.statement);
            let mut sorted = self.sorter.finish(&window.by, env)?;
            evaluate(window, width, &mut self.sorter, &mut sorted, env, &mut |row: &[Datum]| {
                match next {
                    Some(next) => sorter.push(row, &next.by, env),
                    None => {
                        let first = self.width;
                        let mut whole = row[..first].to_vec();
                        whole.resize(first + places.len() + window.calls.len(), Datum::Null);
                        let own = window.calls.iter().map(|(place, _)| *place);
                        for (at, place) in places.iter().copied().chain(own).enumerate() {
                            whole[first + place] = row[first + at].clone();
                        }
                        out.push(&whole)
                    }
                }
            })?;
            places.extend(window.calls.iter().map(|(place, _)| *place));
            self.sorter = sorter;
        }
        out.into_reader(self.width + places.len())
    }
}

/// Evaluates one window in one pass over the sorted rows, which have `width` columns.
fn evaluate(
    window: &SharedWindow,
    width: usize,
    sorter: &mut Sorter,
    sorted: &mut Sorted,
    env: &Env<'_>,
    put: &mut dyn FnMut(&[Datum]) -> Result<()>,
) -> Result<()> {
    let mut gathered = PartitionBuffer::new(window, width, env);
    let (mut row, mut key) = (Vec::new(), Vec::new());
    while sorter.next_row(sorted, &window.by, &mut row)? {
        window.by.key_of(&row, env, &mut key)?;
        let own = &key[..window.partition];
        let same = gathered.key.iter().zip(own).all(|(left, right)| equal(left, right));
        if gathered.batch.rows > 0 && !same {
            gathered.put(window, env, put)?;
        }
        gathered.push(&row, &key, window.partition, env)?;
        row.clear();
        key.clear();
    }
    gathered.put(window, env, put)
}

impl PartitionBuffer {
    fn new(window: &SharedWindow, width: usize, env: &Env<'_>) -> Self {
        let directions = window.by.directions().to_vec();
        Self {
            batch: Batch::of_width(width),
            keys: SortBuffer::new(directions.len(), env.statement),
            order: RowOrder::by_columns(directions),
            key: Vec::new(),
            memory: env.statement.reservation(),
        }
    }

    fn push(
        &mut self,
        row: &[Datum],
        key: &[Datum],
        partition: usize,
        env: &Env<'_>,
    ) -> Result<()> {
        if self.batch.rows == 0 {
            self.key = key[..partition].to_vec();
        }
        self.memory.grow(bytes_of(row))?;
        self.batch.values.extend_from_slice(row);
        self.batch.rows += 1;
        self.keys.force(key, &self.order, env)
    }

    /// Evaluates the calls over the buffered partition, passes each row with its results to `put`, and clears the
    /// buffer.
    fn put(
        &mut self,
        window: &SharedWindow,
        env: &Env<'_>,
        put: &mut dyn FnMut(&[Datum]) -> Result<()>,
    ) -> Result<()> {
        env.check()?;
        let order = self.keys.sorted(&self.order)?;
        let mut results = Vec::with_capacity(window.calls.len());
        let partition =
            Partition::new(&self.batch, &order, &self.keys, &self.order, window.partition);
        for (_, call) in &window.calls {
            let mut result = vec![Datum::Null; self.batch.rows];
            call.run(&partition, 0..order.len(), &mut result, &mut self.memory, env)?;
            results.push(result);
        }
        let mut row = Vec::with_capacity(self.batch.width + results.len());
        for number in order {
            let number = index(number);
            row.clear();
            row.extend_from_slice(self.batch.row(number));
            row.extend(results.iter_mut().map(|result| std::mem::take(&mut result[number])));
            put(&row)?;
        }
        self.batch.truncate(0);
        self.keys.clear();
        self.memory.clear();
        Ok(())
    }
}
