//! Renders the groups of a scenario's entries: first its conflicts, then the changes that apply.

use maud::{Html, html};

use super::groups::{Group, Heading};
use crate::format::{counted, grouped, time};
use crate::pages::common::{Times, fields, listing};
use crate::sessions::AuthenticatedRequest;

/// Renders the tables. With `has_buttons`, they must be inside the form that decides.
pub(super) fn tables(
    request: &AuthenticatedRequest,
    groups: &[(&Heading, &Group)],
    times: Times,
    has_buttons: bool,
) -> Html {
    let (conflicts, changes) = groups.split_at(groups.partition_point(|it| !it.0.is_applied));
    let (changes, folded) = changes.split_at(changes.partition_point(|it| !it.0.is_folded));
    let folded_rows: usize = folded.iter().map(|(_, group)| group.keys.len()).sum();
    let [plan, scenario, departure] =
        ["Plan", "Scenario", "STD"].map(|it| format!("{it} ({})", fields::zone(times)));
    let table = |name: &str, titles: [&str; 2], last: Html, groups: &[(&Heading, &Group)]| {
        let headings = html! {
            @for title in ["Flight", "Route", titles[0], titles[1], "Period", "Days"] { th { (title) } }
            th.number { "Rows" } (last)
        };
        let body = html! { @for (heading, group) in groups { (row(request, heading, group, has_buttons)) } };
        html! { @if !groups.is_empty() { div.actions { (listing::table(name, "rows entries", &headings, &body)) } } }
    };
    html! {
        (table("Conflicts", [&plan, &scenario], html! { th { "Conflict" } }, conflicts))
        (table("Changes by series", [&departure, "Change"], listing::unseen_heading("Actions"), changes))
        @if !folded.is_empty() {
            details.actions open[folded.len() == groups.len()] {
                summary { "Generated rotations: " (counted(folded_rows, "changed row")) }
                (table("Generated rotations", [&departure, "Change"], listing::unseen_heading("Actions"), folded))
            }
        }
    }
}

/// Returns the name of the command that drops a group.
pub(super) fn drop_label(heading: &Heading) -> &'static str {
    if heading.is_applied && heading.overrules_nothing { "Drop" } else { "Keep the plan's" }
}

fn row(
    request: &AuthenticatedRequest,
    heading: &Heading,
    group: &Group,
    has_buttons: bool,
) -> Html {
    let Heading { subject, route, departure, change, authors, versions, .. } = heading;
    let id = group.id(heading);
    // Restoring an edit is a step, which can be undone. Dropping entries is not.
    let asks = group.restoring.is_empty();
    let drop = html! {
        @if has_buttons { button type="submit" name="drop" value=(id) formmethod=[asks.then_some("get")] { (drop_label(heading)) @if asks { "…" } } }
    };
    html! {
        tr {
            td { @if let Some(leg) = &group.leg { a href=(request.link_to_leg(leg)) title="Show on the board" { b { (subject) } } } @else { b { (subject) } } }
            td.tight { (route) }
            @if heading.is_applied {
                td { (departure) }
                td { (change) @if !authors.is_empty() { " " span.badge.warned { "overrules an edit by " (authors) } } }
            } @else {
                td { b { (versions.plan) } div { (drop) } }
                td {
                    b { (versions.scenario) }
                    @if has_buttons { div { button type="submit" name="keep" value=(id) title="Legs in the way become unassigned" { "Keep the scenario's" } } }
                }
            }
            td.tight { @if let (Some(first), Some(last)) = (group.days.first(), group.days.last()) { (time::period(first, last)) } }
            td.mono { @if heading.is_leg { (time::days_of_operation(group.days.iter().fold(0, |all, day| all | time::weekday_bit(day)))) } }
            td.number { (grouped(group.keys.len())) }
            @if let Some(reason) = &group.conflict {
                td.quiet {
                    @if versions.contested.is_empty() { (reason) } @else { "The plan has also changed the " (versions.contested.join(" and ")) "." }
                    @if !authors.is_empty() { div { "Edited in the plan by " (authors) } }
                }
            } @else { td.links { (drop) } }
        }
    }
}
