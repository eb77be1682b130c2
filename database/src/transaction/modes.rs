//! Transaction modes (isolation level, read-only and deferrable) and the settings that mirror them.

use rotabase_queries::error::{Result, SqlError, SqlState, bail, error};
use rotabase_queries::sql::{Isolation, TransactionModes};
use rotabase_raft::trust::Exclusion;

use crate::node::settings::normalised;
use crate::node::settings::support::ignored_setting;
use crate::node::sqlstate;
use crate::transaction::StatementContext;
use crate::transaction::open::Modes;

/// Returns the session's default modes for a new transaction.
fn default_modes(context: &StatementContext) -> Modes {
    let isolation =
        isolation_named(context.settings.get("default_transaction_isolation").unwrap_or_default());
    let is_on = |name: &str| context.settings.get(name) == Ok("on");
    let on_replica = context.database.replica().is_some();
    Modes {
        isolation,
        read_only: on_replica || is_on("default_transaction_read_only"),
        deferrable: is_on("default_transaction_deferrable"),
    }
}

/// Returns the modes of the transaction that has begun, or else the session's defaults.
pub(crate) fn current_modes(context: &StatementContext) -> Modes {
    context.transaction.modes().unwrap_or_else(|| default_modes(context))
}

/// Like the `read_only` of [`current_modes`] on a primary, without looking up settings.
pub(crate) fn is_read_only(context: &StatementContext) -> bool {
    let modes = context.transaction.modes();
    modes.map_or_else(|| context.settings.is_read_only(), |it| it.read_only)
}

/// Returns whether a write that ends its implicit transaction may go to the shards without a COMMIT.
pub(crate) fn may_bypass_transaction(context: &StatementContext) -> bool {
    context.transaction.open().is_none()
        && !context.names.are_changed()
        && !is_serializable(context)
}

/// Returns whether the isolation of [`current_modes`] is SERIALIZABLE, without looking up settings.
fn is_serializable(context: &StatementContext) -> bool {
    match context.transaction.modes() {
        Some(modes) => modes.isolation == Isolation::Serializable,
        None => context.settings.is_serializable(),
    }
}

/// Begins an implicit transaction that has accessed no data yet. It keeps its modes if the defaults change.
pub(crate) fn begin_without_data(context: &mut StatementContext) {
    context.settings.enter_transaction();
    context.transaction.implicit_modes = Some(current_modes(context));
}

/// Executes SET TRANSACTION.
pub(crate) fn set_transaction(
    context: &mut StatementContext,
    modes: TransactionModes,
) -> Result<()> {
    if context.transaction.open().is_none() {
        context.notices.warn(
            SqlState::NO_ACTIVE_SQL_TRANSACTION,
            "SET TRANSACTION can only be used in transaction blocks",
        );
        return Ok(());
    }
    set_modes(context, modes)
}

/// Changes the modes of the open transaction, if there is one.
pub(crate) fn set_modes(context: &mut StatementContext, modes: TransactionModes) -> Result<()> {
    check_modes(context, modes)?;
    let Some(txn) = context.transaction.open_mut() else { return Ok(()) };
    let too_late = |what: &str| Err(error!(ACTIVE_SQL_TRANSACTION, "{what} before any query"));

    if let Some(isolation) = modes.isolation {
        if txn.queried && isolation != txn.modes.isolation {
            return too_late("SET TRANSACTION ISOLATION LEVEL must be called");
        }
        txn.modes.isolation = isolation;
    }

    if let Some(read_only) = modes.read_only {
        if txn.has_savepoints() && txn.modes.read_only && !read_only {
            bail!(
                ACTIVE_SQL_TRANSACTION,
                "cannot set transaction read-write mode inside a read-only transaction"
            );
        }
        if txn.queried && txn.modes.read_only && !read_only {
            return too_late("transaction read-write mode must be set");
        }
        txn.modes.read_only = read_only;
    }

    if let Some(deferrable) = modes.deferrable {
        if txn.queried {
            return too_late("SET TRANSACTION [NOT] DEFERRABLE must be called");
        }
        txn.modes.deferrable = deferrable;
    }

    show_modes(context);
    Ok(())
}

/// Rejects read-write and SERIALIZABLE modes on a read replica, as a PostgreSQL standby does.
fn check_modes(context: &StatementContext, modes: TransactionModes) -> Result<()> {
    if context.database.replica().is_none() {
        return Ok(());
    }
    if modes.read_only == Some(false) {
        bail!(FEATURE_NOT_SUPPORTED, "cannot set transaction read-write mode during recovery");
    }
    if modes.isolation == Some(Isolation::Serializable) {
        let message = "cannot use serializable mode in a hot standby database";
        return Err(
            SqlError::unsupported(message).with_hint("You can use REPEATABLE READ instead.")
        );
    }
    Ok(())
}

