//! Reservations: exclusive in-memory locks on the aggregates of one shard.
//!
//! A statement that spans shards or arrives in pieces reserves each aggregate before deciding on it. It keeps the
//! reservation until the shard proposes the entry with which its events take effect, or until it aborts. Other
//! statements wait. Three rules prevent deadlocks:
//!
//! - The aggregates of one request to a shard are granted atomically.
//! - Shards are reserved in ascending order. A statement with reservations in a later shard may not wait in an
//!   earlier one.
//! - A statement that reserves in one shard several times may not wait for a statement that waits for it.
//!
//! A single-shard statement is decided in one step and needs no reservation. If its aggregates are reserved, it still
//! joins the wait queue with a [`PendingReservation`], because it could otherwise starve.

use std::collections::VecDeque;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, AtomicUsize, Ordering};

use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::threshold::Threshold;
use rustc_hash::{FxHashMap, FxHashSet};
use tokio::sync::oneshot;

/// The maximum number of statements that wait for reservations in one shard.
pub(crate) const WAITERS_MAX: Threshold = Threshold::new(4096, 1);

/// The first id for writes recovered from the log. The ids of client writes are lower.
pub(crate) const RECOVERED_IDS: u128 = 1 << 127;

/// The first id for pending reservations. All other ids are lower. Pending reservations can share aggregates, because
/// the leader task decides their statements sequentially.
const PENDING_IDS: u128 = 3 << 126;

/// The id of a statement that reserves aggregates. The upper half is random per node and start, so ids are never
/// reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub(crate) struct WriteId(pub(crate) u128);

impl WriteId {
    /// Returns the id under which reservations are held. All pending reservations share one.
    fn holder(self) -> Self {
        Self(self.0.min(PENDING_IDS))
    }
}

/// The result of a reservation request.
#[derive(Debug)]
pub(crate) enum Reserved {
    /// The aggregates are reserved.
    Granted,
    /// The request is queued. The receiver completes when it is granted.
    Waiting(oneshot::Receiver<()>),
    /// An aggregate is reserved, and the request either may not wait or would deadlock.
    Busy,
    /// The wait queue is full.
    Full,
    /// Another node leads the shard. The local reservations may persist until this node leads again.
    Elsewhere,
}

/// The reservation table of one shard.
#[derive(Debug)]
pub(crate) struct Reservations<D: Domain> {
    table: Mutex<Table<D>>,
    /// The number of reserved aggregates. While it is zero, the leader skips the mutex.
    held: AtomicUsize,
    /// The number of releases so far, of reservations and of row locks.
    releases: AtomicU64,
    next_pending: AtomicU64,
}

#[derive(Debug)]
struct Table<D: Domain> {
    holders: FxHashMap<D::Id, WriteId>,
    /// The number of pending reservations that share each aggregate.
    sharers: FxHashMap<D::Id, usize>,
    by_holder: FxHashMap<WriteId, Vec<D::Id>>,
    waiting: VecDeque<Waiter<D>>,
}

#[derive(Debug)]
struct Waiter<D: Domain> {
    write: WriteId,
    // Invariant: sorted.
    ids: Vec<D::Id>,
    grant: oneshot::Sender<()>,
}

impl<D: Domain> Default for Reservations<D> {
    fn default() -> Self {
        let table = Table {
            holders: FxHashMap::default(),
            sharers: FxHashMap::default(),
            by_holder: FxHashMap::default(),
            waiting: VecDeque::new(),
        };
        Self {
            table: Mutex::new(table),
            held: AtomicUsize::new(0),
            releases: AtomicU64::new(0),
            next_pending: AtomicU64::new(1),
        }
    }
}

impl<D: Domain> Reservations<D> {
    /// Reserves aggregates for `write`. If they are taken, queues the request, unless `may_wait` is unset, waiting
    /// would deadlock or the queue is full. Aggregates that `write` already holds do not block it.
    pub(crate) fn reserve(&self, write: WriteId, mut ids: Vec<D::Id>, may_wait: bool) -> Reserved {
        if planted::has(Bug::ReservationsIgnored) {
            self.table.lock().by_holder.entry(write).or_default();
            return Reserved::Granted;
        }
        ids.sort_unstable();
        ids.dedup();
        let mut table = self.table.lock();
        // A holder must not queue behind waiters, which may be waiting for it.
        let overtakes = table.by_holder.contains_key(&write);
        let blocked = table.is_held(write, &ids) || (!overtakes && table.is_awaited(&ids));
        if !blocked {
            table.grant(write, ids);
            self.held.store(table.holders.len(), Ordering::Release);
            return Reserved::Granted;
        }
        if !may_wait || (overtakes && table.would_deadlock(write, &ids)) {
            return Reserved::Busy;
        }
        table.waiting.retain(|waiter| !waiter.grant.is_closed());
        if table.waiting.len() >= WAITERS_MAX.get() {
            return Reserved::Full;
        }
        let (grant, granted) = oneshot::channel();
        table.waiting.push_back(Waiter { write, ids, grant });
        Reserved::Waiting(granted)
    }

