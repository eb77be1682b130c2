//! Finds the columns of a row that events have changed since a version of its aggregate.

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Event, Leg, LegId};
use rotabase_projection::Snapshot;
use rotabase_values::compare;
use rotabase_values::error::Result;

use super::{airplanes, airports, legs, rotations};

/// A set of column positions in one table.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ColumnSet(u32);

impl ColumnSet {
    pub(crate) const ALL: Self = Self(u32::MAX);

    /// Returns the set of `columns`, or all columns if one of them has no bit.
    pub(crate) fn of(columns: impl IntoIterator<Item = usize>) -> Self {
        let bit = |column| 1_u32.checked_shl(u32::try_from(column).ok()?).map(Self);
        columns.into_iter().map(|it| bit(it).unwrap_or(Self::ALL)).fold(Self(0), Self::union)
    }

    /// Returns the columns of `legs` without its two counters.
    pub(crate) fn of_leg_values() -> Self {
        let is_value = |column: &usize| ![legs::VERSION, legs::REVISION].contains(column);
        Self::of((0..legs::COLUMNS.len()).filter(is_value))
    }

    /// Returns the columns of `legs` from which a rotation's summaries are derived.
    pub(crate) fn of_leg_times() -> Self {
        Self::of([legs::DEPARTURE_TIME, legs::ARRIVAL_TIME])
    }

    pub(crate) fn union(self, other: Self) -> Self {
        Self(self.0 | other.0)
    }

    pub(crate) fn intersection(self, other: Self) -> Self {
        Self(self.0 & other.0)
    }

    pub(crate) fn is_empty(self) -> bool {
        self.0 == 0
    }

    pub(crate) fn contains(self, other: Self) -> bool {
        self.union(other) == self
    }

    pub(crate) fn intersects(self, other: Self) -> bool {
        self.0 & other.0 != 0
    }
}

/// Returns the columns of a leg that have changed after `version` of the aggregate that held it. A leg that has entered
/// or left the aggregate has changed in all columns.
pub(crate) fn of_leg(
    snapshot: &Snapshot,
    holder: &AggregateId,
    id: LegId,
    version: Version,
) -> Result<ColumnSet> {
    let stored = snapshot.leg(id)?.filter(|row| row.owner.aggregate() == *holder);
    let Some(current) = stored.map(|row| row.leg) else { return Ok(ColumnSet::ALL) };
    let (mut changed, mut was_held) = (ColumnSet::of([legs::REVISION]), false);
    snapshot.visit_events_backward(holder, Some(id), &mut |event_version, event| {
        let is_later = event_version > version;
        if let Some(earlier) = event.leg() {
            changed = changed.union(differences(earlier, &current));
            was_held = !is_later;
        }
        is_later
    })?;
    Ok(if was_held { changed } else { ColumnSet::ALL })
}

fn differences(one: &Leg, other: &Leg) -> ColumnSet {
    ColumnSet::of((0..legs::COLUMNS.len()).filter(|column| {
        let value = legs::COLUMNS[*column].value;
        compare::any(&value(one, None), &value(other, None)).is_ne()
    }))
}

/// Returns the columns of an airport, an airplane or a rotation that have changed after `version`. Columns that are
/// derived from legs are not included.
pub(crate) fn of_aggregate(
    snapshot: &Snapshot,
    id: &AggregateId,
    version: Version,
) -> Result<ColumnSet> {
    let counters = match id {
        AggregateId::Airport(_) => ColumnSet::of([airports::REVISION, airports::VERSION]),
        AggregateId::Airplane(_) => ColumnSet::of([airplanes::REVISION, airplanes::VERSION]),
        AggregateId::Rotation(_) => ColumnSet::of([rotations::REVISION]),
        _ => return Ok(ColumnSet::ALL),
    };

    let mut changed = ColumnSet::default();
    // An airplane's event repeats its unchanged attribute, so it must be compared with its predecessor.
    let mut later_attributes = None;
    snapshot.visit_events_backward(id, None, &mut |event_version, event| {
        let is_later = event_version > version;
        // A period or a rule changes only its owner's `version`, which alone is no conflict.
        if is_later && event.child_key().is_none() {
            changed = changed.union(counters).union(set_by(event));
        }
        if let Event::AirplaneRegistered { aircraft_type, minimum_ground_time }
        | Event::AirplaneChanged { aircraft_type, minimum_ground_time } = *event
        {
            if let Some((later_type, later_time)) = later_attributes {
                let differing = [
                    (later_type != aircraft_type).then_some(airplanes::AIRCRAFT_TYPE),
                    (later_time != minimum_ground_time).then_some(airplanes::MINIMUM_GROUND_TIME),
                ];
                changed = changed.union(ColumnSet::of(differing.into_iter().flatten()));
            }
            later_attributes = is_later.then_some((aircraft_type, minimum_ground_time));
        }
        is_later || later_attributes.is_some()
    })?;
    Ok(if later_attributes.is_some() { ColumnSet::ALL } else { changed })
}

/// Returns the columns of its aggregate's own row that an event always changes, apart from the version and the revision.
fn set_by(event: &Event) -> ColumnSet {
    match event {
        Event::AirportMinimumGroundTimeChanged { .. } => {
            ColumnSet::of([airports::MINIMUM_GROUND_TIME])
        }
        Event::AirportTimeZoneChanged { .. } => ColumnSet::of([airports::TIME_ZONE]),
        Event::RotationAssigned { .. } | Event::RotationUnassigned { .. } => {
            ColumnSet::of([airplanes::ROTATION_ID])
        }
        Event::RotationRenamed { .. } => ColumnSet::of([rotations::NAME]),
        Event::AirplaneChanged { .. } | Event::Revised { .. } => ColumnSet::default(),
        _ if event.leg_id().is_some() => ColumnSet::default(),
        _ => ColumnSet::ALL,
    }
}
