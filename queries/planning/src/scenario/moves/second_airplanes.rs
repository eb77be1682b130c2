//! Finds the rotations and maintenance periods that a merge or an undo puts on a second airplane.
//!
//! That may be intended, so it is only a warning. Entries look the same for a deliberate second assignment as for an open
//! rotation that both sides assign, and an undo does not know why a deleted row has returned elsewhere.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AggregateId, ChildKey, Command, Registration, table_name};
use rotabase_executor::tables::CommandRequest;
use rotabase_projection::Snapshot;
use rotabase_values::error::Result;

use super::{Movable, airplanes_with};
use crate::undo::Limits;

/// A rotation or a maintenance period that gains an airplane, and then has several.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct SecondAirplane {
    /// `airplane_rotations` or `maintenance_periods`.
    pub table: &'static str,
    /// Names the rotation or period in a message.
    pub name: String,
    /// All of its airplanes, in ascending order.
    pub airplanes: Vec<Registration>,
}

/// Returns the rows that the `commands` of a merge or an undo put on a second airplane of `snapshot`.
pub fn second_airplanes(
    snapshot: &Snapshot,
    commands: &[CommandRequest],
    limits: &Limits,
) -> Result<Vec<SecondAirplane>> {
    let period =
        |key| if let ChildKey::Period(id) = key { Some(Movable::Period(id)) } else { None };
    let mut added = BTreeMap::<_, BTreeSet<_>>::new();
    let (mut removed, mut deleted) = (BTreeSet::new(), BTreeSet::new());
    for CommandRequest { id, command, .. } in commands {
        let AggregateId::Airplane(airplane) = *id else { continue };
        let (gained, lost) = match command {
            Command::AddRotation(id) => (Some(Movable::Rotation(*id)), None),
            Command::UnassignRotation(id) => (None, id.map(Movable::Rotation)),
            Command::AddChild(row) => (period(row.key()), None),
            Command::RemoveChild(key) => (None, period(*key)),
            _ => (None, None),
        };
        if let Some(row) = gained {
            added.entry(row).or_default().insert(airplane);
        }
        removed.extend(lost.map(|row| (row, airplane)));
        deleted.extend(matches!(command, Command::RemoveAirplane).then_some(airplane));
    }

    let mut planned = airplanes_with(snapshot, added.keys().copied(), limits)?;
    let mut found = Vec::new();
    for (row, mut airplanes) in added {
        let stays = |at: &Registration| !deleted.contains(at) && !removed.contains(&(row, *at));
        airplanes.extend(planned.remove(&row).into_iter().flatten().filter(stays));
        if airplanes.len() < 2 {
            continue;
        }

        let (table, name) = match row {
            Movable::Period(_) => (table_name::MAINTENANCE_PERIODS, row.to_string()),
            Movable::Rotation(id) => {
                let name = snapshot.rotation(id)?.and_then(|it| it.name);
                let name = name.map(|name| format!("rotation \"{name}\" (id {id})"));
                (table_name::AIRPLANE_ROTATIONS, name.unwrap_or_else(|| row.to_string()))
            }
        };
        found.push(SecondAirplane { table, name, airplanes: airplanes.into_iter().collect() });
    }
    Ok(found)
}
