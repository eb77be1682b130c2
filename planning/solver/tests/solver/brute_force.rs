//! Compares the solver with an enumeration of all plans, on small random problems. The rules here are independent of the
//! solver's own.

use std::collections::BTreeMap;

use proptest::prelude::*;
use proptest::strategy::ValueTree as _;
use proptest::test_runner::TestRunner;
use rotabase_solver::{
    Airplane, Assignment, Ferry, FerryTimes, Flight, Leg, Options, Period, Plan, Problem,
    VIOLATION_COST, fit, plan_ferries, repair,
};

const WINDOW: i64 = 60;

const ON_TIME: Options = Options { max_delay: 0, delay_unit: 2, ferry_cost: VIOLATION_COST };
const LATE: Options = Options { max_delay: 9, delay_unit: 2, ferry_cost: 500 };

fn leg(departures: std::ops::Range<i64>) -> impl Strategy<Value = Leg> {
    (departures, 3..12_i64, 0..3_u16, 1..3_u16, 0..4_i64).prop_map(
        |(departure, length, from, further, minimum)| Leg {
            id: 0,
            departure,
            arrival: departure + length,
            from,
            to: (from + further) % 3,
            minimum,
            onward: None,
            worth: 100,
        },
    )
}

fn airplane() -> impl Strategy<Value = Airplane> {
    let period = (-10..WINDOW + 10, 1..15_i64, prop::option::of(0..3_u16))
        .prop_map(|(starts, length, airport)| Period { starts, ends: starts + length, airport });
    let around = |departures| prop::option::weighted(0.7, leg(departures));
    let (minimums, periods) =
        (prop::collection::vec(0..4_i64, 3), prop::collection::vec(period, 0..3));
    (0..4_i64, minimums, around(-15..0), around(WINDOW..WINDOW + 15), periods).prop_map(
        |(minimum, type_minimums, before, after, periods)| Airplane {
            minimum,
            type_minimums,
            before,
            after,
            periods,
            ..Airplane::default()
        },
    )
}

fn flight() -> impl Strategy<Value = Flight> {
    let stop = prop::option::weighted(0.2, 0..4_i64);
    (leg(0..WINDOW - 18), stop, prop::option::weighted(0.8, 0..3_usize)).prop_map(
        |(first, stop, owner)| {
            let onward = stop.map(|stop| {
                let (departure, from, to) = (first.arrival + stop, first.to, first.from);
                Leg {
                    id: 0,
                    departure,
                    arrival: departure + 4,
                    from,
                    to,
                    minimum: 1,
                    onward: None,
                    worth: 100,
                }
            });
            flight_of([first].into_iter().chain(onward).collect(), owner)
        },
    )
}

fn flight_of(legs: Vec<Leg>, owner: Option<usize>) -> Flight {
    Flight { owner, ..Flight::open(legs) }
}

/// Numbers the legs, and opens the flights that overlap an earlier leg of their owner.
fn problem_of(mut airplanes: Vec<Airplane>, mut flights: Vec<Flight>) -> Problem {
    flights.sort_by_key(|flight| flight.legs[0].departure);
    let mut landed: Vec<_> = airplanes.iter().map(|it| it.before.map(|leg| leg.arrival)).collect();
    for flight in &mut flights {
        flight.owner = flight.owner.filter(|it| landed[*it] <= Some(flight.legs[0].departure));
        if let Some(owner) = flight.owner {
            landed[owner] = flight.legs.last().map(|leg| leg.arrival);
        }
    }
    let around = airplanes.iter_mut().flat_map(|it| it.before.iter_mut().chain(&mut it.after));
    for (id, leg) in flights.iter_mut().flat_map(|it| &mut it.legs).chain(around).enumerate() {
        leg.id = id;
    }
    Problem { start: 0, airplanes, flights }
}

fn problems(count: usize, flights_max: usize) -> impl Iterator<Item = Problem> {
    let flights = prop::collection::vec(flight(), 0..=flights_max);
    let (parts, mut runner) =
        ((prop::collection::vec(airplane(), 3), flights), TestRunner::deterministic());
    (0..count).map(move |_| {
        let (airplanes, flights) = parts.new_tree(&mut runner).expect("no filter").current();
        problem_of(airplanes, flights)
    })
}

