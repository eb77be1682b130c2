//! Serves every route a second time below `/scenario:NAME`, where its statements run in that scenario.
//!
//! Pages write their links as if they were in the plan. This middleware removes the prefix from a request, and adds it
//! to the links and redirects of the response, so that no link can leave the scenario by omission.

use axum::body::Body;
use axum::extract::Request;
use axum::http::{HeaderValue, StatusCode, header};
use axum::middleware::Next;
use axum::response::{IntoResponse, Response};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, utf8_percent_encode};

/// The start of the prefix. The name follows in the same segment, because browsers remove a segment such as `..`.
const MARK: &str = "/scenario:";

/// The characters of a name that are percent-encoded.
const ENCODED: &AsciiSet = &NON_ALPHANUMERIC.remove(b'-').remove(b'_').remove(b'.');

/// The starts of the paths that are the same in every scenario. The pages of one change describe the plan.
const UNSCOPED: [&str; 5] = [MARK, "/assets/", "/changes/", "/login", "/logout"];

/// The scenario of a request. A request for the plan has none.
#[derive(Clone, Debug)]
pub(crate) struct Scenario(pub(crate) String);

/// Returns the address of `path` in the scenario `name`.
pub(crate) fn in_scenario(name: &str, path: &str) -> String {
    format!("{MARK}{}{path}", utf8_percent_encode(name, ENCODED))
}

/// Returns a link from a page of a scenario to `path` in the plan.
pub(crate) fn in_plan(path: &str) -> String {
    format!("{MARK}{path}")
}

/// Moves the prefix of a request into its extensions, and into the addresses of the response.
pub(crate) async fn enter(mut request: Request, next: Next) -> Response {
    let target = request.uri().path_and_query().map_or("", |it| it.as_str());
    let Some(rest) = target.strip_prefix(MARK) else { return next.run(request).await };
    let (name, path) = rest.split_at(rest.find(['/', '?']).unwrap_or(rest.len()));
    let uri = format!("/{}", path.trim_start_matches('/')).parse();
    let (Ok(name), Ok(uri)) = (percent_decode_str(name).decode_utf8().map(String::from), uri)
    else {
        return StatusCode::NOT_FOUND.into_response();
    };
    if name.is_empty() {
        return StatusCode::NOT_FOUND.into_response();
    }
    let prefix = in_scenario(&name, "");
    *request.uri_mut() = uri;
    request.extensions_mut().insert(Scenario(name));
    let (mut parts, body) = next.run(request).await.into_parts();
    if let Some(location) = parts.headers.get_mut(header::LOCATION)
        && let Ok(Ok(scoped)) =
            location.to_str().map(|it| HeaderValue::try_from(scoped(&prefix, it)))
    {
        *location = scoped;
    }
    if !parts
        .headers
        .get(header::CONTENT_TYPE)
        .is_some_and(|it| it.as_bytes().starts_with(b"text/html"))
    {
        return Response::from_parts(parts, body);
    }
    // A page is already complete in memory.
    let Ok(page) = axum::body::to_bytes(body, usize::MAX).await else {
        return StatusCode::INTERNAL_SERVER_ERROR.into_response();
    };
    parts.headers.remove(header::CONTENT_LENGTH);
    Response::from_parts(
        parts,
        Body::from(with_scoped_links(&prefix, &String::from_utf8_lossy(&page))),
    )
}

fn scoped(prefix: &str, address: &str) -> String {
    match address.strip_prefix(MARK) {
        Some(in_plan) if in_plan.starts_with('/') => in_plan.to_owned(),
        _ if !address.starts_with('/') || UNSCOPED.iter().any(|it| address.starts_with(it)) => {
            address.to_owned()
        }
        _ => format!("{prefix}{address}"),
    }
}

/// Rewrites the attributes that hold addresses. The templates escape all other quotation marks.
fn with_scoped_links(prefix: &str, page: &str) -> String {
    let (mut parts, mut is_address) = (Vec::new(), false);
    for part in page.split('"') {
        parts.push(if is_address { scoped(prefix, part) } else { part.to_owned() });
        is_address = parts.len() % 2 == 1
            && [" href=", " action=", " formaction=", " data-board="]
                .iter()
                .any(|it| part.ends_with(it));
    }
    parts.join("\"")
}

#[cfg(test)]
mod tests {
    use maud::html;

    use super::*;

    #[test]
    fn links_stay_in_the_scenario_unless_they_name_another_schedule() {
        let page = |[own, plan]: [&str; 2]| {
            html! {
                a href=(own) title="/flights" { "href=\"/flights\"" }
                form action=(own) { input value=" href=" name="/" formaction=(own); }
                a href=(plan) {} a href="/scenario:b/" {} a href="?page=2" {} link href="/assets/1/style.css";
            }
            .0
        };
        let prefix = in_scenario("a/ü b", "");
        assert_eq!(
            with_scoped_links(&prefix, &page(["/flights?x=1", &in_plan("/data")])),
            page(["/scenario:a%2F%C3%BC%20b/flights?x=1", "/data"])
        );
    }
}
