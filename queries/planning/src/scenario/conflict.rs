//! The reasons why an entry of a scenario has no effect, and their sentences.

use std::fmt;

use rotabase_engine::schedule::{ChildKey, Registration, RotationId};

use super::moves::Movable;
use crate::undo::filing::Days;

/// The number of days that the conflict of a filing lists.
const DAYS_LISTED: usize = 7;

/// The conflict of an entry with the plan. It displays as a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryConflict {
    /// The name of the entry's row, such as `airport FRA`.
    pub(super) row: String,
    pub(super) reason: Reason,
    /// The number of further conflicts that an airplane's entry lists for its assignments.
    pub(super) further: usize,
    /// The additions to other airplanes that are dropped or kept together with the listed rows.
    pub(super) linked: Vec<(Movable, Registration)>,
    /// The plan's further additions of those rows, which keeping the scenario's move also undoes.
    pub(super) rivals: Vec<(Movable, Registration)>,
}

/// The kind of a conflict. The *rival* is the side that has also changed the row.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Reason {
    /// Both sides have changed this field.
    Field(&'static str),
    /// The rival has changed this field of a row that the entry deletes.
    FieldOfDeleted(&'static str),
    /// Both sides have changed a filing. If days are given, only they are in conflict.
    Filing(Days),
    /// The rival has deleted the row.
    Deleted,
    /// The rival has added the row with other values.
    Added,
    /// One side has renumbered the leg, and the other has imported another route or other times for it.
    Renumbered,
    /// Both sides have changed a rotation's airplane or a maintenance period, and at least one has moved it.
    Move { row: Movable, rival: RivalChange, own: OwnChange },
    /// The leg would not arrive after it departs.
    Times,
    /// The row refers to this rotation, which is gone.
    MissingRotation(RotationId),
    /// The airport or airplane of a child row is gone.
    MissingOwner,
    /// The deleted row still has this child row.
    RemainingChild(ChildKey),
    /// The deleted airplane still has this rotation, whose move is in conflict.
    RemainingRotation(RotationId),
    /// The named leg or airplane still refers to the deleted rotation.
    StillNeeded(String),
    /// The leg would overlap the named leg.
    Overlap(String),
}

/// The rival's change to a rotation or a maintenance period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum RivalChange {
    MovedTo(Registration),
    RemovedFrom(Registration),
    Edited,
}

/// The scenario's change to a rotation or a maintenance period.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum OwnChange {
    MovesTo(Registration),
    Deletes,
    Edits,
}

impl EntryConflict {
    pub(super) fn new(row: String, reason: Reason) -> Self {
        Self { row, reason, further: 0, linked: Vec::new(), rivals: Vec::new() }
    }

    /// Returns the sentence for the conflict. `rival` is its subject, such as `The plan`.
    pub(super) fn describe(&self, rival: &str) -> String {
        let row = &self.row;
        match &self.reason {
            Reason::Field(field) => format!("{rival} has also changed the {field} of {row}."),
            Reason::FieldOfDeleted(field) => {
                format!("{rival} has changed the {field} of {row}, which the scenario deletes.")
            }
            Reason::Filing(days) if days.is_empty() => format!("{rival} has also changed {row}."),
            Reason::Filing(days) => {
                format!(
                    "{rival} has also changed {row}. Only these days are in conflict: {}.",
                    listed(days)
                )
            }
            Reason::Deleted => format!("{rival} has deleted {row}."),
            Reason::Added => format!("{rival} has also added {row}, with other values."),
            Reason::Renumbered => format!(
                "One side has renumbered {row}, \
                 and the other has imported another route or other times for it. \
                 Drop this change, and make it again if it is still needed."
            ),
            Reason::Move { row, rival: change, own } => {
                format!("{rival} has {}.", competing_changes(*row, *change, *own))
            }
            Reason::Times => {
                format!("With the plan's new times, {row} would not arrive after it departs.")
            }
            Reason::MissingRotation(id) => format!("Rotation {id} of {row} no longer exists."),
            Reason::MissingOwner => format!("The owner of {row} no longer exists."),
            Reason::RemainingChild(child) => {
                format!("The scenario deletes {row}, which still has the {child}.")
            }
            Reason::RemainingRotation(id) => {
                format!("The scenario deletes {row}, which still has rotation {id}.")
            }
            Reason::StillNeeded(user) => {
                format!("The scenario deletes {row}, which {user} still needs.")
            }
            Reason::Overlap(other) => format!("In its rotation, {row} would overlap {other}."),
        }
    }
}

impl fmt::Display for EntryConflict {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(&self.describe("The plan"))?;
        match self.further {
            0 => {}
            1 => write!(f, " Another assignment of {} is in conflict too.", self.row)?,
            count => write!(f, " {count} more assignments of {} are in conflict.", self.row)?,
        }
        for (row, airplane) in &self.linked {
            write!(f, " The conflict includes the addition of {row} to airplane {airplane}.")?;
        }
        for (row, airplane) in &self.rivals {
            write!(
                f,
                " The conflict includes the plan's addition of {row} to airplane {airplane}."
            )?;
        }
        Ok(())
    }
}

fn competing_changes(row: Movable, rival: RivalChange, own: OwnChange) -> String {
    let rival = match rival {
        RivalChange::MovedTo(airplane) => format!("moved {row} to airplane {airplane}"),
        RivalChange::RemovedFrom(airplane) => format!("removed {row} from airplane {airplane}"),
        RivalChange::Edited => format!("edited {row}"),
    };
    let own = match (own, row) {
        (OwnChange::MovesTo(airplane), _) => format!("moves it to airplane {airplane}"),
        (OwnChange::Deletes, Movable::Rotation(_)) => "deletes its assignment".to_owned(),
        (OwnChange::Deletes, Movable::Period(_)) => "deletes it".to_owned(),
        (OwnChange::Edits, _) => "edits it".to_owned(),
    };
    format!("{rival}, but the scenario {own}")
}

fn listed(days: &Days) -> String {
    let mut listed: Vec<String> = days.iter().take(DAYS_LISTED).map(ToString::to_string).collect();
    listed.extend((days.len() > DAYS_LISTED).then(|| format!("{} more", days.len() - DAYS_LISTED)));
    listed.join(", ")
}
