//! Checks a node's shards for stalls, and records when it last knew a leader of every shard.
//!
//! A statement that has waited in a leader's queue needs this time to distinguish a leader transfer from a lost quorum.

use std::sync::{Arc, Weak};
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use tokio::sync::Notify;
use tokio::time::{Instant, timeout};

use super::{Node, NodeInner};

/// The interval between two checks. It must be well below [`crate::remote::LEADER_WAIT_TIMEOUT`].
const INTERVAL: Duration = Duration::from_millis(500);

/// The result of a node's periodic checks of its leaders.
#[derive(Debug, Default)]
pub(crate) struct LeaderWatch {
    seen: Mutex<Option<Instant>>,
    stopped: Notify,
}

impl LeaderWatch {
    /// Checks the leaders until [`Self::stop`] is called or the node is dropped.
    pub(super) async fn run<D: Domain>(self: Arc<Self>, node: Weak<NodeInner<D>>) {
        while timeout(INTERVAL, self.stopped.notified()).await.is_err() {
            let Some(inner) = node.upgrade() else { return };
            inner.shards.iter().for_each(|shard| shard.check_stall(INTERVAL));
            Node { inner }.leaders_last_seen();
        }
    }

    pub(super) fn stop(&self) {
        self.stopped.notify_one();
    }
}

impl<D: Domain> Node<D> {
    /// Checks the leaders, and returns the time of the last check at which every shard had one.
    pub(crate) fn leaders_last_seen(&self) -> Option<Instant> {
        let has_leaders = self.leaderless().next().is_none();

        let mut seen = self.inner.leader_watch.seen.lock();
        if has_leaders {
            *seen = Some(tokio::time::Instant::now());
        }
        *seen
    }
}
