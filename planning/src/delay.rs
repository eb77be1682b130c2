//! Delays a leg and propagates the delay to the legs that follow it.
//!
//! An airplane needs its minimum ground time before the next leg. Each following leg therefore departs when that time
//! has passed, or as planned if that is later. Propagation stops at the first leg that keeps its planned time.
//!
//! Without propagation, only the later legs of the same flight wait. The flights that the airplane then misses become open.

use std::collections::hash_map::Entry;
use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{
    AirportCode, BlockTime, Leg, LegId, Registration, RotationId, UtcTime,
};
use rotabase_executor::tables::legs::{change_leg, move_leg};
use rotabase_executor::tables::{CommandRequest, follow_clocks_of_leg};
use rotabase_projection::{LegRow, RotationLeg, Snapshot, TimeZones};
use rotabase_values::context::Cancel;
use rotabase_values::error::{Result, SqlError, error};
use rustc_hash::FxHashMap;

use crate::check::ShortenedStop;
use crate::closures::{Closure, entered_curfews};
use crate::ground::{GroundMinimums, continues};

/// The number of a rotation's legs that are read at a time. Most delays end within them.
const LEGS_AT_ONCE: usize = 32;

/// A request to shift a leg's departure.
#[derive(Clone, Copy, Debug)]
pub struct Delay {
    /// The leg to delay.
    pub leg: LegId,
    /// The delay in microseconds. A negative delay moves the leg earlier and affects no other leg.
    pub by: i64,
    /// Whether the following flights are delayed too. Otherwise those that the airplane misses become open.
    pub propagates: bool,
}

/// The legs that a delay moves: the delayed leg, then the following legs in departure order.
#[derive(Clone, Debug, Default)]
pub struct Delayed {
    pub(super) legs: Vec<(LegRow, Leg)>,
    opened: Vec<(LegRow, Leg)>,
    /// The delayed legs after which the next leg waits for a ground time of zero.
    without_ground_time: Vec<Leg>,
}

impl Delayed {
    /// Returns each moved leg before and after the delay.
    pub fn legs(&self) -> impl Iterator<Item = (&Leg, &Leg)> {
        self.legs.iter().map(|(before, after)| (&before.leg, after))
    }

    /// Returns the legs that become open, in departure order.
    pub fn opened(&self) -> impl ExactSizeIterator<Item = &Leg> {
        self.opened.iter().map(|(_, leg)| leg)
    }

    /// Returns the through stops that the delay makes impossible, or worse. It does not propagate to a leg that
    /// continues the flight on another airplane, or on none.
    pub fn impossible_stops(
        &self,
        snapshot: &Snapshot,
        cancel: &Cancel,
    ) -> Result<Vec<ShortenedStop>> {
        let shifts = self.legs().map(|(before, after)| {
            (*before, after.block.departure().0.saturating_sub(before.block.departure().0))
        });

        let mut stops = ShortenedStop::find(snapshot, &shifts.collect::<Vec<_>>(), cancel)?;
        stops.retain(ShortenedStop::is_impossible);
        Ok(stops)
    }

    /// Describes the departures and arrivals that the delay moves into a curfew.
    pub fn entered_curfews(
        &self,
        snapshot: &Snapshot,
        closures: &[Closure],
        cancel: &Cancel,
    ) -> Result<Vec<String>> {
        let shifts = self.legs.iter().map(|(row, after)| {
            (*row, after.block.departure().0.saturating_sub(row.leg.block.departure().0))
        });
        entered_curfews(snapshot, closures, &shifts.collect::<Vec<_>>(), cancel)
    }

    /// Returns the airports at which the delay leaves a turn of zero minutes, because they lack a minimum ground time.
    pub fn zero_turns(&self, snapshot: &Snapshot) -> Result<BTreeSet<AirportCode>> {
        if self.without_ground_time.is_empty() {
            return Ok(BTreeSet::new());
        }
        let (minimums, legs) = (GroundMinimums::read(snapshot)?, self.without_ground_time.iter());
        let unset = legs.filter(|it| !minimums.is_set_at(it.arrival_airport, it.aircraft_type));
        Ok(unset.map(|it| it.arrival_airport).collect())
    }

