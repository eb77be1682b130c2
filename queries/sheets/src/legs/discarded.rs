//! Stops a complete schedule from cancelling the legs that an assumed answer may have discarded.
//!
//! The reader cannot know every spelling, so it ignores some columns that matter, with only a warning. Only the merge
//! knows the cancelled legs. The reader therefore keeps the traces of legs in such columns, for the merge to compare.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{AirportCode, FlightNumber, Leg};
use rotabase_values::datetime::{DAY, MINUTE};
use rotabase_values::error::{Result, SqlError};

use super::timing::TimeColumns;
use super::weekdays::Weekdays;
use crate::field::{Field, Role, any_moment};
use crate::findings::choices;
use crate::flights::Flights;
use crate::layout::{IGNORED, Layout};
use crate::notation::MIXED;
use crate::parsed::{Parsed, names};
use crate::report::{Answer, Question};
use crate::sheet::Sheet;
use crate::tables::{ColumnId, Kind, WEEKDAY_COLUMNS};
use crate::values::dates::weekday;
use crate::values::days::{DAYS, mark};
use crate::values::times::TIMES;
use crate::values::{codes, is_placeholder};
use crate::{Budget, bad_file, in_sheet};

/// The memory of one trace in its map, with a few airports.
const TRACE_BYTES: usize = 128;

/// The traces of legs in the columns that a sheet's assumed answers ignore.
#[derive(Debug)]
pub struct Discarded {
    sheet: Option<String>,
    /// The names of the columns.
    columns: String,
    /// The questions whose first choices ignore them.
    questions: Vec<Question>,
    /// The layout of the statement.
    given: Layout,
    /// The traces of each flight, with the first line of each.
    traces: BTreeMap<FlightNumber, BTreeMap<Trace, u32>>,
}

/// The legs of one flight that a row could have besides its own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Trace {
    /// The row's own route, on further weekdays.
    Weekdays { airports: [AirportCode; 2], days: u8 },
    /// Any route between these airports, except one that the row explains.
    Routes { airports: Vec<AirportCode>, except: Option<[AirportCode; 2]> },
}

impl Trace {
    fn includes(&self, leg: &Leg) -> bool {
        let route = [leg.designator.departure_airport, leg.arrival_airport];
        match self {
            Self::Weekdays { airports, days } => {
                // The days of a row can count in UTC, in local time or by the day of origin.
                let utc = leg.block.departure().0;
                let local = utc + i64::from(leg.departure_utc_offset_minutes) * MINUTE;
                let origin = i64::from(leg.designator.day_of_origin.0);
                let dates = [utc.div_euclid(DAY), local.div_euclid(DAY), origin];
                *airports == route && dates.iter().any(|it| days >> weekday(*it) & 1 == 1)
            }
            Self::Routes { airports, except } => {
                route.iter().all(|it| airports.contains(it)) && *except != Some(route)
            }
        }
    }
}

