//! Counts the effects of an SSIM import and formats its summary notice.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{FlightDesignator, Leg, LegId};
use rotabase_engine::sort::SharedSort as _;
use rotabase_queries::error::{SqlError, SqlState};
use rotabase_queries::projection::LegRow;
use rotabase_queries::tables::Target;
use rotabase_queries::tables::overruled_edits::overruled_fields;

use super::flight::{LegChange, designated};
use crate::state::roles::{Effects, Privilege};
use crate::state::sqlstate::describe;

/// The maximum number of legs listed in the notice's detail.
const NAMED_MAX: usize = 20;

/// The numbers of legs and violations that an import has affected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(super) struct ImportCounts {
    /// New legs.
    pub(super) scheduled: u64,
    /// Legs whose times or airports changed.
    pub(super) retimed: u64,
    /// Legs that changed only in other fields.
    pub(super) changed: u64,
    /// Cancelled legs.
    pub(super) cancelled: u64,
    /// Legs in the file that are unchanged.
    pub(super) same: u64,
    /// Legs for which a planner's edit or cancellation was kept.
    pub(super) kept: u64,
    /// Legs in which the import replaced a planner's edit, or that it cancelled although a planner had edited them.
    pub(super) overruled: u64,
    /// Legs that changed only in the basic schedule, because an ASM takes precedence.
    pub(super) superseded: u64,
    /// Changed legs without an earlier filing, for which a planner's edit may have been overwritten.
    pub(super) unknown: u64,
    /// Legs from earlier files that this file lacks and that were kept.
    pub(super) absent: u64,
    /// The numbers of violations that the import added and resolved.
    pub(super) appeared: u64,
    pub(super) ended: u64,
    /// The first [`NAMED_MAX`] legs that became open because of an overlap.
    pub(super) released: Vec<Leg>,
    /// The total number of legs that became open.
    pub(super) released_count: u64,
}

impl ImportCounts {
    /// Adds the UPDATE of legs that have changed only in their filed attributes, which no leg command shows.
    pub(super) fn note_effects(&self, effects: &mut Effects) {
        if self.changed > 0 {
            effects.require(Target::Legs, Privilege::Update);
        }
    }

    /// Counts a leg of the file that a planner has cancelled and that stays cancelled.
    pub(super) fn kept_cancelled(&mut self) {
        self.same += 1;
        self.kept += 1;
    }

    /// Counts a matched leg that the merge changes from `before` to `after`.
    pub(super) fn merge_matched(&mut self, before: &Leg, after: &Leg, file: &Leg, was_filed: bool) {
        match difference(before, after) {
            Difference::None => self.same += 1,
            Difference::Times => self.retimed += 1,
            Difference::Others => self.changed += 1,
        }
        self.kept += u64::from(difference(after, file) != Difference::None);
        self.unknown += u64::from(!was_filed && difference(before, after) != Difference::None);
    }

    /// Counts a leg if changing it from `before` to `after` overrules a planner's edit of the `filed` leg.
    pub(super) fn count_overruled(&mut self, filed: &Leg, before: &Leg, after: Option<&Leg>) {
        self.overruled += u64::from(overruled_fields(filed, before, after).next().is_some());
    }

    /// Counts a leg that had to leave its rotation.
    pub(super) fn released(&mut self, leg: Leg) {
        self.released_count += 1;
        if self.released.len() < NAMED_MAX {
            self.released.push(leg);
        }
    }

    /// Counts the designator violations that `changes` add to and resolve in a flight.
    pub(super) fn count_designators(&mut self, stored: &[LegRow], changes: &[(u64, LegChange)]) {
        if changes.is_empty() {
            return;
        }
        let mut before: Vec<_> = stored.iter().map(|row| designated(&row.leg)).collect();
        let mut gone = BTreeSet::new();
        let mut after = Vec::with_capacity(before.len() + changes.len());
        for (_, change) in changes {
            match change {
                LegChange::Scheduled(leg) => after.push(designated(leg)),
                LegChange::Rescheduled(row, leg) if row.leg.designator == leg.designator => {}
                LegChange::Rescheduled(row, leg) => {
                    gone.insert(designated(&row.leg));
                    after.push(designated(leg));
                }
                LegChange::Cancelled(row) => {
                    gone.insert(designated(&row.leg));
                }
            }
        }
        after.extend(before.iter().filter(|leg| !gone.contains(leg)));
        let (before, after) = (shared(&mut before), shared(&mut after));
        self.count_violations(&before, &after);
    }

