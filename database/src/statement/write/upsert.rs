//! INSERT … ON CONFLICT DO UPDATE, which updates existing rows and inserts the others.

use std::collections::BTreeSet;

use rotabase_engine::planted::{self, Bug};
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::exec::{ExecContext, evaluate};
use rotabase_queries::plan::references::{columns, has_subquery};
use rotabase_queries::sql::{ConflictAction, Insert};
use rotabase_queries::tables::Target;
use rotabase_queries::types::Datum;

use super::earlier_parts::{CurrentRows, KeyHolder};
use super::keys::{supplies_keys, supplies_leg_ids};
use super::rows::{
    ChangedRow, StatementCommands, check_new_rows, insert_changes, read_version, row_key,
};
use super::run::WriteRun;
use crate::context::api::Execution;
use crate::node::bound::BoundStatement;
use crate::node::leg_ids::LegIdSource;
use crate::statement::read::{advance_after_refusal, read_snapshot, returned_reads};
use crate::transaction::locked_writes::{note_new_keys, note_skipped_keys, note_written};

impl WriteRun<'_> {
    /// Updates or inserts each of `rows`.
    pub(super) async fn upsert(
        &mut self,
        target: Target,
        (bound, insert): (&BoundStatement, &Insert),
        action: &ConflictAction,
        rows: Vec<Vec<Option<Datum>>>,
        exec: &ExecContext,
    ) -> Result<Execution> {
        if !target.has_updatable_values() {
            let message =
                format!("ON CONFLICT DO UPDATE is not supported for \"{}\"", target.table());
            return Err(SqlError::unsupported(message)
                .with_detail("The only writable columns of this table are its key.")
                .with_hint("Use ON CONFLICT DO NOTHING."));
        }
        refuse_repeated_keys(target, &rows)?;

        let mut exec = exec.clone();
        if self.mode.is_locking()
            && insert.returning.iter().any(|it| it.assigned.iter().any(has_subquery))
        {
            exec.reads = returned_reads(self.context);
        }
        let mut upserted = self.upserted_rows(target, action, &rows, &exec);
        if upserted.is_err() && advance_after_refusal(self.context, self.statement).await? {
            exec.snapshot = read_snapshot(self.context)?;
            upserted = self.upserted_rows(target, action, &rows, &exec);
        }
        let (mut changes, skipped) = upserted?;

        note_written(self.context, || [changes.subjects(), skipped.subjects()].concat());
        if !skipped.rows.is_empty() {
            note_skipped_keys(self.context);
        }
        if !bound.tested_versions.is_empty() {
            self.require_versions(&changes, &exec).await?;
        }
        if supplies_keys(&rows) {
            self.lock_in_autocommit(&changes).await?;
            note_new_keys(self.context, || changes.new_keys());
        }

        if supplies_leg_ids(target, insert) {
            changes.leg_ids = LegIdSource::FoundFree;
        }
        // A skipped row is locked and validated, but not written.
        self.submit_change(&skipped, false, &exec.parameters).await?;
        let decided =
            self.submit_change(&changes, bound.bound.may_overwrite(), &exec.parameters).await?;

        self.context.parts.note_written_to(target, false);
        self.report_values(&changes, &exec.snapshot);
        changes.into_execution(self.context, "INSERT 0", &decided, insert.returning.as_ref(), &exec)
    }

    /// Builds the commands of an upsert: an update for each existing row and an insert for each other row. In a
    /// transaction, also returns commands without effect for the rows that the condition skips, so that COMMIT validates them.
    fn upserted_rows(
        &mut self,
        target: Target,
        action: &ConflictAction,
        rows: &[Vec<Option<Datum>>],
        exec: &ExecContext,
    ) -> Result<(StatementCommands, StatementCommands)> {
        let ConflictAction::Update { assignments, defaulted, condition, .. } = action else {
            return Err(SqlError::internal("ON CONFLICT DO UPDATE has no assignments"));
        };
        if assignments.iter().any(|(column, _)| Some(*column) == target.rules().time_zone_column) {
            self.context.visibility.note_time_zones();
        }

        let time_zones = exec.snapshot.time_zones()?;
        let current = CurrentRows::of_keys(self.context, target, exec)?;
        let assigned: Vec<_> = assignments.iter().map(|(column, _)| *column).collect();
        let mut expressions = assignments.iter().map(|(_, value)| value).chain(condition);
        let version_column = target.version_column().filter(|_| !planted::has(Bug::VersionUnbound));
        let tests_version =
            version_column.is_some_and(|at| expressions.any(|it| columns(it).contains(&at)));

        let mut changes = StatementCommands::of(target, Vec::with_capacity(rows.len()), true);
        changes.source = Some(current.snapshot().clone());
        let mut skipped = StatementCommands::of(target, Vec::new(), true);
        for row in rows {
            let mut insertion = insert_changes(self.context, target, [row], true)?;
            let inserted = insertion.rows.remove(0);

            let old = match current.key_holder(self.context, &inserted.change.row)? {
                Some(KeyHolder::Stored(old)) => old,
                Some(KeyHolder::EarlierPart) => return Err(changed_twice(target)),
                None => {
                    check_new_rows(self.context, std::slice::from_ref(&inserted))?;
                    changes.rows.push(inserted);
                    continue;
                }
            };

            let both: Vec<Datum> = old.iter().chain(&inserted.change.row).cloned().collect();
            if let Some(condition) = condition
                && !matches!(evaluate(condition, &both, exec)?, Datum::Bool(true))
            {
                if self.mode.has_transaction() {
                    let change = current.update(self.context, &old, old.clone(), &[], None)?;
                    skipped.rows.push(ChangedRow { change, beside: Vec::new() });
                }
                continue;
            }

            self.context.parts.note_changed(|| row_key(target, &old));
            let mut new = old.clone();
            for (column, value) in assignments {
                new[*column] = evaluate(value, &both, exec)?;
            }
            (target.rules().update_zoned)(&old, &mut new, defaulted, &time_zones)?;

            let is_versioned = tests_version || self.mode.expects_versions(target);
            let version = read_version(target, &old, &exec.snapshot)?;
            let version = is_versioned.then_some(version);
            let change = current.update(self.context, &old, new, &assigned, version)?;
            changes.rows.push(ChangedRow { change, beside: Vec::new() });
        }

        changes.expect_own_versions(self.context)?;
        Ok((changes, skipped))
    }
}

/// Fails with 21000 if two rows of an upsert have the same key.
fn refuse_repeated_keys(target: Target, rows: &[Vec<Option<Datum>>]) -> Result<()> {
    let mut keys = BTreeSet::new();
    for row in rows {
        let key = row[..target.key_columns()].iter().map(|value| match value {
            Some(Datum::Text(key)) => Some(key.trim().to_ascii_uppercase()),
            Some(Datum::Uuid(id)) => Some(id.to_string()),
            _ => None,
        });
        if key.collect::<Option<Vec<_>>>().is_some_and(|key| !keys.insert(key)) {
            return Err(changed_twice(target));
        }
    }
    Ok(())
}

/// Returns error 21000 for an upsert that would change a row twice.
fn changed_twice(target: Target) -> SqlError {
    error!(CARDINALITY_VIOLATION, "ON CONFLICT DO UPDATE command cannot affect row a second time")
        .with_hint(format!(
            "No two rows of one statement can have the same key of \"{}\".",
            target.table()
        ))
}
