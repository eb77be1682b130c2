//! The values that the usual notices of imports and exports name, as data. The console words them for planners.

use rotabase_engine::schedule::{AircraftType, Carrier};
use rotabase_merge::{Conflict, FlightList};

use super::outcome::Listed;

/// The cause of a notice or a warning.
#[derive(Clone, Debug)]
pub enum NoticeCause {
    /// A replacing file cancels the legs that it omits.
    CancelledLegs(FlightList),
    /// A replacing file keeps the omitted legs that have no filing.
    KeptUnfiledLegs(FlightList),
    /// An import changes flights that the adjacent period may have. The lines name them without ids and times.
    Boundary(String),
    /// An ordinary sheet changes legs that planners may have edited.
    UncheckedEdits(FlightList),
    /// A complete sheet has legs outside its period.
    OutsidePeriod(FlightList),
    /// A complete sheet has later legs of flights from before its period.
    SkippedThroughLegs(FlightList),
    /// A complete sheet keeps the filed legs of these carriers.
    OtherCarriers(Vec<Carrier>),
    /// `ACCEPT` and `KEEP` have decided these conflicts.
    Decisions(Vec<Conflict>),
    /// Legs use the unregistered airports in this list.
    UnregisteredAirports(String),
    /// Maintenance periods use the unregistered airports in this list.
    UnregisteredMaintenanceAirports(String),
    /// The positions in this list are skipped, because their airplanes have legs.
    PositionsWithLegs(String),
    /// The period of an SSIM export may include legs that the file omits.
    IncompletePeriod,
    /// The complete days of an SSIM export lack their automatic ferry flights.
    OmittedFerries,
    /// The exported legs need a review.
    ExportReview {
        /// The problems that occur, each with examples.
        problems: Vec<(ExportProblem, Listed<String>)>,
        /// The aircraft types of the legs without seats.
        types_without_seats: Vec<AircraftType>,
    },
}

/// A problem of an exported leg. The notice lists the problems in this order.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum ExportProblem {
    /// It has a violation.
    Violation,
    /// It has no airplane.
    NoAirplane,
    /// It is an automatic ferry flight.
    AutomaticFlight,
    /// It has no seats.
    NoSeats,
    /// Its onward flight is cancelled or missed.
    CancelledOnward,
    /// Its onward flight contradicts the rotations.
    OtherOnward,
    /// A strict reader would refuse its record.
    RefusedRecord,
}
