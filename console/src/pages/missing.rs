//! The 404 response for unknown URLs.

use axum::extract::{FromRequestParts as _, Request, State};
use axum::http::StatusCode;
use axum::response::{IntoResponse, Response};
use maud::html;
use rotabase_queries::error::SqlState;

use super::{Reader, frame, is_wanted};
use crate::Console;
use crate::error::Refusal;

pub(super) async fn page(State(console): State<Console>, request: Request) -> Response {
    let (mut parts, _) = request.into_parts();
    let path = parts.uri.path().to_owned();
    if !is_wanted(&parts.method, &parts.headers) {
        let message = format!("there is nothing at {} {path}", parts.method);
        return Refusal::new(StatusCode::NOT_FOUND, SqlState::PROTOCOL_VIOLATION, message)
            .into_response();
    }
    let Reader(visit) = match Reader::from_request_parts(&mut parts, &console).await {
        Ok(reader) => reader,
        Err(response) => return response,
    };
    let body = html! {
        main.page.message {
            h1 { "There is no such page" }
            p { "Nothing is at " code { (path) } ". If a link led here, it is wrong or was cut off." }
            p.actions { a.button.main href="/" { "To the board" } }
        }
    };
    let mut response = frame::page(&visit, "", "No such page", html! {}, body).await;
    *response.status_mut() = StatusCode::NOT_FOUND;
    response
}
