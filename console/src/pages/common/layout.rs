//! The layout that all pages share: the HTML document, the navigation bar and error messages.

use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Html, html};
use rotabase_database::internal::session::{Severity, TypedNotice};
use rotabase_queries::error::{SqlError, SqlState};

use super::reader::is_fragment_request;
use super::selector::Selector;
use super::unassigned::COUNT_UNASSIGNED;
use super::{alarm, unsaved, wording};
use crate::changes::{describe_save, record_failure};
use crate::error::{HttpError, Result};
use crate::format::{Address, grouped};
use crate::sessions::{AuthenticatedRequest, navigation_settings, settings_with};

/// The paths and labels of the navigation entries that require SELECT on `legs`.
const PLANNING_PAGES: [(&str, &str); 6] = [
    ("/", "Board"),
    ("/flights", "Flights"),
    ("/violations", "Violations"),
    ("/changes", "Changes"),
    ("/reports", "Reports"),
    ("/data", "Data"),
];

/// The planning pages that also read rotations, airplanes and airports.
const FLEET_PAGES: [&str; 2] = ["/violations", "/reports"];

/// Asset URLs for pages without a login. They have no real version, so browsers do not cache them.
const STYLE: &str = "/assets/any/style.css";
const ICON: &str = "/assets/any/pages/icon.svg";

/// Returns the name of the page at `/cluster`. The query also works on a partitioned node.
pub(crate) async fn cluster_title(request: &AuthenticatedRequest) -> &'static str {
    const NODES: &str = "SELECT node FROM rotabase.nodes";
    let settings = settings_with("rotabase.consistency", "eventual");
    let nodes = request.within(None).query_with::<()>(settings, NODES.to_owned(), Vec::new()).await;
    if nodes.is_ok_and(|it| it.value.len() == 1) { "Server" } else { "Cluster" }
}

/// Counts the violations and the unassigned legs.
async fn counts(request: &AuthenticatedRequest) -> Result<[u64; 2]> {
    let sql = format!("SELECT (SELECT count(*) FROM schedule_violations), ({COUNT_UNASSIGNED})");
    let read = request.query_with(navigation_settings(), sql, Vec::new());
    Ok(read.await?.value.pop().unwrap_or_default())
}

/// Renders a page with the navigation bar. `more` is added to the HTML head.
pub(crate) async fn page(
    request: &AuthenticatedRequest,
    path: &str,
    title: &str,
    more: Html,
    body: Html,
) -> Response {
    describe_save(&format!("Your change on the page \"{title}\""));
    let header = match header(request, path).await {
        Ok(header) => header,
        Err(refusal) => return failed(request, &refusal),
    };
    let files = &request.console.files;
    let more = html! {
        script type="module" src=(files.address("pages/frame.js")) {}
        @if path != "/" { @for module in files.page_modules() { link rel="modulepreload" href=(module); } }
        (more)
    };
    let body = html! { (header) (unsaved::render(request)) (body) };
    let addresses = [files.address("style.css"), files.address("pages/icon.svg")];
    let scenario = request.scenario.as_ref().map_or_default(|name| format!("[{name}] "));
    document(&format!("{scenario}{title} · Rotabase"), &addresses, &more, &body).into_response()
}

/// Renders a page with its body, or with the error that occurred while reading the body.
pub(crate) async fn answer(
    request: &AuthenticatedRequest,
    path: &str,
    title: &str,
    more: Html,
    body: Result<Html>,
) -> Response {
    match body {
        Ok(body) => page(request, path, title, more, body).await,
        Err(refusal) => {
            record_failure(request, Some(&refusal));
            let body = html! { main.page.message { (refused(&refusal, &request.login.role)) } };
            let mut response = page(request, path, title, html! {}, body).await;
            *response.status_mut() = refusal.status;
            response
        }
    }
}

/// Returns the response, or renders the page for the error that prevented it.
pub(crate) async fn or_error(
    request: &AuthenticatedRequest,
    path: &str,
    title: &str,
    response: Result<Response>,
) -> Response {
    match response {
        Ok(response) => response,
        Err(refusal) => answer(request, path, title, html! {}, Err(refusal)).await,
    }
}

/// Like [`answer`], for a body that contains the error `refusal`, whose status the response gets.
pub(crate) async fn rejection(
    request: &AuthenticatedRequest,
    path: &str,
    title: &str,
    refusal: &HttpError,
    body: Result<Html>,
) -> Response {
    record_failure(request, Some(refusal));
    let mut response = answer(request, path, title, html! {}, body).await;
    *response.status_mut() = refusal.status;
    response
}

