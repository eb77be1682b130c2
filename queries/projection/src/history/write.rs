//! Writes the history rows, in the same batch as the projection rows of their events.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::{LOGICAL_BITS, Timestamp};
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::schedule::{AggregateId, Event, RotationId, Schedule};
use rotabase_engine::threshold::Threshold;

use super::airplanes;
use super::extents::ExtentWriter;
use super::row::{EventPlace, of_legs};
use super::transactions::Transactions;
use crate::layout::days::Days;
use crate::layout::encoded::ChangeKey;
use crate::layout::key::{Key, table};
use crate::layout::row::{Fields, corrupted, undecoded};
use crate::layout::rows::{Direction, Range, ReadRows, Result, WriteRows, break_if};
use crate::layout::subject::Subject;

/// The maximum number of entries that time travel reverts. Beyond it, replaying the log is no slower.
const CHANGES_MAX: Threshold = Threshold::new(1 << 18, 8);

/// The period for which time travel can revert recent changes instead of replaying the log.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Retention {
    /// The length of the period in microseconds, counted back from the newest event, or from the wall clock if that is
    /// earlier. `None` means unlimited.
    pub microseconds: Option<u64>,
    /// For a new store, the earliest point in time that can be reached by reverting changes.
    pub after: Timestamp,
}

/// Writes the history rows for the events that the fold applies.
#[derive(Debug)]
pub(crate) struct HistoryWriter {
    retention: Retention,
    // The retention boundary: entries after this timestamp can be reverted.
    kept_after: Timestamp,
    // The current run of consecutive leg events in a rotation: the rotation, the first event and the count.
    legs: Option<(RotationId, EventPlace, usize)>,
    transactions: Transactions,
    pub(crate) extents: ExtentWriter,
}

impl HistoryWriter {
    /// Creates a writer that resumes at the store's retention boundary.
    pub(crate) fn open(rows: &impl ReadRows, retention: Retention) -> Result<Self> {
        let kept_after = read_kept_after(rows)?.unwrap_or(retention.after);
        Ok(Self {
            retention,
            kept_after,
            legs: None,
            transactions: Transactions::default(),
            extents: ExtentWriter::default(),
        })
    }

    /// Writes the history rows for the event at index `at` of an entry.
    pub(crate) fn note(
        &mut self,
        rows: &mut impl WriteRows,
        entry: &CommittedEntry,
        at: usize,
        aggregate: &AggregateId,
        event: &Event,
    ) -> Result<()> {
        let Some(subject) = Subject::of(aggregate, event) else { return Ok(()) };
        let place = EventPlace::of(entry, at);
        rows.put(place.key(subject), &[]);
        if let (AggregateId::Rotation(rotation), Subject::Leg(_)) = (aggregate, subject) {
            self.note_leg(rows, *rotation, place);
            if let Some(leg) = event.leg() {
                self.extents.add_days(*rotation, Days::of(leg.block));
            }
        }

        if let Subject::Airplane(registration) = subject {
            airplanes::note(rows, registration, place, event);
            if let Event::RotationAssigned { rotation, .. } = event {
                self.extents.add_airplane(*rotation, registration);
            }
        }
        Ok(())
    }

    /// Extends the current run of a rotation's leg events, or starts a new run.
    fn note_leg(&mut self, rows: &mut impl WriteRows, rotation: RotationId, place: EventPlace) {
        if let Some((of, first, events)) = &mut self.legs
            && *of == rotation
            && first.further(*events) == place
        {
            *events += 1;
            return;
        }
        self.end_legs(rows);
        self.legs = Some((rotation, place, 1));
    }

    fn end_legs(&mut self, rows: &mut impl WriteRows) {
        if let Some((rotation, first, events)) = self.legs.take() {
            rows.put(first.key(Subject::Rotation(rotation)), &of_legs(events));
        }
    }

    /// Finishes an entry: indexes it by timestamp, and indexes its transactions.
    pub(crate) fn end_entry(
        &mut self,
        rows: &mut impl WriteRows,
        entry: &CommittedEntry,
    ) -> Result<()> {
        self.end_legs(rows);
        note_flight_versions(rows, entry)?;
        let of = self.transactions.note(rows, entry)?;
        let key = Key::table(table::CHANGES).uint8(entry.entry.timestamp.0);
        let key = key.bytes(&entry.shard.0.to_be_bytes()).uint8(entry.index.0);
        rows.put(key, of.as_ref().map_or(&[], |id| id.as_bytes()));
        Ok(())
    }

