//! Changes single legs in the merge of a flight, as an answer or an assignment requires, and keeps its counts right.

use rotabase_engine::schedule::{FilingLayer, FlightId, Leg, LegId};
use rotabase_projection::{LegRow, Snapshot};
use rotabase_ssim::leg_id_bounds;
use rotabase_values::error::Result;
use rustc_hash::FxHashSet;

use crate::conflicts::Decision;
use crate::filed_runs::has_same_route;
use crate::filing::{self, FileLeg, on_day};
use crate::flight::{FlightMerge, LegChange, free_id};
use crate::import::{Import, MergedFlight};
use crate::known::slot;

fn decrement(count: &mut u64) {
    *count = count.saturating_sub(1);
}

impl MergedFlight {
    /// Returns the new values of the stored legs that get another route.
    pub(crate) fn rerouted(&self) -> impl Iterator<Item = &Leg> {
        self.compared.changes.iter().filter_map(|(_, change)| match change {
            LegChange::Rescheduled(row, leg) if !has_same_route(&row.leg, leg) => Some(leg),
            _ => None,
        })
    }

    /// Returns a stored leg, if the merge changes its values.
    pub(crate) fn rescheduled(&self, id: LegId) -> Option<LegRow> {
        self.compared.changes.iter().find_map(|(_, change)| match change {
            LegChange::Rescheduled(row, _) if row.leg.id == id => Some(*row),
            _ => None,
        })
    }

    pub(crate) fn filed_ids(&self) -> FxHashSet<LegId> {
        let effective = self.compared.filed.iter().filter(|it| it.layer().is_effective());
        effective.map(|it| it.leg.id).collect()
    }

    /// Returns the legs that the file lists, changes or cancels. It lists those of an ASM with their basic flight.
    pub(crate) fn listed_ids(&self) -> FxHashSet<LegId> {
        let filed = &self.compared.filed;
        let is_listed = |it: &&FileLeg| match it.layer() {
            FilingLayer::Basic => it.record > 0,
            FilingLayer::AdHoc => on_day(filed, it.day()).iter().any(|it| it.record > 0),
            FilingLayer::Cancelled | FilingLayer::Superseded => false,
        };
        let changed = self.compared.changes.iter().map(|(_, change)| change.leg().id);
        filed.iter().filter(is_listed).map(|it| it.leg.id).chain(changed).collect()
    }

    /// Removes the change of a leg, which then counts as unchanged. Returns the number of its record.
    fn remove_change(&mut self, id: LegId) -> Option<u64> {
        self.is_decided = true;
        let at = self.compared.changes.iter().position(|(_, it)| it.leg().id == id)?;
        let (record, change) = self.compared.changes.remove(at);
        let tally = &mut self.compared.tally;
        decrement(tally.count_of(&change));
        if !matches!(change, LegChange::Cancelled(_)) {
            tally.counts.same += 1;
        }
        Some(record)
    }

    /// Leaves a leg as it is stored, or absent. Its difference from the new filing then counts as an edit.
    pub(crate) fn withhold(&mut self, id: LegId) {
        if self.remove_change(id).is_some() {
            self.compared.tally.counts.kept += 1;
        }
    }

    pub(crate) fn withhold_day(&mut self, day: i32) {
        let is_on_day = |change: &LegChange| match change {
            LegChange::Scheduled(leg) => leg.designator.day_of_origin.0 == day,
            LegChange::Rescheduled(row, _) | LegChange::Cancelled(row) => {
                row.leg.designator.day_of_origin.0 == day
            }
        };
        let changes = self.compared.changes.iter().filter(|(_, it)| is_on_day(it));
        for id in changes.map(|(_, it)| it.leg().id).collect::<Vec<_>>() {
            self.withhold(id);
        }
    }

    /// Gives the `filed` values to a stored leg, or restores a deleted one.
    pub(crate) fn operate(&mut self, stored: Option<LegRow>, filed: Leg) {
        let record = self.remove_change(filed.id).unwrap_or_default();
        let change = match stored {
            Some(row) if row.leg.eq_as_filed(&filed) => return,
            Some(row) => LegChange::Rescheduled(row, row.leg.with_filed_values(&filed)),
            None => LegChange::Scheduled(filed),
        };

        let tally = &mut self.compared.tally;
        decrement(&mut tally.counts.same);
        decrement(&mut tally.counts.kept);
        *tally.count_of(&change) += 1;
        if stored.is_none() {
            decrement(&mut tally.deleted);
        }
        self.compared.changes.push((record, change));
    }

    /// Files the file's leg `new` as the `stored` one, which takes its values unless the answer is `KEEP`.
    pub(crate) fn adopt(&mut self, new: &Leg, stored: LegRow, decision: Decision) {
        let id = stored.leg.id;
        if new.id != id {
            self.withhold(new.id);
            self.unfile(&stored.leg);
            let own = self.compared.filed.iter_mut().filter(|it| it.layer().is_effective());
            own.filter(|it| it.leg.id == new.id).for_each(|it| it.leg.id = id);
        }
        if decision == Decision::Accept {
            self.operate(Some(stored), Leg { id, ..*new });
        }
    }

