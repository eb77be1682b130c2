//! The snapshot from which a write is computed.

use rotabase_engine::schedule::{AggregateId, ChildKey};
use rotabase_queries::error::Result;
use rotabase_queries::projection::Snapshot;

use crate::transaction::StatementContext;

/// Returns the latest snapshot, or the transaction's view if a transaction is open.
pub(crate) fn newest_snapshot(context: &mut StatementContext) -> Result<Snapshot> {
    let newest = context.database.shared().projections.snapshot();
    if context.transaction.open().is_none() {
        return Ok(newest);
    }
    let now = context.now();
    let Some(txn) = context.transaction.open_mut() else { return Ok(newest) };
    // Do not advance between the parts of a statement, which are all decided on one snapshot.
    if context.parts.snapshot().is_none() {
        txn.advance(&newest)?;
    }
    txn.snapshot(now)
}

/// Returns whether an aggregate's own row exists, or else its `child` row if one is given.
pub(crate) fn exists(
    id: &AggregateId,
    child: Option<ChildKey>,
    snapshot: &Snapshot,
) -> Result<bool> {
    if let Some(key) = child {
        return Ok(snapshot.has_child(*id, key)?);
    }
    Ok(match id {
        AggregateId::Airport(code) => snapshot.airport(*code)?.is_some(),
        AggregateId::Airplane(registration) => snapshot.airplane(*registration)?.is_some(),
        AggregateId::Rotation(rotation) => snapshot.rotation(*rotation)?.is_some(),
        AggregateId::Flight(_) | AggregateId::IdempotencyKey(_) | AggregateId::Scenario(_) => false,
    })
}
