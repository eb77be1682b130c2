//! The Flights page, which lists the view `flight_series`. The board's forms edit a series.

mod editor;
mod list;
mod row;

use std::sync::Arc;

use axum::Router;
use axum::routing::get;

use crate::sessions::ConsoleState;

pub(super) fn router() -> Router<Arc<ConsoleState>> {
    Router::new()
        .route("/flights", get(list::page))
        .route("/flights/{operation}", get(editor::open))
}
