//! Splits an airplane's entry into the rows that count alone: the airplane's own row, and each assignment.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{RotationId, RowKey, RowState, ScenarioEntry};

use crate::scenario::constraints::references;
use crate::undo::fields::{difference, sorted};

/// Returns an airplane's row with other assignments. Any other row is unchanged.
pub(super) fn with_rotations(
    row: Option<&RowState>,
    ids: impl IntoIterator<Item = RotationId>,
) -> Option<RowState> {
    let mut row = row.cloned();
    if let Some(RowState::Airplane { rotations, .. }) = &mut row {
        *rotations = sorted(ids);
    }
    row
}

/// Returns an airplane's row without its assignments.
pub(in crate::scenario) fn own_row(row: Option<&RowState>) -> Option<RowState> {
    with_rotations(row, [])
}

/// Returns the scenario's rotation if each side has given the airplane another one as its only rotation.
pub(super) fn displaced(entry: &ScenarioEntry, planned: Option<&RowState>) -> Option<RotationId> {
    match [entry.before.as_ref(), entry.after.as_ref(), planned].map(references) {
        [before @ ([] | [_]), [own], [other]]
            if own != other && !before.contains(own) && !before.contains(other) =>
        {
            Some(*own)
        }
        _ => None,
    }
}

/// An airplane's entry while it is being rewritten.
pub(super) struct AirplaneEntry {
    /// The change of the airplane's own row. Its rows have no assignments.
    pub(super) own: ScenarioEntry,
    pub(super) removed: BTreeSet<RotationId>,
    pub(super) added: BTreeSet<RotationId>,
    /// The plan's assignments.
    planned: Vec<RotationId>,
    /// The added rotation that the plan's has [`displaced`].
    pub(super) displaced: Option<RotationId>,
}

impl AirplaneEntry {
    /// Splits the `stored` entry, if any, of an airplane that has the row `planned` in the plan.
    pub(super) fn new(
        key: RowKey,
        stored: Option<&ScenarioEntry>,
        planned: Option<&RowState>,
    ) -> Self {
        let rows = stored.map_or([planned; 2], |it| [it.before.as_ref(), it.after.as_ref()]);
        let ([before, after], [had, has]) = (rows.map(own_row), rows.map(references));
        Self {
            own: ScenarioEntry { key, before, after },
            removed: difference(had, has).copied().collect(),
            added: difference(has, had).copied().collect(),
            planned: references(planned).to_vec(),
            displaced: stored.and_then(|it| displaced(it, planned)),
        }
    }

    /// Keeps only the removals and additions of the matching rotations.
    pub(super) fn retain(&mut self, keeps: impl Fn(RotationId) -> bool) {
        self.removed.retain(|id| keeps(*id));
        self.added.retain(|id| keeps(*id));
        self.displaced = self.displaced.filter(|id| keeps(*id));
    }

    /// Drops the change of the airplane's own row, which is `planned` in the plan.
    pub(super) fn drop_own(&mut self, planned: Option<&RowState>) {
        let row = own_row(planned.or(self.own.before.as_ref()).or(self.own.after.as_ref()));
        self.own.after = row.clone().map(|it| {
            let revision = it.revision().wrapping_add(1);
            it.with_revision(revision)
        });
        self.own.before = row;
    }

    /// Returns the entry to store, unless it changes nothing.
    pub(super) fn joined(self) -> Option<ScenarioEntry> {
        let Self { own: ScenarioEntry { key, before, after }, removed, added, .. } = &self;
        // Listing the plan's rotation on both sides would accept it, and so end the conflict.
        let is_displaced = self.displaced.is_some_and(|id| added.iter().eq([&id]));
        let lists_others = before.is_some() && after.is_some() && !is_displaced;
        let is_other = |id: &&RotationId| !removed.contains(id) && !added.contains(id);
        let others = || self.planned.iter().filter(|id| lists_others && is_other(id));

        let before = with_rotations(before.as_ref(), others().chain(removed).copied());
        let after = with_rotations(after.as_ref(), others().chain(added).copied());
        Some(ScenarioEntry { key: *key, before, after }).filter(ScenarioEntry::is_change)
    }
}
