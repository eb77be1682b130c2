//! Dispatches utility statements: transaction control, settings, cursors, notifications, roles and views.

use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Result, bail};
use rotabase_queries::exec::notifications::VIOLATIONS_CHANNEL;
use rotabase_queries::sql::{Discard, Utility, no_effect};

use crate::context::api::Execution;
use crate::context::portals::no_cursor;
use crate::context::temporary::TemporarySchema;
use crate::node::channels::check_channel;
use crate::node::replica::progress::REPLICA_REPORT;
use crate::node::replica::{BACKED_UP, BARRIER, CATALOG_BARRIER, INSTANT_BARRIER};
use crate::node::roles::Privilege;
use crate::node::running;
use crate::session::client::Session;
use crate::statement::ignored::{warn_about_maintenance, warn_outside_transaction};
use crate::statement::subscriptions::entries::record_report;
use crate::statement::utility::{define, settings};
use crate::transaction::StatementContext;
use crate::transaction::idempotency::statements::explain_failure;
use crate::transaction::{check_deferred, follow_defaults, set_characteristics, set_transaction};

impl Session {
    /// Executes a statement that needs no plan. Those that wait are boxed, so that the others do not pay for their size.
    pub(crate) async fn utility(
        &mut self,
        utility: &Utility,
        statement: &running::StatementGuard,
    ) -> Result<Execution> {
        let context = &mut self.context;
        match utility {
            Utility::Begin(modes, _) => self.begin(*modes)?,
            Utility::Commit { chain } => return Box::pin(self.commit(*chain, statement)).await,
            Utility::Rollback { chain } => self.roll_back(*chain)?,
            Utility::Savepoint(name) => self.savepoint(name)?,
            Utility::Release(name) => self.release(name)?,
            Utility::RollbackTo(name) => self.roll_back_to(name)?,
            Utility::SetTransaction(modes) => set_transaction(context, *modes)?,
            Utility::SetSessionCharacteristics(modes) => set_characteristics(context, *modes)?,
            Utility::Set(set) if set.name == REPLICA_REPORT => record_report(context, set)?,
            Utility::Set(set) => settings::set(context, set)?,
            Utility::Reset(name) => settings::change(context, name, None, false)?,
            Utility::ResetAll => {
                context.settings.reset_all()?;
                follow_defaults(context);
            }
            Utility::Show(name) if name.eq_ignore_ascii_case(INSTANT_BARRIER) => {
                return Box::pin(settings::show_instant_barrier(context, statement)).await;
            }
            Utility::Show(name) if name.eq_ignore_ascii_case(BACKED_UP) => {
                return settings::note_backup(context);
            }
            Utility::Show(name) if name.eq_ignore_ascii_case(BARRIER) => {
                return Box::pin(settings::show_barrier(context, statement)).await;
            }
            Utility::Show(name) if name.eq_ignore_ascii_case(CATALOG_BARRIER) => {
                return Box::pin(settings::show_catalog_barrier(context, statement)).await;
            }
            Utility::Show(name) => return settings::show(context, name),
            Utility::ShowAll => return settings::show_all(context),
            Utility::Discard(what) => self.discard(*what)?,
            Utility::Fetch(fetch) => return Box::pin(self.fetch_rows(fetch)).await,
            Utility::Move(fetch) => return Box::pin(self.skip_rows(fetch)).await,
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
                    context.names.check_privilege(Privilege::Select, PUBLIC, VIOLATIONS_CHANNEL)?;
                }
                check_channel(context.database.shared(), channel)?;
                self.listening.listen(channel)?;
            }
            Utility::Unlisten(channel) => self.listening.unlisten(channel.as_deref())?,
            Utility::Notify { channel, payload } => notify(context, channel, payload)?,
            Utility::SetConstraints { all, deferred } => {
                Box::pin(set_constraints(context, *all, *deferred, statement)).await?;
            }
            Utility::LockTable => warn_outside_transaction(context, utility.tag()),
            Utility::Nothing(command) => warn_about_maintenance(context, command),
            _ => {
                Box::pin(define(context, utility, statement)).await?;
                let is_view =
                    matches!(utility, Utility::AlterView { .. } | Utility::DropView { .. });
                self.log_definition(if is_view { "views" } else { "roles" });
            }
        }

        Ok(Execution::Done(utility.tag().to_owned()))
    }

    fn discard(&mut self, what: Discard) -> Result<()> {
        if what == Discard::Temp {
            self.context.change_temporary(|schema| *schema = TemporarySchema::default());
        }
        if what != Discard::All {
            return Ok(());
        }
        if !self.context.transaction.is_idle() || self.context.in_transaction() {
            bail!(ACTIVE_SQL_TRANSACTION, "DISCARD ALL cannot run inside a transaction block");
        }
        self.portals.clear();
        self.statements.clear();
        self.context.restore_temporary(TemporarySchema::default());
        self.listening.unlisten(None)?;
        self.context.transaction.unlock_all_advisory();
        settings::change(&mut self.context, "session_authorization", None, false)?;
        self.context.settings.reset_all()?;
        follow_defaults(&mut self.context);
        Ok(())
    }
}

/// Executes SET CONSTRAINTS. `ALL` means the deferrable constraints, which only a write node has.
async fn set_constraints(
    context: &mut StatementContext,
    all: bool,
    deferred: bool,
    statement: &running::StatementGuard,
) -> Result<()> {
    warn_outside_transaction(context, "SET CONSTRAINTS");
    if deferred && !all && !context.database.is_write_node() {
        let reason = "Every constraint is checked at the end of each statement.";
        context.notices.warn_once(no_effect("deferring a constraint", reason));
    }
    if !deferred && let Err(error) = check_deferred(context, statement).await {
        return Err(explain_failure(context, error, statement).await);
    }
    Ok(())
}

fn notify(context: &StatementContext, channel: &str, payload: &str) -> Result<()> {
    check_channel(context.database.shared(), channel)?;
    context
        .settings
        .shared()
        .notifications
        .request(channel, payload, || context.names.is_superuser())
}
