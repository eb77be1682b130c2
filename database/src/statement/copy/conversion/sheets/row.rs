//! Iterates over the typed rows of a sheet.

use rotabase_engine::schedule::{
    DayOfOrigin, FieldGroup, FlightDesignator, FlightId, FlightNumber, Leg, LegField,
};
use rotabase_queries::error::Result;
use rotabase_queries::tables::{Target, legs};
use rotabase_queries::types::{Datum, compare};
use rotabase_sheets::tables::ColumnId;
use rotabase_sheets::{Rows, Value};

use crate::statement::copy::conversion::converter::CopyConverter;

/// The number of rows between two checks for cancellation.
const ROWS_PER_CHECK: usize = 1024;

/// The values of one row of a sheet.
pub(super) struct SheetRow<'r> {
    /// The position in its [`Rows`].
    pub(super) at: usize,
    pub(super) line: u64,
    pub(super) values: &'r [Value],
}

impl SheetRow<'_> {
    pub(super) fn datum(&self, at: Option<usize>) -> Option<&Datum> {
        if let Value::Stated(datum) = &self.values[at?] { Some(datum) } else { None }
    }

    pub(super) fn text(&self, at: Option<usize>) -> Option<&str> {
        if let Datum::Text(text) = self.datum(at)? { Some(text) } else { None }
    }

    /// Returns the designator of a row of legs or of their rotations.
    pub(super) fn designator(&self, rows: &Rows) -> Option<FlightDesignator> {
        let text = |id| self.text(rows.position(id));
        let (Datum::Int4(number), Datum::Date(day)) = (
            self.datum(rows.position(ColumnId::FlightNumber))?,
            self.datum(rows.position(ColumnId::DayOfOrigin))?,
        ) else {
            return None;
        };
        let (carrier, suffix) = (
            text(ColumnId::Carrier)?.parse().ok()?,
            text(ColumnId::Suffix).unwrap_or_default().parse().ok()?,
        );
        let flight = FlightId { carrier, number: FlightNumber::new(i64::from(*number))?, suffix };
        Some(FlightDesignator {
            flight,
            departure_airport: text(ColumnId::DepartureAirport)?.parse().ok()?,
            day_of_origin: DayOfOrigin(*day),
        })
    }
}

/// Returns whether the row at `at` states no other values in some `fields` than a leg has.
pub(super) fn has_values_of(
    rows: &Rows,
    at: usize,
    leg: &Leg,
    fields: impl IntoIterator<Item = LegField>,
) -> bool {
    let mut values = Vec::new();
    rows.read(at, &mut values);
    let stored = legs::leg_row(leg, None);
    fields.into_iter().all(|field| {
        let own = rows.columns.iter().position(|it| it.name() == field.name());
        let column = Target::Legs.columns().iter().position(|it| *it == field.name());
        match own.zip(column).map(|(own, column)| (&values[own], &stored[column])) {
            Some((Value::Stated(value), stored)) => compare::any(value, stored).is_eq(),
            Some((Value::Empty, stored)) if field.group() != FieldGroup::Offsets => {
                stored.is_null()
            }
            _ => true,
        }
    })
}

/// Calls `take` for each row, and records its error as a bad record. Returns the number of rows that it has taken.
pub(super) fn each_row(
    rows: &Rows,
    converter: &mut CopyConverter,
    mut take: impl FnMut(&mut CopyConverter, SheetRow<'_>) -> Result<bool>,
) -> Result<u64> {
    let (mut values, mut count) = (Vec::new(), 0);
    for at in 0..rows.count() {
        if at.is_multiple_of(ROWS_PER_CHECK) {
            converter.cancel.check()?;
        }
        let line = rows.read(at, &mut values);
        match take(converter, SheetRow { at, line, values: &values }) {
            Ok(is_taken) => count += u64::from(is_taken),
            Err(error) if rotabase_sheets::is_about_row(&error) => {
                converter.fault(error, rows.table.target(), line);
            }
            Err(error) => return Err(error),
        }
    }
    Ok(count)
}
