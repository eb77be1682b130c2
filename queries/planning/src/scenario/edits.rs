//! Computes the events that change the entries of a scenario: for written rows, and for a dropped entry.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{
    AggregateId, ChildRow, Event, Leg, LegId, RowKey, RowState, ScenarioEntry,
};
use rotabase_engine::sort::SharedSort as _;
use rotabase_projection::{LegRow, ScenarioRow, Snapshot};
use rotabase_values::error::{Result, SqlError, error};

use super::filed_change::FiledChange;
use super::moves::{self, airplane_of};
use super::rows::{filing_of, filing_row};
use super::{AppliedScenario, ENTRIES_MAX, ScenarioView, adoption, compare, merge_filing, target};
use crate::undo::fields::{Tolerance, without_shared};
use crate::undo::filing::Days;
use crate::undo::state::State;
use crate::undo::{Limits, filing};

/// The number of legs that are read between checks for cancellation.
const LEGS_AT_ONCE: usize = 4096;

/// The new entry for each of some rows, or `None` if a row's entry is removed.
pub type Edits = BTreeMap<RowKey, Option<ScenarioEntry>>;

fn event((key, entry): (RowKey, Option<ScenarioEntry>)) -> Event {
    entry.map_or(Event::ScenarioEntryRemoved(key), |it| Event::ScenarioEntryStored(Box::new(it)))
}

/// Returns the events that record the rows `written` of `view`, and the adopted ids, in the scenario `base`. A row that
/// equals the plan's gets its entry in `restored`, if any. Fails with 54000 if the scenario would have too many entries.
pub fn record_edits(
    base: &ScenarioView,
    view: &Snapshot,
    written: &BTreeSet<RowKey>,
    restored: &[ScenarioEntry],
    limits: &Limits,
) -> Result<Vec<Event>> {
    let (plan, scenario, adopted) = (base.snapshot.plan(), &base.scenario, &base.adopted);
    let (fleet, written) = written.iter().partition(|key| airplane_of(**key).is_some());
    let (mut count, mut edits) = (scenario.entries, adopted.clone());
    edits.extend(moves::record(base, view, &fleet, restored, limits)?);
    for (key, entry) in &edits {
        limits.check()?;
        let is_stored = plan.scenario_entry(scenario.id(), *key)?.is_some();
        count = count + u64::from(entry.is_some()) - u64::from(is_stored);
    }

    let restored: BTreeMap<_, _> = restored.iter().map(|it| (it.key, it)).collect();
    for entry in compare(plan, view, &written)? {
        limits.check()?;
        let key = entry.key;
        let earlier = match adopted.get(&key) {
            Some(earlier) => earlier.clone(),
            None if scenario.entries == 0 => None,
            None => plan.scenario_entry(scenario.id(), key)?,
        };
        let entry = Some(keeping_shared(entry, earlier.as_ref())).filter(ScenarioEntry::is_change);
        let entry = entry.or_else(|| restored.get(&key).copied().cloned());
        if entry != earlier {
            count = count + u64::from(entry.is_some()) - u64::from(earlier.is_some());
            edits.insert(key, entry);
        }
    }

    if count > ENTRIES_MAX {
        let idle = idle_deletions(plan, scenario, &edits)?;
        return Err(too_large(scenario, &count.to_string(), idle));
    }
    Ok(edits.into_iter().map(event).collect())
}

