//! `CALL plan_season(from_time, to_time, aircraft_types, replan, ferry_cost, keep)`.

use std::sync::Arc;

use rotabase_engine::schedule::{AggregateId, ChildRow, Leg, LegId, Registration};
use rotabase_planning::season::{
    self, AddedFerry, AirplaneHours, SeasonLegs, SeasonOptions, SeasonReport, Shortage, reason,
};
use rotabase_planning::{BrokenLink, LinkObstacle, Restrictions};
use rotabase_queries::error::{Result, error};
use rotabase_queries::projection::{Period, Snapshot};
use rotabase_queries::types::Datum;
use rotabase_queries::types::wording::counted;
use rotabase_sheets::tables::POSITION_DESCRIPTION;

use super::chain::links;
use super::restrictions::{cautions, first_cautions};
use super::routing::{assumed_position, computation, ferry_cost, window};
use super::{EXPLANATIONS_MAX, PLANNED_LEGS, rotation_ids};
use crate::context::notices::TypedNotice;
use crate::context::outcome::{
    LeftLegs, Links, Listed, Outcome, PlannedAirplane, PlannedFerry, Remedies, SeasonCheck,
    SeasonLeg, SeasonOutcome, StrandedAirplane, count, minutes,
};
use crate::transaction::StatementContext;
use crate::transaction::computed::ComputedChange;

const ENTRIES_MAX: usize = SeasonOutcome::ENTRIES_MAX;

/// The number of separate cautions for banned fleets, and that for overlapping checks. With all other cautions, the
/// queue of notices must still have space for the call's result.
const CAUSES_MAX: usize = 5;

/// The number of opened legs, checks and airplanes that an outcome lists for a preview.
const PREVIEW_ENTRIES_MAX: usize = 1000;

/// Assigns the legs without an airplane to the airplanes of their type.
pub(super) fn plan_season(
    context: &StatementContext,
    procedure: &str,
    arguments: &[Datum],
    restrictions: Restrictions,
) -> Result<ComputedChange> {
    let mut arguments = arguments.to_vec();
    arguments.resize(5, Datum::Null);
    let replan = matches!(arguments[3], Datum::Bool(true));
    if replan && arguments[0].is_null() {
        return Err(error!(INVALID_PARAMETER_VALUE, "replan requires from_time")
            .with_detail("Without a start, the call would also move legs that have been flown.")
            .with_hint(
                "Pass the first departure that may change, such as from_time => now(). \
                 To replan the past too, pass '-infinity'.",
            ));
    }

    for (time, unbounded) in arguments.iter_mut().zip([i64::MIN, i64::MAX]) {
        if matches!(time, Datum::Null) {
            *time = Datum::TimestampTz(unbounded);
        }
    }
    let (window, new_id) = (window(procedure, "plan", &arguments)?, rotation_ids(context));
    let hint = "A leg without an airplane costs 100. Pass 40 to allow two ferry flights that \
                give one more leg an airplane.";
    let options = SeasonOptions { replan, ferry_cost: ferry_cost(arguments.get(4), hint)? };

    let config = &context.database.shared().config;
    let (clock, random) = (Arc::clone(&config.clock), Arc::clone(&config.random));
    let new_leg_id = move || LegId(random.uuid_v7(clock.now_microseconds()));

    Ok(ComputedChange::new(PLANNED_LEGS, move |snapshot, limits| {
        restrictions.check_keep(snapshot)?;
        let legs = SeasonLegs::read(snapshot, &window, options, &restrictions, limits)?;
        let (rerouting, report) =
            season::plan_season(snapshot, &legs, limits, &new_id, &new_leg_id)?;

        let former =
            report.former_airplanes.iter().map(|(at, it)| (legs.all()[*at], it.registration));
        let taken: Vec<_> = former.filter(|(leg, _)| restrictions.keeps(leg)).collect();
        let mut cautions = cautions(snapshot, &restrictions, &taken)?;
        cautions.extend(ferry_cautions(&report));
        cautions.extend(ban_cautions(&report));
        cautions.extend(fleet_ban_cautions(&report));
        cautions.extend(overlap_cautions(&report));

        let mut outcome = outcome(legs.all(), options, &report);
        for (check, period) in outcome.parking_checks.items.iter_mut().zip(&report.parked.checks) {
            check.is_position = is_position(snapshot, period)?;
        }
        Ok(computation(rerouting, cautions, Outcome::Season(Box::new(outcome))))
    }))
}

