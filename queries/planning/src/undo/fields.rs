//! Field-level undo: lists the fields of each kind of subject, and reverts only those that a change set.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{
    AircraftType, ChildKey, ChildRow, Children, GroundTimeRule, Leg, MaintenancePeriod,
    MinimumGroundTime, RotationId, TimeZoneName, UtcTime,
};

/// A leg and its rotation. Departure and arrival are separate fields here, so that each can be undone independently.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct PlacedLeg {
    /// `None` for an open leg.
    pub(super) rotation: Option<RotationId>,
    pub(super) departure: UtcTime,
    pub(super) arrival: UtcTime,
    pub(super) leg: Leg,
}

impl PlacedLeg {
    pub(super) fn of(leg: &Leg, rotation: Option<RotationId>) -> Self {
        let (departure, arrival) = (leg.block.departure(), leg.block.arrival());
        Self { rotation, departure, arrival, leg: *leg }
    }
}

/// The fields of an airport.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Airport {
    pub(super) minimum_ground_time: MinimumGroundTime,
    pub(super) time_zone: Option<TimeZoneName>,
    pub(super) rules: Children,
    pub(super) revision: i64,
}

/// The fields of an airplane.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Airplane {
    pub(super) aircraft_type: Option<AircraftType>,
    pub(super) minimum_ground_time: MinimumGroundTime,
    pub(super) rotations: BTreeSet<RotationId>,
    pub(super) periods: Children,
    pub(super) revision: i64,
}

/// The fields of a rotation, without its legs.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) struct Rotation {
    pub(super) name: Option<String>,
    pub(super) revision: i64,
}

/// A field that can be undone, named after its column. `revision` is not one, because it only counts changes.
pub(super) struct Field<T> {
    pub(super) name: &'static str,
    pub(super) is_same: fn(&T, &T) -> bool,
    /// Reverts this field in the row passed as the second argument. Returns false if the field no longer has the value
    /// that the change gave it.
    revert: fn(&RowVersions<'_, T>, &mut T) -> bool,
}

/// A row's state before a change (`found`), after it (`left`), and now.
struct RowVersions<'a, T> {
    found: &'a T,
    left: &'a T,
    now: &'a T,
}

/// A row type that can be undone field by field.
pub(super) trait Fields: Clone + 'static {
    const FIELDS: &'static [Field<Self>];
}

macro_rules! field {
    ($name:literal $(.$field:ident)+) => {
        Field {
            name: $name,
            is_same: |one, other| one$(.$field)+ == other$(.$field)+,
            revert: |change, back| {
                back$(.$field)+.clone_from(&change.found$(.$field)+);
                change.left$(.$field)+ == change.now$(.$field)+
            },
        }
    };
}

/// Defines a field that holds child rows, each of which is reverted by itself.
macro_rules! children {
    ($name:literal.$field:ident) => {
        Field {
            name: $name,
            is_same: |one, other| changed_children(&one.$field, &other.$field).next().is_none(),
            revert: |change, back| {
                revert_children(&change.found.$field, &change.left.$field, &mut back.$field)
            },
        }
    };
}

impl Fields for MaintenancePeriod {
    const FIELDS: &'static [Field<Self>] =
        &[field!("airport".airport), field!("times".time), field!("description".description)];
}

impl Fields for GroundTimeRule {
    const FIELDS: &'static [Field<Self>] = &[field!("minimum_ground_time".minimum_ground_time)];
}

impl Fields for Airport {
    const FIELDS: &'static [Field<Self>] = &[
        field!("minimum_ground_time".minimum_ground_time),
        field!("time_zone".time_zone),
        children!("ground time rule".rules),
    ];
}

impl Fields for Airplane {
    const FIELDS: &'static [Field<Self>] = &[
        field!("aircraft_type".aircraft_type),
        field!("minimum_ground_time".minimum_ground_time),
        Field {
            name: "rotation_id",
            is_same: |one, other| one.rotations == other.rotations,
            revert: revert_rotations,
        },
        children!("maintenance period".periods),
    ];
}

impl Fields for Rotation {
    const FIELDS: &'static [Field<Self>] = &[field!("name".name)];
}

impl Fields for PlacedLeg {
    const FIELDS: &'static [Field<Self>] = &[
        field!("rotation_id".rotation),
        field!("carrier".leg.designator.flight.carrier),
        field!("flight_number".leg.designator.flight.number),
        field!("suffix".leg.designator.flight.suffix),
        field!("day_of_origin".leg.designator.day_of_origin),
        field!("departure_airport".leg.designator.departure_airport),
        field!("arrival_airport".leg.arrival_airport),
        field!("departure_time".departure),
        field!("arrival_time".arrival),
        field!("departure_utc_offset".leg.departure_utc_offset_minutes),
        field!("arrival_utc_offset".leg.arrival_utc_offset_minutes),
        field!("leg_sequence".leg.leg_sequence),
        field!("itinerary_variation".leg.itinerary_variation),
        field!("service_type".leg.service_type),
        field!("aircraft_type".leg.aircraft_type),
        field!("operating_carrier".leg.operating_carrier),
    ];
}

