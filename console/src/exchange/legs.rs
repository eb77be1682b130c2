//! Derives the dates and times of legs from a row of legs or of a timetable. Times are microseconds since 2000-01-01.

use std::collections::BTreeMap;

use jiff::tz::TimeZone;
use rotabase_database::ssim::PERIOD_DAYS_MAX;
use rotabase_queries::error::Result;
use rotabase_queries::types::datetime::{DAY, HOUR, MINUTE, zone};

use super::assignments::Assignments;
use super::bad_file;
use super::findings::{Findings, quoted};
use super::rows::{Cells, Context, Values};
use super::tables::{TimeMode, WEEKDAY_COLUMNS, folded};
use super::times::Moment;
use super::values::{days_of_operation, whole_number};

/// The longest block time that causes no warning if the day of the arrival is inferred.
const INFERRED_BLOCK_TIME_MAX: i64 = 18 * HOUR;

/// The longest stop of a through flight.
const STOP_MAX: i64 = 6 * HOUR;

/// The greatest distance between a row's date and its departure that causes no warning.
const DATE_DISTANCE_MAX: i64 = 2 * DAY;

const DATE: &str = "day_of_origin";

/// The columns of the airport, the time, the UTC offset and the day offset at each end of a leg.
const DEPARTURE: [&str; 4] =
    ["departure_airport", "departure_time", "departure_utc_offset", "departure_day_offset"];
const ARRIVAL: [&str; 4] =
    ["arrival_airport", "arrival_time", "arrival_utc_offset", "arrival_day_offset"];

/// The information that completes the legs of a sheet.
#[derive(Default)]
pub(super) struct LegReader {
    /// The time zones, by airport.
    pub(super) zones: BTreeMap<String, TimeZone>,
    /// The time mode of the headings that specify none, if the user has selected one.
    pub(super) time_mode: Option<TimeMode>,
    pub(super) assignments: Assignments,
    /// The legs of each flight's previous row, ordered by arrival.
    pub(super) previous: BTreeMap<Vec<u8>, Vec<FlightSoFar>>,
}

/// A flight on one day, up to the arrival of one of its legs.
#[derive(Clone)]
pub(super) struct FlightSoFar {
    origin: i64,
    legs: u32,
    first_airport: String,
    last_airport: String,
    arrival: i64,
}

/// Returns the leg of the previous row that a departure continues as a through flight.
fn continued<'f>(
    previous: &'f [FlightSoFar],
    airport: &str,
    departure: i64,
) -> Option<&'f FlightSoFar> {
    let before = previous[..previous.partition_point(|it| it.arrival <= departure)].last();
    before.filter(|it| {
        it.last_airport == airport
            && it.first_airport != airport
            && departure - it.arrival <= STOP_MAX
    })
}