fn ready(airplane: &Airplane, leg: &Leg) -> i64 {
    leg.arrival + leg.minimum.max(airplane.minimum).max(airplane.type_minimums[usize::from(leg.to)])
}

/// A violation, with the ids of its legs or with its airplane, period and leg.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Violation {
    Break(usize, usize),
    Short(usize, usize),
    Overlap(usize, usize, usize),
    Location(usize, usize, usize),
    /// A break at the window's end.
    End(usize, usize),
}

/// Returns the violations of an airplane that depend on its legs in the window, each with the missing ground time.
fn violations(problem: &Problem, index: usize, legs: &[Leg]) -> BTreeMap<Violation, i64> {
    let (airplane, mut found) = (&problem.airplanes[index], BTreeMap::new());
    let all: Vec<&Leg> = airplane.before.iter().chain(legs).chain(&airplane.after).collect();
    for (leg, next) in all.iter().zip(all.iter().skip(1)) {
        let kind = if next.departure >= WINDOW && airplane.after.is_some_and(|it| it.id == next.id)
        {
            Violation::End
        } else {
            Violation::Break
        };
        found.extend((leg.to != next.from).then(|| (kind(leg.id, next.id), 0)));
        let missing = ready(airplane, leg) - next.departure;
        found.extend((missing > 0).then_some((Violation::Short(leg.id, next.id), missing)));
    }
    for (at, period) in airplane.periods.iter().enumerate() {
        let overlaps = |leg: &&Leg| leg.departure < period.ends && period.starts < leg.arrival;
        found.extend(
            legs.iter().filter(overlaps).map(|it| (Violation::Overlap(index, at, it.id), 0)),
        );
        let last = all.iter().rfind(|leg| leg.departure < period.ends).map(|it| (it.id, it.to));
        if let Some((leg, airport)) = last.or(all.first().map(|it| (it.id, it.from)))
            && period.airport.is_some_and(|due| due != airport)
            && is_decided(airplane, period)
            && !all.iter().any(overlaps)
        {
            found.insert(Violation::Location(index, at, leg), 0);
        }
    }
    found
}

fn is_decided(airplane: &Airplane, period: &Period) -> bool {
    airplane.before.is_none_or(|leg| leg.arrival <= period.starts)
        && airplane.after.is_none_or(|leg| period.ends <= leg.departure)
}

fn all_violations(problem: &Problem, plan: &Plan) -> BTreeMap<Violation, i64> {
    let routes = problem.legs(plan).into_iter().enumerate();
    routes.flat_map(|(index, legs)| violations(problem, index, &legs)).collect()
}

/// Returns the departure airport of the first leg of an airplane without an earlier one, and its recorded position.
fn origins(problem: &Problem, index: usize) -> [Option<u16>; 2] {
    let airplane = &problem.airplanes[index];
    let own = problem.flights.iter().find(|it| it.owner == Some(index)).map(|it| it.legs[0]);
    let past = airplane.periods.iter().filter(|it| it.starts < 0 && it.airport.is_some());
    let position = past.max_by_key(|it| it.starts).and_then(|it| it.airport);
    [own.or(airplane.after).map(|it| it.from), position]
        .map(|it| it.filter(|_| airplane.before.is_none()))
}

/// Returns the cost of a route's violations, and whether a repair may choose the route.
fn route_cost(problem: &Problem, options: Options, index: usize, legs: &[Leg]) -> (i64, bool) {
    let (airplane, origins) = (&problem.airplanes[index], origins(problem, index));
    if legs.is_empty() && origins[0].is_some() {
        let staying_at = |origin: u16| {
            let due = airplane.periods.iter().filter(|it| is_decided(airplane, it));
            let airports = due.filter_map(|it| it.airport).chain(airplane.after.map(|it| it.from));
            airports.map(|it| options.ferry_cost * i64::from(it != origin)).sum::<i64>()
        };
        return (origins.into_iter().flatten().map(staying_at).min().unwrap_or(0), true);
    }
    let mut is_valid =
        origins == [None; 2] || legs.first().is_none_or(|leg| origins.contains(&Some(leg.from)));
    let mut cost = 0;
    for violation in violations(problem, index, legs).into_keys() {
        let is_ferry = matches!(violation, Violation::End(..) | Violation::Location(..));
        is_valid &= is_ferry || legs.is_empty();
        cost += if is_ferry { options.ferry_cost } else { VIOLATION_COST };
    }
    (cost, is_valid)
}

