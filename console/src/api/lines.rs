//! `/api/lines`: returns all data for the board's lines in one response: airports, airplanes, rotations,
//! assignments, maintenance periods and ground time rules. The browser sorts the lines and packs unassigned rotations into them.

use axum::Json;
use rotabase_database::internal::HouseRule;
use rotabase_database::internal::session::{Reply, Session};
use rotabase_queries::error::SqlError;
use rotabase_queries::types::Datum;
use rotabase_queries::types::datetime::calendar::UNIX_DAYS;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::error::{Result, SqlResult};
use crate::exchange::filter::{FilterTerm, condition, unassigned_condition};
use crate::sessions::{AuthenticatedRequest, Plan, SessionResult, ask, ask_optional, group_reads};

/// The maximum number of rotations on a board. It allows weekly rotations for 3,000 airplanes over a season.
const ROTATIONS_MAX: usize = 100_000;

/// Microseconds from 1970 to 2000.
pub(crate) const TO_2000: i64 = UNIX_DAYS * 86_400_000_000;

/// The request body: a filter, and an optional time range over which to total the matching legs.
#[derive(Clone, Debug, Deserialize)]
pub(crate) struct LinesRequest {
    from: Option<String>,
    to: Option<String>,
    #[serde(default)]
    filter: Vec<FilterTerm>,
    #[serde(flatten)]
    plan: Plan,
}

const AIRPORTS: &str =
    "SELECT code, extract(epoch FROM minimum_ground_time)::float8 / 60, time_zone, departures FROM airports
    LEFT JOIN (SELECT departure_airport AS code, count(*) AS departures FROM legs GROUP BY 1) counted USING (code)
    ORDER BY code";
const AIRPLANES: &str =
    "SELECT registration, aircraft_type, extract(epoch FROM minimum_ground_time)::float8 / 60
    FROM airplanes ORDER BY registration";
const PERIODS: &str = "SELECT registration, id, airport, extract(epoch FROM starts_at)::float8,
    extract(epoch FROM ends_at)::float8, description, revision FROM maintenance_periods ORDER BY starts_at";
const RULES: &str =
    "SELECT airport, aircraft_type, extract(epoch FROM minimum_ground_time)::float8 / 60
    FROM ground_time_rules";
const ASSIGNMENTS: &str = "SELECT registration, rotation_id FROM airplane_rotations";
const ROTATIONS: &str = "SELECT id, name, legs, first_departure, last_arrival FROM rotations
    ORDER BY name, first_departure, id";

// SELECT on `legs` suffices for a board. Its rotations then have no names, and its airplanes no types.
const MAY_READ_ROTATIONS: &str = "SELECT 1 WHERE has_table_privilege('rotations', 'SELECT')";
const ROTATIONS_OF_LEGS: &str =
    "SELECT rotation_id, NULL, count(*), min(departure_time), max(arrival_time) FROM legs
    WHERE rotation_id IS NOT NULL GROUP BY 1 ORDER BY 4, 1";
const ASSIGNED_AIRPLANES: &str =
    "SELECT registration, NULL, NULL FROM airplane_rotations GROUP BY 1 ORDER BY 1";

const VIOLATIONS: &str = "SELECT rotation_id, kind, count(*) FROM schedule_violations
    WHERE rotation_id IS NOT NULL GROUP BY 1, 2";

/// Returns an object of row lists. Rows are arrays, which the browser reads by position.
pub(crate) async fn answer(
    request: AuthenticatedRequest,
    Json(body): Json<LinesRequest>,
) -> Result<SessionResult<Value>> {
    let condition = condition(&body.filter)?;
    let unassigned = unassigned_condition(&body.filter)?;
    let settings = body.plan.clone().settings();
    request.work(settings, |session| Box::pin(read(session, body, condition, unassigned))).await
}

async fn read(
    session: &mut Session,
    body: LinesRequest,
    condition: Option<String>,
    unassigned: Option<String>,
) -> SqlResult<Value> {
    group_reads(session).await?;
    let filter = condition.as_ref().map_or_else(String::new, |it| format!(" AND {it}"));
    let in_view = format!(
            "SELECT rotation_id, count(*), extract(epoch FROM sum(arrival_time - departure_time))::float8 / 60,
                min(departure_time)
             FROM legs WHERE departure_time >= $1 AND departure_time < $2{filter} GROUP BY 1"
        );
    let sums = match [body.from, body.to] {
        days @ [Some(_), Some(_)] => rows(&ask(session, &in_view, &days).await?),
        _ => Vec::new(),
    };
    let airplanes = match ask_optional(session, AIRPLANES, &[]).await? {
        Some(airplanes) => airplanes,
        None => ask(session, ASSIGNED_AIRPLANES, &[]).await?,
    };
    let is_denied = ask(session, MAY_READ_ROTATIONS, &[]).await?.rows.is_empty();
    let rotations = if is_denied { ROTATIONS_OF_LEGS } else { ROTATIONS };
    let rotations = session.run_text(rotations, &[], ROTATIONS_MAX).await?.pop();
    let rotations = rotations
        .ok_or_else(|| SqlError::internal("the query for rotations returned no result"))?;
    Ok(json!({
        "airports": ask_optional(session, AIRPORTS, &[]).await?.as_ref().map_or_default(rows),
        "airplanes": rows(&airplanes),
        "periods": ask_optional(session, PERIODS, &[]).await?.as_ref().map(rows),
        "rules": ask_optional(session, RULES, &[]).await?.as_ref().map(rows),
        "flown": rows(&ask(session, ASSIGNMENTS, &[]).await?),
        "rotations": rows(&rotations),
        "has_more": rotations.has_more,
        "in_view": sums,
        "violations": rows(&ask(session, VIOLATIONS, &[]).await?),
        "has_house_rules": !HouseRule::all(session).is_empty(),
        "condition": condition,
        "unassigned_condition": unassigned,
    }))
}

/// Converts rows to JSON arrays. Timestamps become milliseconds since 1970.
fn rows(reply: &Reply) -> Vec<Vec<Value>> {
    reply.rows.iter().map(|row| row.iter().map(value).collect()).collect()
}

fn value(datum: &Datum) -> Value {
    match datum {
        Datum::Int8(number) => json!(number),
        Datum::Float8(number) => json!(number),
        Datum::TimestampTz(at) => json!((at + TO_2000) / 1000),
        Datum::Text(text) => json!(text.as_str()),
        Datum::Uuid(id) => json!(id.to_string()),
        _ => Value::Null,
    }
}
