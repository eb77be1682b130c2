//! State shared by the parts of a running write statement: their snapshot, their open write, and any pending
//! recomputation.

use std::collections::BTreeSet;
use std::sync::Arc;

use rotabase_engine::schedule::{Command, LegId, Schedule};
use rotabase_queries::memory_pool::PoolShare;
use rotabase_queries::projection::{LegIdChanges, Snapshot};
use rotabase_queries::types::Datum;
use rotabase_raft::{Request, Subject, Write};
use rustc_hash::FxHashMap;

use crate::state::node::leg_ids::LegIdSource;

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
    deleted_from: BTreeSet<&'static str>,
    late: Option<Recomputation>,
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
    }

    /// Records a changed row and returns whether an earlier part has already changed it. As in PostgreSQL, the later
    /// part then skips the row.
    pub(crate) fn is_changed_already(
        &mut self,
        row: impl FnOnce() -> (&'static str, String),
    ) -> bool {
        self.snapshot.is_some() && !self.changed.insert(row())
    }

    /// Records, for later parts, that a part has deleted rows of `table`.
    pub(crate) fn note_deleted_from(&mut self, table: &'static str) {
        if self.snapshot.is_some() {
            self.deleted_from.insert(table);
        }
    }

    /// Returns whether an earlier part has deleted rows of `table`.
    pub(crate) fn has_deleted_from(&self, table: &str) -> bool {
        self.deleted_from.contains(table)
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

    /// Returns whether the statement's aggregates are reserved, so that its reads of them are current.
    pub(crate) fn hold(&self) -> bool {
        self.write.as_ref().is_some_and(|open| open.holds)
    }

    /// Returns the commands in the open write.
    pub(crate) fn decided(&self) -> &[Request<Schedule>] {
        self.write.as_ref().map_or(&[], |open| &open.decided)
    }

    /// Returns the legs that earlier parts have inserted (true) or deleted (false). No snapshot shows these changes yet.
    pub(crate) fn decided_legs(&self) -> FxHashMap<LegId, bool> {
        let presence = |request: &Request<Schedule>| match request.command.as_ref()? {
            Command::AddLeg(leg) | Command::ScheduleOpenLeg(leg) => Some((leg.id, true)),
            Command::RemoveLeg { id, .. } | Command::CancelOpenLeg { id, .. } => Some((*id, false)),
            _ => None,
        };
        self.decided().iter().filter_map(presence).collect()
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
