//! The memory limit of an open transaction.

use std::sync::Arc;

use rotabase_queries::error::{Result, error};
use rotabase_queries::exec::UNPOOLED_BYTES;
use rotabase_queries::memory_pool::{MemoryPool, PoolShare};

/// The maximum memory of one open transaction, for its events and its view.
const TRANSACTION_BYTES_MAX: usize = 512 << 20;

/// One transaction's share of the node's memory, which is released on drop.
#[derive(Debug)]
pub(super) struct MemoryCharge {
    share: PoolShare,
    bytes_max: usize,
}

impl MemoryCharge {
    pub(super) fn new(pool: &Arc<MemoryPool>) -> Self {
        Self { share: PoolShare::new(pool), bytes_max: TRANSACTION_BYTES_MAX }
    }

    /// Creates a charge that only the node's memory limits.
    pub(super) fn of_statement(pool: &Arc<MemoryPool>) -> Self {
        Self { share: PoolShare::new(pool), bytes_max: usize::MAX }
    }

    /// Sets the transaction's memory use. Fails with 53200 if it exceeds its own limit or the node's.
    pub(super) fn set(&mut self, bytes: usize) -> Result<()> {
        if bytes <= self.bytes_max {
            return self.share.resize(bytes.saturating_sub(UNPOOLED_BYTES));
        }
        let megabytes = self.bytes_max >> 20;
        Err(error!(OUT_OF_MEMORY, "the transaction is too large")
            .with_detail(format!(
                "A transaction can hold at most {megabytes} MB of uncommitted changes."
            ))
            .with_hint(
                "Commit in smaller steps, or load the data with COPY outside a transaction block.",
            ))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rotabase_queries::error::SqlState;

    #[test]
    fn memory_is_limited_per_transaction_and_per_node() {
        let pool = MemoryPool::new(2 * TRANSACTION_BYTES_MAX);
        let [mut first, mut second, mut third] = [&pool; 3].map(MemoryCharge::new);
        first.set(TRANSACTION_BYTES_MAX).expect("the budget allows this amount");
        assert_eq!(
            first.set(TRANSACTION_BYTES_MAX + 1).unwrap_err().state,
            SqlState::OUT_OF_MEMORY
        );
        second.set(TRANSACTION_BYTES_MAX).expect("both together");
        assert_eq!(third.set(1 << 20).unwrap_err().state, SqlState::OUT_OF_MEMORY);
        drop((first, third));
        second.set(0).expect("less");
        assert_eq!(pool.used_bytes(), 0);
    }
}
