//! Converts result rows to Rust types, as [`rotabase_database::Row::try_get`] does for embedding programs.
//!
//! A row is read as any type that implements [`Deserialize`](serde::Deserialize):
//!
//! - A struct takes each field from the column with the field's name.
//! - A tuple or an array takes consecutive columns, and a `Vec` takes all that remain. As a field, it starts at the
//!   column with the field's name: `first_day AS period, last_day` fills `period: [String; 2]`.
//! - An `Option` is `None` if its first column is NULL. Any other NULL is an error, as is a missing column.
//! - A `String` accepts every type. It gets PostgreSQL's text format in the session's settings, which is the form in
//!   which pages show times and ids, and pass them on as parameters.

use rotabase_database::internal::session::{Reply, Session, SessionApi};
use rotabase_queries::error::SqlError;
use rotabase_queries::exec::Settings;
use rotabase_queries::plan::OutputColumn;
use rotabase_queries::types::{Datum, text};
use serde::de::value::SeqDeserializer;
use serde::de::{DeserializeOwned, Deserializer, Error as _, IntoDeserializer, Visitor};
use serde_json::Error;

use crate::error::SqlResult;

/// One row of a result, or its last columns.
#[derive(Clone, Copy)]
pub(crate) struct Row<'r> {
    columns: &'r [OutputColumn],
    values: &'r [Datum],
    settings: &'r Settings,
}

/// A row whose columns the console only shows or passes on, with `None` for NULL.
pub(crate) type TextRow = Vec<Option<String>>;

/// A type that a row can be read as. Implement it by hand for a type that computes its fields.
pub(crate) trait FromRow: Sized + Send + 'static {
    fn from_row(row: &Row<'_>) -> SqlResult<Self>;
}

impl<T: DeserializeOwned + Send + 'static> FromRow for T {
    fn from_row(row: &Row<'_>) -> SqlResult<Self> {
        row.at(0)
    }
}

/// Converts the rows of a reply.
pub(crate) fn decode<T: FromRow>(reply: &Reply, session: &Session) -> SqlResult<Vec<T>> {
    let settings = SessionApi::settings(session);
    let rows = reply.rows.iter();
    rows.map(|values| T::from_row(&Row { columns: &reply.columns, values, settings: &settings }))
        .collect()
}

impl Row<'_> {
    /// Reads a value that starts at the first column with this name.
    pub(crate) fn get<T: DeserializeOwned>(&self, name: &str) -> SqlResult<T> {
        let value = self.starting_with(name).and_then(T::deserialize);
        value.map_err(|error| SqlError::internal(error.to_string()))
    }

    /// Like [`Self::get`], for a position that starts at 0.
    pub(crate) fn at<T: DeserializeOwned>(&self, position: usize) -> SqlResult<T> {
        T::deserialize(self.skip(position)).map_err(|error| SqlError::internal(error.to_string()))
    }

    fn starting_with(self, name: &str) -> Result<Self, Error> {
        let position = self.columns.iter().position(|column| column.name == name);
        let missing = || Error::custom(format!("row has no column \"{name}\""));
        Ok(self.skip(position.ok_or_else(missing)?))
    }

    fn skip(self, count: usize) -> Self {
        let columns = self.columns.get(count..).unwrap_or_default();
        Self { columns, values: self.values.get(count..).unwrap_or_default(), ..self }
    }

    /// Passes the first value and its text to `convert`, unless it is NULL. An error names the column.
    fn first<T>(
        self,
        convert: impl FnOnce(&Datum, String) -> Result<T, Error>,
    ) -> Result<T, Error> {
        let first = self.columns.first().zip(self.values.first());
        let (OutputColumn { name, ty, .. }, value) =
            first.ok_or_else(|| Error::custom("row has too few columns"))?;

        let converted = match value {
            Datum::Null => Err(Error::custom("its value is NULL")),
            _ => convert(value, text::to_string(value, *ty, self.settings)),
        };
        converted.map_err(|error| Error::custom(format!("cannot read column \"{name}\": {error}")))
    }
}

impl<'de> Deserializer<'de> for Row<'_> {
    type Error = Error;

    fn deserialize_any<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.first(|value, text| match value {
            Datum::Bool(value) => visitor.visit_bool(*value),
            Datum::Int4(value) => visitor.visit_i32(*value),
            Datum::Int8(value) => visitor.visit_i64(*value),
            Datum::Float8(value) => visitor.visit_f64(*value),
            // The sum of `int8` values is a `numeric`, whose text is a JSON number.
            Datum::Numeric(_) | Datum::Json(_) | Datum::Jsonb(_) => {
                serde_json::Deserializer::from_reader(text.as_bytes()).deserialize_any(visitor)
            }
            _ => Err(Error::custom(format!("\"{text}\" can only be read as a string"))),
        })
    }

    fn deserialize_str<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_string(visitor)
    }

    fn deserialize_string<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        self.first(|_, text| visitor.visit_string(text))
    }

    fn deserialize_option<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        match self.values.first() {
            Some(Datum::Null) => visitor.visit_none(),
            _ => visitor.visit_some(self),
        }
    }

    fn deserialize_unit<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_unit()
    }

    fn deserialize_seq<V: Visitor<'de>>(self, visitor: V) -> Result<V::Value, Error> {
        visitor.visit_seq(SeqDeserializer::new((0..self.columns.len()).map(|at| self.skip(at))))
    }

    fn deserialize_tuple<V: Visitor<'de>>(self, _: usize, visitor: V) -> Result<V::Value, Error> {
        self.deserialize_seq(visitor)
    }

    fn deserialize_struct<V: Visitor<'de>>(
        self,
        _: &str,
        fields: &[&str],
        visitor: V,
    ) -> Result<V::Value, Error> {
        // Given a map, serde would read a missing column as `None`.
        let fields: Result<Vec<_>, _> = fields.iter().map(|it| self.starting_with(it)).collect();
        visitor.visit_seq(SeqDeserializer::new(fields?.into_iter()))
    }

    serde::forward_to_deserialize_any! {
        bool i8 i16 i32 i64 u8 u16 u32 u64 f32 f64 char bytes byte_buf unit_struct newtype_struct
        tuple_struct map enum identifier ignored_any
    }
}

impl IntoDeserializer<'_, Error> for Row<'_> {
    type Deserializer = Self;

    fn into_deserializer(self) -> Self {
        self
    }
}

#[cfg(test)]
mod tests {
    use rotabase_database::Database;
    use rotabase_database::internal::session::ClientInfo;

    use super::*;
    use crate::sessions::ask;

    #[derive(Debug, PartialEq, serde::Deserialize)]
    struct Named {
        total: (u64, f64),
        absent: Option<[i64; 2]>,
    }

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
        assert_eq!(error.message, "cannot read column \"absent\": its value is NULL");
        assert!(row.get::<String>("absent").is_err());
        assert!(row.get::<Option<u64>>("negative").is_err());
        assert!(row.get::<u64>("fraction").is_err());
        assert!(row.get::<bool>("word").is_err());
        assert!(row.get::<Option<String>>("missing").is_err());
        assert!(<[Option<String>; 8]>::from_row(&row).is_err());

        assert_eq!(Named::from_row(&row).unwrap(), Named { total: (7, 1.5), absent: None });
        assert!(Named::from_row(&row.skip(1)).is_err());
    }
}
