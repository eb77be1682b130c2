//! Opens a data directory as a cluster member, bootstrapping or joining the cluster first if necessary.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::db::{Db, DbOptions, DiskReserve};
use rotabase_engine::log::{Identity, LogOptions};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_queries::error::{Result, SqlError, SqlState, bail, error};
use rotabase_raft::cluster::{
    AdminRequest, AdminResponse, Admission, BOOTSTRAP_NODE, Cluster, ClusterNetwork as _,
    ClusterOptions, ClusterStatus, ask, ask_time, has_catalog, join, known_members,
};
use rotabase_raft::config::Timing;
use rotabase_raft::net::{self, Members, Network};
use rotabase_raft::type_config::{NodeAddress, NodeId};
use rotabase_raft::{DirectoryStore, NodeConfig, is_read_replica, names_other_nodes};
use tokio::net::TcpListener;
use tokio::time::Instant;

use super::keyed::missing_key;
use super::options::PeerOptions;
use super::start_checks::{
    check_can_join, check_not_cloned, missing_database, warn_of_loopback_name,
};
use crate::node::creation::NewStore;
use crate::node::sqlstate::utc;
use crate::node::{DatabaseConfig, FailurePolicy, LOG_DIRECTORY, open_log};

/// The subdirectory of a data directory that stores the cluster state (the system shard).
pub const CLUSTER_DIRECTORY: &str = "cluster";

/// The delay before a failed join request is retried.
const JOIN_PAUSE: Duration = Duration::from_millis(500);

/// How long a node at a member's address waits for the seed to notice that member's failure.
const DISCONNECT_TIMEOUT: Duration = Duration::from_secs(5);

/// The size in bytes of each of the system shard's caches and its write buffer. The shard holds little data.
const CONTROL_BYTES: usize = 2 << 20;

/// Returns whether the data directory belongs to a cluster member.
pub fn is_member(data: &Path) -> bool {
    Db::exists(&data.join(CLUSTER_DIRECTORY))
}

/// Returns the configuration for opening a node without contacting any peers.
pub(crate) fn single_node_config(store: &DirectoryStore, data: &Path) -> Result<NodeConfig> {
    let config = NodeConfig::default();
    if !is_member(data) {
        return Ok(config);
    }
    // A member opened offline is only inspected, and must not lead any shard.
    let id = store.node_id().map_err(SqlError::from)?.unwrap_or(BOOTSTRAP_NODE);
    Ok(NodeConfig {
        node_address: NodeAddress { id, address: String::new() },
        joins: true,
        ..config
    })
}

/// A node whose stores are open, and whose system shard has not started. The shard's first write raises the directory's
/// format, so every check that can refuse the start must precede it.
pub(crate) struct UnstartedMember {
    pub(crate) store: Arc<DirectoryStore>,
    /// The store of the system shard, unless this is the node's first start as a member.
    control: Option<Arc<DirectoryStore>>,
    admission: Admission,
    peer: PeerOptions,
    listener: TcpListener,
    address: String,
}

/// Opens the stores of a member, or of a database that is to bootstrap a cluster. A node without a log joins first.
pub(crate) async fn open(
    config: &DatabaseConfig,
    reserve: &Arc<DiskReserve>,
    failures: &FailurePolicy,
    peer: &PeerOptions,
) -> Result<UnstartedMember> {
    if config.replica.is_some() {
        bail!(INVALID_PARAMETER_VALUE, "a read replica cannot be a cluster member");
    }

    let listener = TcpListener::bind(&peer.address)
        .await
        .map_err(|error| error!(IO_ERROR, "could not listen on {}: {error}", peer.address))?;
    let address = advertised_address(&peer.address, &listener);
    warn_of_loopback_name(&address, &listener);

    let (store, admission) = open_data(config, reserve, failures, peer, &address).await?;
    let control = is_member(&config.path).then(|| open_control_as(&config.path, failures, None));
    let control = control.transpose()?;
    Ok(UnstartedMember { store, control, admission, peer: peer.clone(), listener, address })
}

