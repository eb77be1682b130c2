//! The list of all scenarios, and the forms that create and delete one.

use axum::Form;
use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;

use crate::changes::scenarios;
use crate::error::{HttpError, Result};
use crate::format::{Address, counted, grouped, or_blank, time};
use crate::pages::common::{Reader, key_and_version, layout, listing};
use crate::sessions::{AuthenticatedRequest, local_redirect};

pub(super) async fn page(Reader(request): Reader) -> Response {
    layout::answer(&request, "/scenarios", "Scenarios", html! {}, body(&request).await).await
}

async fn body(request: &AuthenticatedRequest) -> Result<Html> {
    const ALL: &str = "SELECT name, comment, created_by, changed_at, changes FROM scenarios ORDER BY changed_at DESC";
    let plan = request.within(None);
    let rows: Vec<(String, Option<String>, String, String, u64)> = plan.rows(ALL, &[]).await?;
    let rights = plan.rights("scenarios").await?;
    let headings = html! {
        th { "Scenario" } th { "Purpose" } th { "Started by" } th { "Last changed" } th.number { "Changed rows" } (listing::unseen_heading("Actions"))
    };
    let body = html! {
        @for (name, comment, by, at, changes) in &rows {
            tr {
                td { a.whole href=(Address::new(Some(name), "/")) { b { (name) } } }
                td { (or_blank(comment)) }
                td { (by) }
                td data-sort=(time::sort_key(at)) { (time::done(at)) }
                td.number data-sort=(changes) { (grouped(changes)) }
                td.links {
                    a href=(Address::new(Some(name), "/changes")) { "Review" }
                    @if rights.delete { a href=(Address::new(Some(name), "/scenario/delete")) { "Delete…" } }
                }
            }
        }
    };
    Ok(html! {
        main.page {
            (layout::title("Scenarios", "What-if versions of the plan, shared by all planners", &html! {}))
            @if rows.is_empty() { p.empty.box { "No scenarios yet." @if rights.insert { " Start one from the Scenarios menu above." } } }
            @else { (listing::table("Scenarios", "rows sortable", &headings, &body)) }
        }
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct NewForm {
    name: String,
    comment: String,
    /// The page to open in the new scenario.
    next: String,
}

pub(super) async fn create(Reader(request): Reader, Form(form): Form<NewForm>) -> Response {
    let name = form.name.trim();
    let next = if form.next == "/scenarios" { "/" } else { local_redirect(&form.next) };
    let opened = scenarios::start(&request, name, form.comment.trim()).await;
    let opened = opened.map(|()| Address::new(Some(name), next).redirect());
    layout::or_error(&request, "/scenarios", "New scenario", opened).await
}

pub(super) async fn ask_delete(Reader(request): Reader) -> Response {
    let body = deletion_form(&request, html! {}).await;
    layout::answer(&request, "/scenarios", "Delete scenario", html! {}, body).await
}

async fn deletion_form(request: &AuthenticatedRequest, message: Html) -> Result<Html> {
    const STATE: &str = "SELECT changes, created_by, version FROM scenarios WHERE name = $1";
    let name = request.scenario_name()?;
    let state: Option<(u64, String, String)> = request.within(None).first(STATE, &[name]).await?;
    let (changes, by, version) =
        state.ok_or_else(|| HttpError::not_found(format!("scenario \"{name}\" does not exist")))?;

    Ok(html! {
        main.page {
            (layout::title(&format!("Delete scenario {name}"), "", &html! {}))
            (message)
            form.box.preview method="post" {
                p { (by) " started this scenario. It has " b { (counted(changes, "changed row")) } ". Deleting it cannot be undone, and does not affect the plan." }
                (key_and_version(request, &version))
                div.fields { button.main.danger type="submit" { "Delete scenario" } a.button href=(request.link("/changes")) { "Back" } }
            }
        }
    })
}

#[derive(Debug, Deserialize)]
pub(super) struct DeletionForm {
    /// The version that the page showed. Without one, any version is deleted.
    seen: Option<String>,
}

pub(super) async fn delete(Reader(request): Reader, Form(form): Form<DeletionForm>) -> Response {
    let deleted = async {
        scenarios::discard(&request, request.scenario_name()?, form.seen.as_deref()).await
    };
    let Err(refusal) = deleted.await else { return Address::in_plan("/scenarios").redirect() };

    let body = deletion_form(&request, layout::error(&refusal)).await;
    layout::rejection(&request, "/scenarios", "Delete scenario", &refusal, body).await
}
