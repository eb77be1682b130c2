//! `/api/legs` and `/api/days`: the board's data in a columnar binary format that the browser reads without copying.
//! `/api/legs` returns legs. `/api/days` returns totals per rotation and day, for views too dense to show each leg.
//!
//! ```text
//! format    4 bytes, 1        all numbers are little-endian
//! head      4 bytes           its length
//! head                        JSON, padded with spaces to a multiple of 8
//! columns                     one after the other, each padded to a multiple of 8
//! ```
//!
//! The head lists codes, rotations and violations. Columns refer to codes and rotations by index. [`LEG_COLUMNS`] and
//! [`DAY_COLUMNS`] define the columns.
//!
//! The board receives its legs as columns, because JSON rows are large and slow to parse.

use std::collections::BTreeMap;
use std::ops::RangeInclusive;

use axum::Json;
use axum::response::Response;
use rotabase_database::internal::session::Session;
use rotabase_queries::error::{SqlError, error};
use rotabase_queries::types::Datum;
use rotabase_queries::types::datetime::calendar::UNIX_DAYS;
use serde::Deserialize;
use serde_json::{Value, json};
use uuid::Uuid;

use super::lines::TO_2000;
use crate::error::{Result, SqlResult};
use crate::exchange::filter::{FilterTerm, unassigned_condition};
use crate::format::ViolationKind;
use crate::sessions::{
    AuthenticatedRequest, Plan, TextRow, fetch, fetch_optional, group_reads, parse_id,
};

const FORMAT: u32 = 1;

/// The maximum number of legs in one response.
const LEGS_MAX: usize = 200_000;

/// The rotation index of open legs.
const OPEN: u16 = u16::MAX;

/// The columns of `/api/legs` in order, each with its width in bytes.
const LEG_COLUMNS: [(&str, usize); 15] = [
    ("id", 16),
    // Minutes since 1970 if the head has `in_minutes` set. Otherwise microseconds as 8-byte floats. They must be exact,
    // because the board's edits identify a leg by the values that it read.
    ("departure", 4),
    ("arrival", 4),
    // Days since 1970.
    ("day", 4),
    ("rotation", 2),
    ("carrier", 2),
    ("number", 2),
    ("from", 2),
    ("to", 2),
    ("type", 2),
    // Both UTC offsets are in minutes.
    ("departure_offset", 2),
    ("arrival_offset", 2),
    // ASCII, 0 for none.
    ("suffix", 1),
    ("service", 1),
    ("pinned", 1),
];

/// The indexes of the departure and arrival columns.
const TIMES: RangeInclusive<usize> = 1..=2;

/// The only column of `/api/days`. It has one value per day for each rotation in the head.
const DAY_COLUMNS: [(&str, usize); 1] = [("minutes", 2)];

/// The request body. It selects legs that depart in `from..to`: those of the listed rotations, open legs, or both.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct LegsRequest {
    #[serde(default)]
    rotations: Vec<String>,
    #[serde(default)]
    open: bool,
    /// Restricts the open legs. Rotations are always returned whole.
    #[serde(default)]
    filter: Vec<FilterTerm>,
    from: String,
    to: String,
    /// The time zone of the days of `/api/days`. The default is UTC.
    zone: Option<String>,
    #[serde(flatten)]
    plan: Plan,
}

impl LegsRequest {
    fn parameters(&self) -> [Option<String>; 3] {
        let ids = format!("{{{}}}", self.rotations.join(","));
        [Some(ids), Some(self.from.clone()), Some(self.to.clone())]
    }
}

const LEGS: &str = "SELECT id, departure_time, arrival_time, day_of_origin, rotation_id, carrier, \
    flight_number, departure_airport, arrival_airport, aircraft_type, departure_utc_offset, arrival_utc_offset, suffix, \
    service_type, is_pinned FROM legs";
const OF_ROTATIONS: &str =
    "rotation_id = ANY ($1::uuid[]) AND departure_time >= $2 AND departure_time < $3";

