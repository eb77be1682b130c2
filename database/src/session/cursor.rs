//! A cursor: rows of a query that are given a few at a time, forward and, if it may, backward.
//!
//! One that only goes forward keeps no row that it has given. One that may go back keeps all, within
//! [`CURSOR_ROWS_MAX`]: from the beginning if it was declared so, or else from when it is first asked to, when its query
//! runs again over the state of the schedule that it began with.

use std::sync::Arc;
use std::time::Duration;

use futures::future::BoxFuture;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::Batch;
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::sql::FetchDirection;

use super::api::{Rows, RowsTag};
use super::portals::{Formats, RowCursor, cannot_run};

/// The rows that a cursor may keep, and that one FETCH of a number of rows may give.
pub(crate) const CURSOR_ROWS_MAX: usize = 1_000_000;

/// The rows that FETCH ALL gathers before it gives the others as they come.
const FETCHED_AT_ONCE: i64 = 10_000;

const FETCHED: RowsTag = RowsTag::Counted("FETCH");

/// Runs a cursor's query again, within the time that a statement may take.
pub(crate) type Again =
    Box<dyn Fn(Option<Duration>) -> BoxFuture<'static, Result<Rows>> + Send + Sync>;

/// How a cursor goes back.
pub(crate) enum Backward {
    /// Not at all.
    Never,
    /// Its rows are kept.
    Kept,
    /// Its query is run again, and its rows are kept from then on.
    Again(Again),
}

/// What a cursor is from its beginning.
pub(crate) struct CursorKind {
    pub(crate) backward: Backward,
    /// Whether it outlives its transaction.
    pub(crate) hold: bool,
    /// Whether FETCH gives values in their binary form to a client that does not say how it takes them.
    pub(crate) binary: bool,
    /// How the client takes them that runs it as a portal, and what that is told with the number of rows.
    pub(crate) formats: Formats,
    pub(crate) tag: &'static str,
}

/// An open cursor.
pub(crate) struct Cursor {
    columns: Arc<[OutputColumn]>,
    kind: CursorKind,
    /// The rows that have not been read.
    source: RowCursor,
    /// All that have been read, if it goes back.
    kept: Option<Batch>,
    /// The row that it stands on, from 1; 0 is before the first.
    position: usize,
    /// The number of rows, once it is known. Behind the last row the position is one more.
    last: Option<usize>,
    failed: bool,
}

impl std::fmt::Debug for Cursor {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cursor").field("position", &self.position).finish_non_exhaustive()
    }
}

impl Cursor {
    /// A cursor over rows of which some may have been given.
    pub(crate) fn new(source: RowCursor, kind: CursorKind) -> Self {
        let columns = Arc::clone(&source.rows.columns);
        let kept = matches!(kind.backward, Backward::Kept).then(|| Batch::of_width(columns.len()));
        let position = usize::try_from(source.given).unwrap_or(usize::MAX);
        Self { columns, kind, source, kept, position, last: None, failed: false }
    }

    /// The columns of its rows.
    pub(crate) fn columns(&self) -> &Arc<[OutputColumn]> {
        &self.columns
    }

    /// How the client takes values that runs it as a portal.
    pub(crate) fn formats(&self) -> &Formats {
        &self.kind.formats
    }