    /// Counts the affected rows of an entry that was applied before a restart, and whose transaction continues.
    pub(crate) fn recount(&mut self, entry: &CommittedEntry) -> Result<()> {
        self.transactions.recount(entry)
    }

    /// Finishes a batch and advances the retention boundary. `is_publishable` means that no transaction continues in the next
    /// batch.
    pub(crate) fn end_batch(
        &mut self,
        rows: &mut impl WriteRows,
        newest: Timestamp,
        is_publishable: bool,
    ) -> Result<()> {
        self.extents.end_batch(rows)?;
        self.transactions.end_batch(rows, is_publishable);
        if let Some(retention) = self.retention.microseconds {
            let until =
                Timestamp(newest.0.saturating_sub(retention.saturating_mul(1 << LOGICAL_BITS)));
            self.kept_after = self.kept_after.max(until);
        }
        rows.put(kept_after_key(), &self.kept_after.0.to_be_bytes());
        Ok(())
    }
}

/// Records the versions of the flights in an entry. Unlike other aggregates, a flight has no history of all its events.
fn note_flight_versions(rows: &mut impl WriteRows, committed: &CommittedEntry) -> Result<()> {
    let entry = &committed.entry;
    for of_aggregate in entry.events.by_aggregate() {
        let first = entry.events.at(of_aggregate.start);
        let id = Schedule::decode_id(first.aggregate).map_err(|it| undecoded(committed, &it))?;
        if let AggregateId::Flight(flight) = id {
            let key = Key::flight_versions(flight).uint8(entry.timestamp.0);
            rows.put(key.uint8(first.version.0), &[]);
        }
    }
    Ok(())
}

/// Visits the entries newer than `at`, in log order per shard. They are near the end of each log, so they are read
/// sequentially. Returns false without visiting any if there are more than [`CHANGES_MAX`].
pub(crate) fn changes_after(
    rows: &impl ReadRows,
    feed: &dyn Feed,
    at: Timestamp,
    visit: &mut dyn FnMut(&CommittedEntry) -> Result<ControlFlow<()>>,
) -> Result<bool> {
    let range = Range { from: after(at), to: Key::table(table::CHANGES).successor() };
    let mut newer: BTreeMap<ShardId, BTreeSet<LogIndex>> = BTreeMap::new();
    let mut count = 0;
    rows.visit(&range, Direction::Forward, &mut |key, _| {
        let (shard, index) = ChangeKey(key).entry()?;
        newer.entry(shard).or_default().insert(index);
        count += 1;
        Ok(break_if(count > CHANGES_MAX.get()))
    })?;
    if count > CHANGES_MAX.get() {
        return Ok(false);
    }

    for (shard, mut indexes) in newer {
        let mut entries = Vec::new();
        while let Some(next) = indexes.first() {
            feed.read(shard, LogIndex(next.0.saturating_sub(1)), &mut entries)?;
            let left = indexes.len();
            for entry in entries.drain(..) {
                if indexes.remove(&entry.index) && visit(&entry)?.is_break() {
                    return Ok(true);
                }
            }
            if indexes.len() == left {
                return Err(corrupted(
                    "the change index refers to an entry that is not in the log",
                ));
            }
        }
    }
    Ok(true)
}

/// Reads the retention boundary: entries after it can be reverted. Returns `None` for a store that has no batch yet.
pub(crate) fn read_kept_after(rows: &impl ReadRows) -> Result<Option<Timestamp>> {
    Ok(rows.get(&kept_after_key(), |value| Fields(value).uint8())?.map(Timestamp))
}

fn kept_after_key() -> Key {
    Key::table(table::META).bytes(&[0x05])
}

/// Returns the first key of the changes table after `timestamp`.
fn after(timestamp: Timestamp) -> Key {
    Key::table(table::CHANGES).uint8(timestamp.0.saturating_add(1))
}
