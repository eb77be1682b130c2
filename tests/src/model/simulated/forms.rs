//! The statements that the model of real processes lacks: derived reads, and writes with a condition on `version`.

use crate::model::schema::{Column, Key, Kind, Value};
use crate::model::sql::Ids;

/// A value that the server computes from a leg of the first rotation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Derived {
    /// The aircraft type in `flight_series`.
    Series,
    /// The aircraft type in the newest row of `leg_history`.
    History,
    /// The `last_arrival` of the rotation, whose last leg it must be.
    LastArrival,
}

impl Derived {
    pub(super) const ALL: [Self; 3] = [Self::Series, Self::History, Self::LastArrival];

    /// Returns the leg's column that has the same value.
    pub(super) fn column(self) -> Column {
        match self {
            Self::Series | Self::History => Column::AircraftType,
            Self::LastArrival => Column::ArrivalTime,
        }
    }

    /// Returns a query of the leg's id and the value.
    pub(super) fn query(self, leg: i64, ids: &Ids) -> String {
        let (id, rotation) = (&ids.legs[&leg], &ids.rotations[&0]);
        match self {
            Self::Series => format!(
                "SELECT leg_ids[1], aircraft_type FROM flight_series \
                 WHERE carrier = 'RB' AND flight_number = {}",
                100 + leg
            ),
            // Versions order only the changes of one rotation.
            Self::History => format!(
                "SELECT leg_id, after ->> 'aircraft_type' FROM leg_history WHERE leg_id = '{id}' \
                 AND after ->> 'rotation_id' = '{rotation}' ORDER BY version DESC LIMIT 1"
            ),
            Self::LastArrival => {
                format!("SELECT '{id}', last_arrival FROM rotations WHERE id = '{rotation}'")
            }
        }
    }
}

/// The clause that has a condition on `version`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Clause {
    /// The `WHERE` of an UPDATE, about its own row.
    Where,
    /// The `WHERE` of `ON CONFLICT`, about its own row.
    OnConflict,
    From,
    Subquery,
    InsertSelect,
}

/// Sets the ground time of the airport `target`, if the airport `stream` has a version. Both must exist.
#[derive(Clone, Debug)]
pub(super) struct VersionedWrite {
    pub(super) clause: Clause,
    pub(super) stream: Key,
    pub(super) version: i64,
    pub(super) target: Key,
    pub(super) minutes: Value,
}

impl VersionedWrite {
    pub(super) fn sql(&self, ids: &Ids) -> String {
        let literal = |kind, value| format!("'{}'", ids.format(kind, value).unwrap_or_default());
        let [stream, target] = [&self.stream, &self.target].map(|it| literal(Kind::Text, &it.1[0]));
        let (time, version) = (literal(Kind::Interval, &self.minutes), self.version);

        let has_version = format!("s.code = {stream} AND s.version = {version}");
        let set = format!("SET minimum_ground_time = {time}");
        let insert = "INSERT INTO airports AS a (code, minimum_ground_time)";
        match self.clause {
            Clause::Where => format!("UPDATE airports s {set} WHERE {has_version}"),
            Clause::OnConflict => format!(
                "{insert} VALUES ({target}, {time}) \
                 ON CONFLICT (code) DO UPDATE {set} WHERE a.version = {version}"
            ),
            Clause::From => format!(
                "UPDATE airports a {set} FROM airports s WHERE a.code = {target} AND {has_version}"
            ),
            Clause::Subquery => format!(
                "UPDATE airports {set} WHERE code = {target} \
                 AND EXISTS (SELECT 1 FROM airports s WHERE {has_version})"
            ),
            Clause::InsertSelect => format!(
                "{insert} SELECT {target}, interval {time} FROM airports s WHERE {has_version} \
                 ON CONFLICT (code) DO UPDATE {set}"
            ),
        }
    }
}
