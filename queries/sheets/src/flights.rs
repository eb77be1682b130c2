//! Reads the flight of each row. Its carrier, number and suffix can be in one cell or in three.

use rotabase_engine::schedule::{Carrier, FlightId, Suffix};
use rotabase_values::error::{Result, SqlError, SqlState, error};

use crate::field::{Field, Role};
use crate::findings::quoted;
use crate::parsed::Parsed;
use crate::report::{Answer, Choice};
use crate::sheet::{First, Sheet};
use crate::tables::ColumnId;
use crate::values::codes::{self, FLIGHTS, Flight};

pub(crate) struct Flights<'s> {
    flights: Parsed<'s, Flight>,
    carriers: Parsed<'s, Carrier>,
    suffixes: Parsed<'s, Suffix>,
    /// The carrier of the flights that have none.
    carrier: Option<Carrier>,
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
        let mut carriers = sheet.parse(ColumnId::Carrier, CARRIER, |text| text.parse().ok());
        let lacking = |carriers: &Parsed<'_, Carrier>| {
            let lacks = |row: &&usize| {
                flights.valid(**row).is_some_and(|it| it.carrier.is_none())
                    && carriers.field.is_none_or(|it| it.value(**row).text().is_empty())
            };
            sheet.rows.iter().find(lacks).copied()
        };
        if carrier.is_none() && carriers.field.is_none() && lacking(&carriers).is_some() {
            // The statistics of regulators name only the airline that flies.
            carriers = sheet.parse(ColumnId::OperatingCarrier, CARRIER, codes::carrier);
        }
        match (lacking(&carriers), carrier, flights.field) {
            (Some(row), None, Some(field)) => ask_for_carrier(sheet, field, row),
            (Some(_), Some(carrier), _) => {
                sheet.state_reading(format!("Flights without a carrier belong to {carrier}."));
            }
            (None, Some(_), _) => {
                sheet.ignore(|| "the given carrier (all flights have one)".to_owned());
            }
            _ => {}
        }
        Ok(Self {
            flights,
            carriers,
            suffixes: sheet.parse(ColumnId::Suffix, "a suffix such as A", |text| text.parse().ok()),
            carrier,
        })
    }

    /// Returns whether the sheet has any suffixes.
    pub(crate) fn have_suffixes(&self) -> bool {
        self.suffixes.field.is_some()
            || self.flights.values.iter().flatten().any(|it| it.suffix != Suffix::NONE)
    }

    pub(crate) fn of(&self, row: usize) -> Result<FlightId> {
        let Flight { carrier, number, suffix } = *self.flights.required(row)?;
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
            SqlError::new(
                SqlState::NOT_NULL_VIOLATION,
                format!("{}: flight {number} has no carrier", self.flights.place(row)),
            )
        };
        Ok(FlightId { carrier: carrier.ok_or_else(missing)?, number, suffix })
    }
}

/// Asks for the carrier that the flight in `row` lacks.
fn ask_for_carrier(sheet: &Sheet<'_>, field: &Field<'_>, row: usize) {
    let names = sheet
        .fields
        .iter()
        .find(|it| matches!(it.role, Role::Unfit(it) if it.id == ColumnId::Carrier));
    let choices = [Choice {
        text: "All such flights belong to one airline".to_owned(),
        answer: Answer::Carrier,
    }]
    .into_iter();
    let translated = names.and_then(|field| {
        let values = [(field.texts().next()?.text().to_owned(), "RB".to_owned())].into();
        let choices =
            crate::ColumnLayout { values, ..crate::ColumnLayout::named(ColumnId::Carrier.name()) };
        Some(
            sheet
                .choice_for(
                    format!("Replace each name in {} with its code, as in", field.name()),
                    &[field],
                    &choices,
                )
                .into_example(),
        )
    });
    let text =
        format!("{}: flight {} has no carrier", sheet.place(field, row), field.value(row).text());
    sheet.ask(
        SqlState::NOT_NULL_VIOLATION,
        text,
        choices.chain(translated).collect(),
        First::IsNotCustomary,
    );
}
