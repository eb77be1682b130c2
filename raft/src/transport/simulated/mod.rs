//! The simulation's in-process transport. It delays, drops, duplicates and reorders messages as its
//! [`NetworkConditions`] specify.
//!
//! It gives the same guarantees as the real network. A stream of appends and the requests to one node arrive in order,
//! or their connection breaks and everything in flight on it is lost. Single Raft messages may arrive in any order,
//! twice or never. A crashed node does not respond, and messages in flight to it do not reach it after a restart. Two
//! nodes communicate only if each regards the other as a member, and if the sender has the receiver's address. A removed
//! node is notified of its removal.
//!
//! The real network rejects a leader whose append contradicts a committed entry. No simulated fault may cause that, so
//! here it is a panic.

mod stream;

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use openraft::base::BoxFuture;
use openraft::errors::{RPCError, RaftError, Timeout};
use openraft::network::{RPCOption, RPCTypes};
use openraft::raft::{TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse};
use parking_lot::Mutex;
use rotabase_engine::position::ShardId;
use rotabase_engine::schedule::Schedule;
use tokio::sync::{mpsc, watch};
use uuid::Uuid;

use crate::cluster::{AdminRequest, AdminResponse, ClusterNetwork, DATA_SPACE};
use crate::encoding::{decode, encode};
use crate::net::handshake::PROTOCOL_VERSION;
use crate::net::{AdminHandler, Members, Traffic};
use crate::remote::deciding_shard;
use crate::replica::log::ReplicaLog;
use crate::replica::type_config::{NodeId, ReplicaId, TypeConfig};
use crate::transport::{
    AppendFuture, AppendRequest, AppendRequests, CallError, CallFailure, CallFuture, Replica,
    Route, Service, Session, StreamFuture, Transport, VoteKind, unreachable,
};

/// The time without a response after which a connection breaks.
const RESPONSE_TIMEOUT: Duration = Duration::from_secs(2);

/// The simulation's control over message delivery and the tasks that handle messages.
pub trait NetworkConditions: Debug + Send + Sync + 'static {
    /// Returns the delay of each copy of a message. An empty list means that it is lost.
    fn fate(&self, from: NodeId, to: NodeId) -> Vec<Duration>;

    /// Returns whether the link from `from` to `to` appears to be up.
    fn is_open(&self, from: NodeId, to: NodeId) -> bool;

    /// Spawns a task that belongs to `node_id`.
    fn start(&self, node_id: NodeId, task: BoxFuture<'static, ()>);

    /// Reports that a replica granted a vote in `term`. `shard` includes the network space.
    fn promised(&self, replica: ReplicaId, shard: (u8, ShardId), term: u64);

    /// Reports that the next message from `_from` to `_to` orders a data shard to commit a write.
    fn before_decision(&self, _from: NodeId, _to: NodeId, _shard: ShardId) {}
}

/// A simulated network of nodes in one process.
#[derive(Debug)]
pub struct SimulatedNetwork {
    conditions: Arc<dyn NetworkConditions>,
    state: Mutex<NetworkState>,
}

#[derive(Default)]
struct NetworkState {
    nodes: BTreeMap<NodeId, Attached>,
    replicas: BTreeMap<(u8, ShardId, ReplicaId), (NodeId, Replica)>,
    connections: BTreeMap<(NodeId, NodeId), Arc<Connection>>,
}

impl Debug for NetworkState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("NetworkState")
            .field("replicas", &self.replicas.len())
            .finish_non_exhaustive()
    }
}

/// The network state of a running node.
struct Attached {
    services: BTreeMap<u8, Arc<dyn Service>>,
    guests: Option<Arc<dyn AdminHandler>>,
    members: Members,
    /// The logs with which the appends to the node's replicas are compared.
    logs: BTreeMap<(u8, ShardId, ReplicaId), ReplicaLog>,
    /// The highest assigned node id that this node knows of.
    last: NodeId,
    removal_notice: watch::Sender<bool>,
    /// Becomes `true` when the node crashes.
    died: watch::Sender<bool>,
}

