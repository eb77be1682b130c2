//! Enumerates the exchanges of legs between two lines, and checks them in memory.
//!
//! A *run* is a range of consecutive legs of a line. A *cut* is a position at which a run may begin or end.

use std::collections::BTreeSet;
use std::ops::Range;

use rotabase_engine::schedule::UtcTime;
use rotabase_engine::sort::SharedSort as _;
use rotabase_projection::verdict::Identity;
use rotabase_projection::{AirplaneLegs, RotationLeg};

use super::line::Line;
use crate::ground::GroundMinimums;

/// The runs that two lines exchange. One of them may be empty.
pub(super) type Exchange = [Range<usize>; 2];

/// A line with its current violations and its cuts.
pub(super) struct CheckedLine<'a> {
    pub(super) line: &'a Line,
    minimums: &'a GroundMinimums,
    violations: BTreeSet<Identity>,
    cuts: Vec<usize>,
    /// The position of the first leg that may move.
    first_movable: usize,
}

impl<'a> CheckedLine<'a> {
    /// Prepares a line whose legs may move from the time `not_before`.
    pub(super) fn new(line: &'a Line, minimums: &'a GroundMinimums, not_before: UtcTime) -> Self {
        let first_movable = line.legs.partition_point(|leg| leg.departure < not_before);
        let cuts =
            (line.inside.start..=line.inside.end).filter(|at| !line.is_joined(*at)).collect();
        let mut checked = Self { line, minimums, violations: BTreeSet::new(), cuts, first_movable };
        checked.violations = checked.violations_of(line.legs.clone()).into_iter().collect();
        checked
    }

    fn is_short(&self, leg: &RotationLeg, next: &RotationLeg) -> bool {
        let minimum =
            self.minimums.at(leg.arrival_airport, leg.aircraft_type).max(self.line.minimum());
        next.departure.0.saturating_sub(leg.arrival.0) < minimum
    }

    /// Returns whether the line can fly `next` after `leg`. A missing leg connects with any.
    fn connects(&self, leg: Option<&RotationLeg>, next: Option<&RotationLeg>) -> bool {
        leg.zip(next).is_none_or(|(leg, next)| {
            leg.arrival_airport == next.departure_airport && !self.is_short(leg, next)
        })
    }

    /// Returns the leg that ends at a cut.
    fn before(&self, cut: usize) -> Option<&RotationLeg> {
        self.line.legs[..cut].last()
    }

    /// Returns the leg that begins at a cut.
    fn after(&self, cut: usize) -> Option<&RotationLeg> {
        self.line.legs.get(cut)
    }

    /// Returns the violations that the line would have with these legs.
    fn violations_of(&self, legs: Vec<RotationLeg>) -> Vec<Identity> {
        let mut found = Vec::new();
        for (leg, next) in legs.iter().zip(legs.iter().skip(1)) {
            let is_broken = leg.arrival_airport != next.departure_airport;
            found.extend(is_broken.then_some(Identity::Continuity(leg.id, next.id)));
            found.extend(self.is_short(leg, next).then_some(Identity::GroundTime(leg.id, next.id)));
        }
        if !self.line.periods.is_empty() {
            let legs = AirplaneLegs::new(legs);
            let missed = self.line.periods.iter().flat_map(|period| legs.check(period));
            found.extend(
                missed
                    .map(|it| Identity::Maintenance(it.leg, it.period.registration, it.period.id)),
            );
        }
        found
    }

    /// Returns the violations that the line would have if `legs` replaced a run.
    fn violations_with(&self, run: &Range<usize>, legs: &[RotationLeg]) -> Vec<Identity> {
        let own = &self.line.legs;
        let mut legs = [&own[..run.start], legs, &own[run.end..]].concat();
        legs.sort_shared_by_key(|leg| leg.departure);
        self.violations_of(legs)
    }

    /// Returns the runs whose legs may move.
    fn runs(&self) -> impl Iterator<Item = Range<usize>> {
        let starts = self.cuts.iter().filter(|start| **start >= self.first_movable);
        starts.flat_map(|start| {
            self.cuts.iter().filter(move |end| start < *end).map(|end| *start..*end)
        })
    }

    fn is_removable(&self, run: &Range<usize>) -> bool {
        self.connects(self.before(run.start), self.after(run.end))
    }

    /// Returns the runs that the line can do without, shortest first.
    pub(super) fn removable_runs(&self) -> Vec<Range<usize>> {
        let mut runs: Vec<_> = self.runs().filter(|run| self.is_removable(run)).collect();
        runs.sort_shared_by_key(ExactSizeIterator::len);
        runs
    }

