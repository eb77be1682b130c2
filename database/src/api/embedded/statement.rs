//! Prepared statements, and the encoding of their parameters.

use std::sync::Arc;

use bytes::{Bytes, BytesMut};
use postgres_types::{Format, IsNull, ToSql, Type, WrongType};
use rotabase_queries::error::{Result, SqlError, SqlState};

use super::row::Column;

/// The values of a statement's parameters `$1`, `$2` and so on, such as `&[&code, &42]`.
pub type Params<'a> = &'a [&'a (dyn ToSql + Sync)];

/// A prepared statement. It is valid on the connection that prepared it, until its last clone is dropped.
#[derive(Clone, Debug)]
pub struct Statement(pub(super) Arc<Description>);

/// The types of a prepared statement. The worker keeps the plan and finds it by this value's address. A plan refers to
/// the database's files, so a statement that held it would keep them open.
#[derive(Debug)]
pub(super) struct Description {
    pub(super) parameters: Vec<Type>,
    pub(super) columns: Arc<[Column]>,
}

/// An encoded parameter value.
#[derive(Debug)]
pub(super) enum Parameter {
    Null,
    Binary(Bytes),
    Text(Bytes),
}

impl Statement {
    /// Returns the types of the parameters.
    pub fn params(&self) -> &[Type] {
        &self.0.parameters
    }

    /// Returns the result columns. The slice is empty if the statement returns no rows.
    pub fn columns(&self) -> &[Column] {
        &self.0.columns
    }

    pub(super) fn encode(&self, values: Params<'_>) -> Result<Vec<Parameter>> {
        let (required, supplied) = (self.params().len(), values.len());
        if required != supplied {
            let message =
                format!("wrong number of parameters: expected {required}, got {supplied}");
            return Err(SqlError::new(SqlState::SYNTAX_ERROR, message)
                .with_hint("Pass one value for each of $1, $2 and so on."));
        }
        let mut buffer = BytesMut::new();
        let mut parameters = Vec::with_capacity(required);
        for (index, (value, ty)) in values.iter().zip(self.params()).enumerate() {
            let is_null = value.to_sql_checked(ty, &mut buffer);
            let is_null = is_null.map_err(|error| conversion_error(index + 1, &*error))?;
            let bytes = buffer.split().freeze();
            parameters.push(match (is_null, value.encode_format(ty)) {
                (IsNull::Yes, _) => Parameter::Null,
                (IsNull::No, Format::Binary) => Parameter::Binary(bytes),
                (IsNull::No, Format::Text) => Parameter::Text(bytes),
            });
        }
        Ok(parameters)
    }
}

fn conversion_error(number: usize, error: &(dyn std::error::Error + 'static)) -> SqlError {
    let message = format!("invalid value for parameter ${number}: {error}");
    if !error.is::<WrongType>() {
        return SqlError::new(SqlState::DATA_EXCEPTION, message);
    }
    SqlError::new(SqlState::DATATYPE_MISMATCH, message).with_hint(format!(
        "Use the matching Rust type, or declare the parameter's type with a cast, \
         as in ${number}::text."
    ))
}

/// SQL text (`str` or `String`) or a prepared [`Statement`].
pub trait ToStatement: Sync {
    /// Returns the text or the prepared statement.
    #[doc(hidden)]
    fn as_sql(&self) -> Sql<'_>;
}

/// The two forms of a [`ToStatement`].
#[derive(Debug)]
pub enum Sql<'a> {
    /// SQL text.
    Text(&'a str),
    /// A prepared statement.
    Prepared(&'a Statement),
}

impl ToStatement for str {
    fn as_sql(&self) -> Sql<'_> {
        Sql::Text(self)
    }
}

impl ToStatement for String {
    fn as_sql(&self) -> Sql<'_> {
        Sql::Text(self)
    }
}

impl ToStatement for Statement {
    fn as_sql(&self) -> Sql<'_> {
        Sql::Prepared(self)
    }
}
