//! Reads the start and the end of maintenance periods. Each can be a timestamp, a date beside a time, or a whole day.
//! An end without a date is the first such time after the start.

use rotabase_engine::schedule::AirportCode;
use rotabase_values::datetime::{DAY, TIMESTAMP_INFINITY, TIMESTAMP_MINUS_INFINITY};
use rotabase_values::error::{Result, SqlState};

use super::Known;
use super::plain::AIRPORT;
use crate::cells::{Moment, TIMES, TimeBase, UTC, codes, date_text, infinite, moment};
use crate::columns::{Parsed, Sheet, StatedZones, Zones, to_utc};
use crate::headings::own_base;
use crate::options::layout::{ColumnLayout, invalid};
use crate::tables::ColumnId;

/// The notations of an end without a time: the period covers that day, or ends when it begins.
const LAST_DAY: &str = "last_day";
const MIDNIGHT: &str = "midnight";

pub(crate) struct Periods<'s> {
    sheet: &'s Sheet<'s>,
    /// The start and the end, and the times of day beside them.
    dates: [Parsed<'s, Moment>; 2],
    clocks: [Parsed<'s, Moment>; 2],
    bases: [TimeBase; 2],
    airports: Parsed<'s, AirportCode>,
    zones: Zones,
    covers_last_day: bool,
}

impl<'s> Periods<'s> {
    pub(crate) fn read(sheet: &'s Sheet<'s>, known: &Known) -> Result<Self> {
        let dates = [ColumnId::StartsAt, ColumnId::EndsAt].map(|id| {
            sheet.parse(id, "a date with a time, such as 2026-11-23 08:05", |it| {
                infinite(it).or_else(|| moment(it, &sheet.calendar))
            })
        });
        let clocks = sheet.parse_together([ColumnId::StartTime, ColumnId::EndTime], &TIMES)?;
        let airports = sheet.parse(ColumnId::Airport, AIRPORT, codes::airport);
        let zones = Zones::new(sheet, airports.values.iter().flatten().copied(), &known.zones)?;
        // The clock can be in the heading of the date or in that of the time.
        let timed = |end: usize| -> Result<&Parsed<'s, Moment>> {
            let has_own = |it: &Parsed<'_, Moment>| {
                it.field.map(own_base).transpose().map(|it| it.flatten().is_some())
            };
            let in_clocks =
                clocks[end].field.is_some() && (has_own(&clocks[end])? || !has_own(&dates[end])?);
            Ok(if in_clocks { &clocks[end] } else { &dates[end] })
        };
        let bases = sheet
            .time_bases([timed(0)?, timed(1)?], &|row| zones.name(*airports.valid(row)?), &|| None)?
            .map(|it| it.unwrap_or(UTC));
        let covers_last_day = covers_last_day(sheet, &dates, &clocks[1])?;
        let periods = Self { sheet, dates, clocks, bases, airports, zones, covers_last_day };

        if periods.bases.contains(&TimeBase::Local) {
            let start = |row: &usize| {
                let time = periods.time(*row, 0, periods.dates[0].valid(*row)?).ok()?;
                let is_finite = !matches!(time, TIMESTAMP_MINUS_INFINITY | TIMESTAMP_INFINITY);
                is_finite.then_some((*periods.airports.valid(*row)?, time))
            };
            let starts = sheet.rows.iter().filter_map(start);
            StatedZones::read(sheet).check(&periods.zones, starts);
        }
        Ok(periods)
    }

    /// Returns the start and the end of a row in UTC.
    pub(crate) fn of(&self, row: usize) -> Result<[i64; 2]> {
        let start = self.time(row, 0, self.dates[0].required(row)?)?;
        if self.dates[1].field.is_some() {
            return Ok([start, self.time(row, 1, self.dates[1].required(row)?)?]);
        }

        self.clocks[1].required(row)?;
        let first = self.dates[0].required(row)?;
        let end_after = |days| {
            let date = first.date.map(|it| it.saturating_add(days));
            self.time(row, 1, &Moment { date, base: first.base.clone(), ..Moment::default() })
        };
        let end = end_after(0)?;
        Ok([start, if end < start { end_after(1)? } else { end }])
    }

    /// Returns one `end` of a row in UTC. `own` has its date.
    fn time(&self, row: usize, end: usize, own: &Moment) -> Result<i64> {
        let (column, clock) = (&self.dates[end], self.clocks[end].get(row)?);
        let date = own.date.ok_or_else(|| column.invalid(row, "the time has no date"))?;
        if matches!(date, TIMESTAMP_MINUS_INFINITY | TIMESTAMP_INFINITY) {
            return Ok(date);
        }
        let written = match clock {
            Some(clock)
                if own.clock.is_some_and(|it| it != 0 && Some(it) != clock.clock)
                    || clock.date.is_some_and(|it| it != date) =>
            {
                return Err(self.clocks[end].invalid(row, "the time contradicts the one beside it"));
            }
            Some(clock) => clock.written(date),
            None if end == 1 && own.clock.is_none() && self.covers_last_day => (date + 1) * DAY,
            None => own.written(date),
        };
        let in_zone = |zone| {
            let time = to_utc(zone, written, self.sheet.layout.clock_change);
            self.sheet.check_clock_change(zone, [written, time], || column.place(row));
            Ok(time)
        };
        match clock
            .and_then(|it| it.base.as_ref())
            .or(own.base.as_ref())
            .unwrap_or(&self.bases[end])
        {
            TimeBase::Offset(offset) => Ok(written - offset),
            TimeBase::Zone(zone) => in_zone(zone),
            TimeBase::Local => {
                let missing = || {
                    let error = column.invalid(
                        row,
                        "a maintenance period in local time needs an airport with a time zone",
                    );
                    error.with_hint(
                        "Name the airport, select its column as Airport, \
                         or write UTC times and add \"(UTC)\" to the headings.",
                    )
                };
                let airport = self
                    .airports
                    .get(row)?
                    .and_then(|it| self.zones.get(*it))
                    .ok_or_else(missing)?;
                in_zone(&airport.zone)
            }
        }
    }
}

