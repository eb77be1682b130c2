//! Commits a transaction's events atomically with its changes to roles, grants and views.

use std::time::Duration;

use rotabase_queries::error::{Result, SqlState};
use rotabase_raft::remote::LEADER_WAIT_TIMEOUT;
use rotabase_raft::{WriteError, offload};
use tokio::time::Instant;

use super::commit::commit_transaction;
use crate::context::catalog::CatalogChanges;
use crate::node::definitions::{CommitInfo, Pending};
use crate::node::{Database, running, schedule_resolve_pending, sqlstate};
use crate::transaction::StatementContext;
use crate::transaction::idempotency::statements::{confirm_unused, explain_failure, record_key};
use crate::transaction::open::OpenTransaction;

/// The delay before retrying a catalog change that could not be stored.
const RETRY: Duration = Duration::from_millis(20);

/// Stores a transaction's events and its catalog changes, either both or neither. Reports a used idempotency key in
/// place of any other result.
pub(crate) async fn store_transaction(
    context: &mut StatementContext,
    txn: Option<OpenTransaction>,
    statement: &running::StatementGuard,
) -> Result<()> {
    offload::rest_if_large(txn.as_ref().map_or(0, OpenTransaction::size)).await;
    let is_keyed = context.key.transaction_writes && context.settings.idempotency_key().is_some();
    if !is_keyed {
        return store_changes(context, txn, statement).await;
    }
    context.key.is_spent = false;
    let has_events = txn.as_ref().is_some_and(OpenTransaction::has_written);
    let changes_catalog = context.names.are_changed();
    if !has_events && changes_catalog {
        Box::pin(confirm_unused(context, statement)).await?;
    }
    match store_changes(context, txn, statement).await {
        Err(error) => Err(Box::pin(explain_failure(context, error, statement)).await),
        Ok(()) if !context.key.is_spent => match Box::pin(record_key(context, statement)).await {
            Err(error) if changes_catalog && !sqlstate::is_used_key(&error) => {
                let message = "the transaction is committed, but its idempotency key may be unused";
                context.notices.warn(SqlState::WARNING, message);
                Ok(())
            }
            result => result,
        },
        Ok(()) => Ok(()),
    }
}

async fn store_changes(
    context: &mut StatementContext,
    txn: Option<OpenTransaction>,
    statement: &running::StatementGuard,
) -> Result<()> {
    let names = context.names.changed();
    context.forget_definitions();

    match (txn, names) {
        (None, None) => Ok(()),
        (Some(txn), None) => commit_transaction(context, txn, statement).await,
        (Some(txn), Some(names)) if txn.has_written() => {
            Box::pin(store_both(context, txn, names, statement)).await?;
            report_replay(context);
            Ok(())
        }
        (txn, Some(names)) => {
            if let Some(txn) = txn {
                Box::pin(commit_transaction(context, txn, statement)).await?;
            }

            let writer = statement.wait(Box::pin(context.database.catalog_writer())).await??;
            Box::pin(writer.change(|objects| names.apply(objects))).await?;
            context.visibility.note_defined();
            if !context.key.transaction_writes {
                context.warn_of_unused_metadata();
            }
            report_replay(context);
            Ok(())
        }
    }
}

/// Reports the effects of the committed catalog changes on views that other sessions created in the meantime.
fn report_replay(context: &mut StatementContext) {
    let notices = std::mem::take(&mut *context.names.replay_notices.lock());
    for (severity, notice) in notices {
        context.notices.add(severity, notice);
    }
}

async fn store_both(
    context: &mut StatementContext,
    txn: OpenTransaction,
    names: CatalogChanges,
    statement: &running::StatementGuard,
) -> Result<()> {
    let database = context.database.clone();
    let shared = database.shared();
    let named = context.transaction.name();

    // A write node has no position in the shards that it does not store.
    let after = if database.is_write_node() {
        statement.wait(database.read_barrier()).await??
    } else {
        shared.node.applied()
    };

    let writer = statement.wait(database.catalog_writer()).await??;
    // A pending change counts as abandoned by its age, which must not include the wait.
    let now = context.now();
    let storing = CommitInfo {
        transaction: named.unwrap_or_else(|| shared.config.random.uuid_v7(now)),
        after,
        now,
    };
    let pending = writer.rewrite(|objects| objects.prepare(&storing, |it| names.apply(it))).await?;

    // The events carry the id of the prepared catalog change, so that the log decides the outcome of both.
    context.transaction.stored_as = Some(storing.transaction);
    let stored = commit_transaction(context, txn, statement).await;
    context.transaction.stored_as = None;

    match &stored {
        // The outcome is unknown. A background task resolves the prepared catalog change from the log.
        Err(error) if error.state == SqlState::TRANSACTION_RESOLUTION_UNKNOWN => {
            schedule_resolve_pending(&database);
        }
        Ok(()) => {
            conclude(&database, &pending, true).await?;
            context.visibility.note_defined();
        }
        Err(_) => drop(conclude(&database, &pending, false).await),
    }
    stored
}

/// Commits the prepared catalog change of a transaction if `is_stored`, and aborts it otherwise.
async fn conclude(database: &Database, pending: &Pending, is_stored: bool) -> Result<()> {
    let until = Instant::now() + LEADER_WAIT_TIMEOUT;
    loop {
        match database.conclude_pending(pending, is_stored).await {
            Ok(()) => return Ok(()),
            Err(_) if Instant::now() < until => tokio::time::sleep(RETRY).await,
            Err(error) => {
                tracing::warn!(%error, "could not resolve a pending change of roles and views yet");
                schedule_resolve_pending(database);
                return Err(sqlstate::write_error(WriteError::OutcomeUnknown));
            }
        }
    }
}
