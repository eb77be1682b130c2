//! The Violations page, and the fragments that its rows load.

mod findings;
mod fixes;
mod further;
mod house_rules;
mod page;
mod series_fix;
mod unchecked;

use std::sync::Arc;

use axum::Router;
use axum::routing::get;

use crate::sessions::ConsoleState;

pub(super) fn router() -> Router<Arc<ConsoleState>> {
    Router::new()
        .route("/violations", get(page::page))
        .route("/violations/cause", get(page::cause))
        .route("/violations/fixes", get(fixes::page).post(fixes::apply))
        .route(further::PATH, get(further::page))
        .route(house_rules::PATH, get(house_rules::page))
        .route(series_fix::PATH, get(series_fix::page).post(series_fix::page))
}
