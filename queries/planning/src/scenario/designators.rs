//! Finds the legs to which a scenario gives a designator that the plan has since given to another leg.
//!
//! A planner can add a duplicate on purpose. That is the case if the plan's leg already had the designator when the scenario
//! chose it. A later edit of the leg's other fields does not change that time.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{FlightDesignator, Leg, RowKey};
use rotabase_projection::history::Subject;
use rotabase_projection::history::read::states;
use rotabase_projection::{ScenarioRow, Snapshot};
use rotabase_values::error::Result;

use super::AppliedScenario;
use super::conflict::Reason;
use super::rows::{leg_in, planned_legs};
use crate::undo::state::State;
use crate::undo::{Limits, cancelled};

/// Rejects the entries of `scenario` that would duplicate a designator by accident.
pub(super) fn reject_duplicates(
    applied: &mut AppliedScenario,
    plan: &Snapshot,
    scenario: &ScenarioRow,
    limits: &Limits,
) -> Result<()> {
    let Some(feed) = plan.feed() else { return Ok(()) };
    let mut pairs: BTreeMap<Timestamp, Vec<(usize, Leg)>> = BTreeMap::new();
    for (index, twin) in twins(applied, plan, limits)? {
        let time = plan.scenario_entry_time(scenario.id(), applied.entries[index].entry.key)?;
        pairs.entry(time.unwrap_or(scenario.changed_at)).or_default().push((index, twin));
    }

    for (time, pairs) in pairs {
        let mut subjects: Vec<_> = pairs.iter().map(|(_, twin)| Subject::Leg(twin.id)).collect();
        subjects.sort_unstable();
        subjects.dedup();
        let then = states(plan, &**feed, subjects.into_iter(), time, &|| limits.check().is_err())?;
        let then = then.ok_or_else(cancelled)?;

        for (index, twin) in pairs {
            let earlier = then.get(&Subject::Leg(twin.id)).cloned().map(State::of);
            if !matches!(earlier, Some(State::Leg(Some(it))) if it.leg.designator == twin.designator)
            {
                applied.entries[index].reject(Reason::Designator(twin.id));
            }
        }
    }
    Ok(())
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
