//! The single-node fast path: Raft without openraft, for a replica that has no peers and gets none while it is open.
//!
//! A single voter is its own quorum, so an entry is committed once it is durable. The leader task passes an entry to
//! the log writer ([`SoleVoter::append`]). The writer's callback wakes the task, which responds to the clients and
//! applies the entry ([`SoleVoter::finish_durable`]). openraft would need several more task switches per entry.
//!
//! The log is an ordinary Raft log (Ongaro, "Consensus: Bridging Theory and Practice", 2014, chapter 3). Its first
//! entry is the membership, and each start begins a new term with a vote and a blank entry. openraft can therefore take
//! over the log when the node may get peers, and the reverse.
//!
//! Entry payloads are opaque to this module.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};

use bytes::Bytes;
use openraft::storage::RaftLogStorage as _;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::log::{LogRow, RowKind};
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::writer::WriteTask;
use tokio::sync::Notify;

use crate::leader::proposal::Proposal;
use crate::replica::log::ReplicaLog;
use crate::replica::records;
use crate::replica::state_machine::{APPLY_BYTES_MAX, StateMachine};
use crate::replica::type_config::{
    LeaderId, Membership, NodeAddress, ProposalWatcher as _, ReplicaId, Vote,
};
use crate::storage::shard_log::{ShardLog, submit, submit_and_wait};

/// The progress of a sole voter, shared between the leader task, the log writer and readers.
#[derive(Debug)]
pub(crate) struct SoleVoterStatus {
    pub(crate) leader: LeaderId,
    pub(crate) node_address: NodeAddress,
    /// The index of the last durable entry.
    durable: AtomicU64,
    /// Whether the replica has stopped, because it was closed or failed to write or apply an entry.
    ended: AtomicBool,
    /// Wakes the leader task.
    wake: Arc<Notify>,
}

impl SoleVoterStatus {
    /// Returns the commit index.
    pub(crate) fn committed(&self) -> LogIndex {
        LogIndex(self.durable.load(Ordering::Acquire))
    }

    /// Returns whether the replica was closed or has failed.
    pub(crate) fn has_ended(&self) -> bool {
        self.ended.load(Ordering::Acquire)
    }

    /// Stops the replica and wakes the leader task.
    pub(crate) fn end(&self) {
        self.ended.store(true, Ordering::Release);
        self.wake.notify_one();
    }

    /// Records the result of writing an entry. A failure stops the replica.
    fn settle(&self, index: LogIndex, is_durable: bool) {
        if is_durable {
            self.durable.fetch_max(index.0, Ordering::AcqRel);
            self.wake.notify_one();
        } else {
            self.end();
        }
    }
}

/// The parameters for opening a sole voter.
#[derive(Debug)]
pub(crate) struct SoleVoterSetup {
    pub(crate) shard: ShardId,
    pub(crate) replica: ReplicaId,
    pub(crate) node_address: NodeAddress,
    pub(crate) log: Arc<ShardLog>,
    pub(crate) replica_log: ReplicaLog,
    pub(crate) wake: Arc<Notify>,
}

/// The result of trying to open a replica as a sole voter.
#[derive(Debug)]
pub(crate) enum Opened<D: Domain> {
    SoleVoter(SoleVoter<D>),
    /// The log's membership includes other replicas, so openraft is needed.
    WithPeers(StateMachine),
}

/// The only replica of a shard, owned by its leader task.
#[derive(Debug)]
pub(crate) struct SoleVoter<D: Domain> {
    shard: ShardId,
    log: Arc<ShardLog>,
    state_machine: StateMachine,
    status: Arc<SoleVoterStatus>,
    next: LogIndex,
    /// The entries submitted to the log writer but not yet completed. The leader task limits their number.
    in_flight: VecDeque<(LogRow, Proposal<D>)>,
}

