//! The stored form of maintenance violations: one row for each violated period.
//!
//! An airplane can have as many violations as its periods times its legs. The row of a period that several legs overlap
//! therefore holds only their number, and readers find the legs in the airplane's rotations.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{LegId, PeriodId, Registration, RotationId, UtcTime};

use super::assignment::{AssignedRotation, assignments_of};
use super::maintenance::{AirplaneLegs, MaintenanceProblem, MaintenanceViolation, Period};
use crate::layout::key::{Key, REGISTRATION_BYTES};
use crate::layout::row::{Fields, RotationLeg, corrupted};
use crate::layout::rows::{Direction, Range, ReadRows, Result};

/// The violations of one period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum ViolatedPeriod {
    One(MaintenanceViolation),
    /// At least two legs overlap the period.
    Overlaps {
        period: Period,
        legs: i64,
    },
}

impl ViolatedPeriod {
    /// Checks periods against the legs of their airplane, without listing the overlaps.
    pub(crate) fn find(legs: &AirplaneLegs, periods: &[Period]) -> BTreeMap<PeriodId, Self> {
        let mut arrivals: Vec<UtcTime> = legs.all().iter().map(|leg| leg.arrival).collect();
        arrivals.sort_unstable();
        let check = |period: &Period| {
            // A leg that has arrived by the start has also departed before the end.
            let arrived = arrivals.partition_point(|arrival| *arrival <= period.starts());
            match legs.departing_before(period.ends()) - arrived {
                0 | 1 => legs.check(period).pop().map(Self::One),
                overlaps => {
                    let legs = i64::try_from(overlaps).expect("a length fits in i64");
                    Some(Self::Overlaps { period: *period, legs })
                }
            }
        };
        periods.iter().filter_map(|period| Some((period.id, check(period)?))).collect()
    }

    /// Reads the rows of an airplane.
    pub(crate) fn read_all(rows: &impl ReadRows, registration: Registration) -> Result<Vec<Self>> {
        rows.decode_all(Range::prefix(Key::maintenance_of(registration)), Self::decode)
    }

    pub(crate) fn period(&self) -> &Period {
        match self {
            Self::One(MaintenanceViolation { period, .. }) | Self::Overlaps { period, .. } => {
                period
            }
        }
    }

    /// Returns the number of violations.
    pub(crate) fn count(&self) -> i64 {
        match self {
            Self::One(_) => 1,
            Self::Overlaps { legs, .. } => *legs,
        }
    }

    pub(crate) fn key(&self) -> Key {
        Key::maintenance_of(self.period().registration).uuid(self.period().id.0)
    }

    pub(crate) fn encode(&self) -> Key {
        let Period { time, airport, .. } = *self.period();
        let value = Key::default().period(time, airport).int8(self.count());
        let Self::One(only) = self else { return value };
        let elsewhere = match only.problem {
            MaintenanceProblem::Overlap => [0; 3],
            MaintenanceProblem::Location(airport) => airport.stored(),
        };
        value.uuid(only.rotation.0).uuid(only.leg.0).int8(only.departure.0).bytes(&elsewhere)
    }

    pub(crate) fn decode(key: &[u8], value: &[u8]) -> Result<Self> {
        let mut key = Fields(&key[1..]);
        let mut value = Fields(value);
        let registration = key.code(REGISTRATION_BYTES)?;
        let id = PeriodId(key.uuid()?);
        let (time, airport) = value.period()?;
        let legs = value.int8()?;
        let period = Period { registration, id, time, airport };
        if legs > 1 {
            return Ok(Self::Overlaps { period, legs });
        }
        let rotation = RotationId(value.uuid()?);
        let leg = LegId(value.uuid()?);
        let departure = UtcTime(value.int8()?);
        let elsewhere = value.optional_code(3)?;
        if elsewhere.is_some() && airport.is_none() {
            return Err(corrupted("a period without an airport has a wrong location"));
        }
        let problem = elsewhere.map_or(MaintenanceProblem::Overlap, MaintenanceProblem::Location);
        Ok(Self::One(MaintenanceViolation { period, rotation, leg, departure, problem }))
    }

    /// Lists the violations, ordered by leg id. Of several overlaps, it lists those among `legs`.
    fn violations(&self, legs: &AirplaneLegs) -> Vec<MaintenanceViolation> {
        let mut found = match self {
            Self::One(only) => return vec![*only],
            Self::Overlaps { period, .. } => legs.overlaps(period),
        };
        found.sort_unstable_by_key(|it| it.leg.0.as_u128());
        found
    }
}

