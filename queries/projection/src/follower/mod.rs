//! Follows the feed: reads committed entries, folds them, and writes the row changes atomically with the new positions.
//! The caller drives it step by step, so it runs equally in a thread, a test or the simulation.
//!
//! # Transactions that span several entries
//!
//! Their entries arrive one at a time, but a reader must see all of a transaction or none of it. The entries are
//! therefore held back until all have arrived ([`WaitingEntries`]) and then applied in one batch. Independent entries
//! continue meanwhile. If the held entries exceed their memory limit, they are applied without waiting for the rest. No
//! snapshot is then published until their transactions are complete ([`PartialTransactions`]).

mod apply;
pub(crate) mod archive_wait;
mod failed_batch;
pub(crate) mod log_check;
pub(crate) mod new_violations;
mod partial_transactions;
mod resumed_transactions;
#[doc(hidden)]
pub mod waiting_entries;

use std::collections::{BTreeMap, VecDeque};
use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::{Clock, Timestamp};
use rotabase_engine::feed::Feed;
use rotabase_engine::parallel::Parallelism;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_engine::schedule::{AggregateId, Schedule};
use rotabase_engine::supervision::panic_if_planted_for;
use rotabase_engine::threshold::Threshold;
use smallvec::SmallVec;

use crate::fold::Fold;
use crate::history::{HistoryWriter, Retention};
use crate::layout::key::Key;
use crate::layout::rows::{Result, WriteRows};
use crate::store::batch::{Batched, Spill};
use crate::store::snapshot::Snapshot;
use crate::store::{Store, read_newest, read_positions};
use crate::violations::Violation;
use archive_wait::ArchiveWait;
use log_check::LastEntry;
use new_violations::{NEW_VIOLATIONS_MAX, NewViolations};
use partial_transactions::PartialTransactions;
use resumed_transactions::ResumedTransactions;
use waiting_entries::WaitingEntries;

/// The estimated memory, in bytes, at which a batch is written even if more entries are available. The last read from
/// the feed, and held entries that are released, may take a batch above it. The legs of a bulk load are scattered over
/// the key space, so every batch reads about as much of the tables regardless of its size. Fewer batches are therefore
/// faster.
const BATCH_BYTES_MAX: Threshold = Threshold::new(480 << 20, 1024);

/// The memory of a batch's ground time and airplane violations at which they are written early, in bytes.
const SPILL_BYTES_MAX: usize = 96 << 20;

/// The estimated memory of a decoded event and its row changes, in bytes, excluding the payload.
const EVENT_BYTES: usize = 384;

/// The minimum number of events for which a batch uses the bulk fold.
const BULK_EVENTS_MIN: Threshold = Threshold::new(128, 1);

/// The maximum number of new violations buffered until their transaction is complete and listeners can be notified.
/// Further ones are dropped without being counted.
const BUFFERED_VIOLATIONS_MAX: usize = 10 * NEW_VIOLATIONS_MAX;

/// A step that has gathered this many bytes is far behind, and starts to read ahead in all shards with one thread per
/// core.
const AHEAD_FROM_BYTES: Threshold = Threshold::new(if cfg!(test) { 1 } else { 8 << 20 }, 256);

/// The maximum number of buffered reads per shard.
const AHEAD_MAX: Threshold = Threshold::new(4, 1);

/// The result of one read from a shard's feed.
#[derive(Debug)]
struct ShardRead {
    after: LogIndex,
    entries: Vec<CommittedEntry>,
    read_to: LogIndex,
}

impl ShardRead {
    fn read(
        feed: &dyn Feed,
        shard: ShardId,
        after: LogIndex,
        wait: Option<&ArchiveWait>,
    ) -> Result<Self> {
        let read = || {
            let mut entries = Vec::new();
            let read_to = feed.read(shard, after, &mut entries)?;
            Ok(Self { after, entries, read_to })
        };
        wait.map_or_else(read, |wait| wait.retry(read))
    }
}

/// The shards with unread entries, each with the log index that was committed when this step began.
type LaggingShards = SmallVec<(ShardId, LogIndex), 16>;

