//! A session's access to the schedule: all that statements which read or write need of their session.
//!
//! Each field is an owner with an interface of its own; what belongs to the protocol's side of a session (prepared
//! statements, cursors, channels) is not here.

use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_engine::entry::Metadata;
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Command, Schedule};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::Resources;
use rotabase_queries::exec::explain::Measured;
use rotabase_raft::{Outcome, Request};
use uuid::Uuid;

use super::names::Names;
use super::notices::Notices;
use super::settings::SessionSettings;
use super::visibility::Visibility;
use crate::database::Database;
use crate::roles::Objects;
use crate::transaction::Transaction;
use crate::write::StatementParts;

/// The version of the protocol between nodes from which on all of them know what planning stores.
const PLANNING_PROTOCOL: u16 = 5;

/// A session's access to the schedule.
#[derive(Debug)]
pub(crate) struct Access {
    pub(crate) database: Database,
    /// What statements may use of the machine.
    pub(crate) resources: Arc<Resources>,
    pub(crate) settings: SessionSettings,
    pub(crate) notices: Notices,
    /// Who the session is, and the names that it knows.
    pub(crate) names: Names,
    /// What it has to see.
    pub(crate) visibility: Visibility,
    /// What it has read and written without a COMMIT.
    pub(crate) transaction: Transaction,
    /// What the parts of the running statement have in common.
    pub(crate) parts: StatementParts,
    /// Where `EXPLAIN ANALYZE` wants to find what the plan of the running change has done.
    pub(crate) measuring: Option<Measuring>,
    /// The id and the timestamp of the change whose verdict is still to be reported.
    pub(crate) stored: Option<(Uuid, Timestamp)>,
}

/// A place for what a plan has done.
pub(crate) type Measuring = Arc<Mutex<Option<Measured>>>;

impl Access {
    /// The wall clock, in PostgreSQL's microseconds.
    pub(crate) fn now(&self) -> i64 {
        self.database.shared().config.clock.now_microseconds()
    }

    /// When the transaction began; now outside of a block.
    pub(crate) fn transaction_time(&self) -> i64 {
        self.transaction.block().map_or_else(|| self.now(), |block| block.started)
    }

    /// Whether statements have been carried out that end together, with a block or without.
    pub(crate) fn in_transaction(&self) -> bool {
        self.transaction.block().is_some() || self.settings.in_transaction()
    }

    /// Notes that something was stored, or that there was nothing to store.
    pub(crate) fn note_stored(&mut self, outcome: &Outcome) {
        self.visibility.note_written(&outcome.positions);
        // The outcome of a `Write` has no event counts, so only the log shows whether it stored a change.
        let emitted = &outcome.emitted;
        if self.settings.wants_verdict() && (emitted.is_empty() || emitted.iter().any(|it| *it > 0))
        {
            self.stored = Some((outcome.transaction, outcome.timestamp));
        }
    }

    /// The last change that was stored and not told of yet, if the session wants to be told.
    pub(crate) fn take_stored(&mut self) -> Option<(Uuid, Timestamp)> {
        self.stored.take()
    }

    /// Who asks, for the metadata of events.
    pub(crate) fn metadata(&self) -> Metadata {
        let settings = self.settings.shared();
        // What the statement itself has set counts for it.
        let requested = |name: &str| settings.requested.value(name);
        let application = requested("application_name");
        let correlation = requested("rotabase.correlation_id").filter(|it| !it.is_empty());
        let note = requested("rotabase.note").filter(|it| !it.is_empty());
        let note = note.or_else(|| self.settings.note().map(str::to_owned));
        Metadata {
            user: self.names.user().to_owned(),
            application: application.unwrap_or_else(|| settings.application_name.clone()),
            correlation: correlation.or_else(|| self.settings.correlation().map(str::to_owned)),
            transaction: self.transaction.name(),
            note: note.filter(|_| self.all_know_planning()),
            undoes: Box::default(),
        }
    }

    /// Whether all nodes of the cluster can read what only planning stores: notes, changes that were taken back, time zones,
    /// airplanes with several rotations.
    pub(crate) fn all_know_planning(&self) -> bool {
        self.database.node().protocol_level() >= PLANNING_PROTOCOL
    }

    /// 55000 while a cluster is being upgraded and one of its nodes could not read what would be stored.
    pub(crate) fn require_planning(&self, what: &str) -> Result<()> {
        if self.all_know_planning() {
            return Ok(());
        }
        let message = format!("{what} needs a newer version on all nodes of the cluster");
        Err(SqlError::new(SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE, message)
            .with_hint("Go on with the upgrade, and repeat it once all nodes are connected."))
    }

    /// Looks whether commands change the time zones of airports: all nodes have to know of these, and who inserts a leg once
    /// they are stored has to see them.
    pub(crate) fn look_for_time_zones(&mut self, requests: &[Request<Schedule>]) -> Result<()> {
        let commands = || requests.iter().filter_map(|request| request.command.as_ref());
        if commands().any(|it| matches!(it, Command::SetAirportTimeZone(_))) {
            self.require_planning("a time zone")?;
            self.visibility.note_time_zones();
        } else if commands().any(|it| matches!(it, Command::RemoveAirport)) {
            self.visibility.note_time_zones();
        }
        Ok(())
    }

    /// The role that is set is the one whose privileges count.
    pub(crate) fn follow_role(&mut self) {
        let (user, session_user) = self.settings.identity();
        if self.names.act_as(user, session_user) {
            self.show_role();
        }
    }

    /// Has `is_superuser` say what the role is.
    pub(crate) fn show_role(&mut self) {
        let is_superuser = if self.names.is_superuser() { "on" } else { "off" };
        self.settings.set_fixed("is_superuser", is_superuser.to_owned());
    }

    /// Changes roles, grants or views: at once, or with the transaction.
    pub(crate) fn define(
        &mut self,
        change: impl Fn(&mut Objects) -> Result<()> + Send + Sync + 'static,
    ) -> Result<()> {
        if self.settings.in_transaction() {
            let system = self.names.change(change)?;
            self.settings.show_objects(system);
            return Ok(());
        }
        self.database.shared().objects.change(change)?;
        self.database.refresh_catalog();
        Ok(())
    }

    /// Sees roles, grants and views as they are for all, whatever the transaction has changed of them.
    pub(crate) fn forget_definitions(&mut self) {
        if let Some(system) = self.names.forget_changes() {
            self.settings.show_objects(system);
        }
    }
}
