//! `/api/series`: finds the series of the legs that a form changes. A series is the legs of one flight and route that
//! have the same times, either local or in UTC. Unlike a row of `flight_series`, it continues across gaps and changes
//! of aircraft type.

use std::collections::BTreeMap;

use axum::Json;
use rotabase_database::internal::session::Session;
use serde::Deserialize;

use crate::error::{HttpError, Result, SqlResult};
use crate::sessions::{
    AuthenticatedRequest, Plan, SessionResult, TextRow, bound, fetch, group_reads,
};

/// The maximum number of legs in a request.
const LEGS_MAX: usize = 8;

/// The maximum number of days between a leg and the others of its flight that are returned.
const DAYS_MAX: &str = "1100";

/// The request body: the ids of legs.
#[derive(Debug, Deserialize)]
pub(super) struct SeriesRequest {
    legs: Vec<String>,
    /// Whether to compare times in UTC instead of local times.
    #[serde(default)]
    utc: bool,
    #[serde(flatten)]
    plan: Plan,
}

/// The ids of the legs with the flight and route of one leg, each with whether it belongs to that leg's series.
type Flight = BTreeMap<String, bool>;

/// Returns the [`Flight`] of each requested leg. It is empty if the leg does not exist.
pub(super) async fn answer(
    request: AuthenticatedRequest,
    Json(SeriesRequest { legs, utc, plan }): Json<SeriesRequest>,
) -> Result<SessionResult<BTreeMap<String, Flight>>> {
    if legs.len() > LEGS_MAX {
        return Err(HttpError::malformed(format!(
            "cannot find the series of more than {LEGS_MAX} legs"
        )));
    }
    let result = request.work(plan.settings(), move |session| {
        Box::pin(async move {
            group_reads(session).await?;
            let mut flights = BTreeMap::new();
            for leg in legs {
                let flight = flight_of(session, &leg, utc).await?;
                flights.insert(leg, flight);
            }
            Ok(flights)
        })
    });
    result.await
}

async fn flight_of(session: &mut Session, leg: &str, is_utc: bool) -> SqlResult<Flight> {
    const KEY: &str = "SELECT carrier, flight_number, suffix, departure_airport, arrival_airport, day_of_origin, id, $2::int
        FROM legs WHERE id = $1::uuid";
    // The local STD and STA count from the midnight of the day of origin.
    const LOCAL: &str = "extract(epoch FROM departure_time) - extract(epoch FROM day_of_origin) + departure_utc_offset * 60,
        extract(epoch FROM arrival_time) - extract(epoch FROM day_of_origin) + arrival_utc_offset * 60";
    // The day of origin is a local date, so a clock change can alter it for the same time in UTC.
    const UTC: &str = "(departure_time AT TIME ZONE 'UTC')::time, arrival_time - departure_time";
    let times = if is_utc { UTC } else { LOCAL };
    let sql = format!(
        "SELECT id, id = $7::uuid, {times}, extract(epoch FROM arrival_time - departure_time)
        FROM legs WHERE carrier = $1 AND flight_number = $2 AND suffix = $3 AND departure_airport = $4 AND arrival_airport = $5
            AND day_of_origin BETWEEN $6::date - $8::int AND $6::date + $8::int"
    );
    let Some(key) = fetch::<TextRow>(session, KEY, &bound(&[leg, DAYS_MAX])).await?.pop() else {
        return Ok(Flight::new());
    };
    let legs: Vec<(String, bool, String, String, String)> = fetch(session, &sql, &key).await?;
    let Some((_, _, own_std, own_sta, own_block)) = legs.iter().find(|it| it.1).cloned() else {
        return Ok(Flight::new());
    };
    // A clock change at one airport alters the STA or the block time.
    let member = |(id, _, std, sta, block): (_, _, String, String, String)| {
        (id, std == own_std && (sta == own_sta || block == own_block))
    };
    Ok(legs.into_iter().map(member).collect())
}