/// The departure or the arrival of a row.
struct End {
    columns: [&'static str; 4],
    airport: String,
    zone: Option<TimeZone>,
    is_local: bool,
    moment: Moment,
    /// The UTC offset in the row.
    offset: Option<i64>,
}

fn midnight(time: i64) -> i64 {
    time - time.rem_euclid(DAY)
}

/// Consumes a whole number within `limit` of zero.
fn number(cells: &Cells<'_>, name: &str, limit: i64) -> Result<Option<i64>> {
    let parse = |text: &str| {
        let number = whole_number(text).parse().ok().filter(|it| (-limit..=limit).contains(it));
        number.ok_or_else(|| {
            cells.invalid(name, &format!("{} is not a whole number up to {limit}", quoted(text)))
        })
    };
    cells.text(name).map(parse).transpose()
}

/// Splits the time mode off a time such as `08:05Z` or `0805 LT`.
fn split_time_mode(text: &str) -> (&str, Option<TimeMode>) {
    let bare = text.trim_end_matches(|it: char| it.is_ascii_alphabetic());
    match text[bare.len()..].to_ascii_uppercase().as_str() {
        "Z" | "UTC" => (bare.trim_end(), Some(TimeMode::Utc)),
        "L" | "LT" => (bare.trim_end(), Some(TimeMode::Local)),
        _ => (text, None),
    }
}

impl End {
    fn read(context: &mut Context, cells: &Cells<'_>, columns: [&'static str; 4]) -> Result<Self> {
        let [airport, time, offset, days] = columns;
        let (airport, text) = (cells.required(airport)?.to_uppercase(), cells.required(time)?);
        let (bare, own_mode) = split_time_mode(text);
        let mut moment = context.times.moment(bare).map_err(|cause| cells.invalid(time, &cause))?;
        let mode =
            own_mode.or(cells.heading(time).and_then(|it| it.time_mode)).or(context.legs.time_mode);
        if let Moment::Clock(clock, own) = &mut moment {
            *own = match (*own, number(cells, days, 9)?) {
                (Some(own), Some(other)) if own != other => {
                    return Err(cells.invalid(time, "the day contradicts the day offset"));
                }
                (own, other) => own.or(other),
            };
            if let Some(heading) = cells.heading(time).filter(|_| mode.is_none()) {
                context
                    .findings
                    .interpreted
                    .add(format!("The times under {} were read as UTC.", quoted(&heading.text)));
            }
            if context.times.has_guessed {
                let read = format!("{:02}:{:02}", *clock / HOUR, *clock % HOUR / MINUTE);
                context.findings.interpreted.add(format!(
                    "{}: {} was read as {read}",
                    cells.place(time),
                    quoted(text)
                ));
            }
        } else if context.times.has_guessed {
            context.findings.interpreted.add(format!(
                "{}: {} was rounded to the minute",
                cells.place(time),
                quoted(text)
            ));
        }
        Ok(Self {
            columns,
            zone: context.legs.zones.get(&airport).cloned(),
            airport,
            is_local: mode == Some(TimeMode::Local) && !matches!(moment, Moment::Instant(_)),
            moment,
            offset: number(cells, offset, 24 * 60)?.map(|minutes| minutes * MINUTE),
        })
    }

    /// Returns the airport's local time at a time in UTC. Without a time zone, it uses the row's offset.
    fn local(&self, time: i64) -> i64 {
        self.zone
            .as_ref()
            .map_or(time + self.offset.unwrap_or(0), |zone| zone::to_local(zone, time))
    }

    /// Converts a time in the column's time mode to UTC. The row's offset selects among the two meanings that a local
    /// time has when clocks go back.
    fn utc(&self, written: i64) -> i64 {
        let by_offset = written - self.offset.unwrap_or(0);
        match &self.zone {
            _ if !self.is_local => written,
            Some(zone) if self.offset.is_none() || self.local(by_offset) != written => {
                zone::to_utc(zone, written)
            }
            _ => by_offset,
        }
    }

    /// Returns the time that the cell denotes, in the column's time mode. A time of day counts from `date`.
    fn written(&self, date: i64) -> i64 {
        match self.moment {
            Moment::Clock(clock, days) => date + days.unwrap_or(0) * DAY + clock,
            Moment::Dated(time) | Moment::Instant(time) => time,
        }
    }

    /// Warns if a clock change skips or repeats the time `written`, and corrects an offset that contradicts the zone.
    fn check(
        &self,
        written: i64,
        cells: &Cells<'_>,
        findings: &mut Findings,
        leg: &mut Values<'_>,
    ) {
        let [_, time_column, offset_column, _] = self.columns;
        let (time, airport) = (self.utc(written), &self.airport);
        if self.zone.is_none() {
            if self.is_local && self.offset.is_none() {
                findings.missing_zones.insert(airport.clone());
            }
            return;
        }
        let mut warn = |column, text: &str| {
            findings.interpreted.add(format!("{}: {text}", cells.place(column)));
        };
        if self.is_local && self.local(time) != written {
            warn(
                time_column,
                &format!("a clock change skips this time at {airport}, so it was moved forward"),
            );
        } else if self.is_local && self.offset.is_none() && self.local(time - HOUR) == written {
            warn(
                time_column,
                &format!(
                    "a clock change repeats this time at {airport}, and the later one was taken"
                ),
            );
        }
        let offset = self.local(time) - time;
        if let Some(own) = self.offset.filter(|own| *own != offset) {
            let (own, offset) = (own / MINUTE, offset / MINUTE);
            warn(
                offset_column,
                &format!(
                    "the offset {own} contradicts the time zone of {airport}, which has {offset}"
                ),
            );
            // A stored leg in UTC keeps the offset that was filed for it.
            if self.is_local || cells.text("id").is_none() {
                leg.set(offset_column, offset.to_string());
            }
        }
    }
}

