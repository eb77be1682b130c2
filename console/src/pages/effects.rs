//! What a change would do to the violations of the schedule, told before it is made.

use std::collections::BTreeSet;

use maud::{Markup, html};
use rotabase_database::session::Session;
use rotabase_queries::error::SqlError;

use super::findings::KINDS;
use super::{counted, grouped, values};
use crate::sessions::{Texts, texts};

/// The violations that are named.
const NAMED_MAX: usize = 20;

/// The violations that would come and go.
pub(super) struct Effects {
    appear: Vec<Texts>,
    end: Vec<Texts>,
}

/// All violations as a session sees them.
pub(super) async fn violations(session: &mut Session) -> Result<Vec<Texts>, SqlError> {
    const VIOLATIONS: &str = "SELECT kind, leg_id, other_leg_id, detail FROM schedule_violations";
    texts(session, VIOLATIONS, &[]).await
}

impl Effects {
    /// What tells the violations after a change from those before it.
    pub(super) fn between(before: &[Texts], after: &[Texts]) -> Self {
        Self { appear: missing(after, before), end: missing(before, after) }
    }

    /// Whether no violation would come or go.
    pub(super) fn is_none(&self) -> bool {
        self.appear.is_empty() && self.end.is_empty()
    }

    /// Both lists, or that there is nothing to list.
    pub(super) fn told(&self) -> Markup {
        html! {
            (list("would appear", &self.appear))
            (list("would end", &self.end))
            @if self.is_none() { p { "No violation would appear or end." } }
        }
    }
}

/// The violations of `these` that are not among the others: a violation stays the same while its kind and legs do.
fn missing(these: &[Texts], others: &[Texts]) -> Vec<Texts> {
    let others: BTreeSet<&[Option<String>]> = others.iter().map(|row| &row[..3]).collect();
    these.iter().filter(|row| !others.contains(&row[..3])).cloned().collect()
}

fn list(what: &str, rows: &[Texts]) -> Markup {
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
    fn a_violation_is_the_same_while_its_kind_and_legs_are() {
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
