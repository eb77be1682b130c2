//! Field-level undo: lists the fields of each kind of subject, and reverts only those that a change set.
//!
//! Undo compares a leg's times separately, because a user can want to revert only a departure.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{
    BlockTime, ChildKey, ChildRow, Children, GroundTimeRule, Leg, LegEnd, LegField,
    MaintenancePeriod, RotationId, RowKey, RowState, UtcTime,
};

/// A leg and its rotation. Departure and arrival are separate fields here, so that an undo can revert one of them.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct PlacedLeg {
    /// `None` for an open leg.
    pub(crate) rotation: Option<RotationId>,
    pub(crate) departure: UtcTime,
    pub(crate) arrival: UtcTime,
    pub(crate) leg: Leg,
}

impl PlacedLeg {
    pub(crate) fn of(leg: &Leg, rotation: Option<RotationId>) -> Self {
        let (departure, arrival) = (leg.block.departure(), leg.block.arrival());
        Self { rotation, departure, arrival, leg: *leg }
    }

    fn block_time(&self) -> i128 {
        duration(self.departure, self.arrival)
    }

    /// Returns the departure and the arrival.
    pub(super) fn ends(&self) -> [LegEnd; 2] {
        let [from, to] = LegEnd::both(&self.leg);
        [LegEnd { time: self.departure, ..from }, LegEnd { time: self.arrival, ..to }]
    }

    /// For the departure and the arrival, returns whether `other` has another airport, time and offset. A shift that
    /// keeps the block time does not count as another time.
    fn differences(&self, other: &Self) -> [[bool; 3]; 2] {
        let is_shift = self.block_time() == other.block_time();
        [0, 1].map(|end| {
            let (one, other) = (self.ends()[end], other.ends()[end]);
            [
                one.airport != other.airport,
                one.time != other.time && !is_shift,
                one.offset != other.offset,
            ]
        })
    }
}

/// Returns the microseconds between two times, which may be infinite.
fn duration(start: UtcTime, end: UtcTime) -> i128 {
    i128::from(end.0) - i128::from(start.0)
}

/// Returns whether an undo reverts one half of a shift, given the durations of a leg or period. Two changes form a
/// shift if the duration changes less with both than with either one.
fn splits_shift([found, left, now, back]: [i128; 4]) -> bool {
    found.abs_diff(now) < found.abs_diff(left).min(found.abs_diff(back))
}

/// Fails if an undo from `now` to `back` combines one change's airport with another change's opposite airport, or with
/// its time or offset at that airport, or if it reverts one half of a shift. Neither change has planned such a leg.
pub(super) fn check_route([found, left, now, back]: [&PlacedLeg; 4]) -> Result<(), Conflict> {
    const NAMES: [[&str; 3]; 2] = [
        ["departure_airport", "departure_time", "departure_utc_offset"],
        ["arrival_airport", "arrival_time", "arrival_utc_offset"],
    ];
    if back.differences(found) == [[false; 3]; 2] {
        return Ok(());
    }
    let (own, later) = (now.differences(back), left.differences(now));
    if splits_shift([found, left, now, back].map(PlacedLeg::block_time)) {
        return Err(Conflict::Field(NAMES[usize::from(left.arrival != now.arrival)][1]));
    }
    for (end, names) in NAMES.iter().enumerate() {
        let [airport, time, offset] = own[end];
        let is_tied = [own[1 - end][0] || time || offset, airport, airport];
        if let Some(field) = (0..3).find(|field| later[end][*field] && is_tied[*field]) {
            return Err(Conflict::Field(names[field]));
        }
    }
    Ok(())
}

/// Returns whether a leg is pinned after an undo or a merge from `now` to `back`. A pin refers to the rotation in which
/// it was set, so it must not pass to the rotation that the other side has chosen.
pub(super) fn is_pinned([found, now, back]: [&PlacedLeg; 3], tolerance: Tolerance) -> bool {
    if back.rotation != now.rotation {
        found.leg.is_pinned && (tolerance.merges() || back.leg.is_pinned)
    } else if back.rotation != found.rotation && tolerance.merges() {
        now.leg.is_pinned
    } else {
        back.leg.is_pinned
    }
}

