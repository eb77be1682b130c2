//! Formats dates and times for pages. Schedule times are shown in UTC. A script converts the times of changes to the
//! browser's time zone.

use maud::{Markup, html};
use rotabase_queries::types::datetime::calendar;

const MONTHS: [&str; 12] =
    ["Jan", "Feb", "Mar", "Apr", "May", "Jun", "Jul", "Aug", "Sep", "Oct", "Nov", "Dec"];

/// Renders the time of a change from PostgreSQL's UTC text, such as `2026-12-21 23:20:24.81+00`.
pub(super) fn done(at: &str) -> Markup {
    html! { @if at.len() >= 16 { time.done datetime=(instant(at)) { (day(at)) " " (clock(at)) " UTC" } } }
}

/// Converts PostgreSQL's UTC text to the ISO 8601 form that browsers parse.
pub(super) fn instant(at: &str) -> String {
    at.strip_suffix("+00").unwrap_or(at).replace(' ', "T") + "Z"
}

/// Formats a date as `21 Dec 2026`.
pub(super) fn day(at: &str) -> String {
    let part = |from: usize, to: usize| at.get(from..to).unwrap_or_default();
    let month = part(5, 7).parse().ok().and_then(|month: usize| MONTHS.get(month.wrapping_sub(1)));
    match month {
        Some(month) => format!("{} {month} {}", part(8, 10).trim_start_matches('0'), part(0, 4)),
        None => at.to_owned(),
    }
}

/// Formats a schedule date as `Tue 22 Dec`. Within a season, the weekday is more useful than the year.
pub(super) fn weekday(at: &str) -> String {
    const DAYS: [&str; 7] = ["Sun", "Mon", "Tue", "Wed", "Thu", "Fri", "Sat"];
    let part = |from: usize, to: usize| at.get(from..to).and_then(|text| text.parse::<i64>().ok());
    let (Some(year), Some(month @ 1..=12), Some(day)) = (part(0, 4), part(5, 7), part(8, 10))
    else {
        return at.to_owned();
    };
    let place = |number: i64| usize::try_from(number).unwrap_or_default();
    let weekday = calendar::weekday(calendar::days(year, month, day));
    format!("{} {day} {}", DAYS[place(weekday)], MONTHS[place(month - 1)])
}

/// Returns the time of day of a timestamp, as in `06:05`.
pub(super) fn clock(at: &str) -> &str {
    at.get(11..16).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn timestamps_are_formatted_for_browsers_and_display() {
        let at = "2026-12-01 23:20:24.81+00";
        assert_eq!(instant(at), "2026-12-01T23:20:24.81Z");
        assert_eq!(format!("{} {}", day(at), clock(at)), "1 Dec 2026 23:20");
        assert_eq!(day("infinity"), "infinity");
        assert_eq!(weekday("2026-12-22 11:05:00+00"), "Tue 22 Dec");
        assert_eq!(weekday("2028-02-29"), "Tue 29 Feb");
    }
}
