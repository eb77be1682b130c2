//! Computes the entries for a transaction's writes to airplanes, assignments and maintenance periods.
//!
//! Writing an assignment or a period replaces all earlier changes to that rotation or period, on every airplane, with the
//! difference between the plan and the transaction's view. The other parts of the written entries stay, even in conflict.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{RotationId, RowKey, ScenarioEntry};
use rotabase_projection::Snapshot;
use rotabase_values::error::Result;

use super::airplane_entry::AirplaneEntry;
use super::plan_history::PlanHistory;
use super::{Movable, Part, airplane_of, parts};
use crate::scenario::conflict::Reason;
use crate::scenario::edits::keeping_shared;
use crate::scenario::{Edits, ScenarioView, compare};
use crate::undo::Limits;

/// The rows whose earlier changes a transaction replaces.
#[derive(Default)]
struct Written {
    moves: BTreeSet<Movable>,
    /// The airplanes, without their assignments, and the periods.
    rows: BTreeSet<RowKey>,
}

impl Written {
    /// Compares the rows `keys` of the transaction's `view` with the scenario that it found.
    fn of(base: &ScenarioView, view: &Snapshot, keys: &BTreeSet<RowKey>) -> Result<Self> {
        let mut written = Self::default();
        for change in compare(&base.snapshot, view, keys)? {
            if let RowKey::Period(_, id) = change.key {
                let row = Movable::Period(id);
                if change.is_change() || base.fleet.held.contains_key(&row) {
                    written.moves.insert(row);
                }
                written.rows.insert(change.key);
            } else {
                written.add_airplane(base, &change)?;
            }
        }
        Ok(written)
    }

    fn add_airplane(&mut self, base: &ScenarioView, change: &ScenarioEntry) -> Result<()> {
        let (key, plan) = (change.key, base.snapshot.plan());
        self.moves.extend(parts(change).into_iter().map(|it| it.0));
        let Some(earlier) = plan.scenario_entry(base.scenario.id(), key)? else {
            self.rows.insert(key);
            return Ok(());
        };

        // An entry cannot add a rotation to an airplane that it deletes, or remove one from an airplane that it adds.
        let split = AirplaneEntry::new(key, Some(change), None);
        let (gains, loses) = (!split.added.is_empty(), !split.removed.is_empty());
        let fits = (!gains || earlier.after.is_some()) && (!loses || earlier.before.is_some());
        let only_assigns = (gains || loses) && !split.own.is_change();
        let keeps_conflict = base.fleet.rejected.contains(&key) && only_assigns && fits;
        if !keeps_conflict {
            self.rows.insert(key);
        }

        for (row, part) in parts(&earlier) {
            let listed = base.fleet.held.get(&row).filter(|it| it.listed_at == key);
            let is_decided = listed.is_some_and(|it| match it.reason {
                None => !keeps_conflict,
                // An airplane's only rotation is one field, which the transaction sets again.
                Some(Reason::Field(_)) => gains,
                Some(_) => false,
            });
            let lacks_airplane = if part == Part::Addition {
                change.after.is_none()
            } else {
                change.before.is_none()
            };
            if is_decided || lacks_airplane {
                self.moves.insert(row);
            }
        }
        Ok(())
    }

    fn has_rotation(&self, id: RotationId) -> bool {
        self.moves.contains(&Movable::Rotation(id))
    }
}

/// An airplane or a period whose entry may change.
struct Affected {
    /// The plan's row and the transaction's.
    current: ScenarioEntry,
    /// The stored entry.
    earlier: Option<ScenarioEntry>,
}

/// Returns the edits that record the airplanes and periods `keys` of `view`. A row that equals the plan's gets its changes
/// in `restored`, if any.
pub(in crate::scenario) fn record(
    base: &ScenarioView,
    view: &Snapshot,
    keys: &BTreeSet<RowKey>,
    restored: &[ScenarioEntry],
    limits: &Limits,
) -> Result<Edits> {
    let (plan, written) = (base.snapshot.plan(), Written::of(base, view, keys)?);
    let restored: Vec<_> = restored.iter().filter(|it| airplane_of(it.key).is_some()).collect();
    let rows = restored.iter().flat_map(|it| parts(it)).map(|it| it.0);
    let related = written.moves.iter().copied().chain(rows).flat_map(|row| base.index.keys(row));
    let keys = related.chain(keys.iter().copied()).chain(restored.iter().map(|it| it.key));

    let (mut airplanes, mut periods) = (Vec::new(), BTreeMap::<_, Vec<_>>::new());
    for current in compare(plan, view, &keys.collect())? {
        limits.check()?;
        let earlier = plan.scenario_entry(base.scenario.id(), current.key)?;
        match current.key {
            RowKey::Period(_, id) => periods.entry(id).or_default(),
            _ => &mut airplanes,
        }
        .push(Affected { current, earlier });
    }

    let restored: BTreeMap<_, _> = restored.into_iter().map(|it| (it.key, it)).collect();
    let mut edits = airplane_entries(&airplanes, &written, &restored);
    let mut history = PlanHistory::new(plan);
    for (id, rows) in &periods {
        limits.check()?;
        let row = Movable::Period(*id);
        edits.extend(period_entries(rows, row, &written, &restored, &mut history)?);
    }

    for it in airplanes.iter().chain(periods.values().flatten()) {
        if edits.get(&it.current.key) == Some(&it.earlier) {
            edits.remove(&it.current.key);
        }
    }
    Ok(edits)
}

