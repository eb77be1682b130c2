//! The rows of a followed view, and the differences between two runs of its query.
//!
//! Rows are stored and compared in their COPY encoding. A `delete` therefore repeats the bytes of an earlier row, and the
//! comparison also works for types without equality, such as `json`.

use std::collections::{HashMap, VecDeque};
use std::sync::Arc;

use rotabase_queries::error::Result;
use rotabase_queries::exec::Cursor;
use rotabase_queries::memory_pool::{MemoryPool, PoolShare};
use rotabase_queries::types::Datum;
use rotabase_raft::offload;
use rustc_hash::FxBuildHasher;

use crate::context::api::CopyRows;
use crate::statement::copy::formats::encoder::Encoder;

/// The memory of a distinct row beyond its encoding: its allocation, its slots in the hash table, and a queued change.
const ROW_OVERHEAD_BYTES: usize = 160;

/// The number of encoded bytes after which queued rows are sent.
const SENT_TOGETHER_BYTES: usize = 64 << 10;

/// The rows that a run sends.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Report {
    /// No rows. The result only serves the next comparison.
    Nothing,
    /// All rows, and a `commit` even if there is none.
    Snapshot,
    /// The differences from the previous run and a `commit`, if there are any.
    Changes,
}

/// The encoding of a row without the column `op`.
type EncodedRow = Arc<[u8]>;

/// The number of times that a row occurs for the client after the queued rows, and in the current run.
struct Occurrences {
    reported: usize,
    current: usize,
}

/// A row that is still to be sent `count` times.
struct QueuedRow {
    op: &'static str,
    row: EncodedRow,
    count: usize,
}

/// The result of the latest run as a multiset, and the rows that the client has yet to receive.
pub(super) struct ViewRows {
    encoder: Encoder,
    /// The view's columns in a `commit` or `heartbeat` row.
    nulls: EncodedRow,
    rows: HashMap<EncodedRow, Occurrences, FxBuildHasher>,
    /// The memory of `rows`.
    bytes: usize,
    /// Has at most two entries for each distinct row of the last two runs.
    queue: VecDeque<QueuedRow>,
    /// Covers `rows`, and the deleted rows in `queue`.
    memory: PoolShare,
}

impl ViewRows {
    /// Creates the empty state for a view with `width` columns.
    pub(super) fn new(mut encoder: Encoder, width: usize, pool: &Arc<MemoryPool>) -> Result<Self> {
        let mut nulls = CopyRows::default();
        encoder.rest_of_row(1, &vec![Datum::Null; width], &mut nulls)?;
        Ok(Self {
            encoder,
            nulls: nulls.bytes.into(),
            rows: HashMap::default(),
            bytes: 0,
            queue: VecDeque::new(),
            memory: PoolShare::new(pool),
        })
    }

    /// Returns the memory in use, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.memory.bytes()
    }

    /// Replaces the rows with those of `cursor`, and queues the rows to `report`. The queue must be empty.
    pub(super) fn replace(&mut self, mut cursor: Cursor, report: Report) -> Result<()> {
        let op = if report == Report::Snapshot { "snapshot" } else { "insert" };
        let mut encoded = CopyRows::default();
        while let Some(batch) = cursor.next()? {
            for values in batch.iter() {
                encoded.bytes.clear();
                self.encoder.rest_of_row(1, values, &mut encoded)?;
                self.count_row(&encoded.bytes, op)?;
            }
        }
        self.queue_changed_counts(op);
        if report == Report::Nothing {
            self.queue = VecDeque::new();
        } else if report == Report::Snapshot || self.has_queued() {
            self.queue.push_back(QueuedRow {
                op: "commit",
                row: Arc::clone(&self.nulls),
                count: 1,
            });
        }
        Ok(())
    }

    /// Counts a row of the current run. An unknown row is queued at once, which keeps distinct rows in the view's order.
    fn count_row(&mut self, row: &[u8], op: &'static str) -> Result<()> {
        if let Some(occurrences) = self.rows.get_mut(row) {
            occurrences.current += 1;
            return Ok(());
        }
        self.bytes += row.len() + ROW_OVERHEAD_BYTES;
        self.memory.resize(self.bytes).map_err(|error| {
            error.with_hint(
                "A subscription keeps the view's rows in memory. Select fewer rows or columns, \
                 or raise memory_limit_bytes.",
            )
        })?;
        let row = EncodedRow::from(row);
        self.queue.push_back(QueuedRow { op, row: Arc::clone(&row), count: 1 });
        self.rows.insert(row, Occurrences { reported: 1, current: 1 });
        Ok(())
    }

    /// Ends a run, and queues the rows that now occur more or less often. Deletions go first, so that a client can keep
    /// the rows under a unique key.
    fn queue_changed_counts(&mut self, op: &'static str) {
        self.rows.retain(|row, occurrences| {
            let Occurrences { reported, current } = *occurrences;
            let count = current.abs_diff(reported);
            if current < reported {
                self.queue.push_front(QueuedRow { op: "delete", row: Arc::clone(row), count });
            } else if count > 0 {
                self.queue.push_back(QueuedRow { op, row: Arc::clone(row), count });
            }
            if current == 0 {
                self.bytes -= row.len() + ROW_OVERHEAD_BYTES;
            }
            *occurrences = Occurrences { reported: current, current: 0 };
            current > 0
        });
        self.rows.shrink_to(self.rows.len() + self.rows.len() / 4);
    }

    pub(super) fn has_queued(&self) -> bool {
        !self.queue.is_empty()
    }

    /// Removes the next rows from the queue.
    pub(super) fn take_queued(&mut self) -> Result<CopyRows> {
        let mut out = CopyRows::default();
        while out.bytes.len() < SENT_TOGETHER_BYTES
            && let Some(next) = self.queue.front_mut()
        {
            self.encoder.row_with_tail(Datum::text(next.op), &next.row, &mut out)?;
            next.count -= 1;
            if next.count == 0 {
                self.queue.pop_front();
            }
        }
        if self.queue.is_empty() {
            self.queue.shrink_to_fit();
            self.memory.resize(self.bytes)?;
        }
        Ok(out)
    }

    pub(super) fn heartbeat(&mut self) -> Result<CopyRows> {
        let mut out = CopyRows::default();
        self.encoder.row_with_tail(Datum::text("heartbeat"), &self.nulls, &mut out)?;
        Ok(out)
    }
}

impl Drop for ViewRows {
    fn drop(&mut self) {
        let (rows, queue) = (std::mem::take(&mut self.rows), std::mem::take(&mut self.queue));
        offload::run_if_large(rows.len() + queue.len(), || drop((rows, queue)));
    }
}
