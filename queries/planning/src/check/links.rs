//! Reports the through stops and onward flights that chaining could not keep.

use rotabase_engine::schedule::{AircraftType, Leg, LegId};
use rustc_hash::FxHashSet;

use super::collector::{Collector, ground_time, is_through_stop, route};
use super::onward;
use super::report::FindingKind;
use crate::{BrokenLink, ChainInput, ChainedLegs, LinkObstacle};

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
    let late = onward::check(input, chained, open, found);
    for link in chained.broken.iter().filter(has_open_leg) {
        let (leg, Some(next)) = (&legs[link.leg], link.next_leg.map(|at| &legs[at])) else {
            continue;
        };
        let (is_through, minimum) = (is_through_stop(leg, next), (input.minimum)(leg));
        if !is_through && late.contains(&leg.id) {
            continue;
        }
        // Chaining names only the first obstacle of a link, which need not be its ground time.
        if ground_time(leg, next) < minimum {
            let kind = if is_through { FindingKind::ThroughStop } else { FindingKind::OnwardTurn };
            found.add_short_turn(kind, (leg, next), minimum);
        }
        report_obstacle(leg, next, link.obstacle, found);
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
}

fn report_obstacle(leg: &Leg, next: &Leg, obstacle: LinkObstacle, found: &mut Collector<'_>) {
    let (from, to) = (route(leg), route(next));
    let (kind, message) = match obstacle {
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
        // The caller reports the ground time. The link has a next leg, and all legs are selected.
        LinkObstacle::GroundTime { .. } | LinkObstacle::NoDeparture | LinkObstacle::NotSelected => {
            return;
        }
    };
    found.add(kind, message, leg, Some(next));
}
