//! Cluster membership, voter placement and leader balancing.
//!
//! ```text
//! rotabase start --join ──guest──▶ any member ──Admit──▶ control node, one shard on all members
//!                                                            │ events
//!                  network ◀── members ── view ◀─────────────┘
//!                  manager ◀── state ─────┘        each shard's leader: learners, voters, even leaders
//! ```
//!
//! Each member runs two [`Node`]s. The data node holds the database's shards. The control node holds one shard, the
//! system shard, whose only aggregate is the cluster state ([`control`]). The system shard is replicated like any
//! other. Every member applies its events ([`view`]), so it knows its peers immediately after a restart. It
//! learns of the changes that it has missed through [`discovery`].
//!
//! A full node stores every shard, as a voter if the placement ([`voter_placement`]) assigns it one and otherwise as a
//! learner. Its projections therefore read only local logs. A write node stores the system shard, and only those data
//! shards in which it votes. It learns about the others from their leaders' announcements.
//!
//! This module is independent of the data's domain.

mod address_book;
mod admin;
mod catalog;
pub mod control;
mod current_state;
mod discovery;
mod disk_watch;
pub(crate) mod early_election;
mod exclusion;
pub mod fitness;
mod health_poll;
mod keyless;
pub(crate) mod leader_affinity;
mod log_repair;
mod logged_rows;
mod managed_node;
mod manager;
mod membership_step;
mod removal;
mod replacement;
mod report;
pub(crate) mod resume_replication;
mod transfer;
pub(crate) mod transfer_backoff;
mod view;
pub mod voter_placement;

use std::sync::{Arc, Once, OnceLock};
use std::time::Duration;

use futures::FutureExt as _;
use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::Metadata;
use rotabase_engine::env::{Clock, Random};
use rotabase_engine::feed::Feed;
use tokio::sync::watch;
use tokio::task::JoinHandle;

use self::address_book::{AddressBook, MemberList};
pub use self::admin::{
    AdminRequest, AdminResponse, Admission, ClusterStatus, MemberStatus, ask, ask_time, ask_within,
    join,
};
pub use self::catalog::{
    CatalogReader, CatalogRecord, CatalogReservation, has_catalog, replay_catalog,
};
use self::control::{ClusterId, ClusterState, Command, Control, Member};
pub use self::discovery::KnownMembers;
use self::disk_watch::DiskWatch;
use self::fitness::LeaderFitness;
use self::health_poll::Conditions;
pub use self::log_repair::{RepairSource, known_members};
pub use self::logged_rows::LoggedRows;
use self::managed_node::ManagedNode;
use self::view::View;
use self::voter_placement::{Placement, Voters};
use crate::error::{NodeError, WriteError};
pub use crate::net::cluster_network::ClusterNetwork;
use crate::net::{AdminHandler, Members, Traffic};
use crate::node::{Environment, Node, NodeConfig};
use crate::replica::config::Timing;
use crate::replica::type_config::{NodeAddress, NodeId};
use crate::request::Request;
use crate::runtime;
use crate::storage::directory::DirectoryStore;
use crate::transport::Transport;

/// The id of the node that bootstraps a cluster. All other nodes join it.
pub const BOOTSTRAP_NODE: NodeId = NodeId(1);

/// The network space of the data node. A space is a number that tags messages, so that the data node and the control
/// node can share connections.
pub const DATA_SPACE: u8 = 0;

/// The network space that carries the control node's messages.
pub const CONTROL_SPACE: u8 = 1;

/// The interval at which leaders reconcile their shards' memberships.
const TEND_INTERVAL: Duration = Duration::from_millis(200);

/// The consequences of removal, as logged by a removed node.
const REMOVED: &str = "it rejects writes and its data is no longer updated";

/// The timeout of a command to the system shard.
const DEADLINE: Duration = Duration::from_secs(10);

/// The settings of this node as a cluster member.
#[derive(Clone, Debug)]
pub struct ClusterOptions {
    /// This node's id and advertised address.
    pub node_address: NodeAddress,
    /// The members reported at join time. They are used until the system shard has replicated to this node.
    pub members: Members,
    /// Raft's heartbeat and election timeouts.
    pub timing: Timing,
    /// The maximum tolerated clock offset between members.
    pub clock_offset_max: Duration,
}

/// A handle to this node's cluster membership. Cloning it is cheap.
#[derive(Clone, Debug)]
pub struct Cluster {
    inner: Arc<Inner>,
}

