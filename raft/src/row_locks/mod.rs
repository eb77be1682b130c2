//! Rows that transactions have locked, in one shard.
//!
//! A row is an aggregate or, where that holds many, a part of it. Locks have others wait who would otherwise fail: that no
//! change is lost is up to the versions that statements expect. So they are in the memory of the shard's leader only, and
//! end with its leadership; their holders then ask the next leader for them ([`held_rows`]).
//!
//! What a transaction asks for at once it is granted together or not at all, in the order in which it was asked for; but
//! whoever has locked something here does not stand behind those who may wait for it.

pub(crate) mod held_rows;

use std::collections::{BTreeMap, VecDeque};
use std::sync::atomic::{AtomicUsize, Ordering};

use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use rotabase_engine::planted::{self, Bug};
use tokio::sync::oneshot;
use uuid::Uuid;

use crate::error::WriteError;
use crate::request::Request;

/// The rows that may be locked in one shard.
pub(crate) const ROWS_MAX: usize = 1 << 20;

/// The transactions that may wait for rows of one shard.
pub(crate) const WAITERS_MAX: usize = 4096;

/// A row: an aggregate, and which part of it.
pub type Row<D> = (<D as Domain>::Id, u128);

/// A row that is to be locked, and whether others may lock it in the same way.
#[derive(Debug)]
pub struct RowLock<D: Domain> {
    /// The row.
    pub row: Row<D>,
    /// Whether it is only to stay as it is.
    pub shared: bool,
}

impl<D: Domain> Clone for RowLock<D> {
    fn clone(&self) -> Self {
        Self { row: self.row.clone(), shared: self.shared }
    }
}

impl<D: Domain> RowLock<D> {
    /// What a request changes, if that is there already.
    pub fn of(request: &Request<D>) -> Option<Self> {
        let part = D::changed_part(request.command.as_ref()?)?;
        Some(Self { row: (request.id.clone(), part), shared: false })
    }
}

/// Why rows were not locked.
#[derive(Debug)]
pub enum LockError<D: Domain> {
    /// Others have locked these, by their numbers.
    Busy(Vec<usize>),
    /// The transaction waits for itself, through others.
    Deadlock,
    /// Too many rows are locked, or too many transactions wait.
    Full,
    /// A shard could not be asked.
    Unreachable(WriteError<D>),
}

/// What a request for locks got.
#[derive(Debug)]
pub(crate) enum Locked {
    /// All of them.
    Granted,
    /// They will be granted, once this says so.
    Waiting(oneshot::Receiver<()>),
    /// None: others hold these, by their numbers.
    Busy(Vec<usize>),
    /// There are too many.
    Full,
}

/// The locked rows of one shard.
#[derive(Debug)]
pub(crate) struct RowLocks<D: Domain> {
    table: Mutex<Table<D>>,
    /// How many there are; lets the shard's leader pass by while there are none.
    held: AtomicUsize,
}

#[derive(Debug)]
struct Table<D: Domain> {
    rows: BTreeMap<Row<D>, Vec<Holder>>,
    of: BTreeMap<Uuid, Vec<Row<D>>>,
    waiting: VecDeque<Waiter<D>>,
}

#[derive(Clone, Copy, Debug)]
struct Holder {
    transaction: Uuid,
    shared: bool,
}

#[derive(Debug)]
struct Waiter<D: Domain> {
    transaction: Uuid,
    wanted: Vec<RowLock<D>>,
    /// Whether it holds locks in this shard. Earlier waiters may be waiting for those, so it does not queue behind them.
    overtakes: bool,
    grant: oneshot::Sender<()>,
}

impl<D: Domain> Default for RowLocks<D> {
    fn default() -> Self {
        let table = Table { rows: BTreeMap::new(), of: BTreeMap::new(), waiting: VecDeque::new() };
        Self { table: Mutex::new(table), held: AtomicUsize::new(0) }
    }
}

impl<D: Domain> RowLocks<D> {
    /// Locks rows for a transaction, or has it wait for them if it wants to.
    pub(crate) fn lock(&self, transaction: Uuid, wanted: Vec<RowLock<D>>, waits: bool) -> Locked {
        let mut table = self.table.lock();
        let overtakes = table.of.contains_key(&transaction);
        let busy = table.busy(transaction, &wanted, overtakes);
        if busy.is_empty() {
            if table.rows.len() + wanted.len() > ROWS_MAX {
                return Locked::Full;
            }
            table.grant(transaction, wanted);
            self.held.store(table.rows.len(), Ordering::Release);
            return Locked::Granted;
        }
        if !waits {
            return Locked::Busy(busy);
        }
        table.waiting.retain(|waiter| !waiter.grant.is_closed());
        if table.waiting.len() >= WAITERS_MAX {
            return Locked::Full;
        }
        let (grant, granted) = oneshot::channel();
        table.waiting.push_back(Waiter { transaction, wanted, overtakes, grant });
        Locked::Waiting(granted)
    }

