//! Compares the plans of small random seasons with an exhaustive search, which has its own copy of the rules.

use std::collections::BTreeSet;

use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use rotabase_solver::season::{
    Airplane, FerryRules, Fleet, Replanner, Routing, Shortage, Task, plan,
};
use rotabase_solver::{Curfews, Flight, Leg, Period};

const AIRPORTS: u16 = 3;

/// The time within which all flights depart.
const SEASON: i64 = 100;

/// Returns a leg without an id. Each airport's minimum ground time equals its number.
fn leg(departure: i64, length: i64, from: u16, to: u16) -> Leg {
    Leg {
        id: 0,
        departure,
        arrival: departure + length,
        from,
        to,
        minimum: to.into(),
        onward: None,
        worth: 100,
    }
}

fn flight() -> impl Strategy<Value = Flight> {
    let parts = (0..SEASON, 2..10_i64, 0..AIRPORTS, 1..AIRPORTS, prop::bool::weighted(0.2));
    parts.prop_map(|(departure, length, from, further, has_stop)| {
        let first = leg(departure, length, from, (from + further) % AIRPORTS);
        let second = leg(first.arrival + 3, length, first.to, (first.to + 1) % AIRPORTS);
        Flight::open([first].into_iter().chain(has_stop.then_some(second)).collect())
    })
}

/// Returns airplanes with obligations, which may contradict each other.
fn committed_airplane() -> impl Strategy<Value = Airplane> {
    let period = (-20..SEASON, 1..20_i64, prop::option::weighted(0.7, 0..AIRPORTS))
        .prop_map(|(starts, length, airport)| Period { starts, ends: starts + length, airport });
    let parts =
        (0..5_i64, prop::collection::vec(flight(), 0..3), prop::collection::vec(period, 0..3));
    parts.prop_map(|(minimum, mut assigned, periods)| {
        assigned.sort_by_key(|it| it.legs[0].departure);
        assigned
            .dedup_by(|next, it| it.legs.iter().any(|leg| next.legs[0].departure < leg.arrival));
        Airplane { minimum, assigned, periods, ..Airplane::default() }
    })
}

fn fleet_of(mut airplanes: Vec<Airplane>, mut flights: Vec<Flight>) -> Fleet {
    flights.sort_by_key(|it| it.legs[0].departure);
    let assigned = airplanes.iter_mut().flat_map(|it| &mut it.assigned);
    for (id, leg) in flights.iter_mut().chain(assigned).flat_map(|it| &mut it.legs).enumerate() {
        leg.id = id;
    }
    Fleet { airplanes, flights, season: 0..SEASON, steps_max: 1_000_000 }
}

/// Returns the same random fleets in every run. Many flights have a later departure as their onward flight.
fn fleets(airplane: impl Strategy<Value = Airplane>) -> impl Iterator<Item = Fleet> {
    let airplanes = prop::collection::vec(airplane, 1..4);
    let parts =
        (airplanes, prop::collection::vec(flight(), 4..10), prop::collection::vec(0..3_usize, 10));
    let mut runner = TestRunner::deterministic();
    std::iter::repeat_with(move || {
        let (airplanes, flights, choices) = parts.new_tree(&mut runner).expect("a fleet").current();
        let mut fleet = fleet_of(airplanes, flights);

        let mut unlinked: Vec<Leg> = fleet.flights.iter().map(|it| it.legs[0]).collect();
        for (flight, choice) in fleet.flights.iter_mut().zip(choices) {
            let last = flight.legs.last_mut().expect("a flight has legs");
            let follows = |next: &&Leg| next.from == last.to && last.arrival <= next.departure;
            last.onward = unlinked.iter().filter(follows).nth(choice).map(|next| next.id);
            unlinked.retain(|leg| Some(leg.id) != last.onward);
        }
        fleet
    })
}

#[derive(PartialEq, Eq, PartialOrd, Ord)]
enum Violation {
    Turn { leg: usize, next: usize },
    Overlap { period: usize, leg: usize },
    Location { period: usize },
}

fn violations(airplane: &Airplane, legs: &[Leg]) -> BTreeSet<Violation> {
    let mut found = BTreeSet::new();
    for (leg, next) in legs.iter().zip(legs.iter().skip(1)) {
        if leg.to != next.from || next.departure < leg.arrival + leg.minimum.max(airplane.minimum) {
            found.insert(Violation::Turn { leg: leg.id, next: next.id });
        }
    }

    for (period, Period { starts, ends, airport }) in airplane.periods.iter().enumerate() {
        let overlapping =
            || legs.iter().filter(|leg| leg.departure < *ends && *starts < leg.arrival);
        found.extend(overlapping().map(|leg| Violation::Overlap { period, leg: leg.id }));
        let last = legs.iter().rfind(|leg| leg.departure < *ends);
        let position = last.map(|leg| leg.to).or(legs.first().map(|leg| leg.from));
        if overlapping().count() == 0 && airport.zip(position).is_some_and(|(due, at)| due != at) {
            found.insert(Violation::Location { period });
        }
    }
    found
}

