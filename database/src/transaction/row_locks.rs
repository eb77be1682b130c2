//! Takes a transaction's row locks, and limits the waits for them.

use std::collections::BTreeSet;
use std::time::Duration;

use rotabase_engine::schedule::{AggregateId, Schedule};
use rotabase_queries::catalog::setting_unit::{SettingUnit, read_integer};
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::exec::Part;
use rotabase_raft::{LockError, Row, RowLock};

use super::commit::conflict_error;
use super::concurrency::is_locking;
use crate::state::node::COMMAND_DEADLINE;
use crate::state::session::running;
use crate::state::sqlstate;
use crate::transaction::StatementContext;

/// Returns the error that ends a wait for locks: a cancellation, `statement_timeout` or `lock_timeout`.
pub(crate) async fn lock_wait_ended(
    context: &StatementContext,
    statement: &running::StatementGuard,
) -> SqlError {
    let timeout = async {
        match lock_timeout(context) {
            Some(timeout) => tokio::time::sleep(timeout).await,
            None => std::future::pending().await,
        }
    };
    statement.wait(timeout).await.map_or_else(|stopped| stopped, |()| lock_timed_out())
}

/// Locks rows for the transaction. If `waits` is false, returns the indexes of the rows that other transactions have
/// locked.
pub(crate) async fn lock_rows(
    context: &mut StatementContext,
    rows: Vec<RowLock<Schedule>>,
    waits: bool,
    statement: &running::StatementGuard,
) -> Result<Vec<usize>> {
    let timeout = lock_timeout(context);
    let held = context.transaction.row_locks(context.database.node());
    context.lock_owner.set(held.transaction());

    let locking = async {
        match timeout {
            Some(timeout) => tokio::time::timeout(timeout, held.lock(rows, waits)).await.ok(),
            None => Some(held.lock(rows, waits).await),
        }
    };
    let error = match statement.wait(locking).await {
        Ok(Some(Ok(()))) => return Ok(Vec::new()),
        Ok(Some(Err(LockError::Busy(busy)))) => return Ok(busy),
        Ok(Some(Err(error))) => refused(error),
        Ok(None) => lock_timed_out(),
        Err(stopped) => stopped,
    };
    held.stop_waiting();
    Err(error)
}

/// Waits for statements that had already changed the `locked` rows, but had not committed, when the locks were taken.
pub(crate) async fn wait_for_writers(
    context: &StatementContext,
    locked: &[Row<Schedule>],
    statement: &running::StatementGuard,
) -> Result<()> {
    let ids: BTreeSet<_> = locked.iter().map(|(id, _)| *id).collect();
    let waiting = context.database.node().wait_for_writers(ids.into_iter().collect());
    tokio::select! { biased;
        waited = waiting => match waited {
            Err(error) if is_locking(context) => Err(sqlstate::write_error(error)),
            // COMMIT still detects a change to a locked row, and an optimistic transaction may fail there with 40001.
            _ => Ok(()),
        },
        error = lock_wait_ended(context, statement) => Err(error),
    }
}

/// Records locked rows for COMMIT to check. As in PostgreSQL, fails with 40001 if the transaction has a fixed snapshot
/// in which one of them is outdated.
pub(crate) fn note_locked(
    context: &mut StatementContext,
    rows: &[(AggregateId, Part)],
) -> Result<()> {
    let Some(txn) = context.transaction.open_mut() else { return Ok(()) };
    let newest = context.database.projections().snapshot();
    txn.note_locked(rows, &newest)?.map_or(Ok(()), |found| Err(conflict_error(found, &newest)))
}

/// Returns `lock_timeout`, or `None` if it is 0.
fn lock_timeout(context: &StatementContext) -> Option<Duration> {
    let text = context.settings.get("lock_timeout").ok()?;
    let read = read_integer(text, Some(SettingUnit::Milliseconds)).ok()?;
    u64::try_from(read).ok().filter(|it| *it > 0).map(Duration::from_millis)
}

/// Waits until the session sees everything that any node has decided so far.
pub(crate) async fn read_newest(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
) -> Result<()> {
    let newest = context.database.settled_barrier();
    let newest = statement.wait(newest).await??;
    context.visibility.note_seen(&newest);
    context.visibility.wait_for(&newest, statement).await
}

/// Waits until the session sees every acknowledged write, and every decided write to `rows`, which it has just locked.
/// A former holder keeps its locks until its commit has ended, so the session also sees all of that holder's writes.
pub(crate) async fn read_after_locking(
    context: &mut StatementContext,
    rows: &[Row<Schedule>],
    statement: &running::StatementGuard,
) -> Result<()> {
    let node = context.database.node();
    let shards = rows.iter().map(|(id, _)| node.shard_of(id)).collect();
    let newest =
        statement.wait(Box::pin(node.settled_barrier_in(&shards, COMMAND_DEADLINE))).await?;
    let newest = newest.map_err(|error| context.database.barrier_error(error))?;
    context.visibility.note_seen(&newest);
    context.visibility.wait_for(&newest, statement).await
}

/// Returns error 55P03 for an expired `lock_timeout`.
fn lock_timed_out() -> SqlError {
    error!(LOCK_NOT_AVAILABLE, "canceling statement due to lock timeout")
}

/// Converts a lock error into the error for the client.
fn refused(error: LockError<Schedule>) -> SqlError {
    match error {
        LockError::Deadlock => error!(DEADLOCK_DETECTED, "deadlock detected")
            .with_detail("The transactions wait for each other's row locks.")
            .with_hint(
                "The transaction might succeed if retried. To prevent deadlocks, lock the rows \
                 first, with SELECT … ORDER BY … FOR UPDATE. Assignments and maintenance periods \
                 share the lock of their airplane.",
            ),
        LockError::Full => error!(OUT_OF_MEMORY, "out of shared memory").with_hint(
            "Too many rows are locked, or too many transactions are waiting for row locks.",
        ),
        LockError::Busy(_) => sqlstate::conflict(),
        LockError::Unreachable(error) => sqlstate::write_error(error),
    }
}
