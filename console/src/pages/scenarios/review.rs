//! The Changes page of a scenario: its totals beside those of the plan, and its changes by series.

use std::collections::BTreeMap;

use axum::response::Response;
use maud::{Html, html};
use rotabase_queries::tables::Target;
use serde::Deserialize;

use super::groups::Heading;
use super::{entries, groups};
use crate::changes::BreachChanges;
use crate::error::{HttpError, Result};
use crate::format::{KINDS, counted, grouped, time};
use crate::pages::common::{COUNT_UNASSIGNED, Times, breaches, key_field, layout, listing, saved};
use crate::sessions::{AuthenticatedRequest, array};

/// The query parameters of the page.
#[derive(Debug, Default, Deserialize)]
#[serde(default)]
pub(crate) struct View {
    pub(crate) page: usize,
    /// The step that the user has just saved.
    saved: String,
}

/// Renders the page, with the error of a rejected form.
pub(crate) async fn page(
    request: &AuthenticatedRequest,
    times: Times,
    view: &View,
    refusal: Option<&HttpError>,
) -> Response {
    let body = body(request, times, view, refusal).await;
    match refusal {
        Some(refusal) => layout::rejection(request, "/changes", "Changes", refusal, body).await,
        None => layout::answer(request, "/changes", "Changes", html! {}, body).await,
    }
}

async fn body(
    request: &AuthenticatedRequest,
    times: Times,
    view: &View,
    refusal: Option<&HttpError>,
) -> Result<Html> {
    const WRITABLE: &str = "SELECT 1 FROM unnest($1::text[]) name WHERE has_table_privilege(name, 'INSERT, UPDATE, DELETE')";
    let (changes, plan) = (groups::read(request, times).await?, request.within(None));
    let rights = plan.rights("scenarios").await?;
    let tables = array(Target::ALL.map(Target::table));
    let writable = plan.query::<()>(WRITABLE.to_owned(), vec![tables]).await?;
    let count = |is_wanted: fn(&Heading) -> bool| -> usize {
        let groups = changes.groups.iter().filter(|(heading, _)| is_wanted(heading));
        groups.map(|(_, group)| group.keys.len()).sum()
    };
    let (all, conflicts, overruled) = (
        count(|_| true),
        count(|it| !it.is_applied),
        count(|it| it.is_applied && !it.overrules_nothing),
    );
    let buttons = html! {
        (times.switch(&request.link("/changes")))
        @if rights.delete { a.button.danger href=(request.link("/scenario/delete")) { "Delete scenario…" } }
        @if rights.update && all > 0 && conflicts == 0 {
            @if writable.is_empty() { span.quiet { "A planner can merge this scenario." } }
            @else { a.button.main href=(request.link("/scenario/merge").with("version", &changes.version)) { "Merge into the plan…" } }
        }
    };
    let shown: Vec<_> = changes
        .groups
        .iter()
        .skip(view.page.saturating_mul(listing::ROWS))
        .take(listing::ROWS + 1)
        .collect();
    let breach_changes = Box::pin(BreachChanges::of_scenario(request)).await?;
    Ok(html! {
        main.page {
            (layout::title("Changes in this scenario", &counted(all, "changed row"), &buttons))
            @match refusal { Some(refusal) => (layout::error(refusal)), None => (saved::message(request, &view.saved).await) }
            @if conflicts > 0 {
                p.notice { b { (counted(conflicts, "conflict")) " with the plan." } " The scenario shows the plan's values for these rows. It cannot be merged until each is decided." }
            }
            @if overruled > 0 { p.notice { "The scenario overrules planners' edits of " b { (counted(overruled, "leg")) } "." } }
            (comparison(request).await?)
            (breaches::changes(&breach_changes))
            @if all == 0 { p.empty.box { "The scenario equals the plan." @if rights.update { " Edit it on the " a href=(request.link("/")) { "board" } " or on any other page." } } }
            form method="post" action=(request.link("/scenario/decide").with("page", view.page)) {
                (key_field(request))
                input type="hidden" name="page" value=(view.page);
                (entries::tables(request, &shown[..shown.len().min(listing::ROWS)], times, rights.update))
            }
            (listing::pages(&request.link("/changes"), view.page, shown.len()))
        }
    })
}

/// Returns the totals of the request's schedule by name. Block time is in minutes.
async fn totals(request: &AuthenticatedRequest) -> Result<BTreeMap<String, i64>> {
    const TOTALS: &str = "SELECT CASE service_type WHEN 'P' THEN 'ferries' ELSE 'legs' END, count(*) FROM legs GROUP BY 1
        UNION ALL SELECT CASE service_type WHEN 'P' THEN 'ferry_minutes' ELSE 'minutes' END,
            extract(epoch FROM sum(arrival_time - departure_time))::int8 / 60 FROM legs GROUP BY 1
        UNION ALL SELECT 'aircraft', count(DISTINCT registration) FROM airplane_rotations JOIN rotations ON id = rotation_id WHERE legs > 0
        UNION ALL SELECT kind, count(*) FROM schedule_violations GROUP BY kind";
    let sql = format!("{TOTALS} UNION ALL SELECT 'unassigned', ({COUNT_UNASSIGNED})");
    Ok(request.rows::<(String, i64)>(&sql, &[]).await?.into_iter().collect())
}

/// Renders the totals of the plan and of the request's scenario.
pub(crate) async fn comparison(request: &AuthenticatedRequest) -> Result<Html> {
    let plan = request.within(None);
    let (plan, scenario) = tokio::try_join!(totals(&plan), totals(request))?;

    let mut columns = vec![("legs", "Legs"), ("minutes", "Block hours")];
    if plan.contains_key("ferries") || scenario.contains_key("ferries") {
        columns.extend([("ferries", "Ferry flights"), ("ferry_minutes", "Ferry hours")]);
    }
    columns.extend([("aircraft", "Aircraft in use"), ("unassigned", "Unassigned legs")]);
    columns.extend(KINDS.iter().map(|it| (it.kind, it.label)));

    let total = |of: &BTreeMap<String, i64>, name: &str| of.get(name).copied().unwrap_or(0);
    let shown = |name: &str, total: i64| {
        if name.ends_with("minutes") {
            time::duration(total.abs())
        } else {
            grouped(total.unsigned_abs())
        }
    };
    let headings = html! {
        (listing::unseen_heading("Schedule")) @for (_, title) in &columns { th.number { (title) } }
    };
    let body = html! {
        @for (title, of) in [("Plan", &plan), ("Scenario", &scenario)] {
            tr { td { (title) } @for (name, _) in &columns { td.number { (shown(name, total(of, name))) } } }
        }
        tr {
            td { b { "Difference" } }
            @for (name, _) in &columns {
                @let more = total(&scenario, name) - total(&plan, name);
                td.number { @if more != 0 { b { (if more > 0 { "+" } else { "−" }) (shown(name, more)) } } }
            }
        }
    };
    Ok(listing::table("Plan and scenario", "rows totals", &headings, &body))
}
