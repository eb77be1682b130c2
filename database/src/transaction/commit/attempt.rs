//! One attempt to store a transaction, on the fast or the checked path.

use std::sync::Arc;

use rotabase_engine::schedule::Schedule;
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::projection::Snapshot;
use rotabase_raft::remote::RetryBudget;
use rotabase_raft::{Outcome, Request, Write, WriteError};

use super::checks::{CommitFailure, serialization_failure};
use super::invariants::{Coverage, emits_event};
use super::sentinel::Sentinels;
use crate::context::submit_error::SubmitError;
use crate::context::visibility::reveals_concurrent_write;
use crate::node::blocking::blocking;
use crate::node::running;
use crate::transaction::open::CommitRequest;
use crate::transaction::open_write::{CHUNK_DEADLINE, COMMIT_DEADLINE};
use crate::transaction::pending_catalog::commit_check;
use crate::transaction::{StatementContext, new_leg_ids, unique_keys};

/// The maximum number of requests that a single-shard transaction submits in one step.
const STEP_REQUESTS_MAX: usize = 1024;

/// The number of requests decided at a time.
pub(super) const CHUNK_REQUESTS: usize = 4096;

type Attempted<T> = Result<T, CommitFailure>;

/// A transaction, with the session that commits it.
pub(super) struct CommitAttempt<'a> {
    pub(super) context: &'a StatementContext,
    pub(super) request: &'a Arc<CommitRequest>,
    pub(super) moves: &'a mut RetryBudget,
    pub(super) statement: &'a running::StatementGuard,
    pub(super) coverage: Coverage,
}

