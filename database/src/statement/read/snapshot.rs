//! Chooses the snapshot that a statement reads: the latest one that satisfies the session's consistency level, the open
//! transaction's view, or a past one.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_engine::schedule::{AggregateId, LegId};
use rotabase_queries::as_of::PastSnapshots;
use rotabase_queries::error::{Result, SqlState};
use rotabase_queries::exec::{EvalContext, ExecContext, KeyLookup, Reads};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::types::Datum;

use super::past::PastReads;
use super::{fixed_snapshot, past};
use crate::node::bound::BoundStatement;
use crate::node::{Consistency, running};
use crate::transaction::StatementContext;
use crate::transaction::newest_snapshot;
use crate::transaction::open::OpenTransaction;

/// Waits until the session's consistency level is satisfied and returns the execution context for a query. The context
/// has the latest snapshot, or that of `rotabase.as_of`, and one snapshot for each AS OF clause.
pub(crate) async fn reading(
    context: &mut StatementContext,
    reads: PastReads<'_>,
    statement: &running::StatementGuard,
    parameters: Vec<Datum>,
) -> Result<ExecContext> {
    if context.settings.as_of().is_none() && reads.instants.is_empty() {
        if !is_readable(context) {
            Box::pin(wait_until_readable(context, statement)).await?;
        }
        return query_context(context, statement, parameters);
    }
    Box::pin(async move {
        // A past snapshot must include every acknowledged write before its timestamp, even one that is not applied yet.
        wait_until_current(context, statement).await?;
        let mut exec = query_context(context, statement, parameters)?;
        past::load_past_snapshots(context, reads, &mut exec, statement).await?;
        past::apply_session_time(context, reads, &mut exec, statement).await?;
        if reads.instants.is_empty() && exec.snapshot.travel_time().is_some() {
            // No row is tracked, so joins need not keep to their lookups.
            if let Some(recorded) = exec.reads.take() {
                recorded.note_past_rows();
            }
        }
        Ok(exec)
    })
    .await
}

/// Like [`reading`], for a query that reads no table of the schedule. A member runs it without a quorum too, unless the
/// session asks for a particular state.
pub(super) async fn reading_no_table(
    context: &mut StatementContext,
    reads: PastReads<'_>,
    statement: &running::StatementGuard,
    parameters: Vec<Datum>,
) -> Result<ExecContext> {
    let settings = &context.settings;
    if context.database.shared().is_single_node()
        || settings.consistency() == Consistency::Eventual
        || settings.as_of().is_some()
        || settings.read_after().is_some()
        || context.transaction.open().is_some_and(OpenTransaction::is_fixed)
    {
        return reading(context, reads, statement, parameters).await;
    }

    // Statistics and sizes show the node's own writes, if it can obtain them.
    context.database.projections().note_reader();
    match context.visibility.wait_until_current(statement).await {
        Err(error) if error.state != SqlState::CANNOT_CONNECT_NOW => Err(error),
        _ => exec_context(context, statement, parameters),
    }
}

/// Like [`exec_context`], for a query without a locking clause.
fn query_context(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
    parameters: Vec<Datum>,
) -> Result<ExecContext> {
    let mut exec = exec_context(context, statement, parameters)?;
    exec.reads = returned_reads(context);
    Ok(exec)
}

/// Returns the set that records the reads of values that reach the client. A write that can run again has its own.
pub(crate) fn returned_reads(context: &mut StatementContext) -> Option<Arc<Reads>> {
    let reads = context.transaction.open()?.query_reads()?;
    if context.parts.to_lock.is_none() || !context.transaction.is_locking() {
        return Some(reads);
    }
    let of_run = || Arc::new(Reads::of_values(Vec::new()));
    Some(Arc::clone(context.parts.queried.get_or_insert_with(of_run)))
}

/// Like [`exec_context`], for a statement that reads only time zones and the legs with `keys`. A transaction that has
/// changed neither need not apply its events to its view, which costs more than the rest of the statement.
pub(crate) fn leg_lookup_context(
    context: &mut StatementContext,
    keys: &KeyLookup,
    statement: &running::StatementGuard,
    parameters: Vec<Datum>,
) -> Result<ExecContext> {
    let mut base = None;
    if let Some(txn) = context.transaction.open_mut()
        && txn.has_written()
        && context.parts.snapshot().is_none()
    {
        txn.advance(&context.database.projections().snapshot())?;
        base = txn.base_for_airports().cloned();
    }
    let Some(base) = base else { return exec_context(context, statement, parameters) };
    let mut exec = exec_context_on(context, base, statement, parameters);
    // The plan itself reports a key that cannot be evaluated.
    let stored = match (keys.only_key(&exec), context.transaction.open_mut()) {
        (Ok(Some(Datum::Uuid(id))), Some(txn)) => txn.base_for_stored_leg(LegId(id))?,
        _ => None,
    };
    exec.snapshot = stored.map_or_else(|| newest_snapshot(context), Ok)?;
    Ok(exec)
}