/// Returns the cost of a plan, and whether a repair may choose it.
fn cost(problem: &Problem, options: Options, plan: &Plan) -> (i64, bool) {
    let (mut total, mut is_valid) = (0, true);
    for (index, legs) in problem.legs(plan).iter().enumerate() {
        let (cost, is_allowed) = route_cost(problem, options, index, legs);
        (total, is_valid) = (total + cost, is_valid && is_allowed);
    }
    for (flight, assignment) in problem.flights.iter().zip(plan) {
        for at in 0..flight.legs.len() {
            total += assignment.as_ref().map_or(100, |Assignment { airplane, delays }| {
                is_valid &= (0..=options.max_delay).contains(&delays[at]);
                i64::from(flight.owner.is_some_and(|it| it != *airplane)) + (delays[at] + 1) / 2
            });
        }
    }
    (total, is_valid)
}

/// Returns the delays with which an airplane can fly a flight from `time` on, if each leg departs as early as it can.
fn delays(airplane: &Airplane, flight: &Flight, mut time: i64, longest: i64) -> Option<Vec<i64>> {
    let delay_of = |leg: &Leg| {
        let is_free = |by: &i64| {
            let mut periods = airplane.periods.iter();
            periods.all(|it| leg.arrival + by <= it.starts || it.ends <= leg.departure + by)
        };
        let delay = ((time - leg.departure).max(0)..=longest).find(is_free)?;
        time = ready(airplane, leg) + delay;
        Some(delay)
    };
    flight.legs.iter().map(delay_of).collect()
}

/// Returns the lowest cost of the valid plans that add flights to the end of route `index`, and to the later routes.
fn optimum(problem: &Problem, options: Options, plan: &mut Plan, index: usize) -> i64 {
    let Some(airplane) = problem.airplanes.get(index) else {
        return cost(problem, options, plan).0;
    };
    let legs = problem.legs(plan).swap_remove(index);
    if !route_cost(problem, options, index, &legs).1 {
        return i64::MAX;
    }
    let mut best = optimum(problem, options, plan, index + 1);
    let last = legs.last().or(airplane.before.as_ref());
    let time = last.map_or(0, |leg| ready(airplane, leg));
    for (at, flight) in problem.flights.iter().enumerate() {
        if plan[at].is_some() || last.is_some_and(|leg| leg.to != flight.legs[0].from) {
            continue;
        }
        let ends = airplane.periods.iter().map(|it| it.ends);
        for time in ends.filter(|it| *it > time.max(flight.legs[0].departure)).chain([time]) {
            if let Some(delays) = delays(airplane, flight, time, options.max_delay) {
                plan[at] = Some(Assignment { airplane: index, delays });
                best = best.min(optimum(problem, options, plan, index));
                plan[at] = None;
            }
        }
    }
    best
}

fn repaired(problem: &Problem, options: Options) -> Plan {
    repair(problem, options, &|| false).expect("nothing stops it").plan
}

/// Repairs a problem, and returns the plan with its cost and the optimum.
fn compared(problem: &Problem, options: Options) -> (Plan, i64, i64) {
    let (plan, current) = (repaired(problem, options), problem.current());
    assert_eq!(repaired(problem, options), plan, "the result is deterministic");
    let mut best = optimum(problem, options, &mut vec![None; plan.len()], 0);
    let is_broken = |it: &Violation| matches!(it, Violation::Overlap(..));
    let may_stay = !all_violations(problem, &current).keys().any(is_broken);
    if may_stay {
        best = best.min(cost(problem, options, &current).0);
    }
    let (cost, is_valid) = cost(problem, options, &plan);
    assert!(is_valid || (may_stay && plan == current), "{plan:?} for {problem:?}");
    assert!(best <= cost, "{cost} against {best}: {plan:?} for {problem:?}");
    (plan, cost, best)
}

#[test]
fn plans_are_valid_and_nearly_always_optimal() {
    const PROBLEMS: usize = 1000;
    let mut optimal = 0;
    for problem in problems(PROBLEMS, 9) {
        let (_, cost, best) = compared(&problem, ON_TIME);
        assert_eq!(cost / VIOLATION_COST, best / VIOLATION_COST, "violations of {problem:?}");
        assert!(cost * 10 <= best * 11 + 100, "{cost} against {best}: {problem:?}");
        optimal += usize::from(cost == best);
    }
    assert!(optimal * 100 >= PROBLEMS * 98, "only {optimal} plans are optimal");
}

