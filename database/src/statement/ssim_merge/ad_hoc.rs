//! Keeps an SSIM file from changing the days that an ASM has set apart.
//!
//! A file belongs to the basic schedule, like an SSM. On an ad hoc day it replaces only the superseded legs, which take
//! effect when the ad hoc change is withdrawn. `OVERWRITE` withdraws it.

use std::collections::BTreeSet;

use rotabase_engine::schedule::{FilingLayer, LegId};
use rotabase_engine::sort::SharedSort as _;
use rotabase_queries::projection::LegRow;

use super::flight::{FileLeg, FlightMerge, MergeOptions};

/// The ad hoc days of one flight, which are excluded from the merge of a file.
#[derive(Debug, Default)]
pub(super) struct AdHocDays {
    /// Whether the filing has any ad hoc day, including one that the file withdraws.
    exist: bool,
    /// The filed legs of the days that stay ad hoc, in all layers.
    filed: Vec<FileLeg>,
    /// The ids of those that are in effect.
    ids: BTreeSet<LegId>,
    /// The number of the file's legs on these days.
    superseded: u64,
}

fn layer(leg: &FileLeg) -> FilingLayer {
    FilingLayer::split(&leg.attributes).0
}

impl AdHocDays {
    /// Removes the ad hoc days from `filed` and `file`, and returns them with the remainder of the file.
    pub(super) fn set_apart(
        terms: &MergeOptions,
        filed: &mut Vec<FileLeg>,
        mut file: Vec<FileLeg>,
    ) -> (Self, Vec<FileLeg>) {
        let mut held: Vec<FileLeg> =
            filed.extract_if(.., |leg| layer(leg) != FilingLayer::Basic).collect();
        if held.is_empty() {
            return (Self::default(), file);
        }
        let is_replaced = |leg: &&FileLeg| {
            terms.replace && terms.period.is_some_and(|it| it.covers(leg.day(), &leg.leg))
        };
        let specified: BTreeSet<i32> =
            file.iter().chain(held.iter().filter(is_replaced)).map(FileLeg::day).collect();
        if terms.overwrite {
            let withdrawn = held.extract_if(.., |leg| specified.contains(&leg.day()));
            for leg in withdrawn.filter(|leg| layer(leg).is_effective()) {
                filed.push(FileLeg {
                    attributes: FilingLayer::split(&leg.attributes).1.into(),
                    ..leg
                });
            }
            filed.sort_shared_by_key(FileLeg::day);
        }
        let days: BTreeSet<i32> = held.iter().map(FileLeg::day).collect();
        let ids = held.iter().filter(|leg| layer(leg).is_effective()).map(|it| it.leg.id).collect();
        held.retain(|leg| layer(leg) != FilingLayer::Superseded || !specified.contains(&leg.day()));
        let mut superseded = 0;
        for leg in file.extract_if(.., |leg| days.contains(&leg.day())) {
            superseded += 1;
            held.push(FileLeg { attributes: FilingLayer::Superseded.mark(&leg.attributes), ..leg });
        }
        (Self { exist: true, filed: held, ids, superseded }, file)
    }

    /// Adds the ids of the ad hoc legs to the sorted ids that new legs must avoid.
    pub(super) fn reserve_ids(&self, taken: &mut Vec<LegId>) {
        taken.extend(&self.ids);
        taken.sort_shared();
    }

    /// Removes the ad hoc legs from the stored legs of the flight.
    pub(super) fn exclude(&self, stored: &mut Vec<LegRow>) {
        stored.retain(|row| !self.ids.contains(&row.leg.id));
    }

    /// Adds the ad hoc days to the new filing. Returns whether the old filing had any.
    pub(super) fn restore(mut self, merge: &mut FlightMerge) -> bool {
        if self.exist {
            merge.filed.append(&mut self.filed);
            merge.filed.sort_shared_by_key(|leg| (leg.day(), layer(leg)));
            merge.tally.counts.same += self.superseded;
            merge.tally.counts.superseded += self.superseded;
        }
        self.exist
    }
}