    /// Takes aggregates from their current holders. A prepare recovered from the log takes precedence over in-memory
    /// reservations.
    pub(crate) fn take_over(&self, write: WriteId, mut ids: Vec<D::Id>) {
        ids.sort_unstable();
        ids.dedup();
        let mut table = self.table.lock();
        for id in &ids {
            let Some(holder) = table.holders.get(id).copied() else { continue };
            if holder != write {
                table.holders.remove(id);
                table.sharers.remove(id);
                if let Some(held) = table.by_holder.get_mut(&holder) {
                    held.retain(|held| held != id);
                }
            }
        }
        table.grant(write, ids);
        self.held.store(table.holders.len(), Ordering::Release);
    }

    /// Whether `write` holds all of the aggregates.
    pub(crate) fn holds_all<'a>(
        &self,
        write: WriteId,
        mut ids: impl Iterator<Item = &'a D::Id>,
    ) -> bool {
        let table = self.table.lock();
        ids.all(|id| table.holders.get(id) == Some(&write.holder()))
            || (planted::has(Bug::ReservationsIgnored) && table.by_holder.contains_key(&write))
    }

    /// Releases the reservations and queued requests of `write`, and grants the requests that this unblocks.
    pub(crate) fn release(&self, write: WriteId) {
        let mut table = self.table.lock();
        for id in table.by_holder.remove(&write).unwrap_or_default() {
            table.let_go(id, write.holder());
        }
        table.waiting.retain(|waiter| waiter.write != write);
        table.grant_waiting();
        assert!(table.sharers.len() <= table.holders.len(), "a shared aggregate is reserved");
        assert!(
            table.holders.is_empty() || !table.by_holder.is_empty(),
            "no reservation outlives its holder"
        );
        self.held.store(table.holders.len(), Ordering::Release);
        self.releases.fetch_add(1, Ordering::Release);
    }

    /// Counts the release of another kind of lock, so that blocked statements are rechecked.
    pub(crate) fn note_release(&self) {
        self.releases.fetch_add(1, Ordering::Release);
    }

    /// Returns the number of releases so far. Blocked statements need rechecking only when it changes.
    pub(crate) fn releases(&self) -> u64 {
        self.releases.load(Ordering::Acquire)
    }

    /// Queues a single-shard statement behind all earlier waiters for its aggregates. Returns `None` if the queue is
    /// full.
    pub(crate) fn wait_for(self: &Arc<Self>, ids: Vec<D::Id>) -> Option<PendingReservation<D>> {
        let number = self.next_pending.fetch_add(1, Ordering::Relaxed);
        let write = WriteId(PENDING_IDS + u128::from(number));
        let granted = match self.reserve(write, ids, true) {
            Reserved::Granted => None,
            Reserved::Waiting(granted) => Some(granted),
            Reserved::Busy | Reserved::Full | Reserved::Elsewhere => return None,
        };
        Some(PendingReservation { reservations: Arc::clone(self), write, granted })
    }

    /// Rejects all waiters after a loss of leadership, because reservations may persist until this replica leads again.
    pub(crate) fn refuse_waiting(&self) {
        self.table.lock().waiting.clear();
    }

    /// Returns whether no aggregate is reserved.
    pub(crate) fn is_empty(&self) -> bool {
        self.held.load(Ordering::Acquire) == 0
    }

    /// Returns the numbers of reserved aggregates and of waiting statements.
    pub(crate) fn counts(&self) -> (usize, usize) {
        let table = self.table.lock();
        let waiting = table.waiting.iter().filter(|waiter| !waiter.grant.is_closed());
        (table.holders.len(), waiting.count())
    }

    /// Whether any statement holds one of the aggregates.
    pub(crate) fn holds_any<'a>(&self, mut ids: impl Iterator<Item = &'a D::Id>) -> bool {
        let table = self.table.lock();
        ids.any(|id| table.holders.contains_key(id))
    }
}

