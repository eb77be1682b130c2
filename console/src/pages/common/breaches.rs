//! Renders the breaches of house rules.

use maud::{Html, html};
use rotabase_queries::types::wording::counted;

use super::listing;
use crate::changes::house_rules::UncheckedRule;
use crate::changes::{BreachChanges, BreachList, BreachSeries};
use crate::format::{grouped, or_blank, time};
use crate::sessions::AuthenticatedRequest;

/// The page that lists all breaches.
pub(crate) const PATH: &str = "/violations/rules";

/// Renders the new and the ended breaches, and the rules that were not checked.
pub(crate) fn changes(changes: &BreachChanges) -> Html {
    html! {
        (list("new", "warned", &changes.added))
        (list("ended", "good", &changes.ended))
        @for rule in &changes.unchecked { (unchecked(rule)) }
    }
}

/// Renders the notice about a rule that was not checked.
pub(crate) fn unchecked(UncheckedRule { rule, reason, .. }: &UncheckedRule) -> Html {
    html! { p.notice { b { "House rule " (rule) " not checked" } ": " (reason) "." } }
}

/// Renders one row per series. With a `request`, each links to its first leg on the board.
pub(crate) fn table(
    request: Option<&AuthenticatedRequest>,
    label: &str,
    series: &[BreachSeries],
) -> Html {
    let headings = html! {
        th { "House rule" } th { "Flight" } th { "Breach" } th { "Period" } th.number { "Count" }
    };
    let body = html! { @for it in series { (row(request, it)) } };
    listing::table(label, "rows", &headings, &body)
}

fn row(request: Option<&AuthenticatedRequest>, series: &BreachSeries) -> Html {
    html! {
        tr {
            td { (series.rule) }
            td.tight {
                @if let (Some(request), Some(leg), Some(flight)) = (request, &series.leg, &series.flight) { a href=(request.link_to_leg(leg)) { (flight) } }
                @else { (or_blank(&series.flight)) }
            }
            td { (or_blank(&series.message)) @if series.has_other_messages { div.quiet { "and other messages" } } }
            td.tight {
                @if let (Some(first), Some(last)) = (&series.first_day, &series.last_day) {
                    (time::period(first, last))
                    @if first != last { div.mono.quiet title="Days of operation" { (time::days_of_operation(series.weekdays)) } }
                }
            }
            td.number {
                @if let (Some(request), Some(flight), 2..) = (request, &series.flight, series.count) {
                    a href=(request.link(PATH).and([("rule", &series.rule), ("flight", flight)])) title="List each day" { (grouped(series.count)) }
                } @else { (grouped(series.count)) }
            }
        }
    }
}

fn list(adjective: &str, tone: &str, list: &BreachList) -> Html {
    let one = format!("{adjective} breach");
    let title = counted(list.count, &one, &format!("{one}es")) + " of house rules";
    let omitted = list.count - list.series.iter().map(|it| it.count).sum::<usize>();
    html! {
        @if list.count > 0 {
            p { b class=(tone) { (title) } }
            (table(None, &title, &list.series))
            @if omitted > 0 { p.quiet { "and " (grouped(omitted)) " more" } }
        }
    }
}
