//! A transaction's row locks across all shards, whether their leaders are local or remote.
//!
//! Transactions lock rows in any order, so they can [deadlock](super::deadlocks).
//!
//! Each row is locked at its *home* in the first shard, and then where it is stored. Transactions therefore wait in one
//! queue for the rows of all shards, even if they saw a [moving row](Domain::lock_home) in different
//! aggregates. The second lock stops the writes that take no locks.
//!
//! A new leader starts without locks. Each holder therefore locks its rows again when it sees a new leader. That leader
//! briefly postpones all other requests, and a transaction whose wait was interrupted lets [`RELOCK_GRACE`] pass. A writer
//! can still get in between. The holder's commit detects that from the versions of the rows.
//!
//! A remote leader also loses the locks if it restarts or their connection closes. A holder that has found it unreachable
//! therefore asks again, even if the same node still leads. A request for locks that are still held has no effect.
//!
//! Relocking does not wait, so a lock stays lost if a rival was first or the lock table is full. It can also stay
//! lost after a reconnection that the holder's polling misses, or that precedes the leader's closing of the old
//! connection. The client is not notified.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use futures::future::join_all;
use parking_lot::Mutex;
use rotabase_engine::domain::{Domain, OWN_PART};
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{Position, Positions, ShardId};
use rotabase_engine::threshold::Threshold;
use uuid::Uuid;

use crate::node::Node;
use crate::remote::locks::{AfterGrant, LockResponse};
use crate::remote::{LEADER_WAIT_TIMEOUT, LeaderHandle, RetryBudget};
use crate::replica::type_config::NodeId;
use crate::row_locks::{IfBusy, LockError, LockRequest, Queueing, Row, RowLock};

/// The interval at which a holder checks whether the shards of its rows have new leaders.
const RELOCK_INTERVAL: Duration = Duration::from_millis(20);

/// The time that holders get to lock their rows at a new leader before interrupted waiters ask for them.
const RELOCK_GRACE: Duration = Duration::from_millis(500);

/// The shard whose leader keeps the home locks. It is the first, so that they precede all other locks of a request.
const HOME_SHARD: ShardId = ShardId(0);

/// The number of rows after which a transaction takes no more home locks, so that it cannot fill one shard's table.
/// Child rows and their owners are exempt, because only their home makes an owner wait for its children.
const HOME_LOCKS_MAX: Threshold = Threshold::new(1 << 16, 2);

/// The locks to request from each shard, with the indexes of their rows.
type ShardLocks<D> = BTreeMap<ShardId, (Vec<usize>, Vec<RowLock<D>>)>;

/// The writes that leaders had decided before they granted locks, and that can therefore still change the locked rows.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum WritesInFlight {
    /// Some may only have reserved their aggregates. Call [`Node::wait_for_writers`] before the barrier.
    Reserved,
    /// All have their log entries, for which [`Node::barrier_after_locking`] waits.
    Proposed,
    /// These positions cover them. After [`HeldRows::lock_to_read`], they are the result of that barrier.
    Committed(Positions),
}

impl WritesInFlight {
    /// Combines the responses of two shards.
    fn and(self, other: Self) -> Self {
        match (self, other) {
            (Self::Reserved, _) | (_, Self::Reserved) => Self::Reserved,
            (Self::Proposed, _) | (_, Self::Proposed) => Self::Proposed,
            (Self::Committed(mut positions), Self::Committed(others)) => {
                positions.merge(&others);
                Self::Committed(positions)
            }
        }
    }
}

/// The caller's next step with the rows that it locks.
#[derive(Clone, Copy, Debug)]
enum Purpose {
    /// It does not read them again.
    Hold,
    /// It returns them to its client.
    Read,
    /// It writes them, and its commit validates them.
    Write,
}

/// The options of the requests for one set of rows.
#[derive(Clone, Copy, Debug)]
struct LockOptions {
    if_busy: IfBusy,
    purpose: Purpose,
}

/// A guard for a transaction's row locks. Dropping it releases them.
#[derive(Debug)]
pub struct HeldRows<D: Domain> {
    holder: Arc<LockHolder<D>>,
    /// Whether the task that follows leader changes is running.
    follows_leaders: bool,
    /// The number of rows that the transaction has asked for.
    requested: usize,
}

/// A transaction's locks, shared with the task that follows leader changes.
#[derive(Debug)]
struct LockHolder<D: Domain> {
    node: Node<D>,
    transaction: Uuid,
    /// Every leader that was asked for rows. A shard whose leader has changed has several entries.
    leaders: Mutex<BTreeMap<LeaderKey, LeaderLocks<D>>>,
}

/// A shard and the node that leads it. `None` means the local node.
type LeaderKey = (ShardId, Option<NodeId>);

