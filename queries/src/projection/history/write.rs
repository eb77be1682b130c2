//! Writing histories, in the batch of the fold that the events are folded in.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::{LOGICAL_BITS, Timestamp};
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::schedule::{AggregateId, Event, RotationId};

use super::super::key::{Key, REGISTRATION_BYTES, table};
use super::super::row::{Fields, corrupted};
use super::super::rows::{Direction, Range, ReadRows, Result, Rows};
use super::row::{EventPlace, of_legs};
use super::subject::Subject;
use super::transactions::Transactions;

/// The entries that an instant is put back from at most: with more, a replay is no dearer.
const CHANGES_MAX: usize = 1 << 18;

/// For how long the changes of entries are kept, and so for how long an instant can be shown without a replay.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Retention {
    /// Microseconds before the newest event; none keeps all.
    pub microseconds: Option<u64>,
    /// For a new store: what is not newer is not worth keeping.
    pub after: Timestamp,
}

/// Writes the histories of the events that a fold folds.
#[derive(Debug)]
pub(crate) struct Historian {
    retention: Retention,
    // The changes of all entries that are newer are there.
    kept_after: Timestamp,
    // Events of legs in a rotation that follow each other: the first one's place, and how many they are.
    legs: Option<(RotationId, EventPlace, usize)>,
    transactions: Transactions,
}

impl Historian {
    /// One for a store, where it stands.
    pub(crate) fn open(rows: &impl ReadRows, retention: Retention) -> Result<Self> {
        let kept_after = read_kept_after(rows)?.unwrap_or(retention.after);
        Ok(Self { retention, kept_after, legs: None, transactions: Transactions::default() })
    }

    /// Writes the history of an entry's event.
    pub(crate) fn note(
        &mut self,
        rows: &mut impl Rows,
        entry: &CommittedEntry,
        at: usize,
        aggregate: &AggregateId,
        event: &Event,
    ) -> Result<()> {
        let subject = Subject::of(aggregate, event);
        let place = EventPlace::of(entry, at);
        rows.put(place.key(subject), &[]);
        if let (AggregateId::Rotation(rotation), Subject::Leg(_)) = (aggregate, subject) {
            self.note_leg(rows, *rotation, place);
        }
        if let (Subject::Airplane(registration), Event::RotationAssigned { rotation, .. }) =
            (subject, event)
        {
            let key = Key::past_assignments(*rotation);
            rows.put(key.code(registration.as_str(), REGISTRATION_BYTES), &[]);
        }
        Ok(())
    }

    /// Notes that the event at a place is one of a leg in a rotation.
    fn note_leg(&mut self, rows: &mut impl Rows, rotation: RotationId, place: EventPlace) {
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

    fn end_legs(&mut self, rows: &mut impl Rows) {
        if let Some((rotation, first, events)) = self.legs.take() {
            rows.put(first.key(Subject::Rotation(rotation)), &of_legs(events));
        }
    }

    /// Ends an entry: notes when its changes happened, and whose they are.
    pub(crate) fn end_entry(&mut self, rows: &mut impl Rows, entry: &CommittedEntry) -> Result<()> {
        self.end_legs(rows);
        let of = self.transactions.note(rows, entry)?;
        let key = Key::table(table::CHANGES).uint8(entry.entry.timestamp.0);
        let key = key.bytes(&entry.shard.0.to_be_bytes()).uint8(entry.index.0);
        rows.put(key, of.as_ref().map_or(&[], |id| id.as_bytes()));
        Ok(())
    }

    /// Ends a batch. Instants that are older than the retention says are not put back any more. `is_whole` says that no
    /// transaction goes on in the next batch.
    pub(crate) fn end_batch(
        &mut self,
        rows: &mut impl Rows,
        newest: Timestamp,
        is_whole: bool,
    ) -> Result<()> {
        self.transactions.end_batch(rows, is_whole)?;
        if let Some(retention) = self.retention.microseconds {
            let until =
                Timestamp(newest.0.saturating_sub(retention.saturating_mul(1 << LOGICAL_BITS)));
            self.kept_after = self.kept_after.max(until);
        }
        rows.put(kept_after_key(), &self.kept_after.0.to_be_bytes());
        Ok(())
    }
}

/// Visits the entries that are newer than an instant, those of each shard in order: they are about the end of its log,
/// and are read as that. Whether it has looked at them; not if there are more than [`CHANGES_MAX`].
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
        let mut fields = Fields(&key[9..]);
        let shard = ShardId(u16::from_be_bytes(fields.array()?));
        newer.entry(shard).or_default().insert(LogIndex(fields.uint8()?));
        count += 1;
        Ok(if count > CHANGES_MAX { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
    })?;
    if count > CHANGES_MAX {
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
                return Err(corrupted("changes name an entry that is not in the log"));
            }
        }
    }
    Ok(true)
}

/// The changes of all entries that are newer are there; none in a store that was never written.
pub(crate) fn read_kept_after(rows: &impl ReadRows) -> Result<Option<Timestamp>> {
    Ok(rows.get(&kept_after_key(), |value| Fields(value).uint8())?.map(Timestamp))
}

fn kept_after_key() -> Key {
    Key::table(table::META).bytes(&[0x05])
}

/// The first key of changes that are newer than a timestamp.
fn after(timestamp: Timestamp) -> Key {
    Key::table(table::CHANGES).uint8(timestamp.0.saturating_add(1))
}
