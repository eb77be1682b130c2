//! INSERT: turns the rows of a VALUES list or a query into commands, and implements ON CONFLICT.

use std::sync::Arc;

use rotabase_engine::schedule::{LegId, Refusal};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::{ExecContext, Part, evaluate};
use rotabase_queries::plan::{Expr, is_quick_expression};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::{ConflictAction, Insert, OnConflict};
use rotabase_queries::tables::command::{self, Target};
use rotabase_queries::tables::{follow_clocks, legs};
use rotabase_queries::types::Datum;
use rotabase_raft::{Decided, WriteError};

use super::airplane_rotations::{assignment_changes, keep_existing_assignment};
use super::existing_keys::drop_existing_keys;
use super::rows::{
    ChangedRow, StatementCommands, changed_twice, find_row, insert_rows, needs_time_zones,
    read_version, refuse_repeated_keys, row_key,
};
use super::submit::{
    not_written, note_maintenance_airports, submit, try_submit, warn_of_suspicious_values,
};
use super::target::{is_time_zone, target_of};
use crate::state::node::leg_ids::LegIdSource;
use crate::state::session::api::Execution;
use crate::state::session::bound::{BoundStatement, Planned};
use crate::state::session::running;
use crate::state::session::submit_error::SubmitError;
use crate::state::sqlstate;
use crate::statement::read::{
    LockedRows, advance_after_refusal, advance_before_limit, airports_snapshot, collect,
    exec_context, exec_context_on, legs_snapshot, load_past_snapshots, lock_written, locks_written,
    read_snapshot, require_latest, wait_until_current, wait_until_readable,
};
use crate::transaction::Access;
use crate::transaction::open::OpenTransaction;
use crate::transaction::{preview_versions, unique_keys};

/// Executes an INSERT.
pub(crate) async fn insert(
    access: &mut Access,
    insert: &Insert,
    bound: &Arc<BoundStatement>,
    statement: &running::Statement,
    parameters: Vec<Datum>,
) -> Result<Execution> {
    let target = target_of(&insert.table)?;
    let planned = bound.rows()?;
    let upserts =
        insert.on_conflict.as_ref().filter(|it| matches!(it.action, ConflictAction::Update { .. }));
    if needs_time_zones(target, insert) || (target == Target::Legs && upserts.is_some()) {
        access.visibility.wait_for_time_zones(statement).await?;
    }
    let requirement = Requirement::of(access, target, insert, planned);
    let mut context = match requirement.wait(access, statement).await? {
        Some(snapshot) => exec_context_on(access, snapshot, statement, parameters),
        None => exec_context(access, statement, parameters)?,
    };
    load_past_snapshots(access, &planned.instants, &mut context, statement).await?;
    let (values, context) = collect(access, planned, context, statement).await?;
    let rows = insert_rows(target, insert, values, &context)?;
    if requirement == Requirement::LegIds {
        Box::pin(wait_unless_ids_are_free(access, &rows, statement)).await?;
    }
    if let Some(conflict) = upserts {
        let upserting = upsert(access, target, insert, conflict, rows, statement, &context);
        return Box::pin(upserting).await;
    }
    let skips = insert.on_conflict.is_some();
    let mut changes = if target == Target::AirplaneRotations {
        assignment_changes(access, rows, skips)?
    } else {
        let mut changes = new_rows(access, target, insert, &rows, &context);
        if changes.as_ref().is_err_and(|error| error.state == SqlState::UNIQUE_VIOLATION)
            && Box::pin(advance_after_refusal(access, statement)).await?
        {
            changes = new_rows(access, target, insert, &rows, &context);
        }
        changes?
    };
    let mut decided =
        submit_inserts(access, target, &mut changes, skips, statement, &context.parameters).await?;
    if access.transaction.open().is_some_and(|txn| !txn.deferred().is_empty())
        && let (Some(returning), Some(version)) = (&insert.returning, target.version_column())
        && returning.reads_column(version)
    {
        let commands = changes.rows.iter().map(|row| row.change.requests.len()).sum();
        decided = Box::pin(preview_versions(access, commands, statement)).await?;
    }
    warn_of_suspicious_values(access, target, &changes);
    note_maintenance_airports(access, target, &changes, &context.snapshot);
    changes.into_execution(target, "INSERT 0", &decided, insert.returning.as_ref(), &context)
}

