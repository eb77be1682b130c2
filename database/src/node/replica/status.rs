//! The state of a read replica that the rest of the node uses: its upstream and its read barriers.

use std::collections::BTreeSet;
use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::log::Identity;
use rotabase_engine::position::Positions;
use rotabase_queries::error::{Result, SqlError, error};
use rotabase_raft::net::Resolver;
use tokio::sync::watch;
use tokio::time::{Instant, timeout};

use super::options::ReplicaOptions;
use super::requests::{Barrier, Requests};
use super::upstream::Hello;

/// The replication state that the replication task shares with sessions and health checks.
#[derive(Debug)]
pub(crate) struct Replica {
    pub(super) options: ReplicaOptions,
    pub(super) resolver: Resolver,
    /// The cluster ID and the shard count of the replica's log.
    identity: Identity,
    /// A random number by which the replica recognises itself in a chain.
    pub(super) id: u64,
    pub(super) upstreams: watch::Sender<Upstreams>,
    pub(super) caught_up: watch::Sender<bool>,
    /// Whether the replica serves the data of an earlier run because no upstream was available at its start.
    pub(super) serves_stored: watch::Sender<bool>,
    pub(super) requests: Requests,
}

/// The replica's current knowledge of its upstream nodes.
#[derive(Debug, Default)]
pub(super) struct Upstreams {
    pub(super) stream: Option<Stream>,
    /// The address of the writable node, if known.
    pub(super) writer: Option<String>,
    /// The error from the last upstream that has another cluster ID or history, or runs an older release. Cleared by a
    /// valid heartbeat.
    pub(super) refused: Option<String>,
    /// The upstreams that have failed since any of them last supplied entries, a current proof or a barrier.
    pub(super) failed: BTreeSet<String>,
    /// When a message last arrived in a stream whose history has been compared with the replica's.
    pub(super) compared_at: Option<Instant>,
}

/// The stream that a replica receives.
#[derive(Clone, Debug)]
pub(super) struct Stream {
    /// The upstream's address.
    pub(super) node: String,
    /// The upstream's greeting, with its latest chain.
    pub(super) hello: Hello,
    pub(super) began: Instant,
    /// The replica's LSN at the start of the stream.
    pub(super) start_entries: i64,
    /// The arrival of the latest message, in microseconds since 2000-01-01 UTC.
    pub(super) received_at: i64,
}

impl Upstreams {
    pub(super) fn have_all_failed(&self, options: &ReplicaOptions) -> bool {
        options.nodes.iter().all(|node| self.failed.contains(node))
    }
}

impl Replica {
    pub(crate) fn new(options: ReplicaOptions, identity: Identity, id: u64) -> Arc<Self> {
        Arc::new(Self {
            options,
            resolver: Resolver::default(),
            identity,
            id,
            upstreams: watch::Sender::default(),
            caught_up: watch::Sender::new(false),
            serves_stored: watch::Sender::new(false),
            requests: Requests::default(),
        })
    }

    pub(super) async fn wait_for_upstreams(&self, condition: impl FnMut(&Upstreams) -> bool) {
        let _ = self.upstreams.subscribe().wait_for(condition).await;
    }

    /// Completes once every upstream has failed.
    pub(crate) async fn wait_until_isolated(&self) {
        self.wait_for_upstreams(|it| it.have_all_failed(&self.options)).await;
    }

    pub(super) fn record_failure(&self, node: &str) {
        self.upstreams.send_if_modified(|it| it.failed.insert(node.to_owned()));
    }

    pub(super) fn clear_failures(&self) {
        self.upstreams.send_if_modified(|it| !std::mem::take(&mut it.failed).is_empty());
    }

    pub(super) fn stream(&self) -> Option<Stream> {
        self.upstreams.borrow().stream.clone()
    }

    /// Returns the ids of the replicas through which the log passes, ending with this one.
    pub(crate) fn chain(&self) -> Vec<u64> {
        let mut chain = self.stream().map_or_default(|stream| stream.hello.chain);
        chain.push(self.id);
        chain
    }

    /// Waits until [`Replica::is_readable`] holds.
    pub(crate) async fn wait_until_readable(&self) {
        let mut caught_up = self.caught_up.subscribe();
        let mut serves_stored = self.serves_stored.subscribe();
        tokio::select! {
            _ = caught_up.wait_for(|caught_up| *caught_up) => {}
            _ = serves_stored.wait_for(|serves| *serves) => {}
        }
    }

