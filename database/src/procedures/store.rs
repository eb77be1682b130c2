//! Atomically stores the commands that a procedure has computed from a snapshot, by themselves or in the open
//! transaction.
//!
//! The snapshot may be stale by the time the aggregates decide. Like an UPDATE, the procedure is then recomputed with
//! its aggregates reserved ([`rotabase_raft::Node::store_computed`]).

use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::Schedule;
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::Cancel;
use rotabase_queries::projection::{LegIdChanges, Snapshot};
use rotabase_queries::tables::CommandRequest;
use rotabase_raft::{
    AttemptError, Computed, PIECE_REQUESTS_MAX, Request, Subject, Write, WriteError,
};
use uuid::Uuid;

use crate::leg_ids::{self, LegIdSource};
use crate::read::{blocking_for, lock_wait_ended, newest_snapshot};
use crate::session::access::Access;
use crate::session::running;
use crate::session::submit_error::SubmitError;
use crate::transaction::open::{OpenTransaction, References};
use crate::write::{missing_cascade, send};
use crate::{sqlstate, unique_keys};

/// The maximum time that deciding one batch of commands may wait for other statements.
const DECIDE_DEADLINE: Duration = Duration::from_secs(60);

/// The maximum time for committing the decided commands.
const STORE_DEADLINE: Duration = Duration::from_secs(3600);

/// A procedure's commands in decision order, and the result to return once they are stored.
pub(super) type Work<T> = (Vec<CommandRequest>, T);

/// A function that computes a procedure's work from a snapshot. It runs on a blocking thread.
pub(super) type Compute<T> = Arc<dyn Fn(&Snapshot, &Cancel) -> Result<Work<T>> + Send + Sync>;

type AttemptResult<T> = std::result::Result<T, AttemptError<Schedule, SqlError>>;

/// Computes a procedure's work and stores it, or adds it to the open transaction. `undoes` are the ids of the changes
/// that it undoes.
pub(super) async fn store<T: Send + 'static>(
    access: &mut Access,
    statement: &running::Statement,
    undoes: Vec<Uuid>,
    compute: Compute<T>,
) -> Result<T> {
    let snapshot = newest_snapshot(access)?;
    let mut procedure = Procedure { access, statement, undoes, compute };
    let (commands, done) = procedure.compute(snapshot).await?;
    if commands.is_empty() {
        return Ok(done);
    }
    if procedure.access.transaction.open().is_some() {
        return procedure.keep(commands).await.map(|()| done);
    }
    let node = procedure.access.database.node().clone();
    let write = node.begin(procedure.metadata()).nowait(true);
    match procedure.decide_and_store(write, commands).await {
        Ok(()) => Ok(done),
        Err(AttemptError::Failed(error)) => Err(error),
        Err(AttemptError::Late(subjects)) => {
            procedure.access.visibility.note_concurrent_write();
            node.store_computed(&mut procedure, subjects).await
        }
        Err(AttemptError::Moved(_)) => node.store_computed(&mut procedure, Vec::new()).await,
    }
}

/// A procedure call, which is recomputed until it is stored.
struct Procedure<'s, T> {
    access: &'s mut Access,
    statement: &'s running::Statement,
    undoes: Vec<Uuid>,
    compute: Compute<T>,
}

impl<T: Send + 'static> Procedure<'_, T> {
    async fn compute(&self, snapshot: Snapshot) -> Result<Work<T>> {
        let (compute, cancel) = (Arc::clone(&self.compute), self.statement.cancel());
        let mut effects = self.access.names.effects();
        let computed = blocking_for(self.statement, move || {
            let (commands, done) = compute(&snapshot, &cancel)?;
            for request in &commands {
                effects.note(request.id, &request.command);
            }
            effects.check().map(|()| (commands, done))
        });
        computed.await
    }

