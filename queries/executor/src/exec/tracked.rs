//! Maps the rows and lookups of a relation to the aggregates that they depend on, for [`super::Reads`] and
//! [`super::condition`].
//!
//! Rows are recorded at their aggregate's committed version. A cursor can record them after the transaction has moved to
//! a newer snapshot, where a version that counts its own events would pass for that of a concurrent change.

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, FlightId, FlightNumber, LegId, RotationId};
use rotabase_projection::{Snapshot, child_part};
use rotabase_values::Datum;
use rotabase_values::error::Result;
use rustc_hash::FxHashMap;

use super::{Part, Reads};
use crate::relation::{AccessPath, RelationSchema};
use crate::tables::changed_columns::ColumnSet;
use crate::tables::{Target, airplane_rotations, child_key, rotations};

/// A relation whose reads a transaction tracks, because its rows derive from aggregates.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Tracked {
    Airports,
    Airplanes,
    AirplaneRotations,
    Rotations,
    Legs,
    /// `maintenance_periods` or `ground_time_rules`.
    Children(Target),
    ContinuityViolations,
    GroundTimeViolations,
    DesignatorViolations,
    ScheduleViolations,
    /// The relation `changes`, in either schema.
    Changes,
    /// A relation whose rows count as reads of the table rows behind them. For a predicate, it is like [`Self::Other`].
    Derived(Derived),
    /// Any other relation, such as one derived from several tables. Every change may affect it. Under READ COMMITTED, it
    /// counts as a read of all legs.
    Other,
}

/// The relations that show the values of table rows in another form.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Derived {
    FlightSeries,
    LegDetails,
    LegHistory,
    RotationHistory,
    AirplaneHistory,
    AirportHistory,
    /// The payloads of `events`, which count as a read of all rows under READ COMMITTED.
    Events,
}

/// The columns of `rotations` that are derived from legs.
const ROTATION_FROM_LEGS: std::ops::RangeInclusive<usize> = 2..=4;

/// The columns of `airplane_rotations` that are derived from legs.
const ASSIGNMENT_FROM_LEGS: std::ops::RangeInclusive<usize> = 3..=4;

/// The column `events.payload`.
const PAYLOAD: usize = 7;

/// The column `airplanes.rotation_id`. It is derived from legs, because the times of the airplane's rotations determine
/// its value.
const AIRPLANE_ROTATION: usize = 3;

impl Tracked {
    /// Classifies a relation. Returns `None` if it does not show schedule data.
    pub(crate) fn of(schema: &RelationSchema) -> Option<Self> {
        // A relation or function outside `public` shows schedule data only if `read_as` ties it to a schedule table.
        if schema.schema != crate::relation::PUBLIC && schema.read_as.is_none() {
            return None;
        }
        if let Some(target) = Target::of_table(&schema.name) {
            return Some(Self::of_table(target));
        }
        Some(match &*schema.name {
            "continuity_violations" => Self::ContinuityViolations,
            "ground_time_violations" => Self::GroundTimeViolations,
            "designator_violations" => Self::DesignatorViolations,
            "schedule_violations" => Self::ScheduleViolations,
            "changes" => Self::Changes,
            "events" => Self::Derived(Derived::Events),
            "flight_series" => Self::Derived(Derived::FlightSeries),
            "leg_details" => Self::Derived(Derived::LegDetails),
            "leg_history" => Self::Derived(Derived::LegHistory),
            "rotation_history" => Self::Derived(Derived::RotationHistory),
            "airplane_history" => Self::Derived(Derived::AirplaneHistory),
            "airport_history" => Self::Derived(Derived::AirportHistory),
            // Default to `Other`, which every change may affect, so that a new relation cannot escape SERIALIZABLE
            // checks.
            _ => Self::Other,
        })
    }

    /// Classifies a writable table.
    pub(crate) fn of_table(target: Target) -> Self {
        match target {
            Target::Airports => Self::Airports,
            Target::Airplanes => Self::Airplanes,
            Target::AirplaneRotations => Self::AirplaneRotations,
            Target::Rotations => Self::Rotations,
            Target::Legs => Self::Legs,
            child => Self::Children(child),
        }
    }

