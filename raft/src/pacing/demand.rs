//! The receiver's side of pacing: tracks the node's readers and write load, and grants and revokes the leaders' leases.

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::sync::{Arc, Weak};
use std::time::Duration;

use rotabase_engine::domain::Domain;
use rotabase_engine::position::ShardId;
use tokio::sync::Notify;

use crate::metrics::add;
use crate::node::NodeInner;
use crate::remote::message::LeaderRequest;
use crate::replica::type_config::NodeId;

/// The interval over which readers and entries are counted.
const INTERVAL: Duration = Duration::from_millis(200);

/// The number of consecutive intervals with load and without readers after which leases are granted, and then renewed.
/// They must add up to well below [`super::LEASE`].
const INTERVALS_PER_GRANT: u32 = 2;

/// The reader activity and write load of one node.
#[derive(Debug, Default)]
pub(crate) struct Demand {
    /// Whether a reader has appeared in the current interval.
    has_reader: AtomicBool,
    /// The number of entries with events that were applied in the current interval.
    entries: AtomicU64,
    /// Each subscription holds a clone.
    subscribers: Arc<()>,
    /// Wakes the task that manages the leases.
    wake: Notify,
}

/// Counts as a reader until it is dropped.
#[derive(Debug)]
pub(crate) struct ReaderGuard {
    _subscribers: Arc<()>,
}

impl Demand {
    /// Records a reader, which revokes the leases. Repeated calls cost one atomic load each.
    pub(crate) fn note_reader(&self) {
        if !self.has_reader.load(Ordering::Relaxed) {
            self.has_reader.store(true, Ordering::Release);
            self.wake.notify_one();
        }
    }

    /// Records a reader that stays until the guard is dropped.
    pub(crate) fn subscribe(&self) -> ReaderGuard {
        let guard = ReaderGuard { _subscribers: Arc::clone(&self.subscribers) };
        self.note_reader();
        guard
    }

    /// Counts applied entries with events.
    pub(crate) fn note_entries(&self, entries: usize) {
        add(&self.entries, entries);
    }

    /// Wakes the task that manages the leases, so that it notices a shutdown.
    pub(crate) fn wake(&self) {
        self.wake.notify_one();
    }

    fn has_readers(&self) -> bool {
        self.has_reader.load(Ordering::Acquire) || Arc::strong_count(&self.subscribers) > 1
    }

    /// Ends an interval. Returns whether it had at least `busy_entries` entries and no reader.
    fn end_interval(&self, busy_entries: u64) -> bool {
        let had_reader = self.has_reader.swap(false, Ordering::AcqRel);
        let is_busy = self.entries.swap(0, Ordering::Relaxed) >= busy_entries;
        is_busy && !had_reader && !self.has_readers()
    }
}

/// Grants leases while the node is under load without readers, and revokes them otherwise. Runs until the node closes.
pub(crate) async fn manage_leases<D: Domain>(node: Weak<NodeInner<D>>, demand: Arc<Demand>) {
    let mut granted = BTreeSet::new();
    let mut unread_intervals: u32 = 0;
    let mut interval_end = tokio::time::Instant::now() + INTERVAL;

    loop {
        let has_ended = tokio::select! { biased;
            () = demand.wake.notified() => false,
            () = tokio::time::sleep_until(interval_end) => true,
        };
        let Some(node) = node.upgrade().filter(|node| !node.closed.load(Ordering::Acquire)) else {
            return;
        };

        let wants_batches = if has_ended {
            interval_end = tokio::time::Instant::now() + INTERVAL;
            demand.end_interval(node.config.pacing.busy_entries)
        } else {
            !demand.has_readers()
        };

        if !wants_batches {
            unread_intervals = 0;
            for leader in std::mem::take(&mut granted) {
                send_lease(&node, leader, false);
            }
        } else if has_ended {
            unread_intervals = (unread_intervals + 1) % INTERVALS_PER_GRANT;
            if unread_intervals == 0 {
                for leader in remote_leaders(&node) {
                    send_lease(&node, leader, true);
                    granted.insert(leader);
                }
            }
        }
    }
}

fn remote_leaders<D: Domain>(node: &NodeInner<D>) -> BTreeSet<NodeId> {
    let shards = (0..node.log.shards()).map(ShardId);
    shards.filter_map(|shard| node.known_leader(shard)?.node_id()).collect()
}

fn send_lease<D: Domain>(node: &NodeInner<D>, leader: NodeId, granted: bool) {
    let request = LeaderRequest::<D>::Lease { from: node.config.node_address.id, granted };
    // The response is empty. If the request is lost, the lease is renewed later or expires.
    drop(node.transport.call(leader, request.to_call(None)));
}
