//! Computes the commands that undo committed transactions (*changes*). The caller checks privileges and executes the
//! commands.
//!
//! ```text
//! ids ──▶ state of each row before and after each change, newest change first
//!              │ compared with the current state, field by field
//!              ▼
//! target state ──checked for overlaps and references──▶ commands, or an obstacle
//! ```
//!
//! A *subject* is one airport, airplane, rotation or leg, or a flight's filing.
//!
//! Conflicts are detected per field, not per version. Each field that a change set must still have that value, and all
//! other fields keep their current values, unless the result would be a route or a block time that no change has planned.
//! Several changes are undone on a working copy, so that each sees the result of undoing the newer ones.

pub(crate) mod commands;
pub(crate) mod fields;
pub(crate) mod filing;
mod moved_periods;
pub(crate) mod obstacle;
pub(crate) mod offsets;
mod second_airplanes;
pub(crate) mod state;
mod statements;
mod subject_change;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use fields::{Conflict, Tolerance, check_route, is_pinned, revert};
use moved_periods::AddedPeriods;
use obstacle::differs;
pub use obstacle::{Changed, Culprit, Obstacle};
use offsets::RestoredZones;
use rotabase_executor::tables::CommandRequest;
use rotabase_projection::Snapshot;
use rotabase_projection::history::{HistoryChange, Record, Subject};
use rotabase_projection::memory::{Budget, Reservation};
use rotabase_projection::memory_pool::MemoryPool;
pub use rotabase_projection::verdict::Limits;
use rotabase_values::context::Cancel;
use rotabase_values::error::Result;
pub use second_airplanes::{SecondAirplane, second_airplanes};
use state::State;
pub use statements::reversing_statements;
pub(crate) use subject_change::cancelled;
use subject_change::{SubjectChange, subject_changes};
use uuid::Uuid;

/// The maximum number of events in a change that can be undone.
pub const SUBJECTS_MAX: usize = 4_000_000;

/// Returns the limits of a statement that `cancel` stops, and whose memory only `pool` limits.
pub fn limits(cancel: &Cancel, pool: &Arc<MemoryPool>) -> Limits {
    Limits::new(cancel, Reservation::new(&Budget::new(usize::MAX, pool)))
}

/// A kind of SQL write statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum WriteKind {
    /// INSERT.
    Insert,
    /// UPDATE.
    Update,
    /// DELETE.
    Delete,
}

/// A subject's current state and its target state after the undo.
pub(crate) struct SubjectUndo {
    pub(crate) now: State,
    pub(crate) back: State,
}

pub(crate) type SubjectUndos = BTreeMap<Subject, SubjectUndo>;

/// Returns the commands of one atomic undo of the changes `ids` in execution order, or the obstacle that prevents it.
pub fn undo(
    snapshot: &Snapshot,
    ids: &[Uuid],
    limits: &Limits,
) -> Result<Result<Vec<CommandRequest>, Obstacle>> {
    let mut changes = Vec::with_capacity(ids.len());
    for id in ids.iter().copied().collect::<BTreeSet<_>>() {
        limits.check()?;
        match snapshot.change(id)? {
            Some(change) => changes.push(change),
            None => return Ok(Err(Obstacle::Unknown(id))),
        }
    }
    changes.sort_by_key(|change| Reverse((change.timestamp, change.id)));
    let (mut works, mut memory) = (SubjectUndos::new(), limits.reservation());
    for (place, change) in changes.iter().enumerate() {
        let id = change.id;
        if let Some(by) = snapshot.undone_by(id)?
            && changes[..place].iter().all(|newer| newer.id != by)
        {
            return Ok(Err(Obstacle::Undone { change: id, by }));
        }
        let done = subject_changes(snapshot, change, limits, &mut memory)?;
        let unknown: Vec<Subject> =
            done.iter().map(|it| it.0).filter(|subject| !works.contains_key(subject)).collect();
        for (subject, now) in state::now(snapshot, &unknown)? {
            works.insert(subject, SubjectUndo { back: now.clone(), now });
        }

        let added = AddedPeriods::of(&done, &works);
        for (subject, done) in done {
            limits.check()?;
            let Some(work) = works.get(&subject) else { continue };
            match back([&done.found, &done.left, &work.back], Tolerance::Expected) {
                Ok(mut back) => {
                    derive_offsets(snapshot, &works, [&done.found, &work.back], &mut back)?;
                    added.continue_revisions(&done, &mut back);
                    works.entry(subject).and_modify(|work| work.back = back);
                }
                Err(conflict) => {
                    let since = |record: &Record| {
                        let is_own =
                            |it: &HistoryChange| Some(it.id) == record.metadata.transaction;
                        record.timestamp >= change.timestamp && !changes.iter().any(is_own)
                    };
                    let changed = changed(snapshot, subject, &done, conflict, &since, limits)?;
                    return Ok(Err(Obstacle::Changed(changed)));
                }
            }
        }
    }
    commands::commands(snapshot, &works, limits)
}