/// Copies the transaction's modes into the `transaction_*` settings.
pub(crate) fn show_modes(context: &mut StatementContext) {
    let Some(modes) = context.transaction.modes() else { return };
    let on = |is_on| if is_on { "on" } else { "off" };
    for (name, value) in [
        ("transaction_isolation", isolation_name(modes.isolation)),
        ("transaction_read_only", on(modes.read_only)),
        ("transaction_deferrable", on(modes.deferrable)),
    ] {
        context.settings.store(name, value.to_owned());
    }
}

/// Executes SET SESSION CHARACTERISTICS.
pub(crate) fn set_characteristics(
    context: &mut StatementContext,
    modes: TransactionModes,
) -> Result<()> {
    let on = |is_on| if is_on { "on" } else { "off" };
    let values = [
        ("default_transaction_isolation", modes.isolation.map(isolation_name)),
        ("default_transaction_read_only", modes.read_only.map(on)),
        ("default_transaction_deferrable", modes.deferrable.map(on)),
    ];
    for (name, value) in values {
        if let Some(value) = value {
            context.settings.set_for_session(name, value)?;
        }
    }
    follow_defaults(context);
    Ok(())
}

/// Applies the current role and, outside a transaction, resets the `transaction_*` settings to the session's defaults.
pub(crate) fn follow_defaults(context: &mut StatementContext) {
    context.follow_role();
    if context.transaction.modes().is_some() {
        return;
    }
    for name in ["transaction_isolation", "transaction_read_only", "transaction_deferrable"] {
        let default = context.settings.get(&format!("default_{name}")).unwrap_or_default();
        let always = name == "transaction_read_only" && context.database.replica().is_some();
        let default = if always { "on".to_owned() } else { default.to_owned() };
        context.settings.store(name, default);
    }
}

/// Treats a change of a `transaction_*` setting as SET TRANSACTION. `None` selects the session's default.
pub(crate) fn set_mode(
    context: &mut StatementContext,
    name: &str,
    given: Option<&str>,
) -> Result<()> {
    let value = match given {
        Some(value) => normalised(name, value, &context.settings.shared())?,
        None => context.settings.get(&format!("default_{name}"))?.to_owned(),
    };
    let mut modes = TransactionModes::default();
    match name {
        "transaction_isolation" => modes.isolation = Some(isolation_named(&value)),
        "transaction_read_only" => modes.read_only = Some(value == "on"),
        _ => modes.deferrable = Some(value == "on"),
    }
    let reason = match set_modes(context, modes) {
        Err(error) if given.is_some() => return Err(error),
        // RESET succeeds at any time in PostgreSQL 15.
        Err(_) => "The transaction can no longer change this mode.",
        Ok(()) => {
            "The mode applies only to the current transaction, which ends with this statement."
        }
    };
    if context.settings.get(name)? != value {
        let hint = format!("Specify the mode in BEGIN, or set default_{name}.");
        context.notices.warn_once(ignored_setting(name, &value, reason).with_hint(hint));
    }
    Ok(())
}

/// Fails with 25006 in a read-only transaction, on a read replica, or while `rotabase.as_of` is set.
pub(crate) fn check_writable(context: &StatementContext, command: &str) -> Result<()> {
    check_present(context, command)?;
    if let Some(replica) = context.database.replica() {
        return Err(replica.refusal(command));
    }

    // A removed node reports that it is read-only, but its shards reject writes with the actual cause.
    if (is_read_only(context) && !context.database.is_removed())
        || context.transaction.is_pinned_read_only
    {
        if let Some(exclusion) = context.database.exclusion().filter(Exclusion::is_final) {
            return Err(sqlstate::excluded(&exclusion));
        }
        bail!(READ_ONLY_SQL_TRANSACTION, "cannot execute {command} in a read-only transaction");
    }
    Ok(())
}

fn isolation_named(name: &str) -> Isolation {
    match name {
        "serializable" => Isolation::Serializable,
        "repeatable read" => Isolation::RepeatableRead,
        "read uncommitted" => Isolation::ReadUncommitted,
        _ => Isolation::ReadCommitted,
    }
}

fn isolation_name(isolation: Isolation) -> &'static str {
    match isolation {
        Isolation::ReadUncommitted => "read uncommitted",
        Isolation::ReadCommitted => "read committed",
        Isolation::RepeatableRead => "repeatable read",
        Isolation::Serializable => "serializable",
    }
}

/// Fails with 25006 if `rotabase.as_of` is set.
fn check_present(context: &StatementContext, command: &str) -> Result<()> {
    if context.settings.as_of().is_none() {
        return Ok(());
    }
    Err(error!(READ_ONLY_SQL_TRANSACTION, "cannot execute {command} while rotabase.as_of is set")
        .with_detail("The session is reading the schedule as of a past point in time.")
        .with_hint("Run RESET rotabase.as_of first."))
}

/// Returns the error for a write that selects another scenario, which would change the schedule that it meant to leave.
pub(crate) fn scenario_changed_by_write() -> SqlError {
    error!(ACTIVE_SQL_TRANSACTION, "a statement that writes cannot change rotabase.scenario")
        .with_detail("A statement uses the scenario that is selected when it starts.")
        .with_hint("Set rotabase.scenario in an earlier statement.")
}
