//! The window operator for sorted input without partitions. It returns each row once the rows that its calls look ahead
//! to have arrived, so a `LIMIT` above it ends the input early.
//!
//! The operator works in steps. Each step reads half as many rows again as it holds, sorts them for each window, and
//! evaluates the rows whose results no later row can change. Earlier rows stay in memory, because calls look back.

use rotabase_projection::column::index;
use rotabase_values::Datum;
use rotabase_values::error::Result;

use super::{Partition, Window};
use crate::exec::Batch;
use crate::exec::environment::Env;
use crate::exec::operators::{Operator, Output};

/// The number of rows that each step reads in addition, so that small limits need few steps.
const EXTRA_ROWS: usize = 8;

pub(super) struct StreamingWindow {
    window: Window,
    /// The number of leading `ORDER BY` keys that all windows share, and by which the input is sorted.
    sorted_keys: usize,
    progress: Progress,
}

#[derive(Default)]
struct Progress {
    /// The number of rows that the parent expects to read, or 0 if that is unknown.
    wanted: usize,
    has_ended: bool,
    /// The number of rows that have been evaluated.
    evaluated: usize,
    /// The numbers of the evaluated rows that have not been returned, in output order.
    pending: std::vec::IntoIter<u32>,
    /// The results of each call, indexed by input row number.
    results: Vec<Vec<Datum>>,
}

impl StreamingWindow {
    pub(super) fn new(window: Window, sorted_keys: usize) -> Self {
        Self { window, sorted_keys, progress: Progress::default() }
    }

    /// Reads the input of one step.
    fn read(&mut self, env: Env<'_>) -> Result<()> {
        let Self { window, progress, .. } = self;
        let least = window.batch.rows.max(progress.wanted);
        let target = least.saturating_add(least / 2 + EXTRA_ROWS);
        while !progress.has_ended && window.batch.rows < target {
            env.check()?;
            match window.input.next(env.with_row_hint(target - window.batch.rows))? {
                Some(batch) => {
                    window.memory.grow(window.bytes_for(&batch))?;
                    window.batch.append(batch);
                }
                None => progress.has_ended = true,
            }
        }
        Ok(())
    }

    /// Evaluates the rows whose results have become final.
    fn evaluate(&mut self, env: &Env<'_>) -> Result<()> {
        let Self { window: Window { windows, batch, calls, memory, .. }, progress, .. } = self;
        let sorted = windows.iter().map(|it| it.sort(batch, env)).collect::<Result<Vec<_>>>()?;
        let partitions: Vec<Partition<'_>> = sorted
            .iter()
            .map(|it| Partition::new(batch, &it.numbers, &it.keys, &it.order, 0))
            .collect();
        let all_calls = || {
            let windows = windows.iter().zip(&partitions);
            windows
                .flat_map(|(window, partition)| window.calls.iter().map(move |it| (it, partition)))
        };
        let Some(last) = partitions.last() else { return Ok(()) };
        let mut places = progress.evaluated..batch.rows;
        if !progress.has_ended {
            // Later rows may sort before those that tie with the newest row. Earlier rows have their final positions.
            let settled = start_of_ties(last, self.sorted_keys, batch.rows - 1);
            places.end = settled;
            for ((_, call), partition) in all_calls() {
                places.end = call.first_unsettled(partition, places.clone(), settled, env)?;
            }
            // The windows agree on the set of rows before a position only between groups of ties.
            places.end = start_of_ties(last, self.sorted_keys, places.end);
        }
        progress.results.resize(*calls, Vec::new());
        for ((column, call), partition) in all_calls().filter(|_| !places.is_empty()) {
            let results = &mut progress.results[*column];
            results.resize(batch.rows, Datum::Null);
            call.run(partition, places.clone(), results, memory, env)?;
        }
        progress.evaluated = places.end;
        progress.pending = Vec::from(&last.rows[places]).into_iter();
        Ok(())
    }
}

/// Returns the first position whose row equals the row at `place` in the leading `keys`. Without keys, no rows tie.
fn start_of_ties(partition: &Partition<'_>, keys: usize, place: usize) -> usize {
    let differs = |other: &u32| {
        !partition.keys.same_key(partition.order, 0..keys, index(*other), partition.number(place))
    };
    if keys == 0 { place } else { partition.rows[..place].partition_point(differs) }
}

impl Operator for StreamingWindow {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        while self.progress.pending.len() == 0 && !self.progress.has_ended {
            self.read(env)?;
            self.evaluate(&env)?;
        }
        let Progress { pending, results, .. } = &mut self.progress;
        let mut output = Output::new(self.window.width + self.window.calls, &env);
        while !output.is_full()
            && let Some(row) = pending.next().map(index)
        {
            output.values().extend_from_slice(self.window.batch.row(row));
            output.values().extend(results.iter_mut().map(|it| std::mem::take(&mut it[row])));
            output.finish_row();
        }
        Ok(output.finish())
    }

    fn rewind(&mut self) {
        self.window.rewind();
        self.progress = Progress::default();
    }

    fn bound(&mut self, rows: usize) {
        self.progress.wanted = rows;
    }

    fn bound_with_ties(&mut self, rows: usize, _keys: usize) {
        self.bound(rows);
    }
}
