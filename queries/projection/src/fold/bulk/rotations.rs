//! The bulk fold's rotation stage: merges inserted and removed legs into each rotation's order, and finds the pairs of
//! consecutive legs that change.

use std::ops::ControlFlow;

use rotabase_engine::schedule::RotationId;
use rotabase_engine::threshold::Threshold;

use super::violations::{Pair, ViolationChanges};
use crate::fold::Fold;
use crate::layout::key::Key;
use crate::layout::row::RotationLeg;
use crate::layout::rows::{Range, ReadRows, Result, WriteRows as _};
use crate::lookup::neighbours::legs_around;
use crate::packed::gallop;
use crate::resources::parallel::threads_for;
use crate::rules::assignment::Ends;
use crate::store::batch::Batched;
use crate::store::sorted_changes::SortedChanges;

/// The insertion of a leg into a rotation (`is_insertion` is true) or its removal.
#[derive(Clone, Copy, Debug)]
pub(super) struct LegMove {
    pub(super) leg: RotationLeg,
    pub(super) is_insertion: bool,
}

/// The number of rotations per work item.
const ROTATIONS_AT_ONCE: Threshold = Threshold::new(if cfg!(test) { 2 } else { 32 }, 1);

/// The maximum number of leg insertions and removals in a batch whose new leg orders are cached. A larger batch is a
/// bulk load, whose rotations rarely change again soon.
const CACHED_CHANGES_MAX: Threshold = Threshold::new(if cfg!(test) { 4 } else { 1 << 15 }, 1);

/// The number of legs that a scan reads in the time that finding the neighbours of the first change takes.
const LEGS_PER_SEEK: Threshold<u64> = Threshold::new(64, 1);

/// A rotation with more legs than this per change is read only around its changes.
const LEGS_PER_CHANGE: Threshold<u64> = Threshold::new(4, 1);

/// The result of merging changes into one rotation. `ends` and `begins` are the removed and added pairs of consecutive
/// legs.
#[derive(Debug, Default)]
struct Reordered {
    ends: Vec<Pair>,
    begins: Vec<Pair>,
    legs: u64,
    // The number of unchanged legs that the merge skipped. If there are any, `first` and `last` are the rotation's ends
    // only if one of them changed.
    skipped: u64,
    first: Option<RotationLeg>,
    last: Option<RotationLeg>,
    was_first: Option<RotationLeg>,
    // The last leg visited so far in the old order (`was_before`) and in the new order (`is_before`).
    was_before: Option<RotationLeg>,
    is_before: Option<RotationLeg>,
    // All legs in the new order, if they will be cached.
    all: Option<Vec<RotationLeg>>,
}

impl Reordered {
    /// Advances by one sort position, given the leg at it in the old order and in the new order.
    fn next(&mut self, was: Option<RotationLeg>, is: Option<RotationLeg>) {
        let same = was == is && self.was_before == self.is_before;
        if !same {
            self.ends.extend(self.was_before.zip(was));
            self.begins.extend(self.is_before.zip(is));
        }
        self.was_first = self.was_first.or(was);
        self.was_before = was.or(self.was_before);
        if let Some(leg) = is {
            self.first.get_or_insert(leg);
            self.is_before = is;
            self.last = is;
            self.legs += 1;
            if let Some(all) = &mut self.all {
                all.push(leg);
            }
        }
    }

    /// Advances over consecutive unchanged legs. Only the first can have a new predecessor.
    fn keep(&mut self, legs: &[RotationLeg]) {
        let [first, others @ ..] = legs else { return };
        self.next(Some(*first), Some(*first));
        let last = legs.last().copied();
        (self.was_before, self.is_before, self.last) = (last, last, last);
        self.legs += count(others.len());
        if let Some(all) = &mut self.all {
            all.extend_from_slice(others);
        }
    }

    /// Merges one rotation's sorted changes with its previous legs, and writes the index changes to `run`.
    fn change(&mut self, changes: &[LegMove], mut before: &[RotationLeg], run: &mut SortedChanges) {
        for at_place in changes.chunk_by(|a, b| order(&a.leg) == order(&b.leg)) {
            let here = order(&at_place[0].leg);
            let (kept, later) = before.split_at(gallop(before, |leg| order(leg) < here));
            self.keep(kept);
            let was = later.first().copied().filter(|leg| order(leg) == here);
            before = &later[usize::from(was.is_some())..];
            let is = at_place.iter().find(|place| place.is_insertion).map(|place| place.leg);
            match &is {
                Some(leg) => run.put(&leg.key(), &leg.encode()),
                None => run.delete(&at_place[0].leg.key()),
            }
            self.next(was, is);
        }
        self.keep(before);
    }
}

