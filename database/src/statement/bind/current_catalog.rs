//! Applies the session's consistency level to roles and views, which a statement needs before it is bound.

use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::sql::{Bound, Effect, ParsedStatement, Utility};

use crate::state::node::Consistency;
use crate::state::session::bound::BoundStatement;
use crate::state::session::early_barrier::EarlyBarrier;
use crate::state::session::running::CancelState;
use crate::transaction::StatementContext;

/// Returns whether `statement` must [wait for the current catalog](wait_for_catalog) before it is bound.
pub(crate) fn needs_current_catalog(
    context: &StatementContext,
    statement: &ParsedStatement,
) -> bool {
    let database = &context.database;
    if !database.has_replicated_catalog() {
        return false;
    }

    let effect = if statement.defines_temporary() { Effect::None } else { statement.effect() };
    if effect == Effect::Definition {
        // A replica rejects the statement anyway.
        return database.replica().is_none();
    }

    let is_needed = match context.settings.consistency() {
        Consistency::Eventual => false,
        Consistency::Session => {
            let token = context.settings.read_after_catalog();
            (token > 0 && token > database.catalog_revision()) || database.awaits_catalog()
        }
        Consistency::Strong => true,
    };
    if !is_needed || !uses_catalog(statement) || has_fixed_snapshot(context) {
        return false;
    }

    match effect {
        // A write node's queries show only its own state, which an operator needs without a quorum too.
        Effect::None => !database.is_write_node() || database.reaches_catalog(),
        _ => database.replica().is_none() || context.names.has_temporary(),
    }
}

/// Returns whether a statement must be bound again with the current catalog, because it is a write that reads a view or
/// that a stale catalog may have refused. Such a write also reads the current rows.
pub(crate) fn must_confirm_write(
    context: &StatementContext,
    statement: &ParsedStatement,
    bound: std::result::Result<&Arc<BoundStatement>, &SqlError>,
) -> bool {
    let obeys_closures = bound.is_ok_and(
        |it| matches!(&it.bound, Bound::Call(call) if call.procedure.id.obeys_closures()),
    );
    let depends_on_views = match bound {
        Ok(bound) => bound.privileges.involves_owners() && bound.bound.writes(),
        Err(error) => {
            matches!(error.state, SqlState::UNDEFINED_TABLE | SqlState::UNDEFINED_COLUMN)
                && statement.effect() == Effect::Change
        }
    };
    let is_needed = match context.settings.consistency() {
        // A lagging node would plan without a new closure, and nothing would show that.
        Consistency::Eventual => obeys_closures,
        Consistency::Session => obeys_closures || depends_on_views,
        Consistency::Strong => false,
    };
    is_needed
        && context.database.shared().membership().is_some()
        && statement.effect() != Effect::Definition
}

/// Waits until the node has the current catalog. The time counts towards the timeout of the statement.
pub(crate) async fn wait_for_catalog(
    context: &mut StatementContext,
    running: &Arc<CancelState>,
) -> Result<()> {
    wait_before_binding(context, running, context.database.catalog_barrier()).await?;
    context.refresh_definitions()
}

/// Like [`wait_for_catalog`], for a statement that is about to run. A `strong` SELECT passes its read barrier in
/// the same round trip.
pub(crate) async fn wait_for_catalog_and_rows(
    context: &mut StatementContext,
    running: &Arc<CancelState>,
    statement: &ParsedStatement,
) -> Result<Option<Box<EarlyBarrier>>> {
    let database = &context.database;
    let needs_rows = context.settings.consistency() == Consistency::Strong
        && statement.tag() == "SELECT"
        && !database.is_write_node();
    if !needs_rows {
        return wait_for_catalog(context, running).await.map(|()| None);
    }

    let barrier =
        wait_before_binding(context, running, Box::pin(EarlyBarrier::pass(database))).await?;
    Ok(Some(Box::new(barrier)))
}

/// Lets `statement` see the node's latest roles and views, even in a transaction that has changed some itself.
pub(crate) fn refresh_for(
    context: &mut StatementContext,
    statement: &ParsedStatement,
) -> Result<()> {
    // A conflict must not keep the transaction from ending. COMMIT applies the changes again by itself.
    if statement.ends_failed_transaction() {
        return Ok(());
    }
    context.refresh_definitions()
}

async fn wait_before_binding<T>(
    context: &StatementContext,
    running: &Arc<CancelState>,
    barrier: impl Future<Output = Result<T>>,
) -> Result<T> {
    let statement = running.begin(context.settings.statement_timeout());
    let passed = statement.wait(barrier).await??;
    statement.check()?;
    statement.carry_time_over();
    Ok(passed)
}

/// Returns whether roles or views determine a statement's result. The other statements must work without a quorum.
fn uses_catalog(statement: &ParsedStatement) -> bool {
    match statement.utility() {
        Some(Utility::Set(set)) => matches!(set.name.as_str(), "role" | "session_authorization"),
        Some(_) => false,
        None => !statement.is_empty(),
    }
}

fn has_fixed_snapshot(context: &StatementContext) -> bool {
    context.transaction.open().is_some_and(|txn| txn.is_fixed() && txn.has_view())
}
