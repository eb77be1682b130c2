//! Checks the legs against the columns that they were not made from: block times, other times and dates, and weekdays.
//!
//! A few contradictions are mistakes in single rows, which are bad rows. If most rows contradict a column, the sheet is
//! misread, and the user must decide.

use rotabase_values::datetime::{DAY, MINUTE};
use rotabase_values::error::{Result, SqlState};
use rotabase_values::wording::counted_plain;

use super::BadRows;
use super::dates::Dates;
use super::timing::{RowTimes, TimeColumns, Timing};
use super::weekdays::Weekdays;
use crate::cells::{
    BLOCK_TIMES, DAYS, Moment, TIMES, TimeBase, UTC, clock_text, date, date_text, days_text,
    weekday,
};
use crate::columns::{Parsed, Sheet};
use crate::headings::{Field, Role, own_base};
use crate::options::TimeMode;
use crate::options::layout::{ColumnLayout, Layout};
use crate::report::{Answer, Choice, quoted};
use crate::tables::{ColumnId, Kind, TableId, WEEKDAY_COLUMNS};

/// The greatest difference of block times that rounding explains, as in 1.6 hours for 95 minutes.
pub(super) const ROUNDING_MAX: i64 = 3 * MINUTE;

/// The greatest distance between a day of origin and its departure that is no contradiction.
const ORIGIN_DAYS_MAX: i64 = 2;

/// One leg of a row, as it was read.
pub(super) struct ReadLeg<'l> {
    pub(super) row: usize,
    /// The date of the row that the leg is for.
    pub(super) date: Option<i64>,
    pub(super) cells: &'l RowTimes<'l>,
    pub(super) timing: &'l Timing,
}

impl ReadLeg<'_> {
    /// Returns the dates that a file can give to the leg.
    fn dates(&self) -> impl Iterator<Item = i64> {
        let [departs, _] = self.timing.times;
        let written = self.cells.places[0].shown(self.cells.base(0), departs);
        [self.timing.local_date, departs.div_euclid(DAY), written.div_euclid(DAY)].into_iter()
    }
}

/// Returns the leg's own value if a cell contradicts it, and `None` if the cell agrees or is empty.
type Test<'s> = Box<dyn Fn(&ReadLeg<'_>) -> Option<String> + 's>;

/// One notation of a checked column, and the rows that contradict it.
struct Attempt<'s> {
    test: Test<'s>,
    /// The rows in ascending order, each with the value that its leg has instead.
    rows: Vec<(usize, String)>,
}

/// A column agrees with the legs as well as its best notation does.
struct Check<'s> {
    field: &'s Field<'s>,
    attempts: Vec<Attempt<'s>>,
}

pub(super) struct Checks<'s> {
    sheet: &'s Sheet<'s>,
    checks: Vec<Check<'s>>,
    /// The column of dates or days, and the two clocks to which it could belong.
    rival_clocks: Option<(&'s Field<'s>, [TimeBase; 2])>,
}

fn tests<'s, T: 's>(
    readings: Vec<Parsed<'s, T>>,
    test: impl Fn(&T, &ReadLeg<'_>) -> Option<String> + Clone + 's,
) -> Vec<Test<'s>> {
    let bound = |parsed: Parsed<'s, T>| -> Test<'s> {
        let test = test.clone();
        Box::new(move |leg| test(parsed.valid(leg.row)?, leg))
    };
    readings.into_iter().map(bound).collect()
}

fn test_block_time(stated: &i64, leg: &ReadLeg<'_>) -> Option<String> {
    let own = leg.timing.times[1] - leg.timing.times[0];
    (own.abs_diff(*stated) > ROUNDING_MAX.unsigned_abs())
        .then(|| format!("the block time {}", clock_text(own)))
}

fn test_date(stated: &i64, leg: &ReadLeg<'_>) -> Option<String> {
    (!leg.dates().chain(leg.date).any(|it| it == *stated))
        .then(|| format!("the departure on {}", date_text(leg.timing.local_date)))
}

/// Compares a time with one end of a leg, in its own clock or else in any.
fn test_time(
    stated: &Moment,
    leg: &ReadLeg<'_>,
    end: usize,
    base: Option<&TimeBase>,
) -> Option<String> {
    let (place, time) = (&leg.cells.places[end], leg.timing.times[end]);
    let any = [leg.cells.base(end), &TimeBase::Local, &UTC];
    let bases = stated.base.as_ref().or(base).map_or(any.to_vec(), |it| vec![it]);
    let agrees = |base: &&TimeBase| {
        let shown = place.shown(base, time);
        let is_unknown = **base == TimeBase::Local && !place.has_zone();
        is_unknown
            || shown.rem_euclid(DAY) == stated.clock.unwrap_or(0)
                && stated.date.is_none_or(|it| it == shown.div_euclid(DAY))
    };
    (!bases.iter().any(agrees)).then(|| {
        format!(
            "the time {} in {}",
            clock_text(place.shown(bases[0], time).rem_euclid(DAY)),
            bases[0].title()
        )
    })
}

