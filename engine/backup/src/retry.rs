//! Retries the writes that the object storage client gives up at once: those that S3 has timed out, and conditional ones
//! whose connection has failed.

use std::time::Duration;

/// The delay before each retry.
const DELAYS: [Duration; 4] = [
    Duration::from_millis(100),
    Duration::from_millis(300),
    Duration::from_secs(1),
    Duration::from_secs(3),
];

/// The retries of one write.
#[derive(Debug, Default)]
pub(crate) struct Retries {
    used: usize,
}

impl Retries {
    /// Waits before the next attempt. Returns `error` if it is not transient, or if no retry remains.
    pub(crate) async fn wait(&mut self, error: object_store::Error) -> object_store::Result<()> {
        let delay = match DELAYS.get(self.used) {
            Some(delay) if is_transient(&error) => *delay,
            _ => return Err(error),
        };

        self.used += 1;
        tracing::info!(%error, ?delay, "could not write to the storage; retrying");
        tokio::time::sleep(delay).await;
        Ok(())
    }
}

/// Runs a write that is safe to repeat, and retries it after transient errors.
pub(crate) async fn with_retries<T, F>(write: impl Fn() -> F) -> object_store::Result<T>
where
    F: Future<Output = object_store::Result<T>>,
{
    let mut retries = Retries::default();
    loop {
        match write().await {
            Ok(written) => return Ok(written),
            Err(error) => retries.wait(error).await?,
        }
    }
}

#[cfg(feature = "cloud")]
pub(crate) use crate::cloud::is_transient;

/// A directory has no transient errors.
#[cfg(not(feature = "cloud"))]
pub(crate) fn is_transient(_: &object_store::Error) -> bool {
    false
}
