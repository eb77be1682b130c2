//! The board page: the HTML shell that loads the JavaScript application.

use std::sync::Arc;

use axum::Extension;
use axum::response::Response;
use maud::html;
use rotabase_queries::error::SqlState;
use serde_json::json;

use super::common::{Reader, layout};
use crate::api::live::Live;
use crate::format::KINDS;

pub(super) async fn page(
    Reader(request): Reader,
    Extension(live): Extension<Arc<Live>>,
) -> Response {
    let files = &request.console.files;
    let more = html! {
        script type="module" async src=(files.address("board/early.js")) {}
        @for style in ["board.css", "plan.css"] { link rel="stylesheet" href=(files.address(style)); }
        @for module in files.board_modules() { link rel="modulepreload" href=(module); }
        script type="module" src=(files.address("board/main.js")) {}
    };
    let is_empty = match request.has_no_legs().await {
        Err(refusal) if refusal.error.state == SqlState::INSUFFICIENT_PRIVILEGE => {
            return layout::answer(&request, "/", "Board", html! {}, Err(refusal)).await;
        }
        // Ignore other errors: the board's script reports them and retries.
        is_empty => is_empty.unwrap_or(false),
    };
    let body = html! {
        @if is_empty { p.note { (layout::empty_schedule(&request).await) } }
        main #board data-position=(live.positions()) data-kinds=(json!(*KINDS)) {
            noscript { p.note { "The board requires JavaScript. The other pages work without it." } }
        }
    };
    layout::page(&request, "/", "Board", more, body).await
}