/// The locks of a transaction at one leader.
#[derive(Debug)]
struct LeaderLocks<D: Domain> {
    leader: LeaderHandle<D>,
    /// The granted rows, each with whether its lock is shared. Only kept in a cluster, where leaders change.
    rows: BTreeMap<Row<D>, bool>,
    /// Whether the rows must be locked again even if this node still leads.
    may_be_lost: bool,
}

impl<D: Domain> Node<D> {
    /// Creates an empty set of row locks for a transaction. Statements with the same transaction id do not wait for
    /// these locks.
    pub fn lock_rows_for(&self, transaction: Uuid) -> HeldRows<D> {
        let holder = LockHolder { node: self.clone(), transaction, leaders: Mutex::default() };
        HeldRows { holder: Arc::new(holder), follows_leaders: false, requested: 0 }
    }
}

impl<D: Domain> HeldRows<D> {
    /// Returns the id of the transaction that holds the locks.
    pub fn transaction(&self) -> Uuid {
        self.holder.transaction
    }

    /// Locks rows in ascending shard order, atomically within each shard. If `waits` is set, waits for conflicting
    /// locks without a timeout, but fails as the victim of a deadlock or if a shard stays without a reachable leader.
    /// Locks granted before an error are kept, and [`LockError::Busy`] need not list every busy row.
    pub async fn lock(&mut self, rows: Vec<RowLock<D>>, waits: bool) -> Result<(), LockError<D>> {
        let if_busy = if waits { IfBusy::Wait } else { IfBusy::Fail };
        self.lock_all(rows, if_busy, Purpose::Hold).await.map(drop)
    }

    /// Like [`Self::lock`], for a caller that reads the rows next. Returns the writes for which it must wait first.
    pub async fn lock_to_read(
        &mut self,
        rows: Vec<RowLock<D>>,
        if_busy: IfBusy,
    ) -> Result<WritesInFlight, LockError<D>> {
        self.lock_timed(rows, if_busy, Purpose::Read).await
    }

    /// Like [`Self::lock_to_read`], for a caller whose commit validates the rows. Its leaders need no proof of leadership,
    /// so the positions can lack acknowledged writes.
    pub async fn lock_to_write(
        &mut self,
        rows: Vec<RowLock<D>>,
    ) -> Result<WritesInFlight, LockError<D>> {
        self.lock_timed(rows, IfBusy::Wait, Purpose::Write).await
    }

    async fn lock_timed(
        &mut self,
        rows: Vec<RowLock<D>>,
        if_busy: IfBusy,
        purpose: Purpose,
    ) -> Result<WritesInFlight, LockError<D>> {
        let started = tokio::time::Instant::now();
        let locked = self.lock_all(rows, if_busy, purpose).await;
        self.holder.node.inner.affinity.note_locking(started);
        locked
    }

    async fn lock_all(
        &mut self,
        rows: Vec<RowLock<D>>,
        if_busy: IfBusy,
        purpose: Purpose,
    ) -> Result<WritesInFlight, LockError<D>> {
        self.requested += rows.len();
        let options = LockOptions { if_busy, purpose };

        let mut writes: Option<WritesInFlight> = None;
        let mut busy = BTreeSet::new();
        for (shard, (numbers, rows)) in self.split_by_shard(rows) {
            match self.lock_in(shard, rows, options).await {
                Err(LockError::Busy(of_shard)) => {
                    busy.extend(of_shard.into_iter().map(|number| numbers[number]));
                }
                locked => writes = writes.into_iter().chain([locked?]).reduce(WritesInFlight::and),
            }
            // Locking a row without its home lock would block the transaction whose turn it is.
            if shard == HOME_SHARD && !busy.is_empty() {
                break;
            }
        }

        if !busy.is_empty() {
            return Err(LockError::Busy(busy.into_iter().collect()));
        }
        Ok(writes.unwrap_or(WritesInFlight::Proposed))
    }

    /// Groups locks by shard, and adds their home locks.
    fn split_by_shard(&self, locks: Vec<RowLock<D>>) -> ShardLocks<D> {
        let mut by_shard = ShardLocks::new();
        let mut add = |shard: ShardId, number: usize, lock: RowLock<D>| {
            let (numbers, locks) = by_shard.entry(shard).or_default();
            numbers.push(number);
            locks.push(lock);
        };

        for (number, lock) in locks.into_iter().enumerate() {
            let (id, part) = &lock.row;
            let shard = self.holder.node.shard_of(id);

            for home in self.homes(&lock.row, shard).into_iter().flatten() {
                add(HOME_SHARD, number, RowLock { row: (home, *part), shared: lock.shared });
            }
            add(shard, number, lock);
        }
        by_shard
    }