impl<D: Domain> SoleVoter<D> {
    /// Applies the log and starts a new term. Bootstraps the group if the log is empty.
    pub(crate) async fn open(
        setup: SoleVoterSetup,
        mut state_machine: StateMachine,
    ) -> Result<Opened<D>, StoreError> {
        let SoleVoterSetup { shard, replica, node_address: here, log, mut replica_log, wake } =
            setup;
        if !catch_up(&log, shard, replica, &mut state_machine).await? {
            return Ok(Opened::WithPeers(state_machine));
        }

        let voted = replica_log.vote().map_or(0, |vote| vote.leader_id.term);
        let led = log.last(shard).map_or(0, |(_, leader)| leader.term);
        let leader = LeaderId { term: voted.max(led) + 1, node_id: replica };
        replica_log
            .save_vote(&Vote { leader_id: leader, committed: true })
            .await
            .map_err(|error| StoreError::Io(error.to_string()))?;

        let mut rows = Vec::new();
        let mut next = state_machine.next();
        if next == LogIndex(0) {
            rows.push(founding_row(replica, &here));
            next = LogIndex(1);
        }
        let leader_in_log = records::leader_of(leader);
        let payload = Bytes::new();
        rows.push(LogRow { index: next, leader: leader_in_log, kind: RowKind::Blank, payload });

        let stored = rows.clone();
        submit_and_wait(&log, |done| WriteTask::Append { shard, rows: stored, done }).await?;
        state_machine.apply_rows(rows).await?;

        let status = Arc::new(SoleVoterStatus {
            leader,
            node_address: here,
            durable: AtomicU64::new(next.0),
            ended: AtomicBool::new(false),
            wake,
        });
        let next = LogIndex(next.0 + 1);
        let in_flight = VecDeque::new();
        Ok(Opened::SoleVoter(Self { shard, log, state_machine, status, next, in_flight }))
    }

    pub(crate) fn status(&self) -> &Arc<SoleVoterStatus> {
        &self.status
    }

    /// Submits an entry to the log writer.
    pub(crate) async fn append(&mut self, payload: Bytes, proposal: Proposal<D>) {
        let leader = records::leader_of(self.status.leader);
        let row = LogRow { index: self.next, leader, kind: RowKind::Events, payload };
        let status = Arc::clone(&self.status);
        let index = row.index;
        let done = Box::new(move |result: Result<(), _>| status.settle(index, result.is_ok()));
        let task = WriteTask::Append { shard: self.shard, rows: vec![row.clone()], done };
        match submit(&self.log, task).await {
            Ok(()) => {
                if planted::has(Bug::CommittedWhenGiven) {
                    self.status.settle(index, true);
                }
                self.next = LogIndex(index.0 + 1);
                self.in_flight.push_back((row, proposal));
            }
            Err(error) => {
                // Dropping the proposal reports an unknown outcome.
                tracing::debug!(shard = self.shard.0, %error, "could not propose a log entry");
                self.status.end();
            }
        }
    }

    /// Completes and applies the durable entries. After a failure, the remaining proposals get an unknown outcome.
    pub(crate) async fn finish_durable(&mut self) {
        if self.in_flight.is_empty() {
            return;
        }
        // Read this first, so that the commit index includes every entry that became durable before a failure.
        let has_ended = self.status.has_ended();
        let committed = self.status.committed();
        assert!(committed < self.next, "only written entries become durable");
        let mut durable = Vec::new();
        while let Some((row, mut proposal)) =
            self.in_flight.pop_front_if(|(row, _)| row.index <= committed)
        {
            proposal.committed(records::log_id_of(row.index, row.leader));
            durable.push(row);
        }
        if has_ended {
            // An earlier entry may be unapplied, so leave these to the next start.
            self.in_flight.clear();
            return;
        }
        if !durable.is_empty()
            && let Err(error) = self.state_machine.apply_rows(durable).await
        {
            tracing::error!(shard = self.shard.0, %error, "could not apply committed entries");
            self.status.end();
        }
    }
}

