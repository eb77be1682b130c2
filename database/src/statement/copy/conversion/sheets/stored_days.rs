//! Keeps the day of origin of a stored leg that a sheet retimes across midnight.
//!
//! Most sheets state no day of origin, so it is the local date of the departure. A row that moves a leg from 23:50 to 00:10
//! would then denote the next day's leg.

use rotabase_engine::schedule::{AirportCode, DayOfOrigin, FlightDesignator, FlightId};
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::projection::{Count, Snapshot};
use rotabase_queries::sql::CopyConflict;
use rotabase_queries::types::Datum;
use rotabase_queries::types::datetime::HOUR;
use rotabase_sheets::Rows;
use rotabase_sheets::tables::ColumnId;

use super::row::SheetRow;
use crate::statement::copy::commands::leg_warnings::LegList;

/// The greatest retiming after which a row still denotes the leg of an adjacent day.
pub(super) const RETIMING_MAX: i64 = 6 * HOUR;

/// The distance within which a new leg may be the retimed leg of an adjacent day, and not that of a daily flight.
const SUSPECT_MAX: i64 = 18 * HOUR;

pub(super) struct StoredDays<'r> {
    rows: &'r Rows,
    snapshot: Snapshot,
    /// The greatest distance of a row from its stored leg.
    distance_max: i64,
    /// The departures of the sheet, once they are needed.
    departures: Vec<(FlightId, AirportCode, i64)>,
    retimed: LegList,
    suspects: LegList,
}

impl<'r> StoredDays<'r> {
    /// Returns `None` if no row can denote a stored leg.
    pub(super) fn new(
        rows: &'r Rows,
        snapshot: &Snapshot,
        action: CopyConflict,
    ) -> Result<Option<Self>> {
        let applies = rows.table.has_legs() && snapshot.count(Count::Legs)? > 0;
        Ok(applies.then(|| Self {
            rows,
            snapshot: snapshot.clone(),
            distance_max: if action == CopyConflict::Refuse { 0 } else { RETIMING_MAX },
            departures: Vec::new(),
            retimed: LegList::default(),
            suspects: LegList::default(),
        }))
    }

    /// Returns the day of the stored leg that a row denotes, if that is not the row's own day.
    pub(super) fn day_of(&mut self, row: &SheetRow<'_>) -> Result<Option<DayOfOrigin>> {
        let rows = self.rows;
        let is_open =
            rows.derives_origin(row.at) && row.datum(rows.position(ColumnId::Id)).is_none();
        let (Some(own), Some(Datum::TimestampTz(time))) = (
            row.designator(rows).filter(|_| is_open),
            row.datum(rows.position(ColumnId::DepartureTime)),
        ) else {
            return Ok(None);
        };
        let (mut has_own, mut suspect) = (false, None);
        for shift in [0, -1, 1] {
            let day_of_origin = DayOfOrigin(own.day_of_origin.0 + shift);
            let stored =
                self.snapshot.legs_by_designator(&FlightDesignator { day_of_origin, ..own })?;
            for leg in stored.into_iter().map(|it| it.leg) {
                let departure = leg.block.departure().0;
                let distance = (departure - time).abs();
                has_own |= shift == 0;
                if distance > SUSPECT_MAX
                    || shift != 0 && self.has_row_within(&own, departure, distance)
                {
                    continue;
                }
                if distance > self.distance_max {
                    suspect = Some(leg);
                    continue;
                }
                if shift != 0 && distance > 0 {
                    self.retimed.add(|| format!("Leg {} matches line {}.", leg.label(), row.line));
                }
                return Ok((shift != 0).then_some(day_of_origin));
            }
        }
        if let Some(leg) = suspect.filter(|_| !has_own) {
            self.suspects.add(|| format!("Line {} is added beside leg {}.", row.line, leg.label()));
        }
        Ok(None)
    }

    /// Returns whether a row of the same flight and airport departs less than `distance` from `time`.
    fn has_row_within(&mut self, designator: &FlightDesignator, time: i64, distance: i64) -> bool {
        if self.departures.is_empty() {
            self.departures = self.rows.departures();
        }
        let key = |time| (designator.flight, designator.departure_airport, time);
        let first = self.departures.partition_point(|it| *it <= key(time - distance));
        self.departures.get(first).is_some_and(|it| *it < key(time + distance))
    }

    pub(super) fn warnings(self) -> impl Iterator<Item = SqlError> {
        let retimed = self.retimed.warning(
            "kept the day of origin, although the file's departure is on the other side of \
             local midnight",
            "A row updates the leg of its flight that departs within six hours. \
             A column \"Day of origin\" overrules this.",
        );
        let suspects = self.suspects.warning(
            "been added within 18 hours of the same flight on an adjacent day",
            "If the file was meant to retime the stored legs, delete the stored ones, or undo the \
             import and add a column \"Day of origin\" with their dates.",
        );
        retimed.into_iter().chain(suspects)
    }
}
