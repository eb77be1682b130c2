//! A random schedule, written in random notations, is read as that schedule or raises a question. It never becomes another
//! schedule, and the order of its rows and columns has no effect.

use std::collections::BTreeMap;

use jiff::civil::{Date, DateTime, date};
use jiff::{Timestamp, ToSpan as _};
use proptest::prelude::*;
use proptest::sample::select;
use proptest::test_runner::{Config, RngAlgorithm, TestRng, TestRunner};
use rotabase_sheets::tables::ColumnId;
use rotabase_sheets::{Format, Input, Options, Report, Stored, Value};
use rotabase_values::Datum;
use rotabase_values::datetime::zone;

const CASES: u32 = 600;

/// The IATA code, the ICAO code, the city and the time zone.
type Airport = [&'static str; 4];

const AIRPORTS: [Airport; 5] = [
    ["FRA", "EDDF", "Frankfurt", "Europe/Berlin"],
    ["LHR", "EGLL", "London", "Europe/London"],
    ["JFK", "KJFK", "New York", "America/New_York"],
    ["DEL", "VIDP", "Delhi", "Asia/Kolkata"],
    ["SYD", "YSSY", "Sydney", "Australia/Sydney"],
];

const DATES: [&str; 7] =
    ["%Y-%m-%d", "%d.%m.%Y", "%m/%d/%Y", "%d/%m/%y", "%d%b%y", "%-d %B %Y", "%Y%m%d"];

/// The first day. No airport changes its clocks in the next 90 days.
const FIRST_DAY: Date = date(2026, 11, 5);

#[derive(Clone, Debug)]
struct Leg {
    airports: [Airport; 2],
    /// The minutes from [`FIRST_DAY`] to the departure.
    departure: i64,
    block: i64,
}

#[derive(Clone, Copy, Debug)]
enum Clock {
    Pattern(&'static str),
    /// `805`, as a spreadsheet stores `0805`.
    Number,
    /// `8.3`, as a spreadsheet stores `8.30`.
    DottedNumber,
    Minutes,
    DayFraction,
    Hours,
}

#[derive(Clone, Debug)]
struct Style {
    is_local: bool,
    /// Whether the headings state the time mode.
    is_stated: bool,
    date: &'static str,
    clock: Clock,
    /// Whether the sheet has arrivals, and whether it has block times.
    ends: (bool, bool),
    /// The index of the airports' form: IATA, ICAO, with the city, or as a route.
    airport: usize,
    has_weekday: bool,
    delimiter: &'static str,
}

fn legs() -> impl Strategy<Value = Vec<Leg>> {
    let leg = (0..5_usize, 1..5_usize, 0..90 * 288_i64, 6..170_i64);
    let leg = leg.prop_map(|(from, step, departure, block)| Leg {
        airports: [AIRPORTS[from], AIRPORTS[(from + step) % 5]],
        departure: 5 * departure,
        block: 5 * block,
    });
    prop_oneof![prop::collection::vec(leg.clone(), 1..3), prop::collection::vec(leg, 3..30)]
}

fn styles() -> impl Strategy<Value = Style> {
    let patterns = ["%H:%M", "%-H:%M:%S", "%H%M", "%-I:%M %p", "%-H.%M"].map(Clock::Pattern);
    let numbers =
        [Clock::Number, Clock::DottedNumber, Clock::Minutes, Clock::DayFraction, Clock::Hours];
    (
        (any::<bool>(), prop::bool::weighted(0.9), select(&DATES[..])),
        select([patterns, numbers].concat()),
        select(vec![(true, false), (true, true), (false, true)]),
        (0..4_usize, any::<bool>(), select(vec![",", ";", "\t"])),
    )
        .prop_map(
            |((is_local, is_stated, date), clock, ends, (airport, has_weekday, delimiter))| Style {
                is_local,
                is_stated,
                date,
                clock,
                ends,
                airport,
                has_weekday,
                delimiter,
            },
        )
}

impl Leg {
    fn time(&self, end: usize) -> Timestamp {
        let first =
            FIRST_DAY.to_zoned_datetime(jiff::tz::TimeZone::UTC).expect("a valid day").timestamp();
        first + (self.departure + [0, self.block][end]).minutes()
    }

    fn shown(&self, end: usize, is_local: bool) -> DateTime {
        let name = if is_local { self.airports[end][3] } else { "UTC" };
        zone::find(name).expect("a known zone").to_datetime(self.time(end))
    }

    /// Returns the flight number, the airports and the times as the reader gives them.
    fn values(&self, number: i32) -> Vec<String> {
        const UNIX_TO_POSTGRESQL: i64 = 946_684_800_000_000;
        let airports = self.airports.map(|it| Datum::text(it[0]));
        let times = [0, 1]
            .map(|end| Datum::TimestampTz(self.time(end).as_microsecond() - UNIX_TO_POSTGRESQL));
        [Datum::Int4(number)]
            .into_iter()
            .chain(airports)
            .chain(times)
            .map(|it| format!("{:?}", Value::Stated(it)))
            .collect()
    }
}

impl Style {
    fn clock(&self, time: DateTime) -> String {
        let (hour, minute) = (i32::from(time.hour()), i32::from(time.minute()));
        match self.clock {
            Clock::Pattern(pattern) => time.strftime(pattern).to_string(),
            Clock::Number => (100 * hour + minute).to_string(),
            Clock::DottedNumber => (f64::from(100 * hour + minute) / 100.0).to_string(),
            Clock::Minutes => (60 * hour + minute).to_string(),
            Clock::DayFraction => (f64::from(60 * hour + minute) / 1440.0).to_string(),
            Clock::Hours => (f64::from(60 * hour + minute) / 60.0).to_string(),
        }
    }

    /// Returns the cells of a leg's row with their headings.
    fn row(&self, leg: &Leg, number: i32) -> Vec<(String, String)> {
        let mode = [[""; 2], [" (UTC)", " (local)"]][usize::from(self.is_stated)];
        let mode = mode[usize::from(self.is_local)];
        let (departure, [from, to]) = (leg.shown(0, self.is_local), leg.airports);
        let mut cells = vec![
            ("Flight".to_owned(), format!("RB{number}")),
            ("Date".to_owned(), departure.strftime(self.date).to_string()),
            (format!("STD{mode}"), self.clock(departure)),
        ];
        let mut add = |heading: &str, text: String| cells.push((heading.to_owned(), text));
        for (heading, airport) in [("From", from), ("To", to)] {
            match self.airport {
                code @ (0 | 1) => add(heading, airport[code].to_owned()),
                2 => add(heading, format!("{} ({})", airport[2], airport[0])),
                _ if heading == "To" => add("Route", format!("{}-{}", from[0], to[0])),
                _ => {}
            }
        }
        if self.ends.0 {
            add(&format!("STA{mode}"), self.clock(leg.shown(1, self.is_local)));
        }
        if self.ends.1 {
            let (hours, minutes) = (leg.block / 60, leg.block % 60);
            let text = match self.clock {
                Clock::Minutes => leg.block.to_string(),
                Clock::Pattern("%H%M") => format!("{hours:02}{minutes:02}"),
                _ => format!("{hours}:{minutes:02}"),
            };
            add("Block time", text);
        }
        if self.has_weekday {
            add("Weekday", departure.strftime("%a").to_string());
        }
        cells
    }

    /// Writes a CSV file, with its rows and columns rotated by `shift`.
    fn file(&self, legs: &[Leg], shift: usize) -> String {
        let mut rows: Vec<_> = legs.iter().zip(1..).map(|(leg, at)| self.row(leg, at)).collect();
        rows.rotate_left(shift % legs.len());
        for row in &mut rows {
            let width = row.len();
            row.rotate_left(shift % width);
        }
        let headings: Vec<&str> = rows[0].iter().map(|it| it.0.as_str()).collect();
        let lines = rows.iter().map(|row| row.iter().map(|it| it.1.as_str()).collect::<Vec<_>>());
        [headings].into_iter().chain(lines).map(|it| it.join(self.delimiter) + "\n").collect()
    }
}

/// Returns the values of the legs in the reader's order, or `None` if the file raises a question.
fn read(file: &str) -> Option<Vec<Vec<String>>> {
    let (input, mut report) = (Input::Csv(&mut file.as_bytes()), Report::new(Format::Csv));
    let (options, stored) = (Options::default(), Stored::default());
    let import = match rotabase_sheets::read(input, &options, stored, &mut |_| Ok(()), &mut report)
    {
        Ok(import) => import,
        Err(_) if !report.questions.is_empty() => return None,
        Err(error) => panic!("{file}is refused without a question: {error:?}"),
    };
    let rows = &import.sheets[0];
    let columns = [
        ColumnId::FlightNumber,
        ColumnId::DepartureAirport,
        ColumnId::ArrivalAirport,
        ColumnId::DepartureTime,
        ColumnId::ArrivalTime,
    ];
    let leg = |at| {
        let mut values = Vec::new();
        rows.read(at, &mut values);
        columns.iter().filter_map(|id| Some(format!("{:?}", values[rows.position(*id)?]))).collect()
    };
    Some((0..rows.count()).map(leg).collect())
}

#[test]
#[ignore = "slow"]
fn schedule_is_read_as_written_or_raises_a_question() {
    let config = Config { cases: CASES, failure_persistence: None, ..Config::default() };
    let mut runner =
        TestRunner::new_with_rng(config, TestRng::deterministic_rng(RngAlgorithm::ChaCha));
    let loaded = std::cell::RefCell::new(BTreeMap::<String, u32>::new());
    let outcome = runner.run(&(legs(), styles(), 1..100_usize), |(legs, style, shift)| {
        let file = style.file(&legs, 0);
        let found = read(&file);
        prop_assert_eq!(&found, &read(&style.file(&legs, shift)), "{}", file);
        let Some(found) = found else { return Ok(()) };
        prop_assert_eq!(found.len(), legs.len());
        for (leg, number) in legs.iter().zip(1..) {
            prop_assert!(found.contains(&leg.values(number)), "RB{} in\n{}", number, file);
        }
        *loaded.borrow_mut().entry(format!("{:?}", style.clock)).or_default() += 1;
        Ok(())
    });
    outcome.unwrap();
    // A reader that always asked would pass the property.
    let loaded = loaded.take();
    assert!(loaded.values().sum::<u32>() > CASES / 2, "{loaded:?}");
}
