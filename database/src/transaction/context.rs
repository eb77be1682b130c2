//! The part of a session that statements need in order to read and write the schedule.
//!
//! Each field manages its own state behind its own interface. Protocol-facing state (prepared statements, cursors and
//! notification channels) stays in [`Session`](crate::session::Session).

use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::entry::Metadata;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::CATALOG_PAIR_PREFIX;
use rotabase_planning::check::ImportTrace;
use rotabase_planning::undo::{self, Limits};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::exec::explain::Measured;
use rotabase_queries::exec::{ExecContext, RequestedSetting, Resources, Settings};
use uuid::Uuid;

use super::current::Transaction;
use super::open::ReportedConflicts;
use super::temporary::TemporaryVersions;
use crate::context::api::Severity;
use crate::context::catalog::SessionCatalog;
use crate::context::cause::LastCause;
use crate::context::notices::Notices;
use crate::context::parts::StatementParts;
use crate::context::settings::SessionSettings;
use crate::context::visibility::Visibility;
use crate::node::roles::{Objects, Subjects};
use crate::node::session_registry::LockOwner;
use crate::node::{Database, running};

/// The session state that is passed to the code that executes statements.
#[derive(Debug)]
pub(crate) struct StatementContext {
    pub(crate) database: Database,
    /// The memory, threads and temporary files available to statements.
    pub(crate) resources: Arc<Resources>,
    /// Cancels the running statement.
    pub(crate) running: Arc<running::CancelState>,
    pub(crate) settings: SessionSettings,
    pub(crate) notices: Notices,
    /// The session's role and its view of the catalog.
    pub(crate) names: SessionCatalog,
    /// The writes that the session's reads must see.
    pub(crate) visibility: Visibility,
    /// The open transaction, with its uncommitted reads and writes.
    pub(crate) transaction: Transaction,
    /// Lets `pg_blocking_pids` find the session behind a row lock.
    pub(crate) lock_owner: LockOwner,
    /// State shared by the data-modifying parts of the running statement.
    pub(crate) parts: StatementParts,
    /// The session's temporary tables and views.
    pub(crate) temporary: TemporaryVersions,
    /// Receives the plan statistics of a write that runs under `EXPLAIN ANALYZE`.
    pub(crate) measuring: Option<Measuring>,
    /// The id and the timestamp of the change whose verdict is still to be reported.
    pub(crate) stored: Option<(Uuid, Timestamp)>,
    pub(crate) key: KeyProgress,
    pub(crate) reported_conflicts: ReportedConflicts,
    /// Whether the session has written a leg with seconds. A program that always does so gets only one warning.
    pub(crate) has_written_seconds: bool,
    /// The report of the last `COPY schedule`, until the caller takes it.
    pub(crate) import_report: Option<rotabase_sheets::Report>,
    /// The traces of the last COPY until the caller takes them, or `None` if the session keeps none.
    pub(crate) import_traces: Option<Vec<ImportTrace>>,
    /// Whether `COPY schedule` updates the existing rows of lists and exports without `ON_CONFLICT`.
    pub(crate) updates_imported_rows: bool,
    /// Whether the running COPY TO writes CSV for spreadsheets.
    pub(crate) copies_for_spreadsheets: bool,
    pub(crate) cause: LastCause,
}

/// The state with which [`crate::transaction::idempotency::statements`] applies the session's idempotency key.
#[derive(Debug, Default)]
pub(crate) struct KeyProgress {
    /// The kind of the running statement, if it writes.
    pub(crate) running: Option<RunningWrite>,
    /// Whether the open transaction has run a statement that may write events.
    pub(crate) transaction_writes: bool,
    /// Whether the current transaction has committed the key, or has failed as a duplicate.
    pub(crate) is_spent: bool,
}

impl KeyProgress {
    /// Returns whether the current transaction has had no use for its key.
    pub(crate) fn is_unused(&self) -> bool {
        !self.is_spent && !self.transaction_writes
    }
}

