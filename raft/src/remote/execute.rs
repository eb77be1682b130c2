//! Executes a statement on the local or remote leaders of its shards, with retries after leader changes.

use rotabase_engine::domain::Domain;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::ShardId;

use super::{LEADER_WAIT_TIMEOUT, LeaderHandle, RetryBudget, outcome_of};
use crate::error::WriteError;
use crate::node::Node;
use crate::node::execute::{Deadlines, QueueOptions, StatementInput};
use crate::request::Outcome;

impl<D: Domain> Node<D> {
    /// Executes a statement. Retries it after a leader change that stored nothing, until the [`RetryBudget`] is spent,
    /// `until.started` has passed or the statement is cancelled. Returns `None` if its keys need locks.
    pub(crate) async fn execute_at_leader(
        &self,
        statement: StatementInput<D>,
        until: &Deadlines,
        nowait: bool,
    ) -> Result<Option<Outcome>, WriteError<D>> {
        let mut moves = RetryBudget::default();
        loop {
            let result = self.execute_once(&statement, until, nowait, &mut moves).await;
            let is_lost = |error: &WriteError<D>| {
                moves.explain(error) && !(nowait && matches!(error, WriteError::Conflict))
            };
            if !result.as_ref().is_err_and(is_lost)
                || until.left().is_cancelled()
                || !moves.wait_until(self, until.started).await
            {
                return result;
            }
        }
    }

    async fn execute_once(
        &self,
        statement: &StatementInput<D>,
        until: &Deadlines,
        nowait: bool,
        moves: &mut RetryBudget,
    ) -> Result<Option<Outcome>, WriteError<D>> {
        let started = tokio::time::Instant::now();
        if let Some(shard) = self.only_shard(&statement.requests)
            && let Some(outcome) =
                self.execute_in_one_entry(shard, statement, until, nowait).await?
        {
            let events = outcome.emitted.iter().copied().map(u64::from).sum();
            self.inner.affinity.note_write(started, events);
            return Ok(Some(outcome));
        }
        self.execute_in_pieces(statement.clone(), until, nowait, moves).await
    }

    /// Sends a statement to its shard's leader. Returns `None` if its events do not fit in one entry, or its keys need locks.
    async fn execute_in_one_entry(
        &self,
        shard: ShardId,
        statement: &StatementInput<D>,
        until: &Deadlines,
        nowait: bool,
    ) -> Result<Option<Outcome>, WriteError<D>> {
        let leader_deadline = until.started.min(tokio::time::Instant::now() + LEADER_WAIT_TIMEOUT);
        let finding = self.inner.find_leader(shard, leader_deadline);
        let found = until.left().unless_cancelled(finding).await;
        let leader = found.ok_or(WriteError::Unavailable { shard })??;

        let binding = self.inner.bind(shard);
        let leadership = binding.map(|it| it.leadership);
        let options = QueueOptions { nowait, leadership, ..QueueOptions::default() };

        let response = match leader {
            LeaderHandle::Local(_) => {
                outcome_of(self.execute_in(shard, statement.clone(), until.left(), options).await)
            }
            LeaderHandle::Remote(leader) => leader.execute(statement, until.left(), options).await,
        };
        if !matches!(response, Err(WriteError::OutcomeUnknown)) {
            return response;
        }
        if planted::has(Bug::StatementRepeated) {
            return Err(WriteError::Unavailable { shard });
        }

        let write = (statement.transaction, statement.requests.as_slice());
        Box::pin(self.inner.learn_outcome(shard, binding, write, until.left().timeouts.ended))
            .await
            .map(Some)
    }
}
