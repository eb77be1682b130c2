//! The airline's files of successive weeks, with the legs that they mean.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use rotabase_tests::random::SplitMix;
use rotabase_tests::ssim::{self, Record};

use super::leg::{DAY, Leg};
use super::loader;

pub(super) struct Input {
    pub(super) statement: &'static str,
    pub(super) file: String,
    /// The whole schedule after this input, without the planner's delays.
    pub(super) legs: Vec<Leg>,
}

impl Input {
    pub(super) fn ssim(file: String) -> Self {
        Self { statement: "COPY ssim FROM STDIN (REPLACE)", legs: loader::all_legs(&file), file }
    }
}

/// An airport without clock changes, and its UTC offset in minutes.
type Airport = (&'static str, i64);

const HUB: Airport = ("DEL", 330);
const SPOKES: [Airport; 4] = [("DXB", 240), ("BKK", 420), ("KTM", 345), ("BOM", 330)];
const TYPES: [&str; 2] = ["320", "321"];
const PERIOD: [&str; 2] = ["02NOV26", "29NOV26"];
const BLOCK_TIME: i64 = 170;

/// A row of a timetable.
#[derive(Clone)]
struct Series {
    number: usize,
    airports: [Airport; 2],
    /// The minutes from midnight UTC on the day of origin.
    departure: i64,
    weekdays: &'static str,
    aircraft_type: &'static str,
}

/// Returns a timetable of round trips, and a second sheet that changes some of them and adds one.
pub(super) fn sheets(random: &SplitMix) -> [Input; 2] {
    // The first trip leaves at 00:10 UTC, so the second sheet moves it to the previous UTC date.
    let departures = [10, 60, 470, 520].into_iter().enumerate();
    let mut rows: Vec<Series> =
        departures.flat_map(|(trip, departure)| round_trip(random, trip, departure)).collect();
    let first = sheet("COPY schedule FROM STDIN (TIME_MODE local)", &rows, &rows);

    let mut changed = Vec::new();
    for row in rows.iter_mut().filter(|row| row.number == 1 || random.chance(300)) {
        row.departure -= 20;
        row.aircraft_type = *random.pick(&TYPES);
        changed.push(row.clone());
    }
    let added = round_trip(random, 4, 300);
    changed.extend(added.clone());
    rows.extend(added);

    // An earlier departure can overlap a leg that the planner has delayed. The retimed leg then becomes open.
    let update = "COPY schedule FROM STDIN (TIME_MODE local, ON_CONFLICT update, ON_ERROR ignore)";
    [first, sheet(update, &changed, &rows)]
}

fn round_trip(random: &SplitMix, trip: usize, departure: i64) -> [Series; 2] {
    let spoke = *random.pick(&SPOKES);
    let outbound = Series {
        number: 2 * trip + 1,
        airports: [HUB, spoke],
        departure,
        weekdays: random.pick::<&str>(&["1234567", "1234567", "12345..", "1.3.5.7"]),
        aircraft_type: random.pick::<&str>(&TYPES),
    };
    let inbound = Series {
        number: 2 * trip + 2,
        airports: [spoke, HUB],
        departure: departure + BLOCK_TIME + random.pick(&[30, 45, 60]),
        ..outbound
    };
    [outbound, inbound]
}

fn sheet(statement: &'static str, rows: &[Series], schedule: &[Series]) -> Input {
    let mut file = "Flight,From,To,STD,STA,Period from,Period to,Days,Aircraft type\n".to_owned();
    for Series { number, airports: [from, to], departure, weekdays, aircraft_type } in rows {
        let route = [from.0, to.0].join(",");
        let times = [departure + from.1, departure + BLOCK_TIME + to.1];
        let times = times.map(|time| format!("{:02}:{:02}", time / 60, time % 60)).join(",");
        let period = PERIOD.join(",");
        writeln!(file, "RB{number},{route},{times},{period},{weekdays},{aircraft_type}").unwrap();
    }
    Input { statement, file, legs: schedule.iter().flat_map(Series::legs).collect() }
}

impl Series {
    fn legs(&self) -> impl Iterator<Item = Leg> {
        let [first, last] = PERIOD.map(loader::day);
        let operates = |day: &i64| self.weekdays.contains(&loader::weekday(*day).to_string());
        (first..=last).filter(operates).map(|day| Leg {
            flight: format!("RB{}", self.number),
            times: [0, BLOCK_TIME].map(|elapsed| day * DAY + self.departure + elapsed),
            airports: self.airports.map(|(code, _)| code.to_owned()),
            aircraft_type: self.aircraft_type.to_owned(),
        })
    }
}

/// Returns an SSIM file with eight weeks of round trips from Frankfurt. Each week has its own records.
pub(super) fn winter(random: &SplitMix) -> String {
    let date = |day: u32| ssim::date(if day > 30 { (2026, 12, day - 30) } else { (2026, 11, day) });
    let weeks: Vec<[String; 2]> =
        (0..8).map(|week| [2 + 7 * week, 8 + 7 * week].map(date)).collect();

    let mut records = Vec::new();
    for (trip, hour) in (0..).zip([6, 7, 8, 10, 11, 12, 14, 15, 18]) {
        let spoke = *random.pick(&["MUC", "VIE", "FCO", "MAD"]);
        let weekdays = *random.pick(&["1234567", "12345  ", "1 3 5 7"]);
        let back = 60 * hour + random.pick(&[120, 135]);
        for (flight, airports, departure) in
            [(2 * trip + 1, ("FRA", spoke), 60 * hour), (2 * trip + 2, (spoke, "FRA"), back)]
        {
            for (variation, [from, to]) in (1..).zip(&weeks) {
                let daily = Record::daily(flight, (from, to), (departure, departure + 90));
                records.push(Record { variation, airports, period: (from, to, weekdays), ..daily });
            }
        }
    }
    ssim::file("RB", &weeks[0][0], &weeks[7][1], &records)
}

/// The change to all records of one flight in next week's file.
#[derive(Clone, Copy)]
enum Revision {
    Cancel,
    Retime,
    Retype,
    RetimeAndRetype,
}

/// Returns an SSIM file, and a second one that revises some of its flights.
pub(super) fn seasons(random: &SplitMix, file: &str) -> [Input; 2] {
    [file.to_owned(), revised(random, file, 0)].map(Input::ssim)
}

/// Revises some flights of an SSIM file, in the records that start after a day.
pub(super) fn revised(random: &SplitMix, file: &str, today: i64) -> String {
    use Revision::*;
    let records: Vec<&str> = file.lines().filter(|record| record.starts_with('3')).collect();
    let revisions: BTreeMap<String, Revision> = [Cancel, Retime, Retime, Retype, RetimeAndRetype]
        .map(|revision| (loader::flight(records[random.index(records.len())]), revision))
        .into();

    let mut next = String::new();
    let mut revision = None;
    for record in file.lines() {
        if record.starts_with('3') {
            let is_future = loader::day(&record[14..21]) > today;
            revision = revisions.get(&loader::flight(record)).filter(|_| is_future);
        }
        let record = match (&record[..1], revision) {
            ("3" | "4", Some(Cancel)) => continue,
            ("3", Some(Retime)) => retimed(record),
            ("3", Some(Retype)) => retyped(record),
            ("3", Some(RetimeAndRetype)) => retyped(&retimed(record)),
            _ => record.to_owned(),
        };
        writeln!(next, "{record}").unwrap();
    }
    next
}

/// Adds up to 20 minutes to each time of a record, without changing its date.
fn retimed(record: &str) -> String {
    let mut retimed = record.to_owned();
    for start in [40, 44, 58, 62] {
        let time = (loader::minutes(record, start) + 20).min(DAY - 1);
        retimed.replace_range(start - 1..start + 3, &format!("{:02}{:02}", time / 60, time % 60));
    }
    retimed
}

fn retyped(record: &str) -> String {
    format!("{}320{}", &record[..72], &record[75..])
}
