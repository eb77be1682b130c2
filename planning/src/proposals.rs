//! Finds the links that the schedule calls for: between the legs of one flight, and to filed onward flights.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{AirportCode, FlightId, Leg, OnwardFlight};
use rotabase_values::datetime::DAY;
use rustc_hash::FxHashSet;

/// The maximum distance between two consecutive legs of a flight, among its legs of one day in departure order. SSIM
/// allows 99 legs per flight.
const FLIGHT_LEGS_MAX: usize = 99;

/// The data of an SSIM record that affects chaining.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct FiledLinks {
    /// The flight that the leg's airplane should operate next.
    pub onward: Option<OnwardFlight>,
    /// Whether the flight changes airplanes before this leg.
    pub changes_airplane: bool,
    /// The airline that flies the leg, or `None` if no file or message has filed it.
    pub operation: Option<FiledOperation>,
}

/// The statement of a record about the airline that flies its legs.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum FiledOperation {
    /// The leg is a code share if it has an operating carrier.
    AsStored,
    /// Another airline flies the leg as part of the carrier's own schedule.
    WetLease,
    /// The leg is a code share, although the record gives no code of its operator.
    CodeShare,
}

/// The input of [`chain_legs`](super::chain_legs).
#[derive(Clone, Copy)]
pub struct ChainInput<'a> {
    /// The legs to chain, followed by other legs that they may be linked to. Such links are only reported.
    pub legs: &'a [Leg],
    /// The number of legs to chain.
    pub selected: usize,
    /// Returns the minimum ground time after a leg, in microseconds.
    pub minimum: &'a dyn Fn(&Leg) -> i64,
    /// Returns the filed data of a leg.
    pub filed: &'a dyn Fn(&Leg) -> FiledLinks,
}

/// A link that the schedule calls for. Legs are identified by their index in the input.
#[derive(Clone, Copy, Debug)]
pub(super) struct Proposal {
    pub(super) leg: usize,
    /// The flight that should follow `leg`.
    pub(super) flight: FlightId,
    /// The leg of that flight, if it has one.
    pub(super) next: Option<usize>,
}

/// Returns the links between consecutive legs of one flight and day of origin, if at least one of them is selected.
pub(super) fn through_proposals(input: &ChainInput<'_>) -> Vec<Proposal> {
    let keys = input.legs.iter().enumerate().map(|(at, leg)| {
        ((leg.designator.flight, leg.designator.day_of_origin), leg.block.departure(), at)
    });
    let mut keys: Vec<_> = keys.collect();
    keys.sort_unstable();
    let mut proposals = Vec::new();
    for dated in keys.chunk_by(|a, b| a.0 == b.0).filter(|legs| legs.len() > 1) {
        for (position, &((flight, _), _, leg)) in dated.iter().enumerate() {
            let nearby = dated.iter().skip(position.saturating_sub(FLIGHT_LEGS_MAX));
            let nearby = nearby.take(2 * FLIGHT_LEGS_MAX).map(|(.., at)| *at);
            let Some(next) = continuation(input.legs, &input.legs[leg], nearby) else { continue };
            if leg.min(next) < input.selected && !(input.filed)(&input.legs[next]).changes_airplane
            {
                proposals.push(Proposal { leg, flight, next: Some(next) });
            }
        }
    }
    proposals
}

/// Returns the leg that continues `leg`, among `candidates` of its flight and day in departure order.
///
/// Legs inserted with SQL often keep the default leg sequence, so any later departure from the arrival airport counts.
/// The next leg by sequence is preferred, and counts even if it departs too early. A departure while `leg` is in the air
/// counts last.
fn continuation(legs: &[Leg], leg: &Leg, candidates: impl Iterator<Item = usize>) -> Option<usize> {
    let is_same_variation = |next: &Leg| next.itinerary_variation == leg.itinerary_variation;
    let is_next_in_sequence = |next: &Leg| {
        is_same_variation(next) && leg.leg_sequence.checked_add(1) == Some(next.leg_sequence)
    };
    let is_after_arrival = |next: &Leg| next.block.departure() >= leg.block.arrival();
    let is_later_in_variation =
        |next: &Leg| is_same_variation(next) && next.block.departure() > leg.block.departure();
    let continues = |next: &Leg| {
        next.designator.departure_airport == leg.arrival_airport
            && (is_after_arrival(next) || is_later_in_variation(next) || is_next_in_sequence(next))
    };
    let rank = |next: &Leg| {
        (!is_next_in_sequence(next), !is_after_arrival(next), !is_same_variation(next))
    };
    candidates.filter(|at| continues(&legs[*at])).min_by_key(|at| rank(&legs[*at]))
}

/// Returns the links from selected legs to their onward flights, except those that repeat a link in `through`.
///
/// The onward leg is the flight's first departure from the arrival airport after the layover, if that is less than 24
/// hours later. Calendar days play no part.
pub(super) fn onward_proposals(input: &ChainInput<'_>, through: &[Proposal]) -> Vec<Proposal> {
    let selected = input.legs[..input.selected].iter().enumerate();
    let filed = selected.filter_map(|(at, leg)| Some((at, (input.filed)(leg).onward?)));
    let mut filed: Vec<(usize, OnwardFlight)> = filed.collect();
    if filed.is_empty() {
        return Vec::new();
    }
    let continued: FxHashSet<_> = through.iter().map(|it| (it.leg, it.flight)).collect();
    filed.retain(|(at, onward)| !continued.contains(&(*at, onward.flight)));
    let mut departures: BTreeMap<(FlightId, AirportCode), Vec<(i64, usize)>> = BTreeMap::new();
    for (at, leg) in input.legs.iter().enumerate() {
        let key = (leg.designator.flight, leg.designator.departure_airport);
        departures.entry(key).or_default().push((leg.block.departure().0, at));
    }
    for times in departures.values_mut() {
        times.sort_unstable();
    }
    let propose = |(at, OnwardFlight { flight, layover }): (usize, OnwardFlight)| {
        let leg = &input.legs[at];
        let earliest = leg.block.arrival().0.saturating_add(i64::from(layover).saturating_mul(DAY));
        let times = departures.get(&(flight, leg.arrival_airport)).map_or(&[][..], Vec::as_slice);
        let first = times.get(times.partition_point(|(time, _)| *time < earliest));
        let next = first.filter(|(time, _)| *time < earliest.saturating_add(DAY));
        Proposal { leg: at, flight, next: next.map(|(_, next)| *next) }
    };
    filed.into_iter().map(propose).collect()
}
