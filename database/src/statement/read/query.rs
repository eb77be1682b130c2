//! Executes plans, both for SELECT and for the input rows of writes.
//!
//! A key lookup, a short index range or a maintained count runs directly on the connection's task. So does a plan whose
//! recent executions were quick ([`crate::state::session::pace`]). Other plans run on blocking threads, one batch at a time, and only as
//! fast as the client consumes the rows.

use std::collections::VecDeque;
use std::sync::Arc;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, error};
use rotabase_queries::exec::explain::Measured;
use rotabase_queries::exec::{
    BATCH_BYTES_MAX, BATCH_ROWS, Batch, Cursor, ExecContext, UNPOOLED_BYTES,
};
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::types::Datum;
use rotabase_raft::node::STATEMENT_BYTES_MAX;
use rotabase_raft::{WriteError, offload};
use tokio::sync::{OwnedSemaphorePermit, Semaphore};
use tokio::time::Instant;

use super::snapshot::{exec_context, reading, waits_only_for_build};
use crate::state::blocking::{blocking_for, permit};
use crate::state::session::api::{Execution, ResultRows, RowSource, RowsTag};
use crate::state::session::bound::{BoundStatement, Planned};
use crate::state::session::pace::time_limit;
use crate::state::session::running;
use crate::state::sqlstate;
use crate::transaction::context::{Measuring, StatementContext};

/// The maximum number of input rows of one write. Their size is also limited, by [`STATEMENT_BYTES_MAX`].
const COMMAND_ROWS_MAX: usize = 2_000_000;

const SELECTED: RowsTag = RowsTag::Counted("SELECT");

/// Executes a query.
pub(crate) async fn query(
    context: &mut StatementContext,
    bound: &Arc<BoundStatement>,
    statement: running::StatementGuard,
    parameters: Vec<Datum>,
) -> Result<Execution> {
    let rows = bound.rows()?;

    // `current_setting` and `pg_settings` can show the position. Queries of the schedule skip the cost of formatting it.
    let reads_schedule = rows.relations.iter().any(|relation| relation.schema == PUBLIC);
    if !reads_schedule {
        context.refresh_position();
    }

    let is_monitoring = !reads_schedule && !rows.relations.is_empty() && rows.instants.is_empty();
    let mut exec = if is_monitoring && waits_only_for_build(context) {
        exec_context(context, &statement, parameters)?
    } else {
        reading(context, rows.into(), &statement, parameters).await?
    };

    let columns = Arc::clone(&rows.plan.columns);
    if let Some(direct) = &rows.direct {
        let mut batch = Batch::of_width(columns.len());
        let (done, unread) =
            direct.run(exec, &mut batch).map_err(|error| statement.explain(error))?;
        if done {
            return complete(context, columns, batch);
        }
        exec = unread;
    }

    if let Some(batch) = run_inline(rows, &exec) {
        return complete(context, columns, batch);
    }

    let permits = Arc::clone(&context.database.shared().queries);
    let stream = Box::pin(Stream::open(rows, exec, statement, permits)).await?;
    Ok(Execution::Rows(stream.into_rows(columns, SELECTED)))
}

/// Returns the result of a query that has run on the connection's task. A suspended portal can keep it indefinitely, so a
/// large one draws on the node's memory.
fn complete(
    context: &StatementContext,
    columns: Arc<[OutputColumn]>,
    batch: Batch,
) -> Result<Execution> {
    let bytes = if batch.rows > 1 { batch.bytes() } else { 0 };
    let mut rows = ResultRows::complete(columns, SELECTED, batch);
    if bytes > UNPOOLED_BYTES {
        rows.memory.insert(PoolShare::new(&context.resources.memory_pool)).grow(bytes)?;
    }
    Ok(Execution::Rows(rows))
}

/// Waits for a permit to run a plan, if it `needs` one.
pub(crate) async fn permit_if(
    needs: bool,
    permits: &Arc<Semaphore>,
    statement: &running::StatementGuard,
) -> Result<Option<OwnedSemaphorePermit>> {
    if needs { permit(permits, statement).await.map(Some) } else { Ok(None) }
}

