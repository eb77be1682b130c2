//! Chooses the snapshot that a statement reads: the latest one that satisfies the session's consistency level, the open
//! transaction's view, or a past one.

use std::sync::Arc;

use rotabase_engine::schedule::LegId;
use rotabase_queries::as_of::{Instant, PastSnapshots};
use rotabase_queries::error::Result;
use rotabase_queries::exec::{EvalContext, ExecContext, KeyLookup};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::types::Datum;

use super::{fixed_snapshot, past};
use crate::state::session::running;
use crate::transaction::Access;
use crate::transaction::newest_snapshot;
use crate::transaction::open::OpenTransaction;

/// Waits until the session's consistency level is satisfied and returns the execution context for a query. The context
/// has the latest snapshot, or that of `rotabase.as_of`, and one snapshot for each AS OF clause.
pub(crate) async fn reading(
    access: &mut Access,
    instants: &[Arc<Instant>],
    statement: &running::Statement,
    parameters: Vec<Datum>,
) -> Result<ExecContext> {
    let as_of = access.settings.as_of();
    if as_of.is_none() && instants.is_empty() {
        if !is_readable(access) {
            Box::pin(wait_until_readable(access, statement)).await?;
        }
        return query_context(access, statement, parameters);
    }
    Box::pin(async move {
        // A past snapshot must include every acknowledged write before its timestamp, even one that is not applied yet.
        wait_until_current(access, statement).await?;
        let mut context = query_context(access, statement, parameters)?;
        if let Some(as_of) = as_of {
            context.snapshot = past::snapshot_as_of(access, as_of, statement).await?;
            context.reads = None;
        }
        past::load_past_snapshots(access, instants, &mut context, statement).await?;
        Ok(context)
    })
    .await
}

/// Like [`exec_context`], for a query without a locking clause. The body of a data-modifying `WITH` counts as a write.
fn query_context(
    access: &mut Access,
    statement: &running::Statement,
    parameters: Vec<Datum>,
) -> Result<ExecContext> {
    let mut context = exec_context(access, statement, parameters)?;
    if access.parts.snapshot().is_none() {
        context.reads = access.transaction.open().and_then(OpenTransaction::query_reads);
    }
    Ok(context)
}

/// Like [`exec_context`], for a statement that reads only time zones and the legs with `keys`. A transaction that has
/// changed neither need not apply its events to its view, which costs more than the rest of the statement.
pub(crate) fn leg_lookup_context(
    access: &mut Access,
    keys: &KeyLookup,
    statement: &running::Statement,
    parameters: Vec<Datum>,
) -> Result<ExecContext> {
    let mut base = None;
    if let Some(txn) = access.transaction.open_mut()
        && txn.has_written()
        && access.parts.snapshot().is_none()
    {
        txn.advance(&access.database.projections().snapshot())?;
        base = txn.base_for_airports().cloned();
    }
    let Some(base) = base else { return exec_context(access, statement, parameters) };
    let mut context = exec_context_on(access, base, statement, parameters);
    // The plan itself reports a key that cannot be evaluated.
    let is_stored = match (keys.only_key(&context), access.transaction.open()) {
        (Ok(Some(Datum::Uuid(id))), Some(txn)) => txn.shows_stored_leg(LegId(id))?,
        _ => false,
    };
    if !is_stored {
        context.snapshot = newest_snapshot(access)?;
    }
    Ok(context)
}

/// Builds a statement's execution context without waiting.
pub(crate) fn exec_context(
    access: &mut Access,
    statement: &running::Statement,
    parameters: Vec<Datum>,
) -> Result<ExecContext> {
    let snapshot = read_snapshot(access)?;
    Ok(exec_context_on(access, snapshot, statement, parameters))
}

/// Like [`exec_context`], with the given snapshot.
pub(crate) fn exec_context_on(
    access: &Access,
    snapshot: Snapshot,
    statement: &running::Statement,
    parameters: Vec<Datum>,
) -> ExecContext {
    let now = access.now();
    let txn = access.transaction.open();
    ExecContext {
        eval: EvalContext {
            settings: access.settings.shared(),
            transaction_time: txn.map_or(now, |txn| txn.started),
            statement_time: now,
            sources: access.resources.clone(),
            cancel: statement.cancel(),
        },
        resources: Arc::clone(&access.resources),
        parameters: parameters.into(),
        snapshot,
        reads: txn.and_then(OpenTransaction::reads),
        past: PastSnapshots::default(),
        temporary: access.temporary.visible_rows(),
    }
}

/// Returns the snapshot that a statement reads. The parts of a data-modifying `WITH` share one; other statements get
/// [`newest_snapshot`].
pub(crate) fn read_snapshot(access: &mut Access) -> Result<Snapshot> {
    match access.parts.snapshot() {
        Some(snapshot) => Ok(snapshot.clone()),
        None => newest_snapshot(access),
    }
}

/// Returns whether [`wait_until_readable`] can be skipped, which is the common case.
fn is_readable(access: &Access) -> bool {
    access.database.projections().note_reader();
    access.transaction.open().is_none() && access.visibility.is_visible(&access.settings)
}

/// Waits until the projections satisfy the session's consistency level.
pub(crate) async fn wait_until_readable(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<()> {
    access.database.projections().note_reader();
    if access.transaction.open().is_some_and(|txn| txn.is_fixed() && txn.has_view()) {
        // The transaction's snapshot is already fixed.
        return Ok(());
    }
    access.visibility.wait_until_visible(&access.settings, statement).await?;
    fixed_snapshot::ensure_fixed_snapshot(access, statement).await
}

/// Like [`wait_until_readable`], for a statement that selects rows to change. It also waits for every write that the
/// node has acknowledged.
pub(crate) async fn wait_until_current(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<()> {
    access.visibility.wait_until_current(statement).await?;
    wait_until_readable(access, statement).await
}

/// Like [`wait_until_current`] followed by [`read_snapshot`], for a statement in a transaction that reads only airports.
/// The snapshot lacks the transaction's changes to other rows. Returns `None` if the statement needs the whole view.
pub(crate) async fn airports_snapshot(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<Option<Snapshot>> {
    let txn = access.transaction.open().filter(|txn| txn.base_for_airports().is_some());
    let Some(is_fixed) = txn.map(OpenTransaction::is_fixed) else { return Ok(None) };
    if access.parts.snapshot().is_some() || access.database.is_write_node() {
        return Ok(None);
    }
    access.database.projections().note_reader();
    access.visibility.wait_until_current(statement).await?;
    if !is_fixed {
        access.visibility.wait_until_visible(&access.settings, statement).await?;
    }
    let newest = access.database.shared().projections.snapshot();
    let Some(txn) = access.transaction.open_mut() else { return Ok(None) };
    txn.advance(&newest)?;
    Ok(txn.base_for_airports().cloned())
}

/// Like [`newest_snapshot`], for looking up the legs `ids`. In a transaction, the snapshot may lack its changes to other
/// rows.
pub(crate) fn legs_snapshot(access: &mut Access, ids: &[LegId]) -> Result<Snapshot> {
    let txn = access.transaction.open_mut();
    if let Some(base) = txn.and_then(|txn| txn.base_for_legs(ids.iter().copied())) {
        return Ok(base);
    }
    newest_snapshot(access)
}
