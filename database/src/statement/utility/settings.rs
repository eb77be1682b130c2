//! SET, RESET, `set_config` and SHOW.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use rotabase_engine::env::Timestamp;
use rotabase_engine::position::CATALOG_PAIR_PREFIX;
use rotabase_queries::error::{Result, SqlError, SqlState, bail, error};
use rotabase_queries::exec::{Batch, RequestedSetting};
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::sql::{Set, Utility, no_effect, show_hint};
use rotabase_queries::types::{Datum, PgType};

use crate::context::api::{Execution, ResultRows, RowsTag, Severity};
use crate::context::settings::{SCENARIO, SessionSettings};
use crate::node::replica::{
    BACKED_UP, BARRIER, CATALOG_BARRIER, INSTANT_BARRIER, REPLICA_APPLICATION,
};
use crate::node::running;
use crate::node::settings::support::{
    applies_within_statement, ignored_setting, is_transaction_mode, value_warning,
};
use crate::node::settings::table::IDEMPOTENCY_KEY;
use crate::node::settings::{is_fixed, is_removed, normalised};
use crate::transaction::StatementContext;
use crate::transaction::{follow_defaults, set_mode};

/// The name under which `SHOW` returns the number of damaged aggregates to a backup.
pub(crate) const DAMAGED_AGGREGATES: &str = "rotabase.damaged_aggregates";

/// Executes SET.
pub(crate) fn set(context: &mut StatementContext, Set { name, values, local }: &Set) -> Result<()> {
    if *local && !context.settings.in_transaction() && !is_transaction_mode(name) {
        check_may_ignore_local(name)?;
        context.notices.warn(
            SqlState::NO_ACTIVE_SQL_TRANSACTION,
            "SET LOCAL can only be used in transaction blocks",
        );
        return Ok(());
    }
    context.names.check_may_set(name)?;
    let value = values.as_ref().map(|values| SessionSettings::joined(name, values));
    change(context, name, value.as_deref(), *local)
        .map_err(|error| with_name_hint(context, error, name))
}

/// Fails with 25P01 for a local setting outside a transaction, if the next statement would read or write the wrong data
/// without it. PostgreSQL only warns, which many drivers do not show.
fn check_may_ignore_local(name: &str) -> Result<()> {
    if ![SCENARIO, "rotabase.as_of", IDEMPOTENCY_KEY].contains(&name) {
        return Ok(());
    }
    Err(error!(
        NO_ACTIVE_SQL_TRANSACTION,
        "cannot set \"{name}\" locally outside a transaction block"
    )
    .with_detail("The value would not apply to the next statement.")
    .with_hint("Run BEGIN first."))
}

/// Adds a hint if `error` is about the unknown setting `name`.
fn with_name_hint(context: &StatementContext, error: SqlError, name: &str) -> SqlError {
    if error.state != SqlState::UNDEFINED_OBJECT
        || is_removed(name)
        || context.settings.get(name).is_ok()
    {
        return error;
    }

    let prefixed = format!("rotabase.{name}");
    if context.settings.get(&prefixed).is_ok() {
        return error.with_hint(format!("Perhaps you meant the setting \"{prefixed}\"."));
    }
    error.with_hint(show_hint(name))
}

/// Applies the calls of `set_config` after their statement.
pub(crate) fn apply_set_config(context: &mut StatementContext) -> Result<()> {
    let has_stored = std::mem::take(&mut context.transaction.has_stored);
    for requested in context.settings.shared().requested.take() {
        match set_config(context, requested) {
            // The call passed its rehearsal, so another session has changed a role since.
            Err(error) if has_stored => {
                let detail = "The write is stored, but this call of set_config has no effect.";
                context.notices.add(Severity::Warning, error.with_detail(detail));
            }
            result => result?,
        }
    }
    Ok(())
}

fn set_config(context: &mut StatementContext, requested: RequestedSetting) -> Result<()> {
    let RequestedSetting { name, value, local } = requested;
    if !local || context.settings.in_transaction() {
        context.names.check_may_set(&name)?;
        return change(context, &name, value.as_deref(), local);
    }
    if name == IDEMPOTENCY_KEY && value.as_ref().is_some_and(|key| !key.is_empty()) {
        if context.key.is_unused() {
            check_may_ignore_local(&name)?;
        }
    } else if !applies_within_statement(&name)
        && context.settings.get(&name).ok() != value.as_deref()
    {
        check_may_ignore_local(&name)?;
        let reason =
            "The value applies from the next statement, but the transaction ends with this one.";
        let warning = no_effect(&format!("local set_config of \"{name}\""), reason);
        context.notices.warn_once(warning.with_hint("Run BEGIN first."));
    }
    Ok(())
}

