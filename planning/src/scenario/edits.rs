//! Computes the events that change the entries of a scenario: for written rows, and for a dropped entry.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Event, Leg, LegId, RowKey, ScenarioEntry};
use rotabase_projection::{LegRow, ScenarioRow, Snapshot};
use rotabase_values::error::{Result, SqlError, error};

use super::companions::drop_companions;
use super::designators::{backdated_successors, vacated_designator};
use super::earlier_changes::{keeping_shared, keeping_undecided};
use super::filed_change::FiledChange;
use super::rows::{entry_in, filing_of, filing_row, leg_in};
use super::{AppliedScenario, ENTRIES_MAX, ScenarioView, adoption, compare, merge_filing};
use crate::undo::filing::Days;
use crate::undo::{Limits, filing};

/// The number of legs that are read between checks for cancellation.
const LEGS_AT_ONCE: usize = 4096;

/// The new entry for each of some rows, or `None` if a row's entry is removed.
pub type Edits = BTreeMap<RowKey, Option<ScenarioEntry>>;

fn event((key, entry): (RowKey, Option<ScenarioEntry>)) -> Event {
    entry.map_or(Event::ScenarioEntryRemoved(key), |it| Event::ScenarioEntryStored(Box::new(it)))
}

/// The writes of a transaction in a scenario.
#[derive(Debug)]
pub struct Writes<'a> {
    /// The rows that its events change.
    pub keys: BTreeSet<RowKey>,
    /// The columns that it has set in rows in conflict, even if it has not changed their values.
    pub assigned: &'a [(RowKey, &'static str)],
    /// The entries that return as far as their rows equal the plan's.
    pub restored: &'a [ScenarioEntry],
}

/// Returns the events that record the `writes` of `view`, and the adopted ids, in the scenario `base`. Fails with 54000 if
/// the scenario would have too many entries.
pub fn record_edits(
    base: &ScenarioView,
    view: &Snapshot,
    writes: Writes<'_>,
    limits: &Limits,
) -> Result<Vec<Event>> {
    let (plan, scenario, adopted) = (base.snapshot.plan(), &base.scenario, &base.adopted);
    let listed = |entry: &Option<ScenarioEntry>| {
        u64::from(entry.as_ref().is_some_and(ScenarioEntry::is_listed))
    };
    let (mut count, mut edits) = (scenario.entries, adopted.clone());
    for (key, entry) in adopted {
        limits.check()?;
        count = count + listed(entry) - listed(&plan.scenario_entry(scenario.id(), *key)?);
    }

    let restored: BTreeMap<_, _> = writes.restored.iter().map(|it| (it.key, it)).collect();
    let mut assigned: BTreeMap<RowKey, Vec<&str>> = BTreeMap::new();
    for (key, column) in writes.assigned {
        assigned.entry(*key).or_default().push(column);
    }
    let mut keys = writes.keys;
    keys.extend(assigned.keys().chain(restored.keys()));

    let mut events = Vec::new();
    for current in compare(plan, view, &keys)? {
        limits.check()?;
        let (key, conflict) = (current.key, base.conflict(current.key));
        let earlier = match adopted.get(&key) {
            Some(earlier) => earlier.clone(),
            None if scenario.entries == 0 => None,
            None => plan.scenario_entry(scenario.id(), key)?,
        };
        // Removing the entry first renews its time, which makes a duplicate or a partial flight a deliberate one.
        let is_renewed = conflict.is_some_and(|it| repeats_designator(&current, it));
        events.extend(is_renewed.then_some(Event::ScenarioEntryRemoved(key)));

        let revisions = airplane_revisions(&current, plan, view)?;
        let entry = match (restored.get(&key), conflict) {
            (Some(&old), _) if !current.is_change() => old.clone(),
            (Some(old), _) => keeping_undecided(current, old, &[]),
            (None, Some(old)) => {
                keeping_undecided(current, old, assigned.get(&key).map_or(&[], Vec::as_slice))
            }
            (None, None) => keeping_shared(current, earlier.as_ref()),
        };
        let entry = match revisions {
            Some(revisions) => Some(with_revisions(entry, revisions)),
            None => Some(entry).filter(ScenarioEntry::is_change),
        };
        if entry != earlier || is_renewed {
            count = count + listed(&entry) - listed(&earlier);
            edits.insert(key, entry);
        }
    }

    if count > ENTRIES_MAX {
        let idle = idle_deletions(plan, scenario, &edits)?;
        return Err(too_large(scenario, &count.to_string(), idle));
    }
    events.extend(edits.into_iter().map(event));
    Ok(events)
}

/// Returns whether an edit gives a leg the new designator that its entry in `conflict` has, or deletes it as that does.
fn repeats_designator(edit: &ScenarioEntry, conflict: &ScenarioEntry) -> bool {
    let [planned, edited, own] = [&edit.before, &edit.after, &conflict.after]
        .map(|row| leg_in(row.as_ref()).map(|leg| leg.designator));
    edited == own && planned != own
}

/// Returns an airplane's revisions in `plan` and `view` if its assignments differ. Its entry must then count their edits, even
/// if it changes no column.
fn airplane_revisions(
    edit: &ScenarioEntry,
    plan: &Snapshot,
    view: &Snapshot,
) -> Result<Option<[i64; 2]>> {
    let (RowKey::Airplane(airplane), Some(before), Some(after)) =
        (edit.key, &edit.before, &edit.after)
    else {
        return Ok(None);
    };
    let (planned, own) =
        (plan.rotations_of_airplane(airplane)?, view.rotations_of_airplane(airplane)?);
    let differ = planned.iter().map(|it| it.rotation).ne(own.iter().map(|it| it.rotation));
    Ok(differ.then(|| [before.revision(), after.revision()]))
}

