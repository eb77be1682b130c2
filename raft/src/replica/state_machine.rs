//! The Raft state machine, which applies committed entries.
//!
//! It decides nothing. It checks that each entry follows the one on which it was decided, updates the event index
//! ([`rotabase_engine::index`]) and publishes the entry to the feed. An entry that fails the check is void on every
//! replica. There are no Raft snapshots, because the log is never purged.

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::io;
use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

use futures::{Stream, StreamExt};
use openraft::storage::{ApplyResponder, EntryResponder, RaftSnapshotBuilder, RaftStateMachine};
use openraft::{OptionalSend, alias};
use parking_lot::Mutex;
use rotabase_engine::db::StoreError;
use rotabase_engine::entry::{Attempt, CommitStep, CommittedEntry, ResolvedEntry};
use rotabase_engine::index::{Effect, IndexProgress as Index, Indexer, Prepared};
use rotabase_engine::log::{LogRow, RowKind};
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::supervision::{Supervisor, UnappliedEntry, panic_if_planted_for};
use rotabase_engine::threshold::Threshold;
use rotabase_engine::writer::WriteTask;

use crate::feed::{NodeFeed, Published};
use crate::hybrid_clock::HybridClock;
use crate::replica::log::{READ_BYTES_MAX, is_placeholder, read_rows};
use crate::replica::records;
use crate::replica::type_config::{Applied, LogId, StoredMembership, TypeConfig};
use crate::storage::shard_log::{RESOLVED_TOGETHER, ShardLog, resolve, resolve_all, submit};

/// The total size of applied entries at which a batch is written to the event index and published.
pub const APPLY_BYTES_MAX: Threshold = Threshold::new(4 << 20, 128);

/// The state machine of one replica.
#[derive(Debug)]
pub struct StateMachine {
    shard: ShardId,
    log: Arc<ShardLog>,
    feed: Arc<NodeFeed>,
    clock: Arc<HybridClock>,
    indexer: Indexer,
    state: Arc<Mutex<AppliedState>>,
    gate: ApplyGate,
}

/// Stops a state machine for good. openraft's worker may still apply entries after the replica's shutdown has returned.
#[derive(Clone, Debug, Default)]
pub(crate) struct ApplyGate {
    is_closed: Arc<tokio::sync::Mutex<bool>>,
}

impl ApplyGate {
    /// Waits for the entries that are being applied, and rejects all later ones.
    pub(crate) async fn close(&self) {
        *self.is_closed.lock().await = true;
    }
}

/// A replica's apply progress, which the shard's leader task reads.
#[derive(Clone, Debug, Default)]
pub(crate) struct AppliedState {
    pub(crate) log_id: Option<LogId>,
    pub(crate) membership: StoredMembership,
    /// The number of applied, non-void entries that leader tasks proposed, so excluding Raft's blank and membership
    /// entries. This is also the next expected sequence number.
    pub(crate) entries: u64,
    /// The prepared transactions that have no outcome yet.
    pub(crate) prepared: BTreeMap<Attempt, OpenAttempt>,
}

/// A transaction that is prepared in this shard and has no outcome yet.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct OpenAttempt {
    /// The shard that logs the commit decision.
    pub(crate) deciding: ShardId,
    /// The indexes of the prepares that have no outcome.
    pub(crate) prepares: BTreeSet<LogIndex>,
}

impl AppliedState {
    fn note_step(&mut self, index: LogIndex, step: CommitStep) {
        match step {
            CommitStep::Prepare { attempt, deciding } => {
                let open = self.prepared.entry(attempt).or_default();
                open.deciding = deciding;
                open.prepares.insert(index);
            }
            CommitStep::Outcome { attempt, prepared, .. } => {
                if let Some(open) = self.prepared.get_mut(&attempt) {
                    open.prepares.remove(&prepared);
                    if open.prepares.is_empty() {
                        self.prepared.remove(&attempt);
                    }
                }
            }
            CommitStep::Events | CommitStep::Decision { .. } => {}
        }
    }
}

