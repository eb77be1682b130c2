//! A node's feed: the committed and applied entries of its shards, read by projections and subscribers.
//!
//! Each shard's newest entries stay in a size-limited cache that all readers share. Older entries are read from the
//! log. Publishing only advances a counter and wakes the readers, so a reader never blocks a shard.

pub mod row_subscription;
pub mod subscription;

use std::collections::{BTreeSet, VecDeque};
use std::ops::Range;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use parking_lot::{Condvar, Mutex};
use rotabase_engine::db::{Direction, StoreError};
use rotabase_engine::entry::{CommittedEntry, Entry, ResolvedEntry};
use rotabase_engine::feed::{FEED_READ_BYTES_MAX, Feed, Located};
use rotabase_engine::log::LogRow;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, Positions, ShardId, Version};
use rotabase_engine::timeline::Timeline;
use tokio::sync::watch;

use crate::feed::row_subscription::RowSubscription;
use crate::feed::subscription::Subscription;
use crate::metrics::add;
use crate::node_type::NodeType;
use crate::pacing::demand::Demand;
use crate::placement::shard_of_encoded;
use crate::storage::outcomes::{effective_row, is_outcome_of};
use crate::storage::shard_log::{RESOLVED_TOGETHER, ShardLog, read_row, resolve, resolve_all};

/// The committed entries of all shards of a node.
#[derive(Debug)]
pub struct NodeFeed {
    log: Arc<ShardLog>,
    shards: Vec<Mutex<ShardFeed>>,
    /// The size limit of each shard's cache of recent entries.
    shard_bytes_max: usize,
    /// Whether this is a write node's feed. It lacks shards, so it only tracks progress and rejects reads.
    is_partial: bool,
    generation: Mutex<u64>,
    grown: Condvar,
    watch: watch::Sender<u64>,
    demand: Arc<Demand>,
    applied_events: AtomicU64,
}

#[derive(Debug, Default)]
struct ShardFeed {
    /// The newest log entry that is committed and applied.
    committed: LogIndex,
    /// All entries with events above this index, up to `committed`, are in `entries`.
    recent_after: LogIndex,
    entries: VecDeque<Published>,
    bytes: usize,
    /// The void entries, which are in the log but have no effect.
    voids: BTreeSet<LogIndex>,
}

/// A cached entry and its memory usage.
#[derive(Clone, Debug)]
pub(crate) struct Published {
    pub(crate) entry: CommittedEntry,
    pub(crate) bytes: usize,
}

impl Published {
    /// Wraps an entry whose encoded size in the log is `row_bytes`.
    pub(crate) fn new(entry: CommittedEntry, row_bytes: usize) -> Self {
        let bytes = row_bytes.max(events_bytes(&entry.entry));
        Self { entry, bytes }
    }
}

/// Returns the approximate memory usage of an entry's events.
fn events_bytes(entry: &Entry) -> usize {
    const EVENT_OVERHEAD_BYTES: usize = 64;
    entry.events.iter().map(|event| event.payload.len() + EVENT_OVERHEAD_BYTES).sum()
}

impl NodeFeed {
    /// Opens the feed of `log`, caching up to `bytes_max` bytes of recent entries.
    pub(crate) fn open(log: Arc<ShardLog>, bytes_max: usize) -> Result<Arc<Self>, StoreError> {
        let shards =
            (0..log.shards()).map(|shard| ShardFeed::open(&log, ShardId(shard)).map(Mutex::new));
        let shards = shards.collect::<Result<Vec<_>, _>>()?;
        let shard_bytes_max = bytes_max / shards.len().max(1);
        let generation = Mutex::new(0);
        let grown = Condvar::new();
        let watch = watch::Sender::new(0);
        let is_partial = NodeType::of(&log)? == NodeType::Write;
        let demand = Arc::default();
        Ok(Arc::new(Self {
            log,
            shards,
            shard_bytes_max,
            is_partial,
            generation,
            grown,
            watch,
            demand,
            applied_events: AtomicU64::new(0),
        }))
    }

    /// Returns the number of events published since the feed was opened.
    pub(crate) fn applied_events(&self) -> u64 {
        self.applied_events.load(Ordering::Relaxed)
    }

    /// Returns the activity of the feed's readers and writers.
    pub(crate) fn demand(&self) -> &Arc<Demand> {
        &self.demand
    }

    /// Discards the progress of a shard that a write node has deleted.
    pub(crate) fn reset(&self, shard: ShardId) {
        *self.shard(shard).lock() = ShardFeed::default();
    }

    /// Fails on a write node, where a reader would miss the events of some shards.
    fn require_all_shards(&self) -> Result<(), StoreError> {
        if self.is_partial {
            return Err(StoreError::Incompatible(
                "cannot read the log of a write node, which stores only some shards".to_owned(),
            ));
        }
        Ok(())
    }