/// An airport, an airplane or a rotation, with its ground time rules, or its assignments and maintenance periods.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct OwnerRow {
    pub(crate) row: RowState,
    /// The rotations of an airplane, sorted.
    pub(crate) rotations: Vec<RotationId>,
    pub(crate) children: Children,
}

impl OwnerRow {
    /// Returns whether an airplane has the assignment or maintenance period `key`.
    pub(crate) fn has(&self, key: RowKey) -> bool {
        match key {
            RowKey::Assignment(id) => self.rotations.binary_search(&id).is_ok(),
            RowKey::Period(id) => self.children.get(ChildKey::Period(id)).is_some(),
            _ => false,
        }
    }

    /// Returns the name of a rotation.
    pub(crate) fn name(&self) -> Option<&str> {
        if let RowState::Rotation { name, .. } = &self.row { name.as_deref() } else { None }
    }

    /// Returns whether two states differ only in their assignments, child rows and revision.
    pub(crate) fn has_columns_of(&self, other: &Self) -> bool {
        are_same(&Self::FIELDS[..OWNER_COLUMNS], self, other)
    }
}

/// The airplanes of a rotation or maintenance period, which are one field in a scenario.
#[derive(Clone, Debug)]
pub(crate) struct Placement {
    pub(crate) row: RowState,
}

/// A field that can be undone, named after its column. `revision` is not one, because it only counts changes.
pub(crate) struct Field<T> {
    pub(crate) name: &'static str,
    /// The field of a leg that this one undoes.
    leg: Option<LegField>,
    pub(crate) is_same: fn(&Self, &T, &T) -> bool,
    /// Reverts this field in the row passed as the second argument. Returns false if the field no longer has the value
    /// that the change gave it.
    revert: fn(&Self, &RowVersions<'_, T>, &mut T) -> bool,
}

/// A row's state before a change (`found`), after it (`left`), and now.
struct RowVersions<'a, T> {
    found: &'a T,
    left: &'a T,
    now: &'a T,
    tolerance: Tolerance,
}

/// Which current values of a field allow it to be set.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tolerance {
    /// Only the expected value, as in an undo.
    Expected,
    /// The expected value or the target value, as when a planner reverts a step in a scenario.
    ExpectedOrTarget,
    /// The same values, as when a scenario's entry is merged with the plan.
    Merge,
    /// Any value, as when a planner decides a conflict for the scenario.
    Any,
}

impl Tolerance {
    /// Returns whether a field that already has its target value is left alone.
    pub(crate) fn accepts_target(self) -> bool {
        matches!(self, Self::ExpectedOrTarget | Self::Merge)
    }

    /// Returns whether two independent edits are combined, as opposed to one being reverted.
    pub(crate) fn merges(self) -> bool {
        matches!(self, Self::Merge | Self::Any)
    }
}

impl<T> RowVersions<'_, T> {
    /// Returns the reverted value of a part of the row, or `None` if both sides have changed it.
    fn reverted<V: PartialEq>(&self, part: fn(&T) -> V) -> Option<V> {
        let [found, left, now] = [self.found, self.left, self.now].map(part);
        if found == left {
            return Some(now);
        }
        (left == now).then_some(found)
    }
}

/// A row type that can be undone field by field.
pub(crate) trait Fields: Clone + 'static {
    const FIELDS: &'static [Field<Self>];
}

/// Returns the groups of fields that are compared and set together.
fn units<T: Fields>(tolerance: Tolerance) -> impl Iterator<Item = &'static [Field<T>]> {
    let is_route = |field: &Field<T>| field.leg.is_some_and(LegField::is_route);
    T::FIELDS.chunk_by(move |one, next| tolerance.merges() && is_route(one) && is_route(next))
}

fn are_same<T>(fields: &[Field<T>], one: &T, other: &T) -> bool {
    fields.iter().all(|field| (field.is_same)(field, one, other))
}