/// The rows of one airplane, ordered for lookups by rotation and by leg.
#[derive(Debug)]
pub(crate) struct ViolatedPeriods {
    registration: Registration,
    /// The periods with one violation, ordered by its rotation.
    single: Vec<MaintenanceViolation>,
    /// The other periods, ordered by start. Each has the latest end among it and the earlier ones.
    overlapped: Vec<(ViolatedPeriod, UtcTime)>,
}

impl ViolatedPeriods {
    pub(crate) fn read(rows: &impl ReadRows, registration: Registration) -> Result<Self> {
        let mut all = ViolatedPeriod::read_all(rows, registration)?;
        all.sort_by_key(|it| it.period().starts());

        let mut single = Vec::new();
        let mut overlapped = Vec::new();
        let mut latest_end = UtcTime(i64::MIN);
        for row in all {
            if let ViolatedPeriod::One(only) = row {
                single.push(only);
            } else {
                latest_end = latest_end.max(row.period().ends());
                overlapped.push((row, latest_end));
            }
        }
        single.sort_by_key(|it| it.rotation);
        Ok(Self { registration, single, overlapped })
    }

    pub(crate) fn len(&self) -> usize {
        self.single.len() + self.overlapped.len()
    }

    /// Reads the violations that concern the legs of one of the airplane's rotations.
    pub(crate) fn of_rotation(
        &self,
        rows: &impl ReadRows,
        rotation: RotationId,
    ) -> Result<AirplaneMaintenance> {
        let mut periods: Vec<_> = self.single_of(rotation).map(ViolatedPeriod::One).collect();
        if self.overlapped.is_empty() {
            return Ok(AirplaneMaintenance::new(periods, Vec::new()));
        }

        let key = Key::assignment(self.registration, rotation);
        let assigned = rows.row(&key, AssignedRotation::decode)?;
        if let Some(ends) = assigned.and_then(|it| it.ends) {
            periods.extend(self.overlapping(ends.first.departure, ends.last.arrival));
        }
        AirplaneMaintenance::with_legs(rows, periods, |_| Ok(assigned.into_iter().collect()))
    }

    /// Returns the violations of one of the airplane's legs.
    pub(crate) fn of_leg(&self, leg: RotationLeg) -> AirplaneMaintenance {
        let single = self.single_of(leg.rotation).filter(|it| it.leg == leg.id);
        let mut periods: Vec<_> = single.map(ViolatedPeriod::One).collect();
        periods.extend(self.overlapping(leg.departure, leg.arrival));
        AirplaneMaintenance::new(periods, vec![leg])
    }

    fn single_of(&self, rotation: RotationId) -> impl Iterator<Item = MaintenanceViolation> {
        let start = self.single.partition_point(|it| it.rotation < rotation);
        self.single[start..].iter().take_while(move |it| it.rotation == rotation).copied()
    }

    /// Returns the periods with several violations that overlap a time.
    fn overlapping(&self, from: UtcTime, to: UtcTime) -> impl Iterator<Item = ViolatedPeriod> {
        let start = self.overlapped.partition_point(|(_, latest_end)| *latest_end <= from);
        let later = self.overlapped[start..].iter().map(|(row, _)| *row);
        let started = later.take_while(move |it| it.period().starts() < to);
        started.filter(move |it| from < it.period().ends())
    }
}

/// Maintenance violations of one airplane. Their memory grows with the periods plus the legs.
#[derive(Debug)]
pub struct AirplaneMaintenance {
    periods: BTreeMap<PeriodId, ViolatedPeriod>,
    /// Includes the legs of every [`ViolatedPeriod::Overlaps`].
    legs: AirplaneLegs,
}

impl AirplaneMaintenance {
    /// Checks periods against all legs of their airplane.
    pub fn check(legs: Vec<RotationLeg>, periods: &[Period]) -> Self {
        let legs = AirplaneLegs::new(legs);
        Self { periods: ViolatedPeriod::find(&legs, periods), legs }
    }

