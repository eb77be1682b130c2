//! The event index, which maps an aggregate and version to the location of its events in the shard's log.
//!
//! The [`Indexer`] derives the index from committed log entries in order. It is written after them, and can be deleted
//! and rebuilt at any time. Its progress ([`IndexProgress`]) is written in the same batch, so it always matches a prefix of
//! the log exactly.
//!
//! One row locates all events of one aggregate in one log entry. Loading a million legs into a thousand flights
//! therefore writes at most a thousand rows per entry, and not one row per event.
//!
//! ```text
//! key    shard u16 . 0                                         progress of the index
//!        shard u16 . 1 . index u64                             a void entry
//!        shard u16 . 2 . length u8 . aggregate . version u64   events starting at that version
//!        shard u16 . 3 . attempt . index u64                   a prepare without an outcome
//!        shard u16 . 4 . attempt                               the decision of a transaction
//!        shard u16 . 5 . aggregate                             an aggregate with a repeated or skipped version
//!        shard u16 . 6                                         progress of the check of versions
//! value  progress   index, term, node, entries, timestamp u64 each . index + 1 of the newest membership entry u64
//!        events     log index . for each range of adjacent events: ordinals skipped, ordinals included; all varints
//!        prepare    the deciding shard u16
//!        decision   its log index u64
//!        check      the last checked log index u64
//! ```
//!
//! Each value ends with a CRC-32C of the key and the value. The aggregate id is length-prefixed, so that no key of one
//! aggregate is a prefix of another aggregate's key.
//!
//! Updates are visible as soon as they are submitted. [`Index::remember`] keeps them in memory until they are written,
//! as the log does with its newest entries.

mod indexer;
mod row;
mod versions;

use std::collections::{BTreeSet, VecDeque};
use std::ops::{ControlFlow, Range};
use std::sync::Arc;

use parking_lot::Mutex;

pub(crate) use self::indexer::has_consecutive_versions;
pub use self::indexer::{Effect, IndexUpdate, Indexer};
pub(crate) use self::row::is_prepared_key;
use self::row::{
    EVENTS, PREPARED, VOID, aggregate_of, decision_key, decode_prepared, decode_run, events_key,
    events_prefix, read_applied, read_checked, read_damaged,
};
use self::versions::VersionCheck;
pub use self::versions::{DAMAGE_HINT, check_older_index};
use crate::db::{Db, Direction, KeyRange, StoreError};
use crate::entry::Attempt;
use crate::env::Timestamp;
use crate::log::{Families, Leader};
use crate::position::{LogIndex, ShardId, Version};
use crate::record;
use crate::varint::Reader;

/// The progress of a shard's index: the last applied log entry and the state accumulated up to it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct IndexProgress {
    /// The index of the last applied log entry.
    pub index: LogIndex,
    /// The leader that created that entry.
    pub leader: Leader,
    /// The number of applied event entries, excluding void ones.
    pub entries: u64,
    /// The latest timestamp among those entries and their transaction attempt ids.
    pub timestamp: Timestamp,
    /// The index of the latest Raft membership entry.
    pub membership: Option<LogIndex>,
}

/// A two-phase commit prepare whose outcome has not been logged yet.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct Prepared {
    /// The transaction attempt that the prepare belongs to.
    pub attempt: Attempt,
    /// The index of the prepare's log entry.
    pub index: LogIndex,
    /// The shard whose log holds the commit decision.
    pub deciding: ShardId,
}

/// The location of one aggregate's events in one log entry.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EventRun {
    /// The version of the first event. The other versions are consecutive.
    pub first: Version,
    /// The index of the log entry.
    pub index: LogIndex,
    /// The events' ordinals within the entry, as ascending ranges in version order.
    pub ordinals: Vec<Range<usize>>,
}

impl EventRun {
    /// Returns the number of events.
    pub fn len(&self) -> u64 {
        self.ordinals
            .iter()
            .map(|range| u64::try_from(range.len()).expect("the ordinal is below 2^20"))
            .sum()
    }

    /// Returns whether the run has no events. A stored run is never empty.
    pub fn is_empty(&self) -> bool {
        self.ordinals.is_empty()
    }

    /// Returns the version after that of the last event.
    pub fn end(&self) -> Version {
        Version(self.first.0 + self.len())
    }

    /// Iterates over the version and ordinal of each event.
    pub fn events(&self) -> impl Iterator<Item = (Version, usize)> {
        (self.first.0..).map(Version).zip(self.ordinals.iter().cloned().flatten())
    }
}

