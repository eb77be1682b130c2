//! Transactions on a write node. It has no projections to decide commands against, so a transaction collects its commands,
//! and the shards decide them all at COMMIT.

use std::collections::BTreeSet;

use rotabase_engine::entry::Metadata;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::Schedule;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::projection::LegIdChanges;
use rotabase_raft::remote::RetryBudget;
use rotabase_raft::{AttemptError, Computed, Decided, Outcome, Request, Write, WriteError};

use super::commit::serial_aggregate;
use super::open::OpenTransaction;
use crate::database::COMMAND_DEADLINE;
use crate::leg_ids::LegIdSource;
use crate::read::lock_wait_ended;
use crate::session::access::Access;
use crate::session::running;
use crate::session::submit_error::SubmitError;
use crate::write_node::inserts::{check_assignments, is_assignment, table_of_last};
use crate::{sqlstate, unique_keys};

/// Decides and stores the deferred commands of a transaction, either all or none.
pub(super) async fn commit(
    access: &mut Access,
    txn: OpenTransaction,
    statement: &running::Statement,
) -> Result<()> {
    let node = access.database.node().clone();
    let mut requests = txn.deferred().to_vec();
    if let (true, Some(first)) = (txn.is_serializable(), requests.first()) {
        // The sentinel orders this commit with the SERIALIZABLE commits that check predicates.
        let id = serial_aggregate(node.shard_of(&first.id), &|id| node.shard_of(id));
        requests.push(Request { id, expected_version: None, command: None });
    }
    let outcome = if requests.iter().any(is_assignment) {
        let mut commit = AssigningCommit { access, requests, statement };
        let write = node.begin(commit.metadata()).nowait(true);
        match commit.store(write, &Positions::default()).await {
            Ok(outcome) => outcome,
            Err(AttemptError::Failed(error)) => return Err(error),
            Err(AttemptError::Late(busy)) => node.store_computed(&mut commit, busy).await?,
            Err(AttemptError::Moved(_)) => node.store_computed(&mut commit, Vec::new()).await?,
        }
    } else {
        let timeouts = running::write_timeouts(statement.timeout());
        let (store, requests) = ((&node, &access.database), (requests, LegIdSource::Generated));
        let stored =
            unique_keys::execute(store, requests, access.metadata(), timeouts, false).await;
        stored.map_err(|error| client_error(error, txn.deferred(), statement))?
    };
    access.note_stored(&outcome);
    Ok(())
}

/// Returns the versions that the transaction's last `count` commands would produce now, for RETURNING. The shards decide
/// the commands of the affected aggregates in a write that is never committed.
pub(crate) async fn preview_versions(
    access: &Access,
    count: usize,
    statement: &running::Statement,
) -> Result<Decided> {
    let deferred = access.transaction.open().map_or(&[][..], OpenTransaction::deferred);
    let affected: BTreeSet<_> = deferred.iter().rev().take(count).map(|it| it.id).collect();
    let requests: Vec<_> =
        deferred.iter().filter(|it| affected.contains(&it.id)).cloned().collect();
    let (node, mut retries) = (access.database.node(), RetryBudget::default());
    let earlier = requests.len().saturating_sub(count);
    while !requests.is_empty() {
        let mut write = node.begin(Metadata::default());
        let error = match statement.wait(write.decide(requests.clone(), COMMAND_DEADLINE)).await? {
            Ok(Decided { mut versions, mut emitted }) => {
                let (versions, emitted) = (versions.split_off(earlier), emitted.split_off(earlier));
                return Ok(Decided { versions, emitted });
            }
            Err(error) => error,
        };
        drop(write);
        if !retries.explain(&error) || !statement.wait(retries.wait(node)).await? {
            return Err(client_error(error, &requests, statement));
        }
    }
    Ok(Decided::default())
}

/// Fails if the shards would refuse one of the transaction's deferred commands now. A full node defers none.
pub(crate) async fn check_deferred(access: &Access, statement: &running::Statement) -> Result<()> {
    preview_versions(access, usize::MAX, statement).await.map(drop)
}

/// Converts a failure into the error that the refused INSERT would have had outside a transaction.
fn client_error(
    error: WriteError<Schedule>,
    requests: &[Request<Schedule>],
    statement: &running::Statement,
) -> SqlError {
    match error {
        WriteError::Refused { request, refusal } => {
            let table = table_of_last(requests.get(..=request).unwrap_or(requests));
            sqlstate::refused_row(&refusal, table)
        }
        error => SubmitError::from(error).into_sql_error(statement),
    }
}

/// The commit of a transaction that assigns rotations. It checks for repeated assignments before it stores anything. If
/// an airplane is locked, it waits in the lock queue, where `lock_timeout` and deadlock detection apply.
struct AssigningCommit<'s> {
    access: &'s Access,
    requests: Vec<Request<Schedule>>,
    statement: &'s running::Statement,
}

impl AssigningCommit<'_> {
    fn classify(&self, error: WriteError<Schedule>) -> AttemptError<Schedule, SqlError> {
        match error {
            WriteError::Conflict => {
                AttemptError::Late(self.requests.iter().map(Request::subject).collect())
            }
            WriteError::NotLeader { .. } | WriteError::Unavailable { .. } => {
                AttemptError::Moved(self.failed(error))
            }
            error => AttemptError::Failed(self.failed(error)),
        }
    }
}

impl Computed<Schedule> for AssigningCommit<'_> {
    type Done = Outcome;
    type Error = SqlError;

    fn metadata(&self) -> Metadata {
        self.access.metadata()
    }

    async fn store(
        &mut self,
        mut write: Write<Schedule>,
        _: &Positions,
    ) -> std::result::Result<Outcome, AttemptError<Schedule, SqlError>> {
        let deciding = write.decide(self.requests.clone(), COMMAND_DEADLINE);
        let decided = self.statement.wait(deciding).await.map_err(AttemptError::Failed)?;
        let decided = decided.map_err(|error| self.classify(error))?;
        check_assignments(&self.requests, &decided).map_err(AttemptError::Failed)?;
        let checking =
            unique_keys::check(&mut write, &self.access.database, LegIdChanges::default());
        let checked = self.statement.wait(checking).await.map_err(AttemptError::Failed)?;
        checked.map_err(|error| self.classify(error))?;
        write.commit(COMMAND_DEADLINE).await.map_err(|error| self.classify(error))
    }

    async fn stopped(&self) -> SqlError {
        lock_wait_ended(self.access, self.statement).await
    }

    fn failed(&self, error: WriteError<Schedule>) -> SqlError {
        client_error(error, &self.requests, self.statement)
    }
}