fn has_violations(airplane: &Airplane) -> bool {
    let legs: Vec<Leg> = airplane.assigned.iter().flat_map(|it| &it.legs).copied().collect();
    !violations(airplane, &legs).is_empty()
}

/// The numbers of new legs and of links.
type Value = (usize, usize);

/// Returns the value of giving an airplane the flights in a bit set, unless that adds a violation.
fn value(fleet: &Fleet, airplane: &Airplane, set: usize) -> Option<Value> {
    let legs_of = |flights: &[&Flight]| -> Vec<Leg> {
        flights.iter().flat_map(|it| &it.legs).copied().collect()
    };
    let mut flights: Vec<&Flight> = airplane.assigned.iter().collect();
    let before = legs_of(&flights);
    flights.extend(
        (0..fleet.flights.len()).filter(|at| set >> at & 1 == 1).map(|at| &fleet.flights[at]),
    );
    flights.sort_by_key(|it| it.legs[0].departure);
    let after = legs_of(&flights);

    // The last check before the season gives the position of an airplane without an earlier leg.
    let past = airplane.periods.iter().filter(|it| it.starts < fleet.flights[0].legs[0].departure);
    let position = past.filter_map(|it| Some((it.starts, it.ends, it.airport?))).max();
    let first_new = after.first().filter(|leg| before.iter().all(|it| it.id != leg.id));
    if first_new.zip(position).is_some_and(|(leg, (.., airport))| leg.from != airport) {
        return None;
    }

    let links = after.windows(2).filter(|it| it[0].onward == Some(it[1].id)).count();
    let is_valid = violations(airplane, &after).is_subset(&violations(airplane, &before));
    is_valid.then_some((after.len() - before.len(), links))
}

fn optimum(fleet: &Fleet) -> Value {
    // The best value of the airplanes so far, for each set of available flights.
    let sets = 0..1_usize << fleet.flights.len();
    let mut best = vec![(0, 0); sets.len()];
    for airplane in &fleet.airplanes {
        let earlier = best.clone();
        for own in sets.clone() {
            let Some((legs, links)) = value(fleet, airplane, own) else { continue };
            for rest in sets.clone().filter(|rest| rest & own == 0) {
                let total = (earlier[rest].0 + legs, earlier[rest].1 + links);
                best[own | rest] = total.max(best[own | rest]);
            }
        }
    }
    best[sets.len() - 1]
}

/// Plans a fleet, asserts that the plan is valid and that no further flight fits, and returns its value.
fn planned(fleet: &Fleet) -> Value {
    let airplanes = plan(fleet, &|| false).expect("a plan").airplanes;
    let flights = || 0..airplanes.len();

    let mut total = (0, 0);
    for (index, airplane) in fleet.airplanes.iter().enumerate() {
        let own = flights().filter(|at| airplanes[*at] == Ok(index)).map(|at| 1 << at).sum();
        let Some((legs, links)) = value(fleet, airplane, own) else { panic!("invalid: {fleet:?}") };
        total = (total.0 + legs, total.1 + links);

        // A flight may stay open so that the airplane reaches a check that it missed before.
        if own == 0 || !has_violations(airplane) {
            for left in flights().filter(|at| airplanes[*at].is_err()) {
                assert_eq!(value(fleet, airplane, own | 1 << left), None, "{left} fits: {fleet:?}");
            }
        }
    }
    total
}

#[test]
fn airplanes_without_obligations_get_the_most_legs_and_links() {
    for fleet in fleets(Just(Airplane::default())).take(300) {
        assert_eq!(planned(&fleet), optimum(&fleet), "{fleet:?}");
    }
}

#[test]
fn airplanes_with_obligations_get_valid_plans_with_the_most_legs() {
    let mut compared = 0;
    for fleet in fleets(committed_airplane()).take(600) {
        let (legs, _) = planned(&fleet);

        // The solver gives up legs to end an existing violation.
        if !fleet.airplanes.iter().any(has_violations) {
            assert_eq!(legs, optimum(&fleet).0, "{fleet:?}");
            compared += 1;
        }
    }
    assert!(compared > 150, "only {compared} fleets have no violations");
}

/// Returns `daily` simultaneous round trips from airport 0 on each of 40 days, which last 20 units of time.
fn shuttle(airplanes: Vec<Airplane>, daily: usize) -> Fleet {
    let trips = (0..40).flat_map(|day| [leg(20 * day, 3, 0, 1), leg(20 * day + 5, 3, 1, 0)]);
    let flights = trips.flat_map(|leg| vec![Flight::open(vec![leg]); daily]);
    Fleet { season: 0..800, ..fleet_of(airplanes, flights.collect()) }
}

