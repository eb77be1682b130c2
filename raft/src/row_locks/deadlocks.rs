//! Finds deadlocks among the transactions that wait for row locks in any shard.
//!
//! A queue of n waiters has n² waits, and a leader lists them while it holds its lock table. A node therefore collects
//! the wait-for graph once per [`DEADLOCK_TIMEOUT`], and all its waiters share the result. An older graph can show a
//! cycle that a timeout or a cancellation has ended, so a victim fails only after a fresh graph has confirmed it.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::ShardId;
use tokio::time::Instant;
use uuid::Uuid;

use crate::node::Node;
use crate::remote::{LeaderHandle, RemoteLeader};

/// The time after which a waiting transaction first checks for a deadlock, and the interval between two graphs.
const DEADLOCK_TIMEOUT: Duration = Duration::from_secs(1);

/// A waiting transaction, and one that blocks it.
type Wait = (Uuid, Uuid);

/// The blockers of each waiting transaction.
type Blockers = BTreeMap<Uuid, Vec<Uuid>>;

/// The deadlock detection of one node. The leaders' queues limit its size.
#[derive(Debug, Default)]
pub(crate) struct DeadlockDetector {
    /// The newest graph. A waiter keeps the mutex while it collects the next one.
    latest: tokio::sync::Mutex<Option<Arc<Graph>>>,
    /// The blockers of the node's transactions that wait at remote leaders.
    remote_waits: Mutex<Blockers>,
}

/// The waits in all shards.
#[derive(Debug)]
struct Graph {
    /// The time at which the collection began.
    began: Instant,
    blockers: Blockers,
    victims: BTreeSet<Uuid>,
}

/// A transaction's entry in [`DeadlockDetector::remote_waits`]. Dropping it removes the entry.
struct RemoteWait<'d> {
    detector: &'d DeadlockDetector,
    transaction: Uuid,
}

impl Drop for RemoteWait<'_> {
    fn drop(&mut self) {
        self.detector.remote_waits.lock().remove(&self.transaction);
    }
}

impl<D: Domain> Node<D> {
    /// Returns pairs of a waiting and a blocking transaction, without contacting other nodes. A wait of this node's
    /// transactions at a remote leader appears as of its last deadlock check.
    pub fn row_lock_waits(&self) -> Vec<(Uuid, Uuid)> {
        let mut waits = self.local_waits();
        for (waiter, blockers) in self.inner.deadlocks.remote_waits.lock().iter() {
            waits.extend(blockers.iter().map(|blocker| (*waiter, *blocker)));
        }
        waits
    }

    /// Completes if a transaction that now begins to wait at `leader` becomes the victim of a deadlock.
    pub(super) async fn until_victim(&self, transaction: Uuid, leader: &LeaderHandle<D>) {
        let is_remote = leader.node_id().is_some();
        self.inner.deadlocks.until_victim(transaction, is_remote, || self.all_waits()).await;
    }

    fn local_waits(&self) -> Vec<Wait> {
        let mut waits = Vec::new();
        for shard in (0..self.shards()).map(ShardId) {
            if let Some(LeaderHandle::Local(shard)) = self.inner.known_leader(shard) {
                waits.extend(shard.row_locks.waits());
            }
        }
        waits
    }

    /// Collects the waits from all leaders. The local ones come last, so that a slow peer does not outdate them.
    async fn all_waits(&self) -> Vec<Wait> {
        let mut peers = BTreeMap::new();
        for shard in (0..self.shards()).map(ShardId) {
            if let Some(LeaderHandle::Remote(leader)) = self.inner.known_leader(shard) {
                peers.entry(leader.node_id()).or_insert(leader);
            }
        }

        let mut waits = join_all(peers.values().map(RemoteLeader::waits::<D>)).await.concat();
        waits.extend(self.local_waits());
        waits
    }
}

