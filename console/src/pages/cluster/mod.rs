//! The Cluster page.

mod nodes;
mod page;
mod problems;
pub(crate) mod samples;
mod upkeep;

use std::sync::Arc;

use axum::Router;
use axum::routing::{get, post};

use crate::pages::common::alarm;
use crate::sessions::ConsoleState;

pub(super) fn router() -> Router<Arc<ConsoleState>> {
    Router::new()
        .route("/cluster", get(page::page))
        .route("/cluster/alarm", get(alarm::poll))
        .route("/cluster/cancel", post(page::cancel))
}