impl UnstartedMember {
    /// Returns whether this is the first node of a cluster that has no other.
    pub(crate) fn is_only_member(&self) -> Result<bool> {
        match &self.control {
            _ if self.admission.node_id != BOOTSTRAP_NODE => Ok(false),
            None => Ok(true),
            Some(control) => {
                Ok(!names_other_nodes(control.log_store(), BOOTSTRAP_NODE)
                    .map_err(control_error)?)
            }
        }
    }

    /// Returns whether the cluster's system shard has the roles and views, so that this node's file is only a copy.
    pub(crate) fn is_catalog_logged(&self) -> Result<bool> {
        match &self.control {
            _ if self.admission.node_id != BOOTSTRAP_NODE => Ok(true),
            None => Ok(false),
            Some(control) => has_catalog(control).map_err(control_error),
        }
    }

    /// Closes the system shard's store and the peer port.
    pub(crate) fn close(self) {
        if let Some(control) = self.control {
            control.close();
        }
    }

    /// Starts the system shard, and bootstraps the cluster if necessary. `applied` has the newest entries that the
    /// projections have applied.
    pub(crate) async fn start(
        self,
        config: &DatabaseConfig,
        reserve: &Arc<DiskReserve>,
        failures: &FailurePolicy,
        applied: &[(ShardId, LogIndex)],
    ) -> Result<Cluster> {
        let Self { store, control, admission, peer, listener, address } = self;
        let Admission { cluster, shards, node_id, members, level } = admission;
        let control = match control {
            Some(control) => control,
            None => {
                store_new_key(&config.path, &peer, node_id)?;
                let open = |create| open_control_as(&config.path, failures, create);
                let identity = Identity { cluster, shards: 1 };
                NewStore::SystemShard.create(&config.path, identity, open).await?
            }
        };

        let identity = net::Identity { cluster, shards, node_id };
        check_not_cloned(&config.path, &control, &identity, &address, &*peer.security).await?;

        // After a crash, only the projections may show that these entries are committed. A leader with another history
        // could overwrite them in the log, while their rows stay visible.
        store.record_committed(applied).await?;

        let (control_log, data_log) = (control.shard_log(), store.shard_log());
        let network =
            Network::start_member(&identity, listener, peer.security, &control_log, &data_log)?;
        network.raise_level(level);
        network.set_disk_reserve(Arc::clone(reserve));

        let options = ClusterOptions {
            node_address: NodeAddress { id: node_id, address },
            members: members.into_iter().collect(),
            timing: Timing::RoundTrip(config.peer_round_trip_ms),
            clock_offset_max: config.clock_offset_max,
        };
        let clock = Arc::clone(&config.clock);
        let random = Arc::clone(&config.random);
        let system = Arc::clone(&control);
        let cluster = Cluster::open(options, Arc::new(network), system, clock, random).await;
        let cluster = cluster.map_err(control_error)?;
        cluster.watch_disks(&[&store, &control]);

        if let Some(seed) = peer.join {
            cluster.set_seed(seed);
        }
        Ok(cluster)
    }
}

/// Converts a failure of the system shard. It must not count as corruption, which would start a repair of the other log.
fn control_error(error: impl ToString) -> SqlError {
    SqlError::new(SqlState::IO_ERROR, error.to_string())
}

/// Writes the generated key of a node that bootstraps a cluster. A node that a cluster has admitted needs that cluster's.
fn store_new_key(data: &Path, peer: &PeerOptions, node_id: NodeId) -> Result<()> {
    match &peer.new_key {
        Some(key) if node_id == BOOTSTRAP_NODE => {
            let path = key.store_in(data).map_err(|error| {
                let message = format!("could not write the cluster key to \"{}\"", data.display());
                SqlError::from_file_error(&message, &error)
            })?;
            tracing::info!("wrote the key of the new cluster to \"{}\"", path.display());
            Ok(())
        }
        Some(_) if !peer.security.is_keyless() => Err(missing_key(data, &peer.address)),
        _ => Ok(()),
    }
}

