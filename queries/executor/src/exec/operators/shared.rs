//! Shares one input operator between the columnar version of its parent and the row-based fallback. Only one of them
//! reads it at a time.

use std::sync::Arc;

use parking_lot::Mutex;
use rotabase_values::error::Result;

use crate::exec::Batch;
use crate::exec::environment::Env;
use crate::exec::operators::{BoxOperator, Operator};

/// A cloneable handle to an operator. A reader must rewind it before it starts.
#[derive(Clone)]
pub(crate) struct SharedOperator(Arc<Mutex<BoxOperator>>);

impl SharedOperator {
    /// Creates the first handle to `operator`.
    pub(crate) fn new(operator: BoxOperator) -> Self {
        Self(Arc::new(Mutex::new(operator)))
    }
}

impl Operator for SharedOperator {
    fn next(&mut self, env: Env<'_>) -> Result<Option<Batch>> {
        self.0.lock().next(env)
    }

    fn rewind(&mut self) {
        self.0.lock().rewind();
    }
}
