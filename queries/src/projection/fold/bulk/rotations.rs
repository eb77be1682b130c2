//! The bulk fold's rotation stage: merges inserted and removed legs into each rotation's order, and finds the pairs of
//! consecutive legs that change.

use rotabase_engine::schedule::RotationId;

use super::super::super::assignment::Ends;
use super::super::super::batch::Batched;
use super::super::super::key::Key;
use super::super::super::parallel::threads_for;
use super::super::super::row::RotationLeg;
use super::super::super::rows::{ReadRows, Result};
use super::super::super::sorted_changes::SortedChanges;
use super::super::Fold;
use super::violations::{Pair, Violations};

/// The insertion of a leg into a rotation (`is_insertion` is true) or its removal.
#[derive(Clone, Copy, Debug)]
pub(super) struct LegMove {
    pub(super) leg: RotationLeg,
    pub(super) is_insertion: bool,
}

/// The number of rotations per work item.
const ROTATIONS_AT_ONCE: usize = if cfg!(test) { 2 } else { 32 };

/// The maximum number of leg insertions and removals in a batch whose new leg orders are cached. A larger batch is a
/// bulk load, whose rotations rarely change again soon.
const CACHED_CHANGES_MAX: usize = if cfg!(test) { 4 } else { 1 << 15 };

/// The result of merging changes into one rotation. `ends` and `begins` are the removed and added pairs of consecutive
/// legs.
#[derive(Debug, Default)]
struct Reordered {
    ends: Vec<Pair>,
    begins: Vec<Pair>,
    legs: u64,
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

    /// Merges one rotation's sorted changes with its previous legs, and writes the index changes to `run`.
    fn change(&mut self, changes: &[LegMove], before: Vec<RotationLeg>, run: &mut SortedChanges) {
        let mut before = before.into_iter().peekable();
        for at_place in changes.chunk_by(|a, b| order(&a.leg) == order(&b.leg)) {
            let here = order(&at_place[0].leg);
            while let Some(kept) = before.next_if(|leg| order(leg) < here) {
                self.next(Some(kept), Some(kept));
            }
            let was = before.next_if(|leg| order(leg) == here);
            let is = at_place.iter().find(|place| place.is_insertion).map(|place| place.leg);
            match &is {
                Some(leg) => run.put(&leg.key(), &leg.encode()),
                None => run.delete(&at_place[0].leg.key()),
            }
            self.next(was, is);
        }
        for kept in before {
            self.next(Some(kept), Some(kept));
        }
    }
}

fn ends_of(first: Option<RotationLeg>, last: Option<RotationLeg>) -> Option<Ends> {
    first.zip(last).map(|(first, last)| Ends { first, last })
}

/// Returns a leg's sort key: rotation, departure and id.
pub(super) fn order(leg: &RotationLeg) -> (u128, i64, u128) {
    (leg.rotation.0.as_u128(), leg.departure.0, leg.id.0.as_u128())
}

pub(super) fn sort_moves(places: &mut [LegMove]) {
    places.sort_unstable_by_key(|place| (order(&place.leg), place.is_insertion));
}

/// The changes of one rotation, and its previous legs if they are cached.
type Changing<'p> = (&'p [LegMove], Option<Vec<RotationLeg>>);

/// The result of one work item of rotations.
#[derive(Debug, Default)]
struct AllReordered {
    run: SortedChanges,
    each: Vec<(RotationId, Reordered)>,
}

impl<B: ReadRows + Sync> Fold<Batched<B>> {
    /// Applies the sorted insertions and removals of legs to their rotations.
    pub(super) fn fold_moves(&mut self, places: &[LegMove]) -> Result<()> {
        let remembers = self.remembers_orders && places.len() <= CACHED_CHANGES_MAX;
        let by_rotation = places.chunk_by(|a, b| a.leg.rotation == b.leg.rotation);
        let mut changing: Vec<Vec<Changing<'_>>> = Vec::new();
        for changes in by_rotation {
            let rotation = changes[0].leg.rotation;
            let mut remembered = self.orders.forget(rotation);
            // An empty rotation needs no read from the store.
            if remembers && remembered.is_none() {
                let is_empty = self.rotation(rotation)?.is_some_and(|row| row.legs == 0);
                remembered = is_empty.then(Vec::new);
            }
            match changing.last_mut().filter(|few| few.len() < ROTATIONS_AT_ONCE) {
                Some(few) => few.push((changes, remembered)),
                None => changing.push(vec![(changes, remembered)]),
            }
        }
        let base = &self.rows.base;
        let reordered =
            threads_for(places.len()).each(changing, |few| AllReordered::of(base, few, remembers));
        let mut violations = Violations::default();
        for reordered in reordered {
            let AllReordered { run, each } = reordered?;
            self.rows.batch.push_run(run);
            for (rotation, mut reordered) in each {
                let Reordered { ends, begins, .. } = &reordered;
                self.replace_pairs(ends, begins, &mut violations)?;
                // After the merge, `was_before` is the last leg of the old order.
                let was = ends_of(reordered.was_first, reordered.was_before);
                self.ends_replaced(rotation, was, ends_of(reordered.first, reordered.last))?;
                self.take_order(rotation, &reordered)?;
                if let Some(legs) = reordered.all.take() {
                    self.orders.take(rotation, legs);
                }
            }
        }
        self.push_violations(violations);
        Ok(())
    }

    /// Updates the leg count, first departure and last arrival in a rotation's row.
    fn take_order(&mut self, rotation: RotationId, reordered: &Reordered) -> Result<()> {
        let Some(mut row) = self.rotation(rotation)? else { return Ok(()) };
        row.legs = reordered.legs;
        row.first_departure = reordered.first.map(|leg| leg.departure);
        row.last_arrival = reordered.last.map(|leg| leg.arrival);
        self.put_rotation(row);
        Ok(())
    }
}

impl AllReordered {
    fn of(rows: &impl ReadRows, rotations: Vec<Changing<'_>>, remembers: bool) -> Result<Self> {
        let (changes, mut orders): (Vec<&[LegMove]>, Vec<Option<Vec<RotationLeg>>>) =
            rotations.into_iter().unzip();
        read_orders(rows, &changes, &mut orders)?;
        let mut all = Self::default();
        for (changes, before) in changes.into_iter().zip(orders) {
            let rotation = changes[0].leg.rotation;
            let before = before.unwrap_or_default();
            let legs = remembers.then(|| Vec::with_capacity(before.len() + changes.len()));
            let mut reordered = Reordered { all: legs, ..Reordered::default() };
            reordered.change(changes, before, &mut all.run);
            all.each.push((rotation, reordered));
        }
        Ok(all)
    }
}

/// Reads the ordered legs of each rotation that has no cached order.
fn read_orders(
    rows: &impl ReadRows,
    rotations: &[&[LegMove]],
    orders: &mut [Option<Vec<RotationLeg>>],
) -> Result<()> {
    let unknown = (0..).zip(rotations).filter(|(number, _)| orders[*number].is_none());
    let (numbers, prefixes): (Vec<usize>, Vec<Key>) =
        unknown.map(|(number, changes)| (number, Key::legs_of(changes[0].leg.rotation))).unzip();
    rows.walk_prefixes(&prefixes, &mut |at, key, value| {
        let legs = orders[numbers[at]].get_or_insert_default();
        legs.push(RotationLeg::decode(key, value)?);
        Ok(())
    })
}
