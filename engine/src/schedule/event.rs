//! Events: immutable, self-contained facts about one aggregate. Changing an event's fields requires a new schema
//! version and an upcaster.

use super::child::{ChildKey, ChildRow, GroundTimeRule, MaintenancePeriod};
use super::filing::Filing;
use super::leg::Leg;
use super::row::RowKey;
use super::scenario::{NewScenario, ScenarioEntry};
use super::value::{AircraftType, LegId, MinimumGroundTime, PeriodId, RotationId, TimeZoneName};
use crate::env::Timestamp;

/// An event of one schedule aggregate, in its latest schema version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// An airport was registered.
    AirportRegistered {
        /// The minimum time on the ground between two legs at this airport.
        minimum_ground_time: MinimumGroundTime,
    },
    /// An airport's minimum ground time changed.
    AirportMinimumGroundTimeChanged {
        /// The new minimum ground time.
        minimum_ground_time: MinimumGroundTime,
    },
    /// An airport's time zone was set or cleared.
    AirportTimeZoneChanged {
        /// The new time zone, or `None` if it was cleared.
        time_zone: Option<TimeZoneName>,
    },
    /// An airport was removed.
    AirportRemoved,

    /// An airplane was registered.
    AirplaneRegistered {
        /// The aircraft type, if known.
        aircraft_type: Option<AircraftType>,
        /// The minimum time on the ground between two legs.
        minimum_ground_time: MinimumGroundTime,
    },
    /// An airplane's type or minimum ground time changed.
    AirplaneChanged {
        /// The aircraft type after the change.
        aircraft_type: Option<AircraftType>,
        /// The minimum ground time after the change.
        minimum_ground_time: MinimumGroundTime,
    },
    /// An airplane was removed.
    AirplaneRemoved,
    /// A rotation was assigned to an airplane.
    RotationAssigned {
        /// The assigned rotation.
        rotation: RotationId,
        /// Whether the airplane already had other rotations, which it keeps.
        beside: bool,
    },
    /// A rotation was unassigned from an airplane.
    RotationUnassigned {
        /// The unassigned rotation.
        rotation: RotationId,
    },

    /// A rotation was created.
    RotationCreated {
        /// The rotation's name, if any.
        name: Option<String>,
    },
    /// A rotation was renamed.
    RotationRenamed {
        /// The new name, if any.
        name: Option<String>,
    },
    /// An empty rotation was removed.
    RotationRemoved,
    /// A leg was added to a rotation.
    LegAdded(Box<Leg>),
    /// A rotation's leg changed, including its designator. Holds the complete new leg.
    LegRedesignated(Box<Leg>),
    /// A rotation's leg changed but kept its designator. Holds the complete new leg.
    LegRescheduled(Box<Leg>),
    /// A leg was removed from its rotation.
    LegRemoved {
        /// The id of the leg.
        id: LegId,
    },

    /// An open leg was added to a flight.
    OpenLegScheduled(Box<Leg>),
    /// An open leg changed, including its designator. Holds the complete new leg.
    OpenLegRedesignated(Box<Leg>),
    /// An open leg changed but kept its designator. Holds the complete new leg.
    OpenLegRescheduled(Box<Leg>),
    /// An open leg was removed from its flight.
    OpenLegRemoved {
        /// The id of the leg.
        id: LegId,
    },
    /// The revision of an airport, an airplane or a rotation was set explicitly. Otherwise each change increments it.
    Revised {
        /// The new revision.
        revision: i64,
    },
    /// An SSIM import changed a flight's filing. Holds the complete new filing.
    FlightFiled(Filing),

    /// A write with an idempotency key changed nothing. The key itself is in the event's metadata.
    KeyRecorded,

    /// A maintenance period was added to an airplane.
    MaintenancePeriodAdded(Box<MaintenancePeriod>),
    /// A maintenance period changed. Holds the complete new period.
    MaintenancePeriodChanged(Box<MaintenancePeriod>),
    /// A maintenance period was removed.
    MaintenancePeriodRemoved {
        /// The id of the period.
        id: PeriodId,
    },
    /// A ground time rule was added to an airport.
    GroundTimeRuleAdded(Box<GroundTimeRule>),
    /// A ground time rule changed. Holds the complete new rule.
    GroundTimeRuleChanged(Box<GroundTimeRule>),
    /// A ground time rule was removed.
    GroundTimeRuleRemoved {
        /// The aircraft type of the rule.
        aircraft_type: AircraftType,
    },
    /// A scenario was created.
    ScenarioCreated(Box<NewScenario>),
    /// A row was edited in a scenario. The entry replaces any earlier one for that row.
    ScenarioEntryStored(Box<ScenarioEntry>),
    /// A scenario no longer changes a row.
    ScenarioEntryRemoved(RowKey),
    /// A scenario chose a leg's designator from an earlier state of the plan than the time of its entry suggests.
    ScenarioEntryBackdated {
        /// The leg of the entry.
        id: LegId,
        /// The time of that state.
        as_of: Timestamp,
    },
    /// A scenario's entries were applied to the plan, and removed.
    ScenarioMerged,
    /// A scenario was removed with its entries.
    ScenarioDropped,
}

impl Event {
    /// Returns whether the event belongs to a scenario, and so leaves the plan unchanged.
    pub fn is_of_scenario(&self) -> bool {
        matches!(
            self,
            Self::ScenarioCreated(_)
                | Self::ScenarioEntryStored(_)
                | Self::ScenarioEntryRemoved(_)
                | Self::ScenarioEntryBackdated { .. }
                | Self::ScenarioMerged
                | Self::ScenarioDropped
        )
    }

    /// Returns the new value of a maintenance period or ground time rule, if the event holds one.
    pub fn child(&self) -> Option<ChildRow> {
        match self {
            Self::MaintenancePeriodAdded(period) | Self::MaintenancePeriodChanged(period) => {
                Some(ChildRow::Period((**period).clone()))
            }
            Self::GroundTimeRuleAdded(rule) | Self::GroundTimeRuleChanged(rule) => {
                Some(ChildRow::Rule(**rule))
            }
            _ => None,
        }
    }

    /// Returns the key of the affected maintenance period or ground time rule, if any.
    pub fn child_key(&self) -> Option<ChildKey> {
        match self {
            Self::MaintenancePeriodRemoved { id } => Some(ChildKey::Period(*id)),
            Self::GroundTimeRuleRemoved { aircraft_type } => Some(ChildKey::Rule(*aircraft_type)),
            event => event.child().map(|row| row.key()),
        }
    }

    /// Returns the new value of the leg, if the event holds a complete leg.
    pub fn leg(&self) -> Option<&Leg> {
        match self {
            Self::LegAdded(leg)
            | Self::LegRescheduled(leg)
            | Self::LegRedesignated(leg)
            | Self::OpenLegScheduled(leg)
            | Self::OpenLegRescheduled(leg)
            | Self::OpenLegRedesignated(leg) => Some(leg),
            _ => None,
        }
    }

    /// Returns the id of the affected leg, or `None` if the event concerns the aggregate itself.
    pub fn leg_id(&self) -> Option<LegId> {
        match self {
            Self::LegRemoved { id } | Self::OpenLegRemoved { id } => Some(*id),
            event => event.leg().map(|leg| leg.id),
        }
    }
}