    /// Returns the table columns that a scan of `columns` depends on. The key changes if the row is deleted. A
    /// violation depends on all columns of its rows.
    pub(crate) fn columns_read(self, columns: &[usize]) -> ColumnSet {
        if self.has_own_rows() || matches!(self, Self::Children(_) | Self::Derived(Derived::Events))
        {
            ColumnSet::of(columns.iter().copied().chain([0]))
        } else if matches!(self, Self::Derived(Derived::FlightSeries | Derived::LegDetails)) {
            ColumnSet::of_leg_values()
        } else {
            ColumnSet::ALL
        }
    }

    /// Returns the columns that identify the aggregates and versions that a row depends on.
    pub(crate) fn columns(self) -> &'static [usize] {
        match self {
            // `leg_ids`.
            Self::Derived(Derived::FlightSeries) => &[24],
            Self::Derived(Derived::RotationHistory) => &[0, 1],
            // `aggregate_type` and `aggregate_id`.
            Self::Derived(Derived::Events) => &[2, 3],
            Self::Changes | Self::Other => &[],
            Self::Derived(_) => &[0],
            Self::Airports => &[0, 2],
            Self::Airplanes => &[0, 4],
            Self::AirplaneRotations | Self::Children(_) => &[0, 1],
            // `id`, `legs` (the number of legs) and `version`.
            Self::Rotations => &[0, 2, 5],
            // `id`, `rotation_id`, `carrier`, `flight_number`, `suffix` and `version`.
            Self::Legs => &[0, 1, 2, 3, 4, 16],
            Self::ContinuityViolations => &[1, 2],
            // `registration`, `leg_id` and `next_leg_id`.
            Self::GroundTimeViolations => &[1, 2, 3],
            Self::DesignatorViolations => &[5],
            Self::ScheduleViolations => &[2, 3],
        }
    }

    /// Returns whether the changed rows of this table are compared by primary key.
    pub(crate) fn has_own_rows(self) -> bool {
        matches!(
            self,
            Self::Airports
                | Self::Airplanes
                | Self::AirplaneRotations
                | Self::Rotations
                | Self::Legs
        )
    }

    /// Returns the version column, if changes to other rows of the same aggregate also increment it.
    pub(crate) fn shared_version(self) -> Option<usize> {
        match self {
            Self::Rotations => Some(5),
            Self::Legs => Some(16),
            _ => None,
        }
    }

    /// Returns whether a column is derived from rows of `legs`.
    pub(crate) fn is_derived_from_legs(self, column: usize) -> bool {
        match self {
            Self::Rotations => ROTATION_FROM_LEGS.contains(&column),
            Self::Airplanes => column == AIRPLANE_ROTATION,
            Self::AirplaneRotations => ASSIGNMENT_FROM_LEGS.contains(&column),
            _ => false,
        }
    }

    /// Records the aggregate whose version covers every row that a lookup could find now or later, for a SERIALIZABLE
    /// transaction. Returns whether there is such an aggregate. `columns` lists the columns that are read.
    pub(crate) fn note_version(
        self,
        access: &AccessPath,
        columns: &[usize],
        snapshot: &Snapshot,
        reads: &Reads,
    ) -> Result<bool> {
        let AccessPath::Index { index, prefix, .. } = access else { return Ok(false) };
        let Some(first) = prefix.first() else { return Ok(false) };
        let id = match (self, *index) {
            (Self::Airports, 0) => airport(first),
            (Self::Airplanes, 0) if !columns.contains(&AIRPLANE_ROTATION) => airplane(first),
            (Self::Children(target), 0) => target.owner(prefix),
            (Self::Rotations, 0) | (Self::Legs, 1) => rotation(first),
            (Self::Legs, 0) => holder(first, snapshot)?,
            _ => None,
        };
        let Some(id) = id else { return Ok(false) };
        reads.note([(id, snapshot.version(&id)?, Part::Conditional)]);
        Ok(true)
    }

    /// Records a lookup itself, so that the read set also covers an empty result, such as a missing key or a rotation
    /// without legs.
    pub(crate) fn note_access(
        self,
        access: &AccessPath,
        columns: ColumnSet,
        snapshot: &Snapshot,
        reads: &Reads,
    ) -> Result<()> {
        if !reads.records(self) {
            return Ok(());
        }
        if !reads.keeps_absence() {
            if self == Self::Derived(Derived::Events)
                && columns.intersects(ColumnSet::of([PAYLOAD]))
            {
                reads.note_all_rows();
            } else if self == Self::Other {
                reads.note_all_legs();
            }
            return Ok(());
        }

        if let (Self::AirplaneRotations, AccessPath::Index { index: 0, prefix, .. }) =
            (self, access)
            && let [registration, Datum::Uuid(rotation)] = prefix.as_slice()
            && let Some(id) = airplane(registration)
        {
            let version = snapshot.committed().version(&id)?;
            reads.note_columns([(id, version, Part::Leg(LegId(*rotation)))], columns);
            return Ok(());
        }
        if let (Self::Children(target), AccessPath::Index { prefix, .. }) = (self, access)
            && let Some((id, key)) = child_key(target, prefix)
        {
            let version = snapshot.committed().version(&id)?;
            reads.note_columns([(id, version, Part::Leg(child_part(key)))], columns);
            return Ok(());
        }
        let key = match access {
            AccessPath::Index { index, prefix, .. } => prefix.first().map(|first| (*index, first)),
            AccessPath::Full => None,
        };
        let id = match (self, key) {
            (Self::Airports, Some((0, key))) => airport(key),
            (Self::Airplanes, Some((0, key))) => airplane(key),
            (Self::Rotations, Some((0, key))) => rotation(key),
            (Self::Legs, Some((1, key)))
            | (
                Self::ContinuityViolations | Self::GroundTimeViolations | Self::ScheduleViolations,
                Some((0, key)),
            ) => return note_legs_of(key, snapshot, reads),
            (Self::Legs, Some((0, Datum::Uuid(id)))) => {
                if is_absent(LegId(*id), snapshot)? {
                    reads.note_absent_leg(LegId(*id));
                }
                None
            }
            (Self::Legs, _) => {
                reads.note_scanned_legs();
                None
            }
            _ => None,
        };
        if let Some(id) = id {
            reads.note_columns([(id, snapshot.committed().version(&id)?, Part::Itself)], columns);
        }
        Ok(())
    }

    /// Records the row that a lookup by primary key finds. The scan's filter tests it, and may reject it.
    pub(crate) fn note_tested_row(
        self,
        access: &AccessPath,
        columns: ColumnSet,
        snapshot: &Snapshot,
        reads: &Reads,
    ) -> Result<()> {
        if !reads.records(self) || reads.keeps_absence() {
            return Ok(());
        }

        let AccessPath::Index { index: 0, prefix, .. } = access else { return Ok(()) };
        let Some((id, part)) = self.stored_row(prefix, snapshot)? else { return Ok(()) };
        reads.note_columns([(id, snapshot.committed().version(&id)?, part)], columns);
        Ok(())
    }

    /// Returns the row with a primary key, if it exists. An assignment has no other value to test.
    fn stored_row(self, key: &[Datum], snapshot: &Snapshot) -> Result<Option<(AggregateId, Part)>> {
        let owner = match (self, key) {
            (Self::Legs, [leg @ Datum::Uuid(id)]) => {
                return Ok(holder(leg, snapshot)?.map(|holder| (holder, Part::Leg(LegId(*id)))));
            }
            (Self::Children(target), key) => {
                let Some((id, key)) = child_key(target, key) else { return Ok(None) };
                return Ok(snapshot.has_child(id, key)?.then(|| (id, Part::Leg(child_part(key)))));
            }
            (Self::Airports, [code]) => airport(code),
            (Self::Airplanes, [registration]) => airplane(registration),
            (Self::Rotations, [id]) => rotation(id),
            _ => None,
        };
        let exists = match owner {
            Some(AggregateId::Airport(code)) => snapshot.airport(code)?.is_some(),
            Some(AggregateId::Airplane(it)) => snapshot.airplane(it)?.is_some(),
            Some(AggregateId::Rotation(id)) => snapshot.rotation(id)?.is_some(),
            _ => false,
        };
        Ok(owner.filter(|_| exists).map(|id| (id, Part::Itself)))
    }

    /// Records rows that consist of [`Tracked::columns`]. `counts` is true if the statement reads a column that is
    /// derived from legs ([`Tracked::is_derived_from_legs`]).
    pub(crate) fn note_rows<'r>(
        self,
        rows: impl Iterator<Item = &'r [Datum]>,
        columns: ColumnSet,
        counts: bool,
        snapshot: &Snapshot,
        reads: &Reads,
    ) -> Result<()> {
        // An event never changes, so only a condition on its version depends on its stream.
        if self == Self::Derived(Derived::Events) {
            if let Some(matched) = reads.matched_in(self) {
                matched.extend(rows.filter_map(stream));
            }
            return Ok(());
        }

        let committed = snapshot.committed();
        let has_own_events = !committed.is(snapshot);
        let mut looked_up: FxHashMap<AggregateId, Version> = FxHashMap::default();

        let shows_names = self == Self::AirplaneRotations
            && columns.intersects(ColumnSet::of([airplane_rotations::ROTATION]))
            && reads.records_shown_by(self);

        let mut noted = Vec::new();
        for row in rows {
            if shows_names && let Some(id) = rotation(&row[1]) {
                let name = ColumnSet::of([0, rotations::NAME]);
                reads.note_columns([(id, committed.version(&id)?, Part::Itself)], name);
            }
            self.parts(row, counts, snapshot, &mut |id, version, part| {
                let known = if has_own_events { looked_up.get(&id).copied() } else { version };
                let version = match known {
                    Some(version) => version,
                    None => committed.version(&id)?,
                };
                if has_own_events && known.is_none() {
                    looked_up.insert(id, version);
                }
                noted.push((id, version, part));
                Ok(())
            })?;
        }
        reads.note_selected(self, noted, columns);
        Ok(())
    }

    fn parts(
        self,
        row: &[Datum],
        counts: bool,
        snapshot: &Snapshot,
        note: &mut dyn FnMut(AggregateId, Option<Version>, Part) -> Result<()>,
    ) -> Result<()> {
        let mut itself =
            |id: Option<AggregateId>, v| id.map_or(Ok(()), |id| note(id, version(v), Part::Itself));
        match (self, row) {
            (Self::Airports, [code, v]) => itself(airport(code), v),
            (Self::Airplanes, [registration, v]) => itself(airplane(registration), v),
            (Self::AirplaneRotations, [registration, Datum::Uuid(rotation)]) => {
                if counts {
                    note(AggregateId::Rotation(RotationId(*rotation)), None, Part::LegTimes)?;
                }
                let part = Part::Leg(LegId(*rotation));
                airplane(registration).map_or(Ok(()), |id| note(id, None, part))
            }
            (Self::Children(target), key) => child_key(target, key)
                .map_or(Ok(()), |(id, key)| note(id, None, Part::Leg(child_part(key)))),
            (Self::Rotations, [id, legs, v]) => {
                itself(rotation(id), v)?;
                match (rotation(id), legs) {
                    (Some(id), _) if counts => note(id, version(v), Part::LegTimes),
                    (Some(id), Datum::Int8(0)) => note(id, version(v), Part::Bare),
                    _ => Ok(()),
                }
            }
            (Self::Legs, [Datum::Uuid(leg), id, carrier, number, suffix, v]) => {
                let id = rotation(id).or_else(|| flight(carrier, number, suffix));
                id.map_or(Ok(()), |id| note(id, version(v), Part::Leg(LegId(*leg))))
            }
            (Self::Derived(Derived::FlightSeries), [Datum::Array(legs)]) => {
                note_held(&legs.elements, snapshot, note)
            }
            (Self::Derived(Derived::RotationHistory), [id, Datum::Null]) => {
                itself(rotation(id), &Datum::Null)
            }
            (
                Self::Derived(Derived::LegDetails | Derived::LegHistory | Derived::RotationHistory),
                [.., leg],
            ) => note_held(std::slice::from_ref(leg), snapshot, note),
            (Self::Derived(Derived::AirplaneHistory), [registration]) => {
                itself(airplane(registration), &Datum::Null)
            }
            (Self::Derived(Derived::AirportHistory), [code]) => itself(airport(code), &Datum::Null),
            (Self::GroundTimeViolations, [registration, legs @ ..]) => {
                itself(airplane(registration), &Datum::Null)?;
                note_held(legs, snapshot, note)
            }
            (
                Self::ContinuityViolations | Self::DesignatorViolations | Self::ScheduleViolations,
                legs,
            ) => note_held(legs, snapshot, note),
            _ => Ok(()),
        }
    }
}

