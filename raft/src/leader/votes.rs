//! Reports of a node's Raft votes in all its shards, so that one message serves the [proofs](super::proof) of many.

use std::collections::BTreeMap;
use std::sync::Arc;

use futures::FutureExt as _;
use futures::future::Shared;
use parking_lot::Mutex;
use rotabase_engine::domain::{DecodeError, Domain};
use rotabase_engine::position::ShardId;
use rotabase_engine::varint::Reader;
use tokio::sync::oneshot;

use crate::Feature;
use crate::node::NodeInner;
use crate::remote::codec::{Codec, pack, unpack};
use crate::remote::message::LeaderRequest;
use crate::replica::type_config::{LeaderId, NodeId, ReplicaId};
use crate::transport::Transport;

/// The saved votes of some replicas.
#[derive(Clone, Debug, Default)]
pub(crate) struct Votes(Vec<((ShardId, ReplicaId), LeaderId)>);

impl Votes {
    pub(super) fn of(&self, shard: ShardId, replica: ReplicaId) -> Option<LeaderId> {
        self.0.iter().find(|(voter, _)| *voter == (shard, replica)).map(|(_, vote)| *vote)
    }

    pub(crate) fn extend(&mut self, other: Self) {
        self.0.extend(other.0);
    }
}

impl Codec for Votes {
    fn put(&self, out: &mut Vec<u8>) {
        self.0.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Codec::get(from).map(Self)
    }
}

impl<D: Domain> NodeInner<D> {
    /// Reads the votes of this node's running replicas.
    pub(crate) fn votes(&self) -> Votes {
        let running = self.shards.iter().filter(|shard| !shard.group.has_ended());
        Votes(running.filter_map(|it| Some(((it.id, it.replica_id), it.saved_vote()?))).collect())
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

/// A node's requests for its peers' votes. Each peer has at most one in flight and one unsent.
#[derive(Debug)]
pub(crate) struct VoteRequests {
    transport: Arc<dyn Transport>,
    /// Has an entry for each peer whose sending task is running.
    unsent: Mutex<BTreeMap<NodeId, Option<UnsentRequest>>>,
}

impl VoteRequests {
    pub(crate) fn new(transport: Arc<dyn Transport>) -> Arc<Self> {
        Arc::new(Self { transport, unsent: Mutex::default() })
    }

    /// Returns the response to a request that is sent after this call.
    pub(super) fn next_response<D: Domain>(self: &Arc<Self>, peer: NodeId) -> VoteResponse {
        let mut unsent = self.unsent.lock();
        let is_sending = unsent.contains_key(&peer);
        let request = unsent.entry(peer).or_default().get_or_insert_with(|| {
            let (reply, response) = oneshot::channel();
            UnsentRequest { reply, response: response.shared() }
        });
        let response = request.response.clone();
        drop(unsent);
        if !is_sending {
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
        let mut unsent = self.unsent.lock();
        let request = unsent.get_mut(&peer)?.take();
        if request.is_none() {
            unsent.remove(&peer);
        }
        request
    }

    async fn send<D: Domain>(&self, peer: NodeId) -> Option<Votes> {
        if self.transport.level() < Feature::VoteReports.version() || !self.transport.reaches(peer)
        {
            return None;
        }
        let request = pack(&LeaderRequest::<D>::Votes);
        unpack(&self.transport.call(peer, request).await.ok()?).ok()
    }
}
