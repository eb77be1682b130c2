//! The points in time of a statement's `FOR SYSTEM_TIME AS OF` clauses, and the snapshots that serve them.

use std::sync::Arc;

use rotabase_projection::Snapshot;
use rotabase_values::error::{Result, SqlError};

use crate::plan::Expr;

/// The point in time of one `FOR SYSTEM_TIME AS OF` clause. Its value is constant during a statement.
#[derive(Debug)]
pub struct Instant {
    /// A `timestamptz` expression. It may use parameters and session state, but no columns.
    pub expression: Expr,
    /// The 1-based character position in the statement text, for errors.
    pub position: Option<usize>,
}

/// The snapshot for each `FOR SYSTEM_TIME AS OF` clause of a statement.
#[derive(Clone, Debug, Default)]
pub struct PastSnapshots(Arc<[(Arc<Instant>, Snapshot)]>);

impl PastSnapshots {
    /// Creates the set from one snapshot per clause.
    pub fn new(snapshots: Vec<(Arc<Instant>, Snapshot)>) -> Self {
        Self(snapshots.into())
    }

    /// Returns the snapshot for a clause.
    pub(crate) fn find(&self, instant: &Arc<Instant>) -> Result<&Snapshot> {
        let found = self.0.iter().find(|(of, _)| Arc::ptr_eq(of, instant));
        found
            .map(|(_, snapshot)| snapshot)
            .ok_or_else(|| SqlError::internal("AS OF timestamp was not resolved before execution"))
    }
}
