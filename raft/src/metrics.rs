//! The monotonic counters of a node's write path.

use std::sync::atomic::{AtomicU64, Ordering};

/// A node's counters, summed over its shards. Reading them does not block writers.
#[derive(Debug, Default)]
pub struct NodeMetrics {
    /// The number of requests that leaders took up for deciding, including refused commands and version checks.
    pub commands: AtomicU64,
    /// The number of statements refused by a domain rule or a version mismatch.
    pub refusals: AtomicU64,
    /// The number of committed events.
    pub events: AtomicU64,
    /// The number of proposed log entries.
    pub entries: AtomicU64,
    /// The total size of the proposed log entries, in bytes.
    pub entry_bytes: AtomicU64,
    /// The number of committed log entries. Dividing [`NodeMetrics::commit_microseconds`] by it gives the mean commit
    /// latency.
    pub commits: AtomicU64,
    /// The total time from proposal to commit, in microseconds.
    pub commit_microseconds: AtomicU64,
    /// A non-cumulative histogram of commit latencies. The last bucket counts those above the highest bound.
    pub commit_buckets: [AtomicU64; COMMIT_BOUNDS_MICROSECONDS.len() + 1],
    /// The number of proposed entries that were rejected or whose outcome is unknown.
    pub lost_entries: AtomicU64,
    /// The number of rejections caused by a full queue.
    pub overloads: AtomicU64,
    /// The number of two-phase commits that this node started.
    pub transactions: AtomicU64,
    /// The number of two-phase commits that this node started and then aborted.
    pub transactions_given_up: AtomicU64,
    /// The number of orphaned two-phase commits that this node resolved.
    pub transactions_resolved: AtomicU64,
    /// The number of prepare entries.
    pub prepares: AtomicU64,
    /// The number of times that this node became the leader of a shard.
    pub leaderships: AtomicU64,
    /// The number of append requests that were held back to batch them with later ones.
    pub appends_held: AtomicU64,
    /// The number of times that a shard started to wait for a wave.
    pub wave_waits: AtomicU64,
    /// The number of writes that passed the reservations although another write was undecided. Each reveals a bug.
    pub claim_conflicts: AtomicU64,
}

/// The upper bounds of [`NodeMetrics::commit_buckets`]: 1-2-5 steps from 0.1 ms to 10 s.
pub const COMMIT_BOUNDS_MICROSECONDS: [u64; 16] = [
    100, 200, 500, 1_000, 2_000, 5_000, 10_000, 20_000, 50_000, 100_000, 200_000, 500_000,
    1_000_000, 2_000_000, 5_000_000, 10_000_000,
];

impl NodeMetrics {
    /// Records the latency of one commit.
    pub(crate) fn committed(&self, microseconds: i64) {
        let microseconds = u64::try_from(microseconds).unwrap_or(0);
        let bucket = COMMIT_BOUNDS_MICROSECONDS.partition_point(|bound| *bound < microseconds);
        add(&self.commits, 1);
        add(&self.commit_buckets[bucket], 1);
        self.commit_microseconds.fetch_add(microseconds, Ordering::Relaxed);
    }
}

pub(crate) fn add(counter: &AtomicU64, amount: usize) {
    counter.fetch_add(u64::try_from(amount).unwrap_or(u64::MAX), Ordering::Relaxed);
}
