//! The entries of a [read set](super::reads): the rows that were read, with their columns and versions.

use std::collections::BTreeSet;

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Event, LegId};
use rotabase_projection::part_of;
use uuid::Uuid;

use crate::tables::changed_columns::ColumnSet;

/// The part of an aggregate that a read depends on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Part {
    /// The rows that match a [`super::Condition`], which is recorded separately.
    Conditional,
    /// The aggregate's own row: an airport, an airplane or a rotation's name.
    Itself,
    /// A rotation that had no legs when its own row was read. If the transaction also scans `legs`, it has observed that
    /// the rotation is empty.
    Bare,
    /// The fact that a rotation has no legs.
    NoLegs,
    /// The number and the times of a rotation's legs, from which its summaries are derived.
    LegTimes,
    /// One leg of a rotation or flight, or one assignment of an airplane. For an assignment, the `LegId` holds the id
    /// of the assigned rotation.
    Leg(LegId),
    /// The time zone of an airport.
    TimeZone,
    /// All rows of the aggregate, including absent ones.
    Whole,
}

/// A read of some columns of one row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RowRead {
    /// The oldest version of the row's aggregate at which it was read.
    pub(super) version: Version,
    pub(super) columns: ColumnSet,
}

impl RowRead {
    pub(super) fn of_all_columns(version: Version) -> Self {
        Self { version, columns: ColumnSet::ALL }
    }

    fn add(&mut self, other: Self) {
        self.version = self.version.min(other.version);
        self.columns = self.columns.union(other.columns);
    }
}

/// The reads of one row. A request often lists a few columns, and reads the others only when it edits the row.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) struct RowReads {
    pub(super) oldest: RowRead,
    /// The reads of further columns at later versions, combined.
    later: Option<RowRead>,
}

impl RowReads {
    pub(super) fn new(oldest: RowRead) -> Self {
        Self { oldest, later: None }
    }

    pub(super) fn add(&mut self, mut read: RowRead) {
        if read.version < self.oldest.version {
            std::mem::swap(&mut read, &mut self.oldest);
        }
        if read.version == self.oldest.version {
            self.oldest.add(read);
        } else if !self.oldest.columns.contains(read.columns) {
            self.later.get_or_insert(read).add(read);
        }
    }

    pub(super) fn clamp(&mut self, version: Version) {
        for read in self.later.iter_mut().chain([&mut self.oldest]) {
            read.version = version.min(read.version);
        }
    }

    /// Forgets all columns but `kept`. Returns whether any read remains.
    pub(super) fn retain(&mut self, kept: ColumnSet) -> bool {
        let reduced = |read: RowRead| RowRead { columns: read.columns.intersection(kept), ..read };
        let mut remaining = self.each().map(reduced).filter(|read| !read.columns.is_empty());
        let Some(oldest) = remaining.next() else { return false };
        *self = Self { oldest, later: remaining.next() };
        true
    }

    pub(super) fn each(self) -> impl Iterator<Item = RowRead> {
        std::iter::once(self.oldest).chain(self.later)
    }
}

/// The keys of rows that a transaction writes or locks. A leg has the same key in every aggregate. An airplane's child can
/// move too, so the read set also looks for its id on other airplanes.
#[derive(Clone, Debug, Default)]
pub struct RowKeys {
    /// The aggregates whose own row is included.
    pub(super) aggregates: BTreeSet<AggregateId>,
    pub(super) legs: BTreeSet<LegId>,
    /// The assignments, maintenance periods and ground time rules, as in [`Part::Leg`].
    pub(super) children: BTreeSet<(AggregateId, LegId)>,
}

impl RowKeys {
    /// Adds the row that an event changes.
    pub fn insert_changed(&mut self, id: AggregateId, event: &Event) {
        self.insert(id, part_of(event).map_or(Part::Itself, Part::Leg));
    }

    /// Adds the row of a [`Part::Leg`], or else the aggregate's own row.
    pub fn insert(&mut self, id: AggregateId, part: Part) {
        match part {
            Part::Leg(leg) if holds_legs(&id) => self.legs.insert(leg),
            Part::Leg(child) => self.children.insert((id, child)),
            _ => self.aggregates.insert(id),
        };
    }

    /// Returns whether there is no key.
    pub fn is_empty(&self) -> bool {
        self.aggregates.is_empty() && self.legs.is_empty() && self.children.is_empty()
    }

    pub(super) fn len(&self) -> usize {
        self.aggregates.len() + self.legs.len() + self.children.len()
    }

    /// Adds the keys of `other`, except those of legs.
    pub(super) fn extend_without_legs(&mut self, other: &Self) {
        self.aggregates.extend(&other.aggregates);
        self.children.extend(&other.children);
    }

    /// Returns these keys without those of `other`.
    #[must_use]
    pub fn without(mut self, other: &Self) -> Self {
        self.aggregates.retain(|id| !other.aggregates.contains(id));
        self.legs.retain(|leg| !other.legs.contains(leg));
        self.children.retain(|child| !other.children.contains(child));
        self
    }

    /// Returns whether the own row of an aggregate is included, or one of its rows other than legs.
    pub(super) fn has_rows_of(&self, id: &AggregateId) -> bool {
        let first_child = self.children.range((*id, LegId(Uuid::nil()))..).next();
        self.aggregates.contains(id) || first_child.is_some_and(|(owner, _)| owner == id)
    }

    /// Returns the assignments and maintenance periods.
    pub(super) fn children_of_airplanes(&self) -> impl Iterator<Item = (AggregateId, LegId)> {
        self.children.iter().copied().filter(|(id, _)| matches!(id, AggregateId::Airplane(_)))
    }

    pub(super) fn contains(&self, id: &AggregateId, part: Part) -> bool {
        match part {
            Part::Leg(leg) if holds_legs(id) => self.legs.contains(&leg),
            Part::Leg(child) => self.children.contains(&(*id, child)),
            Part::Itself => self.aggregates.contains(id),
            _ => false,
        }
    }
}

pub(super) fn holds_legs(id: &AggregateId) -> bool {
    matches!(id, AggregateId::Rotation(_) | AggregateId::Flight(_))
}
