//! Finds the entries of a rotation or period without reading all entries.
//!
//! No snapshot links a row to an airplane that both sides have removed it from, or to an addition that is in conflict.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{Registration, RowKey, ScenarioEntry, ScenarioId};
use rotabase_projection::Snapshot;
use rotabase_values::error::Result;

use super::{Movable, airplane_of, parts};
use crate::scenario::compare;

/// The airplanes on which a scenario's entries change each rotation and period. The pairs are sorted, and in one
/// allocation, because each new view copies them.
#[derive(Clone, Debug, Default)]
pub(in crate::scenario) struct MoveIndex(Vec<(Movable, Registration)>);

impl MoveIndex {
    pub(in crate::scenario) fn of<'e>(entries: impl Iterator<Item = &'e ScenarioEntry>) -> Self {
        let mut pairs = BTreeSet::new();
        for entry in entries {
            let Some(airplane) = airplane_of(entry.key) else { continue };
            pairs.extend(parts(entry).into_iter().map(|(row, _)| (row, airplane)));
        }
        Self(pairs.into_iter().collect())
    }

    pub(in crate::scenario) fn bytes(&self) -> usize {
        size_of_val(self.0.as_slice())
    }

    /// Returns the keys of the entries that change `row`.
    pub(in crate::scenario) fn keys(&self, row: Movable) -> impl Iterator<Item = RowKey> {
        let rest = &self.0[self.0.partition_point(|it| it.0 < row)..];
        rest.iter().take_while(move |it| it.0 == row).map(move |it| row.key(it.1))
    }

    /// Returns the index for the snapshot `later`, in which only the `changed` rows and their entries differ from
    /// `earlier`. Also returns the rotations and periods that either side has since added to an airplane or removed.
    pub(in crate::scenario) fn advanced(
        &self,
        [earlier, later]: [&Snapshot; 2],
        scenario: ScenarioId,
        changed: &BTreeSet<RowKey>,
    ) -> Result<(Self, BTreeSet<Movable>)> {
        let (mut index, mut moved) = (self.clone(), BTreeSet::new());
        let keys = changed.iter().copied().filter(|key| airplane_of(*key).is_some()).collect();
        for planned in compare(earlier, later, &keys)? {
            let Some(airplane) = airplane_of(planned.key) else { continue };
            let stored = |plan: &Snapshot| -> Result<BTreeSet<_>> {
                Ok(plan.scenario_entry(scenario, planned.key)?.iter().flat_map(parts).collect())
            };
            let (had, has) = (stored(earlier)?, stored(later)?);

            for (row, _) in had.difference(&has) {
                if let Ok(place) = index.0.binary_search(&(*row, airplane)) {
                    index.0.remove(place);
                }
            }
            for (row, _) in has.difference(&had) {
                if let Err(place) = index.0.binary_search(&(*row, airplane)) {
                    index.0.insert(place, (*row, airplane));
                }
            }

            moved.extend(had.symmetric_difference(&has).map(|it| it.0));
            moved.extend(parts(&planned).into_iter().map(|it| it.0));
        }
        Ok((index, moved))
    }
}