#[test]
fn hours_follow_the_time_without_maintenance() {
    let mut airplanes = vec![Airplane::default(); 3];
    airplanes[0].periods.push(Period { starts: 195, ends: 595, airport: Some(0) });
    let planned = plan(&shuttle(airplanes, 1), &|| false).unwrap().airplanes;

    let legs = [0, 1, 2].map(|airplane| planned.iter().filter(|it| **it == Ok(airplane)).count());
    assert_eq!(legs, [16, 32, 32]);
}

#[test]
fn an_unreachable_check_is_named_and_grounds_only_its_airplane() {
    let check = |starts, airport| Period { starts, ends: starts + 5, airport: Some(airport) };
    let (position, remote, outdated) = (check(-9, 0), check(410, 2), check(-50, 1));
    for periods in [vec![remote], vec![remote, position], vec![outdated, position]] {
        let grounded = Airplane { periods: periods.clone(), ..Airplane::default() };
        let planned = plan(&shuttle(vec![grounded, Airplane::default()], 2), &|| false).unwrap();

        assert_eq!(planned.unreachable, [(0, periods[0])]);
        assert_eq!(planned.airplanes.iter().filter(|it| **it == Ok(1)).count(), 80);
        assert!(planned.airplanes.contains(&Err(Shortage::NeededElsewhere)));
    }
}

#[test]
fn the_position_of_a_parked_airplane_is_not_out_of_reach() {
    let periods = vec![Period { starts: -9, ends: -8, airport: Some(2) }];
    let planned =
        plan(&shuttle(vec![Airplane { periods, ..Airplane::default() }], 1), &|| false).unwrap();

    assert_eq!(planned.unreachable, []);
    assert_eq!(planned.airplanes, [Err(Shortage::NoneAtAirport); 80]);
}

#[test]
fn the_soonest_check_after_the_season_decides_between_equal_plans() {
    for (due, airport) in [(0, 1), (0, 2), (1, 1), (1, 2)] {
        let check = |starts| Period { starts, ends: starts + 9, airport: Some(airport) };
        let mut airplanes = vec![Airplane::default(); 2];
        airplanes[due].periods.push(check(SEASON + 1));
        airplanes[1 - due].periods.push(check(SEASON + 30));
        let flights = [leg(10, 5, 0, 1), leg(11, 5, 0, 2)].map(|leg| Flight::open(vec![leg]));

        let planned = plan(&fleet_of(airplanes, flights.into()), &|| false).unwrap().airplanes;
        assert_eq!(planned[usize::from(airport) - 1], Ok(due));
    }
}

#[test]
fn a_stopped_call_has_no_plan() {
    assert!(plan(&shuttle(vec![Airplane::default()], 2), &|| true).is_none());
}

const FERRY_COST: i64 = 40;
const FERRY_TIME: i64 = 2;

fn with_ferries(fleet: Fleet) -> Task {
    let airports = usize::from(AIRPORTS);
    let rules = FerryRules {
        cost: FERRY_COST,
        window: -10..2 * SEASON,
        unit: 1,
        block_times: vec![vec![FERRY_TIME; airports]; airports],
        minimums: (0..AIRPORTS).map(i64::from).collect(),
        stored: Vec::new(),
        departures: (0..airports).collect(),
        lead_max: 5,
        check_margin: 1,
        curfews: Curfews::default(),
        nights: Curfews::default(),
    };
    let ferries = vec![Vec::new(); fleet.airplanes.len()];
    Task { fleet, ferries, rules: Some(rules), part_duration: SEASON / 2, turn_max: 10 }
}

fn apply(task: &mut Task, routing: Routing) {
    for (flight, owner) in task.fleet.flights.iter_mut().zip(routing.owners) {
        flight.owner = owner;
    }
    task.ferries = routing.ferries;
}

fn planned_violations(task: &Task, airplane: usize) -> BTreeSet<Violation> {
    let own = task.fleet.flights.iter().filter(|it| it.owner == Some(airplane));
    let mut legs: Vec<Leg> =
        own.flat_map(|it| &it.legs).chain(&task.ferries[airplane]).copied().collect();
    legs.sort_by_key(|leg| leg.departure);
    violations(&task.fleet.airplanes[airplane], &legs)
}