/// A callback that receives the key and value of each index row.
type VisitRow<'v> = dyn FnMut(&[u8], &[u8]) -> Result<ControlFlow<()>, StoreError> + 'v;

/// A callback that receives an aggregate id and one of its runs, or the error from decoding the run.
pub(crate) type VisitRun<'v> =
    dyn FnMut(&[u8], Result<EventRun, StoreError>) -> ControlFlow<()> + 'v;

/// The event index of all shards of a store. Clones share their state.
#[derive(Clone, Debug)]
pub struct Index {
    db: Arc<Db>,
    families: Families,
    shards: Arc<[Mutex<PendingUpdates>]>,
}

/// The in-memory state of one shard's index.
#[derive(Debug, Default)]
struct PendingUpdates {
    applied: Option<IndexProgress>,
    /// Updates that are submitted but not yet written, oldest first.
    updates: VecDeque<Arc<IndexUpdate>>,
    /// The encoded ids of the [damaged](versions) aggregates.
    damaged: BTreeSet<Vec<u8>>,
    /// Whether a release without the check of versions has indexed some entries, also after a downgrade.
    has_unchecked: bool,
}

impl PendingUpdates {
    /// Returns the unwritten rows with `prefix`, starting at the key `from`. They are in key order, because later
    /// updates only add later versions.
    fn rows<'r>(
        &'r self,
        prefix: &'r [u8],
        from: &'r [u8],
    ) -> impl Iterator<Item = (&'r [u8], &'r [u8])> {
        self.updates.iter().flat_map(move |update| {
            update.rows_from(from).take_while(|(key, _)| key.starts_with(prefix))
        })
    }
}

impl Index {
    pub(crate) fn load(db: Arc<Db>, families: Families, shards: u16) -> Result<Self, StoreError> {
        let load = |shard| {
            let applied = read_applied(&db, families, ShardId(shard))?;
            let checked = read_checked(&db, families, ShardId(shard))?;
            Ok(Mutex::new(PendingUpdates {
                applied,
                has_unchecked: checked != applied.map(|applied| applied.index),
                updates: VecDeque::new(),
                damaged: read_damaged(&db, families, ShardId(shard))?,
            }))
        };
        let shards = (0..shards).map(load).collect::<Result<_, StoreError>>()?;
        Ok(Self { db, families, shards })
    }

    fn shard(&self, shard: ShardId) -> &Mutex<PendingUpdates> {
        self.shards.get(usize::from(shard.0)).expect("the shard exists in this store")
    }

    /// Returns the progress of the shard's index, including submitted updates that are not yet written.
    pub fn applied(&self, shard: ShardId) -> Option<IndexProgress> {
        self.shard(shard).lock().applied
    }

    /// Returns an indexer that resumes after the shard's last applied entry, and marks damaged aggregates. Submit each
    /// of its updates before it applies further entries.
    pub fn indexer(&self, shard: ShardId) -> Indexer {
        Indexer::new(shard, self.applied(shard)).checking(VersionCheck::new(self.clone(), shard))
    }

    /// Returns whether the log is known to repeat or skip a version of the aggregate.
    pub fn is_damaged(&self, shard: ShardId, aggregate: &[u8]) -> bool {
        self.shard(shard).lock().damaged.contains(aggregate)
    }

    /// Returns the encoded ids of a shard's damaged aggregates.
    pub fn damaged(&self, shard: ShardId) -> Vec<Vec<u8>> {
        self.shard(shard).lock().damaged.iter().cloned().collect()
    }

    /// Marks an aggregate as damaged, in memory only.
    pub(crate) fn mark_damaged(&self, shard: ShardId, aggregate: &[u8]) {
        self.shard(shard).lock().damaged.insert(aggregate.to_vec());
    }

