//! Converts result rows to Rust types, as [`rotabase_database::Row::try_get`] does for embedding programs.
//!
//! Unlike there, a `String` accepts every type. It gets PostgreSQL's text format in the session's settings, which is the
//! form in which pages show times and ids, and pass them on as parameters.

use std::any::type_name;
use std::fmt::Display;

use rotabase_database::session::{Reply, Session, SessionApi};
use rotabase_queries::error::SqlError;
use rotabase_queries::exec::Settings;
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::types::{Datum, text};
use uuid::Uuid;

use crate::error::SqlResult;

/// One row of a result.
pub(crate) struct Row<'r> {
    columns: &'r [OutputColumn],
    values: &'r [Datum],
    settings: &'r Settings,
}

/// A row whose columns the console only shows or passes on, with `None` for NULL.
pub(crate) type TextRow = Vec<Option<String>>;

/// Converts the rows of a reply.
pub(crate) fn decode<T: FromRow>(reply: &Reply, session: &Session) -> SqlResult<Vec<T>> {
    let settings = SessionApi::settings(session);
    let rows = reply.rows.iter();
    rows.map(|values| T::from_row(&Row { columns: &reply.columns, values, settings: &settings }))
        .collect()
}

impl Row<'_> {
    /// Returns the value of the first column with this name. Read a column that can be NULL as an `Option`.
    ///
    /// Fails if the row has no such column, or if `T` cannot represent the value.
    pub(crate) fn get<T: FromValue>(&self, name: &str) -> SqlResult<T> {
        let position = self.columns.iter().position(|column| column.name == name);
        self.at(position.ok_or_else(|| no_column(&name))?)
    }

    /// Like [`Self::get`], for a position that starts at 0.
    pub(crate) fn at<T: FromValue>(&self, position: usize) -> SqlResult<T> {
        let found = self.columns.get(position).zip(self.values.get(position));
        let (column, value) = found.ok_or_else(|| no_column(&position))?;

        let text = || text::to_string(value, column.ty, self.settings);
        T::from_value(value, &text).ok_or_else(|| {
            let OutputColumn { name, ty, .. } = column;
            let shown = if value.is_null() { "NULL".to_owned() } else { text() };
            SqlError::internal(format!("cannot read column \"{name}\" as {}", type_name::<T>()))
                .with_detail(format!("Its type is {ty}, and its value is {shown}."))
        })
    }

    /// Returns the values from a position to the end of the row.
    pub(crate) fn texts_from(&self, first: usize) -> SqlResult<TextRow> {
        (first..self.columns.len()).map(|position| self.at(position)).collect()
    }
}

fn no_column(index: &dyn Display) -> SqlError {
    SqlError::internal(format!("row has no column \"{index}\""))
}

/// A type that a column can be read as.
pub(crate) trait FromValue: Sized + Send + 'static {
    /// Returns `None` if the type cannot represent the value. `text` formats a value that is not NULL.
    fn from_value(value: &Datum, text: &dyn Fn() -> String) -> Option<Self>;
}

impl<T: FromValue> FromValue for Option<T> {
    fn from_value(value: &Datum, text: &dyn Fn() -> String) -> Option<Self> {
        if value.is_null() { Some(None) } else { T::from_value(value, text).map(Some) }
    }
}

impl FromValue for String {
    fn from_value(value: &Datum, text: &dyn Fn() -> String) -> Option<Self> {
        (!value.is_null()).then(text)
    }
}

impl FromValue for bool {
    fn from_value(value: &Datum, _: &dyn Fn() -> String) -> Option<Self> {
        if let Datum::Bool(value) = value { Some(*value) } else { None }
    }
}

/// Implements [`FromValue`] for types that parse the text of the matching values.
macro_rules! parsed_values {
    ($accepted:pat => $($target:ty),+) => {$(
        impl FromValue for $target {
            fn from_value(value: &Datum, text: &dyn Fn() -> String) -> Option<Self> {
                if matches!(value, $accepted) { text().parse().ok() } else { None }
            }
        }
    )+};
}

// The sum of `int8` values is a `numeric`.
parsed_values!(Datum::Int4(_) | Datum::Int8(_) | Datum::Numeric(_) => u8, u16, u64, usize, i64);
parsed_values!(Datum::Int8(_) | Datum::Numeric(_) | Datum::Float8(_) => f64);
parsed_values!(Datum::Json(_) | Datum::Jsonb(_) => serde_json::Value);
parsed_values!(Datum::Uuid(_) => Uuid);

/// A type that a row can be read as. A single value, a tuple and an array take the first columns, and `()` takes none.
pub(crate) trait FromRow: Sized + Send + 'static {
    fn from_row(row: &Row<'_>) -> SqlResult<Self>;
}

impl<T: FromValue> FromRow for T {
    fn from_row(row: &Row<'_>) -> SqlResult<Self> {
        row.at(0)
    }
}

impl FromRow for () {
    fn from_row(_: &Row<'_>) -> SqlResult<Self> {
        Ok(())
    }
}

impl FromRow for TextRow {
    fn from_row(row: &Row<'_>) -> SqlResult<Self> {
        row.texts_from(0)
    }
}

impl<T: FromValue + Default, const N: usize> FromRow for [T; N] {
    fn from_row(row: &Row<'_>) -> SqlResult<Self> {
        let mut values: Self = std::array::from_fn(|_| T::default());
        for (position, value) in values.iter_mut().enumerate() {
            *value = row.at(position)?;
        }
        Ok(values)
    }
}

macro_rules! tuple_row {
    ($($value:ident $position:literal),+) => {
        impl<$($value: FromValue),+> FromRow for ($($value,)+) {
            fn from_row(row: &Row<'_>) -> SqlResult<Self> {
                Ok(($(row.at($position)?,)+))
            }
        }
    };
}

tuple_row!(A 0, B 1);
tuple_row!(A 0, B 1, C 2);
tuple_row!(A 0, B 1, C 2, D 3);
tuple_row!(A 0, B 1, C 2, D 3, E 4);

#[cfg(test)]
mod tests {
    use rotabase_database::Database;
    use rotabase_database::session::ClientInfo;

    use super::*;
    use crate::sessions::ask;

    #[tokio::test]
    async fn unreadable_values_are_errors() {
        const SQL: &str = "SELECT NULL::int8 AS absent, -1 AS negative, 't' AS word, true AS flag,
            sum(7::int8) AS total, 1.5 AS fraction, date '2026-11-02' AS day";
        let database = Database::temporary().await.unwrap();
        let mut session = database.session_of("rotabase", ClientInfo::default()).unwrap();
        let reply = ask(&mut session, SQL, &[]).await.unwrap();
        let settings = SessionApi::settings(&session);
        let row = Row { columns: &reply.columns, values: &reply.rows[0], settings: &settings };

        assert_eq!(row.get::<Option<u64>>("absent").unwrap(), None);
        assert_eq!(row.get::<u64>("total").unwrap(), 7);
        assert_eq!(row.get::<String>("day").unwrap(), "2026-11-02");
        assert!(row.get::<bool>("flag").unwrap());

        let error = row.get::<u64>("absent").unwrap_err();
        assert_eq!(error.message, "cannot read column \"absent\" as u64");
        assert!(row.get::<String>("absent").is_err());
        assert!(row.get::<Option<u64>>("negative").is_err());
        assert!(row.get::<u64>("fraction").is_err());
        assert!(row.get::<bool>("word").is_err());
        assert!(row.get::<Option<String>>("missing").is_err());
        assert!(<[Option<String>; 8]>::from_row(&row).is_err());
    }
}
