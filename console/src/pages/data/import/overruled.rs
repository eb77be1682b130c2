//! Lists the planners' edits that an import would overrule.

use maud::{Html, html};

use crate::changes::Overruled;
use crate::format::{counted, time};
use crate::pages::common::listing;

/// The maximum number of listed series.
const SERIES_MAX: usize = 100;

/// Counts the legs with overruled edits.
pub(super) fn legs(Overruled(edits): &Overruled) -> u64 {
    edits.values().flatten().map(|_| 1).sum()
}

pub(super) fn render(overruled: &Overruled) -> Html {
    let Overruled(edits) = overruled;
    let headings = html! {
        th { "Flight" } th { "The file's change" } th { "Edited by" } th { "Period" } th.number { "Legs" }
    };
    let body = html! {
        @for ([flight, change, author], days) in edits.iter().take(SERIES_MAX) {
            tr {
                td { b { (flight) } } td { (change) } td { (author) }
                td.tight { @if let Some((first, last)) = days.first().zip(days.last()) { (time::period(first, last)) } }
                td.number { (days.len()) }
            }
        }
    };
    html! {
        @if !edits.is_empty() {
            h3 { "The file overrules planners' edits of " (counted(legs(overruled), "leg")) }
            (listing::table("Overruled edits", "rows overruled", &headings, &body))
            @if edits.len() > SERIES_MAX { p.quiet { "and " (counted(edits.len() - SERIES_MAX, "more row")) } }
        }
    }
}
