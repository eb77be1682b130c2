//! The Changes page of a scenario: its totals beside those of the plan, and its changes by series.

use std::collections::BTreeMap;

use axum::response::Response;
use maud::{Markup, html};
use serde::Deserialize;

use super::groups;
use super::groups::{Group, Heading};
use crate::error::{HttpError, Result};
use crate::format::{counted, grouped, time};
use crate::pages::common::{KINDS, layout, listing, saved};
use crate::sessions::{AuthenticatedRequest, values};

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
    visit: &AuthenticatedRequest,
    view: &View,
    refusal: Option<&HttpError>,
) -> Response {
    let body = body(visit, view, refusal).await;
    match refusal {
        Some(refusal) => layout::rejection(visit, "/changes", "Changes", refusal, body).await,
        None => layout::answer(visit, "/changes", "Changes", html! {}, body).await,
    }
}

async fn body(
    visit: &AuthenticatedRequest,
    view: &View,
    refusal: Option<&HttpError>,
) -> Result<Markup> {
    const RIGHTS: &str = "SELECT has_table_privilege('scenarios', 'UPDATE'), has_table_privilege('scenarios', 'DELETE')
        WHERE NOT pg_is_in_recovery()";
    let (changes, plan) = (groups::read(visit).await?, visit.within(None));
    let [may_edit, may_delete] = plan.row(RIGHTS, &[]).await?.map(|it| it == "t");
    let count = |is_wanted: fn(&Heading) -> bool| -> usize {
        let groups = changes.groups.iter().filter(|(heading, _)| is_wanted(heading));
        groups.map(|(_, group)| group.keys.len()).sum()
    };
    let (all, conflicts, overruled) =
        (count(|_| true), count(|it| !it.is_applied), count(|it| !it.overrules_nothing));
    let buttons = html! {
        @if may_delete { a.button.danger href=(visit.link("/scenario/delete")) { "Delete scenario…" } }
        @if may_edit && all > 0 && conflicts == 0 {
            a.button.main href=(visit.link("/scenario/merge").with("version", &changes.version)) { "Merge into the plan…" }
        }
    };
    let shown: Vec<_> = changes
        .groups
        .iter()
        .skip(view.page.saturating_mul(listing::ROWS))
        .take(listing::ROWS + 1)
        .collect();
    let table = html! {
        table.rows.entries {
            thead { tr {
                @for title in ["Flight", "Route", "STD (UTC)", "Change", "Period", "Days"] { th { (title) } }
                th.number { "Rows" } (listing::unseen_heading("Actions"))
            } }
            tbody { @for (heading, group) in shown.iter().take(listing::ROWS) { (row(visit, heading, group, may_edit)) } }
        }
    };
    Ok(html! {
        main.page {
            (layout::title("Changes in this scenario", &counted(all, "changed row"), &buttons))
            @match refusal { Some(refusal) => (layout::error(refusal)), None => (saved::message(visit, &view.saved).await) }
            @if conflicts > 0 {
                p.notice { b { (counted(conflicts, "conflict")) " with the plan." } " The scenario shows the plan's values for these rows. Decide each before you merge." }
            }
            @if overruled > 0 { p.notice { "The scenario overrules planners' edits of " b { (counted(overruled, "leg")) } "." } }
            (comparison(visit).await?)
            @if all == 0 { p.empty.box { "The scenario equals the plan. Edit it on the " a href=(visit.link("/")) { "board" } " or on any other page." } }
            @else { form method="post" action=(visit.link("/scenario/decide").with("page", view.page)) { (listing::frame("Changes by series", &table)) } }
            (listing::pages(&visit.link("/changes"), view.page, shown.len()))
        }
    })
}

fn row(visit: &AuthenticatedRequest, heading: &Heading, group: &Group, may_edit: bool) -> Markup {
    let Heading { subject, route, departure, change, authors, .. } = heading;
    let id = group.id(heading);
    let drop = match heading {
        Heading { is_applied: false, .. } => "Keep the plan's",
        Heading { overrules_nothing: false, .. } => "Keep the edit",
        _ => "Drop",
    };
    html! {
        tr {
            td { @if let Some(leg) = &group.leg { a href=(visit.link_to_leg(leg)) title="Show on the board" { b { (subject) } } } @else { b { (subject) } } }
            td.tight { (route) }
            td { (departure) }
            td {
                (change)
                @if !authors.is_empty() { " " span.badge.warned { "overrules an edit by " (authors) } }
                @if let Some(reason) = &group.conflict { " " span.badge.bad { "conflict" } div.quiet { (in_words(reason)) } }
            }
            td.tight { @if let (Some(first), Some(last)) = (group.days.first(), group.days.last()) { (time::period(first, last)) } }
            td.mono { @if heading.is_leg { (time::days_of_operation(group.days.iter().fold(0, |all, day| all | time::weekday_bit(day)))) } }
            td.number { (grouped(group.keys.len())) }
            td.links {
                @if may_edit {
                    @if !heading.is_applied { button type="submit" name="keep" value=(id) title="Legs in the way become unassigned" { "Keep the scenario's" } }
                    button type="submit" name="drop" value=(id) { (drop) }
                }
            }
        }
    }
}

/// Replaces the column names in the reason for a conflict.
fn in_words(reason: &str) -> String {
    let terms = [
        ("departure_time", "STD"),
        ("arrival_time", "STA"),
        ("rotation_id", "assignment"),
        ("_", " "),
    ];
    terms.into_iter().fold(reason.to_owned(), |text, (column, term)| text.replace(column, term))
}

/// Returns the totals of the request's schedule by name. Block time is in minutes.
async fn totals(visit: &AuthenticatedRequest) -> Result<BTreeMap<String, i64>> {
    const TOTALS: &str = "SELECT 'legs', count(*) FROM legs
        UNION ALL SELECT 'minutes', coalesce(extract(epoch FROM sum(arrival_time - departure_time))::int8 / 60, 0) FROM legs
        UNION ALL SELECT 'aircraft', count(DISTINCT registration) FROM airplane_rotations JOIN rotations ON id = rotation_id WHERE legs > 0
        UNION ALL SELECT 'open', count(*) FROM open_legs
        UNION ALL SELECT kind, count(*) FROM schedule_violations GROUP BY kind";
    let rows = visit.rows(TOTALS, &[]).await?;
    Ok(rows
        .into_iter()
        .map(values)
        .map(|[name, total]| (name, total.parse().unwrap_or(0)))
        .collect())
}

/// Renders the totals of the plan and of the request's scenario.
pub(crate) async fn comparison(visit: &AuthenticatedRequest) -> Result<Markup> {
    let plan = visit.within(None);
    let (plan, scenario) = tokio::try_join!(totals(&plan), totals(visit))?;
    let counts = [
        ("legs", "Legs"),
        ("minutes", "Block hours"),
        ("aircraft", "Aircraft in use"),
        ("open", "Unassigned legs"),
    ];
    let columns: Vec<_> =
        counts.into_iter().chain(KINDS.map(|(kind, _, title)| (kind, title))).collect();
    let total = |of: &BTreeMap<String, i64>, name: &str| of.get(name).copied().unwrap_or(0);
    let shown = |name: &str, total: i64| {
        if name == "minutes" { time::duration(total.abs()) } else { grouped(total.unsigned_abs()) }
    };
    let table = html! {
        table.rows.totals {
            thead { tr { (listing::unseen_heading("Schedule")) @for (_, title) in &columns { th.number { (title) } } } }
            tbody {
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
            }
        }
    };
    Ok(listing::frame("Plan and scenario", &table))
}
