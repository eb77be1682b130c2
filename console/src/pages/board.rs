//! The board page: the HTML shell that loads the JavaScript application.

use axum::response::Response;
use maud::html;
use rotabase_queries::error::SqlState;

use super::{Reader, is_empty, layout, no_legs};

pub(super) async fn page(Reader(visit): Reader) -> Response {
    let files = &visit.console.shared.files;
    let more = html! {
        script type="module" async src=(files.address("board/early.js")) {}
        @for style in ["board.css", "plan.css"] { link rel="stylesheet" href=(files.address(style)); }
        @for module in files.board_modules() { link rel="modulepreload" href=(module); }
        script type="module" src=(files.address("board/main.js")) {}
    };
    let is_empty = match is_empty(&visit).await {
        Err(refusal) if refusal.error.state == SqlState::INSUFFICIENT_PRIVILEGE => {
            return layout::answer(&visit, "/", "Board", html! {}, Err(refusal)).await;
        }
        // Ignore other errors: the board's script reports them and retries.
        is_empty => is_empty.unwrap_or(false),
    };
    let body = html! {
        @if is_empty { p.note { (no_legs()) } }
        main #board data-position=(visit.console.shared.live.positions()) { noscript { p.note { "The board requires JavaScript. The other pages work without it." } } }
    };
    layout::page(&visit, "/", "Board", more, body).await
}
