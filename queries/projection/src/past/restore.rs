//! Builds a past snapshot by reverting recent changes in memory, on top of the current rows.

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::domain::Domain as _;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::schedule::{AggregateId, Schedule, leg_of_event};
use rotabase_engine::threshold::Threshold;

use super::PastError;
use crate::fold::Fold;
use crate::history::read::states;
use crate::history::{Subject, changes_after, read_kept_after};
use crate::layout::row::undecoded;
use crate::layout::rows::{ReadRows, Result, break_if};
use crate::store::checked_overlay::CheckedOverlay;
use crate::store::overlay::{Overlay, Pending};

/// The maximum number of changed subjects to revert. Beyond it, a replay is no slower.
pub(super) const RESTORED_SUBJECTS_MAX: Threshold = Threshold::new(50_000, 4);

/// The memory limit for the reverted rows, in bytes.
pub(super) const RESTORED_BYTES_MAX: Threshold = Threshold::new(64 << 20, 4096);

/// The subjects, aggregates and number of events that changed after a point in time.
#[derive(Debug, Default)]
struct RecentChanges {
    subjects: BTreeSet<Subject>,
    /// Each changed aggregate with its version before the changes.
    versions: BTreeMap<AggregateId, u64>,
    events: u64,
}

/// Returns the row changes that revert `base` to its state at `at`. `rows` must be the same rows with their histories,
/// and come from `feed`. Returns `None` if `at` is outside the retention period or the changes are too many.
pub(crate) fn restore(
    base: impl ReadRows,
    rows: &impl ReadRows,
    feed: &dyn Feed,
    at: Timestamp,
    stopped: &dyn Fn() -> bool,
) -> Result<Option<Pending>, PastError> {
    let mut fits = true;
    let mut check = |bytes| {
        fits = bytes <= RESTORED_BYTES_MAX.get();
        fits
    };
    let mut fold = Fold::new(CheckedOverlay::new(Overlay::new(base), &mut check));
    let is_reverted = revert(&mut fold, rows, feed, at, stopped);
    let pending = fold.rows.overlay.pending;
    Ok((fits && is_reverted?).then_some(pending))
}

/// Reverts the changes after `at` in `fold`, and returns whether that was possible.
fn revert<B: ReadRows>(
    fold: &mut Fold<CheckedOverlay<'_, B>>,
    rows: &impl ReadRows,
    feed: &dyn Feed,
    at: Timestamp,
    stopped: &dyn Fn() -> bool,
) -> Result<bool, PastError> {
    if read_kept_after(rows)?.is_none_or(|kept_after| kept_after > at) {
        return Ok(false);
    }
    let Some(changed) = changed_since(rows, feed, at)? else { return Ok(false) };

    let subjects = changed.subjects.iter().copied();
    let Some(then) = states(rows, feed, subjects, at, stopped)? else {
        return Err(PastError::Stopped);
    };
    let is_restored = fold.restore_all(then, &|rows| {
        !stopped() && rows.overlay.pending.bytes() <= RESTORED_BYTES_MAX.get()
    })?;
    if !is_restored {
        return if stopped() { Err(PastError::Stopped) } else { Ok(false) };
    }

    let mut encoded = Vec::new();
    for (aggregate, version) in &changed.versions {
        encoded.clear();
        Schedule::encode_id(aggregate, &mut encoded);
        fold.restore_version(&encoded, *version);
    }
    fold.restore_events(changed.events);
    fold.settle()?;
    Ok(true)
}

/// Returns the changes after `at`, or `None` if they are too many to revert.
fn changed_since(
    rows: &impl ReadRows,
    feed: &dyn Feed,
    at: Timestamp,
) -> Result<Option<RecentChanges>> {
    let mut changed = RecentChanges::default();
    let all = changes_after(rows, feed, at, &mut |committed| {
        changed.add(committed)?;
        Ok(break_if(changed.subjects.len() > RESTORED_SUBJECTS_MAX.get()))
    })?;
    Ok((all && changed.subjects.len() <= RESTORED_SUBJECTS_MAX.get()).then_some(changed))
}

impl RecentChanges {
    fn add(&mut self, committed: &CommittedEntry) -> Result<()> {
        let events = &committed.entry.events;
        self.events += u64::try_from(events.len()).unwrap_or(u64::MAX);
        for of_aggregate in events.by_aggregate() {
            let undecoded = |error| undecoded(committed, &error);
            let first = events.at(of_aggregate.start);
            let id = Schedule::decode_id(first.aggregate).map_err(undecoded)?;
            // The version before the aggregate's first reverted event is its version at the requested point in time.
            let before = first.version.0.saturating_sub(1);
            self.versions.entry(id).or_insert(before);
            for stored in of_aggregate.map(|ordinal| events.at(ordinal)) {
                self.subjects.extend(match leg_of_event(stored.kind, stored.payload) {
                    Some(leg) => Some(Subject::Leg(leg)),
                    None => Subject::of_aggregate(&id),
                });
            }
        }
        Ok(())
    }
}
