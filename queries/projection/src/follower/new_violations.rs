//! Detects the violations that a batch adds, and notifies a listener of them.
//!
//! Violations are compared by [`Identity`], so one that gets another rotation, airplane or row is not new. A violation
//! that appears and is resolved between two published snapshots is never visible and is not reported.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::ControlFlow;

use crate::layout::key::{Key, table};
use crate::layout::rows::{Direction, Range, ReadRows, Result, break_if};
use crate::rules::maintenance_rows::AirplaneMaintenance;
use crate::store::snapshot::Snapshot;
use crate::store::sorted_changes::SortedChanges;
use crate::violations::{Identity, Kind, Violation};

/// The maximum number of violations per notification. Further ones are only counted.
pub const NEW_VIOLATIONS_MAX: usize = 10_000;

/// A receiver of notifications about new violations.
pub trait ViolationListener: fmt::Debug + Send + Sync {
    /// Returns whether notifications are currently wanted. Called for each batch.
    fn is_listening(&self) -> bool;

    /// Receives new violations once a published snapshot contains them, each as its `schedule_violations` row in JSON.
    /// `left_out` is the number omitted. Implementations should only forward the notification, because it delays the
    /// projections.
    fn appeared(&self, violations: Vec<String>, left_out: usize);
}

/// The tables of violations that a batch may have written early.
const SPILLED_TABLES: [u8; 2] = [table::GROUND_TIME, table::AIRPLANE];

/// The search for the violations that one or more batches add to a published snapshot.
#[derive(Debug)]
pub(super) struct NewViolations {
    before: Snapshot,
    /// The first row of each new violation.
    found: Vec<Violation>,
    identities: BTreeSet<Identity>,
    found_max: usize,
    /// The keys of the changed rows of maintenance violations.
    periods: BTreeSet<Key>,
    batches: usize,
}

impl NewViolations {
    /// Starts a search for up to `found_max` violations that `before` lacks.
    pub(crate) fn new(before: Snapshot, found_max: usize) -> Self {
        let (found, identities, periods) = Default::default();
        Self { before, found, identities, found_max, periods, batches: 0 }
    }

    /// Finds the violations that a batch's changes show by themselves, before it is written.
    pub(super) fn begin_batch(
        &mut self,
        tables: &[SortedChanges],
        has_spilled: bool,
    ) -> Result<()> {
        self.batches += 1;
        let complete = tables.iter().filter(|it| {
            Kind::with_rows().any(|kind| kind.table == it.table())
                && !(has_spilled && SPILLED_TABLES.contains(&it.table()))
        });
        for (key, value) in complete.flat_map(SortedChanges::iter) {
            if let Some(value) = value
                && self.examine(key, value)?.is_break()
            {
                break;
            }
        }

        let periods = tables.iter().filter(|it| it.table() == table::MAINTENANCE);
        self.periods.extend(periods.flat_map(SortedChanges::iter).map(|(key, _)| Key::from(key)));
        Ok(())
    }

    /// Finds the violations that a batch has written early. `after` contains the batch.
    pub(crate) fn end_batch(&mut self, after: &impl ReadRows, has_spilled: bool) -> Result<()> {
        for table in SPILLED_TABLES.into_iter().filter(|_| has_spilled) {
            let all = Range::table(table);
            after.visit(&all, Direction::Forward, &mut |key, value| self.examine(key, value))?;
        }
        Ok(())
    }

    /// Keeps a row if its violation is new. Breaks at the limit.
    fn examine(&mut self, key: &[u8], value: &[u8]) -> Result<ControlFlow<()>> {
        if self.found.len() == self.found_max {
            return Ok(ControlFlow::Break(()));
        }

        let violation = Violation::decode(key, value)?;
        let identity = Identity::of(&violation);
        let is_same = |value: &[u8]| Ok(Identity::of(&Violation::decode(key, value)?) == identity);
        if !self.identities.contains(&identity)
            && self.before.get(key, is_same)? != Some(true)
            && row_in(&self.before, &violation)?.is_none()
        {
            self.identities.insert(identity);
            self.found.push(violation);
        }
        Ok(ControlFlow::Continue(()))
    }

