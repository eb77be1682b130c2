//! Dispatches utility statements: transaction control, settings, cursors, notifications, roles and views.

use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, bail};
use rotabase_queries::exec::notifications::VIOLATIONS_CHANNEL;
use rotabase_queries::sql::{Discard, Utility, no_effect};

use crate::session::client::Session;
use crate::state::replica::{BACKED_UP, BARRIER, CATALOG_BARRIER, INSTANT_BARRIER};
use crate::state::roles::Privilege;
use crate::state::session::api::Execution;
use crate::state::session::portals::no_cursor;
use crate::state::session::running;
use crate::state::session::temporary::TemporarySchema;
use crate::statement::ignored::{warn_about_maintenance, warn_outside_transaction};
use crate::statement::utility::{define, settings};
use crate::transaction::Access;
use crate::transaction::idempotency::statements::explain_failure;
use crate::transaction::{check_deferred, follow_defaults, set_characteristics, set_transaction};

impl Session {
    /// Executes a statement that needs no plan.
    pub(crate) async fn utility(
        &mut self,
        utility: &Utility,
        statement: &running::Statement,
    ) -> Result<Execution> {
        let access = &mut self.access;
        match utility {
            Utility::Begin(modes, _) => self.begin(*modes)?,
            Utility::Commit { chain } => return self.commit(*chain, statement).await,
            Utility::Rollback { chain } => self.roll_back(*chain)?,
            Utility::Savepoint(name) => self.savepoint(name)?,
            Utility::Release(name) => self.release(name)?,
            Utility::RollbackTo(name) => self.roll_back_to(name)?,
            Utility::SetTransaction(modes) => set_transaction(access, *modes)?,
            Utility::SetSessionCharacteristics(modes) => set_characteristics(access, *modes)?,
            Utility::Set(set) => settings::set(access, set)?,
            Utility::Reset(name) => settings::change(access, name, None, false)?,
            Utility::ResetAll => {
                access.settings.reset_all()?;
                follow_defaults(access);
            }
            Utility::Show(name) if name.eq_ignore_ascii_case(INSTANT_BARRIER) => {
                return settings::show_instant_barrier(access, statement).await;
            }
            Utility::Show(name) if name.eq_ignore_ascii_case(BACKED_UP) => {
                return settings::note_backup(access);
            }
            Utility::Show(name) if name.eq_ignore_ascii_case(BARRIER) => {
                return settings::show_barrier(access, statement).await;
            }
            Utility::Show(name) if name.eq_ignore_ascii_case(CATALOG_BARRIER) => {
                return settings::show_catalog_barrier(access, statement).await;
            }
            Utility::Show(name) => return settings::show(access, name),
            Utility::ShowAll => return settings::show_all(access),
            Utility::Discard(what) => self.discard(*what)?,
            Utility::Fetch(fetch) => return self.fetch_rows(fetch).await,
            Utility::Move(fetch) => return self.skip_rows(fetch).await,
            Utility::Close(Some(name)) => {
                if !self.portals.close(name) {
                    return Err(no_cursor(name));
                }
            }
            Utility::Close(None) => self.portals.clear(),
            Utility::Deallocate(Some(name)) => {
                self.statements.get(name)?;
                self.statements.remove(name);
            }
            Utility::Deallocate(None) => self.statements.clear(),
            Utility::Listen(channel) => {
                // The violations channel reveals the rows of the view with the same name, so it requires the same
                // privilege.
                if channel == VIOLATIONS_CHANNEL {
                    access.names.check_privilege(Privilege::Select, PUBLIC, VIOLATIONS_CHANNEL)?;
                }
                self.listening.listen(channel)?;
            }
            Utility::Unlisten(channel) => self.listening.unlisten(channel.as_deref())?,
            Utility::Notify { channel, payload } => notify(access, channel, payload)?,
            Utility::SetConstraints { all, deferred } => {
                set_constraints(access, *all, *deferred, statement).await?;
            }
            Utility::LockTable => warn_outside_transaction(access, utility.tag()),
            Utility::Nothing(command) => warn_about_maintenance(access, command),
            _ => {
                Box::pin(define(access, utility, statement)).await?;
                self.log_definition(utility);
            }
        }
        Ok(Execution::Done(utility.tag().to_owned()))
    }

    fn discard(&mut self, what: Discard) -> Result<()> {
        if what == Discard::Temp {
            self.access.change_temporary(|schema| *schema = TemporarySchema::default());
        }
        if what != Discard::All {
            return Ok(());
        }
        if !self.access.transaction.is_idle() || self.access.in_transaction() {
            bail!(ACTIVE_SQL_TRANSACTION, "DISCARD ALL cannot run inside a transaction block");
        }
        self.portals.clear();
        self.statements.clear();
        self.access.restore_temporary(TemporarySchema::default());
        self.listening.unlisten(None)?;
        self.access.transaction.unlock_all_advisory();
        self.access.settings.reset("session_authorization")?;
        self.access.settings.reset_all()?;
        follow_defaults(&mut self.access);
        Ok(())
    }
}

/// Executes SET CONSTRAINTS. `ALL` means the deferrable constraints, which only a write node has.
async fn set_constraints(
    access: &mut Access,
    all: bool,
    deferred: bool,
    statement: &running::Statement,
) -> Result<()> {
    warn_outside_transaction(access, "SET CONSTRAINTS");
    if deferred && !all && !access.database.is_write_node() {
        let reason = "Every constraint is checked at the end of each statement.";
        access.notices.warn_once(no_effect("deferring a constraint", reason));
    }
    if !deferred && let Err(error) = check_deferred(access, statement).await {
        return Err(explain_failure(access, error, statement).await);
    }
    Ok(())
}

fn notify(access: &Access, channel: &str, payload: &str) -> Result<()> {
    access.settings.shared().notifications.request(channel, payload, || access.names.is_superuser())
}
