//! `CALL apply_fix`, `CALL repair_routing` and `CALL fit_open_legs`. An optional argument that is null has its default.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{AirportCode, Registration, UtcTime};
use rotabase_planning::{
    Closure, FERRY_COST_DEFAULT, FerryFlight, Fix, REPAIR_DELAY_MAX, Repair, Repaired, Rerouting,
    Restrictions, RoutingChanges, RoutingWindow, Unreachable, fit, repair, unknown_airplane,
};
use rotabase_queries::error::{Result, SqlError, SqlState, bail, invalid};
use rotabase_queries::exec::Cancel;
use rotabase_queries::types::compare::span;
use rotabase_queries::types::{Datum, PgType};

use super::restrictions::cautions;
use super::{EXPLANATIONS_MAX, PLANNED_LEGS, parse_code, rotation_ids};
use crate::context::notices::TypedNotice;
use crate::context::outcome::{
    AssumedPosition, FitOutcome, FixOutcome, IdleAirplane, Listed, NeededFerryFlight, Outcome,
    RepairOutcome, ShiftedLeg, UnreachableAirport, count, minutes,
};
use crate::node::sqlstate;
use crate::transaction::StatementContext;
use crate::transaction::computed::{Computation, ComputedChange};

/// Applies a result of `suggest_fixes`.
pub(super) fn apply_fix(
    context: &StatementContext,
    arguments: &[Datum],
    closures: Vec<Closure>,
    cancel: Cancel,
) -> Result<ComputedChange> {
    let fix = match arguments {
        [Datum::Jsonb(fix)] => Fix::parse(&fix.tree().to_string())?,
        _ => bail!(NULL_VALUE_NOT_ALLOWED, "apply_fix requires a fix"),
    };
    let new_id = rotation_ids(context);
    Ok(ComputedChange::new(PLANNED_LEGS, move |snapshot, _| {
        let rerouting = fix.apply(snapshot, &closures, &cancel, &mut &new_id)?;
        let [moved, delayed, opened] = fix.counts().map(count);
        Ok(computation(rerouting, Vec::new(), Outcome::Fix(FixOutcome { moved, delayed, opened })))
    }))
}

/// Reassigns and delays the legs in a window at the lowest cost.
pub(super) fn repair_routing(
    context: &StatementContext,
    procedure: &str,
    arguments: &[Datum],
    restrictions: Restrictions,
    cancel: Cancel,
) -> Result<ComputedChange> {
    let hint = "A leg that loses its airplane costs 100. With 500, a ferry flight costs as much \
                as five such legs.";
    let wanted = Repair {
        window: window(procedure, "repair", arguments)?,
        max_delay: max_delay(arguments.get(3))?,
        registrations: codes("registrations", arguments.get(4), registration)?,
        ferry_cost: ferry_cost(arguments.get(5), hint)?.unwrap_or(FERRY_COST_DEFAULT),
    };
    let new_id = rotation_ids(context);
    Ok(ComputedChange::new(PLANNED_LEGS, move |snapshot, _| {
        restrictions.check_keep(snapshot)?;
        let (rerouting, repaired) =
            repair(snapshot, &wanted, &restrictions, &cancel, &mut &new_id)?;
        let cautions = cautions(snapshot, &restrictions, &repaired.changes.taken_kept_legs)?;
        Ok(computation(rerouting, cautions, Outcome::Repair(repair_outcome(&wanted, repaired))))
    }))
}

/// Assigns the open legs in a window, without harm to other legs.
pub(super) fn fit_open_legs(
    context: &StatementContext,
    procedure: &str,
    arguments: &[Datum],
    restrictions: Restrictions,
    cancel: Cancel,
) -> Result<ComputedChange> {
    let (window, new_id) = (window(procedure, "fit", arguments)?, rotation_ids(context));
    Ok(ComputedChange::new(PLANNED_LEGS, move |snapshot, _| {
        restrictions.check_keep(snapshot)?;
        let (rerouting, changes) = fit(snapshot, &window, &restrictions, &cancel, &mut &new_id)?;
        let outcome = FitOutcome {
            assigned: count(changes.assigned),
            moved: count(changes.moved),
            still_open: count(changes.left_open),
            pinned_legs: count(changes.pinned_legs),
            skipped_airplanes: changes.skipped.iter().map(ToString::to_string).collect(),
            unknown_types: changes.unknown_types.iter().map(ToString::to_string).collect(),
            assumed_positions: assumed_positions(&changes),
            ban_breaches: count(changes.ban_breaches),
        };
        let cautions = cautions(snapshot, &restrictions, &changes.taken_kept_legs)?;
        Ok(computation(rerouting, cautions, Outcome::Fit(outcome)))
    }))
}

pub(super) fn computation(
    Rerouting { commands, depends_on }: Rerouting,
    cautions: Vec<TypedNotice>,
    outcome: Outcome,
) -> Computation {
    let notices = cautions.into_iter().chain([outcome.into()]).collect();
    Computation { commands, depends_on, notices }
}

fn assumed_positions(changes: &RoutingChanges) -> Vec<AssumedPosition> {
    changes.assumed_positions.iter().map(assumed_position).collect()
}

pub(super) fn assumed_position(
    (airplane, airport): &(Registration, AirportCode),
) -> AssumedPosition {
    AssumedPosition { registration: airplane.to_string(), airport: airport.to_string() }
}

