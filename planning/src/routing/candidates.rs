//! Enumerates the exchanges of legs between two lines, and checks them in memory.
//!
//! A *run* is a range of consecutive legs of a line. A *cut* is a position at which a run may begin or end.

use std::collections::BTreeSet;
use std::ops::Range;

use rotabase_engine::schedule::{AirportCode, UtcTime};
use rotabase_projection::memory::Reservation;
use rotabase_projection::verdict::Limits;
use rotabase_projection::violations::Identity;
use rotabase_projection::{AirplaneLegs, RotationLeg};
use rotabase_values::error::{Result, SqlError, SqlState};

use super::line::Line;
use crate::closures::Closures;
use crate::ground::GroundMinimums;

/// The maximum work for one pair of lines, and for the openings of one line. A step is a candidate, or a leg or period
/// that is checked for one.
const STEPS_MAX: usize = 1 << 28;

/// The most legs of an exchange in the first pass of a search. Each further pass multiplies them by this number.
const FIRST_PASS_LEGS: usize = 4;

/// The memory of a listed run or pair of cuts, with the list's spare capacity.
const LISTED_BYTES: usize = 2 * size_of::<Range<usize>>();

/// The runs that two lines exchange. One of them may be empty.
pub(super) type Exchange = [Range<usize>; 2];

/// A line with its current violations and its cuts.
pub(super) struct CheckedLine<'a> {
    pub(super) line: &'a Line,
    pub(super) minimums: &'a GroundMinimums,
    /// The airports from which the line's airplane is banned.
    banned: BTreeSet<AirportCode>,
    violations: BTreeSet<Identity>,
    cuts: Vec<usize>,
    /// Whether each position is in `cuts`.
    are_cuts: Vec<bool>,
    /// The position of the first leg that may move.
    first_movable: usize,
}

impl<'a> CheckedLine<'a> {
    /// Prepares a line whose legs may move from the time `not_before`.
    pub(super) fn new(
        line: &'a Line,
        minimums: &'a GroundMinimums,
        closures: &Closures,
        not_before: UtcTime,
    ) -> Self {
        let first_movable = line.legs.partition_point(|leg| leg.departure < not_before);
        let is_cut = |at| line.inside.start <= at && !line.is_joined(at);
        let are_cuts: Vec<bool> = (0..=line.inside.end).map(is_cut).collect();
        let cuts = (0..are_cuts.len()).filter(|at| are_cuts[*at]).collect();
        let banned = line.airplane.map_or_default(|it| closures.banned_airports(&it));
        let mut checked = Self {
            line,
            minimums,
            banned,
            violations: BTreeSet::new(),
            cuts,
            are_cuts,
            first_movable,
        };
        checked.violations = checked.violations_of(line.legs.clone()).into_iter().collect();
        checked
    }

    /// Returns whether the line can fly `next` after `leg`. A missing leg connects with any.
    fn connects(&self, leg: Option<&RotationLeg>, next: Option<&RotationLeg>) -> bool {
        let airplane = self.line.airplane.as_ref();
        leg.zip(next).is_none_or(|(leg, next)| self.minimums.connects(leg, next, airplane))
    }

    /// Returns whether one of `legs` uses an airport from which the line's airplane is banned.
    fn is_banned_from(&self, legs: &[RotationLeg]) -> bool {
        let mut airports = legs.iter().flat_map(|it| [it.departure_airport, it.arrival_airport]);
        !self.banned.is_empty() && airports.any(|it| self.banned.contains(&it))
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
            let turn = self.minimums.check_turn(leg, next, self.line.airplane.as_ref());
            found.extend(turn.map(Identity::from));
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
        legs.sort_by_key(|leg| leg.departure);
        self.violations_of(legs)
    }

