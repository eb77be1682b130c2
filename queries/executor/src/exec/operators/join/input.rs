//! One input of a join, which the join can read ahead to learn whether it is small, and restart with a runtime filter.

use std::collections::VecDeque;

use rotabase_projection::memory::Reservation;
use rotabase_values::Datum;
use rotabase_values::error::Result;

use crate::exec::Batch;
use crate::exec::environment::{Env, ExecState};
use crate::exec::operators::BoxOperator;
use crate::exec::operators::join::runtime_filter::RuntimeFilter;

/// An input with the batches that have been read ahead.
pub(super) struct Input {
    operator: BoxOperator,
    filter: Option<RuntimeFilter>,
    /// The scan with the runtime filter, which is read in place of `operator` until the next rewind.
    filtered: Option<BoxOperator>,
    ahead: VecDeque<Batch>,
    ahead_rows: usize,
    ended: bool,
    memory: Reservation,
}

impl Input {
    pub(super) fn new(
        operator: BoxOperator,
        filter: Option<RuntimeFilter>,
        statement: &ExecState,
    ) -> Self {
        let (ahead, memory) = (VecDeque::new(), statement.reservation());
        Self { operator, filter, filtered: None, ahead, ahead_rows: 0, ended: false, memory }
    }

    /// Reads ahead and returns whether the input ends within `rows_max` rows that fit in memory.
    pub(super) fn ends_within(&mut self, rows_max: usize, env: &Env<'_>) -> Result<bool> {
        while !self.ended && self.ahead_rows <= rows_max {
            env.check()?;
            let Some(batch) = self.read(env)? else { break };
            let fits = self.memory.try_grow_spillable(batch.bytes());
            self.ahead_rows = if fits { self.ahead_rows + batch.rows } else { usize::MAX };
            self.ahead.push_back(batch);
        }
        Ok(self.ended)
    }

    /// Returns the rows that have been read ahead.
    pub(super) fn rows_ahead(&self) -> impl Iterator<Item = &[Datum]> + Clone {
        self.ahead.iter().flat_map(Batch::iter)
    }

    /// Whether the input is a scan that accepts a runtime filter.
    pub(super) fn accepts_filter(&self) -> bool {
        self.filter.is_some()
    }

    /// Restarts an unfinished scan so that it skips rows that match none of `others`. No row may have been returned by
    /// [`Input::next`].
    pub(super) fn restrict<'r>(
        &mut self,
        others: impl Iterator<Item = &'r [Datum]> + Clone,
        env: &Env<'_>,
    ) -> Result<()> {
        let Some(filter) = self.filter.as_ref().filter(|_| !self.ended) else { return Ok(()) };
        if let Some(filtered) = filter.operator(others, env)? {
            self.rewind();
            self.filtered = Some(filtered);
        }
        Ok(())
    }

    /// Returns the next batch, or `None` at the end.
    pub(super) fn next(&mut self, env: &Env<'_>) -> Result<Option<Batch>> {
        self.memory.clear();
        match self.ahead.pop_front() {
            None if !self.ended => self.read(env),
            batch => Ok(batch),
        }
    }

    fn read(&mut self, env: &Env<'_>) -> Result<Option<Batch>> {
        let operator = self.filtered.as_mut().unwrap_or(&mut self.operator);
        let batch = operator.next(*env)?;
        self.ended = batch.is_none();
        Ok(batch)
    }

    /// Resets the input to its start, without a runtime filter.
    pub(super) fn rewind(&mut self) {
        self.operator.rewind();
        self.filtered = None;
        self.ahead.clear();
        (self.ahead_rows, self.ended) = (0, false);
        self.memory.clear();
    }
}
