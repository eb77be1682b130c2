//! Finds the assignments and maintenance periods that the scenario and the plan have both taken from one airplane.
//!
//! A move is a removal and an addition. The two removals agree and the additions have different keys, so no entry is in
//! conflict, but the merge leaves the row on two airplanes.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{RotationId, RowKey, RowState};
use rotabase_projection::Snapshot;
use rotabase_values::error::Result;

use super::constraints::references;
use super::{AppliedEntry, AppliedScenario};

impl AppliedScenario {
    /// Describes each row that a merge moves to an airplane, although the plan has moved it elsewhere.
    pub fn competing_moves(&self, plan: &Snapshot) -> Result<Vec<String>> {
        let (mut rotations, mut periods) = (BTreeSet::new(), BTreeSet::new());
        for AppliedEntry { entry, now, .. } in &self.entries {
            match entry.key {
                RowKey::Airplane(_) => {
                    let removed = only_in(entry.before.as_ref(), entry.after.as_ref());
                    rotations.extend(removed.filter(|id| !references(now.as_ref()).contains(id)));
                }
                RowKey::Period(_, id) if entry.after.is_none() && now.is_none() => {
                    periods.insert(id);
                }
                _ => {}
            }
        }

        let mut sentences = Vec::new();
        for AppliedEntry { entry, now, target, .. } in self.effective() {
            match entry.key {
                RowKey::Airplane(own) => {
                    let added = only_in(target.as_ref(), now.as_ref());
                    for id in added.filter(|id| rotations.contains(id)) {
                        let Some(other) = self.remaining_airplane(plan, id)? else { continue };
                        let name = plan.rotation(id)?.and_then(|row| row.name);
                        let name = name.unwrap_or_else(|| id.to_string());
                        sentences.push(format!("Rotation {name} is now on {own} and on {other}."));
                    }
                }
                RowKey::Period(own, id) if now.is_none() && periods.contains(&id) => {
                    let result = "although the plan has moved or deleted it";
                    sentences
                        .push(format!("Maintenance period {} is now on {own}, {result}.", id.0));
                }
                _ => {}
            }
        }
        Ok(sentences)
    }

    /// Returns an airplane that flies a rotation in the plan, and still does after the merge.
    fn remaining_airplane(&self, plan: &Snapshot, id: RotationId) -> Result<Option<RowKey>> {
        let keeps = |it: &AppliedEntry| references(it.target.as_ref()).contains(&id);
        let airplanes = plan.airplanes_of_rotation(id)?.into_iter();
        let mut keys = airplanes.map(|row| RowKey::Airplane(row.registration));
        Ok(keys.find(|key| self.entry(*key).is_none_or(keeps)))
    }
}

/// Returns the rotations of the airplane's row `one` that its row `other` lacks.
fn only_in(one: Option<&RowState>, other: Option<&RowState>) -> impl Iterator<Item = RotationId> {
    references(one).iter().copied().filter(move |id| references(other).binary_search(id).is_err())
}