/// The log ids and responders of consecutive committed entries that are not yet read.
type Placeholders = VecDeque<(LogId, Option<ApplyResponder<TypeConfig>>)>;

/// The applied entries that are not yet published.
#[derive(Default)]
struct Batch {
    entries: Vec<Published>,
    voids: Vec<LogIndex>,
    /// The batch's prepares, decisions and outcomes.
    steps: Vec<(LogIndex, CommitStep)>,
    responders: Vec<(ApplyResponder<TypeConfig>, Applied)>,
    last: Option<LogId>,
    membership: Option<StoredMembership>,
    bytes: usize,
}

impl StateMachine {
    /// Opens the state machine at the last entry that the event index covers.
    pub(crate) fn open(
        shard: ShardId,
        log: Arc<ShardLog>,
        feed: Arc<NodeFeed>,
        clock: Arc<HybridClock>,
    ) -> Result<Self, StoreError> {
        let opened = Self::open_without_membership(shard, log, feed, clock)?;
        if let Some(applied) = opened.log.applied(shard) {
            let membership = read_membership(&opened.log, shard, &applied)?;
            opened.state.lock().membership = membership;
        }
        Ok(opened)
    }

    /// Like [`Self::open`], for a caller that replaces the membership. The entry of the old one may be corrupt.
    pub(crate) fn open_without_membership(
        shard: ShardId,
        log: Arc<ShardLog>,
        feed: Arc<NodeFeed>,
        clock: Arc<HybridClock>,
    ) -> Result<Self, StoreError> {
        let mut state = AppliedState::default();
        if let Some(applied) = log.applied(shard) {
            let last = log.last(shard).map(|(index, _)| index);
            if last < Some(applied.index) {
                // openraft would treat this as a gap and try to purge the log.
                return Err(StoreError::Corrupted(format!(
                    "the index of shard {shard} is ahead of its log"
                )));
            }

            clock.observe(applied.timestamp);
            state.log_id = Some(records::log_id_of(applied.index, applied.leader));
            state.entries = applied.entries;
        }

        let mut prepared = log.index().prepared(shard)?;
        if planted::has(Bug::LostPrepare) {
            prepared.clear();
        }
        for Prepared { attempt, index, deciding } in prepared {
            state.note_step(index, CommitStep::Prepare { attempt, deciding });
        }

        let indexer = log.index().indexer(shard);
        let state = Arc::new(Mutex::new(state));
        let gate = ApplyGate::default();
        Ok(Self { shard, log, feed, clock, indexer, state, gate })
    }

    pub(crate) fn gate(&self) -> ApplyGate {
        self.gate.clone()
    }

    pub(crate) fn state(&self) -> Arc<Mutex<AppliedState>> {
        Arc::clone(&self.state)
    }

    /// Returns the index of the next entry to apply.
    pub(crate) fn next(&self) -> LogIndex {
        self.indexer.applied().map_or(LogIndex(0), |applied| LogIndex(applied.index.0 + 1))
    }

    /// Applies committed entries.
    pub(crate) async fn apply_rows(
        &mut self,
        rows: impl IntoIterator<Item = LogRow>,
    ) -> Result<(), StoreError> {
        let mut batch = Batch::default();
        let mut rows = rows.into_iter();
        loop {
            let together: Vec<LogRow> = rows.by_ref().take(RESOLVED_TOGETHER.get()).collect();
            if together.is_empty() {
                return self.finish(batch).await;
            }
            let resolved = resolve_all(&self.log, self.shard, together.iter())?;
            for (row, resolved) in together.iter().zip(resolved) {
                self.apply_row(row, resolved, &mut batch)?;
                if batch.bytes >= APPLY_BYTES_MAX.get() {
                    self.finish(std::mem::take(&mut batch)).await?;
                }
            }
        }
    }