/// Reads the first three arguments of a procedure. Errors describe its work with `verb`.
pub(super) fn window(procedure: &str, verb: &str, arguments: &[Datum]) -> Result<RoutingWindow> {
    let [Datum::TimestampTz(from), Datum::TimestampTz(to), optional @ ..] = arguments else {
        let message = format!("{procedure} requires the start and the end of a window");
        return Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, message)
            .with_detail("The argument from_time or to_time is null.")
            .with_hint("For a window without a start or an end, pass '-infinity' or 'infinity'."));
    };
    let (from, to) = (UtcTime(*from), UtcTime(*to));
    if from >= to {
        return Err(invalid(format!("the window to {verb} is empty"))
            .with_detail(format!("The window starts at {from} and ends at {to}."))
            .with_hint("Pass a to_time that is after from_time."));
    }
    let aircraft_types = codes("aircraft_types", optional.first(), parse_code)?;
    Ok(RoutingWindow { from, to, aircraft_types })
}

/// Parses the elements of an optional array.
fn codes<T: Ord>(
    name: &str,
    argument: Option<&Datum>,
    parse: fn(&str) -> Result<T>,
) -> Result<Option<BTreeSet<T>>> {
    let Some(Datum::Array(array)) = argument else { return Ok(None) };
    let refuse = |detail: &str| {
        invalid(format!("{name} must not be empty or contain null"))
            .with_detail(detail)
            .with_hint("Omit the argument to include all airplanes.")
    };
    if array.elements.is_empty() {
        return Err(refuse("The array has no elements."));
    }
    let element = |code: &Datum| match code {
        Datum::Text(code) => parse(code),
        _ => Err(refuse("An element of the array is null.")),
    };
    array.elements.iter().map(element).collect::<Result<_>>().map(Some)
}

fn registration(text: &str) -> Result<Registration> {
    text.trim().parse().map_err(|_| unknown_airplane(text))
}

fn max_delay(argument: Option<&Datum>) -> Result<i64> {
    let Some(datum @ Datum::Interval(interval)) = argument else { return Ok(0) };
    let microseconds = i64::try_from(span(*interval)).ok();
    microseconds.filter(|it| (0..=REPAIR_DELAY_MAX).contains(it)).ok_or_else(|| {
        invalid("max_delay must be between 0 and 12 hours")
            .with_detail(format!("The argument is {}.", sqlstate::text_of(datum, PgType::Interval)))
            .with_hint("Pass the longest delay that a leg may get, such as '1 hour'.")
    })
}

/// Returns the argument `ferry_cost`, unless it is null. `hint` is for the error about a cost that is not positive.
pub(super) fn ferry_cost(argument: Option<&Datum>, hint: &str) -> Result<Option<i64>> {
    match argument {
        Some(Datum::Int4(cost)) if *cost <= 0 => Err(invalid("ferry_cost must be positive")
            .with_detail(format!("The argument is {cost}."))
            .with_hint(hint)),
        Some(Datum::Int4(cost)) => Ok(Some(i64::from(*cost))),
        _ => Ok(None),
    }
}

fn repair_outcome(wanted: &Repair, repaired: Repaired) -> RepairOutcome {
    let Repaired { changes, ferry_flights, unreachable, remaining, tolerated, .. } = repaired;
    let opened = changes.opened.iter().map(|leg| leg.label().to_string());
    let delayed = changes.delayed.iter();
    let delayed =
        delayed.map(|(leg, by)| ShiftedLeg { label: leg.label().to_string(), microseconds: *by });
    let ferry_flight = |it: &FerryFlight| NeededFerryFlight {
        registration: it.registration.to_string(),
        from: it.from.to_string(),
        to: it.to.to_string(),
        free: Some([it.free_from, it.free_until].map(|time| time.to_string())),
        times: [it.departure, it.arrival].map(|time| time.to_string()),
        estimated: it.is_estimated,
    };
    let unreachable = unreachable.iter().map(|it: &Unreachable| UnreachableAirport {
        registration: it.registration.to_string(),
        from: it.from.to_string(),
        to: it.to.to_string(),
        due: it.due.to_string(),
        is_check: it.is_check,
    });
    let idle_airplanes = repaired.idle_airplanes.iter().map(|it| IdleAirplane {
        registration: it.registration.to_string(),
        airport: it.airport.to_string(),
        leg: it.leg.label().to_string(),
    });

    RepairOutcome {
        moved: count(changes.moved),
        opened: Listed::first(EXPLANATIONS_MAX, opened),
        assigned: count(changes.assigned),
        still_open: count(changes.left_open),
        pinned_legs: count(changes.pinned_legs),
        allows_delays: wanted.max_delay > 0,
        can_raise_max_delay: wanted.max_delay < REPAIR_DELAY_MAX,
        lower_ferry_cost_keeps_legs: repaired.lower_ferry_cost_keeps_legs,
        delayed: Listed::first(EXPLANATIONS_MAX, delayed),
        delay_minutes: minutes(changes.delayed.iter().map(|(_, by)| by).sum()),
        ferry_flights: Listed::first(EXPLANATIONS_MAX, ferry_flights.iter().map(ferry_flight)),
        unreachable: Listed::first(EXPLANATIONS_MAX, unreachable),
        idle_airplanes: Listed::first(EXPLANATIONS_MAX, idle_airplanes),
        remaining: Listed::first(EXPLANATIONS_MAX, remaining.into_iter().map(|(_, detail)| detail)),
        tolerated: count(tolerated),
        skipped_airplanes: changes.skipped.iter().map(ToString::to_string).collect(),
        unknown_types: changes.unknown_types.iter().map(ToString::to_string).collect(),
        assumed_positions: assumed_positions(&changes),
        ban_breaches: count(changes.ban_breaches),
    }
}
