//! Reports the saves that failed after their browser had left. Every page shows them until the user dismisses them.

use axum::extract::Path;
use axum::http::StatusCode;
use maud::{Html, html};
use rotabase_queries::error::SqlState;

use super::wording;
use crate::sessions::AuthenticatedRequest;

pub(super) fn render(request: &AuthenticatedRequest) -> Html {
    let saves = request.login.failed_saves.lock().clone();
    html! {
        @for save in saves {
            @let error = wording::for_planners(&save.error);
            @let is_unknown = error.state == SqlState::TRANSACTION_RESOLUTION_UNKNOWN;
            div.error.unsaved role="alert" {
                button type="button" data-dismiss=(save.id) { "Dismiss" }
                p { b { (save.title) " · " @if is_unknown { "possibly " } "not saved: " } (error.message) }
                @if let Some(detail) = &error.detail { p.detail { (detail) } }
            }
        }
    }
}

/// Returns the messages to a page that was loaded before a save failed.
pub(crate) async fn list(request: AuthenticatedRequest) -> Html {
    html! { section data-part { (render(&request)) } }
}

pub(crate) async fn dismiss(request: AuthenticatedRequest, Path(id): Path<String>) -> StatusCode {
    request.login.failed_saves.lock().retain(|it| it.id != id);
    StatusCode::NO_CONTENT
}