/// The stored data that an INSERT must see before it computes its rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Requirement {
    /// None. The statement does not wait for the projections.
    Nothing,
    /// The legs with the statement's ids, which a single node can check after computing the rows.
    LegIds,
    /// The time zones of airports, for new legs with literal values in a transaction.
    Airports,
    /// The writes that the session's consistency level requires.
    Session,
    /// The writes that any node has acknowledged, because no leader would notice outdated rows.
    Latest,
}

impl Requirement {
    fn of(access: &Access, target: Target, insert: &Insert, planned: &Planned) -> Self {
        let in_transaction = access.transaction.open().is_some();
        let returns_only = |is_plain: fn(&Expr) -> bool| {
            insert.returning.iter().flat_map(|it| &it.expressions).all(is_plain)
        };
        match insert.on_conflict.as_ref().map(|conflict| &conflict.action) {
            _ if !planned.relations.is_empty() || target == Target::AirplaneRotations => {
                Self::Latest
            }
            // A transaction decides conflicts locally, and omits the commands that changed nothing there.
            Some(_) if in_transaction => Self::Latest,
            Some(ConflictAction::Update { condition: Some(_), .. }) => Self::Latest,
            Some(ConflictAction::Nothing) if names_legs(target, insert) => Self::Latest,
            Some(_) => Self::Session,
            None if in_transaction => {
                let is_plain = target == Target::Legs
                    && planned.literal
                    && returns_only(|it| matches!(it, Expr::Column(..)));
                if is_plain { Self::Airports } else { Self::Session }
            }
            None if names_legs(target, insert) => {
                let checks_late =
                    access.database.node().is_sole_voter() && returns_only(is_quick_expression);
                if checks_late { Self::LegIds } else { Self::Session }
            }
            None if target == Target::MaintenancePeriods => Self::Session,
            None => Self::Nothing,
        }
    }

    /// Waits for the data. Returns a snapshot if the statement can use it in place of the transaction's view.
    async fn wait(
        self,
        access: &mut Access,
        statement: &running::Statement,
    ) -> Result<Option<Snapshot>> {
        if self == Self::Airports
            && let Some(snapshot) = airports_snapshot(access, statement).await?
        {
            return Ok(Some(snapshot));
        }
        if self == Self::Latest {
            require_latest(access, statement).await?;
        }
        match self {
            Self::Nothing | Self::LegIds => access.visibility.wait_if_ahead(statement).await?,
            _ if access.transaction.open().is_some() => {
                wait_until_current(access, statement).await?;
            }
            _ => wait_until_readable(access, statement).await?,
        }
        Ok(None)
    }
}

/// Waits until the projections show every acknowledged leg that has the id of one of the rows. A single node can usually
/// rule out such legs without waiting.
async fn wait_unless_ids_are_free(
    access: &mut Access,
    rows: &[Vec<Option<Datum>>],
    statement: &running::Statement,
) -> Result<()> {
    let database = &access.database;
    if rows.len() <= unique_keys::INLINE_IDS_MAX {
        let ids = rows.iter().filter_map(|row| match row[legs::ID] {
            Some(Datum::Uuid(id)) => Some(LegId(id)),
            _ => None,
        });
        let ids = ids.collect();
        let are_free = unique_keys::are_free(database, &ids);
        if matches!(statement.wait(are_free).await?, Ok(true)) {
            return Ok(());
        }
    }
    wait_until_readable(access, statement).await
}

/// Builds the commands for new rows, and handles keys that are already known to exist.
fn new_rows(
    access: &mut Access,
    target: Target,
    insert: &Insert,
    rows: &[Vec<Option<Datum>>],
    context: &ExecContext,
) -> Result<StatementCommands> {
    let is_looked_at = insert.returning.is_some() || names_legs(target, insert);
    let mut changes = insert_changes(access, target, rows, is_looked_at)?;
    let skips = insert.on_conflict.is_some();
    if names_legs(target, insert) {
        changes.leg_ids = if skips { LegIdSource::FoundFree } else { LegIdSource::Client };
        drop_known_ids(access, &mut changes, skips)?;
    }
    if skips && access.parts.are_open() {
        drop_known_keys(access, target, &mut changes, context)?;
    }
    Ok(changes)
}

