//! The shared state of one local shard: its replica, its leader task's queues, and its reservations and row locks.

mod stall;
mod status;
pub(crate) mod write_search;

use std::collections::BTreeMap;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, AtomicUsize, Ordering};

use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::Mutex;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{Attempt, CommitStep, Entry};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::threshold::Threshold;
use tokio::sync::Notify;
use uuid::Uuid;

pub(crate) use self::stall::StallWatch;
pub use self::status::ShardStatus;
use crate::cluster::fitness::LeaderFitness;
use crate::error::WriteError;
use crate::hybrid_clock::HybridClock;
use crate::leader::batching::Batching;
use crate::leader::reply::{Job, JobQueue, NotQueued};
use crate::leader::votes::VoteRequests;
use crate::metrics::{NodeMetrics, add};
use crate::replica::log::ReplicaLog;
use crate::replica::sole_voter::SoleVoterStatus;
use crate::replica::state_machine::{AppliedState, ApplyGate};
use crate::replica::type_config::{NodeAddress, ReplicaId};
use crate::row_locks::{LockRequest, Locked, RowLocks};
use crate::storage::shard_log::{ShardLog, read_row};
use crate::transactions::orders::{CommitDecision, Order, PartOrders};
use crate::transactions::reservation::{Reservations, Reserved, Wanted, WriteId};
use crate::transport::{PendingReads, Replica};

/// The maximum lag, in log entries, of a replica that counts as caught up.
pub(crate) const CAUGHT_UP_ENTRIES: Threshold<u64> = Threshold::new(64, 4);

/// The local replica of a shard, in one of its two implementations.
#[derive(Clone, Debug)]
pub(crate) enum Group {
    /// An openraft replica, for a shard that has or may get peers.
    Raft(Replica),
    /// The only replica of the shard, which bypasses openraft.
    SoleVoter(Arc<SoleVoterStatus>),
}

impl Group {
    /// Returns the openraft replica, or `None` for a sole voter.
    pub(crate) fn raft(&self) -> Option<&Replica> {
        match self {
            Self::Raft(replica) => Some(replica),
            Self::SoleVoter(_) => None,
        }
    }

    /// Returns whether the replica was closed or has failed.
    pub(crate) fn has_ended(&self) -> bool {
        match self {
            Self::Raft(replica) => replica.metrics().borrow_watched().running_state.is_err(),
            Self::SoleVoter(status) => status.has_ended(),
        }
    }

    /// Closes the replica.
    pub(crate) async fn close(&self, shard: ShardId) {
        match self {
            Self::Raft(replica) => {
                if let Err(error) = replica.shutdown().await {
                    tracing::error!(shard = shard.0, ?error, "could not close the replica");
                }
            }
            Self::SoleVoter(status) => status.end(),
        }
    }
}

/// The state of a local shard that its leader task shares with the rest of the node.
#[derive(Debug)]
pub(crate) struct Shard<D: Domain> {
    pub(crate) id: ShardId,
    pub(crate) replica_id: ReplicaId,
    pub(crate) group: Group,
    /// Must track every `ReadIndex` request of the replica, or the transport delays its heartbeats.
    pub(crate) pending_reads: PendingReads,
    pub(crate) vote_requests: Arc<VoteRequests>,
    pub(crate) replica_log: ReplicaLog,
    pub(crate) log: Arc<ShardLog>,
    /// The replica's apply progress.
    pub(crate) applied: Arc<Mutex<AppliedState>>,
    pub(crate) apply_gate: ApplyGate,
    pub(crate) clock: Arc<HybridClock>,
    /// The node's clock and disk health relative to its peers, if it is a cluster member.
    pub(crate) fitness: Option<Arc<LeaderFitness>>,
    pub(crate) metrics: Arc<NodeMetrics>,
    pub(crate) reservations: Arc<Reservations<D>>,
    pub(crate) row_locks: RowLocks<D>,
    /// The leader task's job queue.
    pub(crate) queue: JobQueue<D>,
    /// The pending orders from the coordinators of multi-shard statements.
    pub(crate) part_orders: Mutex<PartOrders>,
    /// Wakes the leader task for work outside its job queue.
    pub(crate) wake: Arc<Notify>,
    /// Coordinates batches across the shards that have no other replicas.
    pub(crate) batching: Arc<Batching>,
    /// The number of multi-shard statement parts and unfinished two-phase commits that the leader task holds.
    pub(crate) parts: AtomicUsize,
    /// The prepared attempts without a coordinator, with their deciding shards. [`crate::transactions::resolve`]
    /// resolves them.
    pub(crate) orphans: Mutex<BTreeMap<Attempt, ShardId>>,
    /// Wakes the task that resolves orphans.
    pub(crate) orphaned: Arc<Notify>,
    pub(crate) leading: AtomicBool,
    /// The node-wide serial number of this shard's latest leadership, which orders leaderships by age.
    pub(crate) leadership: AtomicU64,
    pub(crate) stall: StallWatch,
    pub(crate) stopping: AtomicBool,
}

impl<D: Domain> Shard<D> {
    /// Queues a job for the leader task, or rejects it if the queue is full or closed. A stalled shard rejects commands.
    pub(crate) fn enqueue(&self, job: Job<D>) {
        if self.is_stalled() && job.requests().iter().any(|request| request.command.is_some()) {
            return job.refuse(WriteError::Unavailable { shard: self.id });
        }

        match self.queue.put(job) {
            None => {}
            Some((job, NotQueued::Closed)) => job.refuse(self.closed()),
            Some((job, NotQueued::Full)) => {
                add(&self.metrics.overloads, 1);
                job.refuse(WriteError::Overloaded);
            }
        }
    }