#[derive(Debug)]
struct Inner {
    node_address: NodeAddress,
    network: Arc<dyn ClusterNetwork>,
    control: Node<Control>,
    view: Arc<View>,
    addresses: Mutex<AddressBook>,
    /// The address of a node that knows the members, even if all those in `addresses` have changed.
    seed: OnceLock<String>,
    clone_warning: Once,
    /// Another address at which a peer reaches this node's number. It is cleared when a peer reaches this node at its
    /// own. It is no proof of a clone, because a connection can outlast a move, and two addresses can lead to one process.
    other_address: Mutex<Option<String>>,
    /// This node's clock and disk health relative to its peers. `conditions` holds their last reports.
    fitness: Arc<LeaderFitness>,
    conditions: Mutex<Conditions>,
    disks: DiskWatch,
    /// The data node, once it is open.
    data: Mutex<Option<Arc<dyn ManagedNode>>>,
    tasks: Mutex<Vec<JoinHandle<()>>>,
    /// Whether this node was removed from the cluster.
    removed: watch::Sender<bool>,
    keyless_check: OnceLock<keyless::KeylessCheck>,
    reporter: OnceLock<report::Reporter>,
    stop: watch::Sender<bool>,
}

impl Cluster {
    /// Opens the control node and starts applying its events. On its first start, the first node bootstraps the
    /// cluster.
    pub async fn open(
        options: ClusterOptions,
        network: Arc<dyn ClusterNetwork>,
        store: Arc<DirectoryStore>,
        clock: Arc<dyn Clock>,
        random: Arc<dyn Random>,
    ) -> Result<Self, NodeError> {
        let ClusterOptions { node_address, members, timing, clock_offset_max } = options;
        let fitness = LeaderFitness::new(Arc::clone(&clock), clock_offset_max);
        let addresses = AddressBook::new(node_address.clone(), members);
        network.set_members(addresses.members());

        let config = NodeConfig {
            node_address: node_address.clone(),
            networked: true,
            joins: node_address.id != BOOTSTRAP_NODE,
            timing,
            feed_bytes: 1 << 20,
            clock_offset_max,
            fitness: Some(Arc::clone(&fitness)),
            ..NodeConfig::default()
        };
        let token = random.next_u64();
        let transport = network.space(CONTROL_SPACE);
        let control = Node::open(config, Environment { store, transport, clock, random }).await?;

        let inner = Arc::new(Inner {
            view: View::open(&control).await?,
            addresses: Mutex::new(addresses),
            seed: OnceLock::new(),
            clone_warning: Once::new(),
            other_address: Mutex::default(),
            node_address,
            network,
            control,
            fitness,
            conditions: Mutex::default(),
            disks: DiskWatch::default(),
            data: Mutex::default(),
            tasks: Mutex::default(),
            removed: watch::Sender::new(false),
            keyless_check: OnceLock::new(),
            reporter: OnceLock::new(),
            stop: watch::Sender::new(false),
        });
        let cluster = Self { inner };

        cluster.inner.apply_members();
        if cluster.state().members.len() > 1 || cluster.inner.node_address.id != BOOTSTRAP_NODE {
            cluster.inner.fitness.wait_for_others();
        }

        let comparing = runtime::spawn(Arc::clone(&cluster.inner).compare());
        cluster.inner.tasks.lock().push(comparing);
        let following = runtime::spawn(Arc::clone(&cluster.inner).follow());
        cluster.inner.tasks.lock().push(following);
        let discovering = runtime::spawn(Arc::clone(&cluster.inner).discover());
        cluster.inner.tasks.lock().push(discovering);

        if cluster.inner.node_address.id == BOOTSTRAP_NODE && cluster.state().members.is_empty() {
            let address = cluster.inner.node_address.address.clone();
            let admit = Command::Admit(Member { address, token });
            cluster.execute(admit).await.map_err(|error| NodeError::Config(error.to_string()))?;
        }

        let admin_handler: Arc<dyn AdminHandler> =
            Arc::new(admin::AdminService { cluster: Arc::downgrade(&cluster.inner) });
        cluster.inner.network.set_admin_handler(admin_handler);
        Ok(cluster)
    }

    /// Returns the transport for the data node.
    pub fn transport(&self) -> Arc<dyn Transport> {
        self.inner.network.space(DATA_SPACE)
    }

    /// Returns the configuration with which to open the data node.
    pub fn node_config(&self) -> NodeConfig {
        NodeConfig {
            node_address: self.inner.node_address.clone(),
            networked: true,
            joins: self.inner.node_address.id != BOOTSTRAP_NODE,
            timing: self.inner.control.inner.config.timing,
            clock_offset_max: self.inner.fitness.clock().offset_max(),
            fitness: Some(Arc::clone(&self.inner.fitness)),
            ..NodeConfig::default()
        }
    }