/// Executes INSERT … ON CONFLICT DO UPDATE, which updates existing rows and inserts the others.
async fn upsert(
    access: &mut Access,
    target: Target,
    insert: &Insert,
    conflict: &OnConflict,
    rows: Vec<Vec<Option<Datum>>>,
    statement: &running::Statement,
    context: &ExecContext,
) -> Result<Execution> {
    if target == Target::AirplaneRotations {
        let message = "ON CONFLICT DO UPDATE is not supported for \"airplane_rotations\"";
        return Err(SqlError::unsupported(message)
            .with_detail("The only writable columns of this table are its key.")
            .with_hint("Use ON CONFLICT DO NOTHING."));
    }
    refuse_repeated_keys(target, &rows)?;
    let (mut context, mut locked) = (context.clone(), LockedRows::new());
    let mut may_be_outdated = true;
    let mut changes = loop {
        let changes = upserted_rows(access, target, &conflict.action, &rows, &context);
        if changes.is_err()
            && std::mem::take(&mut may_be_outdated)
            && advance_after_refusal(access, statement).await?
        {
            context.snapshot = read_snapshot(access)?;
            continue;
        }
        let changes = changes?;
        let again = locks_written(access)
            && lock_written(access, changes.locks(), &mut locked, &context.snapshot, statement)
                .await?;
        if !again {
            break changes;
        }
        context.snapshot = read_snapshot(access)?;
    };
    if names_legs(target, insert) {
        changes.leg_ids = LegIdSource::FoundFree;
    }
    let decided = submit(access, target, &changes, statement, &context.parameters).await?;
    warn_of_suspicious_values(access, target, &changes);
    note_maintenance_airports(access, target, &changes, &context.snapshot);
    changes.into_execution(target, "INSERT 0", &decided, insert.returning.as_ref(), &context)
}

/// Builds the commands of an upsert: an update for each existing row and an insert for each other row.
fn upserted_rows(
    access: &mut Access,
    target: Target,
    action: &ConflictAction,
    rows: &[Vec<Option<Datum>>],
    context: &ExecContext,
) -> Result<StatementCommands> {
    let ConflictAction::Update { assignments, defaulted, condition } = action else {
        return Err(SqlError::internal("ON CONFLICT DO UPDATE has no assignments"));
    };
    if assignments.iter().any(|(column, _)| is_time_zone(target, *column)) {
        access.visibility.note_time_zones();
    }
    let time_zones = context.snapshot.time_zones()?;
    let decided_legs = access.parts.decided_legs();
    let mut changes = StatementCommands::of(Vec::with_capacity(rows.len()), true);
    for row in rows {
        let inserted =
            insert_changes(access, target, std::slice::from_ref(row), true)?.rows.remove(0);
        let key = &inserted.change.row[0];
        if let (Target::Legs, Datum::Uuid(id)) = (target, key)
            && decided_legs.get(&LegId(*id)) == Some(&true)
        {
            return Err(changed_twice(target));
        }
        let Some(old) = find_row(access, target, &inserted.change.row, context)? else {
            changes.rows.push(inserted);
            continue;
        };
        if access.parts.is_changed_already(|| row_key(target, &old)) {
            return Err(changed_twice(target));
        }
        let both: Vec<Datum> = old.iter().chain(&inserted.change.row).cloned().collect();
        if let Some(condition) = condition
            && !matches!(evaluate(condition, &both, context)?, Datum::Bool(true))
        {
            if let (Some(reads), Some(first)) = (&context.reads, inserted.change.requests.first()) {
                let version = read_version(target, &old, &context.snapshot)?;
                reads.note([(first.id, version, Part::Itself)]);
            }
            continue;
        }
        let mut new = old.clone();
        for (column, value) in assignments {
            new[*column] = evaluate(value, &both, context)?;
        }
        follow_clocks(target, &old, &mut new, defaulted, &time_zones)?;
        // Require no aggregate version for a leg. Its command carries the leg as it was read, whereas a version check
        // would also fail if another leg of the aggregate changed.
        let is_versioned = access.transaction.open().is_none() && target != Target::Legs;
        let version = read_version(target, &old, &context.snapshot)?;
        let version = is_versioned.then_some(version);
        if target == Target::Airplanes {
            keep_existing_assignment(&old, &mut new, &context.snapshot)?;
        }
        let change = command::update(target, &old, &new, version)?;
        changes.rows.push(ChangedRow { change, beside: Vec::new() });
    }
    Ok(changes)
}

/// Builds the commands that insert `rows`. `is_looked_at` specifies whether the caller needs the resulting rows, for
/// example for RETURNING.
pub(super) fn insert_changes(
    access: &Access,
    target: Target,
    rows: &[Vec<Option<Datum>>],
    is_looked_at: bool,
) -> Result<StatementCommands> {
    let config = &access.database.shared().config;
    let now = config.clock.now_microseconds();
    let mut new_id = || config.random.uuid_v7(now);
    let mut changes = StatementCommands::of(Vec::with_capacity(rows.len()), false);
    for row in rows {
        let change = command::insert(target, row, is_looked_at, &mut new_id)?;
        changes.rows.push(ChangedRow { change, beside: Vec::new() });
    }
    Ok(changes)
}

