//! Conflict detection at COMMIT: compares concurrent changes with a transaction's reads and writes.
//!
//! Below SERIALIZABLE, only the columns that were read can conflict. A column that changed back counts, because a later
//! statement may have read it in between. A moved leg counts in all columns, because COMMIT reserves only the
//! aggregates that it knows. A write of a row's current values emits no event, but is validated too. Two such writes do
//! not conflict.

mod lost_updates;
mod predicates;

use std::collections::{BTreeMap, BTreeSet};

pub use predicates::{ConflictCheck, touched};
use rotabase_engine::position::{Positions, Version};
use rotabase_engine::schedule::{AggregateId, Event, LegId};
use rotabase_projection::{Since, Snapshot, part_of};
use rotabase_values::error::Result;

use super::row_reads::{RowRead, RowReads, holds_legs};
use super::{AggregateKind, Cancel, PartsRead, ReadSet};
use crate::tables::changed_columns::{self, ColumnSet};
use crate::tables::references::References;

/// The read set and the write set of a transaction.
#[derive(Debug)]
pub struct Footprint<'a> {
    /// Its events in order, each with its aggregate and version.
    pub events: &'a [(AggregateId, Version, Event)],
    /// The version of each written aggregate before those events.
    pub bases: &'a BTreeMap<AggregateId, Version>,
    /// The aggregates whose version must not have changed, because a statement required that version.
    pub pinned: &'a BTreeSet<AggregateId>,
    /// The references to rotations that the events add and remove.
    pub references: References,
    /// Its recorded reads.
    pub reads: &'a ReadSet,
    /// The log positions of its first snapshot.
    pub first: &'a Positions,
    /// Its latest snapshot, without its own events.
    pub base: &'a Snapshot,
    /// Whether it is SERIALIZABLE.
    pub serializable: bool,
    /// Whether its rotation assignments may be added to concurrent ones for the same airplane.
    pub adds_rotations: bool,
}

/// The object on which a transaction conflicts with a concurrent one.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Conflict {
    /// An aggregate that was changed, created or removed.
    Aggregate(AggregateId),
    /// A leg that was changed, inserted or deleted.
    Leg(LegId),
    /// There are too many concurrent changes to examine individually.
    Anything,
}

