//! SQL cursors, which return the rows of a query on demand, forward and optionally backward.
//!
//! A forward-only cursor does not retain the rows that it has returned. A scrollable cursor buffers all of them, up to
//! [`CURSOR_ROWS_MAX`]. A cursor declared SCROLL buffers from the start. Otherwise buffering starts at the first
//! backward fetch, which reruns the query on its original snapshot.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::exec::Batch;
use rotabase_queries::memory_pool::{MemoryPool, PoolShare};
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::sql::FetchDirection;
use rotabase_queries::types::size::bytes_of;
use rotabase_raft::offload;

use super::api::{ResultRows, RowsTag};
use super::portals::{Formats, RowCursor, cannot_run};

/// The maximum number of rows that a cursor may buffer, and that `FETCH n` may return.
pub(crate) const CURSOR_ROWS_MAX: usize = 1_000_000;

/// The number of rows that FETCH ALL collects before it streams the rest.
const FETCHED_AT_ONCE: i64 = 10_000;

const FETCHED: RowsTag = RowsTag::Counted("FETCH");

/// Reruns a cursor's query with the given statement timeout.
pub(crate) type Rerun =
    Box<dyn Fn(Option<Duration>) -> BoxFuture<'static, Result<ResultRows>> + Send + Sync>;

/// How a cursor supports backward fetches.
pub(crate) enum Backward {
    /// The cursor is forward-only.
    Never,
    /// The cursor buffers every row that it reads.
    Kept,
    /// The first backward fetch reruns the query, and rows are buffered from then on.
    Rerun(Rerun),
}

/// The options with which a cursor was created.
pub(crate) struct CursorKind {
    pub(crate) backward: Backward,
    /// Whether it outlives its transaction (WITH HOLD).
    pub(crate) hold: bool,
    /// Whether FETCH returns binary values unless the client requests a format.
    pub(crate) binary: bool,
    /// The result formats and the command name to use when the protocol executes the cursor as a portal.
    pub(crate) formats: Formats,
    pub(crate) tag: &'static str,
}

/// An open cursor.
pub(crate) struct Cursor {
    pub(super) columns: Arc<[OutputColumn]>,
    pub(super) kind: CursorKind,
    /// The rows that have not been read yet.
    source: RowCursor,
    /// All rows read so far, if the cursor buffers them.
    kept: Option<Batch>,
    /// The node's memory for the buffered rows.
    memory: PoolShare,
    /// The number of the current row, counted from 1. Position 0 is before the first row.
    position: usize,
    /// The total number of rows, once it is known. The position after the last row is one greater.
    last: Option<usize>,
    failed: bool,
}

impl std::fmt::Debug for Cursor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cursor").field("position", &self.position).finish_non_exhaustive()
    }
}

impl Drop for Cursor {
    fn drop(&mut self) {
        let kept = self.kept.take();
        let ready = self.source.rows.take_ready();
        let batches = [kept, ready, Some(std::mem::take(&mut self.source.batch))];
        let rows = batches.iter().flatten().map(|batch| batch.rows).sum();
        offload::run_if_large(rows, || drop(batches));
    }
}

impl Cursor {
    /// Creates a cursor over `source`, which may already have returned some rows.
    pub(crate) fn new(source: RowCursor, kind: CursorKind, pool: &Arc<MemoryPool>) -> Self {
        let columns = Arc::clone(&source.rows.columns);
        let kept = matches!(kind.backward, Backward::Kept).then(|| Batch::of_width(columns.len()));
        let position = usize::try_from(source.given).unwrap_or(usize::MAX);
        Self {
            columns,
            kind,
            source,
            kept,
            memory: PoolShare::new(pool),
            position,
            last: None,
            failed: false,
        }
    }

    /// Materialises all remaining rows, so that a held cursor no longer depends on its transaction.
    pub(crate) async fn read_all(&mut self) -> Result<()> {
        let Some(kept) = &mut self.kept else {
            let mut rows = Batch::of_width(self.columns.len());
            self.source.pass(usize::MAX, Some(&mut rows), &mut self.memory).await?;
            let rows = ResultRows::complete(Arc::clone(&self.columns), FETCHED, rows);
            self.source = RowCursor::new(rows);
            return Ok(());
        };
        self.source.pass(usize::MAX, Some(&mut *kept), &mut self.memory).await?;
        self.last = Some(kept.rows);
        Ok(())
    }

    /// Suspends the query and its timeout until the next fetch.
    pub(crate) fn pause(&mut self) {
        self.source.rows.pause();
    }

