//! Keeps the newest entries of a shard's log in memory. This makes entries readable before they are written, and saves
//! disk reads for replication and for applying them.

use std::collections::VecDeque;

use crate::log::row::LogRow;
use crate::position::LogIndex;

/// The contiguous suffix of a log that starts at [`Tail::start`]. Unwritten entries are never evicted. Written entries
/// are evicted oldest first when the tail exceeds its size limit.
#[derive(Debug)]
pub(crate) struct Tail {
    /// The index of the first entry, or of the next entry to be appended if the tail is empty.
    start: LogIndex,
    rows: VecDeque<LogRow>,
    bytes: usize,
    bytes_max: usize,
}

impl Tail {
    /// Creates an empty tail for a log whose next entry has index `next`.
    pub(crate) fn new(next: LogIndex, bytes_max: usize) -> Self {
        Self { start: next, rows: VecDeque::new(), bytes: 0, bytes_max }
    }

    /// Returns the first index from which all entries are in memory.
    pub(crate) fn start(&self) -> LogIndex {
        self.start
    }

    pub(crate) fn push(&mut self, row: LogRow) {
        if self.rows.is_empty() {
            self.start = row.index;
        }
        assert_eq!(row.index.0, self.start.0 + self.len(), "a log has no gaps");
        self.bytes += row.bytes();
        self.rows.push_back(row);
    }

    /// Removes the entries at and after `from`.
    pub(crate) fn truncate(&mut self, from: LogIndex) {
        while self.rows.back().is_some_and(|row| row.index >= from) {
            self.bytes -= self.rows.pop_back().expect("there is a last row").bytes();
        }
        if self.rows.is_empty() {
            self.start = self.start.min(from);
        }
    }

    /// Evicts entries up to `written`, oldest first, while the tail exceeds its size limit.
    pub(crate) fn evict(&mut self, written: LogIndex) {
        while self.bytes > self.bytes_max
            && self.rows.front().is_some_and(|row| row.index <= written)
        {
            self.bytes -= self.rows.pop_front().expect("there is a first row").bytes();
            self.start.0 += 1;
        }
    }

    pub(crate) fn get(&self, index: LogIndex) -> Option<&LogRow> {
        let at = index.0.checked_sub(self.start.0)?;
        self.rows.get(usize::try_from(at).ok()?)
    }

    fn len(&self) -> u64 {
        u64::try_from(self.rows.len()).expect("fits")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::log::row::{Leader, RowKind};

    fn row(index: u64) -> LogRow {
        LogRow {
            index: LogIndex(index),
            leader: Leader::default(),
            kind: RowKind::Blank,
            payload: bytes::Bytes::new(),
        }
    }

    #[test]
    fn unwritten_entries_are_never_evicted() {
        let mut tail = Tail::new(LogIndex(5), 0);
        (5..10).for_each(|index| tail.push(row(index)));
        tail.evict(LogIndex(6));
        assert_eq!(tail.start(), LogIndex(7));
        assert_eq!(tail.get(LogIndex(6)), None);
        assert_eq!(tail.get(LogIndex(7)), Some(&row(7)));
        assert_eq!(tail.get(LogIndex(10)), None);
    }

    #[test]
    fn entries_appended_after_a_truncation_are_read_from_the_tail() {
        let mut tail = Tail::new(LogIndex(5), 0);
        (5..10).for_each(|index| tail.push(row(index)));
        tail.evict(LogIndex(9));
        tail.truncate(LogIndex(3));
        assert_eq!(tail.start(), LogIndex(3));
        tail.push(row(3));
        assert_eq!(tail.get(LogIndex(3)), Some(&row(3)));
        assert_eq!(tail.bytes, row(3).bytes());
    }
}
