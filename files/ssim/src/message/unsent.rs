//! Counts the values in which a receiver differs from the sender, because exported messages cannot carry them.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::schedule::{Leg, LegEnd};

use super::clock::UtcOffsets;
use super::instruction::Kind;
use super::sent_leg::{DISCLOSURE, OWNER, SEGMENT_DATA, SentLeg, is_addressable, stated_operator};

/// A field of SSIM records that exported messages erase or leave outdated at their receiver.
#[derive(Clone, Copy, Debug)]
#[non_exhaustive]
pub struct UnsentField {
    /// The name of the field, such as `meals`.
    pub name: &'static str,
    /// The number of affected legs.
    pub legs: u64,
    /// One of these legs.
    pub example: Leg,
}

/// The [`UnsentField`]s of one export.
#[derive(Debug, Default)]
pub(super) struct UnsentFields(BTreeMap<&'static str, UnsentField>);

impl UnsentFields {
    /// Adds the legs of a day that a message states completely.
    pub(super) fn add_stated(&mut self, legs: &[SentLeg], kind: Kind) {
        for (at, sent) in legs.iter().enumerate() {
            let omits_line = sent.segments.iter().any(|line| !is_addressable(legs, at, line));
            let gets_other_classes = legs.iter().any(|other| {
                other.route() == sent.route()
                    && other.cabin != sent.cabin
                    && other.classes_segment(kind).is_some()
            });

            let mut names: BTreeSet<&str> = sent.unsent.iter().map(|it| it.0).collect();
            names.extend(omits_line.then_some(SEGMENT_DATA));
            names.extend(gets_other_classes.then_some("booking classes"));
            if stated_operator(legs, at) != sent.operator {
                names.extend([OWNER, DISCLOSURE]);
            }
            self.add(&sent.leg, names);
        }
    }

    /// Adds the legs of a day on which the receiver keeps the unsent values of `before`.
    pub(super) fn add_kept(&mut self, before: &[SentLeg], after: &[SentLeg]) {
        for new in after {
            let same_route = before.iter().filter(|old| old.route() == new.route());
            if let Some(old) = same_route.min_by_key(|old| old.leg.block != new.leg.block) {
                let changed = old.unsent.symmetric_difference(&new.unsent);
                let overwritten =
                    new.unsent.iter().filter(|it| it.0 == OWNER && new.restates_operator(old));
                self.add(&new.leg, changed.chain(overwritten).map(|it| it.0).collect());
            }
        }
    }

    /// Adds the legs whose UTC offsets contradict their time zones, from which a receiver of their times derives its own.
    pub(super) fn add_offsets(&mut self, legs: &[SentLeg], zones: UtcOffsets<'_>) {
        for SentLeg { leg, .. } in legs {
            let differs =
                |end: LegEnd| zones(end.airport, end.time).is_some_and(|it| it != end.offset);
            if LegEnd::both(leg).into_iter().any(differs) {
                self.add(leg, BTreeSet::from(["UTC offsets"]));
            }
        }
    }

    fn add(&mut self, leg: &Leg, names: BTreeSet<&'static str>) {
        for name in names {
            self.0.entry(name).or_insert(UnsentField { name, legs: 0, example: *leg }).legs += 1;
        }
    }

    pub(super) fn finish(self) -> Vec<UnsentField> {
        self.0.into_values().collect()
    }
}
