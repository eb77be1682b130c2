//! The [`Relation`] trait, through which SQL reads projections and virtual tables, and the types that describe a
//! relation's schema.

use std::borrow::Cow;
use std::fmt::Debug;
use std::sync::Arc;

use rotabase_projection::Days;
use rotabase_projection::column::ColumnSource;
use rotabase_projection::packed::View;
use rotabase_projection::statistics::TableStatistics;
use rotabase_values::error::{Result, SqlError};
use rotabase_values::{Datum, PgType};

use crate::entry_cache::EntryCache;
use crate::exec::{ExecContext, Reservation};
use crate::instant::Instant;
use crate::plan::Expr;
use crate::temporary::TemporaryTable;

/// The schema of user-visible projections and of views.
pub const PUBLIC: &str = "public";
/// The schema of a session's temporary tables and views. Each session sees only its own, so all use the same name.
pub const TEMPORARY: &str = "pg_temp_1";

/// A column of a relation.
#[derive(Clone, Debug)]
pub struct Column {
    /// The column name.
    pub name: Cow<'static, str>,
    /// The column type.
    pub ty: PgType,
    /// The type modifier, or -1 if there is none.
    pub typmod: i32,
    /// Whether the column is `NOT NULL`.
    pub not_null: bool,
    /// The default expression, if any, as `\d` shows it.
    pub default: Option<Cow<'static, str>>,
    /// The default of a temporary table's column. It is bound once, so that later settings do not change its literals.
    pub bound_default: Option<Arc<Expr>>,
    /// The description that `\d+` shows. May be empty.
    pub comment: &'static str,
    /// Whether the database computes the value, so that statements cannot assign it. Clients see a generated column.
    pub maintained: bool,
}

impl Column {
    /// Creates a `NOT NULL` column.
    pub fn required(name: &'static str, ty: PgType) -> Self {
        Self {
            name: name.into(),
            ty,
            typmod: -1,
            not_null: true,
            default: None,
            bound_default: None,
            comment: "",
            maintained: false,
        }
    }

    /// Creates a nullable column.
    pub fn nullable(name: &'static str, ty: PgType) -> Self {
        Self { not_null: false, ..Self::required(name, ty) }
    }
}

/// An index of a relation, which finds rows by a prefix or range of its columns. Rows with a null in an indexed column
/// are omitted, so a full index scan is complete only if all indexed columns are `NOT NULL`.
#[derive(Clone, Debug)]
pub struct Index {
    /// The index name, as `\d` shows it.
    pub name: &'static str,
    /// The index's OID.
    pub oid: u32,
    /// The key columns, as positions in [`RelationSchema::columns`].
    pub columns: Vec<usize>,
    /// Whether the key is unique.
    pub unique: bool,
    /// Whether this is the primary key, which is always the first index.
    pub primary: bool,
    /// Whether the index supports ordered scans. If not, a lookup needs a value for every key column, except in a
    /// [stream index](Relation::stream_index).
    pub ordered: bool,
    /// The number of leading key columns that are not selective. For example, most legs of an airline have the same
    /// carrier.
    pub shared: usize,
}

impl Index {
    /// Creates a primary key.
    pub fn primary(oid: u32, name: &'static str, columns: &[usize]) -> Self {
        Self { unique: true, primary: true, ..Self::plain(oid, name, columns) }
    }

    /// Creates a primary key that supports lookups but not ordered scans.
    pub fn unordered(oid: u32, name: &'static str, columns: &[usize]) -> Self {
        Self { ordered: false, ..Self::primary(oid, name, columns) }
    }

    /// Creates a non-unique index.
    pub fn plain(oid: u32, name: &'static str, columns: &[usize]) -> Self {
        Self {
            name,
            oid,
            columns: columns.to_vec(),
            unique: false,
            primary: false,
            ordered: true,
            shared: 0,
        }
    }

    /// Marks the first key column as not selective: most rows may have the same value.
    #[must_use]
    pub fn sharing_first(self) -> Self {
        Self { shared: 1, ..self }
    }
}

