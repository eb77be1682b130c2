//! Selects the reads that COMMIT validates.
//!
//! Below SERIALIZABLE, the reads of queries are recorded apart from those of statements that write or lock. Only the
//! client has seen their results, so it can replace them by locking the rows, or turn off `rotabase.validate_reads`.
//! A query's read of a row that the transaction writes is validated in any case, which prevents lost updates.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use rotabase_engine::domain::Domain as _;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{AggregateId, LegId, Schedule};
use rotabase_queries::error::Result;
use rotabase_queries::exec::{Cancel, Conflict, Footprint, Part, ReadSet, Reads, RowKeys};
use rotabase_queries::projection::{Snapshot, child_part};
use rotabase_raft::{Decided, Request, offload};
use uuid::Uuid;

use super::references::references_of;
use super::{OpenTransaction, PendingEvent};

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

    /// Returns the reads that a transaction with these events validates while `rotabase.validate_reads` is off.
    pub(crate) fn essential(&self, events: &[PendingEvent]) -> ReadSet {
        let mut reads = self.checked.get();
        self.queried.add_rows_to(&mut reads, RowKeys::of_events(events));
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
    /// Returns whether statements record their reads. They do not in a read-only transaction, in a scenario, during an
    /// inspection, and in an implicit transaction below SERIALIZABLE, whose statements were sent before the client saw
    /// any result.
    fn records_reads(&self) -> bool {
        let may_write = !self.stays_read_only() || self.has_written();
        may_write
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
        self.reads().filter(|_| self.is_serializable())
    }

    /// Records locked rows with the versions at which they were read. COMMIT checks them in every kind of transaction,
    /// because a lock can be lost. The rows `returned` to the client replace those of earlier queries.
    pub(crate) fn note_locked(&self, rows: Vec<(AggregateId, Version, Part)>, returned: &RowKeys) {
        let reads = self.recorded_reads();
        reads.queried.forget(returned);
        reads.checked.note(rows);
    }

    /// Finds a row that has changed since a query returned it, and that one of `requests` sets to its current values.
    /// Two clients that increment the same value cause this. The command emits no event, so no other check sees it.
    pub(super) fn find_lost_update(
        &self,
        requests: &[Request<Schedule>],
        decided: &Decided,
        base: &Snapshot,
    ) -> Result<Option<Conflict>> {
        let mut unchanged = RowKeys::default();
        let commands = requests.iter().filter_map(|it| Some((it.id, it.command.as_ref()?)));
        for ((id, command), _) in commands.zip(&decided.emitted).filter(|(_, events)| **events == 0)
        {
            match (command.child_key(), Schedule::changed_part(command)) {
                (Some(key), _) => unchanged.insert(id, Part::Leg(child_part(key))),
                (None, Some(0)) => unchanged.insert(id, Part::Itself),
                (None, Some(leg)) => unchanged.insert(id, Part::Leg(LegId(Uuid::from_u128(leg)))),
                (None, None) => {}
            }
        }
        let Some(recorded) = self.reads.get().filter(|_| !unchanged.is_empty()) else {
            return Ok(None);
        };
        let mut reads = ReadSet::default();
        recorded.queried.add_rows_to(&mut reads, unchanged);
        let footprint = Footprint {
            events: &[],
            bases: &BTreeMap::new(),
            pinned: &BTreeSet::new(),
            references: references_of(&[]),
            reads: &reads,
            first: &self.view.first(),
            base,
            serializable: false,
            adds_rotations: false,
        };
        let check = || footprint.conflict(base, &Cancel::default());
        // A coarse read is compared with the log.
        if reads.has_ranges() { offload::run(check) } else { check() }
    }
}
