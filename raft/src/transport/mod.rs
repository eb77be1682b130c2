//! The [`Transport`] trait, and openraft's network interface on top of it.
//!
//! A message is addressed by shard, sender and receiver. A node that does not host the receiving replica reports it as
//! unreachable, because no other replica may assume its id. [`crate::transport::router::Router`] is the in-process
//! implementation.
//!
//! The peer protocol has no conflict hints. Every transport drops them, so that tests replicate as a real cluster does.

mod archived;
mod pending_reads;
pub(crate) mod raft_state;
pub mod router;
pub mod simulated;

use std::fmt::Debug;
use std::future::Future;
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::{Stream, StreamExt as _, TryStreamExt as _};
use openraft::base::{BoxFuture, BoxStream};
use openraft::errors::{RPCError, ReplicationClosed, StreamingError, Unreachable};
use openraft::network::{RPCOption, stream_append_sequential};
use openraft::raft::{
    AppendEntriesRequest, AppendResult, SnapshotResponse, StreamAppendResult,
    TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use openraft::{AnyError, OptionalSend, Raft, RaftNetworkFactory, RaftNetworkV2, alias};
use rotabase_engine::domain::DecodeError;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::ShardId;

pub use self::pending_reads::PendingReads;
use crate::net::handshake::PROTOCOL_VERSION;
use crate::pacing::stream::ReplicaPacing;
use crate::replica::election_rounds::ElectionRounds;
use crate::replica::log::ReplicaLog;
use crate::replica::state_machine::StateMachine;
use crate::replica::type_config::{NodeAddress, NodeId, ReplicaId, TypeConfig, Vote};

/// The timeout of a vote request, whose response waits for a sync. openraft proposes its election timeout, but also
/// counts a later response while the election lasts.
const VOTE_TIMEOUT: Duration = Duration::from_secs(10);

/// A handle to an openraft replica.
pub type Replica = Raft<TypeConfig, StateMachine>;

/// The sender and receiver of a Raft message.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// The shard of both replicas.
    pub shard: ShardId,
    /// The sender.
    pub from: ReplicaId,
    /// The receiver.
    pub to: ReplicaId,
    /// The node that hosts the receiver.
    pub node_address: NodeAddress,
}

/// The error of a Raft RPC.
pub type CallError = RPCError<TypeConfig>;

/// The responses to a stream of append requests, in order. There may be fewer responses than requests.
pub type AppendResponses<'s> = BoxStream<'s, Result<StreamAppendResult<TypeConfig>, CallError>>;

/// An append or a heartbeat.
pub type AppendRequest = AppendEntriesRequest<TypeConfig>;

/// The requests of a replication stream.
pub type AppendRequests = BoxStream<'static, AppendRequest>;

/// The pending response of [`Transport::call`].
pub type CallFuture = BoxFuture<'static, Result<Bytes, CallFailure>>;

/// The pending response of [`Transport::append`].
pub type AppendFuture = BoxFuture<'static, Result<StreamAppendResult<TypeConfig>, CallError>>;

/// A replication stream that [`Transport::stream_append`] is opening.
pub type StreamFuture = BoxFuture<'static, Result<AppendResponses<'static>, CallError>>;

/// The reason why a request to another node got no response.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum CallFailure {
    /// The request was not sent, so it had no effect.
    #[error("the node is unreachable")]
    Unsent,
    /// The request exceeds the maximum message size.
    #[error("the request is too large")]
    TooLong,
    /// The request was sent and may have taken effect.
    #[error("the connection was lost before a response arrived")]
    Lost,
}

/// Handles other nodes' requests, and is notified when peers connect or exit.
pub trait Service: Debug + Send + Sync + 'static {
    /// Opens a session for a new connection. Dropping the session releases the state held for it.
    fn open(&self) -> Box<dyn Session>;

    /// Called when a previously connected peer refuses connections, which means that its process has exited.
    fn lost(&self, node_id: NodeId);

    /// Called whenever a connection to a peer is established.
    fn found(&self, node_id: NodeId);

    /// Called after [`Self::found`] if this process had a connection to the peer before, which has probably restarted.
    fn found_again(&self) {}

    /// Returns whether `node_id` is known to lead any shard.
    fn is_led_by(&self, node_id: NodeId) -> bool;
}

/// The request handler of one connection.
pub trait Session: Send + Sync {
    /// Handles a request and returns a future of its response. Immediate effects happen before this returns, so they
    /// follow the order of the requests. A malformed request is an error, which closes the connection.
    fn call(&self, request: Bytes) -> Result<BoxFuture<'static, Bytes>, DecodeError>;
}