    /// Executes FETCH within the statement timeout.
    pub(crate) async fn fetch(
        &mut self,
        name: &str,
        direction: FetchDirection,
        timeout: Option<Duration>,
    ) -> Result<ResultRows> {
        let is_all = self.kept.is_none() && direction == FetchDirection::Forward(i64::MAX);
        let direction = if is_all { FetchDirection::Forward(FETCHED_AT_ONCE) } else { direction };
        let mut rows = Some(Batch::of_width(self.columns.len()));
        let passed = self.run(name, direction, &mut rows, timeout).await?;
        let rows = rows.unwrap_or_default();
        let mut rows = if is_all && passed == size(FETCHED_AT_ONCE) {
            self.rest(rows, timeout)
        } else {
            ResultRows::complete(Arc::clone(&self.columns), FETCHED, rows)
        };
        rows.formats = if self.kind.binary { Formats::Binary } else { Formats::Text };
        Ok(rows)
    }

    /// Executes MOVE within the statement timeout. Returns the number of rows that FETCH would have returned.
    pub(crate) async fn skip(
        &mut self,
        name: &str,
        direction: FetchDirection,
        timeout: Option<Duration>,
    ) -> Result<usize> {
        self.run(name, direction, &mut None, timeout).await
    }

    /// Returns a stream of `rows` followed by all remaining rows, with no limit on their number.
    fn rest(&mut self, rows: Batch, timeout: Option<Duration>) -> ResultRows {
        let none = ResultRows::complete(Arc::clone(&self.columns), FETCHED, Batch::default());
        let source = std::mem::replace(&mut self.source, RowCursor::new(none));
        // The true position is unknown. A later backward fetch determines it.
        (self.position, self.last) = (usize::MAX, Some(usize::MAX - 1));
        let mut rows = source.into_rest(rows);
        rows.resume(timeout);
        rows
    }

    async fn run(
        &mut self,
        name: &str,
        direction: FetchDirection,
        rows: &mut Option<Batch>,
        timeout: Option<Duration>,
    ) -> Result<usize> {
        if self.failed {
            return Err(cannot_run(name));
        }
        self.source.rows.resume(timeout);
        let passed = self.go(direction, rows, timeout).await;
        self.pause();
        self.failed = passed.is_err();
        passed
    }

    /// Moves the cursor and returns the number of rows that FETCH yields. Appends those rows to `rows` unless it is
    /// `None`.
    async fn go(
        &mut self,
        direction: FetchDirection,
        rows: &mut Option<Batch>,
        timeout: Option<Duration>,
    ) -> Result<usize> {
        use FetchDirection::{Absolute, Backward, Forward, Relative};

        match direction {
            Forward(0) | Backward(0) | Relative(0) => self.again(rows, timeout).await,
            Forward(count @ 1..) | Backward(count @ ..0) => self.forward(size(count), rows).await,
            // MOVE BACKWARD ALL before the first row does not move, so it needs no buffer.
            Backward(i64::MAX) if rows.is_none() && self.position == 0 => Ok(0),
            Forward(count) | Backward(count) => {
                self.keep(timeout).await?;
                Ok(self.backward(size(count), rows))
            }
            Absolute(0) => {
                if self.position > 0 {
                    self.keep(timeout).await?;
                    self.position = 0;
                }
                Ok(0)
            }
            Absolute(row @ 1..) => {
                if size(row) <= self.position {
                    self.keep(timeout).await?;
                    self.position = self.position.min(size(row) - 1);
                }

                self.forward(size(row) - self.position - 1, &mut None).await?;
                self.forward(1, rows).await
            }
            Absolute(row) => {
                self.keep(timeout).await?;
                self.forward(usize::MAX, &mut None).await?;
                self.backward(size(row) - 1, &mut None);
                Ok(self.backward(1, rows))
            }
            Relative(step @ 1..) => {
                self.forward(size(step) - 1, &mut None).await?;
                self.forward(1, rows).await
            }
            Relative(step) => {
                self.keep(timeout).await?;
                self.backward(size(step) - 1, &mut None);
                Ok(self.backward(1, rows))
            }
        }
    }

