//! Finds the log entry that makes a batch fail, so that an operator can restore the state before it.
//!
//! Much of the fold works on a whole batch, which can span hours of changes after a restart. The search therefore folds
//! the older part of the batch repeatedly, without writing it.

use std::panic::{AssertUnwindSafe, catch_unwind, resume_unwind};
use std::sync::Arc;

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::CommittedEntry;
use rotabase_engine::supervision::{Supervisor, UnappliedEntry};

use super::Follower;
use crate::layout::rows::{ReadRows as _, Result};
use crate::store::Store;

impl Follower {
    /// Folds and writes the gathered entries. If that fails in background work, reports the responsible entry first.
    pub(super) fn commit_or_report(&mut self) -> Result<()> {
        let is_bulk = self.gathered_events >= self.bulk_events_min;
        let result = catch_unwind(AssertUnwindSafe(|| self.commit()));
        let may_be_of_entry = match &result {
            Err(_) => true,
            // A rebuild repairs corruption in the store itself.
            Ok(Err(StoreError::Corrupted(_))) => self.store().corruption().is_none(),
            Ok(_) => false,
        };
        if may_be_of_entry && let Some(handler) = Supervisor::current().handler() {
            match self.find_unapplied(is_bulk) {
                Ok(Some(entry)) => handler.unapplied(&entry),
                Ok(None) => {}
                Err(error) => tracing::error!(%error, "could not read the failed batch again"),
            }
        }
        result.unwrap_or_else(|panic| resume_unwind(panic))
    }

    /// Bisects the next batch of the store by timestamp, by which a restore also selects entries.
    fn find_unapplied(&self, is_bulk: bool) -> Result<Option<UnappliedEntry>> {
        let mut reader = self.reopened()?;
        reader.gather()?;
        reader.gather_released()?;
        let batch = reader.gathered;
        let mut by_age: Vec<&CommittedEntry> = batch.iter().collect();
        by_age.sort_by_key(|it| it.entry.timestamp);
        let oldest = by_age.first().map(|&oldest| UnappliedEntry::OldestOfBatch(oldest.clone()));
        // Trials need the rows from before the batch, which a spill has overwritten.
        if self.store().get(&Store::partial_batch_key(), |_| Ok(()))?.is_some() {
            return Ok(oldest);
        }
        let sound = by_age.partition_point(|newest| {
            let older = batch.iter().filter(|it| it.entry.timestamp <= newest.entry.timestamp);
            let trial = catch_unwind(AssertUnwindSafe(|| self.fold_on_trial(older, is_bulk)));
            matches!(trial, Ok(Ok(())))
        });
        Ok(by_age.get(sound).map(|&cause| UnappliedEntry::Cause(cause.clone())).or(oldest))
    }

    /// Folds entries over the stored rows, on the same path as the failed batch, and discards the changes.
    fn fold_on_trial<'e>(
        &self,
        entries: impl Iterator<Item = &'e CommittedEntry>,
        is_bulk: bool,
    ) -> Result<()> {
        let mut trial = self.reopened()?;
        trial.fold.rows.spill = None;
        trial.bulk_events_min = if is_bulk { 0 } else { usize::MAX };
        entries.for_each(|entry| trial.fold_events(entry.clone()));
        trial.fold_batch()?;
        trial.fold.rows.batch.take_tables();
        Ok(())
    }

    /// Returns a follower with the state of the last written batch.
    fn reopened(&self) -> Result<Self> {
        Self::open(self.store().clone(), Arc::clone(&self.feed), self.retention)
    }
}
