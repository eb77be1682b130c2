//! Detects the violations that a batch adds, and notifies a listener of them.
//!
//! Violations are compared by subject, so one whose storage key merely changes is not new. A violation that appears and
//! is resolved within one batch is never visible and is not reported.

use std::collections::BTreeSet;
use std::fmt;
use std::ops::ControlFlow;

use super::finding::Finding;
use super::key::{Key, table};
use super::maintenance_rows::AirplaneMaintenance;
use super::rows::{Direction, Range, ReadRows, Result};
use super::snapshot::Snapshot;
use super::sorted_changes::SortedChanges;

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

/// The search for the violations that one batch adds. It begins before the batch is written, and finishes afterwards.
#[derive(Debug)]
pub(super) struct NewViolations {
    before: Snapshot,
    found: Vec<Finding>,
    /// The keys of the changed rows of maintenance violations.
    periods: Vec<Key>,
    has_spilled: bool,
}

impl NewViolations {
    /// Finds the violations that the changes in `tables` show by themselves.
    pub(super) fn begin(
        before: Snapshot,
        tables: &[SortedChanges],
        has_spilled: bool,
    ) -> Result<Self> {
        let (mut known, mut found) = (BTreeSet::new(), Vec::new());
        let complete = tables.iter().filter(|it| {
            (table::CONTINUITY..table::MAINTENANCE).contains(&it.table())
                && !(has_spilled && SPILLED_TABLES.contains(&it.table()))
        });
        for (key, value) in complete.flat_map(SortedChanges::iter) {
            if let Some(was) = before.get(key, |value| Finding::decode(key, value))? {
                known.insert(was.subject());
            }
            if let Some(value) = value {
                found.push(Finding::decode(key, value)?);
            }
        }
        found.retain(|finding| !known.contains(&finding.subject()));
        let periods = tables.iter().filter(|it| it.table() == table::MAINTENANCE);
        let periods =
            periods.flat_map(SortedChanges::iter).map(|(key, _)| Key::from(key)).collect();
        Ok(Self { before, found, periods, has_spilled })
    }

    /// Returns up to `found_max` new violations. `after` contains the batch.
    pub(super) fn finish(self, after: &impl ReadRows, found_max: usize) -> Result<Vec<Finding>> {
        let Self { before, mut found, periods, has_spilled } = self;
        found.truncate(found_max);
        for table in SPILLED_TABLES.into_iter().filter(|_| has_spilled) {
            let all = Range::prefix(Key::table(table));
            after.visit(&all, Direction::Forward, &mut |key, value| {
                if found.len() == found_max {
                    return Ok(ControlFlow::Break(()));
                }
                let finding = Finding::decode(key, value)?;
                if !contains(&before, key, &finding)? {
                    found.push(finding);
                }
                Ok(ControlFlow::Continue(()))
            })?;
        }
        for airplane in AirplaneMaintenance::read_changed(&before, after, &periods) {
            let (was, is) = airplane?;
            found.extend(is.without(&was).take(found_max - found.len()).map(Finding::Maintenance));
        }
        Ok(found)
    }
}

/// Returns whether a snapshot has a ground time or airplane violation that a later one stores under `key`.
fn contains(snapshot: &Snapshot, key: &[u8], finding: &Finding) -> Result<bool> {
    let mut prefix = Key::from(key);
    // The key of a ground time violation changes with the departure of its leg.
    if let Finding::GroundTime(it) = finding
        && let Some(row) = snapshot.leg(it.leg)?
    {
        prefix = Key::ground_time(it.rotation, row.leg.block.departure(), it.leg, it.registration);
    }
    let stored = snapshot.first(&Range::prefix(prefix), Direction::Forward, Finding::decode)?;
    Ok(stored.is_some_and(|it| it.subject() == finding.subject()))
}

/// Notifies a listener of new violations, using `snapshot` to render them.
pub(super) fn notify_listener(
    listener: &dyn ViolationListener,
    found: &[Finding],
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
    use rotabase_engine::db::DbOptions;
    use rotabase_engine::feed::Feed as _;
    use rotabase_model::{MemoryFeed, Model, actions};

    use super::super::finding::Subject;
    use super::super::finding_scan::FindingScan;
    use super::super::follower::Follower;
    use super::super::store::Store;
    use super::super::verify::check;
    use super::*;

    fn subjects(rows: &impl ReadRows) -> BTreeSet<Subject> {
        FindingScan::all().read(rows, usize::MAX).unwrap().iter().map(Finding::subject).collect()
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

        #[test]
        fn new_violations_are_those_absent_before_the_batch(
            actions in actions(20..90),
            batch in 1usize..6,
            together in prop_oneof![Just(1), Just(usize::MAX)],
            spill_bytes in prop_oneof![Just(0), Just(usize::MAX)],
        ) {
            let directory = tempfile::tempdir().unwrap();
            let feed = MemoryFeed::new(3, 100);
            let store = Store::open(directory.path(), feed.shards(), &DbOptions::default()).unwrap();
            let follower = Follower::open(store, feed.as_feed(), super::super::history::Retention::default()).unwrap();
            let mut follower = follower.with_bulk_threshold(together).with_spill_bytes(spill_bytes);
            follower.watch(true);
            for happened in Model::of(&actions).happened.chunks(batch) {
                let before = subjects(follower.store());
                feed.append(happened);
                follower.step().unwrap();
                let after = subjects(follower.store());
                let appeared = follower.take_new_violations();
                let payloads: BTreeSet<Subject> = appeared.iter().map(Finding::subject).collect();
                prop_assert_eq!(payloads.len(), appeared.len());
                prop_assert_eq!(payloads, after.difference(&before).copied().collect());
            }
            prop_assert_eq!(check(follower.store()).unwrap().findings, Vec::<String>::new());
            drop(follower);
            Store::open(directory.path(), feed.shards(), &DbOptions::default()).unwrap();
        }
    }
}
