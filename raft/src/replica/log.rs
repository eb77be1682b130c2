//! Implements openraft's log storage on a [`ShardLog`].
//!
//! An append queues its entries and returns, and a callback notifies openraft when they are durable. Replication and
//! the next append thus overlap with the sync. The log is never purged, so a purge request is an error: it would mean
//! that openraft assumes a gap.

use std::collections::BTreeMap;
use std::fmt::Debug;
use std::io;
use std::ops::{Bound, Range, RangeBounds, RangeInclusive};
use std::sync::Arc;
use std::time::Duration;

use bytes::Bytes;
use futures::Stream;
use openraft::OptionalSend;
use openraft::raft::AppendEntriesRequest;
use openraft::storage::{IOFlushed, LogState, RaftLogReader, RaftLogStorage};
use parking_lot::Mutex;
use rotabase_engine::db::StoreError;
use rotabase_engine::log::{Committed, LogRow};
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::threshold::Threshold;
use rotabase_engine::writer::{OnDurable, WriteTask};
use tokio::sync::oneshot;

use crate::replica::election_backoff::ElectionBackoff;
use crate::replica::records::{self, VOTE};
use crate::replica::slow_syncs::SlowSyncs;
use crate::replica::type_config::{EncodedEntry, LogId, Payload, RaftEntry, TypeConfig, Vote};
use crate::storage::shard_log::{ShardLog, submit, submit_and_wait};

/// The size limit of one read for replication or applying. A read always returns at least one entry.
pub const READ_BYTES_MAX: Threshold = Threshold::new(2 << 20, 128);

/// Pause before a read from an unavailable archive is retried.
pub(crate) const ARCHIVE_RETRY: Duration = Duration::from_secs(1);

/// The Raft log of one replica. Clones share the same log.
#[derive(Clone, Debug)]
pub struct ReplicaLog {
    shard: ShardId,
    log: Arc<ShardLog>,
    state: Arc<Mutex<ReplicaLogState>>,
    slow_syncs: Arc<SlowSyncs>,
}

#[derive(Debug)]
struct ReplicaLogState {
    vote: Option<Vote>,
    elections: ElectionBackoff,
    committed: Option<LogId>,
    /// Whether `committed` has been submitted. It is written with the next append, so it needs no write of its own.
    committed_saved: bool,
    /// Whether the latest read from the archive failed.
    archive_failing: bool,
    /// The membership entries that were appended since the log was opened and are not yet applied, by index. openraft
    /// builds its response to a membership change from the entry, and panics if that is a placeholder.
    memberships: BTreeMap<u64, RaftEntry>,
}

impl ReplicaLog {
    /// Opens the log of `shard`.
    pub fn open(shard: ShardId, log: Arc<ShardLog>) -> Result<Self, StoreError> {
        let vote =
            log.meta(shard, VOTE)?.map(|record| records::decode_vote(&record)).transpose()?;
        let committed = log
            .committed(shard)?
            .map(|committed| records::log_id_of(committed.index, committed.leader));
        let state = ReplicaLogState {
            vote,
            elections: ElectionBackoff::default(),
            committed,
            committed_saved: true,
            archive_failing: false,
            memberships: BTreeMap::new(),
        };
        Ok(Self { shard, log, state: Arc::new(Mutex::new(state)), slow_syncs: Arc::default() })
    }

    /// Shares the limit on warnings about slow syncs with the node's other replicas.
    pub(crate) fn reporting_to(self, slow_syncs: Arc<SlowSyncs>) -> Self {
        Self { slow_syncs, ..self }
    }

    /// Returns whether the election of the latest vote has had enough time.
    pub(crate) fn may_campaign(&self) -> bool {
        self.state.lock().elections.may_campaign(tokio::time::Instant::now())
    }

    /// Returns the latest saved vote.
    pub(crate) fn vote(&self) -> Option<Vote> {
        self.state.lock().vote
    }

    /// Returns the index of the first committed entry to which an append gives another log id. That is impossible
    /// unless a quorum has lost its log. openraft would not notice, because it accepts any id at a committed index.
    pub(crate) fn contradicted_by(
        &self,
        request: &AppendEntriesRequest<TypeConfig>,
    ) -> Option<LogIndex> {
        // The vote of the leader that reported a commit is saved first. Reading the vote last thus covers both indexes.
        let applied = self.log.applied(self.shard).map(|applied| applied.index.0);
        let (committed, vote) = {
            let state = self.state.lock();
            (state.committed, state.vote)
        };

        // An earlier leader can have entries that were later overwritten. openraft rejects its vote.
        let is_current = Some(request.vote) >= vote;
        if !is_current {
            return None;
        }

        // A saved commit index can refer to an entry that a repair has cut off.
        let stored =
            |index| self.log.leader_at(self.shard, LogIndex(index)).map(records::leader_id_of);
        let committed = committed.filter(|it| stored(it.index) == Some(it.leader_id));
        let end = applied.max(committed.map(|it| it.index))?;

        let ids = request.prev_log_id.into_iter().chain(request.entries.iter().map(|it| it.log_id));
        ids.take_while(|id| id.index <= end)
            .find(|id| stored(id.index).is_some_and(|leader| leader != id.leader_id))
            .map(|id| LogIndex(id.index))
    }