    /// The command tag of such a run, without the number of rows.
    pub(crate) fn tag(&self) -> &'static str {
        self.kind.tag
    }

    /// Whether it outlives its transaction.
    pub(crate) fn is_held(&self) -> bool {
        self.kind.hold
    }

    /// Reads all rows, since what they come from does not outlive the transaction.
    pub(crate) async fn read_all(&mut self) -> Result<()> {
        let Some(kept) = &mut self.kept else {
            let mut rows = Batch::of_width(self.columns.len());
            self.source.pass(usize::MAX, Some(&mut rows)).await?;
            let rows = Rows::complete(Arc::clone(&self.columns), FETCHED, rows);
            self.source = RowCursor::new(rows);
            return Ok(());
        };
        self.source.pass(usize::MAX, Some(&mut *kept)).await?;
        self.last = Some(kept.rows);
        Ok(())
    }

    /// Nothing of it runs until more is fetched.
    pub(crate) fn pause(&mut self) {
        self.source.rows.pause();
    }

    /// FETCH, within the time that a statement may take.
    pub(crate) async fn fetch(
        &mut self,
        name: &str,
        direction: FetchDirection,
        timeout: Option<Duration>,
    ) -> Result<Rows> {
        let is_all = self.kept.is_none() && direction == FetchDirection::Forward(i64::MAX);
        let direction = if is_all { FetchDirection::Forward(FETCHED_AT_ONCE) } else { direction };
        let mut rows = Some(Batch::of_width(self.columns.len()));
        let passed = self.run(name, direction, &mut rows, timeout).await?;
        let rows = rows.unwrap_or_default();
        let mut rows = if is_all && passed == size(FETCHED_AT_ONCE) {
            self.rest(rows, timeout)
        } else {
            Rows::complete(Arc::clone(&self.columns), FETCHED, rows)
        };
        rows.formats = if self.kind.binary { Formats::Binary } else { Formats::Text };
        Ok(rows)
    }

    /// MOVE, likewise; the number of rows that FETCH would give.
    pub(crate) async fn skip(
        &mut self,
        name: &str,
        direction: FetchDirection,
        timeout: Option<Duration>,
    ) -> Result<usize> {
        self.run(name, direction, &mut None, timeout).await
    }

    /// Rows and all that follow them, which are given as they come, however many there are.
    fn rest(&mut self, rows: Batch, timeout: Option<Duration>) -> Rows {
        let none = Rows::complete(Arc::clone(&self.columns), FETCHED, Batch::default());
        let source = std::mem::replace(&mut self.source, RowCursor::new(none));
        // Where the cursor then stands is found out if it goes back.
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

    /// Goes where it is to go, takes the rows that FETCH gives, and says how many these are.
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
            // Before the first row this is no way back.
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
            None => self.source.pass(count, rows.as_mut()).await?,
            Some(kept) => {
                let end = self.position.saturating_add(count);
                self.source.pass(end.saturating_sub(kept.rows), Some(&mut *kept)).await?;
                let end = end.min(kept.rows);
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

    /// Goes back over rows that are kept.
    fn backward(&mut self, count: usize, rows: &mut Option<Batch>) -> usize {
        let first = self.position.saturating_sub(count);
        let passed = first.max(1)..self.position;
        if let Some(kept) = &self.kept {
            passed.clone().rev().for_each(|row| copy(kept, row - 1..row, rows));
        }
        self.position = first;
        passed.len()
    }

    /// The row that it stands on.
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

    /// Gets ready to go back.
    async fn keep(&mut self, timeout: Option<Duration>) -> Result<()> {
        let again = match &self.kind.backward {
            Backward::Kept => return Ok(()),
            Backward::Again(again) => again,
            Backward::Never => {
                let message = "cursor can only scan forward";
                let error = SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message);
                return Err(
                    error.with_hint("Declare it with SCROLL option to enable backward scan.")
                );
            }
        };
        self.source = RowCursor::new(again(timeout).await?);
        self.kind.backward = Backward::Kept;
        let mut kept = Batch::of_width(self.columns.len());
        self.source.pass(self.position, Some(&mut kept)).await?;
        if self.last.take().is_some() {
            self.last = Some(kept.rows);
            self.position = self.position.min(kept.rows + 1);
        }
        self.kept = Some(kept);
        Ok(())
    }
}

/// A number of rows, whatever its sign.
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
    /// Passes over up to `count` rows, which are added to `rows`; how many there were.
    async fn pass(&mut self, count: usize, mut rows: Option<&mut Batch>) -> Result<usize> {
        let mut passed = 0;
        while passed < count {
            if self.next == self.batch.rows {
                if self.ended {
                    break;
                }
                let batch = self.rows.next_batch().await?;
                self.ended = batch.is_none();
                (self.batch, self.next) = (batch.unwrap_or_default(), 0);
                continue;
            }
            let end = self.batch.rows.min(self.next.saturating_add(count - passed));
            if let Some(rows) = &mut rows {
                if rows.rows + (end - self.next) > CURSOR_ROWS_MAX {
                    return Err(too_many());
                }
                let width = self.batch.width;
                let values = &mut self.batch.values[self.next * width..end * width];
                rows.values.extend(values.iter_mut().map(std::mem::take));
                rows.rows += end - self.next;
            }
            passed += end - self.next;
            self.next = end;
        }
        Ok(passed)
    }

    /// These rows, and then those that have not been given.
    fn into_rest(mut self, mut first: Batch) -> Rows {
        let left = self.batch.values.drain(self.next * self.batch.width..);
        first.values.extend(left);
        first.rows += self.batch.rows - self.next;
        self.rows.unread(first);
        self.rows
    }
}

fn too_many() -> SqlError {
    let message = format!("a cursor that scrolls or is held has at most {CURSOR_ROWS_MAX} rows");
    SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
        .with_detail("So has a FETCH of a number of rows.")
}
