//! Row locks: `SELECT … FOR UPDATE`, `FOR SHARE` and the locks of pipelined writes.
//!
//! As in PostgreSQL, a session that finds a row locked waits and then reads the row again. The shard leaders keep the
//! locks ([`rotabase_raft::HeldRows`]) until the transaction ends. A lock can be lost with its leader, so COMMIT also
//! checks that no other transaction has changed a locked row.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_engine::schedule::{LegId, Schedule};
use rotabase_queries::error::{Result, bail};
use rotabase_queries::exec::{Batch, Part, RowKeys};
use rotabase_queries::projection::{Snapshot, child_part};
use rotabase_queries::sql::{Bound, BoundQuery, LockWait, LockedTable, RowLocking};
use rotabase_queries::tables::{Target, child_key};
use rotabase_queries::types::Datum;
use rotabase_raft::{Row, RowLock};
use uuid::Uuid;

use super::past::load_past_snapshots;
use super::query::collect;
use super::snapshot::{exec_context, read_snapshot, wait_until_current};
use super::write_input::WriteInput;
use crate::state::session::api::{Execution, RowsTag};
use crate::state::session::bound::{BoundStatement, Planned};
use crate::state::session::result_memory::ResultMemory;
use crate::state::session::running;
use crate::statement::bind::plan_part;
use crate::transaction::StatementContext;
use crate::transaction::check_writable;
use crate::transaction::open::OpenTransaction;
use crate::transaction::row_locks::{lock_rows, lock_wait_ended, read_after_locking, read_newest};

/// The rows that a statement has locked.
pub(crate) type LockedRows = BTreeSet<Row<Schedule>>;

/// The rows that a query has locked, each with whether the lock is shared.
type HeldLocks = BTreeSet<(Row<Schedule>, bool)>;

/// A lock that a query needs, with the index of the row's table in the locking clause and the row's key.
struct WantedLock {
    lock: RowLock<Schedule>,
    table: usize,
    key: Datum,
}

/// Executes a query with a locking clause.
pub(crate) async fn query_locking(
    context: &mut StatementContext,
    locking: &RowLocking,
    bound: &Arc<BoundStatement>,
    statement: &running::StatementGuard,
    parameters: &[Datum],
) -> Result<Execution> {
    let own_plan = bound.rows_to_lock.as_deref();
    let rows = lock_and_read(context, locking, own_plan, bound, statement, parameters).await;
    if context.transaction.open().is_none() {
        // Outside a transaction, the locks end with the statement.
        context.transaction.unlock_rows();
    }
    let mut batch = Batch { width: locking.visible, rows: 0, values: Vec::new() };
    for mut row in rows? {
        row.truncate(locking.visible);
        batch.values.extend(row);
        batch.rows += 1;
    }
    let columns = bound.bound.columns().unwrap_or_else(|| Arc::from([]));
    let mut memory = ResultMemory::new(&context.resources.memory_pool);
    memory.grow(batch.bytes())?;
    Ok(Execution::Rows(memory.into_rows(columns, RowsTag::Counted("SELECT"), batch)))
}

/// Runs the locking queries inside a statement, and returns the statement with their rows in their place.
pub(crate) async fn run_locking_queries(
    context: &mut StatementContext,
    bound: &Arc<BoundStatement>,
    statement: &running::StatementGuard,
    parameters: &[Datum],
) -> Result<Arc<BoundStatement>> {
    let mut resolved = bound.bound.clone();
    let locking = async {
        while let Some((id, locking)) = resolved.next_locking_query()? {
            statement.check()?;
            let rows = lock_and_read(context, &locking, None, bound, statement, parameters).await?;
            resolved.resolve_locking_query(id, &rows);
        }
        Ok(())
    };
    let locked: Result<()> = locking.await;
    if context.transaction.open().is_none() {
        // Without an open transaction the statement writes nothing, so its locks can be released now.
        context.transaction.unlock_rows();
    }
    locked?;
    plan_part(context, bound, statement, resolved).await
}

