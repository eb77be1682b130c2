//! A thread on which a store maintains its caches, one job at a time.

use std::sync::Arc;
use std::thread::JoinHandle;

use parking_lot::Mutex;
use rotabase_engine::supervision::Supervisor;
use rotabase_values::context::Cancel;

/// Runs optional jobs. A job must not affect the result of any statement.
#[derive(Debug, Default)]
pub(crate) struct Background {
    /// Whether the store belongs to a simulation, which cannot have a thread, so the caller runs each job.
    is_simulated: bool,
    stop: Cancel,
    supervisor: Supervisor,
    thread: Mutex<Option<JoinHandle<()>>>,
}

/// Cancels the running job and waits for it when dropped. A job holds a snapshot, which would keep the store open.
#[derive(Debug)]
pub(crate) struct StopOnDrop(pub(crate) Arc<Background>);

impl Background {
    pub(crate) fn new(is_simulated: bool) -> Self {
        Self { is_simulated, ..Self::default() }
    }

    /// Starts a job, unless one is running or the store is closing.
    pub(crate) fn start(&self, job: impl FnOnce(&Cancel) + Send + 'static) {
        if self.is_simulated {
            return job(&self.stop);
        }

        let mut thread = self.thread.lock();
        if self.stop.check().is_ok() && thread.as_ref().is_none_or(JoinHandle::is_finished) {
            let stop = self.stop.clone();
            *thread = self.supervisor.thread("leg-cache", move || job(&stop)).ok();
        }
    }
}

impl Drop for StopOnDrop {
    fn drop(&mut self) {
        self.0.stop.cancel();
        let thread = self.0.thread.lock().take();
        // The supervisor has already reported a panic of the job.
        let _ = thread.map(JoinHandle::join);
    }
}
