//! Executes DECLARE, FETCH and MOVE. [`Cursor`] implements the movement over the rows.

use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::BoxFuture;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::{Batch, ExecContext};
use rotabase_queries::plan::scans_backward;
use rotabase_queries::sql::{DeclareCursor, Fetch};
use rotabase_queries::types::Datum;
use tokio::sync::Semaphore;

use super::query::Stream;
use super::snapshot::reading;
use crate::session::access::Access;
use crate::session::api::{Execution, Prepared, ResultRows, RowsTag};
use crate::session::bound::{BoundStatement, SessionStatement};
use crate::session::client::Session;
use crate::session::cursor::{Backward, Cursor, CursorKind, Rerun};
use crate::session::portals::{Formats, Portal, PortalState, Portals, RowCursor, cannot_run};
use crate::session::running;

/// Executes DECLARE.
pub(crate) async fn declare_cursor(
    access: &mut Access,
    portals: &mut Portals<SessionStatement>,
    declare: &DeclareCursor,
    bound: &Arc<BoundStatement>,
    statement: running::Statement,
    parameters: Vec<Datum>,
) -> Result<Execution> {
    if access.transaction.open().is_none() && !declare.hold {
        let message = "DECLARE CURSOR can only be used in transaction blocks";
        return Err(SqlError::new(SqlState::NO_ACTIVE_SQL_TRANSACTION, message));
    }
    portals.check_declared(&declare.name)?;
    let planned = bound.rows()?;
    let context = reading(access, &planned.instants, &statement, parameters).await?;
    let permits = Arc::clone(&access.database.shared().queries);
    let backward = match declare.scroll {
        Some(true) => Backward::Kept,
        None if declare.hold => Backward::Kept,
        None if declare.query.locks.is_none() && scans_backward(&declare.query.plan) => {
            Backward::Rerun(again(bound, &context, &statement, &permits))
        }
        None | Some(false) => Backward::Never,
    };
    let rows = run(bound, context, statement, permits).await?;
    let (hold, binary) = (declare.hold, declare.binary);
    let kind = CursorKind { backward, hold, binary, formats: Formats::Text, tag: "SELECT" };
    let mut cursor = Cursor::new(RowCursor::new(rows), kind, &access.resources.memory_pool);
    if declare.hold {
        cursor.read_all().await?;
    }
    cursor.pause();
    portals.declare(&declare.name, cursor);
    Ok(Execution::Done("DECLARE CURSOR".to_owned()))
}

/// Runs a cursor's query.
async fn run(
    bound: &BoundStatement,
    context: ExecContext,
    statement: running::Statement,
    permits: Arc<Semaphore>,
) -> Result<ResultRows> {
    let rows = bound.rows()?;
    let columns = Arc::clone(&rows.plan.columns);
    let stream = Stream::open(rows, context, statement, permits).await?;
    Ok(stream.into_rows(columns, RowsTag::Counted("FETCH")))
}

/// Returns a function that reruns a cursor's query on its original snapshot.
fn again(
    bound: &Arc<BoundStatement>,
    context: &ExecContext,
    statement: &running::Statement,
    permits: &Arc<Semaphore>,
) -> Rerun {
    let (bound, context, permits) = (Arc::clone(bound), context.clone(), Arc::clone(permits));
    let repeat = statement.repeat();
    Box::new(move |timeout| {
        let (bound, mut context, permits) =
            (Arc::clone(&bound), context.clone(), Arc::clone(&permits));
        let statement = repeat(timeout);
        context.eval.cancel = statement.cancel();
        async move { run(&bound, context, statement, permits).await }.boxed()
    })
}

impl Session {
    /// Executes FETCH.
    pub(crate) async fn fetch_rows(&mut self, fetch: &Fetch) -> Result<Execution> {
        let timeout = self.access.settings.statement_timeout();
        let cursor = self.cursor(&fetch.cursor).await?;
        cursor.fetch(&fetch.cursor, fetch.direction, timeout).await.map(Execution::Rows)
    }

    /// Executes MOVE.
    pub(crate) async fn skip_rows(&mut self, fetch: &Fetch) -> Result<Execution> {
        let timeout = self.access.settings.statement_timeout();
        let cursor = self.cursor(&fetch.cursor).await?;
        let passed = cursor.skip(&fetch.cursor, fetch.direction, timeout).await?;
        Ok(Execution::Done(format!("MOVE {passed}")))
    }

    /// Returns the cursor called `name`. A portal created by Bind is first converted into a cursor.
    async fn cursor(&mut self, name: &str) -> Result<&mut Cursor> {
        if let Some(portal) = self.portals.take_bound(name)? {
            let cursor = self.cursor_of(name, portal).await?;
            self.portals.replace(name, cursor);
        }
        self.portals.cursor_mut(name)
    }

    /// Boxes the future, because the portal's statement may itself be a FETCH, which makes the call recursive.
    fn running<'s>(
        &'s mut self,
        prepared: &'s Prepared<SessionStatement>,
        parameters: Vec<Datum>,
    ) -> BoxFuture<'s, Result<Execution>> {
        self.run_prepared(prepared, parameters, true).boxed()
    }

    async fn cursor_of(&mut self, name: &str, portal: Portal<SessionStatement>) -> Result<Cursor> {
        let Portal { prepared, parameters, formats, state } = portal;
        let columns = prepared.columns.clone().ok_or_else(|| cannot_run(name))?;
        let source = match state {
            PortalState::Ready => match self.running(&prepared, parameters).await? {
                Execution::Rows(rows) => RowCursor::new(rows),
                _ => return Err(cannot_run(name)),
            },
            PortalState::Rows(rows) => rows,
            PortalState::Exhausted(tag) => {
                RowCursor::new(ResultRows::complete(columns, tag, Batch::default()))
            }
            PortalState::Spent => return Err(cannot_run(name)),
        };
        let tag = if prepared.command == "INSERT" { "INSERT 0" } else { prepared.command };
        let (backward, hold, binary) = (Backward::Never, false, false);
        Ok(Cursor::new(
            source,
            CursorKind { backward, hold, binary, formats, tag },
            &self.access.resources.memory_pool,
        ))
    }
}