macro_rules! field {
    ($name:literal $(.$field:ident)+) => {
        Field {
            name: $name,
            leg: None,
            is_same: |_, one, other| one$(.$field)+ == other$(.$field)+,
            revert: |_, change, back| {
                back$(.$field)+.clone_from(&change.found$(.$field)+);
                change.left$(.$field)+ == change.now$(.$field)+
            },
        }
    };
}

/// Defines a column of one variant of [`RowState`]. It is the same in all rows of other variants.
macro_rules! column {
    ($variant:ident.$field:ident) => {
        Field {
            name: stringify!($field),
            leg: None,
            is_same: |_, one, other| match (&one.row, &other.row) {
                (
                    RowState::$variant { $field: one, .. },
                    RowState::$variant { $field: other, .. },
                ) => one == other,
                _ => true,
            },
            revert: |_, change, back| {
                let rows = [change.found, change.left, change.now].map(|it| &it.row);
                let (
                    [
                        RowState::$variant { $field: found, .. },
                        RowState::$variant { $field: left, .. },
                        RowState::$variant { $field: now, .. },
                    ],
                    RowState::$variant { $field: back, .. },
                ) = (rows, &mut back.row)
                else {
                    return true;
                };
                back.clone_from(found);
                left == now
            },
        }
    };
}

/// Defines the field for the child rows of one variant of [`RowState`]. Each row is reverted by itself.
macro_rules! children {
    ($name:literal of $variant:ident) => {
        Field {
            name: $name,
            leg: None,
            is_same: |_, one, other| {
                !matches!(one.row, RowState::$variant { .. })
                    || changed_children(&one.children, &other.children).next().is_none()
            },
            revert: |_, change, back| revert_children(change, back),
        }
    };
}

impl Fields for MaintenancePeriod {
    const FIELDS: &'static [Field<Self>] = &[
        field!("airport".airport),
        Field {
            name: "times",
            leg: None,
            is_same: |_, one, other| one.time == other.time,
            revert: |_, change, back| revert_times(change, back),
        },
        field!("description".description),
    ];
}

impl Fields for Placement {
    const FIELDS: &'static [Field<Self>] = &[field!("airplane".row)];
}

impl Fields for GroundTimeRule {
    const FIELDS: &'static [Field<Self>] = &[field!("minimum_ground_time".minimum_ground_time)];
}

/// The number of leading fields of an [`OwnerRow`] that are columns of its own table.
const OWNER_COLUMNS: usize = 5;

impl Fields for OwnerRow {
    const FIELDS: &'static [Field<Self>] = &[
        column!(Airport.minimum_ground_time),
        column!(Airport.time_zone),
        column!(Airplane.aircraft_type),
        column!(Airplane.minimum_ground_time),
        column!(Rotation.name),
        Field {
            name: "rotation_id",
            leg: None,
            is_same: |_, one, other| one.rotations == other.rotations,
            revert: |_, change, back| revert_rotations(change, back),
        },
        children!("ground time rule" of Airport),
        children!("maintenance period" of Airplane),
    ];
}

impl Fields for PlacedLeg {
    const FIELDS: &'static [Field<Self>] = &{
        const ROTATION: Field<PlacedLeg> = field!("rotation_id".rotation);
        let (mut fields, mut at) = ([ROTATION; 1 + LegField::ALL.len()], 0);
        while at < LegField::ALL.len() {
            fields[1 + at] = leg_field(LegField::ALL[at]);
            at += 1;
        }
        fields
    };
}

const fn leg_field(field: LegField) -> Field<PlacedLeg> {
    let leg = Some(field);
    match field {
        LegField::DepartureTime => Field { leg, ..field!("departure_time".departure) },
        LegField::ArrivalTime => Field { leg, ..field!("arrival_time".arrival) },
        _ => Field {
            name: field.name(),
            leg,
            is_same: |field, one, other| {
                field.leg.is_none_or(|it| !it.differs(&one.leg, &other.leg))
            },
            revert: |field, change, back| {
                field.leg.expect("a field of a leg").copy(&mut back.leg, &change.found.leg);
                (field.is_same)(field, change.left, change.now)
            },
        },
    }
}

