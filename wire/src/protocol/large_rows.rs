//! Writes rows that take long to format. That work leaves the worker, and can be cancelled.

use rotabase_queries::error::{Result, bail};
use rotabase_queries::types::Datum;
use rotabase_queries::types::context::{MemoryShare, MeteredStatement};
use rotabase_queries::types::size::heap_bytes;

use super::limits::INLINE_VALUE_BYTES_MAX;
use super::registry::Slot;

/// Whether a row is too large to be formatted on a worker.
#[inline]
pub(super) fn is_large(row: &[Datum]) -> bool {
    row.iter().any(|value| heap_bytes(value) > INLINE_VALUE_BYTES_MAX)
}

/// The rows of a write may be sent after its commit, when an error would suggest a rollback. Only the end of the session
/// stops them.
impl MeteredStatement for Slot {
    fn check(&self) -> Result<()> {
        if self.is_terminated() {
            bail!(QUERY_CANCELED, "canceling statement due to user request");
        }
        Ok(())
    }

    fn memory_share(&self) -> Option<Box<dyn MemoryShare>> {
        None
    }
}
