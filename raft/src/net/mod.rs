//! The TCP transport between nodes, which multiplexes the messages of all shards over a few connections.
//!
//! ```text
//! replica, node ──▶ Space ──▶ Link ──▶ Outbox ──▶ one frame ══ TCP, TLS ══▶ host ──▶ replica, service
//! ```
//!
//! Each node opens two connections to every peer: one for heartbeats and votes, and one for data. A response returns on
//! its request's connection. The writer sends all queued messages as one frame ([`outbox`]), so the heartbeats of many
//! shards need few packets. The control node and the data node share the network, each in its own [`space`]. This
//! module does not interpret statements or log entries.
//!
//! # Guarantees
//!
//! - Input is untrusted. Lengths are limited and frames have checksums ([`frame`]). An undecodable message closes the
//!   connection and never panics. The [`handshake`] rejects non-members and nodes of other clusters.
//! - Members whose logs differ reject each other, and an outdated data directory stops ([`crate::trust`]).
//! - Every queue is bounded, and every call returns on a timeout or a lost connection.
//! - The requests on one connection are delivered in order and at most once.

pub(crate) mod cluster_network;
mod connect_failures;
mod findings;
pub mod frame;
#[cfg(any(fuzzing, clippy))]
pub mod fuzzing;
pub mod handshake;
pub mod host;
mod link;
mod message;
pub mod outbox;
mod owner;
mod peer_versions;
mod resolver;
mod space;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::sync::atomic::{AtomicU32, AtomicU64, Ordering};
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use bytes::Bytes;
use openraft::base::BoxFuture;
use parking_lot::{Mutex, RwLock};
use rotabase_engine::db::{DiskReserve, StoreError};
use rotabase_engine::position::ShardId;
use rotabase_engine::supervision::{Supervisor, supervised};
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};
use tokio::net::{TcpListener, TcpStream};
use tokio::sync::watch;
use tokio::task::JoinHandle;
use uuid::Uuid;

use self::frame::kind;
pub use self::handshake::VersionConflict;
use self::handshake::{HANDSHAKE_TIMEOUT, Hello, Purpose, Rejection, Versions};
use self::link::{Link, OpenConnection};
use self::message::Address;
pub use self::owner::socket_owner;
use self::peer_versions::{PeerVersions, VersionConflicts};
pub use self::resolver::{Resolved, Resolver};
use crate::metrics::add;
use crate::replica::type_config::{NodeId, ReplicaId};
use crate::storage::shard_log::ShardLog;
use crate::transport::{PendingReads, Replica, Service};
use crate::trust::Trust;

/// The advertised address of each cluster member.
pub type Members = BTreeMap<NodeId, String>;

/// A connection, encrypted or not.
pub type Connection = Box<dyn Duplex>;

/// A bidirectional byte stream.
pub trait Duplex: AsyncRead + AsyncWrite + Send + Unpin {}

impl<T: AsyncRead + AsyncWrite + Send + Unpin> Duplex for T {}

/// Wraps TCP connections in TLS, if the nodes have a cluster key or certificates.
pub trait Security: Debug + Send + Sync + 'static {
    /// Secures an outgoing connection to `address`.
    fn client(
        &self,
        socket: TcpStream,
        address: &str,
    ) -> BoxFuture<'static, io::Result<Connection>>;

    /// Secures an incoming connection.
    fn server(&self, socket: TcpStream) -> BoxFuture<'static, io::Result<Connection>>;

    /// Returns whether this is a server that requires no credentials of its peers. Its cluster changes only with the
    /// consent of [`crate::cluster::Cluster::set_keyless_check`].
    fn is_keyless(&self) -> bool {
        false
    }
}

/// Unencrypted connections, for trusted networks.
#[derive(Clone, Copy, Debug)]
pub struct Plain;

impl Security for Plain {
    fn client(&self, socket: TcpStream, _: &str) -> BoxFuture<'static, io::Result<Connection>> {
        Box::pin(async move { Ok::<Connection, _>(Box::new(socket)) })
    }

    fn server(&self, socket: TcpStream) -> BoxFuture<'static, io::Result<Connection>> {
        Box::pin(async move { Ok::<Connection, _>(Box::new(socket)) })
    }
}

/// The handler for guests: clients that connect without a member identity, such as joining nodes and administrators.
pub trait AdminHandler: Debug + Send + Sync + 'static {
    /// Handles an encoded request and returns the encoded response. `version` is the guest's protocol version.
    fn respond(&self, request: Bytes, version: u16) -> BoxFuture<'static, Bytes>;
}

