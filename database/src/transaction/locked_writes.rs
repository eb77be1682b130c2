//! Makes a write in a transaction wait for its rows, so that COMMIT finds no conflict on them.
//!
//! ```text
//! mark ──▶ run ──▶ lock the written rows ──▶ unchanged since the run's snapshot ──▶ result
//!           ▲                │ changed
//!           └──── rewind ◀───┘
//! ```
//!
//! Locks only grow, and a repeated run that locks no further stored row is the last. A failed run also locks its rows,
//! because their holder may remove the cause of the error.

use std::collections::BTreeSet;

use rotabase_engine::domain::OWN_PART;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{LegId, Schedule};
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::projection::Snapshot;
use rotabase_raft::{Row, RowLock, Subject};
use uuid::Uuid;

use super::StatementContext;
use super::open::OpenTransaction;
use super::row_locks::{lock_rows, read_after_locking, wait_for_writers};
use super::side_effects::SideEffects;
use crate::state::session::parts::RowsToLock;
use crate::state::session::running;

/// A statement that can run several times in one transaction.
pub(crate) trait Repeatable: Send {
    /// The statement's result.
    type Done: Send;

    /// Computes and submits the statement's commands. It calls [`note_written`] before each submission, and sends
    /// nothing to the client.
    fn run_in_transaction(
        &mut self,
        context: &mut StatementContext,
        statement: &running::StatementGuard,
    ) -> impl Future<Output = Result<Self::Done>> + Send;
}

/// Returns whether statements lock the rows that they change. This applies in an implicit transaction, which cannot be
/// recomputed if its commit finds a conflict.
pub(crate) fn locks_written(context: &StatementContext) -> bool {
    context.transaction.open().is_some_and(|txn| txn.implicit && !txn.in_scenario())
}

/// Records the aggregates and rows of commands, if the statement runs in [`lock_and_repeat`].
pub(crate) fn note_written(
    context: &mut StatementContext,
    subjects: impl FnOnce() -> Vec<Subject<Schedule>>,
) {
    let Some(written) = &mut context.parts.to_lock else { return };
    if written.base.is_none() {
        written.base = context.transaction.open().and_then(OpenTransaction::base).cloned();
    }

    for (id, part) in subjects() {
        written.aggregates.insert(id);
        written.rows.extend(part.map(|part| (id, part)));
    }
}

/// Runs a statement in the open transaction until all rows that it writes are locked and were current when it read them.
pub(crate) async fn lock_and_repeat<R: Repeatable>(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
    mut write: R,
) -> Result<R::Done> {
    let mark = open_transaction(context)?.mark();
    let before = SideEffects::save(context)?;
    let mut locked = BTreeSet::new();

    loop {
        context.parts.to_lock = Some(RowsToLock::default());
        let result = write.run_in_transaction(context, statement).await;
        let mut written = context.parts.to_lock.take().unwrap_or_default();

        let is_repeated = !locked.is_empty();
        written.rows.retain(|row| locked.insert(*row));
        if written.rows.is_empty() {
            return result;
        }
        if let Err(error) = lock(context, &written.rows, statement).await {
            context.notices.discard_since(before.notices);
            return Err(error);
        }

        // The transaction's own view cannot advance past a change to a row that it has written.
        let newest = context.database.projections().snapshot();
        let txn = open_transaction(context)?;
        if txn.is_fixed()
            || !have_changed(&written, &newest)?
            || (is_repeated && are_new(&written, &newest)?)
        {
            txn.advance_since(mark, &newest)?;
            return result;
        }

        txn.rewind(mark);
        before.restore(context)?;
    }
}

fn open_transaction(context: &mut StatementContext) -> Result<&mut OpenTransaction> {
    let txn = context.transaction.open_mut();
    txn.ok_or_else(|| SqlError::internal("a statement that locks its rows has no transaction"))
}

/// Locks rows, and waits until the node's snapshot has their latest state.
async fn lock(
    context: &mut StatementContext,
    rows: &[Row<Schedule>],
    statement: &running::StatementGuard,
) -> Result<()> {
    let locks = rows.iter().map(|row| RowLock { row: *row, shared: false }).collect();
    lock_rows(context, locks, true, statement).await?;

    // Even a free lock needs both waits, because a single statement changes its row without a lock.
    wait_for_writers(context, rows, statement).await?;
    read_after_locking(context, rows, statement).await
}

fn have_changed(written: &RowsToLock, newest: &Snapshot) -> Result<bool> {
    let Some(base) = &written.base else { return Ok(true) };
    for id in &written.aggregates {
        if newest.version(id)? != base.version(id)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns whether only the transaction has the rows. Their keys may be random, so that each run locks other ones.
fn are_new(written: &RowsToLock, newest: &Snapshot) -> Result<bool> {
    for snapshot in written.base.iter().chain([newest]) {
        for (id, part) in &written.rows {
            let is_stored = match *part {
                OWN_PART => snapshot.version(id)? != Version(0),
                leg => snapshot.leg(LegId(Uuid::from_u128(leg)))?.is_some(),
            };
            if is_stored {
                return Ok(false);
            }
        }
    }
    Ok(true)
}
