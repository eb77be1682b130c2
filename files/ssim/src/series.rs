//! Compresses a list of dates into periods with days of operation, for the writer.

use rotabase_engine::schedule::DayOfOrigin;

use super::expansion::{PERIOD_DAYS_MAX, Period};
use super::message::depends_on_week_start;
use super::value;

/// Returns periods that contain exactly `dates`, wherever the receiver starts to count fortnights. The dates must be
/// strictly ascending. The periods can interleave.
pub fn cover(dates: &[i32]) -> Vec<Period> {
    cover_shifted(dates, &[0])
}

/// Like [`cover`], for periods that are written later by each of `shifts`, in days.
pub(super) fn cover_shifted(dates: &[i32], shifts: &[i32]) -> Vec<Period> {
    let mut periods = Vec::new();
    for period in consecutive_periods(dates) {
        if !shifts.iter().any(|days| depends_on_week_start(&shifted(period, *days))) {
            periods.push(period);
            continue;
        }

        for weekday in 0..7 {
            let dates: Vec<i32> =
                period.dates().filter(|it| DayOfOrigin(*it).weekday() == weekday).collect();
            periods.append(&mut consecutive_periods(&dates));
        }
    }
    periods
}

/// Returns the period whose dates are later by `days`.
pub(super) fn shifted(period: Period, days: i32) -> Period {
    Period {
        from: period.from + days,
        to: period.to + days,
        days: value::days_moved(period.days, days),
        ..period
    }
}

/// Covers dates greedily. Each period starts at the first uncovered date, and is weekly or fortnightly, whichever
/// covers more dates.
fn consecutive_periods(mut dates: &[i32]) -> Vec<Period> {
    let mut periods = Vec::new();
    while !dates.is_empty() {
        let weekly = longest(dates, false);
        let fortnightly = longest(dates, true);
        let (length, fortnightly) =
            if fortnightly > weekly { (fortnightly, true) } else { (weekly, false) };
        let (covered, rest) = dates.split_at(length);
        let days = covered.iter().take(7).fold(0, |days, date| days | day(*date));
        periods.push(Period { from: covered[0], to: covered[length - 1], days, fortnightly });
        dates = rest;
    }
    periods
}

/// Returns the length of the longest prefix of `dates` that forms one period.
fn longest(dates: &[i32], fortnightly: bool) -> usize {
    let from = dates[0];
    let mut period = Period { from, to: from, days: 0, fortnightly };
    let mut length = 0;
    for date in dates {
        let in_first_week = date - from < 7;
        // The first week fixes the days of operation. Each later date must be the period's next date.
        let follows = in_first_week || {
            let before = dates[length - 1];
            (before + 1..=*date).find(|it| period.operates(*it)) == Some(*date)
        };
        if !follows || date - from >= PERIOD_DAYS_MAX {
            break;
        }
        period.days |= day(*date);
        length += 1;
    }
    length
}

fn day(date: i32) -> u8 {
    1 << DayOfOrigin(date).weekday()
}