    /// Publishes a shard's newly applied entries, up to the index `committed`, and wakes the readers.
    pub(crate) fn publish(
        &self,
        shard: ShardId,
        entries: Vec<Published>,
        voids: Vec<LogIndex>,
        committed: LogIndex,
    ) {
        self.demand.note_entries(entries.len());
        add(&self.applied_events, entries.iter().map(|it| it.entry.entry.events.len()).sum());
        let entries = if self.is_partial { Vec::new() } else { entries };
        self.shard(shard).lock().publish(entries, voids, committed, self.shard_bytes_max);
        let generation = {
            let mut generation = self.generation.lock();
            *generation += 1;
            *generation
        };
        self.grown.notify_all();
        self.watch.send_replace(generation);
    }

    /// Creates an asynchronous subscription to the events after `positions`.
    pub(crate) fn subscribe(self: Arc<Self>, positions: &Positions) -> Subscription {
        let published = self.watch.subscribe();
        Subscription::new(self, published, positions)
    }

    /// Creates an asynchronous subscription to the raw log entries after `positions`.
    pub(crate) fn subscribe_rows(self: Arc<Self>, positions: &Positions) -> RowSubscription {
        let published = self.watch.subscribe();
        RowSubscription::new(self, published, positions)
    }

    /// Reads about [`FEED_READ_BYTES_MAX`] bytes of committed raw log entries, starting at `from`.
    pub(crate) fn rows(&self, shard: ShardId, from: LogIndex) -> Result<Vec<LogRow>, StoreError> {
        self.require_all_shards()?;
        let end = LogIndex(self.shard(shard).lock().committed.0 + 1);
        if from >= end {
            return Ok(Vec::new());
        }
        self.log.read(shard, from..end, FEED_READ_BYTES_MAX.get())
    }

    /// Returns whether the raw entries starting at `from` can be read without disk I/O.
    pub(crate) fn rows_in_memory(&self, shard: ShardId, from: LogIndex) -> bool {
        from > self.shard(shard).lock().committed || from >= self.log.store.in_memory_from(shard)
    }

    /// Returns the size of the largest shard cache, and the limit. A cache with one entry may exceed the limit and is
    /// ignored.
    pub(crate) fn recent_bytes(&self) -> (usize, usize) {
        let of_shard = |shard: &Mutex<ShardFeed>| {
            let feed = shard.lock();
            let is_only_entry = feed.entries.len() <= 1;
            if is_only_entry { 0 } else { feed.bytes }
        };
        (self.shards.iter().map(of_shard).max().unwrap_or(0), self.shard_bytes_max)
    }

    fn shard(&self, shard: ShardId) -> &Mutex<ShardFeed> {
        self.shards.get(usize::from(shard.0)).expect("the shard exists on this node")
    }

    /// Waits until every entry up to `positions` is published.
    pub(crate) async fn reach(&self, positions: &Positions) {
        let is_reached =
            || positions.iter().all(|(shard, position)| self.committed(shard) >= position.index());
        if is_reached() {
            return;
        }
        let mut published = self.watch.subscribe();
        while !is_reached() && published.changed().await.is_ok() {}
    }

    /// Like [`Feed::read`], but returns `None` instead of reading from disk.
    pub(crate) fn read_cached(
        &self,
        shard: ShardId,
        after: LogIndex,
        out: &mut Vec<CommittedEntry>,
    ) -> Option<LogIndex> {
        let feed = self.shard(shard).lock();
        (!self.is_partial && after >= feed.recent_after).then(|| feed.read_recent(after, out))
    }

    /// Returns whether the entries after `after` can be read without disk I/O.
    pub(crate) fn is_recent(&self, shard: ShardId, after: LogIndex) -> bool {
        let feed = self.shard(shard).lock();
        after >= feed.recent_after || after >= feed.committed
    }
}

impl Feed for NodeFeed {
    fn shards(&self) -> u16 {
        u16::try_from(self.shards.len()).expect("the shard count is at most SHARDS_MAX")
    }

    fn committed(&self, shard: ShardId) -> LogIndex {
        self.shard(shard).lock().committed
    }

    fn read(
        &self,
        shard: ShardId,
        after: LogIndex,
        out: &mut Vec<CommittedEntry>,
    ) -> Result<LogIndex, StoreError> {
        self.require_all_shards()?;

        let (until, voids) = {
            let feed = self.shard(shard).lock();
            if after >= feed.committed {
                return Ok(after);
            }
            if after >= feed.recent_after {
                return Ok(feed.read_recent(after, out));
            }
            (feed.recent_after.min(feed.committed), feed.voids.clone())
        };

        let rows = self.log.read(
            shard,
            LogIndex(after.0 + 1)..LogIndex(until.0 + 1),
            FEED_READ_BYTES_MAX.get(),
        )?;

        let mut looked_at = after;
        let mut bytes = 0;
        for together in rows.chunks(RESOLVED_TOGETHER.get()) {
            // Limit the resolved size too: a small outcome entry expands to all of its prepare's events.
            if bytes >= FEED_READ_BYTES_MAX.get() {
                break;
            }

            let rows = together.iter().filter(|row| !voids.contains(&row.index));
            let resolved = resolve_all(&self.log, shard, rows.clone())?;
            for (row, resolved) in rows.zip(resolved) {
                if let Some(happened) = happened(shard, row, resolved) {
                    bytes += row.bytes().max(events_bytes(&happened.entry));
                    out.push(happened);
                }
            }
            looked_at = together.last().map_or(looked_at, |row| row.index);
        }
        Ok(looked_at)
    }