/// Returns a leg's sort key: rotation, departure and id.
pub(super) fn order(leg: &RotationLeg) -> (u128, i64, u128) {
    (leg.rotation.0.as_u128(), leg.departure.0, leg.id.0.as_u128())
}

pub(super) fn sort_moves(places: &mut [LegMove]) {
    places.sort_unstable_by_key(|place| (order(&place.leg), place.is_insertion));
}

/// The changes of one rotation, and its previous legs.
type Changing<'p> = (&'p [LegMove], PreviousLegs);

/// The source of the legs that a rotation had before its changes.
#[derive(Debug)]
enum PreviousLegs {
    /// All legs, in order.
    Known(Vec<RotationLeg>),
    /// All legs must be read.
    Unread,
    /// The rotation has this many legs, and only the neighbours of its changes must be read.
    Sparse(u64),
    /// No leg must be read, because the changes only replace index entries.
    Unneeded,
}

/// The result of one work item of rotations.
#[derive(Debug, Default)]
struct AllReordered {
    run: SortedChanges,
    each: Vec<(RotationId, Reordered)>,
}

impl<B: ReadRows + Sync> Fold<Batched<B>> {
    /// Applies the sorted insertions and removals of legs to their rotations.
    pub(super) fn fold_moves(&mut self, places: &[LegMove]) -> Result<()> {
        let remembers = self.remembers_orders && places.len() <= CACHED_CHANGES_MAX.get();
        let by_rotation = places.chunk_by(|a, b| a.leg.rotation == b.leg.rotation);
        let mut changing: Vec<Vec<Changing<'_>>> = Vec::new();
        for changes in by_rotation {
            let rotation = changes[0].leg.rotation;
            let previous = if self.affect_only_index(changes)? {
                for [was, is] in changes.as_chunks().0 {
                    self.orders.replace(&was.leg, &is.leg);
                }
                PreviousLegs::Unneeded
            } else {
                if self.may_meet_periods(rotation)? {
                    self.mark_moves(changes)?;
                }
                self.previous_legs(rotation, changes.len(), remembers)?
            };
            match changing.last_mut().filter(|few| few.len() < ROTATIONS_AT_ONCE.get()) {
                Some(few) => few.push((changes, previous)),
                None => changing.push(vec![(changes, previous)]),
            }
        }

        // Reordering only reads the store, so it can run on several threads. The steps around it change the fold.
        let base = &self.rows.base;
        let reordered =
            threads_for(places.len()).each(changing, |few| AllReordered::of(base, few, remembers));

        let mut violations = ViolationChanges::default();
        for reordered in reordered {
            let AllReordered { run, each } = reordered?;
            self.rows.batch.push_run(run);
            for (rotation, mut reordered) in each {
                let Reordered { ends, begins, .. } = &reordered;
                self.replace_pairs(ends, begins, &mut violations)?;

                // After the merge, `was_before` is the last leg of the old order.
                let was = Ends::of(reordered.was_first, reordered.was_before);
                let is = Ends::of(reordered.first, reordered.last);
                let has_ends = reordered.skipped == 0 || was != is;
                if has_ends {
                    self.ends_replaced(rotation, was, is)?;
                }

                self.take_order(rotation, &reordered, has_ends)?;
                if let Some(legs) = reordered.all.take() {
                    self.orders.take(rotation, legs);
                }
            }
        }
        for run in violations {
            self.rows.batch.push_run(run);
        }
        Ok(())
    }

