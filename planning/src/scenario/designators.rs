//! Finds the legs to which a scenario gives a designator that the plan has since given to another leg.
//!
//! A planner can add a duplicate on purpose. That is the case if the plan's leg already had the designator when the scenario
//! chose it. A later edit of the leg's other fields does not change that time.
//!
//! An entry has the time of its commit. If the planner chose the designator earlier and has never seen the other leg, the
//! commit [backdates](backdated_entries) the entry.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Event, FlightDesignator, Leg, LegId, RowKey, ScenarioEntry};
use rotabase_projection::history::Subject;
use rotabase_projection::{ScenarioRow, Snapshot};
use rotabase_values::error::Result;

use super::conflict::Reason;
use super::rows::{leg_in, past_states, planned_legs};
use super::{AppliedScenario, ScenarioView};
use crate::undo::Limits;
use crate::undo::state::State;

/// Rejects the entries of `scenario` that would duplicate a designator by accident.
pub(super) fn reject_duplicates(
    applied: &mut AppliedScenario,
    plan: &Snapshot,
    scenario: &ScenarioRow,
    limits: &Limits,
) -> Result<()> {
    if plan.feed().is_none() {
        return Ok(());
    }
    let mut pairs: BTreeMap<Timestamp, Vec<(usize, Leg)>> = BTreeMap::new();
    for (index, twin) in twins(applied, plan, limits)? {
        let time = plan.scenario_entry_time(scenario.id(), applied.entries[index].entry.key)?;
        pairs.entry(time.unwrap_or(scenario.changed_at)).or_default().push((index, twin));
    }

    for (time, pairs) in pairs {
        let subjects: BTreeSet<_> = pairs.iter().map(|(_, twin)| Subject::Leg(twin.id)).collect();
        let then = past_states(plan, subjects, time, limits.cancel())?;

        for (index, twin) in pairs {
            let earlier = then.get(&Subject::Leg(twin.id));
            if !matches!(earlier, Some(State::Leg(Some(it))) if it.leg.designator == twin.designator)
            {
                applied.entries[index].reject(Reason::Designator(twin.id));
            }
        }
    }
    Ok(())
}

/// Returns the events that must follow the `events` of a transaction in the scenario `base`, so that their commit accepts no
/// duplicate designator. The `latest` plan can have a leg that the transaction's snapshot lacks, and a `restored` entry was
/// chosen before the step that the transaction reverts.
pub fn backdated_entries(
    base: &ScenarioView,
    latest: &Snapshot,
    events: &[Event],
    restored: &[ScenarioEntry],
    limits: &Limits,
) -> Result<Vec<Event>> {
    let plan = base.snapshot.plan();
    let mut times = BTreeMap::new();

    if latest.newest() > plan.newest() {
        let stored = events.iter().filter_map(|event| match event {
            Event::ScenarioEntryStored(entry) => Some(&**entry),
            _ => None,
        });
        let chosen = chosen_designators(stored);
        let designators: Vec<_> = chosen.keys().copied().collect();
        for twin in planned_legs(latest, &designators, limits)?.into_iter().map(|row| row.leg) {
            if plan.leg(twin.id)?.is_none_or(|seen| seen.leg.designator != twin.designator) {
                let others = chosen[&twin.designator].iter().filter(|(id, _)| *id != twin.id);
                times.extend(others.map(|(id, _)| (*id, plan.newest())));
            }
        }
    }

    for (id, entry) in chosen_designators(restored.iter()).into_values().flatten() {
        limits.check()?;
        let mut versions = plan.entry_versions(entry.key)?;
        versions.retain(|it| it.created_at == base.scenario.created_at && it.entry == *entry);
        times.extend(versions.iter().map(|it| (id, it.since)).min());
    }
    Ok(times.into_iter().map(|(id, as_of)| Event::ScenarioEntryBackdated { id, as_of }).collect())
}

/// Returns the designator that a leg has without its `entry`, if the entry gives it another.
pub(super) fn vacated_designator(entry: &ScenarioEntry) -> Option<FlightDesignator> {
    let (before, after) = (leg_in(entry.before.as_ref())?, leg_in(entry.after.as_ref())?);
    Some(before.designator).filter(|it| *it != after.designator)
}

/// Returns the events that put the `entries` in conflict which have taken the designator that the `dropped` entry vacated,
/// as in a swap of flight numbers. Their legs were chosen without seeing any leg of the plan under it.
pub(super) fn backdated_successors(
    dropped: &ScenarioEntry,
    entries: &[ScenarioEntry],
) -> Vec<Event> {
    let vacated = vacated_designator(dropped);
    let successors = vacated.and_then(|it| chosen_designators(entries.iter()).remove(&it));
    let backdated = |(id, _)| Event::ScenarioEntryBackdated { id, as_of: Timestamp::default() };
    successors.into_iter().flatten().map(backdated).collect()
}

/// Groups the `entries` that give their leg a new designator by that designator.
fn chosen_designators<'e>(
    entries: impl Iterator<Item = &'e ScenarioEntry>,
) -> BTreeMap<FlightDesignator, Vec<(LegId, &'e ScenarioEntry)>> {
    let mut chosen = BTreeMap::<_, Vec<_>>::new();
    for entry in entries {
        if let Some(leg) = leg_in(entry.after.as_ref())
            && leg_in(entry.before.as_ref()).is_none_or(|it| it.designator != leg.designator)
        {
            chosen.entry(leg.designator).or_default().push((leg.id, entry));
        }
    }
    chosen
}

/// Pairs the index of each entry that gives its leg a new designator with the legs that have it only from the plan.
fn twins(applied: &AppliedScenario, plan: &Snapshot, limits: &Limits) -> Result<Vec<(usize, Leg)>> {
    let mut chosen: BTreeMap<FlightDesignator, Vec<usize>> = BTreeMap::new();
    for (index, it) in applied.entries.iter().enumerate() {
        if let Some(leg) = leg_in(it.target.as_ref())
            && leg_in(it.now.as_ref()).is_none_or(|now| now.designator != leg.designator)
        {
            chosen.entry(leg.designator).or_default().push(index);
        }
    }

    let mut pairs = Vec::new();
    let designators: Vec<_> = chosen.keys().copied().collect();
    for twin in planned_legs(plan, &designators, limits)?.into_iter().map(|row| row.leg) {
        let is_twin = |row| leg_in(row).is_some_and(|leg| leg.designator == twin.designator);
        let own = applied.entry(RowKey::Leg(twin.id));
        if own.is_none_or(|it| is_twin(it.target.as_ref()) && !is_twin(it.entry.after.as_ref())) {
            pairs.extend(chosen[&twin.designator].iter().map(|index| (*index, twin)));
        }
    }
    Ok(pairs)
}
