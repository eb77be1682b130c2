//! Reports the return flights that leave too early for the airplane of their outbound flight.
//!
//! Chaining names a short turn only if it raises the fleet size, so another fault at the airport can hide it. This
//! module also judges each pair of [partners](super::round_trips) by itself, even if the two cross in the air.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{Leg, LegId};
use rotabase_values::datetime::{DAY, MINUTE};
use rustc_hash::FxHashSet;

use super::collector::Collector;
use super::edges::Edges;
use super::legs::{flight_route, ground_time, is_through_stop};
use super::report::FindingKind;
use super::round_trips::{NIGHT_STOP_MAX, RoundTrips, take_pairs};
use crate::{ChainInput, ChainedLegs};

/// A return flight that leaves longer than this before the arrival crosses it by design, as on long routes.
const EARLY_MAX: i64 = 180 * MINUTE;

/// Reports the turns between two `open` legs that cost an airplane.
pub(super) fn check(
    input: &ChainInput<'_>,
    chained: &ChainedLegs,
    trips: &RoundTrips,
    open: &FxHashSet<LegId>,
    found: &mut Collector<'_>,
) {
    let after_night_stop = first_morning_departures(input.legs, chained);
    for link in &chained.short_turns {
        let leg = &input.legs[link.leg];
        let Some(next) = link.next_leg.map(|at| &input.legs[at]) else { continue };
        let onward = (input.filed)(leg).onward.map(|it| it.flight);
        let is_filed = leg.designator.flight == link.next || onward == Some(link.next);
        let is_open = open.contains(&leg.id) && open.contains(&next.id);
        if !is_filed && is_open && !after_night_stop.contains(&next.id) {
            found.add_short_turn(FindingKind::ReturnTurn, (leg, next), (input.minimum)(leg));
        }
    }
    check_partners(input, chained, trips, open, after_night_stop, found);
}

/// Returns the departures of a schedule's first day whose airplane has stayed overnight. The schedule lacks the evening
/// before, so the airplanes that remain at an airport on its own evening take that place.
fn first_morning_departures(legs: &[Leg], chained: &ChainedLegs) -> FxHashSet<LegId> {
    let edges = Edges::of(legs);

    // The time, whether the leg departs then, and its index.
    let mut movements: Vec<(i64, bool, usize)> = Vec::new();
    for rotation in &chained.rotations {
        let (Some(&first), Some(&last)) = (rotation.first(), rotation.last()) else { continue };
        let departure = legs[first].block.departure().0;
        if edges.start_before(departure, DAY).is_some() {
            movements.push((departure, true, first));
        }
        movements.push((legs[last].block.arrival().0.saturating_sub(DAY), false, last));
    }

    let stops = take_pairs(
        &mut movements,
        |&(time, departs, at)| {
            let (_, from, to) = flight_route(&legs[at]);
            ((legs[at].aircraft_type, if departs { from } else { to }), time)
        },
        &[NIGHT_STOP_MAX],
        |&(time, departs, _), &(next_time, next_departs, _)| {
            (!departs && next_departs).then(|| next_time.saturating_sub(time))
        },
    );
    stops.into_iter().map(|(_, (.., at))| legs[at].id).collect()
}

/// Reports the partners whose return flight needs a spare airplane on most days.
fn check_partners(
    input: &ChainInput<'_>,
    chained: &ChainedLegs,
    trips: &RoundTrips,
    open: &FxHashSet<LegId>,
    after_night_stop: FxHashSet<LegId>,
    found: &mut Collector<'_>,
) {
    let (mut continued, mut has_airplane) = (FxHashSet::default(), after_night_stop);
    for (leg, next) in chained.turns(input.legs) {
        if is_through_stop(leg, next) {
            continued.insert(leg.id);
        }
        if ground_time(leg, next) <= NIGHT_STOP_MAX {
            has_airplane.insert(next.id);
        }
    }

    let order = |leg: &Leg| {
        (leg.designator.departure_airport, leg.arrival_airport, leg.block.departure().0)
    };
    let mut legs: Vec<&Leg> = input.legs.iter().filter(|leg| open.contains(&leg.id)).collect();
    legs.sort_unstable_by_key(|leg| order(leg));
    let mut series: BTreeMap<_, Vec<(&Leg, &Leg)>> = BTreeMap::new();
    for &leg in &legs {
        // At the base, the flights of a night stop can cross by design.
        let is_at_base = trips.is_base(leg.arrival_airport, leg.designator.departure_airport);
        if is_at_base || continued.contains(&leg.id) || (input.filed)(leg).onward.is_some() {
            continue;
        }
        let Some(partner) = trips.partner(leg).map(|at| flight_route(&input.legs[at])) else {
            continue;
        };
        let (from, to, departure) = order(leg);
        let ready = leg.block.arrival().0.saturating_add((input.minimum)(leg));
        let later = &legs[legs.partition_point(|it| order(it) <= (to, from, departure))..];
        let mut too_early = later.iter().take_while(|it| order(it) < (to, from, ready));
        if let Some(&next) = too_early.find(|it| flight_route(it) == partner && may_turn(leg, it)) {
            let key = (leg.designator.flight, to, ground_time(leg, next));
            series.entry(key).or_default().push((leg, next));
        }
    }

    for turns in series.into_values() {
        let covered = turns.iter().filter(|(_, next)| has_airplane.contains(&next.id)).count();
        if 2 * covered < turns.len() {
            for (leg, next) in turns {
                found.add_short_turn(FindingKind::ReturnTurn, (leg, next), (input.minimum)(leg));
            }
        }
    }
}

fn may_turn(leg: &Leg, next: &Leg) -> bool {
    leg.designator.flight != next.designator.flight
        && leg.aircraft_type == next.aircraft_type
        && ground_time(leg, next) >= -EARLY_MAX
}
