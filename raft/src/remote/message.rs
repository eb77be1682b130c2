//! The requests that a node sends to remote shard leaders, and the encoding of their errors.

use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::{DecodeError, Domain};
use rotabase_engine::entry::{Attempt, Metadata};
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::ShardId;
use rotabase_engine::varint::{Reader, write_bytes};
use uuid::Uuid;

use super::codec::Codec;
use crate::error::WriteError;
use crate::leader::votes::Votes;
use crate::node::barrier::Barrier;
use crate::read_values::ReadValues;
use crate::replica::type_config::{LeaderId, NodeId};
use crate::request::Request;
use crate::row_locks::LockRequest;
use crate::shard::write_search::{Binding, SearchResult, WriteSearch};
use crate::transactions::orders::{CommitDecision, IfUndecided, PartFailure};
use crate::transactions::reservation::{Wanted, WriteId};
use crate::transactions::unused_keys::UnusedKeys;

type Read<T> = Result<T, DecodeError>;

/// A request to a remote shard leader.
#[derive(Debug)]
pub(crate) enum LeaderRequest<D: Domain> {
    /// Decide and store a single-shard statement.
    Execute {
        shard: ShardId,
        deadline: Duration,
        transaction: Uuid,
        metadata: Metadata,
        requests: Vec<Request<D>>,
        read_values: ReadValues<D>,
        keys: Option<Box<UnusedKeys<D>>>,
        /// Whether to fail instead of waiting for reserved aggregates.
        nowait: bool,
        /// If set, the only leadership that may store the statement.
        leadership: Option<LeaderId>,
    },
    /// Cancel an `Execute` of the same connection. The response is empty, and that of `Execute` has the outcome.
    Withdraw { transaction: Uuid },
    /// Reserve aggregates for a write.
    Reserve { shard: ShardId, write: WriteId, may_wait: bool, wanted: Wanted<D::Id> },
    /// Decide part of a statement whose aggregates are reserved.
    Decide { shard: ShardId, part: PartRequest<D> },
    /// Perform a step of the commit protocol.
    Order { shard: ShardId, order: OrderMessage },
    /// Discard a write's part and reservations. The response is empty.
    Abort { shard: ShardId, write: WriteId },
    /// Transfer the shard's leadership.
    Transfer { shard: ShardId, to: NodeId },
    /// Lock rows for a transaction. With the sender's `votes`, also pass the shard's barrier if the rows are free.
    Lock { shard: ShardId, request: LockRequest<D>, votes: Option<Votes> },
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

/// A request to decide one shard's part of a statement.
#[derive(Debug)]
pub(crate) struct PartRequest<D: Domain> {
    pub(crate) write: WriteId,
    pub(crate) attempt: Attempt,
    pub(crate) deciding: ShardId,
    pub(crate) continues: bool,
    pub(crate) metadata: Arc<Metadata>,
    pub(crate) requests: Vec<Request<D>>,
    pub(crate) read_values: ReadValues<D>,
}

/// An [`Order`](crate::transactions::orders::Order) without its reply channel.
#[derive(Clone, Debug)]
pub(crate) enum OrderMessage {
    Store { write: WriteId, leadership: Option<LeaderId>, after: Option<Timestamp> },
    Prepare { write: WriteId, attempt: Attempt, deciding: ShardId },
    Decide { attempt: Attempt, if_undecided: IfUndecided },
    Conclude { attempt: Attempt, write: Option<WriteId>, decision: CommitDecision },
}

impl<D: Domain> Codec for Request<D> {
    fn put(&self, out: &mut Vec<u8>) {
        let mut bytes = Vec::new();
        D::encode_id(&self.id, &mut bytes);
        write_bytes(&bytes, out);
        self.expected_version.put(out);
        self.command.is_some().put(out);
        if let Some(command) = &self.command {
            bytes.clear();
            D::encode_command(command, &mut bytes);
            write_bytes(&bytes, out);
        }
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        let id = D::decode_id(from.bytes()?)?;
        let expected_version = Codec::get(from)?;
        let command = if bool::get(from)? { Some(D::decode_command(from.bytes()?)?) } else { None };
        Ok(Self { id, expected_version, command })
    }
}

impl<D: Domain> Codec for PartRequest<D> {
    fn put(&self, out: &mut Vec<u8>) {
        self.write.put(out);
        self.attempt.put(out);
        self.deciding.put(out);
        self.continues.put(out);
        self.metadata.put(out);
        self.requests.put(out);
        // The part ends its message, which stays readable for older releases if it has no values.
        if !self.read_values.is_empty() {
            self.read_values.put(out);
        }
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        Ok(Self {
            write: Codec::get(from)?,
            attempt: Codec::get(from)?,
            deciding: Codec::get(from)?,
            continues: Codec::get(from)?,
            metadata: Arc::new(Metadata::get(from)?),
            requests: Codec::get(from)?,
            read_values: get_values_if(from.remaining() > 0, from)?,
        })
    }
}

impl<D: Domain> Codec for LeaderRequest<D> {
    #[expect(clippy::too_many_lines, reason = "one short arm for each request")]
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Execute {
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
                let has_values = !read_values.is_empty() || keys.is_some();
                out.push(match (keys.is_some(), has_values, *nowait) {
                    (false, false, false) => 1,
                    (false, false, true) => 8,
                    (false, true, false) => 24,
                    (false, true, true) => 25,
                    (true, _, false) => 26,
                    (true, _, true) => 27,
                });
                shard.put(out);
                deadline.put(out);
                transaction.put(out);
                metadata.put(out);
                requests.put(out);
                if has_values {
                    read_values.put(out);
                }
                if let Some(keys) = keys {
                    keys.put(out);
                }
                put_leadership(*leadership, out);
            }
            Self::Reserve { shard, write, may_wait, wanted } => {
                let has_shared = !wanted.shared.is_empty();
                out.push(if has_shared { 16 } else { 2 });
                shard.put(out);
                write.put(out);
                may_wait.put(out);
                put_ids::<D>(&wanted.exclusive, out);
                if has_shared {
                    put_ids::<D>(&wanted.shared, out);
                }
            }
            Self::Decide { shard, part } => {
                out.push(3);
                shard.put(out);
                part.put(out);
            }
            Self::Order { shard, order } => {
                out.push(4);
                shard.put(out);
                order.put(out);
            }
            Self::Abort { shard, write } => {
                out.push(5);
                (*shard, *write).put(out);
            }
            Self::Transfer { shard, to } => {
                out.push(7);
                (*shard, *to).put(out);
            }
            Self::Lock { shard, request, votes } => {
                out.push(17);
                shard.put(out);
                request.put(out);
                votes.put(out);
            }
            Self::Unlock { shard, transaction, only_waits } => {
                out.push(10);
                shard.put(out);
                transaction.put(out);
                only_waits.put(out);
            }
            Self::Withdraw { transaction } => {
                out.push(19);
                transaction.put(out);
            }
            Self::Waits => out.push(11),
            Self::Lease { from, granted } => {
                out.push(12);
                (*from, *granted).put(out);
            }
            Self::Votes => out.push(13),
            Self::Barrier { shards, barrier, votes } => {
                out.push(14);
                shards.put(out);
                barrier.put(out);
                votes.put(out);
                // Without these aggregates, the request stays readable for older releases.
                if !barrier.locked.is_empty() {
                    put_ids::<D>(&barrier.locked, out);
                }
            }
            Self::Search { shard, search } => {
                out.push(15);
                shard.put(out);
                search.put(out);
            }
        }
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        Ok(match from.byte()? {
            kind @ (1 | 8 | 24..=27) => Self::Execute {
                shard: Codec::get(from)?,
                deadline: Codec::get(from)?,
                transaction: Codec::get(from)?,
                metadata: Codec::get(from)?,
                requests: Codec::get(from)?,
                read_values: get_values_if(kind >= 24, from)?,
                keys: (kind >= 26).then(|| Codec::get(from).map(Box::new)).transpose()?,
                nowait: matches!(kind, 8 | 25 | 27),
                leadership: get_leadership(from)?,
            },
            kind @ (2 | 16) => Self::Reserve {
                shard: Codec::get(from)?,
                write: Codec::get(from)?,
                may_wait: Codec::get(from)?,
                wanted: Wanted {
                    exclusive: get_ids::<D>(from)?,
                    shared: if kind == 16 { get_ids::<D>(from)? } else { Vec::new() },
                },
            },
            3 => Self::Decide { shard: Codec::get(from)?, part: Codec::get(from)? },
            4 => Self::Order { shard: Codec::get(from)?, order: Codec::get(from)? },
            5 => Self::Abort { shard: Codec::get(from)?, write: Codec::get(from)? },
            7 => Self::Transfer { shard: Codec::get(from)?, to: Codec::get(from)? },
            10 => Self::Unlock {
                shard: Codec::get(from)?,
                transaction: Codec::get(from)?,
                only_waits: Codec::get(from)?,
            },
            11 => Self::Waits,
            12 => Self::Lease { from: Codec::get(from)?, granted: Codec::get(from)? },
            13 => Self::Votes,
            14 => {
                let shards = Codec::get(from)?;
                let (mut barrier, votes): (Barrier<D>, _) = Codec::get(from)?;
                if from.remaining() > 0 {
                    barrier.locked = get_ids::<D>(from)?;
                }
                Self::Barrier { shards, barrier, votes }
            }
            15 => Self::Search { shard: Codec::get(from)?, search: Codec::get(from)? },
            17 => Self::Lock {
                shard: Codec::get(from)?,
                request: Codec::get(from)?,
                votes: Codec::get(from)?,
            },
            19 => Self::Withdraw { transaction: Codec::get(from)? },
            kind => return Err(from.error(format!("unknown request type {kind}"))),
        })
    }
}