    /// Returns whether the airplane would start at an airport that it is not at, if `legs` replaced a run. It starts where
    /// its first leg departs now, or at the airport of its last period before the new first leg.
    fn jumps_with(&self, run: &Range<usize>, legs: &[RotationLeg]) -> bool {
        let own = &self.line.legs;
        let firsts = [own[..run.start].first(), legs.first(), own.get(run.end)];
        let first = firsts.into_iter().flatten().min_by_key(|leg| leg.departure);
        let Some((first, was)) = first.zip(own.first()) else { return false };
        let past = self.line.periods.iter().filter(|it| it.ends() <= first.departure);
        let position = || past.filter_map(|it| Some((it.starts(), it.airport?))).max();
        self.line.airplane.is_some()
            && first.departure_airport != was.departure_airport
            && position().is_none_or(|(_, airport)| airport != first.departure_airport)
    }

    fn is_cut(&self, at: usize) -> bool {
        self.are_cuts.get(at) == Some(&true)
    }

    /// Returns the runs of at most `legs_max` legs that may move, in the order of their starts.
    fn runs(&self, legs_max: usize) -> impl Iterator<Item = Range<usize>> {
        let starts =
            self.cuts.iter().enumerate().filter(|(_, start)| **start >= self.first_movable);
        starts.flat_map(move |(at, start)| {
            let runs = self.cuts[at + 1..].iter().map(|end| *start..*end);
            runs.take_while(move |run| run.len() <= legs_max)
        })
    }

    /// Returns the runs of at most `legs_max` legs that may move, shortest first.
    fn shortest_runs(&self, legs_max: usize) -> impl Iterator<Item = Range<usize>> {
        (1..=legs_max.min(self.line.inside.len())).flat_map(move |legs| {
            let runs = self.cuts.iter().map(move |start| *start..start + legs);
            runs.filter(|run| run.start >= self.first_movable && self.is_cut(run.end))
        })
    }

    fn is_removable(&self, run: &Range<usize>) -> bool {
        self.connects(self.before(run.start), self.after(run.end))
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
        Some(at..at).filter(|gap| self.fits(gap, other, run) && self.is_cut(at))
    }

    /// Returns the runs whose opening ends the violations `targets` and adds none, shortest first.
    pub(super) fn openings(
        &'a self,
        targets: &'a BTreeSet<Identity>,
        limits: &'a Limits,
    ) -> impl Iterator<Item = Result<Range<usize>>> {
        let mut goal = Goal::new(self, targets, limits);
        let mut is_fix = move |run: &Range<usize>| {
            goal.spend(1)?;
            Ok(self.is_removable(run) && goal.is_met(self, [run, &(0..0)], None)?)
        };
        let runs = self.shortest_runs(usize::MAX);
        runs.filter_map(move |run| is_fix(&run).map(|it| it.then_some(run)).transpose())
    }

    /// Returns the swap and the reassignment with the fewest legs that end the violations `targets` and add none.
    pub(super) fn smallest_exchanges(
        &self,
        other: &Self,
        targets: &BTreeSet<Identity>,
        limits: &Limits,
    ) -> Result<[Option<Exchange>; 2]> {
        let goal = Goal::new(self, targets, limits);
        let mut search = Search { lines: [self, other], goal, sizes: 0..0, best: None };
        let crossings = search.crossings()?;
        let swap = search.smallest(|search| {
            search.swaps(&crossings)?;
            search.displaced_swaps(false)?;
            search.displaced_swaps(true)
        })?;
        // Handovers come shortest first, so they need only one pass.
        search.sizes = 1..usize::MAX;
        search.handovers(false)?;
        search.handovers(true)?;
        Ok([swap, search.best])
    }
}

/// The violations that a search must end, and its budget.
struct Goal<'a> {
    targets: &'a BTreeSet<Identity>,
    /// The positions of the legs that follow the turns among the targets.
    turns: Vec<usize>,
    limits: &'a Limits,
    steps: usize,
}

impl<'a> Goal<'a> {
    fn new(own: &CheckedLine<'_>, targets: &'a BTreeSet<Identity>, limits: &'a Limits) -> Self {
        let legs = &own.line.legs;
        let is_target = |at: &usize| {
            let mut turn =
                own.minimums.check_turn(&legs[at - 1], &legs[*at], own.line.airplane.as_ref());
            turn.any(|it| targets.contains(&it.into()))
        };
        Self { targets, turns: (1..legs.len()).filter(is_target).collect(), limits, steps: 0 }
    }

