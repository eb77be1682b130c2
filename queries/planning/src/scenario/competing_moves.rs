//! Finds the rotations and maintenance periods that the scenario and the plan have moved to different airplanes.
//!
//! A move is a removal and an addition. The two removals agree and the additions have different keys, so no field of an
//! entry differs. The entry of the addition is therefore put in conflict here.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{
    AggregateId, ChildKey, PeriodId, Registration, RotationId, RowKey, RowState, ScenarioEntry,
    ScenarioId,
};
use rotabase_projection::Snapshot;
use rotabase_values::error::Result;

use super::Edits;
use super::conflict::Reason;
use super::constraints::references;
use crate::undo::Limits;
use crate::undo::fields::difference;

/// A rotation or a maintenance period, regardless of its airplane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Movable {
    Rotation(RotationId),
    Period(PeriodId),
}

impl Movable {
    /// Returns the row that stores it on an airplane.
    fn key(self, airplane: Registration) -> RowKey {
        match self {
            Self::Rotation(_) => RowKey::Airplane(airplane),
            Self::Period(id) => RowKey::Period(airplane, id),
        }
    }

    fn is_on(self, airplane: Registration, snapshot: &Snapshot) -> Result<bool> {
        Ok(match self {
            Self::Rotation(id) => snapshot.assigned_rotation(airplane, id)?.is_some(),
            Self::Period(id) => {
                snapshot.has_child(AggregateId::Airplane(airplane), ChildKey::Period(id))?
            }
        })
    }