fn get_values_if<D: Domain>(are_present: bool, from: &mut Reader<'_>) -> Read<ReadValues<D>> {
    if are_present { Codec::get(from) } else { Ok(ReadValues::default()) }
}

/// Ends a request with the leadership that it is bound to. An unbound request stays readable for older releases.
fn put_leadership(leadership: Option<LeaderId>, out: &mut Vec<u8>) {
    if let Some(leadership) = leadership {
        leadership.put(out);
    }
}

fn get_leadership(from: &mut Reader<'_>) -> Read<Option<LeaderId>> {
    (from.remaining() > 0).then(|| Codec::get(from)).transpose()
}

impl<D: Domain> Codec for UnusedKeys<D> {
    fn put(&self, out: &mut Vec<u8>) {
        self.keys.put(out);
        put_ids::<D>(&self.fences, out);
        self.index.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        Ok(Self { keys: Codec::get(from)?, fences: get_ids::<D>(from)?, index: Codec::get(from)? })
    }
}

impl<D: Domain> Codec for WriteSearch<D> {
    fn put(&self, out: &mut Vec<u8>) {
        self.binding.leadership.put(out);
        self.binding.after.put(out);
        self.transaction.put(out);
        self.requests.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        let binding = Binding { leadership: Codec::get(from)?, after: Codec::get(from)? };
        Ok(Self { binding, transaction: Codec::get(from)?, requests: Codec::get(from)? })
    }
}

