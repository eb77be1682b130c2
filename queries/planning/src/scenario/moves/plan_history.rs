//! Reads from the plan's history two facts that entries do not record.
//!
//! An entry can delete a [sheet's period](crate::scenario::deleted_imports) that the plan has never had on that airplane.
//! And an airplane that has a row can have received it in a move, or have had it all along as a second assignment.

use std::collections::BTreeMap;
use std::collections::btree_map::Entry;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{PeriodId, Registration, RowKey, ScenarioEntry};
use rotabase_projection::Snapshot;
use rotabase_projection::history::Transition;
use rotabase_values::error::Result;

use super::Movable;
use crate::scenario::deleted_imports::has_derived_id;

/// The time of an open transaction's changes, which are in the snapshot but not in its history.
const UNCOMMITTED: Timestamp = Timestamp(u64::MAX);

/// The history of the plan's assignments and periods. It reads each airplane's periods only once.
pub(super) struct PlanHistory<'p> {
    plan: &'p Snapshot,
    periods: BTreeMap<Registration, BTreeMap<PeriodId, Transition>>,
}

impl<'p> PlanHistory<'p> {
    pub(super) fn new(plan: &'p Snapshot) -> Self {
        Self { plan, periods: BTreeMap::new() }
    }

    fn latest(&mut self, row: Movable, airplane: Registration) -> Result<Option<Transition>> {
        Ok(match row {
            Movable::Rotation(id) => self.plan.rotation_transitions(id)?.remove(&airplane),
            Movable::Period(id) => {
                let periods = match self.periods.entry(airplane) {
                    Entry::Occupied(known) => known.into_mut(),
                    Entry::Vacant(new) => new.insert(self.plan.period_transitions(airplane)?),
                };
                periods.get(&id).copied()
            }
        })
    }

    /// Returns whether `row` is a sheet's period that the plan has never had on `airplane`.
    fn is_unplanned(&mut self, row: Movable, airplane: Registration) -> Result<bool> {
        Ok(has_derived_id(row.key(airplane)) && self.latest(row, airplane)?.is_none())
    }

    /// Returns whether an entry deletes a sheet's period that the plan has never had on that airplane.
    pub(super) fn is_unplanned_deletion(&mut self, entry: &ScenarioEntry) -> Result<bool> {
        match (entry.key, &entry.after) {
            (RowKey::Period(airplane, id), None) => {
                self.is_unplanned(Movable::Period(id), airplane)
            }
            _ => Ok(false),
        }
    }

    /// Returns the airplanes that have lost `row`, among those that lack it.
    pub(super) fn losers(
        &mut self,
        row: Movable,
        lacking: impl Iterator<Item = Registration>,
    ) -> Result<Vec<Registration>> {
        let mut losers = Vec::new();
        for airplane in lacking {
            if !self.is_unplanned(row, airplane)? {
                losers.push(airplane);
            }
        }
        Ok(losers)
    }

    /// Returns the `holders` of `row` that have gained it when one of the `losers` lost it, or later. The others have
    /// had it as a second assignment.
    pub(super) fn successors(
        &mut self,
        row: Movable,
        losers: &[Registration],
        holders: Vec<Registration>,
    ) -> Result<Vec<Registration>> {
        let mut time = |airplane: Registration, is_gain: bool| -> Result<Timestamp> {
            let latest = self.latest(row, airplane)?.filter(|it| it.is_gain == is_gain);
            Ok(latest.map_or(UNCOMMITTED, |it| it.at))
        };

        let mut successors = Vec::new();
        for holder in holders {
            let gained = time(holder, true)?;
            for loser in losers {
                if time(*loser, false)? <= gained {
                    successors.push(holder);
                    break;
                }
            }
        }
        Ok(successors)
    }
}
