//! The list of users, and the forms that add, change and remove one.

use axum::Form;
use axum::extract::Query;
use axum::http::{HeaderMap, StatusCode, header};
use axum::response::Response;
use maud::{Html, html};
use rotabase_database::internal::session::Backend as _;
use rotabase_queries::error::error;
use serde::Deserialize;

use super::accounts::{self, Change, PASSWORD_LENGTH_MIN, PassedViews, User};
use super::level::Level;
use crate::error::{HttpError, Result};
use crate::pages::common::{Reader, key_and_version, key_field, layout, listing};
use crate::sessions::{AuthenticatedRequest, token};

const PATH: &str = "/users";
const TITLE: &str = "Users";

/// The number of hexadecimal digits in a generated password.
const GENERATED_LENGTH: usize = 20;

#[derive(Clone, Copy, Default, Deserialize, PartialEq, Eq)]
#[serde(rename_all = "lowercase")]
enum Command {
    #[default]
    Add,
    Change,
    Reset,
    Remove,
}

/// The parameters of the page, which select the form beside the list, and the fields of that form.
#[derive(Default, Deserialize)]
#[serde(default)]
pub(super) struct Fields {
    command: Command,
    name: String,
    level: Option<Level>,
    password: String,
    page: usize,
    /// The version of the user that the form first showed.
    seen: Option<String>,
    /// The new name, if the administrator has confirmed that its namesake is another person.
    confirmed: String,
    /// An existing user whose name differs from the new one only in case.
    #[serde(skip)]
    namesake: Option<String>,
}

pub(super) async fn show(Reader(request): Reader, Query(fields): Query<Fields>) -> Response {
    let body = body(&request, &fields, html! {}).await;
    layout::answer(&request, PATH, TITLE, html! {}, body).await
}

/// Runs a command. The response is not a redirect, because it is the only copy of a generated password.
pub(super) async fn submit(
    Reader(request): Reader,
    headers: HeaderMap,
    Form(mut fields): Form<Fields>,
) -> Response {
    match execute(&request, &headers, &mut fields).await {
        Ok(message) => {
            let next = Fields { page: fields.page, ..Fields::default() };
            let body = body(&request, &next, message).await;
            layout::answer(&request, PATH, TITLE, html! {}, body).await
        }
        Err(refusal) => {
            fields.seen.take_if(|_| refusal.status == StatusCode::CONFLICT);
            let body = body(&request, &fields, layout::error(&refusal)).await;
            layout::rejection(&request, PATH, TITLE, &refusal, body).await
        }
    }
}

/// Fails unless the role is a superuser, since no other role can grant all privileges.
fn require_administrator(request: &AuthenticatedRequest) -> Result<()> {
    let refusal = || HttpError::forbidden("Only administrators can manage users.");
    request.is_administrator().then_some(()).ok_or_else(refusal)
}

/// Fails if a new name differs from a user's only in case, unless the administrator has confirmed it.
async fn check_namesake(request: &AuthenticatedRequest, fields: &mut Fields) -> Result<()> {
    const NAMESAKE: &str =
        "SELECT rolname FROM pg_roles WHERE rolcanlogin AND lower(rolname) = lower($1)
        AND NOT EXISTS (SELECT 1 FROM pg_roles WHERE rolname::text = $1)";
    let name = fields.name.trim();
    accounts::check_name(name)?;

    fields.namesake = request.within(None).first(NAMESAKE, &[name]).await?;
    match &fields.namesake {
        Some(other) if fields.confirmed != name => {
            let error = error!(
                DUPLICATE_OBJECT,
                "The user {other} already exists. Is {name} another person?"
            );
            Err(error.with_hint("If so, confirm that in the form, and add the user again.").into())
        }
        _ => Ok(()),
    }
}

/// Runs a command and returns its confirmation.
async fn execute(
    request: &AuthenticatedRequest,
    headers: &HeaderMap,
    fields: &mut Fields,
) -> Result<Html> {
    require_administrator(request)?;
    if fields.command == Command::Add {
        check_namesake(request, fields).await?;
    }
    let name = if fields.command == Command::Add { fields.name.trim() } else { &fields.name };
    let level = fields.level.ok_or_else(|| HttpError::malformed("Choose an access level."));
    let random = token(request.console.random.as_ref());
    let generated = fields.password.is_empty().then_some(&random[..GENERATED_LENGTH]);
    let verifier = accounts::verifier(request, generated.unwrap_or(&fields.password));
    let (change, done) = match fields.command {
        Command::Add => (Change::Add(level?, verifier.await?), "Added"),
        Command::Change => (Change::Level(level?), "Changed the access of"),
        Command::Reset => (Change::Password(verifier.await?), "Reset the password of"),
        Command::Remove => (Change::Remove, "Removed"),
    };
    let passed = accounts::apply(request, name, change, fields.seen.clone()).await?;
    let scheme = if request.peer.is_encrypted { "https" } else { "http" };
    let host = headers.get(header::HOST).and_then(|it| it.to_str().ok()).unwrap_or_default();
    let invites = matches!(fields.command, Command::Add | Command::Reset);
    Ok(html! {
        div.success role="status" {
            b { (done) " " (name) "." }
            @if let Some(PassedViews { views, owner }) = passed {
                " The role " (owner) ", which has a Viewer's privileges and no login, now owns these SQL views: " (views) "."
            }
            @if invites {
                " Pass these details on." @if generated.is_some() { " The password is shown only now." }
                pre #invitation {
                    "Address:  " (scheme) "://" (host) "/\nUser:     " (name)
                    @if let Some(password) = generated { "\nPassword: " (password) }
                }
            }
        }
        @if invites && request.peer.is_local() {
            p.note {
                "You are connected from the server's own computer. Colleagues elsewhere need its network address, and a server started with "
                code { "--http 0.0.0.0:PORT" } " and either " code { "tls_certificate" } " or " code { "console_plain_networks" }
                ". See “Let colleagues connect” in the manual."
            }
        }
    })
}