    /// Reads and applies the entries for which the placeholders stand, and leaves `unread` empty.
    async fn apply_placeholders(
        &mut self,
        unread: &mut Placeholders,
        batch: &mut Batch,
    ) -> Result<(), io::Error> {
        let shard = self.shard;
        while let (Some(&(first, _)), Some(&(last, _))) = (unread.front(), unread.back()) {
            let range = first.index..last.index + 1;
            let rows = read_rows(&self.log, shard, range, READ_BYTES_MAX.get()).await?;
            if rows.is_empty() {
                let missing =
                    format!("committed entry {} of shard {shard} is missing", first.index);
                return Err(io::Error::other(missing));
            }
            for row in rows {
                let (log_id, responder) =
                    unread.pop_front().expect("a read stays within its range");
                assert_eq!(row.index.0, log_id.index, "committed entries are consecutive");
                self.apply_entry(&row, responder, batch).await.map_err(io::Error::other)?;
            }
        }
        Ok(())
    }

    /// Applies the next committed entry for openraft, and finishes `batch` if it is full.
    async fn apply_entry(
        &mut self,
        row: &LogRow,
        responder: Option<ApplyResponder<TypeConfig>>,
        batch: &mut Batch,
    ) -> Result<(), StoreError> {
        let resolved = resolve(&self.log, self.shard, row)?;
        let applied = self.apply_row(row, resolved, batch)?;
        batch.responders.extend(responder.map(|responder| (responder, applied)));
        if batch.bytes >= APPLY_BYTES_MAX.get() {
            self.finish(std::mem::take(batch)).await?;
        }
        Ok(())
    }

    /// Applies the next committed entry to `batch`. `resolved` holds its decoded events, if it has any.
    fn apply_row(
        &mut self,
        row: &LogRow,
        resolved: Option<ResolvedEntry>,
        batch: &mut Batch,
    ) -> Result<Applied, StoreError> {
        batch.last = Some(records::log_id_of(row.index, row.leader));
        let effect = match (row.kind, resolved) {
            (_, Some(resolved)) => self.apply_events(row, resolved, batch),
            (RowKind::Events | RowKind::Blank, None) => self.indexer.apply(row, None),
            (RowKind::Membership, None) => {
                let membership = records::decode_membership(&row.payload)?;
                batch.membership = Some(StoredMembership::new(batch.last, membership));
                self.indexer.apply(row, None)
            }
        };
        Ok(if effect == Effect::Void { Applied::Void } else { Applied::Done })
    }

    fn apply_events(&mut self, row: &LogRow, resolved: ResolvedEntry, batch: &mut Batch) -> Effect {
        let index = || self.index_events(row, &resolved);
        let effect = crate::offload::run_if_large(resolved.entry.events.len(), index);
        let entry = resolved.entry;
        batch.bytes += row.bytes();

        if effect != Effect::Void {
            self.log_changes(row, &entry);
            self.clock.observe(entry.timestamp);
            if let Some(attempt) = entry.step.attempt() {
                self.clock.observe(attempt.timestamp());
                batch.steps.push((row.index, entry.step.clone()));
            }
        }

        match effect {
            Effect::Events => {
                let entry = CommittedEntry { shard: self.shard, index: row.index, entry };
                batch.entries.push(Published::new(entry, row.bytes()));
            }
            Effect::Void => {
                tracing::warn!(
                    shard = self.shard.0,
                    index = row.index.0,
                    "skipping a void log entry: it depends on an entry that was lost"
                );
                batch.voids.push(row.index);
            }
            Effect::None => {}
        }
        effect
    }

    /// Links each change in a committed entry to the entry's position, in the debug log.
    fn log_changes(&self, row: &LogRow, entry: &rotabase_engine::entry::Entry) {
        if !tracing::enabled!(tracing::Level::DEBUG) {
            return;
        }
        let step = match entry.step {
            CommitStep::Events => "events",
            CommitStep::Prepare { .. } => "prepare",
            CommitStep::Decision { commit: true, .. } => "decision",
            CommitStep::Outcome { commit: true, .. } => "outcome",
            CommitStep::Decision { .. } | CommitStep::Outcome { .. } => "abort",
        };
        let shard = self.shard.0;
        let index = row.index.0;
        let term = row.leader.term;
        for change in entry.transactions() {
            tracing::debug!(%change, shard, entry = index, term, step, "committed a log entry");
        }
    }

