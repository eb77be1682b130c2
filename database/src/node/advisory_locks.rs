//! The advisory lock table of a node, with deadlock detection.
//!
//! Only a single node grants them, because they apply among its own sessions. They exist only in memory, and are
//! released at the end of their session or transaction.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use rotabase_queries::catalog::{AdvisoryKey, AdvisoryLock, AdvisoryRow};
use rotabase_queries::error::{Result, error};
use rotabase_queries::exec::Cancel;

/// The maximum number of locks that all sessions together may hold.
const LOCKS_MAX: usize = 100_000;

/// The interval at which a waiting session checks for cancellation.
const WAIT_SLICE: Duration = Duration::from_millis(20);

/// The interval at which a waiter's deadlock detection includes row locks. Listing their waits is expensive.
const ROW_WAITS_INTERVAL: Duration = Duration::from_secs(1);

/// All advisory locks of a node.
#[derive(Debug, Default)]
pub(crate) struct AdvisoryLocks {
    state: Mutex<Locks>,
    /// Signalled when a lock is released.
    released: Condvar,
    /// The number of transaction-level acquisitions. While it is zero, ending a transaction skips the mutex.
    of_transactions: AtomicUsize,
}

#[derive(Debug, Default)]
struct Locks {
    held: BTreeMap<AdvisoryKey, Vec<Hold>>,
    waiting: BTreeMap<i32, (AdvisoryKey, bool)>,
    count: usize,
}

/// One session's hold on a lock: its mode, its scope and the number of times it was acquired.
#[derive(Clone, Copy, Debug)]
struct Hold {
    pid: i32,
    shared: bool,
    transaction: bool,
    times: usize,
}

/// A guard that releases a session's locks when it is dropped.
#[derive(Debug)]
pub(crate) struct SessionLocks {
    locks: Arc<AdvisoryLocks>,
    pid: i32,
}

impl Locks {
    /// Returns the process ids of other sessions that hold `key` in a conflicting mode.
    fn blockers(&self, pid: i32, key: AdvisoryKey, shared: bool) -> impl Iterator<Item = i32> {
        let holds = self.held.get(&key).into_iter().flatten();
        holds.filter(move |hold| hold.pid != pid && !(shared && hold.shared)).map(|hold| hold.pid)
    }

    fn take(&mut self, pid: i32, lock: AdvisoryLock) -> Result<bool> {
        if self.blockers(pid, lock.key, lock.shared).next().is_some() {
            return Ok(false);
        }
        let holds = self.held.entry(lock.key).or_default();
        let same = |hold: &&mut Hold| {
            hold.pid == pid && hold.shared == lock.shared && hold.transaction == lock.transaction
        };
        if let Some(hold) = holds.iter_mut().find(same) {
            hold.times += 1;
            return Ok(true);
        }
        if self.count >= LOCKS_MAX {
            return Err(error!(OUT_OF_MEMORY, "out of shared memory").with_hint(format!(
                "At most {LOCKS_MAX} advisory locks can be held across all sessions."
            )));
        }
        let AdvisoryLock { shared, transaction, .. } = lock;
        holds.push(Hold { pid, shared, transaction, times: 1 });
        self.count += 1;
        Ok(true)
    }

    /// Returns whether the session is part of a cycle in the wait-for graph, which includes `row_waits`.
    fn is_deadlocked(&self, pid: i32, row_waits: &[(i32, i32)]) -> bool {
        let mut seen = BTreeSet::new();
        let mut next = vec![pid];
        while let Some(at) = next.pop() {
            let awaited = self.waiting.get(&at).into_iter();
            let advisory = awaited.flat_map(|(key, shared)| self.blockers(at, *key, *shared));
            let rows = row_waits.iter().filter(|(waiter, _)| *waiter == at);
            for blocker in advisory.chain(rows.map(|(_, blocker)| *blocker)) {
                if blocker == pid {
                    return true;
                }
                if seen.insert(blocker) {
                    next.push(blocker);
                }
            }
        }
        false
    }

    /// Removes the holds that match `drop` and returns their number.
    fn drop_holds(&mut self, drop: impl Fn(&Hold) -> bool) -> usize {
        let mut dropped = 0;
        self.held.retain(|_, holds| {
            let before = holds.len();
            holds.retain(|hold| !drop(hold));
            dropped += before - holds.len();
            !holds.is_empty()
        });
        self.count -= dropped;
        dropped
    }
}

