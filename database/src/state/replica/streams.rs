//! The replication streams that this node sends to read replicas and backups: the rows of `pg_stat_replication`.

use std::sync::atomic::{AtomicU64, Ordering};
use std::sync::{Arc, Weak};

use parking_lot::Mutex;
use rotabase_engine::position::Positions;
use rotabase_queries::catalog::ReplicationRow;

/// The open streams. A session has at most one, so `connections_max` limits their number.
#[derive(Debug, Default)]
pub(crate) struct ReplicationStreams(Mutex<Vec<Weak<StreamProgress>>>);

/// The progress of one stream. The stream is listed until this value is dropped.
#[derive(Debug, Default)]
pub(crate) struct StreamProgress {
    pid: i32,
    sent_entries: AtomicU64,
    /// The time of the last heartbeat that was sent. There is none until the initial backlog has been sent.
    sent_until: Mutex<Option<i64>>,
}

impl ReplicationStreams {
    /// Registers the stream of the session `pid`.
    pub(crate) fn register(&self, pid: i32) -> Arc<StreamProgress> {
        let progress = Arc::new(StreamProgress { pid, ..StreamProgress::default() });
        let mut streams = self.0.lock();
        streams.retain(|stream| stream.strong_count() > 0);
        streams.push(Arc::downgrade(&progress));
        progress
    }

    /// The open streams, oldest first.
    pub(crate) fn rows(&self) -> Vec<ReplicationRow> {
        let row = |stream: Arc<StreamProgress>| ReplicationRow {
            pid: stream.pid,
            has_caught_up: stream.sent_until.lock().is_some(),
            sent_entries: i64::try_from(stream.sent_entries.load(Ordering::Relaxed))
                .unwrap_or(i64::MAX),
        };
        self.0.lock().iter().filter_map(Weak::upgrade).map(row).collect()
    }

    /// The process id of each open stream, with the time up to which it has sent all entries.
    pub(crate) fn sent_until(&self) -> Vec<(i32, Option<i64>)> {
        let progress = |stream: Arc<StreamProgress>| (stream.pid, *stream.sent_until.lock());
        self.0.lock().iter().filter_map(Weak::upgrade).map(progress).collect()
    }
}

impl StreamProgress {
    /// Records the positions up to which the log has been sent.
    pub(crate) fn set_sent(&self, positions: &Positions) {
        let entries = positions.iter().map(|(_, position)| position.index().0).sum();
        self.sent_entries.store(entries, Ordering::Relaxed);
    }

    /// Records that all entries up to the time `at` have been sent.
    pub(crate) fn set_sent_until(&self, at: i64) {
        *self.sent_until.lock() = Some(at);
    }
}
