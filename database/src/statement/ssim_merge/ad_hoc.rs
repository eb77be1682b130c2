//! Keeps an SSIM file from changing the days that an ASM has set apart.
//!
//! A file belongs to the basic schedule, like an SSM. On an ad hoc day it replaces only the superseded legs, which take
//! effect when the ad hoc change is withdrawn. `OVERWRITE` withdraws it.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::FilingLayer;
use rotabase_engine::sort::SharedSort as _;

use super::coverage::{FlightDate, dates_of, flight_dates};
use super::filing::{FileLeg, on_day};
use super::flight::FlightMerge;
use super::known::StoredFlight;
use super::options::MergeOptions;

/// The ad hoc days of one flight, which are excluded from the merge of a file.
#[derive(Debug, Default)]
pub(super) struct AdHocDays {
    /// The filed legs of the days that stay ad hoc, in all layers.
    filed: Vec<FileLeg>,
    /// The number of the file's legs on these days.
    superseded: u64,
}

impl AdHocDays {
    /// Removes the ad hoc days from `stored` and `file`.
    pub(super) fn set_apart(
        options: &MergeOptions,
        stored: &mut StoredFlight,
        file: &mut Vec<FileLeg>,
    ) -> Self {
        let mut held: Vec<FileLeg> =
            stored.filed.extract_if(.., |leg| leg.layer() != FilingLayer::Basic).collect();
        if held.is_empty() {
            return Self::default();
        }

        let coverage = &options.coverage;
        let scope = coverage.scope(&dates_of(file));
        let dates = dates_by_day(&held);
        let is_stated = |day: i32| scope.includes(dates[&day]) && !on_day(file, day).is_empty();
        let is_specified = |day: i32| {
            !coverage.is_partial_on(dates[&day])
                && (is_stated(day) || (options.replace && coverage.is_complete_on(dates[&day])))
        };
        let is_withdrawn = |day: i32| {
            (options.overwrite && is_specified(day))
                || (options.is_wiped && (is_stated(day) || coverage.includes(dates[&day])))
        };

        for leg in held.extract_if(.., |leg| is_withdrawn(leg.day())) {
            if leg.layer().is_effective() {
                stored.filed.push(FileLeg {
                    attributes: FilingLayer::split(&leg.attributes).1.into(),
                    ..leg
                });
            }
        }
        stored.filed.sort_shared_by_key(FileLeg::day);

        let days: BTreeSet<i32> = held.iter().map(FileLeg::day).collect();
        stored.taken.extend(held.iter().filter(|it| it.layer().is_effective()).map(|it| it.leg.id));

        let filed = held.iter().chain(&stored.filed).filter(|it| it.layer().is_effective());
        let filed_days: BTreeMap<_, _> = filed.map(|it| (it.leg.id, it.day())).collect();
        stored.legs.retain(|row| {
            let filed_day =
                filed_days.get(&row.leg.id).filter(|_| !stored.moved.contains_key(&row.leg.id));
            !days.contains(filed_day.unwrap_or(&row.leg.designator.day_of_origin.0))
        });

        let replaced: BTreeSet<i32> =
            days.iter().copied().filter(|day| is_specified(*day)).collect();
        held.retain(|leg| leg.layer() != FilingLayer::Superseded || !replaced.contains(&leg.day()));
        let mut superseded = 0;
        for leg in file.extract_if(.., |leg| days.contains(&leg.day())) {
            superseded += 1;
            if replaced.contains(&leg.day()) {
                held.push(FileLeg {
                    attributes: FilingLayer::Superseded.mark(&leg.attributes),
                    ..leg
                });
            }
        }
        Self { filed: held, superseded }
    }

    /// Adds the ad hoc days to the new filing.
    pub(super) fn restore(&self, merge: &mut FlightMerge) {
        if !self.filed.is_empty() {
            merge.filed.extend_from_slice(&self.filed);
            merge.filed.sort_shared_by_key(|leg| (leg.day(), leg.layer()));
            merge.tally.counts.same += self.superseded;
            merge.tally.counts.superseded += self.superseded;
        }
    }
}

/// Returns the date of each ad hoc day's flight in the basic schedule, or else that of its ad hoc legs.
fn dates_by_day(legs: &[FileLeg]) -> BTreeMap<i32, FlightDate> {
    let mut dates = BTreeMap::new();
    for layer in [FilingLayer::Cancelled, FilingLayer::AdHoc, FilingLayer::Superseded] {
        let of_layer = legs.iter().filter(|it| it.layer() == layer).map(|it| &it.leg);
        dates.extend(flight_dates(of_layer).into_iter().map(|date| (date.day, date)));
    }
    dates
}
