//! What SQL can select from: projections and virtual tables, behind one trait.

use std::fmt::Debug;
use std::sync::Arc;

use crate::column::ColumnSource;
use crate::error::{Result, SqlError};
use crate::exec::{ExecContext, Reservation};
use crate::instant::Instant;
use crate::types::{Datum, PgType};

/// A column of a relation.
#[derive(Clone, Debug)]
pub struct Column {
    /// Its name.
    pub name: &'static str,
    /// Its type.
    pub ty: PgType,
    /// Whether it can never be null.
    pub not_null: bool,
    /// The text of its default, if it has one, as `\d` shows it.
    pub default: Option<&'static str>,
    /// What it is, for `\d+`; nothing if it is empty.
    pub comment: &'static str,
    /// Whether its value is computed and no statement gives it one: clients see a generated column.
    pub maintained: bool,
}

impl Column {
    /// A column that is never null.
    pub fn required(name: &'static str, ty: PgType) -> Self {
        Self { name, ty, not_null: true, default: None, comment: "", maintained: false }
    }

    /// A column that may be null.
    pub fn nullable(name: &'static str, ty: PgType) -> Self {
        Self { not_null: false, ..Self::required(name, ty) }
    }
}

/// An index of a relation: rows can be read in its order, from a prefix or a range of its columns. A row with
/// a null in one of its columns is not in it, so a full read through it may lack rows unless all are not null.
#[derive(Clone, Debug)]
pub struct Index {
    /// Its name, as `\d` shows it.
    pub name: &'static str,
    /// Its OID.
    pub oid: u32,
    /// The columns it is ordered by, as places in [`RelationSchema::columns`].
    pub columns: Vec<usize>,
    /// Whether no two rows share all its columns.
    pub unique: bool,
    /// Whether it is the primary key. The primary key is the first index.
    pub primary: bool,
    /// Whether rows can be read in its order; else only those that have values for all its columns are found by it.
    pub ordered: bool,
    /// How many of its first columns most rows may have in common, as the legs of an airline have its carrier.
    pub shared: usize,
}

impl Index {
    /// The primary key.
    pub fn primary(oid: u32, name: &'static str, columns: &[usize]) -> Self {
        Self { unique: true, primary: true, ..Self::plain(oid, name, columns) }
    }

    /// A primary key that finds rows, and gives them no order.
    pub fn unordered(oid: u32, name: &'static str, columns: &[usize]) -> Self {
        Self { ordered: false, ..Self::primary(oid, name, columns) }
    }

    /// An index whose rows may share all of its columns.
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

    /// Says that most rows may have the first column in common.
    #[must_use]
    pub fn sharing_first(self) -> Self {
        Self { shared: 1, ..self }
    }
}

/// A foreign key, as `\d` shows it; the commands enforce it, not the relation.
#[derive(Clone, Debug)]
pub struct ForeignKey {
    /// Its name.
    pub name: &'static str,
    /// Its OID.
    pub oid: u32,
    /// The referring columns.
    pub columns: Vec<usize>,
    /// The name of the table referred to.
    pub table: &'static str,
    /// The columns referred to, as places in that table.
    pub referenced: Vec<usize>,
    /// Whether a row goes with the one that it refers to; otherwise it refers to none then.
    pub cascades: bool,
}

impl ForeignKey {
    /// A column that holds the id of a rotation.
    pub fn to_rotation(oid: u32, name: &'static str, column: usize) -> Self {
        let (columns, referenced) = (vec![column], vec![0]);
        Self { name, oid, columns, table: "rotations", referenced, cascades: false }
    }

    /// What becomes of a row whose other one is deleted, in SQL's words.
    pub fn on_delete(&self) -> &'static str {
        if self.cascades { "CASCADE" } else { "SET NULL" }
    }
}

/// What kind of relation it is, for `pg_class.relkind` and for writing.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RelationKind {
    /// A table that takes commands.
    Table,
    /// A table or view that can only be read.
    View,
}

/// The name and shape of a relation.
#[derive(Clone, Debug)]
pub struct RelationSchema {
    /// Its OID; fixed for built-in relations.
    pub oid: u32,
    /// Its schema: `public`, `rotabase`, `pg_catalog`, `information_schema`.
    pub schema: &'static str,
    /// Its name.
    pub name: &'static str,
    /// Its kind.
    pub kind: RelationKind,
    /// Its columns.
    pub columns: Vec<Column>,
    /// Its indexes, the primary key first.
    pub indexes: Vec<Index>,
    /// Its foreign keys.
    pub foreign_keys: Vec<ForeignKey>,
    /// What it is, for `\d+`.
    pub comment: &'static str,
    /// The table whose readers may read it, too.
    pub read_as: Option<&'static str>,
}