    /// Counts the violations that are only in `after` as added, and those only in `before` as resolved.
    pub(super) fn count_violations<T: Ord>(&mut self, before: &BTreeSet<T>, after: &BTreeSet<T>) {
        let number = |number: usize| u64::try_from(number).expect("usize fits in u64");
        self.appeared += number(after.difference(before).count());
        self.ended += number(before.difference(after).count());
    }

    pub(super) fn add(&mut self, other: Self) {
        self.scheduled += other.scheduled;
        self.retimed += other.retimed;
        self.changed += other.changed;
        self.cancelled += other.cancelled;
        self.same += other.same;
        self.kept += other.kept;
        self.overruled += other.overruled;
        self.superseded += other.superseded;
        self.unknown += other.unknown;
        self.absent += other.absent;
        self.appeared += other.appeared;
        self.ended += other.ended;
        self.released_count += other.released_count;
        let room = NAMED_MAX - self.released.len();
        self.released.extend(other.released.into_iter().take(room));
    }

    /// Returns the summary notice for an import of `legs` legs.
    pub(super) fn notice(&self, legs: u64) -> SqlError {
        let count = |number: u64, what: &str| format!("{} {what}", grouped(number));
        let optional = |number: u64, what: &str| {
            if number == 0 { String::new() } else { format!(", {}", count(number, what)) }
        };
        let mut message = format!(
            "{}: {}, {}{}, {}, {}; {}, {} ended",
            count(legs, if legs == 1 { "leg" } else { "legs" }),
            count(self.scheduled, "new"),
            count(self.retimed, "re-timed"),
            optional(self.changed, "with other changes"),
            count(self.cancelled, "cancelled"),
            count(self.same, "unchanged"),
            count(
                self.appeared,
                if self.appeared == 1 { "violation appeared" } else { "violations appeared" }
            ),
            grouped(self.ended),
        );
        for (number, what) in [
            (self.kept, "with planners' edits kept"),
            (self.overruled, "with planners' edits overruled"),
            (self.superseded, "superseded by ad hoc messages"),
            (self.unknown, "changed with no earlier filing to compare against"),
            (self.absent, "from earlier imports kept although not in the file"),
            (self.released_count, "removed from their rotations because of overlaps"),
        ] {
            if number > 0 {
                message.push_str("; ");
                message.push_str(&count(number, what));
            }
        }
        let mut notice = SqlError::new(SqlState::SUCCESSFUL_COMPLETION, message);
        if self.overruled > 0 {
            notice = notice.with_hint(
                "To list the overruled edits, pass the id of this change to overruled_edits().",
            );
        }
        if self.released.is_empty() {
            return notice;
        }
        let mut lines: Vec<String> = self.released.iter().map(describe).collect();
        let named = u64::try_from(lines.len()).expect("usize fits in u64");
        if self.released_count > named {
            lines.push(format!("and {} more", self.released_count - named));
        }
        notice.with_detail(format!("Legs that are now open:\n{}", lines.join("\n")))
    }
}

#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum Difference {
    None,
    Times,
    Others,
}

/// Classifies how two legs differ, ignoring the leg sequence and the itinerary variation.
fn difference(one: &Leg, other: &Leg) -> Difference {
    let route = |leg: &Leg| (leg.designator.departure_airport, leg.arrival_airport, leg.block);
    let others = |leg: &Leg| {
        let offsets = (leg.departure_utc_offset_minutes, leg.arrival_utc_offset_minutes);
        (leg.designator.flight, offsets, leg.service_type, leg.aircraft_type, leg.operating_carrier)
    };
    if route(one) != route(other) {
        Difference::Times
    } else if others(one) != others(other) {
        Difference::Others
    } else {
        Difference::None
    }
}

/// Returns the legs that share their designator with another leg.
fn shared(legs: &mut [(FlightDesignator, LegId)]) -> BTreeSet<(FlightDesignator, LegId)> {
    legs.sort_shared();
    legs.chunk_by(|one, next| one.0 == next.0)
        .filter(|same| same.len() > 1)
        .flatten()
        .copied()
        .collect()
}

/// Formats a number with thousands separators, as in `1,204`.
fn grouped(number: u64) -> String {
    let digits = number.to_string();
    let mut text = String::with_capacity(digits.len() + digits.len() / 3);
    for (at, digit) in digits.chars().enumerate() {
        if at > 0 && (digits.len() - at).is_multiple_of(3) {
            text.push(',');
        }
        text.push(digit);
    }
    text
}
