//! Reports the through stops and onward flights that chaining could not keep.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{AggregateId, AircraftType, AirportCode, FlightId, Leg, LegId};
use rotabase_values::datetime::{DAY, MINUTE};
use rustc_hash::{FxHashMap, FxHashSet};

use super::collector::{Collector, ground_time, minutes, route};
use super::report::FindingKind;
use crate::{BrokenLink, ChainInput, ChainedLegs, LinkObstacle};

/// An onward flight that departs at most this long before the arrival is taken for the intended one.
const MISSED_BY_MAX: i64 = 120 * MINUTE;

/// Reports the links that involve an `open` leg. Between other legs, the rotations decide which one follows.
pub(super) fn check(
    input: &ChainInput<'_>,
    chained: &ChainedLegs,
    open: &FxHashSet<LegId>,
    found: &mut Collector<'_>,
) {
    let legs = input.legs;
    let is_open = |at: usize| open.contains(&legs[at].id);
    let has_open_leg = |link: &&BrokenLink| is_open(link.leg) || link.next_leg.is_some_and(is_open);
    let mut without_departure = FxHashSet::default();
    for link in chained.broken.iter().filter(has_open_leg) {
        if let Some(next) = link.next_leg {
            report_obstacle(&legs[link.leg], &legs[next], link.obstacle, found);
        } else {
            without_departure.insert(link.leg);
        }
    }
    for link in chained.short_turns.iter().filter(has_open_leg) {
        let (leg, Some(next)) = (&legs[link.leg], link.next_leg.map(|at| &legs[at])) else {
            continue;
        };
        let onward = (input.filed)(leg).onward.map(|it| it.flight);
        let is_reported = is_through_stop(leg, next) || onward == Some(link.next);
        if !is_reported {
            found.add_short_turn(FindingKind::ReturnTurn, (leg, next), (input.minimum)(leg));
        }
    }
    let departures = OnwardDepartures::new(input);
    for at in (0..legs.len()).filter(|at| is_open(*at)) {
        departures.check(&legs[at], without_departure.contains(&at), found);
    }
}

fn is_through_stop(leg: &Leg, next: &Leg) -> bool {
    let dated_flight = |leg: &Leg| (leg.designator.flight, leg.designator.day_of_origin);
    dated_flight(leg) == dated_flight(next)
}

fn report_obstacle(leg: &Leg, next: &Leg, obstacle: LinkObstacle, found: &mut Collector<'_>) {
    let (from, to) = (route(leg), route(next));
    let (kind, message) = match obstacle {
        LinkObstacle::GroundTime { minimum, .. } => {
            let is_through = is_through_stop(leg, next);
            let kind = if is_through { FindingKind::ThroughStop } else { FindingKind::OnwardTurn };
            found.add_short_turn(kind, (leg, next), minimum);
            return;
        }
        LinkObstacle::TypeChange(before, after) => {
            let name = |it: Option<AircraftType>| it.map_or("no type".into(), |it| it.to_string());
            let (before, after) = (name(before), name(after));
            (FindingKind::TypeChange, format!("{from} ({before}) continues as {to} ({after})"))
        }
        LinkObstacle::OwnFlight => (
            FindingKind::OnwardConflict,
            format!("{from} should turn to {to}, but its own flight continues"),
        ),
        LinkObstacle::Taken => (
            FindingKind::OnwardConflict,
            format!("{from} should turn to {to}, but so should another arrival"),
        ),
        // The link has a next leg, and all legs are selected.
        LinkObstacle::NoDeparture | LinkObstacle::NotSelected => return,
    };
    found.add(kind, message, leg, Some(next));
}

/// The departures of the flights that are filed as onward flights.
struct OnwardDepartures<'i> {
    input: &'i ChainInput<'i>,
    by_time: FxHashMap<(FlightId, AirportCode), BTreeMap<i64, &'i Leg>>,
    /// The time of the schedule's last departure.
    end: i64,
}

impl<'i> OnwardDepartures<'i> {
    fn new(input: &'i ChainInput<'i>) -> Self {
        let onward = |leg: &Leg| Some(((input.filed)(leg).onward?.flight, leg.arrival_airport));
        let mut by_time: FxHashMap<_, _> =
            input.legs.iter().filter_map(onward).map(|key| (key, BTreeMap::new())).collect();
        let mut end = i64::MIN;
        for leg in input.legs {
            let key = (leg.designator.flight, leg.designator.departure_airport);
            if let Some(departures) = by_time.get_mut(&key) {
                departures.insert(leg.block.departure().0, leg);
            }
            end = end.max(leg.block.departure().0);
        }
        Self { input, by_time, end }
    }

    /// Reports an onward flight that has just left when `leg` arrives, or that `lacks_departure` within the layover.
    fn check(&self, leg: &Leg, lacks_departure: bool, found: &mut Collector<'_>) {
        let Some(onward) = (self.input.filed)(leg).onward else { return };
        let departures = &self.by_time[&(onward.flight, leg.arrival_airport)];
        let arrival = leg.block.arrival().0;
        let layover_end = arrival.saturating_add((i64::from(onward.layover) + 1) * DAY);
        let may_follow_the_schedule = layover_end > self.end && !departures.is_empty();
        let is_missing = lacks_departure && !may_follow_the_schedule;
        let missed = departures.range(arrival.saturating_sub(MISSED_BY_MAX)..arrival).next_back();
        match missed.map(|(_, next)| *next).filter(|_| onward.layover == 0) {
            Some(next) if is_through_stop(leg, next) => {}
            Some(next) if is_missing => {
                found.add_short_turn(FindingKind::OnwardTurn, (leg, next), 0);
            }
            // The link is valid for the next day's departure, which is rarely the intention.
            Some(next) => {
                let (from, to, late) = (route(leg), route(next), minutes(ground_time(leg, next)));
                let message = format!("{from} misses {to} by {late}, and waits a day for it");
                found.add(FindingKind::OnwardMissing, message, leg, Some(next));
            }
            None if is_missing => {
                let (from, to) = (route(leg), AggregateId::Flight(onward.flight));
                let when = if onward.layover == 0 { "within a day" } else { "after the layover" };
                let airport = leg.arrival_airport;
                let message =
                    format!("{from} should turn to {to}, which does not leave {airport} {when}");
                found.add(FindingKind::OnwardMissing, message, leg, None);
            }
            None => {}
        }
    }
}
