//! The bulk fold's index stage: updates the designator index and its violations, and the indexes whose rows have no
//! value.

use rotabase_engine::parallel::Work;
use rotabase_engine::schedule::{FlightDesignator, Leg, LegId};
use rotabase_engine::threshold::Threshold;

use super::claims::IndexChanges;
use super::rotations::sort_moves;
use crate::fold::Fold;
use crate::layout::count::Count;
use crate::layout::key::{DESIGNATOR_BYTES, DesignatorKey, Key, designator_key, in_order, table};
use crate::layout::row::{Fields, Sharing};
use crate::layout::rows::{Range, ReadRows, Result};
use crate::resources::parallel::{pieces, threads_for};
use crate::store::batch::Batched;
use crate::store::sorted_changes::SortedChanges;

/// A key that consists of a designator and a leg.
pub(super) type DesignatorLegKey = [u8; DESIGNATOR_BYTES + 17];

/// The number of designator changes per work item.
const SHARERS_AT_ONCE: Threshold = Threshold::new(if cfg!(test) { 8 } else { 1 << 15 }, 1);

/// The maximum number of designators for point lookups. More are read with an iterator. Point lookups are better for
/// few keys, because every batch rewrites the row of a shared designator, and an iterator must skip all versions that
/// are not compacted yet.
const LOOKED_UP_MAX: Threshold = Threshold::new(if cfg!(test) { 2 } else { 4096 }, 1);

/// A leg that gains or loses a designator.
#[derive(Clone, Copy, Debug)]
pub(super) struct DesignatorChange {
    key: DesignatorKey,
    has_it: bool,
    leg: LegId,
}

impl DesignatorChange {
    pub(super) fn of(leg: &Leg, has_it: bool) -> Self {
        Self { key: designator_key(&leg.designator), has_it, leg: leg.id }
    }

    fn order(&self) -> (u128, bool, u128) {
        (u128::from_be_bytes(self.key), self.has_it, self.leg.0.as_u128())
    }

    fn designator(&self) -> Result<FlightDesignator> {
        Fields(&self.key[1..]).designator()
    }
}

impl<B: ReadRows + Sync> Fold<Batched<B>> {
    /// Applies the index changes that result from the changed leg rows.
    pub(super) fn follow(&mut self, follows: IndexChanges) -> Result<()> {
        let IndexChanges { departures, mut sharers, mut places, former_holders } = follows;
        let crew = threads_for(departures.len().max(places.len()));
        let sorted: Vec<Work<'_, Option<SortedChanges>>> = vec![
            Box::new(|| {
                // Removals sort before insertions. The legs of a flight are already adjacent, which a stable sort
                // exploits.
                sharers.sort_by_key(DesignatorChange::order);
                None
            }),
            Box::new(|| {
                sort_moves(&mut places);
                None
            }),
            Box::new(|| Some(run_of_keys(departures))),
            Box::new(|| Some(run_of_former_holders(former_holders))),
        ];
        for run in crew.each(sorted, |work| work()).into_iter().flatten() {
            self.rows.batch.push_run(run);
        }
        self.fold_sharers(&sharers)?;
        drop(sharers);
        self.fold_moves(&places)
    }

    fn fold_sharers(&mut self, sharers: &[DesignatorChange]) -> Result<()> {
        let base = &self.rows.base;
        let pieces = pieces(sharers, SHARERS_AT_ONCE.get(), |a, b| a.key == b.key);
        let folded =
            threads_for(sharers.len()).each(pieces, |piece| DesignatorRows::of(base, piece));
        for shared in folded {
            let DesignatorRows { run, violations, by_several } = shared?;
            self.rows.batch.push_run(run);
            let more = i64::try_from(violations.len()).expect("a batch is below 4 GB");
            self.count(Count::DesignatorViolations, more);
            self.rows.batch.push_run(violations);
            for changes in by_several {
                self.fold_shared(changes)?;
            }
        }
        Ok(())
    }

    fn fold_shared(&mut self, changes: &[DesignatorChange]) -> Result<()> {
        for sharer in changes {
            let designator = sharer.designator()?;
            if sharer.has_it {
                self.add_designator(&designator, sharer.leg)?;
            } else {
                self.remove_designator(&designator, sharer.leg)?;
            }
        }
        Ok(())
    }
}

/// The row changes that one work item of designator changes produces.
#[derive(Debug, Default)]
struct DesignatorRows<'s> {
    run: SortedChanges,
    // The violation rows of legs that now share a designator.
    violations: SortedChanges,
    // The changes of shared designators that include a removal. These are applied one by one.
    by_several: Vec<&'s [DesignatorChange]>,
}

impl<'s> DesignatorRows<'s> {
    fn of(rows: &impl ReadRows, sharers: &'s [DesignatorChange]) -> Result<Self> {
        let violated = violated_designators(rows, sharers)?;
        // Removals sort first. A leg that loses a designator without violations was its only leg.
        let is_sole_leg = |first: &DesignatorChange| {
            !first.has_it
                && violated.as_ref().is_some_and(|keys| keys.binary_search(&first.key).is_err())
        };
        let by_designator = || sharers.chunk_by(|a, b| a.key == b.key);
        let unknown = by_designator().filter(|changes| !is_sole_leg(&changes[0]));
        let keys: Vec<DesignatorKey> = unknown.map(|changes| changes[0].key).collect();
        let mut stored = sharing_of(rows, &keys)?.into_iter().peekable();
        let mut shared = Self::default();
        for changes in by_designator() {
            let first = &changes[0];
            let sharing = if is_sole_leg(first) {
                Some(Sharing::One(first.leg))
            } else {
                stored.next_if(|(of, _)| keys[*of] == first.key).map(|(_, sharing)| sharing)
            };
            shared.change(sharing, changes);
        }
        Ok(shared)
    }