/// The kinds of statements whose result can depend on an earlier attempt of their transaction.
#[derive(Clone, Copy, Debug)]
pub(crate) enum RunningWrite {
    /// A statement that may write events.
    Events,
    /// A change of roles, grants or views in a transaction, which may write events later.
    Catalog,
}

/// A shared slot for the execution statistics of a plan, and the context in which it ran.
pub(crate) type Measuring = Arc<Mutex<Option<(Measured, ExecContext)>>>;

impl StatementContext {
    /// Starts a statement, which a cancel request or `statement_timeout` stops.
    pub(crate) fn begin_statement(&self) -> running::StatementGuard {
        self.running.begin(self.settings.statement_timeout())
    }

    /// Returns the wall-clock time in microseconds since 2000-01-01 UTC.
    pub(crate) fn now(&self) -> i64 {
        self.database.shared().config.clock.now_microseconds()
    }

    /// Returns the start time of the open transaction, or the current time if there is none.
    pub(crate) fn transaction_time(&self) -> i64 {
        self.transaction.open().map_or_else(|| self.now(), |txn| txn.started)
    }

    /// Returns the limits for undoing changes or applying a scenario in `statement`.
    pub(crate) fn limits(&self, statement: &running::StatementGuard) -> Limits {
        undo::limits(&statement.cancel(), &self.resources.memory_pool)
    }

    /// Sets `rotabase.position` to the token that covers this session's writes and its `rotabase.read_after`.
    pub(crate) fn refresh_position(&mut self) {
        let mut position = self.database.public_positions(&self.visibility.token_positions());
        if let Some(read_after) = self.settings.read_after() {
            position.merge(read_after);
        }
        let token = match self.visibility.defined().max(self.settings.read_after_catalog()) {
            0 => position.to_string(),
            revision if position.iter().next().is_none() => {
                format!("{CATALOG_PAIR_PREFIX}{revision}")
            }
            revision => format!("{position},{CATALOG_PAIR_PREFIX}{revision}"),
        };
        self.settings.store("rotabase.position", token);
    }

    /// Returns whether an explicit or implicit transaction is open.
    pub(crate) fn in_transaction(&self) -> bool {
        self.transaction.open().is_some() || self.settings.in_transaction()
    }

    /// Returns the metadata to store with the session's events: user, application, correlation id, note and key.
    pub(crate) fn metadata(&self) -> Metadata {
        let settings = self.settings.shared();
        // Values that the statement itself sets with `set_config` already apply to its events.
        let requested = |name: &str| settings.requested.value(name);
        let application = requested("application_name");
        let correlation = requested("rotabase.correlation_id").filter(|it| !it.is_empty());
        Metadata {
            user: self.names.user().to_owned(),
            application: application.unwrap_or_else(|| settings.application_name.clone()),
            correlation: correlation.or_else(|| self.settings.correlation().map(str::to_owned)),
            transaction: self.transaction.name(),
            note: self.note(),
            undoes: Box::default(),
            idempotency_key: self.settings.idempotency_key(),
        }
    }

    /// Returns `rotabase.note`, including a value that the running statement has set.
    pub(crate) fn note(&self) -> Option<String> {
        let requested = self.settings.shared().requested.value("rotabase.note");
        requested.filter(|it| !it.is_empty()).or_else(|| self.settings.note().map(str::to_owned))
    }

    /// Switches privilege checks to the role and the scenario that the settings currently select, and notices to their
    /// level.
    pub(crate) fn follow_role(&mut self) {
        self.notices.level = self.settings.message_level();
        self.names.in_scenario = self.settings.scenario().is_some();
        self.reported_conflicts.latest.take_if(|_| !self.names.in_scenario);

        if self.names.follow(&mut self.settings) {
            self.show_role();
        }
        if !self.settings.in_transaction() {
            self.names.forget_earlier_roles(&self.settings);
        }
    }

