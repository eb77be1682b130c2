//! UPDATE and DELETE: turns the selected rows into commands, each of which carries the state that it was computed from.

use std::sync::Arc;

use rotabase_engine::position::Version;
use rotabase_engine::schedule::Command;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::{ExecContext, evaluate};
use rotabase_queries::plan::Expr;
use rotabase_queries::plan::references::has_subquery;
use rotabase_queries::projection::TimeZones;
use rotabase_queries::sql::{Bound, Delete, Returning, Update};
use rotabase_queries::tables::{KeyCheck, Target};
use rotabase_queries::types::Datum;
use rotabase_raft::offload;

use super::earlier_parts::CurrentRows;
use super::rows::{ChangedRow, StatementCommands, read_version, reads_outside_plan, row_key};
use super::run::WriteRun;
use crate::context::api::Execution;
use crate::node::bound::BoundStatement;
use crate::statement::read::{
    PastReads, WriteInput, collect, exec_context, leg_lookup_context, load_past_snapshots,
    match_versions, returned_reads,
};
use crate::transaction::StatementContext;
use crate::transaction::locked_writes::note_written;

/// An UPDATE or a DELETE.
struct UpdateOrDelete<'a> {
    target: Target,
    /// `None` for a DELETE.
    update: Option<&'a Update>,
    expected_version: Option<&'a Expr>,
    returning: Option<&'a Returning>,
    reads_derived: bool,
}

impl<'a> UpdateOrDelete<'a> {
    fn of(bound: &'a Bound) -> Result<Self> {
        let (Bound::Update(Update { table, expected_version, reads_derived, .. })
        | Bound::Delete(Delete { table, expected_version, reads_derived, .. })) = bound
        else {
            return Err(SqlError::internal("statement is neither UPDATE nor DELETE"));
        };
        Ok(Self {
            target: Target::of_write(table.schema())?,
            update: if let Bound::Update(update) = bound { Some(update) } else { None },
            expected_version: expected_version.as_ref(),
            returning: bound.returning(),
            reads_derived: *reads_derived,
        })
    }

    fn detaches_rows(&self) -> bool {
        self.update.is_none() && self.target.rules().delete_detaches_rows
    }

    /// Returns whether the statement sets or removes the time zones of airports.
    fn writes_time_zones(&self) -> bool {
        let is_written = |column| self.update.is_none_or(|it| it.columns.contains(&column));
        self.target.rules().time_zone_column.is_some_and(is_written)
    }

    /// Returns whether the keys are leg ids, and RETURNING is absent or reads no other rows.
    fn reads_only_own_legs(&self) -> bool {
        let mut returned = self.returning.into_iter().flat_map(|it| &it.expressions);
        self.target.rules().key_check == KeyCheck::KeyLocks
            && returned.all(|it| matches!(it, Expr::Column(..)))
    }

    /// Returns whether RETURNING shows columns of joined tables, or values that were assigned from other rows.
    fn returns_other_rows(&self) -> bool {
        let width = self.target.columns().len();
        self.returning.is_some_and(|it| {
            it.assigned.iter().any(has_subquery) || it.source_columns().any(|at| at >= width)
        })
    }

    /// Builds the commands for one row of the statement's plan.
    fn row(
        &self,
        context: &StatementContext,
        row: &[Datum],
        expected: Option<Version>,
        (current, time_zones): (&CurrentRows<'_>, &TimeZones),
    ) -> Result<ChangedRow> {
        let (old, rest) = row.split_at(self.target.columns().len());
        let Some(update) = self.update else {
            let change = current.delete(context, old, expected)?;
            return Ok(ChangedRow { change, beside: rest.to_vec() });
        };

        let (beside, values) = rest.split_at(rest.len() - update.columns.len());
        let mut new = old.to_vec();
        for (column, value) in update.columns.iter().zip(values) {
            new[*column] = value.clone();
        }
        (self.target.rules().update_zoned)(old, &mut new, &update.defaulted, time_zones)?;

        let change = current.update(context, old, new, &update.columns, expected)?;
        Ok(ChangedRow { change, beside: beside.to_vec() })
    }
}

impl WriteRun<'_> {
    /// Executes an UPDATE or a DELETE.
    pub(super) async fn update_or_delete(
        &mut self,
        bound: &BoundStatement,
        mut parameters: Vec<Datum>,
    ) -> Result<Execution> {
        let work = UpdateOrDelete::of(&bound.bound)?;
        if work.detaches_rows() {
            // A rotation needs commands for all its legs, so the number of rows does not bound the work.
            offload::rest().await;
        }

        if work.update.is_some() && work.target.rules().reads_time_zones() {
            self.context.visibility.wait_for_time_zones(self.statement).await?;
        }
        if work.writes_time_zones() {
            self.context.visibility.note_time_zones();
        }

        let planned = bound.rows()?;
        // A transaction learns of an outdated row only at COMMIT, unless it locks the row and reads it again. The lock
        // of a rotation does not reveal new assignments, because they leave its version unchanged.
        let learns_late =
            self.mode.has_transaction() && (!self.mode.locks_rows() || work.detaches_rows());
        let mut input = WriteInput::new(self.context, self.statement);
        if input == WriteInput::Local
            && (learns_late || work.reads_derived || reads_outside_plan(work.returning, None))
        {
            input = WriteInput::Insufficient;
        }

        let (changes, exec) = loop {
            input.wait(self.context, planned, self.statement).await?;
            let mut exec = match &planned.keys {
                Some(keys) if work.reads_only_own_legs() => {
                    leg_lookup_context(self.context, keys, self.statement, parameters)?
                }
                _ => exec_context(self.context, self.statement, parameters)?,
            };
            if self.mode.is_locking() && work.returns_other_rows() {
                exec.reads = returned_reads(self.context);
            }
            let past = PastReads::of_write(&bound.bound, planned);
            load_past_snapshots(self.context, past, &mut exec, self.statement).await?;

            match_versions(&mut exec, bound);
            let given = Arc::clone(&exec.parameters);
            let selected = collect(self.context, planned, exec, self.statement)
                .await
                .and_then(|(rows, exec)| Ok((self.changed_rows(&work, rows, &exec)?, exec)));
            let found = selected.as_ref().ok().map(|((changes, _), it)| (changes.rows.len(), it));
            if input.must_repeat(planned, found)? {
                parameters = given.to_vec();
                continue;
            }

            let ((changes, is_behind), exec) =
                selected.map_err(|error| self.statement.explain(error))?;
            if is_behind {
                return Err(self.request_recomputation(changes.subjects(), &exec.parameters));
            }
            break (changes, exec);
        };

        note_written(self.context, || changes.subjects());
        if !bound.tested_versions.is_empty() {
            Box::pin(self.require_versions(&changes, &exec)).await?;
        }

        let decided =
            self.submit_change(&changes, bound.bound.may_overwrite(), &exec.parameters).await?;
        if !changes.rows.is_empty() {
            self.context.parts.note_written_to(work.target, work.update.is_none());
        }

        if work.update.is_none() {
            self.report_open_legs(&changes);
            return changes.into_execution(self.context, "DELETE", &decided, work.returning, &exec);
        }
        self.report_values(&changes, &exec.snapshot);
        changes.into_execution(self.context, "UPDATE", &decided, work.returning, &exec)
    }

