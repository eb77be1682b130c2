//! INSERT: turns the rows of a VALUES list or a query into commands.

use rotabase_engine::planted::{self, Bug};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::exec::ExecContext;
use rotabase_queries::plan::{Expr, is_quick_expression};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::{ConflictAction, Insert, dump};
use rotabase_queries::tables::{KeyCheck, Target};
use rotabase_queries::types::Datum;

use super::keys::{supplies_keys, supplies_leg_ids};
use super::rows::reads_outside_plan;
use super::run::WriteRun;
use crate::context::api::Execution;
use crate::node::bound::{BoundStatement, Planned};
use crate::statement::read::{
    PastReads, advance_after_refusal, base_snapshot, collect, exec_context, exec_context_on,
    load_past_snapshots, match_versions, returned_reads, wait_until_current, wait_until_readable,
};
use crate::transaction::barrier::require_latest;
use crate::transaction::locked_writes::{note_new_keys, note_skipped_keys};
use crate::transaction::{preview_versions, unique_keys};

impl WriteRun<'_> {
    /// Executes an INSERT.
    pub(super) async fn insert(
        &mut self,
        insert: &Insert,
        bound: &BoundStatement,
        parameters: Vec<Datum>,
    ) -> Result<Execution> {
        let target = Target::of_write(insert.table.schema())?;
        let planned = bound.rows()?;
        let action = insert.on_conflict.as_ref().map(|it| &it.action);
        let upserts = action.filter(|it| matches!(it, ConflictAction::Update { .. }));
        if needs_time_zones(target, insert)
            || (upserts.is_some() && target.rules().reads_time_zones())
        {
            self.context.visibility.wait_for_time_zones(self.statement).await?;
        }

        let requirement = Requirement::of(self, target, insert, planned);
        let mut exec = match requirement.wait(self).await? {
            Some(snapshot) => exec_context_on(self.context, snapshot, self.statement, parameters),
            None => exec_context(self.context, self.statement, parameters)?,
        };
        if self.mode.is_locking() && !planned.literal && returns_input(target, insert) {
            exec.reads = returned_reads(self.context);
        }
        let past = PastReads::of_write(&bound.bound, planned);
        load_past_snapshots(self.context, past, &mut exec, self.statement).await?;

        match_versions(&mut exec, bound);
        // Reusing `exec` keeps the future small.
        let values;
        (values, exec) = collect(self.context, planned, exec, self.statement).await?;
        let mut rows = insert_rows(target, insert, values, &exec)?;

        if let Some(action) = upserts {
            return Box::pin(self.upsert(target, (bound, insert), action, rows, &exec)).await;
        }

        let skips = insert.on_conflict.is_some();
        if !skips && self.may_catch_duplicate(target, &rows) {
            Box::pin(self.wait_for_key(target, &rows, &mut exec)).await?;
        }

        let (given, locks_keys) = (rows.len(), skips && supplies_keys(&rows));
        let mut changes = {
            let mut changes = self.new_rows(target, insert, &mut rows, &exec);
            if changes.as_ref().is_err_and(|error| error.state == SqlState::UNIQUE_VIOLATION)
                && Box::pin(requirement.catch_up(self)).await?
            {
                changes = self.new_rows(target, insert, &mut rows, &exec);
            }
            changes?
        };

        if !bound.tested_versions.is_empty() {
            Box::pin(self.require_versions(&changes, &exec)).await?;
        }
        if locks_keys {
            self.lock_in_autocommit(&changes).await?;
        }
        let decided = self.submit_inserts(&mut changes, skips, &exec.parameters).await;
        if locks_keys && self.mode.is_locking() {
            // The submission has dropped the rows with existing keys, which need no lock.
            note_new_keys(self.context, || changes.new_keys());
        }

        if changes.rows.len() < given {
            note_skipped_keys(self.context);
        }

        let is_violation = |error: &SqlError| {
            matches!(error.state, SqlState::EXCLUSION_VIOLATION | SqlState::FOREIGN_KEY_VIOLATION)
        };
        if requirement == Requirement::LegIds && decided.as_ref().is_err_and(is_violation) {
            // As in PostgreSQL, a duplicate id takes precedence. The snapshot may have lacked its leg.
            Box::pin(requirement.catch_up(self)).await?;
            self.drop_known_ids(&mut changes, false)?;
        }

        let mut decided = decided?;
        if self.context.transaction.open().is_some_and(|txn| !txn.deferred().is_empty())
            && let (Some(returning), Some(version)) = (&insert.returning, target.version_column())
            && returning.reads_column(version)
        {
            let commands = changes.rows.iter().map(|row| row.change.requests.len()).sum();
            decided = Box::pin(preview_versions(self.context, commands, self.statement)).await?;
        }

        self.context.parts.note_written_to(target, false);
        self.report_values(&changes, &exec.snapshot);
        changes.into_execution(self.context, "INSERT 0", &decided, insert.returning.as_ref(), &exec)
    }
}

/// Returns whether RETURNING shows a value of the INSERT's query, directly or through an assignment from `excluded`.
fn returns_input(target: Target, insert: &Insert) -> bool {
    let Some(returning) = &insert.returning else { return false };
    let shows = |at: usize| returning.source_columns().any(|it| it == target.columns().len() + at);
    insert.columns.iter().any(|&at| returning.reads_column(at) || shows(at))
}

/// Returns whether an INSERT may have to derive UTC offsets from airport time zones.
pub(super) fn needs_time_zones(target: Target, insert: &Insert) -> bool {
    let mut zoned = target.rules().zoned_columns.iter();
    zoned.any(|column| !insert.columns.contains(column) || !insert.defaulted.is_empty())
}

