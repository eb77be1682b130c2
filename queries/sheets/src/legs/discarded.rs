//! Stops a complete schedule from cancelling the legs that ignored columns may have.
//!
//! The reader cannot know every spelling, so it ignores some columns that matter, even in silence. Only the merge
//! knows the cancelled legs. The reader therefore keeps the traces of legs in such columns, for the merge to compare.

use std::collections::BTreeMap;

use rotabase_engine::schedule::{AirportCode, Carrier, FlightNumber, Leg};
use rotabase_values::datetime::{DAY, MINUTE};
use rotabase_values::error::{Result, SqlError};

use super::further::Further;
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
use crate::values::dates::{Calendar, weekday};
use crate::values::days::{DAYS, mark};
use crate::values::times::TIMES;
use crate::values::{codes, is_placeholder};
use crate::{Budget, bad_file, in_sheet};

/// The memory of one trace in its map, with a few airports.
const TRACE_BYTES: usize = 128;

/// The traces of legs in the columns that a sheet ignores, unless its layout states so.
#[derive(Debug)]
pub struct Discarded {
    sheet: Option<String>,
    /// The names of the columns.
    columns: String,
    /// The questions whose first choices ignore them.
    questions: Vec<Question>,
    /// The layout of the statement.
    given: Layout,
    /// The layout that ignores the columns about which there is no question.
    unasked: Layout,
    /// The traces of each flight, with the first line of each.
    traces: BTreeMap<FlightNumber, BTreeMap<Trace, u32>>,
}

