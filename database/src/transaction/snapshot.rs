//! The snapshot from which a write is computed.

use rotabase_queries::error::Result;
use rotabase_queries::projection::Snapshot;

use crate::transaction::Access;

/// Returns the latest snapshot, or the transaction's view if a transaction is open.
pub(crate) fn newest_snapshot(access: &mut Access) -> Result<Snapshot> {
    let newest = access.database.shared().projections.snapshot();
    if access.transaction.open().is_none() {
        return Ok(newest);
    }
    let now = access.now();
    let Some(txn) = access.transaction.open_mut() else { return Ok(newest) };
    // Do not advance between the parts of a statement, which are all decided on one snapshot.
    if access.parts.snapshot().is_none() {
        txn.advance(&newest)?;
    }
    txn.snapshot(now)
}
