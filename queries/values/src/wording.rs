//! Formats the counts, dates and shortened lists of messages.

use std::fmt::Display;

use crate::context::Settings;
use crate::{Datum, PgType, text};

/// Formats a count with thousands separators, as in `1,500`.
pub fn grouped(count: impl Display) -> String {
    let digits = count.to_string();
    let groups = digits.as_bytes().rchunks(3).rev().map(String::from_utf8_lossy);
    groups.collect::<Vec<_>>().join(",")
}

/// Formats a count with the singular or the plural of its noun, as in `1 leg` or `1,500 legs`.
pub fn counted(count: impl Display, one: &str, several: &str) -> String {
    counted_plain(grouped(count), one, several)
}

/// Like [`counted`], without thousands separators.
pub fn counted_plain(count: impl Display, one: &str, several: &str) -> String {
    let count = count.to_string();
    format!("{count} {}", if count == "1" { one } else { several })
}

/// Returns the last item of a shortened list, such as `and 3 more`, unless the list omits nothing.
pub fn and_more(omitted: usize) -> Option<String> {
    (omitted > 0).then(|| format!("and {omitted} more"))
}

/// Joins the first lines of a list of `count` items, followed by a line such as `and 3 more` if it omits any.
pub fn first_lines(mut lines: Vec<String>, count: impl TryInto<usize>) -> String {
    let count = count.try_into().unwrap_or(usize::MAX);
    lines.extend(and_more(count.saturating_sub(lines.len())));
    lines.join("\n")
}

/// Joins the first `limit` names, as in `FRA, MUC and 3 more`.
pub fn listed(names: impl ExactSizeIterator<Item = impl Display>, limit: usize) -> String {
    let more = and_more(names.len().saturating_sub(limit));
    let first = names.take(limit).map(|it| it.to_string()).collect::<Vec<_>>().join(", ");
    if let Some(more) = more { format!("{first} {more}") } else { first }
}

/// Formats days since 2000-01-01 as a date such as `2026-03-29`.
pub fn date(days: i32) -> String {
    text::to_string(&Datum::Date(days), PgType::Date, &Settings::default())
}

/// Formats microseconds since 2000-01-01 UTC as a timestamp such as `2026-03-29 08:25:00Z`.
pub fn utc(microseconds: i64) -> String {
    text::to_string(&Datum::Timestamp(microseconds), PgType::Timestamp, &Settings::default()) + "Z"
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn counts_and_lists_are_formatted() {
        let legs = [0, 1, 999, 1_234_567].map(|count| counted(count, "leg", "legs"));
        assert_eq!(legs, ["0 legs", "1 leg", "999 legs", "1,234,567 legs"]);
        assert_eq!(counted_plain(1500, "row", "rows"), "1500 rows");
        assert_eq!([listed(1..3, 2), listed(1..6, 2)], ["1, 2", "1, 2 and 3 more"]);
        assert_eq!(
            [1, 3].map(|count| first_lines(vec!["a".into()], count)),
            ["a", "a\nand 2 more"]
        );
    }
}
