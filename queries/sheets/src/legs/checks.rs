//! Checks the legs against the columns that they were not made from: block times, other times and dates, and weekdays.
//!
//! A few contradictions are mistakes in single rows, and cause a warning. If most rows contradict a column, the sheet is
//! misread, and the user must decide.

use rotabase_values::datetime::{DAY, MINUTE};
use rotabase_values::error::{Result, SqlError, SqlState};
use rotabase_values::wording::counted_plain;

use super::dates::{Dates, date};
use super::timing::{RowTimes, TimeColumns, Timing};
use super::weekdays::Weekdays;
use crate::field::{Field, Role};
use crate::findings::{List, quoted};
use crate::layout::{ColumnLayout, IGNORED, Layout};
use crate::options::TimeMode;
use crate::parsed::{Parsed, names};
use crate::report::{Answer, Choice};
use crate::sheet::{First, Sheet};
use crate::tables::{ColumnId, Kind, TableId, WEEKDAY_COLUMNS};
use crate::time_modes::{UTC, own_base};
use crate::values::clock_text;
use crate::values::dates::{date_text, weekday};
use crate::values::days::{DAYS, days_text};
use crate::values::durations::BLOCK_TIMES;
use crate::values::times::{Moment, TIMES, TimeBase};
use crate::words::Stage;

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
    rows: usize,
    last_row: Option<usize>,
    lines: List,
}

/// A column agrees with the legs as well as its best notation does.
struct Check<'s> {
    field: &'s Field<'s>,
    attempts: Vec<Attempt<'s>>,
}