/// The identity that a node presents in handshakes.
#[derive(Clone, Debug)]
pub struct Identity {
    /// The cluster ID.
    pub cluster: Uuid,
    /// The number of data shards.
    pub shards: u16,
    /// The node's id.
    pub node_id: NodeId,
}

/// Counters of a node's outgoing peer traffic, including responses.
#[derive(Debug, Default)]
pub struct Traffic {
    /// The number of messages of all kinds.
    pub messages: AtomicU64,
    /// The number of frames, each of which carries one or more messages.
    pub frames: AtomicU64,
    /// The total size of the frames, in bytes.
    pub bytes: AtomicU64,
}

impl Traffic {
    fn count(&self, messages: usize, bytes: usize) {
        self.frames.fetch_add(1, Ordering::Relaxed);
        add(&self.messages, messages);
        add(&self.bytes, bytes);
    }
}

/// This node's endpoint of the cluster network. It runs until [`Network::stop`], even if dropped.
#[derive(Clone, Debug)]
pub struct Network {
    shared: Arc<NetworkState>,
    accepting: Arc<Mutex<Option<JoinHandle<()>>>>,
}

struct NetworkState {
    cluster: Uuid,
    shards: u16,
    node_id: NodeId,
    versions: Versions,
    peer_versions: PeerVersions,
    version_conflicts: VersionConflicts,
    trust: Trust,
    supervisor: Supervisor,
    security: Arc<dyn Security>,
    resolver: Resolver,
    members: RwLock<Members>,
    replicas: RwLock<BTreeMap<(u8, ShardId, ReplicaId), Replica>>,
    services: RwLock<BTreeMap<u8, Arc<dyn Service>>>,
    guests: OnceLock<Arc<dyn AdminHandler>>,
    /// The disk space that this node keeps free.
    reserve: OnceLock<Arc<DiskReserve>>,
    links: Mutex<BTreeMap<(NodeId, Purpose), Arc<Link>>>,
    traffic: Arc<Traffic>,
    pending_reads: PendingReads,
    /// The highest node id known to have been assigned.
    last: AtomicU32,
    /// Whether a peer has reported that this node was removed.
    removal_notice: watch::Sender<bool>,
    stop: watch::Sender<bool>,
}

impl Debug for NetworkState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Network")
            .field("machine", &self.node_id)
            .field("members", &*self.members.read())
            .finish_non_exhaustive()
    }
}

impl Network {
    /// Starts accepting connections on `listener`.
    pub fn start(identity: &Identity, listener: TcpListener, security: Arc<dyn Security>) -> Self {
        Self::start_with_versions(Versions::SUPPORTED, identity, listener, security)
    }

    /// Like [`Network::start`], but supports only the given protocol versions.
    pub fn start_with_versions(
        versions: Versions,
        identity: &Identity,
        listener: TcpListener,
        security: Arc<dyn Security>,
    ) -> Self {
        Self::listen(Arc::new(NetworkState::new(versions, identity, security)), listener)
    }

    /// Like [`Network::start`], for a member with the logs of its system shard and its data shards. It compares them with
    /// those of its peers. The system shard's log also stores its knowledge of the peers and of its own directory.
    pub fn start_member(
        identity: &Identity,
        listener: TcpListener,
        security: Arc<dyn Security>,
        control: &Arc<ShardLog>,
        data: &Arc<ShardLog>,
    ) -> Result<Self, StoreError> {
        let trust = Trust::of_member(identity.node_id, control, data)?;
        let state = NetworkState::new(Versions::SUPPORTED, identity, security);
        let shared = Arc::new(NetworkState { trust, ..state });
        shared.peer_versions.keep_in(control)?;
        shared.trust.load_rollback(&shared, control)?;
        shared.trust.load_outdated(&shared, control)?;
        Ok(Self::listen(shared, listener))
    }

    fn listen(shared: Arc<NetworkState>, listener: TcpListener) -> Self {
        let accepting = tokio::spawn(supervised(host::accept(Arc::clone(&shared), listener)));
        Self { shared, accepting: Arc::new(Mutex::new(Some(accepting))) }
    }

    /// Makes the node reject replicated data entries once half of the disk reserve is used. Leaders resend them later.
    /// Only the first call has an effect.
    pub fn set_disk_reserve(&self, reserve: Arc<DiskReserve>) {
        let _ = self.shared.reserve.set(reserve);
    }

