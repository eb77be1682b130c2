//! Applies uncommitted events on top of a snapshot, for transactions, scenarios and trials.
//!
//! A transaction's snapshot stays up to date without applying all of its events again.
//! A rollback to a savepoint restores the rows that the later events replaced. A move to a newer snapshot applies the
//! concurrent events on top of the transaction's own. That gives the same rows as the opposite order, because the fold
//! does not depend on how the events of different legs are interleaved.

pub(crate) mod commits;
mod scenario_rows;
pub(crate) mod trial;

use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, Event};

use crate::fold::Fold;
use crate::fold::caches::FoldCaches;
use crate::layout::key::Key;
use crate::layout::rows::{ReadRows, Result, WriteRows};
use crate::store::checked_overlay::{CheckedOverlay, GrowthCheck};
use crate::store::overlay::{Overlay, Replaced};
use crate::store::snapshot::Snapshot;
use commits::{Commits, version_key};

/// An uncommitted event with its aggregate and version.
type Uncommitted = (AggregateId, Version, Event);

/// The rows that [`Snapshot::with_more_reversibly`] replaced.
#[derive(Debug)]
pub struct Reversal(Replaced);

impl Reversal {
    /// Returns the approximate memory use in bytes.
    pub fn bytes(&self) -> usize {
        self.0.bytes()
    }
}

/// All events between two snapshots, each of which concerns a leg.
#[derive(Debug, Default)]
pub struct LegCommits(Commits);

/// Applies uncommitted events to `rows`, and returns the rows.
pub(super) fn fold_uncommitted<B: ReadRows>(
    rows: Overlay<B>,
    timestamp: Timestamp,
    events: &[Uncommitted],
    caches: &mut FoldCaches,
    check: GrowthCheck<'_>,
) -> Result<Overlay<B>> {
    let mut fold = Fold::resume(CheckedOverlay::new(rows, check), std::mem::take(caches));
    for of_aggregate in events.chunk_by(|a, b| a.0 == b.0) {
        for (id, _, event) in of_aggregate {
            fold.apply(id, timestamp, event)?;
        }
        if let Some((id, version, _)) = of_aggregate.last() {
            fold.rows.put(version_key(id), &version.0.to_be_bytes());
        }
    }
    let (rows, updated) = fold.suspend()?;
    *caches = updated;
    Ok(rows.overlay)
}

impl Snapshot {
    /// Returns this snapshot with uncommitted events applied on top, so that a transaction sees its own writes. The
    /// `events` relation does not include them.
    pub fn with(&self, timestamp: Timestamp, events: &[Uncommitted]) -> Result<Self> {
        self.clone().with_more_checked(timestamp, events, &mut FoldCaches::default(), &mut |_| true)
    }

    /// Like [`Self::with`], but fails once `check` returns false. It does not copy the earlier uncommitted changes if
    /// this is the only handle to the snapshot, and does not reread the rows in `caches`. They must be empty, or come
    /// from the call that returned this snapshot.
    pub fn with_more_checked(
        mut self,
        timestamp: Timestamp,
        events: &[(AggregateId, Version, Event)],
        caches: &mut FoldCaches,
        check: GrowthCheck<'_>,
    ) -> Result<Self> {
        let rows = Overlay { base: self.base(), pending: std::mem::take(self.pending_mut()) };
        *self.pending_mut() = fold_uncommitted(rows, timestamp, events, caches, check)?.pending;
        Ok(self)
    }

    /// Like [`Self::with_more_checked`], but also returns the argument for [`Self::reverted`].
    pub fn with_more_reversibly(
        mut self,
        timestamp: Timestamp,
        events: &[Uncommitted],
        caches: &mut FoldCaches,
        check: GrowthCheck<'_>,
    ) -> Result<(Self, Reversal)> {
        let Overlay { base, pending } =
            fold_uncommitted(Overlay::new(self), timestamp, events, caches, check)?;
        self = base;
        let replaced = self.pending_mut().merge(&pending);
        Ok((self, Reversal(replaced)))
    }

    /// Undoes the latest [`Self::with_more_reversibly`] that is still in effect. The snapshot must not have been
    /// changed in any other way since.
    #[must_use]
    pub fn reverted(mut self, reversal: Reversal) -> Self {
        self.pending_mut().restore(reversal.0);
        self
    }

    /// Replaces an aggregate's version, for reading rows that its uncommitted events leave otherwise unchanged.
    #[must_use]
    pub fn with_version(mut self, id: &AggregateId, version: Version) -> Self {
        self.pending_mut().put(version_key(id), &version.0.to_be_bytes());
        self
    }

    /// Like [`Self::commits_until`], but accepts only the events of legs.
    pub fn leg_commits_until(
        &self,
        newest: &Self,
        events_max: usize,
    ) -> Result<Option<LegCommits>> {
        let commits =
            self.commits_until(newest, events_max, |_, event| event.leg_id().is_some())?;
        Ok(commits.map(LegCommits))
    }

