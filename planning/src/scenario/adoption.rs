//! Gives a leg that a scenario adds the id and the variation of the leg that the plan has since added under the same
//! designator. Both are then one row, which is merged like any other.
//!
//! A planner can also add a duplicate on purpose. Every write to a scenario therefore stores the adopted ids, and only a
//! leg that the plan did not have at the latest write is adopted.
//!
//! A leg that a scenario has imported and then deleted has no entry, and remains only in the scenario's filing. It is
//! adopted too if the plan imports it, and then gets the entry of a deletion.
//!
//! The plan's id wins, because later files know only that one. A leg that the plan adds while a write to the scenario is
//! in flight is not adopted, and puts the entry [in conflict](super::designators).

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{FlightDesignator, Leg, LegId, RowKey, RowState, ScenarioEntry};
use rotabase_projection::history::Subject;
use rotabase_projection::history::state::until;
use rotabase_projection::rows::{Range, ReadRows as _};
use rotabase_projection::{ScenarioRow, Snapshot};
use rotabase_values::error::Result;

use super::edits::is_dropped;
use super::rows::{entry_in, filing_of, past_states, planned_legs};
use super::shared_imports::SharedImports;
use super::{Edits, moved_legs, old_entries};
use crate::undo::Limits;
use crate::undo::filing::{added_legs, is_equivalent, renumbered, with_ids};
use crate::undo::state::State;

/// The entries of a scenario with the adopted ids, and with the base of [shared imports](super::shared_imports).
pub(super) struct Adoption {
    /// The entries, sorted by key.
    pub(super) entries: Vec<ScenarioEntry>,
    /// Their differences from the stored entries.
    pub(super) edits: Edits,
    /// The plan's leg for each replaced id.
    pub(super) ids: BTreeMap<LegId, Leg>,
}

/// Reads the entries of `scenario`, and converts [those of 0.1](old_entries).
pub(super) fn entries(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    limits: &Limits,
) -> Result<Adoption> {
    let mut entries = plan.scenario_entries(scenario.id())?;
    let mut converted = old_entries::converted(plan, scenario, &entries, limits)?;
    if !converted.is_empty() {
        apply_edits(&mut entries, &converted);
    }

    let mut adoption = adopt(plan, scenario, entries, limits)?;
    adoption.edits.append(&mut converted);
    Ok(adoption)
}

/// Like [`entries`], for some stored `entries`, which are sorted by key.
pub(super) fn adopt(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    entries: Vec<ScenarioEntry>,
    limits: &Limits,
) -> Result<Adoption> {
    let Adoption { mut entries, mut edits, mut ids } = adopt_ids(plan, scenario, entries, limits)?;
    let mut imports = SharedImports { plan, scenario, edits: &mut edits, limits };
    for entry in &entries {
        limits.check()?;
        imports.rebase(entry)?;
    }
    apply_edits(&mut entries, &edits);

    ids.extend(moved_legs::join(plan, scenario, &entries, &mut edits, limits)?);
    apply_edits(&mut entries, &edits);
    Ok(Adoption { entries, edits, ids })
}

fn apply_edits(entries: &mut Vec<ScenarioEntry>, edits: &Edits) {
    entries.retain(|entry| !edits.contains_key(&entry.key));
    entries.extend(edits.values().flatten().cloned());
    entries.sort_by_key(|entry| entry.key);
}

fn adopt_ids(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    mut entries: Vec<ScenarioEntry>,
    limits: &Limits,
) -> Result<Adoption> {
    let deleted = deleted_legs(plan, scenario, &entries, limits)?;
    let ids = adopted_ids(plan, scenario, &entries, &deleted, limits)?;
    let mut edits = Edits::new();
    if ids.is_empty() {
        return Ok(Adoption { entries, edits, ids });
    }
    let mut replaced = ids.clone();
    replaced.retain(|id, planned| *id != planned.id);
    for entry in &mut entries {
        limits.check()?;
        match &mut entry.after {
            Some(RowState::Leg(_, leg)) => {
                let Some(planned) = replaced.get(&leg.id) else { continue };
                edits.insert(entry.key, None);
                (entry.key, **leg) = (RowKey::Leg(planned.id), renumbered(leg, planned));
            }
            Some(RowState::Filing(filing)) => {
                let Some(renamed) = with_ids(filing, &replaced) else { continue };
                *filing = renamed;
            }
            _ => continue,
        }
        edits.insert(entry.key, Some(entry.clone()));
    }
    for leg in deleted {
        let Some(planned) = ids.get(&leg.id) else { continue };
        let before = Some(RowState::Leg(None, Box::new(renumbered(&leg, planned))));
        let entry = ScenarioEntry { key: RowKey::Leg(planned.id), before, after: None };
        edits.insert(entry.key, Some(entry));
    }
    Ok(Adoption { entries, edits, ids })
}