/// Returns the address to advertise to peers. Port 0 is replaced by the port that the OS assigned.
fn advertised_address(address: &str, listener: &TcpListener) -> String {
    match (address.rsplit_once(':'), listener.local_addr()) {
        (Some((host, "0")), Ok(bound)) => format!("{host}:{}", bound.port()),
        _ => address.to_owned(),
    }
}

/// Opens the log, or creates that of a joining node. Returns it with this node's identity in the cluster.
async fn open_data(
    config: &DatabaseConfig,
    reserve: &Arc<DiskReserve>,
    failures: &FailurePolicy,
    peer: &PeerOptions,
    address: &str,
) -> Result<(Arc<DirectoryStore>, Admission)> {
    let open = |create| open_log(config, reserve, failures, create);
    if !Db::exists(&config.path.join(LOG_DIRECTORY)) {
        let Some(seed) = &peer.join else { return Err(missing_database(&config.path)) };
        check_can_join(&config.path)?;
        let admission = ask_to_join(config, peer, seed, address).await?;
        let identity = Identity { cluster: admission.cluster, shards: admission.shards };
        let log = NewStore::of_member(admission.node_id, config.node_type.unwrap_or_default());
        return Ok((log.create(&config.path, identity, open).await?, admission));
    }

    let store = open(None)?;
    let node_id = store.node_id().map_err(SqlError::from)?.unwrap_or(BOOTSTRAP_NODE);

    check_cluster_state(&store, &config.path, node_id)?;
    if peer.join.is_some() && node_id == BOOTSTRAP_NODE && !is_member(&config.path) {
        let data = config.path.display();
        let message = format!("data directory \"{data}\" already contains a database");
        return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message).with_hint(
            "Start the node without --join to serve this database, as after `rotabase recover` or \
             a restore. The directory may hold the only copy of its data, so do not delete it. \
             To add a node to another cluster, pass a new directory with --data.",
        ));
    }

    let Identity { cluster, shards } = store.log_store().identity();
    Ok((store, Admission { cluster, shards, node_id, members: Vec::new(), level: 0 }))
}

/// Fails if a member has lost its system shard. A new one would lack the node's vote, and node 1 would found the cluster
/// a second time.
fn check_cluster_state(store: &DirectoryStore, data: &Path, node_id: NodeId) -> Result<()> {
    let log = store.log_store();
    if is_member(data) || is_read_replica(log)? || !names_other_nodes(log, node_id)? {
        return Ok(());
    }
    let missing = data.join(CLUSTER_DIRECTORY);
    Err(error!(
        OBJECT_NOT_IN_PREREQUISITE_STATE,
        "the cluster state in \"{}\" is missing",
        missing.display()
    )
    .with_detail(format!("The log belongs to node {node_id} of a cluster with other members."))
    .with_hint(format!(
        "If its disk is not mounted, mount it. Otherwise, if the other nodes have a quorum without \
         this one, join with a new data directory, and then run \
         `rotabase cluster remove {node_id}`. If the cluster has lost its quorum for good, use \
         `rotabase recover`."
    )))
}

/// Requests admission from `seed`, retrying until it accepts or rejects this node.
async fn ask_to_join(
    config: &DatabaseConfig,
    peer: &PeerOptions,
    seed: &str,
    address: &str,
) -> Result<Admission> {
    let token = config.random.next_u64();
    let node_type = config.node_type.unwrap_or_default();
    let mut may_join = false;

    loop {
        match ask_time(seed, &*peer.security).await {
            Ok(there) => check_clock(config, seed, there)?,
            // The join request below reports the connection error.
            Err(error) => tracing::debug!(seed, %error, "could not read the seed node's clock"),
        }

        let asked = async {
            if !may_join {
                check_replacement(peer, seed, address).await?;
                may_join = true;
            }
            join(seed, &*peer.security, address.to_owned(), token, node_type).await
        };
        match asked.await {
            Ok(admission) => {
                let node = admission.node_id.0;
                tracing::info!(node, seed, "admitted to the cluster");
                return Ok(admission);
            }
            Err(error) if error.kind() == ErrorKind::Other => {
                bail!(CANNOT_CONNECT_NOW, "{seed} rejected this node's join request: {error}");
            }
            Err(error) => tracing::info!(seed, %error, "could not send the join request"),
        }

        tokio::time::sleep(JOIN_PAUSE).await;
    }
}

