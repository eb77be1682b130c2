//! Chains open legs into rotations.
//!
//! A leg can follow another if it departs from that leg's arrival airport, has the same aircraft type, and departs at
//! least the minimum ground time after that leg arrives. The legs of one flight are linked first, then the onward
//! flights from SSIM files. As many of the remaining legs as possible are linked at each airport ([`ready_queue`]), and
//! each link saves one rotation.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{AircraftType, AirportCode, FlightId, Leg};

use super::proposals::{ChainInput, Proposal, onward_proposals, through_proposals};
use super::ready_queue::{self, Event};

/// The reason why a leg is not followed by the next leg of its flight, or by its onward flight.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum LinkObstacle {
    /// The ground time is below the minimum. It is negative if the next leg departs before the arrival.
    GroundTime {
        /// The ground time in microseconds.
        ground: i64,
        /// The minimum in microseconds.
        minimum: i64,
    },
    /// The two legs have these different aircraft types.
    TypeChange(Option<AircraftType>, Option<AircraftType>),
    /// The leg is followed by the next leg of its own flight.
    OwnFlight,
    /// The next leg follows another leg.
    Taken,
    /// The onward flight has no departure within the filed layover.
    NoDeparture,
    /// One of the two legs is not among the legs to chain.
    NotSelected,
    /// A season's plan leaves one of the two legs without an airplane.
    NoAirplane,
    /// A season's plan gives the airplane another leg or a maintenance period instead.
    NeededElsewhere,
}

/// A link that a flight or an SSIM file calls for, but that the rotations lack.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct BrokenLink {
    /// The index of the arriving leg.
    pub leg: usize,
    /// The flight that should follow it.
    pub next: FlightId,
    /// The index of the leg of that flight, if it has one.
    pub next_leg: Option<usize>,
    /// The reason why it does not follow.
    pub obstacle: LinkObstacle,
}

/// The result of [`chain_legs`]. Legs are identified by their index in the input.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct ChainedLegs {
    /// The legs of each rotation in flying order. Rotations are sorted by first departure.
    pub rotations: Vec<Vec<usize>>,
    /// The number of links between legs of one flight.
    pub through: usize,
    /// The number of links made from onward flights.
    pub onward: usize,
    /// The links that could not be kept.
    pub broken: Vec<BrokenLink>,
    /// The turns to a return flight that are below the minimum ground time, and that cost an extra rotation.
    pub short_turns: Vec<BrokenLink>,
}

impl ChainedLegs {
    /// Returns each pair of consecutive legs in a rotation.
    pub fn turns<'l>(&self, legs: &'l [Leg]) -> impl Iterator<Item = (&'l Leg, &'l Leg)> {
        let pairs = self.rotations.iter().flat_map(|rotation| rotation.array_windows());
        pairs.map(|[leg, next]| (&legs[*leg], &legs[*next]))
    }
}

/// The aircraft type and airport, which must both match for one leg to follow another.
type TypeAndAirport = (Option<AircraftType>, AirportCode);

/// Chains legs into rotations.
pub fn chain_legs(input: &ChainInput<'_>) -> ChainedLegs {
    let legs = &input.legs[..input.selected];
    let ScheduledLinks { through, next, broken } = scheduled_links(input);
    let through = through.iter().flatten().count();
    let onward = next.iter().flatten().count() - through;

    let mut links = Links::new(next);
    let short_turns = links.link_remaining(legs, input.minimum);
    ChainedLegs { rotations: links.rotations(legs), through, onward, broken, short_turns }
}

/// The links that the flights and the SSIM files call for.
pub(super) struct ScheduledLinks {
    /// For each selected leg, the next leg of its flight, if the same airplane can fly it.
    pub(super) through: Vec<Option<usize>>,
    /// That leg, or else the onward leg, if the same airplane can fly it.
    pub(super) next: Vec<Option<usize>>,
    /// The links that no airplane can make.
    pub(super) broken: Vec<BrokenLink>,
}

pub(super) fn scheduled_links(input: &ChainInput<'_>) -> ScheduledLinks {
    let through = through_proposals(input);
    let onward = onward_proposals(input, &through);

    let mut links = Links::new(vec![None; input.selected]);
    let mut broken = links.link_proposed(input, through);
    let through = links.next.clone();
    broken.extend(links.link_proposed(input, onward));
    ScheduledLinks { through, next: links.next, broken }
}

