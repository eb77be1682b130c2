//! The execution context of a statement (evaluation context, snapshot and resource limits), and the row batch type.

use std::fmt::Debug;
use std::path::Path;
use std::sync::Arc;

use rotabase_engine::db::DiskReserve;
use rotabase_engine::env::{Clock, Random};
use rotabase_projection::Snapshot;
use rotabase_projection::memory::Budget;
use rotabase_projection::memory_pool::{MemoryPool, PoolShare};
use rotabase_values::Datum;
use rotabase_values::context::{EvalContext, MemoryShare, Sources};
use rotabase_values::size::bytes_of;

use crate::instant::{Instant, PastSnapshots};
use crate::temporary::TemporaryRows;

/// The target number of rows per batch.
pub const BATCH_ROWS: usize = 1024;

/// The size of computed values, in bytes, at which a batch ends regardless of its row count. The size is checked after
/// each row, so the last row can take a batch beyond it.
pub const BATCH_BYTES_MAX: usize = 16 << 20;

/// The inputs of one statement execution, apart from its plan.
#[derive(Clone, Debug)]
pub struct ExecContext {
    /// The context passed to SQL functions.
    pub eval: EvalContext,
    /// The clock, random source, and memory and disk limits.
    pub resources: Arc<Resources>,
    /// The values of the statement's parameters. Index 0 holds `$1`.
    pub parameters: Arc<[Datum]>,
    /// The snapshot that relations are read from.
    pub snapshot: Snapshot,
    /// The transaction's read set, or `None` if reads are not tracked.
    pub reads: Option<Arc<super::Reads>>,
    /// The historical snapshots for relations that are read at their own point in time.
    pub past: PastSnapshots,
    /// The rows that the session's temporary tables had when the statement began.
    pub temporary: TemporaryRows,
}

impl ExecContext {
    /// Returns the snapshot that a relation with the clause `instant` reads, unless it is a past one. The past cannot
    /// change, so its reads need no tracking.
    pub(crate) fn tracked_snapshot(&self, instant: Option<&Arc<Instant>>) -> Option<&Snapshot> {
        let snapshot = match instant {
            Some(instant) => self.past.find(instant).ok()?,
            None => &self.snapshot,
        };
        snapshot.travel_time().is_none().then_some(snapshot)
    }
}

/// The clock, random source and resource limits of a statement.
///
/// The statements of a session share one `Arc<Resources>`. Cloning the node-wide `Arc`s for each statement would make
/// all sessions contend on their reference counts.
#[derive(Clone, Debug)]
pub struct Resources {
    /// The clock, for `clock_timestamp()`.
    pub clock: Arc<dyn Clock>,
    /// Randomness, for `random()` and `gen_random_uuid()`.
    pub random: Arc<dyn Random>,
    /// The statement's total memory for sorts, hash tables and materialised rows, in bytes. Operators that can spill to
    /// disk do so to stay within it, and the others fail with 53200.
    pub memory_bytes_max: usize,
    /// The node's memory for all statements.
    pub memory_pool: Arc<MemoryPool>,
    /// The threads that run the statement, or `None` if all of them may block.
    pub threads: Option<&'static dyn Threads>,
    /// The directory for spill files. Without one, an operator that exceeds the memory limit fails with 53200.
    pub spill_directory: Option<Arc<Path>>,
    /// The total size of the statement's temporary files, in bytes. Exceeding it fails with 53400.
    pub spill_bytes_max: u64,
    /// The free-space reserve to respect if the spill directory is on the same disk as the database.
    pub spill_reserve: Option<Arc<DiskReserve>>,
}

/// Threads of which some serve many sessions, and therefore must not block.
pub trait Threads: Debug + Sync {
    /// Calls `work` once on the current thread, after moving that thread's other sessions to another one.
    fn run_blocking(&self, work: &mut dyn FnMut());

    /// Panics if the current thread serves other sessions.
    fn assert_may_block(&self);
}

impl Resources {
    /// Creates the memory budget of one statement.
    pub(crate) fn new_budget(&self) -> Arc<Budget> {
        Budget::new(self.memory_bytes_max, &self.memory_pool)
    }
}

impl Sources for Resources {
    fn before_wait(&self) {
        if let Some(threads) = self.threads.filter(|_| cfg!(debug_assertions)) {
            threads.assert_may_block();
        }
    }

    fn memory_share(&self) -> Option<Box<dyn MemoryShare>> {
        Some(Box::new(PoolShare::new(&self.memory_pool)))
    }

    fn now_microseconds(&self) -> i64 {
        self.clock.now_microseconds()
    }

    fn random(&self) -> u64 {
        self.random.next_u64()
    }
}

/// A batch of rows in row-major order, with `width` values per row.
#[derive(Clone, Debug, Default)]
pub struct Batch {
    /// The number of values per row. If it is 0, `values` is empty and only `rows` is meaningful.
    pub width: usize,
    /// The number of rows.
    pub rows: usize,
    /// `width * rows` values.
    pub values: Vec<Datum>,
}

impl Batch {
    /// Creates an empty batch with capacity for one row.
    pub fn of_width(width: usize) -> Self {
        Self { width, rows: 0, values: Vec::with_capacity(width) }
    }

    /// Returns the approximate size of the values in bytes, including their heap allocations.
    pub fn bytes(&self) -> usize {
        bytes_of(&self.values)
    }

    /// Returns the row with the given number.
    #[inline]
    pub(crate) fn row(&self, number: usize) -> &[Datum] {
        &self.values[number * self.width..(number + 1) * self.width]
    }

    /// Iterates over the rows as slices.
    pub fn iter(&self) -> impl Iterator<Item = &[Datum]> + Clone {
        (0..self.rows).map(|number| self.row(number))
    }

    /// Keeps the first `rows` rows, which must exist.
    pub(crate) fn truncate(&mut self, rows: usize) {
        self.values.truncate(rows * self.width);
        self.rows = rows;
    }

    /// Appends the rows of a batch of the same width.
    pub(crate) fn append(&mut self, mut other: Self) {
        self.values.append(&mut other.values);
        self.rows += other.rows;
    }

    /// Splits the batch into one vector per row.
    pub fn into_rows(self) -> Vec<Vec<Datum>> {
        if self.rows == 1 {
            return vec![self.values];
        }
        let mut values = self.values.into_iter();
        (0..self.rows).map(|_| values.by_ref().take(self.width).collect()).collect()
    }
}
