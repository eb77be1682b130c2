//! The requests that any member handles: announcements, the progress of a commit, and the caller's own messages.

use std::fmt;
use std::sync::{Arc, OnceLock};

use bytes::Bytes;
use futures::FutureExt as _;
use openraft::base::BoxFuture;
use rotabase_engine::domain::{DecodeError, Domain};
use rotabase_engine::entry::Attempt;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::varint::{Reader, write_bytes};

use super::codec::{Codec, pack, unpack};
use super::{LEADER_WAIT_TIMEOUT, RemoteLeader};
use crate::announcements::Announcement;
use crate::node::{Node, NodeInner};
use crate::replica::type_config::NodeId;
use crate::transport::CallFailure;

/// The first bytes of the requests. They differ from those of [`super::message::LeaderRequest`].
const ANNOUNCE: u8 = 20;
const CONCLUDED: u8 = 21;
const MESSAGE: u8 = 22;

/// The first byte of a prefix that carries the sender's hybrid clock. Any other request follows it.
pub(super) const CLOCK: u8 = 23;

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
#[derive(Debug)]
pub(crate) enum PeerRequest {
    /// Record the state of the sender's shards. The response is empty.
    Announce(Announcement),
    /// Return an applied index that covers the outcomes of an attempt's prepares up to `prepared`, if there is one.
    Concluded { shard: ShardId, attempt: Attempt, prepared: LogIndex },
    /// Pass bytes to the [`PeerHandler`], and return its response if the node has one.
    Message(Bytes),
}

impl Codec for PeerRequest {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Announce(announcement) => {
                out.push(ANNOUNCE);
                announcement.put(out);
            }
            Self::Concluded { shard, attempt, prepared } => {
                out.push(CONCLUDED);
                shard.put(out);
                attempt.put(out);
                prepared.put(out);
            }
            Self::Message(message) => {
                out.push(MESSAGE);
                message.put(out);
            }
        }
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(match from.byte()? {
            ANNOUNCE => Self::Announce(Codec::get(from)?),
            CONCLUDED => Self::Concluded {
                shard: Codec::get(from)?,
                attempt: Codec::get(from)?,
                prepared: Codec::get(from)?,
            },
            MESSAGE => Self::Message(Codec::get(from)?),
            tag => return Err(from.error(format!("unknown request type {tag}"))),
        })
    }
}

impl Codec for Bytes {
    fn put(&self, out: &mut Vec<u8>) {
        write_bytes(self, out);
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        from.bytes().map(Self::copy_from_slice)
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
        let response = self.inner.transport.call(to, pack(&PeerRequest::Message(message))).await?;
        let response: Option<Bytes> = unpack(&response).map_err(|_| CallFailure::Lost)?;
        response.ok_or(CallFailure::Unsent)
    }
}

impl<D: Domain> NodeInner<D> {
    /// Adopts the clock that precedes a request, if there is one. Returns the request without it.
    pub(super) fn strip_clock(&self, request: Bytes) -> Bytes {
        let Some(rest) = request.strip_prefix(&[CLOCK]) else { return request };
        let mut from = Reader::new("a message", rest);
        let Ok(clock) = Timestamp::get(&mut from) else { return request };
        self.clock.adopt(clock);
        request.slice(request.len() - from.remaining()..)
    }

    /// Handles a [`PeerRequest`]. Returns `None` if the bytes are not one.
    pub(super) fn handle_peer(&self, request: &[u8]) -> Option<BoxFuture<'static, Bytes>> {
        if !matches!(request.first(), Some(&(ANNOUNCE | CONCLUDED | MESSAGE))) {
            return None;
        }
        let response = match unpack(request).ok()? {
            PeerRequest::Announce(announcement) => {
                self.clock.adopt(announcement.clock);
                self.announcements.receive(&announcement);
                Bytes::new()
            }
            PeerRequest::Concluded { shard, attempt, prepared } => {
                pack(&self.shard(shard).and_then(|here| here.concluded_at(attempt, prepared)))
            }
            PeerRequest::Message(message) => match self.peer_handler.0.get() {
                Some(handler) => return Some(handler(message).map(|it| pack(&Some(it))).boxed()),
                None => pack(&None::<Bytes>),
            },
        };
        Some(futures::future::ready(response).boxed())
    }
}

impl RemoteLeader {
    /// Encodes a request. In a cluster with write nodes it carries this node's clock, because the leader may not store
    /// the shards whose timestamps this node has seen.
    pub(super) fn encode(&self, request: &impl Codec) -> Bytes {
        let mut out = Vec::new();
        if let Some(clock) = &self.clock {
            out.push(CLOCK);
            clock.latest().put(&mut out);
        }
        request.put(&mut out);
        Bytes::from(out)
    }

    /// Returns an index that covers the outcomes of an attempt's prepares, if the leader has applied them all.
    pub(crate) async fn concluded_at(
        &self,
        attempt: Attempt,
        prepared: LogIndex,
    ) -> Option<LogIndex> {
        let request = PeerRequest::Concluded { shard: self.shard, attempt, prepared };
        let response = self.transport.call(self.node_id, pack(&request));
        let response = tokio::time::timeout(LEADER_WAIT_TIMEOUT, response).await.ok()?.ok()?;
        unpack::<Option<LogIndex>>(&response).ok()?
    }
}
