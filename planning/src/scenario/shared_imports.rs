//! Makes an import that both a scenario and the plan have loaded the base of their merge.
//!
//! Compared with the row from before the import, an edit that reverts the import looks like no change, and would lose to
//! the other side's import. Once either side deviates from the import on a day of a flight, the entries of that day
//! therefore start from the imported rows, and the filing's entry drops the day. The next write stores these entries.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;
use rotabase_engine::schedule::{Event, Filing, FlightId, Leg, RowKey, RowState, ScenarioEntry};
use rotabase_projection::history::read::records;
use rotabase_projection::history::state::until;
use rotabase_projection::history::{Row, Subject};
use rotabase_projection::rows::ReadRows as _;
use rotabase_projection::{ScenarioRow, Snapshot};
use rotabase_values::error::Result;

use super::Edits;
use super::edits::is_dropped;
use super::filed_change::FiledChange;
use super::rows::{filing_of, filing_row, past_states, subject_of};
use crate::undo::Limits;
use crate::undo::filing::{
    Days, added_legs, effective_legs, is_equivalent, renumbered, shared_days, with_days,
};
use crate::undo::state::State;

/// The number of filings that are read from the log at a time.
const FILINGS_TOGETHER: usize = 4;

/// The stored entries of a scenario, with the edits that are not stored yet.
pub(super) struct SharedImports<'a> {
    pub(super) plan: &'a Snapshot,
    pub(super) scenario: &'a ScenarioRow,
    pub(super) edits: &'a mut Edits,
    pub(super) limits: &'a Limits,
}

/// A leg that both sides have imported.
struct SharedLeg {
    change: FiledChange,
    /// The plan's filed leg, if its import has added the leg under another id.
    twin: Option<Leg>,
    /// Whether both filings also have the same id and itinerary variation.
    is_identical: bool,
    /// Whether only the scenario files the leg on another day. The move is then an edit, and no part of the import.
    is_own_move: bool,
    /// The scenario's entry. Its rows are equal if the scenario has none.
    entry: ScenarioEntry,
    planned: Option<RowState>,
}