    /// Returns the aggregate ids under which the home shard locks a row that is stored in `shard`.
    fn homes(&self, (id, part): &Row<D>, shard: ShardId) -> [Option<D::Id>; 2] {
        let is_within_limit = self.requested <= HOME_LOCKS_MAX.get();
        let own_id = (shard != HOME_SHARD).then(|| id.clone());

        if D::has_child_rows(id) {
            // Under its own id, a child meets its owner's lock. Under the other, its waiters keep their turn if it moves.
            [own_id, D::child_lock_home(id).filter(|_| is_within_limit && *part != OWN_PART)]
        } else if is_within_limit {
            [D::lock_home(*part).or(own_id), None]
        } else {
            [None, None]
        }
    }

    /// Locks rows of one shard. If the leader changes meanwhile, asks the next one, until the [`RetryBudget`] is spent.
    async fn lock_in(
        &mut self,
        shard: ShardId,
        rows: Vec<RowLock<D>>,
        options: LockOptions,
    ) -> Result<WritesInFlight, LockError<D>> {
        let holder = &self.holder;
        let mut leader = holder.find_leader(shard).await?;
        if !holder.node.inner.config.networked {
            return holder.lock_at(shard, &leader, &rows, options).await;
        }

        let mut moves = RetryBudget::default();
        let writes = loop {
            let asked = tokio::time::Instant::now();
            match holder.lock_at(shard, &leader, &rows, options).await {
                Err(LockError::Unreachable(error)) if error.is_retryable(false) => {
                    if asked.elapsed() > RELOCK_GRACE {
                        // The time spent in a leader's queue does not count as time without a leader.
                        moves = RetryBudget::default();
                    }
                    if !moves.wait(&holder.node).await {
                        return Err(LockError::Unreachable(error));
                    }
                    leader = holder.find_settled_leader(shard).await?;
                }
                locked => break locked?,
            }
        };

        holder.record(shard, &leader, rows);
        if !std::mem::replace(&mut self.follows_leaders, true)
            && !planted::has(Bug::RowLocksNotRetaken)
        {
            crate::runtime::spawn(follow_leaders(Arc::downgrade(&self.holder)));
        }
        Ok(writes)
    }

    /// Cancels the queued lock requests, but keeps the granted locks.
    pub fn stop_waiting(&self) {
        self.holder.unlock(true);
    }
}

impl<D: Domain> LockHolder<D> {
    async fn find_leader(&self, shard: ShardId) -> Result<LeaderHandle<D>, LockError<D>> {
        let until = tokio::time::Instant::now() + LEADER_WAIT_TIMEOUT;
        self.node.inner.find_leader(shard, until).await.map_err(LockError::Unreachable)
    }

    /// Finds a leader that has been known for [`RELOCK_GRACE`].
    async fn find_settled_leader(&self, shard: ShardId) -> Result<LeaderHandle<D>, LockError<D>> {
        let mut leader = self.find_leader(shard).await?;
        loop {
            tokio::time::sleep(RELOCK_GRACE).await;
            let before = std::mem::replace(&mut leader, self.find_leader(shard).await?);
            if before.node_id() == leader.node_id() {
                return Ok(leader);
            }
        }
    }

    /// Asks one leader for rows, until it no longer postpones the request.
    async fn lock_at(
        &self,
        shard: ShardId,
        leader: &LeaderHandle<D>,
        rows: &[RowLock<D>],
        options: LockOptions,
    ) -> Result<WritesInFlight, LockError<D>> {
        self.record(shard, leader, Vec::new());
        loop {
            let request = LockRequest {
                transaction: self.transaction,
                rows: rows.to_vec(),
                if_busy: options.if_busy,
                queueing: if shard == HOME_SHARD { Queueing::Home } else { Queueing::Stored },
            };
            let then = match options.purpose {
                Purpose::Write => AfterGrant::Position,
                // The barrier of any other shard would have to begin after the grant.
                Purpose::Read if leader.node_id().is_some() && self.node.shards() == 1 => {
                    AfterGrant::Barrier(self.node.inner.votes())
                }
                Purpose::Read | Purpose::Hold => AfterGrant::Nothing,
            };

            match self.ask(leader, request, then).await? {
                LockResponse::Postponed(delay) => tokio::time::sleep(delay).await,
                LockResponse::Reserved => return Ok(WritesInFlight::Reserved),
                LockResponse::Proposed => return Ok(WritesInFlight::Proposed),
                LockResponse::Committed(index) => {
                    let mut positions = Positions::start(self.node.shards());
                    positions.advance(shard, Position::end_of(index));
                    return Ok(WritesInFlight::Committed(positions));
                }
            }
        }
    }