/// Returns whether a part of a page has no content.
pub(crate) fn is_empty(part: &Html) -> bool {
    part.clone().into_string().is_empty()
}

/// Renders the title of a page, with a subtitle and the page's main buttons.
pub(crate) fn title(title: &str, subtitle: &str, buttons: &Html) -> Html {
    html! {
        div.title {
            h1 { (title) }
            @if !subtitle.is_empty() { p { (subtitle) } }
            @if !is_empty(buttons) { div.end { (buttons) } }
        }
    }
}

/// Renders a fragment that other pages embed. A navigation gets a full page. A script, which fetches many fragments,
/// gets only the fragment.
pub(crate) async fn part(
    request: &AuthenticatedRequest,
    headers: &HeaderMap,
    path: &str,
    title: &str,
    body: Result<Html>,
) -> Response {
    if !is_fragment_request(headers) {
        return answer(request, path, title, html! {}, body).await;
    }
    match body {
        Ok(body) => bare(title, body).into_response(),
        Err(refusal) => (refusal.status, bare(title, error(&refusal))).into_response(),
    }
}

/// Renders the reason why a page cannot be shown, with advice for the user.
pub(crate) fn refused(refusal: &HttpError, role: &str) -> Html {
    let (title, advice) = match refusal.status {
        _ if refusal.error.state == SqlState::INSUFFICIENT_PRIVILEGE => (
            format!("{role} does not have access to this page"),
            "Ask an administrator to grant the privilege, or log in as another user.",
        ),
        StatusCode::NOT_FOUND => {
            ("Page not found".to_owned(), "The link may be wrong or incomplete.")
        }
        StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT => (
            "The database is unavailable".to_owned(),
            "No data was lost. Reload the page in a moment, or check the Server or Cluster page for problems.",
        ),
        _ => return error(refusal),
    };
    html! { h1 { (title) } p { (advice) } (error(refusal)) }
}

/// Renders the navigation bar, and the banner of a scenario.
async fn header(request: &AuthenticatedRequest, path: &str) -> Result<Html> {
    const RIGHTS: &str = "SELECT has_table_privilege('legs', 'SELECT'), pg_is_in_recovery(),
        has_table_privilege('rotations', 'SELECT') AND has_table_privilege('airplanes', 'SELECT') AND has_table_privilege('airports', 'SELECT')";
    let [may_read, is_replica, may_read_fleet]: [bool; 3] = request.row(RIGHTS, &[]).await?;
    // Ignore a failed count, so that a partitioned node can still show its pages.
    let counts = if may_read { counts(request).await.ok() } else { None };
    let [violations, unassigned] = counts.unwrap_or_default();
    let cluster_title = cluster_title(request).await;
    let scenarios = Selector::read(request).await;

    let is_readable = |path| may_read && (may_read_fleet || !FLEET_PAGES.contains(&path));
    let pages: Vec<_> = PLANNING_PAGES.into_iter().filter(|it| is_readable(it.0)).collect();
    let entry = |(other, name): (&str, &str)| {
        html! {
            a href=(request.link(other)) aria-current=[(other == path).then_some("page")] {
                (name)
                @if other == "/violations" && violations > 0 { " " b.count { (grouped(violations)) } }
                @if other == "/changes" && request.scenario.is_none() { " " b.count.news hidden title="Changes by other users since your last visit" {} }
            }
        }
    };
    let is_technical = request.is_administrator() || pages.is_empty();
    let is_temporary = request.console.options().is_temporary;
    // These entries are in the user menu, unless the role is an administrator or has no other pages.
    let technical_pages =
        [Some(("/sql", "SQL")), (!is_temporary).then_some(("/cluster", cluster_title))];
    Ok(html! {
        header.head.in-scenario[request.scenario.is_some()] {
            a.brand href=(request.link("/")) { "Rotabase" }
            nav aria-label="Pages" {
                @for page in &pages {
                    @if page.0 == "/changes" {
                        a #unassigned href=(request.link("/unassigned")) hidden[unassigned == 0] aria-current=[(path == "/unassigned").then_some("page")] {
                            "Unassigned " b.count { (grouped(unassigned)) }
                        }
                    }
                    (entry(*page))
                }
                @if request.is_administrator() && !is_temporary { (entry(("/users", "Users"))) }
                @if is_technical { @for page in technical_pages.into_iter().flatten() { (entry(page)) } }
            }
            (scenarios.menu(request, path))
            span #health role="status" { (alarm::render(request)) }
            @if is_replica { span.state title="This node is a read replica." { "read-only" } }
            @if is_temporary {
                a.state href=(request.link("/data")) title="Your files stay unchanged, and all edits are lost when rotabase check stops." {
                    "Edits are temporary: export to keep them"
                }
            }
            details #account {
                summary.role title="User menu" { (request.login.role) }
                div {
                    ul {
                        @if !is_replica && !is_temporary { li { (entry(("/password", "Change password"))) } }
                        @if !is_technical { @for page in technical_pages.into_iter().flatten() { li { (entry(page)) } } }
                    }
                    form method="post" action=(Address::in_plan("/logout")) { button type="submit" { "Log out" } }
                }
            }
            a.help href=(request.link("/keys")) data-dialog title="Keyboard shortcuts" aria-label="Keyboard shortcuts" { "?" }
        }
        (scenarios.banner(request, path))
    })
}

