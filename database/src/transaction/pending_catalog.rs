//! Resolves pending changes to roles and views whose sessions ended during COMMIT. A change is applied if its
//! transaction is in the log, and discarded otherwise.

use std::time::Duration;

use rotabase_engine::entry::Metadata;
use rotabase_engine::position::{Positions, Version};
use rotabase_engine::schedule::{AggregateId, Command, Schedule};
use rotabase_queries::error::{Result, SqlError};
use rotabase_raft::{Request, WriteError};
use uuid::Uuid;

use crate::node::definitions::Pending;
use crate::node::{COMMAND_DEADLINE, Database, sqlstate};

/// The age at which a pending change counts as abandoned. If its transaction has not committed by then, it fails.
const SETTLED_AFTER: Duration = Duration::from_secs(60);

/// Resolves the changes abandoned by sessions of other nodes or by a crash. `at_once` ignores their age, which is safe
/// on a single node that has just opened and has no sessions.
pub(crate) async fn resolve_pending(database: &Database, at_once: bool) -> Result<()> {
    if database.is_write_node() {
        // The search needs the logs of all shards, so a full node resolves the change.
        return Ok(());
    }
    let shared = database.shared();
    let oldest = shared.config.clock.now_microseconds()
        - i64::try_from(SETTLED_AFTER.as_micros()).unwrap_or(i64::MAX);
    let left = shared.objects.current().pending.clone();
    for pending in left.iter().filter(|pending| at_once || pending.since <= oldest) {
        if !at_once && !is_stored(database, pending).await? {
            prevent_commit(database, pending).await?;
        }
        let is_stored = is_stored(database, pending).await?;
        tracing::warn!(
            transaction = pending.transaction,
            is_stored,
            "resolved a pending change of roles and views"
        );
        database.conclude_pending(pending, is_stored).await?;
    }
    Ok(())
}

/// Applies the pending changes whose transactions have committed, however recent they are. Returns whether there were any.
pub(crate) async fn apply_committed(database: &Database) -> Result<bool> {
    let left = database.shared().objects.current().pending.clone();
    let mut has_applied = false;
    for pending in left.iter().filter(|_| !database.is_write_node()) {
        if is_stored(database, pending).await? {
            database.conclude_pending(pending, true).await?;
            has_applied = true;
        }
    }
    Ok(has_applied)
}

/// Returns the request that the commit of a transaction with a pending change must include. It fails once the change
/// counts as abandoned.
pub(crate) fn commit_check(transaction: Uuid) -> Request<Schedule> {
    Request::check(AggregateId::IdempotencyKey(transaction), Version(0))
}

/// Makes the transaction's [`commit_check`] fail, because its session may only be paused or waiting for a lock.
async fn prevent_commit(database: &Database, pending: &Pending) -> Result<()> {
    let Ok(transaction) = Uuid::parse_str(&pending.transaction) else { return Ok(()) };
    let requests = vec![Request { command: Some(Command::RecordKey), ..commit_check(transaction) }];
    match database.node().execute(requests, Metadata::default(), COMMAND_DEADLINE).await {
        // After a mismatch, another node has stored the event.
        Ok(_) | Err(WriteError::VersionMismatch { .. }) => Ok(()),
        Err(error) => Err(sqlstate::write_error(error)),
    }
}

/// Returns whether the pending change's transaction was committed, by searching the shards' logs.
async fn is_stored(database: &Database, pending: &Pending) -> Result<bool> {
    // A read barrier would miss a two-phase commit that is decided but has no outcomes yet.
    let barrier = database.settled_barrier().await?;
    let unreadable = |_| SqlError::internal("could not parse the position of a transaction");
    let after: Positions = pending.after.parse().map_err(unreadable)?;
    let transaction = Uuid::parse_str(&pending.transaction).ok();
    let mut subscription = database.subscribe(&after);
    loop {
        let entries = subscription.read().await?;
        let mut metadata = entries.iter().flat_map(|committed| &committed.entry.metadata);
        if metadata.any(|metadata| metadata.transaction == transaction) {
            return Ok(true);
        }
        if entries.is_empty() {
            if subscription.positions().covers(&barrier) {
                return Ok(false);
            }
            subscription.changed().await?;
        }
    }
}

/// After each request, resolves the pending changes once they count as abandoned. Never returns.
pub(crate) async fn keep_resolving(database: Database) {
    loop {
        database.shared().resolution_wanted.notified().await;
        while !database.shared().objects.current().pending.is_empty() {
            tokio::time::sleep(SETTLED_AFTER).await;
            if let Err(error) = resolve_pending(&database, false).await {
                tracing::warn!(%error, "could not resolve a pending change of roles and views yet");
            }
        }
    }
}
