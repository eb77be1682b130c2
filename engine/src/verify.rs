//! Verifies a log store offline, without repairing anything.
//!
//! Every log entry is checksummed and decoded with its events. Indexes must be consecutive, and leaders must match the
//! leader records. The event index is recomputed and compared row by row. Each aggregate's versions must count from 1
//! without gaps, and each snapshot must equal the state rebuilt from the events. Memory use does not grow with the
//! indexed data.
//!
//! Entries that the index does not cover are checked without it. Normally these are only the entries that a cluster
//! member does not know to be committed. A crash can leave many more, so run [`crate::rebuild::complete_index`] first.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use crate::aggregates::snapshot;
use crate::aggregates::{damaged, fold, read_entry, resolve};
use crate::db::{Direction, KeyRange, StoreError};
use crate::domain::Domain;
use crate::entry::{CommitStep, Entry, ResolvedEntry};
use crate::index::{
    Effect, IndexUpdate, Indexer, Prepared, has_consecutive_versions, is_prepared_key,
};
use crate::log::row;
use crate::log::{LogRow, LogStore, RowKind};
use crate::position::{LogIndex, ShardId, Version};

/// The number of bytes of log entries to read from the archive at a time.
const ARCHIVED_READ_BYTES: usize = 4 << 20;

/// The counts and problems that a verification found.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VerifyReport {
    /// The number of log entries in all shards.
    pub rows: u64,
    /// The number of event entries, excluding void ones.
    pub entries: u64,
    /// The number of void entries, whose events never took effect.
    pub void_entries: u64,
    /// The number of events that took effect.
    pub events: u64,
    /// The number of aggregates with events.
    pub aggregates: u64,
    /// The number of aggregate snapshots, including outdated ones.
    pub snapshots: u64,
    /// The total number of problems.
    pub problems: u64,
    /// Descriptions of the first problems.
    pub first_problems: Vec<String>,
}

impl VerifyReport {
    /// Returns whether no problem was found.
    pub fn is_sound(&self) -> bool {
        self.problems == 0
    }
}

/// Verifies the whole store and describes the first `problems_max` problems. No log writer may be running. An error
/// means that the storage could not be read any further.
pub fn verify<D: Domain>(
    store: &Arc<LogStore>,
    problems_max: usize,
) -> Result<VerifyReport, StoreError> {
    let mut verifier = Verifier { store, problems_max, report: VerifyReport::default() };
    for shard in store.shards() {
        for aggregate in store.index().damaged(shard) {
            verifier.problem(shard, &damaged(&D::decode_id(&aggregate)?).to_string());
        }
        let events = verifier.verify_log::<D>(shard)?;
        verifier.verify_versions(shard, events)?;
    }
    verifier.verify_snapshots::<D>()?;
    Ok(verifier.report)
}

/// Counts the snapshots that have the format of another release. Neither [`verify`] nor a server uses their states.
pub fn count_outdated_snapshots<D: Domain>(store: &LogStore) -> Result<u64, StoreError> {
    let mut outdated = 0;
    let snapshots = KeyRange::all(store.families().snapshots);
    store.db().scan(&snapshots, Direction::Forward, &mut |key, value| {
        // `verify` reports the snapshots that fail to decode.
        let id = snapshot::aggregate_of(key).and_then(|(_, id)| D::decode_id(id).ok());
        if id.is_some_and(|id| matches!(snapshot::decode::<D>(&id, key, value), Ok(None))) {
            outdated += 1;
        }
        ControlFlow::Continue(())
    })?;
    Ok(outdated)
}

struct Verifier<'s> {
    store: &'s Arc<LogStore>,
    problems_max: usize,
    report: VerifyReport,
}

/// The state of the scan of one shard's log.
struct LogScan {
    shard: ShardId,
    previous: Option<LogRow>,
    applied: Option<LogIndex>,
    /// `None` after a missing or unreadable entry, because the index cannot be recomputed past it.
    indexer: Option<Indexer>,
    /// The prepares whose outcome has not been seen yet.
    prepared: BTreeSet<Prepared>,
    /// The number of events that the index should contain, or `None` if it is unknown.
    indexed_events: Option<u64>,
    /// The latest version of each aggregate that has events in unindexed entries.
    unindexed: BTreeMap<Vec<u8>, Version>,
}