/// Builds the table rows of an INSERT from its values, and derives missing UTC offsets from airport time zones.
pub(super) fn insert_rows(
    target: Target,
    insert: &Insert,
    values: Vec<Vec<Datum>>,
    exec: &ExecContext,
) -> Result<Vec<Vec<Option<Datum>>>> {
    let rows = values.into_iter().map(|values| insert_row(target, &insert.columns, values, exec));
    let mut rows = rows.collect::<Result<Vec<_>>>()?;
    for (row, column) in &insert.defaulted {
        if let Some(row) = rows.get_mut(*row) {
            row[*column] = None;
        }
    }
    if needs_time_zones(target, insert) {
        let time_zones = exec.snapshot.time_zones()?;
        for row in &mut rows {
            (target.rules().fill_zoned)(row, &time_zones)?;
        }
    }
    Ok(rows)
}

/// Maps values from the statement's column order to the table's. Omitted columns are `None`.
fn insert_row(
    target: Target,
    columns: &[usize],
    values: Vec<Datum>,
    exec: &ExecContext,
) -> Result<Vec<Option<Datum>>> {
    let mut row = vec![None; target.columns().len()];
    for (column, value) in columns.iter().zip(values) {
        if !target.insertable(*column) {
            if target.begins_with(*column, &value) || dump::is_restoring(&exec.eval.settings) {
                continue;
            }
            let name = target.columns()[*column];
            return Err(error!(
                GENERATED_ALWAYS,
                "cannot insert a non-DEFAULT value into column \"{name}\""
            )
            .with_detail(format!("Column \"{name}\" is a generated column.")));
        }
        row[*column] = Some(value);
    }
    Ok(row)
}

/// The stored data that an INSERT must see before it computes its rows.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Requirement {
    /// None. The statement does not wait for the projections.
    Nothing,
    /// Nothing, unless the statement fails. The write path checks its leg ids without waiting for the projections.
    LegIds,
    /// The transaction's snapshot without its own events, for literal values. Some tables also need its airports.
    Base { reads_airports: bool },
    /// The writes that this node has acknowledged.
    Session,
    /// The writes that any node has acknowledged, because no leader would notice outdated rows.
    Latest,
}

impl Requirement {
    fn of(run: &WriteRun<'_>, target: Target, insert: &Insert, planned: &Planned) -> Self {
        let (rules, in_transaction) = (target.rules(), run.mode.has_transaction());
        let has_leg_ids = supplies_leg_ids(target, insert);
        let returns_only = |is_plain: fn(&Expr) -> bool| {
            insert.returning.iter().flat_map(|it| &it.expressions).all(is_plain)
        };
        let on_conflict = insert.on_conflict.as_ref().map(|conflict| &conflict.action);
        let skips_locally = run.mode.has_open_write()
            && rules.key_check == KeyCheck::Aggregate
            && !planted::has(Bug::WritesTrustLocalRows);

        match on_conflict {
            _ if reads_outside_plan(insert.returning.as_ref(), on_conflict) => Self::Latest,
            _ if !planned.relations.is_empty() || rules.key_check == KeyCheck::Snapshot => {
                Self::Latest
            }
            // A transaction decides conflicts locally. One that locks the keys gets their current state with the locks,
            // unless a leg with that id can be in another shard.
            Some(_) if in_transaction => {
                let spans_shards = has_leg_ids && run.context.database.node().shards() > 1;
                if run.mode.is_locking() && !spans_shards { Self::Session } else { Self::Latest }
            }
            Some(ConflictAction::Update { condition: Some(_), .. }) => Self::Latest,
            // The leg with a given id can be in another aggregate than the one that gets the command.
            Some(_) if has_leg_ids => Self::Latest,
            // No leader gets a command for a row that `drop_known_keys` omits.
            Some(ConflictAction::Nothing) if skips_locally => Self::Latest,
            // Each row has a command, which the leader rejects if the row was read in an outdated state.
            Some(_) => Self::Session,
            None if in_transaction => {
                let is_plain = planned.literal && returns_only(|it| matches!(it, Expr::Column(..)));
                let reads_airports = rules.checks_airports || rules.reads_time_zones();
                if is_plain { Self::Base { reads_airports } } else { Self::Session }
            }
            None if has_leg_ids => {
                let database = &run.context.database;
                let checks_late =
                    database.node().is_sole_voter() || unique_keys::leader_checks_keys(database);
                if checks_late && returns_only(is_quick_expression) {
                    Self::LegIds
                } else {
                    Self::Session
                }
            }
            None if rules.checks_airports => Self::Session,
            None => Self::Nothing,
        }
    }

    /// Waits for the data. Returns a snapshot if the statement can use it in place of the transaction's view.
    async fn wait(self, run: &mut WriteRun<'_>) -> Result<Option<Snapshot>> {
        if self == Self::Latest {
            require_latest(run.context, run.statement).await?;
        }

        if let Self::Base { reads_airports } = self
            && let Some(snapshot) =
                base_snapshot(run.context, reads_airports, run.statement).await?
        {
            return Ok(Some(snapshot));
        }
        if matches!(self, Self::Nothing | Self::LegIds) {
            run.context.visibility.wait_if_ahead(run.statement).await?;
        } else if run.mode.has_transaction() {
            wait_until_current(run.context, run.statement).await?;
        } else {
            wait_until_readable(run.context, run.statement).await?;
        }
        Ok(None)
    }

    /// Waits for newer data after the statement has found one of its keys. Returns whether the key may be free there.
    async fn catch_up(self, run: &mut WriteRun<'_>) -> Result<bool> {
        if self == Self::LegIds {
            require_latest(run.context, run.statement).await?;
            return wait_until_readable(run.context, run.statement).await.map(|()| true);
        }
        advance_after_refusal(run.context, run.statement).await
    }
}