/// A single-shard statement's entry in the wait queue. Dropping it cancels the wait or releases the granted aggregates.
#[derive(Debug)]
pub(crate) struct PendingReservation<D: Domain> {
    reservations: Arc<Reservations<D>>,
    write: WriteId,
    /// Completes when the aggregates are granted. `None` once the wait has ended.
    granted: Option<oneshot::Receiver<()>>,
}

impl<D: Domain> PendingReservation<D> {
    /// Returns whether the request was granted or rejected.
    pub(crate) fn is_over(&mut self) -> bool {
        let Some(granted) = &mut self.granted else { return true };
        let is_over = !matches!(granted.try_recv(), Err(oneshot::error::TryRecvError::Empty));
        if is_over {
            self.granted = None;
        }
        is_over
    }

    /// Whether it holds all of these aggregates.
    pub(crate) fn holds_all<'a>(&self, ids: impl Iterator<Item = &'a D::Id>) -> bool {
        self.reservations.holds_all(self.write, ids)
    }
}

impl<D: Domain> Drop for PendingReservation<D> {
    fn drop(&mut self) {
        self.reservations.release(self.write);
    }
}

impl<D: Domain> Waiter<D> {
    /// Whether it waits for one of the aggregates.
    fn shares(&self, ids: &[D::Id]) -> bool {
        ids.iter().any(|id| self.ids.binary_search(id).is_ok())
    }
}

impl<D: Domain> Table<D> {
    fn is_held(&self, write: WriteId, ids: &[D::Id]) -> bool {
        let holder = write.holder();
        ids.iter().any(|id| self.holders.get(id).is_some_and(|it| *it != holder))
    }

    fn is_awaited(&self, ids: &[D::Id]) -> bool {
        self.waiting.iter().any(|waiter| waiter.shares(ids))
    }

    /// Whether `write` would wait for itself, through holders and earlier waiters, if it queued for these aggregates.
    fn would_deadlock(&self, write: WriteId, ids: &[D::Id]) -> bool {
        let end = self.waiting.len();
        let (mut seen, mut next) = (vec![false; end], vec![(end, ids)]);
        while let Some((position, ids)) = next.pop() {
            let holders: FxHashSet<WriteId> =
                ids.iter().filter_map(|id| self.holders.get(id).copied()).collect();
            if position < end && holders.contains(&write) {
                return true;
            }
            for (at, waiter) in self.waiting.iter().enumerate() {
                let is_awaited =
                    || holders.contains(&waiter.write) || (at < position && waiter.shares(ids));
                if !seen[at] && !waiter.grant.is_closed() && is_awaited() {
                    seen[at] = true;
                    next.push((at, &waiter.ids));
                }
            }
        }
        false
    }

    fn grant(&mut self, write: WriteId, ids: Vec<D::Id>) {
        debug_assert!(ids.is_sorted_by(|a, b| a < b), "a request names each aggregate once");
        let holder = write.holder();
        for id in ids {
            let before = self.holders.insert(id.clone(), holder);
            assert!(before.is_none_or(|before| before == holder), "an aggregate has one holder");
            if holder != write {
                *self.sharers.entry(id.clone()).or_default() += 1;
            } else if before.is_some() {
                continue;
            }
            self.by_holder.entry(write).or_default().push(id);
        }
    }

    fn let_go(&mut self, id: D::Id, holder: WriteId) {
        if self.holders.get(&id) != Some(&holder) {
            // `Reservations::take_over` gave the aggregate to a recovered prepare.
            return;
        }
        if let Some(sharers) = self.sharers.get_mut(&id)
            && *sharers > 1
        {
            *sharers -= 1;
            return;
        }
        self.sharers.remove(&id);
        self.holders.remove(&id);
    }

