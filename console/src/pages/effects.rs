//! Previews the effect of a change on the schedule's violations.

use std::collections::BTreeSet;

use maud::{Markup, html};
use rotabase_database::session::Session;
use rotabase_queries::error::SqlError;

use super::findings::KINDS;
use super::{counted, grouped, values};
use crate::sessions::{TextRow, texts};

/// The maximum number of violations shown per list.
const NAMED_MAX: usize = 20;

/// The violations that a change would add and resolve.
pub(super) struct Effects {
    appear: Vec<TextRow>,
    end: Vec<TextRow>,
}

/// Returns all violations that the session sees.
pub(super) async fn violations(session: &mut Session) -> Result<Vec<TextRow>, SqlError> {
    const VIOLATIONS: &str = "SELECT kind, leg_id, other_leg_id, detail FROM schedule_violations";
    texts(session, VIOLATIONS, &[]).await
}

impl Effects {
    /// Computes the difference between the violations before and after a change.
    pub(super) fn between(before: &[TextRow], after: &[TextRow]) -> Self {
        Self { appear: missing(after, before), end: missing(before, after) }
    }

    /// Returns whether the change adds and resolves no violations.
    pub(super) fn is_none(&self) -> bool {
        self.appear.is_empty() && self.end.is_empty()
    }

    /// Renders both lists, or a message if both are empty.
    pub(super) fn render(&self) -> Markup {
        html! {
            (list("would be added", &self.appear))
            (list("would be resolved", &self.end))
            @if self.is_none() { p { "No violations would be added or resolved." } }
        }
    }
}

/// Returns the violations in `these` that are not in `others`. A violation's kind and legs identify it.
fn missing(these: &[TextRow], others: &[TextRow]) -> Vec<TextRow> {
    let others: BTreeSet<&[Option<String>]> = others.iter().map(|row| &row[..3]).collect();
    these.iter().filter(|row| !others.contains(&row[..3])).cloned().collect()
}

fn list(what: &str, rows: &[TextRow]) -> Markup {
    let count = u64::try_from(rows.len()).unwrap_or(u64::MAX);
    html! {
        @if !rows.is_empty() {
            p { b { (counted(count, "violation")) " " (what) } }
            ul.findings {
                @for [kind, _, _, detail] in rows.iter().take(NAMED_MAX).cloned().map(values) {
                    @let sign = KINDS.iter().find(|it| it.0 == kind).map_or("", |it| it.1);
                    li { span.sign.{ (kind) } { (sign) } " " (detail) }
                }
                @if rows.len() > NAMED_MAX { li.quiet { "and " (grouped(count - u64::try_from(NAMED_MAX).unwrap_or(0))) " more" } }
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn violations_are_identified_by_kind_and_legs() {
        let row = |cells: [&str; 4]| cells.map(|it| Some(it.to_owned())).to_vec();
        let before =
            [row(["ground_time", "a", "b", "stands 10"]), row(["continuity", "a", "b", ""])];
        let after =
            [row(["ground_time", "a", "b", "stands 20"]), row(["ground_time", "b", "c", ""])];
        let effects = Effects::between(&before, &after);
        assert_eq!(effects.appear, after[1..]);
        assert_eq!(effects.end, before[1..]);
    }
}
