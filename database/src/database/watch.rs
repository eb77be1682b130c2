//! Looks after the disk and the clock while a database is open: neither says by itself that something is wrong.

use std::sync::Arc;
use std::thread::JoinHandle;
use std::time::{Duration, Instant};

use parking_lot::{Condvar, Mutex};
use rotabase_engine::db::Reserve;
use rotabase_engine::env::Clock;
use rotabase_queries::error::{Result, SqlError};

/// How often the disk is asked how much is free.
const PERIOD: Duration = Duration::from_millis(200);

/// Looks until it is dropped. On a thread of its own: a disk may be slow to answer.
#[derive(Debug)]
pub(crate) struct Watcher {
    stop: Arc<(Mutex<bool>, Condvar)>,
    thread: Option<JoinHandle<()>>,
}

impl Watcher {
    pub(super) fn start(
        reserve: &Arc<Reserve>,
        clock: &Arc<dyn Clock>,
        clock_offset_max: Duration,
    ) -> Result<Self> {
        let stop = Arc::<(Mutex<bool>, Condvar)>::default();
        let mut seen = Seen {
            reserve: Arc::clone(reserve),
            clock: Arc::clone(clock),
            clock_offset_max,
            is_full: false,
            has_failed: false,
            clocks: (clock.now_microseconds(), Instant::now()),
        };
        let stopped = Arc::clone(&stop);
        let thread = std::thread::Builder::new().name("disk-and-clock".to_owned());
        let started = thread.spawn(move || {
            let (stopped, wake) = &*stopped;
            let mut stopped = stopped.lock();
            while !*stopped {
                seen.look_at_disk();
                seen.look_at_clock();
                wake.wait_for(&mut stopped, PERIOD);
            }
        });
        let thread =
            started.map_err(|error| SqlError::of_file("could not start a thread", &error))?;
        Ok(Self { stop, thread: Some(thread) })
    }
}

impl Drop for Watcher {
    fn drop(&mut self) {
        *self.stop.0.lock() = true;
        self.stop.1.notify_all();
        if let Some(thread) = self.thread.take() {
            // It may hold a part of what is about to be closed. If it has panicked, that was said.
            let _ = thread.join();
        }
    }
}

/// What was seen last.
struct Seen {
    reserve: Arc<Reserve>,
    clock: Arc<dyn Clock>,
    clock_offset_max: Duration,
    is_full: bool,
    has_failed: bool,
    /// The wall clock, and the one that never jumps.
    clocks: (i64, Instant),
}

impl Seen {
    fn look_at_disk(&mut self) {
        let reserve = &self.reserve;
        if let Err(error) = reserve.measure() {
            if !std::mem::replace(&mut self.has_failed, true) {
                tracing::warn!(%error, "could not ask how much of the disk is free");
            }
            return;
        }
        self.has_failed = false;
        let is_full = reserve.is_full();
        if std::mem::replace(&mut self.is_full, is_full) == is_full {
            return;
        }
        let (free_bytes, reserve_bytes) = (reserve.free_bytes(), reserve.bytes());
        if is_full {
            tracing::error!(
                free_bytes,
                reserve_bytes,
                "the disk is full: writes are refused until there is more room, reading goes on"
            );
        } else {
            tracing::info!(free_bytes, reserve_bytes, "the disk has room again: writes are taken");
        }
    }

    /// Whoever is alone has nobody to ask whether the clock was right before or is now.
    fn look_at_clock(&mut self) {
        let (now, steady) = (self.clock.now_microseconds(), Instant::now());
        let (before, then) = std::mem::replace(&mut self.clocks, (now, steady));
        let passed = i64::try_from(steady.duration_since(then).as_micros()).unwrap_or(i64::MAX);
        let jumped = now.saturating_sub(before).saturating_sub(passed);
        if u128::from(jumped.unsigned_abs()) > self.clock_offset_max.as_micros() {
            let seconds = jumped / 1_000_000;
            tracing::warn!(seconds, "the clock has jumped: is its time service at work?");
        }
    }
}