impl Codec for SearchResult {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Stored(outcome) => {
                out.push(1);
                outcome.put(out);
            }
            Self::NeverStored => out.push(2),
            Self::AbsentUpTo(index) => {
                out.push(3);
                index.put(out);
            }
            Self::Failed => out.push(4),
        }
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        Ok(match from.byte()? {
            1 => Self::Stored(Codec::get(from)?),
            2 => Self::NeverStored,
            3 => Self::AbsentUpTo(Codec::get(from)?),
            4 => Self::Failed,
            kind => return Err(from.error(format!("unknown search result type {kind}"))),
        })
    }
}

impl<D: Domain> Codec for Barrier<D> {
    fn put(&self, out: &mut Vec<u8>) {
        self.instant.put(out);
        put_ids::<D>(&self.fences, out);
        self.own_shards.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        Ok(Self {
            instant: Codec::get(from)?,
            fences: get_ids::<D>(from)?,
            own_shards: Codec::get(from)?,
            locked: Vec::new(),
        })
    }
}

fn put_ids<D: Domain>(ids: &[D::Id], out: &mut Vec<u8>) {
    ids.len().put(out);
    let mut bytes = Vec::new();
    for id in ids {
        bytes.clear();
        D::encode_id(id, &mut bytes);
        write_bytes(&bytes, out);
    }
}

