//! Lists the planners' edits and deletions whose flights an import changes without overruling them.

use maud::{Html, html};
use rotabase_database::internal::session::outcome::{EditOutcome, ImportOutcome};

use crate::format::counted;
use crate::pages::common::listing;

pub(super) fn render(import: &ImportOutcome) -> Html {
    // The overruled edits have a list of their own, with their authors.
    let count = import.affected_edits.count - import.counts.overruled;
    let edits =
        import.affected_edits.items.iter().filter(|it| it.outcome != EditOutcome::Overruled);
    let edits: Vec<_> = edits.collect();
    let omitted = usize::try_from(count).unwrap_or(usize::MAX) - edits.len();

    let headings = html! { th { "Leg" } th { "The planner's change" } th { "Result" } };
    let body = html! {
        @for edit in &edits {
            tr {
                td { b { (edit.label) } }
                td { (edit.description().replace('_', " ")) }
                td { @if edit.outcome == EditOutcome::Kept { "Kept, although the file changes the flight" } @else { "Ended, because the file and the schedule now agree" } }
            }
        }
    };
    html! {
        @if !edits.is_empty() {
            h3 { "The file changes the flights of " (counted(count, "edited or deleted leg")) }
            (listing::table("Affected edits", "rows affected", &headings, &body))
            @if omitted > 0 { p.quiet { "and " (counted(omitted, "more leg")) } }
        }
    }
}
