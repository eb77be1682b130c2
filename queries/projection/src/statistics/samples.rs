//! Row samples of the stored tables, from which the optimiser's statistics are computed.
//!
//! A table is sampled when the optimiser first asks for its statistics, and again after it has changed substantially.
//! Writes only advance counters. A small table is sampled by the caller. A large one is sampled on a background thread,
//! and the caller meanwhile gets the previous statistics or none.
//!
//! Ids can be clustered in any way, so seeking to random keys would give a biased sample. The sampler instead steps
//! through all rows and keeps one from each run of equal length.

use std::collections::BTreeMap;
use std::fmt;
use std::ops::ControlFlow;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread::JoinHandle;
use std::time::Duration;

use parking_lot::{Mutex, MutexGuard};
use rotabase_engine::db::Offload;
use rotabase_engine::supervision::Supervisor;
use rotabase_values::Datum;

use super::column::{ColumnStatistics, TableStatistics};
use crate::layout::count::{COUNTS, Count, Estimates};
use crate::layout::key::Key;
use crate::layout::rows::{Direction, Range, ReadRows, Result};
use crate::store::snapshot::Snapshot;

/// The most rows in the sample of one table.
const SAMPLE_ROWS_MAX: u64 = 4096;

/// The largest table that the caller samples itself, which takes a few milliseconds.
const INLINE_ROWS_MAX: u64 = 25_000;

/// A table has changed substantially once the changes exceed its size divided by this number.
const CHANGE_DIVISOR: u64 = 4;

/// The number of inserted or deleted rows that never counts as a substantial change.
const CHANGED_ROWS_MIN: u64 = 32;

/// The number of events that never counts as a substantial change.
const CHANGE_EVENTS_MIN: u64 = 2000;

/// How long a caller waits for another one's use of a sample before it offloads the wait.
const INLINE_WAIT: Duration = Duration::from_millis(1);

/// The key and the value of a stored row.
pub(crate) type StoredRow = (Key, Box<[u8]>);

/// Decodes one column of stored rows. The snapshot supplies the columns that are looked up.
pub type Decode = fn(Snapshot, usize, &[StoredRow]) -> Result<Vec<Datum>>;

/// The statistics of one stored table.
#[derive(Debug)]
pub struct SampledTable {
    /// The samples of all tables.
    pub samples: Arc<Samples>,
    /// The counter of its rows.
    pub count: Count,
    /// The first byte of the keys of its rows.
    pub prefix: u8,
    /// The decoder of its rows.
    pub decode: Decode,
}

/// The samples of all tables of one node.
#[derive(Default)]
pub struct Samples {
    /// The latest snapshot, or `None` if the projections are absent or closed.
    latest: Mutex<Option<Snapshot>>,
    is_closed: AtomicBool,
    supervisor: Supervisor,
    offload: Offload,
    tables: [TableSample; COUNTS],
}

#[derive(Default)]
struct TableSample {
    /// The number of substantial changes so far.
    epoch: AtomicU64,
    /// The table's row count and the number of events at the start of the epoch.
    rows: AtomicU64,
    events: AtomicU64,
    /// The number of samples that the background thread has delivered.
    delivered: AtomicU64,
    sample: Mutex<Option<Sample>>,
    sampler: Mutex<Option<JoinHandle<()>>>,
}

struct Sample {
    epoch: u64,
    /// The number of rows that the table had.
    table_rows: u64,
    rows: Vec<StoredRow>,
    /// The statistics of the columns that have been asked for.
    columns: BTreeMap<usize, Option<Arc<ColumnStatistics>>>,
}

impl fmt::Debug for Samples {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Samples").finish_non_exhaustive()
    }
}

impl Samples {
    pub(crate) fn new(offload: Offload) -> Self {
        Self { offload, ..Self::default() }
    }

    /// Records a newly published snapshot and its counts. Only the publishing thread may call this.
    pub(crate) fn publish(&self, snapshot: Snapshot, estimates: &Estimates) {
        let events = estimates.get(Count::Events);
        let legs = estimates.get(Count::Legs);
        for (&count, table) in Count::ALL.iter().zip(&self.tables) {
            let rows = estimates.get(count);
            let before = table.rows.load(Ordering::Relaxed);
            // Events are not counted per table. Most of them concern legs.
            let new_events = events.abs_diff(table.events.load(Ordering::Relaxed));
            if rows.abs_diff(before) > CHANGED_ROWS_MIN.max(before / CHANGE_DIVISOR)
                || new_events > CHANGE_EVENTS_MIN.max(legs.max(rows) / CHANGE_DIVISOR)
            {
                table.rows.store(rows, Ordering::Relaxed);
                table.events.store(events, Ordering::Relaxed);
                table.epoch.fetch_add(1, Ordering::Relaxed);
            }
        }

        let mut latest = self.latest.lock();
        if !self.is_closed.load(Ordering::Acquire) {
            let replaced = latest.replace(snapshot);
            // Releasing a snapshot can wait for the disk.
            drop(latest);
            drop(replaced);
        }
    }