impl<'s> Checks<'s> {
    pub(super) fn new(
        sheet: &'s Sheet<'s>,
        times: &'s TimeColumns<'s>,
        dates: &'s Dates<'s>,
    ) -> Result<Self> {
        let mut checks = Self { sheet, checks: Vec::new(), rival_clocks: times.rival_clocks()? };
        for field in &sheet.fields {
            let (Role::Used(column) | Role::Twin(column)) = field.role else { continue };
            let (used, is_twin) = (sheet.field(column.id), matches!(field.role, Role::Twin(_)));
            let is_alike = used.is_some_and(|it| field.is_alike(it));
            let tests = match (column.kind, column.id) {
                (Kind::BlockTime, _) if !is_twin && times.block_times.field.is_none() => {
                    tests(sheet.readings(field, &BLOCK_TIMES), test_block_time)
                }
                (Kind::Time(_), id) if is_twin && is_alike => {
                    let (end, base) = (usize::from(id == ColumnId::ArrivalTime), own_base(field)?);
                    tests(sheet.readings(field, &TIMES), move |stated, leg| {
                        test_time(stated, leg, end, base.as_ref())
                    })
                }
                (_, ColumnId::DayOfOrigin) if is_twin && is_alike => tests(
                    vec![Parsed::new(sheet, Some(field), "", |it| date(it, &sheet.calendar))],
                    test_date,
                ),
                (_, ColumnId::DayOfOrigin) if !is_twin => vec![own_date_test(times.is_origin)],
                (_, ColumnId::Day) if !is_twin && dates.day.field.is_some() => {
                    let test: Test<'s> =
                        Box::new(|leg| test_date(&dates.of_parts(leg.row).ok()??, leg));
                    vec![test]
                }
                (Kind::Days, _) if !is_twin => checks.weekday_tests(field, &dates.weekdays),
                _ => continue,
            };
            let attempts =
                tests.into_iter().map(|test| Attempt { test, rows: Vec::new() }).collect();
            checks.checks.push(Check { field, attempts });
        }
        Ok(checks)
    }