    /// Lets go all that a transaction has locked or waits for, and grants what can be granted.
    pub(crate) fn unlock(&self, transaction: Uuid) {
        let mut table = self.table.lock();
        for row in table.of.remove(&transaction).unwrap_or_default() {
            if let Some(holders) = table.rows.get_mut(&row) {
                holders.retain(|holder| holder.transaction != transaction);
                if holders.is_empty() {
                    table.rows.remove(&row);
                }
            }
        }
        table.waiting.retain(|waiter| waiter.transaction != transaction);
        table.grant_waiting();
        self.held.store(table.rows.len(), Ordering::Release);
    }

    /// Has a transaction wait for nothing any more.
    pub(crate) fn stop_waiting(&self, transaction: Uuid) {
        let mut table = self.table.lock();
        table.waiting.retain(|waiter| waiter.transaction != transaction);
        table.grant_waiting();
        self.held.store(table.rows.len(), Ordering::Release);
    }

    /// Refuses all who wait: the shard is led elsewhere.
    pub(crate) fn refuse_waiting(&self) {
        self.table.lock().waiting.clear();
    }

    /// Whether another transaction has locked a row that a request changes.
    pub(crate) fn hinder(&self, transaction: Uuid, requests: &[Request<D>]) -> bool {
        if self.held.load(Ordering::Acquire) == 0 || planted::has(Bug::RowLocksIgnored) {
            return false;
        }
        let table = self.table.lock();
        let mut wanted = requests.iter().filter_map(RowLock::of);
        wanted.any(|wanted| table.blockers(transaction, &wanted).next().is_some())
    }

    /// Who waits for whom.
    pub(crate) fn waits(&self) -> Vec<(Uuid, Uuid)> {
        let table = self.table.lock();
        let mut waits = Vec::new();
        for (place, waiter) in table.waiting.iter().enumerate() {
            for wanted in &waiter.wanted {
                let holders = table.blockers(waiter.transaction, wanted);
                waits.extend(holders.map(|holder| (waiter.transaction, holder)));
                let earlier = table.waiting.iter().take(if waiter.overtakes { 0 } else { place });
                let earlier = earlier.filter(|earlier| {
                    earlier.transaction != waiter.transaction && earlier.excludes(wanted)
                });
                waits.extend(earlier.map(|earlier| (waiter.transaction, earlier.transaction)));
            }
        }
        waits.sort_unstable();
        waits.dedup();
        waits
    }

    /// How many rows are locked, and how many transactions wait for some.
    #[cfg(test)]
    fn counts(&self) -> (usize, usize) {
        let table = self.table.lock();
        let waiting = table.waiting.iter().filter(|waiter| !waiter.grant.is_closed());
        (table.rows.len(), waiting.count())
    }
}

impl<D: Domain> Waiter<D> {
    /// Whether it wants a row so that nobody else can have it as is wanted.
    fn excludes(&self, wanted: &RowLock<D>) -> bool {
        self.wanted.iter().any(|own| own.row == wanted.row && !(own.shared && wanted.shared))
    }
}

impl<D: Domain> Table<D> {
    /// Who holds a row so that it cannot be locked as is wanted.
    fn blockers(&self, transaction: Uuid, wanted: &RowLock<D>) -> impl Iterator<Item = Uuid> {
        let shared = wanted.shared;
        let holders = self.rows.get(&wanted.row).into_iter().flatten();
        holders
            .filter(move |it| it.transaction != transaction && !(it.shared && shared))
            .map(|holder| holder.transaction)
    }

    /// The numbers of those that cannot be locked now.
    fn busy(&self, transaction: Uuid, wanted: &[RowLock<D>], overtakes: bool) -> Vec<usize> {
        let is_busy = |wanted: &RowLock<D>| {
            self.blockers(transaction, wanted).next().is_some()
                || (!overtakes && self.waiting.iter().any(|waiter| waiter.excludes(wanted)))
        };
        wanted.iter().enumerate().filter(|(_, it)| is_busy(it)).map(|(number, _)| number).collect()
    }

