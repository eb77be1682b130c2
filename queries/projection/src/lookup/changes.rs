//! Finds the changes to one aggregate since a given version, and all changes after a feed position. Transactions use
//! them to detect conflicts.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{Positions, ShardId, Version};
use rotabase_engine::schedule::{AggregateId, ChildKey, Event, LegId, Schedule, leg_of_event};
use rotabase_engine::threshold::Threshold;
use rotabase_values::context::Cancel;
use uuid::Uuid;

use crate::history::read::{TOGETHER_MAX, records};
use crate::history::{Record, Row, Subject};
use crate::layout::key::Key;
use crate::layout::row::undecoded;
use crate::layout::rows::{Direction, Range, ReadRows, Result, break_if};
use crate::store::snapshot::Snapshot;

/// The maximum number of changed aggregates and legs that are tracked individually.
pub const CHANGES_MAX: Threshold = Threshold::new(100_000, 2);

/// The number of history rows in the first read. It is small because usually little has changed.
const NEWEST_ROWS: Threshold = Threshold::new(4, 1);

/// The aggregates, legs and transactions in a range of the feed.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    /// The aggregates that emitted events.
    pub aggregates: BTreeSet<AggregateId>,
    /// The changed legs, each with the aggregate of the last event read for it.
    pub legs: BTreeMap<LegId, AggregateId>,
    /// The first [`Changes::TRANSACTIONS_MAX`] transactions, each with one of its aggregates.
    pub transactions: BTreeMap<Uuid, AggregateId>,
    /// Whether one of the transactions is an undo.
    pub has_undo: bool,
}

impl Changes {
    /// The maximum number of transactions that are listed. A list of this length may be incomplete.
    pub const TRANSACTIONS_MAX: usize = 10_000;

    fn add(&mut self, committed: &CommittedEntry) -> Result<()> {
        for event in committed.entry.events.iter() {
            let id = Schedule::decode_id(event.aggregate);
            let id = id.map_err(|error| undecoded(committed, &error))?;
            if matches!(id, AggregateId::IdempotencyKey(_)) {
                continue;
            }
            self.aggregates.insert(id);
            if matches!(id, AggregateId::Scenario(_)) {
                continue;
            }
            if let Some(metadata) = committed.entry.metadata.get(usize::from(event.metadata)) {
                self.has_undo |= !metadata.undoes.is_empty();
                let has_capacity = self.transactions.len() < Self::TRANSACTIONS_MAX;
                if let Some(transaction) = metadata.transaction.filter(|_| has_capacity) {
                    self.transactions.entry(transaction).or_insert(id);
                }
            }
            if let Some(leg) = leg_of_event(event.kind, event.payload) {
                self.legs.insert(leg, id);
            }
        }
        Ok(())
    }
}

/// The changes to one aggregate after a given version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Since {
    /// Whether there were too many changes to track, so that every row counts as changed.
    pub all: bool,
    /// The version of the latest change to the aggregate's own row, if it changed.
    pub itself: Option<Version>,
    /// The added, changed and removed legs, each with the version of its latest change. For an airplane or airport,
    /// the keys represent other rows (see [`part_of`]).
    pub legs: BTreeMap<LegId, Version>,
}

impl Since {
    /// Returns whether the leg may have changed after version `read`.
    pub fn has_changed(&self, leg: LegId, read: Version) -> bool {
        self.all || self.legs.get(&leg).is_some_and(|changed| *changed > read)
    }

    /// Returns whether the aggregate's own row may have changed after version `read`.
    pub fn has_itself_changed(&self, read: Version) -> bool {
        self.all || self.itself.is_some_and(|changed| changed > read)
    }

    /// Records an event. Events must be passed newest first.
    fn note(&mut self, record: &Record) {
        let part = part_of(&record.event);
        if let Some(part) = part {
            self.legs.entry(part).or_insert(record.version);
        }
        // An airplane's own row shows its rotation, and its lock also covers its periods, as an airport's covers its rules.
        if record.event.leg_id().is_none() {
            self.itself = self.itself.or(Some(record.version));
        }
    }
}

/// Returns the id of the child row that an event changes: a leg, an airplane's rotation, a maintenance period or a
/// ground time rule (all wrapped in a `LegId`). Returns `None` if the event changes only the aggregate's own row.
pub fn part_of(event: &Event) -> Option<LegId> {
    match event {
        Event::RotationAssigned { rotation, .. } | Event::RotationUnassigned { rotation } => {
            Some(LegId(rotation.0))
        }
        event => event.leg_id().or_else(|| event.child_key().map(child_part)),
    }
}

/// Returns the result of [`part_of`] for the events of a maintenance period or ground time rule.
pub fn child_part(key: ChildKey) -> LegId {
    LegId(Uuid::from_u128(key.part()))
}