/// Applies the feed's entries to a projection store.
#[derive(Debug)]
pub(crate) struct Follower {
    feed: Arc<dyn Feed>,
    fold: Fold<Batched<Store>>,
    history_writer: HistoryWriter,
    retention: Retention,
    // `read_to` is the position read in each shard. `positions` is the position up to which every entry is applied.
    read_to: Positions,
    positions: Positions,
    last_entries: Vec<Option<LastEntry>>,
    newest: Timestamp,
    clock: Option<Arc<dyn Clock>>,
    /// Retries reads during an outage of the log archive. If `None`, such an outage fails the step.
    archive_wait: Option<ArchiveWait>,
    // The oldest timestamp applied since the store last had no partial transaction.
    oldest: Timestamp,
    // Entries with a later timestamp are skipped.
    until: Option<Timestamp>,
    open: PartialTransactions,
    resumed: ResumedTransactions,
    held: WaitingEntries,
    // The buffered reads of each shard, in log order.
    ahead: BTreeMap<ShardId, VecDeque<ShardRead>>,
    // The entries to apply in the next batch.
    gathered: Vec<CommittedEntry>,
    gathered_events: usize,
    gathered_bytes: usize,
    bulk_events_min: usize,
    batch_bytes_max: usize,
    // For each shard, the `decided` timestamp of the last log entry read. `read_oldest` picks the next shard by this
    // timestamp.
    decided: Vec<Timestamp>,
    behind: bool,
    // Whether entries have been read since the last write.
    unwritten: bool,
    folded: Folded,
    // `watching` is whether to collect new violations, and `appeared` holds those collected.
    watching: bool,
    appeared: Option<NewViolations>,
}

/// Counters of the work done since the projections were opened.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Folded {
    /// The number of log entries applied.
    pub entries: u64,
    /// The number of events applied.
    pub events: u64,
    /// The number of batches written to the store.
    pub batches: u64,
}

impl Follower {
    /// Creates a follower that resumes at the store's positions.
    pub(crate) fn open(store: Store, feed: Arc<dyn Feed>, retention: Retention) -> Result<Self> {
        let history_writer = HistoryWriter::open(&store, retention)?;
        let positions = read_positions(&store)?;
        let newest = read_newest(&store)?;
        let open = PartialTransactions::read(&store)?;
        let held = WaitingEntries::read(&store)?;
        let resumed = ResumedTransactions::read(&store, &open, &positions)?;
        let last_entries = (0..feed.shards()).map(|shard| LastEntry::read(&store, ShardId(shard)));
        let last_entries = last_entries.collect::<Result<_>>()?;

        let scale = store.scale();
        let spill = Spill {
            store: store.clone(),
            bytes_max: scale.of(SPILL_BYTES_MAX),
            has_written: false,
        };
        let rows = Batched { spill: Some(spill), ..Batched::new(store) };
        let fold = Fold::remembering(rows).with_scale(scale);

        let decided = vec![Timestamp(0); usize::from(feed.shards())];
        Ok(Self {
            feed,
            fold,
            history_writer,
            retention,
            read_to: positions.clone(),
            positions,
            last_entries,
            newest,
            clock: None,
            archive_wait: None,
            oldest: Timestamp(u64::MAX),
            until: None,
            open,
            resumed,
            held,
            ahead: BTreeMap::new(),
            gathered: Vec::new(),
            gathered_events: 0,
            gathered_bytes: 0,
            bulk_events_min: BULK_EVENTS_MIN.get(),
            batch_bytes_max: scale.of(BATCH_BYTES_MAX.get()),
            decided,
            behind: false,
            unwritten: false,
            folded: Folded::default(),
            watching: false,
            appeared: None,
        })
    }

    /// Makes steps wait while the log archive is unavailable.
    pub(crate) fn with_archive_wait(self, wait: ArchiveWait) -> Self {
        Self { archive_wait: Some(wait), ..self }
    }

    /// Creates a follower for a new store that skips all events after `until`. It filters by timestamp, not position,
    /// because an entry may have an older timestamp than its predecessor.
    pub(crate) fn open_until(store: Store, feed: Arc<dyn Feed>, until: Timestamp) -> Result<Self> {
        // This store holds a past state, and time travel never reverts changes on top of such a store. The retention
        // period can therefore be empty.
        let retention = Retention { after: Timestamp(u64::MAX), ..Retention::default() };
        Ok(Self { until: Some(until), ..Self::open(store, feed, retention)? })
    }