/// A foreign key, as `\d` shows it. It is only descriptive: the write path enforces the constraint.
#[derive(Clone, Debug)]
pub struct ForeignKey {
    /// The constraint name.
    pub name: &'static str,
    /// The constraint's OID.
    pub oid: u32,
    /// The positions of the referencing columns.
    pub columns: Vec<usize>,
    /// The name of the referenced table.
    pub table: &'static str,
    /// The positions of the referenced columns in that table.
    pub referenced: Vec<usize>,
    /// True for `ON DELETE CASCADE`, false for `ON DELETE SET NULL`.
    pub cascades: bool,
}

impl ForeignKey {
    /// Creates a foreign key from `column` to `rotations.id`.
    pub fn to_rotation(oid: u32, name: &'static str, column: usize) -> Self {
        let (columns, referenced) = (vec![column], vec![0]);
        Self { name, oid, columns, table: "rotations", referenced, cascades: false }
    }

    /// Returns the `ON DELETE` action as SQL text.
    pub fn on_delete(&self) -> &'static str {
        if self.cascades { "CASCADE" } else { "SET NULL" }
    }
}

/// Whether a relation is writable. A read-only relation can still appear as a table in `pg_class.relkind`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelationKind {
    /// A writable table.
    Table,
    /// A read-only table or view.
    View,
}

/// The name, columns, indexes and constraints of a relation.
#[derive(Clone, Debug)]
pub struct RelationSchema {
    /// The OID, which is fixed for built-in relations.
    pub oid: u32,
    /// The schema name: `public`, `rotabase`, `pg_catalog`, `information_schema` or [`TEMPORARY`].
    pub schema: &'static str,
    /// The relation name.
    pub name: Cow<'static, str>,
    /// Whether the relation is writable or read-only.
    pub kind: RelationKind,
    /// The columns.
    pub columns: Vec<Column>,
    /// The indexes, with the primary key first.
    pub indexes: Vec<Index>,
    /// The foreign keys.
    pub foreign_keys: Vec<ForeignKey>,
    /// The description that `\d+` shows.
    pub comment: &'static str,
    /// A table whose `SELECT` privilege also allows reading this relation.
    pub read_as: Option<&'static str>,
}

impl RelationSchema {
    /// Returns whether the relation lists scenarios or their entries.
    pub fn lists_scenarios(&self) -> bool {
        !self.is_temporary() && matches!(&*self.name, "scenarios" | "scenario_changes")
    }

    /// Creates the schema of a table in `public`, without indexes.
    pub fn table(oid: u32, name: &'static str, columns: Vec<Column>) -> Self {
        let (indexes, foreign_keys) = (Vec::new(), Vec::new());
        let (schema, kind) = ("public", RelationKind::Table);
        let (name, comment, read_as) = (name.into(), "", None);
        Self { oid, schema, name, kind, columns, indexes, foreign_keys, comment, read_as }
    }

    /// Creates the schema of a read-only view in `public`, without indexes.
    pub fn view(oid: u32, name: &'static str, columns: Vec<Column>) -> Self {
        Self { kind: RelationKind::View, ..Self::table(oid, name, columns) }
    }

    /// Whether this is a temporary table, whose last column is its `ctid`.
    pub fn is_temporary(&self) -> bool {
        self.schema == TEMPORARY
    }

    /// Returns the columns that clients see, which exclude the `ctid` of a temporary table.
    pub fn declared_columns(&self) -> &[Column] {
        &self.columns[..self.columns.len() - usize::from(self.is_temporary())]
    }
}

/// One end of an index range.
pub type Bound = std::ops::Bound<Datum>;

/// The access path of a scan, with its key expressions already evaluated.
#[derive(Clone, Debug)]
pub enum AccessPath {
    /// A full scan.
    Full,
    /// The rows whose leading index columns equal `prefix` and whose next index column lies within the bounds. All
    /// values have the types of their columns and are not null.
    Index {
        /// The position in [`RelationSchema::indexes`].
        index: usize,
        /// The values of the leading index columns.
        prefix: Vec<Datum>,
        /// Lower bound of the column after the prefix.
        lower: Bound,
        /// Upper bound of the column after the prefix.
        upper: Bound,
        /// Whether to scan in descending order.
        backward: bool,
    },
}

