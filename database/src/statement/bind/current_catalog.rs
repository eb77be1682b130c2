//! Gives a statement the current roles and views.
//!
//! A member has them while its [lease](crate::node::lease) is valid. A replica has no lease, so the session's
//! consistency level determines whether it asks its upstream.

use std::sync::Arc;

use futures::FutureExt as _;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::plan::{Expr, walk};
use rotabase_queries::sql::{Bound, BoundQuery, Effect, ParsedStatement, Utility};

use crate::context::early_barrier::EarlyBarrier;
use crate::node::bound::BoundStatement;
use crate::node::{Consistency, lease};
use crate::statement::scope::uses_tables;
use crate::transaction::StatementContext;

/// Returns whether `statement` on a replica must [wait for the current catalog](wait_for_catalog) before it is bound.
pub(crate) fn needs_current_catalog(
    context: &StatementContext,
    statement: &ParsedStatement,
) -> bool {
    let database = &context.database;
    if database.replica().is_none() {
        return false;
    }

    let is_needed = match context.settings.consistency() {
        Consistency::Eventual => false,
        Consistency::Session => context.settings.read_after_catalog() > database.catalog_revision(),
        Consistency::Strong => true,
    };
    // A replica rejects other writes anyway.
    let is_accepted = match effect_of(statement) {
        Effect::None => true,
        Effect::Definition => false,
        Effect::Change => context.names.has_temporary(),
    };
    is_needed && is_accepted && uses_catalog(statement) && !has_fixed_snapshot(context)
}

fn effect_of(statement: &ParsedStatement) -> Effect {
    if statement.defines_temporary() { Effect::None } else { statement.effect() }
}

/// Returns whether a member may lack an acknowledged change of roles or views. Call it before the statement is bound.
pub(crate) fn lacks_lease(context: &StatementContext) -> bool {
    !lease::is_valid(context.database.shared())
}

/// Renews the lease for a statement that was bound without one. Returns whether it must be bound again.
///
/// Writes and `strong` queries of the schedule fail without a lease. Other statements continue with the node's last roles
/// and views, so that an operator can inspect a node that is cut off.
pub(crate) async fn renew_lease(
    context: &mut StatementContext,
    statement: &ParsedStatement,
    bound: std::result::Result<&Arc<BoundStatement>, &SqlError>,
) -> Result<bool> {
    let database = &context.database;
    let is_strong =
        context.settings.consistency() == Consistency::Strong && !database.is_write_node();
    let is_required = match bound {
        Ok(bound) if bound.bound.writes() || locks_rows(bound) => true,
        _ if effect_of(statement) == Effect::Definition => true,
        _ if !uses_catalog(statement) => return Ok(false),
        Ok(bound) if reads_nothing(bound) => return Ok(false),
        Ok(bound) => is_strong && uses_tables(bound),
        Err(_) => is_strong || effect_of(statement) != Effect::None,
    };

    if is_required {
        wait_before_binding(context, lease::renew(database)).await?;
    } else {
        wait_before_binding(context, database.update_roles().map(Ok)).await?;
    }
    context.refresh_definitions()?;
    Ok(true)
}

fn locks_rows(bound: &BoundStatement) -> bool {
    bound.has_locking_queries
        || matches!(bound.bound, Bound::Query(BoundQuery { locking: Some(_), .. }))
}

/// Returns whether a statement is a query without any relation or function, such as `SELECT 1`.
fn reads_nothing(bound: &BoundStatement) -> bool {
    let (Bound::Query(_), Some(rows)) = (&bound.bound, &bound.rows) else { return false };
    let mut calls_function = false;
    walk::visit_plan(&rows.plan, 0, &mut |it, _| calls_function |= matches!(it, Expr::Call(_)));
    !calls_function && rows.relations.is_empty() && bound.privileges.of_caller().is_empty()
}

/// Waits until the node has the current catalog. The time counts towards the timeout of the statement.
pub(crate) async fn wait_for_catalog(context: &mut StatementContext) -> Result<()> {
    wait_before_binding(context, context.database.catalog_barrier()).await?;
    context.refresh_definitions()
}

/// Like [`wait_for_catalog`], for a statement that is about to run. A `strong` SELECT passes its read barrier in
/// the same round trip.
pub(crate) async fn wait_for_catalog_and_rows(
    context: &mut StatementContext,
    statement: &ParsedStatement,
) -> Result<Option<Box<EarlyBarrier>>> {
    let database = &context.database;
    let needs_rows =
        context.settings.consistency() == Consistency::Strong && statement.tag() == "SELECT";
    if !needs_rows {
        return wait_for_catalog(context).await.map(|()| None);
    }

    let barrier = wait_before_binding(context, Box::pin(EarlyBarrier::pass(database))).await?;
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
    barrier: impl Future<Output = Result<T>>,
) -> Result<T> {
    let statement = context.begin_statement();
    let passed = statement.wait(barrier).await??;
    statement.check()?;
    statement.carry_time_over();
    Ok(passed)
}

/// Returns whether roles or views determine a statement's result. The other statements must work without a quorum.
fn uses_catalog(statement: &ParsedStatement) -> bool {
    match statement.utility() {
        Some(Utility::Set(set)) => matches!(set.name.as_str(), "role" | "session_authorization"),
        Some(utility) => matches!(utility, Utility::Listen(_)),
        None => !statement.is_empty(),
    }
}

fn has_fixed_snapshot(context: &StatementContext) -> bool {
    context.transaction.open().is_some_and(|txn| txn.is_fixed() && txn.has_view())
}
