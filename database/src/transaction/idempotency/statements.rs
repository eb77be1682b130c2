//! Applies a session's idempotency key to its statements and transactions.
//!
//! The check before a commit sees only a retry that gets that far. The first attempt can also make the retry fail, or
//! leave it nothing to change. Such a retry looks the key up afterwards, and reports the duplicate instead.
//!
//! A write that changes nothing still uses its key, because a retry might find something to change. It stores one event
//! that only carries the key.

use rotabase_engine::schedule::{AggregateId, Command, Schedule};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::projection::IdempotencyKey;
use rotabase_queries::sql::Bound;
use rotabase_raft::{KeyError, Request, WriteError};
use uuid::Uuid;

use super::lookup::{check_locally, check_unused};
use crate::context::api::Severity;
use crate::context::submit_error::SubmitError;
use crate::node::leg_ids::LegIdSource;
use crate::node::{COMMAND_DEADLINE, running, sqlstate};
use crate::transaction::context::{RunningWrite, StatementContext};
use crate::transaction::unique_keys;

/// Records the start of a statement. Fails a write early if this node knows that its key is used.
pub(crate) fn begin(context: &mut StatementContext, bound: &Bound) -> Result<()> {
    match bound {
        _ if !bound.writes() => Ok(()),
        Bound::Insert(_)
        | Bound::Update(_)
        | Bound::Delete(_)
        | Bound::With(_)
        | Bound::Truncate(_)
        | Bound::Call(_) => begin_write(context),
        // A COPY starts to write after its input has arrived. If it failed earlier, psql would run the input as SQL.
        Bound::CopyFrom(_) | Bound::Explain(_) => Ok(()),
        _ => {
            if context.in_transaction() {
                context.key.running = Some(RunningWrite::Catalog);
            }
            Ok(())
        }
    }
}

/// Like [`begin`], for a statement that may write events.
pub(crate) fn begin_write(context: &mut StatementContext) -> Result<()> {
    context.key.is_spent = false;
    context.key.transaction_writes |= context.transaction.open().is_some();
    context.key.running = Some(RunningWrite::Events);
    check_known_uses(context)
}

/// Returns whether the statement that has just run needs [`finish`].
pub(crate) fn end_statement(context: &mut StatementContext, has_succeeded: bool) -> bool {
    let is_affected = match context.key.running.take() {
        Some(RunningWrite::Events) => !(has_succeeded && context.key.is_spent),
        Some(RunningWrite::Catalog) => !has_succeeded,
        None => false,
    };
    is_affected && context.settings.idempotency_key().is_some()
}

/// Completes a write that stored nothing: records its key, or replaces its result with the duplicate error.
pub(crate) async fn finish<T>(
    context: &mut StatementContext,
    result: Result<T>,
    statement: &running::StatementGuard,
) -> Result<T> {
    match result {
        Err(error) => Err(explain_failure(context, error, statement).await),
        // The statement saw only changes that this node has applied. COMMIT finds all others.
        Ok(done) if context.transaction.open().is_some() => {
            check_known_uses(context).map(|()| done)
        }
        Ok(done) => record_key(context, statement).await.map(|()| done),
    }
}

/// Stores the session's key for a write that has changed nothing. Fails if the key is used.
pub(crate) async fn record_key(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
) -> Result<()> {
    let Some(key) = session_key(context) else { return Ok(()) };
    let database = &context.database;
    let id = AggregateId::IdempotencyKey(Uuid::from_u128(key.lock_hash()));
    let requests = (vec![Request::new(id, Command::RecordKey)], LegIdSource::Generated);
    let metadata = context.metadata();
    crate::transaction::text_limits::check_metadata(&metadata)?;
    match unique_keys::execute(database, requests, metadata, statement.wait_limits(), false).await {
        Ok(outcome) => {
            context.visibility.note_written(&outcome.positions);
            context.key.is_spent = true;
            Ok(())
        }
        Err(error) => Err(lookup_failed(context, error, statement).await),
    }
}