#[test]
fn delays_are_required_never_raise_the_cost_and_are_nearly_always_optimal() {
    const PROBLEMS: usize = 500;
    let (mut optimal, mut delayed) = (0, 0);
    for problem in problems(PROBLEMS, 7) {
        let (plan, late, best) = compared(&problem, LATE);
        let on_time = repaired(&problem, Options { max_delay: 0, ..LATE });
        assert!(late <= cost(&problem, LATE, &on_time).0, "{problem:?}");
        optimal += usize::from(late == best);
        for (at, assignment) in plan.iter().enumerate() {
            let delays = assignment.iter().flat_map(|it| it.delays.iter().enumerate());
            for (leg, _) in delays.filter(|(_, delay)| **delay > 0) {
                let mut earlier = plan.clone();
                earlier[at].iter_mut().for_each(|it| it.delays[leg] -= 1);
                assert!(!cost(&problem, LATE, &earlier).1, "{plan:?} for {problem:?}");
                delayed += 1;
            }
        }
    }
    assert!(optimal * 100 >= PROBLEMS * 97, "only {optimal} plans are optimal");
    assert!(delayed > PROBLEMS / 4, "only {delayed} legs are delayed");
}

#[test]
fn tolerated_violations_cost_nothing_and_do_not_get_worse() {
    for mut problem in problems(500, 9) {
        problem.flights.retain(|flight| flight.owner.is_some());
        problem.airplanes.iter_mut().for_each(|it| it.is_tolerant = true);
        let solution = repair(&problem, LATE, &|| false).unwrap();
        assert_eq!(
            (solution.plan, solution.may_need_ferries),
            (problem.current(), false),
            "{problem:?}"
        );
        problem.airplanes[0].is_tolerant = false;
        let (was, plan) = (all_violations(&problem, &problem.current()), repaired(&problem, LATE));
        if plan == problem.current() {
            continue;
        }
        let legs = problem.legs(&plan);
        assert!(route_cost(&problem, LATE, 0, &legs[0]).1, "{plan:?} for {problem:?}");
        for (violation, missing) in all_violations(&problem, &plan) {
            let is_ferry = matches!(violation, Violation::End(..) | Violation::Location(..));
            let is_old = was.get(&violation).is_some_and(|was| missing <= *was);
            assert!(is_ferry || is_old, "{violation:?} in {plan:?} for {problem:?}");
        }
    }
}

/// Returns the cost of a plan if fitting may choose it.
fn fitting_cost(problem: &Problem, was: &BTreeMap<Violation, i64>, plan: &Plan) -> Option<i64> {
    let is_old = |(it, missing): (Violation, i64)| was.get(&it).is_some_and(|was| missing <= *was);
    let leg_costs = problem.flights.iter().zip(plan).flat_map(|(flight, assignment)| {
        let cost = match (flight.owner, assignment) {
            (Some(_), None) => None,
            (None, None) => Some(100),
            (_, Some(it)) if it.delays.iter().any(|delay| *delay != 0) => None,
            (owner, Some(it)) => Some(i64::from(owner.is_some_and(|owner| owner != it.airplane))),
        };
        flight.legs.iter().map(move |_| cost)
    });
    leg_costs.sum::<Option<i64>>().filter(|_| all_violations(problem, plan).into_iter().all(is_old))
}

#[test]
fn fitting_harms_nothing_and_misses_no_flight_that_fits_as_it_is() {
    let mut assigned = 0;
    for problem in problems(1000, 9) {
        let was = all_violations(&problem, &problem.current());
        let in_parts = fit(&problem, 15, &|| false).unwrap();
        assert!(fitting_cost(&problem, &was, &in_parts).is_some(), "{in_parts:?} for {problem:?}");
        let plan = fit(&problem, usize::MAX, &|| false).unwrap();
        let cost = fitting_cost(&problem, &was, &plan);
        assert!(cost.is_some(), "{plan:?} for {problem:?}");
        assigned += usize::from(plan != problem.current());
        for (at, flight) in problem.flights.iter().enumerate().filter(|it| it.1.owner.is_none()) {
            for airplane in (0..3).filter(|it| problem.airplanes[*it].before.is_some()) {
                let mut simple = problem.current();
                simple[at] = Some(Assignment { airplane, delays: vec![0; flight.legs.len()] });
                let simple = fitting_cost(&problem, &was, &simple);
                assert!(simple.is_none() || cost <= simple, "{plan:?} for {problem:?}");
            }
        }
    }
    assert!(assigned > 100, "only {assigned} plans assign a flight");
}