/// Applies the entries that are not yet applied. Stops and returns `false` at a membership with other replicas.
async fn catch_up(
    log: &ShardLog,
    shard: ShardId,
    replica: ReplicaId,
    state_machine: &mut StateMachine,
) -> Result<bool, StoreError> {
    let is_sole = |membership: &Membership| membership.nodes().map(|(id, _)| *id).eq([replica]);
    if state_machine.next() > LogIndex(0)
        && !is_sole(state_machine.state().lock().membership.membership())
    {
        return Ok(false);
    }

    while let Some((last, _)) = log.last(shard).filter(|(last, _)| *last >= state_machine.next()) {
        let mut rows =
            log.read(shard, state_machine.next()..LogIndex(last.0 + 1), APPLY_BYTES_MAX.get())?;
        let mut others = None;
        for (at, row) in rows.iter().enumerate() {
            if row.kind == RowKind::Membership
                && !is_sole(&records::decode_membership(&row.payload)?)
            {
                others = Some(at);
                break;
            }
        }

        rows.truncate(others.unwrap_or(rows.len()));
        state_machine.apply_rows(rows).await?;
        if others.is_some() {
            return Ok(false);
        }
    }
    Ok(true)
}

/// Returns a log's initial membership entry, in term 0 as openraft writes it.
fn founding_row(replica: ReplicaId, node_address: &NodeAddress) -> LogRow {
    LogRow {
        index: LogIndex(0),
        leader: records::leader_of(LeaderId { term: 0, node_id: replica }),
        kind: RowKind::Membership,
        payload: records::encode_membership(&sole_membership(replica, node_address)),
    }
}

/// Returns the membership of a shard with one replica.
pub(crate) fn sole_membership(replica: ReplicaId, node_address: &NodeAddress) -> Membership {
    let voters = BTreeSet::from([replica]);
    let nodes = BTreeMap::from([(replica, node_address.clone())]);
    Membership::new(vec![voters], nodes).expect("the sole voter is a member of the shard")
}

#[cfg(test)]
mod tests {
    use rotabase_engine::entry::{Attempt, CommitStep, EntryBuilder, EntryCounts};
    use rotabase_engine::env::Timestamp;
    use rotabase_engine::schedule::Schedule;

    use super::*;
    use crate::feed::NodeFeed;
    use crate::leader::batching::Batching;
    use crate::leader::proposal::{Pipeline, ProposalContent};
    use crate::replica::type_config::NodeId;
    use crate::steady_clock::tests::stopped_clock;
    use crate::storage::memory::MemoryLog;

    /// Simulates an outcome whose prepare cannot be read.
    #[tokio::test]
    async fn apply_failure_stops_all_later_entries() {
        let shard = ShardId(0);
        let log = MemoryLog::new(1).shard_log();
        let feed = NodeFeed::open(Arc::clone(&log), 1 << 20).unwrap();
        let clock = stopped_clock();
        let state_machine =
            StateMachine::open(shard, Arc::clone(&log), feed, Arc::clone(&clock)).unwrap();
        let setup = SoleVoterSetup {
            shard,
            replica: ReplicaId(1),
            node_address: NodeAddress { id: NodeId(1), address: String::new() },
            log: Arc::clone(&log),
            replica_log: ReplicaLog::open(shard, log).unwrap(),
            wake: Arc::default(),
        };
        let Opened::SoleVoter(mut sole) =
            SoleVoter::<Schedule>::open(setup, state_machine).await.unwrap()
        else {
            panic!("it has no others")
        };
        let pipeline = Pipeline::new(shard, Arc::new(Batching::new(1)), clock, Arc::default());
        let attempt = Attempt::new(Timestamp(1), 1);
        let (prepared, parts) = (LogIndex(99), EntryCounts::default());
        let missing = CommitStep::Outcome { attempt, commit: true, prepared, parts };
        for (sequence, step) in (0..).zip([missing, CommitStep::Events]) {
            let (timestamp, responses) = (Timestamp(1), Vec::new());
            let content = ProposalContent { sequence, events: 0, timestamp, responses };
            let (proposal, _) = pipeline.begin(content, true);
            let bytes = EntryBuilder::new().finish_step(timestamp, sequence, &step);
            sole.append(bytes, proposal).await;
            sole.finish_durable().await;
            assert!(sole.status.has_ended());
        }
        assert_eq!((sole.state_machine.next(), pipeline.unfinished()), (LogIndex(2), 0));
    }
}
