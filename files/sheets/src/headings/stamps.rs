//! Reads the column "Export stamp" of an exported timetable, which repeats each row as it was exported.
//!
//! A row of a timetable has neither an id nor a revision. Its stamp is the base of a three-way comparison instead: the cells
//! show the user's edits, and the stored legs show the changes of others.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{
    AirportCode, DayOfOrigin, FlightDesignator, FlightId, FlightNumber, Leg, LegService,
};
use rotabase_values::datetime::{DAY, MINUTE};
use rotabase_values::error::{SqlError, error};
use rotabase_values::wording::counted_plain;

use super::field::{Field, own_base};
use super::recognise::Recognised;
use crate::cells::{Calendar, CellKind, TimeBase, date, moment, weekday, whole_number};
use crate::tables::{ColumnId, Kind};

/// The name of the column.
pub const STAMP: &str = ColumnId::ExportStamp.name();

/// The columns that a stamp repeats. They follow the time mode, the exporting database, the row's number and the number of
/// rows. `|` separates all parts.
pub const STAMPED: [ColumnId; 18] = [
    ColumnId::Carrier,
    ColumnId::FlightNumber,
    ColumnId::Suffix,
    ColumnId::PeriodFrom,
    ColumnId::PeriodTo,
    ColumnId::DaysOfOperation,
    ColumnId::FrequencyRate,
    ColumnId::DepartureAirport,
    ColumnId::ArrivalAirport,
    ColumnId::DepartureTime,
    ColumnId::ArrivalTime,
    ColumnId::DepartureDayOffset,
    ColumnId::ArrivalDayOffset,
    ColumnId::AircraftType,
    ColumnId::ServiceType,
    ColumnId::OperatingCarrier,
    ColumnId::DepartureUtcOffset,
    ColumnId::ArrivalUtcOffset,
];

pub(crate) struct Stamp<'t> {
    base: TimeBase,
    source: &'t str,
    row: usize,
    rows: usize,
    cells: [&'t str; STAMPED.len()],
}

impl<'t> Stamp<'t> {
    pub(crate) fn parse(text: &'t str) -> Option<Self> {
        let mut parts = text.split('|');
        Some(Self {
            base: TimeBase::find(parts.next()?)?,
            source: parts.next()?,
            row: parts.next()?.parse().ok()?,
            rows: parts.next()?.parse().ok()?,
            cells: parts.collect::<Vec<_>>().try_into().ok()?,
        })
    }

    fn cell(&self, id: ColumnId) -> &'t str {
        STAMPED.iter().position(|it| *it == id).map_or("", |at| self.cells[at])
    }

    fn flight(&self) -> Option<FlightId> {
        Some(FlightId {
            carrier: self.cell(ColumnId::Carrier).parse().ok()?,
            number: FlightNumber::new(self.cell(ColumnId::FlightNumber).parse().ok()?)?,
            suffix: self.cell(ColumnId::Suffix).parse().ok()?,
        })
    }

    /// Returns whether a cell has another value than the export gave it.
    pub(crate) fn differs(&self, field: &Field<'_>, row: usize, calendar: &Calendar) -> bool {
        let value = field.value(row);
        let Some(column) = field.column() else { return !value.text().is_empty() };
        let (text, exported) = (value.text(), self.cell(column.id));
        let parsed = |text| moment(text, calendar).map(|it| (it.written(0), it.base));
        match column.kind {
            _ if column.id == ColumnId::ExportStamp || !column.is_imported() => false,
            _ if value.cell.kind == CellKind::Fault => true,
            Kind::Time(_) if own_base(field).ok().flatten().as_ref() != Some(&self.base) => true,
            Kind::Date | Kind::Time(_) => parsed(text) != parsed(exported),
            _ => whole_number(text) != exported,
        }
    }

    pub(crate) fn series(&self) -> Option<ExportedSeries> {
        let calendar = Calendar::default();
        let number = |id| self.cell(id).parse::<i16>().ok().map(i64::from);
        let day = |id| i32::try_from(date(self.cell(id), &calendar)?).ok();
        let airport = |id| self.cell(id).parse().ok();
        let offset = |id| self.cell(id).parse::<i32>().ok();
        let time = |time, day_offset, utc_offset| {
            let clock = moment(self.cell(time), &calendar)?.clock?;
            let is_local = self.base == TimeBase::Local;
            let offset = if is_local { number(utc_offset)? } else { 0 };
            Some(number(day_offset)? * DAY + clock - offset * MINUTE)
        };
        let weekdays = self.cell(ColumnId::DaysOfOperation).bytes().rev();
        Some(ExportedSeries {
            source: self.source.to_owned(),
            flight: self.flight()?,
            lines: Vec::new(),
            has_skipped_rows: false,
            period: [day(ColumnId::PeriodFrom)?, day(ColumnId::PeriodTo)?],
            weekdays: weekdays.fold(0, |days, mark| days << 1 | u8::from(mark != b'.')),
            weeks: self.cell(ColumnId::FrequencyRate).parse().ok().filter(|it| *it > 0)?,
            airports: [airport(ColumnId::DepartureAirport)?, airport(ColumnId::ArrivalAirport)?],
            times: [
                time(
                    ColumnId::DepartureTime,
                    ColumnId::DepartureDayOffset,
                    ColumnId::DepartureUtcOffset,
                )?,
                time(
                    ColumnId::ArrivalTime,
                    ColumnId::ArrivalDayOffset,
                    ColumnId::ArrivalUtcOffset,
                )?,
            ],
            offsets: [ColumnId::DepartureUtcOffset, ColumnId::ArrivalUtcOffset].map(offset),
            service: LegService {
                aircraft_type: self.cell(ColumnId::AircraftType).parse().ok(),
                service_type: self.cell(ColumnId::ServiceType).parse().ok()?,
                operating_carrier: self.cell(ColumnId::OperatingCarrier).parse().ok(),
            },
        })
    }
}

