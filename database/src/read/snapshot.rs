//! Which state of the schedule a statement sees: the newest that its session's consistency asks for, what its block sees,
//! or the past.

use std::sync::Arc;

use rotabase_queries::as_of::{Instant, PastSnapshots};
use rotabase_queries::error::Result;
use rotabase_queries::exec::{EvalContext, ExecContext};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::types::Datum;

use super::blocking::blocking;
use super::{instant, past};
use crate::session::access::Access;
use crate::session::running;
use crate::transaction::block::Block;

/// Waits until a query can be read as the session wants it, and makes what it has around it: the newest
/// snapshot, or that of `rotabase.as_of`, and one for each of the instants that its plan names.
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
        return exec_context(access, statement, parameters);
    }
    Box::pin(async move {
        // What anybody was told is stored had happened, whenever it is folded.
        wait_until_current(access, statement).await?;
        let mut context = exec_context(access, statement, parameters)?;
        if let Some(as_of) = as_of {
            context.snapshot = past::snapshot_as_of(access, as_of, statement).await?;
            context.reads = None;
        }
        past::look_back(access, instants, &mut context, statement).await?;
        Ok(context)
    })
    .await
}

/// What a statement has around it.
pub(crate) fn exec_context(
    access: &mut Access,
    statement: &running::Statement,
    parameters: Vec<Datum>,
) -> Result<ExecContext> {
    let snapshot = read_snapshot(access)?;
    let now = access.now();
    let block = access.transaction.block();
    Ok(ExecContext {
        eval: EvalContext {
            settings: access.settings.shared(),
            transaction_time: block.map_or(now, |block| block.started),
            statement_time: now,
            sources: access.resources.clone(),
            cancel: statement.cancel(),
        },
        resources: Arc::clone(&access.resources),
        parameters: parameters.into(),
        snapshot,
        reads: block.and_then(Block::reads),
        past: PastSnapshots::default(),
    })
}

/// What a statement reads: what the block sees or the newest state, unless it is a part of one that has begun to
/// read.
pub(crate) fn read_snapshot(access: &mut Access) -> Result<Snapshot> {
    match access.parts.snapshot() {
        Some(snapshot) => Ok(snapshot.clone()),
        None => newest_snapshot(access),
    }
}

/// The newest state or, in a block, what the block sees.
pub(crate) fn newest_snapshot(access: &mut Access) -> Result<Snapshot> {
    let newest = access.database.shared().projections.snapshot();
    if access.transaction.block().is_none() {
        return Ok(newest);
    }
    let now = access.now();
    let Some(block) = access.transaction.block_mut() else { return Ok(newest) };
    // All parts of a statement are decided on one state.
    if access.parts.snapshot().is_none() {
        block.advance(&newest)?;
    }
    block.snapshot(now)
}

/// Whether [`wait_until_readable`] has nothing to do, as mostly.
fn is_readable(access: &Access) -> bool {
    access.database.projections().note_reader();
    access.transaction.block().is_none() && access.visibility.is_shown(&access.settings)
}

/// Waits until the projections show what the session's consistency asks for.
pub(crate) async fn wait_until_readable(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<()> {
    access.database.projections().note_reader();
    if access.transaction.block().is_some_and(|block| block.is_fixed() && block.has_view()) {
        // It sees what it has seen.
        return prepare_view(access).await;
    }
    access.visibility.wait_until_shown(&access.settings, statement).await?;
    instant::begin_at_an_instant(access, statement).await?;
    prepare_view(access).await
}

/// The same before a statement that looks for rows to change: it has to find what anybody was told is there.
pub(crate) async fn wait_until_current(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<()> {
    access.visibility.wait_until_current(statement).await?;
    wait_until_readable(access, statement).await
}

/// Has a block that has written much since it last looked make its view on a thread for that.
async fn prepare_view(access: &mut Access) -> Result<()> {
    let is_far_behind = access.transaction.block().is_some_and(Block::is_far_behind);
    if access.parts.snapshot().is_some() || !is_far_behind {
        return Ok(());
    }
    let Some(mut block) = access.transaction.lend_block() else { return Ok(()) };
    let (now, newest) = (access.now(), access.database.shared().projections.snapshot());
    let (block, made) = blocking(move || {
        let made = block.advance(&newest).and_then(|()| block.snapshot(now));
        Ok((block, made.map(|_| ())))
    })
    .await?;
    access.transaction.put_back(block);
    made
}
