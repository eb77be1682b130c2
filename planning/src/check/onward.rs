//! Reports the filed onward flights that have left before the arrival, or that do not depart at all.
//!
//! An onward flight has no date, so one that leaves too early looks like a wait for the next day's departure. The days
//! of the whole series show which of the two is meant.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{
    AggregateId, AirportCode, FlightId, Leg, LegId, OnwardFlight, Suffix,
};
use rotabase_values::datetime::{DAY, MINUTE};
use rustc_hash::{FxHashMap, FxHashSet};

use super::collector::Collector;
use super::edges::Edges;
use super::legs::{ground_time, is_through_stop};
use super::report::FindingKind;
use super::wording::{minutes, route};
use crate::{ChainInput, ChainedLegs};

/// If an onward flight leaves at most this long before the arrival, the wait for the next one is no usual night stop.
/// The turn is then short if the flight does not leave again within a day. Otherwise the wait causes a warning, unless
/// another airplane has arrived for the earlier departure.
const NEAR_MISS_MAX: i64 = 6 * 60 * MINUTE;

/// Up to this time before the arrival, a departure is still the filed one if night stops would leave both an arrival
/// and a departure of the series without a counterpart.
const MISS_MAX: i64 = DAY / 2;

/// The departures of one onward flight from one airport, and the times of the arrivals that name it.
#[derive(Default)]
struct Movements<'i> {
    departures: BTreeMap<i64, &'i Leg>,
    arrivals: BTreeSet<i64>,
}

/// An arrival, and a departure of its onward flight up to [`MISS_MAX`] before it.
struct Miss<'i> {
    leg: &'i Leg,
    onward: OnwardFlight,
    earlier: &'i Leg,
    /// Whether the flight does not depart again within a day of the arrival.
    lacks_departure: bool,
    /// Whether no other arrival turns to the earlier departure.
    lacks_arrival: bool,
}

/// Checks the onward flights, which can be violations only after `open` legs. Returns the legs whose onward flight is an
/// earlier departure than the one that chaining has tried.
pub(super) fn check(
    input: &ChainInput<'_>,
    chained: &ChainedLegs,
    open: &FxHashSet<LegId>,
    found: &mut Collector<'_>,
) -> FxHashSet<LegId> {
    let unmatched = chained.broken.iter().filter(|link| link.next_leg.is_none());
    let unmatched: FxHashSet<LegId> = unmatched.map(|link| input.legs[link.leg].id).collect();
    let edges = Edges::of(input.legs);
    let movements = movements(input);
    let suffixed = suffixed_departures(input.legs);

    let mut series: BTreeMap<_, Vec<Miss<'_>>> = BTreeMap::new();
    for leg in input.legs {
        let Some(onward) = (input.filed)(leg).onward else { continue };
        let place = (onward.flight, leg.arrival_airport);
        let Movements { departures, arrivals } = &movements[&place];
        let arrival = leg.block.arrival().0;
        let layover = (i64::from(onward.layover) + 1) * DAY;
        let layover_end = arrival.saturating_add(layover);
        let may_follow_the_schedule =
            edges.end_during_stay(leg, layover).is_some() && !departures.is_empty();
        let lacks_departure = unmatched.contains(&leg.id)
            && !may_follow_the_schedule
            && suffixed.range((place, layover_end - DAY)..(place, layover_end)).next().is_none();
        let missed = departures.range(arrival.saturating_sub(MISS_MAX)..arrival).next_back();
        match missed.filter(|(_, it)| onward.layover == 0 && !is_through_stop(leg, it)) {
            Some((&time, &earlier)) => {
                let day_before = time.saturating_sub(DAY);
                let lacks_arrival = edges.start_before(time, DAY).is_none()
                    && arrivals.range(day_before..=time).next().is_none();
                let key = (leg.designator.flight, place, open.contains(&leg.id), arrival - time);
                let miss = Miss { leg, onward, earlier, lacks_departure, lacks_arrival };
                series.entry(key).or_default().push(miss);
            }
            None if lacks_departure => report_missing(leg, onward, found),
            None => {}
        }
    }

    let fed = if series.is_empty() { FxHashSet::default() } else { fed_departures(input, chained) };
    let mut late = FxHashSet::default();
    for ((.., is_open, missed_by), misses) in series {
        let kind = if is_open { FindingKind::OnwardTurn } else { FindingKind::OnwardMissing };
        let is_near = missed_by <= NEAR_MISS_MAX;
        let means_earlier =
            misses.iter().any(|it| it.lacks_departure) && misses.iter().any(|it| it.lacks_arrival);
        for Miss { leg, onward, earlier, lacks_departure, .. } in misses {
            if !is_open && found.has_negative_turn(leg, earlier) {
                late.insert(leg.id);
            } else if means_earlier || (is_near && lacks_departure) {
                found.add_short_turn(kind, (leg, earlier), 0);
                late.insert(leg.id);
            } else if lacks_departure {
                report_missing(leg, onward, found);
            } else if is_near && !fed.contains(&earlier.id) {
                report_wait(leg, earlier, found);
            }
        }
    }
    late
}

/// Returns the departures of the flights with an operational suffix, without that suffix. Onward flights often omit it.
fn suffixed_departures(legs: &[Leg]) -> BTreeSet<((FlightId, AirportCode), i64)> {
    let departure = |leg: &Leg| {
        let flight = FlightId { suffix: Suffix::NONE, ..leg.designator.flight };
        ((flight, leg.designator.departure_airport), leg.block.departure().0)
    };
    legs.iter().filter(|leg| leg.suffix() != Suffix::NONE).map(departure).collect()
}

/// Returns the legs whose airplane has arrived within half a day. A later arrival that names such a flight stays overnight.
fn fed_departures(input: &ChainInput<'_>, chained: &ChainedLegs) -> FxHashSet<LegId> {
    let turns = chained.turns(input.legs);
    turns.filter(|(leg, next)| ground_time(leg, next) <= DAY / 2).map(|(_, next)| next.id).collect()
}

fn movements<'i>(input: &ChainInput<'i>) -> FxHashMap<(FlightId, AirportCode), Movements<'i>> {
    let mut places: FxHashMap<_, Movements<'i>> = FxHashMap::default();
    for leg in input.legs {
        if let Some(onward) = (input.filed)(leg).onward {
            let place = places.entry((onward.flight, leg.arrival_airport)).or_default();
            place.arrivals.insert(leg.block.arrival().0);
        }
    }
    for leg in input.legs {
        let key = (leg.designator.flight, leg.designator.departure_airport);
        if let Some(place) = places.get_mut(&key) {
            place.departures.insert(leg.block.departure().0, leg);
        }
    }
    places
}

fn report_wait(leg: &Leg, earlier: &Leg, found: &mut Collector<'_>) {
    let (from, to, late) = (route(leg), route(earlier), minutes(ground_time(leg, earlier)));
    let message = format!("{from} misses {to} by {late}, and waits a day for it");
    found.add(FindingKind::OnwardMissing, message, leg, Some(earlier));
}

fn report_missing(leg: &Leg, onward: OnwardFlight, found: &mut Collector<'_>) {
    let (from, to, airport) = (route(leg), AggregateId::Flight(onward.flight), leg.arrival_airport);
    let when = if onward.layover == 0 { "within a day" } else { "after the layover" };
    let message = format!("{from} should turn to {to}, which does not leave {airport} {when}");
    found.add(FindingKind::OnwardMissing, message, leg, None);
}
