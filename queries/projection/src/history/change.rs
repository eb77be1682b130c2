//! Looks up changes (committed transactions): their metadata, their log entries, and whether they were undone.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::{CommittedEntry, Metadata};
use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::schedule::{AggregateId, Schedule};
use rotabase_engine::threshold::Threshold;
use uuid::Uuid;

use super::idempotency::{self, IdempotencyKey, KeyUse};
use super::transactions::{
    EARLY, LATE, Touched, TransactionRow, TransactionTallies, count, made_at, undone,
};
use crate::layout::key::{Key, table};
use crate::layout::row::{Fields, corrupted};
use crate::layout::rows::{Direction, Range, ReadRows, Result, break_if};
use crate::store::snapshot::Snapshot;

/// The number of a change's entry locations read at a time.
const LOCATION_BATCH: Threshold = Threshold::new(1024, 1);

/// A committed transaction: its id, timestamp and metadata.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct HistoryChange {
    /// The transaction id, which all of its events carry.
    pub id: Uuid,
    /// The timestamp of all of its events.
    pub timestamp: Timestamp,
    /// The user, application, note and other metadata of the transaction.
    pub metadata: Metadata,
}

impl HistoryChange {
    /// The approximate size of the change in memory.
    pub(crate) fn bytes(&self) -> usize {
        let Metadata { user, application, correlation, note, undoes, idempotency_key, .. } =
            &self.metadata;
        let texts =
            [user, application].into_iter().chain(correlation).chain(note).chain(idempotency_key);
        size_of::<Self>() + texts.map(String::len).sum::<usize>() + size_of_val(&**undoes)
    }
}

/// A row of the changes table: the timestamp and location of a log entry.
#[derive(Clone, Copy, Debug)]
pub(crate) struct EntryLocation {
    pub(super) timestamp: Timestamp,
    shard: ShardId,
    index: LogIndex,
    /// The transaction id, if the entry is large and belongs to a single transaction.
    pub(super) of: Option<Uuid>,
}

impl EntryLocation {
    pub(super) fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let mut fields = Fields(&key[1..]);
        Ok(Self {
            timestamp: Timestamp(fields.uint8()?),
            shard: ShardId(u16::from_be_bytes(fields.array()?)),
            index: LogIndex(fields.uint8()?),
            of: Uuid::from_slice(value).ok(),
        })
    }

    /// Reads the entry from the log.
    pub(crate) fn read(&self, feed: &dyn Feed) -> Result<CommittedEntry> {
        let entry = feed.entry(self.shard, self.index)?;
        entry.ok_or_else(|| corrupted("the change index refers to an entry that is not in the log"))
    }
}

/// Returns the key range of the changes table for timestamps in `from..to`.
pub fn between(from: Timestamp, to: Option<Timestamp>) -> Range {
    let key = |timestamp: Timestamp| Key::table(table::CHANGES).uint8(timestamp.0);
    let end = || Key::table(table::CHANGES).successor();
    Range { from: key(from), to: to.map(key).or_else(end) }
}

/// Returns the key range of the changes table for one timestamp.
fn at(timestamp: Timestamp) -> Range {
    between(timestamp, Some(Timestamp(timestamp.0 + 1)))
}

/// Returns the locations of the applied entries with this timestamp.
pub(crate) fn entries_at(rows: &impl ReadRows, timestamp: Timestamp) -> Result<Vec<EntryLocation>> {
    rows.decode_all(at(timestamp), EntryLocation::decode)
}

impl Snapshot {
    /// Returns up to `limit` transactions that used an idempotency key, newest first.
    pub fn key_uses(&self, key: &IdempotencyKey, limit: usize) -> Result<Vec<KeyUse>> {
        idempotency::uses(self, key, limit)
    }

    /// Returns whether the transaction that used a key changed no rows. Its only event then records the key.
    pub fn is_key_only(&self, key_use: KeyUse) -> Result<bool> {
        let Some(feed) = self.feed() else { return Ok(false) };
        let KeyUse { change, timestamp } = key_use;
        let locations = entries_at(self, timestamp)?;
        for location in locations.iter().filter(|it| it.of.is_none_or(|of| of == change)) {
            let entry = location.read(&**feed)?.entry;
            let first = entry.events.iter().find(|event| {
                let metadata = entry.metadata.get(usize::from(event.metadata));
                metadata.is_some_and(|it| it.transaction == Some(change))
            });
            if let Some(event) = first {
                let aggregate = Schedule::decode_id(event.aggregate);
                return Ok(matches!(aggregate, Ok(AggregateId::IdempotencyKey(_))));
            }
        }
        Ok(false)
    }

    /// Returns the change with this id, if it exists in this snapshot.
    pub fn change(&self, id: Uuid) -> Result<Option<HistoryChange>> {
        let found = match TransactionRow::read(self, id)? {
            Some(TransactionRow { timestamp, large: Some((_, metadata)) }) => {
                Some((timestamp, metadata))
            }
            Some(TransactionRow { timestamp, large: None }) => {
                self.find_change(id, at(timestamp))?
            }
            None => {
                let Some(made) = made_at(id) else { return Ok(None) };
                let [early, made, late] =
                    [made - EARLY, made, made + LATE].map(Timestamp::from_microseconds);

                // Most transactions commit just after the time in their id.
                match self.find_change(id, between(made, Some(late)))? {
                    None => self.find_change(id, between(early, Some(made)))?,
                    found => found,
                }
            }
        };
        let shown = |timestamp| self.as_of().is_none_or(|as_of| timestamp <= as_of);
        let found = found.filter(|(timestamp, _)| shown(*timestamp));
        Ok(found.map(|(timestamp, metadata)| HistoryChange { id, timestamp, metadata }))
    }

