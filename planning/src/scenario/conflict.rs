//! The reasons why an entry of a scenario has no effect, and their sentences.

use std::fmt;

use rotabase_engine::schedule::{LegId, Registration, RotationId};

use crate::undo::filing::Days;

/// The number of days that the conflict of a filing lists.
const DAYS_LISTED: usize = 7;

/// The conflict of an entry with the plan. It displays as a sentence.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct EntryConflict {
    /// The name of the entry's row, such as `airport FRA`.
    pub(super) row: String,
    pub(super) reason: Reason,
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
    /// The rival has given the leg's new designator to this other leg.
    Designator(LegId),
    /// One side has added a leg to a flight, and the other has deleted one. The rival's leg is named.
    PartialFlight(String),
    /// The leg would not arrive after it departs.
    Times,
    /// The row refers to this rotation, which is gone.
    MissingRotation(RotationId),
    /// The row moves to this airplane, which is gone.
    MissingAirplane(Registration),
    /// The airport of a rule is gone.
    MissingOwner,
    /// The rotation of an assignment is gone.
    Missing,
    /// The deleted airport or airplane still has the named row.
    RemainingChild(String),
    /// The named leg or airplane still refers to the deleted rotation.
    StillNeeded(String),
    /// The leg would overlap the named leg.
    Overlap(String),
}

impl EntryConflict {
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
            Reason::Designator(other) => {
                format!("{rival} has given the designator of {row} to another leg (id {other}).")
            }
            Reason::PartialFlight(other) => format!(
                "{rival} has added or removed {other}, so the change to {row} \
                 would leave only part of that flight."
            ),
            Reason::Times => {
                format!("With the plan's new times, {row} would not arrive after it departs.")
            }
            Reason::MissingRotation(id) => format!("Rotation {id} of {row} no longer exists."),
            Reason::MissingAirplane(airplane) => {
                format!("Airplane {airplane}, which should get {row}, no longer exists.")
            }
            Reason::Missing => format!("The {row} no longer exists."),
            Reason::MissingOwner => format!("The owner of {row} no longer exists."),
            Reason::RemainingChild(child) => {
                format!("The scenario deletes {row}, which still has {child}.")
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
        f.write_str(&self.describe("The plan"))
    }
}

fn listed(days: &Days) -> String {
    let mut listed: Vec<String> = days.iter().take(DAYS_LISTED).map(ToString::to_string).collect();
    listed.extend((days.len() > DAYS_LISTED).then(|| format!("{} more", days.len() - DAYS_LISTED)));
    listed.join(", ")
}