/// Returns whether a column of a writable table is derived from rows of `legs`.
pub fn is_derived_from_legs(table: Target, column: usize) -> bool {
    Tracked::of_table(table).is_derived_from_legs(column)
}

/// Returns the aggregate with the type and the id that a row of `events` shows.
fn stream(row: &[Datum]) -> Option<AggregateId> {
    let [Datum::Text(kind), Datum::Text(id)] = row else { return None };
    AggregateId::displayed_as(id).into_iter().find(|it| it.type_name() == kind.as_str())
}

/// Returns whether a leg is missing both with and without the transaction's own events. If the transaction has deleted
/// the leg, a lookup's empty result does not depend on concurrent writes.
fn is_absent(id: LegId, snapshot: &Snapshot) -> Result<bool> {
    if snapshot.leg(id)?.is_some() {
        return Ok(false);
    }
    let committed = snapshot.committed();
    Ok(committed.is(snapshot) || committed.leg(id)?.is_none())
}

/// Records reads of legs given only by id, looking up the aggregate that holds each.
fn note_held(
    legs: &[Datum],
    snapshot: &Snapshot,
    note: &mut dyn FnMut(AggregateId, Option<Version>, Part) -> Result<()>,
) -> Result<()> {
    for leg in legs {
        if let (Datum::Uuid(leg), Some(id)) = (leg, holder(leg, snapshot)?) {
            note(id, None, Part::Leg(LegId(*leg)))?;
        }
    }
    Ok(())
}