/// Runs a plan on the connection's task if its recent executions were quick, and returns all its rows. Returns `None` if
/// the plan must run on a blocking thread.
fn run_inline(planned: &Planned, exec: &ExecContext) -> Option<Batch> {
    if !planned.pace.is_quick() || !Cursor::can_run_briefly(&planned.plan) {
        return None;
    }
    let (plan, started) = (Arc::clone(&planned.plan), Instant::now());
    let result = Cursor::run_briefly(plan, exec.clone(), time_limit(started), read_short_result);
    match result {
        Some(Ok(Some(batch))) => {
            planned.pace.note(Some(started.elapsed()));
            Some(batch)
        }
        // A stream may return rows before the error, so leave errors to it.
        Some(Ok(None) | Err(_)) | None => {
            planned.pace.note_abandoned();
            None
        }
    }
}

/// Reads all rows of a cursor into one batch, or returns `None` if they do not fit.
fn read_short_result(cursor: &mut Cursor) -> Result<Option<Batch>> {
    let mut all = Batch { width: cursor.plan().columns.len(), ..Batch::default() };
    let mut bytes = 0;
    while let Some(batch) = cursor.next()? {
        bytes += batch.bytes();
        if all.rows + batch.rows >= BATCH_ROWS || bytes > BATCH_BYTES_MAX {
            return Ok(None);
        }
        if all.rows == 0 {
            all = batch;
        } else {
            all.rows += batch.rows;
            all.values.extend(batch.values);
        }
    }
    Ok(Some(all))
}

/// Runs a plan to completion and returns its rows together with the context. If they are many, offloads the rest of
/// the statement.
pub(crate) async fn collect(
    context: &StatementContext,
    planned: &Planned,
    mut exec: ExecContext,
    statement: &running::StatementGuard,
) -> Result<(Vec<Vec<Datum>>, ExecContext)> {
    if let Some(measuring) = &context.measuring {
        let rows = collect_measured(context, planned, exec.clone(), statement, measuring);
        return Ok((Box::pin(rows).await?, exec));
    }

    if let Some(direct) = &planned.direct {
        let mut batch = Batch::of_width(planned.plan.columns.len());
        let (done, unread) =
            direct.run(exec, &mut batch).map_err(|error| statement.explain(error))?;
        if done {
            offload::rest_if_large(batch.rows).await;
            return Ok((batch.into_rows(), unread));
        }
        exec = unread;
    }

    let plan = Arc::clone(&planned.plan);
    let rows = if planned.inline && planned.direct.is_none() {
        gather(Cursor::open(plan, exec.clone())?).map_err(|error| statement.explain(error))?
    } else if let Some(batch) = run_inline(planned, &exec) {
        batch.into_rows()
    } else {
        Box::pin(collect_on_thread(context, planned, exec.clone(), statement)).await?
    };

    offload::rest_if_large(rows.len()).await;
    Ok((rows, exec))
}

/// Like [`collect`], but also records execution statistics for `EXPLAIN ANALYZE`.
async fn collect_measured(
    context: &StatementContext,
    planned: &Planned,
    exec: ExecContext,
    statement: &running::StatementGuard,
    measuring: &Measuring,
) -> Result<Vec<Vec<Datum>>> {
    let _permit =
        permit_if(planned.needs_permit, &context.database.shared().queries, statement).await?;
    let plan = Arc::clone(&planned.plan);
    let run = move || {
        let (cursor, measured) = Measured::open(plan, exec.clone())?;
        Ok((gather(cursor)?, (measured, exec)))
    };
    let (rows, measured) = blocking_for(statement, run).await?;
    *measuring.lock() = Some(measured);
    offload::rest_if_large(rows.len()).await;
    Ok(rows)
}

async fn collect_on_thread(
    context: &StatementContext,
    planned: &Planned,
    exec: ExecContext,
    statement: &running::StatementGuard,
) -> Result<Vec<Vec<Datum>>> {
    let _permit =
        permit_if(planned.needs_permit, &context.database.shared().queries, statement).await?;
    let plan = Arc::clone(&planned.plan);
    let gathered = blocking_for(statement, move || {
        let started = Instant::now();
        Ok((gather(Cursor::open(plan, exec)?)?, started.elapsed()))
    });
    let (rows, duration) = gathered.await?;
    planned.pace.note((rows.len() < BATCH_ROWS).then_some(duration));
    Ok(rows)
}

