//! Reservations: in-memory locks on the aggregates of one shard.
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
//! Statements that only check an aggregate's version can share its reservation. A reader never overtakes a waiting writer,
//! unless it already holds reservations in the shard, and it cannot become a writer.
//!
//! A reservation is valid only within one leadership. Another leader has not seen it, and may have admitted other writes.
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
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use crate::request::Request;

/// The maximum number of statements that wait for reservations in one shard.
pub(crate) const WAITERS_MAX: Threshold = Threshold::new(4096, 1);

/// The first id for writes recovered from the log. The ids of client writes are lower.
pub(crate) const RECOVERED_IDS: u128 = 1 << 127;

/// The first id for pending reservations. All other ids are lower. Several of them can hold one aggregate, because
/// the leader task decides their statements sequentially.
const PENDING_IDS: u128 = 3 << 126;

/// The id of a statement that reserves aggregates. The upper half is random per node and start, so ids are never
/// reused.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub(crate) struct WriteId(pub(crate) u128);

impl WriteId {
    /// Returns the id under which reservations are held. All pending reservations share one.
    fn holder(self) -> Self {
        Self(self.0.min(PENDING_IDS))
    }
}

/// The aggregates of a reservation request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct Wanted<Id> {
    pub(crate) exclusive: Vec<Id>,
    /// The aggregates to which the write sends no command.
    pub(crate) shared: Vec<Id>,
}

impl<Id> From<Vec<Id>> for Wanted<Id> {
    fn from(exclusive: Vec<Id>) -> Self {
        Self { exclusive, shared: Vec::new() }
    }
}

impl<Id: Ord> Wanted<Id> {
    /// Sorts both lists, and removes their repetitions.
    fn sorted(mut self) -> Self {
        for ids in [&mut self.exclusive, &mut self.shared] {
            ids.sort_unstable();
            ids.dedup();
        }
        self
    }

    fn all(&self) -> impl Iterator<Item = &Id> {
        self.exclusive.iter().chain(&self.shared)
    }

