//! The Data page: imports, exports and the editable tables.

mod assign;
mod closures;
mod delete;
mod downloads;
mod export_breaches;
mod export_cookies;
mod export_form;
mod files;
mod import;
mod local_times;
mod marks;
mod missing_airports;
mod next_step;
mod notices;
mod rows;
mod save;
mod tables;
mod tail_assignment;
mod time_zones;

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::{get, post};

use crate::sessions::ConsoleState;

pub(super) fn router() -> Router<Arc<ConsoleState>> {
    Router::new()
        .route("/data", get(files::page))
        .route("/data/airports/missing", get(missing_airports::part))
        .route("/data/airports/zones", post(time_zones::resolve))
        .route(
            "/data/airplane_rotations/preview",
            get(tail_assignment::page).post(tail_assignment::page),
        )
        .route("/data/closures", get(closures::show).post(closures::submit))
        .route("/data/export/{file}", get(downloads::answer))
        .route("/data/load", post(import::answer).layer(DefaultBodyLimit::disable()))
        .route("/data/{table}", get(rows::page).post(save::answer))
        .route("/data/{table}/delete", get(delete::page).post(delete::page))
        .route("/data/rotations/assign", get(assign::page).post(assign::page))
}
