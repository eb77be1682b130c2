//! The fixes of one violation, which the Violations page embeds in its rows.

use axum::Form;
use axum::extract::Query;
use axum::http::HeaderMap;
use axum::response::Response;
use maud::{Html, html};
use serde::Deserialize;

use super::page::PageParams;
use crate::changes::{Action, FIXES};
use crate::error::Result;
use crate::pages::common::{Reader, key_field, layout};
use crate::sessions::AuthenticatedRequest;

/// The form that applies a fix.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(super) struct Chosen {
    fix: String,
}

pub(super) async fn page(
    Reader(request): Reader,
    headers: HeaderMap,
    Query(asked): Query<PageParams>,
) -> Response {
    let body = list(&request, &asked).await.map(|list| html! { main.page { (list) } });
    layout::part(&request, &headers, "/violations", "Fixes", body).await
}

async fn list(request: &AuthenticatedRequest, asked: &PageParams) -> Result<Html> {
    let rows: Vec<[String; 2]> =
        request.rows(&format!("{FIXES} ORDER BY rank"), &[&asked.kind, &asked.leg]).await?;
    let may_apply = request.rights("legs").await?.update;
    Ok(html! {
        div.fixes data-part {
            @if rows.is_empty() { p.quiet { "No single swap, delay or unassignment ends this violation." } }
            @else { a href=(request.link_to_leg(&asked.leg)) { "Compare on the board" } }
            @for [description, fix] in rows {
                form method="post" action=(request.link("/violations/fixes").with("kind", &asked.kind).with("leg", &asked.leg)) {
                    @if may_apply { button type="submit" name="fix" value=(fix) { "Apply" } " " }
                    (description)
                    (key_field(request))
                }
            }
        }
    })
}

/// Applies a fix and returns to the Violations page. If the fix is outdated, shows the current ones.
pub(super) async fn apply(
    Reader(request): Reader,
    Query(asked): Query<PageParams>,
    Form(chosen): Form<Chosen>,
) -> Response {
    let action = Action::of("CALL apply_fix($1::jsonb)", vec![Some(chosen.fix)]);
    let refusal = match action.save(&request, "").await {
        Ok(change) => return request.link("/violations").with("saved", change).redirect(),
        Err(refusal) => refusal,
    };

    // The violation may have been resolved, and then has no fixes.
    let current = list(&request, &asked).await.unwrap_or_default();
    let body = html! { main.page { (layout::error(&refusal)) (current) } };
    layout::rejection(&request, "/violations", "Apply fix", &refusal, Ok(body)).await
}