/// A connection that carries one node's requests to another.
struct Connection {
    sessions: Mutex<BTreeMap<u8, Arc<dyn Session>>>,
    last_arrival: Mutex<tokio::time::Instant>,
    broken: watch::Sender<bool>,
}

impl SimulatedNetwork {
    /// Creates a network without nodes.
    pub fn new(conditions: Arc<dyn NetworkConditions>) -> Arc<Self> {
        Arc::new(Self { conditions, state: Mutex::default() })
    }

    /// Attaches a node and returns its endpoint. `identity` is its cluster ID and number of data shards.
    pub fn attach(
        self: &Arc<Self>,
        node_id: NodeId,
        identity: (Uuid, u16),
    ) -> Arc<dyn ClusterNetwork> {
        let attached = Attached {
            services: BTreeMap::new(),
            guests: None,
            members: Members::new(),
            logs: BTreeMap::new(),
            last: NodeId(0),
            removal_notice: watch::Sender::new(false),
            died: watch::Sender::new(false),
        };
        self.state.lock().nodes.insert(node_id, attached);
        Arc::new(Attachment { network: Arc::clone(self), node_id, identity, space: 0 })
    }

    /// Detaches a crashed node. It can be attached again.
    pub fn remove(&self, node_id: NodeId) {
        let died = {
            let mut state = self.state.lock();
            state.replicas.retain(|_, (host, _)| *host != node_id);
            state.nodes.remove(&node_id)
        };
        self.break_connections(|from, to| from == node_id || to == node_id);
        if let Some(attached) = died {
            attached.died.send_replace(true);
        }
    }

    /// Sends an admin request directly to a node. Call it from a task of that node.
    pub async fn ask_as_guest(
        &self,
        node_id: NodeId,
        request: &AdminRequest,
    ) -> Result<AdminResponse, String> {
        let guests = self.with(node_id, |attached| attached.guests.clone()).flatten();
        let guests = guests.ok_or_else(|| "no response".to_owned())?;
        let response = guests.respond(encode(request), PROTOCOL_VERSION).await;
        decode::<Result<AdminResponse, String>>(&response).map_err(|error| error.to_string())?
    }

    fn with<R>(&self, node_id: NodeId, work: impl FnOnce(&mut Attached) -> R) -> Option<R> {
        self.state.lock().nodes.get_mut(&node_id).map(work)
    }

    /// Breaks the connections whose client and server satisfy `ends`.
    fn break_connections(&self, ends: impl Fn(NodeId, NodeId) -> bool) {
        let ended: Vec<_> = self
            .state
            .lock()
            .connections
            .extract_if(.., |(from, to), _| ends(*from, *to))
            .collect();
        for (_, connection) in &ended {
            connection.broken.send_replace(true);
        }
    }

    fn break_connection(&self, from: NodeId, to: NodeId) {
        self.break_connections(|one, other| (one, other) == (from, to));
    }

    fn replica(&self, (space, from): (u8, NodeId), route: &Route) -> Option<Replica> {
        if !self.admits(from, route.node_address.id) {
            return None;
        }
        let state = self.state.lock();
        state.replicas.get(&(space, route.shard, route.to)).map(|(_, replica)| replica.clone())
    }

    /// Returns whether the member lists of two nodes allow a connection. Notifies a removed sender of its removal.
    fn admits(&self, from: NodeId, to: NodeId) -> bool {
        let state = self.state.lock();
        let (Some(here), Some(there)) = (state.nodes.get(&from), state.nodes.get(&to)) else {
            return false;
        };
        if here.members.get(&to).is_none_or(|address| there.members.get(&to) != Some(address)) {
            return false;
        }
        let admitted = there.members.contains_key(&from) || there.last < to;
        if !admitted && there.last >= from {
            here.removal_notice
                .send_if_modified(|is_notified| !std::mem::replace(is_notified, true));
        }
        admitted
    }