pub(super) struct Checks<'s> {
    sheet: &'s Sheet<'s>,
    checks: Vec<Check<'s>>,
    /// The date, and the clock of a second departure time, if the date could belong to either.
    other_base: Option<(&'s Field<'s>, TimeBase)>,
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
        let mut checks = Self { sheet, checks: Vec::new(), other_base: None };
        for field in &sheet.fields {
            let (Role::Used(column) | Role::Twin(column)) = field.role else { continue };
            let (used, is_twin) = (sheet.field(column.id), matches!(field.role, Role::Twin(_)));
            // Beside a scheduled time, a plain one is the actual time, unless it only has another clock.
            let is_alike = used.is_some_and(|it| {
                it.meaning.stage == field.meaning.stage
                    || field.meaning.stage < Stage::Estimated && field.meaning.base.is_some()
            });
            let tests = match (column.kind, column.id) {
                (Kind::BlockTime, _) if !is_twin && times.block_times.field.is_none() => {
                    tests(sheet.readings(field, &BLOCK_TIMES), test_block_time)
                }
                (Kind::Time(_), id) if is_twin && is_alike => {
                    let (end, base) = (usize::from(id == ColumnId::ArrivalTime), own_base(field)?);
                    if let Some((day, base)) = dates
                        .day
                        .field
                        .zip(base.clone())
                        .filter(|_| end == 0 && times.date_base.is_none())
                    {
                        checks.other_base = Some((day, base));
                    }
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
            let attempts = tests
                .into_iter()
                .map(|test| Attempt { test, rows: 0, last_row: None, lines: List::default() })
                .collect();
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
                    let timetable = sheet.choice(
                        if sheet.has(ColumnId::DayOfOrigin) {
                            "The rows are a timetable, whose periods begin on their dates"
                        } else {
                            "The rows are a timetable"
                        },
                        Layout {
                            table: Some(TableId::Timetable.name().to_owned()),
                            ..Layout::default()
                        },
                    );
                    let text = format!(
                        "each row has one date, but {} has several days, such as {}",
                        field.name(),
                        sheet.example(field, *row)
                    );
                    sheet.ask(
                        SqlState::BAD_COPY_FILE_FORMAT,
                        text,
                        vec![sheet.choice_to_ignore(field), timetable],
                        First::Customary,
                    );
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
        for Check { field, attempts } in &mut self.checks {
            for attempt in attempts.iter_mut().filter(|it| it.last_row != Some(leg.row)) {
                let Some(own) = (attempt.test)(leg) else { continue };
                (attempt.rows, attempt.last_row) = (attempt.rows + 1, Some(leg.row));
                attempt.lines.add(|| {
                    format!(
                        "{}: {} contradicts {own}",
                        sheet.place(field, leg.row),
                        quoted(field.value(leg.row).text())
                    )
                });
            }
        }
        let (place, departs) = (&leg.cells.places[0], leg.timing.times[0]);
        let differs = |(_, base): &mut (_, TimeBase)| {
            leg.cells.is_bare() && Some(place.shown(base, departs).div_euclid(DAY)) != leg.date
        };
        if let Some((field, other)) = self.other_base.take_if(differs) {
            let choice = |base: &TimeBase| {
                let shift = leg.date.unwrap_or(0) - place.shown(base, departs).div_euclid(DAY);
                let departure = format!(
                    "{} {} UTC",
                    date_text(departs.div_euclid(DAY) + shift),
                    clock_text(departs.rem_euclid(DAY))
                );
                let text = format!(
                    "In {}, {} gives the departure {departure}",
                    base.title(),
                    sheet.example(field, leg.row)
                );
                sheet.choice_for(
                    text,
                    &[field],
                    &ColumnLayout { time_mode: Some(base.name()), ..ColumnLayout::default() },
                )
            };
            let text = format!(
                "the dates in {} can belong to either of two departure times",
                field.name()
            );
            sheet.ask(
                SqlState::INVALID_DATETIME_FORMAT,
                text,
                vec![choice(leg.cells.base(0)), choice(&other)],
                First::Customary,
            );
        }
    }

    /// Reports the contradictions, after the last leg.
    pub(super) fn finish(self) {
        let sheet = self.sheet;
        for Check { field, attempts } in self.checks {
            let Some(Attempt { rows, lines, .. }) = attempts.into_iter().min_by_key(|it| it.rows)
            else {
                continue;
            };
            let Some(first) = lines.first() else { continue };
            let is_block_time = field.column().is_some_and(|it| it.kind == Kind::BlockTime);
            let text = format!(
                "{} {}",
                counted_plain(rows, "row contradicts", "rows contradict"),
                field.name()
            );
            if 2 * rows <= field.texts().map(|it| it.count).sum() {
                let hint = if is_block_time {
                    "The legs have the times in the file. Check these rows, and the time mode."
                } else {
                    "Check these rows."
                };
                sheet.warn(
                    SqlError::new(SqlState::WARNING, text)
                        .with_detail(lines.detail())
                        .with_hint(hint),
                );
                continue;
            }
            let mut choices = vec![sheet.choice_to_ignore(field)];
            choices.extend(choice_to_prefer(sheet, field));
            if let Some(arrival) = sheet.field(ColumnId::ArrivalTime).filter(|_| is_block_time) {
                let other = sheet.options.time_mode.map_or(TimeMode::Local, |it| {
                    if it == TimeMode::Utc { TimeMode::Local } else { TimeMode::Utc }
                });
                let other = Choice {
                    text: "The times are in the other time mode".to_owned(),
                    answer: Answer::TimeMode(other),
                };
                choices.extend(arrival.meaning.base.is_none().then_some(other));
                let ignore = sheet.choice_to_ignore(arrival);
                choices.push(Choice {
                    text: format!("{}, and add the block times to the departures", ignore.text),
                    ..ignore
                });
            }
            sheet.ask(
                SqlState::BAD_COPY_FILE_FORMAT,
                format!("{text}, as in {first}"),
                choices,
                First::Customary,
            );
        }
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
    if replaced.is_empty() {
        return None;
    }

    let mut choices = field.choices.clone();
    choices.merge(&ColumnLayout::named(column.name));
    let mut layout = Layout::of_column(&field.key, choices);
    for other in &replaced {
        layout.merge(&Layout::of_column(&other.key, ColumnLayout::named(IGNORED)));
    }
    Some(sheet.choice(format!("Read {}, and ignore {}", field.name(), names(&replaced)), layout))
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