    /// Sends one request, and checks for a deadlock while it waits.
    async fn ask(
        &self,
        leader: &LeaderHandle<D>,
        request: LockRequest<D>,
        then: AfterGrant,
    ) -> Result<LockResponse, LockError<D>> {
        tokio::select! { biased;
            locked = leader.lock(&self.node, request, then) => locked,
            () = self.node.until_victim(self.transaction, leader) => Err(LockError::Deadlock),
        }
    }

    /// Records the rows that a leader has granted. Even if there are none, the leader gets an unlock request when the
    /// transaction ends.
    fn record(&self, shard: ShardId, leader: &LeaderHandle<D>, granted: Vec<RowLock<D>>) {
        let mut leaders = self.leaders.lock();
        let new =
            || LeaderLocks { leader: leader.clone(), rows: BTreeMap::new(), may_be_lost: false };
        let locks = leaders.entry((shard, leader.node_id())).or_insert_with(new);
        for RowLock { row, shared } in granted {
            *locks.rows.entry(row).or_insert(shared) &= shared;
        }
    }

    /// Returns rows to the record of their `former` leader, so that the next round asks for them again.
    fn record_displaced(&self, shard: ShardId, former: &LeaderHandle<D>, rows: Vec<RowLock<D>>) {
        self.record(shard, former, rows);
        if let Some(locks) = self.leaders.lock().get_mut(&(shard, former.node_id())) {
            locks.may_be_lost = former.node_id().is_some();
        }
    }

    /// Removes and returns the locks that may have ended, each with its shard's current leader.
    fn take_displaced(&self) -> Vec<Displaced<D>> {
        let mut displaced = Vec::new();
        for ((shard, node_id), locks) in self.leaders.lock().iter_mut() {
            let Some(current) = self.node.inner.known_leader(*shard) else {
                // The local lock table outlasts a leadership.
                locks.may_be_lost = node_id.is_some();
                continue;
            };
            let may_be_lost = std::mem::take(&mut locks.may_be_lost);
            if locks.rows.is_empty() || (current.node_id() == *node_id && !may_be_lost) {
                continue;
            }

            let rows = std::mem::take(&mut locks.rows).into_iter();
            let rows = rows.map(|(row, shared)| RowLock { row, shared }).collect();
            displaced.push(Displaced {
                shard: *shard,
                former: locks.leader.clone(),
                current,
                rows,
            });
        }
        displaced
    }

    fn unlock(&self, only_waits: bool) {
        for locks in self.leaders.lock().values() {
            locks.leader.unlock(self.transaction, only_waits);
        }
    }
}

impl<D: Domain> Drop for LockHolder<D> {
    fn drop(&mut self) {
        self.unlock(false);
    }
}

/// Rows whose locks may have ended with a leadership or a connection.
struct Displaced<D: Domain> {
    shard: ShardId,
    former: LeaderHandle<D>,
    current: LeaderHandle<D>,
    rows: Vec<RowLock<D>>,
}

/// Locks a transaction's rows again at each new leader, until the transaction ends. A lock is lost if another
/// transaction took the row first or the new leader's lock table is full.
async fn follow_leaders<D: Domain>(holder: Weak<LockHolder<D>>) {
    loop {
        tokio::time::sleep(RELOCK_INTERVAL).await;
        let found = holder.upgrade().map(|it| (it.transaction, it.take_displaced()));
        let Some((transaction, displaced)) = found else { return };
        join_all(displaced.into_iter().map(|it| relock(&holder, transaction, it))).await;
    }
}

/// Locks rows at the current leader. It keeps no strong reference meanwhile, so the transaction can end at any time.
async fn relock<D: Domain>(
    holder: &Weak<LockHolder<D>>,
    transaction: Uuid,
    displaced: Displaced<D>,
) {
    let Displaced { shard, former, current, rows } = displaced;
    let request = LockRequest {
        transaction,
        rows: rows.clone(),
        if_busy: IfBusy::Fail,
        queueing: Queueing::Relock,
    };
    let Some(node) = holder.upgrade().map(|it| it.node.clone()) else { return };
    let locked = current.lock(&node, request, AfterGrant::Nothing).await;
    let Some(holder) = holder.upgrade() else { return current.unlock(transaction, false) };
    match locked {
        Ok(_) => holder.record(shard, &current, rows),
        Err(LockError::Busy(busy)) => {
            // Other transactions have taken these rows. The next round asks for the remainder.
            let busy: BTreeSet<usize> = busy.into_iter().collect();
            let free = rows.into_iter().enumerate().filter(|(number, _)| !busy.contains(number));
            holder.record_displaced(shard, &former, free.map(|(_, row)| row).collect());
        }
        Err(LockError::Unreachable(_)) => holder.record_displaced(shard, &former, rows),
        Err(LockError::Full | LockError::Deadlock) => {}
    }
}
