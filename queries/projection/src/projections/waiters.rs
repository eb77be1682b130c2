//! Lets readers wait until the projections reach given feed positions, for example to read their own writes.

use std::collections::BTreeMap;
use std::fmt;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use rotabase_engine::db::StoreError;
use rotabase_engine::position::{ENTRY_EVENTS_MAX, LogIndex, Position, Positions, ShardId};

/// The maximum number of concurrent waiters.
const WAITERS_MAX: usize = 1 << 16;

/// A waiter's callback. It receives `Ok` when the positions are reached, or an error if the projections stop first.
pub type Ready = Box<dyn FnOnce(Result<(), StoreError>) + Send>;

/// The error returned when the limit on concurrent waiters is reached.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
#[error("too many statements are waiting for the projections")]
pub struct TooManyWaiters;

/// The published feed positions, and the readers waiting for later ones.
pub(crate) struct Waiters {
    // The published position of each shard. These only increase.
    reached: Box<[AtomicU64]>,
    // Whether a snapshot has been published. Until then, not even the start position counts as reached.
    shown: AtomicBool,
    waiting: Mutex<Waiting>,
    // Notified when a reader starts to wait and at shutdown, to end `linger`.
    asked: Condvar,
}

#[derive(Default)]
struct Waiting {
    by_number: BTreeMap<u64, (Positions, Ready)>,
    next: u64,
    hurried: bool,
    over: Option<StoreError>,
}

impl fmt::Debug for Waiters {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Waiters").field("reached", &self.reached).finish_non_exhaustive()
    }
}

/// A waiter's registration. Dropping it cancels the wait.
#[derive(Debug)]
#[must_use = "dropping the guard cancels the wait"]
pub struct WaitGuard {
    waiters: Arc<Waiters>,
    number: Option<u64>,
}

impl Drop for WaitGuard {
    fn drop(&mut self) {
        if let Some(number) = self.number {
            // The callback is dropped after the lock is released, because its destructor may run arbitrary code.
            let _ready = self.waiters.waiting.lock().by_number.remove(&number);
        }
    }
}

impl Waiters {
    /// Creates the state for `shards` shards. If `shown` is false, every reader waits for the first [`Self::advance`].
    pub(crate) fn new(shards: u16, shown: bool) -> Self {
        // The feed starts at index 1, so all positions within index 0 count as reached.
        let start = Position::new(LogIndex(0), ENTRY_EVENTS_MAX - 1).to_i64().cast_unsigned();
        Self {
            reached: (0..shards).map(|_| AtomicU64::new(start)).collect(),
            shown: AtomicBool::new(shown),
            waiting: Mutex::default(),
            asked: Condvar::new(),
        }
    }

    /// Returns the cumulative number of readers that have had to wait.
    pub(crate) fn asked(&self) -> u64 {
        self.waiting.lock().next
    }

    /// Blocks for `time`, or until a reader is waiting.
    pub(crate) fn linger(&self, time: Duration) {
        let mut waiting = self.waiting.lock();
        if waiting.by_number.is_empty() && !waiting.hurried {
            // A spurious wakeup only shortens the delay.
            let _timed_out = self.asked.wait_for(&mut waiting, time);
        }
    }

    /// Makes current and future calls to [`Waiters::linger`] return immediately.
    pub(crate) fn hurry(&self) {
        self.waiting.lock().hurried = true;
        self.asked.notify_all();
    }

    /// Returns whether `positions` are reached.
    pub(crate) fn reached(&self, positions: &Positions) -> bool {
        self.reached_all(positions.iter())
    }

    /// Like [`Self::reached`], but takes an iterator of shard positions.
    pub(crate) fn reached_all(
        &self,
        mut positions: impl Iterator<Item = (ShardId, Position)>,
    ) -> bool {
        self.shown.load(Ordering::Acquire)
            && positions.all(|(shard, position)| {
                let reached = self
                    .reached
                    .get(usize::from(shard.0))
                    .map_or(0, |reached| reached.load(Ordering::Acquire));
                reached >= position.to_i64().cast_unsigned()
            })
    }

    /// Returns the published positions.
    pub(crate) fn positions(&self) -> Positions {
        let mut positions = Positions::default();
        for (shard, reached) in (0..).zip(&self.reached) {
            let position = Position::from_i64(reached.load(Ordering::Acquire).cast_signed());
            positions.advance(ShardId(shard), position.unwrap_or_default());
        }
        positions
    }

    /// Calls `ready` when `positions` are reached: immediately, or later on the thread that publishes them.
    pub(crate) fn wait_for(
        self: &Arc<Self>,
        positions: &Positions,
        ready: Ready,
    ) -> Result<WaitGuard, TooManyWaiters> {
        let guard = |number| WaitGuard { waiters: Arc::clone(self), number };
        if self.reached(positions) {
            ready(Ok(()));
            return Ok(guard(None));
        }
        let mut waiting = self.waiting.lock();
        let answer = match &waiting.over {
            Some(over) => Err(over.clone()),
            // Check again under the lock. An `advance` since the first check would have missed this waiter.
            None if self.reached(positions) => Ok(()),
            None if waiting.by_number.len() >= WAITERS_MAX => return Err(TooManyWaiters),
            None => {
                let number = waiting.next;
                waiting.next += 1;
                waiting.by_number.insert(number, (positions.clone(), ready));
                drop(waiting);
                self.asked.notify_all();
                return Ok(guard(Some(number)));
            }
        };
        drop(waiting);
        ready(answer);
        Ok(guard(None))
    }

