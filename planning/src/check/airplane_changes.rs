//! Reports the through stops at which the stored rotations change the airplane.
//!
//! The number of airplanes needed keeps each flight on one airplane. Some airlines use one number for the legs of
//! several airplanes, and then fly their schedule with fewer. That is a habit, so all such stops form one finding.

use rotabase_engine::schedule::{Leg, LegId};
use rotabase_projection::Snapshot;
use rotabase_values::context::Cancel;
use rotabase_values::error::Result;
use rotabase_values::wording::{counted, grouped};
use rustc_hash::FxHashSet;

use super::collector::Collector;
use super::legs::{is_through_stop, line_of};
use super::report::FindingKind;
use super::wording::route;
use crate::{ChainInput, ChainedLegs, FiledLinks, chain_legs};

/// Compares the through stops in `chained` with the rotations of their legs, unless one is `open`.
pub(super) fn check(
    snapshot: &Snapshot,
    input: &ChainInput<'_>,
    chained: &ChainedLegs,
    open: &FxHashSet<LegId>,
    found: &mut Collector<'_>,
    cancel: &Cancel,
) -> Result<()> {
    let mut stops = 0_usize;
    let mut changes: Vec<(&Leg, &Leg)> = Vec::new();
    for (leg, next) in chained.turns(input.legs) {
        if !is_through_stop(leg, next) || (input.filed)(next).changes_airplane {
            continue;
        }

        cancel.check()?;
        stops += 1;
        let is_open = open.contains(&leg.id) || open.contains(&next.id);
        if !is_open && have_different_airplanes(snapshot, leg, next)? {
            changes.push((leg, next));
        }
    }

    changes.sort_by_key(|(leg, _)| (leg.block.departure(), leg.designator));
    let Some(&(leg, next)) = changes.first() else { return Ok(()) };
    let cost = match chained.rotations.len().saturating_sub(airplanes_with(input, &changes)) {
        0 => String::new(),
        saved => format!(", which saves {} of the airplanes needed", grouped(saved)),
    };
    let message = format!(
        "the airplane changes at {} of {}{cost}, first between {} and {}",
        grouped(changes.len()),
        counted(stops, "through stop", "through stops"),
        route(leg),
        route(next)
    );
    for (leg, next) in changes {
        found.add(FindingKind::AirplaneChange, message.clone(), leg, Some(next));
    }
    Ok(())
}

fn have_different_airplanes(snapshot: &Snapshot, leg: &Leg, next: &Leg) -> Result<bool> {
    let rows = snapshot.legs(&[leg.id, next.id])?;
    let rotations: Vec<_> = rows.into_iter().filter_map(|row| row?.rotation()).collect();
    let [one, other] = rotations[..] else { return Ok(false) };
    Ok(one != other && line_of(snapshot, one)? != line_of(snapshot, other)?)
}

/// Returns the number of airplanes that the legs need if the `changes` are allowed.
fn airplanes_with(input: &ChainInput<'_>, changes: &[(&Leg, &Leg)]) -> usize {
    let changed: FxHashSet<LegId> = changes.iter().map(|(_, next)| next.id).collect();
    let filed = |leg: &Leg| {
        let links = (input.filed)(leg);
        FiledLinks {
            changes_airplane: links.changes_airplane || changed.contains(&leg.id),
            ..links
        }
    };
    chain_legs(&ChainInput { filed: &filed, ..*input }).rotations.len()
}
