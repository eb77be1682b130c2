//! Translates the rows of INSERT, UPDATE, DELETE and COPY into domain commands.
//!
//! The input rows are already coerced to the column types. For each row, the functions here return its commands and the
//! resulting row, so that `RETURNING` needs no further read. They neither read projections nor submit commands: the
//! caller passes in any state that they need. Each table's own module contains its translation.

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Command, Leg, Registration};
use rotabase_values::error::{Result, SqlError, error};
use rotabase_values::{Datum, compare};
use smallvec::SmallVec;
use uuid::Uuid;

pub(crate) use super::column::Written;
pub use super::target::Target;
use super::{InsertRow, airplane_rotations, airplanes, airports, children, legs, rotations};

/// A command addressed to one aggregate, as submitted to the write path.
#[derive(Clone, Debug)]
pub struct CommandRequest {
    /// The target aggregate.
    pub id: AggregateId,
    /// The version that the aggregate must have when the command is decided, if any.
    pub expected_version: Option<Version>,
    /// The command.
    pub command: Command,
}

/// The commands for one row. Most rows need only one.
pub type CommandRequests = SmallVec<CommandRequest, 2>;

/// The commands and the resulting row for one row of a write statement.
#[derive(Clone, Debug)]
pub struct RowChange {
    /// The commands, in the order in which they must be decided.
    pub requests: CommandRequests,
    /// The index of the command whose outcome gives the row's `version`. It is unused if there are no commands.
    pub versioned_by: usize,
    /// The resulting row, with all columns of the table, or the old row for a DELETE. The caller fills in `version`
    /// from the outcome. It is empty for an inserted leg if the caller of [`insert`] did not ask for it.
    pub row: Vec<Datum>,
}

impl RowChange {
    /// Appends a command that sets a new row's initial revision, unless that is the default of 1.
    pub(super) fn begin_with(&mut self, revision: i64) {
        if revision != 1 {
            let id = self.requests[0].id;
            self.requests.push(request(id, Command::Revise(revision)));
            self.versioned_by = self.requests.len() - 1;
        }
    }
}

/// Applies the rules that stored rows need not satisfy, if `change` inserts its row.
pub fn check_if_new(change: &RowChange) -> Result<()> {
    match change.requests.first().map(|it| &it.command) {
        Some(Command::AddLeg(leg) | Command::ScheduleOpenLeg(leg)) => {
            legs::check_new_carrier(leg.carrier())
        }
        _ => Ok(()),
    }
}

/// Translates an inserted row into commands. `new_id` generates the id of a row that has none.
/// `is_looked_at` is whether the caller reads [`RowChange::row`]. If it is false, that row is left empty for legs.
///
/// The caller must [`check_if_new`] once it knows that the row is neither a stored one nor part of a dump.
pub fn insert(
    target: Target,
    row: &InsertRow,
    is_looked_at: bool,
    new_id: &mut dyn FnMut() -> Uuid,
) -> Result<RowChange> {
    match target {
        Target::Airports => airports::insert(row),
        Target::Airplanes => airplanes::insert(row),
        Target::AirplaneRotations => airplane_rotations::insert(row),
        Target::Rotations => rotations::insert(row, new_id),
        Target::Legs => legs::insert(row, is_looked_at, new_id),
        Target::MaintenancePeriods | Target::GroundTimeRules => {
            children::insert(target, row, new_id)
        }
    }
}

/// Translates the old and new row of an UPDATE into commands. `expected` is the version from the statement's
/// `WHERE version = n`, if any.
pub fn update(
    target: Target,
    old: &[Datum],
    new: &[Datum],
    expected: Option<Version>,
) -> Result<RowChange> {
    reject_immutable_changes(target, old, new)?;
    let mut change = match target {
        Target::Airports => airports::update(old, new)?,
        Target::Airplanes => airplanes::update(old, new)?,
        Target::AirplaneRotations => airplane_rotations::update(old, new)?,
        Target::Rotations => rotations::update(old, new)?,
        Target::Legs => legs::update(old, new)?,
        Target::MaintenancePeriods | Target::GroundTimeRules => children::update(target, old, new)?,
    };
    // The version applies to the aggregate that held the old row, which is the target of the first command.
    if let (Some(expected), Some(first)) = (expected, change.requests.first_mut()) {
        first.expected_version = Some(expected);
    }
    Ok(change)
}

/// Rejects an UPDATE that changes a key or maintained column. Assigning the current value is allowed, because ORMs
/// write every column.
fn reject_immutable_changes(target: Target, old: &[Datum], new: &[Datum]) -> Result<()> {
    for (place, name) in target.columns().iter().enumerate() {
        let written = target.column(place).written;
        if written == Written::Always || compare::any(&old[place], &new[place]).is_eq() {
            continue;
        }
        let Written::Once(what) = written else {
            let error =
                error!(GENERATED_ALWAYS, "column \"{name}\" can only be updated to DEFAULT")
                    .with_detail(format!("Column \"{name}\" is a generated column."));
            return Err(if *name == "version" {
                error.with_hint(
                    "To change a row only at a specific version, test the version in WHERE.",
                )
            } else {
                error
            });
        };
        let message =
            format!("column \"{name}\" of relation \"{}\" cannot be updated", target.table());
        return Err(SqlError::unsupported(message)
            .with_detail(format!("The column is {what}."))
            .with_hint("Delete the row and insert a new one."));
    }
    Ok(())
}

/// Translates a deleted row into commands. `expected` is the version from the statement's `WHERE version = n`, if any.
/// For a rotation, the caller passes its legs, which become open legs, and the airplanes that it is assigned to.
pub fn delete(
    target: Target,
    old: &[Datum],
    expected: Option<Version>,
    rotation_legs: &[Leg],
    rotation_airplanes: &[Registration],
) -> Result<RowChange> {
    let mut change = match target {
        Target::Airports => airports::delete(old)?,
        Target::Airplanes => airplanes::delete(old)?,
        Target::AirplaneRotations => airplane_rotations::delete(old)?,
        Target::Rotations => rotations::delete(old, rotation_legs, rotation_airplanes)?,
        Target::Legs => legs::delete(old)?,
        Target::MaintenancePeriods | Target::GroundTimeRules => children::delete(target, old)?,
    };
    let is_owner = |request: &&mut CommandRequest| {
        target != Target::Rotations || matches!(request.id, AggregateId::Rotation(_))
    };
    if let (Some(expected), Some(first)) = (expected, change.requests.iter_mut().find(is_owner)) {
        first.expected_version = Some(expected);
    }
    Ok(change)
}

/// Addresses a command to an aggregate at any version.
pub fn request(id: AggregateId, command: Command) -> CommandRequest {
    CommandRequest { id, expected_version: None, command }
}

pub(super) fn one(id: AggregateId, command: Command) -> CommandRequests {
    SmallVec::from_iter([request(id, command)])
}