    /// Sets the clock that caps the current time for retention. The newest event's timestamp alone is unsafe, because
    /// it may come from a clock that ran ahead.
    #[must_use]
    pub(crate) fn with_clock(self, clock: Option<Arc<dyn Clock>>) -> Self {
        Self { clock, ..self }
    }

    /// Runs one *step*: applies the available log entries, up to one batch, and writes the batch. Returns whether it
    /// wrote a batch.
    pub(crate) fn step(&mut self) -> Result<bool> {
        self.step_up_to(usize::MAX)
    }

    /// Like [`Self::step`], but if the batch can take longer than `events_max` events of legs, applies none of it and
    /// returns false. The next step applies it.
    pub(crate) fn step_up_to(&mut self, events_max: usize) -> Result<bool> {
        if !self.resumed.can_recount(&*self.feed) {
            return Ok(false);
        }
        if self.is_publishable() && !self.unwritten {
            self.oldest = Timestamp(u64::MAX);
        }
        self.store().wait_for_capacity()?;
        self.gather()?;
        if !self.unwritten {
            return Ok(false);
        }
        self.gather_released()?;
        let is_limited = events_max < usize::MAX;
        if is_limited && (self.gathered_events > events_max || self.may_revalidate_many_legs()) {
            return Ok(false);
        }
        self.commit_or_report()?;
        self.unwritten = false;
        Ok(true)
    }

    /// Returns whether the batch changes an airport or an airplane. One such event can concern any number of legs.
    fn may_revalidate_many_legs(&self) -> bool {
        self.gathered.iter().flat_map(CommittedEntry::events).any(|(_, event)| {
            let id = Schedule::decode_id(event.aggregate);
            matches!(id, Ok(AggregateId::Airport(_) | AggregateId::Airplane(_)))
        })
    }

    /// Reads the available entries until the batch is full.
    fn gather(&mut self) -> Result<()> {
        // Stop reading a shard once its current commit index is reached, so that continuous writes cannot prolong the
        // step.
        let mut behind: LaggingShards = (0..self.feed.shards())
            .map(ShardId)
            .map(|shard| (shard, self.feed.committed(shard)))
            .collect();
        while !self.is_full() && self.read_oldest(&mut behind)? {
            self.unwritten = true;
        }
        self.behind = self.is_full();
        Ok(())
    }

    /// Adds the held entries whose transactions are now complete to the batch.
    fn gather_released(&mut self) -> Result<()> {
        for entry in self.held.release(&self.open) {
            self.fold_entry(entry)?;
        }
        Ok(())
    }

    /// Returns the number of committed log entries not yet read.
    pub(crate) fn entries_behind(&self) -> u64 {
        let behind =
            |shard| self.feed.committed(shard).0.saturating_sub(self.read_to.get(shard).index().0);
        (0..self.feed.shards()).map(ShardId).map(behind).sum()
    }

    /// Reads from the shard whose last read entry is oldest, and returns whether there was anything to read. The two
    /// halves of a leg's move are in different shards but decided at about the same time, and this order puts them in
    /// one batch. It also keeps a busy shard from starving the others.
    fn read_oldest(&mut self, behind: &mut LaggingShards) -> Result<bool> {
        loop {
            behind.retain(|(shard, committed)| self.read_to.get(*shard).index() < *committed);
            let oldest =
                |(shard, _): &(ShardId, LogIndex)| (self.decided[usize::from(shard.0)], *shard);
            let Some(shard) = behind.iter().map(oldest).min().map(|(_, shard)| shard) else {
                return Ok(false);
            };
            if self.gathered_bytes >= AHEAD_FROM_BYTES.get() && !self.ahead.contains_key(&shard) {
                self.read_ahead(behind)?;
            }
            if self.read(shard)? {
                return Ok(true);
            }
            behind.retain(|(it, _)| *it != shard);
        }
    }

