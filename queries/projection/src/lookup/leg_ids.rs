//! Enforces the primary key of `legs`: finds the ids that a write introduces, checks whether they are taken, and lists
//! duplicates.
//!
//! An aggregate knows only its own legs. A write that introduces leg ids therefore locks them across the shards, and
//! then looks them up in the projections with this module. Releases up to commit 25ba2c2 had no such check, so their
//! logs may give one leg id to several aggregates. The projections show the newest of those legs and keep the others as
//! [`HiddenLeg`]s.

use std::ops::ControlFlow;

use rotabase_engine::schedule::{Command, Event, LegId};
use rotabase_engine::threshold::Threshold;
use uuid::Uuid;

use crate::layout::count::Count;
use crate::layout::key::{Key, table};
use crate::layout::row::LegRow;
use crate::layout::rows::{Direction, Range, ReadRows, Result};
use crate::store::snapshot::Snapshot;

/// The number of ids that are looked up in one pass over the store.
const LOOKUP_BATCH: Threshold = Threshold::new(1 << 14, 1);

/// Up to this many ids are looked up one by one. Unlike a pass over the store, that needs no iterator and uses the Bloom
/// filters.
const SINGLE_LOOKUPS_MAX: Threshold = Threshold::new(64, 0);

/// The length of a leg's key in bytes: the table prefix and the id.
const LEG_KEY_BYTES: usize = 17;

/// The leg ids that one write adds to aggregates and removes from them, in any order.
#[derive(Clone, Debug, Default)]
pub struct LegIdChanges {
    added: Vec<u128>,
    removed: Vec<u128>,
}

/// The ids that a write adds more often than it removes them, in ascending order. A moved leg is not among them.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct NewLegIds(Vec<u128>);

impl LegIdChanges {
    /// Records a command of the write.
    pub fn note_command(&mut self, command: &Command) {
        if let Command::AddLeg(leg) | Command::ScheduleOpenLeg(leg) = command {
            self.added.push(leg.id.0.as_u128());
        } else if let Command::RemoveLeg { id, .. } | Command::RemoveOpenLeg { id, .. } = command {
            self.removed.push(id.0.as_u128());
        }
    }

    /// Records an event of the write.
    pub fn note_event(&mut self, event: &Event) {
        if let Event::LegAdded(leg) | Event::OpenLegScheduled(leg) = event {
            self.added.push(leg.id.0.as_u128());
        } else if let Event::LegRemoved { id } | Event::OpenLegRemoved { id } = event {
            self.removed.push(id.0.as_u128());
        }
    }

    /// Returns the number of leg additions recorded so far, including those that are part of a move.
    pub fn additions(&self) -> usize {
        self.added.len()
    }

    /// Returns the ids that the write introduces, or an id that it introduces twice.
    pub fn into_new_ids(mut self) -> std::result::Result<NewLegIds, LegId> {
        self.added.sort_unstable();
        self.removed.sort_unstable();
        let mut removed = self.removed.into_iter().peekable();
        self.added.retain(|id| {
            while removed.next_if(|removed| removed < id).is_some() {}
            removed.next_if_eq(id).is_none()
        });
        match self.added.windows(2).find(|pair| pair[0] == pair[1]) {
            Some(pair) => Err(leg_id(pair[0])),
            None => Ok(NewLegIds(self.added)),
        }
    }
}

impl NewLegIds {
    /// Whether the write introduces no id.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// The ids as keys to lock.
    pub fn keys(&self) -> impl Iterator<Item = u128> {
        self.0.iter().copied()
    }

    /// Adds ids that must also be free, although the write does not introduce them.
    #[must_use]
    pub fn with(self, absent: Vec<LegId>) -> Self {
        if absent.is_empty() { self } else { self.keys().map(leg_id).chain(absent).collect() }
    }

    /// Returns the lowest of the new ids that a leg in `snapshot` already has, if any.
    pub fn first_taken(&self, snapshot: &Snapshot) -> Result<Option<LegId>> {
        if snapshot.count(Count::Legs)? == 0 {
            return Ok(None);
        }
        if self.0.len() <= SINGLE_LOOKUPS_MAX.get() {
            for id in self.keys().map(leg_id) {
                if snapshot.leg(id)?.is_some() {
                    return Ok(Some(id));
                }
            }
            return Ok(None);
        }
        for ids in self.0.chunks(LOOKUP_BATCH.get()) {
            let keys: Vec<Key> = ids.iter().map(|id| Key::leg(leg_id(*id))).collect();
            let mut taken = None;
            snapshot.walk(&keys, &mut |at, _| {
                taken.get_or_insert(leg_id(ids[at]));
                Ok(())
            })?;
            if taken.is_some() {
                return Ok(taken);
            }
        }
        Ok(None)
    }
}

impl FromIterator<LegId> for NewLegIds {
    fn from_iter<I: IntoIterator<Item = LegId>>(ids: I) -> Self {
        let mut ids: Vec<u128> = ids.into_iter().map(|id| id.0.as_u128()).collect();
        ids.sort_unstable();
        ids.dedup();
        Self(ids)
    }
}

fn leg_id(key: u128) -> LegId {
    LegId(Uuid::from_u128(key))
}

/// A leg that queries cannot see, because a newer leg in another aggregate has the same id.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct HiddenLeg {
    /// The hidden leg.
    pub hidden: LegRow,
    /// The leg that queries show under this id.
    pub visible: LegRow,
}

impl Snapshot {
    /// Returns the lowest id at or after `from` that a hidden leg has.
    pub fn shared_id_from(&self, from: LegId) -> Result<Option<LegId>> {
        let later = Range { from: Key::rivals(from), ..Range::table(table::RIVALS) };
        self.first(&later, Direction::Forward, |key, value| {
            Ok(LegRow::decode(&key[..LEG_KEY_BYTES], value)?.leg.id)
        })
    }

    /// Returns up to `count_max` hidden legs, ordered by id.
    pub fn hidden_legs(&self, count_max: usize) -> Result<Vec<HiddenLeg>> {
        let mut rows = Vec::new();
        let rivals = Range::table(table::RIVALS);
        self.visit(&rivals, Direction::Forward, &mut |key, value| {
            if rows.len() == count_max {
                return Ok(ControlFlow::Break(()));
            }
            rows.push(LegRow::decode(&key[..LEG_KEY_BYTES], value)?);
            Ok(ControlFlow::Continue(()))
        })?;
        let mut legs = Vec::with_capacity(rows.len());
        for hidden in rows {
            legs.extend(self.leg(hidden.leg.id)?.map(|visible| HiddenLeg { hidden, visible }));
        }
        Ok(legs)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn new_ids(added: &[u128], removed: &[u128]) -> std::result::Result<NewLegIds, LegId> {
        LegIdChanges { added: added.to_vec(), removed: removed.to_vec() }.into_new_ids()
    }

    #[test]
    fn moved_and_deleted_legs_are_not_new() {
        assert_eq!(new_ids(&[7, 3, 5], &[9, 5, 1]), Ok(NewLegIds(vec![3, 7])));
        assert_eq!(new_ids(&[5, 5], &[5, 5]), Ok(NewLegIds(Vec::new())));
    }

    #[test]
    fn an_id_may_be_added_once_more_than_it_is_removed() {
        assert_eq!(new_ids(&[5, 5], &[5]), Ok(NewLegIds(vec![5])));
        assert_eq!(new_ids(&[5, 2, 5], &[]), Err(leg_id(5)));
        assert_eq!(new_ids(&[5, 5, 5], &[5]), Err(leg_id(5)));
    }
}