/// For each leg to chain, its successor and whether it has a predecessor.
struct Links {
    next: Vec<Option<usize>>,
    follows: Vec<bool>,
}

impl Links {
    fn new(next: Vec<Option<usize>>) -> Self {
        let mut follows = vec![false; next.len()];
        for leg in next.iter().flatten() {
            follows[*leg] = true;
        }
        Self { next, follows }
    }

    fn link(&mut self, leg: usize, next: usize) {
        self.next[leg] = Some(next);
        self.follows[next] = true;
    }

    /// Makes the proposed links that are feasible, and returns the others. If several legs propose the same
    /// successor, the one with the shortest feasible ground time gets it.
    fn link_proposed(
        &mut self,
        input: &ChainInput<'_>,
        mut proposals: Vec<Proposal>,
    ) -> Vec<BrokenLink> {
        proposals.sort_unstable_by_key(|it| {
            let leg = &input.legs[it.leg];
            std::cmp::Reverse((leg.block.arrival(), leg.designator, leg.id))
        });
        let mut broken = Vec::new();
        for proposal in proposals {
            match self.successor(input, proposal) {
                Ok(next) => self.link(proposal.leg, next),
                Err(obstacle) => {
                    let Proposal { leg, flight: next, next: next_leg } = proposal;
                    broken.push(BrokenLink { leg, next, next_leg, obstacle });
                }
            }
        }
        broken
    }

    /// Returns the proposed successor if it can be linked.
    fn successor(&self, input: &ChainInput<'_>, proposal: Proposal) -> Result<usize, LinkObstacle> {
        let at = proposal.next.ok_or(LinkObstacle::NoDeparture)?;
        if proposal.leg.max(at) >= input.selected {
            return Err(LinkObstacle::NotSelected);
        }
        let (leg, next) = (&input.legs[proposal.leg], &input.legs[at]);
        let ground = next.block.departure().0.saturating_sub(leg.block.arrival().0);
        let minimum = (input.minimum)(leg);
        if self.next[proposal.leg].is_some() {
            Err(LinkObstacle::OwnFlight)
        } else if leg.aircraft_type != next.aircraft_type {
            Err(LinkObstacle::TypeChange(leg.aircraft_type, next.aircraft_type))
        } else if ground < minimum {
            Err(LinkObstacle::GroundTime { ground, minimum })
        } else if self.follows[at] {
            Err(LinkObstacle::Taken)
        } else {
            Ok(at)
        }
    }

    /// Links the remaining legs at each airport, and returns the short turns that cost a rotation.
    fn link_remaining(&mut self, legs: &[Leg], minimum: &dyn Fn(&Leg) -> i64) -> Vec<BrokenLink> {
        let mut places: BTreeMap<TypeAndAirport, (Vec<Event>, Vec<Event>)> = BTreeMap::new();
        for (at, leg) in legs.iter().enumerate() {
            if self.next[at].is_none() {
                let (arrivals, _) =
                    places.entry((leg.aircraft_type, leg.arrival_airport)).or_default();
                arrivals.push((leg.block.arrival().0.saturating_add(minimum(leg)), at));
            }
            if !self.follows[at] {
                let place = (leg.aircraft_type, leg.designator.departure_airport);
                places.entry(place).or_default().1.push((leg.block.departure().0, at));
            }
        }
        let mut short_turns = Vec::new();
        for (mut arrivals, mut departures) in places.into_values() {
            arrivals.sort_unstable();
            departures.sort_unstable();
            let (links, short) = ready_queue::link(legs, &arrivals, &departures);
            for (leg, next) in links {
                self.link(leg, next);
            }
            short_turns.extend(short.into_iter().map(|(leg, at)| {
                let (arriving, next) = (&legs[leg], &legs[at]);
                let ground = next.block.departure().0.saturating_sub(arriving.block.arrival().0);
                let obstacle = LinkObstacle::GroundTime { ground, minimum: minimum(arriving) };
                BrokenLink { leg, next: next.designator.flight, next_leg: Some(at), obstacle }
            }));
        }
        short_turns
    }

