//! The server side of request forwarding: handles other nodes' requests to this node's shard leaders.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Weak};
use std::time::Duration;

use bytes::Bytes;
use futures::FutureExt as _;
use futures::future::OptionFuture;
use openraft::base::BoxFuture;
use parking_lot::Mutex;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::{DecodeError, Domain};
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::ShardId;
use tokio::sync::oneshot;
use uuid::Uuid;

use super::barrier::BarrierResponse;
use super::locks::{AfterGrant, LockResponse, lock_locally, unavailable};
use super::message::{Call, LeaderRequest, OrderMessage, PartRequest};
use super::{OUTCOME_TIMEOUT, decide, outcome_of, refused, wait_for};
use crate::cancellation::{Cancellation, WaitLimits};
use crate::cluster::early_election::elect_early;
use crate::cluster::resume_replication::resume_replication;
use crate::encoding::{decode, encode};
use crate::error::WriteError;
use crate::node::execute::{QueueOptions, StatementInput};
use crate::node::{Node, NodeInner};
use crate::replica::type_config::NodeId;
use crate::request::Timeouts;
use crate::row_locks::{LockError, LockRequest};
use crate::transactions::orders::{DecisionResponse, Order, PartDecided, PartFailure};
use crate::transactions::reservation::{Reserved, Wanted, WriteId};
use crate::transport::{Service, Session};

/// The maximum size of a request that is decoded on a runtime worker.
const INLINE_REQUEST_BYTES_MAX: usize = 32 << 10;

/// The transport service that dispatches requests to a node.
#[derive(Debug)]
pub(crate) struct NodeService<D: Domain> {
    pub(crate) node: Weak<NodeInner<D>>,
}

impl<D: Domain> Service for NodeService<D> {
    fn open(&self) -> Box<dyn Session> {
        Box::new(NodeSession {
            node: Weak::clone(&self.node),
            touched: Mutex::default(),
            locked: Mutex::default(),
            executing: Arc::default(),
        })
    }

    fn lost(&self, node_id: NodeId) {
        if let Some(node) = self.node.upgrade() {
            crate::runtime::spawn(elect_early(node, node_id));
        }
    }

    fn found(&self, node_id: NodeId) {
        if let Some(node) = self.node.upgrade() {
            // A restarted node does not know the lease that its previous process granted.
            node.pacing.set_lease(node_id, false);
            node.affinity.pause_if_keeping();
            crate::runtime::spawn(resume_replication(node, node_id));
        }
    }

    fn found_again(&self) {
        // A rolling upgrade waits until the restarted peer leads, even if its clients have just moved here.
        if let Some(node) = self.node.upgrade() {
            node.affinity.pause();
        }
    }

    fn is_led_by(&self, node_id: NodeId) -> bool {
        let Some(node) = self.node.upgrade() else { return false };
        let leader = |shard| node.remote_leader(shard, node.shard(shard).as_deref());
        (0..node.log.shards()).map(ShardId).any(|shard| leader(shard) == Some(node_id))
    }
}

/// The request handler of one connection. Dropping it releases the connection's reservations and row locks.
#[derive(Debug)]
struct NodeSession<D: Domain> {
    node: Weak<NodeInner<D>>,
    /// The writes that have requested reservations over this connection.
    touched: Mutex<BTreeSet<(WriteId, ShardId)>>,
    /// The transactions that have requested row locks over this connection.
    locked: Mutex<BTreeSet<(Uuid, ShardId)>>,
    /// The connection's statements that await their response, by transaction id. The shards' queues limit their number.
    executing: Arc<Mutex<BTreeMap<Uuid, Cancellation>>>,
}

impl<D: Domain> Drop for NodeSession<D> {
    fn drop(&mut self) {
        let Some(node) = self.node.upgrade() else { return };
        if planted::has(Bug::SessionKept) {
            return;
        }

        for (write, shard) in std::mem::take(&mut *self.touched.lock()) {
            if let Some(here) = node.shard(shard) {
                here.abort(write);
            }
        }
        for (transaction, shard) in std::mem::take(&mut *self.locked.lock()) {
            if let Some(here) = node.shard(shard) {
                here.unlock_rows(transaction, false);
            }
        }
    }
}

impl<D: Domain> Session for NodeSession<D> {
    fn call(&self, request: Bytes) -> Result<BoxFuture<'static, Bytes>, DecodeError> {
        let handle = || {
            let call = decode(&request).inspect_err(|error| {
                tracing::warn!(%error, "could not decode a request from another node");
            });
            call.map(|call| self.dispatch(call))
        };
        if request.len() > INLINE_REQUEST_BYTES_MAX {
            crate::offload::run(handle)
        } else {
            handle()
        }
    }
}

