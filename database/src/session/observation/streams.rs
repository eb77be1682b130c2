//! Observes statements that end after `execute` has returned: streamed queries and COPY.

use std::sync::Arc;
use std::time::{Duration, Instant};

use futures::future::BoxFuture;
use rotabase_queries::error::Result;
use rotabase_queries::exec::Batch;
use rotabase_queries::sql::ParsedStatement;

use super::{Observation, Outcome, tagged_rows};
use crate::context::api::{CopyOut, CopySource, CopyStep, ResultRows, RowSource};
use crate::node::session_registry::SessionActivity;
use crate::node::statement_statistics::StatementStatistics;
use crate::session::client::Session;

/// The observation of a statement whose data is in transfer.
#[derive(Debug)]
pub(crate) struct Transfer {
    /// `None` once the statement has ended.
    observation: Option<Observation>,
    statement: Arc<ParsedStatement>,
    statistics: Arc<StatementStatistics>,
    session: Arc<SessionActivity>,
    /// The time since which the portal is suspended, which does not count as the statement's.
    paused_at: Option<Instant>,
}

impl Transfer {
    pub(super) fn new(
        session: &Session,
        observation: Observation,
        statement: &Arc<ParsedStatement>,
    ) -> Self {
        Self {
            observation: Some(observation),
            statement: Arc::clone(statement),
            statistics: Arc::clone(&session.context.database.shared().monitoring.statements),
            session: Arc::clone(session.entry.activity()),
            paused_at: None,
        }
    }

    pub(super) fn of_rows(self, result: ResultRows) -> ResultRows {
        let rows = result.ready_rows();
        result.map_source(|source| Box::new(Observed { source, rows, transfer: self }))
    }

    pub(super) fn of_copy(self, copy: CopyOut) -> CopyOut {
        let source = Box::new(Observed { source: copy.source, rows: 0, transfer: self });
        CopyOut { source, ..copy }
    }

    pub(super) fn finish(&mut self, outcome: Outcome<'_>) {
        if let Some(observation) = self.observation.take() {
            let duration = self.paused_at.unwrap_or_else(Instant::now) - observation.begun;
            observation.finish(
                (&self.statistics, &self.session),
                &self.statement,
                duration,
                outcome,
            );
        }
    }
}

/// A source of rows or COPY data that finishes its statement's observation.
struct Observed<S> {
    source: S,
    rows: u64,
    transfer: Transfer,
}

/// A client may stop reading early. The statement then counts with the rows that it has produced.
impl<S> Drop for Observed<S> {
    fn drop(&mut self) {
        self.transfer.finish(Ok(self.rows));
    }
}

impl RowSource for Observed<Box<dyn RowSource>> {
    fn next_batch(&mut self) -> BoxFuture<'_, Result<Option<Batch>>> {
        Box::pin(async move {
            let batch = self.source.next_batch().await;
            match &batch {
                Ok(Some(batch)) => self.rows += u64::try_from(batch.rows).unwrap_or(0),
                Ok(None) => self.transfer.finish(Ok(self.rows)),
                Err(error) => self.transfer.finish(Err(error)),
            }
            batch
        })
    }

    fn pause(&mut self) {
        self.transfer.paused_at.get_or_insert_with(Instant::now);
        self.source.pause();
    }

    fn resume(&mut self, timeout: Option<Duration>) {
        if let Some(paused_at) = self.transfer.paused_at.take()
            && let Some(observation) = &mut self.transfer.observation
        {
            observation.begun += paused_at.elapsed();
        }
        self.source.resume(timeout);
    }
}

impl CopySource for Observed<Box<dyn CopySource>> {
    fn next(&mut self) -> BoxFuture<'_, Result<CopyStep>> {
        Box::pin(async move {
            let step = self.source.next().await;
            match &step {
                Ok(CopyStep::Rows(rows)) => {
                    self.rows += u64::try_from(rows.ends.len()).unwrap_or(0);
                }
                Ok(CopyStep::Done(tag)) => self.transfer.finish(Ok(tagged_rows(tag))),
                Err(error) => self.transfer.finish(Err(error)),
            }
            step
        })
    }
}
