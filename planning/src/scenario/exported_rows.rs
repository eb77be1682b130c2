//! Gives entries the form of exported rows. An export of an airplane has its rotation, and one of a period has one airplane.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{
    ChildRow, Registration, RotationId, RowKey, RowState, ScenarioEntry,
};
use rotabase_executor::tables::{InsertRow, Target};
use rotabase_projection::{EntryVersion, Snapshot};
use rotabase_values::Datum;
use rotabase_values::context::Cancel;
use rotabase_values::error::Result;

use super::exports::row_at;
use super::placements::{airplanes, period_on};
use crate::undo::state::State;

/// Returns the former and current entries for the `stored` row that can have shown the revision `read` of its import `given`.
pub(super) fn versions(
    plan: &Snapshot,
    target: Target,
    key: RowKey,
    stored: &[Datum],
    given: &InsertRow,
    read: i64,
    cancel: &Cancel,
) -> Result<Vec<EntryVersion>> {
    let mut versions = plan.entry_versions(key)?;
    match key {
        RowKey::OnAirplane(airplane, Some(id)) => {
            for mut version in plan.entry_versions(RowKey::Period(id))? {
                let [before, after] = [&version.entry.before, &version.entry.after].map(|row| {
                    let period = period_on(row.as_ref(), airplane)?;
                    Some(RowState::Child(ChildRow::Period(period.clone())))
                });
                version.entry = ScenarioEntry { key, before, after };
                versions.push(version);
            }
        }
        RowKey::OnAirplane(airplane, None) => {
            let column = target.columns().iter().position(|it| *it == "rotation_id");
            let values = column.into_iter().flat_map(|at| given[at].iter().chain([&stored[at]]));
            let id =
                |it: &Datum| if let Datum::Uuid(id) = it { Some(RotationId(*id)) } else { None };
            let named: BTreeSet<_> = values.filter_map(id).collect();

            for mut version in plan.entry_versions(RowKey::Airplane(airplane))? {
                if version.entry.after.as_ref().is_some_and(|it| it.revision() <= read) {
                    version.entry = with_rotations(plan, airplane, &version, &named, cancel)?;
                    versions.push(version);
                }
            }
        }
        _ => {}
    }
    Ok(versions)
}

pub(super) fn exported_key(target: Target, row: &[Datum]) -> Option<RowKey> {
    let parts = row[..target.key_columns()].iter().map(|part| match part {
        Datum::Uuid(id) => id.to_string(),
        Datum::Text(text) => text.to_string(),
        _ => String::new(),
    });
    let parts: Vec<_> = parts.collect();
    match (target, &parts[..]) {
        (Target::Airplanes, [airplane]) => Some(RowKey::OnAirplane(airplane.parse().ok()?, None)),
        (Target::MaintenancePeriods, [airplane, id]) => match RowKey::parse(target.table(), id)? {
            RowKey::Period(id) => Some(RowKey::OnAirplane(airplane.parse().ok()?, Some(id))),
            _ => None,
        },
        _ => RowKey::parse(target.table(), &parts.join(",")),
    }
}

/// Returns an airplane's entry with the rotations of both sides at the time of the entry. No index has those that the
/// scenario assigned, so it considers only the `named` ones and the plan's first.
fn with_rotations(
    plan: &Snapshot,
    airplane: Registration,
    version: &EntryVersion,
    named: &BTreeSet<RotationId>,
    cancel: &Cancel,
) -> Result<ScenarioEntry> {
    let (key, time) = (RowKey::OnAirplane(airplane, None), version.since);
    let planned = match row_at(plan, key, time, cancel)? {
        Some(RowState::AirplaneWithRotations { rotations, .. }) => rotations,
        _ => Vec::new(),
    };

    let mut shown: BTreeSet<_> = planned.iter().copied().collect();
    let is_concurrent = |it: &&EntryVersion| {
        it.created_at == version.created_at
            && it.since <= time
            && it.ended_at.is_none_or(|end| end > time)
    };
    for id in named.iter().chain(planned.first()) {
        let versions = plan.entry_versions(RowKey::Assignment(*id))?;
        let Some(own) = versions.iter().find(is_concurrent) else { continue };
        if airplanes(own.entry.after.as_ref()).contains(&airplane) {
            shown.insert(*id);
        } else {
            shown.remove(id);
        }
    }

    let sides = [(&version.entry.before, planned), (&version.entry.after, Vec::from_iter(shown))];
    let [before, after] = sides.map(|(row, rotations)| {
        let mut state = State::of_row(key, row.as_ref());
        if let State::Owner(Some(owner)) = &mut state {
            owner.rotations = rotations;
        }
        state.row(key)
    });
    Ok(ScenarioEntry { key, before, after })
}
