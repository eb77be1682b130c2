//! Compares the columns that could have the same meaning. A heading only proposes a column for the flight, the carrier or
//! the registration: another one with such cells must agree with it, or the user decides.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{Carrier, Suffix};
use rotabase_values::error::SqlState;

use crate::field::{Field, Role};
use crate::layout::{ColumnLayout, IGNORED, Layout, column_letters};
use crate::sheet::{First, Sheet};
use crate::tables::{ColumnId, Kind};
use crate::unused::OFFERED_MAX;
use crate::values::{codes, whole_number};
use crate::words::folded;

/// The words of headings about airports. Countries such as `DE` and gates such as `A12` look like carriers and flights.
const PLACE_WORDS: [&str; 11] = [
    "departure",
    "arrival",
    "from",
    "to",
    "airport",
    "country",
    "state",
    "terminal",
    "gate",
    "stand",
    "runway",
];

impl Field<'_> {
    /// Returns whether the column counts one flight in each row, as statistics do for their sums.
    pub(crate) fn counts_flights(&self) -> bool {
        folded(self.heading).contains("flights")
            && !self.is_empty()
            && self.texts().all(|it| it.text() == self.heading || whole_number(it.text()) == "1")
    }

    /// Returns whether a heading such as "Flight carrier" has codes such as `U2`, which could also be labels of flights.
    pub(crate) fn lists_carriers(&self) -> bool {
        self.meaning.has("carrier")
            && self.has_shape_of(ColumnId::Carrier)
            && self.is_mostly(|text| text.len() == 2)
    }

    /// Returns whether the cells number the rows, from 0 or 1.
    fn numbers_rows(&self) -> bool {
        let rows = self.texts().count();
        self.texts().all(|value| {
            let number = whole_number(value.text()).parse::<usize>();
            value.count == 1 && number.is_ok_and(|it| it <= rows)
        })
    }

    /// Returns whether the cells suggest a column by themselves. A bare number fits a flight, but does not suggest one.
    pub(crate) fn has_shape_of(&self, id: ColumnId) -> bool {
        let has_shape = |text: &str| match id {
            ColumnId::FlightNumber => text.len() > 3 && codes::designator(text).is_some(),
            ColumnId::Carrier => codes::carrier(text).is_some(),
            ColumnId::Registration => is_clearly_registration(text) || codes::is_unassigned(text),
            _ => false,
        };
        let is_code = |text: &str| !text.contains(char::is_lowercase) && has_shape(text);
        !self.meaning.has_any(&PLACE_WORDS)
            && self.is_mostly(is_code)
            && self.texts().any(|it| !codes::is_unassigned(it.text()) && is_code(it.text()))
    }
}

/// Without a heading, `DAILY` is a word, and `RB-1234` a flight.
fn is_clearly_registration(text: &str) -> bool {
    let is_word = text.chars().all(char::is_alphabetic);
    let is_flight = text.contains('-') && codes::designator(text).is_some();
    codes::is_national_registration(text) && !is_word && !is_flight
}

/// Returns whether two codes denote different airlines. An IATA code and an ICAO code cannot be compared.
fn carriers_differ(one: Carrier, other: Carrier) -> bool {
    one.as_str().len() == other.as_str().len() && one != other
}

/// Returns whether the cell of a rival column has a value that the used cell does not have.
fn contradicts(kind: Kind, used: &str, rival: &str) -> bool {
    if rival.is_empty() || codes::is_unassigned(rival) {
        return false;
    }
    match kind {
        Kind::Flight => {
            let Some(rival) = codes::flight(rival) else { return false };
            let Some(used) = codes::flight(used) else { return true };
            let carriers = used.carrier.zip(rival.carrier);
            let suffixes_differ = used.suffix != rival.suffix
                && used.suffix != Suffix::NONE
                && rival.suffix != Suffix::NONE;
            used.number != rival.number
                || suffixes_differ
                || carriers.is_some_and(|(one, other)| carriers_differ(one, other))
        }
        Kind::Carrier => {
            let carriers = codes::carrier(used).zip(codes::carrier(rival));
            carriers.is_some_and(|(one, other)| carriers_differ(one, other))
        }
        _ => folded(used) != folded(rival),
    }
}

/// Returns whether two cells under equally good headings differ.
fn differs(kind: Kind, one: &str, other: &str) -> bool {
    match kind {
        Kind::Airport => codes::airport(one) != codes::airport(other),
        Kind::Carrier => codes::named_carrier(one) != codes::named_carrier(other),
        _ => one != other,
    }
}