    /// Adds an entry to the event index. If that panics, reports the entry first.
    fn index_events(&mut self, row: &LogRow, resolved: &ResolvedEntry) -> Effect {
        let indexed = catch_unwind(AssertUnwindSafe(|| {
            panic_if_planted_for("index", &resolved.entry);
            self.indexer.apply(row, Some(resolved))
        }));
        indexed.unwrap_or_else(|panic| {
            if let Some(handler) = Supervisor::current().handler() {
                let shard = self.shard;
                let index = row.index;
                let entry = Arc::clone(&resolved.entry);
                handler.unapplied(&UnappliedEntry::Cause(CommittedEntry { shard, index, entry }));
            }
            resume_unwind(panic)
        })
    }

    /// Submits a batch's update of the event index, publishes its entries and responds to openraft.
    async fn finish(&mut self, batch: Batch) -> Result<(), StoreError> {
        let Some(last) = batch.last else { return Ok(()) };
        if let Some(update) = self.indexer.take() {
            submit(&self.log, WriteTask::Index(update)).await?;
        }
        let entries = self.indexer.applied().map_or(0, |applied| applied.entries);
        {
            let mut state = self.state.lock();
            let is_newer = state.log_id.is_none_or(|before| before.index < last.index);
            assert!(is_newer, "entries are applied in log order");
            assert!(state.entries <= entries, "an effective entry stays effective");
            state.log_id = Some(last);
            state.entries = entries;
            for (index, step) in batch.steps {
                state.note_step(index, step);
            }
            if let Some(membership) = batch.membership {
                state.membership = membership;
            }
        }
        self.feed.publish(self.shard, batch.entries, batch.voids, LogIndex(last.index));
        batch.responders.into_iter().for_each(|(responder, applied)| responder.send(applied));
        Ok(())
    }
}

fn read_membership(
    log: &ShardLog,
    shard: ShardId,
    applied: &Index,
) -> Result<StoredMembership, StoreError> {
    let Some(index) = applied.membership else { return Ok(StoredMembership::default()) };
    let rows = log.read(shard, index..LogIndex(index.0 + 1), usize::MAX)?;
    let row = rows.into_iter().next().filter(|row| row.kind == RowKind::Membership);
    let row = row.ok_or_else(|| {
        StoreError::Corrupted(format!(
            "log entry {} of shard {shard} is not a membership entry",
            index.0
        ))
    })?;
    let log_id = records::log_id_of(row.index, row.leader);
    Ok(StoredMembership::new(Some(log_id), records::decode_membership(&row.payload)?))
}

impl RaftStateMachine<TypeConfig> for StateMachine {
    type SnapshotData = ();
    type SnapshotBuilder = NoSnapshots;

    async fn applied_state(&mut self) -> Result<(Option<LogId>, StoredMembership), io::Error> {
        let state = self.state.lock();
        Ok((state.log_id, state.membership.clone()))
    }

    async fn apply<Strm>(&mut self, mut entries: Strm) -> Result<(), io::Error>
    where
        Strm: Stream<Item = Result<EntryResponder<TypeConfig>, io::Error>> + Unpin + OptionalSend,
    {
        let gate = self.gate();
        let is_closed = gate.is_closed.lock().await;
        if *is_closed {
            return Err(io::Error::other("the replica was deleted"));
        }
        let mut batch = Batch::default();
        // Placeholders and real entries alternate in any order.
        let mut unread = Placeholders::new();
        while let Some(item) = entries.next().await {
            let (entry, responder) = item?;
            if is_placeholder(&entry) {
                unread.push_back((entry.log_id, responder));
                continue;
            }
            self.apply_placeholders(&mut unread, &mut batch).await?;
            let row = records::row_of(entry);
            self.apply_entry(&row, responder, &mut batch).await.map_err(io::Error::other)?;
        }
        self.apply_placeholders(&mut unread, &mut batch).await?;
        self.finish(batch).await.map_err(io::Error::other)
    }

