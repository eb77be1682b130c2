//! Runtime statistics of operators for `EXPLAIN ANALYZE`.

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use parking_lot::Mutex;

use crate::plan::Plan;

/// The counters of each plan node, keyed by the node's address. The plan does not move while it is explained.
#[derive(Debug, Default)]
pub(crate) struct Analysis {
    nodes: BTreeMap<usize, Arc<Counters>>,
}

/// The loop count, row count and elapsed time of one operator.
#[derive(Debug, Default)]
pub(crate) struct Counters {
    loops: AtomicU64,
    rows: AtomicU64,
    microseconds: AtomicU64,
    /// The total time spent in the first call of each loop.
    first_microseconds: AtomicU64,
    /// The rows that the whole statement had read when the operator last returned.
    rows_read: AtomicUsize,
    search: Mutex<Option<SearchCounters>>,
}

/// The work of a scan that searched a packed table.
#[derive(Clone, Debug, Default)]
pub(crate) struct SearchCounters {
    /// The column names of each index used.
    pub(crate) indexes: BTreeSet<Vec<Cow<'static, str>>>,
    /// The number of rows examined in all loops.
    pub(crate) examined: u64,
}

impl Analysis {
    /// Returns the counters of a node, creating them if needed.
    pub(crate) fn counters(&mut self, plan: &Plan) -> Arc<Counters> {
        Arc::clone(self.nodes.entry(std::ptr::from_ref(plan).addr()).or_default())
    }

    /// Returns the number of rows and events that the statement has read, apart from packed rows.
    pub(crate) fn rows_read(&self) -> usize {
        self.nodes.values().map(|it| it.rows_read.load(Ordering::Relaxed)).max().unwrap_or(0)
    }

    /// Returns the counters of a node, if it was instrumented.
    pub(crate) fn find(&self, plan: &Plan) -> Option<&Counters> {
        self.nodes.get(&std::ptr::from_ref(plan).addr()).map(|counters| &**counters)
    }
}

impl Counters {
    /// Records one call of the operator. `first` marks the start of a new loop.
    pub(crate) fn record(&self, first: bool, rows: usize, microseconds: i64) {
        self.loops.fetch_add(u64::from(first), Ordering::Relaxed);
        self.rows.fetch_add(u64::try_from(rows).unwrap_or(u64::MAX), Ordering::Relaxed);
        let microseconds = u64::try_from(microseconds).unwrap_or(0);
        self.microseconds.fetch_add(microseconds, Ordering::Relaxed);
        if first {
            self.first_microseconds.fetch_add(microseconds, Ordering::Relaxed);
        }
    }

    /// Records the number of rows that the whole statement has read so far.
    pub(crate) fn record_rows_read(&self, rows: usize) {
        self.rows_read.store(rows, Ordering::Relaxed);
    }

    /// Records that a scan has examined rows of a packed table, through indexes with the given column names.
    pub(crate) fn record_search(
        &self,
        indexes: impl Iterator<Item = Vec<Cow<'static, str>>>,
        examined: usize,
    ) {
        let mut search = self.search.lock();
        let search = search.get_or_insert_default();
        search.indexes.extend(indexes);
        search.examined += u64::try_from(examined).unwrap_or(0);
    }

    /// Returns the work of a scan, if it searched a packed table.
    pub(crate) fn search(&self) -> Option<SearchCounters> {
        self.search.lock().clone()
    }

    /// Returns how many times the operator was started.
    pub(crate) fn loops(&self) -> u64 {
        self.loops.load(Ordering::Relaxed)
    }

    /// Returns the average number of rows per loop.
    pub(crate) fn rows_per_loop(&self) -> u64 {
        let loops = self.loops().max(1);
        (self.rows.load(Ordering::Relaxed) + loops / 2) / loops
    }

    /// Returns the average startup time and total time per loop, in milliseconds.
    pub(crate) fn milliseconds_per_loop(&self) -> (f64, f64) {
        let of_run = |counter: &AtomicU64| {
            let total = i64::try_from(counter.load(Ordering::Relaxed)).unwrap_or(i64::MAX);
            milliseconds(total / i64::try_from(self.loops().max(1)).unwrap_or(i64::MAX))
        };
        (of_run(&self.first_microseconds), of_run(&self.microseconds))
    }
}

/// Converts microseconds to milliseconds.
#[expect(
    clippy::as_conversions,
    clippy::cast_precision_loss,
    reason = "a measured time needs no exact digits"
)]
pub(super) fn milliseconds(microseconds: i64) -> f64 {
    microseconds as f64 / 1000.0
}
