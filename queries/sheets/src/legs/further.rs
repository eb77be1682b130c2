//! Finds the further legs of a row in the columns that are ignored without any question.
//!
//! Most such columns only describe their row, so they need more evidence than those that an assumed answer ignores.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{AirportCode, FlightNumber};

use super::discarded::{OwnLeg, Trace, airports, day_list, weekday_marks};
use super::weekdays::Weekdays;
use crate::field::{Field, Role, any_moment};
use crate::parsed::Parsed;
use crate::sheet::Sheet;
use crate::tables::Kind;
use crate::values::{codes, is_digits, whole_number};
use crate::words::folded;

/// The beginnings of the words with which a heading refers to another row or version.
const REFERENCE_WORDS: &str = "connect former last next old onward original prev prior replac";

/// The same for a heading about days without a flight.
const NEGATING_WORDS: &str = "drop exc no off remov susp without";

/// The same for a heading that adds to another column.
const ADDING_WORDS: &str = "addit adicional also extra further more suppl weitere zusatz";

/// The maximum number of ignored airports in a row whose routes are compared.
const STOPS_MAX: usize = 8;

fn has_word(field: &Field<'_>, beginnings: &str) -> bool {
    let mut words = field.heading.split(|it: char| !it.is_alphabetic()).map(folded);
    words.any(|word| beginnings.split(' ').any(|it| word.starts_with(it)))
}

fn is_reference(field: &Field<'_>) -> bool {
    has_word(field, REFERENCE_WORDS)
}

/// A column with further days of operation.
struct FurtherDays<'s> {
    field: &'s Field<'s>,
    days: Parsed<'s, u8>,
    /// Whether it can have no other meaning.
    is_clear: bool,
}

/// The ignored columns that could have further legs.
#[derive(Default)]
pub(super) struct Further<'s> {
    days: Vec<FurtherDays<'s>>,
    flights: Vec<&'s Field<'s>>,
    airports: Vec<(&'s Field<'s>, Parsed<'s, Vec<AirportCode>>)>,
    times: Vec<&'s Field<'s>>,
    /// The fields in which [`Self::traces`] has found a leg, by their positions.
    pub(super) suspects: BTreeSet<usize>,
    /// The first row of each other flight that has airports or times, and its field.
    other_flights: Vec<(FlightNumber, usize, &'s Field<'s>)>,
    seen_flights: BTreeSet<FlightNumber>,
    own_flights: BTreeSet<FlightNumber>,
}

impl<'s> Further<'s> {
    /// Classifies the `ignored` fields, and warns of those that may have further days.
    pub(super) fn parse(
        sheet: &'s Sheet<'s>,
        ignored: &[&'s Field<'s>],
        weekdays: &Weekdays<'_>,
    ) -> Self {
        let mut further = Self::default();
        for repeat in sheet.repeated_weekdays() {
            let days = weekday_marks(sheet, repeat.misplaced, &[repeat.day]);
            let field = repeat.twin;
            further.days.extend(days.map(|days| FurtherDays { field, days, is_clear: true }));
        }

        let is_time =
            |text: &str| any_moment(text, &sheet.calendar).is_some_and(|it| it.clock.is_some());
        for field in ignored.iter().copied().filter(|it| !it.is_empty() && !it.has_statuses()) {
            if let Some(days) = further_days(sheet, field, weekdays) {
                further.days.push(days);
            } else if matches!(field.role, Role::Twin(it) if matches!(it.kind, Kind::Time(_)))
                || field.is_mostly(is_time)
            {
                further.times.push(field);
            } else if field.is_mostly(|it| codes::flight(it).is_some()) {
                further.flights.push(field);
            } else if field.is_mostly(|it| airports(it).is_some()) {
                further.airports.push((field, Parsed::new(sheet, Some(field), "", airports)));
            }
        }
        further
    }

    pub(super) fn is_empty(&self) -> bool {
        self.days.is_empty()
            && (self.flights.is_empty() || self.airports.is_empty() && self.times.is_empty())
    }

