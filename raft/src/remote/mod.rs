//! Routes requests to a shard's leader, whether it is on this node or another.
//!
//! ```text
//! Node::execute, Write, Commit ──▶ LeaderHandle::Local  ──▶ the shard's queue and orders
//!                             └──▶ LeaderHandle::Remote ──▶ transport ──▶ service ──▶ the same on the leader's node
//! ```
//!
//! A request reaches the leader in one hop ([`message`]). A statement stays with its first leader, because its
//! reservations and drafts end with that leadership. This module is independent of the transport's implementation.
//!
//! # Failures
//!
//! A request that was never sent stored nothing. A request without a response may have taken effect, and only the log
//! can show whether it did ([`lost_response`]). The leader's side ([`service`]) ties a statement's state to the
//! requesting connection. When that closes, unprepared work is dropped, and [`crate::transactions::resolve`] resolves
//! prepared work as after a coordinator crash.

pub(crate) mod barrier;
mod execute;
pub(crate) mod locks;
pub(crate) mod lost_response;
pub(crate) mod message;
pub(crate) mod peer;
mod retry;
pub(crate) mod service;

use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use openraft::base::BoxFuture;
use rotabase_engine::domain::Domain;
use rotabase_engine::position::ShardId;
use serde::de::DeserializeOwned;
use tokio::sync::oneshot;
use uuid::Uuid;

use self::message::{Call, LeaderRequest, OrderMessage, PartRequest};
pub use self::retry::RetryBudget;
use crate::cancellation::WaitLimits;
use crate::encoding::decode;
use crate::error::WriteError;
use crate::hybrid_clock::HybridClock;
use crate::leader::reply::{Job, StatementReply};
use crate::node::NodeInner;
use crate::node::execute::{QueueOptions, StatementInput};
use crate::replica::type_config::NodeId;
use crate::request::Outcome;
use crate::shard::Shard;
use crate::transactions::orders::{
    DecisionResponse, Order, PartDecided, PartFailure, PartJob, PartOutcome,
};
use crate::transactions::reservation::{Reserved, Wanted, WriteId};
use crate::transport::{CallFailure, Transport};

/// How long a statement waits for a shard to have a reachable leader before it fails.
pub const LEADER_WAIT_TIMEOUT: Duration = Duration::from_secs(5);

/// The polling interval while waiting for a leader.
pub(crate) const LEADER_RETRY: Duration = Duration::from_millis(5);

/// The minimum time that a leader waits for the outcome of a forwarded statement that it has started.
const OUTCOME_TIMEOUT: Duration = Duration::from_secs(30);

/// The time allowed beyond a statement's deadline for a remote leader's response to arrive.
const RESPONSE_GRACE: Duration = Duration::from_millis(500);

/// A handle to a shard's leader, on this node or another.
#[derive(Debug)]
pub(crate) enum LeaderHandle<D: Domain> {
    Local(Arc<Shard<D>>),
    Remote(RemoteLeader),
}

/// A client for a shard's leader on another node.
#[derive(Clone, Debug)]
pub(crate) struct RemoteLeader {
    shard: ShardId,
    node_id: NodeId,
    transport: Arc<dyn Transport>,
    /// This node's clock, if requests carry it.
    clock: Option<Arc<HybridClock>>,
}

impl<D: Domain> Clone for LeaderHandle<D> {
    fn clone(&self) -> Self {
        match self {
            Self::Local(shard) => Self::Local(Arc::clone(shard)),
            Self::Remote(leader) => Self::Remote(leader.clone()),
        }
    }
}

impl<D: Domain> NodeInner<D> {
    /// Returns a shard's leader as known to this node, or `None` if no reachable leader is known.
    pub(crate) fn known_leader(&self, shard: ShardId) -> Option<LeaderHandle<D>> {
        let here = self.shard(shard);
        if !self.config.networked || here.as_ref().is_some_and(|here| here.leads()) {
            return here.map(LeaderHandle::Local);
        }
        let node_id = self.remote_leader(shard, here.as_deref())?;
        let clock = self.announcements.is_active().then(|| Arc::clone(&self.clock));
        let leader = RemoteLeader { shard, node_id, transport: Arc::clone(&self.transport), clock };
        self.transport.reaches(node_id).then_some(LeaderHandle::Remote(leader))
    }

    /// Returns a shard's leader, waiting for one until `until`.
    pub(crate) async fn find_leader(
        &self,
        shard: ShardId,
        until: tokio::time::Instant,
    ) -> Result<LeaderHandle<D>, WriteError<D>> {
        loop {
            if self.removed.load(Ordering::Acquire) {
                return Err(WriteError::Removed);
            }
            if let Some(leader) = self.known_leader(shard) {
                return Ok(leader);
            }
            if tokio::time::Instant::now() >= until {
                return Err(WriteError::Unavailable { shard });
            }
            tokio::time::sleep(LEADER_RETRY).await;
        }
    }
}

