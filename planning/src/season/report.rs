//! Collects the facts about a planned season that a planner must review.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{
    AircraftType, AirportCode, Leg, POSITIONING, Registration, is_automatic,
};
use rotabase_projection::{AirplaneLegs, AirplaneRow, Period};
use rotabase_solver::season::Shortage;
use rotabase_values::datetime::DAY;

use super::parked::Parked;
use super::remaining::Remaining;
use super::route::{Plan, Route};
use super::selection::Selection;
use crate::block_times::route_of;
use crate::chain::{BrokenLink, LinkObstacle};
use crate::open_legs::needs_planning;

/// The longest time between the departures of a planner's ferry flight and the automatic one that counts as replacing it.
const REPLACEMENT_GAP_MAX: u64 = 3 * DAY.unsigned_abs();

/// The result of [`plan_season`](super::plan_season). Legs are identified by their index in
/// [`SeasonLegs::all`](super::SeasonLegs::all).
#[derive(Clone, Debug, Default)]
pub struct SeasonReport {
    /// The number of legs that get an airplane.
    pub assigned: usize,
    /// The legs that get none, in departure order.
    pub left: BTreeMap<Shortage, Vec<usize>>,
    /// The number of pinned legs in the window that stay on their airplane, in the fleets that leave legs.
    pub pinned_legs: usize,
    /// The number of new rotations.
    pub rotations: usize,
    /// The names of the rotations without an airplane that lose legs.
    pub dissolved: Vec<String>,
    /// The links of the selected legs that the plan lacks.
    pub broken_links: Vec<BrokenLink>,
    /// The airplanes without a known position that get legs, and the airports at which they must start.
    pub assumed_positions: Vec<(Registration, AirportCode)>,
    /// The periods after the last selected arrival that become violations, each with the airplane's last airport.
    pub missed_periods: Vec<(Period, AirportCode)>,
    /// The periods that keep an airplane on the ground because no flights lead to their airport.
    pub unreachable_periods: Vec<Period>,
    /// The airplanes that stay unchanged because their rotations conflict.
    pub skipped: Vec<Registration>,
    /// The aircraft types of the request and of the selected legs that no airplane has.
    pub unknown_types: BTreeSet<AircraftType>,
    /// The airplanes of the selected types, unless no leg is selected.
    pub airplanes: Vec<AirplaneHours>,
    /// The number of legs that change airplanes.
    pub moved: usize,
    /// The number of those that leave another type's airplane for their own type.
    pub taken_from_other_types: usize,
    /// The former airplane of each leg that is moved, opened or deleted.
    pub former_airplanes: BTreeMap<usize, AirplaneRow>,
    /// The legs that lose their airplane, in departure order.
    pub opened: Vec<usize>,
    /// The new ferry flights, starting with the estimated ones.
    pub added_ferries: Vec<AddedFerry>,
    /// The deleted automatic flights, in departure order.
    pub deleted_ferries: Vec<usize>,
    /// The planners' positioning legs that lose their airplane, or that stay open beside an automatic flight on their
    /// route, each with that flight.
    pub unflown_ferries: Vec<(Leg, Option<Leg>)>,
    /// The number of left legs of each aircraft type at each airport from which all airplanes of that type are banned.
    pub banned_fleets: BTreeMap<(AircraftType, AirportCode), usize>,
    /// The violations that remain.
    pub remaining: Remaining,
    /// The causes of airplanes that do not fly.
    pub parked: Parked,
    /// Whether the airplanes had legs in the planned time before.
    pub had_assigned_legs: bool,
}

/// A new automatic flight.
#[derive(Clone, Copy, Debug)]
pub struct AddedFerry {
    /// The leg.
    pub leg: Leg,
    /// Its airplane.
    pub registration: Registration,
    /// Whether no scheduled leg of its type gives the block time of its route.
    pub is_estimated: bool,
}

/// The stored and the new legs of an airplane between the first selected departure and the last selected arrival.
#[derive(Clone, Copy, Debug)]
pub struct AirplaneHours {
    /// The airplane.
    pub airplane: AirplaneRow,
    /// The number of legs.
    pub legs: usize,
    /// Their total block time in microseconds.
    pub block_time: i64,
}

