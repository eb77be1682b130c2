//! Combines the columns of a sheet into rows of typed values, which the database stores.

pub(crate) mod evidence;
pub(crate) mod legs;
mod maintenance;
pub(crate) mod plain;
pub(crate) mod stored_periods;

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{AirportCode, FlightId, FlightNumber, TimeZoneName};
use rotabase_values::Datum;
use rotabase_values::datetime::DAY;
use rotabase_values::error::SqlError;

use crate::cells::index;
use crate::headings::Fleet;
use crate::headings::stamps::Export;
use crate::options::layout::Layout;
use crate::options::{Lookup, Options};
use crate::tables::{ColumnId, Table};

/// The columns that the rows of legs begin with.
pub(crate) const LEG_COLUMNS: [ColumnId; 11] = [
    ColumnId::Carrier,
    ColumnId::FlightNumber,
    ColumnId::Suffix,
    ColumnId::DayOfOrigin,
    ColumnId::DepartureAirport,
    ColumnId::ArrivalAirport,
    ColumnId::DepartureTime,
    ColumnId::ArrivalTime,
    ColumnId::DepartureUtcOffset,
    ColumnId::ArrivalUtcOffset,
    ColumnId::LegSequence,
];

/// The value that a row gives to a column.
#[derive(Clone, Debug, PartialEq)]
pub enum Value<T = Datum> {
    /// The file states the value.
    Stated(T),
    /// The cell is empty, which selects the column's default.
    Empty,
    /// The value follows from others. It applies to a new row, and to a stored one if those others change.
    Derived(T),
    /// The file specifies no value, so a stored value stays.
    Absent,
}

impl<T> Value<T> {
    fn map<U>(self, convert: impl FnOnce(T) -> U) -> Value<U> {
        match self {
            Self::Stated(value) => Value::Stated(convert(value)),
            Self::Derived(value) => Value::Derived(convert(value)),
            Self::Empty => Value::Empty,
            Self::Absent => Value::Absent,
        }
    }
}

/// One leg of a row. Its times are in UTC.
#[derive(Clone, Debug)]
pub(crate) struct DatedLeg {
    /// The index of the row in [`Rows`].
    pub(crate) row: u32,
    pub(crate) flight: FlightId,
    pub(crate) airports: [AirportCode; 2],
    pub(crate) times: [i64; 2],
    pub(crate) offsets: [Value<i32>; 2],
    pub(crate) origin: i32,
    /// Whether the row states the day of origin. Otherwise it is that of the flight's first leg.
    pub(crate) is_origin_stated: bool,
    pub(crate) sequence: Value<i32>,
    /// The numbers of days that the row's period has before and after this leg.
    pub(crate) series: Option<[i32; 2]>,
}

/// The rows of one sheet, in an order that does not depend on that of the file.
#[derive(Debug)]
pub struct Rows {
    /// The table.
    pub table: &'static Table,
    /// The position of the sheet, as in its [`SheetReport`](crate::SheetReport).
    pub sheet: usize,
    /// The columns. Besides those of the table's [target](Table::target), legs can have `rotation` with a
    /// name and `registration`.
    pub columns: Vec<ColumnId>,
    /// The export from which the rows of a timetable stem.
    pub export: Export,
    /// Whether the dates of all legs are written in UTC.
    pub has_utc_dates: bool,
    /// Whether the legs have ids, export stamps or generated numbers, so that they are a planner's edits.
    pub is_edit: bool,
    /// The lines that a comparison with the other sheets has refused, each with its error.
    pub refused: Vec<(u64, SqlError)>,
    /// The flights of the bad rows that were skipped.
    pub bad_flights: BTreeSet<FlightId>,
    /// The line of the first skipped row whose flight is unreadable.
    pub unattributed_line: Option<u32>,
    /// The line of each row of the sheet.
    pub(crate) lines: Vec<u32>,
    /// The values of each row of the sheet, without those of [`LEG_COLUMNS`] for legs.
    pub(crate) values: Vec<Value>,
    pub(crate) order: Order,
    /// Whether the file has suffixes. A file with ids and without suffixes leaves the stored ones alone.
    pub(crate) has_suffixes: bool,
}

#[derive(Debug)]
pub(crate) enum Order {
    Rows(Vec<u32>),
    Legs(Vec<DatedLeg>),
}

impl Rows {
    pub(crate) fn new(table: &'static Table, columns: Vec<ColumnId>) -> Self {
        Self {
            table,
            sheet: 0,
            columns,
            export: Export::default(),
            has_utc_dates: true,
            is_edit: false,
            refused: Vec::new(),
            bad_flights: BTreeSet::new(),
            unattributed_line: None,
            lines: Vec::new(),
            values: Vec::new(),
            order: Order::Rows(Vec::new()),
            has_suffixes: true,
        }
    }

    /// Returns the number of rows. A timetable has one for each leg.
    pub fn count(&self) -> usize {
        match &self.order {
            Order::Rows(rows) => rows.len(),
            Order::Legs(legs) => legs.len(),
        }
    }

    /// Returns the approximate memory use in bytes.
    pub fn bytes(&self) -> usize {
        size_of_val(self.values.as_slice())
            + size_of_val(self.lines.as_slice())
            + size_of_val(self.export.series.as_slice())
            + self.count() * size_of::<DatedLeg>()
    }

