//! Reports of a node's Raft votes in all its shards, so that one message serves the [proofs](super::proof) of many.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::Shared;
use parking_lot::Mutex;
use rotabase_engine::domain::Domain;
use rotabase_engine::log::Leader;
use rotabase_engine::position::ShardId;
use rotabase_engine::threshold::Threshold;
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use crate::encoding::decode;
use crate::node::NodeInner;
use crate::remote::message::LeaderRequest;
use crate::replica::records::{leader_id_of, leader_of};
use crate::replica::type_config::{LeaderId, NodeId, ReplicaId};
use crate::transport::Transport;

/// The maximum number of requests in flight to one peer. Beyond it, proofs wait for a response and share the next request.
const IN_FLIGHT_MAX: Threshold = Threshold::new(16, 1);

/// The saved votes of some replicas.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub(crate) struct Votes(Vec<((ShardId, ReplicaId), Leader)>);

impl Votes {
    pub(super) fn of(&self, shard: ShardId, replica: ReplicaId) -> Option<LeaderId> {
        self.0
            .iter()
            .find(|(voter, _)| *voter == (shard, replica))
            .map(|(_, vote)| leader_id_of(*vote))
    }

    pub(crate) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }
}

impl<D: Domain> NodeInner<D> {
    /// Reads the votes of this node's running replicas.
    pub(crate) fn votes(&self) -> Votes {
        let running = self.shards.iter().filter(|shard| !shard.group.has_ended());
        Votes(
            running
                .filter_map(|it| Some(((it.id, it.replica_id), leader_of(it.saved_vote()?))))
                .collect(),
        )
    }
}

/// A peer's votes, or an error if it cannot report them.
type VoteResponse = Shared<oneshot::Receiver<Arc<Votes>>>;

/// A request that has not been sent, so that further proofs can still share it.
#[derive(Debug)]
struct UnsentRequest {
    reply: oneshot::Sender<Arc<Votes>>,
    response: VoteResponse,
}

/// The requests for one peer's votes.
#[derive(Debug, Default)]
struct PeerRequests {
    /// The number of running tasks, each of which has at most one request in flight.
    senders: usize,
    unsent: Option<UnsentRequest>,
}

/// A node's requests for its peers' votes. A proof never joins one in flight, because the peer may have read its votes
/// before that proof began. Each response goes only to the proofs of its own request, so their order does not matter.
#[derive(Debug)]
pub(crate) struct VoteRequests {
    transport: Arc<dyn Transport>,
    /// Has an entry for each peer with a sending task.
    peers: Mutex<BTreeMap<NodeId, PeerRequests>>,
}

impl VoteRequests {
    pub(crate) fn new(transport: Arc<dyn Transport>) -> Arc<Self> {
        Arc::new(Self { transport, peers: Mutex::default() })
    }

    /// Returns the response to a request that is sent after this call.
    pub(super) fn next_response<D: Domain>(self: &Arc<Self>, peer: NodeId) -> VoteResponse {
        let mut peers = self.peers.lock();
        let requests = peers.entry(peer).or_default();
        if let Some(unsent) = &requests.unsent {
            return unsent.response.clone();
        }

        let (reply, response) = oneshot::channel();
        let response = response.shared();
        requests.unsent = Some(UnsentRequest { reply, response: response.clone() });

        if requests.senders < IN_FLIGHT_MAX.get() {
            requests.senders += 1;
            drop(peers);
            crate::runtime::spawn(Arc::clone(self).send_all::<D>(peer));
        }
        response
    }

    async fn send_all<D: Domain>(self: Arc<Self>, peer: NodeId) {
        while let Some(UnsentRequest { reply, .. }) = self.take_unsent(peer) {
            if let Some(votes) = self.send::<D>(peer).await {
                // Other peers may have completed all quorums already.
                let _ = reply.send(Arc::new(votes));
            }
        }
    }

    /// Takes a peer's next request. If there is none, the sending task must end.
    fn take_unsent(&self, peer: NodeId) -> Option<UnsentRequest> {
        let mut peers = self.peers.lock();
        let requests = peers.get_mut(&peer).expect("each sending task is counted");
        let request = requests.unsent.take();

        requests.senders -= usize::from(request.is_none());
        if requests.senders == 0 {
            peers.remove(&peer);
        }
        request
    }

    async fn send<D: Domain>(&self, peer: NodeId) -> Option<Votes> {
        if !self.transport.reaches(peer) {
            return None;
        }
        let request = LeaderRequest::<D>::Votes.to_call(None);
        decode(&self.transport.call(peer, request).await.ok()?).ok()
    }
}