impl SeasonReport {
    pub(super) fn of(selection: &Selection<'_>, plan: &Plan) -> Self {
        let (legs, airplanes) = (selection.legs.all(), selection.airplanes);
        let mut left = plan.left.clone();
        left.retain(|_, left| {
            left.retain(|at| needs_planning(&legs[*at]));
            left.sort_unstable();
            !left.is_empty()
        });

        let mut unknown_types = selection.legs.window.aircraft_types.clone().unwrap_or_default();
        unknown_types.extend(left.values().flatten().filter_map(|at| legs[*at].aircraft_type));
        unknown_types.retain(|ty| airplanes.iter().all(|it| it.aircraft_type != Some(*ty)));
        let mut report = Self {
            broken_links: broken_links(selection, plan),
            left,
            parked: Parked::of(selection, plan),
            deleted_ferries: plan.deleted.clone(),
            unreachable_periods: plan.unreachable.clone(),
            unknown_types,
            ..Self::default()
        };

        report.add_changes(selection, plan);
        report.add_pinned_legs(selection, plan);
        report.add_unflown_ferries(legs, plan);
        report.add_banned_fleets(selection);
        for route in &plan.routes {
            report.had_assigned_legs |= !route.line.inside.is_empty();
            report.airplanes.push(hours(route, selection));
            report.skipped.extend(route.is_skipped.then_some(route.registration()));
            if let Some(first) = route.gained().next().map(|it| &it.leg)
                && !route.line.has_position(first.block.departure())
            {
                let airport = first.designator.departure_airport;
                report.assumed_positions.push((route.registration(), airport));
            }
            report.add_missed_periods(route, selection.time.end);
        }

        report.missed_periods.sort_by_key(|(period, _)| period.starts());
        report
    }

    /// Adds the legs that gain, change or lose their airplane.
    fn add_changes(&mut self, selection: &Selection<'_>, plan: &Plan) {
        for route in &plan.routes {
            self.former_airplanes.extend(route.lost.iter().map(|at| (*at, route.airplane)));
        }
        let left = plan.left.values().flatten().copied();
        self.opened = left.filter(|at| self.former_airplanes.contains_key(at)).collect();
        self.opened.sort_unstable();

        for route in &plan.routes {
            for planned in route.gained() {
                match planned.index.map(|at| self.former_airplanes.get(&at)) {
                    Some(None) => self.assigned += 1,
                    Some(Some(former)) => {
                        self.moved += 1;
                        self.taken_from_other_types +=
                            usize::from(former.aircraft_type != route.airplane.aircraft_type);
                    }
                    None => {
                        let leg = planned.leg;
                        let is_estimated =
                            selection.legs.block_times.scheduled(route_of(&leg)).is_none();
                        let registration = route.registration();
                        self.added_ferries.push(AddedFerry { leg, registration, is_estimated });
                    }
                }
            }
        }
        self.added_ferries
            .sort_by_key(|it| (!it.is_estimated, it.leg.block.departure(), it.registration));
    }

    fn add_pinned_legs(&mut self, selection: &Selection<'_>, plan: &Plan) {
        let season = selection.legs;
        let left = self.left.values().flatten();
        let types: BTreeSet<_> = left.map(|at| season.all()[*at].aircraft_type).collect();
        let routes = plan.routes.iter().filter(|it| types.contains(&it.airplane.aircraft_type));
        let kept = routes.flat_map(|it| &it.legs).filter(|it| it.kept_in.is_some());
        let pinned =
            kept.filter(|it| it.leg.is_pinned && season.window.includes_departure(&it.leg));
        self.pinned_legs = pinned.count();
    }

    fn add_unflown_ferries(&mut self, legs: &[Leg], plan: &Plan) {
        let mut automatic: BTreeMap<_, Vec<&Leg>> = BTreeMap::new();
        let flown = plan.routes.iter().flat_map(|it| &it.legs).map(|it| &it.leg);
        for leg in flown.filter(|leg| is_automatic(leg)) {
            automatic.entry(route_of(leg)).or_default().push(leg);
        }

        for at in self.left.values().flatten() {
            let own = &legs[*at];
            if own.service_type.as_str() != POSITIONING || is_automatic(own) {
                continue;
            }

            let gap = |leg: &Leg| leg.block.departure().0.abs_diff(own.block.departure().0);
            let same_route = automatic.get(&route_of(own)).into_iter().flatten().map(|it| **it);
            let replacement =
                same_route.min_by_key(gap).filter(|it| gap(it) <= REPLACEMENT_GAP_MAX);
            if replacement.is_some() || self.former_airplanes.contains_key(at) {
                self.unflown_ferries.push((*own, replacement));
            }
        }
    }

