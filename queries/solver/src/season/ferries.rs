//! The rules for the ferry flights that a plan may add.

use std::ops::Range;

use super::slot::Slot;
use crate::problem::{Airport, Leg};

/// The id of every ferry flight that is not stored yet.
pub const NEW_FERRY: usize = usize::MAX;

/// The cost and the times of a fleet's ferry flights.
#[derive(Clone, Debug)]
pub struct FerryRules {
    /// The positive cost of a ferry flight.
    pub cost: i64,
    /// The time within which ferry flights depart.
    pub window: Range<i64>,
    /// The positive duration of which their times are multiples.
    pub unit: i64,
    /// The block time from each airport of the fleet to each other one.
    pub block_times: Vec<Vec<i64>>,
    /// The minimum ground time at each airport.
    pub minimums: Vec<i64>,
    /// The stored ferry flights, which take the place of new ones wherever they serve.
    pub stored: Vec<Leg>,
}

impl FerryRules {
    /// Returns the first ferry flight at or after a time, if the window has one.
    pub(super) fn leg(&self, from: Airport, to: Airport, ready: i64) -> Option<Leg> {
        let departure = self.rounded_up(ready.max(self.window.start))?;
        let block_time = self.block_times[usize::from(from)][usize::from(to)].max(1);
        let leg = Leg {
            id: NEW_FERRY,
            departure,
            arrival: departure.checked_add(self.rounded_up(block_time)?)?,
            from,
            to,
            minimum: self.minimums[usize::from(to)],
            onward: None,
            worth: 0,
        };
        (from != to && departure < self.window.end).then_some(leg)
    }

    /// Returns the first such flight that avoids the periods of a slot.
    pub(super) fn free_leg(
        &self,
        slot: &Slot,
        from: Airport,
        to: Airport,
        ready: i64,
    ) -> Option<Leg> {
        let mut leg = self.leg(from, to, ready)?;
        while let Some(period) = slot.periods_during(leg.departure, leg.arrival).next() {
            leg = self.leg(from, to, period.ends)?;
        }
        Some(leg)
    }

    fn rounded_up(&self, time: i64) -> Option<i64> {
        match time.rem_euclid(self.unit) {
            0 => Some(time),
            rest => time.checked_add(self.unit - rest),
        }
    }
}