fn ferry_cautions(report: &SeasonReport) -> Vec<TypedNotice> {
    let describe = |(own, replacement): &(Leg, Option<Leg>)| {
        let beside = replacement.map(|it| format!(" beside its replacement {}", it.label()));
        let (own, beside) = (own.label(), beside.unwrap_or_default());
        format!("ferry flight {own} has no airplane, but stays in exports{beside}")
    };
    first_cautions(
        ENTRIES_MAX,
        report.unflown_ferries.iter().map(describe).collect(),
        "further ferry flights have no airplane, but stay in exports",
        "Planning never deletes a leg that you entered or edited. \
         Delete it, or retime it and plan again.",
    )
}

fn ban_cautions(report: &SeasonReport) -> Vec<TypedNotice> {
    let messages = report.parked.banned.iter().map(|(airplane, airport)| {
        format!("airplane {airplane} cannot leave {airport}, because it is banned from there")
    });
    first_cautions(
        ENTRIES_MAX,
        messages.collect(),
        "further airplanes cannot leave airports from which they are banned",
        "Assign it a departure to an airport that it may use, \
         or remove the ban from planning_closures.",
    )
}

fn fleet_ban_cautions(report: &SeasonReport) -> Vec<TypedNotice> {
    let messages = report.banned_fleets.iter().map(|((aircraft_type, airport), legs)| {
        let legs = counted(*legs, "leg", "legs");
        format!(
            "all airplanes of type {aircraft_type} are banned from {airport}, \
             which leaves {legs} unassigned"
        )
    });
    first_cautions(
        CAUSES_MAX,
        messages.collect(),
        "further airports ban all airplanes of a type",
        "A row of planning_closures with null times is a ban, and one with a null registration \
         bans every airplane of its type. Correct the row, or change the type of the legs.",
    )
}

fn overlap_cautions(report: &SeasonReport) -> Vec<TypedNotice> {
    let place = |check: &Period| {
        let airport = check.airport.map_or_default(|code| code.to_string());
        format!("in {airport} at {}", check.starts())
    };
    let messages = report.remaining.displaced_checks.iter().map(|(missed, longer)| {
        let (airplane, missed, longer) = (missed.registration, place(missed), place(longer));
        format!(
            "airplane {airplane} misses its check {missed}, which overlaps a longer one {longer}"
        )
    });
    first_cautions(
        CAUSES_MAX,
        messages.collect(),
        "further missed checks overlap longer ones",
        "Delete the shorter maintenance period, or give both the same airport.",
    )
}

/// Returns whether a period only records where a fleet list has placed its airplane.
fn is_position(snapshot: &Snapshot, period: &Period) -> Result<bool> {
    let children = snapshot.children(AggregateId::Airplane(period.registration))?;
    Ok(children.rows().any(|row| match row {
        ChildRow::Period(it) => {
            it.id == period.id && it.description.as_deref() == Some(POSITION_DESCRIPTION)
        }
        ChildRow::Rule(_) => false,
    }))
}