    /// Returns the node that listens at an address. Each node's member list has its own address.
    fn node_at(&self, address: &str) -> Option<NodeId> {
        let state = self.state.lock();
        let mut nodes = state.nodes.iter();
        let found = nodes.find(|(id, node)| node.members.get(id).is_some_and(|it| it == address));
        found.map(|(id, _)| *id)
    }

    /// Returns a watch that fires when the node's current run crashes.
    fn life(&self, node_id: NodeId) -> Option<watch::Receiver<bool>> {
        self.with(node_id, |attached| attached.died.subscribe())
    }
}

/// One node's endpoint of the simulated network.
#[derive(Clone, Debug)]
struct Attachment {
    network: Arc<SimulatedNetwork>,
    node_id: NodeId,
    /// The cluster ID and the number of data shards.
    identity: (Uuid, u16),
    /// The network space, which selects the control node or the data node.
    space: u8,
}

impl Attachment {
    fn fate(&self, to: NodeId) -> Vec<Duration> {
        self.network.conditions.fate(self.node_id, to)
    }

    fn replica(&self, route: &Route) -> Option<Replica> {
        self.network.replica((self.space, self.node_id), route)
    }

    /// Panics if an append that has just arrived contradicts a committed entry of its receiver.
    fn check_append(&self, route: &Route, request: &AppendRequest) {
        let (to, key) = (route.node_address.id, (self.space, route.shard, route.to));
        let log = self.network.with(to, |attached| attached.logs.get(&key).cloned()).flatten();
        if let Some(index) = log.and_then(|log| log.contradicted_by(request)) {
            panic!(
                "an append of node {} contradicts committed entry {} of shard {}/{} on node {to}",
                self.node_id, index.0, self.space, route.shard
            );
        }
    }

    /// Sends a Raft RPC to a replica, subject to simulated delay, loss and duplication.
    fn ask<Q, A, E, F>(
        &self,
        (what, route): (RPCTypes, Route),
        request: Q,
        option: RPCOption,
        ask: impl Fn(Replica, Q) -> F + Clone + Send + 'static,
    ) -> BoxFuture<'static, Result<A, CallError>>
    where
        Q: Clone + Send + 'static,
        A: Send + 'static,
        E: std::fmt::Display + Send,
        F: Future<Output = Result<A, E>> + Send,
    {
        let here = self.clone();
        Box::pin(async move {
            let to = route.node_address.id;
            let ttl = option.soft_ttl();
            let (reply, mut responses) = mpsc::channel(4);

            for delay in here.fate(to) {
                let there = here.clone();
                let reply = reply.clone();
                let route = route.clone();
                let request = request.clone();
                let ask = ask.clone();
                let task = async move {
                    tokio::time::sleep(delay).await;
                    let Some(replica) = there.replica(&route) else { return };
                    let response = ask(replica, request).await;
                    let response = response.map_err(|error| unreachable(&error.to_string()));

                    let back = there.network.conditions.fate(to, there.node_id);
                    if let Some(delay) = back.first() {
                        tokio::time::sleep(*delay).await;
                        // Only the first response is used.
                        let _ = reply.try_send(response);
                    }
                };
                here.network.conditions.start(to, Box::pin(task));
            }

            // `reply` keeps the channel open during the wait, so a lost message takes the full timeout.
            let response = tokio::time::timeout(ttl, responses.recv()).await;
            drop(reply);
            response.ok().flatten().unwrap_or_else(|| {
                let id = route.from;
                let target = route.to;
                Err(RPCError::Timeout(Timeout { action: what, id, target, timeout: ttl }))
            })
        })
    }

    fn connection(&self, to: NodeId) -> Option<Arc<Connection>> {
        let open = || {
            Arc::new(Connection {
                sessions: Mutex::default(),
                last_arrival: Mutex::new(tokio::time::Instant::now()),
                broken: watch::Sender::new(false),
            })
        };
        let mut state = self.network.state.lock();
        let service = state.nodes.get(&to)?.services.get(&self.space)?.clone();
        let connection = state.connections.entry((self.node_id, to)).or_insert_with(open).clone();
        drop(state);
        let session = || Arc::from(service.open());
        connection.sessions.lock().entry(self.space).or_insert_with(session);
        Some(connection)
    }
}

