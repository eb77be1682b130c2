//! Reads the log entries and the histories of a time range, in the order of time.

use std::collections::{BTreeMap, VecDeque};
use std::ops::ControlFlow;

use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::env::Timestamp;
use rotabase_engine::threshold::Threshold;

use super::change::EntryLocation;
use super::transactions::LARGE_EVENTS;
use super::{HistoryChange, Row, Touched};
use crate::layout::key::{Key, table};
use crate::layout::rows::{Direction, Range, ReadRows as _, Result, break_if};
use crate::store::snapshot::Snapshot;

/// The number of rows that are read from the index of changes at a time.
const LOCATION_BATCH: Threshold = Threshold::new(64, 1);

/// The unread part of a time range. A caller reads either entries or history rows from it.
#[derive(Debug)]
pub struct TimeCursor {
    snapshot: Snapshot,
    /// The bounds of the keys from their timestamp on. `to` is excluded.
    from: Key,
    to: Key,
    direction: Direction,
    entries: VecDeque<EntryLocation>,
}

impl TimeCursor {
    /// Creates a cursor. A past snapshot ends at its point in time.
    pub fn new(
        snapshot: &Snapshot,
        times: std::ops::Range<Timestamp>,
        direction: Direction,
    ) -> Self {
        let shown = snapshot.as_of().map_or(u64::MAX, |at| at.0.saturating_add(1));
        let [from, to] = [times.start.0, times.end.0.min(shown)].map(|it| Key::default().uint8(it));
        Self { snapshot: snapshot.clone(), from, to, direction, entries: VecDeque::new() }
    }

    /// Returns the direction of the cursor.
    pub fn direction(&self) -> Direction {
        self.direction
    }

    /// Reads the next log entry that the snapshot has applied.
    pub fn next_entry(&mut self) -> Result<Option<CommittedEntry>> {
        self.fill()?;
        let next = self.entries.pop_front().zip(self.snapshot.feed());
        next.map(|(location, feed)| location.read(&**feed)).transpose()
    }

    /// Returns whether the range has more than `count` events.
    pub fn has_more_events(mut self, mut count: usize) -> Result<bool> {
        loop {
            self.fill()?;
            let is_large = self.entries.front().is_some_and(|it| it.of.is_some());
            if is_large && count < LARGE_EVENTS.get() {
                return Ok(true);
            }

            let Some(committed) = self.next_entry()? else { return Ok(false) };
            let Some(left) = count.checked_sub(committed.entry.events.len()) else {
                return Ok(true);
            };
            count = left;
        }
    }

    /// Returns all changes with the next timestamp and their counts of affected rows, or `None` at the end. They are
    /// ordered by id in the cursor's direction.
    pub fn next_changes(&mut self) -> Result<Option<Vec<(HistoryChange, Touched)>>> {
        self.fill()?;
        let Some(timestamp) = self.entries.front().map(|it| it.timestamp) else {
            return Ok(None);
        };

        let mut together = Vec::new();
        while self.entries.front().is_some_and(|it| it.timestamp == timestamp) {
            together.extend(self.entries.pop_front());
            self.fill()?;
        }

        let mut changes = self.snapshot.changes_in(timestamp, &together)?;
        if self.direction == Direction::Backward {
            changes.reverse();
        }
        Ok(Some(changes))
    }

    /// Returns the next `count` history rows of the subjects in a key range. It seeks each, so they should be few.
    pub fn next_rows(&mut self, mut subjects: Range, count: usize) -> Result<Vec<Row>> {
        let mut found = BTreeMap::new();

        while self.from < self.to
            && !subjects.is_empty()
            && let Some(Row { subject, .. }) =
                self.snapshot.first(&subjects, Direction::Forward, Row::decode)?
        {
            let history = self.under(subject.key());
            self.snapshot.visit(&history, self.direction, &mut |key, value| {
                let row = Row::decode(key, value)?;
                found.insert(row.first, row);

                let dropped = match self.direction {
                    _ if found.len() <= count => None,
                    Direction::Forward => found.pop_last(),
                    Direction::Backward => found.pop_first(),
                };
                Ok(break_if(dropped.is_some_and(|(dropped, _)| dropped == row.first)))
            })?;

            let Some(next) = subject.key().successor() else { break };
            subjects.from = next;
        }

        let mut found: Vec<_> = found.into_values().collect();
        if self.direction == Direction::Backward {
            found.reverse();
        }
        let last = found.last().filter(|_| found.len() == count);
        let suffix = |it: &Row| Key::from(&it.first.key(it.subject)[it.subject.key().len()..]);
        self.resume_after(last.map(suffix));
        Ok(found)
    }

    /// Reads more locations if none is left.
    fn fill(&mut self) -> Result<()> {
        if !self.entries.is_empty() || self.from >= self.to {
            return Ok(());
        }

        let range = self.under(Key::table(table::CHANGES));
        let mut last = None;
        self.snapshot.visit(&range, self.direction, &mut |key, value| {
            self.entries.push_back(EntryLocation::decode(key, value)?);
            if self.entries.len() < LOCATION_BATCH.get() {
                return Ok(ControlFlow::Continue(()));
            }
            last = Some(Key::from(&key[1..]));
            Ok(ControlFlow::Break(()))
        })?;

        self.resume_after(last);
        Ok(())
    }

    fn under(&self, prefix: Key) -> Range {
        Range { from: prefix.clone().bytes(&self.from), to: Some(prefix.bytes(&self.to)) }
    }

    /// Skips the keys up to `last`, or all keys for `None`.
    fn resume_after(&mut self, last: Option<Key>) {
        match (last, self.direction) {
            (Some(last), Direction::Forward) => self.from = last.just_after(),
            (Some(last), Direction::Backward) => self.to = last,
            (None, _) => self.to = Key::default(),
        }
    }
}