/// Corrects the UTC offsets of `back` if it is a leg. Airports sort before legs, so `works` has their target states.
fn derive_offsets(
    snapshot: &Snapshot,
    works: &SubjectUndos,
    [found, now]: [&State; 2],
    back: &mut State,
) -> Result<()> {
    let (State::Leg(Some(found)), State::Leg(Some(now)), State::Leg(Some(back))) =
        (found, now, back)
    else {
        return Ok(());
    };
    let restored = |code| Some(&works.get(&Subject::Airport(code))?.back.owner()?.row);
    RestoredZones { snapshot, restored: &restored }.derive_offsets([found, now], back)
}

/// Returns the state that results from undoing the change from `found` to `left` on the state `now`.
pub(crate) fn back(
    [found, left, now]: [&State; 3],
    tolerance: Tolerance,
) -> Result<State, Conflict> {
    Ok(match (found, left, now) {
        (State::Owner(found), State::Owner(left), State::Owner(now)) => {
            State::Owner(revert(found.as_ref(), left.as_ref(), now.as_ref(), tolerance)?)
        }
        (State::Leg(found), State::Leg(left), State::Leg(now)) => {
            let mut back = revert(found.as_deref(), left.as_deref(), now.as_deref(), tolerance)?;
            if let (Some(found), Some(left), Some(now), Some(back)) = (found, left, now, &mut back)
            {
                back.leg.is_pinned = is_pinned([found, now, back], tolerance);
                if !tolerance.merges() {
                    check_route([found, left, now, back])?;
                }
            }
            State::Leg(back.map(Box::new))
        }
        (State::Filing(found), State::Filing(left), State::Filing(now)) => {
            State::Filing(filing::revert(found, left, now, tolerance)?)
        }
        _ => unreachable!("all states of a subject have the same kind"),
    })
}

/// Describes a conflict on a subject, and finds the later change that caused it.
fn changed(
    snapshot: &Snapshot,
    subject: Subject,
    done: &SubjectChange,
    conflict: Conflict,
    since: &dyn Fn(&Record) -> bool,
    limits: &Limits,
) -> Result<Changed> {
    let name = obstacle::name(subject, &[&done.left, &done.found]);
    let (what, field) = match conflict {
        Conflict::Field(field) => (format!("The {field} of {name} was changed later"), field),
        Conflict::Deleted => (format!("The {name} was deleted later"), ""),
        Conflict::Recreated => (format!("The {name} was created again later"), ""),
    };
    let is_other = |was: &State, is: &State| match (was, is) {
        (State::Owner(was), State::Owner(is)) => differs(was.as_ref(), is.as_ref(), field),
        (State::Leg(was), State::Leg(is)) => differs(was.as_deref(), is.as_deref(), field),
        (was, is) => was != is,
    };
    let counts = |was: &State, is: &State, by: &Record| since(by) && is_other(was, is);
    Ok(Changed { what, by: obstacle::culprit(snapshot, subject, &counts, limits)? })
}