fn has_entry(entries: &[ScenarioEntry], leg: &Leg) -> bool {
    entry_in(entries, RowKey::Leg(leg.id)).is_some()
}

/// Returns the legs that both sides have added to a filing, and that the scenario has deleted again.
fn deleted_legs(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    entries: &[ScenarioEntry],
    limits: &Limits,
) -> Result<Vec<Leg>> {
    let mut deleted = Vec::new();
    for entry in entries {
        let RowKey::Filing(flight) = entry.key else { continue };
        limits.check()?;
        let (before, now) = (filing_of(entry.before.as_ref()), plan.filing(flight)?);
        if before == now {
            continue;
        }
        let filed: BTreeMap<_, _> =
            added_legs(&before, &now).iter().map(|leg| (leg.designator, leg.id)).collect();
        let mut added = added_legs(&before, &filing_of(entry.after.as_ref()));
        added.retain(|leg| filed.contains_key(&leg.designator) && !has_entry(entries, leg));

        // An import also leaves no entry for a leg that the plan already had under this id.
        let later = added.iter().map(|leg| {
            let subject = Subject::Leg(leg.id);
            let from = subject.key().uint8(scenario.created_at.0.saturating_add(1));
            Range { from, ..until(subject, Timestamp(u64::MAX)) }
        });
        for (leg, change) in added.iter().zip(plan.firsts(later, |_, _| Ok(()))?) {
            if (filed[&leg.designator] == leg.id || change.is_none())
                && !is_dropped(plan, scenario, RowKey::Leg(leg.id))?
            {
                deleted.push(*leg);
            }
        }
    }
    Ok(deleted)
}

/// Pairs the legs that `entries` add, and then the `deleted` ones, with the plan's new legs, equal ones first.
fn adopted_ids(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    entries: &[ScenarioEntry],
    deleted: &[Leg],
    limits: &Limits,
) -> Result<BTreeMap<LegId, Leg>> {
    let mut added: BTreeMap<FlightDesignator, Vec<&Leg>> = BTreeMap::new();
    for entry in entries {
        if let (None, Some(RowState::Leg(_, leg))) = (&entry.before, &entry.after) {
            added.entry(leg.designator).or_default().push(leg);
        }
    }
    for leg in deleted {
        added.entry(leg.designator).or_insert_with(|| vec![leg]);
    }
    let designators: Vec<_> = added.keys().copied().collect();
    let mut planned = new_legs(plan, scenario, &designators, limits)?;
    planned.retain(|leg| !has_entry(entries, leg));
    let (mut ids, mut taken) = (BTreeMap::new(), BTreeSet::new());
    for needs_equal in [true, false] {
        for leg in &planned {
            limits.check()?;
            for own in added.get(&leg.designator).into_iter().flatten() {
                let is_free = !ids.contains_key(&own.id) && !taken.contains(&leg.id);
                let fits = is_free && (!needs_equal || is_equivalent(own, leg));
                if fits && (own.id == leg.id || plan.leg(own.id)?.is_none()) {
                    ids.insert(own.id, *leg);
                    taken.insert(leg.id);
                }
            }
        }
    }
    Ok(ids)
}

/// Returns the legs with these designators that `plan` did not have at the scenario's latest write.
fn new_legs(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    designators: &[FlightDesignator],
    limits: &Limits,
) -> Result<Vec<Leg>> {
    if plan.feed().is_none() || designators.is_empty() {
        return Ok(Vec::new());
    }
    let mut rows = planned_legs(plan, designators, limits)?;
    // A leg is also claimed when it moves to another rotation, so its history decides.
    rows.retain(|row| row.claimed >= scenario.changed_at);
    let subjects = rows.iter().map(|row| Subject::Leg(row.leg.id));
    let then = past_states(plan, subjects, scenario.changed_at, limits.cancel())?;
    let is_new =
        |leg: &Leg| then.get(&Subject::Leg(leg.id)).is_none_or(|it| *it == State::Leg(None));
    Ok(rows.into_iter().map(|row| row.leg).filter(is_new).collect())
}