    /// Returns whether all sorted changes of a rotation are replacements that satisfy [`Self::affects_only_index`].
    fn affect_only_index(&mut self, changes: &[LegMove]) -> Result<bool> {
        let (pairs, []) = changes.as_chunks() else { return Ok(false) };
        for [was, is] in pairs {
            if was.is_insertion
                || !is.is_insertion
                || !self.affects_only_index(&was.leg, &is.leg)?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Marks moves for the check of maintenance periods. That check reads the new legs, so the moves are also written
    /// in the form that can be read back.
    fn mark_moves(&mut self, changes: &[LegMove]) -> Result<()> {
        for LegMove { leg, is_insertion } in changes {
            self.mark_leg(leg)?;
            if *is_insertion {
                self.rows.put(leg.key(), &leg.encode());
            } else {
                self.rows.delete(leg.key());
            }
        }
        Ok(())
    }

    /// Chooses the cheapest source of the previous legs of a rotation with this number of changes.
    fn previous_legs(
        &mut self,
        rotation: RotationId,
        changes: usize,
        remembers: bool,
    ) -> Result<PreviousLegs> {
        if let Some(legs) = self.orders.forget(rotation) {
            return Ok(PreviousLegs::Known(legs));
        }
        let sparse_from = LEGS_PER_SEEK.get() + LEGS_PER_CHANGE.get() * count(changes);
        Ok(match self.rotation(rotation)?.map(|row| row.legs) {
            Some(0) if remembers => PreviousLegs::Known(Vec::new()),
            Some(legs) if legs > sparse_from => PreviousLegs::Sparse(legs),
            _ => PreviousLegs::Unread,
        })
    }

    /// Updates the leg count in a rotation's row. With `has_ends`, also updates the first departure and last arrival.
    fn take_order(
        &mut self,
        rotation: RotationId,
        reordered: &Reordered,
        has_ends: bool,
    ) -> Result<()> {
        let Some(mut row) = self.rotation(rotation)? else { return Ok(()) };
        row.legs = reordered.legs + reordered.skipped;
        if has_ends {
            row.first_departure = reordered.first.map(|leg| leg.departure);
            row.last_arrival = reordered.last.map(|leg| leg.arrival);
        }
        self.put_rotation(row);
        Ok(())
    }
}

fn count(length: usize) -> u64 {
    u64::try_from(length).expect("usize fits in u64")
}

impl AllReordered {
    fn of(rows: &impl ReadRows, mut rotations: Vec<Changing<'_>>, remembers: bool) -> Result<Self> {
        read_orders(rows, &mut rotations)?;
        let mut all = Self::default();
        for (changes, previous) in rotations {
            let rotation = changes[0].leg.rotation;
            let (before, skipped) = match previous {
                PreviousLegs::Known(legs) => (legs, 0),
                PreviousLegs::Unneeded => {
                    for LegMove { leg, .. } in changes.iter().filter(|it| it.is_insertion) {
                        all.run.put(&leg.key(), &leg.encode());
                    }
                    continue;
                }
                PreviousLegs::Unread => (Vec::new(), 0),
                PreviousLegs::Sparse(legs) => {
                    let positions: Vec<Key> = changes.iter().map(|it| it.leg.key()).collect();
                    let around = legs_around(rows, rotation, &positions)?;
                    let skipped = legs.saturating_sub(count(around.len()));
                    (around, skipped)
                }
            };
            let is_cached = remembers && skipped == 0;
            let legs = is_cached.then(|| Vec::with_capacity(before.len() + changes.len()));
            let mut reordered = Reordered { all: legs, skipped, ..Reordered::default() };
            reordered.change(changes, &before, &mut all.run);
            all.each.push((rotation, reordered));
        }
        Ok(all)
    }
}

/// Reads the ordered legs of each [`PreviousLegs::Unread`] rotation. One without legs keeps that value.
fn read_orders(rows: &impl ReadRows, rotations: &mut [Changing<'_>]) -> Result<()> {
    let unread = rotations.iter_mut().filter(|(_, legs)| matches!(legs, PreviousLegs::Unread));
    let (mut orders, ranges): (Vec<&mut PreviousLegs>, Vec<Range>) = unread
        .map(|(changes, legs)| (legs, Range::prefix(Key::legs_of(changes[0].leg.rotation))))
        .unzip();
    rows.walk_ranges(&ranges, &mut |at, key, value| {
        let leg = RotationLeg::decode(key, value)?;
        match &mut *orders[at] {
            PreviousLegs::Known(legs) => legs.push(leg),
            unread => *unread = PreviousLegs::Known(vec![leg]),
        }
        Ok(ControlFlow::Continue(()))
    })
}