/// The times of one leg, each in the time mode of its column.
struct Timing {
    /// The day of origin, if the row states it.
    origin: Option<i64>,
    leaves: i64,
    lands: i64,
}

/// Places the ends of a row on one of its dates.
fn timing(
    [departure, arrival]: [&End; 2],
    date: Option<i64>,
    cells: &Cells<'_>,
    findings: &mut Findings,
) -> Result<Timing> {
    let heading = cells.heading(DATE);
    let date_mode = heading.and_then(|it| it.time_mode);
    // Under other headings, the date beside a time of day is the date of that time.
    let is_origin = heading.is_some_and(|it| folded(&it.text) == folded(DATE));
    let mut leaves = departure.written(date.unwrap_or(0));
    let (utc_date, local_date) =
        (midnight(departure.utc(leaves)), midnight(departure.local(departure.utc(leaves))));
    let (origin, first_day) = match (departure.moment, date) {
        (Moment::Clock(..), None) => {
            return Err(
                cells.invalid(DEPARTURE[1], "the time has no date, and there is no column Date")
            );
        }
        (Moment::Clock(_, Some(_)), Some(date)) => (Some(date), date),
        (Moment::Clock(..), Some(date)) => {
            leaves += match date_mode {
                Some(TimeMode::Utc) => date - utc_date,
                _ if is_origin || date_mode.is_some() => date - local_date,
                _ => 0,
            };
            (Some(date).filter(|_| is_origin), midnight(leaves))
        }
        (_, date) => (date, midnight(leaves)),
    };
    let mut warn =
        |column, text: &str| findings.interpreted.add(format!("{}: {text}", cells.place(column)));
    if !matches!(departure.moment, Moment::Clock(..))
        && date.is_some_and(|date| (date - local_date).abs() > DATE_DISTANCE_MAX)
    {
        warn(DATE, "the day of origin is far from the departure");
    }
    let mut lands = arrival.written(first_day);
    let block_time = |lands| arrival.utc(lands) - departure.utc(leaves);
    if matches!(arrival.moment, Moment::Clock(_, None)) {
        let mut candidates = (-1..=2).map(|days| arrival.written(midnight(leaves) + days * DAY));
        lands = candidates.find(|lands| block_time(*lands) >= 0).unwrap_or(lands);
        if block_time(lands) > INFERRED_BLOCK_TIME_MAX {
            warn(
                ARRIVAL[1],
                &format!(
                    "the arrival was read as more than {} hours after the departure",
                    INFERRED_BLOCK_TIME_MAX / HOUR
                ),
            );
        }
    } else if cells.text(ARRIVAL[3]).is_some() && !(0..=DAY).contains(&block_time(lands)) {
        return Err(cells.invalid(
            ARRIVAL[3],
            "with this day offset, the leg does not arrive within a day of its departure",
        ));
    }
    Ok(Timing { origin, leaves, lands })
}

