//! Places the departure and the arrival of a row on one of its dates, in UTC.

use std::cell::Cell;
use std::collections::BTreeSet;

use jiff::tz::TimeZone;
use rotabase_engine::schedule::AirportCode;
use rotabase_ssim::needs_arrival_day;
use rotabase_values::datetime::{DAY, MINUTE, SECOND, zone};
use rotabase_values::error::{Remedy, Result, bail, error};

use super::{cell_dates, fitting_mode, weekdays};
use crate::cells::offsets::OFFSETS;
use crate::cells::{
    BLOCK_TIMES, CellKind, Moment, Stage, TIMES, TimeBase, UTC, clock_text, codes, date, folded,
    whole_number,
};
use crate::columns::{AirportZone, Parsed, Sheet, Zones, to_utc};
use crate::headings::{Field, Role, names, own_base};
use crate::options::layout::{ClockChange, ColumnLayout, IGNORED};
use crate::rows::plain::AIRPORT;
use crate::rows::{Known, Value};
use crate::tables::{ColumnId, WEEKDAY_COLUMNS};

/// An airport of a row, with the means to find its local time.
#[derive(Clone, Copy)]
pub(super) struct Place<'z> {
    pub(super) airport: AirportCode,
    zone: Option<&'z AirportZone>,
    /// The UTC offset in the row.
    offset: Option<i64>,
    clock_change: Option<ClockChange>,
}

impl Place<'_> {
    fn offset_at(&self, time: i64) -> Option<i64> {
        match self.zone.filter(|it| it.is_binding || self.offset.is_none()) {
            Some(own) => Some(zone::offset_at(&own.zone, time) * SECOND),
            None => self.offset,
        }
    }

    pub(super) fn has_zone(&self) -> bool {
        self.zone.is_some() || self.offset.is_some()
    }

    /// Converts a time in UTC to a clock.
    pub(super) fn shown(&self, base: &TimeBase, time: i64) -> i64 {
        match base {
            TimeBase::Local => time + self.offset_at(time).unwrap_or(0),
            TimeBase::Offset(offset) => time + offset,
            TimeBase::Zone(zone) => zone::to_local(zone, time),
        }
    }

    /// Returns the time zone that converts a time in a clock, unless an offset does. The row's offset selects among the two
    /// meanings that a local time has when clocks go back.
    fn zone_for<'b>(&'b self, base: &'b TimeBase, written: i64) -> Option<&'b TimeZone> {
        let is_by_offset = |offset| self.shown(base, written - offset) == written;
        match base {
            TimeBase::Offset(_) => None,
            TimeBase::Zone(zone) => Some(zone),
            TimeBase::Local => {
                self.zone.filter(|_| !self.offset.is_some_and(is_by_offset)).map(|it| &it.zone)
            }
        }
    }

    /// Converts a time in a clock to UTC.
    fn utc(&self, base: &TimeBase, written: i64) -> i64 {
        match (self.zone_for(base, written), base) {
            (Some(zone), _) => to_utc(zone, written, self.clock_change),
            (None, TimeBase::Offset(offset)) => written - offset,
            (None, _) => written - self.offset.unwrap_or(0),
        }
    }
}