/// Carries messages between nodes. Single Raft RPCs return within [`RPCOption::soft_ttl`], so a hung peer cannot block
/// a replica. Append streams and [`Transport::call`] have no such timeout, and fail when their connection is lost.
pub trait Transport: Debug + Send + Sync + 'static {
    /// Registers a local replica, so that it receives messages.
    fn host(&self, shard: ShardId, replica: ReplicaId, raft: Replica);

    /// Registers the log of a replica that is about to be hosted. Until the replica leaves, the transport withholds each
    /// append that contradicts a committed entry of that log. A transport whose nodes cannot diverge ignores it.
    fn guard(&self, _shard: ShardId, _replica: ReplicaId, _log: ReplicaLog) {}

    /// Unregisters a local replica.
    fn leave(&self, shard: ShardId, replica: ReplicaId);

    /// Sets the service that handles other nodes' requests.
    fn serve(&self, service: Arc<dyn Service>);

    /// Returns whether a node currently appears reachable.
    fn reaches(&self, node_id: NodeId) -> bool;

    /// Returns the highest protocol version that all members support. See
    /// [`Network::level`](crate::net::Network::level).
    fn level(&self) -> u16 {
        PROTOCOL_VERSION
    }

    /// Stops all Raft traffic, because an announcement of `leader` shows that this node has lost a replica. See
    /// [`Rollback`](crate::trust::Rollback).
    fn report_rollback(&self, _leader: NodeId) {}

    /// Returns the counter of the reads that wait for heartbeats. Only a transport that delays heartbeats watches it.
    fn pending_reads(&self) -> PendingReads {
        PendingReads::default()
    }

    /// Sends a request to another node's service. Requests are delivered in call order.
    fn call(&self, node_id: NodeId, request: Bytes) -> CallFuture;

    /// Sends one append, or a heartbeat.
    fn append(&self, route: Route, request: AppendRequest, option: RPCOption) -> AppendFuture;

    /// Sends a stream of append requests without waiting for each response.
    fn stream_append(&self, route: Route, requests: AppendRequests) -> StreamFuture;

    /// Asks for a vote or a pre-vote.
    fn vote(
        &self,
        route: Route,
        kind: VoteKind,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> BoxFuture<'static, Result<VoteResponse<TypeConfig>, CallError>>;

    /// Sends a leadership transfer request to a follower.
    fn transfer_leader(
        &self,
        route: Route,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> BoxFuture<'static, Result<TransferLeaderResponse<TypeConfig>, CallError>>;
}

/// The kind of a vote request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum VoteKind {
    /// Asks whether a vote would be granted, without changing the receiver's state.
    PreVote,
    /// Asks for a vote.
    Vote,
}

/// Returns an "unreachable" error, which makes openraft back off.
pub(crate) fn unreachable(why: &str) -> CallError {
    RPCError::Unreachable(Unreachable::new(&AnyError::error(why)))
}

/// Creates openraft's network clients for one replica.
#[derive(Clone, Debug)]
pub(crate) struct ReplicaNetwork {
    pub(crate) shard: ShardId,
    pub(crate) from: ReplicaId,
    pub(crate) transport: Arc<dyn Transport>,
    pub(crate) log: ReplicaLog,
    pub(crate) pacing: ReplicaPacing,
    /// The time for which an acknowledged heartbeat confirms the leader, from when it was sent.
    pub(crate) lease: Duration,
    pub(crate) elections: Arc<ElectionRounds>,
}

impl RaftNetworkFactory<TypeConfig> for ReplicaNetwork {
    type Network = Peer;

    async fn new_client(&mut self, target: ReplicaId, node: &NodeAddress) -> Peer {
        let route =
            Route { shard: self.shard, from: self.from, to: target, node_address: node.clone() };
        let Self { transport, log, pacing, lease, elections, .. } = self.clone();
        Peer { route, transport, log, pacing, lease, elections, heartbeats: false }
    }

    async fn new_heartbeat_client(&mut self, target: ReplicaId, node: &NodeAddress) -> Peer {
        Peer { heartbeats: true, ..self.new_client(target, node).await }
    }
}

/// openraft's network client for one remote replica.
#[derive(Debug)]
pub(crate) struct Peer {
    route: Route,
    transport: Arc<dyn Transport>,
    log: ReplicaLog,
    pacing: ReplicaPacing,
    lease: Duration,
    elections: Arc<ElectionRounds>,
    /// Whether this client is for heartbeats, each of which openraft sends as a separate stream.
    heartbeats: bool,
}

