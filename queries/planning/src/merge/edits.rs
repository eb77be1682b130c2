//! Reports the planners' edits that a merge affects. `affected_edits()` lists the same legs, but only after the commit.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AirportCode, FiledLegs, Filing, FlightId, Leg, LegId, UtcTime};
use rotabase_engine::sort::SharedSort as _;
use rotabase_executor::exec::Cancel;
use rotabase_executor::tables::affected_edits::{
    Change, Edit, LEGS_TOGETHER, Side, newly_filed_legs, overruled_edits, surviving_edits,
};
use rotabase_projection::{LegRow, Snapshot};
use rotabase_values::datetime::DAY;
use rotabase_values::error::Result;
use rustc_hash::{FxHashMap, FxHashSet};

use super::counts::ImportCounts;
use super::filed_runs::{has_same_route, route};
use super::filing::malformed;
use super::flight::LegChange;
use super::import::MergedFlight;
use super::report::AffectedEdit;
use super::warnings::{Carried, LegWarning, LegWarnings};

/// The maximum number of edits that a report lists.
const LISTED_MAX: usize = 100;

/// The writes of a merge, as far as they can concern an edit.
#[derive(Default)]
pub(super) struct Writes {
    filings: BTreeMap<FlightId, Filing>,
    /// The ids of all added, changed and cancelled legs.
    ids: Vec<LegId>,
    /// The new values of those that a planner may have edited or deleted. A cancelled leg has none.
    edited: BTreeMap<LegId, Option<Leg>>,
}

impl Writes {
    pub(super) fn add(&mut self, flight: FlightId, merged: &MergedFlight) -> Result<()> {
        self.filings.extend(merged.filing.clone().map(|filing| (flight, filing)));
        if merged.compared.changes.is_empty() {
            return Ok(());
        }

        let runs = merged.before.effective_legs().map_err(malformed)?;
        let filed: FxHashMap<LegId, Leg> =
            runs.iter().flat_map(FiledLegs::dated).map(|leg| (leg.id, leg)).collect();
        let designators: FxHashSet<_> = filed.values().map(|leg| leg.designator).collect();
        let is_edited =
            |leg: &Leg| filed.get(&leg.id).is_none_or(|it| !it.eq_ignoring_revision(leg));

        for (_, change) in &merged.compared.changes {
            let (id, after, may_be_edited) = match change {
                LegChange::Scheduled(leg) => {
                    let was_filed =
                        filed.contains_key(&leg.id) || designators.contains(&leg.designator);
                    (leg.id, Some(*leg), was_filed)
                }
                LegChange::Rescheduled(row, leg) => (leg.id, Some(*leg), is_edited(&row.leg)),
                LegChange::Cancelled(row) => (row.leg.id, None, is_edited(&row.leg)),
            };

            self.ids.push(id);
            if may_be_edited {
                self.edited.insert(id, after);
            }
        }
        Ok(())
    }

    /// Adds the affected edits and the warnings about them to `tally`. This needs the writes of all flights, because a
    /// leg can leave one filing for another.
    pub(super) fn report(
        mut self,
        snapshot: &Snapshot,
        cancel: &Cancel,
        tally: &mut ImportCounts,
    ) -> Result<()> {
        // A first import has an id for every leg, for which the shared sort is too slow.
        self.ids.sort_unstable();
        let change = PendingChange { snapshot, cancel, writes: self };
        let mut listed = Vec::new();

        let mut overruled = BTreeSet::new();
        let edited: Vec<LegId> = change.writes.edited.keys().copied().collect();
        for ids in edited.chunks(LEGS_TOGETHER) {
            for edit in overruled_edits(&change, ids)? {
                tally.counts.overruled += 1;
                overruled.extend(edit.ids());
                warn_of_other_route(&edit, &mut tally.warnings);
                if listed.len() < LISTED_MAX {
                    listed.push(edit);
                }
            }
        }

        let order =
            |it: &Edit| (it.outcome, it.leg().designator.flight, it.leg().block.departure(), it.id);
        let mut surviving = surviving_edits(&change, &overruled, &mut |_| Ok(()))?;
        surviving.sort_shared_by_key(order);
        listed.sort_shared_by_key(order);
        for edit in &surviving {
            warn_of_other_route(edit, &mut tally.warnings);
        }
        warn_of_returning_flights(&change, &surviving, &mut tally.warnings)?;

        let first = surviving.iter().chain(&listed).take(LISTED_MAX);
        tally.affected_edits = first.map(AffectedEdit::of).collect();
        tally.affected_count =
            tally.counts.overruled + u64::try_from(surviving.len()).expect("usize fits in u64");
        Ok(())
    }
}

