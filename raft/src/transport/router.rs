//! An in-process transport, for a single node or a test cluster. Tests can cut the links between nodes.

use std::collections::{BTreeMap, BTreeSet};
use std::future::Future;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use bytes::Bytes;
use futures::StreamExt;
use openraft::base::BoxFuture;
use openraft::errors::{RPCError, Timeout};
use openraft::network::{RPCOption, RPCTypes};
use openraft::raft::{TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse};
use parking_lot::RwLock;
use rotabase_engine::position::ShardId;

use crate::replica::type_config::{NodeId, ReplicaId, TypeConfig};
use crate::transport::{
    AppendFuture, AppendRequest, AppendRequests, AppendResponses, CallError, CallFailure,
    CallFuture, Replica, Route, Service, Session, StreamFuture, Transport, VoteKind, unreachable,
};

/// An in-process network. Each node has an [`Attachment`] to it.
#[derive(Debug, Default)]
pub struct Router {
    state: RwLock<RouterState>,
}

#[derive(Default)]
struct RouterState {
    /// Whether each node's latest attachment is still usable.
    alive: BTreeMap<NodeId, Arc<AtomicBool>>,
    replicas: BTreeMap<(ShardId, ReplicaId), (NodeId, Replica)>,
    /// The request handler of each node.
    services: BTreeMap<NodeId, Arc<dyn Service>>,
    /// The open sessions, by client and server.
    sessions: BTreeMap<(NodeId, NodeId), Arc<dyn Session>>,
    /// The cut links, as pairs of sender and receiver.
    cut: BTreeSet<(NodeId, NodeId)>,
    /// The client and the server whose next request is dropped.
    dropping: Option<(NodeId, NodeId)>,
}

impl std::fmt::Debug for RouterState {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("RouterState")
            .field("replicas", &self.replicas.len())
            .field("cut", &self.cut)
            .finish_non_exhaustive()
    }
}

impl Router {
    /// Creates a network without nodes.
    pub fn new() -> Arc<Self> {
        Arc::default()
    }

    /// Attaches a node and returns its transport.
    pub fn attach(self: &Arc<Self>, node_id: NodeId) -> Arc<dyn Transport> {
        let alive = Arc::new(AtomicBool::new(true));
        self.state.write().alive.insert(node_id, Arc::clone(&alive));
        Arc::new(Attachment { router: Arc::clone(self), node_id, alive })
    }

    /// Cuts the link between two nodes in both directions.
    pub fn cut(&self, one: NodeId, other: NodeId) {
        self.cut_one_way(one, other);
        self.cut_one_way(other, one);
    }

    /// Drops all messages from `from` to `to`.
    pub fn cut_one_way(&self, from: NodeId, to: NodeId) {
        let mut state = self.state.write();
        state.cut.insert((from, to));
        // Losing either requests or responses ends a connection.
        let ended = [state.sessions.remove(&(from, to)), state.sessions.remove(&(to, from))];
        drop(state);
        drop(ended);
    }

    /// Drops the next request from `from` to `to`, and keeps their session open. Raft's messages are not affected.
    pub fn drop_next_request(&self, from: NodeId, to: NodeId) {
        self.state.write().dropping = Some((from, to));
    }

    /// Restores all links.
    pub fn heal(&self) {
        self.state.write().cut.clear();
    }

    /// Detaches a node as if it had crashed, and drops any messages that it still sends. It can be attached again.
    pub fn remove(&self, node_id: NodeId) {
        let mut state = self.state.write();
        state.replicas.retain(|_, (host, _)| *host != node_id);
        state.services.remove(&node_id);
        let ended: Vec<_> = state
            .sessions
            .extract_if(.., |(from, to), _| *from == node_id || *to == node_id)
            .collect();
        if let Some(alive) = state.alive.remove(&node_id) {
            alive.store(false, Ordering::Release);
        }
        drop(state);
        drop(ended);
    }

    fn is_cut(&self, from: NodeId, to: NodeId) -> bool {
        self.state.read().cut.contains(&(from, to))
    }
}

/// One node's endpoint of a [`Router`].
#[derive(Clone, Debug)]
struct Attachment {
    router: Arc<Router>,
    node_id: NodeId,
    alive: Arc<AtomicBool>,
}

impl Attachment {
    /// Returns a route's receiving replica, if it is registered and the link is intact.
    fn receiver(&self, route: &Route) -> Result<(NodeId, Replica), CallError> {
        let state = self.router.state.read();
        let (host, replica) = state
            .replicas
            .get(&(route.shard, route.to))
            .ok_or_else(|| unreachable("no such replica"))?;
        if state.cut.contains(&(self.node_id, *host)) || !self.alive.load(Ordering::Acquire) {
            return Err(unreachable("the link is cut"));
        }
        Ok((*host, replica.clone()))
    }

    /// Returns whether messages to `host` are dropped.
    fn is_cut_to(&self, host: NodeId) -> bool {
        self.router.is_cut(self.node_id, host) || !self.alive.load(Ordering::Acquire)
    }

