//! Formats the fields of changed rows, with the times of legs in the user's time mode.

use std::collections::BTreeMap;

use rotabase_engine::schedule::LegField;
use serde_json::Value;

use super::times::Times;
use crate::changes::text;
use crate::format::time;

const DAY_MINUTES: i64 = 24 * 60;

/// The editable columns of all tables, with their display names.
pub(crate) const FIELDS: [(&str, &str); LegField::ALL.len() + 9] = [
    ("rotation_id", "assignment"),
    ("departure_time", "STD"),
    ("arrival_time", "STA"),
    ("day_of_origin", "day"),
    ("departure_airport", "origin"),
    ("arrival_airport", "destination"),
    ("carrier", "carrier"),
    ("flight_number", "number"),
    ("suffix", "suffix"),
    ("aircraft_type", "type"),
    ("service_type", "service"),
    ("operating_carrier", "operating carrier"),
    ("leg_sequence", "sequence"),
    ("itinerary_variation", "variation"),
    ("departure_utc_offset", "UTC offset at departure"),
    ("arrival_utc_offset", "UTC offset at arrival"),
    ("is_pinned", "pinned"),
    ("name", "name"),
    ("rotations", "rotations"),
    ("minimum_ground_time", "minimum ground time"),
    ("time_zone", "time zone"),
    ("airport", "airport"),
    ("starts_at", "start"),
    ("ends_at", "end"),
    ("description", "description"),
];

/// The label of each rotation, by its id.
pub(crate) type RotationLabels = BTreeMap<String, String>;

/// Returns the word that marks a column of times.
pub(crate) fn zone(times: Times) -> &'static str {
    if times == Times::Utc { "UTC" } else { "local" }
}

/// Formats the versions of one row.
pub(crate) struct RowFormat<'r> {
    times: Times,
    /// The ISO date under which a leg is listed. Its times on other days are written as in `00:10+1`.
    pub(crate) date: &'r str,
}

impl<'r> RowFormat<'r> {
    pub(crate) fn new(times: Times, row: &'r Value) -> Self {
        let field = if times == Times::Utc { "departure_time" } else { "day_of_origin" };
        Self { times, date: text(row, field).get(..10).unwrap_or_default() }
    }

    /// Formats one of the [`FIELDS`].
    pub(crate) fn value(&self, row: &Value, field: &str, rotations: &RotationLabels) -> String {
        match (field, text(row, field)) {
            ("is_pinned", _) => if row[field] == true { "yes" } else { "no" }.to_owned(),
            _ if row[field].is_number() => row[field].to_string(),
            (_, "") => "none".to_owned(),
            ("rotation_id", id) => {
                rotations.get(id).map_or("a deleted rotation", String::as_str).to_owned()
            }
            ("departure_time", at) => self.clock(at, &row["departure_utc_offset"]),
            ("arrival_time", at) => self.clock(at, &row["arrival_utc_offset"]),
            // A maintenance period need not have an airport, so it has no local time.
            ("starts_at" | "ends_at", at) => format!("{} {} UTC", time::day(at), time::clock(at)),
            ("day_of_origin", day) => time::day(day),
            ("minimum_ground_time", interval) => time::interval(interval),
            (_, value) => value.to_owned(),
        }
    }

    fn clock(&self, at: &str, offset: &Value) -> String {
        let offset = offset.as_i64().filter(|_| self.times == Times::Local).unwrap_or(0);
        let minutes = time::minutes(at) + offset - time::minutes(self.date);
        let (days, minute) = (minutes.div_euclid(DAY_MINUTES), minutes.rem_euclid(DAY_MINUTES));
        let clock = format!("{:02}:{:02}", minute / 60, minute % 60);
        if days == 0 { clock } else { format!("{clock}{days:+}") }
    }
}