    /// Whether this sorted request and `other` cannot both be granted.
    fn excludes(&self, other: &Self) -> bool {
        other.all().any(|id| self.exclusive.binary_search(id).is_ok())
            || other.exclusive.iter().any(|id| self.shared.binary_search(id).is_ok())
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
    /// The exclusive reservations.
    holders: FxHashMap<D::Id, WriteId>,
    /// The shared reservations.
    // Invariant: no list is empty, and no aggregate is also in `holders`.
    readers: FxHashMap<D::Id, Vec<WriteId>>,
    /// The number of pending reservations that hold each aggregate together.
    pending: FxHashMap<D::Id, usize>,
    /// The aggregates of each write, in both modes.
    by_holder: FxHashMap<WriteId, Vec<D::Id>>,
    /// The writes in `by_holder` that were granted reservations before the current leadership.
    expired: FxHashSet<WriteId>,
    waiting: VecDeque<Waiter<D>>,
}

#[derive(Debug)]
struct Waiter<D: Domain> {
    write: WriteId,
    // Invariant: sorted.
    wanted: Wanted<D::Id>,
    grant: oneshot::Sender<()>,
}

impl<D: Domain> Default for Reservations<D> {
    fn default() -> Self {
        let table = Table {
            holders: FxHashMap::default(),
            readers: FxHashMap::default(),
            pending: FxHashMap::default(),
            by_holder: FxHashMap::default(),
            expired: FxHashSet::default(),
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
    /// would deadlock or the queue is full. Aggregates that `write` already holds in that mode do not block it.
    pub(crate) fn reserve(
        &self,
        write: WriteId,
        wanted: Wanted<D::Id>,
        may_wait: bool,
    ) -> Reserved {
        if planted::has(Bug::ReservationsIgnored) {
            self.table.lock().by_holder.entry(write).or_default();
            return Reserved::Granted;
        }

        let wanted = wanted.sorted();
        let mut table = self.table.lock();
        if wanted.exclusive.iter().any(|id| table.is_reader(write, id)) {
            return Reserved::Busy;
        }

        // A holder must not queue behind waiters, which may be waiting for it.
        let overtakes = table.by_holder.contains_key(&write);
        let blocked = table.is_held(write, &wanted) || (!overtakes && table.is_awaited(&wanted));
        if !blocked {
            table.grant(write, wanted);
            self.held.store(table.len(), Ordering::Release);
            return Reserved::Granted;
        }
        if !may_wait || (overtakes && table.would_deadlock(write, &wanted)) {
            return Reserved::Busy;
        }

        table.waiting.retain(|waiter| !waiter.grant.is_closed());
        if table.waiting.len() >= WAITERS_MAX.get() {
            return Reserved::Full;
        }
        let (grant, granted) = oneshot::channel();
        table.waiting.push_back(Waiter { write, wanted, grant });
        Reserved::Waiting(granted)
    }

    /// Takes aggregates from their current holders and readers. A prepare recovered from the log takes precedence over
    /// in-memory reservations.
    pub(crate) fn take_over(&self, write: WriteId, ids: Vec<D::Id>) {
        let wanted = Wanted::from(ids).sorted();
        let mut table = self.table.lock();

        for id in &wanted.exclusive {
            if table.holders.get(id) != Some(&write) {
                table.revoke(id);
            }
        }

        table.grant(write, wanted);
        self.held.store(table.len(), Ordering::Release);
    }

    /// Whether `write` holds the aggregates of all requests, and those of commands exclusively.
    pub(crate) fn covers(&self, write: WriteId, requests: &[Request<D>]) -> bool {
        let table = self.table.lock();
        let is_covered = |Request { id, command, .. }: &Request<D>| {
            table.holders.get(id) == Some(&write.holder())
                || (command.is_none() && table.is_reader(write, id))
        };
        requests.iter().all(is_covered)
            || (planted::has(Bug::ReservationsIgnored) && table.by_holder.contains_key(&write))
    }

    /// Marks the current reservations as older than the leadership that begins. They still block other writes until their
    /// release, because some belong to prepares.
    pub(crate) fn expire_all(&self) {
        let mut table = self.table.lock();
        table.expired = table.by_holder.keys().copied().collect();
    }

    /// Whether another leader may have changed the aggregates of `write` since it reserved them.
    pub(crate) fn has_expired(&self, write: WriteId) -> bool {
        self.table.lock().expired.contains(&write)
    }

    /// Releases the reservations and queued requests of `write`, and grants the requests that this unblocks.
    pub(crate) fn release(&self, write: WriteId) {
        let mut table = self.table.lock();
        for id in table.by_holder.remove(&write).unwrap_or_default() {
            table.let_go(&id, write);
        }
        table.expired.remove(&write);
        table.waiting.retain(|waiter| waiter.write != write);
        table.grant_waiting();

        assert!(table.pending.len() <= table.holders.len(), "a counted aggregate is reserved");
        assert!(
            table.len() == 0 || !table.by_holder.is_empty(),
            "no reservation outlives its holder"
        );
        self.held.store(table.len(), Ordering::Release);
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
        let granted = match self.reserve(write, ids.into(), true) {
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

    /// Returns whether a write has reserved one of these aggregates in order to change it.
    pub(crate) fn has_writer(&self, ids: &[D::Id]) -> bool {
        let table = self.table.lock();
        ids.iter().any(|id| table.holders.contains_key(id))
    }

    /// Returns the numbers of reserved aggregates and of waiting statements.
    pub(crate) fn counts(&self) -> (usize, usize) {
        let table = self.table.lock();
        let waiting = table.waiting.iter().filter(|waiter| !waiter.grant.is_closed());
        (table.len(), waiting.count())
    }

    /// Whether a statement without reservations must wait. Readers block only its commands.
    pub(crate) fn blocks(&self, requests: &[Request<D>]) -> bool {
        let table = self.table.lock();
        requests.iter().any(|Request { id, command, .. }| {
            let awaits_readers = command.is_some() && !planted::has(Bug::ReadersIgnored);
            table.holders.contains_key(id) || (awaits_readers && table.readers.contains_key(id))
        })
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

    /// Whether it holds the aggregates of all these requests.
    pub(crate) fn covers(&self, requests: &[Request<D>]) -> bool {
        self.reservations.covers(self.write, requests)
    }
}

impl<D: Domain> Drop for PendingReservation<D> {
    fn drop(&mut self) {
        self.reservations.release(self.write);
    }
}

impl<D: Domain> Table<D> {
    /// Returns the number of reserved aggregates.
    fn len(&self) -> usize {
        self.holders.len() + self.readers.len()
    }

    fn is_reader(&self, write: WriteId, id: &D::Id) -> bool {
        self.readers.get(id).is_some_and(|readers| readers.contains(&write))
    }

    /// Returns the writes whose reservations are incompatible with a request.
    fn blockers(&self, wanted: &Wanted<D::Id>) -> impl Iterator<Item = WriteId> {
        let holders = wanted.all().filter_map(|id| self.holders.get(id));
        let readers = wanted.exclusive.iter().filter_map(|id| self.readers.get(id)).flatten();
        holders.chain(readers).copied()
    }

    fn is_held(&self, write: WriteId, wanted: &Wanted<D::Id>) -> bool {
        self.blockers(wanted).any(|blocker| blocker != write.holder())
    }

    fn is_awaited(&self, wanted: &Wanted<D::Id>) -> bool {
        self.waiting.iter().any(|waiter| waiter.wanted.excludes(wanted))
    }

    /// Whether `write` would wait for itself, through holders and earlier waiters, if it queued for these aggregates.
    fn would_deadlock(&self, write: WriteId, wanted: &Wanted<D::Id>) -> bool {
        let end = self.waiting.len();
        let mut seen = vec![false; end];
        let mut next = vec![(end, wanted)];

        while let Some((position, wanted)) = next.pop() {
            let blockers: FxHashSet<WriteId> = self.blockers(wanted).collect();
            if position < end && blockers.contains(&write) {
                return true;
            }

            for (at, waiter) in self.waiting.iter().enumerate() {
                let is_awaited = || {
                    blockers.contains(&waiter.write)
                        || (at < position && waiter.wanted.excludes(wanted))
                };
                if !seen[at] && !waiter.grant.is_closed() && is_awaited() {
                    seen[at] = true;
                    next.push((at, &waiter.wanted));
                }
            }
        }
        false
    }

    fn grant(&mut self, write: WriteId, Wanted { exclusive, shared }: Wanted<D::Id>) {
        debug_assert!(exclusive.is_sorted_by(|a, b| a < b), "a request names each aggregate once");
        let holder = write.holder();

        for id in exclusive {
            assert!(!self.readers.contains_key(&id), "a writer excludes all readers");
            let before = self.holders.insert(id.clone(), holder);
            assert!(before.is_none_or(|before| before == holder), "an aggregate has one holder");
            if holder != write {
                *self.pending.entry(id.clone()).or_default() += 1;
            } else if before.is_some() {
                continue;
            }
            self.by_holder.entry(write).or_default().push(id);
        }

        for id in shared {
            if let Some(writer) = self.holders.get(&id) {
                assert_eq!(*writer, holder, "a reader excludes all other writers");
            } else if !self.is_reader(write, &id) {
                self.readers.entry(id.clone()).or_default().push(write);
                self.by_holder.entry(write).or_default().push(id);
            }
        }
    }

    /// Ends all reservations of an aggregate.
    fn revoke(&mut self, id: &D::Id) {
        self.pending.remove(id);
        let readers = self.readers.remove(id).unwrap_or_default();
        for write in readers.into_iter().chain(self.holders.remove(id)) {
            if let Some(held) = self.by_holder.get_mut(&write) {
                held.retain(|held| held != id);
            }
        }
    }

    fn let_go(&mut self, id: &D::Id, write: WriteId) {
        if let Some(readers) = self.readers.get_mut(id) {
            readers.retain(|reader| *reader != write);
            if readers.is_empty() {
                self.readers.remove(id);
            }
            return;
        }

        if self.holders.get(id) != Some(&write.holder()) {
            // `Reservations::take_over` gave the aggregate to a recovered prepare.
            return;
        }
        if let Some(pending) = self.pending.get_mut(id)
            && *pending > 1
        {
            *pending -= 1;
            return;
        }
        self.pending.remove(id);
        self.holders.remove(id);
    }

    /// Grants unblocked requests in queue order. A request never overtakes an earlier one that it would block.
    fn grant_waiting(&mut self) {
        let mut still_waiting: VecDeque<Waiter<D>> = VecDeque::new();
        for waiter in std::mem::take(&mut self.waiting) {
            if waiter.grant.is_closed() {
                continue;
            }
            let behind =
                still_waiting.iter().any(|earlier| earlier.wanted.excludes(&waiter.wanted));
            if behind || self.is_held(waiter.write, &waiter.wanted) {
                still_waiting.push_back(waiter);
                continue;
            }
            // A waiter that cancels just after this releases the grant when its write ends.
            if waiter.grant.send(()).is_ok() {
                self.grant(waiter.write, waiter.wanted);
            }
        }
        self.waiting = still_waiting;
    }
}

#[cfg(test)]
mod tests;
