//! The Changes page, and the pages of one change.

mod change;
mod list;
mod undo;

use std::sync::Arc;

use axum::Router;
use axum::routing::get;

use crate::sessions::ConsoleState;

pub(super) fn router() -> Router<Arc<ConsoleState>> {
    Router::new()
        .route("/changes", get(list::page))
        .route("/changes/news", get(list::news))
        .route("/changes/{id}", get(change::page))
        .route("/changes/{id}/violations", get(change::violations))
        .route("/changes/{id}/legs", get(change::legs))
        .route("/changes/{id}/undo", get(undo::page).post(undo::save))
}