    /// Returns the commands. They open legs first and then reschedule the last leg first, so that a delayed leg never
    /// overlaps a following leg that has yet to move.
    pub fn commands(&self) -> impl Iterator<Item = CommandRequest> {
        let open = |(row, leg): &(LegRow, Leg)| move_leg(&row.leg, row.rotation(), leg, None);
        let delay =
            |(row, leg): &(LegRow, Leg)| change_leg(&row.leg, row.rotation(), leg, row.rotation());
        self.opened.iter().flat_map(open).chain(self.legs.iter().rev().flat_map(delay))
    }
}

/// Computes the legs that a delay moves. Returns `None` if the leg does not exist.
pub fn delay(snapshot: &Snapshot, delay: Delay, cancel: &Cancel) -> Result<Option<Delayed>> {
    let Some(row) = snapshot.leg(delay.leg)? else { return Ok(None) };
    let departure = row.leg.block.departure().0.checked_add(delay.by).ok_or_else(out_of_range)?;
    let time_zones = snapshot.time_zones()?;
    let (rotations, first_legs) = Default::default();
    let mut push = Propagation { snapshot, time_zones, rotations, first_legs };
    if delay.by <= 0 {
        let leg = departing(&row.leg, departure, &push.time_zones)?;
        return Ok(Some(Delayed { legs: vec![(row, leg)], ..Delayed::default() }));
    }
    if !delay.propagates {
        return push.run_within_flight(row, departure, cancel).map(Some);
    }
    push.run(row.leg.id, departure, cancel).map(Some)
}

/// Returns the leg moved to a new departure time, with the same block time.
pub(super) fn departing(leg: &Leg, departure: i64, time_zones: &TimeZones) -> Result<Leg> {
    let length = leg.block.arrival().0.saturating_sub(leg.block.departure().0);
    let arrival = departure.checked_add(length).ok_or_else(out_of_range)?;
    let block = BlockTime::new(UtcTime(departure), UtcTime(arrival));
    let mut moved = Leg { block: block.ok_or_else(out_of_range)?, ..*leg };
    follow_clocks_of_leg(leg, &mut moved, time_zones)?;
    Ok(moved)
}

fn out_of_range() -> SqlError {
    error!(DATETIME_FIELD_OVERFLOW, "timestamp out of range")
}

/// A leg's planned departure and id, which determine the processing order.
type Planned = (UtcTime, LegId);

/// The state of a delay's propagation.
struct Propagation<'s> {
    snapshot: &'s Snapshot,
    time_zones: TimeZones,
    /// A cache of the rotations that the delay has reached.
    rotations: FxHashMap<RotationId, CachedRotation>,
    /// A cache of the first legs of each airplane's rotations, in departure order.
    first_legs: FxHashMap<Registration, Vec<RotationLeg>>,
}

/// Consecutive legs of a rotation in departure order, and its airplanes with their minimum ground times in microseconds.
struct CachedRotation {
    legs: Vec<RotationLeg>,
    airplanes: Vec<(Registration, i64)>,
}

