//! The routes that scripts call: those under `/api/`, and the assets.

mod breaches;
mod cancellation;
mod change;
mod legs;
mod lines;
pub(crate) mod live;
mod live_scenario;
mod load;
mod login;
mod parameter;
mod series;
mod sql;
pub(crate) mod unassigned;

use std::sync::Arc;

use axum::Router;
use axum::extract::{DefaultBodyLimit, Path, State};
use axum::response::Response;
use axum::routing::{MethodRouter, get, post};

use crate::files;
use crate::sessions::ConsoleState;

/// The maximum size of an API request body, except for file uploads.
const REQUEST_BYTES_MAX: usize = 64 << 20;

/// Returns the routes. `log_in` is the handler of the login page, which also answers scripts.
pub(crate) fn router(log_in: MethodRouter<Arc<ConsoleState>>) -> Router<Arc<ConsoleState>> {
    Router::new()
        .route("/api/login", log_in.delete(login::log_out))
        .route("/api/me", get(login::me))
        .route("/api/sql", post(sql::answer))
        .route("/api/change", post(change::answer))
        .route("/api/change/cancel", post(change::cancel))
        .route("/api/lines", post(lines::answer))
        .route("/api/legs", post(legs::answer))
        .route("/api/days", post(legs::handle_days))
        .route("/api/breaches", post(breaches::answer))
        .route("/api/series", post(series::answer))
        .route("/api/unassigned", get(unassigned::answer))
        .route("/api/cancellation", get(cancellation::answer))
        .route("/api/live", get(live::answer))
        .route("/api/unload", get(load::unload))
        .layer(DefaultBodyLimit::max(REQUEST_BYTES_MAX))
        .route("/api/load", post(load::load).layer(DefaultBodyLimit::disable()))
        .route("/assets/{version}/{*path}", get(asset))
}

async fn asset(
    State(console): State<Arc<ConsoleState>>,
    Path((version, path)): Path<(String, String)>,
) -> Response {
    files::serve(&console.files, &version, &path)
}
