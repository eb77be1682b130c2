//! Locks for keys that must be unique across all shards.
//!
//! No aggregate can enforce such a key, because two writes may add it to different aggregates. A write that introduces keys
//! therefore takes one more step between deciding its last command and committing:
//!
//! ```text
//! decide all commands ──▶ queue ──▶ fence own shards ──▶ probe all shards ──▶ caller looks the keys up ──▶ commit
//! ```
//!
//! 1. **Queue.** The write waits in the first shard for its turn on the keys' buckets. The queue only provides fairness and
//!    prevents deadlock. It is lost when that shard changes its leader, so safety does not depend on it.
//! 2. **Fence.** The write reserves the buckets in every shard in which it has decided commands. A leader change loses the
//!    fence together with those commands, unless they are prepared. A new leader answers no probe until such prepares are resolved.
//! 3. **Probe.** The write waits in every other shard until no other write fences the buckets there. Every shard then
//!    returns a position that covers all that it has proposed.
//!
//! Each write sets its fences before it probes. Of two writes with a common key, at least one therefore waits for the other's
//! outcome, and finds the key when it reads up to the returned positions.
//!
//! Key locks are the last locks that a write takes, so their holders never wait for aggregates or rows. They are reservations
//! of aggregates that have no events: they need no log entry and no message of their own.
//!
//! One lock in a key's home shard could be lost while the write commits elsewhere. An aggregate per key would double
//! the events of an import. Probing under a lease would let a paused node accept a duplicate.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::future::try_join_all;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::Metadata;
use rotabase_engine::env::Timestamp;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{Positions, ShardId};

use super::write::Write;
use crate::error::WriteError;
use crate::node::Node;
use crate::node::barrier::Barrier;
use crate::remote::{LEADER_WAIT_TIMEOUT, RetryBudget};

/// Keys share `2^BUCKET_BITS` locks, which bounds the locks of a bulk load. All nodes of a cluster must use the same value.
const BUCKET_BITS: u32 = 10;

/// The number of buckets.
const BUCKETS: u32 = 1 << BUCKET_BITS;

/// The shard whose leader keeps the queue.
pub(super) const QUEUE_SHARD: ShardId = ShardId(0);

/// How long fences and probes may take. Two writes wait for each other's fences only after the queue was lost. This timeout
/// ends such a deadlock, and the caller retries as after any leader change.
pub(crate) const FENCE_TIMEOUT: Duration = Duration::from_secs(10);

/// The locks that cover a set of keys.
#[derive(Debug)]
pub struct KeyLocks<D: Domain> {
    pub(super) queue: Vec<D::Id>,
    pub(super) fences: Vec<D::Id>,
}

impl<D: Domain> KeyLocks<D> {
    /// Returns the locks for keys, or for 128-bit hashes of longer keys.
    ///
    /// `lock_id` maps a lock's number to an aggregate that never has events. It must be the same function on every node.
    pub fn new(keys: impl IntoIterator<Item = u128>, lock_id: fn(u32) -> D::Id) -> Self {
        let mut buckets = BTreeSet::new();
        for key in keys {
            if buckets.insert(bucket_of(key)) && u32::try_from(buckets.len()) == Ok(BUCKETS) {
                break;
            }
        }
        let ids = |first: u32| buckets.iter().map(|bucket| lock_id(first + bucket)).collect();
        Self { queue: ids(0), fences: ids(BUCKETS) }
    }
}

/// Fibonacci hashing (Knuth, The Art of Computer Programming, volume 3, 6.4), which spreads consecutive keys evenly.
fn bucket_of(key: u128) -> u32 {
    let hash = key.wrapping_mul(0x9e37_79b9_7f4a_7c15_f39c_c060_5ced_c835);
    u32::try_from(hash >> (u128::BITS - BUCKET_BITS)).expect("the bucket number fits a usize")
}

impl<D: Domain> Write<D> {
    /// Locks the keys that this write introduces or has found absent, until the write ends. Call it once, after the last
    /// [`Write::decide`].
    ///
    /// Any other write that has locked one of the keys and commits before this one is covered by the returned positions.
    /// The caller must read up to them, and drop this write if a key exists there.
    pub async fn lock_keys(&mut self, locks: KeyLocks<D>) -> Result<Positions, WriteError<D>> {
        if planted::has(Bug::KeyLocksSkipped) {
            return self.fence_and_probe(&[]).await;
        }
        let node = self.node();
        let queue = following_leader(node, || async {
            // Queue under a separate write id. This write already holds reservations, so under its own id it could
            // overtake waiters, which would starve bulk loads.
            let mut queue = node.begin(Metadata::default());
            queue.reserve_only(QUEUE_SHARD, &locks.queue).await.map(|()| queue)
        });
        let queue = queue.await?;
        self.keep_until_ended(queue);
        let fences = if planted::has(Bug::KeyFencesSkipped) { &[][..] } else { &locks.fences };
        let fenced = tokio::time::timeout(FENCE_TIMEOUT, self.fence_and_probe(fences)).await;
        fenced.unwrap_or(Err(WriteError::Unavailable { shard: QUEUE_SHARD }))
    }

    async fn fence_and_probe(&self, fences: &[D::Id]) -> Result<Positions, WriteError<D>> {
        let node = self.node();
        let shards = || (0..node.shards()).map(ShardId);
        let own = shards().filter_map(|shard| self.deciding_leader(shard));
        try_join_all(own.map(|leader| leader.reserve(self.id(), fences.to_vec().into(), true)))
            .await?;
        let probe = Barrier {
            instant: Some(Timestamp::default()),
            fences: fences.to_vec(),
            own_shards: shards().filter(|shard| self.deciding_leader(*shard).is_some()).collect(),
            locked: Vec::new(),
        };
        let until = || tokio::time::Instant::now() + LEADER_WAIT_TIMEOUT;
        Box::pin(following_leader(node, || node.pass_barrier(&probe, None, until()))).await
    }
}

/// Repeats a request after leader changes, until the [`RetryBudget`] is spent. If such a change discarded commands of
/// the write, its commit fails later.
pub(super) async fn following_leader<D: Domain, T, F>(
    node: &Node<D>,
    request: impl Fn() -> F,
) -> Result<T, WriteError<D>>
where
    F: Future<Output = Result<T, WriteError<D>>>,
{
    let mut moves = RetryBudget::default();
    loop {
        match request().await {
            Err(error) if error.is_retryable(false) && moves.wait(node).await => {}
            result => return result,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_key_keeps_its_bucket_across_releases() {
        assert_eq!([0, 1, 2, 1 << 64, 1 << 127].map(bucket_of), [0, 632, 241, 974, 512]);
    }

    #[test]
    fn consecutive_keys_use_different_buckets() {
        for shift in [0, 22, 54, 64] {
            let buckets: BTreeSet<u32> = (0..64).map(|key| bucket_of(key << shift)).collect();
            assert!(buckets.len() >= 60, "{} buckets for shift {shift}", buckets.len());
        }
    }
}