fn get_ids<D: Domain>(from: &mut Reader<'_>) -> Read<Vec<D::Id>> {
    let mut ids = Vec::new();
    for _ in 0..usize::get(from)? {
        ids.push(D::decode_id(from.bytes()?)?);
    }
    Ok(ids)
}

impl Codec for OrderMessage {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Store { write, leadership, after } => {
                out.push(if after.is_some() { 5 } else { 1 });
                write.put(out);
                if let Some(after) = after {
                    after.put(out);
                }
                put_leadership(*leadership, out);
            }
            Self::Prepare { write, attempt, deciding } => {
                out.push(2);
                write.put(out);
                attempt.put(out);
                deciding.put(out);
            }
            Self::Decide { attempt, if_undecided } => {
                out.push(3);
                attempt.put(out);
                if_undecided.put(out);
            }
            Self::Conclude { attempt, write, decision } => {
                out.push(4);
                attempt.put(out);
                write.put(out);
                decision.put(out);
            }
        }
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        Ok(match from.byte()? {
            kind @ (1 | 5) => Self::Store {
                write: Codec::get(from)?,
                after: (kind == 5).then(|| Timestamp::get(from)).transpose()?,
                leadership: get_leadership(from)?,
            },
            2 => Self::Prepare {
                write: Codec::get(from)?,
                attempt: Codec::get(from)?,
                deciding: Codec::get(from)?,
            },
            3 => Self::Decide { attempt: Codec::get(from)?, if_undecided: Codec::get(from)? },
            4 => Self::Conclude {
                attempt: Codec::get(from)?,
                write: Codec::get(from)?,
                decision: Codec::get(from)?,
            },
            kind => return Err(from.error(format!("unknown order type {kind}"))),
        })
    }
}

impl<D: Domain> Codec for WriteError<D> {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Refused { request, refusal } => {
                out.push(1);
                request.put(out);
                put_refusal::<D>(refusal, out);
            }
            Self::VersionMismatch { requests } => {
                out.push(2);
                requests.put(out);
            }
            Self::NotLeader { shard, leader } => {
                out.push(3);
                shard.put(out);
                leader.put(out);
            }
            Self::Unavailable { shard } => {
                out.push(4);
                shard.put(out);
            }
            Self::OutcomeUnknown => out.push(5),
            // Older nodes have no code for a full disk. The requester already knows which nodes' disks are full.
            Self::Overloaded | Self::DiskFull => out.push(6),
            // A leader never returns `Key`.
            Self::Deadline | Self::Key(_) => out.push(7),
            Self::Conflict => out.push(8),
            Self::TooLarge => out.push(9),
            Self::Removed => out.push(10),
            // A retry cannot help. A release up to 0.1.2 lacks this code, and treats the response as lost.
            Self::Store(StoreError::Corrupted(reason)) => {
                out.push(11);
                reason.put(out);
            }
            // A remote client only needs to know that nothing was stored, so the storage error is logged here and sent
            // as `Deadline`.
            Self::Store(error) => {
                tracing::error!(%error, "could not store a write forwarded by another node");
                out.push(7);
            }
        }
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        Ok(match from.byte()? {
            1 => Self::Refused { request: Codec::get(from)?, refusal: get_refusal::<D>(from)? },
            2 => Self::VersionMismatch { requests: Codec::get(from)? },
            3 => Self::NotLeader { shard: Codec::get(from)?, leader: Codec::get(from)? },
            4 => Self::Unavailable { shard: Codec::get(from)? },
            5 => Self::OutcomeUnknown,
            6 => Self::Overloaded,
            7 => Self::Deadline,
            8 => Self::Conflict,
            9 => Self::TooLarge,
            10 => Self::Removed,
            11 => Self::Store(StoreError::Corrupted(Codec::get(from)?)),
            kind => return Err(from.error(format!("unknown error type {kind}"))),
        })
    }
}