    async fn forward(&mut self, count: usize, rows: &mut Option<Batch>) -> Result<usize> {
        if count == 0 || self.last.is_some_and(|last| self.position > last) {
            return Ok(0);
        }
        let passed = match &mut self.kept {
            None => {
                let mut fetched = PoolShare::new(self.memory.pool());
                self.source.pass(count, rows.as_mut(), &mut fetched).await?
            }
            Some(kept) => {
                let end = self.position.saturating_add(count);
                self.source
                    .pass(end.saturating_sub(kept.rows), Some(&mut *kept), &mut self.memory)
                    .await?;
                let end = end.min(kept.rows);
                offload::rest_if_large(end - self.position).await;
                copy(kept, self.position..end, rows);
                end - self.position
            }
        };
        self.position += passed;
        if passed < count {
            self.last = Some(self.position);
            self.position += 1;
        }
        Ok(passed)
    }

    /// Moves backward over buffered rows.
    fn backward(&mut self, count: usize, rows: &mut Option<Batch>) -> usize {
        let first = self.position.saturating_sub(count);
        let passed = first.max(1)..self.position;
        if let Some(kept) = &self.kept {
            offload::run_if_large(passed.len(), || {
                passed.clone().rev().for_each(|row| copy(kept, row - 1..row, rows));
            });
        }
        self.position = first;
        passed.len()
    }

    /// Fetches the current row again.
    async fn again(
        &mut self,
        rows: &mut Option<Batch>,
        timeout: Option<Duration>,
    ) -> Result<usize> {
        if self.position == 0 || self.last.is_some_and(|last| self.position > last) {
            return Ok(0);
        }
        if rows.is_some() {
            self.keep(timeout).await?;
            self.position -= 1;
            self.forward(1, rows).await?;
        }
        Ok(1)
    }

    /// Ensures that rows are buffered for a backward fetch, rerunning the query if necessary.
    async fn keep(&mut self, timeout: Option<Duration>) -> Result<()> {
        let again = match &self.kind.backward {
            Backward::Kept => return Ok(()),
            Backward::Rerun(again) => again,
            Backward::Never => {
                let error =
                    error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "cursor can only scan forward");
                return Err(
                    error.with_hint("Declare it with SCROLL option to enable backward scan.")
                );
            }
        };
        self.source = RowCursor::new(again(timeout).await?);
        self.kind.backward = Backward::Kept;
        let mut kept = Batch::of_width(self.columns.len());
        self.source.pass(self.position, Some(&mut kept), &mut self.memory).await?;
        if self.last.take().is_some() {
            self.last = Some(kept.rows);
            self.position = self.position.min(kept.rows + 1);
        }
        self.kept = Some(kept);
        Ok(())
    }
}

/// Returns the absolute value of a row count.
fn size(count: i64) -> usize {
    usize::try_from(count.unsigned_abs()).unwrap_or(usize::MAX)
}

fn copy(from: &Batch, rows: std::ops::Range<usize>, to: &mut Option<Batch>) {
    if let Some(to) = to {
        to.rows += rows.len();
        to.values.extend_from_slice(&from.values[rows.start * from.width..rows.end * from.width]);
    }
}

impl RowCursor {
    /// Advances by up to `count` rows, and returns their number. If `rows` is given, appends them to it and adds their
    /// size to `memory`.
    async fn pass(
        &mut self,
        count: usize,
        mut rows: Option<&mut Batch>,
        memory: &mut PoolShare,
    ) -> Result<usize> {
        let mut passed = 0;
        while passed < count {
            if self.next == self.batch.rows {
                if self.ended {
                    break;
                }
                let batch = self.rows.next_batch().await?;
                self.ended = batch.is_none();
                self.batch = batch.unwrap_or_default();
                self.next = 0;
                continue;
            }

            let end = self.batch.rows.min(self.next.saturating_add(count - passed));
            if let Some(rows) = &mut rows {
                if rows.rows + (end - self.next) > CURSOR_ROWS_MAX {
                    return Err(too_many());
                }
                offload::rest_if_large(end - self.next).await;
                let width = self.batch.width;
                let values = &mut self.batch.values[self.next * width..end * width];
                memory.grow(bytes_of(values))?;
                rows.values.extend(values.iter_mut().map(std::mem::take));
                rows.rows += end - self.next;
            }

            passed += end - self.next;
            self.next = end;
        }
        Ok(passed)
    }

    /// Returns a stream of `first` followed by the rows that have not been read yet.
    fn into_rest(mut self, mut first: Batch) -> ResultRows {
        let left = self.batch.values.drain(self.next * self.batch.width..);
        first.values.extend(left);
        first.rows += self.batch.rows - self.next;
        self.rows.unread(first);
        self.rows
    }
}

fn too_many() -> SqlError {
    let message =
        format!("a scrollable or holdable cursor can have at most {CURSOR_ROWS_MAX} rows");
    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
        .with_detail("The same limit applies to a FETCH with a row count.")
}