/// Reverts the start and the end of a period independently. Fails if the period would not end after its start, or if both
/// sides have changed the same end. That includes equal values, because a shift would otherwise absorb an extension.
/// An undo also fails if it reverts one half of a shift.
fn revert_times(change: &RowVersions<'_, MaintenancePeriod>, back: &mut MaintenancePeriod) -> bool {
    let times =
        change.reverted(|it| it.time.departure()).zip(change.reverted(|it| it.time.arrival()));
    let combined = times.and_then(|(start, end)| BlockTime::new(start, end));
    back.time = combined.unwrap_or(change.found.time);

    let periods = [change.found, change.left, change.now, &*back];
    let durations = periods.map(|it| duration(it.time.departure(), it.time.arrival()));
    combined.is_some() && (change.tolerance.merges() || !splits_shift(durations))
}

/// Reverts an airplane's assignments. With at most one rotation, the assignment is a single field. With several, each
/// assignment is reverted independently.
fn revert_rotations(change: &RowVersions<'_, OwnerRow>, back: &mut OwnerRow) -> bool {
    let back = &mut back.rotations;
    let [found, left, now] = [change.found, change.left, change.now].map(|it| &it.rotations[..]);
    if [found, left, now].iter().all(|rotations| rotations.len() < 2) {
        *back = found.to_vec();
        return left == now;
    }
    let has = |all: &[RotationId], id: &RotationId| all.binary_search(id).is_ok();
    let fits = difference(left, found).all(|it| has(now, it))
        && difference(found, left).all(|it| !has(now, it));
    let kept = back.iter().filter(|it| has(found, it) || !has(left, it));
    *back = sorted(kept.chain(difference(found, left)).copied());
    fits
}

/// Returns the rotations of `one` that the sorted `other` lacks.
pub(crate) fn difference<'a>(
    one: &'a [RotationId],
    other: &'a [RotationId],
) -> impl Iterator<Item = &'a RotationId> {
    one.iter().filter(|it| other.binary_search(it).is_err())
}

/// Sorts rotations and removes duplicates.
pub(super) fn sorted(rotations: impl IntoIterator<Item = RotationId>) -> Vec<RotationId> {
    rotations.into_iter().collect::<BTreeSet<_>>().into_iter().collect()
}

/// Returns the child rows that differ in more than their revision: each before and after.
pub(crate) fn changed_children<'a>(
    before: &'a Children,
    after: &'a Children,
) -> impl Iterator<Item = (ChildKey, Option<&'a ChildRow>, Option<&'a ChildRow>)> {
    let values = |row: Option<&ChildRow>| row.map(|row| row.clone().with_revision(0));
    before.differences(after).filter(move |(_, was, is)| values(*was) != values(*is))
}

/// Reverts the child rows that the change has touched.
fn revert_children(change: &RowVersions<'_, OwnerRow>, back: &mut OwnerRow) -> bool {
    changed_children(&change.found.children, &change.left.children).all(|(key, found, left)| {
        let row = revert_child(key, [found, left, back.children.get(key)], change.tolerance);
        row.map(|row| back.children.set(key, row)).is_ok()
    })
}

/// Like [`revert`], for a maintenance period or a ground time rule.
pub(crate) fn revert_child(
    key: ChildKey,
    [found, left, now]: [Option<&ChildRow>; 3],
    tolerance: Tolerance,
) -> Result<Option<ChildRow>, Conflict> {
    fn period(row: Option<&ChildRow>) -> Option<&MaintenancePeriod> {
        if let ChildRow::Period(period) = row? { Some(period) } else { None }
    }
    fn rule(row: Option<&ChildRow>) -> Option<&GroundTimeRule> {
        if let ChildRow::Rule(rule) = row? { Some(rule) } else { None }
    }
    Ok(match key {
        ChildKey::Period(_) => {
            revert(period(found), period(left), period(now), tolerance)?.map(ChildRow::Period)
        }
        ChildKey::Rule(_) => {
            revert(rule(found), rule(left), rule(now), tolerance)?.map(ChildRow::Rule)
        }
    })
}