impl Propagation<'_> {
    fn run(&mut self, first: LegId, departure: i64, cancel: &Cancel) -> Result<Delayed> {
        let mut delayed = Delayed::default();
        // The legs to examine, each with its earliest allowed departure.
        let mut waiting: BTreeMap<Planned, i64> = BTreeMap::new();
        waiting.insert((UtcTime(i64::MIN), first), departure);
        while let Some(((_, id), earliest)) = waiting.pop_first() {
            cancel.check()?;
            let Some(row) = self.snapshot.leg(id)? else { continue };
            if row.leg.block.departure().0 >= earliest {
                continue;
            }
            let leg = departing(&row.leg, earliest, &self.time_zones)?;
            if let Some(rotation) = row.rotation() {
                for (next, minimum) in self.successors(rotation, &row.leg)? {
                    let earliest = leg.block.arrival().0.saturating_add(minimum);
                    let known = waiting.entry((next.departure, next.id)).or_insert(earliest);
                    *known = earliest.max(*known);
                    if minimum == 0 && next.departure.0 <= earliest {
                        delayed.without_ground_time.push(leg);
                    }
                }
            }
            delayed.legs.push((row, leg));
        }
        Ok(delayed)
    }

    /// Delays a leg and the rest of its flight, and opens the following flights that depart before its new arrival.
    fn run_within_flight(
        &mut self,
        first: LegRow,
        departure: i64,
        cancel: &Cancel,
    ) -> Result<Delayed> {
        let leg = departing(&first.leg, departure, &self.time_zones)?;
        let mut delayed = Delayed { legs: vec![(first, leg)], ..Delayed::default() };
        let (mut arrival, mut waiting) = (leg.block.arrival(), BTreeMap::new());
        // Each changed leg, and whether it is part of the delayed flight.
        waiting.insert((first.leg.block.departure(), first.leg.id), (first, true));
        while let Some((_, (row, is_delayed))) = waiting.pop_first() {
            cancel.check()?;
            if !is_delayed {
                delayed.opened.push((row, Leg { is_pinned: false, ..row.leg }));
            }

            let Some(rotation) = row.rotation() else { continue };
            for (next, minimum) in self.successors(rotation, &row.leg)? {
                let planned = (next.departure, next.id);
                let next = self.snapshot.leg(next.id)?.filter(|_| !waiting.contains_key(&planned));
                let Some(next) = next else { continue };
                let (is_joined, ready) =
                    (continues(&row.leg, &next.leg), arrival.0.saturating_add(minimum));
                if is_delayed && is_joined {
                    if minimum == 0 && planned.0.0 <= ready {
                        delayed.without_ground_time.push(row.leg);
                    }
                    if planned.0.0 < ready {
                        let leg = departing(&next.leg, ready, &self.time_zones)?;
                        arrival = leg.block.arrival();
                        delayed.legs.push((next, leg));
                        waiting.insert(planned, (next, true));
                    }
                } else if is_joined || planned.0 < arrival {
                    waiting.insert(planned, (next, false));
                }
            }
        }
        Ok(delayed)
    }

    /// Returns the legs that directly follow `leg`, each with the required ground time in microseconds. That is the
    /// rotation's next leg or, after its last leg, the first leg of each airplane's next rotation.
    fn successors(&mut self, rotation: RotationId, leg: &Leg) -> Result<Vec<(RotationLeg, i64)>> {
        let airport = self.snapshot.airport_minimums(leg.arrival_airport)?;
        let airport = airport.after(leg.aircraft_type).microseconds();
        let snapshot = self.snapshot;
        let CachedRotation { legs, airplanes } = self.rotation(rotation)?;
        let departure = leg.block.departure();
        // The legs of a rotation are examined in departure order, so those already read are never needed again.
        if legs.last().is_none_or(|last| last.departure <= departure) {
            *legs = snapshot.legs_after(rotation, leg, LEGS_AT_ONCE)?;
        }
        if let Some(next) = legs.get(legs.partition_point(|it| it.departure <= departure)) {
            let minimums = airplanes.iter().map(|(_, minimum)| *minimum);
            return Ok(vec![(*next, minimums.fold(airport, i64::max))]);
        }
        let arrival = leg.block.arrival();
        let mut following = Vec::with_capacity(airplanes.len());
        for (registration, minimum) in airplanes.clone() {
            if let Some(first) = self.next_rotation(registration, arrival)? {
                following.push((first, airport.max(minimum)));
            }
        }
        Ok(following)
    }

    fn rotation(&mut self, rotation: RotationId) -> Result<&mut CachedRotation> {
        Ok(match self.rotations.entry(rotation) {
            Entry::Occupied(known) => known.into_mut(),
            Entry::Vacant(unknown) => {
                let rows = self.snapshot.airplanes_of_rotation(rotation)?.into_iter();
                let airplanes =
                    rows.map(|it| (it.registration, it.minimum_ground_time.microseconds()));
                unknown.insert(CachedRotation { legs: Vec::new(), airplanes: airplanes.collect() })
            }
        })
    }

    /// Returns the first leg of the airplane's earliest rotation that departs at or after `after`.
    fn next_rotation(
        &mut self,
        airplane: Registration,
        after: UtcTime,
    ) -> Result<Option<RotationLeg>> {
        if let Entry::Vacant(unknown) = self.first_legs.entry(airplane) {
            let assigned = self.snapshot.rotations_of_airplane(airplane)?.into_iter();
            let legs = unknown.insert(assigned.filter_map(|it| Some(it.ends?.first)).collect());
            legs.sort_unstable_by_key(|leg| (leg.departure, leg.rotation));
        }
        let legs = &self.first_legs[&airplane];
        Ok(legs.get(legs.partition_point(|leg| leg.departure < after)).copied())
    }
}