fn document(title: &str, [style, icon]: &[String; 2], more: &Html, body: &Html) -> Html {
    html! {
        (DOCTYPE)
        html lang="en" {
            head {
                meta charset="utf-8";
                meta name="viewport" content="width=device-width, initial-scale=1";
                meta name="color-scheme" content="light dark";
                title { (title) }
                link rel="icon" type="image/svg+xml" href=(icon);
                link rel="stylesheet" href=(style);
                (more)
            }
            body { (body) }
        }
    }
}

/// Renders a page without the navigation bar, which needs no login.
pub(crate) fn bare(title: &str, body: Html) -> Html {
    document(title, &[STYLE.to_owned(), ICON.to_owned()], &html! {}, &body)
}

/// Renders an error in a planner's terms.
pub(crate) fn error(refusal: &HttpError) -> Html {
    sql_error(&wording::for_planners(refusal))
}

/// Renders an error's message, detail and hint.
pub(crate) fn sql_error(error: &SqlError) -> Html {
    html! {
        div.error role="alert" {
            p { b { (error.message) } }
            @if let Some(detail) = &error.detail { p.detail { (detail) } }
            @else if let Some(context) = &error.context { p.detail { (context) } }
            @if let Some(hint) = &error.hint { p.hint { (hint) } }
        }
    }
}

/// Renders an error as a page without the navigation bar.
pub(crate) fn bare_error(refusal: &HttpError) -> Response {
    let body = html! { main.page { (error(refusal)) } };
    (refusal.status, bare("Rotabase", body)).into_response()
}

/// Renders an error as a standalone page, with links to the board and the login.
fn failed(request: &AuthenticatedRequest, refusal: &HttpError) -> Response {
    let body = html! {
        main.page {
            (error(refusal))
            p.actions { a.button href=(request.link("/")) { "Go to the board" } " " a.button href=(Address::in_plan("/login")) { "Log in" } }
        }
    };
    (refusal.status, bare("Rotabase", body)).into_response()
}

/// Renders the message that pages show for an empty schedule, with the commands that the role may use.
pub(crate) async fn empty_schedule(request: &AuthenticatedRequest) -> Html {
    let may_add = request.rights("legs").await.is_ok_and(|it| it.insert);
    html! {
        "No legs yet."
        @if may_add {
            " " a href=(request.link("/data")) { "Import a schedule" } " or " a href=(request.link("/flights/new")) { "create a flight" } "."
        }
    }
}

/// Renders a notice or warning.
pub(crate) fn notice(TypedNotice { notice, .. }: &TypedNotice) -> Html {
    let severity = if notice.severity == Severity::Warning { "Warning: " } else { "" };
    html! {
        div.notice {
            p { (severity) (notice.error.message) }
            @if let Some(detail) = &notice.error.detail { p.detail { (detail) } }
            @if let Some(hint) = &notice.error.hint { p.hint { (hint) } }
        }
    }
}

/// Returns the name of a rotation, or a placeholder.
pub(crate) fn named(name: &str) -> &str {
    if name.is_empty() { "unnamed" } else { name }
}

/// Renders the element that loads a page's script.
pub(crate) fn script(request: &AuthenticatedRequest, path: &str) -> Html {
    html! { script type="module" src=(request.console.files.address(path)) {} }
}