/// Returns the legs of a row, each with the `common` values.
pub(super) fn dated<'c>(
    context: &mut Context,
    cells: &Cells<'_>,
    common: &Values<'c>,
) -> Result<Vec<Values<'c>>> {
    let dates = match cells.heading(DATE) {
        Some(_) => vec![Some(context.date(cells, DATE, cells.required(DATE)?)?)],
        None if cells.heading("period_from").is_some() => {
            period(context, cells)?.into_iter().map(Some).collect()
        }
        None => vec![None],
    };
    let (departure, arrival) =
        (End::read(context, cells, DEPARTURE)?, End::read(context, cells, ARRIVAL)?);
    let flight = ["carrier", "flight_number", "suffix"].map(|it| common.get(it)).join(&b' ');
    let previous = context.legs.previous.remove(&flight).unwrap_or_default();
    let (mut legs, mut routings) =
        (Vec::with_capacity(dates.len()), Vec::with_capacity(dates.len()));
    for date in dates {
        let Timing { origin, leaves, lands } =
            timing([&departure, &arrival], date, cells, &mut context.findings)?;
        let mut leg = common.clone();
        for (end, written) in [(&departure, leaves), (&arrival, lands)] {
            end.check(written, cells, &mut context.findings, &mut leg);
            leg.set(end.columns[1], context.times.time_text(end.utc(written)));
        }
        let leaves = departure.utc(leaves);
        let before = continued(&previous, &departure.airport, leaves)
            .filter(|it| origin.is_none_or(|own| own == it.origin));
        let so_far = FlightSoFar {
            origin: origin
                .or(before.map(|it| it.origin))
                .unwrap_or_else(|| midnight(departure.local(leaves))),
            legs: before.map_or(1, |it| it.legs + 1),
            first_airport: before.map_or(&departure.airport, |it| &it.first_airport).clone(),
            last_airport: arrival.airport.clone(),
            arrival: arrival.utc(lands),
        };
        leg.set(DATE, context.times.date_text(so_far.origin));
        if before.is_some() && cells.heading("leg_sequence").is_none() {
            leg.set("leg_sequence", so_far.legs.to_string());
        }
        if let Some(rotation) = context.legs.assignments.rotation(cells, leaves)? {
            leg.set("rotation_id", rotation);
        }
        legs.push(leg);
        routings.push(so_far);
    }
    context.legs.previous.insert(flight, routings);
    Ok(legs)
}

/// Returns the dates of a timetable's row.
fn period(context: &mut Context, cells: &Cells<'_>) -> Result<Vec<i64>> {
    const FROM: &str = "period_from";
    const TO: &str = "period_to";
    let first = cells.required(FROM)?;
    let (first, last) = if cells.heading(TO).is_some() {
        (context.date(cells, FROM, first)?, context.date(cells, TO, cells.required(TO)?)?)
    } else {
        let halves = [" - ", "–", " to ", "-"]
            .iter()
            .find_map(|it| first.split_once(it).filter(|(_, last)| !last.contains(it)));
        let (first, last) = halves.unwrap_or((first, first));
        (context.date(cells, FROM, first.trim())?, context.date(cells, FROM, last.trim())?)
    };
    let days = weekdays(cells)?;
    let weeks = number(cells, "frequency_rate", 52)?.unwrap_or(1);
    if context.times.undecided.is_some() && context.times.day_first.is_none() {
        // The period may be misread, and another pass follows.
        return Ok(Vec::new());
    }
    let length = (last - first) / DAY;
    if !(0..i64::from(PERIOD_DAYS_MAX)).contains(&length) || weeks < 1 {
        return Err(cells.invalid(
            FROM,
            &format!("the period must run forward for less than {PERIOD_DAYS_MAX} days"),
        ));
    }
    // 1 January 2000 is a Saturday.
    let operates = |later: &i64| {
        days >> (first / DAY + later + 5).rem_euclid(7) & 1 == 1 && later / 7 % weeks == 0
    };
    let dates: Vec<i64> = (0..=length).filter(operates).map(|later| first + later * DAY).collect();
    if dates.is_empty() {
        return Err(cells.invalid(FROM, "none of the days of operation occurs in the period"));
    }
    Ok(dates)
}

/// Returns the days of operation, from one column or from one for each weekday.
fn weekdays(cells: &Cells<'_>) -> Result<u8> {
    const DAYS: &str = "days_of_operation";
    if cells.heading(DAYS).is_some() {
        let text = cells.required(DAYS)?;
        return days_of_operation(text).map_err(|cause| cells.invalid(DAYS, &cause));
    }
    if WEEKDAY_COLUMNS.iter().all(|it| cells.heading(it.name).is_none()) {
        return Err(bad_file("a timetable needs the column Days")
            .with_hint("Add the heading, or select the column for an existing one."));
    }
    let mut days = 0;
    for (day, column) in WEEKDAY_COLUMNS.iter().enumerate() {
        let mark = cells.text(column.name).unwrap_or_default().to_lowercase();
        match whole_number(&mark) {
            "" | "-" | "." | "0" | "n" | "no" | "false" => {}
            mark if mark.chars().count() == 1 || matches!(mark, "yes" | "true") => days |= 1 << day,
            mark => {
                return Err(cells.invalid(
                    column.name,
                    &format!("{} is neither a mark such as X nor empty", quoted(mark)),
                ));
            }
        }
    }
    Ok(days)
}
