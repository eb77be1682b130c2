//! Compares the solver with an enumeration of all plans, on small random problems.

use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use rotabase_solver::{Airplane, Flight, Leg, Period, Plan, Problem, VIOLATION_COST, solve};

const WINDOW: i64 = 60;

fn leg(departures: std::ops::Range<i64>) -> impl Strategy<Value = Leg> {
    (departures, 3..12_i64, 0..3_u16, 1..3_u16, 0..4_i64).prop_map(
        |(departure, length, from, further, minimum)| Leg {
            departure,
            arrival: departure + length,
            from,
            to: (from + further) % 3,
            minimum,
        },
    )
}

fn airplane() -> impl Strategy<Value = Airplane> {
    let period = (-10..WINDOW + 10, 1..15_i64, prop::option::of(0..3_u16))
        .prop_map(|(starts, length, airport)| Period { starts, ends: starts + length, airport });
    let around = |departures| prop::option::weighted(0.7, leg(departures));
    (0..4_i64, around(-15..0), around(WINDOW..WINDOW + 15), prop::collection::vec(period, 0..3))
        .prop_map(|(minimum, before, after, periods)| Airplane { minimum, before, after, periods })
}

fn flight() -> impl Strategy<Value = Flight> {
    (
        leg(0..WINDOW - 16),
        prop::option::weighted(0.2, 0..4_i64),
        prop::option::weighted(0.8, 0..3_usize),
    )
        .prop_map(|(first, stop, owner)| {
            let onward = stop.map(|stop| {
                let departure = first.arrival + stop;
                Leg {
                    departure,
                    arrival: departure + 4,
                    from: first.to,
                    to: first.from,
                    minimum: 1,
                }
            });
            Flight { legs: [first].into_iter().chain(onward).collect(), owner, is_pinned: false }
        })
}

fn problem() -> impl Strategy<Value = Problem> {
    let parts = (prop::collection::vec(airplane(), 3), prop::collection::vec(flight(), 0..10));
    parts.prop_map(|(airplanes, mut flights)| {
        flights.sort_by_key(|flight| flight.legs[0].departure);
        Problem { airplanes, flights }
    })
}

/// Returns whether a route has only the violations that a repair may leave: wrong locations and a break at its end.
fn is_allowed(airplane: &Airplane, legs: &[Leg]) -> bool {
    let turns =
        |leg: &Leg, next: &Leg| next.departure - leg.arrival >= leg.minimum.max(airplane.minimum);
    let mut pairs = airplane
        .before
        .iter()
        .chain(legs)
        .zip(legs.iter().skip(usize::from(airplane.before.is_none())));
    pairs.all(|(leg, next)| leg.to == next.from && turns(leg, next))
        && legs.last().zip(airplane.after).is_none_or(|(leg, next)| turns(leg, &next))
        && legs.iter().all(|leg| {
            airplane.periods.iter().all(|it| leg.arrival <= it.starts || it.ends <= leg.departure)
        })
}

fn is_valid(problem: &Problem, plan: &Plan) -> bool {
    problem.airplanes.iter().zip(problem.legs(plan)).all(|(it, legs)| is_allowed(it, &legs))
}

/// Returns the lowest cost of the valid plans that agree with `plan` in the flights before `next`.
fn optimum(problem: &Problem, plan: &mut Plan, next: usize) -> i64 {
    if next == plan.len() {
        return problem.cost(plan);
    }
    let mut best = i64::MAX;
    for airplane in [Some(0), Some(1), Some(2), None] {
        plan[next] = airplane;
        if is_valid(problem, plan) {
            best = best.min(optimum(problem, plan, next + 1));
        }
    }
    best
}

#[test]
fn plans_are_valid_and_nearly_always_optimal() {
    const PROBLEMS: usize = 1000;
    let (mut runner, mut optimal) = (TestRunner::deterministic(), 0);
    for _ in 0..PROBLEMS {
        let problem = problem().new_tree(&mut runner).unwrap().current();
        let plan = solve(&problem, &|| false).unwrap();
        assert!(is_valid(&problem, &plan), "{problem:?}");
        assert_eq!(solve(&problem, &|| false).as_ref(), Some(&plan), "the result is deterministic");
        let (cost, best) = (problem.cost(&plan), optimum(&problem, &mut vec![None; plan.len()], 0));
        assert_eq!(cost / VIOLATION_COST, best / VIOLATION_COST, "violations of {problem:?}");
        assert!(best <= cost && cost * 10 <= best * 11 + 100, "{cost} against {best}: {problem:?}");
        optimal += usize::from(cost == best);
    }
    assert!(optimal * 100 >= PROBLEMS * 98, "only {optimal} plans are optimal");
}

#[test]
fn pinned_flight_is_opened_only_to_avoid_a_violation_and_never_moves() {
    let leg =
        |departure, from, to| Leg { departure, arrival: departure + 10, from, to, minimum: 0 };
    let pinned = Flight { legs: vec![leg(0, 0, 1)], owner: Some(0), is_pinned: true };
    let longer = Flight { legs: vec![leg(1, 0, 1), leg(11, 1, 2)], owner: None, is_pinned: false };
    let mut problem =
        Problem { airplanes: vec![Airplane::default()], flights: vec![pinned, longer] };
    assert_eq!(solve(&problem, &|| false).unwrap(), [Some(0), None]);
    problem.airplanes[0].periods.push(Period { starts: 0, ends: 5, airport: None });
    problem.airplanes.push(Airplane::default());
    assert_eq!(solve(&problem, &|| false).unwrap(), [None, Some(1)]);
    assert_eq!(solve(&problem, &|| true), None);
}
