//! The list of all scenarios, and the forms that create and delete one.

use axum::Form;
use axum::response::{IntoResponse, Redirect, Response};
use maud::{Markup, html};
use serde::Deserialize;

use crate::error::Result;
use crate::login::local_redirect;
use crate::logins::AuthenticatedRequest;
use crate::pages::{Reader, counted, grouped, layout, listing, read, time, values};
use crate::scope::{in_plan, in_scenario};

pub(in crate::pages) async fn page(Reader(visit): Reader) -> Response {
    layout::answer(&visit, "/scenarios", "Scenarios", html! {}, body(&visit).await).await
}

async fn body(visit: &AuthenticatedRequest) -> Result<Markup> {
    const ALL: &str = "SELECT name, comment, created_by, changed_at, changes,
        has_table_privilege('scenarios', 'DELETE') AND NOT pg_is_in_recovery() FROM scenarios ORDER BY changed_at DESC";
    let [rows] = read(&visit.within(None), [(ALL, Vec::new())]).await?;
    let table = html! {
        table.rows.sortable {
            thead { tr { th { "Scenario" } th { "Purpose" } th { "Started by" } th { "Last changed" } th.number { "Changed rows" } (listing::unseen_heading("Actions")) } }
            tbody {
                @for [name, comment, by, at, changes, may_delete] in rows.iter().cloned().map(values) {
                    tr {
                        td { a.whole href=(in_scenario(&name, "/")) { b { (name) } } }
                        td { (comment) }
                        td { (by) }
                        td data-sort=(time::sort_key(&at)) { (time::done(&at)) }
                        td.number data-sort=(changes) { (grouped(changes.parse().unwrap_or(0))) }
                        td.links {
                            a href=(in_scenario(&name, "/changes")) { "Review" }
                            @if may_delete == "t" { a href=(in_scenario(&name, "/scenario/delete")) { "Delete…" } }
                        }
                    }
                }
            }
        }
    };
    Ok(html! {
        main.page {
            (layout::title("Scenarios", "What-if versions of the plan, shared by all planners", &html! {}))
            @if rows.is_empty() { p.empty.box { "No scenarios yet. Start one from the Scenarios menu above." } }
            @else { (listing::frame("Scenarios", &table)) }
        }
    })
}

#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(in crate::pages) struct NewForm {
    name: String,
    comment: String,
    /// The page to open in the new scenario.
    next: String,
}

/// Creates an empty scenario.
pub(in crate::pages) async fn start(
    visit: &AuthenticatedRequest,
    name: &str,
    comment: &str,
) -> Result<()> {
    let parameters = [name, comment].map(|it| Some(it.to_owned())).into();
    visit.within(None).rows("CALL create_scenario($1, nullif($2, ''))", parameters).await.map(drop)
}

/// Drops a scenario with all its changes.
pub(in crate::pages) async fn discard(visit: &AuthenticatedRequest, name: &str) -> Result<()> {
    visit.within(None).rows("CALL drop_scenario($1)", vec![Some(name.to_owned())]).await?;
    visit.console.shared.steps.forget(name);
    Ok(())
}

pub(in crate::pages) async fn create(Reader(visit): Reader, Form(form): Form<NewForm>) -> Response {
    let name = form.name.trim();
    let next = if form.next == "/scenarios" { "/" } else { local_redirect(&form.next) };
    let opened = start(&visit, name, form.comment.trim()).await;
    let opened = opened.map(|()| Redirect::to(&in_scenario(name, next)).into_response());
    layout::or_error(&visit, "/scenarios", "New scenario", opened).await
}

pub(in crate::pages) async fn ask_delete(Reader(visit): Reader) -> Response {
    const CHANGES: &str = "SELECT changes, created_by FROM scenarios WHERE name = $1";
    let body = async {
        let name = super::name(&visit)?;
        let [rows] = read(&visit, [(CHANGES, vec![Some(name.to_owned())])]).await?;
        let [changes, by] = values(rows.into_iter().next().unwrap_or_default());
        Ok(html! {
            main.page {
                (layout::title(&format!("Delete scenario {name}"), "", &html! {}))
                form.box.preview method="post" {
                    p { (by) " started this scenario. It has " b { (counted(changes.parse().unwrap_or(0), "changed row")) } ". Deleting it cannot be undone, and does not affect the plan." }
                    div.fields { button.main.danger type="submit" { "Delete scenario" } a.button href="/changes" { "Back" } }
                }
            }
        })
    };
    layout::answer(&visit, "/scenarios", "Delete scenario", html! {}, body.await).await
}

pub(in crate::pages) async fn delete(Reader(visit): Reader) -> Response {
    let deleted = async {
        discard(&visit, super::name(&visit)?).await?;
        Ok(Redirect::to(&in_plan("/scenarios")).into_response())
    };
    layout::or_error(&visit, "/scenarios", "Delete scenario", deleted.await).await
}
