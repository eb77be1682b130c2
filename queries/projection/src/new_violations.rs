//! Detects the violations that a batch adds, and notifies a listener of them.
//!
//! Violations are compared by subject, so one whose storage key merely changes is not new. A violation that appears and
//! is resolved within one batch is never visible and is not reported.

use std::collections::BTreeSet;
use std::fmt;

use super::finding::Finding;
use super::key::table;
use super::rows::{ReadRows, Result};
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

/// Returns the violations that the changes in `tables` add to `base`.
pub(super) fn new_violations<B: ReadRows>(
    base: &B,
    tables: &[SortedChanges],
) -> Result<Vec<Finding>> {
    let (mut before, mut after) = (BTreeSet::new(), Vec::new());
    let violations =
        tables.iter().filter(|it| (table::CONTINUITY..=table::MAINTENANCE).contains(&it.table()));
    for (key, value) in violations.flat_map(SortedChanges::iter) {
        if let Some(was) = base.get(key, |value| Finding::decode(key, value))? {
            before.insert(was.subject());
        }
        if let Some(value) = value {
            after.push(Finding::decode(key, value)?);
        }
    }
    after.retain(|finding| !before.contains(&finding.subject()));
    Ok(after)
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
    use std::ops::ControlFlow;

    use proptest::prelude::*;
    use rotabase_engine::db::DbOptions;
    use rotabase_engine::feed::Feed as _;
    use rotabase_model::{MemoryFeed, Model, actions};

    use super::super::finding::Subject;
    use super::super::follower::Follower;
    use super::super::rows::Direction;
    use super::super::store::Store;
    use super::*;

    fn subjects(rows: &impl ReadRows) -> BTreeSet<Subject> {
        let mut subjects = BTreeSet::new();
        rows.visit(&Finding::stored(), Direction::Forward, &mut |key, value| {
            subjects.insert(Finding::decode(key, value)?.subject());
            Ok(ControlFlow::Continue(()))
        })
        .unwrap();
        subjects
    }

    proptest! {
        #![proptest_config(ProptestConfig { cases: 24, ..ProptestConfig::default() })]

        #[test]
        fn new_violations_are_those_absent_before_the_batch(
            actions in actions(20..90),
            batch in 1usize..6,
            together in prop_oneof![Just(1), Just(usize::MAX)],
        ) {
            let directory = tempfile::tempdir().unwrap();
            let feed = MemoryFeed::new(3, 100);
            let store = Store::open(directory.path(), feed.shards(), &DbOptions::default()).unwrap();
            let follower = Follower::open(store, feed.as_feed(), super::super::history::Retention::default()).unwrap();
            let mut follower = follower.with_bulk_threshold(together);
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
        }
    }
}
