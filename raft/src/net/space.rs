//! Implements a node's [`Transport`] on the shared network: it turns Raft's calls into messages on the links.

use std::sync::Arc;

use bytes::Bytes;
use futures::StreamExt as _;
use openraft::base::BoxFuture;
use openraft::errors::{RPCError, Timeout};
use openraft::network::{RPCOption, RPCTypes};
use openraft::raft::{
    StreamAppendResult, TransferLeaderRequest, TransferLeaderResponse, VoteRequest, VoteResponse,
};
use rotabase_engine::position::ShardId;
use rotabase_engine::supervision::supervised;
use serde::Serialize;
use serde::de::DeserializeOwned;
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinHandle;

use super::NetworkState;
use super::frame::{self, kind};
use super::handshake::Purpose;
use super::link::{OpenConnection, STREAM_WINDOW, Streaming};
use super::message::{
    Address, Append, AppendResponse, Ballot, Candidacy, Streamed, Transfer, Transferred,
};
use crate::encoding::{decode, encode};
use crate::pacing::stream::last_log_id;
use crate::replica::log::ReplicaLog;
use crate::replica::type_config::{NodeId, ReplicaId, TypeConfig};
use crate::transport::{
    AppendFuture, AppendRequest, AppendRequests, AppendResponses, CallError, CallFailure,
    CallFuture, PendingReads, Replica, Route, Service, StreamFuture, Transport, VoteKind,
    unreachable,
};

/// The transport of one `Node` on a shared network. Its number tags that node's messages.
#[derive(Clone, Debug)]
pub(super) struct Space {
    pub(super) number: u8,
    pub(super) shared: Arc<NetworkState>,
}

impl Space {
    fn address(&self, route: &Route) -> Address {
        Address { space: self.number, shard: route.shard, to: route.to }
    }

    /// Sends a Raft RPC on the control connection, and waits for the response until the RPC's soft timeout.
    fn ask<Q: Serialize, A: DeserializeOwned + Send>(
        &self,
        (kind, what): (u8, RPCTypes),
        route: &Route,
        request: &Q,
        option: &RPCOption,
        urgent: bool,
    ) -> BoxFuture<'static, Result<A, CallError>> {
        let payload = encode(&(self.address(route), request));
        let asked = self
            .shared
            .live(route.node_address.id, Purpose::Control)
            .and_then(|live| live.ask(kind, payload, urgent).ok());
        let (ttl, from, to) = (option.soft_ttl(), route.from, route.to);
        Box::pin(async move {
            let asked = asked.ok_or_else(|| unreachable("not connected"))?;
            let response = tokio::time::timeout(ttl, asked.response()).await.map_err(|_| {
                RPCError::Timeout(Timeout { action: what, id: from, target: to, timeout: ttl })
            })?;
            let response = response.ok_or_else(|| unreachable("the replica has failed"))?;
            decode(&response).map_err(|error| unreachable(&error.to_string()))
        })
    }
}

impl Transport for Space {
    fn host(&self, shard: ShardId, replica: ReplicaId, raft: Replica) {
        self.shared.replicas.write().insert((self.number, shard, replica), raft);
    }

    fn guard(&self, shard: ShardId, replica: ReplicaId, log: ReplicaLog) {
        self.shared.trust.replica_logs.write().insert((self.number, shard, replica), log);
    }

    fn leave(&self, shard: ShardId, replica: ReplicaId) {
        self.shared.replicas.write().remove(&(self.number, shard, replica));
        self.shared.trust.replica_logs.write().remove(&(self.number, shard, replica));
    }

    fn serve(&self, service: Arc<dyn Service>) {
        self.shared.services.write().insert(self.number, service);
    }

    fn reaches(&self, node_id: NodeId) -> bool {
        self.shared.live(node_id, Purpose::Data).is_some_and(|live| !live.is_silent())
    }

    fn level(&self) -> u16 {
        self.shared.level()
    }

    fn report_rollback(&self, leader: NodeId) {
        self.shared.trust.record_rollback(&self.shared, leader);
    }

    fn pending_reads(&self) -> PendingReads {
        self.shared.pending_reads.clone()
    }

    fn call(&self, node_id: NodeId, request: Bytes) -> CallFuture {
        let payload: Bytes = [&[self.number], request.as_ref()].concat().into();
        let too_long = payload.len() > frame::PAYLOAD_BYTES_MAX;
        let asked = self
            .shared
            .live(node_id, Purpose::Data)
            .and_then(|live| live.ask(kind::CALL, payload, true).ok());
        Box::pin(async move {
            if too_long {
                return Err(CallFailure::TooLong);
            }
            asked.ok_or(CallFailure::Unsent)?.response().await.ok_or(CallFailure::Lost)
        })
    }