impl Footprint<'_> {
    /// Returns the first conflict, if any. `newest` must contain every decision that precedes this commit.
    pub fn conflict(&self, newest: &Snapshot, cancel: &Cancel) -> Result<Option<Conflict>> {
        if let Some(conflict) = self.overtaken(newest)? {
            return Ok(Some(conflict));
        }
        if self.references.removes_rotations()
            && let Some((_, airplane)) = self.references.dangling(newest)?.first()
        {
            return Ok(Some(Conflict::Aggregate(AggregateId::Airplane(*airplane))));
        }
        for (id, read) in self.reads.aggregates() {
            if let Some(conflict) = self.changed(id, read, newest)? {
                return Ok(Some(conflict));
            }
        }
        for leg in self.reads.absent_legs() {
            if newest.leg(*leg)?.is_some() {
                return Ok(Some(Conflict::Leg(*leg)));
            }
        }
        if self.serializable {
            return self.touched(newest, cancel);
        }
        self.changed_coarsely(newest, cancel)
    }

    /// Finds a write-write conflict: a row that both this transaction and a concurrent one have changed.
    fn overtaken(&self, newest: &Snapshot) -> Result<Option<Conflict>> {
        let mut changed: BTreeMap<&AggregateId, Vec<&Event>> = BTreeMap::new();
        for (id, base) in self.bases {
            if newest.version(id)? != *base {
                changed.insert(id, Vec::new());
            }
        }
        if changed.is_empty() {
            return Ok(None);
        }
        for (id, _, event) in self.events {
            changed.get_mut(id).into_iter().for_each(|events| events.push(event));
        }
        for (id, events) in changed {
            let base = self.bases[id];
            if self.pinned.contains(id) {
                return Ok(Some(Conflict::Aggregate(*id)));
            }
            let since = newest.since(id, base, events.iter().copied().filter_map(Event::leg_id))?;
            let is_assignment = |event: &Event| {
                matches!(event, Event::RotationAssigned { .. } | Event::RotationUnassigned { .. })
            };
            let one = events.into_iter().find(|it| {
                is_overtaken([*it].into_iter(), &since, base)
                    || (is_assignment(it) && !self.adds_rotations && since.has_itself_changed(base))
            });
            if let Some(event) = one {
                let of_leg = event.leg_id().map(Conflict::Leg);
                return Ok(Some(of_leg.unwrap_or(Conflict::Aggregate(*id))));
            }
        }
        Ok(None)
    }

    /// Finds a concurrent change to the parts of an aggregate that the transaction has read.
    fn changed(
        &self,
        id: &AggregateId,
        read: &PartsRead,
        newest: &Snapshot,
    ) -> Result<Option<Conflict>> {
        if newest.version(id)? == read.version {
            return Ok(None);
        }
        if read.whole {
            return Ok(Some(Conflict::Aggregate(*id)));
        }
        if read.time_zone
            && let AggregateId::Airport(code) = id
            && self.base.airport(*code)?.and_then(|row| row.time_zone)
                != newest.airport(*code)?.and_then(|row| row.time_zone)
        {
            return Ok(Some(Conflict::Aggregate(*id)));
        }
        if self.reads.saw_no_legs(read)
            && let AggregateId::Rotation(rotation) = id
            && newest.rotation(*rotation)?.is_some_and(|row| row.legs > 0)
        {
            return Ok(Some(Conflict::Aggregate(*id)));
        }
        if let Some(version) = read.leg_times
            && let Some(leg) = retimed_leg(id, version, newest)?
        {
            return Ok(Some(Conflict::Leg(leg)));
        }
        changed_row(id, read, newest)
    }

    /// Finds a concurrent change to the rows that count as read because the read set has overflowed.
    fn changed_coarsely(&self, newest: &Snapshot, cancel: &Cancel) -> Result<Option<Conflict>> {
        if !self.reads.has_overflowed() {
            return Ok(None);
        }
        let Some(changes) = newest.changes_after(self.first, cancel)? else {
            return Ok(Some(Conflict::Anything));
        };
        let is_read = |id: &AggregateId| self.reads.reads_whole(AggregateKind::of(id));
        Ok(changes.aggregates.into_iter().find(is_read).map(Conflict::Aggregate))
    }

    /// Finds a concurrent change that matches a predicate of a SERIALIZABLE transaction.
    fn touched(&self, newest: &Snapshot, cancel: &Cancel) -> Result<Option<Conflict>> {
        let Some(changes) = newest.changes_after(self.first, cancel)? else {
            return Ok(Some(Conflict::Anything));
        };
        if self.reads.reads_everything() {
            return Ok(changes.aggregates.first().copied().map(Conflict::Aggregate));
        }
        let is_read = |id: &&AggregateId| self.reads.reads_unconditionally(AggregateKind::of(id));
        if let Some(id) = changes.aggregates.iter().find(is_read) {
            return Ok(Some(Conflict::Aggregate(*id)));
        }
        let judged =
            ConflictCheck { changes: &changes, own: self.bases, before: self.base, after: newest };
        Ok(touched(self.reads.conditions(), &judged, cancel)?.map(Conflict::Aggregate))
    }
}

/// Finds a leg that has entered or left a rotation, or has been retimed there, after `version`.
fn retimed_leg(id: &AggregateId, version: Version, newest: &Snapshot) -> Result<Option<LegId>> {
    for leg in newest.since(id, version, std::iter::empty())?.legs.into_keys() {
        if changed_columns::of_leg(newest, id, leg, version)?.intersects(ColumnSet::of_leg_times())
        {
            return Ok(Some(leg));
        }
    }
    Ok(None)
}

/// Finds a row of the aggregate `id` in which a column that was read has changed since.
fn changed_row(id: &AggregateId, read: &PartsRead, newest: &Snapshot) -> Result<Option<Conflict>> {
    let since = newest.since(id, read.version, read.legs.keys().copied())?;
    for RowRead { version, columns } in read.itself.into_iter().flat_map(RowReads::each) {
        if since.has_itself_changed(version)
            && (columns == ColumnSet::ALL
                || columns.intersects(changed_columns::of_aggregate(newest, id, version)?))
        {
            return Ok(Some(Conflict::Aggregate(*id)));
        }
    }
    let legs = read.legs.iter().flat_map(|(leg, reads)| reads.each().map(move |it| (*leg, it)));
    for (leg, RowRead { version, columns }) in legs {
        if !since.has_changed(leg, version) {
            continue;
        }
        if !holds_legs(id) {
            return Ok(Some(Conflict::Aggregate(*id)));
        }
        if columns == ColumnSet::ALL
            || columns.intersects(changed_columns::of_leg(newest, id, leg, version)?)
        {
            return Ok(Some(Conflict::Leg(leg)));
        }
    }
    Ok(None)
}

/// Returns whether another transaction has changed, after `version`, a row that one of `events` also changes.
pub fn is_overtaken<'e>(
    mut events: impl Iterator<Item = &'e Event>,
    since: &Since,
    version: Version,
) -> bool {
    events.any(|event| match part_of(event) {
        Some(part) => since.has_changed(part, version),
        None => since.has_itself_changed(version),
    })
}
