//! Prevents lost updates under READ COMMITTED.
//!
//! An application often writes constants that it has computed from a query. A lock on the row comes too late for that, so
//! COMMIT fails if such a value had changed by the time of the write. A relative or guarded write cannot overwrite the
//! change unseen, and is exempt.

use rotabase_engine::planted::{self, Bug};
use rotabase_queries::error::Result;
use rotabase_queries::exec::{Cancel, Conflict, RowKeys};
use rotabase_raft::offload;

use super::OpenTransaction;
use super::savepoints::WriteMark;
use crate::transaction::commit::conflict_error;

/// Separates a transaction's exempt writes from the others.
#[derive(Debug, Default)]
pub(super) struct ExemptWrites {
    /// The start and the end of each exempt write, in order.
    extents: Vec<(Extent, Extent)>,
    /// The rows of the other writes up to `collected`. Each locking query needs them.
    overwritten: RowKeys,
    collected: Extent,
}

/// The numbers of events and of unchanged rows.
type Extent = (usize, usize);

fn extent(mark: WriteMark) -> Extent {
    (mark.events, mark.unchanged)
}

impl ExemptWrites {
    /// Forgets the writes after `mark`.
    pub(super) fn truncate(&mut self, mark: WriteMark) {
        self.extents.truncate(self.extents.partition_point(|(_, end)| *end <= extent(mark)));
        if extent(mark) < self.collected {
            (self.overwritten, self.collected) = Default::default();
        }
    }

    /// Returns the result of [`OpenTransaction::collect_overwritten`].
    pub(super) fn overwritten(&self) -> &RowKeys {
        &self.overwritten
    }
}

impl OpenTransaction {
    /// Records that the writes since `mark` can lose no update.
    pub(crate) fn exempt_since(&mut self, mark: WriteMark) {
        let (start, end) = (extent(mark), extent(self.mark()));
        if start != end {
            self.exempt.extents.push((start, end));
        }
    }

    /// Collects the rows of the writes that are not exempt, up to the latest statement.
    pub(super) fn collect_overwritten(&mut self) {
        let mut rows = std::mem::take(&mut self.exempt.overwritten);
        let (mut from, last) = (self.exempt.collected, extent(self.mark()));
        let first = self.exempt.extents.partition_point(|(start, _)| *start < from);

        let mut exempted = RowKeys::default();
        for &(start, end) in self.exempt.extents[first..].iter().chain([&(last, last)]) {
            self.add_rows(&mut rows, from, start);
            if planted::has(Bug::ExemptionTooWide) {
                self.add_rows(&mut exempted, start, end);
            }
            from = end;
        }
        if !exempted.is_empty() {
            rows = rows.without(&exempted);
        }
        (self.exempt.overwritten, self.exempt.collected) = (rows, last);
    }

    fn add_rows(&self, rows: &mut RowKeys, start: Extent, end: Extent) {
        for (id, _, event) in &self.draft.events()[start.0..end.0] {
            rows.insert_changed(*id, event);
        }
        self.unchanged.add_written_to(rows, start.1..end.1);
    }

    /// Fails with 40001 if the transaction has overwritten a change of a value that it had read.
    pub(crate) fn check_lost_updates(&mut self, cancel: &Cancel) -> Result<()> {
        let (Some(queried), Some(base)) = (self.queried_values(), self.view.base().cloned()) else {
            return Ok(());
        };
        if self.size() == 0 || planted::has(Bug::LostUpdateUnchecked) {
            return Ok(());
        }

        let found = offload::run_if_large(self.size() + queried.size(), || {
            self.collect_overwritten();
            let rows = self.exempt.overwritten();
            if rows.is_empty() {
                return Ok(None);
            }
            queried.lost_update(rows, (&base, &self.view.first()), cancel)
        });
        found?.map_or(Ok(()), |row: Conflict| {
            Err(conflict_error(row, &base).with_hint(
                "The transaction might succeed if retried. To make other writers wait, read the \
                 row with SELECT ... FOR UPDATE.",
            ))
        })
    }
}