    fn change(&mut self, sharing: Option<Sharing>, changes: &'s [DesignatorChange]) {
        let run = &mut self.run;
        match (sharing, changes) {
            (None, [comes]) if comes.has_it => {
                run.put(&comes.key, &Sharing::One(comes.leg).encode());
            }
            (Some(Sharing::One(_)), [goes]) if !goes.has_it => run.delete(&goes.key),
            (Some(Sharing::One(_)), [goes, comes]) if !goes.has_it && comes.has_it => {
                run.put(&comes.key, &Sharing::One(comes.leg).encode());
            }
            (before, come) if come.iter().all(|it| it.has_it) => {
                let more = u64::try_from(come.len()).expect("usize fits in u64");
                let (only_leg, legs) = match before {
                    None => (None, more),
                    Some(Sharing::One(leg)) => (Some(leg), more + 1),
                    Some(Sharing::Many(legs)) => (None, more + legs),
                };
                run.put(&come[0].key, &Sharing::Many(legs).encode());
                self.violate(only_leg, come);
            }
            _ => self.by_several.push(changes),
        }
    }

    /// Adds a designator violation for each leg in `come`, which gain the designator. Also adds one for `only_leg`, the
    /// leg that was the only one with the designator before. Keeps the violation keys in order.
    fn violate(&mut self, mut only_leg: Option<LegId>, come: &[DesignatorChange]) {
        let run = &mut self.violations;
        let mut put = |leg: LegId| run.put(&violation_key(&come[0].key, leg), &[]);
        for sharer in come {
            only_leg.take_if(|only_leg| *only_leg < sharer.leg).map(&mut put);
            put(sharer.leg);
        }
        only_leg.map(put);
    }
}

/// Returns the sorted designators that have violations, from the first to the last removal in the sorted `changes`.
/// Returns `None` if there are no removals, or if the violations reach their number and make the scan too costly.
fn violated_designators(
    rows: &impl ReadRows,
    changes: &[DesignatorChange],
) -> Result<Option<Vec<DesignatorKey>>> {
    let removals = || changes.iter().filter(|change| !change.has_it);
    let (Some(first), Some(last)) = (removals().next(), removals().next_back()) else {
        return Ok(None);
    };
    let prefix = |key: &DesignatorKey| Key::table(table::DESIGNATOR).bytes(&key[1..]);
    let mut range = Range { from: prefix(&first.key), to: prefix(&last.key).successor() };
    let violated = rows.chunk(&mut range, removals().count(), |key, _| {
        let mut designator = [table::DESIGNATORS; DESIGNATOR_BYTES + 1];
        designator[1..].copy_from_slice(Fields(&key[1..]).bytes(DESIGNATOR_BYTES)?);
        Ok(designator)
    })?;
    Ok(range.is_empty().then_some(violated))
}

/// Reads the stored rows of the sorted `designators`, each with its position in that slice. Unused designators are
/// omitted.
fn sharing_of(
    rows: &impl ReadRows,
    designators: &[DesignatorKey],
) -> Result<Vec<(usize, Sharing)>> {
    let mut stored = Vec::new();
    if designators.len() > LOOKED_UP_MAX.get() {
        rows.walk(designators, &mut |number, value| {
            stored.push((number, Sharing::decode(value)?));
            Ok(())
        })?;
        return Ok(stored);
    }
    let keys: Vec<Key> = designators.iter().map(|key| Key::from(&key[..])).collect();
    let mut number = 0..;
    rows.get_all(&keys, &mut |_, value| {
        let number = number.next().expect("the counter is unbounded");
        stored.extend(value.map(Sharing::decode).transpose()?.map(|sharing| (number, sharing)));
        Ok(())
    })?;
    Ok(stored)
}

/// Builds the same key as [`Key::designator_violation`], as an array.
fn violation_key(designator: &DesignatorKey, leg: LegId) -> DesignatorLegKey {
    let mut key = [table::DESIGNATOR; DESIGNATOR_BYTES + 17];
    key[1..=DESIGNATOR_BYTES].copy_from_slice(&designator[1..]);
    key[DESIGNATOR_BYTES + 1..].copy_from_slice(leg.0.as_bytes());
    key
}

/// Builds a leg's key under the prefix [`Key::former_holders`].
pub(super) fn former_holder_key(leg: &Leg) -> DesignatorLegKey {
    let mut key = violation_key(&DesignatorChange::of(leg, false).key, leg.id);
    key[0] = table::FORMER_DESIGNATORS;
    key
}

fn run_of_former_holders(mut keys: Vec<DesignatorLegKey>) -> SortedChanges {
    keys.sort_unstable_by_key(in_order);
    keys.dedup();
    let mut run = SortedChanges::with_capacity(keys.len(), size_of_val(keys.as_slice()));
    for key in &keys {
        run.put(key, &[]);
    }
    run
}

/// Sorts insertions (true) and deletions (false) of index rows that have no value.
fn run_of_keys<const N: usize>(mut keys: Vec<([u8; N], bool)>) -> SortedChanges {
    keys.sort_unstable_by_key(|(key, comes)| (in_order(key), *comes));
    let mut run = SortedChanges::with_capacity(keys.len(), keys.len() * N);
    for (key, comes) in &keys {
        run.add((key, comes.then_some(&[])));
    }
    run
}
