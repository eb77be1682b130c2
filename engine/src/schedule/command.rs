//! Commands: requests to change one aggregate. An aggregate may refuse a command. Commands are not stored.

use super::child::{ChildKey, ChildRow};
use super::event::Event;
use super::filing::Filing;
use super::leg::Leg;
use super::value::{AircraftType, LegId, MinimumGroundTime, RotationId, TimeZoneName};

/// A command to one aggregate of the schedule. A command that changes nothing succeeds and emits no event.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Registers an airport.
    RegisterAirport(MinimumGroundTime),
    /// Changes an airport's minimum ground time.
    ChangeAirportMinimumGroundTime(MinimumGroundTime),
    /// Sets or clears an airport's time zone.
    SetAirportTimeZone(Option<TimeZoneName>),
    /// Removes an airport and its ground time rules.
    RemoveAirport,

    /// Registers an airplane.
    RegisterAirplane {
        /// The aircraft type, if known.
        aircraft_type: Option<AircraftType>,
        /// The minimum time on the ground between two legs.
        minimum_ground_time: MinimumGroundTime,
    },
    /// Changes an airplane. A field that is `None` keeps its current value.
    ChangeAirplane {
        /// The new aircraft type. `Some(None)` clears it.
        aircraft_type: Option<Option<AircraftType>>,
        /// The minimum ground time to set, or `None` to keep the current one.
        minimum_ground_time: Option<MinimumGroundTime>,
        /// The rotation that replaces the current one. `Some(None)` unassigns it. Naming a rotation that is already
        /// assigned keeps all of the airplane's rotations.
        rotation: Option<Option<RotationId>>,
    },
    /// Unassigns an airplane's rotations and removes the airplane and its maintenance periods.
    RemoveAirplane,
    /// Assigns a rotation to an airplane in place of its current one. Refused if it would have to replace one of
    /// several.
    AssignRotation(RotationId),
    /// Assigns a rotation to an airplane in addition to its existing ones.
    AddRotation(RotationId),
    /// Unassigns the given rotation from an airplane, or all of its rotations for `None`.
    UnassignRotation(Option<RotationId>),

    /// Creates a rotation with an optional name.
    CreateRotation(Option<String>),
    /// Renames a rotation.
    RenameRotation(Option<String>),
    /// Removes an empty rotation. Earlier commands of the same statement must remove its legs.
    RemoveRotation,
    /// Changes nothing, but is refused if the rotation does not exist. Serves as a precondition for a command to
    /// another aggregate.
    RequireRotation,
    /// Adds a leg to a rotation.
    AddLeg(Box<Leg>),
    /// Replaces all fields of a rotation's leg except its id.
    RescheduleLeg {
        /// The new value of the leg.
        leg: Box<Leg>,
        /// If set, the command is refused unless the current leg equals this one. This prevents lost updates.
        expected: Option<Box<Leg>>,
    },
    /// Removes a leg from a rotation.
    RemoveLeg {
        /// The id of the leg.
        id: LegId,
        /// If set, the command is refused unless the current leg equals this one. This keeps a move to another
        /// aggregate from losing a concurrent update.
        expected: Option<Box<Leg>>,
    },

    /// Adds an open leg to its flight.
    ScheduleOpenLeg(Box<Leg>),
    /// Changes an open leg, as [`Command::RescheduleLeg`] does.
    RescheduleOpenLeg {
        /// The new value of the leg.
        leg: Box<Leg>,
        /// If set, the command is refused unless the current leg equals this one.
        expected: Option<Box<Leg>>,
    },
    /// Removes an open leg from its flight, as [`Command::RemoveLeg`] does for a rotation.
    RemoveOpenLeg {
        /// The id of the leg.
        id: LegId,
        /// If set, the command is refused unless the current leg equals this one.
        expected: Option<Box<Leg>>,
    },
    /// Sets the revision of an airport, an airplane or a rotation.
    Revise(i64),
    /// Records the legs that an SSIM file specifies for a flight.
    #[doc(hidden)]
    FileFlight {
        /// The new filing.
        filing: Filing,
        /// The checksum of the filing that the import was merged against. If set, the command is refused unless that
        /// filing is still current.
        replaced: Option<u32>,
    },

    /// Records the idempotency key of a write that has no other event.
    RecordKey,

    /// Adds a maintenance period to an airplane, or a ground time rule to an airport.
    AddChild(Box<ChildRow>),
    /// Replaces such a row, and increments its revision.
    ChangeChild(Box<ChildRow>),
    /// Removes such a row.
    RemoveChild(ChildKey),
    /// Records an event of a scenario. Refused if it creates an existing scenario, or changes a missing one.
    #[doc(hidden)]
    ChangeScenario(Box<Event>),
}

impl Command {
    /// Returns the key of the maintenance period or ground time rule that the command concerns, if any.
    pub fn child_key(&self) -> Option<ChildKey> {
        match self {
            Self::AddChild(row) | Self::ChangeChild(row) => Some(row.key()),
            Self::RemoveChild(key) => Some(*key),
            _ => None,
        }
    }
}