fn with_revisions(entry: ScenarioEntry, [planned, own]: [i64; 2]) -> ScenarioEntry {
    match entry {
        ScenarioEntry { key, before: Some(before), after: Some(after) } => ScenarioEntry {
            key,
            before: Some(before.with_revision(planned)),
            after: Some(after.with_revision(own)),
        },
        entry => entry,
    }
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

/// Returns the events that drop an entry and its companions, or `None` if there is no such entry. Of a filing that is in
/// conflict, only the days in conflict are dropped, together with the import's changes to their legs.
pub fn drop_entry(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    (relation, key): (&str, &str),
    limits: &Limits,
) -> Result<Option<Vec<Event>>> {
    let mut parsed = RowKey::parse(relation, key);
    // While the plan has not changed, there is no id to adopt, so a series of drops reads the legs' entries only once.
    if let Some(key) = parsed.filter(|_| plan.newest() <= scenario.changed_at)
        && let Some(entry) = plan.scenario_entry(scenario.id(), key)?
        && entry.is_listed()
        && vacated_designator(&entry).is_none()
    {
        let find = |key| Ok(plan.scenario_entry(scenario.id(), key)?);
        let companions = drop_companions(plan, &entry, &find)?;
        let edits = [(key, None)].into_iter().chain(companions).map(event);
        return Ok(Some(drop_mark(&entry).into_iter().chain(edits).collect()));
    }
    let adoption::Adoption { entries, mut edits, ids } = adoption::entries(plan, scenario, limits)?;
    if let Some(RowKey::Leg(id)) = &mut parsed {
        *id = ids.get(id).map_or(*id, |leg| leg.id);
    }
    let is_named = |it: RowKey| it.table() == relation && it.to_string() == key;
    let is_meant =
        |it: &ScenarioEntry| parsed.map_or_else(|| is_named(it.key), |key| key == it.key);
    let Some(entry) = entries.iter().find(|it| is_meant(it) && it.is_listed()).cloned() else {
        return Ok(None);
    };
    let (key, backdated) = (entry.key, backdated_successors(&entry, &entries));
    let find = |key| Ok(entry_in(&entries, key).cloned());
    edits.extend(drop_companions(plan, &entry, &find)?);
    edits.insert(key, None);
    let mark = drop_mark(&entry);
    if let RowKey::Filing(flight) = key {
        let now = plan.filing(flight)?;
        let (_, days) = merge_filing(&entry, filing_row(now.clone()).as_ref());
        edits.extend(
            imported_rows(plan, scenario, &entries, &entry, &days, limits)?
                .into_iter()
                .map(|key| (key, None)),
        );
        let [before, after] = [entry.before, entry.after]
            .map(|row| filing_row(filing::with_days(&filing_of(row.as_ref()), &now, &days)));
        let rest = Some(ScenarioEntry { key, before, after })
            .filter(|it| !days.is_empty() && it.is_change());
        edits.insert(key, rest);
    }
    Ok(Some(mark.into_iter().chain(edits.into_iter().map(event)).chain(backdated).collect()))
}

/// Returns the events that precede the removal of a dropped entry. They give a leg's former entry the time zero, which
/// distinguishes the drop from an edit that reverts an import.
fn drop_mark(entry: &ScenarioEntry) -> Vec<Event> {
    let RowKey::Leg(id) = entry.key else { return Vec::new() };
    // The projections keep no former entry of a deletion.
    let restored = ScenarioEntry { after: entry.before.clone(), ..entry.clone() };
    let restored = entry.after.is_none().then(|| event((entry.key, Some(restored))));
    restored
        .into_iter()
        .chain([Event::ScenarioEntryBackdated { id, as_of: Timestamp(0) }])
        .collect()
}

/// Returns whether the latest entry of a leg was [dropped](drop_mark). The leg then follows the plan's imports.
pub(super) fn is_dropped(plan: &Snapshot, scenario: &ScenarioRow, key: RowKey) -> Result<bool> {
    let versions = plan.entry_versions(key)?;
    let latest = versions.iter().rfind(|it| it.created_at == scenario.created_at);
    Ok(latest.is_some_and(|it| it.since == Timestamp(0) && it.ended_at.is_some() && !it.is_merged))
}

/// Returns the keys of the `entries` that only apply the change of the entry `filing` on `days`. An entry in conflict is
/// left to the planner.
fn imported_rows(
    plan: &Snapshot,
    scenario: &ScenarioRow,
    entries: &[ScenarioEntry],
    filing: &ScenarioEntry,
    days: &Days,
    limits: &Limits,
) -> Result<Vec<RowKey>> {
    let [before, after] = [&filing.before, &filing.after].map(|row| filing_of(row.as_ref()));
    let mut imported = Vec::new();
    for change in FiledChange::between(&before, &after, days) {
        let Some(entry) = entry_in(entries, change.key()) else { continue };
        let own_edit =
            ScenarioEntry { before: change.applied_to(entry.before.as_ref()), ..entry.clone() };
        if !own_edit.is_change() {
            imported.push(entry.clone());
        }
    }

    imported.sort_by_key(|entry| entry.key);
    let applied = AppliedScenario::merged(plan, scenario, imported, limits)?;
    Ok(applied.entries.iter().filter(|it| it.conflict.is_none()).map(|it| it.entry.key).collect())
}
