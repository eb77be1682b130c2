//! Selects the rows that a COPY locks in a locking transaction.

use std::collections::BTreeSet;

use rotabase_engine::domain::OWN_PART;
use rotabase_engine::schedule::{AggregateId, Command, Schedule};
use rotabase_queries::sql::{CopyConflict, CopyFrom, CopyTarget};
use rotabase_raft::{Request, Row, Subject};

use crate::transaction::StatementContext;
use crate::transaction::locked_writes::{new_key, note_new_keys, note_upserted, note_written};

/// Records the locks for one chunk of commands.
pub(super) fn note_locks(
    context: &mut StatementContext,
    copy: &CopyFrom,
    requests: &[Request<Schedule>],
) {
    match (&copy.target, copy.options.on_conflict) {
        (CopyTarget::Table { .. }, CopyConflict::Refuse) => {
            note_written(context, || rows_of_plain_load(requests));
        }
        (CopyTarget::Table { .. }, _) => note_upserted(context, requests),
        _ => {
            note_written(context, || requests.iter().map(Request::subject).collect());
            note_new_keys(context, || requests.iter().filter_map(imported_key).collect());
        }
    }
}

/// Returns the stored rows that a load without `ON_CONFLICT` changes, such as replaced assignments, and the rotations that it
/// creates because no other has their name.
fn rows_of_plain_load(requests: &[Request<Schedule>]) -> Vec<Subject<Schedule>> {
    let mut created = BTreeSet::new();
    let mut rows = Vec::new();
    for request in requests {
        match request.command {
            Some(Command::CreateRotation(_)) if request.expected_version.is_some() => {
                rows.push((request.id, Some(OWN_PART)));
            }
            Some(
                Command::RegisterAirport(_)
                | Command::RegisterAirplane { .. }
                | Command::CreateRotation(_),
            ) => {
                created.insert(request.id);
            }
            Some(Command::AddRotation(_) | Command::AddChild(_)) => {}
            _ if created.contains(&request.id) => {}
            _ => rows.push(request.subject()),
        }
    }
    rows
}

/// Returns the lock for a row that an import inserts. The lock of a flight covers all its new legs.
fn imported_key(request: &Request<Schedule>) -> Option<Row<Schedule>> {
    match (request.id, request.command.as_ref()?) {
        (id @ AggregateId::Flight(_), Command::ScheduleOpenLeg(_)) => Some((id, OWN_PART)),
        // Such a leg has moved, and is locked where it is stored.
        (_, Command::AddLeg(_)) => None,
        (id, command) => new_key(id, command),
    }
}