/// Warns if an edit or a deletion now applies to another route, as when a file reuses the flight number.
fn warn_of_other_route(edit: &Edit, warnings: &mut LegWarnings) {
    let (new, carried) = match edit.before {
        Some(_) => (edit.after, Carried::Edit),
        None => (edit.now_filed, Carried::Deletion),
    };
    if let Some(new) = new
        && edit.deviates_after()
        && !has_same_route(edit.leg(), &new)
    {
        warnings.push(&LegWarning::OtherRoute { leg: *edit.leg(), new, carried });
    }
}

/// Warns of each ended deletion whose route a new leg flies within a day, as when a file renumbers the flight. A
/// leg that changes to that route counts as new, because the file may reuse the number of another flight.
fn warn_of_returning_flights(
    change: &PendingChange<'_>,
    edits: &[Edit],
    warnings: &mut LegWarnings,
) -> Result<()> {
    let ended = edits.iter().filter(|it| it.before.is_none() && it.now_filed.is_none());
    let routes: BTreeSet<_> = ended.clone().map(|it| route(it.leg())).collect();
    if routes.is_empty() {
        return Ok(());
    }

    // A leg that is filed for the first time can also be one that a planner has entered.
    let is_candidate = |leg: &Leg| routes.contains(&route(leg)) && change.writes_leg(leg.id);
    let candidates = newly_filed_legs(change, &is_candidate)?;
    let ids: Vec<LegId> = candidates.iter().map(|leg| leg.id).collect();
    let existing = change.legs(Side::Before, &ids)?;
    let is_new = |leg: &Leg| existing.get(&leg.id).is_none_or(|it| !has_same_route(it, leg));
    let added = candidates.into_iter().filter(is_new);
    let added: BTreeMap<([AirportCode; 2], UtcTime), Leg> =
        added.map(|leg| ((route(&leg), leg.block.departure()), leg)).collect();

    for deleted in ended.map(Edit::leg) {
        let departure = deleted.block.departure().0;
        let key = |shift: i64| (route(deleted), UtcTime(departure.saturating_add(shift)));
        let near = added.range(key(-DAY)..=key(DAY)).map(|(_, leg)| leg);
        if let Some(new) = near.min_by_key(|it| it.block.departure().0.abs_diff(departure)) {
            warnings.push(&LegWarning::Returning { deleted: *deleted, new: *new });
        }
    }
    Ok(())
}

/// A merge whose commands are not stored yet. It lacks the new values of the legs that no planner had edited.
struct PendingChange<'a> {
    snapshot: &'a Snapshot,
    cancel: &'a Cancel,
    writes: Writes,
}

impl Change for PendingChange<'_> {
    fn legs(&self, side: Side, ids: &[LegId]) -> Result<BTreeMap<LegId, Leg>> {
        self.cancel.check()?;
        let current = |(id, row): (&LegId, Option<LegRow>)| {
            let leg = match self.writes.edited.get(id) {
                Some(after) if side == Side::After => *after,
                _ => row.map(|it| it.leg),
            };
            Some((*id, leg?))
        };
        Ok(ids.iter().zip(self.snapshot.legs(ids)?).filter_map(current).collect())
    }

    fn filings(&self, side: Side, flights: &BTreeSet<FlightId>) -> Result<Vec<Filing>> {
        self.cancel.check()?;
        let filing = |flight: &FlightId| match self.writes.filings.get(flight) {
            Some(after) if side == Side::After => Ok(after.clone()),
            _ => Ok(self.snapshot.filing(*flight)?),
        };
        flights.iter().map(filing).collect()
    }

    fn refiled_flights(&self) -> Vec<FlightId> {
        self.writes.filings.keys().copied().collect()
    }

    fn writes_leg(&self, id: LegId) -> bool {
        self.writes.ids.binary_search(&id).is_ok()
    }
}