impl AccessPath {
    /// Selects the rows whose leading columns in `index` equal `prefix`, in ascending order.
    pub fn with_prefix(index: usize, prefix: Vec<Datum>) -> Self {
        let (lower, upper) = (Bound::Unbounded, Bound::Unbounded);
        Self::Index { index, prefix, lower, upper, backward: false }
    }
}

/// The condition of a scan.
pub struct RowFilter<'f> {
    /// The positions in the scan's row that the condition reads.
    pub reads: &'f [usize],
    /// Tests a row, which needs values only at those positions.
    pub test: &'f mut dyn FnMut(&[Datum]) -> Result<bool>,
}

/// An open scan of a relation.
pub trait RowScan: Send {
    /// Appends up to about `rows_max` rows to `out`, with one value per requested column. Returns whether more rows may
    /// follow.
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool>;

    /// Whether the scan implements [`RowScan::next_matching`], because its columns are costly to compute.
    fn applies_filter(&self) -> bool {
        false
    }

    /// Like [`RowScan::next`], but appends only those of the rows that pass `filter`. The scan reports the number of
    /// tested rows through [`RowScan::take_events_read`].
    fn next_matching(
        &mut self,
        _rows_max: usize,
        _filter: &mut RowFilter<'_>,
        _out: &mut Vec<Datum>,
    ) -> Result<bool> {
        Err(SqlError::internal("this scan applies no filter"))
    }

    /// Lets an index scan skip the entries whose last column, a date, is outside `days`. It is called before the first
    /// row is read.
    fn skip_outside(&mut self, _days: Days) {}

    /// Lets the scan share decoded log entries with other lookups. It is called before the first row is read.
    fn share_entries(&mut self, _entries: &EntryCache) {}

    /// Returns the number of events that the scan has read since the last call, if it computes its rows from events.
    fn take_events_read(&mut self) -> Option<usize> {
        None
    }

    /// Offers the remaining keys of a list to the scan of its first key, before any row is read. Returns whether the scan
    /// will return their rows too, in any order. Only an index that is not [ordered](Index::ordered) may accept.
    fn take_keys(&mut self, _keys: &[AccessPath]) -> Result<bool> {
        Ok(false)
    }

    /// Closes the scan. Returns its state if that saves work in further ranges.
    fn close(self: Box<Self>) -> Option<Box<dyn ClosedScan>> {
        None
    }
}

/// The state that a scan passes on to the next key of a list or a join.
pub trait ClosedScan: Send {
    /// Starts a scan of another range, with the same snapshot and columns.
    fn open(self: Box<Self>, access: &AccessPath) -> Result<Box<dyn RowScan>>;
}

/// A table or view that SQL can read.
pub trait Relation: Debug + Send + Sync {
    /// Returns the relation's schema.
    fn schema(&self) -> &Arc<RelationSchema>;

