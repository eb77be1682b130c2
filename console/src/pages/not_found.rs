//! The 404 response for unknown URLs.

use std::sync::Arc;

use axum::extract::{FromRequestParts as _, Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::html;
use rotabase_queries::error::SqlState;

use super::common::{Reader, layout, wants_page};
use crate::error::HttpError;
use crate::sessions::ConsoleState;

pub(super) async fn page(State(console): State<Arc<ConsoleState>>, request: Request) -> Response {
    let (mut parts, _) = request.into_parts();
    let path = parts.uri.path().to_owned();
    if !wants_page(&parts.method, &parts.headers) {
        let message = format!("no route for {} {path}", parts.method);
        return HttpError::new(StatusCode::NOT_FOUND, SqlState::PROTOCOL_VIOLATION, message)
            .into_response();
    }
    let Reader(request) = match Reader::from_request_parts(&mut parts, &console).await {
        Ok(reader) => reader,
        Err(response) => return response,
    };
    let body = html! {
        main.page.message {
            h1 { "Page not found" }
            p { "There is no page at " code { (path) } ". The link may be wrong or incomplete." }
            p.actions { a.button.main href=(request.link("/")) { "Go to the board" } }
        }
    };
    let mut response = layout::page(&request, "", "Page not found", html! {}, body).await;
    *response.status_mut() = StatusCode::NOT_FOUND;
    response
}