fn outcome(legs: &[Leg], options: SeasonOptions, report: &SeasonReport) -> SeasonOutcome {
    let label = |at: &usize| {
        let designator = legs[*at].designator;
        format!("{designator} {}", designator.day_of_origin)
    };
    let leg = |at: &usize| {
        season_leg(&legs[*at], report.former_airplanes.get(at).map(|it| it.registration))
    };
    let left_by_reason = report.left.iter().map(|(shortage, left)| LeftLegs {
        reason: reason(*shortage).to_owned(),
        legs: listed(left, label),
        flights: listed(left, leg),
    });
    let idle: Vec<_> = report.airplanes.iter().filter(|it| it.legs == 0).collect();
    let stranded = report.parked.stranded.iter().map(|(registration, leg)| StrandedAirplane {
        registration: registration.to_string(),
        airport: leg.arrival_airport.to_string(),
        since: leg.block.arrival().to_string(),
    });
    let is_left_from = |shortage| report.left.range(shortage..).next().is_some();
    let has_violations = report.remaining.of_routes > 0;
    let is_grounded = !report.unreachable_periods.is_empty() || !report.parked.checks.is_empty();

    SeasonOutcome {
        assigned: count(report.assigned),
        left: count(report.left.values().map(Vec::len).sum()),
        pinned_legs: count(report.pinned_legs),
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
        unknown_types: report.unknown_types.iter().map(ToString::to_string).collect(),
        airplanes: report.airplanes.iter().map(planned_airplane).collect(),
        replan: options.replan,
        allows_ferries: options.ferry_cost.is_some(),
        moved: count(report.moved),
        opened: Listed::first(PREVIEW_ENTRIES_MAX, report.opened.iter().map(leg)),
        added_ferries: Listed::first(EXPLANATIONS_MAX, report.added_ferries.iter().map(ferry)),
        deleted_ferries: Listed::first(EXPLANATIONS_MAX, report.deleted_ferries.iter().map(leg)),
        ferry_minutes: report.added_ferries.iter().map(|it| block_minutes(&it.leg)).sum(),
        grounded_legs: listed(&report.remaining.grounded_legs, |(registration, leg)| {
            season_leg(leg, Some(*registration))
        }),
        missed_checks: checks(&report.remaining.missed_checks),
        parking_checks: checks(&report.parked.checks),
        stranded_airplanes: Listed::first(PREVIEW_ENTRIES_MAX, stranded),
        remaining_violations: count(report.remaining.violations),
        ban_breaches: count(report.remaining.ban_breaches),
        taken_from_other_types: count(report.taken_from_other_types),
        remedies: Remedies {
            moves: has_violations
                || report.remaining.ban_breaches > 0
                || (report.had_assigned_legs && is_left_from(Shortage::AllBusy)),
            ferries: has_violations || is_grounded || is_left_from(Shortage::NoneAtAirport),
        },
    }
}

fn season_leg(leg: &Leg, registration: Option<Registration>) -> SeasonLeg {
    let Leg { designator, arrival_airport, block, .. } = leg;
    SeasonLeg {
        flight: AggregateId::Flight(designator.flight).to_string(),
        day_of_origin: designator.day_of_origin.to_string(),
        from: designator.departure_airport.to_string(),
        to: arrival_airport.to_string(),
        departure: block.departure().to_string(),
        registration: registration.map(|it| it.to_string()),
    }
}

fn ferry(AddedFerry { leg, registration, is_estimated, .. }: &AddedFerry) -> PlannedFerry {
    PlannedFerry {
        flight: leg.flight().to_string(),
        registration: registration.to_string(),
        from: leg.designator.departure_airport.to_string(),
        to: leg.arrival_airport.to_string(),
        departure: leg.block.departure().to_string(),
        block_minutes: block_minutes(leg),
        estimated: *is_estimated,
    }
}

fn block_minutes(leg: &Leg) -> u64 {
    minutes(leg.block.arrival().0.saturating_sub(leg.block.departure().0))
}

fn checks(periods: &[Period]) -> Listed<SeasonCheck> {
    let check = |period: &Period| SeasonCheck {
        registration: period.registration.to_string(),
        airport: period.airport.map_or_default(|code| code.to_string()),
        starts: period.starts().to_string(),
        is_position: false,
    };
    Listed::first(PREVIEW_ENTRIES_MAX, periods.iter().map(check))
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
    let airport = period.airport.map_or_default(|code| format!(" in {code}"));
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
