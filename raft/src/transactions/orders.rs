//! The messages between the coordinator of a multi-shard statement and the shards' leader tasks.
//!
//! Each shard first decides its part, which arrives as a [`PartJob`] in the job queue. Once all have decided, the
//! coordinator sends each an [`Order`] to store, prepare or finish the part. Orders have a separate queue,
//! [`PartOrders`], because they must never be rejected for lack of capacity.

use std::collections::VecDeque;
use std::sync::Arc;

use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{Attempt, EntryCounts, Metadata};
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{Position, ShardId, Version};
use serde::{Deserialize, Serialize};
use tokio::sync::oneshot;

use crate::encoding::domain::AsRefusal;
use crate::error::WriteError;
use crate::read_values::ReadValues;
use crate::replica::type_config::{LeaderId, NodeAddress};
use crate::request::Request;
use crate::transactions::reservation::WriteId;

/// A request to decide one shard's part of a statement, which has already reserved its aggregates.
#[derive(Debug)]
pub(crate) struct PartJob<D: Domain> {
    pub(crate) write: WriteId,
    /// The two-phase commit id, used if entries are prepared before the statement is fully decided.
    pub(crate) attempt: Attempt,
    /// The shard that logs the commit decision.
    pub(crate) deciding: ShardId,
    /// Whether this shard decided earlier requests of the statement. If so, their draft must still exist.
    pub(crate) continues: bool,
    pub(crate) requests: Vec<Request<D>>,
    pub(crate) read_values: ReadValues<D>,
    pub(crate) metadata: Arc<Metadata>,
    pub(crate) reply: oneshot::Sender<Result<PartDecided, PartFailure<D>>>,
}

/// The result of deciding a part's requests.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) struct PartDecided {
    pub(crate) versions: Vec<Version>,
    pub(crate) emitted: Vec<u32>,
    /// The statement's memory usage in this shard.
    pub(crate) bytes: usize,
    /// The number of the statement's entries in this shard, including prepared ones.
    pub(crate) entries: u32,
    /// Whether any entry is already prepared.
    pub(crate) prepared: bool,
}

/// The reason why a part failed. Request indexes are relative to the part.
#[derive(Debug, Serialize, Deserialize)]
#[serde(bound = "")]
pub(crate) enum PartFailure<D: Domain> {
    Refused(usize, #[serde(with = "AsRefusal::<D>")] D::Refusal),
    Mismatch(Vec<usize>),
    Other(WriteError<D>),
}

/// A commit protocol step that the coordinator or recovery asks a leader task to perform.
#[derive(Debug)]
pub(crate) enum Order {
    /// Commit in one phase: store the statement's only entry, or confirm the part's reads if it has no events.
    Store {
        write: WriteId,
        /// If set, any other leadership rejects the order.
        leadership: Option<LeaderId>,
        /// The latest timestamp at which another shard has confirmed the statement's reads. The entry gets a later one.
        after: Option<Timestamp>,
        reply: oneshot::Sender<PartOutcome>,
    },
    /// Log the part as prepared, or confirm its reads if it has no events. Its aggregates stay reserved until the
    /// outcome.
    Prepare {
        write: WriteId,
        attempt: Attempt,
        deciding: ShardId,
        reply: oneshot::Sender<PartOutcome>,
    },
    /// Return the commit decision. If there is none yet, log the one in `if_undecided`.
    Decide { attempt: Attempt, if_undecided: IfUndecided, reply: oneshot::Sender<DecisionResponse> },
    /// Log the outcome of the prepared entries and release their aggregates.
    Conclude {
        attempt: Attempt,
        /// The write whose reservations to release. `None` if recovery sent the order.
        write: Option<WriteId>,
        decision: CommitDecision,
        reply: oneshot::Sender<PartOutcome>,
    },
}

/// The pending orders of one leader task.
#[derive(Debug, Default)]
pub(crate) struct PartOrders {
    pub(crate) orders: VecDeque<Order>,
    /// The aborted statements whose parts must be discarded.
    pub(crate) aborted: Vec<WriteId>,
    /// Whether the leader task has exited and accepts no more orders.
    pub(crate) closed: bool,
}

impl PartOrders {
    /// Queues the abort of a statement's part. Returns `false` if the shard is closed.
    pub(crate) fn abort(&mut self, write: WriteId) -> bool {
        if !self.closed {
            self.aborted.push(write);
        }
        !self.closed
    }
}

/// The result of an order for one part of a statement.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum PartOutcome {
    /// All entries of the order are committed.
    Logged(PartReceipt),
    /// The order needed no entry, and the leader has proven its leadership.
    Confirmed(PartReceipt),
    /// The order was rejected, or an entry is void or not in the log. Carries the leader if it is another node.
    Refused(Option<NodeAddress>),
    /// An entry may or may not commit.
    Unknown,
}