async fn body(request: &AuthenticatedRequest, fields: &Fields, message: Html) -> Result<Html> {
    require_administrator(request)?;
    let is_replica = request.is_replica().await?;
    let users = User::list(request, fields.page).await?;
    let headings = html! { th { "User" } th { "Access" } (listing::unseen_heading("Actions")) };
    let body = html! {
        @for user in users.iter().take(listing::ROWS) { (row(request, user, fields.page, is_replica)) }
    };
    let selected = users.iter().find(|it| fields.command != Command::Add && it.name == fields.name);
    Ok(html! {
        main.page.users {
            (layout::title(TITLE, "", &html! {}))
            (message)
            div.halves {
                div { (listing::table(TITLE, "rows", &headings, &body)) (listing::pages(&request.link(PATH), fields.page, users.len())) }
                @if is_replica { p.note { "This node is a read replica. Manage users on a node that accepts writes." } }
                @else { (form(request, fields, selected)) }
            }
        }
    })
}

fn row(request: &AuthenticatedRequest, user: &User, page: usize, is_replica: bool) -> Html {
    let address = request.link(PATH).with("page", page).with("name", &user.name);
    let is_own = user.name == request.login.role;
    let has_password =
        request.console.database.login(&user.name).is_some_and(|it| it.verifier.is_some());
    html! {
        tr {
            td {
                b { (user.name) }
                @if is_own { " " span.badge { "you" } }
                @if !has_password { " " span.badge.warned { "no password" } }
                @else if user.is_expired { " " span.badge.warned { "password expired" } }
            }
            td {
                (user.level.map_or("Custom", |it| it.label().0))
                @for group in user.groups.iter().filter(|it| !Level::is_group(it)) { " " span.badge { "member of " (group) } }
            }
            td.links {
                @if is_own && !is_replica { a href=(request.link("/password")) { "Change password…" } }
                @if !is_replica && !accounts::is_protected(request, &user.name) {
                    @for (command, label) in [("change", "Change access…"), ("reset", "Reset password…"), ("remove", "Remove…")] {
                        a href=(address.with("command", command)) { (label) }
                    }
                }
            }
        }
    }
}

/// Renders the form of a command for the selected user, or else the form that adds a user.
fn form(request: &AuthenticatedRequest, fields: &Fields, selected: Option<&User>) -> Html {
    let password = html! {
        label { "Password" input name="password" type="password" minlength=(PASSWORD_LENGTH_MIN) autocomplete="new-password" placeholder="Leave empty to generate one"; }
    };
    let (command, title, content) = match (fields.command, selected) {
        (Command::Change, Some(user)) => (
            "change",
            "Change access",
            html! {
                (levels(fields.level.or(user.level)))
                p.quiet { "This replaces all of the user's privileges and memberships, including any granted in SQL." }
                @if let (Some(Level::Administrator), Some(views)) = (user.level, &user.views) {
                    p.notice { "With any other access, the user loses these SQL views, and they run with a Viewer's privileges: " (views) }
                }
            },
        ),
        (Command::Reset, Some(user)) => (
            "reset",
            "Reset password",
            html! {
                (password)
                p.quiet { "The user is logged out." @if user.is_expired { " The new password does not expire." } }
            },
        ),
        (Command::Remove, Some(user)) => (
            "remove",
            "Remove user",
            html! {
                p { "The user is logged out at once. Their changes and scenarios are kept." }
                @match (user.level, &user.views) {
                    (Some(Level::Administrator), Some(views)) => { p.notice { "These SQL views of the user remain, and then run with a Viewer's privileges: " (views) } }
                    (_, Some(views)) => { p.notice { "A role of this name remains without a login, because it owns these SQL views: " (views) } }
                    (_, None) => {}
                }
            },
        ),
        _ => (
            "add",
            "Add user",
            html! {
                label { "User name" input name="name" value=(fields.name) required autofocus autocomplete="off" autocapitalize="none" spellcheck="false"; }
                @if let Some(other) = &fields.namesake {
                    label.switch { input type="checkbox" name="confirmed" value=(fields.name.trim()); " Add a second user beside " (other) }
                }
                (levels(fields.level.or(Some(Level::Viewer))))
                (password)
            },
        ),
    };
    html! {
        form.box.account method="post" action=(request.link(PATH)) {
            h2 { (title) @if let Some(user) = selected { ": " (user.name) } }
            (content)
            input type="hidden" name="page" value=(fields.page);
            @if let Some(user) = selected { (key_and_version(request, fields.seen.as_ref().unwrap_or(&user.version))) }
            @else { (key_field(request)) }
            div.fields {
                button.main.danger[command == "remove"] type="submit" name="command" value=(command) { (title) }
                @if let Some(user) = selected {
                    input type="hidden" name="name" value=(user.name);
                    a.button href=(request.link(PATH)) { "Cancel" }
                }
            }
        }
    }
}

fn levels(chosen: Option<Level>) -> Html {
    html! {
        fieldset {
            legend.unseen { "Access" }
            @for level in Level::ALL {
                @let (name, description) = level.label();
                label { input type="radio" name="level" value=(name) required checked[chosen == Some(level)]; b { (name) } span.quiet { (description) } }
            }
        }
    }
}