    /// Adds the commands to the open transaction. COMMIT validates the whole transaction, so they carry no expected
    /// versions.
    async fn keep(&mut self, commands: Vec<CommandRequest>) -> Result<()> {
        let Self { access, statement, undoes, .. } = self;
        let requests = commands.into_iter().map(|it| Request::new(it.id, it.command)).collect();
        let events = access.transaction.open().map_or(0, OpenTransaction::events);
        // Only an undo inserts legs under ids that it did not generate: it restores their former ids.
        let ids = if undoes.is_empty() { LegIdSource::Generated } else { LegIdSource::FoundFree };
        let sent = send(access, requests, statement.timeout(), true, ids).await;
        sent.map_err(|error| error.into_sql_error(statement))?;
        if let Some(txn) = access.transaction.open_mut() {
            txn.note_undone(events, undoes);
        }
        Ok(())
    }

    /// Decides the commands in `write` and commits it.
    async fn decide_and_store(
        &mut self,
        mut write: Write<Schedule>,
        commands: Vec<CommandRequest>,
    ) -> AttemptResult<()> {
        let subject = |it: &CommandRequest| (it.id, Schedule::changed_part(&it.command));
        let subjects: Vec<Subject<Schedule>> = commands.iter().map(subject).collect();
        let mut ids = LegIdChanges::default();
        for request in &commands {
            ids.note_command(&request.command);
        }
        let references = References::of_commands(commands.iter().map(|it| (it.id, &it.command)));
        let mut commands = commands.into_iter();
        loop {
            let piece = commands.by_ref().take(PIECE_REQUESTS_MAX);
            let request =
                |it: CommandRequest| Request::new(it.id, it.command).expecting(it.expected_version);
            let requests: Vec<Request<Schedule>> = piece.map(request).collect();
            if requests.is_empty() {
                break;
            }
            let decided = self.statement.wait(write.decide(requests, DECIDE_DEADLINE)).await;
            match decided.map_err(AttemptError::Failed)? {
                Ok(_) => {}
                // The commands were valid in their snapshot, so any of these errors means a concurrent write.
                Err(
                    WriteError::Conflict
                    | WriteError::VersionMismatch { .. }
                    | WriteError::Refused { .. },
                ) => return Err(AttemptError::Late(subjects)),
                Err(error) => return Err(unstored(error)),
            }
        }
        // If a rotation that is being removed was concurrently assigned to an airplane, recompute. The next computation
        // reports the conflict.
        let cascade = missing_cascade(self.access, &references, self.statement).await;
        if !cascade.map_err(AttemptError::Failed)?.is_empty() {
            return Err(AttemptError::Late(subjects));
        }
        let checked = unique_keys::check(&mut write, &self.access.database, ids);
        match self.statement.wait(checked).await.map_err(AttemptError::Failed)? {
            Ok(()) => {}
            Err(error) if leg_ids::is_taken(&error) => return Err(AttemptError::Late(subjects)),
            Err(error) => return Err(unstored(error)),
        }
        self.statement.check().map_err(AttemptError::Failed)?;
        let outcome = write.commit(STORE_DEADLINE).await.map_err(unstored)?;
        self.access.note_stored(&outcome);
        Ok(())
    }
}

/// Classifies a write error as a leader change, which can be retried, or as a final failure.
fn unstored(error: WriteError<Schedule>) -> AttemptError<Schedule, SqlError> {
    let error = sqlstate::write_error(error);
    // There was no leader, so nothing was stored.
    if error.state == SqlState::CANNOT_CONNECT_NOW {
        return AttemptError::Moved(error);
    }
    AttemptError::Failed(error)
}

impl<T: Send + 'static> Computed<Schedule> for Procedure<'_, T> {
    type Done = T;
    type Error = SqlError;

    fn metadata(&self) -> Metadata {
        Metadata { undoes: self.undoes.clone().into(), ..self.access.metadata() }
    }

    async fn store(&mut self, write: Write<Schedule>, after: &Positions) -> AttemptResult<T> {
        let shown = self.access.visibility.wait_for(after, self.statement).await;
        shown.map_err(AttemptError::Failed)?;
        let snapshot = self.access.database.shared().projections.snapshot();
        let (commands, done) = self.compute(snapshot).await.map_err(AttemptError::Failed)?;
        if !commands.is_empty() {
            self.decide_and_store(write, commands).await?;
        }
        Ok(done)
    }

    async fn stopped(&self) -> SqlError {
        lock_wait_ended(self.access, self.statement).await
    }

    fn failed(&self, error: WriteError<Schedule>) -> SqlError {
        SubmitError::from(error).into_sql_error(self.statement)
    }
}
