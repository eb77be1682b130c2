//! Reads the flight of each row. Its carrier, number and suffix can be in one cell or in three.

use rotabase_engine::schedule::{Carrier, FlightId, FlightNumber, Suffix};
use rotabase_values::error::{Result, SqlState, error};

use super::parsed::Parsed;
use super::sheet::Sheet;
use crate::cells::codes::{self, FLIGHTS, Flight};
use crate::headings::{Field, Role};
use crate::report::{Answer, Choice, quoted};
use crate::tables::ColumnId;

pub(crate) struct Flights<'s> {
    flights: Parsed<'s, Flight>,
    carriers: Parsed<'s, Carrier>,
    suffixes: Parsed<'s, Suffix>,
    /// The carrier of the flights that have none.
    carrier: Option<Carrier>,
    /// Whether a row may lack its flight number.
    allows_unnumbered: bool,
}

impl<'s> Flights<'s> {
    pub(crate) fn read(sheet: &'s Sheet<'s>) -> Result<Self> {
        const CARRIER: &str = "an airline's code such as RB";
        let [flights] = sheet.parse_together([ColumnId::FlightNumber], &FLIGHTS)?;
        let invalid = |text: &str| {
            error!(INVALID_PARAMETER_VALUE, "CARRIER {} is not {CARRIER}", quoted(text))
        };
        let carrier = sheet
            .options
            .carrier
            .as_deref()
            .map(|it| it.trim().parse().map_err(|_| invalid(it)))
            .transpose()?;
        let mut carriers = sheet.parse(ColumnId::Carrier, CARRIER, |text| {
            text.parse().ok().or_else(|| codes::named_carrier(text))
        });
        let numbers_all = sheet.numbers_flights() && flights.field.is_none_or(Field::is_empty);
        let needs_carrier =
            |row| numbers_all || flights.valid(row).is_some_and(|it| it.carrier.is_none());
        let lacking = |carriers: &Parsed<'_, Carrier>| {
            let is_blank = |row| carriers.field.is_none_or(|it| it.value(row).text().is_empty());
            sheet.rows.iter().copied().find(|row| needs_carrier(*row) && is_blank(*row))
        };
        if carrier.is_none() && carriers.field.is_none() && lacking(&carriers).is_some() {
            // The statistics of regulators name only the airline that flies.
            carriers = sheet.parse(ColumnId::OperatingCarrier, CARRIER, codes::named_carrier);
        }
        match (lacking(&carriers), carrier) {
            (Some(row), None) => {
                ask_for_carrier(sheet, flights.field.filter(|_| !numbers_all), row);
            }
            (Some(_), Some(carrier)) => {
                sheet.state_reading(format!("Flights without a carrier belong to {carrier}."));
            }
            (None, Some(_)) if sheet.rows.iter().all(|row| flights.valid(*row).is_some()) => {
                sheet.ignore(|| "the given carrier (all flights have one)".to_owned());
            }
            _ => {}
        }
        Ok(Self {
            flights,
            carriers,
            suffixes: sheet.parse(ColumnId::Suffix, "a suffix such as A", |text| text.parse().ok()),
            carrier,
            allows_unnumbered: sheet.numbers_flights(),
        })
    }

    /// Returns whether the sheet has any suffixes.
    pub(crate) fn have_suffixes(&self) -> bool {
        self.suffixes.field.is_some()
            || self.flights.values.iter().flatten().any(|it| it.suffix != Suffix::NONE)
    }

    /// Returns the numbers that the sheet has.
    pub(crate) fn numbers(&self) -> impl Iterator<Item = FlightNumber> {
        self.flights.values.iter().flatten().map(|it| it.number)
    }

    /// Returns whether the legs of a row are to be numbered, which requires a carrier.
    pub(crate) fn is_unnumbered(&self, row: usize) -> bool {
        self.allows_unnumbered
            && matches!(self.flights.get(row), Ok(None))
            && (self.carrier.is_some() || self.carriers.valid(row).is_some())
    }

    /// Returns the flight of a row. If the row [is unnumbered](Self::is_unnumbered), the caller must replace the number.
    pub(crate) fn of(&self, row: usize) -> Result<FlightId> {
        let Flight { carrier, number, suffix } = if self.is_unnumbered(row) {
            let number = FlightNumber::new(1).expect("1 is a flight number");
            Flight { carrier: None, number, suffix: Suffix::NONE }
        } else {
            *self.flights.required(row)?
        };
        let contradiction = |name: &str, other: &str| {
            self.flights
                .invalid(row, &format!("the flight contradicts the {name} {}", quoted(other)))
        };
        let carrier = match (carrier, self.carriers.get(row)?.copied()) {
            (Some(own), Some(other))
                if own.as_str().len() == other.as_str().len() && own != other =>
            {
                return Err(contradiction("carrier", other.as_str()));
            }
            // Of an IATA code and an ICAO code, the schedule uses the former.
            (own, other) => {
                own.into_iter().chain(other).min_by_key(|it| it.as_str().len()).or(self.carrier)
            }
        };
        let suffix = match (suffix, self.suffixes.get(row)?) {
            (Suffix::NONE, Some(other)) => *other,
            (own, Some(other)) if own != *other => {
                return Err(contradiction("suffix", &other.to_string()));
            }
            (own, _) => own,
        };
        let missing = || {
            error!(
                NOT_NULL_VIOLATION,
                "{}: flight {number} has no carrier",
                self.flights.place(row)
            )
        };
        Ok(FlightId { carrier: carrier.ok_or_else(missing)?, number, suffix })
    }
}

/// Asks for the carrier that the flight in `row` lacks.
fn ask_for_carrier(sheet: &Sheet<'_>, flights: Option<&Field<'_>>, row: usize) {
    let mut choices = Vec::new();
    if let Some(column) = sheet.table.get(ColumnId::Carrier) {
        choices.extend(sheet.unused_like(column.id).map(|it| sheet.choice_to_use(it, column)));
    }
    choices.push(Choice::new("All such flights belong to one airline", Answer::Carrier));
    choices.extend(choice_to_replace_names(sheet));
    let text = match flights {
        Some(field) => format!(
            "{}: flight {} has no carrier",
            sheet.place(field, row),
            field.value(row).text()
        ),
        None => format!("the leg in line {} has no carrier", sheet.grid.lines[row]),
    };
    sheet.ask_as(SqlState::NOT_NULL_VIOLATION, text, choices);
}

/// Returns an example of a layout that gives codes to the airlines, if a column has their names.
fn choice_to_replace_names(sheet: &Sheet<'_>) -> Option<Choice> {
    let has_names =
        |field: &&Field<'_>| matches!(field.role, Role::Unfit(it) if it.id == ColumnId::Carrier);
    let field = sheet.fields.iter().find(has_names)?;
    let text = format!("Replace each name in {} with its code", field.name());
    Some(sheet.choice_to_fill_in(text, field, ColumnId::Carrier))
}