    fn is_on_any(
        self,
        airplanes: impl Iterator<Item = Registration>,
        snapshot: &Snapshot,
    ) -> Result<bool> {
        for airplane in airplanes {
            if self.is_on(airplane, snapshot)? {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Removes it from a state of the row that [`Self::key`] names.
    fn remove_from(self, row: &mut Option<RowState>) {
        match (self, row) {
            (Self::Rotation(id), Some(RowState::Airplane { rotations, .. })) => {
                rotations.retain(|rotation| *rotation != id);
            }
            (Self::Rotation(_), _) => {}
            (Self::Period(_), period) => *period = None,
        }
    }

    fn airplanes(self, snapshot: &Snapshot) -> Result<Vec<Registration>> {
        if let Self::Rotation(id) = self {
            let rows = snapshot.airplanes_of_rotation(id)?;
            return Ok(rows.iter().map(|row| row.registration).collect());
        }

        // Periods have no index by id.
        let mut airplanes = Vec::new();
        for airplane in snapshot.registrations()? {
            if self.is_on(airplane, snapshot)? {
                airplanes.push(airplane);
            }
        }
        Ok(airplanes)
    }
}

/// A scenario's move from an airplane that no longer has the rotation or period in the plan.
#[derive(Debug)]
pub(super) struct SharedMove {
    moved: Movable,
    /// The airplanes from which the scenario removes it.
    from: Vec<Registration>,
    /// The airplanes to which the scenario adds it.
    to: Vec<Registration>,
    /// The airplanes that have it in the plan.
    planned: Vec<Registration>,
}

impl SharedMove {
    /// Returns the keys of the move's entries.
    pub(super) fn keys(&self) -> impl Iterator<Item = RowKey> {
        self.from.iter().chain(&self.to).map(|airplane| self.moved.key(*airplane))
    }

    /// Returns the airplanes to which only the scenario moves it.
    fn own(&self) -> impl Iterator<Item = Registration> {
        self.to.iter().copied().filter(|airplane| !self.planned.contains(airplane))
    }

    /// Returns the airplanes on which only the plan has it, unless the plan has made the whole move.
    fn rivals(&self) -> impl Iterator<Item = Registration> {
        let is_other = |it: &Registration| !self.from.contains(it) && !self.to.contains(it);
        self.planned.iter().copied().filter(move |it| is_other(it) && self.own().next().is_some())
    }

    /// Returns the entries that are in conflict, with the reason.
    pub(super) fn conflicts(&self) -> Vec<(RowKey, Reason)> {
        let Some(planned) = self.rivals().next() else { return Vec::new() };
        let moved = match self.moved {
            Movable::Rotation(id) => format!("rotation {id}"),
            Movable::Period(id) => ChildKey::Period(id).to_string(),
        };

        let reason = |own| Reason::Moved { moved: moved.clone(), planned, own };
        self.own().map(|own| (self.moved.key(own), reason(own))).collect()
    }

    /// Returns each row that must yield if the scenario's move prevails, with the rotation or period that it loses.
    pub(super) fn rival_rows(&self) -> impl Iterator<Item = (RowKey, RowKey)> {
        self.rivals().map(|airplane| {
            let key = self.moved.key(airplane);
            match self.moved {
                Movable::Rotation(id) => (key, RowKey::Rotation(id)),
                Movable::Period(_) => (key, key),
            }
        })
    }
}

/// Returns whether the entry for `key` can be part of a move.
pub(super) fn can_move(key: RowKey) -> bool {
    matches!(key, RowKey::Airplane(_) | RowKey::Period(..))
}

/// Returns the rotations or the period that the row `one` has and the row `other` lacks.
fn only_in(key: RowKey, one: Option<&RowState>, other: Option<&RowState>) -> Vec<Movable> {
    if let RowKey::Period(_, id) = key {
        return Vec::from_iter((one.is_some() && other.is_none()).then_some(Movable::Period(id)));
    }
    difference(references(one), references(other)).copied().map(Movable::Rotation).collect()
}

/// Returns the moves among `entries` whose removal `plan` has made too.
pub(super) fn shared_moves<'e>(
    plan: &Snapshot,
    entries: impl IntoIterator<Item = &'e ScenarioEntry>,
    limits: &Limits,
) -> Result<Vec<SharedMove>> {
    let (mut removed, mut added) = (BTreeMap::<_, Vec<_>>::new(), BTreeMap::<_, Vec<_>>::new());
    for ScenarioEntry { key, before, after } in entries {
        let (RowKey::Airplane(airplane) | RowKey::Period(airplane, _)) = *key else { continue };
        for moved in only_in(*key, before.as_ref(), after.as_ref()) {
            removed.entry(moved).or_default().push(airplane);
        }
        for moved in only_in(*key, after.as_ref(), before.as_ref()) {
            added.entry(moved).or_default().push(airplane);
        }
    }

    let mut moves = Vec::new();
    for (moved, from) in removed {
        limits.check()?;
        let Some(to) = added.remove(&moved) else { continue };
        let kept = from.iter().map(|airplane| moved.is_on(*airplane, plan));
        if kept.collect::<Result<Vec<_>>>()?.contains(&false) {
            moves.push(SharedMove { moved, from, to, planned: moved.airplanes(plan)? });
        }
    }
    Ok(moves)
}

/// Extends the `edits` of a transaction that has decided a competing move, so that the scenario keeps showing its `view`.
///
/// - If the view has the rotation or period on both the scenario's and the plan's airplane, that second assignment is
///   deliberate. The scenario forgets the removal that would make it a competing move.
/// - If the view has it on neither, the transaction has moved it again or deleted it. The scenario forgets the addition
///   that was in conflict, which would otherwise apply.
pub(super) fn settle_moves(
    [plan, view]: [&Snapshot; 2],
    scenario: ScenarioId,
    edits: &mut Edits,
    limits: &Limits,
) -> Result<()> {
    let stored = plan.scenario_fleet_entries(scenario)?;
    let earlier_moves = shared_moves(plan, &stored, limits)?;
    let mut entries: Edits = stored.into_iter().map(|entry| (entry.key, Some(entry))).collect();
    let edited = edits.iter().filter(|(key, _)| can_move(**key));
    entries.extend(edited.map(|(key, entry)| (*key, entry.clone())));

    let mut forgotten = BTreeSet::new();
    for shared in earlier_moves.iter().filter(|it| it.rivals().next().is_some()) {
        if !shared.moved.is_on_any(shared.rivals(), view)? {
            for own in shared.own() {
                if !shared.moved.is_on(own, view)? {
                    forgotten.insert((shared.moved.key(own), shared.moved, Half::Addition));
                }
            }
        }
    }
    for shared in shared_moves(plan, entries.values().flatten(), limits)? {
        if shared.rivals().next().is_some() && shared.moved.is_on_any(shared.own(), view)? {
            let left = shared.from.iter().filter(|it| !shared.planned.contains(it));
            forgotten.extend(left.map(|it| (shared.moved.key(*it), shared.moved, Half::Removal)));
        }
    }

    for (key, moved, half) in forgotten {
        let Some(Some(entry)) = entries.get_mut(&key) else { continue };
        moved.remove_from(match half {
            Half::Removal => &mut entry.before,
            Half::Addition => &mut entry.after,
        });
        edits.insert(key, entry.is_change().then(|| entry.clone()));
    }
    Ok(())
}

/// One of the two entries of a move.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Half {
    Removal,
    Addition,
}
