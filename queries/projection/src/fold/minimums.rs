//! Rechecks the ground times at an airport after its minimum or one of its rules has changed.
//!
//! No index lists the pairs of consecutive legs by airport, because it would cost one row for every leg in a rotation.
//! The fold instead chooses the cheapest of three ways to find the affected pairs:
//!
//! - It looks up the predecessor of each leg that departs from the airport.
//! - It scans the legs of all rotations, in memory if all of them are cached.
//! - If the minimum has not increased, no violation can appear, so it scans only the stored violations.
//!
//! Costs are estimated as numbers of stored rows that a scan reads in the same time.

use rotabase_engine::schedule::{AirportCode, LegId};
use rotabase_engine::threshold::Threshold;

use super::order::ROTATION_LEGS_MAX;
use super::{CHUNK_ROWS_MAX, Fold};
use crate::layout::count::Count;
use crate::layout::key::{Key, table};
use crate::layout::row::{Fields, RotationLeg};
use crate::layout::rows::{Range, Result, WriteRows};
use crate::rules::children::AirportMinimums;
use crate::rules::short_turn::{AirportMinimum, ShortTurn};
use crate::rules::turn_rules::TurnRule;
use crate::rules::turn_violation::{TurnValues, TurnViolation};

/// The number of stored rows that a scan reads in the time of looking up one departure and its predecessor.
const ROWS_PER_DEPARTURE: Threshold = Threshold::new(if cfg!(test) { 1 } else { 128 }, 1);

/// The number of cached legs that a scan reads in the time of one stored row.
const CACHED_LEGS_PER_ROW: Threshold = Threshold::new(if cfg!(test) { 2 } else { 64 }, 1);

/// A change to an airport's minimum ground times.
#[derive(Clone, Debug)]
struct MinimumChange {
    airport: AirportCode,
    before: AirportMinimums,
    after: AirportMinimums,
}

impl MinimumChange {
    /// Returns the longest of the old and new minimums, in microseconds.
    fn longest(&self) -> i64 {
        let minimums = [&self.before, &self.after].into_iter().flat_map(|it| {
            it.rules.iter().map(|(ty, _)| it.after(Some(*ty))).chain([it.after(None)])
        });
        minimums.map(AirportMinimum::microseconds).max().unwrap_or_default()
    }

    /// Returns whether two consecutive legs have a ground time at the airport that is below the old or the new minimum.
    fn affects(&self, leg: &RotationLeg, next: &RotationLeg) -> bool {
        leg.arrival_airport == self.airport && {
            let of = |minimums: &AirportMinimums| minimums.after(leg.aircraft_type).microseconds();
            next.departure.0.saturating_sub(leg.arrival.0) < of(&self.before).max(of(&self.after))
        }
    }
}

impl<R: WriteRows> Fold<R> {
    /// Updates the ground time violations at an airport whose row or rules were written, and marks the airplanes whose
    /// steps it may affect.
    pub(super) fn minimums_changed(
        &mut self,
        airport: AirportCode,
        before: AirportMinimums,
    ) -> Result<()> {
        self.airports.remove(&airport);
        let change = &MinimumChange { airport, before, after: self.minimums(airport)?.clone() };
        if change.before == change.after {
            return Ok(());
        }
        let legs = self.current_count(Count::Legs)?;
        let is_cached = self.orders.is_complete();
        // A long-lived fold caches the legs that it scans, so earlier lookups count towards the cost of that scan.
        let scan_cost = if is_cached {
            legs / CACHED_LEGS_PER_ROW.get()
        } else {
            legs.saturating_sub(self.departure_lookups.saturating_mul(ROWS_PER_DEPARTURE.get()))
        };
        let violations = self.current_count(Count::GroundTimeViolations)?;
        let scans_violations = !change.after.exceed(&change.before) && violations <= scan_cost;
        let cost = if scans_violations { violations } else { scan_cost };

        let mut range = Range::prefix(Key::departures_from(airport));
        let departures =
            self.rows.chunk(&mut range, cost / ROWS_PER_DEPARTURE.get() + 1, |key, _| {
                Ok(LegId(Fields(&key[12..]).uuid()?))
            })?;
        if range.is_empty() {
            if !is_cached && self.can_cache_all(legs) {
                self.departure_lookups += departures.len();
            }
            self.recheck_departures(change, departures)?;
            self.recheck_discontinuities(change)
        } else if scans_violations {
            self.recheck_violations(change)
        } else if is_cached {
            self.recheck_cached_rotations(change)
        } else {
            self.departure_lookups = 0;
            self.recheck_stored_rotations(change, self.can_cache_all(legs))
        }
    }

    /// Returns a row count, including the changes that are not written yet.
    fn current_count(&self, count: Count) -> Result<usize> {
        let rows = count.read(&self.rows)?.saturating_add_signed(self.counts[count.place()]);
        Ok(usize::try_from(rows).unwrap_or(usize::MAX))
    }

    fn can_cache_all(&self, legs: usize) -> bool {
        self.remembers_orders && legs < self.orders.legs_max()
    }

    /// Rechecks the pairs whose second leg is one of the airport's `departures`.
    fn recheck_departures(&mut self, change: &MinimumChange, departures: Vec<LegId>) -> Result<()> {
        for id in departures {
            let Some(row) = self.leg(id)? else { continue };
            let Some(rotation) = row.rotation() else { continue };
            let next = RotationLeg::of(rotation, &row.leg);
            match self.neighbours(&next)?.0 {
                Some(leg) => self.recheck_pair(change, &leg, &next)?,
                None => self.steps_may_change(rotation)?,
            }
        }
        Ok(())
    }