impl SharedImports<'_> {
    /// Adds the edits for one entry, if it is that of a filing.
    pub(super) fn rebase(&mut self, entry: &ScenarioEntry) -> Result<()> {
        let RowKey::Filing(flight) = entry.key else { return Ok(()) };
        let mut base = filing_of(entry.before.as_ref());
        let mut own = filing_of(entry.after.as_ref());
        let planned = self.plan.filing(flight)?;

        // A later file in the plan can have withdrawn the shared import, which only the history shows.
        visit_imports(
            self.plan,
            self.limits,
            flight,
            self.scenario.changed_at,
            &mut |old, new| {
                if *old == base {
                    return Ok(());
                }
                let reverted = &shared_days(&own, &base, new) & &shared_days(&own, &base, &planned);
                let days = &reverted & &shared_days(&base, &own, old);
                if days.is_empty() {
                    return Ok(());
                }

                let legs = self.shared_legs(&base, &own, old)?;
                self.rebase_days(entry.key, [&mut base, &mut own], &planned, legs, &days)
            },
        )?;
        if base == planned {
            return Ok(());
        }

        let legs = self.shared_legs(&base, &own, &planned)?;
        let days: Days = legs.iter().filter(|it| it.deviates()).map(|it| it.change.day()).collect();
        if days.is_empty() {
            return Ok(());
        }
        self.rebase_days(entry.key, [&mut base, &mut own], &planned, legs, &days)
    }

    /// Rebases the `legs` of some days, and drops these days from the two `filings` of the entry `key`.
    fn rebase_days(
        &mut self,
        key: RowKey,
        filings: [&mut Filing; 2],
        planned: &Filing,
        legs: Vec<SharedLeg>,
        days: &Days,
    ) -> Result<()> {
        for leg in legs.into_iter().filter(|it| days.contains(&it.change.day()) && !it.is_own_move)
        {
            self.rebase_leg(leg)?;
        }

        let [before, after] = filings.map(|filing| {
            *filing = with_days(filing, planned, days);
            filing_row(filing.clone())
        });
        self.set(key, Some(ScenarioEntry { key, before, after }))
    }

    fn shared_legs(&self, base: &Filing, own: &Filing, planned: &Filing) -> Result<Vec<SharedLeg>> {
        let changes = FiledChange::between(base, own, &shared_days(base, own, planned));
        let twins: BTreeMap<_, _> = added_legs(own, planned)
            .into_iter()
            .map(|leg| ((leg.designator, leg.block.departure()), leg))
            .collect();

        let filed = effective_legs(planned);
        let mut legs = Vec::new();
        for change in changes {
            self.limits.check()?;
            let twin = match &change {
                FiledChange::Added(leg) => twins
                    .get(&(leg.designator, leg.block.departure()))
                    .copied()
                    .filter(|it| is_equivalent(it, leg)),
                _ => None,
            };
            let planned = self.plan.leg(twin.as_ref().unwrap_or(change.leg()).id)?;
            let planned = planned.map(|row| RowState::Leg(row.owner.rotation(), Box::new(row.leg)));

            let key = change.key();
            let entry = match self.entry(key)? {
                None if is_dropped(self.plan, self.scenario, key)? => continue,
                entry => entry.unwrap_or(ScenarioEntry { key, before: None, after: None }),
            };
            let is_identical = filed.get(&change.leg().id) == Some(change.leg());
            let is_own_move = matches!(&change, FiledChange::Changed { before, after }
                if !after.has_flight_and_day_of(before)
                    && filed.get(&before.id).is_some_and(|it| it.has_flight_and_day_of(before)));
            legs.push(SharedLeg { change, twin, is_identical, is_own_move, entry, planned });
        }

        self.fill_missing_entries(&mut legs)?;
        Ok(legs)
    }

    /// Gives each leg without an entry the row that the scenario showed at its latest write, which was the plan's.
    fn fill_missing_entries(&self, legs: &mut [SharedLeg]) -> Result<()> {
        if self.plan.feed().is_none() {
            return Ok(());
        }
        let missing: Vec<_> =
            legs.iter_mut().map(|it| &mut it.entry).filter(|it| !it.is_change()).collect();

        let subjects = missing.iter().map(|entry| subject_of(entry.key));
        let then =
            past_states(self.plan, subjects, self.scenario.changed_at, self.limits.cancel())?;

        for entry in missing {
            entry.before = then.get(&subject_of(entry.key)).and_then(|it| it.row(entry.key));
            entry.after.clone_from(&entry.before);
        }
        Ok(())
    }

    fn rebase_leg(&mut self, leg: SharedLeg) -> Result<()> {
        let SharedLeg { mut change, twin, mut entry, planned, .. } = leg;
        if let Some(twin) = twin {
            // One of the two has its own past, so they are different rows.
            if entry.before.is_some() || self.entry(RowKey::Leg(twin.id))?.is_some() {
                return Ok(());
            }

            self.set(entry.key, None)?;
            change = FiledChange::Added(twin);
            entry.key = change.key();
            if let Some(RowState::Leg(_, leg)) = &mut entry.after {
                **leg = renumbered(leg, &twin);
            }
        }

        if entry.after.is_none() && planned.is_none() {
            return self.set(entry.key, None);
        }
        entry.before = change.applied_to(entry.before.as_ref());
        self.set(entry.key, Some(entry))
    }

    fn entry(&self, key: RowKey) -> Result<Option<ScenarioEntry>> {
        match self.edits.get(&key) {
            Some(entry) => Ok(entry.clone()),
            None => Ok(self.plan.scenario_entry(self.scenario.id(), key)?),
        }
    }

    fn set(&mut self, key: RowKey, entry: Option<ScenarioEntry>) -> Result<()> {
        let entry = entry.filter(ScenarioEntry::is_change);
        if entry != self.entry(key)? {
            self.edits.insert(key, entry);
        }
        Ok(())
    }
}

impl SharedLeg {
    /// Returns whether the plan has edited an imported value, or the scenario has before the plan's import.
    fn deviates(&self) -> bool {
        let is_same = if self.is_identical { Leg::eq_as_filed } else { is_equivalent };
        let [before, after, planned] = [&self.entry.before, &self.entry.after, &self.planned]
            .map(|row| self.change.shows_in(row.as_ref(), is_same));
        !(planned && (before || after))
    }
}

/// Calls `visit` with the old and the new filing for each change to that of `flight` after `since`, except for undos.
fn visit_imports(
    plan: &Snapshot,
    limits: &Limits,
    flight: FlightId,
    since: Timestamp,
    visit: &mut dyn FnMut(&Filing, &Filing) -> Result<()>,
) -> Result<()> {
    let Some(feed) = plan.feed().filter(|_| plan.newest() > since) else { return Ok(()) };
    let subject = Subject::Filing(flight);
    let mut history = until(subject, plan.as_of().unwrap_or(Timestamp(u64::MAX)));
    let Some(from) = until(subject, since).to else { return Ok(()) };
    history.from = from;

    let first_filing = || -> Result<Filing> {
        match past_states(plan, [subject], since, limits.cancel())?.remove(&subject) {
            Some(State::Filing(filing)) => Ok(filing),
            _ => Ok(Filing::default()),
        }
    };

    let mut previous = None;
    while !history.is_empty() {
        limits.check()?;
        let rows = plan.chunk(&mut history, FILINGS_TOGETHER, Row::decode)?;
        for (_, record) in records(&**feed, &rows)? {
            let Event::FlightFiled(filing) = record.event else { continue };
            if record.metadata.undoes.is_empty() {
                visit(&previous.map_or_else(first_filing, Ok)?, &filing)?;
            }
            previous = Some(filing);
        }
    }
    Ok(())
}