impl Discarded {
    /// Returns the traces in a sheet whose questions are all asked, if it has any.
    pub(super) fn find<'s>(
        sheet: &'s Sheet<'s>,
        flights: &Flights<'_>,
        times: &TimeColumns<'_>,
        weekdays: &Weekdays<'_>,
        budget: &mut Budget<'_>,
    ) -> Result<Option<Self>> {
        let mut questions = sheet.findings.borrow().questions.clone();
        let is_discarded = |field: &&Field<'_>| questions.iter().any(|it| discards(it, field));
        let discarded: Vec<&Field<'_>> = sheet.fields.iter().filter(is_discarded).collect();
        let columns = Columns::parse(sheet, &discarded, weekdays);
        if columns.suspects.is_empty() {
            return Ok(None);
        }
        questions.retain(|question| columns.suspects.iter().any(|it| discards(question, it)));

        let mut traces: BTreeMap<FlightNumber, BTreeMap<Trace, u32>> = BTreeMap::new();
        for row in sheet.rows.iter().copied() {
            // A bad row refuses the file by itself.
            let (Ok(flight), Ok(cells), Ok(days)) =
                (flights.of(row), times.of(row), weekdays.of(row))
            else {
                continue;
            };
            let own =
                OwnLeg { number: flight.number, airports: cells.places.map(|it| it.airport), days };
            for (number, trace) in columns.traces(row, &own) {
                budget.charge(TRACE_BYTES)?;
                traces.entry(number).or_default().entry(trace).or_insert(sheet.grid.lines[row]);
            }
        }

        Ok(Some(Self {
            sheet: sheet.name.map(str::to_owned),
            columns: names(&columns.suspects),
            questions,
            given: sheet.options.layout.clone(),
            traces,
        }))
    }

    /// Returns the approximate memory use in bytes.
    pub(crate) fn bytes(&self) -> usize {
        self.traces.values().map(BTreeMap::len).sum::<usize>() * TRACE_BYTES
    }

    /// Returns a line whose discarded cells could have `leg`.
    pub fn line_with(&self, leg: &Leg) -> Option<u32> {
        let traces = self.traces.get(&leg.flight_number())?;
        traces.iter().find(|(trace, _)| trace.includes(leg)).map(|(_, line)| *line)
    }

    /// Returns the error that refuses the file. `example` is a sentence about a cancelled leg, if the role may see it.
    pub fn refusal(&self, example: Option<String>) -> SqlError {
        let mut confirmation = self.given.clone();
        let mut lines: Vec<String> = example.into_iter().collect();
        for question in &self.questions {
            confirmation.merge(assumed_layout(question).unwrap_or(&Layout::default()));
            lines.push(format!("The first choice was assumed where {}:", question.text));
            lines.push(choices(question, &self.given));
        }

        let message =
            format!("the file would cancel legs that may be in the ignored {}", self.columns);
        let hint = format!(
            "Nothing was stored. Select another choice, or give each leg its own row. \
             If the legs no longer operate, confirm the reading with {}",
            Answer::Layout(Box::new(confirmation))
        );
        let error = bad_file(message).with_detail(lines.join("\n")).with_hint(hint);
        in_sheet(self.sheet.as_deref(), error)
    }
}

fn assumed_layout(question: &Question) -> Option<&Layout> {
    question.choices.first().filter(|_| question.is_assumed)?.answer.layout()
}

/// Returns whether the assumed answer to a question ignores a field.
fn discards(question: &Question, field: &Field<'_>) -> bool {
    let Some(layout) = assumed_layout(question) else { return false };
    let own = question.sheet.as_ref().and_then(|it| layout.sheets.get(it)).unwrap_or(layout);
    own.columns.get(&field.key).is_some_and(|it| it.column.as_deref() == Some(IGNORED))
}

/// The values that the reader takes from a row.
struct OwnLeg {
    number: FlightNumber,
    airports: [AirportCode; 2],
    days: u8,
}

/// The values of legs in the columns that are not read.
#[derive(Default)]
struct Columns<'s> {
    /// The discarded fields that could belong to legs.
    suspects: Vec<&'s Field<'s>>,
    days: Vec<Parsed<'s, u8>>,
    flights: Vec<Parsed<'s, FlightNumber>>,
    airports: Vec<Parsed<'s, Vec<AirportCode>>>,
    /// Whether a second set of dates or times is discarded, with which even a repeated flight is another leg.
    has_second_times: bool,
}

impl<'s> Columns<'s> {
    fn parse(sheet: &'s Sheet<'s>, discarded: &[&'s Field<'s>], weekdays: &Weekdays<'_>) -> Self {
        let mut columns = Self::default();
        let mut has_further_legs = false;
        for field in discarded.iter().copied().filter(|it| !it.has_statuses()) {
            // The days beside a date only describe that date's flight.
            let has_periods = !matches!(weekdays, Weekdays::Fixed(_));
            if let Some(days) = has_periods.then(|| parse_days(sheet, field)).flatten() {
                columns.days.push(days);
            } else if describes_leg(sheet, field) {
                has_further_legs = true;
                columns.has_second_times |= matches!(field.role, Role::Twin(it) if matches!(it.kind, Kind::Date | Kind::Time(_)));
            } else {
                continue;
            }
            columns.suspects.push(field);
        }
        if !has_further_legs {
            return columns;
        }

        // The flight and the airports beside discarded times raise no question of their own.
        let is_unread = |it: &&Field<'_>| !matches!(it.role, Role::Used(_) | Role::Ignored);
        for field in sheet.fields.iter().filter(is_unread) {
            if has_flights(field) {
                let number = |text| codes::flight(text).map(|it| it.number);
                columns.flights.push(Parsed::new(sheet, Some(field), "", number));
            } else if field.is_mostly(|it| airports(it).is_some()) {
                columns.airports.push(Parsed::new(sheet, Some(field), "", airports));
            }
        }
        columns
    }

