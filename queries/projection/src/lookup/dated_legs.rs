//! Finds the legs of some days in the indexes of designators and departures, by skipping the other days.

use std::collections::BTreeSet;

use rotabase_engine::db::StoreError;
use rotabase_engine::schedule::{Carrier, DayOfOrigin, FlightId, LegId, UtcTime};
use rotabase_engine::threshold::Threshold;

use crate::layout::days::Days;
use crate::layout::key::{DESIGNATOR_BYTES, Key, table};
use crate::layout::row::{Fields, Sharing};
use crate::layout::rows::{Direction, Range, ReadRows as _, Result, break_if};
use crate::store::snapshot::Snapshot;

/// The number of departures that are read at a time.
const DEPARTURES_BATCH: Threshold = Threshold::new(1 << 12, 1);

/// The length of the table and the airport in a key of the departures.
const AIRPORT_PREFIX_BYTES: usize = 1 + 3;

/// The offset of the leg in a key of the departures, which follows the departure time.
const DEPARTING_LEG_OFFSET: usize = AIRPORT_PREFIX_BYTES + size_of::<i64>();

/// Splits a key that starts with a table and a designator into the part before the day of origin, and that day.
fn split_day(key: &[u8]) -> Result<(&[u8], i32)> {
    let offset = 1 + DESIGNATOR_BYTES - size_of::<i32>();
    Ok((&key[..offset], Fields::at(key, offset).int4()?))
}

impl Snapshot {
    /// Returns the legs that have or ever had a day of origin in `days`, with a designator whose key starts with
    /// `prefix`. Returns `None` if there are more than `legs_max`, or once `stopped` returns true.
    pub fn legs_ever_on(
        &self,
        prefix: &[u8],
        days: Days,
        legs_max: usize,
        stopped: &dyn Fn() -> bool,
    ) -> Result<Option<BTreeSet<LegId>>> {
        // The rows of a scenario replace a designator without recording it as a former one.
        let committed = Some(self.committed()).filter(|it| !it.is(self));
        let tables = [table::DESIGNATORS, table::DESIGNATOR, table::FORMER_DESIGNATORS];

        let mut legs = BTreeSet::new();
        for snapshot in committed.iter().chain([self]) {
            for table in tables {
                let mut left = Range::prefix(Key::table(table).bytes(prefix));
                while let Some(next) = snapshot.add_run(&left, days, legs_max, &mut legs)? {
                    if stopped() {
                        return Ok(None);
                    }
                    left.from = next;
                }
            }
        }
        Ok((legs.len() <= legs_max).then_some(legs))
    }

    /// Like [`Self::legs_ever_on`], for the designators of one flight.
    pub fn legs_ever_of_flight(
        &self,
        flight: FlightId,
        days: Days,
        legs_max: usize,
        stopped: &dyn Fn() -> bool,
    ) -> Result<Option<BTreeSet<LegId>>> {
        self.legs_ever_on(&Key::default().flight(flight), days, legs_max, stopped)
    }

    /// Adds the legs at the start of `range`, up to the first one outside `days`. Returns the key at which to resume.
    fn add_run(
        &self,
        range: &Range,
        days: Days,
        legs_max: usize,
        legs: &mut BTreeSet<LegId>,
    ) -> Result<Option<Key>> {
        let mut next = None;
        self.visit(range, Direction::Forward, &mut |key, value| {
            let (route, day) = split_day(key)?;
            if day < days.first {
                next = Some(Key::from(route).int4(days.first));
            } else if day > days.last {
                next = Key::from(route).successor();
            } else if key[0] != table::DESIGNATORS {
                legs.insert(LegId(Fields::at(key, 1 + DESIGNATOR_BYTES).uuid()?));
            } else if let Sharing::One(leg) = Sharing::decode(value)? {
                legs.insert(leg);
            }

            Ok(break_if(next.is_some() || legs.len() > legs_max))
        })?;
        Ok(next.filter(|_| legs.len() <= legs_max))
    }

    /// Returns the day of origin of any leg of a carrier outside `days`.
    pub fn day_outside(&self, carrier: Carrier, days: Days) -> Result<Option<DayOfOrigin>> {
        let mut found = None;
        let designators = Range::prefix(Key::of_carrier(table::DESIGNATORS, carrier));
        self.visit(&designators, Direction::Forward, &mut |key, _| {
            found = Some(split_day(key)?.1).filter(|day| !(days.first..=days.last).contains(day));
            Ok(break_if(found.is_some()))
        })?;
        Ok(found.map(DayOfOrigin))
    }

    /// Visits the ids of the legs that depart at or after `from` and before `to`, in batches.
    pub fn visit_departures<E: From<StoreError>>(
        &self,
        (from, to): (UtcTime, UtcTime),
        visit: &mut dyn FnMut(&[LegId]) -> Result<(), E>,
    ) -> Result<(), E> {
        let mut airports = Range::table(table::DEPARTURES);
        let prefix = |key: &[u8], _: &[u8]| Ok(Key::from(&key[..AIRPORT_PREFIX_BYTES]));
        while let Some(airport) = self.first(&airports, Direction::Forward, prefix)? {
            let mut departures =
                Range { from: airport.clone().int8(from.0), to: Some(airport.clone().int8(to.0)) };
            while !departures.is_empty() {
                let id =
                    |key: &[u8], _: &[u8]| Ok(LegId(Fields::at(key, DEPARTING_LEG_OFFSET).uuid()?));
                visit(&self.chunk(&mut departures, DEPARTURES_BATCH.get(), id)?)?;
            }

            let Some(next) = airport.successor() else { break };
            airports.from = next;
        }
        Ok(())
    }
}