impl AdvisoryLocks {
    /// Returns the guard for the locks of session `pid`.
    pub(crate) fn of_session(self: &Arc<Self>, pid: i32) -> SessionLocks {
        SessionLocks { locks: Arc::clone(self), pid }
    }

    /// Acquires a lock without waiting. Returns `false` if another session holds a conflicting lock.
    pub(crate) fn try_lock(&self, pid: i32, lock: AdvisoryLock) -> Result<bool> {
        let taken = self.state.lock().take(pid, lock)?;
        self.of_transactions.fetch_add(usize::from(taken && lock.transaction), Ordering::Relaxed);
        Ok(taken)
    }

    /// Blocks until the lock is acquired. Fails with 40P01 on deadlock and with 55P03 after `timeout`.
    /// `row_waits` returns the process ids of each session that waits for a row lock, and of its blocker.
    pub(crate) fn lock(
        &self,
        pid: i32,
        lock: AdvisoryLock,
        cancel: &Cancel,
        timeout: Option<Duration>,
        row_waits: impl Fn() -> Vec<(i32, i32)>,
    ) -> Result<()> {
        let began = Instant::now();
        let mut listed = began;
        let mut state = self.state.lock();
        let result = loop {
            match state.take(pid, lock) {
                Ok(false) => {}
                taken => break taken,
            }

            // Register the wait first, because deadlock detection starts from it.
            state.waiting.insert(pid, (lock.key, lock.shared));
            let mut rows = Vec::new();
            if listed.elapsed() >= ROW_WAITS_INTERVAL {
                (rows, listed) = (row_waits(), Instant::now());
            }
            if state.is_deadlocked(pid, &rows) {
                break Err(error!(DEADLOCK_DETECTED, "deadlock detected")
                    .with_detail("The sessions wait for each other's locks."));
            }

            if let Err(error) = cancel.check() {
                break Err(error);
            }
            if timeout.is_some_and(|timeout| began.elapsed() >= timeout) {
                break Err(error!(LOCK_NOT_AVAILABLE, "canceling statement due to lock timeout"));
            }

            self.released.wait_for(&mut state, WAIT_SLICE);
        };

        state.waiting.remove(&pid);
        self.of_transactions
            .fetch_add(usize::from(result.is_ok() && lock.transaction), Ordering::Relaxed);
        result.map(|_| ())
    }

    /// Releases one acquisition of a session-level lock. Returns whether the session held it.
    pub(crate) fn unlock(&self, pid: i32, lock: AdvisoryLock) -> bool {
        let mut state = self.state.lock();
        let Some(holds) = state.held.get_mut(&lock.key) else { return false };
        let same = |hold: &Hold| hold.pid == pid && hold.shared == lock.shared && !hold.transaction;
        let Some(index) = holds.iter().position(same) else { return false };
        holds[index].times -= 1;
        if holds[index].times == 0 {
            holds.remove(index);
            if holds.is_empty() {
                state.held.remove(&lock.key);
            }
            state.count -= 1;
            self.released.notify_all();
        }
        true
    }

    /// Releases all session-level locks of session `pid`.
    pub(crate) fn unlock_all(&self, pid: i32) {
        self.state.lock().drop_holds(|hold| hold.pid == pid && !hold.transaction);
        self.released.notify_all();
    }

    /// Returns a `pg_locks` row for each held or awaited lock.
    pub(crate) fn rows(&self) -> Vec<AdvisoryRow> {
        let state = self.state.lock();
        let held = state.held.iter().flat_map(|(key, holds)| {
            holds.iter().map(|hold| AdvisoryRow {
                pid: hold.pid,
                key: *key,
                shared: hold.shared,
                granted: true,
            })
        });
        let waiting = state.waiting.iter().map(|(pid, (key, shared))| AdvisoryRow {
            pid: *pid,
            key: *key,
            shared: *shared,
            granted: false,
        });
        held.chain(waiting).collect()
    }
}

impl SessionLocks {
    /// Releases all session-level locks.
    pub(crate) fn unlock_all(&self) {
        self.locks.unlock_all(self.pid);
    }

