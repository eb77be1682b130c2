//! Maintains the index that finds a transaction in the log by its id.
//!
//! [`table::CHANGES`] indexes every entry by timestamp, and a transaction id contains its creation time. Most
//! transactions commit shortly after that time and need no row of their own: a lookup reads the few entries around it
//! ([`super::change`]). Rows are written only for:
//!
//! - transactions that took longer, or whose id came from a skewed clock or contains no time;
//! - large transactions, with their counts of affected rows, because counting requires reading all their events;
//! - transactions that were undone, or that have a note.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::{CommitStep, CommittedEntry, EntryBuilder, EntryReader, Metadata};
use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{AggregateId, Schedule, leg_of_event};
use rotabase_engine::threshold::Threshold;
use uuid::Uuid;

use crate::layout::key::{Key, table};
use crate::layout::row::{Fields, corrupted, undecoded};
use crate::layout::rows::{ReadRows, Result, WriteRows};

/// A transaction needs no index row if it commits between `EARLY` microseconds before and `LATE` microseconds after the
/// time in its id.
pub(super) const EARLY: i64 = 100_000;
pub(super) const LATE: i64 = 500_000;

/// The number of events at which a transaction is large, and its counts of affected rows are stored.
pub(super) const LARGE_EVENTS: Threshold = Threshold::new(2048, 2);

/// The maximum number of leg ids per transaction that are kept for deduplication. If more than half this number are
/// distinct when it is exceeded, they are counted and forgotten. A leg that is changed again is then counted twice.
const DISTINCT_LEGS_MAX: usize = 1 << 22;

/// The offset from the Unix epoch, which UUIDs use, to the year 2000 epoch of timestamps.
const UNIX_TO_2000_MILLISECONDS: i64 = 946_684_800_000;

/// The number of legs, rotations, airplanes and airports that a transaction affected.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Touched {
    /// The legs added, changed, moved or removed.
    pub legs: u64,
    /// The rotations that changed or whose legs changed.
    pub rotations: u64,
    /// The airplanes added, changed or removed.
    pub airplanes: u64,
    /// The airports added, changed or removed.
    pub airports: u64,
}

/// A row of the transaction index.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct TransactionRow {
    pub(super) timestamp: Timestamp,
    /// The counts and metadata, stored only for a large transaction.
    pub(super) large: Option<(Touched, Metadata)>,
}

impl TransactionRow {
    pub(super) fn read(rows: &impl ReadRows, id: Uuid) -> Result<Option<Self>> {
        rows.get(&key(id), |value| {
            let mut fields = Fields(value);
            let timestamp = Timestamp(fields.uint8()?);
            if fields.0.is_empty() {
                return Ok(Self { timestamp, large: None });
            }
            let touched = Touched {
                legs: fields.uint8()?,
                rotations: fields.uint8()?,
                airplanes: fields.uint8()?,
                airports: fields.uint8()?,
            };
            let reader = EntryReader::new(fields.0.to_vec().into());
            let metadata = reader.map_or_default(EntryReader::into_metadata).pop();
            let metadata = metadata.ok_or_else(|| corrupted("a transaction without metadata"))?;
            Ok(Self { timestamp, large: Some((touched, metadata)) })
        })
    }

    fn write(&self, rows: &mut impl WriteRows, id: Uuid) {
        let mut value = Key::default().uint8(self.timestamp.0);
        if let Some((touched, metadata)) = &self.large {
            let Touched { legs, rotations, airplanes, airports } = *touched;
            value = value.uint8(legs).uint8(rotations).uint8(airplanes).uint8(airports);
            // Encode the metadata as a log entry without events.
            let mut entry = EntryBuilder::new();
            entry.metadata(metadata).expect("the metadata was decoded from a valid entry");
            value = value.bytes(&entry.finish(self.timestamp, 0));
        }
        rows.put(key(id), &value);
    }
}

fn key(id: Uuid) -> Key {
    Key::table(table::TRANSACTIONS).uuid(id)
}

/// Returns the key prefix of the rows that record undos of transaction `id`.
pub(super) fn undone(id: Uuid) -> Key {
    Key::table(table::UNDONE).uuid(id)
}

/// Returns the creation time of a version 7 UUID in microseconds since 2000, or `None` for other versions.
pub(super) fn made_at(id: Uuid) -> Option<i64> {
    let milliseconds = i64::try_from(id.as_u128() >> 80).ok()?;
    (id.get_version_num() == 7).then_some((milliseconds - UNIX_TO_2000_MILLISECONDS) * 1000)
}

/// Returns whether a transaction committed close enough to the time in its id to be found without an index row.
fn is_near(id: Uuid, timestamp: Timestamp) -> bool {
    let after = |made| timestamp.microseconds() - made;
    made_at(id).is_some_and(|made| (-EARLY..LATE).contains(&after(made)))
}

/// An accumulator for the rows that one transaction affects.
#[derive(Debug, Default)]
pub(super) struct TransactionTally {
    timestamp: Timestamp,
    metadata: Metadata,
    events: usize,
    // Whether any event is outside a scenario. Only such a transaction is a change.
    is_change: bool,
    // Leg ids hashed to 64 bits, because a bulk load has millions. Collisions are negligible.
    legs: Vec<u64>,
    // The number of legs dropped from `legs` to bound its size.
    more_legs: u64,
    aggregates: BTreeSet<AggregateId>,
}

/// Accumulators by transaction id.
pub(super) type TransactionTallies = BTreeMap<Uuid, TransactionTally>;

