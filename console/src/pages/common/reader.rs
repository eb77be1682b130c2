//! Identifies the user who requests a page, and sends others to the login page.

use std::sync::Arc;

use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, Method, Uri, header};
use axum::response::{IntoResponse, Response};

use crate::format::Address;
use crate::sessions::{AuthenticatedRequest, ConsoleState, Scenario};

/// Extracts the login of a page request. Without one, it redirects to the login page.
pub(crate) struct Reader(pub(crate) AuthenticatedRequest);

impl FromRequestParts<Arc<ConsoleState>> for Reader {
    type Rejection = Response;

    async fn from_request_parts(
        parts: &mut Parts,
        console: &Arc<ConsoleState>,
    ) -> Result<Self, Response> {
        let request = AuthenticatedRequest::from_request_parts(parts, console).await;
        request.map(Self).map_err(|refusal| {
            if is_fragment_request(&parts.headers) {
                return refusal.into_response();
            }
            // A cookie without a valid login means that the login has ended.
            let mut cookies = parts.headers.get_all(header::COOKIE).iter();
            let name = console.cookie.as_str();
            let was_in = cookies.any(|it| it.to_str().is_ok_and(|it| it.contains(name)));
            to_login(&parts.uri, parts.extensions.get(), was_in)
        })
    }
}

/// Returns whether the request is a GET for an HTML page, as opposed to an API call.
pub(crate) fn wants_page(method: &Method, headers: &HeaderMap) -> bool {
    method == Method::GET && accepts_html(headers)
}

/// Returns whether the client accepts HTML.
pub(crate) fn accepts_html(headers: &HeaderMap) -> bool {
    let accepted = headers.get(header::ACCEPT).and_then(|it| it.to_str().ok());
    accepted.is_some_and(|it| it.contains("text/html"))
}

/// Returns whether the request is a script's fetch of a page fragment, as opposed to a navigation.
pub(crate) fn is_fragment_request(headers: &HeaderMap) -> bool {
    headers.get("sec-fetch-dest").is_some_and(|it| it == "empty")
}

fn to_login(uri: &Uri, scenario: Option<&Scenario>, was_in: bool) -> Response {
    let next = uri.path_and_query().map_or("/", |it| it.as_str());
    let next = Address::new(scenario.map(|it| it.0.as_str()), next).to_string();
    // Pass the startup key on to the login page.
    let key =
        uri.query().and_then(|query| query.split('&').find_map(|pair| pair.strip_prefix("key=")));
    let login = Address::in_plan("/login");
    match key {
        Some(key) => login.with("key", key).redirect(),
        None => login.with("next", next).with("ended", if was_in { "yes" } else { "" }).redirect(),
    }
}
