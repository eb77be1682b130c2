//! Delays, drops and merges the append requests of one replication stream.
//!
//! openraft builds a request when its stream is polled, from all entries that the stream has not carried yet. Holding
//! one request therefore makes the next one larger. openraft accepts fewer responses than requests, because each
//! response acknowledges all entries up to its own.

use std::collections::BTreeMap;
use std::pin::Pin;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use futures::stream::Peekable;
use futures::{FutureExt as _, StreamExt as _};
use openraft::alias::WatchReceiverOf;
use openraft::async_runtime::watch::WatchReceiver as _;
use openraft::metrics::RaftServerMetrics;
use tokio::sync::watch;
use tokio::time::Instant;

use super::{Pacing, ROUND};
use crate::metrics::add;
use crate::replica::type_config::{LogId, NodeId, ReplicaId, TypeConfig};
use crate::storage::shard_log::ShardLog;
use crate::transport::{AppendRequest, AppendRequests, Replica, Route};

/// The maximum time for which a commit waits for the next entry to a voter without readers.
const COMMIT_HOLD: Duration = Duration::from_millis(50);

/// The state that the replication streams of one local replica share.
#[derive(Clone)]
pub(crate) struct ReplicaPacing {
    pacing: Arc<Pacing>,
    log: Arc<ShardLog>,
    /// The replica's view of the membership. It is set once the replica exists.
    server: Arc<OnceLock<WatchReceiverOf<TypeConfig, RaftServerMetrics<TypeConfig>>>>,
}

impl std::fmt::Debug for ReplicaPacing {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("ReplicaPacing").field("pacing", &self.pacing).finish_non_exhaustive()
    }
}

impl ReplicaPacing {
    pub(crate) fn new(pacing: Arc<Pacing>, log: Arc<ShardLog>) -> Self {
        Self { pacing, log, server: Arc::default() }
    }

    /// Starts following a replica's membership. Until then, every receiver counts as a voter.
    pub(crate) fn watch(&self, replica: &Replica) {
        self.server.get_or_init(|| replica.server_metrics());
    }

    /// Returns `first`, which is never delayed, followed by the paced `rest`. The caller publishes the log id of each
    /// successful response to `acknowledged`.
    pub(crate) fn pace(
        &self,
        route: Route,
        (first, rest): (AppendRequest, AppendRequests),
        acknowledged: watch::Receiver<Option<LogId>>,
    ) -> AppendRequests {
        let stream = PacedStream {
            input: rest.peekable(),
            leases: self.pacing.leases.subscribe(),
            acknowledged,
            sent: last_log_id(&first),
            due_below: self.log_end(&route),
            replica: self.clone(),
            route,
        };
        let rest = futures::stream::unfold(stream, |mut stream| async move {
            let request = stream.next().await?;
            stream.sent = last_log_id(&request);
            Some((request, stream))
        });
        Box::pin(futures::stream::once(std::future::ready(first)).chain(rest))
    }

    /// Returns whether a route's receiver votes or is about to.
    fn is_voter(&self, route: &Route) -> bool {
        let votes = self.server.get().is_none_or(|it| may_vote(&it.borrow_watched(), route.to));
        votes || self.pacing.is_target_voter(route.shard, route.node_address.id)
    }

    /// Returns the index after the last entry of the local log.
    fn log_end(&self, route: &Route) -> u64 {
        self.log.last(route.shard).map_or(0, |(last, _)| last.0 + 1)
    }
}

/// Returns whether a replica is a voter in the latest membership or in the committed one.
fn may_vote(server: &RaftServerMetrics<TypeConfig>, replica: ReplicaId) -> bool {
    let memberships = [&server.membership_config, &server.committed_membership_config];
    let mut configs = memberships.into_iter().flat_map(|it| it.membership().get_joint_config());
    configs.any(|voters| voters.contains(&replica))
}

/// Returns the log id that the response to a request acknowledges.
pub(crate) fn last_log_id(request: &AppendRequest) -> Option<LogId> {
    request.entries.last().map(|entry| entry.log_id).or(request.prev_log_id)
}

struct PacedStream {
    replica: ReplicaPacing,
    route: Route,
    input: Peekable<AppendRequests>,
    leases: watch::Receiver<BTreeMap<NodeId, Instant>>,
    acknowledged: watch::Receiver<Option<LogId>>,
    /// The log id that the response to the last request will acknowledge.
    sent: Option<LogId>,
    /// Entries below this index existed when the last hold ended. They leave without a further delay, however many
    /// requests they need, so pacing does not slow a receiver that is catching up.
    due_below: u64,
}

/// The condition that ends the hold of a request, unless the receiver's lease is revoked first.
#[derive(Clone, Copy)]
enum Hold {
    Until(Instant),
    /// The response to the previous request, or at the latest the given time.
    UntilAcknowledged(Instant),
}

impl PacedStream {
    async fn next(&mut self) -> Option<AppendRequest> {
        let mut request = self.input.next().await?;
        let (since, mut was_held) = (tokio::time::Instant::now(), false);
        while let Some(hold) = self.hold(&request, since) {
            was_held = true;
            let (Hold::Until(until) | Hold::UntilAcknowledged(until)) = hold;
            let awaits_response = matches!(hold, Hold::UntilAcknowledged(_));
            tokio::select! { biased;
                // The next request carries the same or a later commit index, so it replaces one without entries.
                next = self.input.next(), if request.entries.is_empty() => match next {
                    Some(next) => request = next,
                    None => break,
                },
                Ok(()) = self.acknowledged.changed(), if awaits_response => {}
                Ok(()) = self.leases.changed() => {}
                () = tokio::time::sleep_until(until) => break,
            }
        }
        if was_held {
            add(&self.replica.pacing.metrics.appends_held, 1);
            self.due_below = self.replica.log_end(&self.route);
            self.merge_ready(&mut request);
        }
        Some(request)
    }

    /// Returns the condition for sending a request that has been ready since `since`, or `None` to send it now.
    fn hold(&mut self, request: &AppendRequest, since: Instant) -> Option<Hold> {
        let first = request.entries.first().map(|entry| entry.log_id.index);
        if first.is_some_and(|first| first < self.due_below) {
            return None;
        }
        let expiry = self.leases.borrow_and_update().get(&self.route.node_address.id).copied();
        let has_lease = expiry.is_some_and(|expiry| since < expiry);
        if self.replica.is_voter(&self.route) {
            return (has_lease && first.is_none()).then(|| Hold::Until(since + COMMIT_HOLD));
        }
        if has_lease {
            return Some(Hold::Until(self.replica.pacing.round_after(since)));
        }
        // A commit never waits for a response, because a reader may be waiting for that commit.
        let is_in_flight = *self.acknowledged.borrow_and_update() < self.sent;
        (is_in_flight && first.is_some()).then(|| Hold::UntilAcknowledged(since + ROUND))
    }

    /// Extends a held request with the entries and the commit index that accumulated meanwhile. The result stays within
    /// the size limit of a message, which is more than twice that of a request.
    fn merge_ready(&mut self, request: &mut AppendRequest) {
        let last = last_log_id(request);
        let next = Pin::new(&mut self.input).next_if(|next| next.prev_log_id == last);
        if let Some(Some(next)) = next.now_or_never() {
            request.entries.extend(next.entries);
            request.leader_commit = next.leader_commit;
        }
    }
}
