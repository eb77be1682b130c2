//! The console's HTML pages, rendered from typed templates that escape all values. All pages except the board work
//! without JavaScript.
//!
//! Every link is an `Address`, so that it stays in the request's scenario unless it names another schedule.

mod board;
mod changes;
mod cluster;
pub(crate) mod common;
mod data;
mod flights;
mod keys;
mod login;
mod not_found;
mod reports;
mod scenarios;
mod sql;
mod submission;
mod unassigned;
mod users;
mod violations;

use std::sync::Arc;

use axum::Router;
use axum::extract::DefaultBodyLimit;
use axum::routing::{MethodRouter, get, post};

use crate::sessions::ConsoleState;

pub(crate) use cluster::samples::Samples;
pub(crate) use submission::submit_once;

/// The maximum size of a form that needs no login.
const ANONYMOUS_FORM_BYTES_MAX: usize = 256 << 10;

/// Returns the route that logs a browser or a script in.
pub(crate) fn log_in() -> MethodRouter<Arc<ConsoleState>> {
    post(login::log_in).layer(DefaultBodyLimit::max(ANONYMOUS_FORM_BYTES_MAX))
}

/// Returns the routes of all pages.
pub(crate) fn router() -> Router<Arc<ConsoleState>> {
    Router::new()
        .route("/", get(board::page))
        .route("/unassigned", get(unassigned::page))
        .route("/login", log_in().get(login::page))
        .route("/logout", post(login::leave))
        .route("/keys", get(keys::page))
        .route("/reports", get(reports::page))
        .route("/sql", get(sql::page).post(sql::run))
        .route(
            "/times",
            post(common::times::choose).layer(DefaultBodyLimit::max(ANONYMOUS_FORM_BYTES_MAX)),
        )
        .route("/unsaved", get(common::unsaved::list))
        .route("/unsaved/{id}", post(common::unsaved::dismiss))
        .merge(changes::router())
        .merge(cluster::router())
        .merge(data::router())
        .merge(flights::router())
        .merge(scenarios::router())
        .merge(users::router())
        .merge(violations::router())
        .method_not_allowed_fallback(not_found::page)
        .fallback(not_found::page)
}