/// Returns the lowest cost of the left legs and the ferry flights, for airplanes with these `last` legs.
fn lowest_cost(flights: &[Flight], last: &mut [Option<Leg>]) -> i64 {
    let [Flight { legs, .. }, later @ ..] = flights else { return 0 };
    let mut lowest = legs.iter().map(|leg| leg.worth).sum::<i64>() + lowest_cost(later, last);
    for airplane in 0..last.len() {
        let previous = std::mem::replace(&mut last[airplane], legs.last().copied());
        let ferries = i64::from(previous.is_some_and(|leg| leg.to != legs[0].from));
        let detour = ferries * (FERRY_TIME + i64::from(legs[0].from));
        if previous.is_none_or(|leg| leg.arrival + leg.minimum + detour <= legs[0].departure) {
            lowest = lowest.min(ferries * FERRY_COST + lowest_cost(later, last));
        }
        last[airplane] = previous;
    }
    lowest
}

#[test]
fn airplanes_without_obligations_get_the_cheapest_ferry_flights() {
    for mut task in fleets(Just(Airplane::default())).take(300).map(with_ferries) {
        let routing = task.extend(&|| false).unwrap();
        apply(&mut task, routing);

        let Fleet { airplanes, flights, .. } = &task.fleet;
        let left = flights.iter().filter(|it| it.owner.is_none()).flat_map(|it| &it.legs);
        let ferries = task.ferries.iter().flatten().map(|_| FERRY_COST);
        let cost: i64 = left.map(|leg| leg.worth).chain(ferries).sum();
        assert_eq!(cost, lowest_cost(flights, &mut vec![None; airplanes.len()]), "{task:?}");
        assert!(
            (0..airplanes.len()).all(|it| planned_violations(&task, it).is_empty()),
            "{task:?}"
        );
    }
}

#[test]
fn replanning_any_routes_leaves_only_unreachable_checks_and_then_changes_nothing() {
    let airplane = committed_airplane().prop_map(|it| Airplane { assigned: Vec::new(), ..it });
    for mut task in fleets(airplane).take(300).map(with_ferries) {
        for (at, flight) in task.fleet.flights.iter_mut().enumerate() {
            flight.owner = Some(at % 3).filter(|it| *it < task.fleet.airplanes.len());
        }
        let mut replanner = Replanner::default();
        let is_settled = (0..10).any(|_| {
            let routing = replanner.improve(&task, &|| false).unwrap();
            let is_better = routing.is_better;
            apply(&mut task, routing);
            !is_better
        });
        assert!(is_settled, "{task:?}");
        assert!(!Replanner::default().improve(&task, &|| false).unwrap().is_better, "{task:?}");

        for (index, Airplane { periods, .. }) in task.fleet.airplanes.iter().enumerate() {
            // Only the start of the window or another period can be in the way of a ferry flight.
            let is_near = |a: &Period, b: &Period| a.starts < b.ends + 6 && b.starts < a.ends + 6;
            let is_tight = periods.iter().any(|it| it.starts < 0)
                || matches!(&periods[..], [a, b] if is_near(a, b));
            for violation in planned_violations(&task, index) {
                assert!(is_tight && matches!(violation, Violation::Location { .. }), "{task:?}");
            }
        }
    }
}

#[test]
fn balancing_adds_no_move_and_no_violation() {
    let airplane = committed_airplane().prop_map(|it| Airplane { assigned: Vec::new(), ..it });
    let mut changed = 0;
    for mut task in fleets(airplane).take(300).map(with_ferries) {
        let routing = task.extend(&|| false).unwrap();
        apply(&mut task, routing);

        // The stored plan has some flights on any airplane, and the first flight is pinned.
        let airplanes = task.fleet.airplanes.len();
        let stored_owner = |leg: usize| (leg % 3 == 1).then_some(leg % airplanes);
        task.fleet.flights[0].is_pinned = true;
        let moves = |task: &Task| -> usize {
            let is_moved = |flight: &&Flight| {
                let stored = flight.legs.iter().find_map(|leg| stored_owner(leg.id));
                stored.zip(flight.owner).is_some_and(|(stored, owner)| stored != owner)
            };
            task.fleet.flights.iter().filter(is_moved).map(|it| it.legs.len()).sum()
        };
        let open = |task: &Task| task.fleet.flights.iter().filter(|it| it.owner.is_none()).count();

        let mut balanced = task.clone();
        let routing = task.balance(&stored_owner, &|| false).unwrap();
        changed += usize::from(routing.is_better);
        apply(&mut balanced, routing);

        assert!(moves(&balanced) <= moves(&task), "{task:?}");
        assert_eq!(open(&balanced), open(&task), "{task:?}");
        assert_eq!(balanced.fleet.flights[0].owner, task.fleet.flights[0].owner, "{task:?}");
        for airplane in 0..airplanes {
            let before = planned_violations(&task, airplane);
            assert!(planned_violations(&balanced, airplane).is_subset(&before), "{task:?}");
        }
    }
    assert!(changed > 10, "only {changed} plans were balanced");
}
