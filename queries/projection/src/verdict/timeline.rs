//! The total order of changes, and values that vary along it.

use std::ops::Bound;

use rotabase_engine::entry::{CommitStep, CommittedEntry};
use rotabase_engine::env::Timestamp;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_values::error::Result;
use smallvec::SmallVec;
use uuid::Uuid;

use crate::history::HistoryChange;
use crate::layout::rows;
use crate::resources::memory::Reservation;
use crate::store::snapshot::Snapshot;

/// The position of a change in the order of all changes. All events of a change have the same moment, in every shard.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Moment {
    pub(super) timestamp: Timestamp,
    origin: Origin,
}

/// Orders the changes that share a timestamp.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord)]
enum Origin {
    /// Precedes every change.
    #[default]
    Start,
    /// A change within one log entry. An entry numbers its metadata in the order in which the changes were decided.
    Entry { shard: ShardId, index: LogIndex, metadata: u16 },
    /// A change that spans several log entries.
    Transaction(Uuid),
}

impl Moment {
    /// Returns the moment of those events in a log entry that use the entry's metadata record number `metadata`.
    pub(super) fn of(committed: &CommittedEntry, metadata: u16) -> Self {
        let entry = &committed.entry;
        let id = entry.metadata.get(usize::from(metadata)).and_then(|it| it.transaction);
        let origin = match id.filter(|_| entry.step != CommitStep::Events) {
            Some(id) => Origin::Transaction(id),
            None => Origin::Entry { shard: committed.shard, index: committed.index, metadata },
        };
        Self { timestamp: entry.timestamp, origin }
    }

    /// Reads the change at this moment. Events without a transaction id belong to no change.
    pub(super) fn change(self, snapshot: &Snapshot) -> rows::Result<Option<HistoryChange>> {
        let Self { timestamp, origin } = self;
        match (origin, snapshot.feed()) {
            (Origin::Transaction(id), _) => snapshot.change_at(id, timestamp),
            (Origin::Entry { shard, index, metadata }, Some(feed)) => {
                let committed = feed.entry(shard, index)?;
                Ok(committed.and_then(|committed| {
                    let metadata = committed.entry.metadata.get(usize::from(metadata))?.clone();
                    Some(HistoryChange { id: metadata.transaction?, timestamp, metadata })
                }))
            }
            (Origin::Start | Origin::Entry { .. }, _) => Ok(None),
        }
    }
}

/// The versions of a value. Before its first version, the value is `T::default()`.
#[derive(Clone, Debug)]
pub(super) struct Timeline<T>(SmallVec<(Moment, T), 1>);

impl<T> Default for Timeline<T> {
    fn default() -> Self {
        Self(SmallVec::new())
    }
}

impl<T: Copy + Default + PartialEq> Timeline<T> {
    /// A value that never changes.
    pub(super) fn constant(value: T) -> Self {
        Self(SmallVec::from([(Moment::default(), value)]))
    }

    /// Sets the value from `moment` on. Only the last value of a moment is kept, so the intermediate states of a change
    /// are invisible. Heap memory is charged to `memory`.
    pub(super) fn set(&mut self, moment: Moment, value: T, memory: &mut Reservation) -> Result<()> {
        while self.0.last().is_some_and(|(last, _)| *last >= moment) {
            self.0.pop();
        }
        if self.latest() == value {
            return Ok(());
        }
        let heap =
            |versions: &SmallVec<_, _>| if versions.spilled() { versions.capacity() } else { 0 };
        let before = heap(&self.0);
        self.0.push((moment, value));
        memory.grow((heap(&self.0) - before) * size_of::<(Moment, T)>())
    }

    /// The value after the last change.
    pub(super) fn latest(&self) -> T {
        self.0.last().map_or_default(|(_, value)| *value)
    }

    /// The versions, oldest first.
    pub(super) fn versions(&self) -> impl Iterator<Item = (Moment, T)> {
        self.0.iter().copied()
    }
}

/// Reads timelines at one point in the order of changes. It also tracks the latest moment at which any value that it
/// has read changed.
#[derive(Clone, Copy, Debug)]
pub(super) struct Probe {
    end: Bound<Moment>,
    constant_since: Option<Moment>,
}

impl Probe {
    /// The point after the last change.
    pub(super) const LATEST: Self = Self { end: Bound::Unbounded, constant_since: None };

    /// The point immediately before a change.
    pub(super) fn before(moment: Moment) -> Self {
        Self { end: Bound::Excluded(moment), ..Self::LATEST }
    }

    /// The point immediately after a change.
    pub(super) fn after(moment: Moment) -> Self {
        Self { end: Bound::Included(moment), ..Self::LATEST }
    }

    /// Whether the change at `moment` has happened at this point.
    pub(super) fn includes(&self, moment: Moment) -> bool {
        match self.end {
            Bound::Unbounded => true,
            Bound::Included(end) => moment <= end,
            Bound::Excluded(end) => moment < end,
        }
    }

    /// The value of a timeline at this point. A missing timeline has the default value.
    pub(super) fn read<T: Copy + Default>(&mut self, timeline: Option<&Timeline<T>>) -> T {
        let Some(Timeline(versions)) = timeline else { return T::default() };
        let happened = versions.partition_point(|(moment, _)| self.includes(*moment));
        let Some((moment, value)) = versions[..happened].last() else { return T::default() };
        self.constant_since = self.constant_since.max(Some(*moment));
        *value
    }

    /// Returns the latest moment, up to the probe's point, at which any value that the probe has read changed.
    pub(super) fn constant_since(&self) -> Option<Moment> {
        self.constant_since
    }
}
