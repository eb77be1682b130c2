//! The type parameters for openraft, and aliases for the resulting types.
//!
//! These types are part of the stored format: a log id is a term, a replica and an index. Changing one requires a new
//! record version in [`crate::replica::records`].

use std::fmt;

use bytes::Bytes;
use openraft::impls::leader_id_adv;
use openraft::raft::ClientWriteResult;
use openraft::raft::responder::Responder;
use openraft::{OptionalSend, RaftTypeConfig};
use serde::{Deserialize, Serialize};

/// The Raft node id of one replica of one shard. It is never reused: a replica that lost its log or was moved returns
/// with a new id, because a voter that forgot its votes could create two quorums.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct ReplicaId(pub u64);

impl From<u64> for ReplicaId {
    fn from(id: u64) -> Self {
        Self(id)
    }
}

impl fmt::Display for ReplicaId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The id of a node in the cluster. It is never reused.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct NodeId(pub u32);

impl fmt::Display for NodeId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// A node that hosts replicas, with its peer address.
#[derive(Clone, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub struct NodeAddress {
    /// The node's id.
    pub id: NodeId,
    /// The advertised `host:port`. Empty on a single node.
    pub address: String,
}

impl fmt::Display for NodeAddress {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}@{}", self.id, self.address)
    }
}

/// A proposal's payload: an encoded [`rotabase_engine::entry::Entry`]. Clones share the bytes, because openraft clones
/// entries for replication and applying.
#[derive(Clone, PartialEq, Eq)]
pub struct EncodedEntry {
    /// The bytes, as they are stored and replicated.
    pub bytes: Bytes,
}

impl fmt::Debug for EncodedEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} bytes", self.bytes.len())
    }
}

impl fmt::Display for EncodedEntry {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        fmt::Debug::fmt(self, f)
    }
}

/// The result of applying an entry. It carries no data, because clients get their responses at commit.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Applied {
    /// The entry took effect.
    Done,
    /// The entry has no effect, because it was decided on top of an entry that never reached the log.
    Void,
}

impl fmt::Display for Applied {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Done => "done",
            Self::Void => "void",
        })
    }
}

/// openraft's type parameter.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub struct TypeConfig;

impl RaftTypeConfig for TypeConfig {
    type D = EncodedEntry;
    type R = Applied;
    type NodeId = ReplicaId;
    type Node = NodeAddress;
    type Term = u64;
    type LeaderId = LeaderId;
    type Vote = openraft::impls::Vote<Self::LeaderId>;
    type Membership = Membership;
    type MembershipEdit = openraft::impls::ChangeMembers<Self::NodeId, Self::Node>;
    type Payload = openraft::impls::EntryPayload<Self::D, Self::Membership>;
    type Entry = openraft::impls::Entry<Self::LeaderId, Self::Payload>;
    type AsyncRuntime = crate::runtime::Runtime;
    type Responder<T>
        = ProposalResponder<T>
    where
        T: OptionalSend + 'static;
    type Batch<T>
        = openraft::impls::InlineBatch<T>
    where
        T: OptionalSend + 'static;
    type ErrorSource = openraft::impls::BoxedErrorSource;
}

/// A leader's term and replica id. One term may have several successive leaders.
pub type LeaderId = leader_id_adv::LeaderId<u64, ReplicaId>;
/// An entry's index and the leader that proposed it.
pub type LogId = openraft::alias::LogIdOf<TypeConfig>;
/// A replica's Raft vote.
pub type Vote = openraft::alias::VoteOf<TypeConfig>;
/// An entry of the Raft log.
pub type RaftEntry = openraft::alias::EntryOf<TypeConfig>;
/// The payload of a Raft log entry.
pub type Payload = openraft::alias::PayloadOf<TypeConfig>;
/// The voters and learners of a shard.
pub type Membership = openraft::Membership<ReplicaId, NodeAddress>;
/// A membership and the log id of the entry that set it.
pub type StoredMembership = openraft::alias::StoredMembershipOf<TypeConfig>;
/// The result of a proposal.
pub type ProposalResult = ClientWriteResult<TypeConfig>;

/// Receives the progress of a proposal.
pub trait ProposalWatcher<T>: Send {
    /// Called when a quorum has the entry. Runs inside openraft's core task and must not block.
    fn committed(&mut self, log_id: LogId);

    /// Called when the entry is applied, rejected or lost.
    fn completed(self: Box<Self>, result: T);
}

/// Adapts a [`ProposalWatcher`] to openraft's responder. If it is dropped before completion, the watcher must treat the
/// outcome as unknown.
pub struct ProposalResponder<T>(Box<dyn ProposalWatcher<T>>);

impl<T> ProposalResponder<T> {
    /// Wraps a watcher.
    pub fn new(watcher: Box<dyn ProposalWatcher<T>>) -> Self {
        Self(watcher)
    }
}

impl<T> fmt::Debug for ProposalResponder<T> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("ProposalResponder")
    }
}

impl<T: OptionalSend + 'static> Responder<TypeConfig, T> for ProposalResponder<T> {
    fn on_commit(&mut self, log_id: LogId) {
        self.0.committed(log_id);
    }

    fn on_complete(self, result: T) {
        self.0.completed(result);
    }
}
