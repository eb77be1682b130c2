//! Compares a ground time with the minimums of the airport and of the airplane.

use std::fmt;

use rotabase_engine::schedule::{AirportCode, MinimumGroundTime, Registration};

use crate::layout::encoded::TurnValue;
use crate::layout::key::Key;
use crate::layout::row::corrupted;
use crate::layout::rows::Result;

/// A ground time that is below its minimum.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct ShortTurn {
    /// The time from the arrival of a leg to the departure of the next one, in microseconds.
    pub ground_time_microseconds: i64,
    /// The larger of the airport's and the airplane's minimum, in the units in which it was entered.
    pub required: MinimumGroundTime,
    /// The source of `required`.
    pub required_by: RequiredBy,
}

impl ShortTurn {
    /// Returns `None` if a ground time reaches the minimums of the airport and of the airplane.
    #[inline]
    pub(crate) fn check(
        ground_time_microseconds: i64,
        airport: AirportMinimum,
        airplane: Option<(Registration, MinimumGroundTime)>,
    ) -> Option<Self> {
        let (required, required_by) = match (airplane, airport) {
            (Some((_, minimum)), _) if minimum.microseconds() > airport.microseconds() => {
                (minimum, RequiredBy::Airplane)
            }
            (_, AirportMinimum::Airport(minimum)) => (minimum, RequiredBy::Airport),
            (_, AirportMinimum::Rule(minimum)) => (minimum, RequiredBy::AircraftType),
        };
        let is_short = ground_time_microseconds < required.microseconds();
        is_short.then_some(Self { ground_time_microseconds, required, required_by })
    }

    /// Describes the shortfall, as in `00:05:00, but airport JFK requires 00:15:00`.
    pub(crate) fn describe(&self, airport: AirportCode, airplane: Option<Registration>) -> String {
        let (days, rest) = days_and_rest(self.ground_time_microseconds);
        let ground_time = MinimumGroundTime::new(0, days, rest).unwrap_or_default();
        let by = match (self.required_by, airplane) {
            (RequiredBy::Airplane, Some(registration)) => format!("airplane {registration}"),
            (RequiredBy::AircraftType, _) => {
                format!("the rule of {airport} for this aircraft type")
            }
            (RequiredBy::Airport | RequiredBy::Airplane, _) => format!("airport {airport}"),
        };
        format!("{ground_time}, but {by} requires {}", self.required)
    }

    /// Appends the fields to the value of a row.
    pub(crate) fn encode(&self, value: Key) -> Key {
        let by = match self.required_by {
            RequiredBy::Airport => 1,
            RequiredBy::Airplane => 2,
            RequiredBy::AircraftType => 3,
        };
        value.int8(self.ground_time_microseconds).minimum(self.required).bytes(&[by])
    }
}

impl TurnValue<'_> {
    /// Returns the last fields of a violation of the rule about ground times.
    #[inline]
    pub fn short_turn(self) -> Result<ShortTurn> {
        let mut value = self.rest();
        Ok(ShortTurn {
            ground_time_microseconds: value.int8()?,
            required: value.minimum()?,
            required_by: match value.byte()? {
                1 => RequiredBy::Airport,
                2 => RequiredBy::Airplane,
                3 => RequiredBy::AircraftType,
                _ => return Err(corrupted("invalid source of a minimum ground time")),
            },
        })
    }
}

/// The source of the minimum ground time that applies.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RequiredBy {
    /// The airport's minimum, which also applies if both are equal.
    Airport,
    /// The airplane's minimum ground time, which applies if it is longer than the airport's.
    Airplane,
    /// The airport's rule for the arriving leg's aircraft type, which replaces the airport's minimum.
    AircraftType,
}

/// The minimum ground time that an airport requires after a leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum AirportMinimum {
    /// The airport's own minimum, which is zero if it is not registered.
    Airport(MinimumGroundTime),
    /// The minimum of its rule for the leg's aircraft type.
    Rule(MinimumGroundTime),
}

impl AirportMinimum {
    /// Returns the minimum in microseconds.
    #[inline]
    pub fn microseconds(self) -> i64 {
        let (Self::Airport(minimum) | Self::Rule(minimum)) = self;
        minimum.microseconds()
    }
}

impl From<Option<MinimumGroundTime>> for AirportMinimum {
    fn from(own: Option<MinimumGroundTime>) -> Self {
        Self::Airport(own.unwrap_or_default())
    }
}

impl RequiredBy {
    /// Returns the value of the column `required_by`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Airport => "airport",
            Self::Airplane => "airplane",
            Self::AircraftType => "aircraft_type",
        }
    }
}

impl fmt::Display for RequiredBy {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.name())
    }
}

/// Splits a duration in microseconds into 24-hour days and the remaining microseconds.
pub fn days_and_rest(microseconds: i64) -> (i32, i64) {
    const DAY: i64 = 86_400_000_000;
    let days =
        i32::try_from(microseconds / DAY).expect("2^63 microseconds are fewer than 2^31 days");
    (days, microseconds % DAY)
}