/// Reads rows and locks them, and repeats until every row read is locked and unchanged. Only a clause at the top of a
/// statement has its `own_plan` already.
async fn lock_and_read(
    context: &mut StatementContext,
    locking: &RowLocking,
    own_plan: Option<&Planned>,
    bound: &Arc<BoundStatement>,
    statement: &running::StatementGuard,
    parameters: &[Datum],
) -> Result<Vec<Vec<Datum>>> {
    for table in &locking.tables {
        check_writable(
            context,
            if table.shared { "SELECT FOR SHARE" } else { "SELECT FOR UPDATE" },
        )?;
    }
    let mut others: Vec<Vec<Datum>> = vec![Vec::new(); locking.tables.len()];
    let (mut locked, mut input) = (HeldLocks::new(), WriteInput::new(context));
    loop {
        let replanned;
        let planned = if let Some(plan) = own_plan.filter(|_| others.iter().all(Vec::is_empty)) {
            plan
        } else {
            let plan = locking.plan_without(&others);
            let parts = BoundQuery { plan, parameters: Vec::new(), locks: None, locking: None };
            replanned = plan_part(context, bound, statement, Bound::Query(parts)).await?;
            replanned.rows()?
        };
        input.wait(context, planned, statement).await?;
        let mut exec = exec_context(context, statement, parameters.to_vec())?;
        load_past_snapshots(context, &planned.instants, &mut exec, statement).await?;
        if !context.transaction.open().is_some_and(OpenTransaction::is_fixed) {
            // Do not record the reads of this scan. Only the returned rows count as read, and only once they are
            // locked.
            exec.reads = None;
        }
        let selected = collect(context, planned, exec, statement).await;
        let found = selected.as_ref().ok().map(|(rows, exec)| (rows.len(), exec));
        if input.must_repeat(planned, found)? {
            continue;
        }
        let (rows, exec) = selected?;
        let wanted = rows_to_lock(&locking.tables, &rows, &locked)?;
        if wanted.is_empty() {
            note_locked(context, bound, &locking.tables, &rows, &exec.snapshot)?;
            return Ok(rows);
        }
        let skipped = take_locks(context, &locking.tables, &wanted, statement).await?;
        for row in &skipped {
            others[row.table].push(row.key.clone());
        }
        if skipped.is_empty() {
            locked.extend(wanted.iter().map(|wanted| (wanted.lock.row, wanted.lock.shared)));
            let new: Vec<_> = wanted.iter().map(|wanted| wanted.lock.row).collect();
            read_after_locking(context, &new, statement).await?;
            if !have_changed(context, locked.iter().map(|(row, _)| row), &exec.snapshot)? {
                note_locked(context, bound, &locking.tables, &rows, &exec.snapshot)?;
                return Ok(rows);
            }
        }
    }
}

/// Takes each lock with the [`LockWait`] of its table, or returns the rows to skip. `SKIP LOCKED` comes first, so that a
/// skipped row causes neither an error nor a wait.
async fn take_locks<'w>(
    context: &mut StatementContext,
    tables: &[LockedTable],
    wanted: &'w [WantedLock],
    statement: &running::StatementGuard,
) -> Result<Vec<&'w WantedLock>> {
    for wait in [LockWait::Skip, LockWait::Fail, LockWait::Wait] {
        let group: Vec<_> = wanted.iter().filter(|it| tables[it.table].wait == wait).collect();
        if group.is_empty() {
            continue;
        }
        let locks = group.iter().map(|wanted| wanted.lock.clone()).collect();
        let busy = lock_rows(context, locks, wait == LockWait::Wait, statement).await?;
        match (busy.first(), wait) {
            (Some(first), LockWait::Fail) => {
                let table = tables[group[*first].table].target.table();
                bail!(LOCK_NOT_AVAILABLE, "could not obtain lock on row in relation \"{table}\"");
            }
            (Some(_), _) => return Ok(busy.iter().map(|number| group[*number]).collect()),
            (None, LockWait::Wait) => wait_for_writers(context, &group, statement).await?,
            (None, _) => {}
        }
    }
    Ok(Vec::new())
}

/// Waits for statements that had already changed the `locked` rows, but had not committed, when the locks were taken.
async fn wait_for_writers(
    context: &StatementContext,
    locked: &[&WantedLock],
    statement: &running::StatementGuard,
) -> Result<()> {
    let ids: BTreeSet<_> = locked.iter().map(|wanted| wanted.lock.row.0).collect();
    let waiting = context.database.node().wait_for_writers(ids.into_iter().collect());
    tokio::select! { biased;
        // Ignore a failed wait, because COMMIT still detects a concurrent change to a locked row.
        _ = waiting => Ok(()),
        error = lock_wait_ended(context, statement) => Err(error),
    }
}