/// A conflict between the change being undone and a later change.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Conflict {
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
pub(crate) fn revert<T: Fields>(
    found: Option<&T>,
    left: Option<&T>,
    now: Option<&T>,
    tolerance: Tolerance,
) -> Result<Option<T>, Conflict> {
    let accepts_target = tolerance.accepts_target();
    let is_at_target = match (found, now) {
        (Some(found), Some(now)) => accepts_target && are_same(T::FIELDS, found, now),
        (found, now) => accepts_target && found.is_none() && now.is_none(),
    };
    if is_at_target {
        return Ok(now.cloned());
    }
    let overrides = tolerance == Tolerance::Any;
    let (left, now) = match (left, now) {
        (None, _) | (_, None) if overrides => return Ok(found.cloned()),
        (None, None) => return Ok(found.cloned()),
        (None, Some(now)) if found.is_none() => return Ok(Some(now.clone())),
        (None, Some(_)) => return Err(Conflict::Recreated),
        (Some(_), None) => return Err(Conflict::Deleted),
        (Some(left), Some(now)) => (left, now),
    };
    let mut back = now.clone();
    let is_settled = |unit: &[Field<T>]| {
        found.is_some_and(|found| {
            are_same(unit, found, left) || (accepts_target && are_same(unit, found, now))
        })
    };
    for field in units(tolerance).filter(|unit| !is_settled(unit)).flatten() {
        let is_undone = match found {
            Some(found) => {
                (field.revert)(field, &RowVersions { found, left, now, tolerance }, &mut back)
            }
            None => (field.is_same)(field, left, now),
        };
        if !is_undone && !overrides {
            return Err(Conflict::Field(field.name));
        }
    }
    Ok(found.map(|_| back))
}

/// Returns the row `plan` without the part of the change from `before` to `after` that both it and `edited` have. The
/// change from the result to `edited` therefore still includes that part.
pub(crate) fn without_shared<T: Fields>([before, after, plan, edited]: [&T; 4]) -> T {
    let (tolerance, mut base) = (Tolerance::Merge, plan.clone());
    let change = RowVersions { found: before, left: after, now: plan, tolerance };
    for unit in units::<T>(tolerance).filter(|unit| !are_same(unit, before, after)) {
        let mut earlier = base.clone();
        if unit.iter().all(|field| (field.revert)(field, &change, &mut earlier))
            && let Ok(Some(shown)) = revert(Some(edited), Some(&earlier), Some(plan), tolerance)
            && are_same(T::FIELDS, &shown, edited)
        {
            base = earlier;
        }
    }
    base
}

/// Returns the rows `plan` and `edited` with the values of `before` and `after` in the fields that the edit has not decided.
/// It decides those that it changes, and those that it `sets` to the plan's value.
pub(crate) fn with_undecided<T: Fields>(
    [before, after, plan, edited]: [&T; 4],
    sets: &dyn Fn(&str) -> bool,
) -> [T; 2] {
    let tolerance = Tolerance::Merge;
    let is_decided = |unit: &[Field<T>]| {
        !are_same(unit, plan, edited) || unit.iter().any(|field| sets(field.name))
    };
    let is_changed = |unit: &[Field<T>]| !are_same(unit, before, after);
    // A conflict can also concern a field that only the plan has changed. An unrelated edit must not end it.
    let is_unrelated = !units(tolerance).any(|unit| is_decided(unit) && is_changed(unit));

    let mut rows = [plan.clone(), edited.clone()];
    for unit in units(tolerance).filter(|it| !is_decided(it) && (is_unrelated || is_changed(it))) {
        for (row, found) in rows.iter_mut().zip([before, after]) {
            let change = RowVersions { found, left: plan, now: plan, tolerance };
            for field in unit {
                (field.revert)(field, &change, row);
            }
        }
    }
    rows
}
