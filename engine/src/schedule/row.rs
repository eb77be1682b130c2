//! The keys and values of table rows, independent of the aggregate that holds them.

use std::fmt;

use super::{
    AggregateId, AircraftType, AirportCode, ChildKey, ChildRow, Event, Filing, FlightId, Leg,
    LegId, MaintenancePeriod, MinimumGroundTime, PeriodId, Registration, RotationId, TimeZoneName,
    table_name,
};

/// The table and key of a row. An owner sorts before its child rows.
///
/// A rotation's assignments and a maintenance period are one row each, whichever airplanes have them.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum RowKey {
    /// A row of `airports`.
    Airport(AirportCode),
    /// A row of `ground_time_rules`.
    Rule(AirportCode, AircraftType),
    /// A row of `airplanes`.
    Airplane(Registration),
    /// An airplane together with its assignments, or a period on that airplane alone. Only scenarios of 0.1 have stored
    /// entries with such a key.
    OnAirplane(Registration, Option<PeriodId>),
    /// The rows of `airplane_rotations` for one rotation.
    Assignment(RotationId),
    /// The rows of `maintenance_periods` with one id.
    Period(PeriodId),
    /// A row of `rotations`.
    Rotation(RotationId),
    /// A row of `legs`.
    Leg(LegId),
    /// The rows of `filed_legs` for one flight.
    Filing(FlightId),
}

impl RowKey {
    /// Returns the name of the row's table.
    pub fn table(self) -> &'static str {
        match self {
            Self::Airport(_) => table_name::AIRPORTS,
            Self::Rule(..) => table_name::GROUND_TIME_RULES,
            Self::Airplane(_) | Self::OnAirplane(_, None) => table_name::AIRPLANES,
            Self::Assignment(_) => table_name::AIRPLANE_ROTATIONS,
            Self::Period(_) | Self::OnAirplane(_, Some(_)) => table_name::MAINTENANCE_PERIODS,
            Self::Rotation(_) => table_name::ROTATIONS,
            Self::Leg(_) => table_name::LEGS,
            Self::Filing(_) => "filed_legs",
        }
    }

    /// Parses a table's name and the displayed form of a key. A flight's form is ambiguous, and is not parsed.
    pub fn parse(table: &str, key: &str) -> Option<Self> {
        let (first, second) = key.split_once(',').unwrap_or((key, ""));
        Some(match table {
            table_name::AIRPORTS => Self::Airport(key.parse().ok()?),
            table_name::GROUND_TIME_RULES => Self::Rule(first.parse().ok()?, second.parse().ok()?),
            table_name::AIRPLANES => Self::Airplane(key.parse().ok()?),
            table_name::AIRPLANE_ROTATIONS => Self::Assignment(RotationId(key.parse().ok()?)),
            table_name::MAINTENANCE_PERIODS => Self::Period(PeriodId(key.parse().ok()?)),
            table_name::ROTATIONS => Self::Rotation(RotationId(key.parse().ok()?)),
            table_name::LEGS => Self::Leg(LegId(key.parse().ok()?)),
            _ => return None,
        })
    }

    /// Returns the keys of the rows that an event of the aggregate `id` changes. An assignment also changes its airplane's
    /// revision.
    pub fn of(id: AggregateId, event: &Event) -> impl Iterator<Item = Self> + use<> {
        let assignment = match event {
            Event::RotationAssigned { rotation, .. } | Event::RotationUnassigned { rotation } => {
                Some(Self::Assignment(*rotation))
            }
            _ => None,
        };
        Self::holding(id, event).into_iter().chain(assignment)
    }

    /// Returns the key of the row whose revision an event of the aggregate `id` changes, if any.
    fn holding(id: AggregateId, event: &Event) -> Option<Self> {
        if let Some(leg) = event.leg_id() {
            return Some(Self::Leg(leg));
        }
        Some(match (id, event.child_key()) {
            (AggregateId::Airport(code), Some(ChildKey::Rule(ty))) => Self::Rule(code, ty),
            (AggregateId::Airplane(_), Some(ChildKey::Period(id))) => Self::Period(id),
            (AggregateId::Airport(code), _) => Self::Airport(code),
            (AggregateId::Airplane(it), _) => Self::Airplane(it),
            (AggregateId::Rotation(id), _) => Self::Rotation(id),
            (AggregateId::Flight(flight), _) => Self::Filing(flight),
            (AggregateId::IdempotencyKey(_) | AggregateId::Scenario(_), _) => return None,
        })
    }

    /// Returns the row's key within its owner, if it is a child row of a single owner.
    pub fn child(self) -> Option<ChildKey> {
        match self {
            Self::Rule(_, aircraft_type) => Some(ChildKey::Rule(aircraft_type)),
            Self::OnAirplane(_, Some(id)) => Some(ChildKey::Period(id)),
            _ => None,
        }
    }
}