/// A series as it was exported.
#[derive(Clone, Debug)]
pub struct ExportedSeries {
    /// The end of the exporting database's cluster ID.
    pub source: String,
    /// The flight.
    pub flight: FlightId,
    /// The lines of the rows with this stamp. A user splits a series by copying its row.
    pub lines: Vec<u64>,
    /// Whether a further row with this stamp was not read, so that its days are unknown.
    pub has_skipped_rows: bool,
    pub(crate) period: [i32; 2],
    weekdays: u8,
    weeks: i32,
    airports: [AirportCode; 2],
    /// The departure and the arrival in UTC, from the start of the day of origin.
    times: [i64; 2],
    offsets: [Option<i32>; 2],
    service: LegService,
}

impl ExportedSeries {
    /// Returns the designators of the exported legs.
    pub fn designators(&self) -> impl Iterator<Item = FlightDesignator> {
        let (flight, departure_airport) = (self.flight, self.airports[0]);
        (self.period[0]..=self.period[1])
            .map(move |day| FlightDesignator {
                flight,
                departure_airport,
                day_of_origin: DayOfOrigin(day),
            })
            .filter(|it| self.has(it))
    }

    /// Returns whether an exported leg has this designator.
    pub fn has(&self, designator: &FlightDesignator) -> bool {
        let (day, [first, last]) = (designator.day_of_origin.0, self.period);
        (designator.flight, designator.departure_airport) == (self.flight, self.airports[0])
            && (first..=last).contains(&day)
            && self.weekdays >> weekday(day.into()) & 1 == 1
            && (day - first) / 7 % self.weeks == 0
    }

    /// Returns whether a leg of the series still has the exported UTC offsets.
    pub fn has_offsets_of(&self, leg: &Leg) -> bool {
        self.offsets == [leg.departure_utc_offset_minutes, leg.arrival_utc_offset_minutes].map(Some)
    }

    /// Returns whether a leg of the series still has the other exported values.
    pub fn describes(&self, leg: &Leg) -> bool {
        let midnight = i64::from(leg.designator.day_of_origin.0) * DAY;
        [leg.block.departure().0, leg.block.arrival().0] == self.times.map(|it| midnight + it)
            && leg.arrival_airport == self.airports[1]
            && LegService::of(leg) == self.service
    }
}

/// The export from which a timetable stems.
#[derive(Debug, Default)]
pub struct Export {
    /// The series of the rows that have a stamp, ordered by flight.
    pub series: Vec<ExportedSeries>,
    /// Whether the user has removed rows.
    pub lacks_rows: bool,
    /// Whether a sheet of legs has the same flights. The rows are then only those of the edited flights.
    pub is_beside_legs: bool,
    /// Whether the sheet of flights has the headings of an export, even if it lacks the ids or the stamps.
    pub has_headings: bool,
}

impl Recognised<'_> {
    fn stamps(&self) -> Option<&Field<'_>> {
        self.field(ColumnId::ExportStamp).filter(|it| !it.is_empty())
    }

    /// Returns the added rows and all rows of the edited flights, or `None` if the sheet has no stamps.
    pub(crate) fn find_edited_rows(&self, calendar: &Calendar) -> Option<BTreeSet<usize>> {
        let stamps = self.stamps()?;
        let rows = (self.head_rows..self.grid.lines.len())
            .map(|row| (row, Stamp::parse(stamps.value(row).text())));
        let edited = rows.clone().filter_map(|(row, stamp)| {
            let stamp = stamp?;
            self.fields.iter().any(|it| stamp.differs(it, row, calendar)).then(|| stamp.flight())
        });
        let flights: BTreeSet<_> = edited.collect();
        let rows =
            rows.filter(|(_, it)| it.as_ref().is_none_or(|it| flights.contains(&it.flight())));
        Some(rows.map(|(row, _)| row).collect())
    }

    /// Returns a notice if rows of the export are missing. Users also remove the rows that they do not want to change, so
    /// this cancels nothing.
    pub(crate) fn removed_rows(&self) -> Option<SqlError> {
        let (mut present, mut exported) = (BTreeSet::new(), 0);
        for stamp in self.stamps()?.texts().filter_map(|it| Stamp::parse(it.text())) {
            present.insert(stamp.row);
            exported = exported.max(stamp.rows);
        }
        let first = (1..=exported).find(|it| !present.contains(it))?;
        let removed = exported - present.range(1..=exported).count();
        let rows = counted_plain(removed, "exported row was", "exported rows were");
        Some(
            error!(SUCCESSFUL_COMPLETION, "{rows} removed, which cancels no legs")
                .with_detail(format!("The first was line {} of the export.", first + 1))
                .with_hint("Cancel a whole series on the Flights page, or with DELETE."),
        )
    }
}
