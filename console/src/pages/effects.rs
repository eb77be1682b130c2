//! Previews the effect of a change on the schedule's violations, grouped by series.

use std::collections::{BTreeMap, BTreeSet};

use maud::{Markup, html};
use rotabase_database::session::Session;
use rotabase_database::session::inspection::Side;
use rotabase_engine::sort::SharedSort as _;
use rotabase_queries::error::SqlError;

use super::labels::{PATTERN, Pattern, VIOLATION_KEYS, VIOLATIONS, sign};
use super::{array, counted, grouped, listing, time, values};
use crate::sessions::{TextRow, inspected, texts};

/// The maximum number of series shown per list. The list's heading counts all violations.
const SERIES_MAX: usize = 50;

/// The number of leading columns that identify a violation: its kind and its legs.
const KEY_COLUMNS: usize = 3;

/// The violations that a change would add and resolve.
pub(super) struct Effects {
    added: Vec<TextRow>,
    resolved: Vec<TextRow>,
}

fn select() -> String {
    format!("SELECT kind, leg_id, other_leg_id, day, next_day, {PATTERN} FROM ({VIOLATIONS}) v")
}

/// Returns all violations that the session sees.
pub(super) async fn violations(session: &mut Session) -> Result<Vec<TextRow>, SqlError> {
    texts(session, &select(), &[]).await
}

impl Effects {
    /// Computes the difference between the violations before and after a change.
    fn between(before: &[TextRow], after: &[TextRow]) -> Self {
        let cloned = |rows: Vec<&TextRow>| rows.into_iter().cloned().collect();
        Self { added: cloned(missing(after, before)), resolved: cloned(missing(before, after)) }
    }

    /// Computes the difference between the two states of the session's open transaction.
    pub(super) async fn of_transaction(session: &mut Session) -> Result<Self, SqlError> {
        let before = inspected(session, Side::Before, &select(), &[]).await?;
        Ok(Self::between(&before, &inspected(session, Side::After, &select(), &[]).await?))
    }

    /// Computes the difference between `before` and the violations that the session sees now. It reads the legs of
    /// only the new violations, because looking up legs is slow in a transaction that has written.
    pub(super) async fn since(before: &[TextRow], session: &mut Session) -> Result<Self, SqlError> {
        let keys = texts(session, VIOLATION_KEYS, &[]).await?;
        let legs: BTreeSet<&str> =
            missing(&keys, before).into_iter().filter_map(|row| row[1].as_deref()).collect();
        let mut after = Vec::new();
        if !legs.is_empty() {
            let sql = format!("{} WHERE leg_id = ANY ($1::uuid[])", select());
            after = texts(session, &sql, &[array(legs)]).await?;
        }
        let resolved = missing(before, &keys).into_iter().cloned().collect();
        Ok(Self { resolved, ..Self::between(before, &after) })
    }

    /// Returns whether the change adds and resolves no violations.
    pub(super) fn is_none(&self) -> bool {
        self.added.is_empty() && self.resolved.is_empty()
    }

    /// Renders both lists, or a message if both are empty.
    pub(super) fn render(&self) -> Markup {
        html! {
            (list("would be added", "bad", &self.added))
            (list("would be resolved", "good", &self.resolved))
            @if self.is_none() { p { "No violations would be added or resolved." } }
        }
    }
}

/// Returns the violations in `these` that have no counterpart in `others`. A rotation with several aircraft has several
/// violations with the same key, so each counterpart is used once.
fn missing<'r>(these: &'r [TextRow], others: &[TextRow]) -> Vec<&'r TextRow> {
    let mut unmatched: BTreeMap<&[Option<String>], usize> = BTreeMap::new();
    for row in others {
        *unmatched.entry(&row[..KEY_COLUMNS]).or_default() += 1;
    }
    let mut found = Vec::new();
    for row in these {
        match unmatched.get_mut(&row[..KEY_COLUMNS]) {
            Some(count) if *count > 0 => *count -= 1,
            _ => found.push(row),
        }
    }
    found
}

fn list(outcome: &str, tone: &str, rows: &[TextRow]) -> Markup {
    let number = |count: usize| u64::try_from(count).unwrap_or(u64::MAX);
    let mut series: BTreeMap<Pattern, Vec<[String; 2]>> = BTreeMap::new();
    for row in rows {
        let [_, _, _, day, next_day, pattern @ ..]: [String; 14] = values(row.clone());
        series.entry(Pattern::new(pattern)).or_default().push([day, next_day]);
    }
    for days in series.values_mut() {
        days.sort_shared();
    }
    let title = format!("{} {outcome}", counted(number(rows.len()), "violation"));
    let table = html! {
        table.rows {
            thead { tr { th { "Violation" } th { "First legs" } th { "Period" } th { "Days" } th.number { "Count" } } }
            tbody {
                @for (pattern, days) in series.iter().take(SERIES_MAX) {
                    @if let (Some([first, next_day]), Some([last, _])) = (days.first(), days.last()) {
                        tr {
                            td { (sign(&pattern.kind)) " " (pattern.description()) }
                            td { (pattern.legs(first, next_day)) }
                            td.tight { (time::period(first, last)) }
                            td.mono { (time::days_of_operation(days.iter().fold(0, |all, [day, _]| all | time::weekday_bit(day)))) }
                            td.number { (grouped(number(days.len()))) }
                        }
                    }
                }
            }
        }
    };
    html! {
        @if !rows.is_empty() {
            p { b class=(tone) { (title) } }
            (listing::frame(&title, &table))
            @if series.len() > SERIES_MAX { p.quiet { "and " (grouped(number(series.len() - SERIES_MAX))) " more series" } }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn violations_are_identified_by_kind_and_legs() {
        let row = |cells: [&str; 4]| cells.map(|it| Some(it.to_owned())).to_vec();
        let before = [row(["ground_time", "a", "b", "10"]), row(["continuity", "a", "b", ""])];
        let after = [row(["ground_time", "a", "b", "20"]), row(["ground_time", "b", "c", ""])];
        let effects = Effects::between(&before, &after);
        assert_eq!(effects.added, after[1..]);
        assert_eq!(effects.resolved, before[1..]);
    }
}