    /// Sends an admin request over a guest connection. Returns `None` if there is no response.
    pub async fn ask(&self, address: &str, request: &[u8]) -> Option<Bytes> {
        let security = &*self.shared.security;
        ask_through(&self.shared.resolver, address, security, request, HANDSHAKE_TIMEOUT).await.ok()
    }

    /// Returns the highest protocol version that all members support. Messages and events of later versions must not
    /// be used yet. It is at least the [raised level](crate::cluster::ClusterNetwork::raise_level). Beyond that,
    /// a disconnected member counts with its last version, and one that never connected with the oldest.
    pub fn level(&self) -> u16 {
        self.shared.level()
    }

    /// Stops listening, closes all connections and releases the hosted replicas.
    pub async fn stop(&self) {
        self.shared.stop.send_replace(true);
        let accepting = self.accepting.lock().take();
        if let Some(accepting) = accepting {
            // It does not matter how the task ended.
            let _ = accepting.await;
        }
        // A node that failed to open has left its started replicas here, and they keep the log open.
        self.shared.replicas.write().clear();
        self.shared.trust.replica_logs.write().clear();
        self.shared.trust.logs.close().await;
    }
}

/// Sends one request over a new guest connection, and returns the response. `deadline` starts once the address is resolved.
pub async fn ask_as_guest(
    address: &str,
    security: &dyn Security,
    request: &[u8],
    deadline: Duration,
) -> io::Result<Bytes> {
    ask_through(&Resolver::default(), address, security, request, deadline).await
}

async fn ask_through(
    resolver: &Resolver,
    address: &str,
    security: &dyn Security,
    request: &[u8],
    deadline: Duration,
) -> io::Result<Bytes> {
    let target = resolver.resolve(address).await?;
    let dial = || async { security.client(target.connect().await?, address).await };
    tokio::time::timeout(deadline, ask_over(dial, request)).await?
}

/// Sends one request as a guest, over a connection from `dial`.
async fn ask_over<D: Future<Output = io::Result<Connection>>>(
    dial: impl Fn() -> D,
    request: &[u8],
) -> io::Result<Bytes> {
    let (from, to) = (NodeId::default(), NodeId::default());
    let hello = Hello { cluster: Uuid::nil(), shards: 0, from, to, purpose: Purpose::Guest };
    let (mut connection, _) = handshake::introduce(dial, &hello, Versions::SUPPORTED).await?;

    connection.write_all(&frame::single(kind::CALL, request)).await?;
    connection.flush().await?;

    let body = frame::read(&mut connection, frame::FRAME_BYTES_MAX).await?;
    match frame::messages(&body)?.as_slice() {
        [message] if message.kind == kind::RESPONSE => Ok(body.slice_ref(message.payload)),
        _ => Err(io::ErrorKind::InvalidData.into()),
    }
}

impl NetworkState {
    fn new(versions: Versions, identity: &Identity, security: Arc<dyn Security>) -> Self {
        Self {
            cluster: identity.cluster,
            shards: identity.shards,
            node_id: identity.node_id,
            versions,
            peer_versions: PeerVersions::default(),
            version_conflicts: VersionConflicts::default(),
            trust: Trust::new(identity.node_id),
            supervisor: Supervisor::current(),
            security,
            resolver: Resolver::default(),
            members: RwLock::default(),
            replicas: RwLock::default(),
            services: RwLock::default(),
            guests: OnceLock::new(),
            reserve: OnceLock::new(),
            links: Mutex::default(),
            traffic: Arc::default(),
            pending_reads: PendingReads::default(),
            last: AtomicU32::new(0),
            removal_notice: watch::Sender::new(false),
            stop: watch::Sender::new(false),
        }
    }

    /// Returns whether the disk is too full to accept replicated entries.
    fn is_spent(&self) -> bool {
        self.reserve.get().is_some_and(|reserve| reserve.is_half_used())
    }

    fn address_of(&self, node_id: NodeId) -> Option<String> {
        self.members.read().get(&node_id).cloned()
    }

    async fn secure(&self, socket: TcpStream) -> io::Result<Connection> {
        tokio::time::timeout(HANDSHAKE_TIMEOUT, self.security.server(socket)).await?
    }

