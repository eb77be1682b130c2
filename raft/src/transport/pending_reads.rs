//! Counts the reads of a node that wait for a quorum to confirm a leadership.
//!
//! openraft confirms a leadership with heartbeats that look like the periodic ones, and sends a replica only one at a
//! time. A transport that delays heartbeats must therefore send all of them at once while a read is pending, including
//! those that it had queued before the read began.

use tokio::sync::watch;

/// The number of pending reads. Clones share the count.
#[derive(Clone, Debug, Default)]
pub struct PendingReads(watch::Sender<usize>);

impl PendingReads {
    /// Counts `read` as pending until it completes or is dropped.
    pub(crate) async fn track<T>(&self, read: impl Future<Output = T>) -> T {
        self.0.send_if_modified(|count| {
            *count += 1;
            *count == 1
        });
        let _guard = Guard(&self.0);
        read.await
    }

    /// Waits until a read is pending.
    pub(crate) async fn wait_for_any(&self) {
        // The channel cannot close, because `self` is a sender.
        let _ = self.0.subscribe().wait_for(|count| *count > 0).await;
    }
}

/// Decrements the count when it is dropped.
struct Guard<'a>(&'a watch::Sender<usize>);

impl Drop for Guard<'_> {
    fn drop(&mut self) {
        self.0.send_if_modified(|count| {
            *count -= 1;
            false
        });
    }
}
