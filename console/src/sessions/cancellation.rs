//! Lets a browser cancel a change that it has confirmed. Closing the connection does not stop such a change.

use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_database::internal::session::CancelHandle;
use rotabase_queries::error::error;

use crate::error::SqlResult;

/// The changes of a login that have not begun to commit, with their idempotency keys. Each occupies one of its sessions.
#[derive(Default)]
pub(crate) struct CancellableChanges(Mutex<Vec<(String, CancelHandle)>>);

impl CancellableChanges {
    /// Runs `statements`, which `handle` interrupts. Fails after any cancellation, so that none can affect a later commit.
    pub(crate) async fn run<T>(
        &self,
        key: Option<String>,
        handle: CancelHandle,
        statements: impl Future<Output = SqlResult<T>>,
    ) -> SqlResult<T> {
        let Some(key) = key else { return statements.await };

        self.0.lock().push((key, Arc::clone(&handle)));
        let result = statements.await;

        let mut changes = self.0.lock();
        let Some(index) = changes.iter().position(|(_, it)| Arc::ptr_eq(it, &handle)) else {
            return Err(error!(QUERY_CANCELED, "the change was cancelled"));
        };
        changes.swap_remove(index);
        result
    }

    /// Cancels the running changes that have this key.
    pub(crate) fn cancel(&self, key: &str) {
        // Hold the lock during the calls, so that no session can start its next request in between.
        let mut changes = self.0.lock();
        for (_, cancel) in changes.extract_if(.., |(other, _)| other == key) {
            cancel();
        }
    }
}