impl DeadlockDetector {
    /// Completes when a fresh graph makes `transaction` a victim. `collect` returns the current waits.
    async fn until_victim<F: Future<Output = Vec<Wait>>>(
        &self,
        transaction: Uuid,
        is_remote: bool,
        collect: impl Fn() -> F,
    ) {
        let mut oldest = tokio::time::Instant::now();
        let mut due = oldest + DEADLOCK_TIMEOUT;
        let mut shown = None;
        loop {
            tokio::time::sleep_until(due).await;
            let mut graph = self.graph_since(oldest, &collect).await;
            if graph.victims.contains(&transaction) {
                graph = self.graph_since(due, &collect).await;
            }
            if graph.victims.contains(&transaction) && !planted::has(Bug::DeadlockUndetected) {
                return;
            }

            if is_remote {
                shown.get_or_insert_with(|| RemoteWait { detector: self, transaction });
                let blockers = graph.blockers.get(&transaction).cloned().unwrap_or_default();
                self.remote_waits.lock().insert(transaction, blockers);
            }

            // From here on, all waiters check at the same time, and the first one collects the graph.
            due = graph.began + DEADLOCK_TIMEOUT;
            oldest = due;
        }
    }

    /// Returns a graph whose collection began at `oldest` or later.
    async fn graph_since<F: Future<Output = Vec<Wait>>>(
        &self,
        oldest: Instant,
        collect: &impl Fn() -> F,
    ) -> Arc<Graph> {
        let mut latest = self.latest.lock().await;
        if let Some(graph) = latest.as_ref().filter(|graph| graph.began >= oldest) {
            return Arc::clone(graph);
        }

        let began = tokio::time::Instant::now();
        let mut blockers = Blockers::new();
        for (waiter, blocker) in collect().await {
            blockers.entry(waiter).or_default().push(blocker);
        }

        let victims = victims(&blockers);
        Arc::clone(latest.insert(Arc::new(Graph { began, blockers, victims })))
    }
}

/// Returns transactions whose failure ends all cycles: each has the highest id of a cycle without another victim. The
/// result depends only on the cycles, so all nodes agree on it.
fn victims(blockers: &Blockers) -> BTreeSet<Uuid> {
    let mut survivors = BTreeSet::new();
    let mut victims = BTreeSet::new();
    for transaction in reachable_from_cycles(blockers) {
        if closes_cycle(blockers, &survivors, transaction) {
            victims.insert(transaction);
        } else {
            survivors.insert(transaction);
        }
    }
    victims
}

/// Returns the transactions on cycles and those for which they wait, by ascending id. It follows each wait at most
/// twice, so a long queue without a deadlock is cheap.
fn reachable_from_cycles(blockers: &Blockers) -> impl Iterator<Item = Uuid> {
    let mut waiter_counts: BTreeMap<Uuid, usize> = BTreeMap::new();
    for blocker in blockers.values().flatten() {
        *waiter_counts.entry(*blocker).or_default() += 1;
    }

    let mut unawaited: Vec<_> =
        blockers.keys().filter(|waiter| !waiter_counts.contains_key(waiter)).collect();
    while let Some(waiter) = unawaited.pop() {
        for blocker in blockers.get(waiter).into_iter().flatten() {
            let count = waiter_counts.get_mut(blocker).expect("each blocker is counted");
            *count -= 1;
            if *count == 0 {
                unawaited.push(blocker);
            }
        }
    }

    waiter_counts.into_iter().filter(|(_, count)| *count > 0).map(|(transaction, _)| transaction)
}

/// Returns whether a transaction waits for itself through `others`.
fn closes_cycle(blockers: &Blockers, others: &BTreeSet<Uuid>, transaction: Uuid) -> bool {
    let mut seen = BTreeSet::new();
    let mut next = vec![transaction];
    while let Some(waiter) = next.pop() {
        for blocker in blockers.get(&waiter).into_iter().flatten() {
            if *blocker == transaction {
                return true;
            }
            if others.contains(blocker) && seen.insert(*blocker) {
                next.push(*blocker);
            }
        }
    }
    false
}

