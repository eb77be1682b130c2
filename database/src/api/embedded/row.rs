//! Result rows. They hold their values in PostgreSQL's binary format, which [`FromSql`] decodes.

use std::any::type_name;
use std::fmt;
use std::ops::Range;
use std::sync::Arc;

use postgres_types::{FromSql, Kind, Type};
use rotabase_queries::error::{Result, SqlError, SqlState, error};
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::types::{Datum, PgType, binary};

/// The name and type of a result column.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Column {
    name: String,
    ty: Type,
}

impl Column {
    pub(super) fn describe(columns: &[OutputColumn]) -> Arc<[Self]> {
        columns.iter().map(|it| Self { name: it.name.clone(), ty: client_type(it.ty) }).collect()
    }

    /// Returns the column's name, which need not be unique.
    pub fn name(&self) -> &str {
        &self.name
    }

    /// Returns the column's SQL type.
    pub fn type_(&self) -> &Type {
        &self.ty
    }
}

/// Converts a type to its representation in `postgres-types`.
pub(super) fn client_type(ty: PgType) -> Type {
    Type::from_oid(ty.oid()).unwrap_or_else(|| {
        Type::new(ty.typname().to_owned(), ty.oid(), Kind::Simple, "pg_catalog".to_owned())
    })
}

/// A column's name (`&str`) or its position, starting at 0 (`usize`).
pub trait RowIndex: fmt::Display {
    /// Returns the position of the column, or `None` if it does not exist.
    #[doc(hidden)]
    fn position(&self, columns: &[Column]) -> Option<usize>;
}

impl RowIndex for usize {
    fn position(&self, columns: &[Column]) -> Option<usize> {
        (*self < columns.len()).then_some(*self)
    }
}

impl RowIndex for str {
    fn position(&self, columns: &[Column]) -> Option<usize> {
        let exact = columns.iter().position(|column| column.name == self);
        exact.or_else(|| columns.iter().position(|column| column.name.eq_ignore_ascii_case(self)))
    }
}

impl<T: RowIndex + ?Sized> RowIndex for &T {
    fn position(&self, columns: &[Column]) -> Option<usize> {
        T::position(self, columns)
    }
}

/// One row of a result. It owns its values, so it can outlive the connection.
#[derive(Clone)]
pub struct Row {
    columns: Arc<[Column]>,
    bytes: Vec<u8>,
    /// The range of each value in `bytes`, or `None` for NULL.
    values: Vec<Option<Range<usize>>>,
}

impl Row {
    pub(super) fn encode(columns: &Arc<[Column]>, types: &[OutputColumn], row: &[Datum]) -> Self {
        let mut bytes = Vec::new();
        let encode = |(value, column): (&Datum, &OutputColumn)| {
            let start = bytes.len();
            binary::write(value, column.ty, &mut bytes);
            (!value.is_null()).then_some(start..bytes.len())
        };
        let values = row.iter().zip(types).map(encode).collect();
        Self { columns: Arc::clone(columns), bytes, values }
    }

    /// Returns the row's columns.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let conn = db.connect()?;
    /// let row = conn.query_one("SELECT count(*) AS legs FROM legs", &[]).await?;
    /// let column = &row.columns()[0];
    /// assert_eq!((column.name(), column.type_().name()), ("legs", "int8"));
    /// # Ok(()) }
    /// ```
    pub fn columns(&self) -> &[Column] {
        &self.columns
    }

    /// Returns the number of columns.
    pub fn len(&self) -> usize {
        self.columns.len()
    }

    /// Returns whether the row has no columns.
    pub fn is_empty(&self) -> bool {
        self.columns.is_empty()
    }

    /// Returns the value of a column. Read a column that can be NULL as an `Option`.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let conn = db.connect()?;
    /// let row = conn.query_one("SELECT 400 AS flight_number, NULL::text AS suffix", &[]).await?;
    /// let (number, suffix): (i32, Option<&str>) = (row.get("flight_number"), row.get(1));
    /// assert_eq!((number, suffix), (400, None));
    /// # Ok(()) }
    /// ```
    ///
    /// # Panics
    ///
    /// Panics if [`Row::try_get`] would fail.
    #[track_caller]
    pub fn get<'a, I: RowIndex, T: FromSql<'a>>(&'a self, index: I) -> T {
        match self.try_get(index) {
            Ok(value) => value,
            Err(error) => panic!("{error}"),
        }
    }

    /// Returns the value of a column.
    ///
    /// ```
    /// # #[tokio::main] async fn main() -> rotabase_database::Result<()> {
    /// # let db = rotabase_database::Database::temporary().await?;
    /// # let conn = db.connect()?;
    /// # use rotabase_database::SqlState;
    /// let row = conn.query_one("SELECT count(*) FROM legs", &[]).await?;
    /// assert_eq!(row.try_get::<_, i64>("count")?, 0);
    /// assert_eq!(row.try_get::<_, i32>("count").unwrap_err().state, SqlState::DATATYPE_MISMATCH);
    /// # Ok(()) }
    /// ```
    ///
    /// # Errors
    ///
    /// | SQLSTATE | Cause |
    /// | --- | --- |
    /// | 42703 | The row has no such column. |
    /// | 42804 | `T` does not accept the column's type. |
    /// | 22004 | The value is NULL, and `T` is not an `Option`. |
    /// | 22000 | `T` cannot represent the value. |
    pub fn try_get<'a, I: RowIndex, T: FromSql<'a>>(&'a self, index: I) -> Result<T> {
        let position = index.position(&self.columns).ok_or_else(|| self.no_column(&index))?;
        let Column { name, ty } = &self.columns[position];
        let value = self.values[position].clone().map(|range| &self.bytes[range]);
        decode(name, ty, value)
    }

    fn no_column(&self, index: &dyn fmt::Display) -> SqlError {
        let names: Vec<&str> = self.columns.iter().map(Column::name).collect();
        error!(UNDEFINED_COLUMN, "row has no column \"{index}\"")
            .with_detail(format!("Its columns are: {}.", names.join(", ")))
            .with_hint("Use a column's name, or its position starting at 0.")
    }
}

impl fmt::Debug for Row {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Row").field("columns", &self.columns).finish_non_exhaustive()
    }
}

/// Decodes the binary value of the column `name`.
pub(super) fn decode<'a, T: FromSql<'a>>(
    name: &str,
    ty: &Type,
    value: Option<&'a [u8]>,
) -> Result<T> {
    let failed = |state, cause: &dyn fmt::Display| {
        let target = type_name::<T>();
        SqlError::new(state, format!("cannot read column \"{name}\" as {target}: {cause}"))
    };
    if !T::accepts(ty) {
        return Err(failed(SqlState::DATATYPE_MISMATCH, &format_args!("its type is {ty}"))
            .with_hint("Use the matching Rust type, or cast the column in the query."));
    }
    T::from_sql_nullable(ty, value).map_err(|error| match value {
        Some(_) => failed(SqlState::DATA_EXCEPTION, &error),
        None => failed(SqlState::NULL_VALUE_NOT_ALLOWED, &"the value is NULL")
            .with_hint("Read the column as an Option."),
    })
}
