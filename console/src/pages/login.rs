//! The login page and the logout action.

use std::sync::Arc;

use axum::extract::{Query, State};
use axum::http::HeaderMap;
use axum::response::{IntoResponse, Response};
use axum::{Extension, Form, Json};
use maud::{Html, html};
use rotabase_database::internal::roles::BOOTSTRAP_ROLE;
use serde::Deserialize;
use serde_json::json;

use super::common::{accepts_html, layout};
use crate::error::HttpError;
use crate::format::Address;
use crate::sessions::{
    AuthenticatedRequest, ConsoleState, LoginForm, Peer, authentication, local_redirect,
};

const TITLE: &str = "Log in · Rotabase";

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct PageParams {
    key: String,
    next: String,
    /// Non-empty if the browser's previous login has ended.
    ended: String,
}

pub(super) async fn page(
    State(console): State<Arc<ConsoleState>>,
    Query(asked): Query<PageParams>,
) -> Response {
    let trusts = authentication::admits_without_password(&console);
    let has_key = asked.key == console.key;
    let may_continue = trusts && has_key;
    let continue_link = html! {
        @if may_continue {
            form method="post" action=(Address::in_plan("/login")) {
                input type="hidden" name="user" value=(BOOTSTRAP_ROLE);
                input type="hidden" name="key" value=(asked.key);
                input type="hidden" name="next" value=(asked.next);
                button.main type="submit" autofocus { "Continue as " (BOOTSTRAP_ROLE) }
            }
            p.or { "or log in with a password" }
        }
    };
    let ended = html! {
        @if !asked.ended.is_empty() { p.note { "Your login has ended. Log in again to continue." } }
    };
    let advice = html! {
        @if trusts && !has_key { p.or { "No password? Use the link printed at startup." } }
    };
    let body =
        card(&html! { (ended) (continue_link) (form("", &asked.key, &asked.next)) (advice) });
    layout::bare(TITLE, body).into_response()
}

fn card(body: &Html) -> Html {
    html! {
        main.login {
            h1 { "Rotabase" }
            (body)
        }
    }
}

fn form(user: &str, key: &str, next: &str) -> Html {
    html! {
        form method="post" action=(Address::in_plan("/login")) {
            label { "User" input name="user" value=(user) autocomplete="username" autocapitalize="none" spellcheck="false" required
                autofocus[user.is_empty() && key.is_empty()]; }
            label { "Password" input name="password" type="password" autocomplete="current-password" autofocus[!user.is_empty()]; }
            input type="hidden" name="key" value=(key);
            input type="hidden" name="next" value=(next);
            button type="submit" { "Log in" }
        }
    }
}

/// Logs a role in. Redirects a browser to the requested page, and returns JSON to other clients.
pub(crate) async fn log_in(
    State(console): State<Arc<ConsoleState>>,
    Extension(peer): Extension<Peer>,
    headers: HeaderMap,
    Form(mut claim): Form<LoginForm>,
) -> Response {
    claim.user = claim.user.trim().to_owned();
    let is_page = accepts_html(&headers);
    let answer = if is_page {
        let options = console.options();
        let next = if claim.next.is_empty() { &options.start_page } else { &claim.next };
        Address::in_plan(local_redirect(next)).redirect()
    } else {
        Json(json!({ "user": claim.user })).into_response()
    };
    match authentication::begin(&console, &peer, &claim, answer).await {
        Ok(answer) => answer,
        Err(refusal) if is_page => login_again(&console, &refusal, &claim),
        Err(refusal) => refusal.into_response(),
    }
}

/// Renders the login page again, with the reason why the login failed.
fn login_again(console: &ConsoleState, refusal: &HttpError, claim: &LoginForm) -> Response {
    let LoginForm { user, key, next, .. } = claim;
    let may_continue = !key.is_empty() && authentication::admits_without_password(console);
    let back = Address::in_plan("/login").and([("key", key), ("next", next)]);
    let body = card(&html! {
        (layout::error(refusal))
        (form(user, key, next))
        @if may_continue { p.or { a href=(back) { "Continue without a password" } } }
    });
    (refusal.status, layout::bare(TITLE, body)).into_response()
}

/// Ends the login, unless it has expired, and redirects to the login page.
pub(super) async fn leave(request: Result<AuthenticatedRequest, HttpError>) -> Response {
    let response = Address::in_plan("/login").redirect();
    match request {
        Ok(request) => authentication::end(&request, response),
        Err(_) => response,
    }
}
