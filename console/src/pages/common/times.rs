//! The user's choice between UTC and local times. It is stored in a cookie, which the board also reads and writes.

use std::convert::Infallible;

use axum::Form;
use axum::extract::FromRequestParts;
use axum::http::request::Parts;
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse as _, Response};
use maud::{Html, html};
use serde::Deserialize;

use crate::format::Address;
use crate::sessions::{cookie, local_redirect};

const COOKIE: &str = "rotabase_times";

/// The cookie in which the board stores the time zone of its axis in local mode.
const ZONE_COOKIE: &str = "rotabase_zone";

/// The lifetime of the cookie in seconds.
const LIFETIME: u32 = 365 * 24 * 60 * 60;

/// The time mode of a request.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "lowercase")]
pub(crate) enum Times {
    /// Times are in UTC, and a leg's date is the UTC date of its departure. This is the default.
    Utc,
    /// Times are those of each station, and a leg's date is its day of origin.
    Local,
}

impl Times {
    pub(crate) fn value(self) -> &'static str {
        match self {
            Self::Utc => "utc",
            Self::Local => "local",
        }
    }

    /// Renders the buttons that choose the mode and then reload `page`. They are a form of their own.
    pub(crate) fn switch(self, page: &Address) -> Html {
        html! {
            form.times method="post" action=(Address::in_plan("/times")) aria-label="Time mode" {
                input type="hidden" name="next" value=(page);
                @for (mode, label) in [(Self::Utc, "UTC"), (Self::Local, "Local time")] {
                    button type="submit" name="times" value=(mode.value()) aria-pressed=(mode == self) { (label) }
                }
            }
        }
    }
}

impl<S: Sync> FromRequestParts<S> for Times {
    type Rejection = Infallible;

    async fn from_request_parts(parts: &mut Parts, _: &S) -> Result<Self, Infallible> {
        let is_local = cookie(&parts.headers, COOKIE) == Some(Self::Local.value());
        Ok(if is_local { Self::Local } else { Self::Utc })
    }
}

/// Returns the time zone of the board's axis, if the user sees local times.
pub(crate) fn axis_zone(headers: &HeaderMap) -> Option<&str> {
    cookie(headers, ZONE_COOKIE).filter(|_| cookie(headers, COOKIE) == Some(Times::Local.value()))
}

/// The fields of [`Times::switch`].
#[derive(Debug, Deserialize)]
pub(crate) struct Choice {
    times: Times,
    next: String,
}

/// Stores the chosen mode and returns to the page.
pub(crate) async fn choose(Form(Choice { times, next }): Form<Choice>) -> Response {
    let cookie = format!("{COOKIE}={}; Path=/; Max-Age={LIFETIME}; SameSite=Lax", times.value());
    let page = Address::in_plan(local_redirect(&next));
    ([(header::SET_COOKIE, cookie)], page.redirect()).into_response()
}
