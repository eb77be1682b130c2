//! The page that previews and saves one fix for all violations of a row.

use axum::extract::Query;
use axum::response::Response;
use maud::{Html, html};
use rotabase_queries::error::error;
use serde::Deserialize;

use super::findings::{self, Filter, Occurrence};
use crate::changes::{Confirmation, DayFix, Outcome, SeriesFix, stale};
use crate::error::{HttpError, Result};
use crate::format::{counted, grouped, time};
use crate::pages::common::{Reader, Submitted, Times, layout, listing};
use crate::sessions::AuthenticatedRequest;

pub(super) const PATH: &str = "/violations/series";

const TITLE: &str = "Fix the series";

/// The maximum number of violations that one change fixes. It covers a daily flight for two years.
const VIOLATIONS_MAX: u64 = 750;

/// The ways to fix a series: the URL value, the display name and the actions of `suggest_fixes`.
const METHODS: [(&str, &str, &str); 3] = [
    ("delay", "Delay", "{delay}"),
    ("aircraft", "Change aircraft", "{swap,reassign}"),
    ("unassign", "Unassign", "{open}"),
];

/// The query parameter that selects one of the [`METHODS`].
#[derive(Debug, Deserialize)]
pub(super) struct Method {
    by: String,
}

pub(super) async fn page(
    Reader(request): Reader,
    times: Times,
    Query(filter): Query<Filter>,
    Query(Method { by }): Query<Method>,
    Submitted(confirmation): Submitted,
) -> Response {
    let response = respond(&request, times, &filter, &by, confirmation).await;
    layout::or_error(&request, "/violations", TITLE, response).await
}

async fn respond(
    request: &AuthenticatedRequest,
    times: Times,
    filter: &Filter,
    by: &str,
    confirmation: Option<Confirmation>,
) -> Result<Response> {
    let method = METHODS.into_iter().find(|it| it.0 == by && !filter.series.is_empty());
    let (_, _, actions) = method
        .ok_or_else(|| HttpError::malformed("the address names no series or no kind of fix"))?;
    let back = filter.address(request).with("series", "");
    let Some(series) = findings::series(request, filter, times, false).await?.pop() else {
        if confirmation.is_some() {
            return Err(stale("the series").into());
        }
        // The browser's Back button leads here after a save.
        let resolved = html! { p.empty.box { "The series has no violations any more. " a href=(back) { "Show all violations" } } };
        let body = html! { main.page { (layout::title(TITLE, "", &html! {})) (resolved) } };
        return Ok(layout::page(request, "/violations", TITLE, html! {}, body).await);
    };
    if series.count > VIOLATIONS_MAX {
        let error = error!(
            PROGRAM_LIMIT_EXCEEDED,
            "cannot fix more than {VIOLATIONS_MAX} violations at once"
        );
        return Err(error
            .with_hint("Select a period or an aircraft on the Violations page first.")
            .into());
    }
    let mut days = findings::occurrences(request, filter, times).await?;
    // A series that lies wholly in the past is being studied, so all of it can change.
    let departed = days.iter().position(|it| it.is_upcoming).unwrap_or(0);
    days.drain(..departed);
    let kind = &series.pattern.kind;
    let fix = SeriesFix {
        kind: kind.clone(),
        legs: days.iter().map(|it| it.leg.clone()).collect(),
        actions,
    };
    let (preview, fixes) = match fix.run(request, confirmation).await? {
        (Outcome::Saved(change), _) => return Ok(back.with("saved", change).redirect()),
        (Outcome::Previewed(preview), fixes) => (preview, fixes),
    };
    let left = fixes.iter().filter(|it| **it == DayFix::Impossible).count();
    let body = html! {
        main.page {
            (layout::title(TITLE, &time::period(&series.period[0], &series.period[1]), &html! {}))
            p.facts { (series.description()) " · " (series.pattern.legs(&series.nearest.day, &series.nearest.other_day)) }
            div.bar { nav.tabs aria-label="Kinds of fixes" {
                @for (name, title, _) in METHODS.into_iter().filter(|it| it.0 != "delay" || kind != "continuity") {
                    a href=(filter.on(request.link(PATH)).with("by", name)) aria-current=[(name == by).then_some("true")] { (title) }
                }
            } }
            (preview.form(request, &html! {
                @if left > 0 {
                    p.notice {
                        b { (grouped(left)) " of " (counted(days.len(), "violation")) " cannot be fixed in this way." }
                        " A fix adds no violation, and delays no leg by more than 1:00."
                    }
                }
                @if left == days.len() { p { a.button href=(back) { "Back" } } } @else {
                    h2 { "Preview" }
                    @if !days.iter().any(|it| it.is_upcoming) { p.notice { "All days of this series are in the past." } }
                    @if departed > 0 { p { "The fix skips " (counted(departed, "violation")) " in the past." } }
                    (preview.controls("Save", false, "", &back))
                }
            }))
            @if left < days.len() { (by_day(request, &days, &fixes)) }
        }
    };
    Ok(layout::page(request, "/violations", TITLE, html! {}, body).await)
}

fn by_day(request: &AuthenticatedRequest, days: &[Occurrence], fixes: &[DayFix]) -> Html {
    let headings = html! { th { "Day" } th { "Fix" } };
    let body = html! {
        @for (day, fix) in days.iter().zip(fixes) { tr {
            td.tight { a href=(request.link_to_leg(&day.leg)) { (time::day(&day.date)) } }
            td { @match fix {
                DayFix::Applied(description) => (description),
                DayFix::Resolved => "Resolved by the fix of an earlier day",
                DayFix::Impossible => span.badge.warned { "no fix" },
            } }
        } }
    };
    listing::table("Fixes by day", "rows", &headings, &body)
}