impl Sheet<'_> {
    /// Asks about the columns that rival a used one. `ties` has the positions of those with equally good headings.
    pub(crate) fn check_rivals(&self, ties: &[(usize, usize)]) {
        for (used, other) in ties {
            self.compare(&self.fields[*used], &self.fields[*other], differs);
        }
        if !self.table.has_legs() {
            return;
        }
        for (at, field) in self.fields.iter().enumerate() {
            let Role::Twin(column) = field.role else { continue };
            let Some(used) = self.field(column.id) else { continue };
            let is_rival = match column.id {
                ColumnId::FlightNumber => !field.numbers_rows(),
                ColumnId::Carrier => true,
                // A heading such as "Aircraft" can also have types or fleet numbers.
                ColumnId::Registration => {
                    field.meaning.has("registration") || field.has_shape_of(column.id)
                }
                _ => false,
            };
            let is_tie = ties.iter().any(|(_, other)| *other == at);
            if is_rival && !is_tie && used.choices.column.is_none() {
                self.compare(used, field, contradicts);
            }
        }
        self.check_unused_flights();
        if self.field(ColumnId::Registration).is_none_or(Field::is_empty) {
            for field in self.unused_like(ColumnId::Registration) {
                self.ask_to_use(field, ColumnId::Registration, "registrations");
            }
        }
    }

    /// Asks about an unused column of flights, if the legs would otherwise get running numbers.
    fn check_unused_flights(&self) {
        let used = self.field(ColumnId::FlightNumber);
        let has_running_numbers = match used {
            Some(used) => used.choices.column.is_none() && used.numbers_rows(),
            None => self.numbers_flights(),
        };
        if !has_running_numbers {
            return;
        }
        for field in self.unused_like(ColumnId::FlightNumber) {
            match used {
                Some(used) => self.compare(used, field, contradicts),
                None => self.ask_to_use(field, ColumnId::FlightNumber, "flights"),
            }
        }
    }

    /// Asks about an unused column of airlines that contradicts the carriers `assumed` for flights without one.
    pub(crate) fn check_assumed_carriers(&self, assumed: impl Fn(usize) -> Option<Carrier>) {
        let all: BTreeSet<Carrier> = self.rows.iter().filter_map(|row| assumed(*row)).collect();
        for field in self.unused_like(ColumnId::Carrier) {
            let own: BTreeSet<Carrier> =
                field.texts().filter_map(|it| codes::carrier(it.text())).collect();
            // One airline can sell flights that only others operate.
            let may_be_seller = own.len() == 1 && self.options.carrier.is_none();
            let has_airlines = may_be_seller || !own.is_disjoint(&all);
            let is_contradicted = |row: &usize| {
                let carriers = assumed(*row).zip(codes::carrier(field.value(*row).text()));
                carriers.is_some_and(|(one, other)| carriers_differ(one, other))
            };
            if has_airlines && self.rows.iter().any(is_contradicted) {
                self.ask_to_use(field, ColumnId::Carrier, "carriers");
            }
        }
    }

    /// Returns the fields without a meaning whose cells suggest a column.
    pub(crate) fn unused_like(&self, id: ColumnId) -> impl Iterator<Item = &Field<'_>> {
        let unused =
            self.fields.iter().filter(|it| matches!(it.role, Role::Unused(None) | Role::Unfit(_)));
        unused.filter(move |it| it.choices.skip.is_empty() && it.has_shape_of(id)).take(OFFERED_MAX)
    }

    fn ask_to_use(&self, field: &Field<'_>, id: ColumnId, content: &str) {
        let Some(column) = self.table.get(id) else { return };
        let text = format!("{} is not used, but has values that may be {content}", field.name());
        let choices = vec![self.choice_to_ignore(field), self.choice_to_use(field, column)];
        self.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices, First::Customary);
    }

    /// Asks which of two columns is meant, if their cells `disagree` in a row.
    fn compare(&self, used: &Field<'_>, other: &Field<'_>, disagree: fn(Kind, &str, &str) -> bool) {
        let Some(column) = used.column() else { return };
        let is_disputed = |row: &&usize| {
            let (one, other) = (used.value(**row).text(), other.value(**row).text());
            one != other && disagree(column.kind, one, other)
        };
        let Some(row) = self.rows.iter().find(is_disputed) else { return };
        let choice = |chosen: &Field<'_>, ignored: &Field<'_>| {
            let mut layout = Layout::of_column(&chosen.key, ColumnLayout::named(column.name));
            layout.merge(&Layout::of_column(&ignored.key, ColumnLayout::named(IGNORED)));
            let (letters, example) = (column_letters(chosen.at), self.example(chosen, *row));
            self.choice(format!("Read column {letters}, with {example}"), layout)
        };
        let text = format!("{} and {} can both be {}", used.name(), other.name(), column.title());
        let choices = vec![choice(used, other), choice(other, used)];
        self.ask(SqlState::BAD_COPY_FILE_FORMAT, text, choices, First::Customary);
    }
}
