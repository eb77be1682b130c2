//! State shared by the parts of a running write statement: their snapshot, their open write, and any pending
//! recomputation.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use rotabase_engine::entry::Metadata;
use rotabase_engine::schedule::{Command, LegId, Refusal, Schedule};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::types::Datum;
use rotabase_raft::{Decided, Node, Request, Subject, Write, WriteError};
use rustc_hash::FxHashMap;

use crate::leg_ids::LegIdSource;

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
    pub(super) write: Write<Schedule>,
    /// The commands decided so far.
    pub(super) decided: Vec<Request<Schedule>>,
    /// Where the ids of the legs that it inserts come from.
    pub(super) leg_ids: LegIdSource,
    /// Whether the statement's aggregates were reserved before it read them.
    holds: bool,
}

impl OpenWrite {
    /// Wraps a write that has no reservations yet.
    pub(super) fn new(write: Write<Schedule>) -> Self {
        Self { holds: false, ..Self::holding(write.nowait(true)) }
    }

    /// Wraps a write that has reserved the statement's aggregates, so that later reads of them are current.
    pub(super) fn holding(write: Write<Schedule>) -> Self {
        Self { write, decided: Vec::new(), leg_ids: LegIdSource::Generated, holds: true }
    }
}

impl StatementParts {
    /// Returns the snapshot shared by all parts, or `None` if the statement has only one part.
    pub(crate) fn snapshot(&self) -> Option<&Snapshot> {
        self.snapshot.as_ref()
    }

    /// Starts a multi-part statement whose parts all read `snapshot`.
    pub(super) fn begin(&mut self, snapshot: Snapshot) {
        self.snapshot = Some(snapshot);
    }

    /// Ends a multi-part statement.
    pub(super) fn end(&mut self) {
        self.snapshot = None;
        self.changed.clear();
    }

    /// Records a changed row and returns whether an earlier part has already changed it. As in PostgreSQL, the later
    /// part then skips the row.
    pub(super) fn is_changed_already(
        &mut self,
        row: impl FnOnce() -> (&'static str, String),
    ) -> bool {
        self.snapshot.is_some() && !self.changed.insert(row())
    }

    /// Directs the commands of all parts into `write`.
    pub(super) fn open(&mut self, write: OpenWrite) {
        self.write = Some(write);
    }

    /// Removes and returns the open write.
    pub(super) fn close(&mut self) -> Option<OpenWrite> {
        self.write.take()
    }

    /// Returns whether there is an open write.
    pub(crate) fn are_open(&self) -> bool {
        self.write.is_some()
    }

    /// Returns whether the statement's aggregates are reserved, so that its reads of them are current.
    pub(super) fn hold(&self) -> bool {
        self.write.as_ref().is_some_and(|open| open.holds)
    }

    /// Records where the ids of the legs that the next part inserts come from.
    pub(super) fn note_leg_ids(&mut self, source: LegIdSource) {
        if let Some(open) = &mut self.write {
            open.leg_ids = open.leg_ids.max(source);
        }
    }

    /// Returns the legs that earlier parts have inserted (true) or deleted (false). No snapshot shows these changes yet.
    pub(super) fn decided_legs(&self) -> FxHashMap<LegId, bool> {
        let decided = self.write.iter().flat_map(|open| &open.decided);
        let presence = |request: &Request<Schedule>| match request.command.as_ref()? {
            Command::AddLeg(leg) | Command::ScheduleOpenLeg(leg) => Some((leg.id, true)),
            Command::RemoveLeg { id, .. } | Command::CancelOpenLeg { id, .. } => Some((*id, false)),
            _ => None,
        };
        decided.filter_map(presence).collect()
    }

    /// Records that the statement must be recomputed.
    pub(super) fn note_recomputation(&mut self, late: Recomputation) {
        self.late = Some(late);
    }

    /// Takes the pending request for recomputation, if there is one.
    pub(crate) fn take_recomputation(&mut self) -> Option<Recomputation> {
        self.late.take()
    }

    /// Decides commands on top of those already in the open write.
    ///
    /// A refusal aborts a write, but ON CONFLICT DO NOTHING must continue after a duplicate key. In that case the
    /// earlier commands are decided again in a new write.
    pub(super) async fn decide(
        &mut self,
        requests: Vec<Request<Schedule>>,
        node: &Node<Schedule>,
        metadata: Metadata,
        deadline: Duration,
    ) -> Result<Decided, WriteError<Schedule>> {
        let Some(mut open) = self.write.take() else { return Err(WriteError::Conflict) };
        let result = open.write.decide(requests.clone(), deadline).await;
        if result.is_ok() {
            open.decided.extend(requests);
        } else if matches!(
            result,
            Err(WriteError::Refused {
                refusal: Refusal::AlreadyExists(_) | Refusal::LegExists(_),
                ..
            })
        ) {
            let (decided, leg_ids) = (std::mem::take(&mut open.decided), open.leg_ids);
            // Dropping the aborted write releases its reservations shortly afterwards.
            drop(open);
            let mut write = node.begin(metadata);
            if !decided.is_empty() {
                let again = write.decide(decided.clone(), deadline).await;
                again.map_err(|_| WriteError::Conflict)?;
            }
            open = OpenWrite { decided, leg_ids, ..OpenWrite::new(write) };
        }
        self.write = Some(open);
        result
    }
}