    /// Returns the shard's void entries, whose events never take effect. Only leader failures cause them, so there are
    /// few.
    pub fn void_entries(&self, shard: ShardId) -> Result<Vec<LogIndex>, StoreError> {
        let prefix = [shard.0.to_be_bytes().as_slice(), &[VOID]].concat();
        let mut voids = Vec::new();
        self.rows_from(shard, &prefix, prefix.clone(), &mut |key, _| {
            voids.push(LogIndex(u64::from_be_bytes(
                Reader::new("an index key", &key[prefix.len()..]).array()?,
            )));
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(voids)
    }

    /// Returns the shard's prepares that have no outcome, ignoring unwritten updates. A crash leaves only a few.
    pub fn prepared(&self, shard: ShardId) -> Result<Vec<Prepared>, StoreError> {
        let prefix = [shard.0.to_be_bytes().as_slice(), &[PREPARED]].concat();
        let mut prepared = Vec::new();
        let range = KeyRange::prefix(self.families.index, prefix.clone());
        let mut outcome = Ok(());
        self.db.scan(&range, Direction::Forward, &mut |key, value| {
            outcome = decode_prepared(&prefix, key, value).map(|row| prepared.push(row));
            if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        outcome.map(|()| prepared)
    }

    /// Returns the index of the log entry with the attempt's commit or abort decision, or `None` if it is undecided.
    pub fn decision(
        &self,
        shard: ShardId,
        attempt: Attempt,
    ) -> Result<Option<LogIndex>, StoreError> {
        let key = decision_key(shard, attempt);
        let mut decision = None;
        self.rows_from(shard, &key, key.clone(), &mut |key, value| {
            let content = record::unseal_or_corrupted("a decision in the index", key, value)?;
            let index = Reader::new("a decision in the index", content).array()?;
            decision = Some(LogIndex(u64::from_be_bytes(index)));
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(decision)
    }

    /// Returns the version of the aggregate's newest event, or 0 if it has no events.
    pub fn version(&self, shard: ShardId, aggregate: &[u8]) -> Result<Version, StoreError> {
        Ok(self.newest_run(shard, aggregate)?.map_or(Version(0), |run| Version(run.end().0 - 1)))
    }

    /// Returns the location of the aggregate's newest events.
    pub fn newest_run(
        &self,
        shard: ShardId,
        aggregate: &[u8],
    ) -> Result<Option<EventRun>, StoreError> {
        let prefix = events_prefix(shard, aggregate);
        let range = KeyRange::prefix(self.families.index, prefix.clone());
        let recent = {
            let recent = self.shard(shard).lock();
            let last = recent.rows(&prefix, &prefix).last();
            last.map(|(key, value)| decode_run(key, value)).transpose()?
        };
        if recent.is_some() {
            return Ok(recent);
        }
        let stored = self.db.first(&range, Direction::Backward)?;
        stored.map(|(key, value)| decode_run(&key, &value)).transpose()
    }

    /// Returns true if the aggregate is known to have no events without a disk read.
    pub fn is_known_absent(&self, shard: ShardId, aggregate: &[u8]) -> Result<bool, StoreError> {
        let first = events_key(shard, aggregate, Version(1));
        if self.shard(shard).lock().rows(&first, &first).next().is_some() {
            return Ok(false);
        }
        Ok(self.db.exists_in_memory(self.families.index, &first)? == Some(false))
    }

    /// Visits the runs that hold the aggregate's events with versions above `after`, in order, until `visit` breaks.
    /// The first run may start at or below `after`.
    pub fn runs(
        &self,
        shard: ShardId,
        aggregate: &[u8],
        after: Version,
        visit: &mut dyn FnMut(EventRun) -> Result<ControlFlow<()>, StoreError>,
    ) -> Result<(), StoreError> {
        let prefix = events_prefix(shard, aggregate);
        let from = if after.0 == 0 {
            // In a bulk load most aggregates are new. The Bloom filter answers this lookup for them without a disk
            // read.
            let first = events_key(shard, aggregate, Version(1));
            // Check the memory first, because a row leaves it only after it is stored.
            let exists = self.shard(shard).lock().rows(&first, &first).next().is_some()
                || self.db.get_with(self.families.index, &first, |_| ())?.is_some();
            if !exists {
                return Ok(());
            }
            first
        } else {
            self.start_of_run(shard, aggregate, after.next())?
        };

        let mut next = Version(0);
        self.rows_from(shard, &prefix, from, &mut |key, value| {
            let run = decode_run(key, value)?;
            let end = run.end();
            // Skip runs that end too early, and duplicates of a run that was written during the scan.
            if end.0 <= after.0 + 1 || run.first < next {
                return Ok(ControlFlow::Continue(()));
            }
            next = end;
            visit(run)
        })
    }

    /// Returns the runs that hold the first `count` of the aggregate's `versions`, or backward the last `count` that
    /// exist. The runs ascend, and the outer ones can hold other versions too.
    pub fn runs_at_end(
        &self,
        shard: ShardId,
        aggregate: &[u8],
        versions: Range<Version>,
        (direction, count): (Direction, u64),
    ) -> Result<Vec<EventRun>, StoreError> {
        let (mut first, mut end) = (versions.start.0.max(1), versions.end.0);
        if direction == Direction::Forward {
            end = end.min(first.saturating_add(count));
        } else {
            end = end.min(self.version(shard, aggregate)?.0 + 1);
            first = first.max(end.saturating_sub(count));
        }

        let mut runs = Vec::new();
        if first < end {
            self.runs(shard, aggregate, Version(first - 1), &mut |run| {
                let is_last = run.end().0 >= end;
                runs.push(run);
                Ok(if is_last { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
            })?;
        }
        Ok(runs)
    }

    /// Returns the key of the last stored run that starts at or before `version`, or else the key of version 1.
    fn start_of_run(
        &self,
        shard: ShardId,
        aggregate: &[u8],
        version: Version,
    ) -> Result<Vec<u8>, StoreError> {
        let lower = events_prefix(shard, aggregate);
        let mut upper = events_key(shard, aggregate, version);
        upper.push(0);
        let range = KeyRange::new(self.families.index, lower, upper);
        let stored = self.db.first(&range, Direction::Backward)?;
        Ok(stored.map_or_else(|| events_key(shard, aggregate, Version(1)), |(key, _)| key.to_vec()))
    }

    /// Visits the rows with `prefix`, starting at the key `from`: first the stored rows, then those that were unwritten
    /// when the call began.
    fn rows_from(
        &self,
        shard: ShardId,
        prefix: &[u8],
        from: Vec<u8>,
        visit: &mut VisitRow<'_>,
    ) -> Result<(), StoreError> {
        // Copy the in-memory rows first, so that a row written between the two steps may be seen twice but is never
        // missed.
        let recent: Vec<(Vec<u8>, Vec<u8>)> = {
            let recent = self.shard(shard).lock();
            recent.rows(prefix, &from).map(|(key, value)| (key.to_vec(), value.to_vec())).collect()
        };

        let mut outcome = Ok(ControlFlow::Continue(()));
        let mut range = KeyRange::prefix(self.families.index, prefix);
        range.lower = from;
        self.db.scan(&range, Direction::Forward, &mut |key, value| {
            // The copy supplies the rows from here on.
            if recent.first().is_some_and(|(first, _)| key >= first.as_slice()) {
                return ControlFlow::Break(());
            }
            outcome = visit(key, value);
            match outcome {
                Ok(flow) => flow,
                Err(_) => ControlFlow::Break(()),
            }
        })?;

        let mut flow = outcome?;
        for (key, value) in &recent {
            if flow.is_break() {
                break;
            }
            flow = visit(key, value)?;
        }
        Ok(())
    }

    /// Makes a submitted update visible to readers before it is written.
    pub(crate) fn remember(&self, update: &Arc<IndexUpdate>) {
        let mut recent = self.shard(update.shard()).lock();
        assert!(
            recent.applied.is_none_or(|applied| applied.index <= update.applied().index),
            "the applied index never decreases"
        );
        recent.applied = Some(update.applied());
        recent.updates.push_back(Arc::clone(update));
    }

    /// Drops a written update from memory. It must be the oldest update of its shard.
    pub(crate) fn forget(&self, update: &Arc<IndexUpdate>) {
        let oldest = self.shard(update.shard()).lock().updates.pop_front();
        assert!(
            oldest.is_some_and(|oldest| Arc::ptr_eq(&oldest, update)),
            "updates are written in order"
        );
    }

    /// Clears the in-memory state after the index's column family was emptied.
    pub(crate) fn reset(&self) {
        for shard in self.shards.iter() {
            *shard.lock() = PendingUpdates::default();
        }
    }

    /// Clears one shard's in-memory state, before its rows are deleted. All its updates must be written.
    pub(crate) fn reset_shard(&self, shard: ShardId) {
        let before = std::mem::take(&mut *self.shard(shard).lock());
        assert!(before.updates.is_empty(), "a deleted shard has no unwritten index updates");
    }

    /// Visits all runs of a shard in order of aggregate and version, for verification.
    pub(crate) fn all_runs(
        &self,
        shard: ShardId,
        visit: &mut VisitRun<'_>,
    ) -> Result<(), StoreError> {
        let prefix = [shard.0.to_be_bytes().as_slice(), &[EVENTS]].concat();
        self.db.scan(
            &KeyRange::prefix(self.families.index, prefix),
            Direction::Forward,
            &mut |key, value| visit(aggregate_of(key).unwrap_or_default(), decode_run(key, value)),
        )
    }
}
