//! Row locks: their types, and the lock table of one shard.
//!
//! A row is an aggregate, or one item in an aggregate that holds many rows. Expected versions, not locks, prevent lost
//! updates. A lock only makes a concurrent writer wait, where one of the two transactions would otherwise fail its
//! version check. Locks therefore live only in the leader's memory and end with its leadership. Their holders reacquire
//! them from the next leader ([`held_rows`]).
//!
//! [`table`] decides which locks conflict, [`wait_graph`] which waiters may overtake others, and [`deadlocks`] which
//! waiters must fail.

pub(crate) mod deadlocks;
pub(crate) mod held_rows;
mod table;
#[cfg(test)]
mod tests;
mod wait_graph;

use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_engine::domain::{Domain, OWN_PART};
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::threshold::Threshold;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;
use tokio::time::Instant;
use uuid::Uuid;

use self::table::Table;
use self::wait_graph::WaitGraph;
use crate::encoding::domain::AsRow;
use crate::error::WriteError;
use crate::request::Request;

/// The maximum number of locked rows in one shard.
pub(crate) const ROWS_MAX: Threshold = Threshold::new(1 << 20, 4);

/// The maximum number of transactions that wait for row locks in one shard.
pub(crate) const WAITERS_MAX: Threshold = Threshold::new(4096, 2);

/// The time for which a new leader grants locks only to their former holders. It covers several rounds of their polling.
const TAKEOVER_TIME: Duration = Duration::from_millis(200);

/// A row's identity: an aggregate id and a key for a part of that aggregate.
pub type Row<D> = (<D as Domain>::Id, u128);

/// A request for a shared or exclusive lock on a row.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub struct RowLock<D: Domain> {
    /// The row to lock.
    #[serde(with = "AsRow::<D>")]
    pub row: Row<D>,
    /// Whether the lock is shared, and so only prevents changes to the row.
    pub shared: bool,
}

impl<D: Domain> Clone for RowLock<D> {
    fn clone(&self) -> Self {
        Self { row: self.row.clone(), shared: self.shared }
    }
}

impl<D: Domain> RowLock<D> {
    /// Replaces the lock of a [child row](Domain::has_child_rows) with that of its owner.
    #[must_use]
    pub fn widened(mut self) -> Self {
        if D::has_child_rows(&self.row.0) {
            self.row.1 = OWN_PART;
        }
        self
    }

    /// Returns an exclusive lock on the row that a request changes, if there is one.
    pub fn of(request: &Request<D>) -> Option<Self> {
        let part = D::changed_part(request.command.as_ref()?)?;
        Some(Self { row: (request.id.clone(), part), shared: false })
    }
}

/// The behaviour of a lock request that cannot be granted at once.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum IfBusy {
    /// It fails with [`LockError::Busy`].
    Fail,
    /// It waits.
    Wait,
    /// It waits, but fails with [`LockError::Deadlock`] as soon as its wait closes a cycle. This suits a lock that the
    /// transaction can do without, because no other transaction becomes the victim.
    WaitUnlessDeadlocked,
}

/// The role of a request among those of its transaction, which determines the waits that it accepts.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Queueing {
    /// It takes its turn in the home shard, whose table sees the waits of all transactions.
    Home,
    /// It locks rows where they are stored. That table sees only some waits, so a holder overtakes all waiters.
    Stored,
    /// It restores locks that ended with a leadership or a connection, and yields only to holders of the same rows.
    Relock,
}

/// A request to one shard for locks, which are granted together.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct LockRequest<D: Domain> {
    pub(crate) transaction: Uuid,
    pub(crate) rows: Vec<RowLock<D>>,
    pub(crate) if_busy: IfBusy,
    pub(crate) queueing: Queueing,
}

/// The reason why a lock request failed.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub enum LockError<D: Domain> {
    /// Other transactions have locked the requested rows at these indexes.
    Busy(Vec<usize>),
    /// The transaction is part of a deadlock and was chosen as its victim.
    Deadlock,
    /// Too many rows are locked, or too many transactions wait.
    Full,
    /// A shard's leader could not be reached.
    Unreachable(WriteError<D>),
}

/// The result of a lock request to one shard.
#[derive(Debug)]
pub(crate) enum Locked {
    /// All rows are locked.
    Granted,
    /// The request is queued. The receiver fails if the leadership ends.
    Waiting(oneshot::Receiver<WaitEnd>),
    /// Nothing was locked, because the leader is new. It accepts the request after this time.
    Postponed(Duration),
    /// Nothing was locked, because the requested rows at these indexes are taken.
    Busy(Vec<usize>),
    /// The lock table or its wait queue is full.
    Full,
}

/// The result of a queued request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum WaitEnd {
    Granted,
    /// The request had [`IfBusy::WaitUnlessDeadlocked`].
    Deadlocked,
}

/// The locked rows of one shard.
#[derive(Debug)]
pub(crate) struct RowLocks<D: Domain> {
    table: Mutex<Table<D>>,
    /// The number of locked rows. While it is zero, the leader skips the mutex.
    held: AtomicUsize,
    /// The time at which this replica last took over from another leader.
    took_over_at: Mutex<Option<Instant>>,
}

impl<D: Domain> Default for RowLocks<D> {
    fn default() -> Self {
        Self { table: Mutex::default(), held: AtomicUsize::new(0), took_over_at: Mutex::default() }
    }
}

impl<D: Domain> RowLocks<D> {
    /// Grants, queues or rejects a request.
    pub(crate) fn lock(&self, request: LockRequest<D>) -> Locked {
        let leading_for = self.took_over_at.lock().map_or(TAKEOVER_TIME, |start| start.elapsed());
        let delay = TAKEOVER_TIME.saturating_sub(leading_for);
        if !delay.is_zero() && request.queueing != Queueing::Relock {
            return Locked::Postponed(delay);
        }

        self.change(|table| table.lock(request))
    }

    /// Releases a transaction's locks and queued requests, and grants the requests that this unblocks.
    pub(crate) fn unlock(&self, transaction: Uuid) {
        self.change(|table| table.unlock(transaction));
    }

    /// Cancels a transaction's queued requests, but keeps its locks.
    pub(crate) fn stop_waiting(&self, transaction: Uuid) {
        self.change(|table| table.stop_waiting(transaction));
    }

    /// Reserves the next [`TAKEOVER_TIME`] for the transactions that held locks at the previous leader.
    pub(crate) fn take_over(&self) {
        *self.took_over_at.lock() = Some(tokio::time::Instant::now());
    }

    /// Rejects all waiters after a loss of leadership.
    pub(crate) fn refuse_waiting(&self) {
        self.table.lock().waiting.clear();
    }

    /// Whether another transaction has locked a row that a request changes.
    pub(crate) fn blocks(&self, transaction: Uuid, requests: &[Request<D>]) -> bool {
        if self.held.load(Ordering::Acquire) == 0 || planted::has(Bug::RowLocksIgnored) {
            return false;
        }
        let table = self.table.lock();
        requests.iter().filter_map(RowLock::of).any(|wanted| table.is_taken(transaction, &wanted))
    }

    /// Returns the edges of the wait-for graph, as pairs of waiter and blocker.
    pub(crate) fn waits(&self) -> Vec<(Uuid, Uuid)> {
        WaitGraph::of(&self.table.lock()).edges().collect()
    }

    fn change<T>(&self, change: impl FnOnce(&mut Table<D>) -> T) -> T {
        let mut table = self.table.lock();
        let result = change(&mut table);
        self.held.store(table.locked_rows(), Ordering::Release);
        result
    }
}