impl RemoteLeader {
    /// Sends a request and returns its response. An undecodable response counts as lost.
    fn ask<D: Domain, A: DeserializeOwned + Send>(
        &self,
        ask: &LeaderRequest<D>,
    ) -> impl Future<Output = Result<A, CallFailure>> + Send + use<D, A> {
        let clock = self.clock.as_ref().map(|clock| clock.latest());
        let response = self.transport.call(self.node_id, ask.to_call(clock));
        let node_id = self.node_id;
        async move {
            decode(&response.await?).map_err(|error| {
                tracing::error!(%node_id, %error, "could not decode a response from another node");
                CallFailure::Lost
            })
        }
    }

    /// Returns the id of the leader's node.
    pub(crate) fn node_id(&self) -> NodeId {
        self.node_id
    }

    /// Executes a single-shard statement on the leader. Returns `None` if it must be sent in pieces, because it is too
    /// large for one entry or its keys need locks.
    pub(crate) async fn execute<D: Domain>(
        &self,
        StatementInput { requests, read_values, metadata, transaction, keys }: &StatementInput<D>,
        limits: WaitLimits,
        QueueOptions { nowait, leadership, .. }: QueueOptions,
    ) -> Result<Option<Outcome>, WriteError<D>> {
        let statement = LeaderRequest::Execute {
            shard: self.shard,
            deadline: limits.timeouts.started,
            transaction: *transaction,
            metadata: metadata.clone(),
            requests: requests.clone(),
            read_values: read_values.clone(),
            keys: keys.clone(),
            nowait,
            leadership,
        };
        let asked = self.ask::<D, Result<Option<Outcome>, WriteError<D>>>(&statement);
        drop(statement);

        let timeout = limits.timeouts.ended + RESPONSE_GRACE;
        let mut asked = std::pin::pin!(tokio::time::timeout(timeout, asked));
        let response = if let Some(response) = limits.unless_cancelled(&mut asked).await {
            response
        } else {
            // If the request is lost or late, the statement continues.
            self.notify(&LeaderRequest::<D>::Withdraw { transaction: *transaction });
            asked.await
        };

        match response {
            Ok(Ok(response)) => response,
            Ok(Err(CallFailure::Unsent)) => Err(WriteError::Unavailable { shard: self.shard }),
            Ok(Err(CallFailure::TooLong)) => Err(WriteError::TooLarge),
            Ok(Err(CallFailure::Lost)) | Err(_) => Err(WriteError::OutcomeUnknown),
        }
    }

    /// Sends a request without waiting for its response.
    fn notify<D: Domain>(&self, request: &LeaderRequest<D>) {
        drop(self.transport.call(self.node_id, request.to_call(None)));
    }

    /// Returns the remote node's row lock wait-for edges, or an empty list if the request fails.
    pub(crate) async fn waits<D: Domain>(&self) -> Vec<(Uuid, Uuid)> {
        self.ask::<D, _>(&LeaderRequest::Waits).await.unwrap_or_default()
    }

    /// Asks the leader to transfer its leadership to node `to`.
    pub(crate) async fn transfer<D: Domain>(&self, to: NodeId) -> Result<(), WriteError<D>> {
        let ask = LeaderRequest::<D>::Transfer { shard: self.shard, to };
        self.ask::<D, Result<(), WriteError<D>>>(&ask).await.unwrap_or_else(|_| self.unavailable())
    }

    fn unavailable<D: Domain, T>(&self) -> Result<T, WriteError<D>> {
        Err(WriteError::Unavailable { shard: self.shard })
    }

    fn order<D: Domain>(&self, order: Order) {
        match order {
            Order::Store { write, leadership, after, reply } => {
                let message = OrderMessage::Store { write, leadership, after };
                self.send_order::<D, _>(message, reply, refused);
            }
            Order::Prepare { write, attempt, deciding, reply } => {
                let message = OrderMessage::Prepare { write, attempt, deciding };
                self.send_order::<D, _>(message, reply, refused);
            }
            Order::Decide { attempt, if_undecided, reply } => {
                let refused = || DecisionResponse::Refused(None);
                let message = OrderMessage::Decide { attempt, if_undecided };
                self.send_order::<D, _>(message, reply, refused);
            }
            Order::Conclude { attempt, write, decision, reply } => {
                let message = OrderMessage::Conclude { attempt, write, decision };
                self.send_order::<D, _>(message, reply, refused);
            }
        }
    }

    /// Sends an order. Drops its reply sender if the outcome is unknown.
    fn send_order<D: Domain, A: DeserializeOwned + Send + 'static>(
        &self,
        order: OrderMessage,
        reply: oneshot::Sender<A>,
        refused: impl FnOnce() -> A + Send + 'static,
    ) {
        let asked = self.ask::<D, Option<A>>(&LeaderRequest::Order { shard: self.shard, order });
        crate::runtime::spawn(async move {
            let response = match asked.await {
                Ok(response) => response,
                Err(CallFailure::Unsent | CallFailure::TooLong) => Some(refused()),
                Err(CallFailure::Lost) => None,
            };
            if let Some(response) = response {
                // The requester may have gone.
                let _ = reply.send(response);
            }
        });
    }
}

