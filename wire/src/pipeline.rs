//! Pipelined executions of one prepared statement, each followed by a Sync. If the session can have several in flight,
//! it receives all that have already arrived.
//!
//! The responses are the same as for sequential execution. A failed execution affects only the messages up to its own
//! Sync.

use std::collections::VecDeque;
use std::pin::pin;
use std::sync::Arc;

use rotabase_database::internal::session::{Execution, Prepared, SessionApi, catch_panic};
use rotabase_queries::error::SqlError;
use rotabase_queries::types::Datum;

use crate::connection::Connection;
use crate::extended::{find, read_bind};
use crate::failure::Outcome;
use crate::input::{Body, Frame};
use crate::limits::PIPELINE_DEPTH_MAX;

/// One pipelined execution: Bind, an optional Describe, and Execute. Its Sync is not consumed yet.
pub(crate) struct PipelinedExecution {
    parameters: Vec<Datum>,
    described: bool,
}

impl<S: SessionApi> Connection<S> {
    /// Consumes the buffered executions of the same statement that follow the current one, if the session can run them
    /// together. Afterwards, the next message is the Sync of the last execution.
    pub(crate) fn take_pipelined(
        &mut self,
        prepared: &Arc<Prepared<S::Statement>>,
    ) -> Vec<PipelinedExecution> {
        let mut runs = Vec::new();
        if prepared.columns.is_some()
            || !self.link.input.has_more_than_sync()
            || !self.session.can_pipeline(prepared)
        {
            return runs;
        }
        while runs.len() + 1 < PIPELINE_DEPTH_MAX {
            let mark = self.link.input.mark();
            let Ok(Some(run)) = catch_panic(|| self.further_run(prepared)) else {
                // Leave anything else to the ordinary message loop.
                self.link.input.rewind(&mark);
                break;
            };
            runs.push(run);
        }
        runs
    }

    fn further_run(
        &mut self,
        prepared: &Arc<Prepared<S::Statement>>,
    ) -> Option<PipelinedExecution> {
        let sync = self.frame_of(b'S')?;
        Body::new(self.link.input.slice(&sync.body)).end().ok()?;
        let bind = self.frame_of(b'B')?;
        let parameters = self.bound_again(&bind, prepared)?;
        let described = self.link.input.peek_type() == Some(b'D');
        if described {
            let describe = self.frame_of(b'D')?;
            let mut body = Body::new(self.link.input.slice(&describe.body));
            let is_portal = body.byte().ok()? == b'P' && body.text().ok()?.is_empty();
            (is_portal && body.end().is_ok()).then_some(())?;
        }
        let execute = self.frame_of(b'E')?;
        let mut body = Body::new(self.link.input.slice(&execute.body));
        let is_portal = body.text().ok()?.is_empty();
        body.int32().ok()?;
        let ends = body.end().is_ok() && self.link.input.peek_type() == Some(b'S');
        (is_portal && ends).then_some(PipelinedExecution { parameters, described })
    }

    /// Returns the parameters of a Bind, if it binds the same statement to the unnamed portal.
    fn bound_again(
        &mut self,
        frame: &Frame,
        prepared: &Arc<Prepared<S::Statement>>,
    ) -> Option<Vec<Datum>> {
        let mut body = Body::new(self.link.input.slice(&frame.body));
        let portal = body.text().ok()?;
        let statement = body.text().ok()?;
        let same = find(self.unnamed.as_ref(), &mut self.session, statement).ok()?;
        if !portal.is_empty() || !Arc::ptr_eq(&same, prepared) {
            return None;
        }
        let read = read_bind(body, portal, statement, prepared, &self.session);
        read.ok().map(|(parameters, _)| parameters)
    }

    fn frame_of(&mut self, letter: u8) -> Option<Frame> {
        if self.link.input.peek_type() != Some(letter) {
            return None;
        }
        self.link.input.next_frame().ok().flatten()
    }

    /// Executes a statement with `first` and then with each further set of parameters, and writes the responses. An
    /// error of the last execution is returned for the caller to report.
    pub(crate) async fn execute_pipelined(
        &mut self,
        prepared: &Arc<Prepared<S::Statement>>,
        first: Vec<Datum>,
        further: Vec<PipelinedExecution>,
    ) -> Outcome<()> {
        let last = further.len();
        let described: Vec<bool> = further.iter().map(|run| run.described).collect();
        let mut runs: VecDeque<_> =
            std::iter::once(first).chain(further.into_iter().map(|run| run.parameters)).collect();

        let mut number = 0_usize;
        while !runs.is_empty() {
            let results = {
                let executed = self.session.execute_pipelined(prepared, &mut runs);
                self.link.drive(pin!(executed)).await
            };

            for result in results {
                // The messages since the previous Execute were read ahead, and still need their responses.
                if let Some(described) = number.checked_sub(1).map(|before| described[before]) {
                    self.sync().await;
                    self.metrics.statement(prepared.command);
                    self.link.output.bind_complete();
                    if described {
                        self.link.output.no_data();
                    }
                }

                match result {
                    Ok(Execution::Done(tag)) => self.complete(&tag),
                    Ok(_) => {
                        return Err(SqlError::internal("a pipelined write returned rows").into());
                    }
                    Err(error) if number == last => return Err(error.into()),
                    Err(error) => self.report(&error),
                }
                number += 1;
            }
            self.link.flush_if_full().await?;
        }
        Ok(())
    }
}
