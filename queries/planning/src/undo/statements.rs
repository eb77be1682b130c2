//! The SQL statements that an undo is equivalent to. They determine the details of a conflict that a role may see.

use std::collections::BTreeSet;

use rotabase_executor::tables::Target;
use rotabase_projection::Snapshot;
use rotabase_values::error::Result;
use uuid::Uuid;

use super::state::State;
use super::subject_change::subject_changes;
use super::{Statement, Stopped};

/// Returns the tables and statement kinds that would reverse the changes `ids`, ignoring conflicts with later changes.
/// Unknown ids are ignored.
pub fn reversing_statements(
    snapshot: &Snapshot,
    ids: &[Uuid],
    stopped: Stopped<'_>,
) -> Result<BTreeSet<(Target, Statement)>> {
    let mut statements = BTreeSet::new();
    for id in ids {
        let Some(change) = snapshot.change(*id)? else { continue };
        let done = subject_changes(snapshot, &change, stopped)?;
        let changed = done.values().filter(|done| done.left != done.found);
        statements.extend(changed.map(|done| statement_between(&done.left, &done.found)));
    }
    Ok(statements)
}

/// The table and the kind of statement that turn one state of a subject into another.
fn statement_between(from: &State, to: &State) -> (Target, Statement) {
    let (target, existed, exists) = match (from, to) {
        (State::Airport(from), State::Airport(to)) => {
            (Target::Airports, from.is_some(), to.is_some())
        }
        (State::Airplane(Some(from)), State::Airplane(Some(to)))
            if from.has_columns_of(to) && from.rotations != to.rotations =>
        {
            let assigns = from.rotations.is_subset(&to.rotations);
            (Target::AirplaneRotations, !assigns, assigns)
        }
        (State::Airplane(from), State::Airplane(to)) => {
            (Target::Airplanes, from.is_some(), to.is_some())
        }
        (State::Rotation(from), State::Rotation(to)) => {
            (Target::Rotations, from.is_some(), to.is_some())
        }
        (State::Leg(from), State::Leg(to)) => (Target::Legs, from.is_some(), to.is_some()),
        // A change to a flight's filing counts as an UPDATE of `legs`.
        _ => (Target::Legs, true, true),
    };
    let statement = match (existed, exists) {
        (false, _) => Statement::Insert,
        (true, true) => Statement::Update,
        (true, false) => Statement::Delete,
    };
    (target, statement)
}