/// Returns the query for legs without a rotation that match a condition. It includes surface transport, which the board
/// shows in separate lanes. The subquery scans only cached columns, so full rows are read only for the matches.
fn open_legs_query(condition: Option<String>) -> String {
    let filter = condition.map_or_else(String::new, |it| format!(" AND {it}"));
    format!(
        "{LEGS} WHERE id = ANY (ARRAY(SELECT id FROM legs WHERE rotation_id IS NULL AND operating_carrier IS NULL
            AND departure_time >= $1 AND departure_time < $2{filter}))"
    )
}

/// Totals per rotation and day. A season of several rotations is large, so a column scan beats index lookups,
/// so the query avoids `= ANY`, which would use the index.
const DAYS: &str = "SELECT rotation_id, day - date '1970-01-01', minutes
    FROM (SELECT rotation_id, departure_time::date AS day,
            extract(epoch FROM sum(arrival_time - departure_time))::float8 / 60 AS minutes
        FROM legs WHERE rotation_id IN (SELECT unnest($1::uuid[])) AND departure_time >= $2 AND departure_time < $3
        GROUP BY 1, 2) totals";

/// Returns the queries for the violations of rotations: their kind, both legs and the details that the board shows.
fn violation_queries() -> [String; 3] {
    const GROUND_TIMES: &str = "SELECT 'ground_time', rotation_id, leg_id, next_leg_id, airport,
            extract(epoch FROM ground_time)::int8 / 60, extract(epoch FROM required)::int8 / 60
        FROM ground_time_violations WHERE rotation_id = ANY ($1::uuid[])";
    const MISMATCHES: &str = "SELECT 'continuity', rotation_id, leg_id, next_leg_id,
            arrival_airport || ' ' || next_departure_airport, null, null
        FROM continuity_violations WHERE rotation_id = ANY ($1::uuid[])";

    let kinds = ViolationKind::sql_list(|it| {
        !matches!(it.kind, "ground_time" | "continuity" | "designator")
    });
    let others = format!(
        "SELECT kind, rotation_id, leg_id, other_leg_id,
            CASE WHEN kind = 'airplane' THEN registration ELSE detail END, null, null
        FROM schedule_violations WHERE kind IN ({kinds}) AND rotation_id = ANY ($1::uuid[])"
    );
    [GROUND_TIMES.to_owned(), MISMATCHES.to_owned(), others]
}

const DESIGNATORS: &str =
    "SELECT 'designator', null, leg_id, null, null, null, null FROM designator_violations
    WHERE day_of_origin BETWEEN $1::timestamptz::date - 1 AND $2::timestamptz::date + 1";

/// The periods that legs conflict with. A role from before maintenance periods may lack the privilege to read them.
const CONFLICTS: &str = "SELECT leg_id, period_id, problem FROM maintenance_violations
    WHERE rotation_id = ANY ($1::uuid[])";

/// Handles `/api/legs`: returns legs and their violations.
pub(crate) async fn answer(
    request: AuthenticatedRequest,
    Json(body): Json<LegsRequest>,
) -> Result<Response> {
    let settings = body.plan.clone().settings();
    let condition = unassigned_condition(&body.filter)?;
    let result = request.work(settings, move |session| Box::pin(legs(session, body, condition)));
    Ok(result.await?.into_bytes())
}

/// Handles `/api/days`: returns the block minutes per rotation and day.
pub(crate) async fn handle_days(
    request: AuthenticatedRequest,
    Json(body): Json<LegsRequest>,
) -> Result<Response> {
    let mut settings = body.plan.clone().settings();
    settings.extend(body.zone.clone().map(|zone| ("timezone".to_owned(), zone)));
    Ok(request.work(settings, move |session| Box::pin(days(session, body))).await?.into_bytes())
}