/// Adds the changes of the row's `earlier` entry that the plan shares for the moment, so that they outlast the plan's.
pub(super) fn keeping_shared(
    mut entry: ScenarioEntry,
    earlier: Option<&ScenarioEntry>,
) -> ScenarioEntry {
    let Some(earlier) = earlier.filter(|it| it.before != entry.before) else { return entry };
    let (key, plan) = (entry.key, entry.before.as_ref());
    if !entry.is_change() && target(earlier, plan, Tolerance::Merge).as_ref() == Ok(&entry.before) {
        return earlier.clone();
    }
    let rows = [earlier.before.as_ref(), earlier.after.as_ref(), plan, entry.after.as_ref()];
    let period =
        |row| if let Some(RowState::Child(ChildRow::Period(it))) = row { Some(it) } else { None };
    if let [Some(a), Some(b), Some(c), Some(d)] = rows.map(|it| period(it.cloned())) {
        entry.before = Some(RowState::Child(ChildRow::Period(without_shared([&a, &b, &c, &d]))));
        return entry;
    }
    let states = rows.map(|row| State::of_row(key, row));
    let base = match &states {
        [State::Leg(Some(a)), State::Leg(Some(b)), State::Leg(Some(c)), State::Leg(Some(d))] => {
            State::Leg(Some(Box::new(without_shared([a, b, c, d].map(AsRef::as_ref)))))
        }
        [
            State::Owner(Some(a)),
            State::Owner(Some(b)),
            State::Owner(Some(c)),
            State::Owner(Some(d)),
        ] if !matches!(key, RowKey::Rotation(_)) => {
            State::Owner(Some(without_shared([a, b, c, d])))
        }
        [State::Filing(a), State::Filing(b), State::Filing(c), State::Filing(d)] => {
            State::Filing(filing::without_shared([a, b, c, d]))
        }
        _ => return entry,
    };
    entry.before = base.row(key);
    entry
}

/// Fails with 54000 if a transaction's `events` leave too many legs different from `plan`. This is much cheaper than
/// applying the events, which [`record_edits`] needs.
pub fn check_size(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    events: &[(AggregateId, Version, Event)],
    limits: &Limits,
) -> Result<()> {
    let exceeds = |count: usize| u64::try_from(count).is_ok_and(|it| it > ENTRIES_MAX);
    if !exceeds(events.len()) {
        return Ok(());
    }
    let mut legs: BTreeMap<LegId, Option<(&AggregateId, _, &Leg)>> = BTreeMap::new();
    for (owner, _, event) in events {
        let Some(id) = event.leg_id() else { continue };
        let rotation = if let AggregateId::Rotation(id) = owner { Some(*id) } else { None };
        let held = legs.entry(id).or_insert(None);
        // A leg that moves can be added to its new owner before its old one removes it.
        if event.leg().is_some() || held.is_none_or(|(holder, ..)| holder == owner) {
            *held = event.leg().map(|leg| (owner, rotation, leg));
        }
    }
    let (ids, mut count) = (legs.keys().copied().collect::<Vec<_>>(), 0);
    for ids in ids.chunks(LEGS_AT_ONCE) {
        limits.check()?;
        let differs = |(id, planned): &(&_, Option<LegRow>)| match (legs[*id], planned) {
            (Some((_, rotation, leg)), Some(row)) => {
                rotation != row.owner.rotation() || !leg.eq_ignoring_revision(&row.leg)
            }
            (own, planned) => own.is_some() != planned.is_some(),
        };
        count += ids.iter().zip(plan.legs(ids)?).filter(differs).count();
        if exceeds(count) {
            return Err(too_large(scenario, &format!("at least {count}"), 0));
        }
    }
    Ok(())
}

/// Counts the entries that delete a row which the plan lacks, once `edits` are stored.
fn idle_deletions(plan: &Snapshot, scenario: &ScenarioRow, edits: &Edits) -> Result<usize> {
    let stored = plan.scenario_entries(scenario.id())?;
    let kept = stored.iter().filter(|it| !edits.contains_key(&it.key));
    let deletions = kept.chain(edits.values().flatten()).filter(|it| it.after.is_none());
    let rows = compare(plan, plan, &deletions.map(|it| it.key).collect())?;
    Ok(rows.iter().filter(|it| it.before.is_none()).count())
}