fn gather(mut cursor: Cursor) -> Result<Vec<Vec<Datum>>> {
    let (mut rows, mut bytes) = (Vec::new(), 0);
    while let Some(batch) = cursor.next()? {
        bytes += batch.bytes();
        if bytes > STATEMENT_BYTES_MAX {
            return Err(sqlstate::write_error(WriteError::TooLarge));
        }
        rows.extend(batch.into_rows());
        if rows.len() > COMMAND_ROWS_MAX {
            return Err(error!(
                PROGRAM_LIMIT_EXCEEDED,
                "a statement can change at most {COMMAND_ROWS_MAX} rows"
            )
            .with_hint("Use COPY, or several statements."));
        }
    }
    Ok(rows)
}

/// The row stream of a running query.
pub(crate) struct Stream {
    /// `None` after the last batch.
    cursor: Option<Cursor>,
    /// The batches that were read ahead.
    first: VecDeque<Batch>,
    statement: running::StatementGuard,
    permits: Arc<Semaphore>,
    needs_permit: bool,
    /// The node's memory for the batches that the client has not consumed yet.
    memory: PoolShare,
}

impl Stream {
    /// Starts a query and waits for its first rows.
    pub(crate) async fn open(
        planned: &Planned,
        exec: ExecContext,
        statement: running::StatementGuard,
        permits: Arc<Semaphore>,
    ) -> Result<Self> {
        let needs_permit = planned.needs_permit;
        let permit = permit_if(needs_permit, &permits, &statement).await?;
        let memory = PoolShare::new(&exec.resources.memory_pool);

        let plan = Arc::clone(&planned.plan);
        let opened = blocking_for(&statement, move || {
            let _permit = permit;
            let started = Instant::now();
            let mut cursor = Cursor::open(plan, exec)?;
            let mut first = VecDeque::new();

            // Read a short result to its end here, which saves another switch to a blocking thread.
            while first.len() < 2 {
                match cursor.next()? {
                    Some(batch) if batch.rows >= BATCH_ROWS => {
                        first.push_back(batch);
                        break;
                    }
                    Some(batch) => first.push_back(batch),
                    None => return Ok((None, first, Some(started.elapsed()))),
                }
            }
            Ok((Some(cursor), first, None))
        });

        let (cursor, first, duration) = opened.await?;
        planned.pace.note(duration);

        let mut stream = Self { cursor, first, statement, permits, needs_permit, memory };
        stream.hold(stream.first.iter().map(Batch::bytes).sum())?;
        Ok(stream)
    }

    fn hold(&mut self, bytes: usize) -> Result<()> {
        self.memory.resize(bytes.saturating_sub(UNPOOLED_BYTES))
    }

    /// Converts the stream into a result for the protocol layer.
    pub(crate) fn into_rows(mut self, columns: Arc<[OutputColumn]>, tag: RowsTag) -> ResultRows {
        let first = self.first.pop_front();
        if self.cursor.is_none() && self.first.is_empty() {
            let batch = first.unwrap_or(Batch { width: columns.len(), ..Batch::default() });
            let mut rows = ResultRows::complete(columns, tag, batch);
            let empty = PoolShare::new(self.memory.pool());
            rows.memory = Some(std::mem::replace(&mut self.memory, empty));
            return rows;
        }
        ResultRows::streamed(columns, tag, first, Box::new(self))
    }

    async fn next(&mut self) -> Result<Option<Batch>> {
        if let Some(first) = self.first.pop_front() {
            return Ok(Some(first));
        }
        let Some(mut cursor) = self.cursor.take() else { return Ok(None) };
        let permit = permit_if(self.needs_permit, &self.permits, &self.statement).await?;
        let (cursor, batch) = blocking_for(&self.statement, move || {
            let _permit = permit;
            let batch = cursor.next()?;
            Ok((batch.is_some().then_some(cursor), batch))
        })
        .await?;
        self.cursor = cursor;
        self.hold(batch.as_ref().map_or(0, Batch::bytes))?;
        Ok(batch)
    }
}

impl Drop for Stream {
    /// An unfinished query can hold large hash tables and temporary files.
    fn drop(&mut self) {
        if let Some(cursor) = self.cursor.take() {
            offload::run(|| drop(cursor));
        }
    }
}

impl RowSource for Stream {
    fn next_batch(&mut self) -> BoxFuture<'_, Result<Option<Batch>>> {
        self.next().boxed()
    }

    fn pause(&mut self) {
        self.statement.pause();
    }

    fn resume(&mut self, timeout: Option<Duration>) {
        self.statement.resume(timeout);
    }
}