/// Adds an entry's events to the accumulators of their transactions.
pub(super) fn count(committed: &CommittedEntry, countings: &mut TransactionTallies) -> Result<()> {
    let entry = &committed.entry;
    let metadata = |ordinal: usize| entry.events.at(ordinal).metadata;
    for of_aggregate in entry.events.by_aggregate() {
        let first = entry.events.at(of_aggregate.start);
        let aggregate = Schedule::decode_id(first.aggregate);
        let aggregate = aggregate.map_err(|error| undecoded(committed, &error))?;

        // Several transactions can change an aggregate in one entry. Count each run with the same metadata.
        let mut left = of_aggregate;
        while let Some(number) = left.clone().next().map(metadata) {
            let end = left.clone().find(|at| metadata(*at) != number).unwrap_or(left.end);
            let ordinals = left.start..end;
            left.start = end;

            let Some(metadata) = entry.metadata.get(usize::from(number)) else { continue };
            let Some(id) = metadata.transaction else { continue };
            let counting = countings.entry(id).or_insert_with(|| TransactionTally {
                timestamp: entry.timestamp,
                metadata: metadata.clone(),
                ..TransactionTally::default()
            });

            counting.events += ordinals.len();
            counting.is_change |= !matches!(aggregate, AggregateId::Scenario(_));
            if !matches!(aggregate, AggregateId::Flight(_)) {
                counting.aggregates.insert(aggregate);
            }
            let events = ordinals.map(|ordinal| entry.events.at(ordinal));
            let legs = events.filter_map(|event| leg_of_event(event.kind, event.payload));
            counting.legs.extend(legs.map(|leg| mixed(leg.0)));
            counting.bound();
        }
    }
    Ok(())
}

impl TransactionTally {
    fn bound(&mut self) {
        if self.legs.len() <= DISTINCT_LEGS_MAX {
            return;
        }
        self.deduplicate();
        if self.legs.len() > DISTINCT_LEGS_MAX / 2 {
            self.more_legs += number(self.legs.len());
            self.legs.clear();
        }
    }

    #[expect(
        clippy::stable_sort_primitive,
        reason = "a stable sort reuses the sorted prefix and merges the rest"
    )]
    fn deduplicate(&mut self) {
        self.legs.sort();
        self.legs.dedup();
    }

    /// Returns the counts and the metadata, unless the transaction changed only scenarios.
    pub(super) fn change(&mut self) -> Option<(Touched, Metadata)> {
        self.is_change.then(|| (self.touched(), self.metadata.clone()))
    }

    /// Returns the counts accumulated so far.
    fn touched(&mut self) -> Touched {
        self.deduplicate();
        let legs = self.more_legs + number(self.legs.len());
        let mut touched = Touched { legs, ..Touched::default() };
        for id in &self.aggregates {
            match id {
                AggregateId::Airport(_) => touched.airports += 1,
                AggregateId::Airplane(_) => touched.airplanes += 1,
                AggregateId::Rotation(_) => touched.rotations += 1,
                AggregateId::Flight(_)
                | AggregateId::IdempotencyKey(_)
                | AggregateId::Scenario(_) => {}
            }
        }
        touched
    }
}

/// Hashes an id to 64 bits. Ids that differ in only one half never collide, and others collide only by chance.
fn mixed(id: Uuid) -> u64 {
    const ODD: u64 = 0x9e37_79b9_7f4a_7c15;
    let (high, low) = id.as_u64_pair();
    high.wrapping_mul(ODD).wrapping_add(low)
}

fn number(number: usize) -> u64 {
    u64::try_from(number).expect("64 bits")
}

/// Writes the transaction index as entries are applied.
#[derive(Debug, Default)]
pub(super) struct Transactions {
    // The large and multi-entry transactions of this batch, and those continued from earlier batches.
    countings: TransactionTallies,
}

impl Transactions {
    /// Indexes the transactions of an entry. Returns the transaction id if the entry is large and belongs to a single
    /// transaction.
    pub(super) fn note(
        &mut self,
        rows: &mut impl WriteRows,
        committed: &CommittedEntry,
    ) -> Result<Option<Uuid>> {
        let entry = &committed.entry;
        for metadata in &entry.metadata {
            let Some(id) = metadata.transaction else { continue };
            if !is_near(id, entry.timestamp) {
                TransactionRow { timestamp: entry.timestamp, large: None }.write(rows, id);
            }
            for it in &*metadata.undoes {
                rows.put(undone(*it).uint8(entry.timestamp.0).uuid(id), &[]);
            }
            if let Some(note) = &metadata.note {
                let key = Key::table(table::NOTES).text(note).int8(entry.timestamp.microseconds());
                rows.put(key.uint8(entry.timestamp.0), &[]);
            }
            super::idempotency::note(rows, metadata, entry.timestamp);
        }
        let is_large = entry.events.len() >= LARGE_EVENTS.get();
        if !is_large && entry.step == CommitStep::Events {
            return Ok(None);
        }
        count(committed, &mut self.countings)?;
        let mut ids = entry.metadata.iter().map(|metadata| metadata.transaction);
        let first = ids.next().flatten();
        Ok(first.filter(|_| is_large && ids.all(|id| id == first)))
    }

    /// Adds an entry that is already indexed to the counts of its transaction.
    pub(super) fn recount(&mut self, committed: &CommittedEntry) -> Result<()> {
        count(committed, &mut self.countings)
    }

    /// Writes the counts of large transactions at the end of a batch. `is_publishable` means that no transaction continues in
    /// the next batch.
    pub(super) fn end_batch(&mut self, rows: &mut impl WriteRows, is_publishable: bool) {
        for (id, counting) in &mut self.countings {
            if counting.events < LARGE_EVENTS.get() || !counting.is_change {
                continue;
            }
            let large = Some((counting.touched(), counting.metadata.clone()));
            TransactionRow { timestamp: counting.timestamp, large }.write(rows, *id);
        }
        if is_publishable {
            self.countings.clear();
        }
    }
}
