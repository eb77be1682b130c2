//! Opens a series in the board's editor.

use axum::extract::{Path, Query};
use axum::response::Response;
use serde::Deserialize;

use crate::error::{HttpError, Result};
use crate::format::Address;
use crate::pages::common::{Reader, layout};
use crate::sessions::{AuthenticatedRequest, TextRow};

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PageParams {
    /// The id of any leg of the series.
    leg: String,
    /// The address of the list to which the form returns, with its filter.
    back: String,
}

/// Redirects to the form for an operation, with the period and the days of the series.
pub(super) async fn open(
    Reader(request): Reader,
    Path(operation): Path<String>,
    Query(asked): Query<PageParams>,
) -> Response {
    let address = address(&request, &operation, &asked).await;
    let response = address.map(|it| it.redirect());
    layout::or_error(&request, "/flights", "Flights", response).await
}

async fn address(
    request: &AuthenticatedRequest,
    operation: &str,
    asked: &PageParams,
) -> Result<Address> {
    const FLIGHT: &str = "SELECT carrier, flight_number, suffix, id FROM legs WHERE id = $1::uuid";
    const SERIES: &str = "SELECT leg_ids[1], period_from || '/' || period_to, days_of_operation, frequency_rate FROM flight_series
        WHERE carrier = $1 AND flight_number = $2 AND suffix = $3 AND $4::uuid = ANY (leg_ids)";

    let PageParams { leg, back } = asked;
    let back = if back.is_empty() { "/flights" } else { back };
    let board = request.link("/").and([("do", operation), ("back", back)]);
    match operation {
        "new" => return Ok(board.with("series", "yes")),
        "edit" | "copy" | "cancel" => {}
        _ => return Err(HttpError::not_found(format!("there is no page at /flights/{operation}"))),
    }
    let missing = || {
        HttpError::not_found(format!("leg \"{leg}\" does not exist"))
            .with_hint("The series may have been cancelled.")
    };
    let id = leg.parse::<uuid::Uuid>().map_err(|_| missing())?;
    let flight: TextRow = request.first(FLIGHT, &[&id.to_string()]).await?.ok_or_else(missing)?;
    let series: Vec<[String; 4]> = request.query(SERIES.to_owned(), flight).await?;
    let [first, period, days, rate] = series.into_iter().next().ok_or_else(missing)?;
    Ok(board.with("leg", first).with("period", period).with("days", days).with("rate", rate))
}