impl ClusterNetwork for Attachment {
    fn space(&self, number: u8) -> Arc<dyn Transport> {
        Arc::new(Self { space: number, ..self.clone() })
    }

    fn set_members(&self, members: Members) {
        let here = self.node_id;
        let joining = self.network.with(here, |attached| {
            attached.members.clone_from(&members);
            attached.last < here
        });
        let stays = |other: &NodeId| members.contains_key(other);
        self.network.break_connections(|from, to| {
            (from == here && !stays(&to)) || (to == here && !stays(&from) && joining != Some(true))
        });
    }

    fn admitted_up_to(&self, node_id: NodeId) {
        self.network.with(self.node_id, |attached| attached.last = attached.last.max(node_id));
    }

    fn removal_notice(&self) -> watch::Receiver<bool> {
        let subscribe = |attached: &mut Attached| attached.removal_notice.subscribe();
        self.network.with(self.node_id, subscribe).expect("the requesting node is running")
    }

    fn identity(&self) -> (Uuid, u16) {
        self.identity
    }

    fn reaches(&self, node_id: NodeId) -> bool {
        Transport::reaches(self, node_id)
    }

    fn ask(&self, address: String, request: Bytes) -> BoxFuture<'static, Option<Bytes>> {
        let Self { network, node_id: from, .. } = self.clone();
        Box::pin(async move {
            let to = network.node_at(&address)?;
            let there = *network.conditions.fate(from, to).first()?;
            let back = *network.conditions.fate(to, from).first()?;

            tokio::time::sleep(there).await;
            let guests = network.with(to, |attached| attached.guests.clone())??;
            let response = guests.respond(request, PROTOCOL_VERSION).await;
            tokio::time::sleep(back).await;
            Some(response)
        })
    }

    fn traffic(&self) -> Arc<Traffic> {
        Arc::default()
    }

    fn set_admin_handler(&self, guests: Arc<dyn AdminHandler>) {
        self.network.with(self.node_id, |attached| attached.guests = Some(guests));
    }

    fn stop(&self) -> BoxFuture<'static, ()> {
        let (network, node_id) = (Arc::clone(&self.network), self.node_id);
        Box::pin(async move { network.remove(node_id) })
    }
}

impl Transport for Attachment {
    fn host(&self, shard: ShardId, replica: ReplicaId, raft: Replica) {
        let hosted = (self.node_id, raft);
        self.network.state.lock().replicas.insert((self.space, shard, replica), hosted);
    }

    fn guard(&self, shard: ShardId, replica: ReplicaId, log: ReplicaLog) {
        let key = (self.space, shard, replica);
        self.network.with(self.node_id, |attached| attached.logs.insert(key, log));
    }

    fn leave(&self, shard: ShardId, replica: ReplicaId) {
        let key = (self.space, shard, replica);
        self.network.with(self.node_id, |attached| attached.logs.remove(&key));
        self.network.state.lock().replicas.remove(&(self.space, shard, replica));
    }

    fn serve(&self, service: Arc<dyn Service>) {
        self.network.with(self.node_id, |attached| attached.services.insert(self.space, service));
    }

    fn reaches(&self, node_id: NodeId) -> bool {
        let serves = |attached: &mut Attached| attached.services.contains_key(&self.space);
        let conditions = &self.network.conditions;
        conditions.is_open(self.node_id, node_id)
            && conditions.is_open(node_id, self.node_id)
            && self.network.admits(self.node_id, node_id)
            && self.network.with(node_id, serves).unwrap_or(false)
    }

