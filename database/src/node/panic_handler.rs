//! Connects the supervision of a database's background work to its [`FailurePolicy`] and its log.

use std::sync::{Arc, OnceLock};

use rotabase_engine::supervision::{FailureHandler, Supervisor, UnappliedEntry};
use rotabase_raft::runtime::controlled;
use tokio::task::JoinHandle;

use super::config::DatabaseConfig;
use super::handle::Database;
use super::storage_failure::FailurePolicy;
use crate::node::sqlstate::utc;

/// The file in a data directory through which a test requests a panic. It must exist when the database opens. All
/// supervised work whose name contains the file's text panics.
#[cfg(debug_assertions)]
const PLANTED_PANIC_FILE: &str = "planted-panic";

/// The maximum number of change ids in the description of a log entry.
const NAMED_CHANGES_MAX: usize = 10;

#[derive(Debug)]
struct PanicHandler {
    failures: FailurePolicy,
    /// The description of the first entry that could not be applied.
    unapplied: OnceLock<String>,
    #[cfg(debug_assertions)]
    planted: Option<std::path::PathBuf>,
}

/// Creates the supervisor of a database.
#[cfg_attr(not(debug_assertions), expect(unused_variables, reason = "no panic can be planted"))]
pub(crate) fn new_supervisor(config: &DatabaseConfig, failures: &FailurePolicy) -> Supervisor {
    Supervisor::new(Arc::new(PanicHandler {
        failures: failures.clone(),
        unapplied: OnceLock::new(),
        #[cfg(debug_assertions)]
        planted: Some(config.path.join(PLANTED_PANIC_FILE)).filter(|file| file.exists()),
    }))
}

impl FailureHandler for PanicHandler {
    fn panicked(&self, origin: &str) {
        let origin = origin.replace("::{{closure}}", "");
        self.failures.fail_after_panic(match self.unapplied.get() {
            Some(unapplied) => format!("panic in {origin}: {unapplied}"),
            None => format!("panic in {origin}"),
        });
    }

    fn unapplied(&self, entry: &UnappliedEntry) {
        let description = describe(entry);
        let hint = "See \"A change cannot be applied\" in the manual's page on disaster recovery.";
        tracing::error!(hint, "{description}");
        self.unapplied.get_or_init(|| description);
    }

    #[cfg(debug_assertions)]
    fn is_panic_planted(&self, name: &str) -> bool {
        let text = self.planted.as_ref().and_then(|file| std::fs::read_to_string(file).ok());
        text.is_some_and(|text| !text.is_empty() && name.contains(&text))
    }
}

/// Names an entry's changes and time, and the last recovery target that excludes it.
fn describe(unapplied: &UnappliedEntry) -> String {
    let (prefix, committed) = match unapplied {
        UnappliedEntry::Cause(entry) => ("", entry),
        UnappliedEntry::OldestOfBatch(entry) => ("a batch that starts with ", entry),
    };
    let mut ids = committed.entry.metadata.iter().filter_map(|it| it.transaction);
    let named: Vec<_> = ids.by_ref().take(NAMED_CHANGES_MAX).map(|id| id.to_string()).collect();
    let changes = match (named.as_slice(), ids.count()) {
        ([], _) => "a change".to_owned(),
        ([id], _) => format!("change {id}"),
        (_, 0) => format!("changes {}", named.join(", ")),
        (_, more) => format!("changes {} and {more} more", named.join(", ")),
    };
    let at = committed.entry.timestamp.microseconds();
    let (time, before, index, shard) = (utc(at), utc(at - 1), committed.index.0, committed.shard);
    format!(
        "could not apply {prefix}{changes} of {time} (log entry {index} of shard {shard}); \
         a restore with --until '{before}' omits it"
    )
}

impl Database {
    /// Returns the supervisor for work whose panic must fail this database.
    #[doc(hidden)]
    pub fn supervisor(&self) -> &Supervisor {
        &self.shared.supervisor
    }

    /// Spawns a supervised task. It is dropped after a panic in other background work, for which it could wait forever.
    pub(crate) fn spawn_supervised(
        &self,
        task: impl Future<Output = ()> + Send + 'static,
    ) -> JoinHandle<()> {
        self.spawn_until(task, std::future::pending())
    }

    /// Spawns a background task that is dropped at its next `await` when the database closes.
    pub(crate) fn spawn_until_closed<F>(&self, task: impl FnOnce(Self) -> F)
    where
        F: Future<Output = ()> + Send + 'static,
    {
        let mut stop = self.shared.stop.subscribe();
        let closed = async move { drop(stop.wait_for(|stop| *stop).await) };
        self.await_on_close(self.spawn_until(task(self.without_owner()), closed));
    }

    fn spawn_until(
        &self,
        task: impl Future<Output = ()> + Send + 'static,
        end: impl Future<Output = ()> + Send + 'static,
    ) -> JoinHandle<()> {
        let (task, failures) = (self.supervisor().task(task), self.shared.failures.clone());
        self.shared.runtime.spawn(controlled(async move {
            tokio::select! { biased;
                () = task => {}
                () = end => {}
                _ = failures.panicked() => {}
            }
        }))
    }
}