/// Records [`Part::NoLegs`] for the rotation `id` if it has no legs or does not exist.
fn note_legs_of(id: &Datum, snapshot: &Snapshot, reads: &Reads) -> Result<()> {
    let Some(AggregateId::Rotation(id)) = rotation(id) else { return Ok(()) };
    if snapshot.rotation(id)?.is_none_or(|row| row.legs == 0) {
        let id = AggregateId::Rotation(id);
        reads.note([(id, snapshot.committed().version(&id)?, Part::NoLegs)]);
    }
    Ok(())
}

/// Returns the primary key of an aggregate's own row in `airports` or `rotations`, if `tracked` is that table.
pub(crate) fn key_of(tracked: Tracked, id: &AggregateId) -> Option<Datum> {
    match (tracked, id) {
        (Tracked::Airports, AggregateId::Airport(code)) => Some(Datum::text(code.as_str())),
        (Tracked::Rotations, AggregateId::Rotation(id)) => Some(Datum::Uuid(id.0)),
        _ => None,
    }
}

/// Returns the values of the `legs` columns that identify a flight.
pub(crate) fn flight_key(id: &FlightId) -> Vec<Datum> {
    let number = Datum::Int4(i32::from(id.number.get()));
    vec![Datum::text(id.carrier.as_str()), number, Datum::text(id.suffix.to_string())]
}