    /// Returns the write task that persists a vote.
    pub(crate) fn vote_task(&self, vote: &Vote, done: OnDurable) -> WriteTask {
        let value = records::encode_vote(vote);
        WriteTask::Meta { shard: self.shard, name: VOTE, value, done }
    }

    /// Submits any unsaved commit index. The writer stores it with its next sync, or when it shuts down.
    pub(crate) async fn save_committed_mark(&self) -> Result<(), StoreError> {
        let Some(task) = self.committed_task() else { return Ok(()) };
        submit(&self.log, task).await
    }

    /// Stores any unsaved commit index, and waits until it is durable.
    pub(crate) async fn sync_committed_mark(&self) -> Result<(), StoreError> {
        self.save_committed_mark().await?;
        submit_and_wait(&self.log, WriteTask::Sync).await
    }

    fn committed_task(&self) -> Option<WriteTask> {
        let mut state = self.state.lock();
        if std::mem::replace(&mut state.committed_saved, true) {
            return None;
        }
        let committed = state.committed?;
        let mark = Committed {
            index: LogIndex(committed.index),
            leader: records::leader_of(committed.leader_id),
        };
        Some(WriteTask::Committed(self.shard, mark))
    }

    fn remember_membership(&self, entry: &RaftEntry) {
        if matches!(entry.payload, Payload::Membership(_)) {
            self.state.lock().memberships.insert(entry.log_id.index, entry.clone());
        }
    }

    /// Reads the entries in `start..end`.
    async fn read(
        &self,
        start: u64,
        end: u64,
        bytes_max: usize,
    ) -> Result<Vec<RaftEntry>, io::Error> {
        let rows = read_rows(&self.log, self.shard, start..end, bytes_max).await?;
        rows.into_iter().map(|row| records::entry_of(row).map_err(io::Error::other)).collect()
    }

    /// Returns placeholders for the archived entries at the start of `start..end`, if there are any.
    fn placeholders(&self, start: u64, end: u64) -> Option<Vec<RaftEntry>> {
        let archived = start..end.min(self.log.first_local(self.shard).0);
        if archived.is_empty() {
            return None;
        }
        archived.map(|index| self.placeholder(index)).collect()
    }

    /// Returns a placeholder for an entry, which has the entry's log id and an empty payload.
    fn placeholder(&self, index: u64) -> Option<RaftEntry> {
        let index = LogIndex(index);
        let log_id = records::log_id_of(index, self.log.leader_at(self.shard, index)?);
        let payload = Payload::Normal(EncodedEntry { bytes: Bytes::new() });
        Some(RaftEntry { log_id, payload })
    }

    /// Reads the entries for which `placeholders` stand, or as many as [`READ_BYTES_MAX`] allows. If the read fails,
    /// logs the first error of the outage and returns `None` after a pause.
    pub(crate) async fn read_archived(&self, placeholders: &[RaftEntry]) -> Option<Vec<RaftEntry>> {
        let first = placeholders.first()?.log_id;
        let last = placeholders.last()?.log_id;
        let read = self.read(first.index, last.index + 1, READ_BYTES_MAX.get()).await;
        let was_failing = std::mem::replace(&mut self.state.lock().archive_failing, read.is_err());
        if let Err(error) = &read {
            if !was_failing {
                let shard = self.shard.0;
                tracing::warn!(shard, %error, "replication to a node is waiting for the log archive");
            }
            tokio::time::sleep(ARCHIVE_RETRY).await;
        }
        read.ok()
    }
}

/// Reads the log entries in `range`, on a blocking thread if that needs disk I/O.
pub(crate) async fn read_rows(
    log: &Arc<ShardLog>,
    shard: ShardId,
    range: Range<u64>,
    bytes_max: usize,
) -> Result<Vec<LogRow>, io::Error> {
    if range.is_empty() {
        return Ok(Vec::new());
    }
    let range = LogIndex(range.start)..LogIndex(range.end);
    let rows = if log.store.in_memory_from(shard) <= range.start {
        log.read(shard, range, bytes_max)
    } else {
        let log = Arc::clone(log);
        crate::runtime::spawn_blocking(move || log.read(shard, range, bytes_max))
            .await
            .map_err(io::Error::other)?
    };
    rows.map_err(io::Error::other)
}