fn hop(departure: i64, from: u16, to: u16) -> Leg {
    Leg {
        id: 0,
        departure,
        arrival: departure + 10,
        from,
        to,
        minimum: 0,
        onward: None,
        worth: 100,
    }
}

fn airplanes_of(plan: &Plan) -> Vec<Option<usize>> {
    plan.iter().map(|it| it.as_ref().map(|it| it.airplane)).collect()
}

#[test]
fn pinned_flight_leaves_its_owner_only_to_avoid_a_violation() {
    let pinned = Flight { is_pinned: true, ..flight_of(vec![hop(0, 0, 1)], Some(0)) };
    let longer = flight_of(vec![hop(1, 0, 1), hop(11, 1, 2)], None);
    let mut problem = problem_of(vec![Airplane::default()], vec![pinned, longer]);
    assert_eq!(airplanes_of(&repaired(&problem, ON_TIME)), [Some(0), None]);
    problem.airplanes[0].periods.push(Period { starts: 0, ends: 5, airport: None });
    problem.airplanes.push(Airplane::default());
    assert_eq!(airplanes_of(&repaired(&problem, ON_TIME)), [None, Some(1)]);
    assert_eq!(repair(&problem, ON_TIME, &|| true), None);
    problem.airplanes.push(Airplane::default());
    assert!(airplanes_of(&repaired(&problem, ON_TIME)).iter().all(|it| *it > Some(0)));
}

#[test]
fn delay_does_not_pass_the_next_leg_of_its_flight() {
    let periods = vec![Period { starts: 0, ends: 5, airport: None }];
    let airplanes = vec![Airplane { periods, ..Airplane::default() }];
    let mut problem = problem_of(airplanes, vec![flight_of(vec![hop(0, 0, 1)], Some(0))]);
    for (continues_at, airplane) in [(15, Some(0)), (14, None)] {
        problem.flights[0].continues_at = Some(continues_at);
        assert_eq!(airplanes_of(&repaired(&problem, LATE)), [airplane]);
    }
}

#[test]
fn only_fitting_leads_an_airplane_to_its_first_leg() {
    let legs = [(hop(0, 3, 2), None), (hop(10, 2, 0), None), (hop(30, 0, 1), Some(0))];
    let flights = legs.map(|(leg, owner)| flight_of(vec![leg], owner));
    let problem = problem_of(vec![Airplane::default()], flights.to_vec());
    assert_eq!(repaired(&problem, ON_TIME), problem.current());
    assert_eq!(airplanes_of(&fit(&problem, 100, &|| false).unwrap()), [Some(0); 3]);
}

#[test]
fn checks_after_a_part_do_not_keep_an_airplane_idle() {
    let shuttle = (0..40_u16).map(|at| hop(20 * i64::from(at), at % 2, 1 - at % 2));
    let flights: Vec<_> = shuttle.map(|leg| flight_of(vec![leg], None)).collect();
    let check = |starts, airport| Period { starts, ends: starts + 5, airport: Some(airport) };
    let assigned = |before, first_check: Period| {
        let periods = vec![first_check, check(410, 1), check(630, 0)];
        let airplanes = vec![Airplane { before, periods, ..Airplane::default() }];
        let plan = fit(&problem_of(airplanes, flights.clone()), 8, &|| false).unwrap();
        plan.iter().flatten().count()
    };

    assert_eq!(assigned(None, check(30, 0)), 40);
    assert_eq!(assigned(Some(hop(-20, 1, 0)), check(30, 0)), 40);

    // No flight reaches airport 2. Missing that check is tolerated only after the same leg as before.
    assert_eq!(assigned(Some(hop(-20, 1, 0)), check(30, 2)), 38);
    assert_eq!(assigned(None, check(30, 2)), 0);
}

