//! Memory limits for open transactions, individually and per node.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};

use rotabase_queries::error::{Result, SqlError, SqlState};

/// The maximum memory of one open transaction, for its events and its view.
pub(crate) const TRANSACTION_BYTES_MAX: usize = 512 << 20;

/// The maximum memory of all open transactions on a node.
pub(crate) const ALL_TRANSACTIONS_BYTES_MAX: usize = 1 << 30;

/// The number of bytes that all open transactions on a node use.
#[derive(Clone, Debug, Default)]
pub(crate) struct BlockMemory(Arc<AtomicUsize>);

/// One transaction's share of [`BlockMemory`], which is released on drop.
#[derive(Debug)]
pub(super) struct MemoryCharge {
    all: BlockMemory,
    own: usize,
}

impl MemoryCharge {
    pub(super) fn new(all: BlockMemory) -> Self {
        Self { all, own: 0 }
    }

    /// Sets the transaction's memory use. Fails with 53200 if it grows beyond either limit.
    pub(super) fn set(&mut self, bytes: usize) -> Result<()> {
        let Some(more) = bytes.checked_sub(self.own) else {
            self.all.0.fetch_sub(self.own - bytes, Ordering::AcqRel);
            self.own = bytes;
            return Ok(());
        };
        let before = self.all.0.fetch_add(more, Ordering::AcqRel);
        self.own = bytes;
        if bytes > TRANSACTION_BYTES_MAX {
            return Err(too_large(format!(
                "A transaction can hold at most {} MB of uncommitted changes.",
                TRANSACTION_BYTES_MAX >> 20
            )));
        }
        if before + more > ALL_TRANSACTIONS_BYTES_MAX {
            return Err(too_large(format!(
                "All open transactions together can hold at most {} MB of uncommitted changes.",
                ALL_TRANSACTIONS_BYTES_MAX >> 20
            )));
        }
        Ok(())
    }
}

impl Drop for MemoryCharge {
    fn drop(&mut self) {
        self.all.0.fetch_sub(self.own, Ordering::AcqRel);
    }
}

fn too_large(detail: String) -> SqlError {
    SqlError::new(SqlState::OUT_OF_MEMORY, "the transaction is too large")
        .with_detail(detail)
        .with_hint(
            "Commit in smaller steps, or load the data with COPY outside a transaction block.",
        )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn memory_is_limited_per_transaction_and_per_node() {
        let all = BlockMemory::default();
        let mut first = MemoryCharge::new(all.clone());
        first.set(TRANSACTION_BYTES_MAX).expect("the budget allows this amount");
        assert_eq!(
            first.set(TRANSACTION_BYTES_MAX + 1).unwrap_err().state,
            SqlState::OUT_OF_MEMORY
        );
        first.set(TRANSACTION_BYTES_MAX).expect("the budget allows this amount");
        let mut second = MemoryCharge::new(all.clone());
        second.set(TRANSACTION_BYTES_MAX).expect("both together");
        let mut third = MemoryCharge::new(all.clone());
        assert_eq!(third.set(1).unwrap_err().state, SqlState::OUT_OF_MEMORY);
        drop((first, third));
        second.set(0).expect("less");
        assert_eq!(all.0.load(Ordering::Acquire), 0);
    }
}