    /// Cancels a stored leg, and removes it from the filing.
    pub(crate) fn cancel(&mut self, stored: LegRow) {
        if self.remove_change(stored.leg.id).is_none() {
            decrement(&mut self.compared.tally.counts.absent);
        }
        self.unfile(&stored.leg);
        self.compared.tally.counts.cancelled += 1;
        self.compared.changes.push((0, LegChange::Cancelled(stored)));
    }

    /// Cancels a stored leg. The file's leg gets another id, or `overruled_edits()` would see a planner's deletion.
    pub(crate) fn displace(&mut self, stored: LegRow, snapshot: &Snapshot) -> Result<()> {
        let (first, last) = leg_id_bounds(&stored.leg.designator.flight);
        let filed = &mut self.compared.filed;
        let mut ids: FxHashSet<LegId> = filed.iter().map(|it| it.leg.id).collect();
        ids.extend(snapshot.legs_between(first, last)?.iter().map(|row| row.leg.id));
        for file in filed.iter_mut().filter(|it| it.leg.id == stored.leg.id) {
            file.leg.id = free_id(&file.leg, &mut ids);
        }
        self.compared.tally.counts.cancelled += 1;
        self.compared.changes.push((0, LegChange::Cancelled(stored)));
        Ok(())
    }

    /// Removes a leg from the filing, with the basic leg that its ASM supersedes.
    fn unfile(&mut self, leg: &Leg) {
        self.compared.filed.retain(|it| match it.layer() {
            FilingLayer::Superseded => it.leg.designator != leg.designator,
            _ => it.leg.id != leg.id,
        });
    }

    /// Revokes the cancellation of a leg, and files it as before.
    pub(crate) fn keep_filed(&mut self, id: LegId) -> Result<()> {
        if self.remove_change(id).is_some() { self.refile(id) } else { Ok(()) }
    }

    /// Files an omitted leg as before.
    pub(crate) fn refile(&mut self, id: LegId) -> Result<()> {
        self.compared.tally.counts.absent += 1;
        let before = filing::dated(&self.before)?.into_iter();
        self.compared
            .filed
            .extend(before.filter(|it| it.leg.id == id && it.layer().is_effective()));
        self.compared.filed.sort_by_key(FileLeg::day);
        Ok(())
    }

    /// Gives the legs of a sheet the rotations and the pins that their rows state.
    pub(crate) fn assign(&mut self, import: &Import<'_>) -> Result<()> {
        let FlightMerge { filed, changes, assigned, tally, .. } = &mut self.compared;
        let changed: FxHashSet<LegId> = changes.iter().map(|(_, it)| it.leg().id).collect();
        let mut pinned = FxHashSet::default();
        for row in filed.iter().filter(|it| it.record > 0) {
            let key = (row.leg.designator.flight, slot(&row.leg));
            let (rotation, pins) = (import.rotations.get(&key), import.pins.contains(&key));
            if rotation.is_none() && !pins {
                continue;
            }

            let is_ad_hoc = |it: &&FileLeg| {
                it.layer().is_effective() && it.leg.designator == row.leg.designator
            };
            let ad_hoc = || on_day(filed, row.day()).iter().find(is_ad_hoc);
            let Some(own) = Some(row).filter(|it| it.layer().is_effective()).or_else(ad_hoc) else {
                continue;
            };

            if !changed.contains(&own.leg.id) {
                let stored = import.snapshot.leg(own.leg.id)?;
                let stored = stored.filter(|it| rotation.is_some() || !it.leg.is_pinned);
                let Some(stored) = stored.filter(|it| it.leg.has_flight_and_day_of(&own.leg))
                else {
                    continue;
                };
                changes.push((row.record, LegChange::Rescheduled(stored, stored.leg)));
                decrement(&mut tally.counts.same);
                tally.counts.changed += 1;
            }
            assigned.extend(rotation.map(|it| (own.leg.id, *it)));
            pinned.extend(pins.then_some(own.leg.id));
        }

        for (_, change) in changes {
            if let LegChange::Scheduled(leg) | LegChange::Rescheduled(_, leg) = change {
                leg.is_pinned |= pinned.contains(&leg.id);
            }
        }
        Ok(())
    }

    /// Computes the filing and the designator violations again, if an answer has changed the merge.
    pub(crate) fn settle(&mut self, flight: FlightId, snapshot: &Snapshot) -> Result<()> {
        if !self.is_decided {
            return Ok(());
        }
        let compared = &mut self.compared;
        (compared.tally.counts.appeared, compared.tally.counts.ended) = (0, 0);
        compared.tally.count_designators(&snapshot.legs_of_flight(flight)?, &compared.changes);

        let is_same = filing::is_same(&filing::dated(&self.before)?, &compared.filed);
        self.filing = (!is_same).then(|| filing::of(&compared.filed));
        Ok(())
    }
}
