//! Converts the entries that 0.1 stored by airplane. The next write to the scenario stores the result.
//!
//! They omit the other airplanes of a rotation or period, so those are taken from the plan. Such an airplane counts:
//!
//! - if the plan has made the same change;
//! - if it has had the row since the scenario's latest write, the plan still has the row where the scenario found it, and
//!   the row gains no airplane;
//! - if it has had the row ever since the scenario's creation.
//!
//! Any other airplane can have got the row later, and puts the entry in conflict.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{
    ChildRow, MaintenancePeriod, Registration, RowKey, RowState, ScenarioEntry,
};
use rotabase_projection::history::{Record, Subject};
use rotabase_projection::{ScenarioRow, Snapshot};
use rotabase_values::error::Result;

use super::Edits;
use super::placements::{airplanes, period_on};
use super::rows::{child_of, past_states, read_row};
use crate::undo::Limits;
use crate::undo::fields::difference;
use crate::undo::obstacle::culprit;
use crate::undo::state::State;

/// Some airplanes of a row. Those of a period have its values.
type Holders = BTreeMap<Registration, Option<MaintenancePeriod>>;

/// Returns the edits that replace the old ones among `entries`.
pub(super) fn converted(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    entries: &[ScenarioEntry],
    limits: &Limits,
) -> Result<Edits> {
    let (mut edits, mut moves) = (Edits::new(), BTreeMap::<RowKey, [Holders; 2]>::new());
    for entry in entries {
        let RowKey::OnAirplane(airplane, period) = entry.key else { continue };
        edits.insert(entry.key, None);
        let rows = [entry.before.as_ref(), entry.after.as_ref()];
        if let Some(id) = period {
            for (holders, row) in moves.entry(RowKey::Period(id)).or_default().iter_mut().zip(rows)
            {
                if let Some(ChildRow::Period(period)) = child_of(row) {
                    holders.insert(airplane, Some(period.clone()));
                }
            }
            continue;
        }

        let (key, states) =
            (RowKey::Airplane(airplane), rows.map(|it| State::of_row(entry.key, it)));
        let [before, after] = states.each_ref().map(|state| state.row(key));
        edits.insert(key, Some(ScenarioEntry { key, before, after }));
        let rotations =
            states.each_ref().map(|it| it.owner().map_or_default(|it| &it.rotations[..]));
        for side in 0..2 {
            for id in difference(rotations[side], rotations[1 - side]) {
                moves.entry(RowKey::Assignment(*id)).or_default()[side].insert(airplane, None);
            }
        }
    }

    let mut creation = PlanAtCreation { plan, scenario, limits, airplanes: BTreeMap::new() };
    for (key, holders) in moves {
        limits.check()?;
        let [before, after] =
            with_other_airplanes(key, holders, &mut creation)?.map(|it| row(key, it));
        edits.insert(key, Some(ScenarioEntry { key, before, after }));
    }
    Ok(edits)
}

/// Adds the plan's airplanes that the scenario has certainly shown to both sides of a change.
fn with_other_airplanes(
    key: RowKey,
    [mut before, mut after]: [Holders; 2],
    creation: &mut PlanAtCreation<'_>,
) -> Result<[Holders; 2]> {
    let now = read_row(creation.plan, key)?;
    let mut planned = airplanes(now.as_ref());
    let is_planned = |airplane| planned.contains(airplane);
    let is_as_found = before.keys().all(is_planned) && after.len() <= before.len();
    let is_shared = !after.is_empty()
        && before.keys().chain(after.keys()).all(|it| is_planned(it) == after.contains_key(it));

    planned.retain(|it| !before.contains_key(it) && !after.contains_key(it));
    for airplane in planned {
        let is_seen = is_shared
            || (is_as_found
                && !creation.gains_after(airplane, key, creation.scenario.changed_at)?)
            || creation.has_kept(airplane, key)?;
        if is_seen {
            let period = period_on(now.as_ref(), airplane).cloned();
            before.insert(airplane, period.clone());
            after.insert(airplane, period);
        }
    }
    Ok([before, after])
}

fn row(key: RowKey, holders: Holders) -> Option<RowState> {
    let period = |(airplane, period): (_, Option<_>)| Some((airplane, period?));
    (!holders.is_empty()).then(|| match key {
        RowKey::Period(_) => RowState::Period(holders.into_iter().filter_map(period).collect()),
        _ => RowState::Assignment(holders.into_keys().collect()),
    })
}

/// The plan at the time of a scenario's creation. It reads each airplane's state at that time only once.
struct PlanAtCreation<'a> {
    plan: &'a Snapshot,
    scenario: &'a ScenarioRow,
    limits: &'a Limits,
    airplanes: BTreeMap<Subject, State>,
}

impl PlanAtCreation<'_> {
    /// Returns whether an airplane had the assignment or period `key`, and has not lost and regained it since.
    fn has_kept(&mut self, airplane: Registration, key: RowKey) -> Result<bool> {
        let subject = Subject::Airplane(airplane);
        if !self.airplanes.contains_key(&subject) {
            let (at, cancel) = (self.scenario.created_at, self.limits.cancel());
            self.airplanes.extend(past_states(self.plan, [subject], at, cancel)?);
        }

        let had = self.airplanes.get(&subject).is_some_and(|it| has(it, key));
        Ok(had && !self.gains_after(airplane, key, self.scenario.created_at)?)
    }

    /// Returns whether a change after the `time` has given an airplane the assignment or period `key`.
    fn gains_after(&self, airplane: Registration, key: RowKey, time: Timestamp) -> Result<bool> {
        let gains = |was: &State, is: &State, by: &Record| {
            by.timestamp > time && has(is, key) && !has(was, key)
        };
        Ok(culprit(self.plan, Subject::Airplane(airplane), &gains, self.limits)?.is_some())
    }
}

fn has(airplane: &State, key: RowKey) -> bool {
    airplane.owner().is_some_and(|it| it.has(key))
}
