//! The hidden fields of a form that writes.

use maud::{Html, html};

use crate::sessions::{AuthenticatedRequest, token};

/// The name of the form field or query parameter that holds the key of a submission.
pub(crate) const KEY_FIELD: &str = "submission";

/// Renders a new key, with which the form is saved at most once.
pub(crate) fn key_field(request: &AuthenticatedRequest) -> Html {
    html! { input type="hidden" name=(KEY_FIELD) value=(token(request.console.random.as_ref())); }
}

/// Like [`key_field`], and adds the version or the digest of the state that the form shows.
pub(crate) fn key_and_version(request: &AuthenticatedRequest, seen: &str) -> Html {
    html! { (key_field(request)) input type="hidden" name="seen" value=(seen); }
}
