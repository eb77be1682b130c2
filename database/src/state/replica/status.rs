//! The state of a read replica that the rest of the node uses: its upstream and its read barriers.

use std::str::FromStr;
use std::sync::Arc;
use std::time::Duration;

use parking_lot::Mutex;
use rotabase_engine::log::Identity;
use rotabase_engine::position::Positions;
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use tokio::sync::watch;
use tokio::time::timeout;

use super::options::ReplicaOptions;
use super::upstream::{BARRIER, CATALOG_BARRIER, Hello, INSTANT_BARRIER, Upstream};

/// The replication state that the replication task shares with sessions and health checks.
#[derive(Debug)]
pub(crate) struct Replica {
    pub(super) options: ReplicaOptions,
    /// The cluster ID and the shard count of the replica's log.
    identity: Identity,
    pub(super) upstreams: Mutex<Upstreams>,
    pub(super) caught_up: watch::Sender<bool>,
    /// Whether the replica serves the data of an earlier run because no upstream was available at its start.
    pub(super) serves_stored: watch::Sender<bool>,
    pub(super) stop: watch::Sender<bool>,
    /// The cached connection for requesting barrier positions from an upstream, and its address.
    asking: tokio::sync::Mutex<Option<(String, Upstream)>>,
}

/// The replica's current knowledge of its upstream nodes.
#[derive(Debug, Default)]
pub(super) struct Upstreams {
    /// The address of the connected upstream, if any.
    pub(super) connected: Option<String>,
    /// The address of the writable node, if known.
    pub(super) writer: Option<String>,
    /// The error from the last upstream that has another cluster ID or history. Cleared by a valid heartbeat.
    pub(super) refused: Option<String>,
    /// The number of upstreams in a row that were left because their catalog had no revision.
    pub(super) skipped: usize,
    /// The positions after which the latest stream began.
    pub(super) resumed_at: Positions,
}

impl Replica {
    pub(crate) fn new(options: ReplicaOptions, identity: Identity) -> Arc<Self> {
        Arc::new(Self {
            options,
            identity,
            upstreams: Mutex::default(),
            caught_up: watch::Sender::new(false),
            serves_stored: watch::Sender::new(false),
            stop: watch::Sender::new(false),
            asking: tokio::sync::Mutex::default(),
        })
    }

    /// Waits until the projections reach the positions that the upstream had at the first connection.
    pub(crate) async fn wait_until_caught_up(&self) {
        // The sender lives as long as the replica.
        let _ = self.caught_up.subscribe().wait_for(|caught_up| *caught_up).await;
    }

