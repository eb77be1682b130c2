//! Serves every route a second time below `/scenario:NAME`, where its statements run in that scenario.
//!
//! This middleware removes the prefix from a request. Pages add it to each link that they build.

use axum::extract::Request;
use axum::http::StatusCode;
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use percent_encoding::percent_decode_str;

use crate::format::SCENARIO_PREFIX;

/// The scenario of a request. A request for the plan has none.
#[derive(Clone, Debug)]
pub(crate) struct Scenario(pub(crate) String);

/// Moves the prefix of a request into its extensions.
pub(crate) async fn enter(mut request: Request, next: Next) -> Response {
    let target = request.uri().path_and_query().map_or("", |it| it.as_str());
    let Some(rest) = target.strip_prefix(SCENARIO_PREFIX) else { return next.run(request).await };
    let (name, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let uri = format!("/{}", path.trim_start_matches('/')).parse();
    let (Ok(name), Ok(uri)) = (percent_decode_str(name).decode_utf8().map(String::from), uri)
    else {
        return StatusCode::NOT_FOUND.into_response();
    };
    if name.is_empty() {
        return StatusCode::NOT_FOUND.into_response();
    }

    *request.uri_mut() = uri;
    request.extensions_mut().insert(Scenario(name));
    next.run(request).await
}