impl<D: Domain> Codec for PartFailure<D> {
    fn put(&self, out: &mut Vec<u8>) {
        match self {
            Self::Refused(request, refusal) => {
                out.push(1);
                request.put(out);
                put_refusal::<D>(refusal, out);
            }
            Self::Mismatch(requests) => {
                out.push(2);
                requests.put(out);
            }
            Self::Other(error) => {
                out.push(3);
                error.put(out);
            }
        }
    }

    fn get(from: &mut Reader<'_>) -> Read<Self> {
        Ok(match from.byte()? {
            1 => Self::Refused(Codec::get(from)?, get_refusal::<D>(from)?),
            2 => Self::Mismatch(Codec::get(from)?),
            3 => Self::Other(Codec::get(from)?),
            kind => return Err(from.error(format!("unknown part failure type {kind}"))),
        })
    }
}

fn put_refusal<D: Domain>(refusal: &D::Refusal, out: &mut Vec<u8>) {
    let mut bytes = Vec::new();
    D::encode_refusal(refusal, &mut bytes);
    write_bytes(&bytes, out);
}

fn get_refusal<D: Domain>(from: &mut Reader<'_>) -> Read<D::Refusal> {
    D::decode_refusal(from.bytes()?)
}

#[cfg(test)]
mod tests {
    use rotabase_engine::schedule::Schedule;

    use super::*;
    use crate::remote::codec::{pack, unpack};
    use crate::row_locks::LockError;
    use crate::transactions::orders::{DecisionResponse, PartOutcome, PartReceipt};

    /// Checks that a value survives its encoding, and that an unknown type number is an error.
    fn check<T: Codec + std::fmt::Debug>(value: T) {
        let decoded: T = unpack(&pack(&value)).unwrap();
        assert_eq!(format!("{decoded:?}"), format!("{value:?}"));
        assert!(unpack::<T>(&pack(&99_u64)).is_err());
    }

    #[test]
    fn rare_messages_keep_their_meaning() {
        let damaged = WriteError::Store(StoreError::Corrupted("a repeated version".to_owned()));
        check(PartFailure::<Schedule>::Other(damaged));
        check(WriteError::<Schedule>::TooLarge);
        check(WriteError::<Schedule>::Removed);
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
    fn part_outcomes_keep_their_released_encoding() {
        let receipt = PartReceipt::default();
        let encodings = [
            (PartOutcome::Confirmed(receipt), [0, 0, 0, 0, 0, 0]),
            (PartOutcome::Logged(receipt), [0, 0, 1, 0, 0, 0]),
            (PartOutcome::Refused(None), [0, 0, 0, 1, 0, 0]),
            (PartOutcome::Unknown, [0, 0, 0, 0, 0, 1]),
        ];
        for (outcome, bytes) in encodings {
            assert_eq!(pack(&outcome)[..], bytes);
            assert_eq!(unpack::<PartOutcome>(&bytes).unwrap(), outcome);
        }

        // An older leader sets one flag for each result among a part's entries.
        assert_eq!(unpack::<PartOutcome>(&[0, 0, 1, 1, 0, 0]).unwrap(), PartOutcome::Refused(None));
        assert_eq!(unpack::<PartOutcome>(&[0, 0, 1, 1, 0, 1]).unwrap(), PartOutcome::Unknown);
    }

    #[test]
    fn storage_failure_reaches_a_peer_as_a_retryable_error() {
        let failure = WriteError::<Schedule>::Store(StoreError::Io("a failed read".to_owned()));
        assert!(matches!(unpack(&pack(&failure)), Ok(WriteError::<Schedule>::Deadline)));
    }
}
