//! Runs the pieces of one large task on scoped threads, one per core up to a limit.
//!
//! Results are returned in input order, so they do not depend on the number of threads. If no thread can be spawned,
//! the calling thread does all the work.

use std::num::NonZero;
use std::sync::LazyLock;
use std::thread::{Builder, Scope, ScopedJoinHandle};

use parking_lot::Mutex;

use crate::threshold;

/// The maximum number of threads for one task.
const THREADS_MAX: usize = 4;

static THREADS: LazyLock<usize> =
    LazyLock::new(|| std::thread::available_parallelism().map_or(1, NonZero::get).min(THREADS_MAX));

/// The number of threads that share a task.
#[derive(Clone, Copy, Debug)]
pub struct Parallelism {
    threads: usize,
}

/// A boxed piece of work that can run on another thread.
pub type Work<'w, R> = Box<dyn FnOnce() -> R + Send + 'w>;

impl Parallelism {
    /// Uses one thread per core, up to four.
    pub fn all_cores() -> Self {
        // A simulation splits its work in the same way on every host.
        Self { threads: if threshold::are_shrunk() { THREADS_MAX } else { *THREADS } }
    }

    /// Uses only the calling thread, for small tasks and for deterministic execution.
    pub fn single() -> Self {
        Self { threads: 1 }
    }

    /// Returns the number of threads.
    pub fn threads(self) -> usize {
        self.threads
    }

    /// Calls `work` on each piece, starting them roughly in order, and returns the results in input order.
    pub fn each<T: Send, R: Send>(self, pieces: Vec<T>, work: impl Fn(T) -> R + Sync) -> Vec<R> {
        let threads = self.threads.min(pieces.len());
        // Other threads would have the full thresholds, and would make a simulation nondeterministic.
        if threads <= 1 || threshold::are_shrunk() {
            return pieces.into_iter().map(work).collect();
        }
        let done: Vec<Mutex<Option<R>>> = pieces.iter().map(|_| Mutex::new(None)).collect();
        let waiting = Mutex::new(pieces.into_iter().enumerate());
        let take = || waiting.lock().next();
        let run = || {
            while let Some((number, piece)) = take() {
                *done[number].lock() = Some(work(piece));
            }
        };
        std::thread::scope(|scope| {
            for _ in 1..threads {
                // If the spawn fails, the calling thread processes the remaining pieces.
                let _ = begin(scope, run);
            }
            run();
        });
        let done = done.into_iter().map(Mutex::into_inner);
        done.map(|result| result.expect("every piece was processed")).collect()
    }
}

fn begin<'scope, 'env, T: Send + 'scope>(
    scope: &'scope Scope<'scope, 'env>,
    work: impl FnOnce() -> T + Send + 'scope,
) -> std::io::Result<ScopedJoinHandle<'scope, T>> {
    Builder::new().name("parallel".to_owned()).spawn_scoped(scope, work)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn results_keep_the_input_order() {
        for parallelism in
            [Parallelism::single(), Parallelism::all_cores(), Parallelism { threads: 3 }]
        {
            let done = parallelism.each((0..1000).collect(), |number: u64| {
                // Vary the running time, so that pieces finish out of order.
                (0..(number % 7) * 1000).fold(number, |sum, it| std::hint::black_box(sum ^ it ^ it))
            });
            assert_eq!(done, (0..1000).collect::<Vec<_>>());
            assert_eq!(parallelism.each(Vec::<u8>::new(), |it| it), Vec::<u8>::new());
        }
    }
}