    /// Raises the published positions and calls the waiters that they satisfy.
    pub(crate) fn advance(&self, positions: &Positions) {
        for (shard, position) in positions.iter() {
            if let Some(reached) = self.reached.get(usize::from(shard.0)) {
                reached.fetch_max(position.to_i64().cast_unsigned(), Ordering::AcqRel);
            }
        }
        self.shown.store(true, Ordering::Release);
        let ready: Vec<_> = {
            let mut waiting = self.waiting.lock();
            waiting.by_number.extract_if(.., |_, (positions, _)| self.reached(positions)).collect()
        };
        for (_, (_, ready)) in ready {
            ready(Ok(()));
        }
    }

    /// Fails all current and future waits for unreached positions with `reason`.
    pub(crate) fn end(&self, reason: &StoreError) {
        let waiting = {
            let mut waiting = self.waiting.lock();
            waiting.over.get_or_insert_with(|| reason.clone());
            std::mem::take(&mut waiting.by_number)
        };
        for (_, ready) in waiting.into_values() {
            ready(Err(reason.clone()));
        }
    }
}

#[cfg(test)]
mod tests {
    use std::sync::atomic::AtomicU32;

    use super::*;

    fn at(index: u64) -> Positions {
        let mut positions = Positions::start(2);
        positions.advance(ShardId(1), Position::end_of(LogIndex(index)));
        positions
    }

    fn counting(calls: &Arc<AtomicU32>) -> Ready {
        let calls = Arc::clone(calls);
        Box::new(move |answer| {
            calls.fetch_add(if answer.is_ok() { 1 } else { 100 }, Ordering::SeqCst);
        })
    }

    #[test]
    fn waiter_is_called_once_when_its_positions_are_reached() {
        let waiters = Arc::new(Waiters::new(2, true));
        let calls = Arc::new(AtomicU32::new(0));
        let _now = waiters.wait_for(&Positions::start(2), counting(&calls)).unwrap();
        assert_eq!(calls.load(Ordering::SeqCst), 1);
        let _later = waiters.wait_for(&at(5), counting(&calls)).unwrap();
        waiters.advance(&at(4));
        assert_eq!(calls.load(Ordering::SeqCst), 1);
        waiters.advance(&at(5));
        waiters.advance(&at(6));
        assert_eq!(calls.load(Ordering::SeqCst), 2);
        assert_eq!(waiters.positions().get(ShardId(1)), at(6).get(ShardId(1)));
    }

    #[test]
    fn positions_before_the_first_entry_count_as_reached() {
        let waiters = Waiters::new(2, true);
        let token: Positions = "1:1048575".parse().unwrap();
        assert_eq!(token.get(ShardId(1)).index(), LogIndex(0));
        assert!(waiters.reached(&token));
    }

    #[test]
    fn no_position_is_reached_before_the_first_snapshot() {
        let waiters = Arc::new(Waiters::new(2, false));
        let calls = Arc::new(AtomicU32::new(0));
        let _later = waiters.wait_for(&Positions::default(), counting(&calls)).unwrap();
        assert_eq!(calls.load(Ordering::SeqCst), 0);
        waiters.advance(&Positions::start(2));
        assert_eq!(calls.load(Ordering::SeqCst), 1);
    }

    #[test]
    fn waiting_reader_ends_the_delay() {
        const EVER: Duration = Duration::from_secs(3600);
        let waiters = Arc::new(Waiters::new(2, true));
        let before = waiters.wait_for(&at(5), Box::new(|_| ())).unwrap();
        waiters.linger(EVER);
        drop(before);
        let lingering = {
            let waiters = Arc::clone(&waiters);
            std::thread::spawn(move || waiters.linger(EVER))
        };
        let _after = waiters.wait_for(&at(5), Box::new(|_| ())).unwrap();
        lingering.join().unwrap();
    }

    #[test]
    fn shutdown_disables_the_delay() {
        let waiters = Waiters::new(2, true);
        waiters.hurry();
        waiters.linger(Duration::from_secs(3600));
    }

    #[test]
    fn cancelled_waiter_is_not_called() {
        let waiters = Arc::new(Waiters::new(2, true));
        let calls = Arc::new(AtomicU32::new(0));
        drop(waiters.wait_for(&at(5), counting(&calls)).unwrap());
        waiters.advance(&at(5));
        assert_eq!(calls.load(Ordering::SeqCst), 0);
    }

    #[test]
    fn failure_reaches_current_and_future_waiters() {
        let waiters = Arc::new(Waiters::new(2, true));
        let calls = Arc::new(AtomicU32::new(0));
        let _before = waiters.wait_for(&at(5), counting(&calls)).unwrap();
        waiters.end(&StoreError::Io("gone".to_owned()));
        let _after = waiters.wait_for(&at(5), counting(&calls)).unwrap();
        assert_eq!(calls.load(Ordering::SeqCst), 200);
    }
}