    /// Returns the new violations of `after`, which contains all batches.
    pub(crate) fn finish(self, after: &Snapshot) -> Result<Vec<Violation>> {
        let Self { before, mut found, found_max, periods, batches, .. } = self;
        if batches > 1 {
            let remaining =
                found.iter().filter_map(|violation| row_in(after, violation).transpose());
            found = remaining.collect::<Result<_>>()?;
        }

        let periods: Vec<Key> = periods.into_iter().collect();
        for airplane in AirplaneMaintenance::read_changed(&before, after, &periods) {
            let (was, is) = airplane?;
            found
                .extend(is.without(&was).take(found_max - found.len()).map(Violation::Maintenance));
        }
        Ok(found)
    }
}

/// Returns a snapshot's first row of a violation, whichever rotation, times and airplanes its leg has there.
/// Maintenance violations have no rows of their own.
fn row_in(snapshot: &Snapshot, violation: &Violation) -> Result<Option<Violation>> {
    let Some(row) = snapshot.leg(violation.leg())? else { return Ok(None) };
    let is_same = |other: &Violation| Identity::of(other) == Identity::of(violation);
    let prefixes = match (violation, row.rotation()) {
        (Violation::Designator(it), _) => {
            vec![Key::designator_violations(&it.designator).uuid(it.leg.0)]
        }
        (Violation::Maintenance(_), _) | (_, None) => Vec::new(),
        (Violation::Turn(it), Some(rotation)) => {
            vec![Key::turn(it.rule.table, rotation, row.leg.block.departure(), row.leg.id)]
        }
        (Violation::Airplane(violation), Some(rotation)) => {
            let airplanes = snapshot.airplanes_of_rotation(rotation)?.into_iter();
            let other = violation.other_leg;
            airplanes.map(|it| Key::airplane_violation(rotation, it.registration, other)).collect()
        }
    };

    let mut found = None;
    for prefix in prefixes {
        snapshot.visit(&Range::prefix(prefix), Direction::Forward, &mut |key, value| {
            found = Some(Violation::decode(key, value)?).filter(is_same);
            Ok(break_if(found.is_some()))
        })?;
        if found.is_some() {
            break;
        }
    }
    Ok(found)
}

/// Notifies a listener of new violations, using `snapshot` to render them.
pub(crate) fn notify_listener(
    listener: &dyn ViolationListener,
    found: &[Violation],
    snapshot: &Snapshot,
) {
    let shown = &found[..found.len().min(NEW_VIOLATIONS_MAX)];
    // While one shard is ahead of another, a violation may refer to a leg that is missing. It counts as omitted.
    let payloads: Vec<String> = shown.iter().filter_map(|it| it.json(snapshot).ok()).collect();
    let left_out = found.len() - payloads.len();
    if !found.is_empty() {
        listener.appeared(payloads, left_out);
    }
}

#[cfg(test)]
mod tests {
    use proptest::prelude::*;
    use rotabase_model::{Model, actions};

    use super::*;
    use crate::tests::Fixture;
    use crate::verify::check;
    use crate::violations::ViolationScan;

    fn identities(rows: &impl ReadRows) -> BTreeSet<Identity> {
        ViolationScan::all().read(rows, usize::MAX).unwrap().iter().map(Identity::of).collect()
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

        #[test]
        fn new_violations_are_those_absent_before_the_batch(
            actions in actions(20..90),
            batch in 1usize..10,
            together in prop_oneof![Just(1), Just(usize::MAX)],
            spill_bytes in prop_oneof![Just(0), Just(usize::MAX)],
        ) {
            let fixture = Fixture::new(3, 100);
            let mut follower = fixture.follower("rows").with_bulk_threshold(together).with_spill_bytes(spill_bytes);
            follower.watch(true);
            for happened in Model::of(&actions).happened.chunks(batch) {
                let before = identities(follower.store());
                for part in happened.chunks(3) {
                    fixture.feed.append(part);
                    follower.step().unwrap();
                }
                let after = identities(follower.store());
                let appeared = follower.take_new_violations().unwrap();
                let payloads: BTreeSet<Identity> = appeared.iter().map(Identity::of).collect();
                prop_assert_eq!(payloads.len(), appeared.len());
                prop_assert_eq!(payloads, after.difference(&before).copied().collect());
            }
            prop_assert_eq!(check(follower.store()).unwrap().findings, Vec::<String>::new());
            drop(follower);
            // A store with a partial batch would not open.
            fixture.store("rows");
        }
    }
}
