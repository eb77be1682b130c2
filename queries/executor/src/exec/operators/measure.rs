//! Counts rows, loops and time of another operator, for `EXPLAIN ANALYZE`.

use std::sync::Arc;

use rotabase_values::error::Result;

use crate::exec::Batch;
use crate::exec::environment::Env;
use crate::exec::explain::Counters;
use crate::exec::operators::{BoxOperator, Operator};

/// A wrapper that records the statistics of an operator.
pub(crate) struct Measure {
    input: BoxOperator,
    counters: Arc<Counters>,
    begun: bool,
}

impl Measure {
    /// Wraps `input` to record its statistics in `counters`.
    pub(crate) fn new(input: BoxOperator, counters: Arc<Counters>) -> Self {
        Self { input, counters, begun: false }
    }
}

impl Operator for Measure {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        let (result, took) = env.timed(|| self.input.next(env));
        let rows = result.as_ref().ok().and_then(Option::as_ref).map_or(0, |batch| batch.rows);
        self.counters.record(!self.begun, rows, took);
        self.counters.record_rows_read(env.statement.rows_read());
        self.begun = true;
        result
    }

    fn rewind(&mut self) {
        self.begun = false;
        self.input.rewind();
    }

    fn bound(&mut self, rows: usize) {
        self.input.bound(rows);
    }

    fn bound_with_ties(&mut self, rows: usize, keys: usize) {
        self.input.bound_with_ties(rows, keys);
    }

    fn ignore_order(&mut self) {
        self.input.ignore_order();
    }
}