/// Formats the key with commas between its columns.
impl fmt::Display for RowKey {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Airport(code) => code.fmt(f),
            Self::Rule(code, aircraft_type) => write!(f, "{code},{aircraft_type}"),
            Self::Airplane(it) | Self::OnAirplane(it, None) => it.fmt(f),
            Self::OnAirplane(registration, Some(id)) => write!(f, "{registration},{id}"),
            Self::Period(id) => id.fmt(f),
            Self::Assignment(id) | Self::Rotation(id) => id.fmt(f),
            Self::Leg(id) => id.fmt(f),
            Self::Filing(flight) => AggregateId::Flight(*flight).fmt(f),
        }
    }
}

/// The values of an existing row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum RowState {
    /// An airport, without its rules.
    Airport {
        /// The minimum time on the ground between two legs.
        minimum_ground_time: MinimumGroundTime,
        /// The time zone, if known.
        time_zone: Option<TimeZoneName>,
        /// The change counter.
        revision: i64,
    },
    /// An airplane, without its assignments and maintenance periods.
    Airplane {
        /// The aircraft type, if known.
        aircraft_type: Option<AircraftType>,
        /// The minimum time on the ground between two legs.
        minimum_ground_time: MinimumGroundTime,
        /// The change counter, which also counts the changes of its assignments.
        revision: i64,
    },
    /// The airplanes that have a rotation, in ascending order. There is at least one.
    Assignment(Vec<Registration>),
    /// The airplanes that have a maintenance period, in ascending order, each with its values. There is at least one.
    Period(Vec<(Registration, MaintenancePeriod)>),
    /// An airplane as its history shows it.
    AirplaneWithRotations {
        /// The aircraft type, if known.
        aircraft_type: Option<AircraftType>,
        /// The minimum time on the ground between two legs.
        minimum_ground_time: MinimumGroundTime,
        /// The assigned rotations.
        rotations: Vec<RotationId>,
        /// The change counter.
        revision: i64,
    },
    /// A rotation, without its legs.
    Rotation {
        /// The name, if any.
        name: Option<String>,
        /// The change counter.
        revision: i64,
    },
    /// A leg, and its rotation unless it is open.
    Leg(Option<RotationId>, Box<Leg>),
    /// A ground time rule, or a maintenance period without its airplane.
    Child(ChildRow),
    /// A filing that is not empty.
    Filing(Filing),
}

impl RowState {
    /// Returns the change counter. A filing and an assignment have none, and return zero.
    pub fn revision(&self) -> i64 {
        match self {
            Self::Airport { revision, .. }
            | Self::Airplane { revision, .. }
            | Self::AirplaneWithRotations { revision, .. }
            | Self::Rotation { revision, .. } => *revision,
            Self::Leg(_, leg) => leg.revision,
            Self::Child(row) => row.revision(),
            Self::Period(rows) => rows.first().map_or(0, |(_, period)| period.revision),
            Self::Assignment(_) | Self::Filing(_) => 0,
        }
    }

    /// Returns the row with another change counter.
    #[must_use]
    pub fn with_revision(mut self, new: i64) -> Self {
        match &mut self {
            Self::Airport { revision, .. }
            | Self::Airplane { revision, .. }
            | Self::AirplaneWithRotations { revision, .. }
            | Self::Rotation { revision, .. } => *revision = new,
            Self::Leg(_, leg) => leg.revision = new,
            Self::Child(row) => *row = row.clone().with_revision(new),
            Self::Period(rows) => {
                for (_, period) in rows {
                    period.revision = new;
                }
            }
            Self::Assignment(_) | Self::Filing(_) => {}
        }
        self
    }
}
