//! SET and SHOW.

use std::sync::Arc;
use std::sync::atomic::Ordering;

use rotabase_engine::env::Timestamp;
use rotabase_queries::error::{Result, SqlError, SqlState, bail};
use rotabase_queries::exec::Batch;
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::sql::{Set, Utility};
use rotabase_queries::types::{Datum, PgType};

use crate::state::replica::{BACKED_UP, BARRIER, CATALOG_BARRIER, INSTANT_BARRIER};
use crate::state::session::api::{Execution, ResultRows, RowsTag};
use crate::state::session::running;
use crate::state::session::settings::SessionSettings;
use crate::transaction::Access;
use crate::transaction::{follow_defaults, set_mode};

pub(crate) fn set(access: &mut Access, set: &Set) -> Result<()> {
    if let Some([value]) = set.values.as_deref()
        && let Some(done) = set_mode(access, &set.name, value)
    {
        return done;
    }
    if set.local && !access.settings.in_transaction() {
        access.notices.warn(
            SqlState::NO_ACTIVE_SQL_TRANSACTION,
            "SET LOCAL can only be used in transaction blocks",
        );
        return Ok(());
    }
    access.names.check_may_set(&set.name)?;
    if let Some([value]) = set.values.as_deref() {
        access.names.check_identity(&set.name, value)?;
    }
    match &set.values {
        None if set.local => access.settings.reset_local(&set.name),
        None => access.settings.reset(&set.name),
        Some(values) => {
            let value = SessionSettings::joined(&set.name, values);
            if set.local {
                access.settings.set_local(&set.name, &value)
            } else {
                access.settings.set_for_session(&set.name, &value)
            }
        }
    }?;
    follow_defaults(access);
    Ok(())
}

/// Returns the log positions that cover every write acknowledged by any node. Read replicas wait for them in strong
/// reads.
pub(crate) async fn show_barrier(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<Execution> {
    let positions = statement.wait(access.database.read_barrier()).await??;
    Ok(shown(BARRIER, access.database.public_positions(&positions).to_string()))
}

/// Like [`show_barrier`], but covers every change with a timestamp up to now, even if it is not acknowledged yet.
pub(crate) async fn show_instant_barrier(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<Execution> {
    let now = Timestamp(u64::MAX);
    let positions = statement.wait(access.database.instant_barrier(now)).await??;
    Ok(shown(INSTANT_BARRIER, access.database.public_positions(&positions).to_string()))
}

/// Like [`show_barrier`], but returns a revision of the roles and views.
pub(crate) async fn show_catalog_barrier(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<Execution> {
    statement.wait(access.database.catalog_barrier()).await??;
    Ok(shown(CATALOG_BARRIER, access.database.catalog_revision().to_string()))
}

pub(crate) fn show(access: &mut Access, name: &str) -> Result<Execution> {
    if name.eq_ignore_ascii_case("rotabase.position") {
        access.refresh_position();
    }
    let value = access.settings.get(name)?.to_owned();
    Ok(shown(SessionSettings::column_name(name), value))
}

pub(crate) fn show_all(access: &mut Access) -> Result<Execution> {
    access.refresh_position();
    let columns =
        Utility::ShowAll.columns().ok_or_else(|| SqlError::internal("SHOW ALL has columns"))?;
    let rows = access.settings.rows();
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
pub(crate) fn note_backup(access: &Access) -> Result<Execution> {
    if !access.names.may_replicate() {
        bail!(INSUFFICIENT_PRIVILEGE, "permission denied to record a backup");
    }
    let shared = access.database.shared();
    let now = shared.config.clock.now_microseconds();
    shared.backed_up.store(now, Ordering::Relaxed);
    Ok(shown(BACKED_UP, now.to_string()))
}