    /// Whether the replica has caught up, or serves its stored data for lack of an upstream.
    pub(crate) fn is_readable(&self) -> bool {
        self.has_caught_up() || *self.serves_stored.borrow()
    }

    /// Returns whether the replica has caught up at least once since startup.
    pub(crate) fn has_caught_up(&self) -> bool {
        *self.caught_up.borrow()
    }

    /// Returns the error if an upstream was rejected because it has another cluster ID or history, or is too old.
    pub(crate) fn refused(&self) -> Option<String> {
        self.upstreams.borrow().refused.clone()
    }

    /// Returns whether a greeting comes from the database whose log this replica stores.
    pub(super) fn is_own_cluster(&self, hello: &Hello) -> bool {
        hello.is_of(self.identity)
    }

    /// Whether an upstream is connected.
    pub(crate) fn is_connected(&self) -> bool {
        self.upstreams.borrow().stream.is_some()
    }

    /// Returns the address of the connected upstream, or else all configured addresses.
    pub(crate) fn upstream_address(&self) -> String {
        self.stream().map_or_else(|| self.options.nodes.join(", "), |stream| stream.node)
    }

    /// Returns the address of the writable node, if known.
    pub(crate) fn writer(&self) -> Option<String> {
        self.upstreams.borrow().writer.clone()
    }

    /// Returns the error (25006) for attempting the write `command` on a replica.
    pub(crate) fn refusal(&self, command: &str) -> SqlError {
        let error = error!(
            READ_ONLY_SQL_TRANSACTION,
            "cannot execute {command} in a read-only transaction"
        );
        error.with_hint(match self.writer() {
            Some(writer) => format!("This node is a read replica. Send writes to {writer}."),
            None => format!(
                "This node is a read replica of {}. Connect to a node that accepts writes.",
                self.options.nodes.join(", ")
            ),
        })
    }

    /// Returns positions that cover every write that any node acknowledged before the call. Fails with 57P03 if no
    /// upstream responds in time, or if it has lost entries that this replica had `applied` before the call.
    pub(crate) async fn barrier(
        &self,
        applied: &Positions,
        deadline: Duration,
    ) -> Result<Positions> {
        self.within(deadline, self.request_positions(Barrier::Rows, applied)).await
    }

    /// Like [`Replica::barrier`], but covers every change with a timestamp up to now, acknowledged or not.
    pub(crate) async fn instant_barrier(&self, deadline: Duration) -> Result<Positions> {
        self.within(deadline, self.request_positions(Barrier::Instant, &Positions::default())).await
    }

    /// Like [`Replica::barrier`], but returns a revision of the roles and views.
    pub(crate) async fn catalog_barrier(&self, deadline: Duration) -> Result<u64> {
        let (revision, _) = self.within(deadline, self.request(Barrier::Catalog)).await?;
        Ok(revision)
    }

    async fn within<T>(
        &self,
        deadline: Duration,
        request: impl Future<Output = Option<T>>,
    ) -> Result<T> {
        timeout(deadline, request).await.ok().flatten().ok_or_else(|| self.unknown_position())
    }

    /// Returns a barrier's value, and the time at which its connection was opened.
    async fn request<T: FromStr>(&self, barrier: Barrier) -> Option<(T, Instant)> {
        let response = self.requests.pass(barrier).await?;
        Some((response.value.parse().ok()?, response.connected_at))
    }

    async fn request_positions(&self, barrier: Barrier, applied: &Positions) -> Option<Positions> {
        let (positions, connected_at) = self.request::<Positions>(barrier).await?;
        if positions.iter().any(|(shard, position)| position.index() < applied.get(shard).index()) {
            return None;
        }

        // In a diverged history, the same positions belong to other entries. A new connection may lead to a server
        // that has returned from a disk snapshot, and only a stream reveals that.
        let is_compared = |it: &Upstreams| it.compared_at >= Some(connected_at);
        self.wait_for_upstreams(|it| {
            is_compared(it) || it.refused.is_some() || it.have_all_failed(&self.options)
        })
        .await;

        let upstreams = self.upstreams.borrow();
        (is_compared(&upstreams) && upstreams.refused.is_none()).then_some(positions)
    }

    fn unknown_position(&self) -> SqlError {
        let error = error!(
            CANNOT_CONNECT_NOW,
            "read replica cannot determine the latest position: \
             no upstream with its history has confirmed one"
        )
        .with_hint("Read with rotabase.consistency = session, or from another node.");
        match self.refused() {
            Some(reason) => error.with_detail(format!("The replica has rejected {reason}.")),
            None => error,
        }
    }
}
