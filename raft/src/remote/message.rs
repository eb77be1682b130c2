//! The requests that a node sends to remote shard leaders.

use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{Attempt, Metadata};
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::ShardId;
use serde::{Deserialize, Deserializer, Serialize};
use uuid::Uuid;

use super::locks::AfterGrant;
use super::peer::PeerRequest;
use crate::encoding::domain::AsIds;
use crate::encoding::{encode, milliseconds, mirror};
use crate::leader::votes::Votes;
use crate::node::barrier::Barrier;
use crate::read_values::ReadValues;
use crate::replica::type_config::{LeaderId, NodeId};
use crate::request::Request;
use crate::row_locks::LockRequest;
use crate::shard::write_search::WriteSearch;
use crate::transactions::orders::{CommitDecision, IfUndecided};
use crate::transactions::reservation::WriteId;
use crate::transactions::unused_keys::UnusedKeys;

/// A request to another node's service.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum Call<R> {
    Leader {
        /// The sender's hybrid clock, in a cluster with write nodes. The leader may not store the shards whose timestamps
        /// the sender has seen.
        clock: Option<Timestamp>,
        /// A [`LeaderRequest`], or a reference to one.
        request: R,
    },
    Peer(PeerRequest),
}

/// A request to a remote shard leader.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) enum LeaderRequest<D: Domain> {
    /// Decide and store a single-shard statement.
    Execute {
        shard: ShardId,
        #[serde(with = "milliseconds")]
        deadline: Duration,
        transaction: Uuid,
        metadata: Metadata,
        requests: Vec<Request<D>>,
        read_values: ReadValues<D>,
        keys: Option<Box<UnusedKeys<D>>>,
        /// Whether to fail instead of waiting for reserved aggregates.
        nowait: bool,
        /// If set, the only leadership that may store the statement.
        #[serde(with = "mirror")]
        leadership: Option<LeaderId>,
    },
    /// Cancel an `Execute` of the same connection. The response is empty, and that of `Execute` has the outcome.
    Withdraw { transaction: Uuid },
    /// Reserve aggregates for a write.
    Reserve {
        shard: ShardId,
        write: WriteId,
        may_wait: bool,
        #[serde(with = "AsIds::<D>")]
        exclusive: Vec<D::Id>,
        #[serde(with = "AsIds::<D>")]
        shared: Vec<D::Id>,
    },
    /// Decide part of a statement whose aggregates are reserved.
    Decide { shard: ShardId, part: PartRequest<D> },
    /// Perform a step of the commit protocol.
    Order { shard: ShardId, order: OrderMessage },
    /// Discard a write's part and reservations. The response is empty.
    Abort { shard: ShardId, write: WriteId },
    /// Transfer the shard's leadership.
    Transfer { shard: ShardId, to: NodeId },
    /// Lock rows for a transaction.
    Lock { shard: ShardId, request: LockRequest<D>, then: AfterGrant },
    /// Cancel a transaction's lock requests and, unless `only_waits` is set, release its locks. The response is empty.
    Unlock { shard: ShardId, transaction: Uuid, only_waits: bool },
    /// Return the edges of the row lock wait-for graph.
    Waits,
    /// Grant or revoke the lease under which the receiver batches its appends to node `from`. The response is empty.
    Lease { from: NodeId, granted: bool },
    /// Return the receiver's [`Votes`].
    Votes,
    /// Pass a barrier in `shards`, counting the sender's `votes`.
    Barrier { shards: Vec<ShardId>, barrier: Barrier<D>, votes: Votes },
    /// Return the [`SearchResult`] for a write without a response, or `None` if the node does not store the shard.
    Search { shard: ShardId, search: WriteSearch<D> },
}

impl<D: Domain> LeaderRequest<D> {
    /// Encodes the request as a [`Call`].
    pub(crate) fn to_call(&self, clock: Option<Timestamp>) -> Bytes {
        encode(&Call::Leader { clock, request: self })
    }
}

/// A request to decide one shard's part of a statement.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) struct PartRequest<D: Domain> {
    pub(crate) write: WriteId,
    pub(crate) attempt: Attempt,
    pub(crate) deciding: ShardId,
    pub(crate) continues: bool,
    #[serde(serialize_with = "Metadata::serialize", deserialize_with = "shared")]
    pub(crate) metadata: Arc<Metadata>,
    pub(crate) requests: Vec<Request<D>>,
    pub(crate) read_values: ReadValues<D>,
}

/// An [`Order`](crate::transactions::orders::Order) without its reply channel.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum OrderMessage {
    Store {
        write: WriteId,
        #[serde(with = "mirror")]
        leadership: Option<LeaderId>,
        after: Option<Timestamp>,
    },
    Prepare {
        write: WriteId,
        attempt: Attempt,
        deciding: ShardId,
    },
    Decide {
        attempt: Attempt,
        if_undecided: IfUndecided,
    },
    Conclude {
        attempt: Attempt,
        write: Option<WriteId>,
        decision: CommitDecision,
    },
}

fn shared<'de, F: Deserializer<'de>>(from: F) -> Result<Arc<Metadata>, F::Error> {
    Metadata::deserialize(from).map(Arc::new)
}

#[cfg(test)]
mod tests {
    use rotabase_engine::db::StoreError;
    use rotabase_engine::schedule::Schedule;
    use serde::de::DeserializeOwned;

    use super::*;
    use crate::encoding::decode;
    use crate::error::WriteError;
    use crate::row_locks::LockError;
    use crate::shard::write_search::SearchResult;
    use crate::transactions::orders::{DecisionResponse, PartFailure};

    /// Checks that a value survives its encoding, and that an unknown type number is an error.
    fn check<T: Serialize + DeserializeOwned + std::fmt::Debug>(value: T) {
        let decoded: T = decode(&encode(&value)).unwrap();
        assert_eq!(format!("{decoded:?}"), format!("{value:?}"));
        assert!(decode::<T>(&encode(&99_u64)).is_err());
    }

    #[test]
    fn rare_messages_keep_their_meaning() {
        let damaged = WriteError::Store(StoreError::Corrupted("a repeated version".to_owned()));
        check(PartFailure::<Schedule>::Other(damaged));
        check(WriteError::<Schedule>::TooLarge);
        check(WriteError::<Schedule>::Removed);
        check(WriteError::<Schedule>::DiskFull);
        check(LockError::<Schedule>::Deadlock);
        check(DecisionResponse::Unknown);
        check(OrderMessage::Store {
            write: WriteId(1),
            leadership: None,
            after: Some(Timestamp(7)),
        });
        check(SearchResult::Failed);
        check(LeaderRequest::<Schedule>::Waits);
    }

    #[test]
    fn storage_failure_reaches_a_peer_as_a_retryable_error() {
        let failure = WriteError::<Schedule>::Store(StoreError::Io("a failed read".to_owned()));
        assert!(matches!(decode(&encode(&failure)), Ok(WriteError::<Schedule>::Deadline)));
    }
}
