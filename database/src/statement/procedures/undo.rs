//! `CALL undo(..)`: reverses earlier changes by storing new events.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::env::Timestamp;
use rotabase_planning::undo::{self, Limits, Obstacle, SecondAirplane, WriteKind};
use rotabase_queries::catalog::PUBLIC;
use rotabase_queries::error::{Remedy, Result, SqlError, error};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::tables::{CommandRequest, Target};
use rotabase_queries::types::Datum;
use uuid::Uuid;

use super::second_airplanes;
use crate::context::cause::{Cause, LastCause};
use crate::node::roles::Privilege;
use crate::transaction::StatementContext;
use crate::transaction::computed::{Computation, ComputedChange, Origin};
use crate::transaction::leg_id_repair::is_repair;
use crate::transaction::open::OpenTransaction;

/// Undoes the given changes atomically.
pub(super) fn undo(context: &StatementContext, arguments: &[Datum]) -> Result<ComputedChange> {
    let privileges = UndoPrivileges::of(context)?;
    let changes = changes(arguments)?;
    let undone = context.transaction.open().map(OpenTransaction::undone);
    if let Some(change) = undone.into_iter().flatten().find(|it| changes.contains(it)) {
        return Err(refused(&change, "It was undone by this transaction."));
    }
    let (ids, cause) = (changes.clone(), context.cause.clone());
    let mut change = ComputedChange::new(Origin::Restored, move |snapshot, limits| {
        refuse_repairs(snapshot, &ids)?;
        match plan(snapshot, &ids, limits)? {
            Ok((commands, doubled)) => {
                let readable: Vec<_> = privileges.readable.iter().map(|it| it.table()).collect();
                let notices = second_airplanes::warnings("undo", &doubled, &readable);
                Ok(Computation { notices, ..commands.into() })
            }
            Err(obstacle) => {
                let statements = undo::reversing_statements(snapshot, &ids, limits)?;
                privileges.check(&statements)?;
                Err(privileges.redact(explain(&obstacle, &ids, &cause), &statements))
            }
        }
    });
    change.undoes = changes;
    Ok(change)
}

/// The commands of an undo, and the rows that regain a second airplane.
type Undo = (Vec<CommandRequest>, Vec<SecondAirplane>);

/// Plans an undo. An airplane that came later is an obstacle.
fn plan(snapshot: &Snapshot, ids: &[Uuid], limits: &Limits) -> Result<Result<Undo, Obstacle>> {
    let commands = match undo::undo(snapshot, ids, limits)? {
        Ok(commands) => commands,
        Err(obstacle) => return Ok(Err(obstacle)),
    };

    let mut oldest = Timestamp(u64::MAX);
    for id in ids {
        oldest = snapshot.change(*id)?.map_or(oldest, |it| oldest.min(it.timestamp));
    }
    let doubled = undo::second_airplanes(snapshot, &commands, limits)?;
    for row in &doubled {
        if let Some(later) = row.later_change(snapshot, oldest, limits)? {
            return Ok(Err(Obstacle::Changed(later)));
        }
    }
    Ok(Ok((commands, doubled)))
}

/// The privileges of the session's role that decide how an obstacle to an undo is reported.
struct UndoPrivileges {
    /// The statements that the role must not run, each with its error.
    denied: BTreeMap<(Target, WriteKind), SqlError>,
    /// The tables that the role can read. Empty if the role cannot read `changes`.
    readable: BTreeSet<Target>,
}

impl UndoPrivileges {
    /// Collects the privileges of the current role. Fails with 42501 if the role can change none of the tables.
    fn of(context: &StatementContext) -> Result<Self> {
        let tables = Target::ALL;
        let statements = [
            (WriteKind::Insert, Privilege::Insert),
            (WriteKind::Update, Privilege::Update),
            (WriteKind::Delete, Privilege::Delete),
        ];
        let mut denied = BTreeMap::new();
        for table in tables {
            for (statement, privilege) in statements {
                if let Err(error) = context.names.check_write(privilege, table) {
                    denied.insert((table, statement), error);
                }
            }
        }
        if denied.len() == tables.len() * statements.len() {
            let hint = "An undo requires the privileges of the statements that reverse the change.";
            return Err(error!(INSUFFICIENT_PRIVILEGE, "permission denied for procedure undo")
                .with_hint(hint));
        }
        let may_read =
            |table| context.names.check_privilege(Privilege::Select, PUBLIC, table).is_ok();
        let readable = tables.into_iter().filter(|it| may_read("changes") && may_read(it.table()));
        Ok(Self { denied, readable: readable.collect() })
    }