    fn grant(&mut self, transaction: Uuid, wanted: Vec<RowLock<D>>) {
        for RowLock { row, shared } in wanted {
            let holders = self.rows.entry(row.clone()).or_default();
            match holders.iter_mut().find(|holder| holder.transaction == transaction) {
                Some(holder) => holder.shared &= shared,
                None => {
                    holders.push(Holder { transaction, shared });
                    self.of.entry(transaction).or_default().push(row);
                }
            }
        }
    }

    /// Grants to those who wait, in their order, what is free.
    fn grant_waiting(&mut self) {
        let mut still_waiting: VecDeque<Waiter<D>> = VecDeque::new();
        for waiter in std::mem::take(&mut self.waiting) {
            if waiter.grant.is_closed() {
                continue;
            }
            let behind = !waiter.overtakes
                && waiter
                    .wanted
                    .iter()
                    .any(|wanted| still_waiting.iter().any(|earlier| earlier.excludes(wanted)));
            if behind || !self.busy(waiter.transaction, &waiter.wanted, true).is_empty() {
                still_waiting.push_back(waiter);
                continue;
            }
            // One that has just given up lets go what it got when it ends.
            if waiter.grant.send(()).is_ok() {
                self.grant(waiter.transaction, waiter.wanted);
            }
        }
        self.waiting = still_waiting;
    }
}

#[cfg(test)]
mod tests {
    use rotabase_engine::schedule::{AggregateId, Schedule};

    use super::*;

    fn rows(codes: &[&str], shared: bool) -> Vec<RowLock<Schedule>> {
        let airport = |code: &&str| AggregateId::Airport(code.parse().unwrap());
        codes.iter().map(|code| RowLock { row: (airport(code), 0), shared }).collect()
    }

    fn who(number: u128) -> Uuid {
        Uuid::from_u128(number)
    }

    fn granted(locked: &mut Locked) -> bool {
        match locked {
            Locked::Granted => true,
            Locked::Waiting(grant) => grant.try_recv().is_ok(),
            Locked::Busy(_) | Locked::Full => false,
        }
    }

    #[test]
    fn rows_are_locked_together_and_in_order() {
        let locks = RowLocks::default();
        assert!(granted(&mut locks.lock(who(1), rows(&["FRA", "MUC"], false), true)));
        let mut second = locks.lock(who(2), rows(&["MUC", "HAM"], false), true);
        let mut third = locks.lock(who(3), rows(&["HAM"], false), true);
        assert!(!granted(&mut second) && !granted(&mut third));
        let busy = locks.lock(who(4), rows(&["CGN", "FRA"], false), false);
        assert!(matches!(busy, Locked::Busy(busy) if busy == [1]));
        assert_eq!(locks.waits(), [(who(2), who(1)), (who(3), who(2))]);
        locks.unlock(who(1));
        assert!(granted(&mut second) && !granted(&mut third));
        locks.unlock(who(2));
        assert!(granted(&mut third));
        locks.unlock(who(3));
        assert_eq!(locks.counts(), (0, 0));
    }

    #[test]
    fn those_who_only_want_a_row_to_stay_share_it() {
        let locks = RowLocks::default();
        assert!(granted(&mut locks.lock(who(1), rows(&["FRA"], true), true)));
        assert!(granted(&mut locks.lock(who(2), rows(&["FRA"], true), true)));
        let mut wants_it_alone = locks.lock(who(1), rows(&["FRA"], false), true);
        assert!(!granted(&mut wants_it_alone));
        assert!(!granted(&mut locks.lock(who(3), rows(&["FRA"], true), true)), "nobody overtakes");
        locks.unlock(who(2));
        assert!(granted(&mut wants_it_alone));
    }

    #[test]
    fn a_lock_upgrade_does_not_queue_behind_its_own_waiters() {
        let locks = RowLocks::default();
        assert!(granted(&mut locks.lock(who(1), rows(&["FRA"], true), true)));
        assert!(granted(&mut locks.lock(who(2), rows(&["FRA"], true), true)));
        let mut writer = locks.lock(who(3), rows(&["FRA"], false), true);
        let mut upgrade = locks.lock(who(1), rows(&["FRA"], false), true);
        assert_eq!(locks.waits(), [(who(1), who(2)), (who(3), who(1)), (who(3), who(2))]);
        locks.unlock(who(2));
        assert!(granted(&mut upgrade) && !granted(&mut writer));
    }
}