impl Verifier<'_> {
    fn problem(&mut self, shard: ShardId, text: &str) {
        self.report.problems += 1;
        if self.report.first_problems.len() < self.problems_max {
            self.report.first_problems.push(format!("shard {shard}: {text}"));
        }
    }

    /// Verifies a shard's log. Returns the number of events that its index should contain, if known.
    fn verify_log<D: Domain>(&mut self, shard: ShardId) -> Result<Option<u64>, StoreError> {
        let applied = self.store.index().applied(shard).map(|applied| applied.index);
        let mut walk = LogScan {
            shard,
            previous: None,
            applied,
            indexer: Some(Indexer::new(shard, None)),
            prepared: BTreeSet::new(),
            indexed_events: applied.is_none().then_some(0),
            unindexed: BTreeMap::new(),
        };

        let keys =
            row::key_range(self.store.families().log, shard, LogIndex(0), LogIndex(u64::MAX));
        let store = Arc::clone(self.store);
        let mut outcome = Ok(());
        let events_before = self.report.events;
        self.verify_archived::<D>(&mut walk)?;
        store.db().scan(&keys, Direction::Forward, &mut |key, value| {
            outcome = self.verify_row::<D>(&mut walk, LogRow::decode(shard, key, value));
            let is_newest_applied = walk.applied.is_some()
                && walk.previous.as_ref().map(|row| row.index) == walk.applied;
            if outcome.is_ok() && is_newest_applied {
                outcome = self.verify_position(&mut walk, self.report.events - events_before);
            }
            if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
        })?;
        outcome?;

        let last = walk.previous.map(|row| row.index);
        let marked = self.store.marks(shard).last;
        if last != marked {
            self.problem(shard, &format!("the log ends at {last:?}, expected {marked:?}"));
        }
        Ok(walk.indexed_events)
    }

    /// Verifies the archived entries, which precede the local ones. Without an attached archive, the index cannot be
    /// recomputed.
    fn verify_archived<D: Domain>(&mut self, walk: &mut LogScan) -> Result<(), StoreError> {
        let shard = walk.shard;
        let first = self.store.first(walk.shard);
        let mut next = LogIndex(0);
        while next < first {
            let rows = match self.store.read(shard, next..first, ARCHIVED_READ_BYTES) {
                Err(StoreError::Incompatible(_)) => {
                    walk.indexer = None;
                    return Ok(());
                }
                rows => rows?,
            };
            for row in rows {
                next = LogIndex(row.index.0 + 1);
                self.verify_row::<D>(walk, Ok(row))?;
            }
        }
        Ok(())
    }

    /// Compares the stored progress and open prepares of the index with those recomputed from the log.
    fn verify_position(&mut self, walk: &mut LogScan, events: u64) -> Result<(), StoreError> {
        let Some(indexer) = &walk.indexer else { return Ok(()) };
        if indexer.applied() != self.store.index().applied(walk.shard) {
            self.problem(walk.shard, "the applied position recorded in the index is wrong");
        }
        let prepared = self.store.index().prepared(walk.shard)?;
        if !walk.prepared.iter().copied().eq(prepared) {
            self.problem(walk.shard, "the open prepares in the index do not match the log");
        }
        walk.indexed_events = Some(events);
        Ok(())
    }

    fn verify_row<D: Domain>(
        &mut self,
        walk: &mut LogScan,
        row: Result<LogRow, StoreError>,
    ) -> Result<(), StoreError> {
        self.report.rows += 1;
        let shard = walk.shard;
        let row = match row {
            Ok(row) => row,
            Err(error) => {
                walk.indexer = None;
                self.problem(shard, &error.to_string());
                return Ok(());
            }
        };

        let index = row.index.0;
        if let Some(previous) = &walk.previous {
            if previous.index.0 + 1 != index && walk.indexer.is_some() {
                walk.indexer = None;
                let text = format!("log entry {index} follows entry {}", previous.index.0);
                self.problem(shard, &text);
            }
            if previous.leader.term > row.leader.term {
                let text = format!("log entry {index} has a lower term than the previous entry");
                self.problem(shard, &text);
            }
        }

        if self.store.leader_at(shard, row.index) != Some(row.leader) {
            let text = format!("the leader table has the wrong leader for log entry {index}");
            self.problem(shard, &text);
        }

        let entry = match row.kind {
            RowKind::Events => match self.resolved_entry::<D>(shard, &row) {
                Ok(entry) => Some(entry),
                Err(error) => {
                    walk.indexer = None;
                    self.problem(shard, &format!("log entry {index}: {error}"));
                    None
                }
            },
            RowKind::Blank | RowKind::Membership => None,
        };

        self.verify_effect(walk, &row, entry.as_ref())?;
        walk.previous = Some(row);
        Ok(())
    }

    /// Resolves the events of a log entry, and checks that they decode and have consecutive versions.
    fn resolved_entry<D: Domain>(
        &self,
        shard: ShardId,
        row: &LogRow,
    ) -> Result<ResolvedEntry, StoreError> {
        let resolved = resolve(self.store, shard, row)?;
        let entry = &resolved.entry;
        for event in entry.events.iter() {
            D::decode_id(event.aggregate)?;
            D::decode_event(event.kind, event.payload)?;
        }
        if !has_consecutive_versions(entry) {
            return Err(StoreError::Corrupted(
                "the versions of an aggregate are not consecutive".to_owned(),
            ));
        }
        Ok(resolved)
    }

    /// Counts an entry's events. Compares them with the index or, for an unindexed entry, with the preceding versions.
    fn verify_effect(
        &mut self,
        walk: &mut LogScan,
        row: &LogRow,
        resolved: Option<&ResolvedEntry>,
    ) -> Result<(), StoreError> {
        let Some(indexer) = &mut walk.indexer else { return Ok(()) };
        let effect = indexer.apply(row, resolved);
        let update = indexer.take().expect("a log entry was applied");

        match (effect, resolved.map(|resolved| &resolved.entry)) {
            (Effect::Void, _) => self.report.void_entries += 1,
            (_, Some(entry)) => {
                self.report.entries += 1;
                note_step(&mut walk.prepared, row.index, &entry.step);
                if effect == Effect::Events {
                    self.report.events +=
                        u64::try_from(entry.events.len()).expect("the ordinal is below 2^20");
                }
            }
            (_, None) => {}
        }

        if Some(row.index) <= walk.applied {
            return self.verify_index(walk.shard, row.index, &update);
        }
        match resolved {
            Some(resolved) if effect == Effect::Events => {
                self.verify_unindexed(walk, row.index, &resolved.entry)
            }
            _ => Ok(()),
        }
    }

    /// Compares the stored index rows of a log entry with the recomputed ones in `update`.
    fn verify_index(
        &mut self,
        shard: ShardId,
        row: LogIndex,
        update: &IndexUpdate,
    ) -> Result<(), StoreError> {
        // Skip the first row, the progress record, which `verify_position` checks.
        for (key, value) in update.rows().skip(1).filter(|(key, _)| !is_prepared_key(key)) {
            let same = self
                .store
                .db()
                .get_with(self.store.families().index, key, |stored| stored == value)?;
            if same != Some(true) {
                self.problem(shard, &format!("the index does not match log entry {}", row.0));
            }
        }
        Ok(())
    }

    /// Checks that unindexed events continue their aggregates' versions without gaps.
    fn verify_unindexed(
        &mut self,
        walk: &mut LogScan,
        row: LogIndex,
        entry: &Entry,
    ) -> Result<(), StoreError> {
        for event in entry.events.iter() {
            let known = walk.unindexed.get(event.aggregate).copied();
            let before = match known {
                Some(version) => version,
                None => self.store.index().version(walk.shard, event.aggregate)?,
            };
            if known.is_none() && before == Version(0) {
                self.report.aggregates += 1;
            }
            if event.version != before.next() {
                let text =
                    format!("log entry {}: version {} follows {before}", row.0, event.version);
                self.problem(walk.shard, &text);
            }
            walk.unindexed.insert(event.aggregate.to_vec(), event.version);
        }
        Ok(())
    }

    /// Scans the index, and checks that versions have no gaps and that it contains exactly `logged` events.
    fn verify_versions(&mut self, shard: ShardId, logged: Option<u64>) -> Result<(), StoreError> {
        let mut indexed = 0;
        let mut current: Option<(Vec<u8>, Version)> = None;
        let store = Arc::clone(self.store);
        store.index().all_runs(shard, &mut |aggregate, run| {
            let run = match run {
                Ok(run) => run,
                Err(error) => {
                    self.problem(shard, &error.to_string());
                    return ControlFlow::Continue(());
                }
            };
            indexed += run.len();

            let known = current.take().filter(|(known, _)| known == aggregate);
            if known.is_none() {
                self.report.aggregates += 1;
            }
            let (known, expected) = known.unwrap_or_else(|| (aggregate.to_vec(), Version(1)));

            if run.first != expected {
                let text = format!(
                    "found version {} of an aggregate, expected version {expected}",
                    run.first
                );
                self.problem(shard, &text);
            }
            current = Some((known, run.end()));
            ControlFlow::Continue(())
        })?;

        if logged.is_some_and(|logged| logged != indexed) {
            self.problem(shard, &format!("the index lists {indexed} events"));
        }
        Ok(())
    }

    /// Compares each snapshot of the current format with the state rebuilt from its aggregate's events.
    fn verify_snapshots<D: Domain>(&mut self) -> Result<(), StoreError> {
        let store = Arc::clone(self.store);
        store.db().scan(
            &KeyRange::all(store.families().snapshots),
            Direction::Forward,
            &mut |key, value| {
                self.report.snapshots += 1;
                let (shard, aggregate) = snapshot::aggregate_of(key).unwrap_or_default();
                if let Err(error) = verify_snapshot::<D>(&store, key, value) {
                    let text = format!("the snapshot of aggregate {aggregate:02x?}: {error}");
                    self.problem(shard, &text);
                }
                ControlFlow::Continue(())
            },
        )
    }
}