    /// Returns 42501 unless the role may run all of the statements.
    fn check(&self, statements: &BTreeSet<(Target, WriteKind)>) -> Result<()> {
        statements.iter().find_map(|it| self.denied.get(it)).cloned().map_or(Ok(()), Err)
    }

    /// Removes the description of an obstacle unless the role can read the rows and the changes that it names.
    fn redact(&self, error: SqlError, statements: &BTreeSet<(Target, WriteKind)>) -> SqlError {
        if statements.iter().all(|(table, _)| self.readable.contains(table)) {
            return error;
        }
        SqlError::new(error.state, error.message)
            .with_detail("A later change conflicts with the undo.")
            .with_hint(
                "The details require the SELECT privilege on changes and on the changed tables.",
            )
    }
}

/// Refuses to undo a repair of duplicate leg ids. The old ids are taken, so the undo could only delete the repaired legs.
fn refuse_repairs(snapshot: &Snapshot, ids: &[Uuid]) -> Result<()> {
    for id in ids {
        if snapshot.change(*id)?.is_some_and(|change| is_repair(&change.metadata)) {
            return Err(refused(id, "The change assigned new ids to legs with duplicate ids.")
                .with_hint("Delete the legs if they are not needed."));
        }
    }
    Ok(())
}

/// Returns the change ids in the arguments, sorted and without duplicates.
fn changes(arguments: &[Datum]) -> Result<Vec<Uuid>> {
    let null = || error!(NULL_VALUE_NOT_ALLOWED, "change id must not be null");
    let Some(Datum::Array(ids)) = arguments.first() else { return Err(null()) };
    let id = |id: &Datum| if let Datum::Uuid(id) = id { Ok(*id) } else { Err(null()) };
    let mut ids = ids.elements.iter().map(id).collect::<Result<Vec<Uuid>>>()?;
    ids.sort();
    ids.dedup();
    Ok(ids)
}

fn refused(change: &Uuid, detail: &str) -> SqlError {
    error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "change {change} cannot be undone").with_detail(detail)
}

/// Converts the obstacle to an undo into the error for the client.
fn explain(obstacle: &Obstacle, ids: &[Uuid], cause: &LastCause) -> SqlError {
    match obstacle {
        Obstacle::Unknown(id) => error!(NO_DATA_FOUND, "change {id} does not exist").with_hint(
            "Change ids are listed in the relation changes, and in the column transaction_id of \
             the history functions.",
        ),
        Obstacle::Undone { change, by } => {
            refused(change, &format!("It was undone by change {by}."))
                .with_hint(format!("Use CALL undo('{by}') to redo it."))
        }
        Obstacle::Changed(changed) => {
            let error = match ids {
                [id] => refused(id, &changed.to_string()),
                _ => error!(OBJECT_NOT_IN_PREREQUISITE_STATE, "these changes cannot be undone")
                    .with_detail(changed.to_string()),
            };
            let later = changed.by.as_ref().and_then(|by| by.change);
            match later.filter(|later| !ids.contains(later)) {
                Some(later) => {
                    let all: Vec<String> =
                        ids.iter().chain([&later]).map(|id| format!("'{id}'")).collect();
                    let hint = format!(
                        "To undo the conflicting change as well, use CALL undo({}).",
                        all.join(", ")
                    );
                    let error = error.with_hint(hint).with_remedy(Remedy::UndoLaterChange);
                    cause.record(error, Cause::LaterChange { change: later.to_string() })
                }
                None => error,
            }
        }
    }
}
