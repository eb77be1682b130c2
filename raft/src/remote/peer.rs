//! The requests that any member handles: announcements, the progress of a commit, and the caller's own messages.

use std::fmt;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures::FutureExt as _;
use openraft::base::BoxFuture;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::Attempt;
use rotabase_engine::position::{LogIndex, ShardId};
use serde::{Deserialize, Serialize};

use super::message::Call;
use super::{LEADER_WAIT_TIMEOUT, RemoteLeader};
use crate::announcements::Announcement;
use crate::encoding::{decode, encode};
use crate::node::{Node, NodeInner};
use crate::replica::type_config::NodeId;
use crate::transport::CallFailure;

/// The function that responds to the messages that other nodes send with [`Node::call_peer`].
pub type PeerHandler = Arc<dyn Fn(Bytes) -> BoxFuture<'static, Bytes> + Send + Sync>;

/// A node's [`PeerHandler`], once it is set.
#[derive(Default)]
pub(crate) struct PeerHandlerSlot(OnceLock<PeerHandler>);

impl fmt::Debug for PeerHandlerSlot {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("PeerHandlerSlot").finish_non_exhaustive()
    }
}

/// A request that any member can handle.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum PeerRequest {
    /// Record the state of the sender's shards. The response is empty.
    Announce(Announcement),
    /// Return an applied index that covers the outcomes of an attempt's prepares up to `prepared`, if there is one.
    Concluded { shard: ShardId, attempt: Attempt, prepared: LogIndex },
    /// Pass bytes to the [`PeerHandler`], and return its response if the node has one.
    Message(Bytes),
}

impl PeerRequest {
    /// Encodes the request as a [`Call`].
    pub(crate) fn into_call(self) -> Bytes {
        encode(&Call::<()>::Peer(self))
    }
}

impl<D: Domain> Node<D> {
    /// Sets the function that responds to other nodes' [`Node::call_peer`]. Only the first call has an effect.
    pub fn set_peer_handler(&self, handler: PeerHandler) {
        self.inner.peer_handler.0.get_or_init(|| handler);
    }

    /// Sends a message to another member's [`PeerHandler`] and returns the response. The call has no timeout, but fails
    /// when the connection closes. It is [`CallFailure::Unsent`] if the member has no handler yet.
    pub async fn call_peer(&self, to: NodeId, message: Bytes) -> Result<Bytes, CallFailure> {
        let response =
            self.inner.transport.call(to, PeerRequest::Message(message).into_call()).await?;
        let response: Option<Bytes> = decode(&response).map_err(|_| CallFailure::Lost)?;
        response.ok_or(CallFailure::Unsent)
    }
}

impl<D: Domain> NodeInner<D> {
    /// Handles a [`PeerRequest`], and returns a future of the encoded response.
    pub(super) fn handle_peer(&self, request: PeerRequest) -> BoxFuture<'static, Bytes> {
        let response = match request {
            PeerRequest::Announce(announcement) => {
                self.clock.adopt(announcement.clock);
                self.announcements.receive(&announcement);
                Bytes::new()
            }
            PeerRequest::Concluded { shard, attempt, prepared } => {
                encode(&self.shard(shard).and_then(|here| here.concluded_at(attempt, prepared)))
            }
            PeerRequest::Message(message) => match self.peer_handler.0.get() {
                Some(handler) => return handler(message).map(|it| encode(&Some(it))).boxed(),
                None => encode(&None::<Bytes>),
            },
        };
        futures::future::ready(response).boxed()
    }
}

impl RemoteLeader {
    /// Returns an index that covers the outcomes of an attempt's prepares, if the leader has applied them all.
    pub(crate) async fn concluded_at(
        &self,
        attempt: Attempt,
        prepared: LogIndex,
    ) -> Option<LogIndex> {
        let request = PeerRequest::Concluded { shard: self.shard, attempt, prepared };
        let response = self.transport.call(self.node_id, request.into_call());
        let response = tokio::time::timeout(LEADER_WAIT_TIMEOUT, response).await.ok()?.ok()?;
        decode::<Option<LogIndex>>(&response).ok()?
    }
}