/// Rejects the legs whose ids exist or occur earlier in the statement, or with `skips` leaves them out. Concurrent writes are
/// checked later ([`crate::state::node::leg_ids`]).
fn drop_known_ids(access: &mut Access, changes: &mut StatementCommands, skips: bool) -> Result<()> {
    let mut ids = Vec::with_capacity(changes.rows.len());
    for row in &changes.rows {
        let Datum::Uuid(id) = row.change.row[legs::ID] else {
            return Err(SqlError::internal("an inserted leg has no id"));
        };
        ids.push(LegId(id));
    }
    let snapshot = legs_snapshot(access, &ids)?;
    let mut kept = Vec::with_capacity(changes.rows.len());
    let reads = access.transaction.open().and_then(OpenTransaction::reads);
    let mut is_present = access.parts.decided_legs();
    for (row, id) in changes.rows.drain(..).zip(ids) {
        let in_statement = is_present.insert(id, true);
        let stored = if in_statement.is_none() { snapshot.leg(id)? } else { None };
        if !in_statement.unwrap_or(stored.is_some()) {
            kept.push(row);
        } else if !skips {
            return Err(sqlstate::refused(&Refusal::LegExists(id)));
        } else if let (Some(reads), Some(stored)) = (&reads, stored) {
            let holder = stored.owner.aggregate();
            reads.note([(holder, snapshot.version(&holder)?, Part::Leg(id))]);
        }
    }
    changes.rows = kept;
    Ok(())
}

/// Omits rows whose key already exists. Their refusal would abort the open write, which holds the reservations of the
/// statement's other parts.
fn drop_known_keys(
    access: &Access,
    target: Target,
    changes: &mut StatementCommands,
    context: &ExecContext,
) -> Result<()> {
    if target == Target::Legs {
        return Ok(());
    }
    let mut kept = Vec::with_capacity(changes.rows.len());
    for row in changes.rows.drain(..) {
        if find_row(access, target, &row.change.row, context)?.is_none() {
            kept.push(row);
        }
    }
    changes.rows = kept;
    Ok(())
}

/// Submits the commands of an INSERT. With `skips` (ON CONFLICT DO NOTHING), drops each row whose key exists and
/// retries.
pub(super) async fn submit_inserts(
    access: &mut Access,
    target: Target,
    changes: &mut StatementCommands,
    skips: bool,
    statement: &running::Statement,
    parameters: &Arc<[Datum]>,
) -> Result<Decided> {
    let has_own_keys = !matches!(target, Target::AirplaneRotations | Target::Legs);
    let commands = changes.rows.iter().map(|row| row.change.requests.len()).sum();
    advance_before_limit(access, commands, statement).await?;
    // A transaction decides its commands against this node's state, so no leader confirms a refusal.
    let mut may_be_outdated = access.transaction.open().is_some();
    loop {
        match try_submit(access, changes, statement).await {
            Ok(decided) => return Ok(decided),
            Err(SubmitError::Write(WriteError::Refused {
                request,
                refusal:
                    Refusal::AlreadyExists(_) | Refusal::LegExists(_) | Refusal::ChildExists(..),
            })) if skips => {
                let row = changes.row_of(request);
                changes.rows.remove(row);
                if changes.leg_ids.needs_check() {
                    // A concurrent statement may have inserted many of the ids. Drop them all in one pass.
                    drop_known_ids(access, changes, skips)?;
                } else if has_own_keys && changes.rows.len() > 1 {
                    Box::pin(drop_existing_keys(access, changes, statement)).await?;
                }
                access.visibility.note_concurrent_write();
            }
            Err(error) => {
                if matches!(error, SubmitError::Write(WriteError::Refused { .. }))
                    && std::mem::take(&mut may_be_outdated)
                    && Box::pin(advance_after_refusal(access, statement)).await?
                {
                    continue;
                }
                return Err(not_written(access, error, changes, target, statement, parameters));
            }
        }
    }
}

/// Returns whether the statement supplies leg ids, whose uniqueness no single aggregate can check.
fn names_legs(target: Target, insert: &Insert) -> bool {
    target == Target::Legs && insert.columns.contains(&legs::ID)
}
