//! The snapshot that a transaction's queries read: a snapshot of the projections with the transaction's own events
//! applied on top.

use std::collections::VecDeque;
use std::ops::Range;

use rotabase_engine::env::Timestamp;
use rotabase_engine::position::Positions;
use rotabase_engine::schedule::{RowKey, ScenarioEntry};
use rotabase_queries::error::Result;
use rotabase_queries::projection::{FoldCaches, LegCommits, Reversal, Snapshot, charging_growth};

use super::draft::{Draft, PendingEvent};
use super::rebase::{ConcurrentEvents, MovedAggregates, Obstacle};

/// The maximum number of concurrent events that a transaction reads from the log, instead of deciding or applying its own
/// events again.
const CAUGHT_UP_EVENTS_MAX: usize = 1000;

/// The number of events that are applied between checks of the memory limit.
const FOLDED_AT_ONCE: usize = 4096;

/// The size at which the caches for applying a transaction's events are cleared.
const CACHE_BYTES_MAX: usize = 16 << 20;

/// The size of the rows that reapplying own events produces in the time that catching up with one concurrent event takes.
const BYTES_PER_CAUGHT_UP_EVENT: usize = 1536;

/// The number of own events up to which deciding them again, or of written aggregates up to which looking up their versions,
/// is cheaper than reading the log.
const VERSIONS_COMPARED_MAX: usize = 32;

/// A transaction's base snapshot and its own events on top.
#[derive(Debug, Default)]
pub(super) struct View {
    /// The snapshot on which commands are decided. `None` until the first statement reads.
    base: Option<Snapshot>,
    above: Option<Applied>,
    /// The log positions of the first base.
    first: Option<Positions>,
    /// The entries that return to the scenario if the transaction reverts their rows to the plan's. `None` unless the
    /// transaction reverts a step.
    pub(super) restored: Option<Vec<ScenarioEntry>>,
    /// The columns that UPDATEs have set in rows that are in conflict in the scenario.
    pub(super) assigned: Vec<(RowKey, &'static str)>,
}

/// The base with a prefix of the transaction's events applied.
#[derive(Debug)]
struct Applied {
    snapshot: Snapshot,
    /// The length of the prefix.
    events: usize,
    /// The latest ranges of applied events that a rollback to a savepoint may undo, oldest first.
    reversals: VecDeque<(Range<usize>, Reversal)>,
    reversal_bytes: usize,
    caches: FoldCaches,
}

impl Applied {
    fn new(snapshot: Snapshot, events: usize) -> Self {
        let (reversals, caches) = Default::default();
        Self { snapshot, events, reversals, reversal_bytes: 0, caches }
    }

    fn bytes(&self) -> usize {
        self.snapshot.own_bytes() + self.reversal_bytes + self.caches.bytes()
    }

    /// Applies the next events. The first `kept` events of the transaction cannot be rolled back.
    fn with(
        mut self,
        timestamp: Timestamp,
        events: &[PendingEvent],
        kept: usize,
        charge: &mut dyn FnMut(usize) -> Result<()>,
    ) -> Result<Self> {
        while let Some((_, reversal)) = self.reversals.pop_front_if(|(range, _)| range.end <= kept)
        {
            self.reversal_bytes -= reversal.bytes();
        }

        let range = self.events..self.events + events.len();
        self.events = range.end;
        if self.caches.bytes() > CACHE_BYTES_MAX {
            self.caches = FoldCaches::default();
        }

        let bytes = self.bytes();
        let caches = &mut self.caches;
        let charge = |growth: usize| charge(bytes + growth);
        if range.end <= kept {
            self.snapshot = charging_growth(charge, |check| {
                self.snapshot.with_more_checked(timestamp, events, caches, check)
            })?;
            return Ok(self);
        }

        let (snapshot, reversal) = charging_growth(charge, |check| {
            self.snapshot.with_more_reversibly(timestamp, events, caches, check)
        })?;
        self.snapshot = snapshot;
        self.reversal_bytes += reversal.bytes();
        self.reversals.push_back((range, reversal));
        Ok(self)
    }

    /// Undoes events until at most `events` remain. Returns `None` if that is not possible.
    fn truncated(mut self, events: usize) -> Option<Self> {
        while self.events > events {
            let (range, reversal) = self.reversals.pop_back()?;
            self.reversal_bytes -= reversal.bytes();
            self.snapshot = self.snapshot.reverted(reversal);
            self.events = range.start;
            self.caches = FoldCaches::default();
        }
        Some(self)
    }

