//! The reaction to a failed write to the log. The disk's state is then unknown, so continuing could acknowledge lost
//! data. The server aborts its process. An embedded database must not end its host, and rejects all statements instead.

use std::sync::{Arc, OnceLock};

use rotabase_engine::db::StoreError;
use rotabase_engine::writer::OnFatal;
use rotabase_queries::error::{Result, error};
use rotabase_queries::projection::OnFailure;
use tokio::sync::Notify;

/// The reaction of one open database to a storage failure.
#[derive(Clone, Debug)]
pub(crate) enum FailurePolicy {
    /// Aborts the process.
    Abort,
    /// Records the failure, after which statements fail.
    Poison(Arc<Poison>),
}

/// The first storage failure of an embedded database.
#[derive(Debug, Default)]
pub(crate) struct Poison {
    cause: OnceLock<String>,
    recorded: Notify,
}

impl FailurePolicy {
    pub(crate) fn poison() -> Self {
        Self::Poison(Arc::default())
    }

    /// Returns whether a storage failure may end the process.
    pub(crate) fn may_abort(&self) -> bool {
        matches!(self, Self::Abort)
    }

    /// Returns the same policy without a recorded failure, for opening a database again after a repair.
    pub(crate) fn for_new_attempt(&self) -> Self {
        match self {
            Self::Abort => Self::Abort,
            Self::Poison(_) => Self::poison(),
        }
    }

    /// Returns the callback for a failed write to a log.
    pub(crate) fn on_fatal(&self) -> OnFatal {
        let policy = self.clone();
        Box::new(move |error: &StoreError| match &policy {
            Self::Abort => abort(error),
            Self::Poison(poison) => poison.record(error),
        })
    }

    /// Returns the callback for a failure of the projections. The server needs none, because its health checks stop it.
    pub(crate) fn on_projection_failure(&self) -> Option<OnFailure> {
        matches!(self, Self::Poison(_)).then(|| self.on_fatal())
    }

    /// Fails with 58030 if the database is poisoned.
    pub(crate) fn check(&self) -> Result<()> {
        let Self::Poison(poison) = self else { return Ok(()) };
        let Some(cause) = poison.cause.get() else { return Ok(()) };
        Err(error!(IO_ERROR, "database is poisoned by a storage failure")
            .with_detail(format!("The failure was: {cause}."))
            .with_hint(
                "Close the database, fix the cause and open it again. Acknowledged changes are preserved.",
            ))
    }

    /// Waits until the database is poisoned.
    pub(crate) async fn poisoned(&self) {
        let Self::Poison(poison) = self else { return std::future::pending().await };
        // This future receives every `notify_waiters` after its creation.
        let recorded = poison.recorded.notified();
        if poison.cause.get().is_none() {
            recorded.await;
        }
    }
}

impl Poison {
    fn record(&self, error: &StoreError) {
        if self.cause.set(error.to_string()).is_ok() {
            self.recorded.notify_waiters();
            tracing::error!(%error, "storage failed; the database rejects statements until it is reopened");
        }
    }
}

fn abort(error: &StoreError) -> ! {
    if error.is_disk_full() {
        tracing::error!(
            "the disk is full and its reserve (disk_reserve) is used up; free some space and restart the \
                 node; no acknowledged write is lost"
        );
    }
    tracing::error!(%error, "storage failed; exiting to avoid acknowledging writes that may be lost");
    std::process::abort();
}
