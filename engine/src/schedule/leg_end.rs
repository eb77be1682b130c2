//! The rule for the UTC offset of a departure or arrival that moves. Statements, messages and undo share it.

use super::{AirportCode, Leg, UtcTime};

/// The UTC offsets of an airport at one point in time, in minutes.
#[derive(Clone, Copy, Debug)]
pub struct ZoneOffsets {
    /// The offset of the airport's stored time zone.
    pub stored: Option<i32>,
    /// The offset of its zone in `known_airports`.
    pub known: Option<i32>,
}

/// The departure or the arrival of a leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct LegEnd {
    /// The airport of the departure or arrival.
    pub airport: AirportCode,
    /// The scheduled time.
    pub time: UtcTime,
    /// The UTC offset in minutes.
    pub offset: i32,
}

impl LegEnd {
    /// Returns the departure and the arrival of a leg.
    pub fn both(leg: &Leg) -> [Self; 2] {
        let from = leg.designator.departure_airport;
        [
            (from, leg.block.departure(), leg.departure_utc_offset_minutes),
            (leg.arrival_airport, leg.block.arrival(), leg.arrival_utc_offset_minutes),
        ]
        .map(|(airport, time, offset)| Self { airport, time, offset })
    }

    /// Returns the airport and the time.
    pub fn place(self) -> (AirportCode, UtcTime) {
        (self.airport, self.time)
    }

    /// Returns the offset after a move to another airport or time, or `None` if no time zone applies.
    ///
    /// A stored zone always applies, and so does the known zone of another airport. At the same airport, the known zone
    /// applies only if the offset matched it before, because any other offset can be a planner's choice.
    pub fn moved_offset<E>(
        self,
        (airport, time): (AirportCode, UtcTime),
        zones: impl Fn(AirportCode, UtcTime) -> Result<ZoneOffsets, E>,
    ) -> Result<Option<i32>, E> {
        if self.place() == (airport, time) {
            return Ok(None);
        }

        let after = zones(airport, time)?;
        if after.stored.is_some() || airport != self.airport {
            return Ok(after.stored.or(after.known));
        }

        let before = zones(self.airport, self.time)?;
        Ok(after.known.filter(|_| before.known == Some(self.offset)))
    }
}
