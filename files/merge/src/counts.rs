//! Counts the effects of an SSIM import.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{FieldGroup, FlightDesignator, Leg, LegField, LegId};
use rotabase_projection::LegRow;
use rotabase_values::error::{SqlError, error};
use rotabase_values::wording::{counted, grouped};

use crate::flight::{LegChange, designated};
use crate::report::{AffectedEdit, LegCounts, MergeReport};
use crate::warnings::{Input, LegWarnings};
use crate::wording::describe;

/// The maximum number of legs listed in the notice's detail.
const NAMED_MAX: usize = 20;

/// The numbers of legs and violations that an import has affected.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub(crate) struct ImportCounts {
    pub(crate) counts: LegCounts,
    /// The first [`NAMED_MAX`] legs that became open because of an overlap.
    pub(crate) released: Vec<Leg>,
    /// The total number of legs that became open.
    pub(crate) released_count: u64,
    /// The first legs that `affected_edits()` will list, and their total number. Only the whole import has them.
    pub(crate) affected_edits: Vec<AffectedEdit>,
    pub(crate) affected_count: u64,
    /// The number of legs in the file that stay deleted.
    pub(crate) deleted: u64,
    /// Whether an export has turned a planner's edit or one of its own options into filed values.
    pub(crate) files_edits: bool,
    pub(crate) warnings: LegWarnings,
}

impl ImportCounts {
    /// Counts a leg of the file that a planner has cancelled and that stays cancelled.
    pub(crate) fn kept_cancelled(&mut self) {
        self.kept_edit();
        self.deleted += 1;
    }

    /// Counts a leg of the file that has no effect because of a planner's edit.
    pub(crate) fn kept_edit(&mut self) {
        self.counts.same += 1;
        self.counts.kept += 1;
    }

    /// Returns a notice if most of a file's `legs` stay deleted, which suggests an attempt to start afresh.
    pub(crate) fn deleted_warning(&self, legs: u64) -> Option<SqlError> {
        (self.deleted > legs / 2).then(|| {
            let (deleted, legs) = (grouped(self.deleted), counted(legs, "leg", "legs"));
            error!(
                SUCCESSFUL_COMPLETION,
                "the import did not restore {deleted} of the file's {legs}"
            )
            .with_detail("A leg that was deleted after an earlier import stays deleted.")
            .with_hint(
                "Import the file with OVERWRITE to restore its legs. \
                     To start afresh, use TRUNCATE legs instead of DELETE.",
            )
        })
    }

    /// Counts a matched leg that the merge changes from `before` to `after`.
    pub(crate) fn merge_matched(
        &mut self,
        before: &Leg,
        after: &Leg,
        file: &Leg,
        was_filed: bool,
        has_new_attributes: bool,
    ) {
        match difference(before, after) {
            Difference::None if !has_new_attributes => self.counts.same += 1,
            Difference::Times => self.counts.retimed += 1,
            Difference::None | Difference::Others => self.counts.changed += 1,
        }
        self.counts.kept += u64::from(difference(after, file) != Difference::None);
        self.counts.unknown +=
            u64::from(!was_filed && difference(before, after) != Difference::None);
    }

    /// Returns the count that includes a change.
    pub(crate) fn count_of(&mut self, change: &LegChange) -> &mut u64 {
        match change {
            LegChange::Scheduled(_) => &mut self.counts.scheduled,
            LegChange::Cancelled(_) => &mut self.counts.cancelled,
            LegChange::Rescheduled(row, leg) => match difference(&row.leg, leg) {
                Difference::None => &mut self.counts.same,
                Difference::Others => &mut self.counts.changed,
                Difference::Times => &mut self.counts.retimed,
            },
        }
    }

    /// Counts a leg that had to leave its rotation.
    pub(crate) fn released(&mut self, leg: Leg) {
        self.released_count += 1;
        if self.released.len() < NAMED_MAX {
            self.released.push(leg);
        }
    }

    /// Counts the designator violations that `changes` add to and resolve in a flight.
    pub(crate) fn count_designators(&mut self, stored: &[LegRow], changes: &[(u64, LegChange)]) {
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
    pub(crate) fn count_violations<T: Ord>(&mut self, before: &BTreeSet<T>, after: &BTreeSet<T>) {
        let number = |number: usize| u64::try_from(number).expect("usize fits in u64");
        self.counts.appeared += number(after.difference(before).count());
        self.counts.ended += number(before.difference(after).count());
    }

    /// Adds the counts of a flight, which has neither released legs nor affected edits.
    pub(crate) fn add(&mut self, other: Self) {
        self.counts.add(other.counts);
        self.deleted += other.deleted;
        self.files_edits |= other.files_edits;
        self.warnings.add(other.warnings);
    }

    pub(crate) fn into_report(self, input: Input) -> MergeReport {
        MergeReport {
            counts: self.counts,
            released: self.released.iter().map(describe).collect(),
            released_labels: self.released.iter().map(|it| it.label().to_string()).collect(),
            released_count: self.released_count,
            affected_edits: self.affected_edits,
            affected_count: self.affected_count,
            suppression_summary: self.warnings.suppression_summary(input),
            boundary: self.warnings.boundary(input),
            warnings: self.warnings.into_errors(input).collect(),
            ..MergeReport::default()
        }
    }
}

/// Returns the notice for an export that has ended the protection of planners' edits.
pub(crate) fn filed_edits_warning() -> SqlError {
    error!(SUCCESSFUL_COMPLETION, "the edits and options in this export now count as filed values")
        .with_detail(
            "The next file that lacks these edits reverts them, \
             and overruled_edits() will not list them. \
             The seats and terminals of an SSIM export take precedence over the options \
             CONFIGURATIONS and TERMINALS of later exports.",
        )
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Difference {
    None,
    Others,
    Times,
}

/// Classifies how two legs differ, ignoring the day of origin, the leg sequence, the itinerary variation and the pin.
fn difference(one: &Leg, other: &Leg) -> Difference {
    let fields = LegField::ALL.iter().filter(|it| it.differs(one, other));
    let differences = fields.map(|it| match it.group() {
        FieldGroup::Day | FieldGroup::Numbers | FieldGroup::Pin => Difference::None,
        FieldGroup::Flight | FieldGroup::Offsets | FieldGroup::Service => Difference::Others,
        FieldGroup::Movement => Difference::Times,
    });
    differences.max().unwrap_or(Difference::None)
}

/// Returns whether two legs differ in more than their day of origin, leg sequence, itinerary variation and pin.
pub(crate) fn differs(one: &Leg, other: &Leg) -> bool {
    difference(one, other) != Difference::None
}

/// Returns whether a planner has changed a `filed` leg to `now`, and the `file` has the result.
pub(crate) fn agrees_with_edit(filed: &Leg, now: &Leg, file: &Leg) -> bool {
    differs(filed, now) && !differs(now, file)
}

/// Returns the legs that share their designator with another leg.
fn shared(legs: &mut [(FlightDesignator, LegId)]) -> BTreeSet<(FlightDesignator, LegId)> {
    legs.sort();
    legs.chunk_by(|one, next| one.0 == next.0)
        .filter(|same| same.len() > 1)
        .flatten()
        .copied()
        .collect()
}
