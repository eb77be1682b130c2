//! The message that confirms a saved change and offers to undo it.

use maud::{Html, html};

use super::form::key_field;
use super::layout;
use crate::changes::{ChangeRow, Difference, by_airplane, phrases};
use crate::format::Address;
use crate::sessions::AuthenticatedRequest;

/// Renders the success message for the change `id`, which the user has just saved. Renders nothing for an unknown id.
pub(crate) async fn message(request: &AuthenticatedRequest, id: &str) -> Html {
    if request.scenario.is_some() {
        return saved_step(request, id);
    }
    let change =
        ChangeRow::find(request, id).await.ok().filter(|change| change.undone_by.is_none());
    html! {
        @if let Some(change) = change {
            p.success role="status" {
                b { "Saved: " } (change.description(request).await) ". " a href=(Address::of_change(&change.id, "/undo")) { "Undo…" }
            }
        }
    }
}

/// Renders the success message for the step `id`, which the user has just saved. Renders nothing for an unknown id.
fn saved_step(request: &AuthenticatedRequest, id: &str) -> Html {
    let Some(step) = request.step(id) else { return html! {} };
    let rows: Vec<Difference> = match step.rows.iter().map(Difference::of_entry).collect() {
        Ok(rows) => by_airplane(rows),
        Err(error) => return layout::sql_error(&error),
    };
    let phrases = Some(phrases(&rows, true).join("; ")).filter(|it| !it.is_empty());
    html! {
        form.success role="status" method="post" action=(request.link("/scenario/decide")) {
            b { "Saved in the scenario: " } (phrases.as_deref().unwrap_or("the imported schedule")) ". "
            button type="submit" name="undo" value=(id) { "Undo" }
            (key_field(request))
        }
    }
}
