//! Taking changes back: what they found is put back, as far as it is still as they left it.
//!
//! ```text
//! ids ──▶ what each change found and left ([`done`]), the newest first
//!              │ compared with what is there now, field by field ([`fields`])
//!              ▼
//! what is to be there ──places checked──▶ commands ([`commands`]), or what is in the way ([`obstacle`])
//! ```
//!
//! Fields count, not versions: what a change has set must still be as it has set it, and everything else stays as others have
//! made it since. Several changes are taken back on a working copy, on which each finds what the newer ones have left.
//!
//! It must never know how commands are stored, or who asks.

mod commands;
mod done;
mod fields;
mod filing;
mod obstacle;
mod state;
mod statements;
#[cfg(test)]
mod tests;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use uuid::Uuid;

use crate::error::Result;
use crate::projection::Snapshot;
use crate::projection::history::{Change, Record, Subject};
use crate::tables::{CommandRequest, Target};
use done::{Done, done_by};
use fields::{Clash, take_back};
use obstacle::differs;
pub use obstacle::{Changed, Culprit, Obstacle};
use state::State;
pub use statements::reversing_statements;

/// The events that a change may have to be taken back.
pub const SUBJECTS_MAX: usize = 4_000_000;

/// Says whether nobody wants it any more.
pub type Stopped<'a> = &'a dyn Fn() -> bool;

/// What takes changes back.
#[derive(Clone, Debug, Default)]
pub struct Undoing {
    /// The commands, in the order in which they are to be decided.
    pub commands: Vec<CommandRequest>,
    /// The statements that they stand for: whoever takes changes back has to have the right to them.
    pub statements: BTreeSet<(Target, Statement)>,
}

/// A kind of statement.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum Statement {
    /// INSERT.
    Insert,
    /// UPDATE.
    Update,
    /// DELETE.
    Delete,
}

/// What a subject is, and what it is to be.
struct Work {
    now: State,
    back: State,
}

type Works = BTreeMap<Subject, Work>;

/// What takes changes back in a state of the schedule, all of them together, or what is in the way.
pub fn undo(
    snapshot: &Snapshot,
    ids: &[Uuid],
    stopped: Stopped<'_>,
) -> Result<Result<Undoing, Obstacle>> {
    let mut changes = Vec::with_capacity(ids.len());
    for id in ids.iter().copied().collect::<BTreeSet<_>>() {
        match snapshot.change(id)? {
            Some(change) => changes.push(change),
            None => return Ok(Err(Obstacle::Unknown(id))),
        }
    }
    changes.sort_by_key(|change| Reverse((change.timestamp, change.id)));
    let mut works = Works::new();
    for (place, change) in changes.iter().enumerate() {
        let id = change.id;
        if let Some(by) = snapshot.undone_by(id)?
            && changes[..place].iter().all(|newer| newer.id != by)
        {
            return Ok(Err(Obstacle::Undone { change: id, by }));
        }
        let done = done_by(snapshot, change, stopped)?;
        let unknown: Vec<Subject> =
            done.keys().filter(|subject| !works.contains_key(subject)).copied().collect();
        for (subject, now) in state::now(snapshot, &unknown)? {
            works.insert(subject, Work { back: now.clone(), now });
        }
        for (subject, done) in done {
            let Some(work) = works.get_mut(&subject) else { continue };
            match back(&done, &work.back) {
                Ok(back) => work.back = back,
                Err(clash) => {
                    let since = |record: &Record| {
                        let is_own = |it: &Change| Some(it.id) == record.metadata.transaction;
                        record.timestamp >= change.timestamp && !changes.iter().any(is_own)
                    };
                    let changed = changed(snapshot, subject, &done, clash, &since)?;
                    return Ok(Err(Obstacle::Changed(changed)));
                }
            }
        }
    }
    commands::commands(snapshot, &works, stopped)
}

/// What a subject is with what was done to it taken back.
fn back(done: &Done, now: &State) -> Result<State, Clash> {
    Ok(match (&done.found, &done.left, now) {
        (State::Airport(found), State::Airport(left), State::Airport(now)) => {
            State::Airport(take_back(found.as_ref(), left.as_ref(), now.as_ref())?)
        }
        (State::Airplane(found), State::Airplane(left), State::Airplane(now)) => {
            State::Airplane(take_back(found.as_ref(), left.as_ref(), now.as_ref())?)
        }
        (State::Rotation(found), State::Rotation(left), State::Rotation(now)) => {
            State::Rotation(take_back(found.as_ref(), left.as_ref(), now.as_ref())?)
        }
        (State::Leg(found), State::Leg(left), State::Leg(now)) => {
            let back = take_back(found.as_deref(), left.as_deref(), now.as_deref())?;
            State::Leg(back.map(Box::new))
        }
        (State::Filing(found), State::Filing(left), State::Filing(now)) => {
            State::Filing(filing::take_back(found, left, now)?)
        }
        _ => unreachable!("a subject stays of its kind"),
    })
}

/// Says what has changed of a subject, and who has done it.
fn changed(
    snapshot: &Snapshot,
    subject: Subject,
    done: &Done,
    clash: Clash,
    since: &dyn Fn(&Record) -> bool,
) -> Result<Changed> {
    let name = obstacle::name(subject, &[&done.left, &done.found]);
    let (what, field) = match clash {
        Clash::Field(field) => (format!("The {field} of {name} has changed since"), field),
        Clash::Gone => (format!("There is no {name} any more"), ""),
        Clash::There => (format!("There is {name} again"), ""),
    };
    let is_other = |was: &State, is: &State| match (was, is) {
        (State::Airport(was), State::Airport(is)) => differs(was.as_ref(), is.as_ref(), field),
        (State::Airplane(was), State::Airplane(is)) => differs(was.as_ref(), is.as_ref(), field),
        (State::Rotation(was), State::Rotation(is)) => differs(was.as_ref(), is.as_ref(), field),
        (State::Leg(was), State::Leg(is)) => differs(was.as_deref(), is.as_deref(), field),
        (was, is) => was != is,
    };
    let counts = |was: &State, is: &State, by: &Record| since(by) && is_other(was, is);
    Ok(Changed { what, by: obstacle::culprit(snapshot, subject, &counts)? })
}