    /// Reads ahead in all lagging shards in parallel, because decoding takes a quarter of the time of a large batch.
    fn read_ahead(&mut self, behind: &LaggingShards) -> Result<()> {
        let mut unread = Vec::new();
        for (shard, committed) in behind {
            let ahead = self.ahead.get(shard);
            let read_to = self.read_to.get(*shard).index();
            let after = ahead.and_then(VecDeque::back).map_or(read_to, |last| last.read_to);
            if after < *committed && ahead.map_or(0, VecDeque::len) < AHEAD_MAX.get() {
                unread.push((*shard, after));
            }
        }
        let feed = &*self.feed;
        let wait = self.archive_wait.as_ref();
        let read = |(shard, after)| (shard, ShardRead::read(feed, shard, after, wait));
        for (shard, ahead) in Parallelism::all_cores().each(unread, read) {
            self.ahead.entry(shard).or_default().push_back(ahead?);
        }
        Ok(())
    }

    /// Takes the shard's next buffered read, if it starts right after index `after`.
    fn take_ahead(&mut self, shard: ShardId, after: LogIndex) -> Option<ShardRead> {
        let mut ahead = self.ahead.remove(&shard)?;
        let next = ahead.pop_front().filter(|next| next.after == after)?;
        if !ahead.is_empty() {
            self.ahead.insert(shard, ahead);
        }
        Some(next)
    }

    /// Empties the caches of the fold.
    pub(crate) fn evict_caches(&mut self) {
        self.fold.evict_caches();
    }

    /// Sets whether the following steps collect new violations.
    pub(crate) fn watch(&mut self, watching: bool) {
        self.watching = watching;
    }

    /// Takes the new violations collected since the last call.
    pub(super) fn take_new_violations(&mut self) -> Result<Vec<Violation>> {
        self.appeared.take().map_or(Ok(Vec::new()), |new| new.finish(&self.snapshot()))
    }

    /// Runs one step. If there was nothing to apply, waits up to `timeout` for new entries.
    pub(crate) fn step_or_wait(&mut self, timeout: Duration) -> Result<()> {
        let seen = self.feed.generation();
        if !self.step()? {
            self.feed.wait(seen, timeout);
        }
        Ok(())
    }

    /// Returns whether the store may be published, which requires that no transaction is partially applied.
    pub(crate) fn is_publishable(&self) -> bool {
        self.open.is_empty()
    }

    /// Returns the number of incomplete transactions, and for each shard the number of transactions that await an entry
    /// from it.
    pub(crate) fn waiting(&self) -> (usize, BTreeMap<ShardId, u32>) {
        let (transactions, mut awaited) = self.held.waiting();
        for shard in self.open.awaited() {
            *awaited.entry(shard).or_default() += 1;
        }
        (self.open.len() + transactions, awaited)
    }

    /// Returns the positions read. Two followers that have read equally far have applied the same entries.
    pub(crate) fn read_to(&self) -> &Positions {
        &self.read_to
    }

    /// Returns the positions up to which every entry is applied. Some later entries may be applied too, if they
    /// overtook held ones.
    pub(crate) fn positions(&self) -> &Positions {
        &self.positions
    }

    /// Returns the oldest timestamp applied since the last step that started with a [publishable](Self::is_publishable)
    /// store.
    pub(crate) fn oldest(&self) -> Timestamp {
        self.oldest
    }

    /// Overrides the batch size limit.
    #[cfg(test)]
    pub(crate) fn with_batch_bytes(self, batch_bytes_max: usize) -> Self {
        Self { batch_bytes_max, ..self }
    }

    /// Overrides the size at which violations are written early.
    #[cfg(test)]
    pub(crate) fn with_spill_bytes(mut self, bytes_max: usize) -> Self {
        self.fold.rows.spill = self.fold.rows.spill.map(|spill| Spill { bytes_max, ..spill });
        self
    }

    /// Overrides the minimum number of events for the bulk fold.
    #[cfg(test)]
    pub(crate) fn with_bulk_threshold(self, bulk_events_min: usize) -> Self {
        Self { bulk_events_min, ..self }
    }

    /// Overrides the memory limit for held entries of incomplete transactions.
    #[cfg(test)]
    pub(crate) fn with_held_bytes(mut self, bytes_max: usize) -> Self {
        self.held.bound(bytes_max);
        self
    }