    fn append(&self, route: Route, request: AppendRequest, option: RPCOption) -> AppendFuture {
        // Only heartbeats may be delayed for batching, and the outbox does not delay them while a read is pending.
        let urgent = !request.entries.is_empty();
        let what = (kind::APPEND, RPCTypes::AppendEntries);
        let (prev, last) = (request.prev_log_id, last_log_id(&request));
        let asked = self.ask::<_, AppendResponse>(what, &route, &Append(request), &option, urgent);
        Box::pin(async move {
            let response = asked.await?.into_result(prev, last);
            response.ok_or_else(|| unreachable("the response does not match the append"))
        })
    }

    fn stream_append(&self, route: Route, requests: AppendRequests) -> StreamFuture {
        let live = self.shared.live(route.node_address.id, Purpose::Data);
        let address = self.address(&route);
        Box::pin(async move {
            let live = live.ok_or_else(|| unreachable("not connected"))?;
            let (id, responses) =
                live.open_stream().map_err(|_| unreachable("the connection was lost"))?;
            let window = Arc::new(Semaphore::new(STREAM_WINDOW));
            let pumping = pump(Arc::clone(&live), id, address, requests, Arc::clone(&window));
            let pump = tokio::spawn(supervised(pumping));
            let stream = AppendStream { live, id, responses, window, pump, ended: false };
            let responses = futures::stream::unfold(stream, |mut stream| async move {
                let response = stream.next().await?;
                Some((response, stream))
            });
            Ok::<AppendResponses<'static>, CallError>(Box::pin(responses))
        })
    }

    fn vote(
        &self,
        route: Route,
        vote: VoteKind,
        request: VoteRequest<TypeConfig>,
        option: RPCOption,
    ) -> BoxFuture<'static, Result<VoteResponse<TypeConfig>, CallError>> {
        let message = if vote == VoteKind::Vote { kind::VOTE } else { kind::PRE_VOTE };
        let what = (message, RPCTypes::Vote);
        let asked = self.ask::<_, Ballot>(what, &route, &Candidacy(request), &option, true);
        Box::pin(async move { asked.await.map(|it| it.0) })
    }

    fn transfer_leader(
        &self,
        route: Route,
        request: TransferLeaderRequest<TypeConfig>,
        option: RPCOption,
    ) -> BoxFuture<'static, Result<TransferLeaderResponse<TypeConfig>, CallError>> {
        let what = (kind::TRANSFER, RPCTypes::TransferLeader);
        let asked =
            self.ask::<_, Transferred>(what, &route, &Transfer::new(&request), &option, true);
        Box::pin(async move { asked.await.map(|it| it.0) })
    }
}

/// Sends a stream's append requests, with at most `STREAM_WINDOW` awaiting a response.
async fn pump(
    live: Arc<OpenConnection>,
    id: u64,
    address: Address,
    mut requests: AppendRequests,
    window: Arc<Semaphore>,
) {
    while let Some(request) = requests.next().await {
        let Ok(place) = window.acquire().await else { return };
        place.forget();
        if live.stream(id, encode(&(address, Append(request)))).await.is_err() {
            break;
        }
    }
    live.end_stream(id);
}

/// The leader's side of a replication stream.
struct AppendStream {
    live: Arc<OpenConnection>,
    id: u64,
    responses: mpsc::Receiver<Streaming>,
    window: Arc<Semaphore>,
    pump: JoinHandle<()>,
    ended: bool,
}

impl AppendStream {
    async fn next(&mut self) -> Option<Result<StreamAppendResult<TypeConfig>, CallError>> {
        if self.ended {
            return None;
        }
        let response = match self.responses.recv().await {
            Some(Streaming::Response(response)) => {
                self.window.add_permits(1);
                decode::<Streamed>(&response).map_err(|error| unreachable(&error.to_string()))
            }
            Some(Streaming::Ended) if self.pump.is_finished() => return None,
            Some(Streaming::Ended) | None => Err(unreachable("the stream was lost")),
        };
        self.ended = !matches!(response, Ok(Streamed(Ok(_))));
        Some(response.map(|it| it.0))
    }
}

impl Drop for AppendStream {
    fn drop(&mut self) {
        if !self.pump.is_finished() {
            self.pump.abort();
            self.live.end_stream(self.id);
        }
        self.live.forget_stream(self.id);
    }
}