#[cfg(test)]
mod tests {
    use std::cell::{Cell, RefCell};

    use tokio::time::{sleep, timeout};

    use super::*;

    /// A detector whose leaders report `waits`.
    #[derive(Default)]
    struct Leaders {
        detector: DeadlockDetector,
        waits: RefCell<Vec<(u128, u128)>>,
        graphs: Cell<usize>,
    }

    impl Leaders {
        /// Begins to wait after `start` milliseconds, for five seconds. Returns the time at which a victim fails.
        async fn wait(&self, number: u128, start: u64) -> Option<u128> {
            let zero = tokio::time::Instant::now();
            sleep(Duration::from_millis(start)).await;

            let collect = || async move {
                self.graphs.set(self.graphs.get() + 1);
                self.waits.borrow().iter().map(ids).collect::<Vec<_>>()
            };
            let waiting = self.detector.until_victim(Uuid::from_u128(number), true, collect);
            timeout(5 * DEADLOCK_TIMEOUT, waiting).await.ok().map(|()| zero.elapsed().as_millis())
        }

        async fn report(&self, start: u64, waits: &[(u128, u128)]) {
            sleep(Duration::from_millis(start)).await;
            self.waits.replace(waits.to_vec());
        }
    }

    fn ids((waiter, blocker): &(u128, u128)) -> Wait {
        (Uuid::from_u128(*waiter), Uuid::from_u128(*blocker))
    }

    fn victims_of(waits: &[(u128, u128)]) -> Vec<u128> {
        let mut blockers = Blockers::new();
        for (waiter, blocker) in waits.iter().map(ids) {
            blockers.entry(waiter).or_default().push(blocker);
        }
        victims(&blockers).iter().map(Uuid::as_u128).collect()
    }

    #[test]
    fn youngest_transaction_of_a_cycle_is_the_only_victim() {
        assert_eq!(victims_of(&[(1, 2), (2, 3), (3, 1), (4, 1), (2, 5)]), [3]);
        assert_eq!(victims_of(&[(1, 2), (2, 1), (3, 4), (4, 3), (2, 3)]), [2, 4]);
        assert!(victims_of(&[(1, 2), (1, 3), (2, 3), (2, 3)]).is_empty());
    }

    #[test]
    fn a_cycle_through_a_victim_needs_no_other() {
        assert_eq!(victims_of(&[(1, 2), (2, 1), (1, 3), (3, 2)]), [2]);
    }

    #[tokio::test(start_paused = true)]
    async fn waiters_share_one_graph_per_second() {
        let leaders = Leaders::default();
        let waiters = (1..=190_u64).map(|number| leaders.wait(number.into(), 5 * number));
        assert!(join_all(waiters).await.iter().all(Option::is_none));
        assert_eq!(leaders.graphs.get(), 5);
        assert!(leaders.detector.remote_waits.lock().is_empty());
    }

    #[tokio::test(start_paused = true)]
    async fn a_deadlock_ends_a_second_after_its_last_wait_began() {
        for (first, second) in [(1, 2), (2, 1)] {
            let leaders = Leaders::default();
            let (_, (), one, other) = tokio::join!(
                leaders.wait(9, 0),
                leaders.report(2100, &[(1, 2), (2, 1)]),
                leaders.wait(first, 300),
                leaders.wait(second, 2100),
            );
            let expected = if first == 2 { (Some(3000), None) } else { (None, Some(3100)) };
            assert_eq!((one, other), expected);
        }
    }

    #[tokio::test(start_paused = true)]
    async fn a_cycle_that_has_ended_since_the_last_graph_has_no_victim() {
        let leaders = Leaders::default();
        let (_, (), (), victim) = tokio::join!(
            leaders.wait(9, 0),
            leaders.report(500, &[(1, 2), (2, 1)]),
            leaders.report(1200, &[(2, 1)]),
            leaders.wait(2, 500),
        );
        assert_eq!(victim, None);
    }
}