    /// Reads the violations of the first airplane in a range of the table, and removes that airplane from the range.
    pub fn read_next(
        rows: &impl ReadRows,
        range: &mut Range,
        direction: Direction,
    ) -> Result<Option<Self>> {
        if range.is_empty() {
            return Ok(None);
        }
        let Some(first) = rows.first(range, direction, ViolatedPeriod::decode)? else {
            return Ok(None);
        };
        let registration = first.period().registration;
        let periods = ViolatedPeriod::read_all(rows, registration)?;
        let last = match direction {
            Direction::Forward => periods.last(),
            Direction::Backward => periods.first(),
        };
        range.shrink(&last.unwrap_or(&first).key(), direction);
        Self::with_legs(rows, periods, |registration| assignments_of(rows, registration)).map(Some)
    }

    /// Reads the violations under sorted `keys` of the table, before and after a change, one airplane at a time.
    pub(crate) fn read_changed(
        before: &impl ReadRows,
        after: &impl ReadRows,
        keys: &[Key],
    ) -> impl Iterator<Item = Result<(Self, Self)>> {
        keys.chunk_by(|a, b| a[..=REGISTRATION_BYTES] == b[..=REGISTRATION_BYTES])
            .map(move |keys| Ok((Self::read_keys(before, keys)?, Self::read_keys(after, keys)?)))
    }

    fn read_keys(rows: &impl ReadRows, keys: &[Key]) -> Result<Self> {
        let mut periods = Vec::new();
        for key in keys {
            periods.extend(rows.row(key, ViolatedPeriod::decode)?);
        }
        Self::with_legs(rows, periods, |registration| assignments_of(rows, registration))
    }

    /// Reads the legs that stored rows omit. Calls `assigned` for the rotations to search, if there are such legs.
    fn with_legs(
        rows: &impl ReadRows,
        periods: Vec<ViolatedPeriod>,
        assigned: impl FnOnce(Registration) -> Result<Vec<AssignedRotation>>,
    ) -> Result<Self> {
        let times = times_with_overlaps(&periods);
        let mut legs = BTreeMap::new();
        if !times.is_empty() {
            for rotation in assigned(periods[0].period().registration)? {
                let Some(ends) = rotation.ends else { continue };
                let later = &times[times.partition_point(|(_, to)| *to <= ends.first.departure)..];
                for time in later.iter().take_while(|(from, _)| *from < ends.last.arrival) {
                    let read = AirplaneLegs::read(rows, &[rotation], *time)?;
                    legs.extend(read.all().iter().map(|leg| ((leg.departure, leg.id), *leg)));
                }
            }
        }
        Ok(Self::new(periods, legs.into_values().collect()))
    }

    fn new(periods: Vec<ViolatedPeriod>, legs: Vec<RotationLeg>) -> Self {
        let periods = periods.into_iter().map(|it| (it.period().id, it)).collect();
        Self { periods, legs: AirplaneLegs::new(legs) }
    }

    /// Lists the violations, ordered by period id and leg id.
    pub fn into_violations(self) -> impl Iterator<Item = MaintenanceViolation> + Send {
        let Self { periods, legs } = self;
        periods.into_values().flat_map(move |period| period.violations(&legs))
    }

    /// Lists the violations whose period and leg form no violation in `other`.
    pub fn without(&self, other: &Self) -> impl Iterator<Item = MaintenanceViolation> {
        let changed = (self.legs.without(&other.legs), other.legs.without(&self.legs));
        self.periods.iter().flat_map(move |(id, own)| {
            let Some(known) = other.periods.get(id) else { return own.violations(&self.legs) };
            // While a period keeps its time, only a changed leg can begin or cease to overlap it.
            let keeps_overlaps =
                own.count() > 1 && known.count() > 1 && own.period().time == known.period().time;
            let (own_legs, other_legs) =
                if keeps_overlaps { (&changed.0, &changed.1) } else { (&self.legs, &other.legs) };
            let known: BTreeSet<LegId> =
                known.violations(other_legs).iter().map(|it| it.leg).collect();
            let mut found = own.violations(own_legs);
            found.retain(|it| !known.contains(&it.leg));
            found
        })
    }
}

/// Returns the times that the periods with several overlaps cover, as disjoint intervals in ascending order.
fn times_with_overlaps(periods: &[ViolatedPeriod]) -> Vec<(UtcTime, UtcTime)> {
    let periods = periods.iter().filter(|it| it.count() > 1).map(ViolatedPeriod::period);
    let mut times: Vec<_> = periods.map(|it| (it.starts(), it.ends())).collect();
    times.sort();
    times.dedup_by(|later, earlier| {
        let joins = later.0 <= earlier.1;
        if joins {
            earlier.1 = earlier.1.max(later.1);
        }
        joins
    });
    times
}