    /// Raises a notice with the number of legs that became open because their rotation was deleted.
    fn report_open_legs(&mut self, changes: &StatementCommands) {
        let commands = changes.rows.iter().flat_map(|row| &row.change.requests);
        let opened = commands.filter(|it| matches!(it.command, Command::ScheduleOpenLeg(_)));
        let message = match opened.count() {
            0 => return,
            1 => "1 leg is now open".to_owned(),
            legs => format!("{legs} legs are now open"),
        };
        self.context.notices.add_all(&[SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message)]);
    }

    /// Builds the commands for the rows of the statement's plan. Also returns whether the statement requires a newer
    /// version of some row than the snapshot has, in which case it must be recomputed.
    fn changed_rows(
        &mut self,
        work: &UpdateOrDelete<'_>,
        rows: Vec<Vec<Datum>>,
        exec: &ExecContext,
    ) -> Result<(StatementCommands, bool)> {
        let target = work.target;
        let wanted = work.expected_version.map(|it| evaluate_version(it, exec)).transpose()?;
        if rows.is_empty() {
            return Ok((StatementCommands::of(target, Vec::new(), true), false));
        }

        let current = CurrentRows::new(self.context, target, work.detaches_rows(), exec)?;
        let time_zones = exec.snapshot.time_zones()?;
        let state = (&current, &time_zones);
        // A transaction is validated at commit, and reserved aggregates cannot change. In both cases the version read
        // counts as the latest.
        let is_newest = self.context.parts.hold().unwrap_or(self.mode.has_transaction());

        let mut changes = StatementCommands::of(target, Vec::with_capacity(rows.len()), true);
        changes.source = Some(current.snapshot().clone());
        let mut is_behind = false;
        for row in rows {
            exec.eval.cancel.check()?;

            let read = read_version(target, &row, &exec.snapshot)?;
            let expected = match wanted {
                Some(None) => continue,
                Some(Some(version)) if version < read || (version > read && is_newest) => continue,
                Some(version) => version,
                None => self.mode.expects_versions(target).then_some(read),
            };
            // As in PostgreSQL, only the first of a statement's parts changes a row.
            if self.context.parts.has_changed(|| row_key(target, &row)) {
                continue;
            }
            self.context.parts.note_changed(|| row_key(target, &row));

            if let Some((update, txn)) = work.update.zip(self.context.transaction.open_mut()) {
                txn.note_assigned(target, || row_key(target, &row).1, &update.columns);
            }

            is_behind |= expected.is_some_and(|expected| expected > read);
            let mut changed = work.row(self.context, &row, expected, state)?;

            if work.returning.is_none() {
                // Only RETURNING reads the resulting row, which is larger than its commands.
                changed.change.row = Vec::new();
            }
            changes.rows.push(changed);
        }

        if work.update.is_some() && target.rules().key_check == KeyCheck::Snapshot {
            self.check_moves(&mut changes, exec)?;
        }

        changes.expect_own_versions(self.context)?;

        // Removals cannot make legs overlap, so a DELETE keeps the order of its rows.
        if work.update.is_some() {
            changes.arrange();
        }
        Ok((changes, is_behind))
    }
}

/// Evaluates the version that a WHERE clause requires. Returns `None` if no version can equal it, as for NULL.
fn evaluate_version(expression: &Expr, exec: &ExecContext) -> Result<Option<Version>> {
    let value = match evaluate(expression, &[], exec)? {
        Datum::Int8(value) => value,
        Datum::Int4(value) => i64::from(value),
        Datum::Int2(value) => i64::from(value),
        _ => return Ok(None),
    };
    Ok(u64::try_from(value).ok().map(Version))
}