impl<D: Domain> LeaderRequest<D> {
    /// Returns the shards that the request addresses.
    fn shards(&self) -> Vec<ShardId> {
        match self {
            Self::Execute { shard, .. }
            | Self::Reserve { shard, .. }
            | Self::Decide { shard, .. }
            | Self::Order { shard, .. }
            | Self::Abort { shard, .. }
            | Self::Transfer { shard, .. }
            | Self::Search { shard, .. }
            | Self::Lock { shard, .. }
            | Self::Unlock { shard, .. } => vec![*shard],
            Self::Withdraw { .. } | Self::Waits | Self::Votes | Self::Lease { .. } => Vec::new(),
            Self::Barrier { shards, .. } => shards.clone(),
        }
    }
}

impl<D: Domain> NodeSession<D> {
    /// Handles a call. The response is empty if the node has closed, or does not have the call's shards.
    fn dispatch(&self, call: Call<LeaderRequest<D>>) -> BoxFuture<'static, Bytes> {
        let nothing = || futures::future::ready(Bytes::new()).boxed();
        let Some(node) = self.node.upgrade() else { return nothing() };
        let (clock, request) = match call {
            Call::Leader { clock, request } => (clock, request),
            Call::Peer(request) => return node.handle_peer(request),
        };

        if let Some(clock) = clock {
            node.clock.adopt(clock);
        }
        if request.shards().iter().any(|shard| shard.0 >= node.log.shards()) {
            return nothing();
        }
        self.respond(&Node { inner: node }, request)
    }

    fn lock(
        &self,
        node: &Node<D>,
        shard: ShardId,
        request: LockRequest<D>,
        then: AfterGrant,
    ) -> BoxFuture<'static, Result<LockResponse, LockError<D>>> {
        self.locked.lock().insert((request.transaction, shard));
        match node.inner.shard(shard) {
            Some(here) => lock_locally(node.clone(), here, request, then).boxed(),
            None => futures::future::ready(Err(unavailable(shard))).boxed(),
        }
    }

    /// Handles the requests that concern row locks.
    fn handle_row_locks(&self, node: &Node<D>, ask: LeaderRequest<D>) -> BoxFuture<'static, Bytes> {
        match ask {
            LeaderRequest::Lock { shard, request, then } => {
                self.lock(node, shard, request, then).map(|locked| encode(&locked)).boxed()
            }

            LeaderRequest::Unlock { shard, transaction, only_waits } => {
                if !only_waits {
                    self.locked.lock().remove(&(transaction, shard));
                }
                if let Some(here) = node.inner.shard(shard) {
                    here.unlock_rows(transaction, only_waits);
                }
                futures::future::ready(Bytes::new()).boxed()
            }

            _ => {
                let led = node.inner.shards.iter().filter(|shard| shard.leads());
                let waits: Vec<_> = led.flat_map(|shard| shard.row_locks.waits()).collect();
                futures::future::ready(encode(&waits)).boxed()
            }
        }
    }

    fn respond(&self, node: &Node<D>, ask: LeaderRequest<D>) -> BoxFuture<'static, Bytes> {
        match ask {
            LeaderRequest::Execute {
                shard,
                deadline,
                transaction,
                metadata,
                requests,
                read_values,
                keys,
                nowait,
                leadership,
            } => {
                let options = QueueOptions { nowait, leadership, ..QueueOptions::default() };
                let statement =
                    StatementInput { requests, read_values, metadata, transaction, keys };
                self.execute(node.clone(), shard, statement, deadline, options)
            }
            LeaderRequest::Withdraw { transaction } => self.withdraw(transaction),

            LeaderRequest::Search { shard, search } => {
                let searching = node.inner.shard(shard).map(|here| here.search_write(search));
                OptionFuture::from(searching).map(|result| encode(&result)).boxed()
            }

            LeaderRequest::Reserve { shard, write, may_wait, exclusive, shared } => {
                let wanted = Wanted { exclusive, shared };
                self.touched.lock().insert((write, shard));
                let here = node.inner.shard(shard);
                let reserved =
                    here.map_or(Reserved::Elsewhere, |here| here.reserve(write, wanted, may_wait));
                async move { encode::<Result<(), WriteError<D>>>(&wait_for(shard, reserved).await) }
                    .boxed()
            }

            LeaderRequest::Decide { shard, part } => handle_part(node, shard, part),
            LeaderRequest::Order { shard, order } => self.run(node, shard, order),
            LeaderRequest::Abort { shard, write } => {
                self.touched.lock().remove(&(write, shard));
                if let Some(here) = node.inner.shard(shard) {
                    here.abort(write);
                }
                futures::future::ready(Bytes::new()).boxed()
            }

            ask @ (LeaderRequest::Lock { .. }
            | LeaderRequest::Unlock { .. }
            | LeaderRequest::Waits) => self.handle_row_locks(node, ask),

            LeaderRequest::Barrier { shards, barrier, votes } => {
                let node = node.clone();
                async move {
                    let indexes = node.pass_locally(&shards, &barrier, None, &votes).await;
                    encode::<BarrierResponse<D>>(&indexes.map(|it| (it, node.inner.votes())))
                }
                .boxed()
            }

            LeaderRequest::Votes => futures::future::ready(encode(&node.inner.votes())).boxed(),
            LeaderRequest::Lease { from, granted } => {
                node.inner.pacing.set_lease(from, granted);
                futures::future::ready(Bytes::new()).boxed()
            }
            LeaderRequest::Transfer { shard, to } => {
                let node = node.clone();
                async move { encode(&node.transfer_on_request(shard, to).await) }.boxed()
            }
        }
    }

    /// Executes a forwarded statement in the local shard, and returns the encoded result.
    fn execute(
        &self,
        node: Node<D>,
        shard: ShardId,
        statement: StatementInput<D>,
        deadline: Duration,
        options: QueueOptions,
    ) -> BoxFuture<'static, Bytes> {
        // The connection's next request may be the withdrawal, and can precede the first poll of the future.
        let transaction = statement.transaction;
        let cancellation = Cancellation::default();
        let executing = Arc::clone(&self.executing);
        executing.lock().insert(transaction, cancellation.clone());

        let timeouts = Timeouts { started: deadline, ended: deadline.max(OUTCOME_TIMEOUT) };
        let limits = WaitLimits { timeouts, cancellation: Some(cancellation) };
        Box::pin(async move {
            let response = node.execute_in(shard, statement, limits, options).await;
            executing.lock().remove(&transaction);
            encode(&outcome_of(response).map_err(|error| for_peer(&node, error)))
        })
    }

    /// Cancels a forwarded statement, unless it has ended.
    fn withdraw(&self, transaction: Uuid) -> BoxFuture<'static, Bytes> {
        if let Some(cancellation) = self.executing.lock().get(&transaction) {
            cancellation.request();
        }
        futures::future::ready(Bytes::new()).boxed()
    }

    /// Passes a remote coordinator's order to the local shard.
    fn run(
        &self,
        node: &Node<D>,
        shard: ShardId,
        order: OrderMessage,
    ) -> BoxFuture<'static, Bytes> {
        self.let_go(shard, &order);

        let Some(shard) = node.inner.shard(shard) else {
            let refusal = match order {
                OrderMessage::Decide { .. } => encode(&Some(DecisionResponse::Refused(None))),
                _ => encode(&Some(refused())),
            };
            return futures::future::ready(refusal).boxed();
        };

        match order {
            OrderMessage::Decide { attempt, if_undecided } => {
                let (reply, response) = oneshot::channel();
                shard.order(Order::Decide { attempt, if_undecided, reply });
                response.map(|response| encode(&response.ok())).boxed()
            }
            order => {
                let (reply, response) = oneshot::channel();
                let order = match order {
                    OrderMessage::Store { write, leadership, after } => {
                        Order::Store { write, leadership, after, reply }
                    }
                    OrderMessage::Prepare { write, attempt, deciding } => {
                        Order::Prepare { write, attempt, deciding, reply }
                    }
                    OrderMessage::Conclude { attempt, write, decision } => {
                        Order::Conclude { attempt, write, decision, reply }
                    }
                    OrderMessage::Decide { .. } => unreachable!("this request is handled above"),
                };
                shard.order(order);
                response.map(|response| encode(&response.ok())).boxed()
            }
        }
    }

    /// Stops tracking a write if this order is its last one in the shard.
    fn let_go(&self, shard: ShardId, order: &OrderMessage) {
        let ended = match order {
            OrderMessage::Store { write, .. }
            | OrderMessage::Conclude { write: Some(write), .. } => Some(*write),
            OrderMessage::Decide { if_undecided, .. } => if_undecided.own_part(),
            OrderMessage::Prepare { .. } | OrderMessage::Conclude { .. } => None,
        };
        if let Some(write) = ended {
            self.touched.lock().remove(&(write, shard));
        }
    }
}

/// Queues a part in the local shard, and returns a future of the encoded result.
fn handle_part<D: Domain>(
    node: &Node<D>,
    shard: ShardId,
    part: PartRequest<D>,
) -> BoxFuture<'static, Bytes> {
    let decided = node.inner.shard(shard).map(|here| decide(here, part));
    let node = node.clone();
    async move {
        let response: Result<PartDecided, PartFailure<D>> = match decided {
            Some(decided) => decided.await,
            None => Err(PartFailure::Other(WriteError::Unavailable { shard })),
        };
        encode(&response.map_err(|failure| match failure {
            PartFailure::Other(error) => PartFailure::Other(for_peer(&node, error)),
            refusal => refusal,
        }))
    }
    .boxed()
}

/// Reports corruption of this node's own files as a storage failure, which the peer's client may retry. Only a damaged
/// aggregate would fail on the next leader too.
fn for_peer<D: Domain>(node: &Node<D>, error: WriteError<D>) -> WriteError<D> {
    match error {
        WriteError::Store(StoreError::Corrupted(reason)) if node.damaged_aggregates() == 0 => {
            WriteError::Store(StoreError::Io(reason))
        }
        error => error,
    }
}
