//! Runs a write statement again after a concurrent write has changed or reserved its input rows.
//!
//! Outside a transaction, it then runs in an [open write](crate::transaction::open_write). It does so from the start if
//! its result rows must be computed before it commits ([`super::with`]). In a locking or implicit transaction, it
//! [locks its rows](crate::transaction::locked_writes).

use std::sync::Arc;

use rotabase_queries::error::{Result, SqlState};
use rotabase_queries::sql::Bound;
use rotabase_queries::types::Datum;
use rotabase_raft::AttemptError;
use tokio::time::Instant;

use super::run::WriteRun;
use super::with::{has_several_writes, looks_up_own_rows};
use crate::context::api::Execution;
use crate::context::parts::Recomputation;
use crate::node::bound::BoundStatement;
use crate::node::freshness::{CUT_OFF_MAX, LogState};
use crate::node::running;
use crate::transaction::StatementContext;
use crate::transaction::drafted::StatementDraft;
use crate::transaction::locked_writes::{Repeatable, lock_and_repeat};
use crate::transaction::open::OpenTransaction;
use crate::transaction::open_write::{self, Attempt, AttemptResult};
use crate::transaction::side_effects::SideEffects;

impl WriteRun<'_> {
    /// Executes a write statement in an open write, and commits it after all result rows are computed.
    pub(super) async fn in_one_write(&mut self, attempt: WriteStatement<'_>) -> Result<Execution> {
        let written = open_write::in_one_write(self.context, self.statement, attempt).await;
        written.map_err(|error| error.into_sql_error(self.statement))
    }

    /// Recomputes a statement if it lost a race with a concurrent write. Otherwise returns its result `written`.
    pub(super) async fn recompute_if_stale(
        &mut self,
        bound: &Arc<BoundStatement>,
        written: Result<Execution>,
    ) -> Result<Execution> {
        let late = self.context.parts.take_recomputation();
        let Some(Recomputation { subjects, parameters }) = late else { return written };
        // The result may reveal the concurrent write, for example by reporting that no row matched.
        self.context.visibility.note_concurrent_write();
        let attempt = WriteStatement { bound, parameters: &parameters };
        let written =
            Box::pin(open_write::recompute(self.context, self.statement, attempt, subjects)).await;
        written.map_err(|error| error.into_sql_error(self.statement))
    }

    /// Executes a write statement in the open transaction, which keeps the locks of its rows.
    pub(super) async fn with_row_locks(&mut self, write: WriteStatement<'_>) -> Result<Execution> {
        let done = lock_and_repeat(self.context, self.statement, write).await?;

        if let Some(returned) = self.context.parts.queried.take()
            && let Some(reads) =
                self.context.transaction.open().and_then(OpenTransaction::query_reads)
        {
            reads.extend(&returned);
        }
        Ok(done)
    }
}

/// Returns whether an attempt has waited in vain for entries although the leaders are reachable, as with a full disk.
/// Another attempt would only wait again.
fn has_waited_for_stalled_log(context: &StatementContext, began: Instant) -> bool {
    let node = context.database.shared();
    began.elapsed() >= CUT_OFF_MAX
        && !node.is_disconnected()
        && node.log_state() == LogState::Stalled
}

pub(super) struct WriteStatement<'s> {
    pub(super) bound: &'s Arc<BoundStatement>,
    pub(super) parameters: &'s [Datum],
}

impl Repeatable for WriteStatement<'_> {
    type Done = Execution;

    const SHARES_OWNERS: bool = true;

    async fn run_in_transaction(
        &mut self,
        context: &mut StatementContext,
        statement: &running::StatementGuard,
    ) -> Result<Execution> {
        context.parts.queried = None;
        let mut run = WriteRun::begin(context, statement);
        if let Bound::Truncate(tables) = &self.bound.bound {
            return Box::pin(run.truncate(tables, self.bound)).await;
        }
        run.run_all_parts(self.bound, self.parameters).await
    }
}

impl Attempt for WriteStatement<'_> {
    type Done = Execution;

    async fn run(
        &mut self,
        context: &mut StatementContext,
        statement: &running::StatementGuard,
    ) -> AttemptResult<Execution> {
        if !has_several_writes(&self.bound.bound) {
            return self.attempt(context, false, statement).await;
        }

        // A draft decides each command a second time. A write node has no rows to draft on.
        let drafts = looks_up_own_rows(&self.bound.bound) && !context.database.is_write_node();
        let before = SideEffects::save(context).map_err(open_write::failed)?;
        let result = self.attempt(context, drafts, statement).await;
        if matches!(result, Err(AttemptError::Late(_) | AttemptError::Moved(_))) {
            before.restore(context).map_err(open_write::failed)?;
        }
        result
    }
}

impl WriteStatement<'_> {
    /// Runs all parts once in the open write. With `drafts`, their commands go to a private transaction first.
    async fn attempt(
        &self,
        context: &mut StatementContext,
        drafts: bool,
        statement: &running::StatementGuard,
    ) -> AttemptResult<Execution> {
        let began = Instant::now();
        let draft = drafts.then(|| StatementDraft::begin(context));
        let mut run = WriteRun::begin(context, statement);
        let mut execution = run.run_all_parts(self.bound, self.parameters).await;
        if let Some(draft) = draft {
            execution = Box::pin(draft.submit(context, execution, statement)).await?;
        }

        match (context.parts.take_recomputation(), execution) {
            (Some(late), _) => Err(AttemptError::Late(late.subjects)),
            // There was no leader, so nothing was stored.
            (None, Err(error))
                if error.state == SqlState::CANNOT_CONNECT_NOW
                    && !has_waited_for_stalled_log(context, began) =>
            {
                Err(AttemptError::Moved(error.into()))
            }
            (None, Err(error)) => Err(open_write::failed(error)),
            (None, Ok(execution)) => {
                let settings = context.rehearse_set_config().map_err(open_write::failed)?;
                execution.check_encodable(&settings).map_err(open_write::failed)?;
                Ok(execution)
            }
        }
    }
}
