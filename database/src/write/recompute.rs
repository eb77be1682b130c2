//! Statements that were too late: others have changed what they were computed from, or are about to. They are computed
//! again, while they hold what they change ([`rotabase_raft::Node::store_computed`]).
//!
//! So does a statement whose rows must be known before it is stored ([`super::with`]): it is decided into a
//! write that is open until then.

use std::sync::Arc;

use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::Schedule;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::projection::LegIdChanges;
use rotabase_queries::types::Datum;
use rotabase_raft::remote::Moves;
use rotabase_raft::{Computed, Request, Subject, Unstored, Write, WriteError};

use super::cascade::missing_cascade;
use super::parts::{Late, OpenWrite};
use super::with::run_all_parts;
use crate::database::COMMAND_DEADLINE;
use crate::leg_ids;
use crate::read::lock_wait_ended;
use crate::session::access::Access;
use crate::session::api::Execution;
use crate::session::bound::BoundStatement;
use crate::session::running;
use crate::session::undecided::Undecided;
use crate::sqlstate;
use crate::transaction::block::References;

type Ended = std::result::Result<Execution, Unstored<Schedule, SqlError>>;

/// Carries out one statement that changes data, and commits it once it has given its rows.
pub(crate) async fn in_one_write(
    access: &mut Access,
    bound: &Arc<BoundStatement>,
    parameters: Vec<Datum>,
    statement: &running::Statement,
) -> Result<Execution> {
    let mut moves = Moves::default();
    loop {
        access.parts.open(OpenWrite::new(access.database.node().begin(access.metadata())));
        match decide_parts(access, bound, &parameters, statement, &mut moves).await {
            Ok(execution) => return Ok(execution),
            Err(Unstored::Late(ids)) => {
                return recompute(access, bound, statement, ids, &parameters).await;
            }
            Err(Unstored::Moved(_))
                if statement.wait(moves.wait(access.database.node())).await? => {}
            Err(Unstored::Moved(error) | Unstored::Failed(error)) => return Err(error),
        }
    }
}

/// Computes a statement again if it was too late; `written` is what it gave otherwise.
pub(crate) async fn recompute_if_late(
    access: &mut Access,
    bound: &Arc<BoundStatement>,
    statement: &running::Statement,
    written: Result<Execution>,
) -> Result<Execution> {
    let Some(Late { subjects, parameters }) = access.parts.take_late() else { return written };
    Box::pin(recompute(access, bound, statement, subjects, &parameters)).await
}

/// Computes a statement again that has lost these aggregates to others, until it is stored.
async fn recompute(
    access: &mut Access,
    bound: &Arc<BoundStatement>,
    statement: &running::Statement,
    late: Vec<Subject<Schedule>>,
    parameters: &[Datum],
) -> Result<Execution> {
    // Its client may be told that no row is as it was looked for.
    access.visibility.note_heard_of_others();
    let node = access.database.node().clone();
    let mut recomputed = Recomputed { access, bound, statement, parameters };
    node.store_computed(&mut recomputed, late).await
}

/// Decides a statement into the open write, and commits that.
async fn decide_parts(
    access: &mut Access,
    bound: &Arc<BoundStatement>,
    parameters: &[Datum],
    statement: &running::Statement,
    moves: &mut Moves,
) -> Ended {
    let execution = run_all_parts(access, bound, parameters, statement).await;
    let open = access.parts.close();
    if let Some(late) = access.parts.take_late() {
        let before = open.iter().flat_map(|open| &open.decided).map(Request::subject);
        return Err(Unstored::Late(late.subjects.into_iter().chain(before).collect()));
    }
    let execution = execution.map_err(unstored)?;
    if let Some(mut open) = open {
        moves.get_on();
        let commands = open.decided.iter().filter_map(|it| Some((it.id, it.command.as_ref()?)));
        let references = References::of_commands(commands);
        if references.removes_rotations() {
            Box::pin(decide_cascade(access, &mut open, &references, statement)).await?;
        }
        if open.leg_ids.needs_check() {
            Box::pin(check_leg_ids(access, &mut open, statement)).await?;
        }
        let OpenWrite { write, .. } = open;
        let outcome = write.commit(COMMAND_DEADLINE).await;
        let outcome = outcome.map_err(|error| unstored(sqlstate::write_error(error)))?;
        access.note_stored(&outcome);
    }
    Ok(execution)
}

/// Checks the ids of the legs that a statement inserts. If one was taken meanwhile, the statement is computed again: it then
/// finds that leg, and fails or follows its `ON CONFLICT` clause.
async fn check_leg_ids(
    access: &Access,
    open: &mut OpenWrite,
    statement: &running::Statement,
) -> std::result::Result<(), Unstored<Schedule, SqlError>> {
    let mut changes = LegIdChanges::default();
    leg_ids::note_requests(&mut changes, &open.decided);
    let checked = leg_ids::check(&mut open.write, access.database.projections(), changes);
    statement.wait(checked).await.map_err(Unstored::Failed)?.map_err(|error| {
        if leg_ids::is_taken(&error) {
            return Unstored::Late(open.decided.iter().map(Request::subject).collect());
        }
        unstored(sqlstate::write_error(error))
    })
}

/// Takes the rotations that a statement deletes from the airplanes that its snapshot did not show with them.
async fn decide_cascade(
    access: &mut Access,
    open: &mut OpenWrite,
    references: &References,
    statement: &running::Statement,
) -> std::result::Result<(), Unstored<Schedule, SqlError>> {
    let requests = missing_cascade(access, references, statement).await.map_err(unstored)?;
    if requests.is_empty() {
        return Ok(());
    }
    open.decided.extend_from_slice(&requests);
    let decided = statement.wait(open.write.decide(requests, COMMAND_DEADLINE)).await;
    match decided.map_err(Unstored::Failed)? {
        Ok(_) => Ok(()),
        Err(WriteError::Conflict | WriteError::Refused { .. }) => {
            Err(Unstored::Late(open.decided.iter().map(Request::subject).collect()))
        }
        Err(error) => Err(unstored(sqlstate::write_error(error))),
    }
}

/// Why a statement was not stored, from what its client would be told.
fn unstored(error: SqlError) -> Unstored<Schedule, SqlError> {
    // Nothing was stored because nobody leads.
    if error.state == SqlState::CANNOT_CONNECT_NOW {
        return Unstored::Moved(error);
    }
    Unstored::Failed(error)
}

/// A session's statement that is computed again.
struct Recomputed<'s> {
    access: &'s mut Access,
    bound: &'s Arc<BoundStatement>,
    statement: &'s running::Statement,
    parameters: &'s [Datum],
}

impl Computed<Schedule> for Recomputed<'_> {
    type Done = Execution;
    type Error = SqlError;

    fn metadata(&self) -> Metadata {
        self.access.metadata()
    }

    async fn store(&mut self, write: Write<Schedule>, after: &Positions) -> Ended {
        let Self { access, bound, statement, parameters } = self;
        access.visibility.wait_for(after, statement).await.map_err(Unstored::Failed)?;
        access.parts.open(OpenWrite::holding(write));
        decide_parts(access, bound, parameters, statement, &mut Moves::default()).await
    }

    async fn stopped(&self) -> SqlError {
        lock_wait_ended(self.access, self.statement).await
    }

    fn failed(&self, error: WriteError<Schedule>) -> SqlError {
        Undecided::from(error).into_sql_error(self.statement)
    }
}
