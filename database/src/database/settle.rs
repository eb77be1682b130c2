//! Changes of roles and views whose sessions ended before they could conclude them: the log says what becomes of them.

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use rotabase_engine::position::Positions;
use rotabase_queries::error::{Result, SqlError};
use uuid::Uuid;

use super::config::COMMAND_DEADLINE;
use super::handle::Database;
use crate::definitions::Pending;
use crate::sqlstate;

/// For how long a transaction is its session's business: it has been stored by then, or never will be.
const SETTLED_AFTER: Duration = Duration::from_secs(60);

/// Concludes what sessions have left that ended before they could: of other nodes, or of before a crash. On a node alone
/// that has just been opened nobody else could.
pub(crate) async fn settle(database: &Database, at_once: bool) -> Result<()> {
    let shared = database.shared();
    let oldest = shared.config.clock.now_microseconds()
        - i64::try_from(SETTLED_AFTER.as_micros()).unwrap_or(i64::MAX);
    let left = shared.objects.current().pending.clone();
    for pending in left.iter().filter(|pending| at_once || pending.since <= oldest) {
        let is_stored = is_stored(database, pending).await?;
        tracing::warn!(
            transaction = pending.transaction,
            is_stored,
            "ended a change of roles and views"
        );
        shared.objects.conclude(pending, is_stored)?;
        database.refresh_catalog();
    }
    Ok(())
}

/// Looks for a transaction in the logs.
async fn is_stored(database: &Database, pending: &Pending) -> Result<bool> {
    let barrier = database.node().read_barrier(COMMAND_DEADLINE).await;
    let barrier = barrier.map_err(sqlstate::write_error)?;
    let unreadable = |_| SqlError::internal("the position of a transaction cannot be read");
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

/// Has what is left settled once nobody else can be at it; does nothing while somebody waits for that already.
pub(crate) fn settle_later(database: &Database) {
    let shared = Arc::clone(database.shared());
    if shared.settling.swap(true, Ordering::AcqRel) {
        return;
    }
    drop(shared);
    let database = database.clone();
    tokio::spawn(async move {
        while !database.shared().objects.current().pending.is_empty() {
            tokio::time::sleep(SETTLED_AFTER).await;
            if let Err(error) = settle(&database, false).await {
                tracing::warn!(%error, "could not end a change of roles and views yet");
            }
        }
        database.shared().settling.store(false, Ordering::Release);
    });
}
