//! Lists the conflicts of an import, each with its two outcomes as choices.

use maud::{Html, html};
use rotabase_database::internal::NoticeCause;
use rotabase_database::internal::session::TypedNotice;
use rotabase_merge::{Conflict, Decision};

use crate::format::{counted, time};
use crate::pages::common::listing;

/// The maximum number of listed conflicts. The control for all rows also decides the others.
const CONFLICTS_MAX: usize = 500;

/// The choices in the order of their columns, each with its parameter and its heading.
const CHOICES: [(Decision, &str, &str); 2] = [
    (Decision::Keep, "keep", "Keep the schedule"),
    (Decision::Accept, "accept", "Accept the file"),
];

/// Returns the conflicts that an import has decided.
pub(super) fn of(notices: &[TypedNotice]) -> Vec<&Conflict> {
    let lists = notices.iter().filter_map(|it| match it.cause.as_deref() {
        Some(NoticeCause::Decisions(conflicts)) => Some(conflicts),
        _ => None,
    });
    lists.flatten().collect()
}

/// Renders the conflicts with their decisions, which the user can change unless they are `fixed`.
pub(super) fn render(conflicts: &[&Conflict], fixed: bool) -> Html {
    let headings = html! {
        th { "Conflict" }
        @for (decision, value, heading) in CHOICES { th { label {
            input type="radio" name="conflicts" value=(value) disabled[fixed]
                checked[conflicts.iter().all(|it| it.decision == Some(decision))];
            " " (heading) " (all)"
        } } }
    };
    let body = html! {
        @for (at, conflict) in conflicts.iter().take(CONFLICTS_MAX).enumerate() { (row(at, conflict, fixed)) }
    };
    html! {
        @if !conflicts.is_empty() {
            h3 { "The file has " (counted(conflicts.len(), "conflict")) " with the schedule" }
            (listing::table("Conflicts", "rows conflicts", &headings, &body))
            @if conflicts.len() > CONFLICTS_MAX { p.quiet { "and " (counted(conflicts.len() - CONFLICTS_MAX, "more conflict")) } }
        }
    }
}

fn row(at: usize, conflict: &Conflict, fixed: bool) -> Html {
    let Conflict { names, days, cause, accept, keep, .. } = conflict;
    html! {
        tr {
            td {
                b { (names.join(" and ")) }
                @if let Some((first, last)) = days.first().zip(days.last()) { ", " (time::period(first, last)) }
                @if days.len() > 1 { " (" (counted(days.len(), "day")) ")" }
                br; (cause)
            }
            @for ((decision, value, _), outcome) in CHOICES.into_iter().zip([keep, accept]) { td { label {
                input type="radio" name={ "conflict-" (at) } value=(value) data-names=(names.join(","))
                    disabled[fixed] checked[conflict.decision == Some(decision)];
                " " (outcome)
            } } }
        }
    }
}