    /// Returns whether a run of `other` connects in place of the legs at `place`.
    fn fits(&self, place: &Range<usize>, other: &Self, run: &Range<usize>) -> bool {
        self.connects(self.before(place.start), other.after(run.start))
            && self.connects(other.before(run.end), self.after(place.end))
    }

    /// Returns the empty run between two legs of this line into which a run of `other` fits.
    fn gap_for(&self, other: &Self, run: &Range<usize>) -> Option<Range<usize>> {
        let departure = other.line.legs[run.start].departure;
        let at = self.line.legs.partition_point(|leg| leg.departure < departure);
        Some(at..at)
            .filter(|gap| self.fits(gap, other, run) && self.cuts.binary_search(&at).is_ok())
    }

    /// Returns whether opening a run ends the violations `targets` and adds none.
    pub(super) fn is_fixed_without(
        &self,
        run: &Range<usize>,
        targets: &BTreeSet<Identity>,
    ) -> bool {
        self.violations_with(run, &[])
            .iter()
            .all(|it| self.violations.contains(it) && !targets.contains(it))
    }

    /// Returns whether an exchange with `other` ends the violations `targets` and adds none.
    pub(super) fn is_fixed_by(
        &self,
        other: &Self,
        [own, theirs]: &Exchange,
        targets: &BTreeSet<Identity>,
    ) -> bool {
        let is_old = |it: &Identity| {
            (self.violations.contains(it) || other.violations.contains(it)) && !targets.contains(it)
        };
        self.violations_with(own, &other.line.legs[theirs.clone()]).iter().all(is_old)
            && other.violations_with(theirs, &self.line.legs[own.clone()]).iter().all(is_old)
    }

    /// Returns the exchanges of two runs with legs whose ends connect, with the fewest legs first.
    pub(super) fn swaps(&self, other: &Self) -> Vec<Exchange> {
        let pairs =
            self.cuts.iter().flat_map(|own| other.cuts.iter().map(move |theirs| (*own, *theirs)));
        // After the start of the runs, each line flies the other's legs. After their end, it returns to its own.
        let starts = pairs.clone().filter(|(own, theirs)| {
            *own >= self.first_movable
                && *theirs >= other.first_movable
                && self.connects(self.before(*own), other.after(*theirs))
                && other.connects(other.before(*theirs), self.after(*own))
        });
        let ends: Vec<(usize, usize)> = pairs
            .filter(|(own, theirs)| {
                self.connects(other.before(*theirs), self.after(*own))
                    && other.connects(self.before(*own), other.after(*theirs))
            })
            .collect();
        let swaps =
            starts.flat_map(|start| ends.iter().map(move |end| [start.0..end.0, start.1..end.1]));
        let swaps = swaps.filter(|runs| !runs.iter().any(Range::is_empty));
        let mirrored = other.displaced_swaps(self).into_iter().map(|[theirs, own]| [own, theirs]);
        by_size(swaps.chain(self.displaced_swaps(other)).chain(mirrored).collect())
    }

    /// Returns the swaps in which this line does not fly the other's run in place of its own, but in another gap.
    fn displaced_swaps(&self, other: &Self) -> Vec<Exchange> {
        let (mut swaps, removable) = (Vec::new(), self.removable_runs());
        for theirs in other.runs().filter(|run| self.gap_for(other, run).is_some()) {
            let is_removable = other.is_removable(&theirs);
            let fits = |own: &&Range<usize>| {
                other.fits(&theirs, self, own)
                    || (is_removable && other.gap_for(self, own).is_some())
            };
            swaps.extend(removable.iter().filter(fits).map(|own| [own.clone(), theirs.clone()]));
        }
        swaps
    }

    /// Returns the exchanges in which either line takes a run of the other into a gap, with the fewest legs first.
    pub(super) fn reassignments(&self, other: &Self) -> Vec<Exchange> {
        let taken = other.handovers(self).map(|[theirs, own]| [own, theirs]);
        by_size(self.handovers(other).chain(taken).collect())
    }

    /// Returns the removable runs that fit into a gap of `other`, each with that gap.
    fn handovers(&self, other: &Self) -> impl Iterator<Item = Exchange> {
        self.removable_runs()
            .into_iter()
            .filter_map(move |run| other.gap_for(self, &run).map(|gap| [run, gap]))
    }
}

fn by_size(mut exchanges: Vec<Exchange>) -> Vec<Exchange> {
    exchanges.sort_shared_by_key(|[own, theirs]| own.len() + theirs.len());
    exchanges
}
