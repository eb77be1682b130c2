//! Returns a transaction's writes to an earlier state, for `ROLLBACK TO` and for a statement that runs again.

use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_raft::offload;

use super::OpenTransaction;
use super::draft::RequirementCounts;
use crate::context::settings::SettingsSnapshot;
use crate::context::temporary::TemporarySchema;

/// The maximum number of savepoints in a transaction.
const SAVEPOINTS_MAX: usize = 10_000;

/// The extent of a transaction's writes at some moment.
#[derive(Clone, Copy, Debug)]
pub(crate) struct WriteMark {
    pub(super) events: usize,
    deferred: usize,
    pub(super) unchanged: usize,
    assigned: usize,
    requirements: RequirementCounts,
}

#[derive(Debug)]
pub(super) struct Savepoint {
    name: String,
    pub(super) mark: WriteMark,
    /// The mode to restore. As in PostgreSQL, READ ONLY ends with the savepoint in which it was set.
    read_only: bool,
    before: SavepointState,
}

/// The session state that ROLLBACK TO restores.
#[derive(Clone, Debug, Default)]
pub(crate) struct SavepointState {
    pub(crate) settings: SettingsSnapshot,
    pub(crate) temporary: TemporarySchema,
    /// The number of portals that the session had ever created.
    pub(crate) cursors: u64,
    /// The number of catalog changes in the transaction.
    pub(crate) definitions: usize,
    /// The number of LISTEN, UNLISTEN and NOTIFY actions in the transaction.
    pub(crate) channel_actions: usize,
}

impl OpenTransaction {
    /// Sets a savepoint.
    pub(crate) fn savepoint(&mut self, name: String, before: SavepointState) -> Result<()> {
        if self.savepoints.len() >= SAVEPOINTS_MAX {
            let message = format!("a transaction can have at most {SAVEPOINTS_MAX} savepoints");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
                .with_hint("Release savepoints that are no longer needed."));
        }
        self.savepoints.push(Savepoint {
            name,
            mark: self.mark(),
            read_only: self.modes.read_only,
            before,
        });
        Ok(())
    }

    /// Removes a savepoint and all later ones. Returns whether it existed.
    pub(crate) fn release(&mut self, name: &str) -> bool {
        let found = self.savepoints.iter().rposition(|it| it.name == name);
        let Some(at) = found else { return false };
        self.modes.read_only = self.savepoints[at].read_only;
        self.savepoints.truncate(at);
        true
    }

    /// Returns whether the transaction is read-only, even after its savepoints have ended.
    pub(crate) fn stays_read_only(&self) -> bool {
        self.savepoints.first().map_or(self.modes.read_only, |it| it.read_only)
    }

    /// Discards the events since a savepoint. Returns the session state to restore, or `None` if the savepoint does not
    /// exist.
    pub(crate) fn roll_back_to(&mut self, name: &str) -> Option<SavepointState> {
        let at = self.savepoints.iter().rposition(|it| it.name == name)?;
        self.savepoints.truncate(at + 1);
        // The failed statement may have been abandoned in the middle of a run.
        self.has_unlocked_writes = false;
        // An error can name a leg.
        self.may_have_shown_ids = true;
        self.modes.read_only = self.savepoints[at].read_only;
        self.rewind(self.savepoints[at].mark);
        Some(self.savepoints[at].before.clone())
    }

    /// Returns the mark to which [`Self::rewind`] can return.
    pub(crate) fn mark(&self) -> WriteMark {
        WriteMark {
            events: self.events(),
            deferred: self.deferred.len(),
            unchanged: self.unchanged.len(),
            assigned: self.view.assigned.len(),
            requirements: self.draft.requirements(),
        }
    }

    /// Discards the writes since `mark`. The recorded reads stay.
    pub(crate) fn rewind(&mut self, mark: WriteMark) {
        self.unchanged.truncate(mark.unchanged);
        self.exempt.truncate(mark);
        self.view.assigned.truncate(mark.assigned);
        self.draft.truncate_requirements(mark.requirements);

        let kept = mark.events + mark.deferred + self.unchanged.len();
        offload::run_if_large(self.size().saturating_sub(kept), || {
            self.truncate(mark.events);
            self.truncate_deferred(mark.deferred);
        });
    }
}
