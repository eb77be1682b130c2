//! BEGIN, COMMIT, ROLLBACK and savepoints, and the implicit transaction of statements that are sent together.
//!
//! This module also commits or rolls back the session's other transactional state: settings, cursors, notifications,
//! catalog changes and locks.

use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::sql::{Bound, CopySource, Isolation, Set, TransactionModes, Utility};

use crate::context::api::Execution;
use crate::node::bound::BoundStatement;
use crate::node::running;
use crate::node::settings::support::is_transaction_mode;
use crate::session::client::Session;
use crate::statement::scope::uses_tables;
use crate::transaction::current::Status;
use crate::transaction::idempotency::statements::{clear_if_spent, warn_if_unused};
use crate::transaction::modes::{
    begin_without_data, current_modes, may_bypass_transaction, set_modes, show_modes,
};
use crate::transaction::open::{Modes, OpenTransaction, SavepointState};
use crate::transaction::store::store_transaction;

impl Session {
    /// Executes BEGIN or START TRANSACTION.
    pub(crate) fn begin(&mut self, modes: TransactionModes) -> Result<()> {
        if !self.context.transaction.is_idle() {
            let message = "there is already a transaction in progress";
            self.context.notices.warn(SqlState::ACTIVE_SQL_TRANSACTION, message);
        } else if !self.context.transaction.make_explicit() {
            self.open_transaction(current_modes(&self.context), false);
        }
        set_modes(&mut self.context, modes)
    }

    fn open_transaction(&mut self, modes: Modes, implicit: bool) {
        self.context.settings.enter_transaction();
        self.portals.begin_transaction();
        let memory = &self.context.resources.memory_pool;
        let mut txn = OpenTransaction::new(self.context.now(), modes, implicit, memory);
        txn.is_lock_free = self.context.database.is_write_node();
        self.context.transaction.begin(txn);
    }

    pub(super) fn begin_implicit_transaction(&mut self) {
        self.open_transaction(current_modes(&self.context), true);
    }

    /// Starts an implicit transaction if the statement needs one, for example because more statements follow in the
    /// same query string or pipeline, or because it is SERIALIZABLE.
    ///
    /// An [`OpenTransaction`] is created only for a statement that accesses data. A preceding SET therefore does not prevent a
    /// single write from being submitted directly.
    pub(crate) fn begin_implicit(&mut self, bound: &Bound, in_sequence: bool) {
        if self.context.transaction.open().is_some() {
            return;
        }
        let is_transaction = in_sequence
            || matches!(bound, Bound::Truncate(tables) if tables.deletes.len() > 1)
            || !may_bypass_transaction(&self.context);
        let is_serializable_export = exports_snapshot(bound)
            && current_modes(&self.context).isolation == Isolation::Serializable;

        if is_transaction && needs_open_transaction(bound)
            || in_sequence && sets_mode(bound)
            || is_serializable_export
        {
            self.begin_implicit_transaction();
        } else if in_sequence && sets_something(bound) {
            begin_without_data(&mut self.context);
        }
    }

    /// Starts an implicit transaction for a statement that uses tables in a scenario, unless one is open.
    pub(crate) fn begin_in_scenario(&mut self, bound: &BoundStatement) {
        let context = &self.context;
        if context.names.in_scenario && context.transaction.open().is_none() && uses_tables(bound) {
            self.begin_implicit_transaction();
        }
    }

    /// Commits the implicit transaction, if there is one.
    pub(crate) async fn commit_implicit(&mut self) -> Result<()> {
        if !self.context.transaction.is_idle() || !self.context.in_transaction() {
            return Ok(());
        }
        if self.context.settings.has_local_idempotency_key() {
            warn_if_unused(&mut self.context);
        }
        let statement = self.context.begin_statement();
        Box::pin(self.commit_open(&statement)).await
    }