/// Returns whether an entry is a placeholder for one that was not read. A real proposal is never empty.
pub(crate) fn is_placeholder(entry: &RaftEntry) -> bool {
    matches!(&entry.payload, Payload::Normal(proposal) if proposal.bytes.is_empty())
}

fn bounds(range: &impl RangeBounds<u64>) -> (u64, u64) {
    let start = match range.start_bound() {
        Bound::Included(start) => *start,
        Bound::Excluded(start) => start + 1,
        Bound::Unbounded => 0,
    };
    let end = match range.end_bound() {
        Bound::Included(end) => end + 1,
        Bound::Excluded(end) => *end,
        Bound::Unbounded => u64::MAX,
    };
    (start, end)
}

impl RaftLogReader<TypeConfig> for ReplicaLog {
    async fn entries_stream<RB>(
        &mut self,
        range: RB,
    ) -> impl Stream<Item = Result<RaftEntry, io::Error>> + OptionalSend
    where
        RB: RangeBounds<u64> + Clone + Debug + OptionalSend,
    {
        // Only applying calls this method. openraft collects the whole stream, and joins the streams of many calls while
        // the state machine is busy. No limit per call would bound that memory, so the state machine gets placeholders
        // and reads the entries itself.
        let (start, end) = bounds(&range);
        let entries = (start..end).map_while(|index| {
            let membership = self.state.lock().memberships.remove(&index);
            membership.or_else(|| self.placeholder(index))
        });
        futures::stream::iter(entries.map(Ok))
    }

    async fn try_get_log_entries<RB: RangeBounds<u64> + Clone + Debug + OptionalSend>(
        &mut self,
        range: RB,
    ) -> Result<Vec<RaftEntry>, io::Error> {
        let (start, end) = bounds(&range);
        self.read(start, end, usize::MAX).await
    }

    async fn read_vote(&mut self) -> Result<Option<Vote>, io::Error> {
        Ok(self.state.lock().vote)
    }

    async fn limited_get_log_entries(
        &mut self,
        start: u64,
        end: u64,
    ) -> Result<Vec<RaftEntry>, io::Error> {
        // Only replication calls this method. The transport replaces the placeholders.
        if let Some(placeholders) = self.placeholders(start, end) {
            return Ok(placeholders);
        }
        // On an error, check for placeholders again. The entries may have been archived since the first check, and
        // openraft stops the replica after any storage error.
        let read = self.read(start, end, READ_BYTES_MAX.get()).await;
        read.or_else(|error| self.placeholders(start, end).ok_or(error))
    }

    async fn get_key_log_ids(
        &mut self,
        range: RangeInclusive<LogId>,
    ) -> Result<Vec<LogId>, io::Error> {
        // Return the last log id of each leader. openraft's documentation asks for the first, but its code uses the
        // last.
        let from = LogIndex(range.start().index);
        let to = LogIndex(range.end().index);
        let last_of_each = self.log.store.last_of_each_leader(self.shard, from, to);
        Ok(last_of_each
            .into_iter()
            .map(|(index, leader)| records::log_id_of(index, leader))
            .collect())
    }
}

impl RaftLogStorage<TypeConfig> for ReplicaLog {
    type LogReader = Self;

    async fn get_log_state(&mut self) -> Result<LogState<TypeConfig>, io::Error> {
        let last_log_id =
            self.log.last(self.shard).map(|(index, leader)| records::log_id_of(index, leader));
        Ok(LogState { last_purged_log_id: None, last_log_id })
    }

    async fn get_log_reader(&mut self) -> Self::LogReader {
        self.clone()
    }

    async fn save_vote(&mut self, vote: &Vote) -> Result<(), io::Error> {
        let started = tokio::time::Instant::now();
        let (saved, wait) = oneshot::channel();
        let done = Box::new(move |result| {
            // The waiter may be gone.
            let _ = saved.send(result);
        });
        let task = self.vote_task(vote, done);
        submit(&self.log, task).await.map_err(io::Error::other)?;
        if !planted::has(Bug::VoteNotSynced) {
            wait.await.map_err(io::Error::other)?.map_err(io::Error::other)?;
        }
        self.slow_syncs.note(started);

        let now = tokio::time::Instant::now();
        let mut state = self.state.lock();
        state.vote = Some(*vote);
        if let Some(failures) = state.elections.note_vote(vote, now - started, now) {
            let term = vote.leader_id.term;
            tracing::info!(
                shard = self.shard.0,
                term,
                failures,
                "a new term began before this node saw a commit in the previous one"
            );
        }
        Ok(())
    }

