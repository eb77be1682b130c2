//! A slot with its ferry flights. Unlike the route of a new season, a line can have any violation.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use super::cost::Cost;
use crate::problem::{Airport, Flight, Leg, Period, count};
use crate::season::slot::{Slot, Turn};
use crate::season::{FerryRules, NEW_FERRY};

/// The violations that two simultaneous legs count for. No rotation can hold both, so opening one must always pay.
const SIMULTANEOUS_VIOLATIONS: i64 = 1 << 16;

#[derive(Clone)]
pub(super) struct Line {
    pub(super) slot: Slot,
    /// The ferry flights in departure order.
    pub(super) ferries: Vec<Leg>,
}

impl Line {
    /// Returns the legs of the flights and the ferry flights, in departure order.
    pub(super) fn legs<'l>(&'l self, flights: &'l [Flight]) -> Vec<&'l Leg> {
        let scheduled = self.slot.route.iter().flat_map(|flight| &flights[*flight].legs);
        let mut legs: Vec<&Leg> = scheduled.chain(&self.ferries).collect();
        legs.sort_by_key(|leg| leg.departure);
        legs
    }

    pub(super) fn turns<'l>(&'l self, flights: &'l [Flight]) -> Vec<Turn<'l>> {
        let Turn { mut leg, next: last } = self.slot.bounds();
        let nexts = self.legs(flights).into_iter().map(Some).chain([last]);
        nexts.map(|next| Turn { leg: std::mem::replace(&mut leg, next), next }).collect()
    }

    /// Returns the exact cost. It omits links and ferry time, for whose sake no plan changes.
    pub(super) fn cost(&self, flights: &[Flight], rules: Option<&FerryRules>) -> Cost {
        let slot = &self.slot;
        let mut cost: Cost =
            slot.route.iter().map(|it| Cost::of_flight(&flights[*it], slot.owner)).sum();
        if let Some(rules) = rules {
            let ferries = self.ferries.len() + usize::from(self.ends_at_hangar(flights, rules));
            cost.price += rules.cost * count(ferries);
        }

        for (at, turn) in self.turns(flights).into_iter().enumerate() {
            cost.violations += turn_violations(slot, turn);
            cost.missed_checks += self.missed_checks(turn).map(|it| slot.weight(it)).sum::<i64>();
            if let Some(leg) = turn.leg
                && at > 0
            {
                cost.violations += count(slot.obstacles(leg));
            }
        }
        cost
    }

    /// Returns whether the airplane's last leg is a ferry flight to a hangar. It then owes the flight back, or parking it
    /// there would look like a saving.
    fn ends_at_hangar(&self, flights: &[Flight], rules: &FerryRules) -> bool {
        let end = self.slot.route.len();
        let stay = self.slot.around(end..end, flights);
        let is_last = |leg: &Leg| stay.next.is_none() && stay.starts() <= leg.departure;
        self.ferries.last().is_some_and(|leg| is_last(leg) && rules.is_hangar(leg.to))
    }

    fn missed_checks(&self, turn: Turn<'_>) -> impl Iterator<Item = &Period> {
        let position = turn.leg.map(|leg| leg.to).or(turn.next.map(|leg| leg.from));
        let position = position.or_else(|| self.most_frequent_check_airport());
        let (starts, ends) = (turn.starts(), turn.ends());
        self.slot.periods_during(starts, ends).filter(move |it| {
            starts <= it.starts && it.ends <= ends && it.airport.is_some() && it.airport != position
        })
    }

    /// Returns the position of an airplane without legs. Its other checks are missed, although no violation shows that.
    fn most_frequent_check_airport(&self) -> Option<Airport> {
        let mut checks: BTreeMap<Airport, i64> = BTreeMap::new();
        for period in &self.slot.airplane.periods {
            let Some(airport) = period.airport else { continue };
            *checks.entry(airport).or_default() += self.slot.weight(period);
        }
        checks.into_iter().max_by_key(|(_, checks)| *checks).map(|(airport, _)| airport)
    }

    /// Returns the slot in which the checks that the line misses have no airport.
    pub(super) fn without_missed_checks(&self, flights: &[Flight]) -> Slot {
        let key = |period: &Period| (period.starts, period.ends, period.airport);
        let turns = self.turns(flights).into_iter();
        let missed: BTreeSet<_> =
            turns.flat_map(|turn| self.missed_checks(turn)).map(key).collect();

        let mut slot = self.slot.clone();
        for period in slot.airplane.periods.iter_mut().filter(|it| missed.contains(&key(it))) {
            period.airport = None;
        }
        slot
    }

    /// Replaces each new ferry flight by an `unused` stored one that serves as well, or else gives it its final times.
    pub(super) fn settle_ferries(
        &mut self,
        flights: &[Flight],
        rules: &FerryRules,
        unused: &mut Vec<Leg>,
    ) {
        for at in 0..self.ferries.len() {
            let ferry = self.ferries[at];
            if ferry.id != NEW_FERRY {
                continue;
            }
            let legs = self.legs(flights);
            let position = legs.partition_point(|leg| leg.departure < ferry.departure);
            let leg = legs[..position].last().copied().or(self.slot.bounds().leg);
            let next = legs.get(position + 1).copied().or(self.slot.bounds().next);
            let stay = self.slot.between(Turn { leg, next });

            let earlier = stay.periods_during(i64::MIN, ferry.departure);
            let checks = earlier.filter(|it| it.airport == Some(ferry.from)).map(|it| it.ends);
            let ready = checks.chain(leg.map(|leg| stay.airplane.ready(leg))).max();
            let earliest = rules.free_leg(&stay, ferry.from, ferry.to, ready.unwrap_or(i64::MIN));

            let cost = |leg: &Leg| Self { slot: stay.clone(), ferries: vec![*leg] }.cost(&[], None);
            let serves = |leg: &Leg| {
                (leg.from, leg.to) == (ferry.from, ferry.to) && cost(leg) <= cost(&ferry)
            };
            let stored = unused.iter().position(serves).map(|stored| unused.remove(stored));
            self.ferries[at] = stored.unwrap_or_else(|| {
                let earliest = earliest.filter(serves).unwrap_or(ferry);
                rules.later_legs(&stay, earliest).into_iter().find(serves).unwrap_or(earliest)
            });
        }
    }
}

/// Returns the violations between two legs, apart from missed checks.
pub(super) fn turn_violations(slot: &Slot, turn: Turn<'_>) -> i64 {
    match turn.leg.zip(turn.next) {
        None => 0,
        Some((leg, next)) if next.departure < leg.arrival => SIMULTANEOUS_VIOLATIONS,
        Some((leg, next)) => i64::from(leg.to != next.from) + i64::from(!slot.is_ready(turn)),
    }
}

/// Returns the positions of the ferry flights that depart between the departures of two legs.
pub(super) fn ferries_during(ferries: &[Leg], turn: Turn<'_>) -> Range<usize> {
    let position = |leg: &Leg| ferries.partition_point(|it| it.departure < leg.departure);
    let start = turn.leg.map_or(0, position);
    start..turn.next.map_or(ferries.len(), position).max(start)
}
