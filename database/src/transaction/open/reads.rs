//! Selects the reads that a transaction records.
//!
//! An optimistic transaction validates all its reads at the leaders. A locking one does so only for the rows of its locking
//! clauses. It records the values of its queries apart from those, to find [lost updates](super::lost_updates).

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, LegId, RotationId};
use rotabase_queries::error::Result;
use rotabase_queries::exec::{Conflict, Part, ReadSet, Reads, RowKeys};
use rotabase_queries::projection::{Snapshot, child_part};
use rotabase_queries::tables::Target;

use super::OpenTransaction;
use super::unchanged_rows::{Access, UnchangedRows};

/// The recorded reads of a transaction.
#[derive(Clone, Debug)]
pub(super) struct RecordedReads {
    /// The reads that the leaders validate.
    checked: Arc<Reads>,
    /// The values that the queries of a locking transaction have read.
    queried: Arc<Reads>,
}

impl RecordedReads {
    /// Returns the reads that the leaders validate.
    pub(super) fn validated(&self) -> ReadSet {
        self.checked.get()
    }

    /// Lowers the recorded read versions of an aggregate to `version`. A read that included the transaction's own
    /// events counts as a read of the base version.
    pub(super) fn clamp(&self, id: &AggregateId, version: Version) {
        self.checked.clamp(id, version);
    }
}

impl OpenTransaction {
    /// Returns whether statements record reads. They do not in a read-only transaction, in a scenario and during an
    /// inspection.
    fn records_reads(&self) -> bool {
        let may_write = !self.stays_read_only() || self.has_written();
        may_write && !self.in_scenario() && self.inspected.is_none()
    }

    pub(super) fn recorded_reads(&self) -> &RecordedReads {
        self.reads.get_or_init(|| {
            let checked =
                if self.is_serializable() { Reads::of_conditions() } else { Reads::default() };
            let queried = Reads::of_values(Vec::new());
            RecordedReads { checked: Arc::new(checked), queried: Arc::new(queried) }
        })
    }

    /// Returns the set in which a transaction with a fixed snapshot records its reads.
    pub(crate) fn reads(&self) -> Option<Arc<Reads>> {
        (self.is_fixed() && self.records_reads())
            .then(|| Arc::clone(&self.recorded_reads().checked))
    }

    /// Returns the set in which a query records its reads, if it does.
    pub(crate) fn query_reads(&self) -> Option<Arc<Reads>> {
        if !self.is_locking() {
            return self.reads();
        }
        self.records_reads().then(|| Arc::clone(&self.recorded_reads().queried))
    }

    /// Returns the values that the queries of a locking transaction have read, if there are any.
    pub(super) fn queried_values(&self) -> Option<Arc<Reads>> {
        self.reads.get().map(|it| &it.queried).filter(|it| it.size() > 0).cloned()
    }

    /// Returns the reads of a SERIALIZABLE transaction, or `None` at other levels.
    pub(crate) fn serializable_reads(&self) -> Option<Arc<Reads>> {
        if self.is_serializable() { self.reads() } else { None }
    }

    /// Records locked rows. COMMIT checks them in every kind of transaction, because a lock can be lost. A transaction with
    /// a fixed snapshot cannot read a row again, so this returns a conflict if one has changed in `newest`.
    pub(crate) fn note_locked(
        &mut self,
        rows: &[(AggregateId, Part)],
        newest: &Snapshot,
    ) -> Result<Option<Conflict>> {
        if self.in_scenario() {
            return Ok(None);
        }
        let Some(base) = self.view.base() else { return Ok(None) };

        let locked = UnchangedRows::of(rows, Access::Held, base)?;
        if self.is_fixed()
            && let Some(conflict) = locked.conflict(newest)?
        {
            return Ok(Some(conflict));
        }

        self.charge.set(self.bytes() + locked.bytes())?;
        // The client keeps the values even if it rolls back to a savepoint, so they also count as read.
        self.recorded_reads().checked.note(locked.rows());
        self.unchanged.append(locked);
        Ok(None)
    }

    /// Records rows that a statement has written without a command, because they had the new values already.
    pub(crate) fn note_kept(&mut self, rows: &[(AggregateId, Part)]) -> Result<()> {
        let Some(base) = self.view.base() else { return Ok(()) };
        let kept = UnchangedRows::of(rows, Access::Written, base)?;
        self.charge.set(self.bytes() + kept.bytes())?;
        self.unchanged.append(kept);
        Ok(())
    }

    /// Records that the client has read some `columns` of locked `rows`, which replace those of earlier queries.
    pub(crate) fn renew_reads(
        &mut self,
        table: Target,
        mut rows: RowKeys,
        columns: &BTreeSet<usize>,
    ) -> Result<()> {
        let Some(queried) = self.queried_values() else { return Ok(()) };
        // A row that the transaction has overwritten shows its own values, which may stem from an outdated read.
        self.collect_overwritten();
        let written = self.exempt.overwritten();

        // Only the registration shows the client that a row has moved. One that is still on the other airplane only shares
        // its id, and stays validated.
        let shows_airplane =
            columns.iter().any(|it| table.columns().get(*it) == Some(&"registration"));
        if let Some(base) = self.view.base().filter(|_| shows_airplane) {
            let unwritten = rows.clone().without(written);
            for (airplane, child) in queried.former_airplanes(&unwritten) {
                if !has_child(base, airplane, child)? {
                    rows.insert(airplane, Part::Leg(child));
                }
            }
        }

        queried.renew(table, &rows.without(written), columns);
        Ok(())
    }
}

/// Returns whether an airplane has the assignment or maintenance period that a read set calls `child`.
fn has_child(snapshot: &Snapshot, airplane: AggregateId, child: LegId) -> Result<bool> {
    let AggregateId::Airplane(registration) = airplane else { return Ok(false) };
    Ok(snapshot.assigned_rotation(registration, RotationId(child.0))?.is_some()
        || snapshot.children(airplane)?.rows().any(|row| child_part(row.key()) == child))
}
