//! Column definitions of the writable tables. The relation schema, catalog comments, write restrictions and value
//! decoding all derive from one definition per column.

use rotabase_engine::schedule::MinimumGroundTime;
use rotabase_projection::column::ColumnKind;
use rotabase_projection::rows::Result;
use rotabase_values::{Datum, Interval, PgType};

use super::stored::{Versions, no_column};
use crate::relation;

/// The behaviour when a statement omits a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Missing {
    /// The statement fails, because the column is required.
    Refused,
    /// The column is null.
    Null,
    /// The column gets the value of this SQL expression.
    Default(&'static str),
}

/// Which statements may set a column.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Written {
    /// INSERT, UPDATE and COPY.
    Always,
    /// Only INSERT and COPY, because the column identifies the row. The string completes "The column is …" in the error
    /// for an UPDATE.
    Once(&'static str),
    /// No statement, because the database maintains the column.
    Never,
}

/// The SQL-level definition of a column.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Definition {
    pub(crate) name: &'static str,
    pub(crate) ty: PgType,
    pub(crate) missing: Missing,
    pub(crate) written: Written,
    /// The description that `\d+` shows, or an empty string for none.
    pub(crate) comment: &'static str,
}

/// Decodes a column's value from the key and value of a stored row.
type Decode = fn(&[u8], &[u8], &mut Versions) -> Result<Datum>;

/// A column of a writable table. `V` is a function that extracts its value from the domain object in a command.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Column<V> {
    pub(crate) definition: Definition,
    pub(super) stored: Decode,
    pub(crate) value: V,
}

/// Defines a `NOT NULL` column without a default.
pub(crate) const fn required(name: &'static str, ty: PgType, comment: &'static str) -> Definition {
    let (missing, written) = (Missing::Refused, Written::Always);
    Definition { name, ty, missing, written, comment }
}

/// Defines a nullable column.
pub(crate) const fn nullable(name: &'static str, ty: PgType, comment: &'static str) -> Definition {
    Definition { missing: Missing::Null, ..required(name, ty, comment) }
}

/// Defines a `NOT NULL` column with a default.
pub(crate) const fn defaulted(
    name: &'static str,
    ty: PgType,
    default: &'static str,
    comment: &'static str,
) -> Definition {
    Definition { missing: Missing::Default(default), ..required(name, ty, comment) }
}

impl Definition {
    /// Marks the column as immutable after insertion. `what` completes "The column is …" in the error for an UPDATE.
    pub(crate) const fn once(self, what: &'static str) -> Self {
        Self { written: Written::Once(what), ..self }
    }

    /// Marks the column as maintained by the database, so that statements cannot set it.
    pub(crate) const fn maintained(self) -> Self {
        Self { written: Written::Never, ..self }
    }

    /// Defines a column whose table builds the rows of its commands itself.
    pub(super) const fn stored(self, stored: Decode) -> Column<()> {
        Column { definition: self, stored, value: () }
    }

    /// Converts the definition to a column of a relation schema.
    pub(crate) fn shown(&self) -> relation::Column {
        let default = match self.missing {
            Missing::Default(default) => Some(default.into()),
            Missing::Refused | Missing::Null => None,
        };
        relation::Column {
            not_null: self.missing != Missing::Null,
            default,
            comment: self.comment,
            maintained: self.written == Written::Never,
            ..relation::Column::required(self.name, self.ty)
        }
    }
}

/// Converts a table's columns to those of its relation schema.
pub(crate) fn shown<V>(columns: &[Column<V>]) -> Vec<relation::Column> {
    columns.iter().map(|column| column.definition.shown()).collect()
}

/// Returns the position of the column `name`. In a constant, an unknown name is a compile error.
pub(crate) const fn place<V>(columns: &[Column<V>], name: &str) -> usize {
    let mut place = 0;
    while place < columns.len() {
        if is_same(columns[place].definition.name.as_bytes(), name.as_bytes()) {
            return place;
        }
        place += 1;
    }
    panic!("no column has this name")
}

const fn is_same(left: &[u8], right: &[u8]) -> bool {
    let mut at = 0;
    while at < left.len() && at < right.len() && left[at] == right[at] {
        at += 1;
    }
    at == left.len() && at == right.len()
}

/// The names of the columns of a table.
pub(crate) const fn names<V, const N: usize>(columns: &[Column<V>; N]) -> [&'static str; N] {
    let mut names = [""; N];
    let mut place = 0;
    while place < N {
        names[place] = columns[place].definition.name;
        place += 1;
    }
    names
}

/// Returns the column cache representation of each column. All `text` columns must hold codes.
pub(crate) const fn kinds<V, const N: usize>(columns: &[Column<V>; N]) -> [ColumnKind; N] {
    let mut kinds = [ColumnKind::Any; N];
    let mut place = 0;
    while place < N {
        kinds[place] = match columns[place].definition.ty {
            PgType::Bool => ColumnKind::Bool,
            PgType::Int4 => ColumnKind::Int4,
            PgType::Int8 => ColumnKind::Int8,
            PgType::Date => ColumnKind::Date,
            PgType::TimestampTz => ColumnKind::TimestampTz,
            PgType::Uuid => ColumnKind::Uuid,
            PgType::Text => ColumnKind::Code,
            _ => ColumnKind::Any,
        };
        place += 1;
    }
    kinds
}

/// Decodes one column of a stored row.
#[inline]
pub(crate) fn value_of<V>(
    columns: &[Column<V>],
    column: usize,
    key: &[u8],
    value: &[u8],
    versions: &mut Versions,
) -> Result<Datum> {
    let column = columns.get(column).ok_or_else(|| no_column(column))?;
    (column.stored)(key, value, versions)
}

/// Converts a minimum ground time to a SQL interval.
pub fn interval(ground_time: MinimumGroundTime) -> Datum {
    let (months, days, microseconds) = ground_time.parts();
    Datum::Interval(Interval { months, days, microseconds })
}

/// Converts a stored code to a SQL value. An empty code represents null.
pub(super) fn optional_text(text: &str) -> Datum {
    if text.is_empty() { Datum::Null } else { Datum::text(text) }
}
