//! What has changed: in an aggregate since it had a version, and everything between two places of the feed.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::ControlFlow;

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{Positions, ShardId, Version};
use rotabase_engine::schedule::{AggregateId, Event, LegId, Schedule, leg_of_event};
use uuid::Uuid;

use super::history::read::{TOGETHER_MAX, records};
use super::history::{Record, Row, Subject};
use super::key::Key;
use super::row::undecoded;
use super::rows::{Direction, Range, ReadRows, Result};
use super::snapshot::Snapshot;
use crate::exec::Cancel;

/// The aggregates and legs that [`Changes`] tell apart.
pub const CHANGES_MAX: usize = 100_000;

/// The rows of a history that are read first: mostly little has changed.
const NEWEST_ROWS: usize = 4;

/// What has changed between two places of the feed.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    /// The aggregates with events.
    pub aggregates: BTreeSet<AggregateId>,
    /// The legs that these are about, each with the aggregate of the last one.
    pub legs: BTreeMap<LegId, AggregateId>,
    /// The first [`Changes::TRANSACTIONS_MAX`] transactions, each with one of its aggregates.
    pub transactions: BTreeMap<Uuid, AggregateId>,
    /// Whether one of the transactions is an undo.
    pub has_undo: bool,
}

impl Changes {
    /// The number of transactions that are listed. A full list may be incomplete.
    pub const TRANSACTIONS_MAX: usize = 10_000;

    fn add(&mut self, committed: &CommittedEntry) -> Result<()> {
        for event in committed.entry.events.iter() {
            let id = Schedule::decode_id(event.aggregate);
            let id = id.map_err(|error| undecoded(committed, &error))?;
            self.aggregates.insert(id);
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

/// What has happened to an aggregate since it had a version.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Since {
    /// Whether it is so much that anything may have changed.
    pub all: bool,
    /// The version of the newest change of its own row.
    pub itself: Option<Version>,
    /// The legs that came, changed or left, each with the version of the newest change; of an airplane its rotations, as
    /// [`part_of`] has them.
    pub legs: BTreeMap<LegId, Version>,
}

impl Since {
    /// Whether a leg has changed that was read at a version.
    pub fn has_changed(&self, leg: LegId, read: Version) -> bool {
        self.all || self.legs.get(&leg).is_some_and(|changed| *changed > read)
    }

    /// The same of the aggregate's own row.
    pub fn has_itself_changed(&self, read: Version) -> bool {
        self.all || self.itself.is_some_and(|changed| changed > read)
    }

    /// Notes an event; those of an aggregate come newest first.
    fn note(&mut self, record: &Record) {
        let part = part_of(&record.event);
        if let Some(part) = part {
            self.legs.entry(part).or_insert(record.version);
        }
        // What an airplane flies is a part of it, and shown in its own row.
        if part.is_none() || matches!(record.aggregate, AggregateId::Airplane(_)) {
            self.itself = self.itself.or(Some(record.version));
        }
    }
}

/// The leg that an event is about, or the rotation that an airplane gets or gives up: rows that are parts of an aggregate,
/// told apart by their ids. None if it is about what the aggregate is itself.
pub fn part_of(event: &Event) -> Option<LegId> {
    match event {
        Event::RotationAssigned { rotation, .. } | Event::RotationUnassigned { rotation } => {
            Some(LegId(rotation.0))
        }
        event => event.leg_id(),
    }
}

impl Snapshot {
    /// What has changed behind a place of the feed, up to this state and perhaps beyond; none if it is more than
    /// [`CHANGES_MAX`].
    pub fn changes_after(
        &self,
        from: &Positions,
        cancel: &Cancel,
    ) -> crate::error::Result<Option<Changes>> {
        let mut changes = Changes::default();
        let Some(feed) = self.feed() else { return Ok(Some(changes)) };
        // Of a transaction that is decided, a part may stand behind what is folded up to.
        let to = feed.committed_positions();
        let mut entries = Vec::new();
        for shard in (0..feed.shards()).map(ShardId) {
            let (mut after, last) = (from.get(shard).index(), to.get(shard).index());
            while after < last {
                cancel.check()?;
                after = feed.read(shard, after, &mut entries)?;
                for entry in entries.drain(..) {
                    changes.add(&entry)?;
                }
                if changes.aggregates.len() + changes.legs.len() > CHANGES_MAX {
                    return Ok(None);
                }
            }
        }
        Ok(Some(changes))
    }

    /// What has happened to an aggregate since it had a version. Of the legs of a flight only `legs` are looked at.
    pub fn since(
        &self,
        aggregate: &AggregateId,
        version: Version,
        legs: impl Iterator<Item = LegId>,
    ) -> Result<Since> {
        let mut since = Since::default();
        let Some(feed) = self.feed() else { return Ok(since) };
        self.newest_events(&**feed, Subject::of_aggregate(aggregate), &mut |record| {
            if record.version <= version {
                return false;
            }
            since.note(record);
            since.all = since.legs.len() >= CHANGES_MAX;
            !since.all
        })?;
        if !matches!(aggregate, AggregateId::Flight(_)) {
            // That was the history of all its events; a flight's has only what was filed.
            return Ok(since);
        }
        for leg in legs {
            self.newest_events(&**feed, Subject::Leg(leg), &mut |record| {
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

    /// Visits the events of a subject, newest first, for as long as `visit` wants more.
    fn newest_events(
        &self,
        feed: &dyn Feed,
        subject: Subject,
        visit: &mut dyn FnMut(&Record) -> bool,
    ) -> Result<()> {
        let mut range = Range::prefix(subject.key());
        let mut wanted = NEWEST_ROWS;
        loop {
            let (mut rows, mut last) = (Vec::new(), Key::default());
            self.visit(&range, Direction::Backward, &mut |key, value| {
                rows.push(Row::decode(key, value)?);
                last = Key::from(key);
                let full = rows.len() == wanted;
                Ok(if full { ControlFlow::Break(()) } else { ControlFlow::Continue(()) })
            })?;
            let all = rows.len() < wanted;
            range.shrink(&last, Direction::Backward);
            rows.reverse();
            for (_, record) in records(feed, &rows)?.iter().rev() {
                if !visit(record) {
                    return Ok(());
                }
            }
            if all {
                return Ok(());
            }
            wanted = (wanted * 4).min(TOGETHER_MAX);
        }
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rotabase_engine::db::DbOptions;

    use super::super::follower::Follower;
    use super::super::history::Retention;
    use super::super::store::Store;
    use super::super::testing::{Happened, MemoryFeed, Model, actions};
    use super::*;

    fn folded(directory: &std::path::Path, happened: &[Happened]) -> Snapshot {
        let feed = MemoryFeed::new(3, 100);
        feed.append(happened);
        let store = Store::open(directory, 3, &DbOptions::default()).unwrap();
        let mut follower = Follower::open(store, feed.as_feed(), Retention::default()).unwrap();
        while follower.step().unwrap() {}
        follower.snapshot()
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

        #[test]
        fn what_has_changed_since_a_version_is_what_its_events_say(actions in actions(1..80)) {
            let happened = Model::of(&actions).happened;
            let directory = tempfile::tempdir().unwrap();
            let snapshot = folded(directory.path(), &happened);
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
                    if is_newer && !matches!(Subject::of(&id, &it.event), Subject::Leg(_)) {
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
