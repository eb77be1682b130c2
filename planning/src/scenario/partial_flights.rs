//! Finds the flights of which one side has deleted a leg, and to which the other has added one on the same day.
//!
//! These changes concern different rows. Together, they would keep part of a cancelled flight, or leave a gap in its route.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Leg, RowKey, RowState, ScenarioEntry};
use rotabase_projection::{Days, ScenarioRow, Snapshot};
use rotabase_values::error::Result;

use super::exports::row_at;
use super::rows::{entry_in, leg_in, read_row};
use crate::undo::Limits;

/// Returns the legs that have ever had the flight of some `legs`, between their first and last day.
pub(super) fn related_legs(snapshot: &Snapshot, legs: &[&Leg]) -> Result<Vec<RowKey>> {
    let days = legs.iter().map(|it| it.designator.day_of_origin.0);
    let Some((first, last)) = days.clone().min().zip(days.max()) else { return Ok(Vec::new()) };
    let (flight, days) = (legs[0].designator.flight, Days { first, last });
    let ids = snapshot.legs_ever_of_flight(flight, days, usize::MAX, &|| false)?;
    Ok(ids.into_iter().flatten().map(RowKey::Leg).collect())
}

/// Pairs the key of each such entry with the entry that would revert the plan's change. `entries` are sorted by key.
pub(super) fn find(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    entries: &[ScenarioEntry],
    limits: &Limits,
) -> Result<Vec<(RowKey, ScenarioEntry)>> {
    if plan.feed().is_none() {
        return Ok(Vec::new());
    }
    let is_whole = |entry: &ScenarioEntry| entry.before.is_none() || entry.after.is_none();
    let mut groups: BTreeMap<_, Vec<&Leg>> = BTreeMap::new();
    for entry in entries.iter().filter(|it| is_whole(it)) {
        if let Some(leg) = leg_in(entry.before.as_ref().or(entry.after.as_ref()))
            && let Some(time) = plan.scenario_entry_time(scenario.id(), entry.key)?
        {
            groups
                .entry((leg.designator.flight, time, entry.after.is_none()))
                .or_default()
                .push(leg);
        }
    }

    let others = |legs: &[&Leg]| -> Result<Vec<RowKey>> {
        let is_other = |key: &RowKey| !entry_in(entries, *key).is_some_and(is_whole);
        limits.check()?;
        Ok(related_legs(plan, legs)?.into_iter().filter(is_other).collect())
    };
    let mut pairs = Vec::new();
    for ((_, time, is_deleted), legs) in groups {
        // Most flights have no other legs, which one lookup shows for all days.
        if others(&legs)?.is_empty() {
            continue;
        }
        for leg in legs {
            let is_part = |row: &Option<RowState>| {
                leg_in(row.as_ref()).is_some_and(|it| {
                    it.has_flight_and_day_of(leg) && it.designator != leg.designator
                })
            };
            for key in others(&[leg])? {
                let now = read_row(plan, key)?;
                let stays = leg_in(now.as_ref()).is_some_and(|it| it.has_flight_and_day_of(leg));
                if stays != is_deleted {
                    continue;
                }
                let then = row_at(plan, key, time, limits.cancel())?;
                let is_changed = if is_deleted {
                    then.is_none() && is_part(&now) && !was_added(plan, scenario, key, time)?
                } else {
                    is_part(&then)
                };
                if is_changed {
                    pairs.push((
                        RowKey::Leg(leg.id),
                        ScenarioEntry { key, before: now, after: then },
                    ));
                }
            }
        }
    }
    Ok(pairs)
}

/// Returns whether the scenario has had an entry that adds a row after `time`. It can end if the plan imports the row too.
fn was_added(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    key: RowKey,
    time: Timestamp,
) -> Result<bool> {
    let mut versions = plan.entry_versions(key)?;
    versions.retain(|it| it.created_at == scenario.created_at && it.entry.before.is_none());
    Ok(versions.iter().any(|it| it.ended_at.is_none_or(|end| end > time)))
}
