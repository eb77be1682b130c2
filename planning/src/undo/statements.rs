//! The SQL statements that an undo is equivalent to. They determine the details of a conflict that a role may see.

use std::collections::BTreeSet;

use rotabase_executor::tables::Target;
use rotabase_projection::Snapshot;
use rotabase_projection::history::Subject;
use rotabase_values::error::Result;
use uuid::Uuid;

use super::fields::difference;
use super::state::State;
use super::subject_change::subject_changes;
use super::{Limits, WriteKind};

/// Returns the tables and statement kinds that would reverse the changes `ids`, ignoring conflicts with later changes.
/// Unknown ids are ignored.
pub fn reversing_statements(
    snapshot: &Snapshot,
    ids: &[Uuid],
    limits: &Limits,
) -> Result<BTreeSet<(Target, WriteKind)>> {
    let mut statements = BTreeSet::new();
    for id in ids {
        let Some(change) = snapshot.change(*id)? else { continue };
        let done = subject_changes(snapshot, &change, limits, &mut limits.reservation())?;
        for (subject, done) in done.iter().filter(|(_, done)| done.left != done.found) {
            let owners = done.left.owner().zip(done.found.owner());
            if owners.is_none_or(|(from, to)| from.row != to.row || from.rotations != to.rotations)
            {
                statements.insert(statement_between(*subject, &done.left, &done.found));
            }
            let children =
                owners.into_iter().flat_map(|(from, to)| from.children.differences(&to.children));
            statements.extend(children.map(|(key, from, to)| {
                (Target::of_child(key), statement(from.is_some(), to.is_some()))
            }));
        }
    }
    Ok(statements)
}

/// The table and the kind of statement that turn one state of a subject into another.
fn statement_between(subject: Subject, from: &State, to: &State) -> (Target, WriteKind) {
    if let Some((from, to)) = from.owner().zip(to.owner())
        && from.has_columns_of(to)
        && from.rotations != to.rotations
    {
        let assigns = difference(&from.rotations, &to.rotations).next().is_none();
        return (Target::AirplaneRotations, statement(!assigns, assigns));
    }
    let target = match subject {
        Subject::Airport(_) => Target::Airports,
        Subject::Airplane(_) => Target::Airplanes,
        Subject::Rotation(_) => Target::Rotations,
        // A change to a flight's filing counts as an UPDATE of `legs`.
        Subject::Leg(_) | Subject::Filing(_) => Target::Legs,
    };
    let exists = |state: &State| !matches!(state, State::Owner(None) | State::Leg(None));
    (target, statement(exists(from), exists(to)))
}

fn statement(existed: bool, exists: bool) -> WriteKind {
    match (existed, exists) {
        (false, _) => WriteKind::Insert,
        (true, true) => WriteKind::Update,
        (true, false) => WriteKind::Delete,
    }
}