    async fn try_create_snapshot_builder(&mut self, _force: bool) -> Option<NoSnapshots> {
        None
    }

    async fn get_snapshot_builder(&mut self) -> NoSnapshots {
        NoSnapshots
    }

    async fn install_snapshot(
        &mut self,
        _meta: &alias::SnapshotMetaOf<TypeConfig>,
        _snapshot: (),
    ) -> Result<(), io::Error> {
        Err(no_snapshots())
    }

    async fn get_current_snapshot(
        &mut self,
    ) -> Result<Option<alias::SnapshotOf<TypeConfig, ()>>, io::Error> {
        Ok(None)
    }
}

/// A snapshot builder that always fails. openraft requires one, but the log is the data, so a snapshot would only copy
/// it.
#[derive(Debug)]
pub struct NoSnapshots;

impl RaftSnapshotBuilder<TypeConfig> for NoSnapshots {
    type SnapshotData = ();

    async fn build_snapshot(&mut self) -> Result<alias::SnapshotOf<TypeConfig, ()>, io::Error> {
        Err(no_snapshots())
    }
}

fn no_snapshots() -> io::Error {
    io::Error::other("a shard has no snapshots: its log is never purged")
}

#[cfg(test)]
mod tests {
    use super::*;
    use bytes::Bytes;
    use futures::TryStreamExt as _;
    use openraft::EntryPayload;
    use openraft::storage::{IOFlushed, RaftLogReader, RaftLogStorage};
    use rotabase_engine::domain::EventKind;
    use rotabase_engine::entry::{EntryBuilder, Metadata};
    use rotabase_engine::env::Timestamp;
    use rotabase_engine::feed::Feed;
    use rotabase_engine::position::Version;

    use crate::replica::log::ReplicaLog;
    use crate::replica::sole_voter::sole_membership;
    use crate::replica::type_config::{EncodedEntry, LeaderId, NodeAddress, RaftEntry, ReplicaId};
    use crate::steady_clock::tests::stopped_clock;
    use crate::storage::memory::MemoryLog;

    fn entry(index: u64, sequence: Option<u64>) -> RaftEntry {
        let leader_id = LeaderId { term: 1, node_id: ReplicaId(1) };
        let payload = sequence.map_or(EntryPayload::Blank, |sequence| {
            EntryPayload::Normal(EncodedEntry { bytes: encoded(sequence, b"payload") })
        });
        RaftEntry { log_id: LogId { leader_id, index }, payload }
    }

    fn encoded(sequence: u64, payload: &[u8]) -> Bytes {
        let mut builder = EntryBuilder::new();
        let metadata = builder.metadata(&Metadata::default()).unwrap();
        let kind = EventKind { event_type: 1, schema_version: 1 };
        builder.push(b"aggregate", Version(sequence + 1), kind, payload, metadata).unwrap();
        builder.finish(Timestamp(sequence), sequence)
    }

    fn open(log: &Arc<MemoryLog>) -> (Arc<NodeFeed>, StateMachine) {
        let log = log.shard_log();
        let feed = NodeFeed::open(Arc::clone(&log), 1 << 20).unwrap();
        let state_machine =
            StateMachine::open(ShardId(0), log, Arc::clone(&feed), stopped_clock()).unwrap();
        (feed, state_machine)
    }

    fn indexes(feed: &NodeFeed) -> Vec<u64> {
        let mut entries = Vec::new();
        feed.read(ShardId(0), LogIndex(0), &mut entries).unwrap();
        entries.iter().map(|entry| entry.index.0).collect()
    }

