//! Selects the reads that COMMIT validates.
//!
//! Below SERIALIZABLE, the reads of queries are recorded apart from those of statements that write or lock. Only the
//! client has seen their results, so it can replace them by locking the rows, or turn off `rotabase.validate_reads`.
//! A query's read of a row that the transaction writes is validated in any case, which prevents lost updates.
//!
//! `rotabase.validate_reads` defaults to `on`, because programs may rely on it against write skew.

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
#[derive(Clone, Debug, Default)]
pub(crate) struct RecordedReads {
    /// The reads of statements that write or lock, and all reads under SERIALIZABLE.
    checked: Arc<Reads>,
    /// The reads of other queries.
    queried: Arc<Reads>,
}

impl RecordedReads {
    /// Returns all reads.
    pub(super) fn all(&self) -> ReadSet {
        let mut reads = self.checked.get();
        self.queried.add_to(&mut reads);
        reads
    }

    /// Returns the reads that a transaction with these `written` rows validates while `rotabase.validate_reads` is off.
    pub(crate) fn essential(&self, written: RowKeys) -> ReadSet {
        let mut reads = self.checked.get();
        self.queried.add_rows_to(&mut reads, written);
        reads
    }

    /// Returns only the reads of the `written` rows.
    pub(super) fn of_rows(&self, written: RowKeys) -> ReadSet {
        let mut reads = ReadSet::default();
        self.queried.add_rows_to(&mut reads, written.clone());
        self.checked.add_rows_to(&mut reads, written);
        reads
    }

    /// Lowers the recorded read versions of an aggregate to `version`. A read that included the transaction's own
    /// events counts as a read of the base version.
    pub(super) fn clamp(&self, id: &AggregateId, version: Version) {
        self.checked.clamp(id, version);
        self.queried.clamp(id, version);
    }
}

impl OpenTransaction {
    /// Returns whether statements record their reads. They do not in a read-only or locking transaction, in a scenario,
    /// during an inspection, and in an implicit transaction below SERIALIZABLE, whose statements were sent before the client
    /// saw any result.
    fn records_reads(&self) -> bool {
        let may_write = !self.stays_read_only() || self.has_written();
        may_write
            && !self.is_locking()
            && !self.in_scenario()
            && self.inspected.is_none()
            && (!self.implicit || self.is_serializable())
    }

    pub(super) fn recorded_reads(&self) -> &RecordedReads {
        self.reads.get_or_init(|| {
            let checked =
                if self.is_serializable() { Reads::of_conditions() } else { Reads::default() };
            RecordedReads { checked: Arc::new(checked), queried: Arc::default() }
        })
    }

    /// Returns the set in which statements that write record their reads, if they do.
    pub(crate) fn reads(&self) -> Option<Arc<Reads>> {
        self.records_reads().then(|| Arc::clone(&self.recorded_reads().checked))
    }

    /// Like [`Self::reads`], for a query that neither writes nor locks.
    pub(crate) fn query_reads(&self) -> Option<Arc<Reads>> {
        if self.is_serializable() {
            return self.reads();
        }
        self.records_reads().then(|| Arc::clone(&self.recorded_reads().queried))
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
        &self,
        table: Target,
        mut rows: RowKeys,
        columns: &BTreeSet<usize>,
    ) -> Result<()> {
        let queried = &self.recorded_reads().queried;
        // A row that the transaction has written shows its own values, which may stem from an outdated read.
        let written = self.unchanged.written_beside(self.draft.events());

        // Only the registration shows the client that a row has moved. One that is still on the other airplane only shares
        // its id, and stays validated.
        let shows_airplane =
            columns.iter().any(|it| table.columns().get(*it) == Some(&"registration"));
        if let Some(base) = self.view.base().filter(|_| shows_airplane) {
            let unwritten = rows.clone().without(&written);
            for (airplane, child) in queried.former_airplanes(&unwritten) {
                if !has_child(base, airplane, child)? {
                    rows.insert(airplane, Part::Leg(child));
                }
            }
        }

        queried.renew(table, &rows.without(&written), columns);
        Ok(())
    }
}

/// Returns whether an airplane has the assignment or maintenance period that a read set calls `child`.
fn has_child(snapshot: &Snapshot, airplane: AggregateId, child: LegId) -> Result<bool> {
    let AggregateId::Airplane(registration) = airplane else { return Ok(false) };
    Ok(snapshot.assigned_rotation(registration, RotationId(child.0))?.is_some()
        || snapshot.children(airplane)?.rows().any(|row| child_part(row.key()) == child))
}
