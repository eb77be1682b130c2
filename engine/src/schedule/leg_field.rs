//! The fields of a leg, for code that compares, merges or lists them.
//!
//! | Task | Use |
//! | --- | --- |
//! | Compare, copy or name fields | `LegField::ALL`, or `LegField::of` for some groups |
//! | Compare a leg with its filing | `LegField::FILED`, or `Leg::eq_as_filed` |
//! | Treat each group differently | A `match` on `FieldGroup` without a wildcard arm |
//! | Keep the service type, aircraft type and operating carrier in a key | `LegService` |
//! | Keep a list with its own order or wording | A compile-time check of its length against `LegField::ALL` |
//!
//! The compiler does not check the columns of views and sheets, or the console's other SQL and JavaScript.

use super::{AircraftType, Carrier, FlightDesignator, FlightId, Leg, ServiceType};

/// Defines the fields from an exhaustive pattern and a table. A binding that no row uses is a compile error.
macro_rules! leg_fields {
    ($pattern:pat, $(#[$doc:meta] $group:ident {
        $($field:ident($name:literal): $($path:ident).+ $(-> $getter:ident)?,)+
    })+) => {
        /// A column of `legs` other than `id`, `rotation_id` and `revision`.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum LegField { $($(#[doc = concat!("`", $name, "`")] $field,)+)+ }

        /// Fields that comparisons and merges treat alike.
        #[derive(Clone, Copy, Debug, PartialEq, Eq)]
        pub enum FieldGroup { $(#[$doc] $group,)+ }

        impl LegField {
            /// All fields, in the order of their groups.
            pub const ALL: &[Self] = &[$($(Self::$field,)+)+];

            /// Returns the name of the column.
            pub const fn name(self) -> &'static str {
                match self { $($(Self::$field => $name,)+)+ }
            }

            /// Returns the field's group.
            pub fn group(self) -> FieldGroup {
                match self { $($(Self::$field)|+ => FieldGroup::$group,)+ }
            }

            /// Returns whether two legs differ in this field.
            #[inline]
            pub fn differs(self, one: &Leg, other: &Leg) -> bool {
                match self {
                    $($(Self::$field => one$(.$path)+$(.$getter())? != other$(.$path)+$(.$getter())?,)+)+
                }
            }

            /// Copies this field from `source`. Either time includes the other, so that they stay in order.
            #[deny(unused_variables)]
            pub fn copy(self, leg: &mut Leg, source: &Leg) {
                let $pattern = *source;
                match self { $($(Self::$field => leg$(.$path)+ = $($path).+,)+)+ }
            }
        }
    };
}

leg_fields! {
    Leg {
        designator: designator @ FlightDesignator {
            flight: FlightId { carrier: _, number: _, suffix: _ }, departure_airport: _, day_of_origin: _,
        },
        arrival_airport, block, departure_utc_offset_minutes, arrival_utc_offset_minutes, leg_sequence,
        itinerary_variation, service_type, aircraft_type, operating_carrier, is_pinned, id: _, revision: _,
    },
    /// The flight.
    Flight {
        Carrier("carrier"): designator.flight.carrier,
        FlightNumber("flight_number"): designator.flight.number,
        Suffix("suffix"): designator.flight.suffix,
    }
    /// The day of origin.
    Day { DayOfOrigin("day_of_origin"): designator.day_of_origin, }
    /// The airports and the times.
    Movement {
        DepartureAirport("departure_airport"): designator.departure_airport,
        ArrivalAirport("arrival_airport"): arrival_airport,
        DepartureTime("departure_time"): block -> departure,
        ArrivalTime("arrival_time"): block -> arrival,
    }
    /// The UTC offsets, which usually follow from the movement.
    Offsets {
        DepartureUtcOffset("departure_utc_offset"): departure_utc_offset_minutes,
        ArrivalUtcOffset("arrival_utc_offset"): arrival_utc_offset_minutes,
    }
    /// The numbers that an export assigns to fit the SSIM format.
    Numbers {
        LegSequence("leg_sequence"): leg_sequence,
        ItineraryVariation("itinerary_variation"): itinerary_variation,
    }
    /// The fields of [`LegService`].
    Service {
        ServiceType("service_type"): service_type,
        AircraftType("aircraft_type"): aircraft_type,
        OperatingCarrier("operating_carrier"): operating_carrier,
    }
    /// The pin, which belongs to the leg's assignment. No filing has it.
    Pin { IsPinned("is_pinned"): is_pinned, }
}

impl LegField {
    /// The fields that a filing has: all but the pin.
    pub const FILED: &[Self] = match Self::ALL {
        [filed @ .., Self::IsPinned] => filed,
        _ => panic!("the pin is the last field"),
    };

    /// Returns the fields of some groups.
    pub fn of(groups: &'static [FieldGroup]) -> impl Iterator<Item = Self> {
        Self::ALL.iter().copied().filter(|it| groups.contains(&it.group()))
    }

    /// Returns the fields that planners edit and that files specify.
    pub fn planned() -> impl Iterator<Item = Self> {
        Self::of(&[FieldGroup::Movement, FieldGroup::Service])
    }

    /// Returns whether the field belongs to the route, times and offsets, which a scenario merges as one unit.
    pub fn is_route(self) -> bool {
        matches!(self.group(), FieldGroup::Movement | FieldGroup::Offsets)
    }

    /// Returns the units in which an import merges a leg. The designator, route, times and offsets form one.
    pub fn import_units() -> impl Iterator<Item = &'static [Self]> {
        Self::FILED
            .chunk_by(|_, next| !matches!(next.group(), FieldGroup::Numbers | FieldGroup::Service))
    }
}

/// The values of a leg that are independent of its flight, route and times.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub struct LegService {
    /// The SSIM service type.
    pub service_type: ServiceType,
    /// The planned aircraft type.
    pub aircraft_type: Option<AircraftType>,
    /// The operating carrier, if it differs from the designator's.
    pub operating_carrier: Option<Carrier>,
}

const _: () = assert!(LegField::FILED.len() == 15, "add the field to LegService, or to its users");

impl LegService {
    /// Returns the values of a leg.
    pub fn of(&Leg { service_type, aircraft_type, operating_carrier, .. }: &Leg) -> Self {
        Self { service_type, aircraft_type, operating_carrier }
    }
}
