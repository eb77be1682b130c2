//! Hands the rows' commands of an INSERT, UPDATE or DELETE to the write path, and reports its failures and warnings.

use std::sync::Arc;

use rotabase_engine::schedule::{Refusal, Schedule};
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::tables::Target;
use rotabase_queries::types::Datum;
use rotabase_raft::{Decided, Subject, WriteError};

use super::rows::StatementCommands;
use super::run::WriteRun;
use crate::context::api::Severity;
use crate::context::parts::Recomputation;
use crate::context::submit_error::SubmitError;
use crate::node::sqlstate;
use crate::statement::copy::{MaintenanceAirports, SuspiciousLegs};
use crate::transaction::open::OpenTransaction;
use crate::transaction::{self, Commands, WriteMode, is_confirmed, resubmit};

impl WriteRun<'_> {
    /// Submits changes of stored rows, and converts a failure into a SQL error. Unless they `may_overwrite` a change, a
    /// transaction need not have read current values there.
    pub(super) async fn submit_change(
        &mut self,
        changes: &StatementCommands,
        may_overwrite: bool,
        parameters: &Arc<[Datum]>,
    ) -> Result<Decided> {
        let mark =
            self.context.transaction.open().filter(|_| !may_overwrite).map(OpenTransaction::mark);
        let mut submitted = self.try_submit(changes).await;
        if changes.target.rules().commands_carry_row
            && matches!(submitted, Err(SubmitError::Write(WriteError::Conflict)))
        {
            let commands = self.commands_of(changes);
            submitted = Box::pin(resubmit(self.context, commands, self.statement)).await;
        }

        let decided = match submitted {
            Ok(decided) => decided,
            Err(error) => return Err(self.not_written(error, changes, parameters).await),
        };
        if let (Some(mark), Some(txn)) = (mark, self.context.transaction.open_mut()) {
            txn.exempt_since(mark);
        }
        Ok(decided)
    }

    /// Submits commands, and returns the raw error so that the caller can handle refusals.
    pub(super) async fn try_submit(
        &mut self,
        changes: &StatementCommands,
    ) -> Result<Decided, SubmitError> {
        debug_assert_eq!(self.mode, WriteMode::of(self.context), "a run keeps its mode");
        transaction::submit(self.context, self.commands_of(changes), self.statement).await
    }

    fn commands_of<'c>(&self, changes: &'c StatementCommands) -> Commands<'c> {
        let StatementCommands { computed, leg_ids, ref source, .. } = *changes;
        let requests = changes.requests();

        // A new child row needs its owner's row lock. Only a recomputed statement waits for that in the lock queue, where
        // `lock_timeout` applies and `pg_blocking_pids` sees it.
        let mut commands = requests.iter().filter_map(|request| request.command.as_ref());
        let has_child_row = commands.any(|command| command.child_key().is_some());
        let computed = computed || (has_child_row && !self.mode.is_write_node);

        Commands { requests, computed, leg_ids, source: source.as_ref() }
    }

    /// Converts a failed submission into a SQL error. If a concurrent write caused it, also marks the statement for
    /// recomputation.
    pub(super) async fn not_written(
        &mut self,
        error: SubmitError,
        changes: &StatementCommands,
        parameters: &Arc<[Datum]>,
    ) -> SqlError {
        if !self.mode.has_transaction() && Box::pin(self.is_stale(changes, &error)).await {
            return self.request_recomputation(changes.subjects(), parameters);
        }
        self.row_error(error, changes.target)
    }

    /// Returns whether a concurrent write may have made the shards reject `changes`, so that recomputing them can succeed.
    async fn is_stale(&self, changes: &StatementCommands, error: &SubmitError) -> bool {
        let SubmitError::Write(error) = error else { return false };
        match (error, &changes.source) {
            (WriteError::Conflict, _) | (WriteError::VersionMismatch { .. }, Some(_)) => true,
            (WriteError::Refused { refusal, .. }, Some(source)) => match refusal {
                // Each of these contradicts a row that the statement has looked up, and so proves a change.
                Refusal::LegMissing(_)
                | Refusal::LegChanged(_)
                | Refusal::LegExists(_)
                | Refusal::RotationHasLegs(_)
                | Refusal::ChildMissing(..) => true,
                // These can also be the client's error, so the refusing shard checks the version that was read.
                Refusal::Missing(id) | Refusal::AlreadyExists(id) | Refusal::ChildExists(id, _) => {
                    !is_confirmed(self.context, *id, source, self.statement).await
                }
                _ => false,
            },
            _ => false,
        }
    }

    /// Marks the statement for recomputation, and returns the serialization failure to report if it is not recomputed.
    pub(super) fn request_recomputation(
        &mut self,
        subjects: Vec<Subject<Schedule>>,
        parameters: &Arc<[Datum]>,
    ) -> SqlError {
        let parameters = Arc::clone(parameters);
        self.context.parts.note_recomputation(Recomputation { subjects, parameters });
        sqlstate::conflict()
    }

    /// Converts a failed submission into a SQL error that names the target table.
    pub(super) fn row_error(&self, error: SubmitError, target: Target) -> SqlError {
        match error {
            SubmitError::Write(WriteError::Refused { refusal, .. }) => {
                self.context.cause.refused_row(&refusal, target.table())
            }
            error => error.into_sql_error(self.statement),
        }
    }

    /// Warns about suspicious values, and about airports that the statement's snapshot lacks. A write node has none.
    pub(super) fn report_values(&mut self, changes: &StatementCommands, snapshot: &Snapshot) {
        self.warn_of_suspicious_values(changes);
        if !changes.target.rules().checks_airports || self.mode.is_write_node {
            return;
        }
        let mut airports = MaintenanceAirports::default();
        for request in changes.rows.iter().flat_map(|row| &row.change.requests) {
            airports.note(&request.command);
        }
        // The rows are already stored, so a failed lookup must not fail the statement.
        match airports.notice(snapshot) {
            Ok(Some(notice)) => self.context.notices.push(notice),
            Ok(None) => {}
            Err(error) => self.context.notices.add(Severity::Warning, error),
        }
    }

    /// Warns about the inserted or updated legs that are probably wrong.
    pub(super) fn warn_of_suspicious_values(&mut self, changes: &StatementCommands) {
        let mut suspicious = SuspiciousLegs::default();
        suspicious.ignores_seconds = self.context.has_written_seconds;
        for row in &changes.rows {
            suspicious.note(&row.change.requests);
        }
        self.context.has_written_seconds |= suspicious.has_seconds;
        for warning in suspicious.warnings() {
            self.context.notices.add(Severity::Warning, warning);
        }
    }
}
