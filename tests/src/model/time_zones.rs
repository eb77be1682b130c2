//! The time zones of airports, and the UTC offsets that legs derive from them.
//!
//! Only a schedule with [`Schedule::has_time_zones`] has these columns. Statements never specify an offset.

use super::generator::FIRST_DAY;
use super::schedule::Schedule;
use super::schema::Column::*;
use super::schema::{Column, DAY, Row, Table, Value, project};

/// Each zone with its winter offset, and the hour of [`FIRST_DAY`] in UTC at which its summer time begins.
pub(super) const ZONES: [(&str, i64, Option<i64>); 3] = [
    ("America/Denver", -420, Some(9)),
    ("America/Los_Angeles", -480, Some(10)),
    ("America/Phoenix", -420, None),
];

/// The offsets of the airports in `known_airports`. They apply until two weeks after [`FIRST_DAY`].
const KNOWN_OFFSETS: [(&str, i64); 3] = [("FRA", 60), ("MUC", 60), ("LHR", 0)];

/// The airport, time and offset of a leg's departure and arrival.
const ENDS: [[Column; 3]; 2] = [
    [DepartureAirport, DepartureTime, DepartureOffset],
    [ArrivalAirport, ArrivalTime, ArrivalOffset],
];

/// The columns that time zones add to a table.
pub(super) fn zone_columns(table: Table) -> &'static [Column] {
    match table {
        Table::Airports => &[TimeZone],
        Table::Legs => &[DepartureOffset, ArrivalOffset],
        _ => &[],
    }
}

fn known_offset(airport: &Value) -> Option<Value> {
    let (_, minutes) = KNOWN_OFFSETS.into_iter().find(|it| Value::from(it.0) == *airport)?;
    Some(minutes.into())
}

impl Schedule {
    /// The offset of an airport at a time, if it has a time zone.
    fn offset(&self, airport: &Value, time: &Value) -> Option<Value> {
        let zone = self.get(Table::Airports, airport)?.get(&TimeZone)?;
        let (_, winter, hour) = ZONES.into_iter().find(|it| Value::from(it.0) == *zone)?;
        let minute = time.number()? - i64::from(FIRST_DAY - 1) * DAY;
        Some((winter + 60 * i64::from(hour.is_some_and(|hour| minute >= 60 * hour))).into())
    }

    /// Completes the rows that a write has inserted into `before` or changed.
    pub(super) fn follow_clocks(&mut self, before: &Self) {
        if !self.has_time_zones {
            return;
        }

        for (key, row) in &mut self.rows {
            let old = before.rows.get(key);
            for column in zone_columns(key.0) {
                let default = if *column == TimeZone { Value::Null } else { 0.into() };
                row.entry(*column).or_insert(old.map_or(default, |old| old[column].clone()));
            }
            if key.0 == Table::Legs {
                // A stored zone takes precedence, so it is applied last.
                Self::follow_known_zones(row, old);
                before.derive_offsets(row, old.as_slice());
            }
        }
    }

    /// Gives each end of a leg its known offset if its airport is new. The known offsets are constant, so a new time
    /// changes none.
    fn follow_known_zones(leg: &mut Row, old: Option<&Row>) {
        for [airport, _, offset] in ENDS {
            if old.is_none_or(|old| old[&airport] != leg[&airport])
                && let Some(minutes) = known_offset(&leg[&airport])
            {
                leg.insert(offset, minutes);
            }
        }
    }

    /// Derives the offset of each end of a leg whose airport and time none of its `known` versions has.
    pub(super) fn derive_offsets(&self, leg: &mut Row, known: &[&Row]) {
        for [airport, time, offset] in ENDS {
            let end = |leg: &Row| project(leg, &[airport, time]);
            if known.iter().all(|it| end(it) != end(leg))
                && let Some(minutes) = self.offset(&leg[&airport], &leg[&time])
            {
                leg.insert(offset, minutes);
            }
        }
    }
}
