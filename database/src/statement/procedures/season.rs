//! `CALL plan_season(from_time, to_time, aircraft_types)`.

use rotabase_engine::schedule::Leg;
use rotabase_queries::error::Result;
use rotabase_queries::planning::season::{self, AirplaneHours, SeasonLegs, SeasonReport, reason};
use rotabase_queries::planning::{BrokenLink, LinkObstacle};
use rotabase_queries::projection::Period;
use rotabase_queries::types::Datum;

use super::chain::links;
use super::routing::{assumed_position, computation, window};
use super::{PLANNED_LEGS, rotation_ids};
use crate::state::session::outcome::{
    LeftLegs, Links, Listed, Outcome, PlannedAirplane, SeasonOutcome, count, minutes,
};
use crate::transaction::StatementContext;
use crate::transaction::computed::ComputedChange;

/// The number of entries in each list of the notice, which keeps it readable.
const ENTRIES_MAX: usize = 10;

/// Assigns the legs without an airplane to the airplanes of their type.
pub(super) fn plan_season(
    context: &StatementContext,
    procedure: &str,
    arguments: &[Datum],
) -> Result<ComputedChange> {
    let mut arguments = arguments.to_vec();
    arguments.resize(3, Datum::Null);
    for (time, unbounded) in arguments.iter_mut().zip([i64::MIN, i64::MAX]) {
        if matches!(time, Datum::Null) {
            *time = Datum::TimestampTz(unbounded);
        }
    }
    let (window, new_id) = (window(procedure, "plan", &arguments)?, rotation_ids(context));

    Ok(ComputedChange::new(PLANNED_LEGS, move |snapshot, limits| {
        let legs = SeasonLegs::read(snapshot, &window, limits)?;
        let (rerouting, report) = season::plan_season(snapshot, &legs, limits, &new_id)?;
        Ok(computation(rerouting, Outcome::Season(Box::new(outcome(legs.all(), &report)))))
    }))
}

fn outcome(legs: &[Leg], report: &SeasonReport) -> SeasonOutcome {
    let label = |at: &usize| {
        let designator = legs[*at].designator;
        format!("{designator} {}", designator.day_of_origin)
    };
    let left_by_reason = report.left.iter().map(|(shortage, left)| LeftLegs {
        reason: reason(*shortage).to_owned(),
        legs: listed(left, label),
    });
    let idle: Vec<_> = report.airplanes.iter().filter(|it| it.legs == 0).collect();

    SeasonOutcome {
        assigned: count(report.assigned),
        left: count(report.left.values().map(Vec::len).sum()),
        rotations: count(report.rotations),
        left_by_reason: left_by_reason.collect(),
        // A line break in a name must not split its line in the notice.
        dissolved_rotations: listed(&report.dissolved, |name| name.replace(char::is_control, " ")),
        broken_links: broken_links(legs, &report.broken_links),
        assumed_positions: listed(&report.assumed_positions, assumed_position),
        missed_periods: listed(&report.missed_periods, |(period, airport)| {
            format!("{}, but ends at {airport}", due(period))
        }),
        unreachable_periods: listed(&report.unreachable_periods, due),
        idle_airplanes: listed(&idle, |it| it.airplane.registration.to_string()),
        skipped_airplanes: listed(&report.skipped, ToString::to_string),
        unregistered_airports: Listed::first(
            ENTRIES_MAX,
            report.unregistered_airports.iter().map(ToString::to_string),
        ),
        unknown_types: report.unknown_types.iter().map(ToString::to_string).collect(),
        airplanes: report.airplanes.iter().map(planned_airplane).collect(),
    }
}

fn listed<T, U>(items: &[T], describe: impl Fn(&T) -> U) -> Listed<U> {
    Listed::first(ENTRIES_MAX, items.iter().map(describe))
}

/// Groups the broken links. The list is short, so it begins with the stops that no passenger can make, and with the
/// other stops of through flights.
fn broken_links(legs: &[Leg], broken: &[BrokenLink]) -> Links {
    let mut by_urgency = [Vec::new(), Vec::new(), Vec::new()];
    for link in broken {
        let leg = &legs[link.leg];
        let next_departure = link.next_leg.map(|next| legs[next].block.departure());
        let ground = next_departure.map_or(0, |it| it.0.saturating_sub(leg.block.arrival().0));
        if ground < 0 {
            let obstacle = LinkObstacle::GroundTime { ground, minimum: 0 };
            by_urgency[0].push(BrokenLink { obstacle, ..*link });
        } else {
            by_urgency[if link.next == leg.designator.flight { 1 } else { 2 }].push(*link);
        }
    }

    let mut series = Listed::default();
    for group in by_urgency.map(|broken| links(legs, &broken).series) {
        series.count += group.count;
        series.items.extend(group.items);
    }
    series.items.truncate(ENTRIES_MAX);
    Links { count: count(broken.len()), series }
}

fn due(period: &Period) -> String {
    let airport = period.airport.map(|code| format!(" in {code}")).unwrap_or_default();
    format!("{} is due{airport} at {}", period.registration, period.starts())
}

fn planned_airplane(hours: &AirplaneHours) -> PlannedAirplane {
    PlannedAirplane {
        registration: hours.airplane.registration.to_string(),
        aircraft_type: hours.airplane.aircraft_type.map(|it| it.to_string()),
        legs: count(hours.legs),
        block_minutes: minutes(hours.block_time),
    }
}