#[test]
fn missed_future_check_needs_a_ferry_flight_each_way_outside_other_periods() {
    let period = |starts, ends, airport| Period { starts, ends, airport };
    let periods = vec![period(-8, -4, Some(1)), period(0, 20, None), period(30, 40, Some(2))];
    let (before, after) = (Some(hop(-20, 1, 0)), Some(hop(60, 0, 1)));
    let problem =
        problem_of(vec![Airplane { before, after, periods, ..Airplane::default() }], vec![]);
    let ferry = |from, to, free @ (departure, _): (i64, i64)| Ferry {
        airplane: 0,
        from,
        to,
        free,
        departure,
        arrival: departure + 10,
    };
    let times = FerryTimes { block_time: &|_, _, _| 10, minimums: vec![] };
    let ferries = plan_ferries(&problem, LATE, &times, &mut vec![]).flights;
    assert_eq!(ferries, [ferry(0, 2, (20, 30)), ferry(2, 0, (40, 60))]);
}

#[test]
fn ferry_flights_can_be_flown_and_only_reported_breaks_remain() {
    const BLOCK_TIME: i64 = 3;
    let (options, mut flown) = (Options { ferry_cost: 50, ..LATE }, 0);
    for problem in problems(500, 9) {
        let times = FerryTimes { block_time: &|_, _, _| BLOCK_TIME, minimums: vec![] };
        let mut plan = repaired(&problem, options);
        let ferries = plan_ferries(&problem, options, &times, &mut plan);
        for (index, mut legs) in problem.legs(&plan).into_iter().enumerate() {
            let (airplane, was) = (&problem.airplanes[index], violations(&problem, index, &legs));
            for ferry in ferries.flights.iter().filter(|it| it.airplane == index) {
                let model =
                    Leg { id: 100 + flown, arrival: BLOCK_TIME, ..hop(0, ferry.from, ferry.to) };
                let departure = ferry.free.1 - ready(airplane, &model);
                assert!(ferry.free.0 <= departure, "{ferry:?} for {problem:?}");
                legs.push(Leg { departure, arrival: departure + BLOCK_TIME, ..model });
                flown += 1;
            }
            legs.sort_by_key(|leg| leg.departure);
            let mut missed = ferries.unreachable.iter().filter(|it| it.airplane == index);
            let misses_leg = missed.any(|it| !it.is_check);
            for violation in violations(&problem, index, &legs).into_keys() {
                let is_expected = match violation {
                    Violation::Break(..) | Violation::End(..) => misses_leg,
                    Violation::Short(..) | Violation::Overlap(..) => was.contains_key(&violation),
                    Violation::Location(_, at, _) => {
                        let Period { starts, ends, .. } = airplane.periods[at];
                        ends <= 0
                            || ferries.unreachable.iter().any(|it| {
                                it.airplane == index && (it.due == starts || !it.is_check)
                            })
                    }
                };
                assert!(is_expected, "{violation:?} with {ferries:?} in {plan:?} for {problem:?}");
            }
        }
    }
    assert!(flown > 200, "only {flown} ferry flights");
}

/// The solver asks whether to stop once for each path of a flow, and once for each round of a search.
#[test]
fn round_trips_that_cannot_fit_cost_a_few_steps_per_part() {
    const AIRPLANES: u16 = 6;
    let steps = |days: i64| {
        let mut flights = Vec::new();
        for (day, trip) in (0..days).flat_map(|day| (0..=AIRPLANES).map(move |trip| (day, trip))) {
            let owner = (trip < AIRPLANES).then_some(usize::from(trip));
            let legs = [hop(100 * day, 0, trip + 1), hop(100 * day + 20, trip + 1, 0)];
            flights.extend(legs.map(|leg| flight_of(vec![leg], owner)));
        }
        flights.sort_by_key(|flight| flight.legs[0].departure);
        let problem = problem_of(vec![Airplane::default(); AIRPLANES.into()], flights);

        let steps = std::cell::Cell::new(0);
        let count = || {
            steps.set(steps.get() + 1);
            false
        };
        assert_eq!(fit(&problem, 1000, &count), Some(problem.current()));
        steps.get()
    };

    for days in [20, 200] {
        assert!(steps(days) <= days, "{} steps for {days} days", steps(days));
    }
}