    /// Returns whether messages from `host` are dropped.
    fn is_cut_from(&self, host: NodeId) -> bool {
        self.router.is_cut(host, self.node_id) || !self.alive.load(Ordering::Acquire)
    }

    /// Calls the receiving replica. Fails on a timeout or if the link is cut in either direction.
    fn call<A, F>(
        &self,
        route: Route,
        kind: RPCTypes,
        option: RPCOption,
        ask: impl FnOnce(Replica) -> F + Send + 'static,
    ) -> BoxFuture<'static, Result<A, CallError>>
    where
        A: Send + 'static,
        F: Future<Output = Result<A, CallError>> + Send,
    {
        let here = self.clone();
        Box::pin(async move {
            let (host, replica) = here.receiver(&route)?;

            let ttl = option.soft_ttl();
            let response = tokio::time::timeout(ttl, ask(replica)).await;
            let response = response.map_err(|_| {
                RPCError::Timeout(Timeout {
                    action: kind,
                    id: route.from,
                    target: route.to,
                    timeout: ttl,
                })
            })??;

            if here.is_cut_from(host) {
                return Err(unreachable("the return link is cut"));
            }
            Ok(response)
        })
    }
}

impl Transport for Attachment {
    fn host(&self, shard: ShardId, replica: ReplicaId, raft: Replica) {
        self.router.state.write().replicas.insert((shard, replica), (self.node_id, raft));
    }

    fn leave(&self, shard: ShardId, replica: ReplicaId) {
        if self.alive.load(Ordering::Acquire) {
            self.router.state.write().replicas.remove(&(shard, replica));
        }
    }

    fn serve(&self, service: Arc<dyn Service>) {
        self.router.state.write().services.insert(self.node_id, service);
    }

    fn reaches(&self, node_id: NodeId) -> bool {
        let there = self.router.state.read().services.contains_key(&node_id);
        there && !self.is_cut_to(node_id) && !self.is_cut_from(node_id)
    }

    fn call(&self, node_id: NodeId, request: Bytes) -> CallFuture {
        if !self.reaches(node_id) {
            return Box::pin(futures::future::ready(Err(CallFailure::Unsent)));
        }
        let session = {
            let mut state = self.router.state.write();
            if state.dropping.take_if(|link| *link == (self.node_id, node_id)).is_some() {
                return Box::pin(futures::future::ready(Err(CallFailure::Unsent)));
            }
            let Some(service) = state.services.get(&node_id).cloned() else {
                return Box::pin(futures::future::ready(Err(CallFailure::Unsent)));
            };
            let open = || Arc::from(service.open());
            Arc::clone(state.sessions.entry((self.node_id, node_id)).or_insert_with(open))
        };
        let (response, here) = (session.call(request), self.clone());
        Box::pin(async move {
            let response = response.map_err(|_| CallFailure::Lost)?;
            // As on a real network, the request runs even if the caller stops waiting.
            let response = crate::runtime::spawn(response).await.map_err(|_| CallFailure::Lost)?;
            if here.is_cut_from(node_id) { Err(CallFailure::Lost) } else { Ok(response) }
        })
    }

    fn append(&self, route: Route, request: AppendRequest, option: RPCOption) -> AppendFuture {
        self.call(route, RPCTypes::AppendEntries, option, |replica| async move {
            let response = replica.append_entries(request).await;
            Ok(response.map_err(|error| unreachable(&error.to_string()))?.map_err(Into::into))
        })
    }

    fn stream_append(&self, route: Route, requests: AppendRequests) -> StreamFuture {
        let here = self.clone();
        Box::pin(async move {
            let (host, replica) = here.receiver(&route)?;
            let (way, back) = (here.clone(), here);
            let requests =
                requests.take_while(move |_| futures::future::ready(!way.is_cut_to(host)));
            let responses = replica.stream_append(requests).map(move |response| {
                if back.is_cut_from(host) {
                    return Err(unreachable("the return link is cut"));
                }
                Ok(response.map_err(|error| unreachable(&error.to_string()))?.map_err(Into::into))
            });
            Ok::<AppendResponses<'static>, CallError>(Box::pin(responses))
        })
    }

    fn vote(
        &self,
        route: Route,
        kind: VoteKind,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> BoxFuture<'static, Result<VoteResponse<TypeConfig>, CallError>> {
        self.call(route, RPCTypes::Vote, option, move |replica| async move {
            let response = match kind {
                VoteKind::PreVote => replica.pre_vote(request).await,
                VoteKind::Vote => replica.vote(request).await,
            };
            response.map_err(|error| unreachable(&error.to_string()))
        })
    }

    fn transfer_leader(
        &self,
        route: Route,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> BoxFuture<'static, Result<TransferLeaderResponse<TypeConfig>, CallError>> {
        self.call(route, RPCTypes::TransferLeader, option, |replica| async move {
            replica
                .handle_transfer_leader(request)
                .await
                .map_err(|error| unreachable(&error.to_string()))
        })
    }
}