/// Records locked rows with the versions at which they were read, for COMMIT to check.
fn note_locked(
    context: &StatementContext,
    bound: &BoundStatement,
    tables: &[LockedTable],
    rows: &[Vec<Datum>],
    snapshot: &Snapshot,
) -> Result<()> {
    let Some(txn) = context.transaction.open() else { return Ok(()) };
    let (mut locked, mut returned) = (Vec::with_capacity(rows.len()), RowKeys::default());
    for values in rows {
        for table in tables {
            let Some((id, part)) = table.row(values)? else { continue };
            let part = match table.target {
                Target::Legs => Part::Leg(LegId(Uuid::from_u128(part))),
                _ => Part::Itself,
            };
            locked.push((id, snapshot.version(&id)?, part));
            if !bound.bound.writes() {
                returned.insert(id, child_of(table, values).map_or(part, Part::Leg));
            }
        }
    }
    txn.note_locked(locked, &returned);
    Ok(())
}

/// Returns the id of a row that shares the lock of its airplane or airport.
fn child_of(table: &LockedTable, row: &[Datum]) -> Option<LegId> {
    match (table.target, table.keys(row)) {
        (Target::AirplaneRotations, [_, Datum::Uuid(rotation), ..]) => Some(LegId(*rotation)),
        (target, keys) => child_key(target, keys).map(|(_, key)| child_part(key)),
    }
}

/// Returns whether the running statement locks the rows that it changes. This applies in an implicit transaction, which
/// cannot be recomputed if its commit finds a conflict. It is limited to single nodes, because each lock would cost a
/// round trip in a cluster.
pub(crate) fn locks_written(context: &StatementContext) -> bool {
    context.transaction.open().is_some_and(|txn| txn.implicit && !txn.in_scenario())
        && context.parts.snapshot().is_none()
        && context.database.shared().is_single_node()
}

/// Locks the rows that a statement changes. Returns `true` if they have changed since the snapshot `before`, in which
/// case the statement must be recomputed.
pub(crate) async fn lock_written(
    context: &mut StatementContext,
    written: Vec<RowLock<Schedule>>,
    locked: &mut LockedRows,
    before: &Snapshot,
    statement: &running::StatementGuard,
) -> Result<bool> {
    let is_new = |lock: &RowLock<Schedule>| locked.insert(lock.row);
    let wanted: Vec<_> = written.into_iter().filter(is_new).collect();
    if wanted.is_empty() {
        return Ok(false);
    }
    if lock_rows(context, wanted.clone(), false, statement).await?.is_empty() {
        wait_until_current(context, statement).await?;
    } else {
        lock_rows(context, wanted, true, statement).await?;
        read_newest(context, statement).await?;
    }
    have_changed(context, locked.iter(), before)
}

/// Returns whether the aggregate of any of `rows` has changed since the snapshot `before`.
fn have_changed<'r>(
    context: &mut StatementContext,
    rows: impl Iterator<Item = &'r Row<Schedule>>,
    before: &Snapshot,
) -> Result<bool> {
    let now = read_snapshot(context)?;
    for (aggregate, _) in rows {
        if now.version(aggregate)? != before.version(aggregate)? {
            return Ok(true);
        }
    }
    Ok(false)
}

/// Returns the locks that `rows` need and that are not in `locked` yet.
fn rows_to_lock(
    tables: &[LockedTable],
    rows: &[Vec<Datum>],
    locked: &HeldLocks,
) -> Result<Vec<WantedLock>> {
    let (mut wanted, mut seen) = (Vec::new(), BTreeSet::new());
    for values in rows {
        for (index, table) in tables.iter().enumerate() {
            let Some(row) = table.row(values)? else { continue };
            // A self-join can need one row in several modes.
            if !locked.contains(&(row, table.shared))
                && seen.insert((row, table.shared, table.wait))
            {
                let lock = RowLock { row, shared: table.shared };
                wanted.push(WantedLock { lock, table: index, key: table.key(values).clone() });
            }
        }
    }
    Ok(wanted)
}