/// Returns whether an end without a time covers its day, and asks for that if it matters.
fn covers_last_day(
    sheet: &Sheet<'_>,
    dates: &[Parsed<'_, Moment>; 2],
    clocks: &Parsed<'_, Moment>,
) -> Result<bool> {
    let Some(field) = dates[1].field else { return Ok(false) };
    match field.choices.notation.as_deref() {
        Some(name @ (LAST_DAY | MIDNIGHT)) => return Ok(name == LAST_DAY),
        Some(name) => {
            return Err(invalid(&format!(
                "notation \"{name}\" is not one of {LAST_DAY}, {MIDNIGHT}"
            )));
        }
        None => {}
    }
    // A workbook has a time at midnight as a date.
    let is_exact = sheet.name.is_some()
        && (sheet.has(ColumnId::Id)
            || dates.iter().flat_map(|it| it.values.iter().flatten()).any(|it| it.clock.is_some()));
    let whole_day = |row: &usize| {
        let end = dates[1].valid(*row).filter(|it| it.clock.is_none())?;
        clocks.valid(*row).is_none().then_some((*row, end.date?))
    };
    let Some((row, date)) = sheet.rows.iter().find_map(whole_day).filter(|_| !is_exact) else {
        return Ok(false);
    };
    let choice = |name: &str, title: &str, end: i64| {
        let text = format!(
            "As {title}, {} ends the period on {} at 00:00",
            sheet.example(field, row),
            date_text(end)
        );
        sheet.choice_for(text, &[field], &ColumnLayout::of_notation(name))
    };
    let choices = vec![
        choice(LAST_DAY, "the last whole day", date + 1),
        choice(MIDNIGHT, "the first free day", date),
    ];
    sheet.ask_as(
        SqlState::INVALID_DATETIME_FORMAT,
        format!("the dates in {} have no time", field.name()),
        choices,
    );
    Ok(true)
}