fn too_large(scenario: &ScenarioRow, rows: &str, idle_deletions: usize) -> SqlError {
    let mut detail = format!("Scenario \"{}\" would change {rows} rows.", scenario.attributes.name);
    let mut hint = "Restore a backup into another database for a larger study.";
    if idle_deletions > 0 {
        detail = format!(
            "{detail} Deletions of rows that the plan lacks account for {idle_deletions} of them. \
             A scenario keeps the deletion of a sheet's row in case the plan loads that sheet."
        );
        hint = "Continue in a new scenario, or drop these deletions with drop_scenario_change(). \
                In scenario_changes(), their \"after\" is null.";
    }
    error!(PROGRAM_LIMIT_EXCEEDED, "a scenario can change at most {ENTRIES_MAX} rows")
        .with_detail(detail)
        .with_hint(hint)
}

/// Returns the events that drop an entry, or `None` if there is no such entry. Of a filing that is in conflict, only the
/// days in conflict are dropped, together with the import's changes to their legs. Of an airplane or a period that is in
/// conflict, only the rows in conflict are dropped. A move is always dropped on both of its airplanes.
pub fn drop_entry(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    (relation, key): (&str, &str),
    limits: &Limits,
) -> Result<Option<Vec<Event>>> {
    let mut parsed = RowKey::parse(relation, key);
    let dropped = |entry: &ScenarioEntry| match airplane_of(entry.key) {
        Some(_) => moves::dropped(plan, scenario, entry, limits),
        None => Ok(Edits::from([(entry.key, None)])),
    };
    // While the plan has not changed, there is no id to adopt, so a series of drops reads the legs' entries only once.
    if let Some(key) = parsed.filter(|_| plan.newest() <= scenario.changed_at)
        && let Some(entry) = plan.scenario_entry(scenario.id(), key)?
    {
        return Ok(Some(dropped(&entry)?.into_iter().map(event).collect()));
    }
    let adoption::Adoption { entries, mut edits, ids } = adoption::entries(plan, scenario, limits)?;
    if let Some(RowKey::Leg(id)) = &mut parsed {
        *id = ids.get(id).map_or(*id, |leg| leg.id);
    }
    let is_named = |it: RowKey| it.table() == relation && it.to_string() == key;
    let is_meant =
        |it: &ScenarioEntry| parsed.map_or_else(|| is_named(it.key), |key| key == it.key);
    let Some(entry) = entries.iter().find(|it| is_meant(it)).cloned() else { return Ok(None) };
    let key = entry.key;
    edits.extend(dropped(&entry)?);
    if let RowKey::Filing(flight) = key {
        let now = plan.filing(flight)?;
        let (_, days) = merge_filing(&entry, filing_row(now.clone()).as_ref());
        edits.extend(
            imported_rows(plan, &entries, &entry, &days, limits)?
                .into_iter()
                .map(|key| (key, None)),
        );
        let [before, after] = [entry.before, entry.after]
            .map(|row| filing_row(filing::with_days(&filing_of(row.as_ref()), &now, &days)));
        let rest = Some(ScenarioEntry { key, before, after })
            .filter(|it| !days.is_empty() && it.is_change());
        edits.insert(key, rest);
    }
    Ok(Some(edits.into_iter().map(event).collect()))
}

/// Returns the keys of the `entries` that only apply the change of the entry `filing` on `days`. An entry in conflict is
/// left to the planner.
fn imported_rows(
    plan: &Snapshot,
    entries: &[ScenarioEntry],
    filing: &ScenarioEntry,
    days: &Days,
    limits: &Limits,
) -> Result<Vec<RowKey>> {
    let [before, after] = [&filing.before, &filing.after].map(|row| filing_of(row.as_ref()));
    let mut imported = Vec::new();
    for change in FiledChange::between(&before, &after, days) {
        let Ok(index) = entries.binary_search_by_key(&change.key(), |it| it.key) else { continue };
        let entry = &entries[index];
        let own_edit =
            ScenarioEntry { before: change.applied_to(entry.before.as_ref()), ..entry.clone() };
        if !own_edit.is_change() {
            imported.push(entry.clone());
        }
    }

    imported.sort_shared_by_key(|entry| entry.key);
    let applied = AppliedScenario::new(plan, imported, Tolerance::Merge, limits)?;
    Ok(applied.entries.iter().filter(|it| it.conflict.is_none()).map(|it| it.entry.key).collect())
}