async fn legs(
    session: &mut Session,
    body: LegsRequest,
    condition: Option<String>,
) -> SqlResult<Vec<u8>> {
    group_reads(session).await?;
    let parameters = body.parameters();
    let (mut rows, mut violations) = (Vec::new(), Vec::<TextRow>::new());
    if !body.rotations.is_empty() {
        rows = read(session, &format!("{LEGS} WHERE {OF_ROTATIONS}"), &parameters).await?;
        for sql in &violation_queries() {
            violations.extend(fetch::<TextRow>(session, sql, &parameters[..1]).await?);
        }
    }
    let mut conflicts: Vec<TextRow> = Vec::new();
    if violations.iter().any(|row| row[0].as_deref() == Some("maintenance")) {
        conflicts = fetch_optional(session, CONFLICTS, &parameters[..1]).await?.unwrap_or_default();
    }
    if body.open {
        rows.extend(read(session, &open_legs_query(condition), &parameters[1..]).await?);
    }
    violations.extend(fetch::<TextRow>(session, DESIGNATORS, &parameters[1..]).await?);
    let places = places(&body.rotations);
    let mut codes = Codes::default();
    let mut columns = Columns::new(&LEG_COLUMNS);
    let in_minutes = rows.iter().all(|row| row[TIMES].iter().all(|at| minutes(at).is_some()));
    for row in &rows {
        put_leg(&mut columns, row, &places, &mut codes, in_minutes);
    }
    let head = json!({
        "legs": rows.len(),
        "in_minutes": in_minutes,
        "codes": codes.names,
        "rotations": body.rotations,
        "violations": violations,
        "maintenance_conflicts": conflicts,
    });
    Ok(columns.finish(&head))
}

async fn read(
    session: &mut Session,
    sql: &str,
    parameters: &[Option<String>],
) -> SqlResult<Vec<Vec<Datum>>> {
    let reply = session.run_text(sql, parameters, LEGS_MAX).await?.pop();
    let reply = reply.ok_or_else(|| SqlError::internal("the query for legs returned no result"))?;
    if reply.has_more {
        return Err(error!(
            PROGRAM_LIMIT_EXCEEDED,
            "the requested range has more than {LEGS_MAX} legs"
        )
        .with_hint("Select fewer days or fewer aircraft."));
    }
    Ok(reply.rows)
}

async fn days(session: &mut Session, body: LegsRequest) -> SqlResult<Vec<u8>> {
    let rows: Vec<(String, i64, f64)> = fetch(session, DAYS, &body.parameters()).await?;
    let first = rows.iter().map(|(_, day, _)| *day).min().unwrap_or(0);
    let last = rows.iter().map(|(_, day, _)| *day).max();
    let width = last.map_or(0, |last| usize::try_from(last - first + 1).unwrap_or(0));
    let places = places(&body.rotations);
    let mut minutes = vec![0_u16; body.rotations.len() * width];
    for (rotation, day, block) in rows {
        let Some(place) = places.get(&parse_id(&rotation)?) else { continue };
        let at = usize::from(*place) * width + usize::try_from(day - first).unwrap_or(0);
        minutes[at] = whole(block);
    }
    let mut columns = Columns::new(&DAY_COLUMNS);
    for value in &minutes {
        columns.put(0, &value.to_le_bytes());
    }
    let head = json!({ "first_day": first, "days": width, "rotations": body.rotations });
    Ok(columns.finish(&head))
}

/// Rounds minutes to a `u16`, saturating.
#[expect(
    clippy::as_conversions,
    clippy::cast_possible_truncation,
    clippy::cast_sign_loss,
    reason = "the conversion saturates"
)]
fn whole(value: f64) -> u16 {
    value.round() as u16
}

/// Converts days since 2000 to days since 1970.
fn since_1970(day: i32) -> i32 {
    i32::try_from(i64::from(day) + UNIX_DAYS).unwrap_or(i32::MAX)
}

fn places(rotations: &[String]) -> BTreeMap<Uuid, u16> {
    (0..OPEN).zip(rotations).filter_map(|(place, id)| Some((id.parse().ok()?, place))).collect()
}

/// A dictionary that assigns an index to each distinct code.
#[derive(Default)]
struct Codes {
    names: Vec<String>,
    places: BTreeMap<String, u16>,
}

impl Codes {
    fn place(&mut self, datum: &Datum) -> u16 {
        let name = if let Datum::Text(name) = datum { name.as_str() } else { "" };
        if let Some(place) = self.places.get(name) {
            return *place;
        }
        let place = u16::try_from(self.names.len()).unwrap_or(u16::MAX);
        self.places.insert(name.to_owned(), place);
        self.names.push(name.to_owned());
        place
    }
}

/// The response body under construction, with one buffer per column.
struct Columns(Vec<Vec<u8>>);

impl Columns {
    fn new(columns: &[(&str, usize)]) -> Self {
        Self(columns.iter().map(|_| Vec::new()).collect())
    }