    /// Starts a scan of the rows that `access` selects in the context's snapshot. Each row has `columns`, in that
    /// order.
    fn scan(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>>;

    /// Like [`Relation::scan`], within the statement's memory budget. A relation that computes its rows in memory calls
    /// the last argument to get a [`Reservation`], and charges those rows to it.
    fn scan_within(
        &self,
        context: &ExecContext,
        access: &AccessPath,
        columns: &[usize],
        _reserve: &dyn Fn() -> Reservation,
    ) -> Result<Box<dyn RowScan>> {
        self.scan(context, access, columns)
    }

    /// Whether even the first row of an index scan can take long to compute. Such a scan needs a thread that may block.
    fn is_expensive(&self) -> bool {
        false
    }

    /// Whether the projections store each row, so that a batch needs neither a long search nor the log archive.
    fn is_stored(&self) -> bool {
        let schema = self.schema();
        schema.schema == PUBLIC && schema.kind == RelationKind::Table
    }

    /// Whether the first `columns` columns of `index` identify at most one row, which [`Relation::find`] can look up.
    fn is_key(&self, _index: usize, _columns: usize) -> bool {
        false
    }

    /// Looks up a row by its `key` in `index` and appends the requested columns to `out`. Returns whether the row
    /// exists. Key values must not be null.
    fn find(
        &self,
        _context: &ExecContext,
        _index: usize,
        _key: &[Datum],
        _columns: &[usize],
        _out: &mut Vec<Datum>,
    ) -> Result<bool> {
        Err(SqlError::internal("rows of this relation have no key"))
    }

    /// Returns all rows in columnar form and in unspecified order, or `None` if these columns are not packed.
    fn columns(
        &self,
        _context: &ExecContext,
        _columns: &[usize],
    ) -> Result<Option<Arc<dyn ColumnSource>>> {
        Ok(None)
    }

    /// Returns all rows in packed form. Returns `None` if the relation is not packed, or if bringing the packed copy up
    /// to date would take more than `effort` row reads.
    fn packed(&self, _context: &ExecContext, _effort: usize) -> Result<Option<Arc<View>>> {
        Ok(None)
    }

    /// Reports that a scan has read `rows` stored rows because [`Relation::packed`] returned `None`. The relation may
    /// then update its packed copy in the background.
    fn note_unpacked_read(&self, _context: &ExecContext, _rows: usize) {}

    /// Whether an index access reads more than `entries` index entries. Returns false if that is unknown.
    fn finds_more(
        &self,
        _context: &ExecContext,
        _access: &AccessPath,
        _entries: u64,
    ) -> Result<bool> {
        Ok(false)
    }

    /// Whether the relation is large enough to be read in packed form, and has these columns in that form.
    fn keeps_columns(&self, _columns: &[usize]) -> bool {
        false
    }

    /// Returns the exact row count if the relation maintains one.
    fn count(&self, _context: &ExecContext) -> Result<Option<u64>> {
        Ok(None)
    }

    /// Returns the estimated row count.
    fn estimate(&self) -> u64;

    /// Whether the estimate is near enough to the row count for the catalog to show it.
    fn publishes_estimate(&self) -> bool {
        true
    }

    /// Whether a full scan is expected to read more than `rows` rows. Finding out may read that many keys.
    fn is_larger(&self, _context: &ExecContext, rows: usize) -> Result<bool> {
        Ok(u64::try_from(rows).is_ok_and(|rows| self.estimate() > rows))
    }

    /// Returns the relation's statistics, if it keeps any.
    fn statistics(&self) -> Option<&dyn TableStatistics> {
        None
    }

    /// Whether a domain rule prevents two rows from having the same non-null values in exactly these columns, although
    /// no index declares it.
    fn is_unique(&self, _columns: &[usize]) -> bool {
        false
    }

    /// Whether a user's view may have this relation's name, because stored views and their dumps can predate the relation.
    fn can_be_shadowed(&self) -> bool {
        false
    }

    /// Returns the relation as a temporary table, if it is one.
    fn as_temporary(&self) -> Option<&TemporaryTable> {
        None
    }

    /// Returns the relation without its `FOR SYSTEM_TIME` clause, if it has one.
    fn without_instant(&self) -> Option<&Arc<dyn Relation>> {
        None
    }

    /// Whether the relation supports time travel with `FOR SYSTEM_TIME` or `rotabase.as_of`.
    fn has_past(&self) -> bool {
        false
    }

    /// Whether the rows are read from the log and never change, so that a scan of the past only omits the later ones.
    fn is_history(&self) -> bool {
        false
    }

    /// Whether a lookup can compute far more rows than it returns, so that many lookups should give way to one scan.
    fn has_costly_lookups(&self) -> bool {
        self.is_history()
    }

    /// Returns a column of a history that strictly increases in the order in which the first index returns the rows of
    /// one object.
    fn sequence_column(&self) -> Option<usize> {
        None
    }

    /// Returns the position of the index that reads one aggregate's events. It is [ordered](Index::ordered) only after an
    /// equal first column.
    fn stream_index(&self) -> Option<usize> {
        None
    }

    /// Returns the `FOR SYSTEM_TIME AS OF` clause that applies to this relation, if any.
    fn instant(&self) -> Option<&Arc<Instant>> {
        None
    }
}
