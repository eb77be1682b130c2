//! The terms under which a file is merged into the flights of one carrier.

use std::borrow::Cow;
use std::collections::BTreeSet;

use rotabase_ssim::SsimRecord;

use crate::coverage::Coverage;

/// The merge options for a whole file.
#[derive(Clone, Copy, Debug)]
pub struct FileOptions {
    /// `OVERWRITE`: the file reverts planners' edits and ASMs.
    pub overwrite: bool,
    /// `REPLACE`: the file cancels the imported legs that it lacks.
    pub replace: bool,
}

/// The merge options for the flights of one carrier.
#[derive(Clone, Debug, Default)]
pub(crate) struct MergeOptions {
    /// Whether the file overrides planners' edits even where it agrees with the last file.
    pub(crate) overwrite: bool,
    /// Whether legs from earlier files that this one lacks are cancelled.
    pub(crate) replace: bool,
    /// Whether all legs of the carrier have been deleted, so that the file's legs load again.
    pub(crate) is_wiped: bool,
    /// The days of origin whose ASMs `ACCEPT` ends.
    pub(crate) withdrawn_days: BTreeSet<i32>,
    pub(crate) coverage: Coverage,
}

impl MergeOptions {
    /// Returns whether the file can change or report any flight that it has no record of. An export by number cannot,
    /// because it is complete on no date.
    pub(crate) fn can_affect_unlisted_flights(&self) -> bool {
        let Coverage { periods, is_export, .. } = &self.coverage;
        self.overwrite
            || self.replace
            || periods.iter().any(|it| it.complete_days.is_some() || !is_export)
    }

    /// Returns the options for the flight with these `records`. An export by number is complete only for its own flights.
    pub(crate) fn for_flight(&self, records: &[SsimRecord]) -> Cow<'_, Self> {
        if self.coverage.periods.iter().all(|it| it.flight_days.is_none()) {
            return Cow::Borrowed(self);
        }

        let legs = records.iter().flat_map(SsimRecord::legs);
        let days: BTreeSet<i32> = legs.map(|leg| leg.designator.day_of_origin.0).collect();
        let has_flight =
            |&(first, last): &(i32, i32)| days.range(first..).next().is_some_and(|it| *it <= last);

        let mut options = self.clone();
        for period in &mut options.coverage.periods {
            period.complete_days = period.complete_days.or(period.flight_days.filter(has_flight));
        }
        Cow::Owned(options)
    }
}
