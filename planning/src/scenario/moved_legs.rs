//! Joins a leg that one side has moved or renumbered with the leg that the other side has imported at its new place.
//!
//! An import takes over such a leg, but cannot see the other side's. As in an import, the move counts as a deletion at
//! the old place and an insertion at the new one. Both sides have then added the leg, and it gets the plan's id.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{Leg, LegId, RowKey, RowState, ScenarioEntry};
use rotabase_projection::history::Subject;
use rotabase_projection::{LegRow, ScenarioRow, Snapshot};
use rotabase_ssim::has_id_of_its_day;
use rotabase_values::error::Result;

use super::rows::{entry_in, leg_in, past_states, planned_legs};
use super::{Edits, renumbered_legs, target};
use crate::undo::Limits;
use crate::undo::fields::Tolerance;
use crate::undo::filing::renumbered;

/// Adds the edits that join legs to the earlier `edits` of the sorted `entries`. Returns the plan's leg for each id that
/// no longer has an entry.
pub(super) fn join(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    entries: &[ScenarioEntry],
    edits: &mut Edits,
    limits: &Limits,
) -> Result<BTreeMap<LegId, Leg>> {
    let mut ids = BTreeMap::new();
    let mut joined = BTreeSet::new();
    for (entry, planned) in candidates(plan, scenario, entries, edits, limits)? {
        limits.check()?;
        let key = RowKey::Leg(planned.id);
        let RowKey::Leg(id) = entry.key else { continue };
        if edits.contains_key(&key) || joined.contains(&id) {
            continue;
        }

        let now = plan.leg(id)?.map(|row| RowState::Leg(row.rotation(), Box::new(row.leg)));
        let Ok(Some(RowState::Leg(rotation, leg))) = target(entry, now.as_ref(), Tolerance::Merge)
        else {
            continue;
        };
        let has_arrived = leg_in(now.as_ref()).is_some_and(|it| it.has_flight_and_day_of(&leg));
        if has_arrived
            || leg.designator != planned.designator
            || renumbered_legs::is_in_conflict(plan, entries, entry, now.as_ref())?
        {
            continue;
        }

        let after = Some(RowState::Leg(rotation, Box::new(renumbered(&leg, &planned))));
        edits.insert(key, Some(ScenarioEntry { key, before: None, after }));
        ids.extend(now.is_none().then_some((id, planned)));
        let deletion = ScenarioEntry { key: entry.key, before: now, after: None };
        edits.insert(entry.key, Some(deletion).filter(ScenarioEntry::is_change));
        joined.insert(id);
    }
    Ok(ids)
}

/// Pairs each entry that moves a leg with the plan's imported legs of its designator, and each entry that imports a leg
/// with the plan's moved legs. A leg that was there at the scenario's latest write is an intended duplicate.
fn candidates<'e>(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    entries: &'e [ScenarioEntry],
    edits: &Edits,
    limits: &Limits,
) -> Result<Vec<(&'e ScenarioEntry, Leg)>> {
    if plan.feed().is_none() {
        return Ok(Vec::new());
    }
    let mut arrivals: BTreeMap<_, Vec<&ScenarioEntry>> = BTreeMap::new();
    for entry in entries {
        let Some(leg) = leg_in(entry.after.as_ref()) else { continue };
        let before = leg_in(entry.before.as_ref());
        if before.map_or_else(|| has_id_of_its_day(leg), |it| !it.has_flight_and_day_of(leg)) {
            arrivals.entry(leg.designator).or_default().push(entry);
        }
    }

    let designators: Vec<_> = arrivals.keys().copied().collect();
    let mut rows = planned_legs(plan, &designators, limits)?;
    rows.retain(|row| {
        let key = RowKey::Leg(row.leg.id);
        !edits.contains_key(&key) && entry_in(entries, key).is_none()
    });
    let subjects = rows.iter().map(|row| Subject::Leg(row.leg.id));
    let then = past_states(plan, subjects, scenario.changed_at, limits.cancel())?;

    let mut pairs = Vec::new();
    for LegRow { leg, .. } in rows {
        let earlier = then.get(&Subject::Leg(leg.id)).and_then(|it| it.row(RowKey::Leg(leg.id)));
        let fits = |entry: &&&ScenarioEntry| match leg_in(earlier.as_ref()) {
            None => entry.before.is_some() && has_id_of_its_day(&leg),
            Some(earlier) => entry.before.is_none() && !earlier.has_flight_and_day_of(&leg),
        };
        pairs.extend(arrivals[&leg.designator].iter().filter(fits).map(|entry| (*entry, leg)));
    }
    Ok(pairs)
}