impl Snapshot {
    /// Returns the changes after the positions `from`, up to this snapshot and possibly beyond. Returns `None` if more
    /// than [`CHANGES_MAX`] aggregates and legs changed.
    pub fn changes_after(
        &self,
        from: &Positions,
        cancel: &Cancel,
    ) -> rotabase_values::error::Result<Option<Changes>> {
        let mut changes = Changes::default();
        let Some(feed) = self.feed() else { return Ok(Some(changes)) };
        // Read to the end of the feed: part of a committed transaction may lie beyond the snapshot's positions.
        let to = feed.committed_positions();
        let mut entries = Vec::new();
        for shard in (0..feed.shards()).map(ShardId) {
            let mut after = from.get(shard).index();
            let last = to.get(shard).index();
            while after < last {
                cancel.check()?;
                after = feed.read(shard, after, &mut entries)?;
                for entry in entries.drain(..) {
                    changes.add(&entry)?;
                }
                if changes.aggregates.len() + changes.legs.len() > CHANGES_MAX.get() {
                    return Ok(None);
                }
            }
        }
        Ok(Some(changes))
    }

    /// Returns the changes to an aggregate after `version`. For a flight, the result includes only those of its legs
    /// that are in `legs`. So does that of a rotation, beyond [`CHANGES_MAX`] legs. Other aggregates ignore `legs`.
    pub fn since(
        &self,
        aggregate: &AggregateId,
        version: Version,
        legs: impl Iterator<Item = LegId>,
    ) -> Result<Since> {
        let mut since = Since::default();
        let (Some(feed), Some(subject)) = (self.feed(), Subject::of_aggregate(aggregate)) else {
            return Ok(since);
        };

        let legs: BTreeSet<LegId> = legs.collect();
        self.newest_events(&**feed, subject, &mut |record| {
            if record.version <= version {
                return false;
            }

            // A locked leg must not count as changed because of its neighbours.
            let is_full = since.legs.len() >= CHANGES_MAX.get();
            match (record.event.leg_id(), part_of(&record.event)) {
                (Some(leg), _) if is_full && !legs.contains(&leg) => {}
                (None, Some(_)) if is_full => since.all = true,
                _ => since.note(record),
            }
            !since.all
        })?;
        if !matches!(aggregate, AggregateId::Flight(_)) {
            // Except for a flight, the history read above contains all of the aggregate's events. A flight's history
            // contains only its filings, so its legs are checked below.
            return Ok(since);
        }

        for leg in legs {
            self.newest_events(&**feed, Subject::Leg(leg), &mut |record| {
                // Only the leg's newest event in this flight matters.
                if record.aggregate != *aggregate {
                    return true;
                }
                if record.version > version {
                    since.note(record);
                }
                false
            })?;
        }
        Ok(since)
    }

    /// Visits the events of an aggregate, or only those for one of its legs, newest first, until `visit` returns false.
    pub fn visit_events_backward(
        &self,
        aggregate: &AggregateId,
        leg: Option<LegId>,
        visit: &mut dyn FnMut(Version, &Event) -> bool,
    ) -> Result<()> {
        let subject = leg.map(Subject::Leg).or_else(|| Subject::of_aggregate(aggregate));
        let (Some(feed), Some(subject)) = (self.feed(), subject) else { return Ok(()) };
        self.newest_events(&**feed, subject, &mut |record| {
            record.aggregate != *aggregate || visit(record.version, &record.event)
        })
    }

    /// Visits the events of a subject, newest first, until `visit` returns false.
    fn newest_events(
        &self,
        feed: &dyn Feed,
        subject: Subject,
        visit: &mut dyn FnMut(&Record) -> bool,
    ) -> Result<()> {
        let mut range = Range::prefix(subject.key());
        let mut wanted = NEWEST_ROWS.get();
        loop {
            let mut rows = Vec::new();
            let mut last = Key::default();
            self.visit(&range, Direction::Backward, &mut |key, value| {
                rows.push(Row::decode(key, value)?);
                last = Key::from(key);
                Ok(break_if(rows.len() == wanted))
            })?;
            let is_exhausted = rows.len() < wanted;
            range.shrink(&last, Direction::Backward);

            rows.reverse();
            for (_, record) in records(feed, &rows)?.iter().rev() {
                if !visit(record) {
                    return Ok(());
                }
            }

            if is_exhausted {
                return Ok(());
            }
            wanted = (wanted * 4).min(TOGETHER_MAX.get());
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rotabase_model::{Model, actions};

    use super::*;
    use crate::tests::Fixture;

    proptest! {
        #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

        #[test]
        fn changes_since_a_version_match_the_newer_events(actions in actions(1..80)) {
            let happened = Model::of(&actions).happened;
            let fixture = Fixture::of(&happened);
            let snapshot = fixture.snapshot();
            for last in &happened {
                let (id, since) = (last.aggregate, Version(last.version.0 - 1));
                let mut expected = Since::default();
                let mut legs = BTreeSet::new();
                for it in happened.iter().filter(|it| it.aggregate == id) {
                    let is_newer = it.version > since;
                    if let Some(part) = part_of(&it.event) {
                        legs.insert(part);
                        expected.legs.extend(is_newer.then_some((part, it.version)));
                    }
                    if is_newer && !matches!(Subject::of(&id, &it.event), Some(Subject::Leg(_))) {
                        expected.itself = Some(it.version);
                    }
                }
                prop_assert_eq!(snapshot.since(&id, since, legs.into_iter()).unwrap(), expected);
            }
            let all = snapshot.changes_after(&Positions::default(), &Cancel::default()).unwrap();
            let aggregates: BTreeSet<_> = happened.iter().map(|it| it.aggregate).collect();
            prop_assert_eq!(all.unwrap().aggregates, aggregates);
        }
    }
}
