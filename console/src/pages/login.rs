//! The login page and the logout action.

use axum::extract::{Query, State};
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use serde::Deserialize;

use super::address::Address;
use super::{Reader, layout};
use crate::error::HttpError;
use crate::{Console, PasswordPolicy, login};

/// The built-in role that every database has.
const OWNER: &str = "rotabase";

const TITLE: &str = "Log in · Rotabase";

#[derive(Debug, Deserialize)]
pub(super) struct PageParams {
    #[serde(default)]
    key: String,
    #[serde(default)]
    next: String,
    /// Non-empty if the browser's previous login has ended.
    #[serde(default)]
    ended: String,
}

pub(super) async fn page(
    State(console): State<Console>,
    Query(asked): Query<PageParams>,
) -> Response {
    let trusts = console.options().proofs[0] != PasswordPolicy::Password;
    let may_continue = trusts && asked.key == console.key();
    let continue_link = html! {
        @if may_continue {
            form method="post" action="/login" {
                input type="hidden" name="user" value=(OWNER);
                input type="hidden" name="key" value=(asked.key);
                input type="hidden" name="next" value=(asked.next);
                button.main type="submit" autofocus { "Continue as " (OWNER) }
            }
            p.or { "or log in with a password" }
        }
    };
    let ended = html! {
        @if !asked.ended.is_empty() { p.note { "Your login has expired. Log in again to continue." } }
    };
    let advice = html! {
        @if trusts && !may_continue { p.or { "No password? Use the link printed at startup." } }
    };
    let body =
        card(&html! { (ended) (continue_link) (form("", &asked.key, &asked.next)) (advice) });
    layout::bare(TITLE, body).into_response()
}

fn card(body: &Markup) -> Markup {
    html! {
        main.login {
            h1 { "Rotabase" }
            (body)
        }
    }
}

fn form(user: &str, key: &str, next: &str) -> Markup {
    html! {
        form method="post" action="/login" {
            label { "User" input name="user" value=(user) autocomplete="username" autocapitalize="none" spellcheck="false" required
                autofocus[user.is_empty() && key.is_empty()]; }
            label { "Password" input name="password" type="password" autocomplete="current-password" autofocus[!user.is_empty()]; }
            input type="hidden" name="key" value=(key);
            input type="hidden" name="next" value=(next);
            button type="submit" { "Log in" }
        }
    }
}

/// Renders the login page again, with the reason why the login failed.
pub(crate) fn login_again(refusal: &HttpError, user: &str, key: &str, next: &str) -> Response {
    let back = Address::new("/login", [("key", key), ("next", next)]);
    let body = card(&html! {
        (layout::error(&refusal.error))
        (form(user, key, next))
        @if !key.is_empty() { p.or { a href=(back) { "Continue without a password" } } }
    });
    (refusal.status, layout::bare(TITLE, body)).into_response()
}

/// Ends the login and redirects to the login page.
pub(super) async fn leave(Reader(visit): Reader) -> Response {
    login::end(&visit, Redirect::to("/login"))
}