/// Returns the shard that an encoded request orders to commit a write, if it is such an order.
pub(crate) fn deciding_shard<D: Domain>(request: &[u8]) -> Option<ShardId> {
    let Call::<LeaderRequest<D>>::Leader { request, .. } = decode(request).ok()? else {
        return None;
    };
    let LeaderRequest::Order { shard, order } = request else { return None };
    matches!(order, OrderMessage::Store { .. } | OrderMessage::Decide { .. }).then_some(shard)
}

fn refused() -> PartOutcome {
    PartOutcome::Refused(None)
}

impl<D: Domain> LeaderHandle<D> {
    /// Reserves aggregates for a write, waiting for them if `may_wait` is set.
    pub(crate) async fn reserve(
        &self,
        write: WriteId,
        wanted: Wanted<D::Id>,
        may_wait: bool,
    ) -> Result<(), WriteError<D>> {
        match self {
            Self::Local(shard) => wait_for(shard.id, shard.reserve(write, wanted, may_wait)).await,
            Self::Remote(leader) => {
                let Wanted { exclusive, shared } = wanted;
                let ask = LeaderRequest::Reserve {
                    shard: leader.shard,
                    write,
                    may_wait,
                    exclusive,
                    shared,
                };
                leader.ask::<D, _>(&ask).await.unwrap_or_else(|_| leader.unavailable())
            }
        }
    }

    /// Asks the leader to decide its part of a statement.
    pub(crate) fn decide(
        &self,
        part: PartRequest<D>,
    ) -> BoxFuture<'static, Result<PartDecided, PartFailure<D>>> {
        match self {
            Self::Local(shard) => Box::pin(decide(Arc::clone(shard), part)),
            Self::Remote(leader) => {
                let shard = leader.shard;
                let asked = leader.ask::<D, _>(&LeaderRequest::Decide { shard, part });
                Box::pin(async move {
                    asked.await.unwrap_or_else(|failure| {
                        Err(PartFailure::Other(match failure {
                            CallFailure::TooLong => WriteError::TooLarge,
                            CallFailure::Unsent | CallFailure::Lost => {
                                WriteError::Unavailable { shard }
                            }
                        }))
                    })
                })
            }
        }
    }

    /// Returns the id of the leader's node, or `None` if the leader is local.
    pub(crate) fn node_id(&self) -> Option<NodeId> {
        match self {
            Self::Local(_) => None,
            Self::Remote(leader) => Some(leader.node_id),
        }
    }

    /// Sends an order to the leader. Its reply sender is dropped if the outcome is unknown.
    pub(crate) fn order(&self, order: Order) {
        match self {
            Self::Local(shard) => shard.order(order),
            Self::Remote(leader) => leader.order::<D>(order),
        }
    }

    /// Discards a write's part and releases its aggregates. Prepared entries keep them reserved until their outcome is
    /// logged.
    pub(crate) fn abort(&self, write: WriteId) {
        match self {
            Self::Local(shard) => shard.abort(write),
            Self::Remote(leader) => {
                // The message is lost only if the connection closes, which also aborts the write.
                leader.notify(&LeaderRequest::<D>::Abort { shard: leader.shard, write });
            }
        }
    }
}

/// Waits until a reservation request is granted, or converts its failure to an error.
async fn wait_for<D: Domain>(shard: ShardId, reserved: Reserved) -> Result<(), WriteError<D>> {
    match reserved {
        Reserved::Granted => Ok(()),
        Reserved::Busy => Err(WriteError::Conflict),
        Reserved::Full => Err(WriteError::Overloaded),
        Reserved::Elsewhere => Err(WriteError::Unavailable { shard }),
        Reserved::Waiting(granted) => granted.await.map_err(|_| WriteError::Unavailable { shard }),
    }
}

/// Queues a part in a local shard immediately. The returned future waits for the result. It times out only if the shard
/// has other replicas, and has stalled or is not led by this node.
fn decide<D: Domain>(
    shard: Arc<Shard<D>>,
    part: PartRequest<D>,
) -> impl Future<Output = Result<PartDecided, PartFailure<D>>> + Send + use<D> {
    let (reply, mut response) = oneshot::channel();
    let PartRequest { write, attempt, deciding, continues, metadata, requests, read_values } = part;
    let job =
        PartJob { write, attempt, deciding, continues, requests, read_values, metadata, reply };
    shard.enqueue(Job::Part(job));
    async move {
        let unavailable = || Err(PartFailure::Other(WriteError::Unavailable { shard: shard.id }));
        loop {
            match tokio::time::timeout(LEADER_WAIT_TIMEOUT, &mut response).await {
                Ok(response) => return response.unwrap_or_else(|_| unavailable()),
                Err(_) if shard.makes_progress() || !shard.has_others() => {}
                // If the part is decided later, the coordinator aborts it.
                Err(_) => return unavailable(),
            }
        }
    }
}

/// Converts a statement's result for a remote requester. `None` means that it must be sent in pieces.
pub(crate) fn outcome_of<D: Domain>(
    response: Result<StatementReply<D>, WriteError<D>>,
) -> Result<Option<Outcome>, WriteError<D>> {
    match response? {
        StatementReply::Done(result) => result.map(Some),
        StatementReply::TooLong(..) | StatementReply::NeedsKeyLocks => Ok(None),
    }
}
