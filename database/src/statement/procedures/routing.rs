//! `CALL apply_fix(fix)` and `CALL repair_routing(from_time, to_time, aircraft_types)`.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{AircraftType, UtcTime};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::Cancel;
use rotabase_queries::planning::{Fix, Repair, Repaired, Rerouting, repair};
use rotabase_queries::types::Datum;

use super::{EXPLANATIONS_MAX, PLANNED_LEGS, parse_code, rotation_ids};
use crate::state::session::outcome::{FixOutcome, Listed, Outcome, RepairOutcome, count};
use crate::transaction::Access;
use crate::transaction::computed::{Computation, ComputedChange};

/// Applies a result of `suggest_fixes`.
pub(super) fn apply_fix(
    access: &Access,
    arguments: &[Datum],
    cancel: Cancel,
) -> Result<ComputedChange> {
    let fix = match arguments {
        [Datum::Jsonb(fix)] => Fix::parse(&fix.to_string())?,
        _ => {
            return Err(SqlError::new(
                SqlState::NULL_VALUE_NOT_ALLOWED,
                "apply_fix requires a fix",
            ));
        }
    };
    let new_id = rotation_ids(access);
    Ok(ComputedChange::new(PLANNED_LEGS, move |snapshot, _| {
        let rerouting = fix.apply(snapshot, &cancel, &mut &new_id)?;
        let [moved, delayed, opened] = fix.counts().map(count);
        Ok(computation(rerouting, Outcome::Fix(FixOutcome { moved, delayed, opened })))
    }))
}

/// Reassigns the legs in a window at the lowest cost.
pub(super) fn repair_routing(
    access: &Access,
    arguments: &[Datum],
    cancel: Cancel,
) -> Result<ComputedChange> {
    let (wanted, new_id) = (repair_of(arguments)?, rotation_ids(access));
    Ok(ComputedChange::new(PLANNED_LEGS, move |snapshot, _| {
        let repaired = repair(snapshot, &wanted, &cancel, &mut &new_id)?;
        let outcome = Outcome::Repair(outcome(&repaired));
        Ok(computation(repaired.rerouting, outcome))
    }))
}

fn computation(Rerouting { commands, depends_on }: Rerouting, outcome: Outcome) -> Computation {
    Computation { commands, depends_on, notices: vec![outcome.into()] }
}

fn repair_of(arguments: &[Datum]) -> Result<Repair> {
    let [Datum::TimestampTz(from), Datum::TimestampTz(to), optional @ ..] = arguments else {
        let message = "repair_routing requires the start and the end of a window";
        return Err(SqlError::new(SqlState::NULL_VALUE_NOT_ALLOWED, message));
    };
    let (from, to) = (UtcTime(*from), UtcTime(*to));
    if from >= to {
        return Err(SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            "the window to repair is empty",
        )
        .with_detail(format!("The window starts at {from} and ends at {to}."))
        .with_hint("Pass a to_time that is after from_time."));
    }
    let aircraft_types = match optional {
        [Datum::Array(types)] => Some(aircraft_types(&types.elements)?),
        _ => None,
    };
    Ok(Repair { from, to, aircraft_types })
}

fn aircraft_types(codes: &[Datum]) -> Result<BTreeSet<AircraftType>> {
    let invalid = || {
        SqlError::new(
            SqlState::INVALID_PARAMETER_VALUE,
            "aircraft_types must not be empty or contain null",
        )
        .with_hint("Omit the argument to repair all types.")
    };
    let parse =
        |code: &Datum| if let Datum::Text(code) = code { parse_code(code) } else { Err(invalid()) };
    if codes.is_empty() { Err(invalid()) } else { codes.iter().map(parse).collect() }
}

fn outcome(repaired: &Repaired) -> RepairOutcome {
    let opened = repaired.opened.iter().map(|leg| leg.label().to_string());
    RepairOutcome {
        moved: count(repaired.moved),
        opened: Listed::first(EXPLANATIONS_MAX, opened),
        assigned: count(repaired.assigned),
        still_open: count(repaired.left_open),
        remaining: Listed::first(EXPLANATIONS_MAX, repaired.remaining.iter().cloned()),
        skipped_airplanes: repaired.skipped.iter().map(ToString::to_string).collect(),
        unknown_types: repaired.unknown_types.iter().map(ToString::to_string).collect(),
    }
}