/// The position and the time at which a shard has carried out an order.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PartReceipt {
    /// The log position that covers the part.
    pub(crate) position: Position,
    /// The timestamp of the part's entries, or of its confirmation.
    pub(crate) timestamp: Timestamp,
}

impl PartOutcome {
    /// Returns the receipt of an order that is known to have succeeded.
    pub(crate) fn receipt(&self) -> Option<PartReceipt> {
        match self {
            Self::Logged(receipt) | Self::Confirmed(receipt) => Some(*receipt),
            Self::Refused(_) | Self::Unknown => None,
        }
    }

    /// Combines the results of two entries of one order.
    pub(crate) fn and(self, other: Self) -> Self {
        use PartOutcome::{Confirmed, Logged, Refused, Unknown};

        let later = |one: PartReceipt, other: PartReceipt| PartReceipt {
            position: one.position.max(other.position),
            timestamp: one.timestamp.max(other.timestamp),
        };
        match (self, other) {
            (Unknown, _) | (_, Unknown) => Unknown,
            (_, Refused(leader)) | (Refused(leader), _) => Refused(leader),
            (Confirmed(one), Confirmed(other)) => Confirmed(later(one, other)),
            (Logged(one) | Confirmed(one), Logged(other) | Confirmed(other)) => {
                Logged(later(one, other))
            }
        }
    }
}

/// The decision to log for a transaction that has none yet.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub(crate) enum IfUndecided {
    /// Commit, with a timestamp later than `after` (the latest prepare) and than the deciding node's clock. If
    /// `own_part` is set, the deciding shard's part was not prepared and is stored with the decision.
    Commit { write: WriteId, after: Timestamp, parts: EntryCounts, own_part: bool },
    /// Abort the transaction.
    Abort,
}

impl IfUndecided {
    /// Returns the write whose part is stored with the decision. The shard gets no further order for it.
    pub(crate) fn own_part(&self) -> Option<WriteId> {
        match self {
            Self::Commit { write, own_part: true, .. } => Some(*write),
            Self::Commit { .. } | Self::Abort => None,
        }
    }
}

/// The commit or abort decision of a two-phase commit.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct CommitDecision {
    pub(crate) commit: bool,
    /// The timestamp of the transaction's events.
    pub(crate) timestamp: Timestamp,
    /// The shards in which the transaction has entries, with their entry counts. Empty for an abort.
    pub(crate) parts: EntryCounts,
}

impl CommitDecision {
    /// Creates an abort decision.
    pub(crate) fn abort(timestamp: Timestamp) -> Self {
        Self { commit: false, timestamp, parts: EntryCounts::default() }
    }
}

/// The answer to [`Order::Decide`].
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum DecisionResponse {
    /// The decision is committed, at this position of the deciding shard.
    Decided { decision: CommitDecision, position: Position },
    /// This request logged no decision, although an earlier one may have. Carries the leader if it is another node.
    Refused(Option<NodeAddress>),
    /// The decision may or may not have been logged.
    Unknown,
}