    /// Returns this node's clock and disk health relative to its peers.
    pub fn fitness(&self) -> &LeaderFitness {
        &self.inner.fitness
    }

    /// Starts managing the membership and leadership of the data node's shards. A founder without a catalog admits no
    /// node before this call.
    pub fn reconcile<D: Domain>(&self, node: &Node<D>) {
        *self.inner.data.lock() = Some(Arc::new(node.clone()));
        let tending = runtime::spawn(Arc::clone(&self.inner).reconcile());
        let retiring = runtime::spawn(Arc::clone(&self.inner).retire_replaced());
        self.inner.tasks.lock().extend([tending, retiring]);
    }

    /// Returns this node's id and address.
    pub fn node_address(&self) -> &NodeAddress {
        &self.inner.node_address
    }

    /// Returns the cluster state as applied on this node.
    pub fn state(&self) -> Arc<ClusterState> {
        self.inner.view.state()
    }

    /// Returns the feed of the system shard, from whose events the cluster state is built.
    pub fn feed(&self) -> Arc<dyn Feed> {
        self.inner.control.feed()
    }

    /// Returns a watch that fires when the cluster state may have changed.
    pub fn changes(&self) -> watch::Receiver<u64> {
        self.inner.view.changes()
    }

    /// Returns this node's outgoing traffic counters.
    pub fn traffic(&self) -> Arc<Traffic> {
        self.inner.network.traffic()
    }

    /// Returns whether a node is currently connected. The local node always is.
    pub fn reaches(&self, node_id: NodeId) -> bool {
        self.inner.reaches(node_id)
    }

    /// Returns whether this node was removed from the cluster. A removed node rejects writes and strong reads.
    pub fn is_removed(&self) -> bool {
        *self.inner.removed.borrow()
    }

    /// Executes a command in the system shard, and waits until this node has applied its events. If that wait times
    /// out, the call still succeeds, and [`Cluster::state`] shows the change later.
    pub async fn execute(&self, command: Command) -> Result<(), WriteError<Control>> {
        self.inner.execute(command).await
    }

    /// Returns the members and the status of every shard.
    pub fn status(&self) -> ClusterStatus {
        self.inner.status()
    }

    /// Transfers this node's leaderships to other nodes before a shutdown. Gives up after two seconds.
    pub async fn transfer_leadership(&self) {
        let relieve = self.inner.transfer_from(self.inner.node_address.id);
        // Shards that are not transferred in time elect a new leader after this node stops.
        let _ = tokio::time::timeout(Duration::from_secs(2), relieve).await;
    }

    /// Closes the control node and all connections. The data node must be closed first.
    pub async fn close(&self) {
        self.inner.stop.send_replace(true);
        let tasks = std::mem::take(&mut *self.inner.tasks.lock());
        for task in tasks {
            // A task's panic was already reported.
            let _ = task.await;
        }
        self.inner.control.shutdown().await;
        self.inner.network.stop().await;
    }
}

impl Inner {
    async fn execute(&self, command: Command) -> Result<(), WriteError<Control>> {
        let request = Request::new(ClusterId, command);
        let outcome = self.control.execute(vec![request], Metadata::default(), DEADLINE).await?;
        self.view.wait_for(&outcome.positions, DEADLINE).await;
        Ok(())
    }

    /// Updates the network's member list from the cluster state.
    fn apply_members(&self) {
        let state = self.view.state();
        self.network.raise_level(state.level);
        self.update_addresses(|book| book.take_local(MemberList::of(&state)));
    }

    fn reaches(&self, node_id: NodeId) -> bool {
        node_id == self.node_address.id || self.network.reaches(node_id)
    }

    fn address_of(&self, node_id: NodeId) -> Option<String> {
        self.addresses.lock().members().remove(&node_id)
    }

    /// Makes the data node announce its shards to all other members, if the cluster has write nodes.
    fn apply_write_nodes(&self, state: &ClusterState) {
        let Some(data) = self.data.lock().clone() else { return };
        if state.last < self.node_address.id {
            return;
        }

        let others = state.members.keys().copied().filter(|it| *it != self.node_address.id);
        data.announce_to(if state.write_nodes.is_empty() { Vec::new() } else { others.collect() });
    }