    fn rebased(self, newest: &Snapshot, commits: &LegCommits) -> Result<Option<Self>> {
        Ok(self.snapshot.rebased(newest, commits)?.map(|rebased| Self::new(rebased, self.events)))
    }
}

impl View {
    /// Returns the snapshot without the transaction's events.
    pub(super) fn base(&self) -> Option<&Snapshot> {
        self.base.as_ref()
    }

    /// Returns whether `snapshot` is the current base, with or without a prefix of the transaction's events.
    pub(super) fn is(&self, snapshot: &Snapshot) -> bool {
        let above = self.above.as_ref().map(|above| &above.snapshot);
        above.into_iter().chain(&self.base).any(|own| own.is(snapshot))
    }

    /// Returns the log positions of the transaction's first snapshot.
    pub(super) fn first(&self) -> Positions {
        self.first.clone().unwrap_or_default()
    }

    /// Returns the memory that the applied own events use, in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.above.as_ref().map_or(0, Applied::bytes)
    }

    /// Sets the first base, which contains everything up to the positions `first`.
    pub(super) fn begin(&mut self, base: Snapshot, first: Positions) {
        self.first = Some(first);
        self.base = Some(base);
    }

    /// Moves the base to `newest`, unless `fixed` is set or the draft cannot be rebased.
    pub(super) fn advance(
        &mut self,
        newest: &Snapshot,
        fixed: bool,
        draft: &mut Draft,
    ) -> Result<Result<MovedAggregates, Obstacle>> {
        let Some(base) = &self.base else {
            self.begin(newest.clone(), newest.positions().clone());
            return Ok(Ok(Vec::new()));
        };
        if fixed || base.is(newest) {
            return Ok(Ok(Vec::new()));
        }

        // A few concurrent events are cheaper to apply than all own events.
        let own_bytes = self.above.as_ref().map_or(0, |above| above.snapshot.own_bytes());
        let commits = match CAUGHT_UP_EVENTS_MAX.min(own_bytes / BYTES_PER_CAUGHT_UP_EVENT) {
            0 => None,
            events_max => base.leg_commits_until(newest, events_max)?,
        };

        let events = draft.events().len();
        let reads_log = draft.aggregates() > VERSIONS_COMPARED_MAX
            || (events > VERSIONS_COMPARED_MAX && draft.is_outdated_in(newest)?);
        let concurrent = match reads_log.then(|| CAUGHT_UP_EVENTS_MAX.min(events)) {
            Some(events_max) => ConcurrentEvents::between(base, newest, events_max)?,
            None => None,
        };
        let moved = draft.move_to(newest, concurrent.as_ref())?;
        if moved.is_err() {
            return Ok(moved);
        }

        draft.forget_unwritten();
        self.base = Some(newest.clone());
        if let Some((above, commits)) = self.above.take().zip(commits) {
            // After an error, the next query applies all own events and reports any lasting fault.
            self.above = above.rebased(newest, &commits).unwrap_or_default();
        }
        Ok(moved)
    }

    /// Returns the base with all own events applied. `kept` is the number of events before the oldest savepoint, if
    /// there is one. Calls `charge` with the view's size as it grows.
    pub(super) fn snapshot(
        &mut self,
        draft: &Draft,
        (now, kept): (i64, Option<usize>),
        charge: &mut dyn FnMut(usize) -> Result<()>,
    ) -> Result<Snapshot> {
        let Some(base) = &self.base else { return Ok(Snapshot::empty()) };
        if draft.events().is_empty() {
            return Ok(base.clone());
        }
        let timestamp = Timestamp::from_microseconds(now);
        let mut above = self.above.take().unwrap_or_else(|| Applied::new(base.clone(), 0));
        for events in draft.events()[above.events..].chunks(FOLDED_AT_ONCE) {
            above = above.with(timestamp, events, kept.unwrap_or(usize::MAX), charge)?;
            charge(above.bytes())?;
        }
        Ok(self.above.insert(above).snapshot.clone())
    }

    /// Replaces the plan that the view of a scenario refers to, if own events have been applied. The base keeps its own.
    pub(super) fn show_plan(&mut self, plan: Snapshot) {
        self.above =
            self.above.take().map(|it| Applied { snapshot: it.snapshot.above_plan(plan), ..it });
    }

    /// Returns the number of own events that are not applied to the view yet.
    pub(super) fn behind(&self, draft: &Draft) -> usize {
        draft.events().len() - self.above.as_ref().map_or(0, |above| above.events)
    }

    /// Undoes all but the first `events` events, after a rollback.
    pub(super) fn truncate(&mut self, events: usize) {
        self.above = self.above.take().and_then(|above| above.truncated(events));
    }
}