    /// Queues an order for the leader task. If the shard is closed, drops the order and its reply sender.
    pub(crate) fn order(&self, order: Order) {
        let mut part_orders = self.part_orders.lock();
        if !part_orders.closed {
            part_orders.orders.push_back(order);
            drop(part_orders);
            self.wake.notify_one();
        }
    }

    /// Discards a write's part and releases its aggregates. Prepared entries keep them reserved until their outcome is
    /// logged.
    pub(crate) fn abort(&self, write: WriteId) {
        // A running leader task releases the aggregates itself, after it has discarded the part or logged its outcome.
        if self.part_orders.lock().abort(write) {
            self.wake.notify_one();
        } else {
            self.reservations.release(write);
        }
    }

    /// Reserves aggregates for a write. Never waits on a replica that does not lead or has stalled, because prepares
    /// may stay reserved there indefinitely.
    pub(crate) fn reserve(
        &self,
        write: WriteId,
        wanted: impl Into<Wanted<D::Id>>,
        may_wait: bool,
    ) -> Reserved {
        let reserved = self.reservations.reserve(write, wanted.into(), may_wait);
        match reserved {
            Reserved::Waiting(_) if !self.makes_progress() && self.has_others() => {
                Reserved::Elsewhere
            }
            reserved => reserved,
        }
    }

    /// Locks rows for a transaction. Returns `None` if the shard has peers and this node does not lead it.
    pub(crate) fn lock_rows(&self, request: LockRequest<D>) -> Option<Locked> {
        (self.leads() || !self.has_others()).then(|| self.row_locks.lock(request))
    }

    /// Cancels a transaction's queued lock requests and, unless `only_waits` is set, releases its locks.
    pub(crate) fn unlock_rows(&self, transaction: Uuid, only_waits: bool) {
        if only_waits {
            return self.row_locks.stop_waiting(transaction);
        }
        self.row_locks.unlock(transaction);
        // Blocked statements may be waiting for these rows.
        self.reservations.note_release();
        self.wake.notify_one();
    }

    /// Returns the error for a closed shard, preferring a storage failure as the cause.
    pub(crate) fn closed(&self) -> WriteError<D> {
        self.log.failure().map_or(WriteError::Unavailable { shard: self.id }, WriteError::Store)
    }

    /// Returns whether the shard has replicas on other nodes.
    pub(crate) fn has_others(&self) -> bool {
        self.group.raft().is_some_and(|replica| {
            let metrics = replica.server_metrics();
            let metrics = metrics.borrow_watched();
            metrics.membership_config.membership().nodes().count() > 1
        })
    }

    /// Returns whether the shard has more than one voter, so that another node could lead it.
    pub(crate) fn others_vote(&self) -> bool {
        self.group.raft().is_some_and(|replica| {
            let metrics = replica.server_metrics();
            let metrics = metrics.borrow_watched();
            metrics.membership_config.membership().voter_ids().count() > 1
        })
    }

    /// Returns whether this node declines to lead, because its clock is untrusted and another voter exists.
    pub(crate) fn yields(&self) -> bool {
        self.fitness.as_ref().is_some_and(|fitness| fitness.yields()) && self.others_vote()
    }

    /// Returns whether a peer has free disk space and the shard has another voter.
    pub(crate) fn others_have_space(&self) -> bool {
        self.fitness.as_ref().is_some_and(|fitness| fitness.others_have_space())
            && self.others_vote()
    }

    /// Returns whether this node leads the shard and accepts commands.
    pub(crate) fn leads(&self) -> bool {
        self.leading.load(Ordering::Acquire)
    }

    /// Returns the shard's leader if it is known and is another node.
    pub(crate) fn leader_elsewhere(&self) -> Option<NodeAddress> {
        let metrics = self.group.raft()?.server_metrics();
        let metrics = metrics.borrow_watched();
        let leader = metrics.current_leader.filter(|leader| *leader != self.replica_id)?;
        metrics.membership_config.membership().get_node(&leader).cloned()
    }

    /// Returns the log index of the newest membership that this replica has received.
    pub(crate) fn membership_index(&self) -> Option<LogIndex> {
        let metrics = self.group.raft()?.server_metrics();
        let metrics = metrics.borrow_watched();
        metrics.membership_config.log_id().as_ref().map(|log_id| LogIndex(log_id.index))
    }

    /// Returns the index of the last entry that this replica has applied.
    pub(crate) fn applied_index(&self) -> LogIndex {
        LogIndex(self.applied.lock().log_id.map_or(0, |log_id| log_id.index))
    }

    /// Returns the applied index if it covers an attempt's prepares up to `prepared`, and their outcomes.
    pub(crate) fn concluded_at(&self, attempt: Attempt, prepared: LogIndex) -> Option<LogIndex> {
        let state = self.applied.lock();
        let applied = LogIndex(state.log_id.map_or(0, |log_id| log_id.index));
        // This replica may lag. An absent prepare implies an outcome only once the prepare was applied.
        (applied >= prepared && !state.prepared.contains_key(&attempt)).then_some(applied)
    }

    /// Returns an attempt's decision if this replica has applied one. Such a decision is final.
    pub(crate) fn stored_decision(
        &self,
        attempt: Attempt,
    ) -> Result<Option<CommitDecision>, StoreError> {
        let Some(index) = self.log.index().decision(self.id, attempt)? else { return Ok(None) };
        let entry = Entry::decode(read_row(&self.log, self.id, index)?.payload)?;
        match entry.step {
            CommitStep::Decision { commit, parts, .. } => {
                Ok(Some(CommitDecision { commit, timestamp: entry.timestamp, parts }))
            }
            _ => Err(StoreError::Corrupted(format!(
                "log entry {} of shard {} is not a decision",
                index.0, self.id
            ))),
        }
    }
}
