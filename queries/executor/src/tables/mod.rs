//! The schedule tables of SQL. Each is a [`Relation`] over the projections or the event log. The module of a writable
//! table also translates inserted, updated and deleted rows into commands ([`Target`]).
//!
//! An index omits rows that have a null in an indexed column. For example, open legs are not in the index by rotation,
//! and unnamed rotations are not in the index by name.

pub mod affected_edits;
pub mod airplane_rotations;
mod airplanes;
mod airports;
mod change_sample;
pub(crate) mod changed_columns;
mod changes;
mod children;
mod column;
pub mod command;
mod event_metadata;
mod event_streams;
mod events;
mod filed_legs;
mod flight_cursor;
mod functions;
mod given;
mod ground_time_rules;
mod history;
mod history_by_time;
mod history_selection;
#[cfg(test)]
mod history_tests;
mod history_walk;
mod leg_event_order;
pub mod legs;
mod maintenance_periods;
mod maintenance_violations;
pub mod order;
mod overruled_edits;
pub mod references;
pub(crate) mod rotations;
mod scenarios;
mod schedule_violations;
mod stored;
mod target;
#[cfg(test)]
mod tests;
mod unregistered_airports;
mod violations;

use std::sync::Arc;

pub use change_sample::{ChangedRow, rotation_sizes_after, sample_changes};
pub use children::child_key;
pub use column::interval;
pub use command::{CommandRequest, RowChange};
pub(crate) use event_metadata::LastMetadata;
pub(crate) use events::{ALL_EVENT_COLUMNS, event_row, token_row};
pub use flight_cursor::FlightCursor;
pub use functions::{FUNCTIONS, FunctionReader, FunctionRelation, function_relation, only_in_from};
pub use given::InsertRow;
pub use history::row_jsonb;
use history::{HistoryRelation, Kind};
pub use legs::local_time::{follow_clocks_of_leg, zone_offsets};
use rotabase_projection::Projections;
pub use schedule_violations::violations_of;
use stored::TableRelation;
pub use target::{KeyCheck, TableDefinition, Target, WriteRules};

use crate::relation::Relation;

/// The name of the relation of the legs without an airplane, which the planning crate implements.
pub const UNASSIGNED_LEGS: &str = "unassigned_legs";

// Text shared by the column definitions of several tables.
const IDENTITY: &str = "the row's primary key";
const NEW_ID: &str = "gen_random_uuid()";
const NO_TIME: &str = "'00:00:00'::interval";
const AIRCRAFT_TYPE: &str = "IATA code of the aircraft type.";
const REVISION: &str =
    "Number of changes to the row's writable columns, for optimistic locking in ORMs.";
const VERSION: &str =
    "Number of events of the row's aggregate. Test it in WHERE for optimistic concurrency control.";

/// Returns the table `legs`.
pub fn legs_relation(projections: &Projections) -> Arc<dyn Relation> {
    sampled::<legs::Legs>(projections)
}

/// Returns a stored table with statistics.
fn sampled<T: stored::Table>(projections: &Projections) -> Arc<dyn Relation> {
    Arc::new(TableRelation::<T>::of(projections.estimates()).sampled(projections.samples()))
}

/// Returns all schedule relations that SQL can query, backed by `projections`.
pub fn relations(projections: &Projections) -> Vec<Arc<dyn Relation>> {
    let estimates = projections.estimates();
    vec![
        sampled::<airports::Airports>(projections),
        sampled::<airplanes::Airplanes>(projections),
        sampled::<airplane_rotations::AirplaneRotations>(projections),
        sampled::<rotations::Rotations>(projections),
        legs_relation(projections),
        sampled::<maintenance_periods::MaintenancePeriods>(projections),
        sampled::<ground_time_rules::GroundTimeRules>(projections),
        Arc::new(events::EventsRelation::of(estimates)),
        Arc::new(TableRelation::<violations::ContinuityViolations>::of(estimates)),
        Arc::new(TableRelation::<violations::GroundTimeViolations>::of(estimates)),
        Arc::new(TableRelation::<violations::DesignatorViolations>::of(estimates)),
        Arc::new(maintenance_violations::MaintenanceViolationsRelation::of(estimates)),
        Arc::new(schedule_violations::ScheduleViolationsRelation::of(estimates)),
        Arc::new(filed_legs::FiledLegsRelation::of(estimates)),
        Arc::new(HistoryRelation::of(Kind::Leg, estimates)),
        Arc::new(HistoryRelation::of(Kind::Rotation, estimates)),
        Arc::new(HistoryRelation::of(Kind::Airplane, estimates)),
        Arc::new(HistoryRelation::of(Kind::Airport, estimates)),
        Arc::new(unregistered_airports::UnregisteredAirportsRelation::of(estimates)),
        Arc::new(scenarios::ScenariosRelation::new()),
        Arc::new(changes::ChangesRelation::of("public", estimates)),
        Arc::new(changes::ChangesRelation::of("rotabase", estimates)),
    ]
}