    /// Rechecks the pairs whose first leg arrives at the airport, and whose second leg departs from another one.
    fn recheck_discontinuities(&mut self, change: &MinimumChange) -> Result<()> {
        let mut range = Range::table(table::CONTINUITY);
        while !range.is_empty() {
            let violations =
                self.rows.chunk(&mut range, CHUNK_ROWS_MAX.get(), TurnViolation::decode)?;
            for violation in violations.into_iter().filter(|it| it.airport == change.airport) {
                if let Some(registration) = violation.step_of() {
                    self.mark_airplane_due(registration);
                    continue;
                }

                let key = Key::rotation_leg(violation.rotation, violation.departure, violation.leg);
                let leg = self.rows.row(&key, RotationLeg::decode)?;
                let Some(leg) = leg else { continue };
                if let Some(next) = self.neighbours(&leg)?.1 {
                    self.recheck_pair(change, &leg, &next)?;
                }
            }
        }
        Ok(())
    }

    /// Rechecks the stored violations at the airport. The minimum must not have increased.
    fn recheck_violations(&mut self, change: &MinimumChange) -> Result<()> {
        let mut range = Range::table(table::GROUND_TIME);
        while !range.is_empty() {
            let violations =
                self.rows.chunk(&mut range, CHUNK_ROWS_MAX.get(), TurnViolation::decode)?;
            for was in violations.into_iter().filter(|it| it.airport == change.airport) {
                if let Some(registration) = was.step_of() {
                    self.mark_airplane_due(registration);
                    continue;
                }

                let airplanes = self.airplanes_of(was.rotation)?;
                let airplane = airplanes.into_iter().find(|it| Some(it.0) == was.registration);
                let aircraft_type = if change.after.rules.is_empty() {
                    None
                } else {
                    self.leg(was.leg)?.and_then(|row| row.leg.aircraft_type)
                };

                let airport = change.after.after(aircraft_type);
                let recheck = |it: ShortTurn| {
                    ShortTurn::check(it.ground_time_microseconds, airport, airplane)
                };
                let short = was.short_turn().and_then(recheck);
                let is = short.map(|it| TurnViolation { values: TurnValues::Short(it), ..was });
                self.replace_violation(Some(was), is)?;
            }
        }
        Ok(())
    }

    /// Rechecks all rotations, which must be cached.
    fn recheck_cached_rotations(&mut self, change: &MinimumChange) -> Result<()> {
        // The checks do not use the cache, but need the rest of the fold mutably.
        let mut orders = std::mem::take(&mut self.orders);
        let result = orders
            .with_turns_below(change.airport, change.longest())
            .try_for_each(|legs| self.recheck_rotation(change, legs));
        self.orders = orders;
        result
    }

    /// Rechecks all rotations in one scan of the store. With `caches`, also caches their legs.
    fn recheck_stored_rotations(&mut self, change: &MinimumChange, caches: bool) -> Result<()> {
        let mut range = Range::table(table::ROTATION_LEGS);
        let mut last = None::<RotationLeg>;
        let mut are_all_cached = caches;
        // The legs of the current rotation, up to the number at which the cache rejects it.
        let mut order = Vec::new();
        while !range.is_empty() {
            for next in self.rows.chunk(&mut range, CHUNK_ROWS_MAX.get(), RotationLeg::decode)? {
                match last.replace(next) {
                    Some(leg) if leg.rotation == next.rotation => {
                        self.recheck_pair(change, &leg, &next)?;
                    }
                    Some(leg) => {
                        self.recheck_last_leg(change, &leg)?;
                        are_all_cached &= caches && self.orders.include(leg.rotation, &order);
                        order.clear();
                    }
                    None => {}
                }

                if order.len() < ROTATION_LEGS_MAX.get() {
                    order.push(next);
                }
            }
        }

        // The loop finishes a rotation when the next one starts, which leaves the last one.
        if let Some(leg) = last {
            self.recheck_last_leg(change, &leg)?;
            are_all_cached &= caches && self.orders.include(leg.rotation, &order);
        }
        if are_all_cached {
            self.orders.mark_complete();
        }
        Ok(())
    }

    /// Rechecks one rotation, given all of its legs in order.
    fn recheck_rotation(&mut self, change: &MinimumChange, legs: &[RotationLeg]) -> Result<()> {
        let pairs = legs.iter().zip(legs.iter().skip(1));
        for (leg, next) in pairs.filter(|(leg, next)| change.affects(leg, next)) {
            self.recheck_pair(change, leg, next)?;
        }
        legs.last().map_or(Ok(()), |last| self.recheck_last_leg(change, last))
    }

    /// Marks the airplanes of a rotation that ends with `leg`, if that leg arrives at the airport.
    fn recheck_last_leg(&mut self, change: &MinimumChange, leg: &RotationLeg) -> Result<()> {
        if leg.arrival_airport == change.airport {
            self.steps_may_change(leg.rotation)?;
        }
        Ok(())
    }

    /// Rechecks the ground time between two consecutive legs, if the change affects it.
    fn recheck_pair(
        &mut self,
        change: &MinimumChange,
        leg: &RotationLeg,
        next: &RotationLeg,
    ) -> Result<()> {
        if !change.affects(leg, next) {
            return Ok(());
        }
        for airplane in self.checked_airplanes(leg.rotation)? {
            let check = |minimums: &AirportMinimums| {
                TurnRule::GROUND_TIME.check(
                    leg,
                    next,
                    || minimums.after(leg.aircraft_type),
                    airplane,
                )
            };
            self.replace_violation(check(&change.before), check(&change.after))?;
        }
        Ok(())
    }
}