/// Updates the set of open prepares for one two-phase commit step.
fn note_step(prepared: &mut BTreeSet<Prepared>, index: LogIndex, step: &CommitStep) {
    match step {
        CommitStep::Prepare { attempt, deciding } => {
            prepared.insert(Prepared { attempt: *attempt, index, deciding: *deciding });
        }
        CommitStep::Outcome { attempt, prepared: ended, .. } => {
            prepared.retain(|open| (open.attempt, open.index) != (*attempt, *ended));
        }
        CommitStep::Events | CommitStep::Decision { .. } => {}
    }
}

fn verify_snapshot<D: Domain>(
    store: &LogStore,
    key: &[u8],
    value: &[u8],
) -> Result<(), StoreError> {
    let corrupted = |text: &str| StoreError::Corrupted(text.to_owned());
    let (shard, aggregate) =
        snapshot::aggregate_of(key).ok_or_else(|| corrupted("key is too short"))?;
    if shard.0 >= store.identity().shards {
        return Err(corrupted("the shard does not exist"));
    }

    let id = D::decode_id(aggregate)?;
    let Some((kept, kept_version)) = snapshot::decode::<D>(&id, key, value)? else {
        // Loading the aggregate ignores this snapshot too, so it cannot cause a wrong state.
        return Ok(());
    };

    let mut state = D::initial(&id);
    let mut version = Version(0);
    let read = &mut |index| Ok(read_entry(store, shard, index)?.0);
    fold::<D>(store, (shard, aggregate), (&mut state, &mut version), Some(kept_version), read)?;

    // Accept a snapshot that is ahead of the index if the log has unindexed entries. After a crash, a member's snapshot
    // can include entries that the member no longer knows to be committed.
    let indexed = store.index().applied(shard).map(|applied| applied.index);
    if version < kept_version && indexed < store.marks(shard).last {
        return Ok(());
    }
    if version != kept_version || state != kept {
        return Err(corrupted("state does not match the events"));
    }
    Ok(())
}