    /// Stops the background threads and releases the snapshot, so that the store can close.
    pub(crate) fn close(&self) {
        self.is_closed.store(true, Ordering::Release);
        *self.latest.lock() = None;
        for table in &self.tables {
            if let Some(sampler) = table.sampler.lock().take() {
                // The supervisor has already reported a panic of the thread.
                let _ = sampler.join();
            }
        }
    }

    /// Locks the sample of a table. Its holder reads the store, and so can wait for a sync.
    fn lock(&self, count: Count) -> MutexGuard<'_, Option<Sample>> {
        let sample = &self.tables[count.place()].sample;
        sample.try_lock_for(INLINE_WAIT).unwrap_or_else(|| self.offload.run(|| sample.lock()))
    }

    fn take_in_background(self: &Arc<Self>, count: Count, prefix: u8) {
        // `close` holds this lock while it waits for the thread, which needs the lock that the caller holds.
        let Some(mut sampler) = self.tables[count.place()].sampler.try_lock() else { return };
        let is_running = sampler.as_ref().is_some_and(|thread| !thread.is_finished());
        if is_running || self.is_closed.load(Ordering::Acquire) {
            return;
        }
        let samples = Arc::clone(self);
        let work = move || {
            let table = &samples.tables[count.place()];
            let sample = samples.take(count, prefix);
            *table.sample.lock() = sample;
            table.delivered.fetch_add(1, Ordering::Release);
        };
        *sampler = self.supervisor.thread("statistics", work).ok();
    }

    /// Samples a table. After a read error the sample is empty, so that it is not attempted again in this epoch.
    fn take(&self, count: Count, prefix: u8) -> Option<Sample> {
        let epoch = self.tables[count.place()].epoch.load(Ordering::Relaxed);
        let snapshot = self.latest.lock().clone()?;
        let table_rows = snapshot.count(count).unwrap_or(0);
        let stride = table_rows.div_ceil(SAMPLE_ROWS_MAX).max(1);
        let mut rows = Vec::new();
        let mut number = 0;
        let mut wanted = 0;
        let all = Range::table(prefix);
        let read = snapshot.visit(&all, Direction::Forward, &mut |key, value| {
            if number == wanted {
                if self.is_closed.load(Ordering::Relaxed) {
                    return Ok(ControlFlow::Break(()));
                }
                rows.push((Key::from(key), Box::from(value)));
                let run = number / stride + 1;
                wanted = run * stride + scramble(run) % stride;
            }
            number += 1;
            Ok(ControlFlow::Continue(()))
        });
        if read.is_err() {
            rows.clear();
        }
        Some(Sample { epoch, table_rows, rows, columns: BTreeMap::new() })
    }
}

impl TableStatistics for SampledTable {
    /// A read error only leaves the column without statistics.
    fn column(&self, column: usize) -> Option<Arc<ColumnStatistics>> {
        let table = &self.samples.tables[self.count.place()];
        let epoch = table.epoch.load(Ordering::Relaxed);
        let rows = table.rows.load(Ordering::Relaxed);
        let mut sample = self.samples.lock(self.count);
        if sample.as_ref().is_none_or(|sample| sample.epoch != epoch) {
            if rows <= INLINE_ROWS_MAX {
                *sample = self.samples.take(self.count, self.prefix);
            } else {
                self.samples.take_in_background(self.count, self.prefix);
            }
        }
        // The sample of a much smaller table probably lacks whole ranges of values.
        let sample = sample.as_mut().filter(|sample| sample.table_rows >= rows / 2)?;
        let statistics = sample.columns.entry(column).or_insert_with(|| {
            let snapshot = self.samples.latest.lock().clone()?;
            let values = (self.decode)(snapshot, column, &sample.rows).ok()?;
            ColumnStatistics::new(values, sample.table_rows).map(Arc::new)
        });
        statistics.clone()
    }

    fn version(&self) -> u64 {
        let table = &self.samples.tables[self.count.place()];
        table.epoch.load(Ordering::Relaxed) + table.delivered.load(Ordering::Acquire)
    }
}

/// Maps consecutive numbers to irregular ones, so that the sample does not resonate with a weekly pattern.
fn scramble(number: u64) -> u64 {
    let mixed = number.wrapping_mul(0x9E37_79B9_7F4A_7C15);
    (mixed ^ (mixed >> 32)).wrapping_mul(0x9E37_79B9_7F4A_7C15) >> 32
}