    /// Returns the settings that will result from the running statement's calls of `set_config`, or the error of one.
    /// Outside a transaction, the calls are applied only after the statement's write is stored.
    pub(crate) fn rehearse_set_config(&self) -> Result<Arc<Settings>> {
        let current = self.settings.shared();
        let mut calls = current.requested.pending();
        calls.retain(|call| !call.local || self.settings.in_transaction());
        if calls.is_empty() {
            return Ok(current);
        }

        // A call can depend on the earlier ones, for example on the role that they select.
        let mut settings = self.settings.clone();
        let mut names = self.names.for_rehearsal();
        for RequestedSetting { name, value, local } in calls {
            names.check_may_set(&name)?;
            names.change_setting(&mut settings, &name, value.as_deref(), local)?;
            names.follow(&mut settings);
        }
        Ok(settings.shared())
    }

    /// Updates the `is_superuser` setting from the current role.
    fn show_role(&mut self) {
        let is_superuser = if self.names.is_superuser() { "on" } else { "off" };
        self.settings.store("is_superuser", is_superuser.to_owned());
    }

    /// Changes roles, grants or views. In a transaction the change is deferred until commit; otherwise it is stored
    /// immediately.
    ///
    /// `change` can run on a later catalog than the statement saw. It must check the role's authority there, and omit
    /// the parts of the statement that had no effect.
    pub(crate) async fn define(
        &mut self,
        statement: &running::StatementGuard,
        subjects: Subjects,
        change: impl Fn(&mut Objects) -> Result<()> + Send + Sync + 'static,
    ) -> Result<()> {
        // The change runs later, and refers to its author by name, for example as the owner of a view.
        let author = self.names.pinned_user().clone();
        let change = move |objects: &mut Objects| {
            Subjects::check_author(&author, objects)?;
            change(objects)
        };

        if self.settings.in_transaction() {
            let system = self.names.change(subjects, change)?;
            self.settings.show_objects(system);
            self.warn_of_shared_definition();
            return Ok(());
        }
        // Only the wait can be cancelled, so that the client learns the outcome.
        let writer = statement.wait(self.database.catalog_writer()).await??;
        writer.change(change).await?;
        self.visibility.note_defined();
        self.warn_of_unused_metadata();
        self.warn_of_shared_definition();
        Ok(())
    }

    /// Warns that the session's scenario does not contain a change of a role.
    fn warn_of_shared_definition(&mut self) {
        let Some(scenario) = self.settings.scenario() else { return };

        let warning =
            error!(WARNING, "this change applies to everyone, not only to scenario \"{scenario}\"")
                .with_detail("The plan and all scenarios share their roles and grants.");
        self.notices.warn_once(warning);
    }

    /// Warns that a commit of only roles, grants and views has stored neither the session's idempotency key nor its note.
    pub(crate) fn warn_of_unused_metadata(&mut self) {
        if self.settings.idempotency_key().is_some() {
            let message =
                "the idempotency key has no effect on a change of only roles, grants or views";
            let mut warning = SqlError::new(SqlState::WARNING, message);
            warning.column = Some("idempotency_key".to_owned());
            self.notices.add(Severity::Warning, warning);
        }
        if self.settings.note().is_some() {
            let message = "the note is not stored with a change of only roles, grants or views";
            self.notices.warn(SqlState::WARNING, message);
        }
    }

    /// Returns the identity for a new role or view.
    pub(crate) fn new_identity(&self) -> u64 {
        self.database.shared().config.random.next_u64()
    }

    /// Makes a transaction that has changed roles, grants or views see the changes of other sessions too.
    pub(crate) fn refresh_definitions(&mut self) -> Result<()> {
        if let Some(system) = self.names.refresh()? {
            self.settings.show_objects(system);
        }
        Ok(())
    }

    /// Discards the transaction's changes to roles, grants and views, so that the session sees the committed ones
    /// again.
    pub(crate) fn forget_definitions(&mut self) {
        if let Some(system) = self.names.forget_changes() {
            self.settings.show_objects(system);
        }
    }
}
