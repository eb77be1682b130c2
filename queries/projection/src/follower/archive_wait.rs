//! Lets the projection and rebuild threads wait out an outage of the log archive. A failed read would otherwise stop
//! the projections, and with them the node.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use crate::layout::rows::Result;

/// The pause before a failed read from the archive is repeated.
const RETRY_PAUSE: Duration = Duration::from_millis(500);

/// Repeats reads that fail in the archive, until the projections shut down.
#[derive(Clone, Debug)]
pub(crate) struct ArchiveWait {
    stop: Arc<AtomicBool>,
}

impl ArchiveWait {
    /// Creates an `ArchiveWait` that stops retrying once `stop` is set.
    pub(crate) fn until(stop: &Arc<AtomicBool>) -> Self {
        Self { stop: Arc::clone(stop) }
    }

    /// Calls `read` repeatedly while it fails because the log archive is unavailable. Returns any other result. Once
    /// `stop` is set, also returns the archive error.
    #[expect(clippy::disallowed_methods, reason = "the simulation runs no projection threads")]
    pub(crate) fn retry<T>(&self, mut read: impl FnMut() -> Result<T>) -> Result<T> {
        let mut is_logged = false;
        loop {
            match read() {
                Err(error)
                    if error.is_archive_unavailable() && !self.stop.load(Ordering::Acquire) =>
                {
                    if !std::mem::replace(&mut is_logged, true) {
                        tracing::warn!(%error, "the projections are waiting for the log archive");
                    }
                    std::thread::sleep(RETRY_PAUSE);
                }
                result => return result,
            }
        }
    }
}