    fn add_banned_fleets(&mut self, selection: &Selection<'_>) {
        let (season, airplanes) = (selection.legs, selection.airplanes);
        for leg in self.left.values().flatten().map(|at| &season.all()[*at]) {
            let Some(aircraft_type) = leg.aircraft_type else { continue };
            for airport in BTreeSet::from([leg.designator.departure_airport, leg.arrival_airport]) {
                *self.banned_fleets.entry((aircraft_type, airport)).or_default() += 1;
            }
        }

        self.banned_fleets.retain(|(aircraft_type, airport), _| {
            let mut fleet = airplanes.iter().filter(|it| it.aircraft_type == Some(*aircraft_type));
            !self.unknown_types.contains(aircraft_type)
                && fleet.all(|it| season.closures.is_banned(it, *airport))
        });
    }

    /// Adds the periods after the `end` of the season that an airplane misses, and did not miss before.
    fn add_missed_periods(&mut self, route: &Route, end: i64) {
        let stored = AirplaneLegs::new(route.line.legs.clone());
        for period in route.line.periods.iter().filter(|it| it.starts().0 > end) {
            let flown = route.legs.partition_point(|it| it.leg.block.departure() < period.ends());
            if let Some(last) = route.legs[..flown].last()
                && period.airport.is_some_and(|it| it != last.leg.arrival_airport)
                && stored.check(period).is_empty()
            {
                self.missed_periods.push((*period, last.leg.arrival_airport));
            }
        }
    }
}

fn hours(route: &Route, selection: &Selection<'_>) -> AirplaneHours {
    let mut hours = AirplaneHours { airplane: route.airplane, legs: 0, block_time: 0 };
    let blocks = route.legs.iter().map(|it| it.leg.block);
    for block in blocks.filter(|block| selection.time.contains(&block.departure().0)) {
        let block_time = block.arrival().0.saturating_sub(block.departure().0);
        hours.block_time = hours.block_time.saturating_add(block_time);
        hours.legs += 1;
    }
    hours
}

/// The part that a leg plays in a plan.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Status {
    NotSelected,
    Left,
    Planned,
}

/// Returns the links of selected legs that no plan can keep, and those that this plan breaks.
fn broken_links(selection: &Selection<'_>, plan: &Plan) -> Vec<BrokenLink> {
    let season = selection.legs;
    let mut statuses = vec![Status::NotSelected; season.all().len()];
    for leg in plan.left.values().flatten() {
        statuses[*leg] = Status::Left;
    }

    let mut successors = vec![None; statuses.len()];
    for route in &plan.routes {
        route.gained().filter_map(|it| it.index).for_each(|leg| statuses[leg] = Status::Planned);
        let legs: Vec<usize> = route.legs.iter().filter_map(|it| it.index).collect();
        for pair in legs.windows(2) {
            successors[pair[0]] = Some(pair[1]);
        }
    }

    let is_selected = |leg: usize| statuses[leg] != Status::NotSelected;
    let is_flown = |leg: usize| match statuses[leg] {
        Status::NotSelected => season.has_airplane(leg),
        status => status == Status::Planned,
    };
    let mut broken = selection.links.broken.clone();
    for (leg, next) in selection.links.next.iter().enumerate() {
        let Some(next) = next.filter(|next| successors[leg] != Some(*next)) else { continue };
        let has_left_leg = statuses[leg] == Status::Left || statuses[next] == Status::Left;
        let obstacle = match (is_flown(leg), is_flown(next)) {
            (true, true) => LinkObstacle::NeededElsewhere,
            (true, false) | (false, true) if has_left_leg => LinkObstacle::NoAirplane,
            _ => continue,
        };
        let flight = season.all()[next].designator.flight;
        broken.push(BrokenLink { leg, next: flight, next_leg: Some(next), obstacle });
    }

    broken.retain(|link| is_selected(link.leg) || link.next_leg.is_some_and(is_selected));
    broken
}