    /// Releases all transaction-level locks.
    pub(crate) fn end_transaction(&self) {
        if self.locks.of_transactions.load(Ordering::Relaxed) == 0 {
            return;
        }
        let mut state = self.locks.state.lock();
        let own = |hold: &Hold| hold.pid == self.pid && hold.transaction;
        let times: usize =
            state.held.values().flatten().filter(|it| own(it)).map(|it| it.times).sum();
        if state.drop_holds(own) > 0 {
            self.locks.of_transactions.fetch_sub(times, Ordering::Relaxed);
            self.locks.released.notify_all();
        }
    }
}

impl Drop for SessionLocks {
    fn drop(&mut self) {
        self.end_transaction();
        self.unlock_all();
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use rotabase_queries::error::SqlState;

    fn lock(object: u32, shared: bool, transaction: bool) -> AdvisoryLock {
        AdvisoryLock { key: AdvisoryKey { class: 0, object, kind: 1 }, shared, transaction }
    }

    #[test]
    fn exclusive_locks_conflict_and_shared_locks_do_not() {
        let locks = Arc::new(AdvisoryLocks::default());
        let (one, two) = (locks.of_session(1), locks.of_session(2));
        assert_eq!(locks.try_lock(1, lock(7, false, false)), Ok(true));
        assert_eq!(locks.try_lock(1, lock(7, false, false)), Ok(true));
        assert_eq!(locks.try_lock(2, lock(7, false, false)), Ok(false));
        assert!(locks.unlock(1, lock(7, false, false)));
        assert_eq!(locks.try_lock(2, lock(7, true, false)), Ok(false));
        assert!(locks.unlock(1, lock(7, false, false)));
        assert!(!locks.unlock(1, lock(7, false, false)));
        assert_eq!(locks.try_lock(2, lock(7, true, false)), Ok(true));
        assert_eq!(locks.try_lock(1, lock(7, true, true)), Ok(true));
        one.end_transaction();
        drop(two);
        assert_eq!(locks.rows(), []);
        assert_eq!(locks.of_transactions.load(Ordering::Relaxed), 0);
    }

    #[test]
    fn deadlock_fails_exactly_one_session() {
        let locks = Arc::new(AdvisoryLocks::default());
        for (pid, object) in [(1, 1), (2, 2)] {
            assert_eq!(locks.try_lock(pid, lock(object, false, false)), Ok(true));
        }
        std::thread::scope(|scope| {
            let first = scope.spawn(|| {
                let result =
                    locks.lock(1, lock(2, false, false), &Cancel::default(), None, Vec::new);
                locks.unlock_all(1);
                result
            });
            let second = locks.lock(2, lock(1, false, false), &Cancel::default(), None, Vec::new);
            locks.unlock_all(2);
            let results = [first.join().expect("no panic"), second];
            let deadlocked =
                results.iter().filter(|it| it.as_ref().is_err_and(|it| it.state.0 == "40P01"));
            assert_eq!(deadlocked.count(), 1, "{results:?}");
        });
    }

    #[test]
    fn a_waiter_lists_row_waits_once_per_interval() {
        let (locks, calls) = (AdvisoryLocks::default(), AtomicUsize::new(0));
        assert_eq!(locks.try_lock(1, lock(1, false, false)), Ok(true));
        let row_waits = || {
            calls.fetch_add(1, Ordering::Relaxed);
            Vec::new()
        };
        let timeout = Some(ROW_WAITS_INTERVAL + 10 * WAIT_SLICE);
        locks.lock(2, lock(1, false, false), &Cancel::default(), timeout, row_waits).unwrap_err();
        assert_eq!(calls.into_inner(), 1);
    }

    #[test]
    fn lock_wait_ends_on_timeout_or_cancellation() {
        let locks = AdvisoryLocks::default();
        assert_eq!(locks.try_lock(1, lock(1, false, false)), Ok(true));
        let timeout = Some(Duration::from_millis(1));
        let error = locks
            .lock(2, lock(1, false, false), &Cancel::default(), timeout, Vec::new)
            .unwrap_err();
        assert_eq!(error.state.0, "55P03");
        let cancel = Cancel::default();
        cancel.cancel();
        let error = locks.lock(2, lock(1, false, false), &cancel, None, Vec::new).unwrap_err();
        assert_eq!(error.state, SqlState::QUERY_CANCELED);
        assert_eq!(locks.rows().len(), 1);
    }
}