    /// Returns the legs that a row clearly has besides its own.
    pub(super) fn traces(&mut self, row: usize, own: &OwnLeg) -> Vec<(FlightNumber, Trace)> {
        let mut traces = Vec::new();
        for column in self.days.iter().filter(|it| it.is_clear) {
            let days = column.days.valid(row).map_or(0, |it| it & !own.days);
            if days != 0 {
                traces.push((own.number, Trace::Weekdays { airports: own.airports, days }));
                self.suspects.insert(column.field.at);
            }
        }

        self.own_flights.insert(own.number);
        let routes = self.routes(row, own);
        let has_times = self.times.iter().any(|it| !it.value(row).text().is_empty());
        for field in self.flights.iter().copied() {
            let Some(number) = flight_in(field, row, own) else { continue };
            let is_leg = !is_reference(field);
            if (!routes.is_empty() || is_leg && has_times) && self.seen_flights.insert(number) {
                self.other_flights.push((number, row, field));
            }
            if is_leg && !routes.is_empty() {
                traces.extend(routes.iter().map(|it| (number, Trace::Route(*it))));
                self.suspects.insert(field.at);
                self.suspects.extend(self.airports.iter().map(|(it, _)| it.at));
            }
        }
        traces
    }

    /// Returns the routes between the ignored airports of a row, in the order of their columns, except its own.
    fn routes(&self, row: usize, own: &OwnLeg) -> Vec<[AirportCode; 2]> {
        let mut stops = Vec::new();
        for airport in self.airports.iter().filter_map(|(_, it)| it.valid(row)).flatten() {
            if !stops.contains(airport) && stops.len() < STOPS_MAX {
                stops.push(*airport);
            }
        }

        let mut routes = Vec::new();
        for (at, from) in stops.iter().enumerate() {
            routes.extend(stops[at + 1..].iter().map(|to| [*from, *to]));
        }
        routes.retain(|it| *it != own.airports);
        routes
    }

    /// Warns of each column with a flight that has no row. It needs the [`Self::traces`] of all rows.
    pub(super) fn warn(&self, sheet: &Sheet<'_>) {
        let mut warned = BTreeSet::new();
        for (number, row, field) in &self.other_flights {
            if !self.own_flights.contains(number) && warned.insert(field.at) {
                warn(sheet, field, *row, "flights");
            }
        }
    }
}

fn warn(sheet: &Sheet<'_>, field: &Field<'_>, row: usize, content: &str) {
    let (name, example) = (field.name(), sheet.example(field, row));
    sheet.doubt(|| format!("{name} is ignored, but may have further {content}, such as {example}"));
}

/// Returns the number in a cell, if it is a flight of the row's carrier. A bare number needs a heading about flights.
fn flight_in(field: &Field<'_>, row: usize, own: &OwnLeg) -> Option<FlightNumber> {
    let flight = codes::flight(field.value(row).text())?;
    let is_own = flight.carrier.map_or(field.meaning.has("flight"), |it| it == own.carrier);
    is_own.then_some(flight.number)
}

/// Parses a field with lists of days that the rows lack, and warns of it.
fn further_days<'s>(
    sheet: &'s Sheet<'s>,
    field: &'s Field<'s>,
    weekdays: &Weekdays<'_>,
) -> Option<FurtherDays<'s>> {
    let list = |text: &str| day_list(text, &sheet.calendar);
    let is_spelled = |text: &str| text.len() > 2 && !is_digits(whole_number(text));
    let names_days =
        field.meaning.has_any(&["day", "frequency"]) || has_word(field, "day weekday weekend");
    let adds = has_word(field, ADDING_WORDS);
    // The days of the arrival, or in another clock, are those of the row's own legs.
    let is_shifted = field.meaning.has_any(&["arrival", "offset"]) || field.meaning.base.is_some();
    if matches!(weekdays, Weekdays::Fixed(_))
        || is_shifted
        || !(names_days || field.is_mostly(is_spelled))
        || !field.is_mostly(|it| list(it).is_some())
    {
        return None;
    }

    let days = Parsed::new(sheet, Some(field), "", list);
    let pairs = || {
        sheet
            .rows
            .iter()
            .filter_map(|row| Some((*row, *days.valid(*row)?, weekdays.of(*row).ok()?)))
    };
    let (row, ..) = pairs().find(|(_, further, own)| further & !own != 0)?;
    let is_disjoint = pairs().all(|(_, further, own)| further & own == 0);
    // A single digit is more often a count.
    let has_lists = field.texts().any(|it| whole_number(it.text()).len() > 1);
    if !has_lists && !adds && !is_disjoint {
        return None;
    }

    warn(sheet, field, row, "days of operation");
    let is_clear = !is_reference(field)
        && !has_word(field, NEGATING_WORDS)
        && (adds || names_days && is_disjoint && has_lists);
    Some(FurtherDays { field, days, is_clear })
}