    /// Rolls back the implicit transaction, if there is one.
    pub(crate) fn drop_implicit(&mut self) {
        if self.context.transaction.is_idle() && self.context.in_transaction() {
            self.context.transaction.discard();
            self.transaction_ended(false);
        }
    }

    /// Executes COMMIT or END.
    pub(crate) async fn commit(
        &mut self,
        chain: bool,
        statement: &running::StatementGuard,
    ) -> Result<Execution> {
        match self.context.transaction.status() {
            Status::Idle if chain => return Err(no_transaction_error("COMMIT AND CHAIN")),
            Status::Idle => {
                let message = "there is no transaction in progress";
                self.context.notices.warn(SqlState::NO_ACTIVE_SQL_TRANSACTION, message);
                if self.context.in_transaction() {
                    self.commit_open(statement).await?;
                }
            }
            Status::Failed => {
                self.roll_back(chain)?;
                return Ok(Execution::Done("ROLLBACK".to_owned()));
            }
            Status::Open => {
                let modes = self.context.transaction.open().map(|txn| txn.modes);
                self.commit_open(statement).await?;
                self.chain(modes.filter(|_| chain));
            }
        }
        Ok(Execution::Done("COMMIT".to_owned()))
    }

    /// Commits the open transaction. The transaction ends even if the commit fails.
    async fn commit_open(&mut self, statement: &running::StatementGuard) -> Result<()> {
        let txn = self.context.transaction.end();
        // Include the notifications of the transaction's last statement.
        let result = match self.listening.take_requested() {
            Ok(()) => store_transaction(&mut self.context, txn, statement).await,
            Err(error) => Err(error),
        };
        self.transaction_ended(result.is_ok());
        result
    }

    /// Commits or rolls back the session's transactional state and releases its locks.
    fn transaction_ended(&mut self, committed: bool) {
        self.context.forget_definitions();
        self.context.end_temporary_changes(committed);
        self.context.settings.leave_transaction(committed);
        self.context.visibility.end_write(committed);
        self.context.key.transaction_writes = false;
        clear_if_spent(&mut self.context);
        self.portals.end_transaction(committed);
        self.context.transaction.unlock_rows();
        self.context.transaction.unlock_advisory();
        self.entry.end_transaction(committed);
        if committed {
            self.listening.commit();
        } else {
            self.listening.roll_back();
        }
    }

    /// Executes ROLLBACK or ABORT.
    pub(crate) fn roll_back(&mut self, chain: bool) -> Result<()> {
        if self.context.transaction.is_idle() {
            if chain {
                return Err(no_transaction_error("ROLLBACK AND CHAIN"));
            }
            let message = "there is no transaction in progress";
            self.context.notices.warn(SqlState::NO_ACTIVE_SQL_TRANSACTION, message);
            self.drop_implicit();
            return Ok(());
        }
        let txn = self.context.transaction.open();
        let modes = txn.map(|txn| Modes { read_only: txn.stays_read_only(), ..txn.modes });
        self.context.transaction.discard();
        self.transaction_ended(false);
        self.chain(modes.filter(|_| chain));
        Ok(())
    }

    /// Implements AND CHAIN: starts a new transaction with the given modes, if any.
    fn chain(&mut self, modes: Option<Modes>) {
        if let Some(modes) = modes {
            self.open_transaction(modes, false);
            show_modes(&mut self.context);
        }
    }

    fn explicit_transaction(&mut self, command: &str) -> Result<&mut OpenTransaction> {
        let txn = self.context.transaction.open_mut().filter(|txn| !txn.implicit);
        txn.ok_or_else(|| no_transaction_error(command))
    }

    /// Executes SAVEPOINT.
    pub(crate) fn savepoint(&mut self, name: &str) -> Result<()> {
        self.context.temporary.current().charge(&self.context.resources.memory_pool)?;
        let before = SavepointState {
            settings: self.context.settings.save(),
            temporary: self.context.temporary.current().clone(),
            cursors: self.portals.opened(),
            definitions: self.context.names.changes(),
            channel_actions: self.listening.savepoint()?,
        };
        self.explicit_transaction("SAVEPOINT")?.savepoint(name.to_owned(), before)?;
        Ok(())
    }

