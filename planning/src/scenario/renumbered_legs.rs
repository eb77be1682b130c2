//! Finds the legs that one side has renumbered and the other side's import has retimed or rerouted.
//!
//! An import matches legs by flight number. If its file swaps or reuses a number, the leg's id passes to another flight,
//! to which the renumbering does not apply. Such a file is indistinguishable from a retiming, so both are conflicts.

use rotabase_engine::schedule::{
    FieldGroup, Filing, Leg, LegField, RowKey, RowState, ScenarioEntry,
};
use rotabase_projection::Snapshot;
use rotabase_values::error::Result;

use super::rows::{entry_in, filing_of, leg_in};
use crate::undo::filing::effective_legs;

/// Returns whether `entry` and the plan's row `now` combine a renumbering with an imported route or time. `entries` are
/// sorted by key, and include that of the leg's former filing if there is one.
pub(super) fn is_in_conflict(
    plan: &Snapshot,
    entries: &[ScenarioEntry],
    entry: &ScenarioEntry,
    now: Option<&RowState>,
) -> Result<bool> {
    let rows = [entry.before.as_ref(), entry.after.as_ref(), now];
    let [Some(base), Some(own), Some(planned)] = rows.map(leg_in) else { return Ok(false) };
    let flight = base.designator.flight;
    let is_renumbered = |leg: &Leg| leg.designator.flight != flight && has_route_of(leg, base);
    let is_rerouted = |leg: &Leg| leg.designator.flight == flight && !has_route_of(leg, base);
    let filed_in = |filing: &Filing| effective_legs(filing).get(&base.id).copied();

    if is_renumbered(own) && is_rerouted(planned) {
        return Ok(filed_in(&plan.filing(flight)?).is_some_and(|it| has_route_of(&it, planned)));
    }
    if !is_renumbered(planned) || !is_rerouted(own) {
        return Ok(false);
    }

    let Some(imported) = entry_in(entries, RowKey::Filing(flight)) else { return Ok(false) };
    Ok(match filed_in(&filing_of(imported.after.as_ref())) {
        Some(filed) => has_route_of(&filed, own),
        // A later import in the scenario has filed the leg under its new number, but has left the entry as it was.
        None => filed_in(&filing_of(imported.before.as_ref())).is_some(),
    })
}

/// Bases each of the sorted `entries` with such a conflict on the plan's designator, route and times, so that applying it
/// sets all of them.
pub(super) fn prevail(plan: &Snapshot, entries: &mut [ScenarioEntry]) -> Result<()> {
    for index in 0..entries.len() {
        let RowKey::Leg(id) = entries[index].key else { continue };
        let Some(planned) = plan.leg(id)?.map(|row| row.leg) else { continue };
        let now = RowState::Leg(None, Box::new(planned));
        if is_in_conflict(plan, entries, &entries[index], Some(&now))?
            && let Some(RowState::Leg(_, base)) = &mut entries[index].before
        {
            let route = LegField::import_units().filter(|it| it.contains(&LegField::DayOfOrigin));
            route.flatten().for_each(|it| it.copy(base, &planned));
        }
    }
    Ok(())
}

/// Returns whether two legs have the same airports and times.
fn has_route_of(leg: &Leg, other: &Leg) -> bool {
    !LegField::of(&[FieldGroup::Movement]).any(|it| it.differs(leg, other))
}