    pub(crate) fn dated_legs(&self) -> &[DatedLeg] {
        if let Order::Legs(legs) = &self.order { legs } else { &[] }
    }

    /// Returns the position of a column.
    pub fn position(&self, id: ColumnId) -> Option<usize> {
        self.columns.iter().position(|it| *it == id)
    }

    /// Returns the values that a row of the sheet has by itself.
    pub(crate) fn own(&self, row: u32) -> &[Value] {
        let width = self.values.len() / self.lines.len().max(1);
        &self.values[index(row) * width..][..width]
    }

    /// Replaces a value of the leg at `at`. The `column` is a position after those that all legs have.
    pub fn set_leg_value(&mut self, at: usize, column: usize, value: Value) {
        let row = index(self.dated_legs()[at].row);
        let width = self.values.len() / self.lines.len();
        self.values[row * width + column - LEG_COLUMNS.len()] = value;
    }

    /// Returns whether the row at `at` is a leg whose day of origin only follows from its departure.
    pub fn derives_origin(&self, at: usize) -> bool {
        matches!(&self.order, Order::Legs(legs) if !legs[at].is_origin_stated)
    }

    /// Returns the numbers of days that the period of a timetable's row has before and after the leg at `at`.
    pub fn series(&self, at: usize) -> Option<[i32; 2]> {
        self.dated_legs().get(at)?.series
    }

    /// Returns the flight, the airport and the time of each leg's departure, sorted.
    pub fn departures(&self) -> Vec<(FlightId, AirportCode, i64)> {
        let Order::Legs(legs) = &self.order else { return Vec::new() };
        let mut departures: Vec<_> =
            legs.iter().map(|it| (it.flight, it.airports[0], it.times[0])).collect();
        departures.sort_unstable();
        departures
    }

    /// Replaces `values` with those of the row at `at`, and returns its line.
    pub fn read(&self, at: usize, values: &mut Vec<Value>) -> u64 {
        values.clear();
        let row = match &self.order {
            Order::Rows(rows) => rows[at],
            Order::Legs(legs) => {
                let DatedLeg { row, flight, airports, times, offsets, origin, sequence, .. } =
                    legs[at].clone();
                let [carrier, number, suffix] = flight_values(flight);
                values.extend([
                    carrier,
                    number,
                    if self.has_suffixes { suffix } else { Value::Absent },
                    Value::Stated(Datum::Date(origin)),
                ]);
                values.extend(airports.map(|it| Value::Stated(Datum::text(it.as_str()))));
                values.extend(times.map(|it| Value::Stated(Datum::TimestampTz(it))));
                values.extend(offsets.into_iter().chain([sequence]).map(|it| it.map(Datum::Int4)));
                row
            }
        };
        values.extend_from_slice(self.own(row));
        u64::from(self.lines[index(row)])
    }
}

/// Returns the first and the last date that the flights in `sheets` state, in days since 2000. A timetable states its
/// periods. They are UTC dates if all sheets have these, and otherwise days of origin.
pub fn flight_dates(sheets: &[Rows]) -> Option<(i32, i32)> {
    let utc = sheets.iter().all(|it| it.has_utc_dates);
    let date = |leg: &DatedLeg| {
        let departure = i32::try_from(leg.times[0].div_euclid(DAY)).ok();
        departure.filter(|_| utc).unwrap_or(leg.origin)
    };

    // A later leg of a through flight can depart after the last date.
    let is_first =
        |leg: &DatedLeg| !matches!(leg.sequence, Value::Stated(2..) | Value::Derived(2..));
    let legs = || sheets.iter().flat_map(Rows::dated_legs);
    let end = |leg: &DatedLeg| (is_first(leg), date(leg) + leg.series.map_or(0, |it| it[1]));
    let start = |leg: &DatedLeg| date(leg) - leg.series.map_or(0, |it| it[0]);
    legs().map(start).min().zip(legs().map(end).max().map(|(_, last)| last))
}

/// Returns the values of `carrier`, `flight_number` and `suffix`.
pub(crate) fn flight_values(FlightId { carrier, number, suffix }: FlightId) -> [Value; 3] {
    [
        Datum::text(carrier.as_str()),
        Datum::Int4(i32::from(number.get())),
        Datum::text(suffix.to_string()),
    ]
    .map(Value::Stated)
}

/// The facts that the sheets of a file share. Each sheet adds its airports and airplanes for the later ones.
pub(crate) struct Known {
    pub(crate) zones: BTreeMap<AirportCode, TimeZoneName>,
    pub(crate) fleet: Fleet,
    /// The flight numbers that are taken, which no leg without one gets.
    pub(crate) flight_numbers: BTreeSet<FlightNumber>,
    /// Whether any leg got its flight number from the layout.
    pub(crate) has_numbered: bool,
    pub(crate) lookup: Option<Box<dyn Lookup>>,
    /// The last day of open-ended periods.
    pub(crate) horizon: Option<i64>,
}

impl Known {
    /// Returns the choices of the statement that each offered layout repeats.
    pub(crate) fn given_layout(&self, options: &Options) -> Layout {
        let mut given = options.layout.clone();
        // `rotabase check` sets this key for every file.
        if !self.has_numbered {
            given.number_flights_from = None;
        }
        given
    }
}