    /// Returns whether an entry has been applied.
    #[cfg(test)]
    pub(crate) fn has_folded(&self, shard: ShardId, index: LogIndex) -> bool {
        let read = index <= self.read_to.get(shard).index() && !self.held.contains(shard, index);
        read || self.held.was_folded(shard, index)
    }

    /// Returns the work counters.
    pub(crate) fn folded(&self) -> Folded {
        self.folded
    }

    /// Returns the underlying store.
    pub(crate) fn store(&self) -> &Store {
        &self.fold.rows.base
    }

    /// Returns a snapshot of the last write. Publish it only if [`Self::is_publishable`] is true.
    pub(crate) fn snapshot(&self) -> Snapshot {
        let feed = Arc::clone(&self.feed);
        let snapshot =
            Snapshot::new(self.store().snapshot(), self.positions.clone(), self.newest, feed);
        self.until.map_or_else(|| snapshot.clone(), |until| snapshot.labelled_as_of(until))
    }

    /// Returns whether every committed entry has been read and written, and no transaction is partially applied.
    pub(crate) fn is_caught_up(&self) -> bool {
        self.is_publishable() && !self.unwritten && self.entries_behind() == 0
    }

    /// Returns the newest timestamp applied.
    pub(crate) fn newest(&self) -> Timestamp {
        self.newest
    }

    /// Returns whether the last step stopped reading because its batch was full.
    pub(crate) fn is_behind(&self) -> bool {
        self.behind
    }

    fn is_full(&self) -> bool {
        self.gathered_bytes >= self.batch_bytes_max
    }

    /// Reads a shard's next entries, adds those that can be applied to the batch, and holds back the rest. Returns
    /// whether the read position advanced.
    fn read(&mut self, shard: ShardId) -> Result<bool> {
        let after = self.read_to.get(shard).index();
        let ShardRead { entries, read_to, .. } = match self.take_ahead(shard, after) {
            Some(ahead) => ahead,
            None => ShardRead::read(&*self.feed, shard, after, self.archive_wait.as_ref())?,
        };

        let mut last = after;
        for entry in entries {
            // The fold relies on the order within a shard, and on no other order.
            if entry.shard != shard || entry.index <= last || entry.index > read_to {
                return Err(StoreError::Corrupted(format!(
                    "the feed of shard {shard} is out of order at {}",
                    entry.index.0
                )));
            }
            last = entry.index;
            self.decided[usize::from(shard.0)] = entry.entry.decided;

            // All events of a transaction have the same timestamp, so this never splits one.
            let too_new = self.until.is_some_and(|until| entry.entry.timestamp > until);
            if too_new || self.held.was_folded(shard, entry.index) {
                continue;
            }

            if self.held.holds(&entry, &self.open) {
                self.held.hold(entry);
                if self.held.is_full() {
                    self.fold_held()?;
                }
            } else {
                self.fold_entry(entry)?;
            }
        }

        self.read_to.advance(shard, Position::end_of(read_to));
        Ok(read_to > after)
    }

    /// Adds all held entries to the batch. Their incomplete transactions become partial transactions.
    fn fold_held(&mut self) -> Result<()> {
        for entry in self.held.release_all() {
            if let Some((attempt, parts)) = entry.entry.step.committed() {
                self.open.fold(entry.shard, attempt, parts)?;
            }
            self.fold_events(entry);
        }
        Ok(())
    }

    /// Adds an entry that need not be held to the batch, and updates its partial transaction, if any.
    fn fold_entry(&mut self, committed: CommittedEntry) -> Result<()> {
        if let Some((attempt, parts)) = committed.entry.step.committed()
            && self.open.contains(attempt)
        {
            self.open.fold(committed.shard, attempt, parts)?;
        }
        self.fold_events(committed);
        Ok(())
    }

    fn fold_events(&mut self, committed: CommittedEntry) {
        if tracing::enabled!(tracing::Level::DEBUG) && self.until.is_none() {
            let shard = committed.shard.0;
            let entry = committed.index.0;
            for change in committed.entry.transactions() {
                // Any session's thread can apply an entry, so the line omits that session's span.
                tracing::debug!(parent: None, %change, shard, entry, "projecting a log entry");
            }
        }
        let timestamp = committed.entry.timestamp;
        self.newest = self.newest.max(timestamp);
        self.oldest = self.oldest.min(timestamp);
        let events = &committed.entry.events;
        self.gathered_events += events.len();
        self.gathered_bytes +=
            events.iter().map(|it| EVENT_BYTES + it.payload.len()).sum::<usize>();
        self.gathered.push(committed);
    }