    /// Reacts to changes in the cluster state until the cluster is closed.
    async fn follow(self: Arc<Self>) {
        let mut stopped = self.stop.subscribe();
        let mut changes = self.view.changes();
        let mut removal_notice = self.network.removal_notice();
        loop {
            self.apply_members();
            let state = self.view.state();
            self.apply_write_nodes(&state);

            let own = state.members.get(&self.node_address.id);
            // A removed node rarely learns of its removal from the log, because leaders stop replicating to it.
            let gone = own.is_none() && state.last >= self.node_address.id;
            if (gone || *removal_notice.borrow_and_update()) && !self.removed.send_replace(true) {
                let node = self.node_address.id.0;
                tracing::error!(node, "this node was removed from the cluster: {REMOVED}");
            }

            let moved = own.is_some_and(|member| member.address != self.node_address.address);
            let announce = async {
                if moved {
                    let here =
                        Command::Move(self.node_address.id, self.node_address.address.clone());
                    if let Err(error) = self.execute(here).await {
                        tracing::warn!(%error, "could not announce this node's new address to the cluster");
                    }
                    // Give a committed address change time to replicate here before retrying.
                    tokio::time::sleep(Duration::from_secs(1)).await;
                } else {
                    std::future::pending::<()>().await;
                }
            };

            tokio::select! { biased;
                changed = changes.changed() => if changed.is_err() { return },
                changed = removal_notice.changed() => if changed.is_err() { return },
                () = announce => {}
                _ = stopped.wait_for(|stopped| *stopped) => return,
            }
        }
    }

    /// Returns the control node and the data node, each with the target voters of its shards.
    fn nodes<'s>(&self, state: &'s ClusterState) -> Vec<(Arc<dyn ManagedNode>, &'s [Voters])> {
        let control: Arc<dyn ManagedNode> = Arc::new(self.control.clone());
        let Placement { system, shards } = &state.placement;
        let data = self.data.lock().clone().map(|data| (data, shards.as_slice()));
        std::iter::once((control, std::slice::from_ref(system))).chain(data).collect()
    }

    /// Records the number of data shards in the cluster state, if it is unset and this node leads the system shard.
    async fn count_shards(&self, state: &ClusterState) {
        let leads = self.control.status().iter().all(|shard| shard.leading);
        if state.members.is_empty() || state.shards != 0 || !leads {
            return;
        }
        let (_, shards) = self.network.identity();
        if let Err(error) = self.execute(Command::CountShards(shards)).await {
            tracing::info!(%error, "could not record the number of shards");
        }
    }

    /// Makes the protocol version that all members support permanent, if it exceeds `raised`. The leader of the system
    /// shard stores it in the cluster state.
    async fn raise_level(&self, raised: &mut u16) {
        let Some(system) = self.control.status().pop() else { return };
        let level = self.control.protocol_level();
        // An outdated member list could lack a node of an older release.
        if level > *raised && system.leader.is_some() && self.refresh_view().await {
            self.apply_members();
            *raised = self.control.protocol_level();
            if *raised > self.view.state().level {
                tracing::info!(
                    version = *raised,
                    "raising the cluster's protocol version permanently"
                );
            }
            self.network.raise_level(*raised);
        }

        let state = self.view.state();
        if *raised > state.level
            && system.leading
            && let Err(error) = self.execute(Command::RaiseLevel(*raised, state.last)).await
        {
            tracing::info!(%error, "could not record the protocol version");
        }
    }

    /// Reconciles shard memberships and balances leaders until the cluster is closed.
    async fn reconcile(self: Arc<Self>) {
        let mut stopped = self.stop.subscribe();
        let mut raised = 0;
        loop {
            let state = self.view.state();
            let tending = async {
                let mut changed = false;
                self.yield_leaderships().await;
                self.count_shards(&state).await;
                self.raise_level(&mut raised).await;
                self.apply_write_nodes(&self.view.state());

                let confirm = || self.confirm_placement(&state).boxed();
                // Members of both types store the system shard.
                let write_nodes = [&Voters::new(), &state.write_nodes];
                for ((node, voters), write_nodes) in self.nodes(&state).into_iter().zip(write_nodes)
                {
                    if *self.removed.borrow() {
                        node.retire();
                    } else if !state.members.is_empty() {
                        changed |= node
                            .reconcile(&state, voters, write_nodes, &*self.network, &confirm)
                            .await;
                    }
                }

                // Balance leaders only once the voters have stopped changing.
                let unfit = self.unfit();
                if !changed {
                    for (node, voters) in self.nodes(&state) {
                        node.balance(voters, &unfit, &*self.network).await;
                    }
                }

                tokio::time::sleep(TEND_INTERVAL).await;
            };
            tokio::select! { biased;
                () = tending => {}
                _ = stopped.wait_for(|stopped| *stopped) => return,
            }
        }
    }

    /// Transfers the leaderships of `node_id` to other voters.
    async fn transfer_from(&self, node_id: NodeId) {
        for (node, _) in self.nodes(&self.view.state()) {
            node.transfer_from(node_id, &*self.network).await;
        }
    }
}