    /// Grants unblocked requests in queue order. A request never overtakes an earlier one for the same aggregate.
    fn grant_waiting(&mut self) {
        let mut still_waiting: VecDeque<Waiter<D>> = VecDeque::new();
        for waiter in std::mem::take(&mut self.waiting) {
            if waiter.grant.is_closed() {
                continue;
            }
            let behind = still_waiting.iter().any(|earlier| earlier.shares(&waiter.ids));
            if behind || self.is_held(waiter.write, &waiter.ids) {
                still_waiting.push_back(waiter);
                continue;
            }
            // A waiter that cancels just after this releases the grant when its write ends.
            if waiter.grant.send(()).is_ok() {
                self.grant(waiter.write, waiter.ids);
            }
        }
        self.waiting = still_waiting;
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rotabase_engine::schedule::{AggregateId, AirportCode, Schedule};

    fn airport(code: &str) -> AggregateId {
        AggregateId::Airport(code.parse::<AirportCode>().unwrap())
    }

    fn reserve(
        table: &Reservations<Schedule>,
        write: u128,
        codes: &[&str],
        may_wait: bool,
    ) -> Reserved {
        table.reserve(WriteId(write), codes.iter().map(|code| airport(code)).collect(), may_wait)
    }

    fn granted(reserved: &mut Reserved) -> bool {
        match reserved {
            Reserved::Granted => true,
            Reserved::Waiting(grant) => grant.try_recv().is_ok(),
            Reserved::Busy | Reserved::Full | Reserved::Elsewhere => false,
        }
    }

    #[test]
    fn aggregates_are_granted_together_and_in_order() {
        let table = Reservations::default();
        assert!(granted(&mut reserve(&table, 1, &["FRA", "MUC"], true)));
        let mut second = reserve(&table, 2, &["MUC", "HAM"], true);
        let mut third = reserve(&table, 3, &["HAM"], true);
        let mut fourth = reserve(&table, 4, &["CGN"], true);
        assert!(!granted(&mut second), "one of its aggregates is held");
        assert!(!granted(&mut third), "reservations of an aggregate are granted in request order");
        assert!(granted(&mut fourth));
        assert!(
            table.holds_any([airport("FRA")].iter()) && !table.holds_any([airport("HAM")].iter())
        );
        table.release(WriteId(1));
        assert!(granted(&mut second) && !granted(&mut third));
        table.release(WriteId(2));
        assert!(granted(&mut third));
        table.release(WriteId(3));
        table.release(WriteId(4));
        assert!(table.is_empty());
    }

    #[test]
    fn nowait_request_is_busy_and_a_holder_overtakes_its_waiters() {
        let table = Reservations::default();
        assert!(granted(&mut reserve(&table, 1, &["FRA"], true)));
        let mut waiting = reserve(&table, 2, &["FRA", "MUC"], true);
        assert!(matches!(reserve(&table, 3, &["FRA"], false), Reserved::Busy));
        assert!(granted(&mut reserve(&table, 1, &["MUC"], true)), "else both would wait for ever");
        table.release(WriteId(1));
        assert!(granted(&mut waiting));
    }

    #[test]
    fn a_holder_is_refused_instead_of_closing_a_cycle() {
        let table = Reservations::default();
        for (write, code) in [(1, "FRA"), (2, "MUC"), (3, "HAM")] {
            assert!(granted(&mut reserve(&table, write, &[code], true)));
        }
        let mut first = reserve(&table, 1, &["MUC"], true);
        let mut second = reserve(&table, 2, &["HAM"], true);
        assert!(matches!((&first, &second), (Reserved::Waiting(_), Reserved::Waiting(_))));
        assert!(matches!(reserve(&table, 3, &["FRA"], true), Reserved::Busy));
        table.release(WriteId(3));
        assert!(granted(&mut second) && !granted(&mut first));
    }

    #[test]
    fn rejected_waiter_is_notified_and_holds_nothing() {
        let table = Reservations::default();
        assert!(granted(&mut reserve(&table, 1, &["FRA"], true)));
        let Reserved::Waiting(mut waiting) = reserve(&table, 2, &["FRA"], true) else {
            panic!("it is held");
        };
        table.refuse_waiting();
        assert!(matches!(waiting.try_recv(), Err(oneshot::error::TryRecvError::Closed)));
        table.release(WriteId(1));
        assert!(table.is_empty());
    }

    #[test]
    fn cancelled_waiter_is_skipped() {
        let table = Reservations::default();
        assert!(granted(&mut reserve(&table, 1, &["FRA"], true)));
        let given_up = reserve(&table, 2, &["FRA"], true);
        let mut third = reserve(&table, 3, &["FRA"], true);
        drop(given_up);
        table.release(WriteId(1));
        assert!(granted(&mut third));
    }
}
