//! Parses the SQL values of an input row into domain values, reporting invalid ones as SQL errors.

use std::str::FromStr;

use rotabase_engine::schedule::{MinimumGroundTime, ValueError};
use rotabase_values::compare::span;
use rotabase_values::error::{Result, SqlError, SqlState, error};
use rotabase_values::functions::Arguments;
use rotabase_values::{Datum, Interval};
use uuid::Uuid;

use super::Target;

/// An input row of INSERT or COPY, with one entry per table column. `None` selects the column's default.
pub type InsertRow = [Option<Datum>];

/// Generates the id of a rotation or leg that has none.
pub(super) type NewId<'a> = &'a mut dyn FnMut() -> Uuid;

/// The values of a row, with one entry per table column.
#[derive(Clone, Copy)]
pub(super) enum RowValues<'a> {
    /// A row of INSERT or COPY, which may omit columns.
    Inserted(&'a InsertRow),
    /// The old or new row of an UPDATE or DELETE.
    Complete(&'a [Datum]),
}

/// Reads domain values out of an input row, with the errors of `docs/reference/errors.md`.
#[derive(Clone, Copy)]
pub(super) struct GivenRow<'a> {
    pub(super) target: Target,
    pub(super) row: RowValues<'a>,
}

impl GivenRow<'_> {
    pub(super) fn datum(&self, column: usize) -> Option<&Datum> {
        match self.row {
            RowValues::Inserted(row) => row.get(column).and_then(Option::as_ref),
            RowValues::Complete(row) => row.get(column),
        }
    }

    pub(super) fn name(&self, column: usize) -> &'static str {
        self.target.column(column).name
    }

    /// Returns the not-null violation (23502) for a column, with PostgreSQL's message.
    pub(super) fn missing(&self, column: usize) -> SqlError {
        let (name, table) = (self.name(column), self.target.table());
        let mut error = error!(
            NOT_NULL_VIOLATION,
            "null value in column \"{name}\" of relation \"{table}\" violates not-null constraint"
        );
        error.table = Some(table.to_owned());
        error.column = Some(name.to_owned());
        error
    }

    /// Returns a check violation (23514) with a domain-specific message.
    pub(super) fn check(&self, constraint: &str, message: String) -> SqlError {
        let mut error = SqlError::new(SqlState::CHECK_VIOLATION, message);
        error.table = Some(self.target.table().to_owned());
        error.constraint = Some(format!("{}_{constraint}_check", self.target.table()));
        error
    }

    /// Reads a nullable column with an accessor of [`Arguments`]. An omitted value is null.
    pub(super) fn optional<'r, T>(
        &'r self,
        column: usize,
        read: impl FnOnce(&'r [Datum], usize) -> Result<T>,
    ) -> Result<Option<T>> {
        match self.datum(column) {
            None | Some(Datum::Null) => Ok(None),
            Some(datum) => read(std::slice::from_ref(datum), 0).map(Some),
        }
    }

    /// Reads a `NOT NULL` column without a default.
    pub(super) fn required<T>(
        &self,
        column: usize,
        read: impl FnOnce(&[Datum], usize) -> Result<T>,
    ) -> Result<T> {
        self.optional(column, read)?.ok_or_else(|| self.missing(column))
    }

    /// Reads a `NOT NULL` column that has a default. An omitted value yields `default`, and an explicit null is an
    /// error.
    pub(super) fn defaulted<T>(
        &self,
        column: usize,
        default: T,
        read: impl FnOnce(&[Datum], usize) -> Result<T>,
    ) -> Result<T> {
        if self.datum(column).is_some() { self.required(column, read) } else { Ok(default) }
    }

    pub(super) fn int4(&self, column: usize, default: i32) -> Result<i32> {
        self.defaulted(column, default, Arguments::int4)
    }

    pub(super) fn int8(&self, column: usize, default: i64) -> Result<i64> {
        self.defaulted(column, default, Arguments::int8)
    }

    pub(super) fn text(&self, column: usize) -> Result<Option<String>> {
        Ok(self.optional(column, Arguments::text)?.map(str::to_owned))
    }

    pub(super) fn uuid(&self, column: usize) -> Result<Option<Uuid>> {
        self.optional(column, Arguments::uuid)
    }

    pub(super) fn parse<T: FromStr<Err = ValueError>>(&self, column: usize) -> Result<T> {
        self.parse_optional(column)?.ok_or_else(|| self.missing(column))
    }

    pub(super) fn parse_optional<T: FromStr<Err = ValueError>>(
        &self,
        column: usize,
    ) -> Result<Option<T>> {
        let Some(text) = self.optional(column, Arguments::text)? else { return Ok(None) };
        text.trim().parse().map(Some).map_err(|error| self.malformed(column, &error))
    }

    pub(super) fn malformed(&self, column: usize, error: &ValueError) -> SqlError {
        let mut sql =
            error!(INVALID_TEXT_REPRESENTATION, "invalid {}: \"{}\"", error.what, error.text)
                .with_detail(format!(
                    "Column \"{}\" of \"{}\" accepts {}.",
                    self.name(column),
                    self.target.table(),
                    error.rule
                ));
        sql.table = Some(self.target.table().to_owned());
        sql.column = Some(self.name(column).to_owned());
        sql
    }

    pub(super) fn required_uuid(&self, column: usize) -> Result<Uuid> {
        self.uuid(column)?.ok_or_else(|| self.missing(column))
    }

    pub(super) fn key(&self, column: usize, new_id: NewId<'_>) -> Result<Uuid> {
        match self.datum(column) {
            None => Ok(new_id()),
            Some(_) => self.required_uuid(column),
        }
    }

    pub(super) fn ground_time(&self, column: usize) -> Result<MinimumGroundTime> {
        let interval = self.defaulted(column, Interval::default(), Arguments::interval)?;
        let Interval { months, days, microseconds } = interval;
        MinimumGroundTime::new(months, days, microseconds).ok_or_else(|| {
            let wrong = if span(interval) < 0 { "must not be negative" } else { "is out of range" };
            self.check("minimum_ground_time", format!("minimum ground time {wrong}"))
        })
    }
}
