//! The columns that statements for a large schedule use. A plain PostgreSQL schema for schedules has them too.

use super::super::Generator;
use super::super::Ty::{Date, Int4, Interval, Text, Time, Uuid};
use super::super::source::{Columns, Source};

pub(super) const AIRPORTS: Columns = &[("code", Text), ("minimum_ground_time", Interval)];
pub(super) const AIRPLANES: Columns =
    &[("registration", Text), ("minimum_ground_time", Interval), ("rotation_id", Uuid)];
pub(super) const ROTATIONS: Columns = &[("id", Uuid), ("name", Text)];
pub(super) const LEGS: Columns = &[
    ("id", Uuid),
    ("rotation_id", Uuid),
    ("carrier", Text),
    ("flight_number", Int4),
    ("day_of_origin", Date),
    ("departure_airport", Text),
    ("arrival_airport", Text),
    ("departure_time", Time),
    ("arrival_time", Time),
    ("aircraft_type", Text),
];

impl Generator {
    /// Returns a source with a new alias. The first column of each table is its primary key.
    pub(super) fn source(&mut self, columns: Columns) -> Source {
        let columns = columns.iter().map(|(name, ty)| ((*name).to_owned(), *ty)).collect();
        Source { alias: self.alias(), columns }
    }
}
