//! The local hours in which legs neither depart from an airport nor arrive there.
//!
//! Each time is converted with its airport's UTC offset. A list of closed intervals would need an end, and a window or
//! a maintenance period can have none.

use std::sync::Arc;

use crate::problem::{Airport, Leg};

/// The number of clock changes after which a route counts as closed for good. Two airports repeat theirs within it.
const CLOCK_CHANGES_MAX: usize = 8;

/// A daily time in which an airport is closed. A movement at either end is allowed.
#[derive(Clone, Debug, Hash)]
pub struct Curfew {
    /// The local time of day at which it begins.
    pub closes: i64,
    /// Its positive length, which is less than a day.
    pub length: i64,
    /// The length of a day.
    pub day: i64,
    /// The airport's UTC offsets in the order of time, each after the time from which it applies.
    pub offsets: Arc<[(i64, i64)]>,
}

impl Curfew {
    /// Joins the curfews of one airport that overlap, or that are at most `gap_max` apart. Otherwise a movement would be
    /// allowed where one ends and the next begins.
    pub fn merged(mut curfews: Vec<Self>, gap_max: i64) -> Vec<Self> {
        curfews.sort_by_key(|it| it.closes);
        let absorbs = |curfew: &mut Self, closes: i64, length: i64| {
            let is_near = closes <= curfew.closes + curfew.length + gap_max;
            if is_near {
                curfew.length = curfew.length.max(closes + length - curfew.closes);
            }
            is_near
        };
        curfews.dedup_by(|next, curfew| absorbs(curfew, next.closes, next.length));

        // The last one can reach the first ones of the next day.
        let Some(mut last) = curfews.pop() else { return curfews };
        curfews.retain(|next| !absorbs(&mut last, next.closes + next.day, next.length));
        if last.length + gap_max < last.day {
            curfews.push(last);
            return curfews;
        }

        // A curfew has an end, so it takes two to close an airport for good.
        let length = last.day * 3 / 4;
        [0, last.day / 2].map(|closes| Self { closes, length, ..last.clone() }).into()
    }

    /// Returns the first time at or after `time` at which a movement is allowed.
    pub fn opening(&self, mut time: i64) -> i64 {
        loop {
            let (offset, change) = self.clock(time);
            let elapsed = (time.rem_euclid(self.day) + offset - self.closes).rem_euclid(self.day);
            if elapsed == 0 || elapsed >= self.length {
                return time;
            }

            let opens = time.saturating_add(self.length - elapsed);
            match change {
                Some(change) if change <= opens => time = change,
                _ => return opens,
            }
        }
    }

    /// Returns the UTC offset at a time, and the time of its next change.
    fn clock(&self, time: i64) -> (i64, Option<i64>) {
        let (past, future) = self.offsets.split_at(self.offsets.partition_point(|it| it.0 <= time));
        (past.last().map_or(0, |it| it.1), future.first().map(|it| it.0))
    }
}

/// The curfews of each airport. Missing entries are empty.
#[derive(Clone, Debug, Default, Hash)]
pub struct Curfews(pub Vec<Vec<Curfew>>);

impl Curfews {
    /// Delays a leg by the lowest multiple of `unit` at which both airports are open. Returns `None` if they never are.
    pub fn first_open(&self, mut leg: Leg, unit: i64) -> Option<Leg> {
        let delayed = |leg: Leg, by: i64| leg.delayed(by.saturating_add(unit - 1) / unit * unit);
        let (mut since, mut changes) = (leg.departure, 0);
        loop {
            let waits = self.around(&leg).map(|(it, time)| (it.opening(time) - time, it.day));
            let Some((wait @ 1.., day)) = waits.max() else { return Some(leg) };
            leg = delayed(leg, wait);

            // Each day is like the one before, until a clock changes.
            let waited = leg.departure - since;
            if waited > day {
                let until_changes = self
                    .around(&leg)
                    .filter_map(|(it, time)| Some(it.clock(time - waited).1? - (time - waited)));
                let until_change = until_changes.min()?;
                since += until_change;
                leg = delayed(leg, (until_change - waited).max(0));
                changes += 1;
            }
            if changes > CLOCK_CHANGES_MAX {
                return None;
            }
        }
    }

    /// Returns a longer delay to try, if `delay` moves the departure or the arrival of a leg into a curfew. A movement
    /// that is scheduled within a curfew may stay in that one.
    pub(crate) fn longer_delay(&self, leg: &Leg, delay: i64) -> Option<i64> {
        let delays = self.around(leg).filter_map(|(curfew, scheduled)| {
            let delayed = scheduled.saturating_add(delay);
            let opening = curfew.opening(delayed);
            (delayed < opening && curfew.opening(scheduled) < delayed).then(|| opening - scheduled)
        });
        delays.max()
    }

    /// Returns the curfews at both ends of a leg, each with the time of the movement there.
    fn around(&self, leg: &Leg) -> impl Iterator<Item = (&Curfew, i64)> + use<'_> {
        let at = |airport: Airport, time: i64| {
            let curfews = self.0.get(usize::from(airport)).into_iter().flatten();
            curfews.map(move |curfew| (curfew, time))
        };
        at(leg.from, leg.departure).chain(at(leg.to, leg.arrival))
    }
}