/// The cells of one row that give its times.
pub(super) struct RowTimes<'r> {
    pub(super) places: [Place<'r>; 2],
    /// The departure and the arrival, each with its day offset and its clock.
    departure: (Moment, &'r TimeBase),
    arrival: Option<(Moment, &'r TimeBase)>,
}

impl RowTimes<'_> {
    /// Lets the row's UTC offsets overrule the time zones.
    pub(super) fn keep_offsets(&mut self) {
        for place in self.places.iter_mut().filter(|it| it.offset.is_some()) {
            place.zone = None;
        }
    }

    pub(super) fn base(&self, end: usize) -> &TimeBase {
        self.arrival.as_ref().filter(|_| end == 1).unwrap_or(&self.departure).1
    }

    pub(super) fn has_own_date(&self) -> bool {
        self.departure.0.date.is_some()
    }

    /// Returns whether the departure is a time of day, which the row's date completes.
    pub(super) fn is_bare(&self) -> bool {
        self.departure.0.date.is_none() && self.departure.0.days.is_none()
    }
}

/// The times of one leg.
pub(super) struct Timing {
    /// The departure and the arrival in UTC.
    pub(super) times: [i64; 2],
    pub(super) offsets: [Value<i32>; 2],
    /// The day of origin, if the row states it.
    pub(super) origin: Option<i64>,
    /// The local date of the departure.
    pub(super) local_date: i64,
}

/// The columns of a sheet that give its airports and times.
pub(super) struct TimeColumns<'s> {
    sheet: &'s Sheet<'s>,
    airports: [Parsed<'s, AirportCode>; 2],
    routes: Parsed<'s, [AirportCode; 2]>,
    pub(super) times: [Parsed<'s, Moment>; 2],
    /// The clocks of the times, unless the user must still answer.
    bases: [Option<TimeBase>; 2],
    pub(super) block_times: Parsed<'s, i64>,
    days: [Parsed<'s, i64>; 2],
    arrival_dates: Parsed<'s, i64>,
    offsets: [Parsed<'s, i64>; 2],
    pub(super) zones: Zones,
    /// The clock of the row's date, if it need not be that of the departure.
    pub(super) date_base: Option<TimeBase>,
    /// The column whose layout selects that clock.
    dated: Option<&'s Field<'s>>,
    /// The clock of the weekdays, if their heading names another one than that of the period.
    weekday_base: Option<TimeBase>,
    /// Whether the row's date is the day of origin.
    pub(super) is_origin: bool,
    has_ids: bool,
    is_export: bool,
    /// The ends whose UTC offsets have contradicted a time zone.
    is_contradicted: [Cell<bool>; 2],
}

impl<'s> TimeColumns<'s> {
    pub(super) fn read(sheet: &'s Sheet<'s>, known: &Known) -> Result<Self> {
        let airports = [ColumnId::DepartureAirport, ColumnId::ArrivalAirport]
            .map(|id| sheet.parse(id, AIRPORT, codes::airport));
        let routes = sheet.parse(
            ColumnId::Route,
            "a route between two airports, such as FRA-MUC",
            codes::route,
        );
        let codes = airports
            .iter()
            .flat_map(|it| it.values.iter().flatten())
            .chain(routes.values.iter().flatten().flatten());
        let zones = Zones::new(sheet, codes.copied(), &known.zones)?;
        let mut times =
            sheet.parse_together([ColumnId::DepartureTime, ColumnId::ArrivalTime], &TIMES)?;
        cell_dates::remove(sheet, &mut times);
        let airport = |row, end: usize| {
            airports[end].valid(row).copied().or_else(|| Some(routes.valid(row)?[end]))
        };
        let zone_at = |row, end| Some(&zones.get(airport(row, end)?)?.zone);
        let zones_in = |row| Some([zone_at(row, 0)?, zone_at(row, 1)?]);
        let fitting = || fitting_mode::find(sheet, &times, zones_in);
        let bases =
            sheet.time_bases(times.each_ref(), &|row| zones.name(airport(row, 0)?), &fitting)?;
        // Beside an arrival, the block times are only checked, in any notation.
        let [block_times] = if sheet.has(ColumnId::ArrivalTime) {
            [Parsed::absent(sheet)]
        } else {
            sheet.parse_together([ColumnId::BlockTime], &BLOCK_TIMES)?
        };
        let day_offset =
            |text: &str| whole_number(text).parse::<i64>().ok().filter(|it| it.abs() <= 9);
        let sources =
            [ColumnId::DayOfOrigin, ColumnId::PeriodFrom, ColumnId::Day, ColumnId::DaysOfOperation];
        let dated = sources.into_iter().chain(WEEKDAY_COLUMNS).find_map(|id| sheet.field(id));
        let is_origin =
            dated.is_some_and(|it| folded(it.heading) == folded(ColumnId::DayOfOrigin.name()));
        let of_dates = dated.map(own_base).transpose()?.flatten();
        let of_dates = of_dates.or(is_origin.then_some(TimeBase::Local));
        let of_days = weekdays::own_base(sheet)?;
        check_times(sheet, &times);
        Ok(Self {
            sheet,
            airports,
            routes,
            times,
            bases,
            block_times,
            days: [ColumnId::DepartureDayOffset, ColumnId::ArrivalDayOffset]
                .map(|id| sheet.parse(id, "a whole number of days up to 9", day_offset)),
            arrival_dates: sheet.parse(
                ColumnId::ArrivalDate,
                "a date such as 2026-11-23",
                |text| date(text, &sheet.calendar),
            ),
            offsets: sheet.parse_together(
                [ColumnId::DepartureUtcOffset, ColumnId::ArrivalUtcOffset],
                &OFFSETS,
            )?,
            zones,
            dated,
            weekday_base: of_days
                .clone()
                .filter(|it| of_dates.as_ref().is_some_and(|own| own != it)),
            date_base: of_dates.or(of_days),
            is_origin,
            has_ids: sheet.has(ColumnId::Id),
            is_export: sheet.is_export(),
            is_contradicted: Default::default(),
        })
    }

    fn place(&self, row: usize, end: usize) -> Result<Place<'_>> {
        let airport = match self.airports[end].field {
            Some(_) => *self.airports[end].required(row)?,
            None => self.routes.required(row)?[end],
        };
        let offset = self.offsets[end].get(row)?.copied();
        // The layout confirms the offsets by naming their column.
        let is_confirmed = self.offsets[end].field.is_some_and(|it| it.choices.column.is_some());
        let zone =
            self.zones.get(airport).filter(|_| offset.is_none() || !is_confirmed || self.is_export);
        Ok(Place { airport, zone, offset, clock_change: self.sheet.layout.clock_change })
    }

    /// Returns the column of dates or days if it names no clock, with the one that it gets and another that the sheet has.
    pub(super) fn rival_clocks(&self) -> Result<Option<(&'s Field<'s>, [TimeBase; 2])>> {
        let Some((dated, used)) = self.dated.zip(self.bases[0].clone()) else { return Ok(None) };
        let mut clocks = vec![used.clone()];
        for field in &self.sheet.fields {
            if matches!(field.role, Role::Twin(it) if it.id == ColumnId::DepartureTime)
                && field.meaning.stage < Stage::Estimated
            {
                clocks.extend(own_base(field)?);
            }
        }

        // Local days beside local times have a local period, even if the sheet repeats the times in UTC.
        let is_local = self.date_base == Some(TimeBase::Local) && clocks.contains(&TimeBase::Local);
        if self.is_origin || is_local || own_base(dated)?.is_some() {
            return Ok(None);
        }
        let own = self.date_base.clone().unwrap_or(used);
        Ok(clocks.into_iter().find(|it| *it != own).map(|other| (dated, [own, other])))
    }

    /// Returns the airports without a time zone at which a row has a local time or date, or may have one.
    pub(super) fn missing_zones(&self) -> BTreeSet<AirportCode> {
        let mut missing = BTreeSet::new();
        for (row, end) in self.sheet.rows.iter().flat_map(|row| [(*row, 0), (*row, 1)]) {
            let Some(moment) = self.times[end].valid(row) else { continue };
            let is_local = moment
                .base
                .as_ref()
                .or(self.bases[end].as_ref())
                .is_none_or(|it| *it == TimeBase::Local);
            let has_local_date = end == 0
                && moment.date.is_none()
                && moment.days.is_none()
                && self.days[0].field.is_none()
                && self.date_base == Some(TimeBase::Local);
            if (is_local || has_local_date) && self.sheet.check_cells(row).is_ok() {
                missing.extend(
                    self.place(row, end).ok().filter(|it| !it.has_zone()).map(|it| it.airport),
                );
            }
        }
        missing
    }

    pub(super) fn of(&self, row: usize) -> Result<RowTimes<'_>> {
        let places = [self.place(row, 0)?, self.place(row, 1)?];
        let arrival = self.times[1].field.map(|_| self.moment(row, 1)).transpose()?;
        Ok(RowTimes { places, departure: self.moment(row, 0)?, arrival })
    }

    fn moment(&self, row: usize, end: usize) -> Result<(Moment, &TimeBase)> {
        let (column, own) = (&self.times[end], self.times[end].required(row)?);
        let mut moment = Moment { base: None, ..*own };
        let date = if end == 1 { self.arrival_dates.get(row)?.copied() } else { None };
        if date.is_some() && own.date.is_some() && date != own.date {
            return Err(column.invalid(row, "the time contradicts the arrival date"));
        }
        match (own.days, self.days[end].get(row)?) {
            _ if own.date.is_some() => {}
            // `24:00` is the end of its date, but `01:30+1` only repeats it.
            _ if date.is_some() => {
                let is_end_of_day = own.clock == Some(0)
                    && column.field.is_some_and(|it| it.value(row).text().starts_with("24"));
                (moment.date, moment.days) = (date, own.days.filter(|_| is_end_of_day));
            }
            (Some(own), Some(other)) if own != *other => {
                return Err(column.invalid(row, "the day contradicts the day offset"));
            }
            (own, other) => moment.days = own.or(other.copied()),
        }
        Ok((moment, own.base.as_ref().or(self.bases[end].as_ref()).unwrap_or(&UTC)))
    }

    /// Returns the departure on a date of its row, in its own clock.
    fn written_departure(&self, cells: &RowTimes<'_>, date: i64) -> i64 {
        let (from, (departure, base)) = (&cells.places[0], &cells.departure);
        let leaves = departure.written(date);
        let Some(date_base) = self.date_base.as_ref().filter(|_| cells.is_bare()) else {
            return leaves;
        };
        leaves + (date - from.shown(date_base, from.utc(base, leaves)).div_euclid(DAY)) * DAY
    }

    /// Converts the departure's date in the clock of its period to that in the clock of the weekdays.
    pub(super) fn date_of_weekday(&self, cells: &RowTimes<'_>, date: i64) -> i64 {
        let Some(base) = self.weekday_base.as_ref().filter(|_| cells.is_bare()) else {
            return date;
        };
        let from = &cells.places[0];
        let departs = from.utc(cells.base(0), self.written_departure(cells, date));
        from.shown(base, departs).div_euclid(DAY)
    }

    /// Places a row on a date, which is `None` if the departure has its own.
    pub(super) fn timing(
        &self,
        row: usize,
        cells: &RowTimes<'_>,
        date: Option<i64>,
    ) -> Result<Timing> {
        let ([from, to], (departure, base)) = (&cells.places, &cells.departure);
        let Some(first_day) = departure.date.or(date) else {
            return Err(self.times[0].invalid(row, "the time has no date"));
        };
        let leaves = self.written_departure(cells, first_day);
        // An arrival's day offset counts from the row's date if the departure has one too, and else from the departure.
        let first_day = if departure.days.is_some() { first_day } else { leaves.div_euclid(DAY) };
        let departs = from.utc(base, leaves);
        let (arrives, lands) = match &cells.arrival {
            Some((arrival, base)) => {
                let lands =
                    self.arrival(row, (arrival, first_day), departs, |lands| to.utc(base, lands))?;
                (to.utc(base, lands), Some((lands, *base)))
            }
            None => (departs.saturating_add(*self.block_times.required(row)?), None),
        };
        let offsets = [
            self.offset(row, 0, from, departs, Some((leaves, base))),
            self.offset(row, 1, to, arrives, lands),
        ];
        self.check_block_time(row, cells, [departs, arrives])?;
        let local_date =
            (departs + from.offset_at(departs).unwrap_or(leaves - departs)).div_euclid(DAY);
        // The date beside a later leg of a flight can be that of its first one.
        let is_earlier = departure.date.is_some()
            && date.is_some_and(|it| it < local_date.min(first_day).min(departs.div_euclid(DAY)));
        let is_stated =
            self.is_origin || is_earlier || departure.date.is_none() && departure.days.is_some();
        Ok(Timing {
            times: [departs, arrives],
            offsets,
            origin: date.filter(|_| is_stated),
            local_date,
        })
    }

    /// Fails if a leg's times in UTC are impossible, or need the day of the arrival.
    fn check_block_time(&self, row: usize, cells: &RowTimes<'_>, times: [i64; 2]) -> Result<()> {
        let (duration, has_arrival) = (times[1] - times[0], cells.arrival.is_some());
        let column =
            || if has_arrival { self.times[1].place(row) } else { self.block_times.place(row) };
        if duration <= 0 {
            bail!(BAD_COPY_FILE_FORMAT, "{}: the leg must arrive after it departs", column());
        }
        if !has_arrival && duration > DAY {
            bail!(CHECK_VIOLATION, "{}: the block time exceeds a day", column());
        }

        let offset = |end: usize| cells.places[end].offset_at(times[end]).unwrap_or(0) / MINUTE;
        if cells.arrival.as_ref().is_some_and(|(it, _)| it.date.is_none() && it.days.is_none())
            && needs_arrival_day(duration / MINUTE, [offset(0), offset(1)])
        {
            let (column, duration) = (column(), clock_text(duration));
            let error = error!(
                BAD_COPY_FILE_FORMAT,
                "{column}: the leg would take {duration} hours, and its arrival has no day"
            );
            let hint = "Correct the times, or state the day of the arrival. ON_ERROR ignore skips such rows.";
            let error = error.with_detail("An arrival on the next day is written as in 07:30+1.");
            return Err(error.with_hint(hint).with_remedy(Remedy::SkipErrors));
        }
        Ok(())
    }

    /// Returns the arrival in its own clock. Without a day, it is the first such time after the departure.
    fn arrival(
        &self,
        row: usize,
        (arrival, first_day): (&Moment, i64),
        departs: i64,
        utc: impl Fn(i64) -> i64,
    ) -> Result<i64> {
        if arrival.date.is_some() || arrival.days.is_some() {
            let lands = arrival.written(first_day);
            if arrival.date.is_none()
                && self.days[1].valid(row).is_some()
                && !(0..=DAY).contains(&(utc(lands) - departs))
            {
                return Err(self.days[1].invalid(
                    row,
                    "with this day offset, the leg does not arrive within a day of its departure",
                ));
            }
            return Ok(lands);
        }
        // Offsets change by less than a day, so the nearest days suffice.
        let near = arrival.written(departs.div_euclid(DAY));
        let near = near + (departs - utc(near)).div_euclid(DAY) * DAY;
        let lands = [near, near + DAY]
            .into_iter()
            .find(|lands| utc(*lands) >= departs)
            .unwrap_or(near + 2 * DAY);
        Ok(lands)
    }

    /// Returns the UTC offset of one end in minutes. Asks if a clock change skips or repeats the time as `written`.
    fn offset(
        &self,
        row: usize,
        end: usize,
        place: &Place<'_>,
        time: i64,
        written: Option<(i64, &TimeBase)>,
    ) -> Value<i32> {
        let is_local = matches!(written, Some((_, TimeBase::Local)));
        let by_zone = place.zone.map(|it| zone::offset_at(&it.zone, time) * SECOND);
        if let Some((written, base)) = written
            && let Some(zone) = place.zone_for(base, written)
        {
            self.sheet.check_clock_change(zone, [written, time], || self.times[end].place(row));
        }

        let is_binding = place.zone.is_some_and(|it| it.is_binding);
        // A stored leg in UTC keeps the offset that was filed for it.
        let uses_zone = is_binding && (is_local || !self.has_ids);
        // In local time, it keeps that offset until it moves.
        let keeps_filed =
            uses_zone && self.has_ids && place.offset.is_some() && place.offset != by_zone;
        if let Some((own, other)) = place.offset.zip(by_zone).filter(|(own, other)| own != other)
            && (is_binding || !self.has_ids)
            && !self.is_contradicted[end].get()
        {
            let (cell, airport) = (self.offsets[end].place(row), place.airport);
            let (own, other) = (own / MINUTE, other / MINUTE);
            let text = format!(
                "{cell}: the offset {own} contradicts the time zone of {airport}, which has {other}"
            );
            if uses_zone && is_local && !self.is_export {
                self.ask_about_offsets(text);
                self.is_contradicted.iter().for_each(|it| it.set(true));
            } else {
                let used = if uses_zone && !keeps_filed { other } else { own };
                self.sheet.state_reading(format!("In {text}. The offset {used} applies."));
                self.is_contradicted[end].set(true);
            }
        }
        let offset = if uses_zone { by_zone } else { place.offset.or(by_zone) };
        match (offset.and_then(|it| i32::try_from(it / MINUTE).ok()), self.offsets[end].field) {
            (Some(minutes), Some(_)) if !keeps_filed => Value::Stated(minutes),
            (Some(minutes), _) => Value::Derived(minutes),
            (None, Some(_)) => Value::Empty,
            (None, None) => Value::Absent,
        }
    }

    fn ask_about_offsets(&self, text: String) {
        let fields: Vec<_> = self.offsets.iter().filter_map(|it| it.field).collect();
        let ignoring = "Ignore the offsets, and read the times in the airports' time zones";
        let choices = vec![
            self.sheet.choice_to_confirm("Read the times with the file's offsets", &fields),
            self.sheet.choice_for(ignoring, &fields, &ColumnLayout::named(IGNORED)),
        ];
        self.sheet.ask(text, choices);
    }
}

/// Asks before it takes actual times for the schedule, and states that hidden days are ignored.
fn check_times(sheet: &Sheet<'_>, times: &[Parsed<'_, Moment>; 2]) {
    let is_actual =
        |it: &&Field<'_>| it.meaning.stage == Stage::Actual && it.choices.column.is_none();
    let actual: Vec<_> = times.iter().filter_map(|it| it.field).filter(is_actual).collect();
    if !actual.is_empty() {
        let text = format!(
            "the sheet has no scheduled times, but only the actual ones in {}",
            names(&actual)
        );
        sheet.ask(
            text,
            vec![sheet.choice_to_confirm("Store the actual times as the schedule", &actual)],
        );
    }

    if let Some(field) = times[0].field
        && let Some(value) = field.texts().find(|it| it.cell.kind == CellKind::HiddenDays)
    {
        let place = sheet.place(field, value.row);
        sheet.state_reading(format!(
            "The whole days that a format hides are ignored, as in {place}."
        ));
    }
}