fn version(datum: &Datum) -> Option<Version> {
    match datum {
        Datum::Int8(version) => u64::try_from(*version).ok().map(Version),
        _ => None,
    }
}

fn text(datum: &Datum) -> Option<&str> {
    match datum {
        Datum::Text(text) => Some(text),
        _ => None,
    }
}

fn airport(code: &Datum) -> Option<AggregateId> {
    text(code)?.parse().ok().map(AggregateId::Airport)
}

fn airplane(registration: &Datum) -> Option<AggregateId> {
    text(registration)?.parse().ok().map(AggregateId::Airplane)
}

/// Returns the rotation with this id, unless it is null.
pub(super) fn rotation(id: &Datum) -> Option<AggregateId> {
    match id {
        Datum::Uuid(id) => Some(AggregateId::Rotation(RotationId(*id))),
        _ => None,
    }
}

/// Returns the flight with this designator.
pub(super) fn flight(carrier: &Datum, number: &Datum, suffix: &Datum) -> Option<AggregateId> {
    let Datum::Int4(number) = number else { return None };
    Some(AggregateId::Flight(FlightId {
        carrier: text(carrier)?.parse().ok()?,
        number: FlightNumber::new(i64::from(*number))?,
        suffix: text(suffix)?.parse().ok()?,
    }))
}

/// Returns the aggregate that holds a leg.
fn holder(leg: &Datum, snapshot: &Snapshot) -> Result<Option<AggregateId>> {
    let Datum::Uuid(id) = leg else { return Ok(None) };
    Ok(snapshot.leg(LegId(*id))?.map(|row| row.owner.aggregate()))
}
