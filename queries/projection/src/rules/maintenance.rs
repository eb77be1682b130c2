//! Maintenance violations: their type, and the pure function that checks a period against the legs of its
//! airplane.

use rotabase_engine::schedule::{
    AggregateId, AirportCode, BlockTime, LegId, MaintenancePeriod, PeriodId, Registration,
    RotationId, UtcTime,
};

use super::assignment::{AssignedRotation, Ends};
use super::children::{self, decode_period};
use crate::layout::key::{Key, REGISTRATION_BYTES};
use crate::layout::row::{Fields, RotationLeg};
use crate::layout::rows::{Direction, Range, ReadRows, Result, break_if};

/// The fields of a maintenance period that violations depend on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Period {
    /// The airplane.
    pub registration: Registration,
    /// The period's id.
    pub id: PeriodId,
    /// The start and the end.
    pub time: BlockTime,
    /// The airport at which the airplane must be, if any.
    pub airport: Option<AirportCode>,
}

impl Period {
    pub(crate) fn of(registration: Registration, period: &MaintenancePeriod) -> Self {
        Self { registration, id: period.id, time: period.time, airport: period.airport }
    }

    /// Decodes a row of `maintenance_periods`.
    pub fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        Ok(Self::of(Fields(&key[1..]).code(REGISTRATION_BYTES)?, &decode_period(key, value)?))
    }

    /// Reads the periods of an airplane.
    pub fn read_all(rows: &impl ReadRows, registration: Registration) -> Result<Vec<Self>> {
        children::read(rows, AggregateId::Airplane(registration), Self::decode)
    }

    /// Returns the start.
    pub fn starts(&self) -> UtcTime {
        self.time.departure()
    }

    /// Returns the end.
    pub fn ends(&self) -> UtcTime {
        self.time.arrival()
    }

    /// Returns whether the legs between two consecutive legs of the airplane can affect this period's violations. `None`
    /// means that there is no leg on that side.
    pub fn lies_between(&self, before: Option<&RotationLeg>, after: Option<&RotationLeg>) -> bool {
        before.is_none_or(|leg| leg.departure < self.ends())
            && after.is_none_or(|leg| self.starts() < leg.arrival)
    }
}

/// The way in which an airplane misses a maintenance period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum MaintenanceProblem {
    /// A leg overlaps the period.
    Overlap,
    /// The airplane is at this other airport.
    Location(AirportCode),
}

impl MaintenanceProblem {
    /// Returns the value of the column `problem`.
    pub fn name(self) -> &'static str {
        match self {
            Self::Overlap => "overlap",
            Self::Location(_) => "location",
        }
    }
}

/// A leg that overlaps a maintenance period, or that puts the airplane at the wrong airport for it.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct MaintenanceViolation {
    /// The period, with its airplane.
    pub period: Period,
    /// The rotation that holds `leg`.
    pub rotation: RotationId,
    /// The leg.
    pub leg: LegId,
    /// The departure time of `leg`.
    pub departure: UtcTime,
    /// The kind of violation.
    pub problem: MaintenanceProblem,
}

impl MaintenanceViolation {
    fn of(period: &Period, leg: &RotationLeg, problem: MaintenanceProblem) -> Self {
        Self {
            period: *period,
            rotation: leg.rotation,
            leg: leg.id,
            departure: leg.departure,
            problem,
        }
    }
}

/// Legs of one airplane, ordered by departure. They overlap only if its rotations do.
#[derive(Clone, Debug, Default)]
pub struct AirplaneLegs {
    legs: Vec<RotationLeg>,
    /// The longest block time in microseconds.
    longest: i64,
}

impl AirplaneLegs {
    /// Sorts the legs.
    pub fn new(mut legs: Vec<RotationLeg>) -> Self {
        legs.sort_by_key(|leg| (leg.departure, leg.id));
        let longest = legs.iter().map(|leg| leg.arrival.0.saturating_sub(leg.departure.0)).max();
        Self { legs, longest: longest.unwrap_or_default() }
    }

    /// Reads the legs of `assigned` that depart at or after `from` and before `to`, and each rotation's nearest leg on
    /// both sides. These suffice to check any period within that time.
    pub fn read(
        rows: &impl ReadRows,
        assigned: &[AssignedRotation],
        (from, to): (UtcTime, UtcTime),
    ) -> Result<Self> {
        let mut legs = Vec::new();
        for Ends { first, last } in assigned.iter().filter_map(|it| it.ends) {
            // The assignment already holds the nearest leg of a rotation that lies outside the time.
            if last.departure < from || to <= first.departure {
                legs.push(if last.departure < from { last } else { first });
                continue;
            }

            let all = Range::prefix(Key::legs_of(first.rotation));
            let start = all.from.clone().int8(from.0);
            if first.departure < from {
                let earlier = Range { from: all.from, to: Some(start.clone()) };
                legs.extend(rows.first(&earlier, Direction::Backward, RotationLeg::decode)?);
            }

            let onward = Range { from: start, to: all.to };
            rows.visit(&onward, Direction::Forward, &mut |key, value| {
                let leg = RotationLeg::decode(key, value)?;
                legs.push(leg);
                Ok(break_if(leg.departure >= to))
            })?;
        }
        Ok(Self::new(legs))
    }

    /// Returns the legs.
    pub fn all(&self) -> &[RotationLeg] {
        &self.legs
    }

    /// Returns the number of legs that depart before `time`.
    pub fn departing_before(&self, time: UtcTime) -> usize {
        self.legs.partition_point(|leg| leg.departure < time)
    }

    /// Returns the legs that `other` lacks, or has at other times.
    pub(crate) fn without(&self, other: &Self) -> Self {
        let order = |leg: &RotationLeg| (leg.departure, leg.id, leg.arrival);
        let differs =
            |leg: &&RotationLeg| other.legs.binary_search_by_key(&order(leg), order).is_err();
        Self::new(self.legs.iter().filter(differs).copied().collect())
    }

    /// Returns a violation for each leg that overlaps a period.
    pub(crate) fn overlaps(&self, period: &Period) -> Vec<MaintenanceViolation> {
        let earlier = &self.legs[..self.departing_before(period.ends())];
        let earliest = UtcTime(period.starts().0.saturating_sub(self.longest));
        // A saturated `longest` understates the length of a leg with infinite times.
        let skipped = if self.longest == i64::MAX { 0 } else { self.departing_before(earliest) };
        let overlapping = earlier[skipped..].iter().filter(|leg| period.starts() < leg.arrival);
        overlapping
            .map(|leg| MaintenanceViolation::of(period, leg, MaintenanceProblem::Overlap))
            .collect()
    }

    /// Returns the violations of a period.
    pub fn check(&self, period: &Period) -> Vec<MaintenanceViolation> {
        let mut found = self.overlaps(period);
        let position = match self.legs[..self.departing_before(period.ends())].last() {
            Some(last) => Some((last, last.arrival_airport)),
            None => self.legs.first().map(|first| (first, first.departure_airport)),
        };
        if let (Some(wanted), Some((leg, airport)), true) =
            (period.airport, position, found.is_empty())
            && airport != wanted
        {
            let problem = MaintenanceProblem::Location(airport);
            found.push(MaintenanceViolation::of(period, leg, problem));
        }
        found
    }
}
