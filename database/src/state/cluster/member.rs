//! Opens a data directory as a cluster member, bootstrapping or joining the cluster first if necessary.

use std::io::{self, ErrorKind};
use std::path::Path;
use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::db::{Db, DbOptions, DiskReserve};
use rotabase_engine::log::{Identity, LogOptions};
use rotabase_queries::error::{Result, SqlError, SqlState, bail, error};
use rotabase_raft::cluster::{
    AdminRequest, AdminResponse, Admission, BOOTSTRAP_NODE, Cluster, ClusterOptions, ClusterStatus,
    ask, ask_time, join, known_members,
};
use rotabase_raft::config::Timing;
use rotabase_raft::net::{self, Members, Network};
use rotabase_raft::type_config::{NodeAddress, NodeId};
use rotabase_raft::{DirectoryStore, NodeConfig, is_read_replica, names_other_nodes};
use tokio::net::TcpListener;
use tokio::time::Instant;

use super::options::PeerOptions;
use super::start_checks::{check_can_join, check_not_cloned, warn_of_loopback_name};
use crate::state::node::creation::NewStore;
use crate::state::node::{DatabaseConfig, FailurePolicy, LOG_DIRECTORY, open_log};
use crate::state::sqlstate::utc;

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

/// Opens the node's log and its cluster membership. Bootstraps or joins a cluster if the node is not yet a member.
pub(crate) async fn open(
    config: &DatabaseConfig,
    reserve: &Arc<DiskReserve>,
    failures: &FailurePolicy,
    peer: &PeerOptions,
) -> Result<(Arc<DirectoryStore>, Cluster)> {
    if config.replica.is_some() {
        bail!(INVALID_PARAMETER_VALUE, "a read replica cannot be a cluster member");
    }

    let listener = TcpListener::bind(&peer.address)
        .await
        .map_err(|error| error!(IO_ERROR, "could not listen on {}: {error}", peer.address))?;
    let address = advertised_address(&peer.address, &listener);
    warn_of_loopback_name(&address, &listener);

    let (store, admission) = open_data(config, reserve, failures, peer, &address).await?;
    let Admission { cluster, shards, node_id, members, level } = admission;
    let control = open_control(&config.path, failures, cluster).await?;

    let identity = net::Identity { cluster, shards, node_id };
    check_not_cloned(&config.path, &control, &identity, &address, &*peer.security).await?;

    let (security, control_log) = (Arc::clone(&peer.security), control.shard_log());
    let network =
        Network::start_member(&identity, listener, security, &control_log, &store.shard_log())?;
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
    let cluster = cluster.map_err(|error| SqlError::new(SqlState::IO_ERROR, error.to_string()))?;
    cluster.watch_disks(&[&store, &control]);

    if let Some(seed) = &peer.join {
        cluster.set_seed(seed.clone());
    }

    if store.began_empty().map_err(SqlError::from)? {
        // A node that began without events may be a member of another cluster that was started without its
        // disk mounted. Watch for that cluster's attempts to reach it.
        cluster.watch_address_conflicts().await;
    }
    Ok((store, cluster))
}

/// Returns the address to advertise to peers. Port 0 is replaced by the port that the OS assigned.
fn advertised_address(address: &str, listener: &TcpListener) -> String {
    match (address.rsplit_once(':'), listener.local_addr()) {
        (Some((host, "0")), Ok(bound)) => format!("{host}:{}", bound.port()),
        _ => address.to_owned(),
    }
}

/// Opens or creates the log, and returns it with this node's identity in the cluster.
async fn open_data(
    config: &DatabaseConfig,
    reserve: &Arc<DiskReserve>,
    failures: &FailurePolicy,
    peer: &PeerOptions,
    address: &str,
) -> Result<(Arc<DirectoryStore>, Admission)> {
    let open = |create| open_log(config, reserve, failures, create);
    let exists = Db::exists(&config.path.join(LOG_DIRECTORY));
    if let (false, Some(seed)) = (exists, &peer.join) {
        check_can_join(&config.path)?;
        let admission = ask_to_join(config, peer, seed, address).await?;
        let identity = Identity { cluster: admission.cluster, shards: admission.shards };
        let log = NewStore::of_member(admission.node_id, config.node_type.unwrap_or_default());
        return Ok((log.create(&config.path, identity, open).await?, admission));
    }

    let store = if exists {
        open(None)?
    } else {
        NewStore::Database.create(&config.path, config.identity_of_new(), open).await?
    };
    let node_id = store.node_id().map_err(SqlError::from)?.unwrap_or(BOOTSTRAP_NODE);

    check_cluster_state(&store, &config.path, node_id)?;
    if exists && peer.join.is_some() && node_id == BOOTSTRAP_NODE && !is_member(&config.path) {
        let data = config.path.display();
        let message = format!("data directory \"{data}\" already contains a database");
        return Err(SqlError::new(SqlState::INVALID_PARAMETER_VALUE, message).with_hint(
            "Start the node without --join to serve this database, as after `rotabase recover` or \
             a restore. The directory may hold the only copy of its data, so do not delete it. \
             To add a node to another cluster, pass a new directory with --data.",
        ));
    }

    // `rotabase init` and a start without a peer address leave log entries, but only events make a directory a database
    // that is worth serving at another member's address.
    let bootstraps = node_id == BOOTSTRAP_NODE && !is_member(&config.path);
    if bootstraps && store.log_store().newest_event_time()?.is_none() {
        store.record_bootstrap().await.map_err(SqlError::from)?;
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
        "If its disk is not mounted, mount it. Otherwise join with a new data directory, and then \
         run `rotabase cluster remove {node_id}`. If the cluster has lost its quorum for good, \
         use `rotabase recover`."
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
    Err(SqlError::new(
        SqlState::CANNOT_CONNECT_NOW,
        format!(
            "cannot join the cluster: this node's clock reads {here}, \
             but the clock of {seed} reads {there}"
        ),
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

/// Opens the system shard's storage, creating it if necessary.
async fn open_control(
    data: &Path,
    failures: &FailurePolicy,
    cluster: uuid::Uuid,
) -> Result<Arc<DirectoryStore>> {
    let open = |create| open_control_as(data, failures, create);
    if is_member(data) {
        return open(None);
    }
    NewStore::SystemShard.create(data, Identity { cluster, shards: 1 }, open).await
}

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