    /// Counts steps. Fails with 54000 beyond [`STEPS_MAX`], and with 57014 once the statement is cancelled.
    fn spend(&mut self, steps: usize) -> Result<()> {
        self.steps += steps;
        if self.steps <= STEPS_MAX {
            return self.limits.check();
        }
        let message = "the airplanes have too many legs or maintenance periods to search for fixes";
        Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
            .with_hint("Pass a later not_before, or call repair_routing for a short window."))
    }

    /// Returns whether an exchange ends the targets, adds no violation, obeys the bans and makes no airplane jump. Without
    /// `other`, the own run is opened.
    fn is_met(
        &mut self,
        own: &CheckedLine<'_>,
        [given, taken]: [&Range<usize>; 2],
        other: Option<&CheckedLine<'_>>,
    ) -> Result<bool> {
        let legs = &own.line.legs;
        let gained = other.map_or(&[][..], |other| &other.line.legs[taken.clone()]);
        // A turn remains unless it loses a leg, or gains one in between.
        let may_end = |at: &usize| {
            (given.start..=given.end).contains(at)
                || gained.first().zip(gained.last()).is_some_and(|(first, last)| {
                    first.departure <= legs[*at].departure
                        && legs[at - 1].departure <= last.departure
                })
        };
        if !self.turns.iter().all(may_end)
            || own.jumps_with(given, gained)
            || other.is_some_and(|it| it.jumps_with(taken, &legs[given.clone()]))
        {
            return Ok(false);
        }
        let lines = || std::iter::once(own).chain(other);
        self.spend(lines().map(|it| it.line.legs.len() + it.line.periods.len()).sum())?;
        if own.is_banned_from(gained)
            || other.is_some_and(|it| it.is_banned_from(&legs[given.clone()]))
        {
            return Ok(false);
        }

        let is_old = |it: &Identity| {
            lines().any(|line| line.violations.contains(it)) && !self.targets.contains(it)
        };
        Ok(own.violations_with(given, gained).iter().all(is_old)
            && other.is_none_or(|it| {
                it.violations_with(taken, &legs[given.clone()]).iter().all(is_old)
            }))
    }
}

/// The pairs of cuts at which two lines can change to each other's legs.
struct Crossings {
    /// The pairs after which each line can fly the other's legs.
    starts: Vec<(usize, usize)>,
    /// For each position of the own line, the other's cuts with which both can return to their own legs.
    ends: Vec<Vec<usize>>,
    memory: Reservation,
}

/// The search for exchanges between the violation's line and another one. Two lines of `n` legs have up to `n⁴`
/// exchanges, so it keeps only the best.
struct Search<'a> {
    lines: [&'a CheckedLine<'a>; 2],
    goal: Goal<'a>,
    /// The numbers of legs of the exchanges that are still of interest.
    sizes: Range<usize>,
    best: Option<Exchange>,
}

