//! The errors of writes, strong reads and node startup.

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::ShardId;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use uuid::Uuid;

use crate::encoding::domain::AsRefusal;
use crate::replica::type_config::NodeAddress;

/// The reason why a statement failed. Every variant except [`WriteError::OutcomeUnknown`] guarantees that nothing was
/// stored.
#[derive(Debug, thiserror::Error, Serialize, Deserialize)]
#[serde(remote = "Self", bound = "")]
pub enum WriteError<D: Domain> {
    /// A domain rule refused a command.
    #[error("{refusal}")]
    Refused {
        /// The zero-based index of the first refused request.
        request: usize,
        /// The rule's reason for the refusal.
        #[serde(with = "AsRefusal::<D>")]
        refusal: D::Refusal,
    },
    /// Some aggregates do not have the versions that the requests expected.
    #[error("{} of the changed rows do not have the expected version", requests.len())]
    VersionMismatch {
        /// The indexes of all mismatching requests, in ascending order.
        requests: Vec<usize>,
    },
    /// Another node leads the shard.
    #[error("shard {shard} is led by another node")]
    NotLeader {
        /// The shard that rejected the statement.
        shard: ShardId,
        /// The shard's current leader.
        leader: NodeAddress,
    },
    /// The shard cannot serve the request now, typically because it has no leader, has just lost it, or is closing.
    #[error("shard {shard} currently has no leader")]
    Unavailable {
        /// The unavailable shard.
        shard: ShardId,
    },
    /// This node was removed from the cluster.
    #[error("this node was removed from the cluster")]
    Removed,
    /// The leader was lost or a timeout expired after work on the statement had started. The statement may be
    /// committed, now or later.
    #[error("the leader was lost before the outcome was known")]
    OutcomeUnknown,
    /// A queue is full.
    #[error("too many commands are waiting")]
    Overloaded,
    /// The leader's disk is full.
    #[error("the disk is full")]
    DiskFull,
    /// The deadline passed, or the statement was cancelled, before it was proposed. A storage failure on a remote leader
    /// also arrives as this error.
    #[error("the deadline passed while the command was waiting")]
    Deadline,
    /// Another statement holds an aggregate or row, and this one may not wait for it, for example to avoid a deadlock.
    #[error("another statement is changing the same aggregate")]
    Conflict,
    /// The statement exceeds a size limit.
    #[error("the statement is too large")]
    TooLarge,
    /// This node's storage failed before the statement was proposed.
    #[error(transparent)]
    Store(
        #[serde(
            serialize_with = "serialize_corruption",
            deserialize_with = "deserialize_corruption"
        )]
        StoreError,
    ),
    /// The write's idempotency key was rejected. Only the coordinator of a write returns this error.
    #[error(transparent)]
    #[serde(skip)]
    Key(KeyError),
}

/// The reason why a write cannot store its idempotency key.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum KeyError {
    /// An earlier transaction of the same user has stored the key.
    #[error("change {change} has already used the idempotency key")]
    Used {
        /// The id of the earlier transaction.
        change: Uuid,
        /// The timestamp of the earlier transaction.
        timestamp: Timestamp,
        /// Whether the earlier transaction changed no rows, and stored only the key.
        is_key_only: bool,
    },
    /// A write node got no response from any full node.
    #[error("write node cannot reach a full node to look up an idempotency key or leg ids")]
    NoFullNode,
}

impl<D: Domain> WriteError<D> {
    /// Returns the error for a shard that this node does not lead, naming the leader if it is known.
    pub(crate) fn not_led(shard: ShardId, leader: Option<NodeAddress>) -> Self {
        match leader {
            Some(leader) => Self::NotLeader { shard, leader },
            None => Self::Unavailable { shard },
        }
    }

    /// Returns whether a leader change explains the error, so that the statement can be retried. Set `again` if the
    /// failed attempt was itself a retry. A [`WriteError::Conflict`] is then retryable too, because an earlier attempt
    /// may still hold reservations.
    pub fn is_retryable(&self, again: bool) -> bool {
        match self {
            Self::NotLeader { .. } | Self::Unavailable { .. } => true,
            Self::Conflict => again,
            _ => false,
        }
    }
}

impl<D: Domain> Serialize for WriteError<D> {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        match self {
            // The peer only needs to know that nothing was stored. It may retry, except after corruption.
            Self::Store(StoreError::Corrupted(_)) => Self::serialize(self, to),
            Self::Store(_) | Self::Key(_) => {
                tracing::error!(error = %self, "could not store a write forwarded by another node");
                Self::serialize(&Self::Deadline, to)
            }
            _ => Self::serialize(self, to),
        }
    }
}

impl<'de, D: Domain> Deserialize<'de> for WriteError<D> {
    fn deserialize<F: Deserializer<'de>>(from: F) -> Result<Self, F::Error> {
        Self::deserialize(from)
    }
}

fn serialize_corruption<S: Serializer>(error: &StoreError, to: S) -> Result<S::Ok, S::Error> {
    match error {
        StoreError::Corrupted(reason) => to.serialize_str(reason),
        error => to.collect_str(error),
    }
}

fn deserialize_corruption<'de, F: Deserializer<'de>>(from: F) -> Result<StoreError, F::Error> {
    String::deserialize(from).map(StoreError::Corrupted)
}

/// The reason why a node failed to open.
#[derive(Clone, Debug, thiserror::Error)]
pub enum NodeError {
    /// The storage failed or has unexpected contents.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// The configuration is inconsistent, or contradicts the stored data.
    #[error("{0}")]
    Config(String),
    /// A shard's Raft replica failed to start.
    #[error("shard {shard} did not start: {reason}")]
    Start {
        /// The shard that failed.
        shard: ShardId,
        /// The cause of the failure.
        reason: String,
    },
}
