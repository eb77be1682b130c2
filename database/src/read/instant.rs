//! The one state that all statements of a REPEATABLE READ or SERIALIZABLE block see.
//!
//! Each shard is folded at its own pace, so the newest state may have a change of one shard, and lack an earlier one of
//! another. Such a block reads as of an instant instead: the time of the newest change that is shown when it begins, once
//! every shard has said that nothing of before it is to come. With one shard any state is such an instant.

use std::sync::Arc;

use rotabase_engine::env::Timestamp;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::projection::Snapshot;

use super::blocking::blocking;
use super::past::past_error;
use crate::database::Consistency;
use crate::session::access::Access;
use crate::session::running;

/// How many instants are tried: much may come in while all shards are asked about one.
const TRIES: usize = 8;

/// Has a block that is to see one state only, and has seen none, begin with an instant.
pub(super) async fn begin_at_an_instant(
    access: &mut Access,
    statement: &running::Statement,
) -> Result<()> {
    let begins =
        access.transaction.block().is_some_and(|block| block.is_fixed() && !block.has_view());
    if !begins || access.database.node().shards() == 1 {
        return Ok(());
    }
    Box::pin(look_at_an_instant(access, statement)).await
}

/// A state, if it had all that was decided in any shard when it was taken: what a clock that was wrong has left in the log
/// belongs to no instant that shards could be asked for.
async fn settled(
    access: &mut Access,
    newest: &Snapshot,
    statement: &running::Statement,
) -> Result<Option<Snapshot>> {
    // An instant to come is now.
    let decided = statement.wait(access.database.instant_barrier(Timestamp(u64::MAX))).await??;
    if newest.positions().covers(&decided) {
        return Ok(Some(newest.clone()));
    }
    access.visibility.wait_for(&decided, statement).await?;
    Ok(None)
}

async fn look_at_an_instant(access: &mut Access, statement: &running::Statement) -> Result<()> {
    if access.settings.consistency() == Consistency::Eventual {
        // It takes what this node has, and asks nobody.
        return Ok(());
    }
    for _ in 0..TRIES {
        let newest = access.database.shared().projections.snapshot();
        let at = newest.newest();
        if access.database.node().is_to_come(at) {
            if let Some(base) = settled(access, &newest, statement).await? {
                if let Some(block) = access.transaction.block_mut() {
                    block.begin_at(base, newest.positions().clone());
                }
                return Ok(());
            }
            continue;
        }
        match statement.wait(access.database.instant_barrier(at)).await? {
            Ok(positions) => access.visibility.wait_for(&positions, statement).await?,
            // A replica goes on serving when no node answers.
            Err(_) if access.database.replica().is_some() => return Ok(()),
            Err(error) => return Err(error),
        }
        let projections = Arc::clone(&access.database.shared().projections);
        let cancel = statement.cancel();
        let base = blocking(move || {
            projections.as_of_lately(at, &|| cancel.check().is_err()).map_err(past_error)
        });
        if let Some(base) = base.await.map_err(|error| statement.explain(error))? {
            if let Some(block) = access.transaction.block_mut() {
                block.begin_at(base, newest.positions().clone());
            }
            return Ok(());
        }
    }
    Err(SqlError::new(SqlState::SERIALIZATION_FAILURE, "no instant to begin with was found")
        .with_detail("More is being stored than can be taken back.")
        .with_hint("The transaction might succeed if retried."))
}
