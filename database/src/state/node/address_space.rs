//! Divides the address space of a server under `ulimit -v` or `ulimit -d` between its heap and its threads.
//!
//! These limits count memory that is mapped but never touched, and an allocation beyond them aborts the process. Each
//! thread that runs statements maps a large stack, so the number of threads must be limited together with the heap.

use rotabase_queries::exec::EXEC_STACK_BYTES;

use super::host_memory::mappable_bytes;

/// The space that does not shrink with the memory limit: the stacks of other threads such as RocksDB's, the cache of
/// regular expressions, and the unused part of the allocator's last arena.
const OTHER_BYTES: u64 = 192 << 20;

/// The fewest stacks with which a server runs: those of two workers and four blocking threads.
const STACKS_MIN: u64 = 6;

/// The lowest value of the setting `memory_limit_bytes`.
const MEMORY_LIMIT_MIN: u64 = 64 << 20;

/// The address space that a limited process can use for data.
#[derive(Clone, Copy, Debug)]
pub(crate) struct AddressSpace {
    bytes: u64,
}

/// The numbers of threads that have a stack of [`EXEC_STACK_BYTES`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct ThreadCounts {
    pub(crate) workers: usize,
    /// The threads of parallel scans.
    pub(crate) readers: usize,
    pub(crate) blocking: usize,
}

impl AddressSpace {
    /// Returns `None` if the process has no such limit.
    pub(crate) fn of_process() -> Option<Self> {
        mappable_bytes().map(|bytes| Self { bytes: bytes.saturating_sub(OTHER_BYTES) })
    }

    /// Lowers the default memory limit to one that fits.
    pub(crate) fn fit_default(self, limit: u64) -> u64 {
        limit.min(self.limit_max().max(MEMORY_LIMIT_MIN))
    }

    /// Returns the largest memory limit that leaves space for the fewest threads.
    pub(crate) fn limit_max(self) -> u64 {
        limit_of_heap(self.bytes.saturating_sub(STACKS_MIN * stack_bytes()))
    }

    /// Divides the space that a memory limit leaves among the threads. `workers` overrides their default number.
    pub(crate) fn threads(self, limit: u64, cores: usize, workers: Option<usize>) -> ThreadCounts {
        let stacks = self.stacks(limit);
        let workers = workers.unwrap_or(cores.min(stacks / 4).max(2));
        // A single reader would hardly speed up a scan.
        let readers = if stacks / 8 < 2 { 0 } else { cores.min(stacks / 8) };
        let blocking = stacks.saturating_sub(workers + readers).max(self.waiters_max(limit) + 1);
        ThreadCounts { workers, readers, blocking }
    }

    /// Returns the number of blocking threads that may wait for locks. The holders need the others to release them.
    pub(crate) fn waiters_max(self, limit: u64) -> usize {
        self.stacks(limit) / 2
    }

    fn stacks(self, limit: u64) -> usize {
        let stacks = self.bytes.saturating_sub(heap_of_limit(limit)) / stack_bytes();
        usize::try_from(stacks.max(STACKS_MIN)).unwrap_or(usize::MAX)
    }
}

/// Returns the address space of the heap under a memory limit. The allocator keeps the space of freed small blocks, and
/// maps large ones beside it, so the statements' half of the limit counts twice.
fn heap_of_limit(limit: u64) -> u64 {
    limit.saturating_add(limit / 2)
}

/// The inverse of [`heap_of_limit`].
fn limit_of_heap(bytes: u64) -> u64 {
    bytes / 3 * 2
}

fn stack_bytes() -> u64 {
    u64::try_from(EXEC_STACK_BYTES).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_heap_and_all_stacks_fit_together() {
        for mebibytes in [480, 700, 1024, 3000, 16_384, 1 << 20] {
            let space = AddressSpace { bytes: mebibytes << 20 };
            for limit in [MEMORY_LIMIT_MIN, space.fit_default(space.bytes / 2), space.limit_max()] {
                for cores in [1, 2, 64] {
                    let ThreadCounts { workers, readers, blocking } =
                        space.threads(limit, cores, None);
                    let stacks = u64::try_from(workers + readers + blocking).unwrap();
                    assert!(heap_of_limit(limit) + stacks * stack_bytes() <= space.bytes);
                    assert!(workers >= 2 && blocking > space.waiters_max(limit));
                }
            }
        }
    }
}