/// Fails if the local clock differs from the seed's by more than `clock_offset_max`, because this node would record
/// wrong timestamps.
fn check_clock(config: &DatabaseConfig, seed: &str, there: Option<i64>) -> Result<()> {
    let (here, Some(there)) = (config.clock.now_microseconds(), there) else { return Ok(()) };
    if u128::from(here.abs_diff(there)) <= config.clock_offset_max.as_micros() {
        return Ok(());
    }
    let (here, there) = (utc(here), utc(there));
    let seconds = config.clock_offset_max.as_secs();
    Err(error!(
        CANNOT_CONNECT_NOW,
        "cannot join the cluster: this node's clock reads {here}, \
             but the clock of {seed} reads {there}"
    )
    .with_hint(format!(
        "Synchronize the clocks. They may differ by at most {seconds} seconds (clock_offset_max)."
    )))
}

/// Checks that this node may replace the members that have its `address`. They must be down, and every shard must have a
/// quorum without them.
async fn check_replacement(peer: &PeerOptions, seed: &str, address: &str) -> io::Result<()> {
    let until = Instant::now() + DISCONNECT_TIMEOUT;
    loop {
        let answer = ask(seed, &*peer.security, &AdminRequest::Status).await?;
        let Ok(AdminResponse::Status(status)) = answer else { return Ok(()) };
        let replaced =
            || status.members.iter().filter(|it| it.address == address).map(|it| it.node_id);

        let Some(refusal) = replaced().find_map(|node| replacement_refusal(&status, node)) else {
            for node in replaced() {
                tracing::warn!(
                    "replacing node {node}, whose data is not in this directory; the cluster removes it once its votes have moved"
                );
            }
            return Ok(());
        };
        if Instant::now() >= until {
            return Err(io::Error::other(format!("{address} is the address of {refusal}")));
        }
        tokio::time::sleep(JOIN_PAUSE).await;
    }
}

fn replacement_refusal(status: &ClusterStatus, node: NodeId) -> Option<String> {
    if status.is_connected(node) {
        return Some(format!(
            "node {node}, which is running. Give this node its own --peer address"
        ));
    }
    status.shard_depending_on(node).map(|_| {
        format!(
            "node {node}, whose data is not in this directory, and without which a shard has no \
             quorum. If its disk is not mounted, mount it. Otherwise start the other nodes, \
             or use `rotabase recover` if they are lost too"
        )
    })
}

/// Returns the members that a stopped node last knew, its cluster ID and its own id.
pub(super) fn others(data: &Path) -> Result<(Members, uuid::Uuid, NodeId)> {
    // The store is only read.
    let store = open_control_as(data, &FailurePolicy::poison(), None)?;
    let members = known_members(&store).map_err(SqlError::from)?;
    let here = store.node_id().map_err(SqlError::from)?.unwrap_or(BOOTSTRAP_NODE);
    let cluster = store.log_store().identity().cluster;
    store.shard_log().shutdown();
    Ok((members, cluster, here))
}

/// Opens the system shard's storage, or creates it with the identity `create`.
pub(super) fn open_control_as(
    data: &Path,
    failures: &FailurePolicy,
    create: Option<Identity>,
) -> Result<Arc<DirectoryStore>> {
    let path = data.join(CLUSTER_DIRECTORY);
    let db = DbOptions {
        logs_warnings: failures.may_abort(),
        cache_bytes: CONTROL_BYTES,
        write_buffer_bytes: CONTROL_BYTES,
        ..DbOptions::default()
    };
    let options = LogOptions { create, db, ..LogOptions::default() };
    let store = DirectoryStore::open(&path, &options, failures.on_fatal())?;
    Ok(store.with_aggregate_bytes(CONTROL_BYTES))
}
