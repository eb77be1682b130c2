//! A model of a partner's SSIM loader, which shares no code with the product.
//!
//! A file replaces the periods of its carrier records. The loader also clears a flight's period whenever that flight
//! reappears after other records, so it keeps only the last of several groups.

use std::ops::RangeInclusive;

use super::leg::{DAY, Leg};

/// The fields that `legs` lacks: passenger times, terminals, the onward flight and the seats.
const DETAIL_BYTES: [RangeInclusive<usize>; 6] =
    [40..=43, 53..=54, 62..=65, 71..=72, 138..=146, 173..=192];

pub(super) struct LoadedLeg {
    pub(super) leg: Leg,
    /// The flight's date in the file's time mode, in days since 1970.
    date: i64,
    pub(super) details: [String; 6],
    pub(super) offsets: [String; 2],
}

/// The schedule of one carrier.
#[derive(Default)]
pub(super) struct Loader {
    pub(super) loaded: Vec<LoadedLeg>,
}

impl Loader {
    pub(super) fn with_file(file: &str) -> Self {
        let mut loader = Self::default();
        loader.load(file);
        loader
    }

    pub(super) fn load(&mut self, file: &str) {
        for period in file.lines().filter(|record| record.starts_with('2')).map(period) {
            self.loaded.retain(|it| !period.contains(&it.date));
        }

        let records: Vec<&str> = file.lines().filter(|it| it.starts_with(['2', '3'])).collect();
        for section in records.chunk_by(|_, next| next.starts_with('3')) {
            let (period, is_local) = (period(section[0]), section[0].starts_with("2L"));
            for group in section[1..].chunk_by(|record, next| flight(record) == flight(next)) {
                let flight = flight(group[0]);
                self.loaded.retain(|it| it.leg.flight != flight || !period.contains(&it.date));
                self.loaded.extend(group.iter().flat_map(|record| expand(record, is_local)));
            }
        }
    }

    pub(super) fn legs(&self) -> impl Iterator<Item = &Leg> {
        self.loaded.iter().map(|it| &it.leg)
    }
}

/// Returns the legs of a file without clearing any, because an airline's own file can interleave its flights.
pub(super) fn all_legs(file: &str) -> Vec<Leg> {
    let is_local = file.lines().any(|record| record.starts_with("2L"));
    let records = file.lines().filter(|record| record.starts_with('3'));
    records.flat_map(|record| expand(record, is_local)).map(|it| it.leg).collect()
}

/// Returns the dated legs of a flight leg record. No leg of the job lasts a whole day.
fn expand(record: &str, is_local: bool) -> impl Iterator<Item = LoadedLeg> {
    let [departure, arrival] = [(44, 48), (58, 66)].map(|(time, offset)| {
        let sign = if field(record, offset..=offset) == "-" { -1 } else { 1 };
        let offset = if is_local { sign * minutes(record, offset + 1) } else { 0 };
        minutes(record, time) - offset
    });
    let arrival = departure + (arrival - departure).rem_euclid(DAY);
    let days_after_origin = match field(record, 193..=193) {
        "" => 0,
        "A" => -1,
        days => days.parse().unwrap(),
    };

    operating_days(record).map(move |day| LoadedLeg {
        leg: Leg {
            flight: flight(record),
            times: [day * DAY + departure, day * DAY + arrival],
            airports: [37..=39, 55..=57].map(|bytes| field(record, bytes).to_owned()),
            aircraft_type: field(record, 73..=75).to_owned(),
        },
        date: day - days_after_origin,
        offsets: [48..=52, 66..=70].map(|bytes| field(record, bytes).to_owned()),
        details: DETAIL_BYTES.map(|bytes| field(record, bytes).to_owned()),
    })
}

/// Returns the departure dates of a record. Unlike Rotabase, this loader counts fortnights in calendar weeks.
fn operating_days(record: &str) -> impl Iterator<Item = i64> {
    let period = period(record);
    let first_monday = period.start() + 1 - weekday(*period.start());
    period.filter(move |day| {
        let is_skipped = field(record, 36..=36) == "2" && (day - first_monday) / 7 % 2 == 1;
        !is_skipped && field(record, 29..=35).contains(&weekday(*day).to_string())
    })
}

/// Returns 1 for a Monday, and 7 for a Sunday.
pub(super) fn weekday(day: i64) -> i64 {
    (day + 3) % 7 + 1
}

pub(super) fn flight(record: &str) -> String {
    let number = field(record, 6..=9).trim_start_matches('0');
    format!("{}{number}{}", field(record, 3..=5), field(record, 2..=2))
}

/// Returns the period of a carrier record or a flight leg record.
fn period(record: &str) -> RangeInclusive<i64> {
    day(field(record, 15..=21))..=day(field(record, 22..=28))
}

/// Converts a date such as `02NOV26` to days since 1970.
pub(super) fn day(date: &str) -> i64 {
    const DAYS_BEFORE_MONTH: [i64; 12] = [0, 31, 59, 90, 120, 151, 181, 212, 243, 273, 304, 334];
    let month = "JANFEBMARAPRMAYJUNJULAUGSEPOCTNOVDEC".find(&date[2..5]).unwrap() / 3;
    let [day, year] = [&date[..2], &date[5..]].map(|digits| digits.parse::<i64>().unwrap());

    let years = year + 30;
    let leap_days = (years + 1 + i64::from(month >= 2)) / 4;
    years * 365 + leap_days + DAYS_BEFORE_MONTH[month] + day - 1
}

/// Reads the time `HHMM` that starts at a byte.
pub(super) fn minutes(record: &str, start: usize) -> i64 {
    let time: i64 = field(record, start..=start + 3).parse().unwrap();
    time / 100 * 60 + time % 100
}

/// Returns a field without its blanks. Bytes count from 1, as in the standard.
fn field(record: &str, bytes: RangeInclusive<usize>) -> &str {
    record[bytes.start() - 1..*bytes.end()].trim()
}