    /// Returns a log whose 258 entries need several reads. Its last entry is a membership.
    async fn long_log() -> (Arc<MemoryLog>, ReplicaLog) {
        let (log, payload) = (MemoryLog::new(1), vec![7; 32 << 10]);
        let large = (1..=256).map(|index| RaftEntry {
            payload: EntryPayload::Normal(EncodedEntry { bytes: encoded(index - 1, &payload) }),
            ..entry(index, None)
        });
        let membership = sole_membership(ReplicaId(1), &NodeAddress::default());
        let last = RaftEntry { payload: EntryPayload::Membership(membership), ..entry(257, None) };
        let entries: Vec<_> = [entry(0, None)].into_iter().chain(large).chain([last]).collect();
        let mut replica_log = ReplicaLog::open(ShardId(0), log.shard_log()).unwrap();
        replica_log.append(entries, IOFlushed::noop()).await.unwrap();
        (log, replica_log)
    }

    /// Reads a [`long_log`] as openraft does while the state machine is busy: it joins the entries of several commits.
    async fn joined_reads(log: &mut ReplicaLog) -> Vec<RaftEntry> {
        let mut joined = Vec::new();
        for range in [0..80, 80..160, 160..258] {
            let read: Vec<_> = log.entries_stream(range).await.try_collect().await.unwrap();
            joined.extend(read);
        }
        joined
    }

    #[tokio::test]
    async fn joined_reads_are_applied_in_log_order() {
        let (log, mut replica_log) = long_log().await;
        let (feed, mut state_machine) = open(&log);
        let read = futures::stream::iter(joined_reads(&mut replica_log).await);
        state_machine.apply(read.map(|entry| Ok((entry, None)))).await.unwrap();
        assert_eq!(indexes(&feed)[0], 1);
        let state = state_machine.state().lock().clone();
        assert_eq!((state.entries, state.log_id), (256, Some(entry(257, None).log_id)));
    }

    #[tokio::test]
    async fn joined_reads_stay_within_the_read_limit() {
        let (_log, mut replica_log) = long_log().await;
        let read = joined_reads(&mut replica_log).await;
        let bytes: usize = read.into_iter().map(|it| records::row_of(it).payload.len()).sum();
        assert!(bytes <= READ_BYTES_MAX.get(), "{bytes} bytes were read");
    }

    #[tokio::test]
    async fn new_membership_is_never_a_placeholder() {
        let (_log, mut replica_log) = long_log().await;
        let read = joined_reads(&mut replica_log).await;
        assert!(matches!(read[257].payload, EntryPayload::Membership(_)));
    }

    #[tokio::test]
    async fn truncated_membership_is_not_applied() {
        let (_log, mut replica_log) = long_log().await;
        replica_log.truncate_after(Some(entry(256, None).log_id)).await.unwrap();
        replica_log.append([entry(257, Some(256))], IOFlushed::noop()).await.unwrap();
        let read = joined_reads(&mut replica_log).await;
        assert!(matches!(read[257].payload, EntryPayload::Normal(_)));
    }

    /// The leader rejected the proposal with sequence number 1 and accepted the next, which must stay void after a
    /// restart.
    #[tokio::test]
    async fn entry_decided_on_a_lost_entry_stays_void() {
        let log = MemoryLog::new(1);
        let entries = [
            entry(0, None),
            entry(1, Some(0)),
            entry(2, Some(2)),
            entry(3, Some(1)),
            entry(4, None),
        ];
        let mut replica_log = ReplicaLog::open(ShardId(0), log.shard_log()).unwrap();
        replica_log.append(entries.clone(), IOFlushed::noop()).await.unwrap();
        let (feed, mut node_id) = open(&log);
        node_id.apply(futures::stream::iter(entries.map(|entry| Ok((entry, None))))).await.unwrap();
        assert_eq!(indexes(&feed), [1, 3]);
        assert_eq!(node_id.state().lock().entries, 2);
        let (feed, node_id) = open(&log);
        assert_eq!(indexes(&feed), [1, 3], "read from the log");
        assert_eq!(node_id.state().lock().entries, 2);
    }
}
