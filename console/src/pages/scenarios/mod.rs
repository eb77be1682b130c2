//! The pages of scenarios. All other pages work in a scenario through the prefix of their address.

mod conflict;
mod decide;
mod entries;
mod groups;
mod list;
mod merge;
mod moves;
pub(super) mod review;

use std::sync::Arc;

use axum::Router;
use axum::routing::get;

use crate::sessions::ConsoleState;

pub(super) fn router() -> Router<Arc<ConsoleState>> {
    Router::new()
        .route("/scenarios", get(list::page).post(list::create))
        .route("/scenario/delete", get(list::ask_delete).post(list::delete))
        .route("/scenario/decide", get(decide::ask).post(decide::decide))
        .route("/scenario/merge", get(merge::page).post(merge::page))
}
