//! `/api/cancellation`: finds the change that cancelled a flight on one day, for the board's search box.

use axum::Json;
use axum::extract::Query;
use serde::Deserialize;
use serde_json::{Value, json};

use crate::changes::search::Flight;
use crate::error::Result;
use crate::format::or_blank;
use crate::sessions::AuthenticatedRequest;

#[derive(Debug, Deserialize)]
pub(super) struct DatedFlight {
    flight: String,
    /// The day of origin, as an ISO date.
    day: String,
}

/// Returns the change and its author, or null if the plan has no such cancellation.
pub(super) async fn answer(
    request: AuthenticatedRequest,
    Query(DatedFlight { flight, day }): Query<DatedFlight>,
) -> Result<Json<Option<Value>>> {
    let Some(flight) = Flight::parse(&flight) else { return Ok(Json(None)) };
    let found = flight.cancellation(&request, &day).await?;
    Ok(Json(found.map(|(change, by)| json!({ "change": or_blank(&change), "by": by }))))
}
