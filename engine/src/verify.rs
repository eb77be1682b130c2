//! The offline check of everything that is stored: nothing is repaired, everything is looked at.
//!
//! Every row of every log is read, its checksum verified, its entry and its events decoded; rows and leaders must follow
//! each other. What the index should say is computed again and compared row by row, versions of each aggregate must be
//! 1, 2, 3 …, and each snapshot must equal the fold of its aggregate's events. Memory does not grow with the data.
//!
//! Rows behind the index are checked without it: those that a member of a cluster does not know to be committed. After a
//! crash there may be many others, so [`crate::rebuild::complete_index`] comes first.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;
use std::sync::Arc;

use crate::aggregates::snapshot;
use crate::aggregates::{fold, read_entry, resolve};
use crate::db::{Direction, KeyRange, StoreError};
use crate::domain::Domain;
use crate::entry::{Entry, Resolved, Step};
use crate::index::{
    Effect, IndexUpdate, Indexer, Prepared, has_consecutive_versions, is_prepared_key,
};
use crate::log::row;
use crate::log::{LogRow, LogStore, RowKind};
use crate::position::{LogIndex, ShardId, Version};

/// The bytes of rows that are read of an archive at a time.
const ARCHIVED_READ_BYTES: usize = 4 << 20;

/// What a verification saw.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct VerifyReport {
    /// Rows of all logs.
    pub rows: u64,
    /// Entries with events that are not void.
    pub entries: u64,
    /// Void entries.
    pub void_entries: u64,
    /// Events of the entries.
    pub events: u64,
    /// Aggregates that have events.
    pub aggregates: u64,
    /// Aggregate snapshots.
    pub snapshots: u64,
    /// How many problems there are.
    pub problems: u64,
    /// The first of them.
    pub first_problems: Vec<String>,
}

impl VerifyReport {
    /// Whether everything is as it should be.
    pub fn is_sound(&self) -> bool {
        self.problems == 0
    }
}

/// Verifies the whole store and tells the first `problems_max` problems. No writer may be at work. An error means that the
/// storage engine itself refuses to read on.
pub fn verify<D: Domain>(
    store: &Arc<LogStore>,
    problems_max: usize,
) -> Result<VerifyReport, StoreError> {
    let mut verifier = Verifier { store, problems_max, report: VerifyReport::default() };
    for shard in store.shards() {
        let events = verifier.verify_log::<D>(shard)?;
        verifier.verify_versions(shard, events)?;
    }
    verifier.verify_snapshots::<D>()?;
    Ok(verifier.report)
}

struct Verifier<'s> {
    store: &'s Arc<LogStore>,
    problems_max: usize,
    report: VerifyReport,
}

/// Where the walk through one shard's log stands.
struct Walk {
    shard: ShardId,
    previous: Option<LogRow>,
    applied: Option<LogIndex>,
    /// None once rows are missing or unreadable: the index cannot be computed behind them.
    indexer: Option<Indexer>,
    /// Prepares whose outcome is open.
    prepared: BTreeSet<Prepared>,
    /// How many events the index should name; none if that cannot be known.
    indexed_events: Option<u64>,
    /// The newest versions of aggregates that have events behind the index.
    unindexed: BTreeMap<Vec<u8>, Version>,
}

