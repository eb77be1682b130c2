//! The page that previews and confirms the undo of a change.

use axum::Form;
use axum::extract::Path;
use axum::response::Response;
use maud::{Html, html};
use rotabase_database::internal::session::Cause;
use rotabase_queries::error::SqlState;
use serde::Deserialize;

use super::change::facts;
use crate::changes::{Action, ChangeRow, Confirmation, Outcome};
use crate::error::HttpError;
use crate::format::Address;
use crate::pages::common::{Reader, layout};
use crate::sessions::{AuthenticatedRequest, bound};

pub(super) async fn page(Reader(request): Reader, Path(id): Path<String>) -> Response {
    respond(&request, &id, None).await
}

#[derive(Debug, Deserialize)]
pub(super) struct UndoForm {
    #[serde(default)]
    note: String,
    /// The checksum of the preview. Without one, the change is undone unconditionally.
    seen: Option<String>,
}

/// Undoes a change and redirects to the page of the new change.
pub(super) async fn save(
    Reader(request): Reader,
    Path(id): Path<String>,
    Form(UndoForm { note, seen }): Form<UndoForm>,
) -> Response {
    if let Some(seen) = seen {
        return respond(&request, &id, Some(Confirmation { seen, note })).await;
    }
    match action(&id).save(&request, &note).await {
        Ok(undo) => undone(&id, &undo),
        Err(refusal) => not_undone(&request, &id, &refusal).await,
    }
}

fn action(id: &str) -> Action {
    Action { is_summarised: true, ..Action::of("CALL undo($1::uuid)", bound(&[id])) }
}

fn undone(id: &str, undo: &str) -> Response {
    Address::of_change(if undo.is_empty() { id } else { undo }, "").redirect()
}

async fn respond(
    request: &AuthenticatedRequest,
    id: &str,
    confirmation: Option<Confirmation>,
) -> Response {
    let change = match ChangeRow::find(request, id).await {
        Ok(change) => change,
        Err(refusal) => return layout::or_error(request, "/changes", "Undo", Err(refusal)).await,
    };
    let is_confirmed = confirmation.is_some();
    let id = &change.id.to_string();
    let back = Address::of_change(id, "");
    let form = match action(id).run(request, confirmation).await {
        Ok(Outcome::Saved(undo)) => return undone(id, &undo),
        Ok(Outcome::Previewed(preview)) => {
            let content = html! {
                h2 { "Preview" @if preview.facts.is_empty() {
                    ": the undo reverts " (change.extent)
                } }
                p { "Later changes to other legs or fields are kept. \
                     The undo is itself a change and can be undone." }
                @for it in &preview.warnings { (layout::notice(it)) }
                (preview.controls("Undo this change", false, "", &back))
            };
            preview.form(request, &content)
        }
        Err(refusal) if is_confirmed => return not_undone(request, id, &refusal).await,
        Err(refusal) => {
            html! { form.box.preview { h2 { "Preview" } (undo_error(refusal)) } }
        }
    };
    let body = html! { main.page { (facts(request, &change, &html! {}).await) (form) } };
    layout::page(request, "/changes", "Undo", html! {}, body).await
}

/// Renders the error of an undo. The page identifies the change, and a link takes the place of the hint about SQL.
fn undo_error(mut refusal: HttpError) -> Html {
    if refusal.error.state == SqlState::OBJECT_NOT_IN_PREREQUISITE_STATE {
        let message = std::mem::replace(
            &mut refusal.error.message,
            "this change cannot be undone".to_owned(),
        );
        refusal.error.detail.get_or_insert(message);
    }
    let Some(Cause::LaterChange { change }) = refusal.cause.as_deref() else {
        return layout::error(&refusal);
    };
    let later = Address::of_change(change, "");
    html! {
        (layout::error(&refusal.with_hint("Undo the later change first.")))
        p { a href=(later) { "View the later change" } }
    }
}

async fn not_undone(request: &AuthenticatedRequest, id: &str, refusal: &HttpError) -> Response {
    let body = html! {
        main.page {
            (layout::title("The change was not undone", "", &html! {}))
            (undo_error(refusal.clone()))
            p.actions { a.button href=(Address::of_change(id, "")) { "View change" } }
        }
    };
    layout::rejection(request, "/changes", "Undo", refusal, Ok(body)).await
}
