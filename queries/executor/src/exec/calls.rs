//! Makes the function calls of a statement, within the limits of its thread and of the node's memory.
//!
//! Small statements run on a worker that also serves other sessions and their timeouts. There, a statement may only
//! call [cheap](Cost::Cheap) functions, and only until their work adds up to [`WORKER_STEPS_MAX`].

use std::sync::atomic::{AtomicUsize, Ordering};

use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError};
use rotabase_values::functions::{Cost, ScalarFunction};

use crate::exec::environment::ExecState;

/// The work of one statement's calls on a worker, in [steps](Cost::steps). That is 65,000 calls with integers, or 2 MiB
/// of arguments, and takes a few milliseconds.
const WORKER_STEPS_MAX: usize = 2 << 20;

/// The work that each row adds to the budget of an evaluator, which can live as long as a subscription. Its callers keep
/// at most 1,024 rows on a worker in one step, so they can double [`WORKER_STEPS_MAX`].
const ROW_STEPS: usize = WORKER_STEPS_MAX / 1024;

/// The kind of thread that runs a statement.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) enum Placement {
    /// A thread that may block.
    #[default]
    Blocking,
    /// A worker, with a plan that has no side effects. A costly call fails, and the caller repeats the plan on a thread
    /// that may block.
    Brief,
    /// Possibly a worker, with expressions that cannot be repeated. A costly call first moves the worker's other sessions
    /// to another thread.
    Shared,
}

/// The work that a statement has done on a worker.
#[derive(Debug, Default)]
pub(crate) struct WorkerBudget {
    placement: Placement,
    steps: AtomicUsize,
}

impl WorkerBudget {
    /// Creates the budget of a new statement.
    pub(crate) fn new(placement: Placement) -> Self {
        Self { placement, steps: AtomicUsize::new(0) }
    }

    /// Whether a call did not fit. A [brief](Placement::Brief) statement has then failed for that reason alone.
    pub(crate) fn is_exceeded(&self) -> bool {
        self.steps.load(Ordering::Relaxed) > WORKER_STEPS_MAX
    }

    /// Allows [`ROW_STEPS`] more, even after a call that did not fit.
    #[inline]
    pub(crate) fn begin_row(&self) {
        let steps = self.steps.load(Ordering::Relaxed).min(WORKER_STEPS_MAX);
        if steps > 0 {
            self.steps.store(steps.saturating_sub(ROW_STEPS), Ordering::Relaxed);
        }
    }

    /// Counts work, and returns whether the current thread may do it.
    #[inline]
    fn admits(&self, steps: impl FnOnce() -> usize) -> bool {
        if self.placement == Placement::Blocking {
            return true;
        }
        if self.is_exceeded() {
            return false;
        }
        // A statement on a worker has no other threads.
        let total = self.steps.load(Ordering::Relaxed).saturating_add(steps());
        self.steps.store(total, Ordering::Relaxed);
        total <= WORKER_STEPS_MAX
    }
}

impl ExecState {
    /// Calls a scalar function. A strict function must not receive null arguments.
    #[inline]
    pub(crate) fn call(&self, function: &ScalarFunction, arguments: &[Datum]) -> Result<Datum> {
        self.context.eval.cancel.check()?;
        self.spend(function.cost, arguments, || {
            self.large_values.check_arguments(arguments)?;
            let result_bytes = self.large_values.result_bytes(function, arguments)?;

            let call = || {
                let pool = &self.context.resources.memory_pool;
                let reserved = super::large_values::reserve_result(result_bytes, pool)?;
                let value = (function.call)(&self.context.eval, arguments)?;
                drop(reserved);
                self.admit(&value)?;
                Ok(value)
            };
            if self.worker.admits(|| result_bytes) { call() } else { self.off_worker(call) }
        })
    }

    /// Runs `work`, which passes `arguments` to a function with the given cost.
    #[inline]
    pub(crate) fn spend<T>(
        &self,
        cost: Cost,
        arguments: &[Datum],
        work: impl FnOnce() -> Result<T>,
    ) -> Result<T> {
        if self.worker.admits(|| cost.steps(arguments)) { work() } else { self.off_worker(work) }
    }

    #[cold]
    fn off_worker<T>(&self, work: impl FnOnce() -> Result<T>) -> Result<T> {
        let refused = || SqlError::internal("a costly call was made on a worker thread");
        if self.worker.placement == Placement::Brief {
            return Err(refused());
        }
        let Some(threads) = self.context.resources.threads else { return work() };

        let (mut work, mut result) = (Some(work), None);
        threads.run_blocking(&mut || result = work.take().map(|work| work()));
        result.unwrap_or_else(|| Err(refused()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn cheap_rows_stay_on_the_worker_and_costly_ones_leave_it() {
        let budget = WorkerBudget::new(Placement::Shared);
        let admitted = |rows, steps: usize| {
            let admits = |_: &usize| {
                budget.begin_row();
                budget.admits(|| steps)
            };
            (0..rows).filter(admits).count()
        };
        assert_eq!(admitted(5000, ROW_STEPS), 5000);
        assert_eq!(admitted(5000, WORKER_STEPS_MAX / 4), 4);
        assert_eq!(admitted(1, usize::MAX), 0);
        assert_eq!(admitted(5000, ROW_STEPS), 5000);
    }
}