    async fn save_committed(&mut self, committed: Option<LogId>) -> Result<(), io::Error> {
        let mut state = self.state.lock();
        state.committed = committed;
        state.committed_saved = committed.is_none();
        if let Some(committed) = committed {
            state.elections.note_commit(committed.leader_id);
        }
        Ok(())
    }

    async fn read_committed(&mut self) -> Result<Option<LogId>, io::Error> {
        let committed = self.state.lock().committed;
        // Ignore a saved commit index beyond the end of the log. It refers to unsynced entries that a crash lost.
        let last = self.log.last(self.shard).map(|(index, _)| index.0);
        Ok(committed.filter(|committed| Some(committed.index) <= last))
    }

    async fn append<I>(
        &mut self,
        entries: I,
        callback: IOFlushed<TypeConfig>,
    ) -> Result<(), io::Error>
    where
        I: IntoIterator<Item = RaftEntry> + OptionalSend,
        I::IntoIter: OptionalSend,
    {
        let entries = entries.into_iter().inspect(|entry| self.remember_membership(entry));
        let rows: Vec<_> = entries.map(records::row_of).collect();
        if let Some(task) = self.committed_task() {
            submit(&self.log, task).await.map_err(io::Error::other)?;
        }

        let started = tokio::time::Instant::now();
        let slow_syncs = Arc::clone(&self.slow_syncs);
        let done: OnDurable = Box::new(move |result| {
            callback.io_completed(result.map_err(io::Error::other));
            slow_syncs.note(started);
        });
        let task = if rows.is_empty() {
            WriteTask::Sync(done)
        } else {
            WriteTask::Append { shard: self.shard, rows, done }
        };
        submit(&self.log, task).await.map_err(io::Error::other)
    }

    async fn truncate_after(&mut self, last_log_id: Option<LogId>) -> Result<(), io::Error> {
        let keep = last_log_id.map(|last| LogIndex(last.index));
        self.state.lock().memberships.retain(|index, _| Some(LogIndex(*index)) <= keep);
        // There is no need to wait, because the writer executes later appends after this task.
        let task = WriteTask::Truncate { shard: self.shard, keep, done: Box::new(|_| {}) };
        submit(&self.log, task).await.map_err(io::Error::other)
    }

    async fn purge(&mut self, log_id: LogId) -> Result<(), io::Error> {
        Err(io::Error::other(format!(
            "cannot purge the log of shard {} up to {log_id}: the log is the source of truth",
            self.shard
        )))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::type_config::{LeaderId, ReplicaId};
    use crate::storage::memory::MemoryLog;

    fn id(term: u64, index: u64) -> LogId {
        LogId { leader_id: LeaderId { term, node_id: ReplicaId(1) }, index }
    }

    fn vote(term: u64) -> Vote {
        Vote { leader_id: id(term, 0).leader_id, committed: true }
    }

    fn blanks(ids: &[LogId]) -> Vec<RaftEntry> {
        ids.iter().map(|&log_id| RaftEntry { log_id, payload: Payload::Blank }).collect()
    }

    #[tokio::test]
    async fn only_a_current_leader_contradicts_only_committed_entries() {
        let memory = MemoryLog::new(1);
        let mut log = ReplicaLog::open(ShardId(0), memory.shard_log()).unwrap();
        log.save_vote(&vote(4)).await.unwrap();
        let entries = blanks(&[id(1, 0), id(2, 1), id(4, 2), id(4, 3)]);
        log.append(entries, IOFlushed::noop()).await.unwrap();
        log.save_committed(Some(id(4, 2))).await.unwrap();

        let reader = log.clone();
        let check = |term, prev, ids: &[LogId]| {
            let (vote, entries) = (vote(term), blanks(ids));
            let request = AppendEntriesRequest {
                vote,
                prev_log_id: Some(prev),
                entries,
                leader_commit: None,
            };
            reader.contradicted_by(&request).map(|index| index.0)
        };
        assert_eq!(check(5, id(3, 2), &[]), Some(2));
        assert_eq!(check(4, id(1, 0), &[id(3, 1), id(4, 2)]), Some(1));

        // These are a deposed leader, an overwritten tail and a follower that lags.
        assert_eq!(check(3, id(1, 0), &[id(3, 1)]), None);
        assert_eq!(check(5, id(2, 1), &[id(4, 2), id(5, 3)]), None);
        assert_eq!(check(5, id(5, 9), &[]), None);

        log.save_committed(Some(id(4, 7))).await.unwrap();
        assert_eq!(check(5, id(5, 3), &[]), None, "the log lacks the committed entry");
    }
}