/// Builds a statement's execution context without waiting.
pub(crate) fn exec_context(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
    parameters: Vec<Datum>,
) -> Result<ExecContext> {
    let snapshot = read_snapshot(context)?;
    Ok(exec_context_on(context, snapshot, statement, parameters))
}

/// Like [`exec_context`], with the given snapshot.
pub(crate) fn exec_context_on(
    context: &StatementContext,
    snapshot: Snapshot,
    statement: &running::StatementGuard,
    parameters: Vec<Datum>,
) -> ExecContext {
    let now = context.now();
    let txn = context.transaction.open();
    ExecContext {
        eval: EvalContext {
            settings: context.settings.shared(),
            transaction_time: txn.map_or(now, |txn| txn.started),
            statement_time: now,
            sources: context.resources.clone(),
            cancel: statement.cancel(),
        },
        resources: Arc::clone(&context.resources),
        parameters: parameters.into(),
        snapshot,
        reads: txn.and_then(OpenTransaction::reads),
        past: PastSnapshots::default(),
        temporary: context.temporary.visible_rows(),
    }
}

/// Makes an execution collect the streams that the statement's conditions on `version` match, if it has any.
pub(crate) fn match_versions(exec: &mut ExecContext, bound: &BoundStatement) {
    if !bound.tested_versions.is_empty() {
        let reads = Reads::matching_versions(exec.reads.as_deref(), &bound.tested_versions);
        exec.reads = Some(Arc::new(reads));
    }
}

/// Returns those streams after the execution.
pub(crate) fn matched_versions(exec: &ExecContext) -> Result<BTreeSet<AggregateId>> {
    exec.reads.as_deref().map_or_else(|| Ok(BTreeSet::new()), Reads::take_matched)
}

/// Returns the snapshot that a statement reads. The parts of a data-modifying `WITH` share one; other statements get
/// [`newest_snapshot`].
pub(crate) fn read_snapshot(context: &mut StatementContext) -> Result<Snapshot> {
    match context.parts.snapshot() {
        Some(snapshot) => Ok(snapshot.clone()),
        None => newest_snapshot(context),
    }
}

/// Returns whether [`reading`] would wait for nothing but the first build of the projections. An operator watches that
/// build in the system views, which need not wait for it.
pub(super) fn waits_only_for_build(context: &StatementContext) -> bool {
    context.settings.consistency() == Consistency::Eventual
        && context.settings.as_of().is_none()
        && context.transaction.open().is_none()
}

/// Returns whether [`wait_until_readable`] can be skipped, which is the common case.
fn is_readable(context: &StatementContext) -> bool {
    context.database.projections().note_reader();
    context.transaction.open().is_none() && context.visibility.is_visible(&context.settings)
}

/// Waits until the projections satisfy the session's consistency level.
pub(crate) async fn wait_until_readable(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
) -> Result<()> {
    context.database.projections().note_reader();
    if context.transaction.open().is_some_and(|txn| txn.is_fixed() && txn.has_view()) {
        // The transaction's snapshot is already fixed.
        return Ok(());
    }
    context.visibility.wait_until_visible(&context.settings, statement).await?;
    fixed_snapshot::ensure_fixed_snapshot(context, statement).await
}

/// Like [`wait_until_readable`], for a statement that selects rows to change. It also waits for every write that the
/// node has acknowledged.
pub(crate) async fn wait_until_current(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
) -> Result<()> {
    context.visibility.wait_until_current(statement).await?;
    wait_until_readable(context, statement).await
}

/// Like [`wait_until_current`] followed by [`read_snapshot`], for a statement in a transaction that reads no rows, or only
/// those of airports. The snapshot lacks the transaction's changes to other rows. Returns `None` if the statement needs the
/// whole view.
pub(crate) async fn base_snapshot(
    context: &mut StatementContext,
    reads_airports: bool,
    statement: &running::StatementGuard,
) -> Result<Option<Snapshot>> {
    let base = |txn: &OpenTransaction| {
        if reads_airports { txn.base_for_airports() } else { txn.base() }.cloned()
    };
    let txn = context.transaction.open().filter(|txn| base(txn).is_some());
    let Some(is_fixed) = txn.map(OpenTransaction::is_fixed) else { return Ok(None) };
    if context.parts.snapshot().is_some() || context.database.is_write_node() {
        return Ok(None);
    }
    context.database.projections().note_reader();
    context.visibility.wait_until_current(statement).await?;
    if !is_fixed {
        context.visibility.wait_until_visible(&context.settings, statement).await?;
    }
    let newest = context.database.shared().projections.snapshot();
    let Some(txn) = context.transaction.open_mut() else { return Ok(None) };
    txn.advance(&newest)?;
    Ok(base(txn))
}

/// Like [`newest_snapshot`], for looking up the legs `ids`. In a transaction, the snapshot may lack its changes to other
/// rows.
pub(crate) fn legs_snapshot(context: &mut StatementContext, ids: &[LegId]) -> Result<Snapshot> {
    let txn = context.transaction.open_mut();
    if let Some(base) = txn.and_then(|txn| txn.base_for_legs(ids.iter().copied())) {
        return Ok(base);
    }
    newest_snapshot(context)
}
