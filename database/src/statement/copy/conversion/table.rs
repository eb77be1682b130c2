//! Converts the records of a COPY into a table to column values.

use std::sync::Arc;

use rotabase_queries::error::{Result, SqlError, error};
use rotabase_queries::relation::{Column, Relation};
use rotabase_queries::sql::{CopyColumns, CopyFormat};
use rotabase_queries::tables::{Target, airplane_rotations};
use rotabase_queries::types::{Datum, PgType};

use super::converter::CopyConverter;
use super::fields::FieldDecoder;
use super::table_rows::{InputRow, TableRows};
use crate::statement::copy::formats::header::InputShape;
use crate::statement::copy::formats::record::Record;

/// Decodes the records of a COPY into one table, each independently of the others.
pub(super) struct RowDecoder {
    target: Target,
    /// The fields of a record, in order.
    layout: Vec<Field>,
    fields: FieldDecoder,
}

/// The value of each of the table's columns in one record, or `None` for its default.
type DecodedRow = Vec<Option<Datum>>;

/// The column, type and NULL handling of one input field.
struct Field {
    column: usize,
    ty: PgType,
    force_not_null: bool,
    force_null: bool,
    if_empty: EmptyCell,
}

/// The meaning of an empty cell, quoted or not. Spreadsheets do not preserve the difference between null and ''.
#[derive(Clone, Copy)]
enum EmptyCell {
    /// The cell is parsed like any other, because the format is not CSV or the column accepts any text.
    Parsed,
    Default,
    Null,
}

impl EmptyCell {
    fn of(target: Target, column: &Column, format: CopyFormat) -> Self {
        if format != CopyFormat::Csv || (target == Target::Rotations && column.name == "name") {
            Self::Parsed
        } else if column.default.is_some() {
            Self::Default
        } else {
            Self::Null
        }
    }
}

impl RowDecoder {
    /// Prepares to read records with the columns in `shape`. The FORCE options refer to positions in `columns`.
    pub(super) fn new(
        table: &Arc<dyn Relation>,
        target: Target,
        columns: &[usize],
        shape: &InputShape,
        converter: &CopyConverter,
    ) -> Self {
        let options = &converter.copy.options;
        let forced = |which: &CopyColumns, column: usize| match which {
            CopyColumns::None => false,
            CopyColumns::All => true,
            CopyColumns::Some(indexes) => indexes.iter().any(|index| columns[*index] == column),
        };
        let is_text = options.format != CopyFormat::Binary;
        let field = |column: &usize| Field {
            column: *column,
            ty: match (target, *column) {
                // Read it as text, because a column headed `rotation_id` may contain names.
                (Target::AirplaneRotations, airplane_rotations::ROTATION_ID) if is_text => {
                    PgType::Text
                }
                _ => table.schema().columns[*column].ty,
            },
            force_not_null: forced(&options.force_not_null, *column),
            force_null: forced(&options.force_null, *column),
            if_empty: EmptyCell::of(target, &table.schema().columns[*column], options.format),
        };
        let layout = shape.columns.iter().map(field).collect();
        Self { target, layout, fields: converter.fields.clone() }
    }

    pub(super) fn decode(&self, record: &Record) -> Result<DecodedRow> {
        let mut row = vec![None; self.target.columns().len()];
        for (at, field) in self.layout.iter().enumerate() {
            // The input's values for generated columns are ignored.
            let value = if self.target.insertable(field.column) {
                value(&self.fields, record, at, field)
            } else {
                self.check_maintained(record, at, field).map(|()| None)
            };
            row[field.column] = value.map_err(|mut error| {
                error.column = Some(self.target.columns()[field.column].to_owned());
                error
            })?;
        }
        Ok(row)
    }

    /// Returns the columns of a row whose cells were empty and select the default.
    fn defaulted(&self, row: &[Option<Datum>]) -> impl Iterator<Item = usize> {
        let columns = self.layout.iter().map(|field| field.column);
        columns.filter(move |column| row[*column].is_none() && self.target.insertable(*column))
    }

    /// Fails if the field for the version column is not a number. The value is ignored on import, so a field that was
    /// meant for another column would otherwise be silently lost.
    fn check_maintained(&self, record: &Record, at: usize, field: &Field) -> Result<()> {
        let is_version = self.target.version_column() == Some(field.column);
        if self.fields.is_binary {
            let fits = record.field(at).is_none_or(|bytes| bytes.len() == size_of::<i64>());
            return if is_version && !fits { Err(not_a_version("")) } else { Ok(()) };
        }
        let found = record.text(at)?.unwrap_or_default();
        let fits = !is_version || found.bytes().all(|it| it.is_ascii_digit());
        if fits { Ok(()) } else { Err(not_a_version(found)) }
    }

    /// Converts a record into commands. Returns `false` if the WHERE clause or
    /// `ON_CONFLICT ignore` excludes it.
    pub(super) fn put(
        &self,
        rows: &mut TableRows,
        converter: &mut CopyConverter,
        record: &Record,
        row: DecodedRow,
    ) -> Result<bool> {
        // Skip a row that a spreadsheet has cleared, even if every column has a default.
        if record.is_blank() && self.defaulted(&row).next().is_some() {
            return Ok(false);
        }
        let defaulted: Vec<usize> =
            if rows.has_existing() { self.defaulted(&row).collect() } else { Vec::new() };
        let row = InputRow { values: row, defaulted: &defaulted, derived: &[] };
        rows.put(converter, record.line, row)
    }
}

fn not_a_version(found: &str) -> SqlError {
    error!(INVALID_TEXT_REPRESENTATION, "invalid input syntax for type bigint: \"{found}\"")
        .with_hint(
            "To import a different set of columns, list them in the statement or in a header line.",
        )
}

/// Returns the value of a field, or `None` if it selects the column's default.
fn value(
    decoder: &FieldDecoder,
    record: &Record,
    at: usize,
    field: &Field,
) -> Result<Option<Datum>> {
    let (null, cell) = (decoder.null.as_bytes(), record.field(at));
    let value = match (field.if_empty, cell.unwrap_or(null).is_empty()) {
        (EmptyCell::Default, true) => return Ok(None),
        (EmptyCell::Null, true) => Datum::Null,
        _ if field.force_not_null && cell.is_none() => decoder.parse(field.ty, &decoder.null)?,
        _ if field.force_null && cell == Some(null) => Datum::Null,
        _ => decoder.value(record, at, field.ty)?,
    };
    Ok(Some(value))
}
