//! What stands around each page: the head with all pages, and who is logged in.

use axum::http::{HeaderMap, StatusCode};
use axum::response::{IntoResponse, Response};
use maud::{DOCTYPE, Markup, html};
use rotabase_queries::error::{SqlError, SqlState};

use super::{grouped, read, values};
use crate::error::{Refusal, Result};
use crate::logins::Visit;

/// The pages of the head: path, name, and whether only those see it who may read legs.
const PAGES: [(&str, &str, bool); 6] = [
    ("/", "Board", true),
    ("/violations", "Violations", true),
    ("/changes", "Changes", true),
    ("/data", "Data", true),
    ("/sql", "SQL", false),
    ("/cluster", "Cluster", false),
];

/// Where files are for those who are not logged in: they are asked for each time, so they need no version.
const STYLE: &str = "/assets/any/style.css";
const ICON: &str = "/assets/any/pages/icon.svg";

/// What a head says beside the names of pages.
struct Head {
    may_read: bool,
    /// Whether this node takes no writes.
    is_replica: bool,
    violations: u64,
}

async fn head(visit: &Visit) -> Result<Head> {
    const RIGHTS: &str = "SELECT has_table_privilege('legs', 'SELECT'), pg_is_in_recovery()";
    const VIOLATIONS: &str = "SELECT count(*) FROM schedule_violations";
    let [rights] = read(visit, [(RIGHTS, Vec::new())]).await?;
    let [may_read, is_replica] = values(rights.into_iter().next().unwrap_or_default());
    let may_read = may_read == "t";
    let mut violations = 0;
    // A node that is cut off cannot always say, and has other pages to show.
    if may_read && let Ok([count]) = read(visit, [(VIOLATIONS, Vec::new())]).await {
        let [count] = values(count.into_iter().next().unwrap_or_default());
        violations = count.parse().unwrap_or(0);
    }
    Ok(Head { may_read, is_replica: is_replica == "t", violations })
}

/// A page with its head.
pub(super) async fn page(
    visit: &Visit,
    path: &str,
    title: &str,
    more: Markup,
    body: Markup,
) -> Response {
    let head = match head(visit).await {
        Ok(head) => head,
        Err(refusal) => return super::failed(&refusal),
    };
    let files = &visit.console.shared.files;
    let more = html! {
        script type="module" src=(files.address("pages/frame.js")) {}
        (more)
    };
    let body = html! { (header(&head, &visit.login.role, path)) (body) };
    let addresses = [files.address("style.css"), files.address("pages/icon.svg")];
    document(&format!("{title} · Rotabase"), &addresses, &more, &body).into_response()
}

/// A page whose content could be read, or why not.
pub(super) async fn answer(
    visit: &Visit,
    path: &str,
    title: &str,
    more: Markup,
    body: Result<Markup>,
) -> Response {
    match body {
        Ok(body) => page(visit, path, title, more, body).await,
        Err(refusal) => {
            let body = html! { main.page.message { (refused(&refusal, &visit.login.role)) } };
            let mut response = page(visit, path, title, html! {}, body).await;
            *response.status_mut() = refusal.status;
            response
        }
    }
}

/// A part of other pages: whoever follows its link gets a page, and a script, which asks for many, only the part.
pub(super) async fn part(
    visit: &Visit,
    headers: &HeaderMap,
    path: &str,
    title: &str,
    body: Result<Markup>,
) -> Response {
    if !super::is_part(headers) {
        return answer(visit, path, title, html! {}, body).await;
    }
    match body {
        Ok(body) => bare(title, body).into_response(),
        Err(refusal) => (refusal.status, bare(title, error(&refusal.error))).into_response(),
    }
}

/// Why a page cannot be shown, and what the reader may do.
fn refused(refusal: &Refusal, role: &str) -> Markup {
    let (title, advice) = match refusal.status {
        _ if refusal.error.state == SqlState::INSUFFICIENT_PRIVILEGE => (
            format!("{role} may not see this"),
            "Whoever looks after the database can grant it, or you log in as another role.",
        ),
        StatusCode::NOT_FOUND => {
            ("There is no such page".to_owned(), "If a link led here, it is wrong or was cut off.")
        }
        StatusCode::SERVICE_UNAVAILABLE | StatusCode::GATEWAY_TIMEOUT => (
            "The database cannot answer now".to_owned(),
            "Nothing is lost. Load the page again in a moment; the page Cluster says what is wrong.",
        ),
        _ => return error(&refusal.error),
    };
    html! { h1 { (title) } p { (advice) } (error(&refusal.error)) }
}

fn header(head: &Head, role: &str, path: &str) -> Markup {
    html! {
        header.head {
            nav aria-label="Pages" {
                @for (other, name, _) in PAGES.iter().filter(|it| head.may_read || !it.2) {
                    a href=(other) aria-current=[(*other == path).then_some("page")] {
                        (name)
                        @if *name == "Violations" && head.violations > 0 { " " b.count { (grouped(head.violations)) } }
                        @if *name == "Changes" { " " b.count.news hidden title="by others since you were last there" {} }
                    }
                }
            }
            @if head.is_replica { span.state title="This node is a read replica." { "read-only" } }
            span.role { (role) }
            form method="post" action="/logout" { button.plain type="submit" { "Log out" } }
            a.help href="/keys" data-dialog title="All keys" { "?" }
        }
    }
}

fn document(title: &str, [style, icon]: &[String; 2], more: &Markup, body: &Markup) -> Markup {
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

/// A page without a head, for whoever is not logged in.
pub(super) fn bare(title: &str, body: Markup) -> Markup {
    document(title, &[STYLE.to_owned(), ICON.to_owned()], &html! {}, &body)
}

/// An error as psql shows it.
pub(super) fn error(error: &SqlError) -> Markup {
    html! {
        div.error role="alert" {
            p { b { (error.message) } }
            @if let Some(detail) = &error.detail { p.detail { (detail) } }
            @else if let Some(context) = &error.context { p.detail { (context) } }
            @if let Some(hint) = &error.hint { p.hint { (hint) } }
        }
    }
}
