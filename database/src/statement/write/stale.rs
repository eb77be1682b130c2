//! Distinguishes a violated constraint from a refusal that only an outdated snapshot has caused.

use rotabase_engine::entry::Metadata;
use rotabase_engine::schedule::{AggregateId, Refusal};
use rotabase_queries::error::Result;
use rotabase_queries::projection::Snapshot;
use rotabase_raft::{Request, WriteError};

use super::existing_keys::exists;
use super::rows::StatementCommands;
use crate::state::node::COMMAND_DEADLINE;
use crate::state::session::running;
use crate::state::session::submit_error::SubmitError;
use crate::state::sqlstate;
use crate::transaction::StatementContext;
use crate::transaction::open::OpenTransaction;

/// Returns whether a concurrent write may have made the shards reject `changes`, so that recomputing them can succeed.
pub(super) async fn is_stale(
    context: &StatementContext,
    changes: &StatementCommands,
    error: &SubmitError,
    statement: &running::StatementGuard,
) -> bool {
    let SubmitError::Write(error) = error else { return false };
    match (error, &changes.source) {
        (WriteError::Conflict, _) | (WriteError::VersionMismatch { .. }, Some(_)) => true,
        (WriteError::Refused { refusal, .. }, Some(source)) => match refusal {
            // Each of these contradicts a row that the statement has looked up, and so proves a change.
            Refusal::LegMissing(_)
            | Refusal::LegChanged(_)
            | Refusal::LegExists(_)
            | Refusal::RotationHasLegs(_)
            | Refusal::ChildMissing(..) => true,
            Refusal::Missing(id) | Refusal::AlreadyExists(id) | Refusal::ChildExists(id, _) => {
                !is_confirmed(context, *id, source, statement).await
            }
            _ => false,
        },
        _ => false,
    }
}

/// Returns whether an aggregate's leader confirms its version in `source`. The other shards need no leader. After a
/// failure, the recomputation waits for a leader or reports the error.
async fn is_confirmed(
    context: &StatementContext,
    id: AggregateId,
    source: &Snapshot,
    statement: &running::StatementGuard,
) -> bool {
    let Ok(version) = source.version(&id) else { return false };
    let check = vec![Request::check(id, version)];
    let checking = context.database.node().execute(check, Metadata::default(), COMMAND_DEADLINE);
    matches!(statement.wait(checking).await, Ok(Ok(_)))
}

/// Like [`check_lookup`], for the row whose presence or absence has caused `refusal`.
pub(super) fn check_refusal(context: &StatementContext, refusal: &Refusal) -> Result<()> {
    check_lookup(context, |snapshot| match refusal {
        Refusal::Missing(id) | Refusal::AlreadyExists(id) => exists(id, None, snapshot),
        Refusal::ChildExists(id, key) => exists(id, Some(*key), snapshot),
        Refusal::LegExists(id) => Ok(snapshot.leg(*id)?.is_some()),
        _ => Ok(false),
    })
}

/// Fails with 40001 if the transaction's snapshot has stopped advancing, and `finds` has another result on the node's.
pub(super) fn check_lookup(
    context: &StatementContext,
    finds: impl Fn(&Snapshot) -> Result<bool>,
) -> Result<()> {
    let Some(base) = context.transaction.open().and_then(OpenTransaction::stalled_base) else {
        return Ok(());
    };
    if finds(base)? == finds(&context.database.projections().snapshot())? {
        return Ok(());
    }

    Err(sqlstate::conflict()
        .with_detail(
            "The statement depends on a row that has changed since the transaction's snapshot. \
             That snapshot stopped advancing after a conflict or a large write.",
        )
        .with_hint("The transaction might succeed if retried."))
}