/// Reverts an airplane's assignments. With at most one rotation, the assignment is a single field. With several, each
/// assignment is reverted independently.
fn revert_rotations(change: &RowVersions<'_, Airplane>, back: &mut Airplane) -> bool {
    let [found, left, now] = [change.found, change.left, change.now].map(|it| &it.rotations);
    if [found, left, now].iter().all(|rotations| rotations.len() < 2) {
        back.rotations.clone_from(found);
        return left == now;
    }
    let (mut came, went) = (left.difference(found), found.difference(left));
    let fits = came.all(|it| now.contains(it)) && went.clone().all(|it| !now.contains(it));
    back.rotations.retain(|it| found.contains(it) || !left.contains(it));
    back.rotations.extend(went);
    fits
}

/// Returns the child rows that differ in more than their revision: each before and after.
pub(super) fn changed_children<'a>(
    before: &'a Children,
    after: &'a Children,
) -> impl Iterator<Item = (ChildKey, Option<&'a ChildRow>, Option<&'a ChildRow>)> {
    let values = |row: Option<&ChildRow>| row.map(|row| row.clone().with_revision(0));
    before.differences(after).filter(move |(_, was, is)| values(*was) != values(*is))
}

/// Reverts the rows that differ between `found` and `left` in the current rows `back`.
fn revert_children(found: &Children, left: &Children, back: &mut Children) -> bool {
    fn period(row: Option<&ChildRow>) -> Option<&MaintenancePeriod> {
        if let ChildRow::Period(period) = row? { Some(period) } else { None }
    }
    fn rule(row: Option<&ChildRow>) -> Option<&GroundTimeRule> {
        if let ChildRow::Rule(rule) = row? { Some(rule) } else { None }
    }
    changed_children(found, left).all(|(key, found, left)| {
        let now = back.get(key);
        let row = match key {
            ChildKey::Period(_) => {
                revert(period(found), period(left), period(now)).map(|it| it.map(ChildRow::Period))
            }
            ChildKey::Rule(_) => {
                revert(rule(found), rule(left), rule(now)).map(|it| it.map(ChildRow::Rule))
            }
        };
        row.map(|row| back.set(key, row)).is_ok()
    })
}

/// A conflict between the change being undone and a later change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Conflict {
    /// The named field, which the change set, has a different value now.
    Field(&'static str),
    /// The row has been deleted since.
    Deleted,
    /// The change deleted the row, but it has been recreated since.
    Recreated,
}

/// Undoes the change from `found` to `left` on the current state `now`. Fields that the change did not set keep their
/// current values. Undoing a creation deletes the row, and conflicts if any field has changed since. `None` means that
/// the row does not exist.
pub(super) fn revert<T: Fields>(
    found: Option<&T>,
    left: Option<&T>,
    now: Option<&T>,
) -> Result<Option<T>, Conflict> {
    let (left, now) = match (left, now) {
        (None, None) => return Ok(found.cloned()),
        (None, Some(now)) if found.is_none() => return Ok(Some(now.clone())),
        (None, Some(_)) => return Err(Conflict::Recreated),
        (Some(_), None) => return Err(Conflict::Deleted),
        (Some(left), Some(now)) => (left, now),
    };
    let mut back = now.clone();
    for field in T::FIELDS {
        let is_undone = match found {
            Some(found) if (field.is_same)(found, left) => true,
            Some(found) => (field.revert)(&RowVersions { found, left, now }, &mut back),
            None => (field.is_same)(left, now),
        };
        if !is_undone {
            return Err(Conflict::Field(field.name));
        }
    }
    Ok(found.map(|_| back))
}

impl Airport {
    /// Returns whether two states of an airport differ only in their rules and revision.
    pub(super) fn has_columns_of(&self, other: &Self) -> bool {
        (self.minimum_ground_time, self.time_zone) == (other.minimum_ground_time, other.time_zone)
    }
}

impl Airplane {
    /// Returns whether two states of an airplane differ only in their rotations, periods and revision.
    pub(super) fn has_columns_of(&self, other: &Self) -> bool {
        (self.aircraft_type, self.minimum_ground_time)
            == (other.aircraft_type, other.minimum_ground_time)
    }
}
