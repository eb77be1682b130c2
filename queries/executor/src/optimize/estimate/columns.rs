//! The estimated distribution of the values in one column of a plan's output.

use std::rc::Rc;
use std::sync::Arc;

use rotabase_projection::statistics::{ColumnStatistics, float};

use crate::optimize::predicate::is_temporal;
use crate::relation::Relation;

/// The assumed number of distinct values in a column without statistics, as in PostgreSQL.
pub(super) const UNKNOWN_DISTINCT: f64 = 200.0;

/// The same for the first column of an index.
const INDEXED_DISTINCT: f64 = 1000.0;

/// The same for the first column of an index that declares it to be unselective.
const SHARED_DISTINCT: f64 = 5.0;

/// The assumed minimum number of rows per value in a column without statistics or an index.
const UNKNOWN_ROWS_PER_VALUE: f64 = 10.0;

/// Returns the estimated row count of a relation, which is at least 1.
pub(crate) fn total(relation: &dyn Relation) -> f64 {
    float(usize::try_from(relation.estimate()).unwrap_or(usize::MAX)).max(1.0)
}

/// One scan of a relation. Its columns share it, which shows that they come from the same rows.
pub(super) struct Table {
    relation: Arc<dyn Relation>,
    rows: f64,
}

/// The estimated distribution of a column. The default is a computed column about which nothing is known.
#[derive(Clone, Default)]
pub(in crate::optimize) struct ColumnEstimate {
    /// The table and column that the values come from.
    origin: Option<(Rc<Table>, usize)>,
    /// The number of values, if a condition or a grouping has left a known number of equally frequent ones.
    pub(super) values: Option<f64>,
    /// The [ranks](ColumnStatistics::rank) between which the values lie, if a condition has narrowed them.
    pub(super) ranks: Option<(f64, f64)>,
    /// Whether an outer join may have added nulls.
    pub(super) is_null_extended: bool,
}

impl ColumnEstimate {
    /// Returns the estimates for `columns` of a relation. Statistics are fetched only when a condition needs them.
    pub(super) fn of_table(relation: &Arc<dyn Relation>, columns: &[usize]) -> Vec<Self> {
        let table = Rc::new(Table { relation: Arc::clone(relation), rows: total(&**relation) });
        let of =
            |column: &usize| Self { origin: Some((Rc::clone(&table), *column)), ..Self::default() };
        columns.iter().map(of).collect()
    }

    pub(super) fn statistics(&self) -> Option<Arc<ColumnStatistics>> {
        let (table, column) = self.origin.as_ref()?;
        table.relation.statistics()?.column(*column)
    }

    /// Whether the column is a unique key of its table.
    pub(super) fn is_key(&self) -> bool {
        self.origin.as_ref().is_some_and(|(table, column)| {
            table.relation.schema().indexes.iter().any(|it| it.unique && it.columns == [*column])
        })
    }

    /// Returns the table if the column is one of its dates or times.
    pub(super) fn timeline(&self) -> Option<*const Table> {
        let (table, column) = self.origin.as_ref()?;
        is_temporal(table.relation.schema().columns.get(*column)?.ty).then_some(Rc::as_ptr(table))
    }

    /// Returns the fraction of the table's values that lie within [`Self::ranks`].
    pub(super) fn width(&self) -> f64 {
        self.ranks.map_or(1.0, |(lower, upper)| upper - lower)
    }

    /// Returns the fraction of nulls, if it is known.
    pub(super) fn null_fraction(&self) -> Option<f64> {
        let (table, column) = self.origin.as_ref().filter(|_| !self.is_null_extended)?;
        if table.relation.schema().columns.get(*column)?.not_null || self.values.is_some() {
            return Some(0.0);
        }
        Some(self.statistics()?.null_fraction())
    }

    /// Returns the number of distinct values among `rows` rows.
    pub(super) fn distinct(&self, rows: f64) -> f64 {
        self.count_values(rows, ColumnStatistics::distinct)
    }

    /// Returns the inverse of the probability that two of `rows` rows have the same value. For a skewed column, this is
    /// far less than [`Self::distinct`].
    pub(super) fn spread(&self, rows: f64) -> f64 {
        self.count_values(rows, |statistics| 1.0 / statistics.match_probability())
    }

    fn count_values(&self, rows: f64, sampled: fn(&ColumnStatistics) -> f64) -> f64 {
        let count = match (self.values, &self.origin) {
            (Some(values), _) => values,
            (None, None) => rows,
            (None, Some((table, _))) if self.is_key() => table.rows,
            (None, Some((table, column))) => {
                let all = self
                    .statistics()
                    .map_or_else(|| table.guess_distinct(*column), |it| sampled(&it));
                all * self.width()
            }
        };
        count.min(rows).max(1.0)
    }

    /// Whether anything is known about the column's values.
    pub(super) fn is_known(&self) -> bool {
        self.origin.is_some() || self.values.is_some()
    }
}

impl Table {
    fn guess_distinct(&self, column: usize) -> f64 {
        let mut indexes = self.relation.schema().indexes.iter();
        match indexes.find(|index| index.columns.first() == Some(&column)) {
            Some(index) if index.shared > 0 => SHARED_DISTINCT,
            Some(_) => INDEXED_DISTINCT,
            None => UNKNOWN_DISTINCT.min(self.rows / UNKNOWN_ROWS_PER_VALUE),
        }
    }
}
