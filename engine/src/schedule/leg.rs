//! A leg and its designator.
//!
//! A version belongs to an aggregate, so the cost of a command does not grow with its rotation. ORMs need a counter per
//! row, so each leg event also has a `revision`. The projections could not count it, because the two events of a move
//! arrive in either order.

use std::fmt;

use super::value::{
    AircraftType, AirportCode, BlockTime, Carrier, DayOfOrigin, FlightNumber, LegId, ServiceType,
    Suffix,
};
use super::{AggregateId, FlightId, Refusal};

/// The natural key of a leg: its flight, departure airport and day of origin.
///
/// ```
/// # use rotabase_engine::schedule::{DayOfOrigin, FlightDesignator, FlightId, FlightNumber, Suffix};
/// let number = FlightNumber::new(400).unwrap();
/// let designator = FlightDesignator {
///     flight: FlightId { carrier: "LH".parse().unwrap(), number, suffix: Suffix::NONE },
///     departure_airport: "FRA".parse().unwrap(),
///     day_of_origin: DayOfOrigin::from_calendar(2026, 3, 29).unwrap(),
/// };
/// assert_eq!(designator.to_string(), "LH400 FRA");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct FlightDesignator {
    /// The flight: carrier, number, suffix.
    pub flight: FlightId,
    /// The departure airport, which distinguishes the legs of a multi-leg flight.
    pub departure_airport: AirportCode,
    /// The local date on which the flight's first leg departs.
    pub day_of_origin: DayOfOrigin,
}

/// Formats the designator without its day, as in `LH400 FRA`. Messages use [`FlightDesignator::label`].
impl fmt::Display for FlightDesignator {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{} {}", AggregateId::Flight(self.flight), self.departure_airport)
    }
}

/// One directed movement of an airplane from a departure airport to an arrival airport.
///
/// ```
/// # use rotabase_engine::schedule::{
/// #     BlockTime, DayOfOrigin, FlightDesignator, FlightId, FlightNumber, Leg, LegId, Suffix, UtcTime,
/// # };
/// let number = FlightNumber::new(400).unwrap();
/// let flight = FlightId { carrier: "LH".parse().unwrap(), number, suffix: Suffix::NONE };
/// let day_of_origin = DayOfOrigin::from_calendar(2026, 3, 29).unwrap();
/// let departure = UtcTime::at_minute(day_of_origin, 8 * 60 + 25).unwrap();
/// let arrival = UtcTime::at_minute(day_of_origin, 17 * 60 + 5).unwrap();
/// let designator = FlightDesignator { flight, departure_airport: "FRA".parse().unwrap(), day_of_origin };
/// let block = BlockTime::new(departure, arrival).unwrap();
/// let leg = Leg::new(LegId(uuid::Uuid::from_u128(7)), designator, "JFK".parse().unwrap(), block);
/// assert_eq!((leg.service_type.as_str(), leg.leg_sequence, leg.revision), ("J", 1, 1));
/// assert_eq!(leg.flight().to_string(), "LH400", "the aggregate that holds it while it is open");
/// ```
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Leg {
    /// The leg's id.
    pub id: LegId,
    /// The flight, departure airport and day of origin.
    pub designator: FlightDesignator,
    /// The arrival airport.
    pub arrival_airport: AirportCode,
    /// The departure and arrival times.
    pub block: BlockTime,
    /// Local time minus UTC at the departure airport, in minutes.
    pub departure_utc_offset_minutes: i32,
    /// Local time minus UTC at the arrival airport, in minutes.
    pub arrival_utc_offset_minutes: i32,
    /// The position of the leg within its flight, starting at 1.
    pub leg_sequence: i32,
    /// The SSIM itinerary variation, starting at 1.
    pub itinerary_variation: i32,
    /// The SSIM service type.
    pub service_type: ServiceType,
    /// The planned aircraft type, if any.
    pub aircraft_type: Option<AircraftType>,
    /// The operating carrier, if it differs from the designator's carrier. Such a leg needs no airplane from this
    /// fleet.
    pub operating_carrier: Option<Carrier>,
    /// The change counter for optimistic locking. It starts at 1 unless the INSERT specifies a value.
    pub revision: i64,
    /// Whether a planner has decided the leg's airplane, so that planning procedures leave it there.
    pub is_pinned: bool,
}

impl Leg {
    /// Returns the first leg of a scheduled passenger flight, with service type `J`, itinerary variation 1 and
    /// revision 1. It has no aircraft type, no operating carrier and no pin.
    ///
    /// Both UTC offsets are 0. Unlike an INSERT, a command does not derive them from the airports' time zones.
    pub fn new(
        id: LegId,
        designator: FlightDesignator,
        arrival_airport: AirportCode,
        block: BlockTime,
    ) -> Self {
        Self {
            id,
            designator,
            arrival_airport,
            block,
            departure_utc_offset_minutes: 0,
            arrival_utc_offset_minutes: 0,
            leg_sequence: 1,
            itinerary_variation: 1,
            service_type: "J".parse().expect("a letter is a service type"),
            aircraft_type: None,
            operating_carrier: None,
            revision: 1,
            is_pinned: false,
        }
    }

    /// Returns the designator's carrier.
    pub fn carrier(&self) -> Carrier {
        self.designator.flight.carrier
    }

    /// Returns the designator's flight number.
    pub fn flight_number(&self) -> FlightNumber {
        self.designator.flight.number
    }

    /// Returns the designator's suffix.
    pub fn suffix(&self) -> Suffix {
        self.designator.flight.suffix
    }

    /// Returns the id of the flight aggregate that holds the leg while it is open.
    pub fn flight(&self) -> AggregateId {
        AggregateId::Flight(self.designator.flight)
    }

    /// Returns the aggregate's `current` leg. Refuses if it is missing or differs from `expected`.
    pub(super) fn check_expected<'l>(
        current: Option<&'l Self>,
        id: LegId,
        expected: Option<&Self>,
    ) -> Result<&'l Self, Refusal> {
        let current = current.ok_or(Refusal::LegMissing(id))?;
        if expected.is_some_and(|expected| expected != current) {
            return Err(Refusal::LegChanged(id));
        }
        Ok(current)
    }

    /// Returns the leg that results from updating `current` to `self`, with the next revision, or `None` if nothing
    /// changes. A revision that differs from the one in `expected` counts as a change, even if all other fields are
    /// equal.
    pub(super) fn updated_from(
        &self,
        current: Option<&Self>,
        expected: Option<&Self>,
    ) -> Result<Option<Self>, Refusal> {
        let current = Self::check_expected(current, self.id, expected)?;
        let is_revised = expected.is_some_and(|expected| expected.revision != self.revision);
        let is_changed = is_revised || !self.eq_ignoring_revision(current);
        Ok(is_changed.then(|| Self { revision: current.next_revision(), ..*self }))
    }

    /// Returns the revision that the leg will have after its next change.
    pub fn next_revision(&self) -> i64 {
        self.revision.wrapping_add(1)
    }

    /// Returns whether the two legs are equal apart from their revisions.
    pub fn eq_ignoring_revision(&self, other: &Self) -> bool {
        Self { revision: other.revision, ..*self } == *other
    }
}

/// The flight that an SSIM file proposes as the next one for a leg's airplane.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OnwardFlight {
    /// The onward flight.
    pub flight: FlightId,
    /// The number of whole 24-hour periods between the leg's arrival and the onward departure.
    pub layover: i32,
}