impl RelationSchema {
    /// A table in `public`, without indexes.
    pub fn table(oid: u32, name: &'static str, columns: Vec<Column>) -> Self {
        let (indexes, foreign_keys) = (Vec::new(), Vec::new());
        let (schema, kind) = ("public", RelationKind::Table);
        let (comment, read_as) = ("", None);
        Self { oid, schema, name, kind, columns, indexes, foreign_keys, comment, read_as }
    }

    /// The same for what can only be read.
    pub fn view(oid: u32, name: &'static str, columns: Vec<Column>) -> Self {
        Self { kind: RelationKind::View, ..Self::table(oid, name, columns) }
    }
}

/// One end of an index range.
#[derive(Clone, Debug)]
pub enum Bound {
    /// No bound.
    Open,
    /// The value itself belongs to the range.
    Included(Datum),
    /// The value itself does not belong to the range.
    Excluded(Datum),
}

/// Which rows of a relation to read, with values filled in.
#[derive(Clone, Debug)]
pub enum Access {
    /// All of them.
    Full,
    /// Those whose first index columns equal `prefix`, and whose next index column lies within the bounds.
    /// Values have the columns' types and are not null. With `backward`, from the end.
    Index {
        /// Place in [`RelationSchema::indexes`].
        index: usize,
        /// Values of the first columns of the index.
        prefix: Vec<Datum>,
        /// Lower bound of the column after the prefix.
        lower: Bound,
        /// Upper bound of the column after the prefix.
        upper: Bound,
        /// Whether to read from the end.
        backward: bool,
    },
}

/// Rows being read. Each call appends up to about `rows_max` rows to `out`, `columns.len()` values a row, and
/// returns whether there may be more.
pub trait RowScan: Send {
    /// Appends the next rows.
    fn next(&mut self, rows_max: usize, out: &mut Vec<Datum>) -> Result<bool>;
}

/// Something that SQL can select from.
pub trait Relation: Debug + Send + Sync {
    /// Its name and shape.
    fn schema(&self) -> &Arc<RelationSchema>;

    /// The same as [`Relation::schema`].
    #[deprecated(
        note = "use `sql::bind_with_privileges` to find the privileges that a statement requires"
    )]
    fn guard(&self) -> &Arc<RelationSchema> {
        self.schema()
    }

    /// Reads rows: the named columns, in that order, of the rows that `access` asks for, as of the context's
    /// snapshot.
    fn scan(
        &self,
        context: &ExecContext,
        access: &Access,
        columns: &[usize],
    ) -> Result<Box<dyn RowScan>>;

    /// Like [`Relation::scan`]. A relation that computes its rows in memory charges that memory to the statement's budget,
    /// of which `reserve` returns a share.
    fn scan_within(
        &self,
        context: &ExecContext,
        access: &Access,
        columns: &[usize],
        _reserve: &dyn Fn() -> Reservation,
    ) -> Result<Box<dyn RowScan>> {
        self.scan(context, access, columns)
    }

    /// Whether even the first row of an index scan can take long to compute. Such a scan needs a thread that may block.
    fn is_expensive(&self) -> bool {
        false
    }

    /// Whether values for so many columns of an index, from its first on, are the key of one row at most, which
    /// [`Relation::find`] reads.
    fn is_key(&self, _index: usize, _columns: usize) -> bool {
        false
    }

    /// Appends the named columns of the row whose columns of an index have these values, which are not null. Says whether
    /// there is such a row.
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

    /// The same as [`Relation::scan`] for all rows, by columns, where these are kept: the rows come in any order.
    fn columns(
        &self,
        _context: &ExecContext,
        _columns: &[usize],
    ) -> Result<Option<Arc<dyn ColumnSource>>> {
        Ok(None)
    }

    /// Whether an access by an index reads more entries of it than so many; false where that is not known.
    fn finds_more(&self, _context: &ExecContext, _access: &Access, _entries: u64) -> Result<bool> {
        Ok(false)
    }

    /// Whether [`Relation::columns`] has these columns now.
    fn keeps_columns(&self, _columns: &[usize]) -> bool {
        false
    }

    /// The number of rows, where it is maintained and costs nothing to know exactly.
    fn count(&self, context: &ExecContext) -> Result<Option<u64>>;

    /// Roughly how many rows there are, for choosing a join's build side.
    fn estimate(&self) -> u64;

    /// Whether it can be read as of a past instant: `FOR SYSTEM_TIME`, `rotabase.as_of`.
    fn has_past(&self) -> bool {
        false
    }

    /// The instant that it is read as of, if the statement names one.
    fn instant(&self) -> Option<&Arc<Instant>> {
        None
    }
}