impl Search<'_> {
    /// Returns the first of the smallest fixes that `enumerate` offers. Calls it for growing sizes until it offers one.
    fn smallest(
        &mut self,
        enumerate: impl Fn(&mut Self) -> Result<()>,
    ) -> Result<Option<Exchange>> {
        let legs: usize = self.lines.iter().map(|it| it.line.inside.len()).sum();
        self.sizes = 1..FIRST_PASS_LEGS + 1;
        while self.best.is_none() && self.sizes.start <= legs {
            enumerate(self)?;
            self.sizes = self.sizes.end..self.sizes.end * FIRST_PASS_LEGS;
        }
        Ok(self.best.take())
    }

    /// Keeps an exchange if it is a smaller fix. If `is_mirrored`, the other line's run comes first.
    fn offer(&mut self, mut runs: Exchange, is_mirrored: bool) -> Result<()> {
        if is_mirrored {
            runs.reverse();
        }
        let ([own, other], size) = (self.lines, runs[0].len() + runs[1].len());
        if self.sizes.contains(&size) && self.goal.is_met(own, runs.each_ref(), Some(other))? {
            (self.best, self.sizes.end) = (Some(runs), size);
        }
        Ok(())
    }

    fn crossings(&mut self) -> Result<Crossings> {
        let [one, other] = self.lines;
        let (ends, memory) =
            (vec![Vec::new(); one.line.legs.len() + 1], self.goal.limits.reservation());
        let mut all = Crossings { starts: Vec::new(), ends, memory };
        for own in one.cuts.iter().copied() {
            self.goal.spend(other.cuts.len())?;
            let starts = all.starts.len();
            for theirs in other.cuts.iter().copied() {
                let (onward, back) = (
                    (one.before(own), other.after(theirs)),
                    (other.before(theirs), one.after(own)),
                );
                let may_move = own >= one.first_movable && theirs >= other.first_movable;
                if may_move && one.connects(onward.0, onward.1) && other.connects(back.0, back.1) {
                    all.starts.push((own, theirs));
                }
                if one.connects(back.0, back.1) && other.connects(onward.0, onward.1) {
                    all.ends[own].push(theirs);
                }
            }
            all.memory.grow((all.starts.len() - starts + all.ends[own].len()) * LISTED_BYTES)?;
        }
        Ok(all)
    }

    /// Offers the exchanges of two runs with legs whose ends connect.
    fn swaps(&mut self, Crossings { starts, ends, .. }: &Crossings) -> Result<()> {
        for (own, theirs) in starts.iter().copied() {
            for (own_end, ends) in ends.iter().enumerate().take(own + self.sizes.end).skip(own + 1)
            {
                let before = theirs + self.sizes.end.saturating_sub(own_end - own);
                let later = &ends[ends.partition_point(|end| *end <= theirs)..];
                let near = &later[..later.partition_point(|end| *end < before)];
                self.goal.spend(1 + near.len())?;
                near.iter().try_for_each(|end| self.offer([own..own_end, theirs..*end], false))?;
            }
        }
        Ok(())
    }

    /// Returns the runs of this pass that a line can do without, shortest first.
    fn removable_runs(
        &mut self,
        line: &CheckedLine<'_>,
        memory: &mut Reservation,
    ) -> Result<Vec<Range<usize>>> {
        let mut removable = Vec::new();
        for run in line.shortest_runs(self.sizes.end) {
            self.goal.spend(1)?;
            if line.is_removable(&run) {
                memory.grow(LISTED_BYTES)?;
                removable.push(run);
            }
        }
        Ok(removable)
    }

    /// Offers the swaps in which one line does not fly the other's run in place of its own, but in another gap.
    fn displaced_swaps(&mut self, is_mirrored: bool) -> Result<()> {
        let [one, other] = [is_mirrored, !is_mirrored].map(|it| self.lines[usize::from(it)]);
        let (mut removable, mut memory) = (None, self.goal.limits.reservation());
        for theirs in other.runs(self.sizes.end) {
            self.goal.spend(1)?;
            if one.gap_for(other, &theirs).is_none() {
                continue;
            }
            let removable = match &mut removable {
                Some(known) => known,
                unknown => unknown.insert(self.removable_runs(one, &mut memory)?),
            };
            let is_removable = other.is_removable(&theirs);
            let shorter = |size| removable.partition_point(|it| it.len() + theirs.len() < size);
            for own in &removable[shorter(self.sizes.start)..shorter(self.sizes.end)] {
                self.goal.spend(1)?;
                if other.fits(&theirs, one, own)
                    || (is_removable && other.gap_for(one, own).is_some())
                {
                    self.offer([own.clone(), theirs.clone()], is_mirrored)?;
                }
            }
        }
        Ok(())
    }

    /// Offers the exchanges in which one line gives a run to a gap of the other.
    fn handovers(&mut self, is_mirrored: bool) -> Result<()> {
        let [one, other] = [is_mirrored, !is_mirrored].map(|it| self.lines[usize::from(it)]);
        for run in one.shortest_runs(self.sizes.end) {
            if run.len() >= self.sizes.end {
                break;
            }
            self.goal.spend(1)?;
            if one.is_removable(&run)
                && let Some(gap) = other.gap_for(one, &run)
            {
                self.offer([run, gap], is_mirrored)?;
            }
        }
        Ok(())
    }
}