    /// Returns the tests of a list of days beside a date, or beside the columns of the weekdays.
    fn weekday_tests(&self, field: &'s Field<'s>, weekdays: &'s Weekdays<'s>) -> Vec<Test<'s>> {
        let sheet = self.sheet;
        let readings = sheet.readings(field, &DAYS);
        match weekdays {
            Weekdays::Listed(_) => Vec::new(),
            Weekdays::Marked(_) => tests(readings, move |stated, leg| {
                weekdays
                    .of(leg.row)
                    .ok()
                    .filter(|own| own != stated)
                    .map(|own| format!("the days {}", days_text(own)))
            }),
            Weekdays::Fixed(_) => {
                let several = readings.first().and_then(|days| {
                    sheet
                        .rows
                        .iter()
                        .find(|row| days.valid(**row).is_some_and(|it| it.count_ones() > 1))
                });
                if let Some(row) = several {
                    let text = if sheet.has(ColumnId::DayOfOrigin) {
                        "The rows are a timetable, whose periods begin on their dates"
                    } else {
                        "The rows are a timetable"
                    };
                    let timetable = sheet.choice(text, Layout::of_table(TableId::Timetable.name()));
                    let text = format!(
                        "each row has one date, but {} has several days, such as {}",
                        field.name(),
                        sheet.example(field, *row)
                    );
                    let single = sheet.choice_to_ignore(field, "load one leg per row");
                    sheet.ask(text, vec![single, timetable]);
                }
                tests(readings, |stated, leg| {
                    let own = leg.date.unwrap_or(leg.timing.local_date);
                    let agrees = leg.dates().chain(leg.date).any(|it| {
                        stated >> weekday(it) & 1 == 1 && (leg.date.is_none() || it == own)
                    });
                    (!agrees).then(|| {
                        format!("the date {}, a {}", date_text(own), days_text(1 << weekday(own)))
                    })
                })
            }
        }
    }

    pub(super) fn check(&mut self, leg: &ReadLeg<'_>) {
        let sheet = self.sheet;
        for attempt in self.checks.iter_mut().flat_map(|it| &mut it.attempts) {
            if attempt.rows.last().is_none_or(|it| it.0 != leg.row) {
                attempt.rows.extend((attempt.test)(leg).map(|own| (leg.row, own)));
            }
        }

        let (place, departs) = (&leg.cells.places[0], leg.timing.times[0]);
        let differs = |(_, [_, other]): &mut (_, [TimeBase; 2])| {
            leg.cells.is_bare() && Some(place.shown(other, departs).div_euclid(DAY)) != leg.date
        };
        if let Some((field, clocks)) = self.rival_clocks.take_if(differs) {
            let choice = |base: &TimeBase| {
                let shift = leg.date.unwrap_or(0) - place.shown(base, departs).div_euclid(DAY);
                let departure = format!(
                    "{} {} UTC",
                    date_text(departs.div_euclid(DAY) + shift),
                    clock_text(departs.rem_euclid(DAY))
                );
                let (date, line) = (date_text(leg.date.unwrap_or(0)), sheet.grid.lines[leg.row]);
                let text = format!(
                    "In {}, the flight of {date} in line {line} departs on {departure}",
                    base.title()
                );
                let own = ColumnLayout { time_mode: Some(base.name()), ..ColumnLayout::default() };
                sheet.choice_for(text, &[field], &own)
            };
            let (name, [one, other]) = (field.name(), clocks.each_ref().map(TimeBase::title));
            let text = format!("{name} can count its days in {one} or in {other}");
            sheet.ask_as(
                SqlState::INVALID_DATETIME_FORMAT,
                text,
                clocks.iter().map(choice).collect(),
            );
        }
    }

    /// Asks about the columns that most rows contradict, and returns the rows that contradict the others.
    pub(super) fn finish(self) -> BadRows {
        let (sheet, mut bad_rows) = (self.sheet, BadRows::new());
        for Check { field, attempts } in self.checks {
            let rows =
                attempts.into_iter().map(|it| it.rows).min_by_key(Vec::len).unwrap_or_default();
            let fault = |(row, own): &(usize, String)| {
                let (place, text) = (sheet.place(field, *row), quoted(field.value(*row).text()));
                (sheet.grid.lines[*row], format!("{place}: {text} contradicts {own}"))
            };
            if 2 * rows.len() <= field.texts().map(|it| it.count).sum() {
                bad_rows.extend(rows.iter().map(fault));
                continue;
            }

            let mut choices =
                vec![sheet.choice_to_ignore(field, "load the rows that contradict it")];
            choices.extend(choice_to_prefer(sheet, field));
            let is_block_time = field.column().is_some_and(|it| it.kind == Kind::BlockTime);
            if let Some(arrival) = sheet.field(ColumnId::ArrivalTime).filter(|_| is_block_time) {
                let is_local = sheet.options.time_mode == Some(TimeMode::Local);
                let answer =
                    Answer::TimeMode(if is_local { TimeMode::Utc } else { TimeMode::Local });
                let other = Choice::new("The times are in the other time mode", answer);
                choices.extend(arrival.meaning.base.is_none().then_some(other));
                choices
                    .push(sheet.choice_to_ignore(arrival, "add the block times to the departures"));
            }
            let count = counted_plain(rows.len(), "row contradicts", "rows contradict");
            sheet.ask(format!("{count} {}, as in {}", field.name(), fault(&rows[0]).1), choices);
        }
        bad_rows
    }
}

/// Returns the choice to read a checked field instead of those that it contradicts, if it can replace them.
fn choice_to_prefer(sheet: &Sheet<'_>, field: &Field<'_>) -> Option<Choice> {
    let (column, replaced) = match field.role {
        Role::Twin(column) => (column, vec![column.id]),
        Role::Used(column) if column.id == ColumnId::Day => (column, vec![ColumnId::DayOfOrigin]),
        Role::Used(column) if column.kind == Kind::Days => (column, WEEKDAY_COLUMNS.to_vec()),
        _ => return None,
    };
    let replaced: Vec<&Field<'_>> = replaced.into_iter().filter_map(|id| sheet.field(id)).collect();
    (!replaced.is_empty()).then(|| sheet.choice_to_prefer(field, column, &replaced))
}

/// Returns the test of a row's date beside a departure that has its own.
fn own_date_test<'s>(is_origin: bool) -> Test<'s> {
    Box::new(move |leg| {
        let stated = leg.date.filter(|_| leg.cells.has_own_date())?;
        let is_near = is_origin && (stated - leg.timing.local_date).abs() <= ORIGIN_DAYS_MAX;
        (!is_near && !leg.dates().any(|it| it == stated))
            .then(|| format!("the departure on {}", date_text(leg.timing.local_date)))
    })
}
