//! Finds the changes to the basic schedule that have no effect, because an ASM takes precedence on their day.

use std::fmt;

use rotabase_engine::schedule::{AggregateId, DAY_MINUTES, DayOfOrigin, FlightId, Leg, UtcTime};

use super::clock;
use crate::attributes::SsimAttributes;

type FiledLeg = (Leg, SsimAttributes);

/// A change to one leg of the basic schedule that an ASM suppresses. It is displayed as a sentence.
#[derive(Clone, Debug)]
pub struct SuppressedChange {
    /// The new basic leg with its present destination, or the ad hoc leg that outlasts a cancellation or renumbering.
    leg: Leg,
    change: Change,
}

#[derive(Clone, Debug)]
enum Change {
    Addition,
    Cancellation,
    Renumbering(FlightId),
    /// The descriptions of the new values.
    Values(Vec<String>),
}

/// A group of values that changes as a whole.
#[derive(Clone, Copy)]
enum Field {
    Destination,
    Times,
    AircraftType,
    ServiceType,
    Operator,
    Details,
}

impl Field {
    const ALL: [Self; 6] = [
        Self::Destination,
        Self::Times,
        Self::AircraftType,
        Self::ServiceType,
        Self::Operator,
        Self::Details,
    ];

    fn differs(self, (one, details): &FiledLeg, (other, other_details): &FiledLeg) -> bool {
        match self {
            Self::Destination => one.arrival_airport != other.arrival_airport,
            Self::Times => one.block != other.block,
            Self::AircraftType => one.aircraft_type != other.aircraft_type,
            Self::ServiceType => one.service_type != other.service_type,
            Self::Operator => one.operating_carrier != other.operating_carrier,
            Self::Details => !details.has_data_of(other_details),
        }
    }

    fn describe(self, leg: &Leg) -> String {
        match self {
            Self::Destination => format!("the destination {}", leg.arrival_airport),
            Self::Times => format!("the times {}", times(leg)),
            Self::AircraftType => match leg.aircraft_type {
                Some(name) => format!("the aircraft type {name}"),
                None => "an unspecified aircraft type".to_owned(),
            },
            Self::ServiceType => format!("the service type {}", leg.service_type),
            Self::Operator => {
                format!("the operating carrier {}", leg.operating_carrier.unwrap_or(leg.carrier()))
            }
            Self::Details => "the new seats, terminals or data elements".to_owned(),
        }
    }
}

impl SuppressedChange {
    /// Compares the basic legs of one flight and day `before` and `after` a change. Returns the differences that the
    /// day's `operating` ad hoc legs do not have.
    pub fn find(
        before: &[(Leg, SsimAttributes)],
        after: &[(Leg, SsimAttributes)],
        operating: &[(Leg, SsimAttributes)],
    ) -> Vec<Self> {
        let mut before: Vec<&FiledLeg> = before.iter().collect();
        let mut operating: Vec<&FiledLeg> = operating.iter().collect();
        let mut changes = Vec::new();

        for new in after {
            let old = take_counterpart(&mut before, &new.0);
            let flown = take_counterpart(&mut operating, &new.0);
            if old.is_none() && flown.is_none() {
                changes.push(Self { leg: new.0, change: Change::Addition });
                continue;
            }

            let is_new = |field: &Field| old.iter().chain(&flown).all(|it| field.differs(it, new));
            let values: Vec<String> =
                Field::ALL.into_iter().filter(is_new).map(|it| it.describe(&new.0)).collect();
            if !values.is_empty() {
                let arrival_airport = flown.or(old).unwrap_or(new).0.arrival_airport;
                let leg = Leg { arrival_airport, ..new.0 };
                changes.push(Self { leg, change: Change::Values(values) });
            }
        }

        // The cancellation of a whole flight also concerns the legs that an ASM has rerouted.
        let outlasting: Vec<&FiledLeg> = if after.is_empty() && !before.is_empty() {
            operating
        } else {
            before.iter().filter_map(|old| take_counterpart(&mut operating, &old.0)).collect()
        };
        changes.extend(outlasting.iter().map(|it| Self::removal(it.0, None)));
        changes
    }

    /// Describes the cancellation of a leg, or its renumbering to `flight`.
    pub(super) fn removal(leg: Leg, flight: Option<FlightId>) -> Self {
        Self { leg, change: flight.map_or(Change::Cancellation, Change::Renumbering) }
    }
}

impl fmt::Display for SuppressedChange {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let leg = self.leg.label();
        match &self.change {
            Change::Addition => write!(f, "{leg} ({}) is not added.", times(&self.leg)),
            Change::Cancellation => write!(f, "{leg} is not cancelled."),
            Change::Renumbering(flight) => {
                write!(f, "{leg} is not renumbered to {}.", AggregateId::Flight(*flight))
            }
            Change::Values(values) => write!(f, "{leg} does not get {}.", values.join(" and ")),
        }
    }
}

/// Removes the leg that departs from the airport of `leg` at the closest time.
fn take_counterpart<'l>(legs: &mut Vec<&'l FiledLeg>, leg: &Leg) -> Option<&'l FiledLeg> {
    let airport = leg.designator.departure_airport;
    let index = (0..legs.len())
        .filter(|at| legs[*at].0.designator.departure_airport == airport)
        .min_by_key(|at| legs[*at].0.block.departure().0.abs_diff(leg.block.departure().0))?;
    Some(legs.remove(index))
}

fn times(leg: &Leg) -> String {
    let time = |time: UtcTime| {
        let minutes = clock::minutes(time).rem_euclid(DAY_MINUTES);
        format!("{:02}:{:02}Z", minutes / 60, minutes % 60)
    };
    let date = DayOfOrigin(clock::utc_date(leg));
    format!("{date} {} to {}", time(leg.block.departure()), time(leg.block.arrival()))
}
