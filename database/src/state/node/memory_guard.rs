//! Makes operators spill, and then cancels the largest statement, when the process nears its memory limit.
//!
//! This covers the allocations that the [`MemoryPool`] does not count. The guard divides each growth of the resident
//! memory among the statements, by the page faults of their threads.

use std::collections::BTreeMap;
use std::sync::Arc;

use rotabase_queries::memory_pool::MemoryPool;

use super::host_memory::{page_faults, resident_bytes};
use super::session_registry::Registry;
use crate::state::session::running::CancelSignal;

/// A statement that has grown by less is never cancelled. The process is then large for another reason.
const CANCELLED_BYTES_MIN: u64 = 16 << 20;

/// Watches the memory of the process.
#[derive(Debug)]
pub(crate) struct MemoryGuard {
    limit: u64,
    pool: Arc<MemoryPool>,
    sessions: Arc<Registry>,
    previous: Option<Sample>,
}

/// The memory use at one check.
#[derive(Debug)]
struct Sample {
    resident: u64,
    faults: u64,
    /// The page faults of the threads that were running statements, by thread id.
    threads: BTreeMap<u32, u64>,
}

impl MemoryGuard {
    /// Creates a guard, and the pool of the statements, which gets half of the limit.
    pub(crate) fn with_pool(limit: u64, sessions: &Arc<Registry>) -> (Self, Arc<MemoryPool>) {
        let pool = MemoryPool::new(usize::try_from(limit / 2).unwrap_or(usize::MAX));
        (
            Self { limit, pool: Arc::clone(&pool), sessions: Arc::clone(sessions), previous: None },
            pool,
        )
    }

    /// Takes a sample, and cancels a statement if necessary. Returns whether statements are running while the process
    /// uses a third of the limit, in which case the next check should follow soon.
    pub(crate) fn check(&mut self) -> bool {
        let previous = self.previous.take();
        let Some(resident) = resident_bytes() else { return false };
        let cancelling_from = self.limit / 5 * 4;
        // An operator's real size exceeds its reservation, and spilling needs buffers. It gets only a part of the rest.
        let spare = (self.limit / 3 * 2).saturating_sub(resident) / 2;
        self.pool.spill_after(usize::try_from(spare).unwrap_or(usize::MAX));
        if resident <= self.limit / 3 {
            return false;
        }
        let running = self.sessions.running_statements();
        let threads = running.iter().filter_map(|statement| statement.thread());
        let threads = threads.filter_map(|id| Some((id, page_faults(Some(id))?))).collect();
        let sample = Sample { resident, faults: page_faults(None).unwrap_or(0), threads };
        if let Some(previous) = previous.filter(|previous| resident > previous.resident) {
            sample.attribute_growth(&previous, &running);
            if resident > cancelling_from {
                self.cancel_largest(&running, resident);
            }
        }
        !self.previous.insert(sample).threads.is_empty()
    }

    /// Cancels the largest statement. If that is still ending after an earlier check, the others are spared.
    fn cancel_largest(&self, running: &[Arc<CancelSignal>], resident: u64) {
        let largest = running.iter().max_by_key(|statement| statement.grown_bytes());
        if let Some(largest) = largest.filter(|it| it.grown_bytes() >= CANCELLED_BYTES_MIN)
            && largest.stop_for_memory()
        {
            tracing::warn!(
                resident_bytes = resident,
                memory_limit_bytes = self.limit,
                "cancelled the largest statement, because the server is near its memory limit"
            );
        }
    }
}

impl Sample {
    fn attribute_growth(&self, previous: &Self, running: &[Arc<CancelSignal>]) {
        let all_faults = self.faults.saturating_sub(previous.faults).max(1);
        let bytes_per_fault = (self.resident - previous.resident) / all_faults;
        for statement in running {
            let faults =
                |id| self.threads.get(&id)?.checked_sub(previous.threads.get(&id).copied()?);
            statement
                .add_growth(statement.thread().and_then(faults).unwrap_or(0) * bytes_per_fault);
        }
    }
}
