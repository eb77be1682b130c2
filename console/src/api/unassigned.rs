//! `/api/unassigned`: finds the legs of a row of the Unassigned page, whose ids would not fit into a link.

use axum::Json;
use axum::extract::Query;
use serde::Deserialize;

use crate::error::Result;
use crate::sessions::AuthenticatedRequest;

/// The unassigned legs, each with the nearest ferry flight of its type and route within two hours.
const LEGS_WITH_FERRIES: &str = "SELECT DISTINCT ON (leg.id) leg.*, ferry.flight AS ferry,
        ferry.departure_time - leg.departure_time AS shift
    FROM rotabase.unassigned_legs leg
    LEFT JOIN (SELECT concat(carrier, flight_number, suffix) AS flight, aircraft_type,
            departure_airport, arrival_airport, departure_time
        FROM legs WHERE service_type = 'P' AND rotation_id IN (SELECT rotation_id FROM airplane_rotations)) ferry
    ON ferry.departure_airport = leg.departure_airport AND ferry.arrival_airport = leg.arrival_airport
        AND ferry.aircraft_type = leg.aircraft_type AND leg.reason <> 'not planned'
        AND ferry.departure_time - leg.departure_time BETWEEN interval '-2 hours' AND interval '2 hours'
    ORDER BY leg.id, abs(extract(epoch FROM ferry.departure_time - leg.departure_time)), shift DESC, ferry.flight";

/// The columns of [`listed_legs`] that the legs of a row share.
pub(crate) const ROW_KEY: &str = "carrier, flight_number, suffix, departure_airport,
    arrival_airport, std, aircraft_type, reason, has_departed, shift";

/// Returns the query for the unassigned legs, with their dates and times in UTC or in local time.
pub(crate) fn listed_legs(is_utc: bool) -> String {
    let (day, departure) = if is_utc {
        ("departure_time::date", "departure_time")
    } else {
        ("day_of_origin", "departure_time + departure_utc_offset * interval '1 minute'")
    };

    format!(
        "SELECT *, {day} AS day, {departure} AS shown_departure,
            to_char({departure}, 'HH24:MI') AS std, departure_time < now() AS has_departed
        FROM ({LEGS_WITH_FERRIES}) unassigned"
    )
}

/// The query parameters: the id of one of the row's legs, and the page's time mode.
#[derive(Debug, Deserialize)]
pub(super) struct RowParams {
    leg: String,
    utc: bool,
}

/// Returns the ids of the row's legs, or none if the leg is not unassigned.
pub(super) async fn answer(
    request: AuthenticatedRequest,
    Query(RowParams { leg, utc }): Query<RowParams>,
) -> Result<Json<Vec<String>>> {
    let legs = listed_legs(utc);
    let sql = format!(
        "SELECT unnest(ids) FROM (SELECT array_agg(id) AS ids FROM ({legs}) listed
            GROUP BY {ROW_KEY} HAVING bool_or(id = $1::uuid)) found"
    );
    Ok(Json(request.rows(&sql, &[&leg]).await?))
}
