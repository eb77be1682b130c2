//! The middleware that saves each submitted form at most once, and reports repeats and unknown outcomes.

use std::sync::Arc;

use axum::body::{Body, Bytes};
use axum::extract::{FromRequest as _, FromRequestParts as _, Request, State};
use axum::http::request::Parts;
use axum::http::{Method, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse as _, Response};
use maud::html;
use rotabase_queries::error::SqlState;

use super::common::{KEY_FIELD, layout, saved};
use crate::changes::record_failure;
use crate::error::{HttpError, Result};
use crate::sessions::{AuthenticatedRequest, ConsoleState, SubmissionState};

/// Marks a request whose script navigates by itself. It gets 204 instead of a redirect, which `fetch` would follow.
const MANUAL_REDIRECT: &str = "rotabase-manual-redirect";

const REPEATED: &str = "This was already saved. The repeated request stored nothing.";

/// Runs a POST request unless another one with its key has been saved. A request without a key always runs.
pub(crate) async fn submit_once(
    State(console): State<Arc<ConsoleState>>,
    request: Request,
    next: Next,
) -> Response {
    // The board's changes have their key in a JSON body, and their own responses.
    if request.method() != Method::POST || request.uri().path() == "/api/change" {
        return next.run(request).await;
    }

    let (mut parts, body) = request.into_parts();
    let is_manual = parts.headers.contains_key(MANUAL_REDIRECT);
    let response = match AuthenticatedRequest::from_request_parts(&mut parts, &console).await {
        Ok(request) => submit(request, parts, body, next).await,
        Err(refusal) if is_manual => Err(refusal),
        Err(_) => Ok(next.run(Request::from_parts(parts, body)).await),
    };

    let mut response = response.into_response();
    if is_manual && response.status() == StatusCode::SEE_OTHER {
        *response.status_mut() = StatusCode::NO_CONTENT;
    }
    response
}

async fn submit(
    mut request: AuthenticatedRequest,
    mut parts: Parts,
    body: Body,
    next: Next,
) -> Result<Response> {
    let (key, body) = read_key(&parts, body).await?;
    let Some(key) = key else { return Ok(next.run(Request::from_parts(parts, body)).await) };
    let submission = request.console.submissions.find_or_add(&request.login.role, &key)?;
    request.submission = Some(Arc::clone(&submission));
    parts.extensions.insert(Arc::clone(&submission));

    let path = parts.uri.path().to_owned();
    let mut destination = submission.destination.lock().await;
    if submission.state() >= SubmissionState::Saved {
        // Free SQL counts as saved once it has run, even if it found no row to change.
        if submission.state() == SubmissionState::Saved
            && matches!(path.as_str(), "/sql" | "/api/sql")
            && request.has_only_recorded_key().await.unwrap_or(false)
        {
            return unchanged(&path);
        }
        return repeated(&request, &path, destination.as_deref()).await;
    }

    let response = next.run(Request::from_parts(parts, body)).await;
    match submission.state() {
        SubmissionState::Unsaved | SubmissionState::Unchanged => Ok(response),
        SubmissionState::Saved => {
            let location = response.headers().get(header::LOCATION);
            *destination = location.and_then(|it| it.to_str().ok()).map(str::to_owned);
            Ok(response)
        }
        SubmissionState::Unknown if committed_change(&request).await.is_none() => unknown(&path),
        SubmissionState::Unknown | SubmissionState::SavedEarlier => {
            repeated(&request, &path, None).await
        }
    }
}

/// Returns the key among the fields of a form, or in the query of a request whose body is a file or JSON.
async fn read_key(parts: &Parts, body: Body) -> Result<(Option<String>, Body)> {
    let find = |fields: &str| {
        let mut pairs = fields.split('&').filter_map(|it| it.split_once('='));
        pairs.find(|(name, key)| *name == KEY_FIELD && !key.is_empty()).map(|it| it.1.to_owned())
    };
    let path = parts.uri.path();
    if is_api(path) || path == "/data/load" {
        return Ok((parts.uri.query().and_then(find), body));
    }

    let fields = Bytes::from_request(Request::new(body), &()).await.map_err(|rejection| {
        HttpError::new(rejection.status(), SqlState::PROTOCOL_VIOLATION, rejection.body_text())
    })?;
    let key = find(&String::from_utf8_lossy(&fields));
    Ok((key, fields.into()))
}

fn is_api(path: &str) -> bool {
    path.starts_with("/api/")
}

async fn committed_change(request: &AuthenticatedRequest) -> Option<String> {
    request.find_committed().await.ok()?.value
}

/// Responds to a request whose key has been saved. `destination` is the page that followed the save.
async fn repeated(
    request: &AuthenticatedRequest,
    path: &str,
    destination: Option<&str>,
) -> Result<Response> {
    record_failure(request, None);
    if is_api(path) {
        return Err(HttpError::new(StatusCode::CONFLICT, SqlState::UNIQUE_VIOLATION, REPEATED));
    }

    let change = committed_change(request).await.unwrap_or_default();
    let body = html! {
        main.page {
            section #answer data-part data-state="loaded" data-destination=[destination] {
                p.notice role="status" { (REPEATED) }
                (saved::message(request, &change).await)
                @if path == "/users" {
                    p { "Passwords are not kept. If you have missed a generated one, reset it on the " a href=(request.link(path)) { "Users page" } "." }
                } @else if path == "/sql" {
                    p { "If the first run was interrupted between two transactions, the later ones have not run." }
                }
                @if let Some(destination) = destination { p.actions { a.button.main href=(destination) { "Continue" } } }
            }
        }
    };
    Ok(layout::page(request, "", "Already saved", html! {}, body).await)
}

/// Responds to the repeat of a request that changed no rows.
fn unchanged(path: &str) -> Result<Response> {
    let error = HttpError::new(
        StatusCode::CONFLICT,
        SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE,
        "nothing was stored, because this request has already run and changed no rows",
    );
    if is_api(path) {
        return Err(error.with_hint("To attempt the change again, use a new key."));
    }

    Ok(layout::bare_error(
        &error.with_hint("To run the statements again, open the SQL page again."),
    ))
}

/// Responds to a request whose commit is in doubt. The page has no form, because that would get a new key.
fn unknown(path: &str) -> Result<Response> {
    let error = HttpError::new(
        StatusCode::BAD_GATEWAY,
        SqlState::TRANSACTION_RESOLUTION_UNKNOWN,
        "it is unknown whether the change was saved",
    );
    if is_api(path) {
        return Err(error.with_hint("Send the request again with the same key."));
    }

    let hint = "Reload this page to send it again. It is stored only once.";
    Ok(layout::bare_error(&error.with_hint(hint)))
}