    /// Returns the reason to reject a connection, if there is one.
    fn examine(&self, hello: &Hello, version: u16) -> Option<Rejection> {
        if hello.purpose == Purpose::Guest {
            return None;
        }

        let here = self.node_id;
        let from = hello.from;
        let ours = self.cluster;
        let theirs = hello.cluster;

        // The members are set before `last`, so a node that is being admitted never counts as removed.
        let last = self.last.load(Ordering::Acquire);
        let mut removed = false;
        let reason = if theirs != ours {
            format!("this node belongs to cluster {ours}, not {theirs}")
        } else if hello.shards != self.shards {
            format!("the cluster has {} shards, not {}", self.shards, hello.shards)
        } else if hello.to != here {
            format!("this is node {here}, not {}", hello.to)
        } else if let Some(exclusion) = self.trust.exclusion() {
            exclusion.to_string()
        } else if version < self.peer_versions.level() {
            format!(
                "the cluster uses protocol version {}, not {version}",
                self.peer_versions.level()
            )
        } else if !self.hears(from) {
            // A higher id may belong to a new member whose admission has not replicated here yet.
            removed = from.0 <= last;
            format!("node {from} is not a member of the cluster")
        } else {
            return None;
        };

        Some(Rejection { removed, reason })
    }

    fn level(&self) -> u16 {
        let Versions { oldest, newest } = self.versions;
        let recorded = self.peer_versions.level();
        if recorded >= newest {
            return recorded;
        }

        let members: Vec<NodeId> = self.members.read().keys().copied().collect();
        let others = members.into_iter().filter(|node_id| *node_id != self.node_id);
        let version_of =
            |node_id| self.peer_versions.by(node_id).unwrap_or(oldest).clamp(oldest, newest);
        others.map(version_of).min().unwrap_or(newest).max(recorded)
    }

    fn is_member(&self, node_id: NodeId) -> bool {
        self.members.read().contains_key(&node_id)
    }

    /// Returns whether to accept messages from a node of this cluster. Until this node has applied its own admission,
    /// its member list is incomplete, so it accepts all.
    fn hears(&self, node_id: NodeId) -> bool {
        self.is_member(node_id) || self.last.load(Ordering::Acquire) < self.node_id.0
    }

    fn link(self: &Arc<Self>, node_id: NodeId, purpose: Purpose) -> Option<Arc<Link>> {
        if node_id == self.node_id || !self.is_member(node_id) {
            return None;
        }
        let mut links = self.links.lock();
        if self.trust.is_excluded() {
            return None;
        }

        let start = || Link::start(node_id, purpose, self);
        Some(Arc::clone(links.entry((node_id, purpose)).or_insert_with(start)))
    }

    /// Starts the missing links to the other members.
    fn link_members(self: &Arc<Self>) {
        let members: Vec<NodeId> = self.members.read().keys().copied().collect();
        for node_id in members {
            for purpose in [Purpose::Control, Purpose::Data] {
                self.link(node_id, purpose);
            }
        }
    }

    /// Replaces the selected links to a peer, which closes their connections.
    fn restart_links(self: &Arc<Self>, peer: NodeId, is_selected: impl Fn(&Link) -> bool) {
        for purpose in [Purpose::Control, Purpose::Data] {
            let link = self.link(peer, purpose);
            if link.is_some_and(|link| is_selected(&link)) {
                let removed = self.links.lock().remove(&(peer, purpose));
                if let Some(link) = removed {
                    link.end();
                }
                self.link(peer, purpose);
            }
        }
    }

    fn live(self: &Arc<Self>, node_id: NodeId, purpose: Purpose) -> Option<Arc<OpenConnection>> {
        self.link(node_id, purpose)?.live()
    }

    fn replica(&self, address: Address) -> Option<Replica> {
        let Address { space, shard, to } = address;
        self.replicas.read().get(&(space, shard, to)).cloned()
    }

    /// Notifies the local services that a peer's process has exited.
    fn lost(&self, node_id: NodeId) {
        self.all_services().iter().for_each(|service| service.lost(node_id));
    }

    /// Notifies the local services that a peer is connected, for the first time or again.
    fn found(&self, node_id: NodeId, is_again: bool) {
        for service in self.all_services() {
            service.found(node_id);
            if is_again {
                service.found_again();
            }
        }
    }

    fn all_services(&self) -> Vec<Arc<dyn Service>> {
        self.services.read().values().map(Arc::clone).collect()
    }

    /// Returns whether any local service knows `node_id` as the leader of a shard.
    fn leads(&self, node_id: NodeId) -> bool {
        self.all_services().iter().any(|service| service.is_led_by(node_id))
    }

    fn service(&self, space: u8) -> Option<Arc<dyn Service>> {
        self.services.read().get(&space).cloned()
    }
}