    fn traces(&self, row: usize, own: &OwnLeg) -> Vec<(FlightNumber, Trace)> {
        let mut traces = Vec::new();
        let days = self.days.iter().filter_map(|it| it.valid(row)).fold(0, |all, it| all | it);
        if days & !own.days != 0 {
            let trace = Trace::Weekdays { airports: own.airports, days: days & !own.days };
            traces.push((own.number, trace));
        }

        let numbers: Vec<FlightNumber> =
            self.flights.iter().filter_map(|it| it.valid(row)).copied().collect();
        let mut airports: Vec<AirportCode> =
            self.airports.iter().filter_map(|it| it.valid(row)).flatten().copied().collect();
        let continues_flight = !airports.is_empty();
        let repeats_leg = self.has_second_times
            && numbers.contains(&own.number)
            && own.airports.iter().all(|it| airports.contains(it));

        // A return flight often has no airports of its own.
        airports.extend(own.airports);
        for number in numbers.into_iter().filter(|it| *it != own.number) {
            traces.push((number, Trace::Routes { airports: airports.clone(), except: None }));
        }
        if continues_flight {
            let except = (!repeats_leg).then_some(own.airports);
            traces.push((own.number, Trace::Routes { airports, except }));
        }
        traces
    }
}

/// Parses a field as the marks of a weekday or as lists of days, if it could be either.
fn parse_days<'s>(sheet: &'s Sheet<'s>, field: &'s Field<'s>) -> Option<Parsed<'s, u8>> {
    let calendar = &sheet.calendar;
    let mut days = sheet.weekdays_marked_by(field);
    match field.role {
        Role::Used(column) | Role::Twin(column) if column.kind == Kind::Days => {
            let list =
                |text| (DAYS.plain)(text, calendar).or_else(|| DAYS.read_as(MIXED, text, calendar));
            return Some(Parsed::new(sheet, Some(field), "", list));
        }
        // A repeated heading is often a mistyped one.
        Role::Twin(column) if column.kind == Kind::Mark => {
            days = sheet.missing_weekdays();
            days.extend(WEEKDAY_COLUMNS.iter().position(|it| *it == column.id));
        }
        _ if days.is_empty() && sheet.shares_weekday_marks(field) => {
            days = sheet.missing_weekdays();
        }
        _ => {}
    }

    let first = *days.first()?;
    let days = days.iter().fold(0, |all, day| all | 1 << day);
    let marked = |text| (!is_placeholder(text) && mark(text, first) != Some(false)).then_some(days);
    Some(Parsed::new(sheet, Some(field), "", marked))
}

/// Returns whether a field could have the flights, airports or times of further legs. The date of an approval does not.
fn describes_leg(sheet: &Sheet<'_>, field: &Field<'_>) -> bool {
    if let Role::Twin(column) = field.role {
        return matches!(
            column.kind,
            Kind::Flight | Kind::Airport | Kind::Route | Kind::Date | Kind::Time(_)
        );
    }

    let calendar = &sheet.calendar;
    let names_movement = field.meaning.has_any(&["departure", "arrival"]);
    let is_time = |text: &str| match any_moment(text, calendar) {
        Some(moment) => moment.date.is_none() || names_movement,
        None => TIMES.admits(text, calendar),
    };
    field.has_shape_of(ColumnId::FlightNumber) || field.is_mostly(is_time)
}

/// Under other headings, short numbers are more often terminals or stops.
fn has_flights(field: &Field<'_>) -> bool {
    let is_named = field.meaning.has("flight") || field.meaning.is_number;
    field.is_mostly(|it| codes::flight(it).is_some() && (is_named || it.len() > 2))
}

/// Parses an airport or a route.
fn airports(text: &str) -> Option<Vec<AirportCode>> {
    codes::route(text).map(Vec::from).or_else(|| codes::airport(text).map(|it| vec![it]))
}
