//! Submits commands: to the shards for immediate storage, to the statement's open write, or to the open transaction.

use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::schedule::Schedule;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::tables::command::Target;
use rotabase_queries::types::Datum;
use rotabase_raft::{Decided, Request, WriteError};

use super::parts::Recomputation;
use super::rows::StatementCommands;
use crate::copy::{SuspiciousLegs, ground_times_given};
use crate::leg_ids::LegIdSource;
use crate::read::blocking;
use crate::session::access::Access;
use crate::session::api::Severity;
use crate::session::running;
use crate::session::submit_error::SubmitError;
use crate::transaction::open::OpenTransaction;
use crate::write_node::inserts::check_assignments;
use crate::{sqlstate, unique_keys};

/// The maximum number of commands that a statement in a transaction decides on the connection's task. Larger statements
/// use a blocking thread.
const DECIDED_INLINE_MAX: usize = 64;

/// Submits the commands of a statement and converts a failure into a SQL error.
pub(super) async fn submit(
    access: &mut Access,
    target: Target,
    changes: &StatementCommands,
    statement: &running::Statement,
    parameters: &Arc<[Datum]>,
) -> Result<Decided> {
    match try_submit(access, changes, statement).await {
        Ok(decided) => Ok(decided),
        Err(error) => Err(not_written(access, error, changes, target, statement, parameters)),
    }
}

/// Converts a failed submission into a SQL error. If a concurrent write caused it, also marks the statement for
/// recomputation.
pub(super) fn not_written(
    access: &mut Access,
    error: SubmitError,
    changes: &StatementCommands,
    target: Target,
    statement: &running::Statement,
    parameters: &Arc<[Datum]>,
) -> SqlError {
    if access.transaction.open().is_none() && changes.are_stale(&error) {
        return request_recomputation(access, changes, parameters);
    }
    row_error(error, target, statement)
}

/// Marks the statement for recomputation, and returns the serialization failure to report if it is not recomputed.
pub(super) fn request_recomputation(
    access: &mut Access,
    changes: &StatementCommands,
    parameters: &Arc<[Datum]>,
) -> SqlError {
    let parameters = Arc::clone(parameters);
    access.parts.note_recomputation(Recomputation { subjects: changes.subjects(), parameters });
    sqlstate::conflict()
}

/// Like [`submit`], but returns the raw error so that the caller can handle refusals.
pub(super) async fn try_submit(
    access: &mut Access,
    changes: &StatementCommands,
    statement: &running::Statement,
) -> Result<Decided, SubmitError> {
    let requests = changes.requests();
    if requests.is_empty() {
        return Ok(Decided::default());
    }
    let origin = Origin {
        computed: changes.computed,
        leg_ids: changes.leg_ids,
        source: changes.source.as_ref(),
    };
    send_from(access, requests, statement.timeout(), origin).await
}

/// Decides commands, and either stores their events or adds them to the open write or transaction. `computed` specifies
/// that the commands depend on rows that were read.
pub(crate) async fn send(
    access: &mut Access,
    requests: Vec<Request<Schedule>>,
    timeout: Option<Duration>,
    computed: bool,
    leg_ids: LegIdSource,
) -> Result<Decided, SubmitError> {
    send_from(access, requests, timeout, Origin { computed, leg_ids, source: None }).await
}

/// Where the values in a statement's commands come from. See the fields of [`StatementCommands`].
struct Origin<'s> {
    computed: bool,
    leg_ids: LegIdSource,
    source: Option<&'s Snapshot>,
}

async fn send_from(
    access: &mut Access,
    requests: Vec<Request<Schedule>>,
    timeout: Option<Duration>,
    Origin { computed, leg_ids, source }: Origin<'_>,
) -> Result<Decided, SubmitError> {
    access.check_time_zone_changes(&requests)?;
    let timeouts = running::write_timeouts(timeout);
    if access.parts.are_open() {
        let (metadata, node) = (access.metadata(), access.database.node());
        access.parts.note_leg_ids(leg_ids);
        let assigning = access.database.is_write_node().then(|| requests.clone());
        let deciding = access.parts.decide(requests, node, metadata, timeouts.started);
        let decided = Box::pin(deciding).await?;
        check_assignments(assigning.as_deref().unwrap_or_default(), &decided)?;
        return Ok(decided);
    }
    let Some(mut txn) = access.transaction.lend_open() else {
        let (metadata, commands) = (access.metadata(), requests.len());
        let node = access.database.node();
        let outcome = if leg_ids.needs_check() || metadata.idempotency_key.is_some() {
            let (store, requests) = ((node, &access.database), (requests, leg_ids));
            Box::pin(unique_keys::execute(store, requests, metadata, timeouts, computed)).await?
        } else if computed {
            node.execute_computed(requests, metadata, timeouts).await?
        } else {
            node.execute(requests, metadata, timeouts).await?
        };
        access.note_stored(&outcome);
        access.visibility.note_commands(commands);
        return Ok(Decided { versions: outcome.versions, emitted: outcome.emitted });
    };
    if access.database.is_write_node() {
        let deferred = txn.defer(requests);
        access.transaction.put_back(txn);
        return Ok(deferred.map(|()| Decided::default())?);
    }
    txn.note_leg_ids(leg_ids);
    if requests.len() <= DECIDED_INLINE_MAX {
        let decided =
            ensure_snapshot(access, &mut txn).and_then(|()| txn.decide(&requests, source));
        access.transaction.put_back(txn);
        return decided;
    }
    let (prepared, source) = (ensure_snapshot(access, &mut txn), source.cloned());
    let deciding = blocking(move || {
        let decided = prepared.and_then(|()| txn.decide(&requests, source.as_ref()));
        Ok((txn, decided))
    });
    let (txn, decided) = deciding.await?;
    access.transaction.put_back(txn);
    decided
}

/// Gives the transaction its first snapshot if it has none.
fn ensure_snapshot(access: &Access, txn: &mut OpenTransaction) -> Result<(), SubmitError> {
    if !txn.has_view() {
        txn.advance(&access.database.shared().projections.snapshot())?;
    }
    Ok(())
}

/// Converts a failed submission into a SQL error that names the target table.
pub(super) fn row_error(
    error: SubmitError,
    target: Target,
    statement: &running::Statement,
) -> SqlError {
    match error {
        SubmitError::Write(WriteError::Refused { refusal, .. }) => {
            sqlstate::refused_row(&refusal, target.table())
        }
        error => error.into_sql_error(statement),
    }
}

/// Warns about minimum ground times that were probably given in the wrong unit, and about days of origin that are far
/// from their departures.
pub(super) fn warn_of_suspicious_values(
    access: &mut Access,
    target: Target,
    changes: &StatementCommands,
) {
    if matches!(target, Target::Airports | Target::Airplanes) {
        let requests = changes.rows.iter().flat_map(|row| &row.change.requests);
        if let Some(notice) = ground_times_given(requests.map(|it| &it.command)) {
            access.notices.add(notice.severity, notice.error);
        }
    } else if target == Target::Legs {
        let mut suspicious = SuspiciousLegs::default();
        suspicious.ignores_seconds = access.has_written_seconds;
        for row in &changes.rows {
            suspicious.note(&row.change.requests);
        }
        access.has_written_seconds |= suspicious.has_seconds;
        for warning in suspicious.warnings() {
            access.notices.add(Severity::Warning, warning);
        }
    }
}