    /// Moves this snapshot's uncommitted changes onto `newest`, which differs from its base by `commits`. The
    /// uncommitted events must be valid there. Returns `None` if they change a leg that `commits` change too.
    pub fn rebased(mut self, newest: &Self, commits: &LegCommits) -> Result<Option<Self>> {
        let LegCommits(commits) = commits;
        let mut legs = commits.events().filter_map(|(_, event)| event.leg_id());
        if legs.any(|leg| self.pending().contains(&Key::leg(leg))) {
            return Ok(None);
        }

        // The rows in which `newest` can differ from the old base.
        let stored = commits.changes_to(&self.committed())?;
        let mut seen = commits.changes_to(&self)?;
        let mut agreeing = Vec::new();
        for (key, value) in stored.iter() {
            let own = seen.get_above(&self, key, |value| Ok(Key::from(value)))?;
            if own.as_deref() == value {
                agreeing.push(key);
            } else {
                seen.set(key.clone(), own.as_deref());
            }
        }

        // A row that equals the one in `newest` needs no uncommitted version.
        let mut pending = std::mem::take(self.pending_mut());
        pending.detach();
        for key in agreeing {
            seen.forget(key);
            pending.forget(key);
        }
        for (key, value) in seen.iter() {
            pending.set(key.clone(), value);
        }

        let mut rebased = newest.clone();
        *rebased.pending_mut() = pending;
        Ok(Some(rebased))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeSet;

    use proptest::prelude::*;
    use rotabase_model::{Action, Happened, Model, actions};
    use rotabase_test_size::sized;

    use super::*;
    use crate::tests::{Fixture, contents};

    const NOW: Timestamp = Timestamp(1 << 40);

    fn uncommitted(happened: &[Happened]) -> Vec<Uncommitted> {
        happened.iter().map(|it| (it.aggregate, it.version, it.event.clone())).collect()
    }

    /// Runs the actions after `history`, and returns only their events.
    fn events_after(history: &[&[Action]], actions: &[Action]) -> Vec<Happened> {
        let mut model = Model::of(&history.concat());
        model.happened.clear();
        for action in actions {
            model.act(*action);
        }
        model.happened
    }

    /// Returns the leg that an action changes.
    fn leg_of(action: &Action) -> Option<u8> {
        match *action {
            Action::Schedule { leg, .. }
            | Action::Reschedule { leg, .. }
            | Action::Move(leg, _)
            | Action::Delete(leg) => Some(leg),
            _ => None,
        }
    }

    proptest! {
        #![proptest_config(ProptestConfig::with_cases(sized(24, 96)))]

        #[test]
        fn reverting_restores_the_rows_and_frees_their_memory(
            actions in actions(0..80),
            step in 1usize..12,
        ) {
            let events = uncommitted(&Model::of(&actions).happened);
            let (mut snapshot, mut earlier) = (Snapshot::empty(), Vec::new());
            let mut caches = FoldCaches::default();
            for events in events.chunks(step) {
                let before = (contents(&snapshot), snapshot.own_bytes());
                let reversal;
                (snapshot, reversal) = snapshot.with_more_reversibly(NOW, events, &mut caches, &mut |_| true).unwrap();
                earlier.push((reversal, before));
            }
            prop_assert_eq!(contents(&snapshot), contents(&Snapshot::empty().with(NOW, &events).unwrap()));
            for (reversal, before) in earlier.into_iter().rev() {
                snapshot = snapshot.reverted(reversal);
                prop_assert_eq!((contents(&snapshot), snapshot.own_bytes()), before);
            }
        }

        #[test]
        fn rebasing_equals_applying_the_events_to_the_newer_snapshot(
            history in actions(60..120),
            mut own in actions(1..12),
            mut others in actions(1..16),
        ) {
            own.retain(|action| leg_of(action).is_none_or(|leg| leg < 4));
            others.retain(|action| leg_of(action).is_some_and(|leg| leg >= 4));
            let mine = events_after(&[&history], &own);
            let later = events_after(&[&history, &others], &own);
            let plain = |it: &Happened| (it.aggregate, it.event.clone());
            if !mine.iter().map(plain).eq(later.iter().map(plain)) {
                // The transaction's events are not valid after the concurrent ones.
                return Ok(());
            }
            let fixture = Fixture::new(3, 2);
            let mut follower = fixture.follower("rows");
            let mut commit = |happened: &[Happened]| {
                fixture.feed.append(happened);
                follower.catch_up()
            };
            let concurrent = events_after(&[&history], &others);
            let (base, newest) = (commit(&events_after(&[], &history)), commit(&concurrent));

            let commits = base.leg_commits_until(&newest, concurrent.len()).unwrap().unwrap();
            let changed: BTreeSet<_> = concurrent.iter().map(|it| &it.aggregate).collect();
            prop_assert!(commits.0.counts.keys().eq(changed));
            if let Some(fewer) = concurrent.len().checked_sub(1) {
                prop_assert!(base.leg_commits_until(&newest, fewer).unwrap().is_none());
            }
            let view = base.with(NOW, &uncommitted(&mine)).unwrap();
            let rebased = view.rebased(&newest, &commits).unwrap().unwrap();
            prop_assert_eq!(contents(&rebased), contents(&newest.with(NOW, &uncommitted(&later)).unwrap()));
        }
    }
}
