//! The pauses between the clients' requests.
//!
//! The steady load is the same for any number of clients, which bounds the cost of a run. During a burst, all clients
//! send requests at once, so that queues and batches form.

use std::sync::atomic::{AtomicUsize, Ordering};

use tokio::sync::Notify;

use crate::random::SeededRandom;
use crate::shape::Shape;

/// The longest pause of a client, divided by the number of clients.
const PAUSE_MILLISECONDS_PER_CLIENT: usize = 32;

/// Decides when each client sends its next request.
#[derive(Debug)]
pub(crate) struct Pace {
    pause_milliseconds_max: u64,
    burst: usize,
    /// The number of requests that remain of the current burst.
    remaining: AtomicUsize,
    burst_started: Notify,
}

impl Pace {
    pub(crate) fn new(shape: &Shape) -> Self {
        let pause = shape.clients * PAUSE_MILLISECONDS_PER_CLIENT;
        Self {
            pause_milliseconds_max: u64::try_from(pause).expect("a usize fits 64 bits"),
            burst: shape.burst,
            remaining: AtomicUsize::new(0),
            burst_started: Notify::new(),
        }
    }

    pub(crate) fn start_burst(&self) {
        if self.burst > 0 {
            self.remaining.store(self.burst, Ordering::Relaxed);
            self.burst_started.notify_waiters();
        }
    }

    /// Waits until the calling client's next request is due.
    pub(crate) async fn wait(&self, random: &SeededRandom) {
        // Even outside a burst, some requests follow the previous write closely.
        if self.remaining.load(Ordering::Relaxed) == 0 && !random.chance(300) {
            let pause = random.milliseconds(0, self.pause_milliseconds_max);
            let _ = tokio::time::timeout(pause, self.burst_started.notified()).await;
        }

        let remaining = self.remaining.load(Ordering::Relaxed);
        self.remaining.store(remaining.saturating_sub(1), Ordering::Relaxed);
        tokio::time::sleep(random.milliseconds(1, 3)).await;
    }
}
