//! The generic implementation of relations that are stored in the projections.
//!
//! A [`Table`] describes the keys and columns of one relation. [`TableRelation`] provides scans, key lookups and
//! columnar access for it, and decodes only the requested columns.

mod cached_rows;
mod packed;
mod parts;
pub(super) mod range;
mod relation;
mod scan;
mod versions;

use std::fmt::Debug;

use range::KeyPart;
pub(super) use relation::TableRelation;
use rotabase_engine::db::StoreError;
use rotabase_projection::column::ColumnKind;
use rotabase_projection::count::Count;
use rotabase_projection::days_and_rest;
use rotabase_projection::key::Key;
use rotabase_projection::row::corrupted;
use rotabase_projection::rows;
use rotabase_values::{Datum, Interval};
pub(super) use versions::Versions;

use crate::relation::RelationSchema;

/// The storage layout of an index.
#[derive(Clone, Copy, Debug)]
pub(super) struct Layout {
    /// The key prefix byte of its storage table.
    pub(super) table: u8,
    /// The encoding of the index columns in its keys.
    pub(super) parts: &'static [KeyPart],
    /// Resolves an index entry to row keys. `None` if the entries are the rows themselves.
    pub(super) rows: Option<RowsOf>,
}

impl Layout {
    /// Returns whether the first `columns` columns of the index form the complete key of one row.
    fn is_key(&self, columns: usize, unique: bool) -> bool {
        // The keys of a non-unique index have further parts after its columns.
        unique && self.rows.is_none() && columns == self.parts.len()
    }
}

/// Appends the keys of the rows that an index entry points to, in index order.
pub(super) type RowsOf = fn(&mut Versions, &[u8], &[u8], &mut Vec<Key>) -> rows::Result<()>;

/// Describes the schema and storage layout of one stored relation.
pub(super) trait Table: Debug + Send + Sync + 'static {
    /// Returns the relation's SQL schema.
    fn schema() -> RelationSchema;

    /// The layout of each index, in schema order. The first one holds the rows.
    const INDEXES: &'static [Layout];

    /// The counter that maintains the relation's row count.
    const COUNT: Count;

    /// The representation of each column in the packed copy. It is empty for all tables except `legs`.
    const COLUMNS: &'static [ColumnKind] = &[];

    /// The column with the version of the row's aggregate, which is looked up instead of packed.
    const VERSION: Option<usize> = None;

    /// See [`Relation::is_unique`](crate::relation::Relation::is_unique).
    const UNIQUE: Option<&'static [usize]> = None;

    /// See [`Relation::can_be_shadowed`](crate::relation::Relation::can_be_shadowed).
    const CAN_BE_SHADOWED: bool = false;

    /// Decodes the column at position `at` of a stored row.
    fn value(at: usize, key: &[u8], value: &[u8], versions: &mut Versions) -> rows::Result<Datum>;
}

/// Returns the error for a column number that the relation does not have.
pub(super) fn no_column(column: usize) -> StoreError {
    corrupted(&format!("column {column} does not belong to this relation"))
}

/// Converts a difference of timestamps to an interval of days and microseconds, as PostgreSQL's subtraction does.
pub(super) fn difference(microseconds: i64) -> Interval {
    let (days, microseconds) = days_and_rest(microseconds);
    Interval { months: 0, days, microseconds }
}