    fn entry(&self, shard: ShardId, index: LogIndex) -> Result<Option<CommittedEntry>, StoreError> {
        self.require_all_shards()?;
        {
            let feed = self.shard(shard).lock();
            if index > feed.committed || feed.voids.contains(&index) {
                return Ok(None);
            }
            if index > feed.recent_after {
                let place = feed.entries.binary_search_by_key(&index, |it| it.entry.index);
                return Ok(place.ok().map(|place| feed.entries[place].entry.clone()));
            }
        }
        let row = read_row(&self.log, shard, index)?;
        Ok(happened(shard, &row, resolve(&self.log, shard, &row)?))
    }

    fn locate(
        &self,
        aggregate: &[u8],
        versions: Range<Version>,
        limit: (Direction, u64),
    ) -> Result<Located, StoreError> {
        self.require_all_shards()?;
        self.log.locate(shard_of_encoded(aggregate, self.shards()), aggregate, versions, limit)
    }

    fn effective_entry(
        &self,
        shard: ShardId,
        held_at: LogIndex,
    ) -> Result<Option<CommittedEntry>, StoreError> {
        self.require_all_shards()?;
        let committed = {
            let feed = self.shard(shard).lock();
            if held_at > feed.recent_after {
                return Ok(feed.recent_effect_of(held_at).cloned());
            }
            feed.committed
        };

        let held = read_row(&self.log, shard, held_at)?;
        let LogRow { index, payload, .. } = effective_row(&self.log, shard, &held)?;
        let prepare = |prepared| {
            let row =
                if prepared == held_at { held } else { read_row(&self.log, shard, prepared)? };
            Ok::<_, StoreError>(Entry::decode_verified(row.payload)?)
        };
        let entry = ResolvedEntry::new(index, Entry::decode_verified(payload)?, prepare)?.entry;
        Ok((index <= committed).then_some(CommittedEntry { shard, index, entry }))
    }

    fn timeline(&self, shard: ShardId, index: LogIndex) -> Option<Timeline> {
        self.log.leader_at(shard, index).map(|leader| Timeline::of_term(leader.term))
    }

    fn note_reader(&self) {
        self.demand.note_reader();
    }

    fn generation(&self) -> u64 {
        *self.generation.lock()
    }

    fn wait(&self, seen: u64, timeout: Duration) -> u64 {
        let mut generation = self.generation.lock();
        // A timeout is not an error. The caller compares the generation.
        let _ =
            self.grown.wait_while_for(&mut generation, |generation| *generation == seen, timeout);
        *generation
    }
}

/// Converts a non-void log entry to a feed entry. Returns `None` if no events take effect with it.
fn happened(
    shard: ShardId,
    row: &LogRow,
    resolved: Option<ResolvedEntry>,
) -> Option<CommittedEntry> {
    let resolved = resolved.filter(ResolvedEntry::is_in_feed)?;
    Some(CommittedEntry { shard, index: row.index, entry: resolved.entry })
}

impl ShardFeed {
    fn open(log: &ShardLog, shard: ShardId) -> Result<Self, StoreError> {
        let committed = log.applied(shard).map_or_default(|applied| applied.index);
        let voids = log.index().void_entries(shard)?.into_iter().collect();
        Ok(Self { committed, recent_after: committed, entries: VecDeque::new(), bytes: 0, voids })
    }

    fn publish(
        &mut self,
        entries: Vec<Published>,
        voids: Vec<LogIndex>,
        committed: LogIndex,
        bytes_max: usize,
    ) {
        assert!(committed >= self.committed, "the feed position never decreases");
        for published in entries {
            assert!(
                published.entry.index > self.committed || self.committed == LogIndex(0),
                "each entry is published once"
            );
            self.bytes += published.bytes;
            self.entries.push_back(published);
        }
        self.voids.extend(voids);
        self.committed = committed;
        while self.bytes > bytes_max && self.entries.len() > 1 && !planted::has(Bug::FeedKept) {
            let oldest = self.entries.pop_front().expect("the list of entries is not empty");
            self.bytes -= oldest.bytes;
            self.recent_after = oldest.entry.index;
        }
    }

    /// Returns the cached entry with which the events that are stored at `held_at` took effect.
    fn recent_effect_of(&self, held_at: LogIndex) -> Option<&CommittedEntry> {
        let from = self.entries.partition_point(|published| published.entry.index < held_at);
        let mut later = self.entries.range(from..).map(|published| &published.entry);
        later.find(|it| it.index == held_at || is_outcome_of(&it.entry.step, held_at))
    }

    fn read_recent(&self, after: LogIndex, out: &mut Vec<CommittedEntry>) -> LogIndex {
        let from = self.entries.partition_point(|published| published.entry.index <= after);
        let mut bytes = 0;
        for published in self.entries.range(from..) {
            bytes += published.bytes;
            out.push(published.entry.clone());
            if bytes >= FEED_READ_BYTES_MAX.get() {
                return published.entry.index;
            }
        }
        self.committed
    }
}