    /// Waits until [`Replica::is_readable`] holds.
    pub(crate) async fn wait_until_readable(&self) {
        let mut serves_stored = self.serves_stored.subscribe();
        tokio::select! {
            () = self.wait_until_caught_up() => {}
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

    /// Returns the error if an upstream was rejected because it has another cluster ID or history.
    pub(crate) fn refused(&self) -> Option<String> {
        self.upstreams.lock().refused.clone()
    }

    /// Returns whether a greeting comes from the database whose log this replica stores.
    pub(super) fn is_own_cluster(&self, hello: &Hello) -> bool {
        hello.cluster == self.identity.cluster.to_string() && hello.shards == self.identity.shards
    }

    /// Whether an upstream is connected.
    pub(crate) fn is_connected(&self) -> bool {
        self.upstreams.lock().connected.is_some()
    }

    /// Returns the address of the connected upstream, or else all configured addresses.
    pub(crate) fn upstream_address(&self) -> String {
        self.upstreams.lock().connected.clone().unwrap_or_else(|| self.options.nodes.join(", "))
    }

    /// Returns the address of the writable node, if known.
    pub(crate) fn writer(&self) -> Option<String> {
        self.upstreams.lock().writer.clone()
    }

    /// Returns the error (25006) for attempting the write `command` on a replica.
    pub(crate) fn refusal(&self, command: &str) -> SqlError {
        let message = format!("cannot execute {command} in a read-only transaction");
        let error = SqlError::new(SqlState::READ_ONLY_SQL_TRANSACTION, message);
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
        let barrier = self.ask_for_positions(BARRIER, deadline).await?;
        if barrier.iter().any(|(shard, position)| position.index() < applied.get(shard).index()) {
            return Err(self.unknown_position());
        }
        Ok(barrier)
    }

    /// Like [`Replica::barrier`], but covers every change with a timestamp up to now, acknowledged or not.
    pub(crate) async fn instant_barrier(&self, deadline: Duration) -> Result<Positions> {
        self.ask_for_positions(INSTANT_BARRIER, deadline).await
    }

    /// Like [`Replica::barrier`], but returns a revision of the roles and views.
    pub(crate) async fn catalog_barrier(&self, deadline: Duration) -> Result<u64> {
        self.ask(CATALOG_BARRIER, deadline).await.ok_or_else(|| self.unknown_position())
    }

    async fn ask_for_positions(&self, barrier: &str, deadline: Duration) -> Result<Positions> {
        let positions = self.ask(barrier, deadline).await;
        // In a diverged history, the same positions belong to other entries.
        positions.filter(|_| self.refused().is_none()).ok_or_else(|| self.unknown_position())
    }

    fn unknown_position(&self) -> SqlError {
        let error = error!(
            CANNOT_CONNECT_NOW,
            "read replica cannot determine the latest position: \
             no upstream is reachable that has its history"
        )
        .with_hint("Read with rotabase.consistency = session, or from another node.");
        match self.refused() {
            Some(reason) => error.with_detail(format!("The replica has rejected {reason}.")),
            None => error,
        }
    }

    async fn ask<T: FromStr>(&self, barrier: &str, deadline: Duration) -> Option<T> {
        timeout(deadline, self.ask_in_turn(barrier, deadline)).await.ok()?
    }

    /// Asks the upstreams in turn, starting with the connected one. Each gets an equal share of `deadline`.
    async fn ask_in_turn<T: FromStr>(&self, barrier: &str, deadline: Duration) -> Option<T> {
        let share = deadline / u32::try_from(self.options.nodes.len()).ok()?.max(1);
        let mut asking = self.asking.lock().await;
        // The connection is put back only after a response, so that a cancelled request discards one that hangs.
        let mut cached = asking.take();
        let connected = self.upstreams.lock().connected.clone();
        let first = connected.or_else(|| cached.as_ref().map(|(node, _)| node.clone()));
        let others = self.options.nodes.iter().filter(|node| first.as_ref() != Some(*node));
        for node in first.iter().chain(others) {
            let open = cached.take_if(|(address, _)| address == node);
            let request = async {
                if let Some((_, upstream)) = open
                    && let Ok(value) = upstream.show::<T>(barrier).await
                {
                    return Some((upstream, value));
                }
                let upstream = self.connect_to_own_cluster(node).await?;
                let value = upstream.show::<T>(barrier).await.ok()?;
                Some((upstream, value))
            };
            if let Ok(Some((upstream, value))) = timeout(share, request).await {
                *asking = Some((node.clone(), upstream));
                return Some(value);
            }
        }
        None
    }

    /// Connects to an upstream, unless it serves another database, whose positions mean nothing here.
    async fn connect_to_own_cluster(&self, node: &str) -> Option<Upstream> {
        // Only a stream has the cluster ID, and it needs its own connection. That one is opened second, so a server that
        // is replaced in between breaks the first.
        let upstream = Upstream::connect(node, &self.options).await.ok()?;
        let after = self.upstreams.lock().resumed_at.clone();
        let hello = Upstream::hello_of(node, &self.options, &after).await.ok()?;
        self.is_own_cluster(&hello).then_some(upstream)
    }

    /// Signals the replication task to stop.
    pub(crate) fn stop(&self) {
        self.stop.send_replace(true);
    }
}
