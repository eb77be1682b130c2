//! The cookies in which the browser remembers its exports: the options, and the encoding that they share with the marks.
//!
//! By default, nginx allows 4 kB for all headers of a response, and 8 kB for the cookies of a request. A response
//! therefore sets at most one of the two cookies.

use axum::http::{HeaderMap, HeaderValue};
use percent_encoding::{AsciiSet, CONTROLS, percent_decode_str, utf8_percent_encode};

use crate::exchange::export::PublishingOptions;
use crate::sessions::{AuthenticatedRequest, cookie};

/// The lifetime of a cookie in seconds. Browsers allow 400 days.
const REMEMBERED_SECONDS: u64 = 400 * 86_400;

/// The maximum size of a cookie's value. The other headers of a response take up to 700 bytes.
pub(super) const COOKIE_BYTES_MAX: usize = 3200;

/// The separators of fields and marks, and the characters that a cookie cannot hold.
const ESCAPED: &AsciiSet =
    &CONTROLS.add(b'|').add(b'&').add(b'%').add(b' ').add(b'"').add(b',').add(b';').add(b'\\');

pub(super) fn join_fields<'f>(fields: impl IntoIterator<Item = &'f String>) -> String {
    let escaped = fields.into_iter().map(|it| utf8_percent_encode(it, ESCAPED).to_string());
    escaped.collect::<Vec<_>>().join("|")
}

/// Reverses [`join_fields`]. Missing fields are empty.
pub(super) fn split_fields<const N: usize>(text: &str) -> [String; N] {
    let mut fields = text.split('|').map(|it| percent_decode_str(it).decode_utf8_lossy());
    std::array::from_fn(|_| fields.next().unwrap_or_default().into_owned())
}

/// Returns the value of a `Set-Cookie` header, or `None` if the cookie is too long.
pub(super) fn set_cookie(name: &str, value: &str, path: &str) -> Option<HeaderValue> {
    if value.len() > COOKIE_BYTES_MAX {
        return None;
    }
    let attributes = format!("Path={path}; Max-Age={REMEMBERED_SECONDS}; HttpOnly; SameSite=Lax");
    format!("{name}={value}; {attributes}").parse().ok()
}

fn options_name(request: &AuthenticatedRequest) -> String {
    format!("{}_export", request.console.cookie)
}

/// Returns the options of the last export from the form.
pub(super) fn remembered_options(
    request: &AuthenticatedRequest,
    headers: &HeaderMap,
) -> PublishingOptions {
    let text = cookie(headers, &options_name(request)).unwrap_or_default();
    let [configurations, terminals, status, e_ticketing] = split_fields(text);
    PublishingOptions { configurations, terminals, status, e_ticketing }
}

/// Returns the cookie that remembers the options, or `None` if they are too long.
pub(super) fn options_cookie(
    request: &AuthenticatedRequest,
    options: &PublishingOptions,
) -> Option<HeaderValue> {
    let PublishingOptions { configurations, terminals, status, e_ticketing } = options;
    let value = join_fields([configurations, terminals, status, e_ticketing]);
    // The pages of scenarios are not below /data.
    set_cookie(&options_name(request), &value, "/")
}
