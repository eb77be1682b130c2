//! The page on which users change their own password.

use axum::Form;
use axum::extract::RawQuery;
use axum::response::Response;
use maud::{Html, html};
use rotabase_database::internal::roles::BOOTSTRAP_ROLE;
use rotabase_database::internal::session::Backend as _;
use serde::Deserialize;

use super::accounts::{self, PASSWORD_LENGTH_MIN};
use crate::changes::Action;
use crate::error::{HttpError, Result};
use crate::pages::common::{Reader, key_field, layout};
use crate::sessions::{AuthenticatedRequest, authentication};

const PATH: &str = "/password";
const TITLE: &str = "Change password";

#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    current: String,
    new: String,
    repeated: String,
}

pub(super) async fn show(Reader(request): Reader, RawQuery(query): RawQuery) -> Response {
    let message = html! {
        @if query.as_deref() == Some("changed") { p.success role="status" { "Your password was changed. Other browsers must log in again." } }
    };
    let body = body(&request, message).await;
    layout::answer(&request, PATH, TITLE, html! {}, body).await
}

pub(super) async fn submit(Reader(request): Reader, Form(fields): Form<Fields>) -> Response {
    match change(&request, &fields).await {
        Ok(response) => response,
        Err(refusal) => {
            let body = body(&request, layout::error(&refusal)).await;
            layout::rejection(&request, PATH, TITLE, &refusal, body).await
        }
    }
}

async fn change(request: &AuthenticatedRequest, fields: &Fields) -> Result<Response> {
    if fields.new != fields.repeated {
        return Err(HttpError::malformed("The two new passwords differ."));
    }
    authentication::confirm(request, &fields.current).await?;
    let verifier = accounts::verifier(request, &fields.new).await?;
    let action = Action::of(&format!("ALTER ROLE SESSION_USER PASSWORD '{verifier}'"), Vec::new());
    action.save(&request.within(None), "").await?;

    request.console.database.prepare_login().await;
    Ok(authentication::renew(request, verifier, request.link("/password?changed").redirect()))
}

async fn body(request: &AuthenticatedRequest, message: Html) -> Result<Html> {
    let (role, is_replica) = (&request.login.role, request.is_replica().await?);
    let has_password = request.console.database.login(role).is_some_and(|it| it.verifier.is_some());
    Ok(html! {
        main.page.password {
            (layout::title(TITLE, role, &html! {}))
            (message)
            @if is_replica { p.note { "This node is a read replica. Change your password on a node that accepts writes." } }
            @else {
                form.box.account method="post" action=(request.link(PATH)) {
                    input hidden autocomplete="username" value=(role);
                    @if has_password { label { "Current password" input name="current" type="password" required autofocus autocomplete="current-password"; } }
                    @else { p { "You have no password yet. Once you set one, every login asks for it, even through the link printed at startup." } }
                    @if !has_password && role == BOOTSTRAP_ROLE { p.notice { "Every other user then needs a password too. Users without one are logged out." } }
                    @for (name, label) in [("new", "New password"), ("repeated", "Repeat the new password")] {
                        label { (label) input name=(name) type="password" required minlength=(PASSWORD_LENGTH_MIN) autocomplete="new-password"; }
                    }
                    (key_field(request))
                    div.fields { button.main type="submit" { (TITLE) } }
                }
            }
        }
    })
}