/// The legs of one flight that a row could have besides its own.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Trace {
    /// The row's own route, on further weekdays.
    Weekdays { airports: [AirportCode; 2], days: u8 },
    /// Exactly this route.
    Route([AirportCode; 2]),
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
            Self::Route(airports) => *airports == route,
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
        let is_unasked = |it: &&Field<'_>| is_unread(it) && !is_discarded(it);
        let unasked: Vec<&Field<'_>> = sheet.fields.iter().filter(is_unasked).collect();
        let mut further = Further::parse(sheet, &unasked, weekdays);
        if columns.suspects.is_empty() && further.is_empty() {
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
            let airports = cells.places.map(|it| it.airport);
            let own = OwnLeg { carrier: flight.carrier, number: flight.number, airports, days };
            let found = columns.traces(row, &own).into_iter().chain(further.traces(row, &own));
            for (number, trace) in found {
                budget.charge(TRACE_BYTES)?;
                traces.entry(number).or_default().entry(trace).or_insert(sheet.grid.lines[row]);
            }
        }

        further.warn(sheet);

        let mut suspects = columns.suspects;
        let mut unasked = Layout::default();
        for field in sheet.fields.iter().filter(|it| further.suspects.contains(&it.at)) {
            if suspects.iter().all(|it| it.at != field.at) {
                suspects.push(field);
                let choice = sheet.choice_to_ignore(field);
                unasked.merge(choice.answer.layout().unwrap_or(&Layout::default()));
            }
        }

        Ok((!traces.is_empty()).then(|| Self {
            sheet: sheet.name.map(str::to_owned),
            columns: names(&suspects),
            unasked,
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
        confirmation.merge(&self.unasked);
        let mut lines: Vec<String> = example.into_iter().collect();
        for question in &self.questions {
            confirmation.merge(assumed_layout(question).unwrap_or(&Layout::default()));
            lines.push(format!("The first choice was assumed where {}:", question.text));
            lines.push(choices(question, &self.given));
        }

        let message =
            format!("the file would cancel legs that may be in the ignored {}", self.columns);
        let advice =
            if self.questions.is_empty() { "Give" } else { "Select another choice, or give" };
        let hint = format!(
            "Nothing was stored. {advice} each leg its own row. \
             If the legs no longer operate, confirm the reading with {}",
            Answer::Layout(Box::new(confirmation))
        );
        let mut error = bad_file(message).with_hint(hint);
        if !lines.is_empty() {
            error = error.with_detail(lines.join("\n"));
        }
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
pub(super) struct OwnLeg {
    pub(super) carrier: Carrier,
    pub(super) number: FlightNumber,
    pub(super) airports: [AirportCode; 2],
    pub(super) days: u8,
}

/// Returns whether a field is ignored, although the layout does not state so.
fn is_unread(field: &Field<'_>) -> bool {
    !matches!(field.role, Role::Used(_) | Role::Ignored)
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
        for field in sheet.fields.iter().filter(|it| is_unread(it)) {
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
            return Some(Parsed::new(sheet, Some(field), "", |text| day_list(text, calendar)));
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

    weekday_marks(sheet, field, &days)
}

pub(super) fn day_list(text: &str, calendar: &Calendar) -> Option<u8> {
    (DAYS.plain)(text, calendar).or_else(|| DAYS.read_as(MIXED, text, calendar))
}

/// Parses a field whose marks can mean any of the `days`, if there are some.
pub(super) fn weekday_marks<'s>(
    sheet: &'s Sheet<'s>,
    field: &'s Field<'s>,
    days: &[usize],
) -> Option<Parsed<'s, u8>> {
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
pub(super) fn airports(text: &str) -> Option<Vec<AirportCode>> {
    codes::route(text).map(Vec::from).or_else(|| codes::airport(text).map(|it| vec![it]))
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{Format, Input, Options, Report, Stored};

    const RETURN: &str = "Days,Return flight,Return from,Return to,Return STD,Return STA";

    /// Reads one flight with further columns as a complete schedule. Returns its traces, and the warnings.
    fn read(headings: &str, cells: &str, layout: Layout) -> (Option<Discarded>, String) {
        let file = format!(
            "Flight,From,To,STD,STA,Period from,Period to,{headings}\n\
             ZZ1,FRA,MUC,08:00,09:00,2027-09-06,2027-09-12,{cells}"
        );
        let options = Options {
            time_mode: Some(crate::options::TimeMode::Utc),
            layout,
            assumes_answers: true,
            is_complete: true,
            ..Options::default()
        };
        let (input, report) = (Input::Csv(&mut file.as_bytes()), &mut Report::new(Format::Csv));
        let mut import = crate::read(input, &options, Stored::default(), &mut |_| Ok(()), report)
            .expect("a valid file");

        let details = import.messages.iter().filter_map(|it| it.detail.clone()).collect();
        (import.sheets[0].discarded.take(), details)
    }

    fn route(from: &str, to: &str) -> [AirportCode; 2] {
        [from, to].map(|it| codes::airport(it).expect("an airport"))
    }

    /// Checks that a file has a trace of a flight, and none after its reading is confirmed.
    #[track_caller]
    fn assert_traced(headings: &str, cells: &str, flight: &str, trace: &Trace) {
        let found = read(headings, cells, Layout::default()).0.expect(headings);
        let number = codes::flight(flight).expect("a flight").number;
        assert!(found.traces[&number].contains_key(trace), "{found:?}");

        let mut layout = found.unasked;
        found.questions.iter().filter_map(assumed_layout).for_each(|it| layout.merge(it));
        assert!(read(headings, cells, layout).0.is_none(), "{headings}");
    }

    #[test]
    fn a_flight_with_its_airports_is_traced() {
        for headings in [RETURN, "Days,Inbound,Orig,Dest,Dep,Arr"] {
            let trace = Trace::Route(route("MUC", "FRA"));
            assert_traced(headings, "1234567,ZZ2,MUC,FRA,10:00,11:00", "ZZ2", &trace);
        }
    }

    #[test]
    fn further_weekdays_are_traced() {
        for (headings, cells, days) in [
            ("Days,Extra days", "12345,67", 0b110_0000),
            ("Days,Extra days", "12345,6", 0b10_0000),
            ("Mon,Tue,Wed,Tue,Fri,Sat,Sun", "X,X,X,X,X,X,X", 0b1000),
            ("Mon,Tue,Wed,Tue,Fri,Sat,Sun", "M,T,W,T,F,S,S", 0b1000),
            ("Mon,Tue,Wed,Fri,Sat,Sun,Tue", "X,X,X,X,X,X,X", 0b1000),
            ("Mon,Tue,Wed,Thu,Thu", "X,X,X,X,X", 0b1_0000),
            ("Lu,Ma,Ma,Ju,Vi,Sa,Do", "X,X,X,X,X,X,X", 0b100),
            ("Lu,Ma,X,Ju,Vi,Sa,Do", "X,X,X,X,X,X,X", 0b100),
        ] {
            let trace = Trace::Weekdays { airports: route("FRA", "MUC"), days };
            assert_traced(headings, cells, "ZZ1", &trace);
        }
    }

    #[test]
    fn other_columns_are_at_most_a_warning() {
        for (headings, cells, warns) in [
            ("Days,Terminal,Status,Previous flight", "23456,1,OK,ZZ2", false),
            ("Days,Flights per week", "12345,5", false),
            ("Days,Seats,Alternate,Fuel stop", "12345,180,NUE,STR", false),
            ("Mon,Tue,Wed,Thu,Fri,Mon,Tue,Wed,Thu,Fri", "X,X,X,X,X,X,X,X,X,X", false),
            ("Days,Previous days", "12345,1234567", true),
            ("Days,Excluded days", "12345,67", true),
            ("Days,Week", "12,36", false),
            ("Days,Previous flight,Previous from,Previous to", "12345,ZZ2,MUC,FRA", true),
        ] {
            let (found, warnings) = read(headings, cells, Layout::default());
            assert!(found.is_none(), "{found:?}");
            assert_eq!(warnings.contains("may have further"), warns, "{headings}: {warnings}");
        }
    }
}