    /// Returns the change with this id, given its timestamp.
    pub(crate) fn change_at(
        &self,
        id: Uuid,
        timestamp: Timestamp,
    ) -> Result<Option<HistoryChange>> {
        let found = match TransactionRow::read(self, id)?.and_then(|row| row.large) {
            Some((_, metadata)) => Some((timestamp, metadata)),
            None => self.find_change(id, at(timestamp))?,
        };
        Ok(found.map(|(timestamp, metadata)| HistoryChange { id, timestamp, metadata }))
    }

    fn find_change(&self, id: Uuid, range: Range) -> Result<Option<(Timestamp, Metadata)>> {
        let Some(feed) = self.feed() else { return Ok(None) };
        let mut found = None;
        self.visit(&range, Direction::Forward, &mut |key, value| {
            let place = EntryLocation::decode(key, value)?;
            if place.of.is_some() {
                // Skip this log entry without reading it. It belongs to one large transaction, which the transaction
                // index would have found.
                return Ok(ControlFlow::Continue(()));
            }
            let entry = place.read(&**feed)?.entry;
            let metadata = entry.events.iter().find_map(|event| {
                let metadata = entry.metadata.get(usize::from(event.metadata))?;
                let is_change = || {
                    !matches!(Schedule::decode_id(event.aggregate), Ok(AggregateId::Scenario(_)))
                };
                (metadata.transaction == Some(id) && is_change()).then_some(metadata)
            });
            found = metadata.map(|metadata| (place.timestamp, metadata.clone()));
            Ok(break_if(found.is_some()))
        })?;
        Ok(found)
    }

    /// Visits the log entries that contain a change's events, in log order per shard. The entries may also contain
    /// events of other changes.
    pub fn visit_change<E: From<StoreError>>(
        &self,
        change: &HistoryChange,
        visit: &mut dyn FnMut(&CommittedEntry) -> Result<(), E>,
    ) -> Result<(), E> {
        let Some(feed) = self.feed() else { return Ok(()) };
        let mut left = at(change.timestamp);
        while !left.is_empty() {
            let places = self.chunk(&mut left, LOCATION_BATCH.get(), EntryLocation::decode)?;
            for place in places.iter().filter(|it| it.of.is_none_or(|of| of == change.id)) {
                let committed = place.read(&**feed)?;
                if committed.entry.metadata.iter().any(|it| it.transaction == Some(change.id)) {
                    visit(&committed)?;
                }
            }
        }
        Ok(())
    }

    /// Returns the changes in the entries of one timestamp, ordered by id, each with its counts of affected rows.
    pub(super) fn changes_in(
        &self,
        timestamp: Timestamp,
        places: &[EntryLocation],
    ) -> Result<Vec<(HistoryChange, Touched)>> {
        let Some(feed) = self.feed() else { return Ok(Vec::new()) };
        let mut large = BTreeSet::new();
        let mut countings = TransactionTallies::new();
        for place in places {
            match place.of {
                Some(id) => drop(large.insert(id)),
                None => count(&place.read(&**feed)?, &mut countings)?,
            }
        }
        large.extend(countings.keys());
        let mut changes = Vec::with_capacity(large.len());
        for id in large {
            let row = TransactionRow::read(self, id)?.and_then(|row| row.large);
            let counted = || countings.get_mut(&id)?.change();
            let Some((touched, metadata)) = row.or_else(counted) else { continue };
            changes.push((HistoryChange { id, timestamp, metadata }, touched));
        }
        Ok(changes)
    }

    /// Returns the newest change that undid change `id` and has not itself been undone.
    pub fn undone_by(&self, id: Uuid) -> Result<Option<Uuid>> {
        let mut known: BTreeMap<Uuid, Option<Uuid>> = BTreeMap::new();
        let mut asked = vec![id];
        while let Some(id) = asked.last().copied() {
            let by = self.undoing(id)?;
            if let Some(unknown) = by.iter().find(|it| !known.contains_key(it)) {
                asked.push(*unknown);
                continue;
            }
            let stands = by.into_iter().find(|it| known.get(it) == Some(&None));
            known.insert(id, stands);
            asked.pop();
        }
        Ok(known.remove(&id).flatten())
    }

    /// Returns the ids of the changes that undid change `id`, newest first. A past snapshot omits those after its point
    /// in time.
    fn undoing(&self, id: Uuid) -> Result<Vec<Uuid>> {
        let mut undoing = Vec::new();
        self.visit(&Range::prefix(undone(id)), Direction::Backward, &mut |key, _| {
            let mut fields = Fields(&key[1 + 16..]);
            let timestamp = Timestamp(fields.uint8()?);
            if self.as_of().is_none_or(|as_of| timestamp <= as_of) {
                undoing.push(fields.uuid()?);
            }
            Ok(ControlFlow::Continue(()))
        })?;
        Ok(undoing)
    }
}