impl CommitAttempt<'_> {
    /// Stores the transaction if it is valid on this node's snapshot, and the shards have no later change that affects it.
    pub(super) async fn fast(mut self, may_wait: bool) -> Attempted<Outcome> {
        let Self { context, request, statement, .. } = self;
        let node = context.database.node();
        assert!(!request.needs_check(), "versions and key locks cover all reads of the fast path");

        // Projections that are being rebuilt can be older than the transaction's own snapshot.
        let newest = context.database.projections().snapshot();
        let is_newer = newest.positions().covers(request.base.positions());
        let snapshot = if is_newer { newest } else { request.base.clone() };
        let sentinels = request.fast_sentinels(node);
        let (requests, values) = request.offload_if_large(move || -> Attempted<_> {
            let checked = request.check_without_reservations(&snapshot, &statement.cancel());
            checked.map_err(|error| {
                // A change that this node has not applied yet may have resolved the conflict.
                if reveals_concurrent_write(&error) {
                    CommitFailure::Changed(error)
                } else {
                    CommitFailure::Failed(statement.explain(error))
                }
            })?;
            Ok(request.fast_requests(node, sentinels, &snapshot)?)
        })?;
        let metadata = request.metadata(context);

        if self.fits_one_step(&requests) {
            self.coverage.add(&requests);
            self.coverage.assert_complete(request, node, sentinels);

            statement.check()?;
            let limits = statement.wait_limits();
            let requests = (requests, request.leg_ids);
            let stored = unique_keys::execute_with_read_values(
                &context.database,
                requests,
                values,
                metadata,
                limits,
                !may_wait,
            );
            return stored.await.map_err(|error| self.classify(error));
        }

        let mut write = node
            .begin(metadata)
            .only_reading(request.only_read(node, sentinels))
            .with_read_values(values);
        Box::pin(self.decide(&mut write, requests)).await?;
        Box::pin(self.store(write, sentinels)).await
    }

    /// Returns whether one shard can decide and store the requests in one log entry.
    fn fits_one_step(&self, requests: &[Request<Schedule>]) -> bool {
        let context = self.context;
        let node = context.database.node();
        // The single step checks only the ids that its commands introduce.
        let checks_keys = unique_keys::leader_checks_keys(&context.database)
            || (node.locks_keys_locally() && context.settings.idempotency_key().is_none());
        let covers_keys = checks_keys && !new_leg_ids::leaves_ids_absent(self.request);
        let shard = node.shard_of(&requests[0].id);

        requests.len() <= STEP_REQUESTS_MAX
            && requests.iter().all(|request| node.shard_of(&request.id) == shard)
            && context.transaction.stored_as.is_none()
            && (covers_keys || !self.request.has_unique_keys(context))
    }

    /// Stores the transaction unless it conflicts with the current state, even if versions differ.
    pub(super) async fn checked(mut self) -> Attempted<Outcome> {
        let Self { context, request, statement, .. } = self;
        let node = context.database.node();

        let sentinels = request.checked_sentinels(node);
        let reserved = request.to_reserve(node, sentinels);
        let subjects = reserved.iter().map(|id| (*id, None)).collect();
        let mut write =
            node.begin(request.metadata(context)).only_reading(request.only_read(node, sentinels));
        let held = statement.wait(write.hold(&subjects)).await?;
        context
            .visibility
            .wait_for(&held.map_err(|error| self.classify(error))?, statement)
            .await?;
        if request.removes_rotations() {
            let settled = statement
                .wait(node.settle_references(request.removed_rotations().collect()))
                .await?;
            context
                .visibility
                .wait_for(&settled.map_err(|error| self.classify(error))?, statement)
                .await?;
        }

        let newest = context.database.projections().snapshot();
        self.check(newest.clone()).await?;

        // Shards without writes also take part, so that their reservations last until the transaction is stored.
        let unwritten: Vec<_> = reserved.into_iter().filter(|id| !request.writes(id)).collect();
        for ids in unwritten.chunks(CHUNK_REQUESTS) {
            let checks = ids.iter().map(|id| Ok(Request::check(*id, newest.version(id)?)));
            self.decide(&mut write, checks.collect::<Result<_>>()?).await?;
        }
        for first in request.indexes().step_by(CHUNK_REQUESTS) {
            let indexes = request.indexes().skip(first).take(CHUNK_REQUESTS);
            self.decide(&mut write, request.commands(indexes, &newest)?).await?;
        }
        self.store(write, sentinels).await
    }

    /// Looks for conflicts with the changes in `newest`, and rehearses the commands there.
    async fn check(&self, newest: Snapshot) -> Result<()> {
        let request = Arc::clone(self.request);
        let cancel = self.statement.cancel();
        let checked = blocking(move || {
            request.check_conflicts(&newest, &cancel)?;
            request.rehearse(&newest, &cancel)
        });
        checked.await.map_err(|error| self.statement.explain(error))
    }

    /// Has the shards decide requests, and checks that each command has emitted its one event.
    async fn decide(
        &mut self,
        write: &mut Write<Schedule>,
        requests: Vec<Request<Schedule>>,
    ) -> Attempted<()> {
        self.coverage.add(&requests);
        let expected: Vec<u32> = requests.iter().map(|it| u32::from(emits_event(it))).collect();

        let decided = self.statement.wait(write.decide(requests, CHUNK_DEADLINE)).await?;
        if decided.map_err(|error| self.classify(error))?.emitted != expected {
            return Err(SqlError::internal(
                "the shards would not store the events of the transaction",
            )
            .into());
        }
        Ok(())
    }

    /// Checks the catalog change and the unique keys of a decided transaction, and commits it.
    async fn store(
        mut self,
        mut write: Write<Schedule>,
        sentinels: Sentinels,
    ) -> Attempted<Outcome> {
        let Self { context, request, statement, .. } = self;
        self.moves.record_progress();

        if let Some(check) = pending_check(context) {
            match self.decide(&mut write, vec![check]).await {
                Err(CommitFailure::Changed(error)) => {
                    let detail =
                        "The commit took so long that its change of roles and views was discarded.";
                    return Err(error.with_detail(detail).into());
                }
                decided => decided?,
            }
        }

        // Key locks come last, because their holders must not wait for aggregates.
        if request.has_unique_keys(context) {
            let checked =
                Box::pin(new_leg_ids::check(context, request, &mut write, statement)).await?;
            checked.map_err(|error| self.classify(error))?;
        }

        self.coverage.assert_complete(request, context.database.node(), sentinels);
        assert!(write.has_events(), "the shards hold the decided events");

        // After this check, the commit can no longer be cancelled, so that the client learns its outcome.
        statement.check()?;
        write.commit(COMMIT_DEADLINE).await.map_err(|error| self.classify(error))
    }

    fn classify(&self, error: WriteError<Schedule>) -> CommitFailure {
        let for_client = |error| SubmitError::Write(error).into_sql_error(self.statement);
        match error {
            WriteError::Refused { refusal, .. } => {
                CommitFailure::Refused(self.request.refused(&refusal))
            }
            WriteError::VersionMismatch { .. } => CommitFailure::Changed(serialization_failure()),
            WriteError::Conflict => CommitFailure::Busy(serialization_failure()),
            // A commit that may be stored is never retried.
            WriteError::OutcomeUnknown => CommitFailure::Failed(for_client(error)),
            _ if self.moves.explain(&error) => CommitFailure::Moved(for_client(error)),
            _ => CommitFailure::Failed(for_client(error)),
        }
    }
}

/// Returns the request that fails the commit if its change of roles and views has been discarded.
pub(crate) fn pending_check(context: &StatementContext) -> Option<Request<Schedule>> {
    context.transaction.stored_as.map(commit_check)
}