fn airplane_entries(
    airplanes: &[Affected],
    written: &Written,
    restored: &BTreeMap<RowKey, &ScenarioEntry>,
) -> Edits {
    let mut entries = Vec::new();
    for Affected { current, earlier } in airplanes {
        let (key, planned) = (current.key, current.before.as_ref());
        let mut entry = AirplaneEntry::new(key, earlier.as_ref(), planned);
        let mut new = AirplaneEntry::new(key, Some(current), None);
        entry.retain(|id| !written.has_rotation(id));
        new.retain(|id| written.has_rotation(id));
        entry.removed.extend(new.removed);
        entry.added.extend(new.added);
        if written.rows.contains(&key) {
            entry.own = own_change(new.own, &entry.own, current.is_change());
        }
        entries.push(entry);
    }

    let changed: BTreeSet<RotationId> =
        entries.iter().flat_map(|it| it.removed.iter().chain(&it.added)).copied().collect();
    for (entry, Affected { current, .. }) in entries.iter_mut().zip(airplanes) {
        let Some(&stored) = restored.get(&current.key) else { continue };
        let mut old = AirplaneEntry::new(current.key, Some(stored), current.before.as_ref());
        old.retain(|id| !changed.contains(&id));
        entry.removed.extend(old.removed);
        entry.added.extend(old.added);
        entry.displaced = entry.displaced.or(old.displaced);
        if !entry.own.is_change() && (old.own.is_change() || current.before.is_none()) {
            entry.own = old.own;
        }
    }
    entries.into_iter().map(|it| (it.own.key, it.joined())).collect()
}

/// Adds the `earlier` changes that the plan shares to the `new` change of an airplane's own row. `differs` is whether the
/// airplane or its assignments differ from the plan's.
fn own_change(new: ScenarioEntry, earlier: &ScenarioEntry, differs: bool) -> ScenarioEntry {
    if !earlier.is_change() {
        return new;
    }
    let kept = keeping_shared(new.clone(), Some(earlier));
    match (kept.before.clone().zip(kept.after.clone()), new.before.as_ref().zip(new.after.as_ref()))
    {
        (Some((before, after)), Some((planned, shown))) => ScenarioEntry {
            key: new.key,
            before: Some(before.with_revision(planned.revision())),
            after: Some(after.with_revision(shown.revision())),
        },
        _ if differs => new,
        _ => kept,
    }
}

/// Returns the entries of one period, given its `rows` on all affected airplanes.
fn period_entries(
    rows: &[Affected],
    row: Movable,
    written: &Written,
    restored: &BTreeMap<RowKey, &ScenarioEntry>,
    history: &mut PlanHistory<'_>,
) -> Result<Edits> {
    let is_replaced = written.moves.contains(&row);
    let old: Vec<_> = rows.iter().filter_map(|it| restored.get(&it.current.key).copied()).collect();

    // The deletion of a sheet's period is no part of a move until the plan has had the period on that airplane.
    let mut unplanned = BTreeSet::new();
    for Affected { current, earlier } in rows.iter().filter(|it| it.current.before.is_none()) {
        for entry in earlier.iter().chain(restored.get(&current.key).copied()) {
            unplanned.extend(history.is_unplanned_deletion(entry)?.then_some(entry.key));
        }
    }
    let awaits_plan = |it: &ScenarioEntry| it.after.is_none() && unplanned.contains(&it.key);

    let mut edits = Edits::new();
    for Affected { current, earlier } in rows {
        let is_written = written.rows.contains(&current.key);
        let is_edit = |it: &&ScenarioEntry| it.before.is_some() && it.after.is_some();
        let entry = if is_written {
            let shared = earlier.as_ref().filter(|it| !is_replaced || is_edit(it));
            Some(keeping_shared(current.clone(), shared)).filter(ScenarioEntry::is_change)
        } else {
            earlier.clone().filter(|it| !is_replaced || current.is_change() || awaits_plan(it))
        };
        edits.insert(current.key, entry);
    }

    // A move returns only as a whole.
    let is_restored = edits.values().flatten().all(awaits_plan);
    for entry in old.into_iter().filter(|it| is_restored || awaits_plan(it)) {
        edits.entry(entry.key).or_default().get_or_insert_with(|| entry.clone());
    }
    Ok(edits)
}

/// Returns the number of airplanes, assignments and periods in conflict that writing the rows `keys` of `view` replaces,
/// and the parts of the entries that held their changes.
pub(in crate::scenario) fn replaced(
    base: &ScenarioView,
    view: &Snapshot,
    keys: &BTreeSet<RowKey>,
) -> Result<(usize, Vec<ScenarioEntry>)> {
    let written = Written::of(base, view, keys)?;
    let mut held = base.fleet.held.clone();
    held.retain(|row, _| written.moves.contains(row));
    let mut rejected = base.fleet.rejected.clone();
    rejected.retain(|key| match key {
        RowKey::Period(_, id) if written.moves.contains(&Movable::Period(*id)) => true,
        key => written.rows.contains(key),
    });

    let mut entries = Vec::new();
    let moved = held.values().flat_map(|it| it.parts.keys());
    for key in moved.chain(rejected.iter().copied()).collect::<BTreeSet<_>>() {
        let stored = base.snapshot.plan().scenario_entry(base.scenario.id(), key)?;
        if let RowKey::Period(..) = key {
            entries.extend(stored);
            continue;
        }
        let mut entry = AirplaneEntry::new(key, stored.as_ref(), None);
        entry.retain(|id| held.contains_key(&Movable::Rotation(id)));
        if !rejected.contains(&key) {
            entry.drop_own(None);
        }
        entries.extend(entry.joined());
    }
    Ok((held.values().filter(|it| it.reason.is_some()).count() + rejected.len(), entries))
}
