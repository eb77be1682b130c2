//! Renders the preview of a change, and reads the form that confirms it.

use axum::Form;
use axum::extract::rejection::FormRejection;
use axum::extract::{FromRequest, Request};
use axum::http::Method;
use maud::{Html, html};

use super::form::key_field;
use super::labels::sign;
use super::{breaches, listing};
use crate::changes::{Confirmation, DaysBySeries, Preview, ViolationSeries};
use crate::format::{Address, counted, grouped, time};
use crate::sessions::AuthenticatedRequest;

/// The maximum number of series shown per list. The list's heading counts all violations.
const SERIES_MAX: usize = 50;

/// Extracts the confirmation that a POST request submits. Other requests ask for a preview.
pub(crate) struct Submitted(pub(crate) Option<Confirmation>);

impl<S: Send + Sync> FromRequest<S> for Submitted {
    type Rejection = FormRejection;

    async fn from_request(request: Request, state: &S) -> Result<Self, FormRejection> {
        if request.method() != Method::POST {
            return Ok(Self(None));
        }
        Form::from_request(request, state).await.map(|Form(fields)| Self(Some(fields)))
    }
}

impl Preview {
    /// Renders the form of the preview around `content`.
    pub(crate) fn form(&self, request: &AuthenticatedRequest, content: &Html) -> Html {
        html! { form.box.preview method="post" { @if self.rejected.is_some() { (outdated()) } (content) (key_field(request)) } }
    }

    /// Renders the effects, and the controls that save the change: the reason, the button and a link back. `reason`
    /// applies until the user has entered one.
    pub(crate) fn controls(
        &self,
        label: &str,
        is_destructive: bool,
        reason: &str,
        back: &Address,
    ) -> Html {
        let note = self.rejected.as_ref().map_or(reason, |it| &it.note);
        html! {
            @if !self.facts.is_empty() { ul.effects { @for it in &self.facts { li.loss[it.is_loss] { (it.text) } " " } } }
            @else if let Some(departed) = self.departed.phrase() { ul.effects { li.loss { (departed) } " " } }
            @if self.facts.is_empty() || !self.violations.is_empty() { (violations(&self.violations)) }
            (breaches::changes(&self.breaches))
            div.fields {
                input type="hidden" name="seen" value=(self.checksum);
                label { span { "Reason" } input name="note" value=[Some(note).filter(|it| !it.is_empty())] size="36" maxlength="200" placeholder="optional"; }
                button.main.danger[is_destructive] type="submit" name="do" value="save" { (label) }
                a.button href=(back) { "Back" }
            }
        }
    }
}

/// Renders the warning above a preview that replaces an outdated one.
pub(crate) fn outdated() -> Html {
    html! {
        p.notice role="alert" { "Nothing was saved, because the outcome differs from the previous preview. Review the new preview." }
    }
}

/// Renders the warning for legs whose aircraft is not of the planned type, if there are any.
pub(crate) fn type_mismatches(legs: u64) -> Html {
    html! {
        @if legs > 0 { p.notice { b { "Type mismatch on " (counted(legs, "leg")) } ": the assigned aircraft is not of the planned type." } }
    }
}

/// Renders the violations that a change would add and resolve, or a message if there are none.
pub(crate) fn violations(series: &ViolationSeries) -> Html {
    html! {
        (list("would be added", "warned", &series.added))
        (list("would be resolved", "good", &series.resolved))
        @if series.is_empty() { p { "No violations would be added or resolved." } }
    }
}

fn list(outcome: &str, tone: &str, series: &DaysBySeries) -> Html {
    let title =
        format!("{} {outcome}", counted(series.values().map(Vec::len).sum::<usize>(), "violation"));
    let headings = html! {
        th { "Violation" } th { "First legs" } th { "Period" } th { "Days" } th.number { "Count" }
    };
    let body = html! {
        @for (pattern, days) in series.iter().take(SERIES_MAX) {
            @if let (Some([first, next_day]), Some([last, _])) = (days.first(), days.last()) {
                tr {
                    td { (sign(&pattern.kind)) " " (pattern.description()) }
                    td { (pattern.legs(first, next_day)) }
                    td.tight { (time::period(first, last)) }
                    td.mono { (time::days_of_operation(days.iter().fold(0, |all, [day, _]| all | time::weekday_bit(day)))) }
                    td.number { (grouped(days.len())) }
                }
            }
        }
    };
    html! {
        @if !series.is_empty() {
            p { b class=(tone) { (title) } }
            (listing::table(&title, "rows", &headings, &body))
            @if series.len() > SERIES_MAX { p.quiet { "and " (grouped(series.len() - SERIES_MAX)) " more series" } }
        }
    }
}