/// Changes a setting, or resets it if `value` is `None`. Warns if the new value has no effect.
pub(crate) fn change(
    context: &mut StatementContext,
    name: &str,
    value: Option<&str>,
    local: bool,
) -> Result<()> {
    match value {
        _ if is_transaction_mode(name) => return set_mode(context, name, value),
        None => context.names.change_setting(&mut context.settings, name, None, local)?,
        Some(value) if is_fixed(name) => {
            // Only the built-in default is valid, which can differ from this server's value.
            if normalised(name, value, &context.settings.shared())? != context.settings.get(name)? {
                context.notices.warn_once(ignored_setting(
                    name,
                    value,
                    "The setting is read-only.",
                ));
            }
        }
        Some(value) => assign(context, name, value, local)?,
    }
    follow_defaults(context);
    Ok(())
}

fn assign(context: &mut StatementContext, name: &str, value: &str, local: bool) -> Result<()> {
    context.names.change_setting(&mut context.settings, name, Some(value), local)?;
    let value = context.settings.get(name)?;
    if name == "log_connections" {
        context.notices.warn_once(ignored_setting(
            name,
            value,
            "The session is already connected.",
        ));
    } else if let Some(warning) = value_warning(name, value) {
        context.notices.warn_once(warning);
    }
    Ok(())
}

/// Returns a token that covers every write acknowledged by any node, including changes of roles and views. Read
/// replicas wait for its log positions in strong reads.
pub(crate) async fn show_barrier(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
) -> Result<Execution> {
    let positions = statement.wait(context.database.read_barrier()).await??;
    let database = &context.database;
    let token = database.public_positions(&positions).to_string();

    // A replica confirms the roles and views with a request of its own.
    let is_for_replica = context.settings.shared().application_name == REPLICA_APPLICATION;
    if is_for_replica || positions.iter().next().is_none() {
        return Ok(shown(BARRIER, token));
    }

    statement.wait(database.catalog_barrier()).await??;
    Ok(match database.catalog_revision() {
        0 => shown(BARRIER, token),
        // The revision comes first, by which a restore distinguishes this token from a session's.
        revision => shown(BARRIER, format!("{CATALOG_PAIR_PREFIX}{revision},{token}")),
    })
}

/// Like [`show_barrier`], but covers every change with a timestamp up to now, even if it is not acknowledged yet.
pub(crate) async fn show_instant_barrier(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
) -> Result<Execution> {
    let now = Timestamp(u64::MAX);
    let positions = statement.wait(context.database.instant_barrier(now)).await??;
    Ok(shown(INSTANT_BARRIER, context.database.public_positions(&positions).to_string()))
}

/// Like [`show_barrier`], but returns a revision of the roles and views.
pub(crate) async fn show_catalog_barrier(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
) -> Result<Execution> {
    statement.wait(context.database.catalog_barrier()).await??;
    Ok(shown(CATALOG_BARRIER, context.database.catalog_revision().to_string()))
}

pub(crate) fn show(context: &mut StatementContext, name: &str) -> Result<Execution> {
    if name.eq_ignore_ascii_case(DAMAGED_AGGREGATES) {
        let count = context.database.node().damaged_aggregates();
        return Ok(shown(DAMAGED_AGGREGATES, count.to_string()));
    }
    // Drivers that ignore the reported parameters select a host by one of these.
    let selects_host = ["transaction_read_only", "default_transaction_read_only"];
    if context.database.has_own_fault()
        && selects_host.iter().any(|it| name.eq_ignore_ascii_case(it))
    {
        return Ok(shown(SessionSettings::column_name(name), "on".to_owned()));
    }
    if name.eq_ignore_ascii_case("rotabase.position") {
        context.refresh_position();
    }
    let value = context.settings.get(name).map_err(|error| with_name_hint(context, error, name))?;
    Ok(shown(SessionSettings::column_name(name), value.to_owned()))
}

pub(crate) fn show_all(context: &mut StatementContext) -> Result<Execution> {
    context.refresh_position();
    let columns =
        Utility::ShowAll.columns().ok_or_else(|| SqlError::internal("SHOW ALL has columns"))?;
    let rows = context.settings.rows();
    let batch = Batch {
        width: 3,
        rows: rows.len(),
        values: rows.into_iter().flatten().map(Datum::text).collect(),
    };
    Ok(Execution::Rows(ResultRows::complete(columns, RowsTag::Fixed("SHOW".to_owned()), batch)))
}

/// Builds the single-value result of SHOW.
fn shown(column: impl Into<String>, value: String) -> Execution {
    let columns = Arc::from([OutputColumn::computed(column, PgType::Text)]);
    let batch = Batch { width: 1, rows: 1, values: vec![Datum::text(value)] };
    Execution::Rows(ResultRows::complete(columns, RowsTag::Fixed("SHOW".to_owned()), batch))
}

/// Records that a backup has completed, for monitoring the age of the last backup. Returns the recorded time.
pub(crate) fn note_backup(context: &StatementContext) -> Result<Execution> {
    if !context.names.may_replicate() {
        bail!(INSUFFICIENT_PRIVILEGE, "permission denied to record a backup");
    }
    let shared = context.database.shared();
    let now = shared.config.clock.now_microseconds();
    shared.backed_up.store(now, Ordering::Relaxed);
    Ok(shown(BACKED_UP, now.to_string()))
}