    /// Executes RELEASE SAVEPOINT.
    pub(crate) fn release(&mut self, name: &str) -> Result<()> {
        if self.explicit_transaction("RELEASE SAVEPOINT")?.release(name) {
            show_modes(&mut self.context);
            return Ok(());
        }
        Err(no_savepoint(name))
    }

    /// Executes ROLLBACK TO SAVEPOINT.
    pub(crate) fn roll_back_to(&mut self, name: &str) -> Result<()> {
        let txn = self.explicit_transaction("ROLLBACK TO SAVEPOINT")?;
        let before = txn.roll_back_to(name).ok_or_else(|| no_savepoint(name))?;
        if let Some(system) = self.context.names.undo_since(before.definitions)? {
            self.context.settings.show_objects(system);
        }
        self.context.settings.restore(&before.settings);
        show_modes(&mut self.context);
        self.portals.close_since(before.cursors);
        self.context.restore_temporary(before.temporary);
        self.listening.roll_back_to(before.channel_actions);
        self.context.transaction.recover();
        Ok(())
    }
}

/// Sets whether a session refuses all writes with 25006, whichever modes and defaults its statements select.
pub fn pin_read_only(session: &mut Session, is_pinned: bool) {
    session.context.transaction.is_pinned_read_only = is_pinned;
}

/// Returns whether a statement needs an [`OpenTransaction`] when it runs in an implicit transaction.
fn needs_open_transaction(bound: &Bound) -> bool {
    use Utility::{Listen, Notify, Unlisten};
    match bound {
        Bound::CopyTo(_) | Bound::Explain(_) => false,
        Bound::Execute(_) | Bound::Utility(Notify { .. } | Listen(_) | Unlisten(_)) => true,
        _ => super::client::accesses_data(bound),
    }
}

/// Returns whether a statement is a COPY TO that reads its transaction's snapshot.
fn exports_snapshot(bound: &Bound) -> bool {
    let Bound::CopyTo(copy) = bound else { return false };
    matches!(copy.source, CopySource::Plan(_) | CopySource::Ssim(_))
}

/// Returns whether a statement's only purpose is to affect the later statements of its transaction.
fn sets_mode(bound: &Bound) -> bool {
    let Bound::Utility(utility) = bound else { return false };
    match utility {
        Utility::SetTransaction(_) | Utility::SetConstraints { .. } | Utility::LockTable => true,
        Utility::Set(Set { name, .. }) | Utility::Reset(name) => is_transaction_mode(name),
        _ => false,
    }
}

/// Returns whether a statement may change settings or definitions, which must be rolled back if a later statement fails.
fn sets_something(bound: &Bound) -> bool {
    use Utility::{Reset, ResetAll, Set, SetSessionCharacteristics};
    match bound {
        Bound::CreateView(_) | Bound::Skipped(_) => true,
        // Their queries can call `set_config`.
        Bound::Explain(explain) => explain.options.analyze,
        Bound::CopyTo(copy) => {
            matches!(copy.source, CopySource::Plan(_) | CopySource::Ssim(Some(_)))
        }
        Bound::Utility(Set(_) | Reset(_) | ResetAll | SetSessionCharacteristics(_)) => true,
        Bound::Utility(utility) => utility.writes(),
        _ => false,
    }
}

fn no_transaction_error(command: &str) -> SqlError {
    error!(NO_ACTIVE_SQL_TRANSACTION, "{command} can only be used in transaction blocks")
}

fn no_savepoint(name: &str) -> SqlError {
    error!(INVALID_SAVEPOINT_SPECIFICATION, "savepoint \"{name}\" does not exist")
}
