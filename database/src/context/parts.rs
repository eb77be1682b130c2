//! State shared by the parts of a running write statement: their snapshot, their open write, and any pending
//! recomputation.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_engine::schedule::{AggregateId, LegId, Schedule};
use rotabase_queries::exec::Reads;
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::projection::{LegIdChanges, Snapshot};
use rotabase_queries::tables::Target;
use rotabase_queries::types::Datum;
use rotabase_raft::{Request, Row, Subject, Write};

use crate::node::leg_ids::LegIdSource;

/// The shared state of the running statement's parts. Each data-modifying `WITH` query is a part; a simple statement
/// has one.
#[derive(Debug, Default)]
pub(crate) struct StatementParts {
    /// The write that collects the parts' commands, if it is committed only after the last part.
    write: Option<OpenWrite>,
    /// The snapshot that all parts read, if there are several.
    snapshot: Option<Snapshot>,
    /// The table and key of each row that a part has changed.
    changed: BTreeSet<(&'static str, String)>,
    /// The tables from which a part has deleted rows.
    deleted_from: BTreeSet<Target>,
    /// The tables that a part has written to in any way.
    written_to: BTreeSet<Target>,
    late: Option<Recomputation>,
    /// The commands that have yet to go to the open write, while the statement is being drafted.
    pub(crate) drafted: Option<DraftedCommands>,
    /// The rows that the statement has written, if it has to lock them.
    pub(crate) to_lock: Option<RowsToLock>,
    /// The values that `RETURNING` and the query of a `WITH` have read in the statement's latest run. Only that run returns them.
    pub(crate) queried: Option<Arc<Reads>>,
}

/// The commands that a statement has decided on its snapshot alone.
#[derive(Debug, Default)]
pub(crate) struct DraftedCommands {
    /// The accepted commands of each submission, in order.
    pub(crate) accepted: Vec<(Vec<Request<Schedule>>, LegIdSource)>,
    /// The commands of the last submission that was refused.
    pub(crate) refused: Option<(Vec<Request<Schedule>>, LegIdSource)>,
}

/// The rows that one run of a statement writes in a transaction.
#[derive(Debug, Default)]
pub(crate) struct RowsToLock {
    pub(crate) rows: Vec<Row<Schedule>>,
    /// The aggregates of the run's commands, including those that only gain a row.
    pub(crate) aggregates: BTreeSet<AggregateId>,
    /// The transaction's snapshot at the run's first write, without its own events.
    pub(crate) base: Option<Snapshot>,
    /// The legs that it inserts because their ids were free. Another aggregate can gain one of those ids.
    pub(crate) new_legs: Vec<LegId>,
    /// Whether its current part inserts keys only if they are free.
    pub(crate) upserts: bool,
    /// The number of the transaction's events before that part.
    pub(crate) part_start: usize,
    /// Whether `ON CONFLICT` has skipped one of its rows.
    pub(crate) has_skipped_keys: bool,
}

/// A request to recompute a statement that lost a race with a concurrent write.
#[derive(Debug)]
pub(crate) struct Recomputation {
    /// The aggregates and rows that the statement changes.
    pub(crate) subjects: Vec<Subject<Schedule>>,
    /// The statement's parameter values.
    pub(crate) parameters: Arc<[Datum]>,
}

/// An uncommitted write that collects the commands of a statement's parts.
#[derive(Debug)]
pub(crate) struct OpenWrite {
    pub(crate) write: Write<Schedule>,
    /// The commands decided so far, unless the write is a bulk write.
    pub(crate) decided: Vec<Request<Schedule>>,
    pub(crate) has_commands: bool,
    /// Where the ids of the legs that it inserts come from.
    pub(crate) leg_ids: LegIdSource,
    pub(crate) is_bulk: bool,
    /// The leg ids that a bulk write adds and removes, unless the server generated them.
    pub(crate) bulk_leg_ids: LegIdChanges,
    /// Whether the statement's aggregates were reserved before it read them, so that its reads of them are current.
    pub(crate) holds: bool,
    /// The write's part of the node's memory for statements.
    pub(crate) memory: PoolShare,
}

impl OpenWrite {
    pub(crate) fn new(
        write: Write<Schedule>,
        holds: bool,
        is_bulk: bool,
        memory: PoolShare,
    ) -> Self {
        let (decided, leg_ids, bulk_leg_ids) = Default::default();
        Self { write, decided, has_commands: false, leg_ids, is_bulk, bulk_leg_ids, holds, memory }
    }
}

impl StatementParts {
    /// Gives the open write a note, unless the client has set one. The write must have no commands yet.
    pub(crate) fn set_default_note(&mut self, note: String) {
        if let Some(open) = &mut self.write {
            open.write.set_default_note(note);
        }
    }

    /// Returns the snapshot shared by all parts, or `None` if the statement has only one part.
    pub(crate) fn snapshot(&self) -> Option<&Snapshot> {
        self.snapshot.as_ref()
    }

    /// Starts a multi-part statement whose parts all read `snapshot`.
    pub(crate) fn begin(&mut self, snapshot: Snapshot) {
        self.snapshot = Some(snapshot);
    }

    /// Ends a multi-part statement.
    pub(crate) fn end(&mut self) {
        self.snapshot = None;
        self.changed.clear();
        self.deleted_from.clear();
        self.written_to.clear();
    }

    /// Records, for later parts, that a part updates or deletes a row.
    pub(crate) fn note_changed(&mut self, row: impl FnOnce() -> (&'static str, String)) {
        if self.snapshot.is_some() {
            self.changed.insert(row());
        }
    }

    /// Returns whether a part has updated or deleted a row.
    pub(crate) fn has_changed(&self, row: impl FnOnce() -> (&'static str, String)) -> bool {
        !self.changed.is_empty() && self.changed.contains(&row())
    }

    /// Records, for later parts, that a part has written rows of `table`.
    pub(crate) fn note_written_to(&mut self, table: Target, deletes: bool) {
        if self.snapshot.is_some() {
            self.written_to.insert(table);
            self.deleted_from.extend(deletes.then_some(table));
        }
    }

    /// Returns whether an earlier part has written rows of `table`.
    pub(crate) fn has_written_to(&self, table: Target) -> bool {
        self.written_to.contains(&table)
    }

    /// Returns whether an earlier part has deleted rows of `table`.
    pub(crate) fn has_deleted_from(&self, table: Target) -> bool {
        self.deleted_from.contains(&table)
    }

    /// Directs the commands of all parts into `write`.
    pub(crate) fn open(&mut self, write: OpenWrite) {
        self.write = Some(write);
    }

    /// Removes and returns the open write.
    pub(crate) fn close(&mut self) -> Option<OpenWrite> {
        self.write.take()
    }

    /// Returns whether there is an open write.
    pub(crate) fn are_open(&self) -> bool {
        self.write.is_some()
    }

    /// Returns whether the open write has reserved the statement's aggregates, so that its reads of them are current.
    pub(crate) fn hold(&self) -> Option<bool> {
        self.write.as_ref().map(|open| open.holds)
    }

    /// Records that the statement must be recomputed.
    pub(crate) fn note_recomputation(&mut self, late: Recomputation) {
        self.late = Some(late);
    }

    /// Takes the pending request for recomputation, if there is one.
    pub(crate) fn take_recomputation(&mut self) -> Option<Recomputation> {
        self.late.take()
    }
}
