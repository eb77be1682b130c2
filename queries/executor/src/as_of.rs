//! Time travel in plans: reading a relation with `FOR SYSTEM_TIME AS OF`.
//!
//! The binder wraps a relation that has this clause in [`AsOf`], which reads from a past snapshot. The optimiser and
//! the executor treat the wrapper like any other relation. Before it runs the plan, the session collects the requested
//! points in time with [`instants`], obtains a snapshot for each from [`rotabase_projection::Projections::as_of`], and
//! passes them to the executor as [`PastSnapshots`].

use std::sync::Arc;

use rotabase_engine::env::{LOGICAL_BITS, Timestamp};
use rotabase_projection::column::ColumnSource;
use rotabase_projection::packed::View;
use rotabase_projection::statistics::TableStatistics;
use rotabase_values::Datum;
use rotabase_values::error::{Result, SqlError, error};

use crate::exec::{ExecContext, Reservation, evaluate};
pub use crate::instant::{Instant, PastSnapshots};
use crate::optimize::relations_read;
pub use crate::past_scope::past_scope;
use crate::plan::Plan;
use crate::relation::{AccessPath, Relation, RelationSchema, RowScan};

/// The maximum number of distinct points in time that one statement may read.
pub const INSTANTS_MAX: usize = 16;

impl Instant {
    /// Evaluates the clause's expression and returns the last log timestamp within that microsecond.
    pub fn timestamp(&self, context: &ExecContext) -> Result<Timestamp> {
        match evaluate(&self.expression, &[], context)? {
            Datum::TimestampTz(microseconds) => Ok(last_timestamp(microseconds)),
            Datum::Null => Err(error!(
                NULL_VALUE_NOT_ALLOWED,
                "argument of FOR SYSTEM_TIME AS OF must not be null"
            )
            .at(self.position)),
            other => Err(SqlError::internal(format!("{other:?} is not a timestamp"))),
        }
    }
}

/// Returns the last log timestamp within a microsecond, counted from 2000-01-01 UTC. Earlier times, including
/// `-infinity`, map to the minimum timestamp. Times too late to represent, including `infinity`, map to the maximum.
pub fn last_timestamp(microseconds: i64) -> Timestamp {
    const MOST: i64 = i64::MAX >> LOGICAL_BITS;
    match microseconds {
        // Log timestamps start at 2000-01-01, so no event is earlier.
        ..0 => Timestamp(0),
        0..=MOST => {
            Timestamp(Timestamp::from_microseconds(microseconds).0 | ((1 << LOGICAL_BITS) - 1))
        }
        _ => Timestamp(u64::MAX),
    }
}

/// Returns the distinct `FOR SYSTEM_TIME AS OF` clauses of a plan.
pub fn instants(plan: &Plan) -> Vec<Arc<Instant>> {
    let mut instants: Vec<Arc<Instant>> = Vec::new();
    relations_read(plan, &mut |relation| {
        if let Some(instant) = relation.instant()
            && !instants.iter().any(|it| Arc::ptr_eq(it, instant))
        {
            instants.push(Arc::clone(instant));
        }
    });
    instants
}

/// A wrapper that reads a relation from a past snapshot.
#[derive(Debug)]
pub struct AsOf {
    relation: Arc<dyn Relation>,
    instant: Arc<Instant>,
}

impl AsOf {
    /// Returns the relation for `relation FOR SYSTEM_TIME AS OF instant`.
    pub fn relation(relation: &Arc<dyn Relation>, instant: &Arc<Instant>) -> Arc<dyn Relation> {
        Arc::new(Self { relation: Arc::clone(relation), instant: Arc::clone(instant) })
    }

    fn past_context(&self, context: &ExecContext) -> Result<ExecContext> {
        let snapshot = context.past.find(&self.instant)?.clone();
        Ok(ExecContext { snapshot, ..context.clone() })
    }
}

impl Relation for AsOf {
    fn schema(&self) -> &Arc<RelationSchema> {
        self.relation.schema()
    }

    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>> {
        self.relation.scan(&self.past_context(context)?, access, columns)
    }

    fn scan_within(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
        reserve: &dyn Fn() -> Reservation,
    ) -> Result<Box<dyn RowScan>> {
        self.relation.scan_within(&self.past_context(context)?, access, columns, reserve)
    }

    fn is_stored(&self) -> bool {
        self.relation.is_stored()
    }

    fn is_expensive(&self) -> bool {
        self.relation.is_expensive()
    }

    fn columns(
        &self,
        context: &ExecContext,
        columns: &[usize],
    ) -> Result<Option<Arc<dyn ColumnSource>>> {
        self.relation.columns(&self.past_context(context)?, columns)
    }

    fn packed(&self, context: &ExecContext, effort: usize) -> Result<Option<Arc<View>>> {
        self.relation.packed(&self.past_context(context)?, effort)
    }

    fn finds_more(&self, context: &ExecContext, access: &AccessPath, entries: u64) -> Result<bool> {
        self.relation.finds_more(&self.past_context(context)?, access, entries)
    }

    fn keeps_columns(&self, columns: &[usize]) -> bool {
        self.relation.keeps_columns(columns)
    }

    fn count(&self, context: &ExecContext) -> Result<Option<u64>> {
        self.relation.count(&self.past_context(context)?)
    }

    fn estimate(&self) -> u64 {
        self.relation.estimate()
    }

    fn is_larger(&self, context: &ExecContext, rows: usize) -> Result<bool> {
        self.relation.is_larger(&self.past_context(context)?, rows)
    }

    fn statistics(&self) -> Option<&dyn TableStatistics> {
        self.relation.statistics()
    }

    fn is_unique(&self, columns: &[usize]) -> bool {
        self.relation.is_unique(columns)
    }

    fn has_past(&self) -> bool {
        true
    }

    fn is_history(&self) -> bool {
        self.relation.is_history()
    }

    fn sequence_column(&self) -> Option<usize> {
        self.relation.sequence_column()
    }

    fn stream_index(&self) -> Option<usize> {
        self.relation.stream_index()
    }

    fn instant(&self) -> Option<&Arc<Instant>> {
        Some(&self.instant)
    }

    fn without_instant(&self) -> Option<&Arc<dyn Relation>> {
        Some(&self.relation)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn last_timestamp_covers_the_whole_microsecond() {
        let last = last_timestamp(7);
        assert_eq!(last.microseconds(), 7);
        assert_eq!(Timestamp(last.0 + 1), Timestamp::from_microseconds(8));
    }

    #[test]
    fn out_of_range_times_are_clamped() {
        for early in [i64::MIN, i64::MIN + 1, -1] {
            assert_eq!(last_timestamp(early), Timestamp(0));
        }
        for late in [i64::MAX, i64::MAX - 1, 1 << 60] {
            assert_eq!(last_timestamp(late), Timestamp(u64::MAX));
        }
    }
}