    /// Folds the gathered entries into row changes.
    fn fold_gathered(&mut self) -> Result<()> {
        let events = std::mem::take(&mut self.gathered_events);
        let entries = std::mem::take(&mut self.gathered);
        self.gathered_bytes = 0;
        self.folded.entries += u64::try_from(entries.len()).unwrap_or(u64::MAX);
        self.folded.events += u64::try_from(events).unwrap_or(u64::MAX);
        let stored = &self.fold.rows.base;
        let log = (&*self.feed, self.archive_wait.as_ref());
        for entry in &entries {
            self.resumed.recount_before(entry, stored, log, &mut self.history_writer)?;
            panic_if_planted_for("fold", &entry.entry);
        }
        if events >= self.bulk_events_min {
            self.fold.apply_bulk(entries, &mut self.history_writer)?;
        } else {
            for entry in &entries {
                self.fold.apply_entry(entry, &mut self.history_writer)?;
            }
        }
        Ok(())
    }

    /// Records each shard's applied position and held entries in the batch.
    fn note_positions(&mut self) {
        for shard in (0..self.feed.shards()).map(ShardId) {
            let read_to = self.read_to.get(shard).index();
            let folded_to = if planted::has(Bug::PositionAheadOfRows) {
                read_to
            } else {
                self.held.folded_to(shard, read_to)
            };
            if folded_to > self.positions.get(shard).index() {
                self.positions.advance(shard, Position::end_of(folded_to));
                self.fold.rows.put(Key::position(shard), &folded_to.0.to_be_bytes());
            }
            self.held.store(&mut self.fold.rows, shard, read_to);
        }
    }

    /// Returns the new last entry of each shard that the batch advances.
    fn advance_last_entries(&mut self) -> BTreeMap<ShardId, LastEntry> {
        let mut advanced = BTreeMap::new();
        for entry in self.gathered.iter().rev() {
            let known = &mut self.last_entries[usize::from(entry.shard.0)];
            if *known < Some(LastEntry::of(entry)) {
                advanced.insert(entry.shard, *known.insert(LastEntry::of(entry)));
            }
        }
        advanced
    }

    /// Computes all row changes of the batch. It writes only those that spill.
    fn fold_batch(&mut self) -> Result<()> {
        let last_entries = self.advance_last_entries();
        self.fold_gathered()?;
        self.note_positions();
        for (shard, last) in last_entries {
            self.fold.rows.put(LastEntry::key(shard), last.encode().as_flattened());
        }
        self.fold.settle()?;
        let now = self.clock.as_ref().map(|clock| clock.now_microseconds());
        let now = now.map_or(self.newest, |now| self.newest.min(Timestamp::from_microseconds(now)));
        self.history_writer.end_batch(&mut self.fold.rows, now, self.open.is_empty())?;
        self.fold.rows.put(Key::newest(), &self.newest.0.to_be_bytes());
        self.open.store(&mut self.fold.rows);
        Ok(())
    }

    fn commit(&mut self) -> Result<()> {
        if !self.watching {
            self.appeared = None;
        } else if self.appeared.is_none() {
            self.appeared = Some(NewViolations::new(self.snapshot(), BUFFERED_VIOLATIONS_MAX));
        }
        self.fold_batch()?;
        let Batched { base, batch, spill } = &mut self.fold.rows;
        let has_spilled = spill.as_mut().is_some_and(|it| std::mem::take(&mut it.has_written));
        if has_spilled {
            batch.delete(Store::partial_batch_key());
        }
        let tables = batch.take_tables();
        if let Some(new) = &mut self.appeared {
            new.begin_batch(&tables, has_spilled)?;
        }
        base.write_tables(tables)?;
        if has_spilled {
            // Until the end of the batch is durable, a crash costs a rebuild.
            base.flush()?;
        }
        if let Some(new) = &mut self.appeared {
            new.end_batch(base, has_spilled)?;
        }
        self.folded.batches += 1;
        Ok(())
    }
}
