//! Tracks the transactions that were partially applied when the store was opened.
//!
//! Their counts of affected rows were accumulated in memory. The entries that were applied before the restart are
//! therefore counted again, from the log, when the transaction's next entry reveals its timestamp.

use std::collections::BTreeSet;

use rotabase_engine::entry::{Attempt, CommittedEntry};
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{Position, Positions};

use super::archive_wait::ArchiveWait;
use super::partial_transactions::PartialTransactions;
use super::waiting_entries::partly_folded;
use crate::history::{HistoryWriter, entries_at};
use crate::layout::rows::{ReadRows, Result};

/// The partial transactions whose earlier entries have yet to be counted.
#[derive(Debug)]
pub(crate) struct ResumedTransactions {
    attempts: BTreeSet<Attempt>,
    /// Positions that cover every entry applied before the restart.
    applied: Positions,
}

impl ResumedTransactions {
    /// Starts with the partial transactions of a store that has applied all entries up to `positions`.
    pub(crate) fn read(
        rows: &impl ReadRows,
        open: &PartialTransactions,
        positions: &Positions,
    ) -> Result<Self> {
        let mut applied = positions.clone();
        for (shard, partly) in partly_folded(rows)? {
            applied.advance(shard, Position::end_of(partly.read_to));
        }
        Ok(Self { attempts: open.attempts().collect(), applied })
    }

    /// Returns whether the feed has the entries to count. After a crash, it can start behind the store.
    pub(crate) fn can_recount(&self, feed: &dyn Feed) -> bool {
        self.attempts.is_empty() || feed.committed_positions().covers(&self.applied)
    }

    /// Counts the entries in `rows` that belong to the transaction of `next`, if that is its first entry since the
    /// restart.
    pub(crate) fn recount_before(
        &mut self,
        next: &CommittedEntry,
        rows: &impl ReadRows,
        (feed, wait): (&dyn Feed, Option<&ArchiveWait>),
        history_writer: &mut HistoryWriter,
    ) -> Result<()> {
        let attempt = next.entry.step.attempt();
        if !attempt.is_some_and(|attempt| self.attempts.remove(&attempt)) {
            return Ok(());
        }
        for location in entries_at(rows, next.entry.timestamp)? {
            let read = || location.read(feed);
            let earlier = wait.map_or_else(read, |wait| wait.retry(read))?;
            if earlier.entry.step.attempt() == attempt {
                history_writer.recount(&earlier)?;
            }
        }
        Ok(())
    }
}