/// Warns that a local key ends with an implicit transaction that has not written.
pub(crate) fn warn_if_unused(context: &mut StatementContext) {
    if context.key.is_unused() {
        let message =
            "the idempotency key was not used, because a local setting ends with its transaction";
        let warning = SqlError::new(SqlState::NO_ACTIVE_SQL_TRANSACTION, message)
            .with_hint("Run BEGIN first, and then SET LOCAL rotabase.idempotency_key.");
        context.notices.add(Severity::Warning, warning);
    }
}

/// Returns the duplicate error if the key is used, and otherwise `error`. If the lookup fails, returns that failure,
/// because `error` would suggest that the change was never applied.
pub(crate) async fn explain_failure(
    context: &mut StatementContext,
    error: SqlError,
    statement: &running::StatementGuard,
) -> SqlError {
    if sqlstate::is_used_key(&error) {
        note_duplicate(context, statement).await;
        return error;
    }
    let is_interrupted = matches!(
        error.state,
        SqlState::TRANSACTION_RESOLUTION_UNKNOWN
            | SqlState::CANNOT_CONNECT_NOW
            | SqlState::QUERY_CANCELED
            | SqlState::ADMIN_SHUTDOWN
    );
    if is_interrupted {
        return error;
    }
    confirm_unused(context, statement).await.err().unwrap_or(error)
}

/// Fails if any node has committed a change with the session's key. Waits for an attempt that is still in doubt.
pub(crate) async fn confirm_unused(
    context: &mut StatementContext,
    statement: &running::StatementGuard,
) -> Result<()> {
    let Some(key) = session_key(context) else { return Ok(()) };
    let database = &context.database;
    let checking = tokio::time::timeout(COMMAND_DEADLINE, async {
        let positions = unique_keys::settle(database.node(), &key).await?;
        check_unused(database, &key, &positions).await
    });
    let Err(error) = statement.wait(checking).await?.unwrap_or(Err(WriteError::Deadline)) else {
        return Ok(());
    };
    Err(lookup_failed(context, error, statement).await)
}

/// Converts the error of a lookup, and records if it found a duplicate.
async fn lookup_failed(
    context: &mut StatementContext,
    error: WriteError<Schedule>,
    statement: &running::StatementGuard,
) -> SqlError {
    if is_used(&error) {
        note_duplicate(context, statement).await;
    }
    SubmitError::Write(error).into_sql_error(statement)
}

/// Fails if this node has applied a change with the session's key.
fn check_known_uses(context: &mut StatementContext) -> Result<()> {
    let Some(key) = session_key(context) else { return Ok(()) };
    let Err(error) = check_locally(&context.database, &key) else { return Ok(()) };
    if is_used(&error) {
        note_applied_duplicate(context);
    }
    Err(sqlstate::write_error(error))
}

/// Returns the session's key, if it is set.
fn session_key(context: &StatementContext) -> Option<IdempotencyKey> {
    let key = context.settings.idempotency_key()?;
    Some(IdempotencyKey { role: context.names.user().to_owned(), key })
}

fn is_used(error: &WriteError<Schedule>) -> bool {
    matches!(error, WriteError::Key(KeyError::Used { .. }))
}

/// Records that the key is used. The first attempt then counts as the session's own write, so that `rotabase.position`
/// covers it.
async fn note_duplicate(context: &mut StatementContext, statement: &running::StatementGuard) {
    if !context.database.is_write_node() {
        return note_applied_duplicate(context);
    }
    context.key.is_spent = true;
    if let Ok(Ok(positions)) = statement.wait(context.database.read_barrier()).await {
        context.visibility.note_written(&positions);
    }
}

/// Like [`note_duplicate`], for a first attempt that this node's projections contain.
fn note_applied_duplicate(context: &mut StatementContext) {
    context.key.is_spent = true;
    let snapshot = context.database.projections().snapshot();
    context.visibility.note_written(snapshot.positions());
    context.visibility.note_local_rows();
}

/// Clears the setting if a transaction has committed the key or failed as a duplicate, and has ended.
///
/// An open transaction keeps a used key. It could otherwise roll back to a savepoint and commit without the key.
pub(crate) fn clear_if_spent(context: &mut StatementContext) {
    if context.key.is_spent && !context.in_transaction() {
        context.key.is_spent = false;
        context.settings.clear_idempotency_key();
    }
}