/// Converts a transport's response for openraft. Without a conflict hint, the leader finds the match by binary search.
fn without_hint(response: StreamAppendResult<TypeConfig>) -> AppendResult<TypeConfig> {
    response.map_err(Into::into)
}

impl Peer {
    /// Opens a replication stream. Its responses end soon after `input` does, or when the connection is lost. openraft
    /// relies on this, because it polls the stream of a former leadership to its end.
    async fn replicate(
        &self,
        mut input: AppendRequests,
    ) -> Result<AppendResponses<'static>, CallError> {
        let Self { route, transport, log, pacing, .. } = self;
        let Some(first) = input.next().await else {
            return Ok(futures::stream::empty().boxed());
        };
        if archived::has_placeholders(&first)
            && let Some(response) = archived::probe(transport, route, &first).await?
        {
            return Ok(futures::stream::iter([Ok(response)]).boxed());
        }
        let requests = futures::stream::iter([first]).chain(input);
        let mut requests = archived::load_entries(log.clone(), Box::pin(requests));
        let first =
            requests.next().await.ok_or_else(|| unreachable("the log archive is unavailable"))?;
        let (acknowledge, acknowledged) = tokio::sync::watch::channel(None);
        let requests = pacing.pace(route.clone(), (first, requests), acknowledged);
        let responses = transport.stream_append(route.clone(), requests).await?;
        Ok(Box::pin(responses.inspect(move |response| {
            if let Ok(Ok(matching)) = response {
                acknowledge.send_replace(*matching);
            }
        })))
    }
}

impl RaftNetworkV2<TypeConfig> for Peer {
    type SnapshotData = ();

    /// Sends a heartbeat. openraft proposes the heartbeat interval as the timeout, but also accepts a later response. That
    /// is safe, because the lease counts from before the request was sent.
    ///
    /// A lost message blocks further heartbeats to this replica until the soft timeout, so the lease can lapse briefly. The
    /// queued heartbeat still precedes an election, because a follower waits for the lease and then for its election
    /// timeout. TCP loses a message only with its connection.
    async fn append_entries(
        &mut self,
        rpc: AppendRequest,
        _option: RPCOption,
    ) -> Result<AppendResult<TypeConfig>, CallError> {
        let option = RPCOption::new(self.lease);
        self.transport.append(self.route.clone(), rpc, option).await.map(without_hint)
    }

    fn stream_append<S>(
        &mut self,
        input: S,
        option: RPCOption,
    ) -> BoxFuture<'_, Result<BoxStream<'_, Result<AppendResult<TypeConfig>, CallError>>, CallError>>
    where
        S: Stream<Item = AppendRequest> + OptionalSend + Unpin + 'static,
    {
        if self.heartbeats {
            return stream_append_sequential(self, input, option);
        }
        Box::pin(async move {
            let responses = self.replicate(Box::pin(input)).await?;
            Ok(responses.map_ok(without_hint).boxed())
        })
    }

    async fn vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, CallError> {
        if rpc.leadership_transfer_from.is_none() {
            self.elections.note_campaign();
        }

        let is_fixed = planted::has(Bug::ElectionsNotDelayed);
        let option = if is_fixed { option } else { RPCOption::new(VOTE_TIMEOUT) };
        self.transport.vote(self.route.clone(), VoteKind::Vote, rpc, option).await
    }

    async fn pre_vote(
        &mut self,
        rpc: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<VoteResponse<TypeConfig>, CallError> {
        // Each campaign begins with a pre-vote, which openraft repeats after its election timeout.
        if !self.log.may_campaign() && !planted::has(Bug::ElectionsNotDelayed) {
            return Err(unreachable("the previous election may still succeed"));
        }
        self.transport.vote(self.route.clone(), VoteKind::PreVote, rpc, option).await
    }

    async fn full_snapshot(
        &mut self,
        _vote: Vote,
        _snapshot: alias::SnapshotOf<TypeConfig, ()>,
        _cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        _option: RPCOption,
    ) -> Result<SnapshotResponse<TypeConfig>, StreamingError<TypeConfig>> {
        Err(StreamingError::Unreachable(Unreachable::new(&AnyError::error(
            "a shard has no snapshots: its log is never purged",
        ))))
    }

    async fn transfer_leader(
        &mut self,
        req: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<TypeConfig>, CallError> {
        self.transport.transfer_leader(self.route.clone(), req, option).await
    }
}