    fn call(&self, node_id: NodeId, request: Bytes) -> CallFuture {
        let connection = if Transport::reaches(self, node_id) {
            self.connection(node_id)
        } else {
            // A failed send breaks the connection, which releases the peer's session.
            self.network.break_connection(self.node_id, node_id);
            None
        };
        let Some(connection) = connection else {
            return Box::pin(futures::future::ready(Err(CallFailure::Unsent)));
        };

        if self.space == DATA_SPACE
            && let Some(shard) = deciding_shard::<Schedule>(&request)
        {
            self.network.conditions.before_decision(self.node_id, node_id, shard);
        }

        let (reply, mut response) = mpsc::channel(1);
        let mut broken = connection.broken.subscribe();
        let delay = self.fate(node_id).into_iter().next();
        let arrives = delay.map(|delay| {
            let mut last = connection.last_arrival.lock();
            // Make arrival times strictly increasing, which preserves the send order.
            *last = (*last + Duration::from_nanos(1)).max(tokio::time::Instant::now() + delay);
            *last
        });

        let session = connection.sessions.lock().get(&self.space).map(Arc::downgrade);
        let there = self.clone();
        let mut ended = connection.broken.subscribe();
        if let Some(arrives) = arrives {
            let from = self.node_id;
            let task = async move {
                tokio::time::sleep_until(arrives).await;

                // The weak reference lets a broken connection drop its session despite in-flight requests.
                let session = session.and_then(|session| session.upgrade());
                let Some(response) = session.map(|session| session.call(request)) else { return };
                let response = response.expect("a node sends only valid requests");
                let bytes = tokio::select! { biased;
                    bytes = response => bytes,
                    _ = ended.wait_for(|ended| *ended) => return,
                };

                match there.network.conditions.fate(node_id, from).first() {
                    Some(delay) => {
                        tokio::time::sleep(*delay).await;
                        // The requester may have gone.
                        let _ = reply.try_send(bytes);
                    }
                    None => there.network.break_connection(from, node_id),
                }
            };
            self.network.conditions.start(node_id, Box::pin(task));
        } else {
            let from = self.node_id;
            self.network.conditions.start(
                from,
                Box::pin(async move {
                    tokio::time::sleep(RESPONSE_TIMEOUT / 4).await;
                    there.network.break_connection(from, node_id);
                }),
            );
        }

        Box::pin(async move {
            tokio::select! { biased;
                response = response.recv() => response.ok_or(CallFailure::Lost),
                _ = broken.wait_for(|broken| *broken) => Err(CallFailure::Lost),
            }
        })
    }

    fn append(&self, route: Route, request: AppendRequest, option: RPCOption) -> AppendFuture {
        let (here, what) = (self.clone(), (RPCTypes::AppendEntries, route.clone()));
        self.ask(what, request, option, move |replica, request| {
            here.check_append(&route, &request);
            async move {
                replica.append_entries(request).await.map(|response| response.map_err(Into::into))
            }
        })
    }

    fn stream_append(&self, route: Route, requests: AppendRequests) -> StreamFuture {
        Box::pin(self.clone().stream(route, requests))
    }

    fn vote(
        &self,
        route: Route,
        kind: VoteKind,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> BoxFuture<'static, Result<VoteResponse<TypeConfig>, CallError>> {
        let (conditions, to) = (Arc::clone(&self.network.conditions), route.to);
        let shard = (self.space, route.shard);
        self.ask((RPCTypes::Vote, route), request, option, move |replica, request| {
            let conditions = Arc::clone(&conditions);
            async move {
                if kind == VoteKind::PreVote {
                    return replica.pre_vote(request).await;
                }
                let term = request.vote.leader_id.term;
                let response = replica.vote(request).await?;
                if response.vote_granted {
                    conditions.promised(to, shard, term);
                }
                Ok::<_, RaftError<TypeConfig>>(response)
            }
        })
    }

    fn transfer_leader(
        &self,
        route: Route,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> BoxFuture<'static, Result<TransferLeaderResponse<TypeConfig>, CallError>> {
        self.ask(
            (RPCTypes::TransferLeader, route),
            request,
            option,
            |replica, request| async move { replica.handle_transfer_leader(request).await },
        )
    }
}