    fn put(&mut self, column: usize, value: &[u8]) {
        self.0[column].extend_from_slice(value);
    }

    fn finish(self, head: &Value) -> Vec<u8> {
        let mut head = head.to_string().into_bytes();
        head.resize(head.len().next_multiple_of(8), b' ');
        let mut out = FORMAT.to_le_bytes().to_vec();
        out.extend_from_slice(&u32::try_from(head.len()).unwrap_or(u32::MAX).to_le_bytes());
        out.append(&mut head);
        for mut column in self.0 {
            out.append(&mut column);
            out.resize(out.len().next_multiple_of(8), 0);
        }
        out
    }
}

fn put_leg(
    columns: &mut Columns,
    row: &[Datum],
    places: &BTreeMap<Uuid, u16>,
    codes: &mut Codes,
    in_minutes: bool,
) {
    for (column, datum) in row.iter().enumerate() {
        let (name, _) = LEG_COLUMNS[column];
        match (name, datum) {
            ("id", Datum::Uuid(id)) => columns.put(column, id.as_bytes()),
            (_, Datum::TimestampTz(_)) if in_minutes => {
                columns.put(column, &minutes(datum).unwrap_or_default().to_le_bytes());
            }
            (_, Datum::TimestampTz(at)) => columns.put(column, &exact(at + TO_2000).to_le_bytes()),
            (_, Datum::Date(day)) => columns.put(column, &since_1970(*day).to_le_bytes()),
            ("rotation", Datum::Uuid(id)) => {
                let place = places.get(id).copied().unwrap_or(OPEN);
                columns.put(column, &place.to_le_bytes());
            }
            ("rotation", _) => columns.put(column, &OPEN.to_le_bytes()),
            (_, Datum::Int4(number)) => {
                let number = i16::try_from(*number).unwrap_or(i16::MAX);
                columns.put(column, &number.to_le_bytes());
            }
            ("suffix" | "service", Datum::Text(text)) => {
                columns.put(column, &[text.as_bytes().first().copied().unwrap_or(0)]);
            }
            (_, Datum::Bool(value)) => columns.put(column, &[u8::from(*value)]),
            (_, code) => columns.put(column, &codes.place(code).to_le_bytes()),
        }
    }
}

/// Converts a timestamp to minutes since 1970, or returns `None` if it is not a whole minute or is out of range.
fn minutes(at: &Datum) -> Option<i32> {
    const MINUTE: i64 = 60_000_000;
    let Datum::TimestampTz(at) = at else { return None };
    let at = at.checked_add(TO_2000).filter(|at| at % MINUTE == 0)?;
    i32::try_from(at / MINUTE).ok()
}

#[expect(
    clippy::as_conversions,
    clippy::cast_precision_loss,
    reason = "exact for 285 years around 1970"
)]
fn exact(microseconds: i64) -> f64 {
    microseconds as f64
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn columns_begin_at_multiples_of_eight() {
        let mut columns = Columns::new(&[("number", 2), ("pinned", 1)]);
        columns.put(0, &[1, 0]);
        columns.put(1, &[7]);
        let bytes = columns.finish(&json!({ "days": 1 }));
        let length = usize::try_from(u32::from_le_bytes(bytes[4..8].try_into().unwrap())).unwrap();
        assert_eq!((length, bytes.len()), (16, 8 + 16 + 8 + 8));
        let head: Value = serde_json::from_slice(&bytes[8..8 + length]).unwrap();
        assert_eq!(head["days"], 1);
        assert_eq!((bytes[24], bytes[32]), (1, 7));
    }

    #[test]
    fn a_leg_takes_47_bytes() {
        assert_eq!(LEG_COLUMNS.iter().map(|(_, bytes)| bytes).sum::<usize>(), 47);
    }

    #[test]
    fn only_whole_minutes_are_sent_as_minutes() {
        let at = |microseconds| minutes(&Datum::TimestampTz(microseconds));
        assert_eq!(at(0), Some(15_778_080));
        assert_eq!(at(-TO_2000 - 60_000_000), Some(-1));
        assert_eq!(at(1_000_000), None);
        assert_eq!(at(i64::MAX), None);
    }
}