impl Verifier<'_> {
    fn problem(&mut self, shard: ShardId, text: &str) {
        self.report.problems += 1;
        if self.report.first_problems.len() < self.problems_max {
            self.report.first_problems.push(format!("shard {shard}: {text}"));
        }
    }

    /// Walks a log; says how many events the index should name, if that can be known.
    fn verify_log<D: Domain>(&mut self, shard: ShardId) -> Result<Option<u64>, StoreError> {
        let applied = self.store.index().applied(shard).map(|applied| applied.index);
        let mut walk = Walk {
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
        let (last, marked) = (walk.previous.map(|row| row.index), self.store.marks(shard).last);
        if last != marked {
            self.problem(shard, &format!("the log ends at {last:?}, not at {marked:?}"));
        }
        Ok(walk.indexed_events)
    }

    /// Rows that were given away come first. Where nobody says where they are, it cannot be known what all add up to.
    fn verify_archived<D: Domain>(&mut self, walk: &mut Walk) -> Result<(), StoreError> {
        let (shard, first) = (walk.shard, self.store.first(walk.shard));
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

    /// Compares where the index stands with what the rows up to there add up to.
    fn verify_position(&mut self, walk: &mut Walk, events: u64) -> Result<(), StoreError> {
        let Some(indexer) = &walk.indexer else { return Ok(()) };
        if indexer.applied() != self.store.index().applied(walk.shard) {
            self.problem(walk.shard, "the index says that it stands elsewhere than it does");
        }
        let prepared = self.store.index().prepared(walk.shard)?;
        if !walk.prepared.iter().copied().eq(prepared) {
            self.problem(walk.shard, "the index names other open prepares than there are");
        }
        walk.indexed_events = Some(events);
        Ok(())
    }

    fn verify_row<D: Domain>(
        &mut self,
        walk: &mut Walk,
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
                self.problem(shard, &format!("row {index} follows row {}", previous.index.0));
            }
            if previous.leader.term > row.leader.term {
                self.problem(
                    shard,
                    &format!("row {index} has a term below that of the row before it"),
                );
            }
        }
        if self.store.leader_at(shard, row.index) != Some(row.leader) {
            self.problem(shard, &format!("the leader table names another leader for row {index}"));
        }
        let entry = match row.kind {
            RowKind::Events => match self.resolved_entry::<D>(shard, &row) {
                Ok(entry) => Some(entry),
                Err(error) => {
                    walk.indexer = None;
                    self.problem(shard, &format!("row {index}: {error}"));
                    None
                }
            },
            RowKind::Blank | RowKind::Membership => None,
        };
        self.verify_effect(walk, &row, entry.as_ref())?;
        walk.previous = Some(row);
        Ok(())
    }

    /// What a row lets happen, all of it decoded.
    fn resolved_entry<D: Domain>(
        &self,
        shard: ShardId,
        row: &LogRow,
    ) -> Result<Resolved, StoreError> {
        let resolved = resolve(self.store, shard, row)?;
        let entry = &resolved.entry;
        for event in entry.events.iter() {
            D::decode_id(event.aggregate)?;
            D::decode_event(event.kind, event.payload)?;
        }
        if !has_consecutive_versions(entry) {
            return Err(StoreError::Corrupted(
                "the versions of an aggregate do not follow each other".to_owned(),
            ));
        }
        Ok(resolved)
    }

    /// Counts what happens with a row, and compares it with the index, or behind that with the rows before.
    fn verify_effect(
        &mut self,
        walk: &mut Walk,
        row: &LogRow,
        resolved: Option<&Resolved>,
    ) -> Result<(), StoreError> {
        let Some(indexer) = &mut walk.indexer else { return Ok(()) };
        let effect = indexer.apply(row, resolved);
        let update = indexer.take().expect("a row was applied");
        match (effect, resolved.map(|resolved| &resolved.entry)) {
            (Effect::Void, _) => self.report.void_entries += 1,
            (_, Some(entry)) => {
                self.report.entries += 1;
                note_step(&mut walk.prepared, row.index, &entry.step);
                if effect == Effect::Events {
                    self.report.events += u64::try_from(entry.events.len()).expect("below 2^20");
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

    /// Compares the index's rows for a log row with what they should be.
    fn verify_index(
        &mut self,
        shard: ShardId,
        row: LogIndex,
        update: &IndexUpdate,
    ) -> Result<(), StoreError> {
        // The first is how far the index has come, which is compared at its end.
        for (key, value) in update.rows().skip(1).filter(|(key, _)| !is_prepared_key(key)) {
            let same = self
                .store
                .db()
                .get_with(self.store.families().index, key, |stored| stored == value)?;
            if same != Some(true) {
                self.problem(shard, &format!("the index does not agree with row {}", row.0));
            }
        }
        Ok(())
    }

    /// Compares versions of events that are not in the index with those before.
    fn verify_unindexed(
        &mut self,
        walk: &mut Walk,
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
                let text = format!("row {}: version {} follows {before}", row.0, event.version);
                self.problem(walk.shard, &text);
            }
            walk.unindexed.insert(event.aggregate.to_vec(), event.version);
        }
        Ok(())
    }

    /// Walks the index alone: it has no row that is not in the log, and no version is missing.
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
                self.problem(
                    shard,
                    &format!(
                        "version {} of an aggregate stands where version {expected} should",
                        run.first
                    ),
                );
            }
            current = Some((known, run.end()));
            ControlFlow::Continue(())
        })?;
        if logged.is_some_and(|logged| logged != indexed) {
            self.problem(shard, &format!("the index names {indexed} events"));
        }
        Ok(())
    }

    /// Compares each snapshot with the fold of its aggregate's events.
    fn verify_snapshots<D: Domain>(&mut self) -> Result<(), StoreError> {
        let store = Arc::clone(self.store);
        store.db().scan(
            &KeyRange::all(store.families().snapshots),
            Direction::Forward,
            &mut |key, value| {
                self.report.snapshots += 1;
                let (shard, aggregate) = snapshot::aggregate_of(key).unwrap_or_default();
                if let Err(error) = verify_snapshot::<D>(&store, key, value) {
                    self.problem(
                        shard,
                        &format!("the snapshot of aggregate {aggregate:02x?}: {error}"),
                    );
                }
                ControlFlow::Continue(())
            },
        )
    }
}

/// Follows which prepares are open.
fn note_step(prepared: &mut BTreeSet<Prepared>, index: LogIndex, step: &Step) {
    match step {
        Step::Prepare { attempt, deciding } => {
            prepared.insert(Prepared { attempt: *attempt, index, deciding: *deciding });
        }
        Step::Outcome { attempt, prepared: ended, .. } => {
            prepared.retain(|open| (open.attempt, open.index) != (*attempt, *ended));
        }
        Step::Events | Step::Decision { .. } => {}
    }
}

fn verify_snapshot<D: Domain>(
    store: &LogStore,
    key: &[u8],
    value: &[u8],
) -> Result<(), StoreError> {
    let corrupted = |text: &str| StoreError::Corrupted(text.to_owned());
    let (shard, aggregate) =
        snapshot::aggregate_of(key).ok_or_else(|| corrupted("its key is too short"))?;
    if shard.0 >= store.identity().shards {
        return Err(corrupted("there is no such shard"));
    }
    let id = D::decode_id(aggregate)?;
    let (kept, kept_version) = snapshot::decode::<D>(&id, key, value)?;
    let (mut state, mut version) = (D::initial(&id), Version(0));
    let read = &mut |index| Ok(read_entry(store, shard, index)?.0);
    fold::<D>(store, (shard, aggregate), (&mut state, &mut version), Some(kept_version), read)?;
    // After a crash, a member's snapshot can include entries that the member no longer knows to be committed.
    let indexed = store.index().applied(shard).map(|applied| applied.index);
    if version < kept_version && indexed < store.marks(shard).last {
        return Ok(());
    }
    if version != kept_version || state != kept {
        return Err(corrupted("it is not what the events add up to"));
    }
    Ok(())
}