    fn rotations(&self, legs: &[Leg]) -> Vec<Vec<usize>> {
        let mut first: Vec<usize> = (0..legs.len()).filter(|at| !self.follows[*at]).collect();
        first.sort_unstable_by_key(|at| (legs[*at].block.departure(), legs[*at].id));
        let chained = |first: usize| std::iter::successors(Some(first), |at| self.next[*at]);
        first.into_iter().map(|first| chained(first).collect()).collect()
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rotabase_engine::schedule::OnwardFlight;
    use rotabase_model::plain_leg;
    use rotabase_values::datetime::MINUTE;

    use super::*;
    use crate::proposals::FiledLinks;

    const AIRPORTS: [&str; 3] = ["FRA", "JFK", "MUC"];
    const TYPES: [&str; 2] = ["320", "744"];

    /// Returns a leg with the given number, aircraft type, airports and times in minutes.
    fn leg(at: usize, ty: usize, [from, to]: [usize; 2], departure: i64, minutes: i64) -> Leg {
        let at = u16::try_from(at).unwrap();
        let times = [departure * MINUTE, (departure + minutes) * MINUTE];
        let leg = plain_leg(at.into(), i64::from(at) + 1, 0, [AIRPORTS[from], AIRPORTS[to]], times);
        Leg { aircraft_type: TYPES.get(ty).map(|it| it.parse().unwrap()), ..leg }
    }

    fn minimum(airport: AirportCode) -> i64 {
        let minutes = AIRPORTS.iter().position(|it| *it == airport.as_str()).unwrap() * 5;
        i64::try_from(minutes).unwrap() * MINUTE
    }

    fn chain(
        legs: &[Leg],
        minimum: impl Fn(AirportCode) -> i64,
        onward: impl Fn(&Leg) -> Option<OnwardFlight>,
    ) -> ChainedLegs {
        chain_legs(&ChainInput {
            legs,
            selected: legs.len(),
            minimum: &|leg| minimum(leg.arrival_airport),
            filed: &|leg| FiledLinks { onward: onward(leg), ..FiledLinks::default() },
        })
    }

    fn legs() -> impl Strategy<Value = Vec<Leg>> {
        let leg_parts = (0..3_usize, [0..3_usize, 0..3_usize], 0..200_i64, 1..60_i64);
        prop::collection::vec(leg_parts, 0..60).prop_map(|all| {
            let all = all.into_iter().enumerate();
            all.map(|(at, (ty, way, departure, minutes))| leg(at, ty, way, departure, minutes))
                .collect()
        })
    }

    /// Returns the minimum possible number of rotations. For each airport and type, that is the largest excess of
    /// departures over ready arrivals at any time.
    fn bound(legs: &[Leg], linked: &dyn Fn(usize) -> (bool, bool)) -> usize {
        let mut balance: BTreeMap<TypeAndAirport, Vec<(i64, i64)>> = BTreeMap::new();
        for (at, leg) in legs.iter().enumerate() {
            let (has_next, follows) = linked(at);
            if !has_next {
                let ready = leg.block.arrival().0 + minimum(leg.arrival_airport);
                let place = (leg.aircraft_type, leg.arrival_airport);
                balance.entry(place).or_default().push((ready, -1));
            }
            if !follows {
                let place = (leg.aircraft_type, leg.designator.departure_airport);
                balance.entry(place).or_default().push((leg.block.departure().0, 1));
            }
        }
        let missing = |events: &mut Vec<(i64, i64)>| {
            // Arrivals sort first, so an airplane that becomes ready at the departure time can take that leg.
            events.sort_unstable();
            let (mut ahead, mut most) = (0, 0);
            for (_, change) in events {
                ahead += *change;
                most = most.max(ahead);
            }
            usize::try_from(most).unwrap()
        };
        balance.values_mut().map(missing).sum()
    }

    /// Asserts that each leg is in exactly one rotation and can follow its predecessor.
    fn check(legs: &[Leg], chained: &ChainedLegs) {
        let mut seen: Vec<usize> = chained.rotations.concat();
        seen.sort_unstable();
        assert_eq!(seen, (0..legs.len()).collect::<Vec<_>>(), "each leg is in one rotation");
        for (leg, next) in chained.turns(legs) {
            assert_eq!(leg.arrival_airport, next.designator.departure_airport);
            assert_eq!(leg.aircraft_type, next.aircraft_type);
            let ground = next.block.departure().0 - leg.block.arrival().0;
            assert!(ground >= minimum(leg.arrival_airport));
        }
    }

    proptest! {
        #[test]
        fn chaining_creates_the_minimum_number_of_rotations(legs in legs()) {
            let chained = chain(&legs, minimum, |_| None);
            check(&legs, &chained);
            prop_assert_eq!(chained.rotations.len(), bound(&legs, &|_| (false, false)));
        }

        #[test]
        fn onward_flights_are_linked_first_and_the_remainder_is_optimal(
            legs in legs(), proposed in prop::collection::vec(0..60_usize, 60)
        ) {
            let onward = |leg: &Leg| {
                let at = usize::try_from(leg.id.0.as_u128()).unwrap();
                let flight = legs.get(proposed[at])?.designator.flight;
                Some(OnwardFlight { flight, layover: 0 })
            };
            let chained = chain(&legs, minimum, onward);
            check(&legs, &chained);
            let pairs = chained.rotations.iter().flat_map(|rotation| rotation.windows(2));
            let (mut next, mut follows) = (vec![false; legs.len()], vec![false; legs.len()]);
            let mut count = 0;
            for pair in pairs.filter(|pair| proposed[pair[0]] == pair[1]) {
                (next[pair[0]], follows[pair[1]]) = (true, true);
                count += 1;
            }
            prop_assert!(chained.onward <= count);
            prop_assert_eq!(chained.rotations.len(), bound(&legs, &|at| (next[at], follows[at])));
        }
    }

    #[test]
    fn a_short_turn_is_named_and_later_arrivals_keep_their_return_flights() {
        // The first turn at JFK is one minute short, which leaves a spare airplane there.
        let trip = |at, start, ground: i64| {
            [leg(at, 0, [0, 1], start, 60), leg(at + 1, 0, [1, 0], start + 60 + ground, 60)]
        };
        let legs = [trip(0, 0, 4), trip(2, 200, 5), trip(4, 400, 5)].concat();
        let chained = chain(&legs, minimum, |_| None);
        assert_eq!(chained.rotations, [vec![0], vec![1, 2, 3, 4, 5]]);
        let obstacle = LinkObstacle::GroundTime { ground: 4 * MINUTE, minimum: 5 * MINUTE };
        assert_eq!(
            chained.short_turns,
            [BrokenLink { leg: 0, next: legs[1].designator.flight, next_leg: Some(1), obstacle }]
        );
        // With an earlier arrival that waits there anyway, the short turn costs nothing.
        let legs = [legs, vec![leg(6, 0, [2, 1], -100, 60)]].concat();
        assert_eq!(chain(&legs, minimum, |_| None).short_turns, []);
    }

    #[test]
    fn an_onward_flight_is_linked_though_another_departs_earlier() {
        let legs = [
            leg(0, 0, [0, 1], 0, 60),
            leg(1, 0, [1, 0], 70, 60),
            leg(2, 0, [1, 0], 90, 60),
            leg(3, 0, [1, 2], 1510, 60),
        ];
        let onward = |next: usize, layover| {
            let flight = legs[next].designator.flight;
            move |leg: &Leg| (leg.id.0.as_u128() == 0).then_some(OnwardFlight { flight, layover })
        };
        assert_eq!(chain(&legs, minimum, |_| None).rotations, [vec![0, 1], vec![2], vec![3]]);
        let chained = chain(&legs, minimum, onward(2, 0));
        assert_eq!((chained.rotations, chained.onward), (vec![vec![0, 2], vec![1], vec![3]], 1));
        assert_eq!(chain(&legs, minimum, onward(3, 1)).rotations, [vec![0, 3], vec![1], vec![2]]);
        // The onward flight must depart within the 24 hours that the layover specifies.
        assert_eq!(chain(&legs, minimum, onward(3, 0)).onward, 0);
    }
}
