//! Treats an assignment or a maintenance period as one row, whichever airplane it is on.
//!
//! Entries are stored by airplane, so a move is a removal in one entry and an addition in another, and an airplane's
//! entry holds parts of many moves. A [`Move`] collects all parts that concern one rotation or period. They apply, are
//! dropped and are kept together, and independently of the other parts of their entries.

mod airplane_entry;
mod conflicts;
mod decisions;
mod index;
mod plan_history;
mod recording;
mod second_airplanes;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

pub(super) use airplane_entry::own_row;
pub(super) use conflicts::{FleetConflicts, apply_assignments, contested, hold_back};
pub(super) use decisions::{dropped, prevailing};
pub(super) use index::MoveIndex;
pub(super) use recording::{record, replaced};
use rotabase_engine::schedule::{
    ChildKey, PeriodId, Registration, RotationId, RowKey, RowState, ScenarioEntry,
};
use rotabase_projection::Snapshot;
use rotabase_values::error::Result;
pub use second_airplanes::{SecondAirplane, second_airplanes};

use super::constraints::references;
use crate::undo::Limits;
use crate::undo::fields::difference;

/// A rotation or a maintenance period, regardless of its airplane.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Movable {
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

    /// Returns whether it is in a state of the row that [`Self::key`] names.
    fn is_in(self, row: Option<&RowState>) -> bool {
        match self {
            Self::Rotation(id) => references(row).binary_search(&id).is_ok(),
            Self::Period(_) => row.is_some(),
        }
    }
}

impl fmt::Display for Movable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Rotation(id) => write!(f, "rotation {id}"),
            Self::Period(id) => ChildKey::Period(*id).fmt(f),
        }
    }
}

/// The change that one entry makes to a rotation or period.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Part {
    Removal,
    Addition,
    /// The entry changes a period's values.
    Edit,
}

/// Returns the airplane of an entry that can be part of a move.
pub(super) fn airplane_of(key: RowKey) -> Option<Registration> {
    if let RowKey::Airplane(it) | RowKey::Period(it, _) = key { Some(it) } else { None }
}

/// Returns the changes that an entry makes to rotations and periods.
fn parts(entry: &ScenarioEntry) -> Vec<(Movable, Part)> {
    let (before, after) = (entry.before.as_ref(), entry.after.as_ref());
    match (entry.key, before, after) {
        (RowKey::Airplane(_), ..) => {
            let (before, after) = (references(before), references(after));
            let removed = difference(before, after).map(|id| (*id, Part::Removal));
            let added = difference(after, before).map(|id| (*id, Part::Addition));
            removed.chain(added).map(|(id, part)| (Movable::Rotation(id), part)).collect()
        }
        (RowKey::Period(_, id), Some(_), None) => vec![(Movable::Period(id), Part::Removal)],
        (RowKey::Period(_, id), None, Some(_)) => vec![(Movable::Period(id), Part::Addition)],
        (RowKey::Period(_, id), Some(_), Some(_)) => vec![(Movable::Period(id), Part::Edit)],
        _ => Vec::new(),
    }
}

/// All changes of a scenario to one rotation or period. It is a plain assignment without `from`, and a deletion without
/// `to`.
#[derive(Clone, Debug)]
struct Move {
    row: Movable,
    /// The airplanes from which the scenario removes it.
    from: Vec<Registration>,
    /// The airplanes to which the scenario adds it.
    to: Vec<Registration>,
    /// The airplanes on which the scenario edits the period.
    edited: Vec<Registration>,
}

impl Move {
    /// Groups the parts of `entries` by rotation or period.
    fn all<'e>(entries: impl Iterator<Item = &'e ScenarioEntry>) -> Vec<Self> {
        let mut moves = BTreeMap::new();
        for entry in entries {
            let Some(airplane) = airplane_of(entry.key) else { continue };
            for (row, part) in parts(entry) {
                let empty = Self { row, from: Vec::new(), to: Vec::new(), edited: Vec::new() };
                let it = moves.entry(row).or_insert(empty);
                match part {
                    Part::Removal => it.from.push(airplane),
                    Part::Addition => it.to.push(airplane),
                    Part::Edit => it.edited.push(airplane),
                }
            }
        }
        moves.into_values().collect()
    }

    fn airplanes(&self) -> impl Iterator<Item = Registration> {
        self.from.iter().chain(&self.to).chain(&self.edited).copied()
    }

    /// Returns the keys of its entries.
    fn keys(&self) -> impl Iterator<Item = RowKey> {
        self.airplanes().map(|airplane| self.row.key(airplane))
    }
}

/// Returns the airplanes that have each of `rows`, in ascending order. A row without an airplane may be absent.
fn airplanes_with(
    snapshot: &Snapshot,
    rows: impl Iterator<Item = Movable>,
    limits: &Limits,
) -> Result<BTreeMap<Movable, Vec<Registration>>> {
    let (mut found, mut periods) = (BTreeMap::<_, Vec<_>>::new(), BTreeSet::new());
    for row in rows {
        limits.check()?;
        match row {
            Movable::Rotation(id) => {
                let airplanes = snapshot.airplanes_of_rotation(id)?;
                found.insert(row, airplanes.iter().map(|it| it.registration).collect());
            }
            Movable::Period(id) => {
                periods.insert(id);
            }
        }
    }

    for (airplane, id) in snapshot.airplanes_of_periods(&periods)? {
        found.entry(Movable::Period(id)).or_default().push(airplane);
    }
    Ok(found)
}
