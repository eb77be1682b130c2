//! What the parts of one statement that changes data have in common while it runs: what they read, the write that they
//! are decided into, and what the statement was too late for.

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

/// The parts of the running statement; one that is not divided is a part by itself.
#[derive(Debug, Default)]
pub(crate) struct StatementParts {
    /// The write that they are decided into, if it is committed with the last of them.
    write: Option<OpenWrite>,
    /// What all of them read, if there are several.
    snapshot: Option<Snapshot>,
    /// The rows that these have changed: table and key.
    changed: BTreeSet<(&'static str, String)>,
    late: Option<Late>,
}

/// What a statement was too late for, so that it has to be computed again.
#[derive(Debug)]
pub(crate) struct Late {
    /// What it was about.
    pub(crate) subjects: Vec<Subject<Schedule>>,
    /// Its parameters.
    pub(crate) parameters: Arc<[Datum]>,
}

/// A write that the parts of a statement are decided into.
#[derive(Debug)]
pub(crate) struct OpenWrite {
    pub(super) write: Write<Schedule>,
    /// What it has decided.
    pub(super) decided: Vec<Request<Schedule>>,
    /// Where the ids of the legs that it inserts come from.
    pub(super) leg_ids: LegIdSource,
    /// Whether what it is about is held, and was read since.
    holds: bool,
}

impl OpenWrite {
    /// A write that holds nothing yet.
    pub(super) fn new(write: Write<Schedule>) -> Self {
        Self { holds: false, ..Self::holding(write.nowait(true)) }
    }

    /// A write that holds what the statement is about; what it reads from now on is the newest.
    pub(super) fn holding(write: Write<Schedule>) -> Self {
        Self { write, decided: Vec::new(), leg_ids: LegIdSource::Generated, holds: true }
    }
}

impl StatementParts {
    /// What all parts read; none where each reads for itself.
    pub(crate) fn snapshot(&self) -> Option<&Snapshot> {
        self.snapshot.as_ref()
    }

    /// Has all parts from now on read one state.
    pub(super) fn begin(&mut self, snapshot: Snapshot) {
        self.snapshot = Some(snapshot);
    }

    /// The last part has ended.
    pub(super) fn end(&mut self) {
        self.snapshot = None;
        self.changed.clear();
    }

    /// Whether an earlier part of the same statement has changed a row: then this one does not, as in PostgreSQL.
    pub(super) fn is_changed_already(
        &mut self,
        row: impl FnOnce() -> (&'static str, String),
    ) -> bool {
        self.snapshot.is_some() && !self.changed.insert(row())
    }

    /// Has the parts decided into a write.
    pub(super) fn open(&mut self, write: OpenWrite) {
        self.write = Some(write);
    }

    /// Takes that write out.
    pub(super) fn close(&mut self) -> Option<OpenWrite> {
        self.write.take()
    }

    /// Whether the parts are decided into one write.
    pub(crate) fn are_open(&self) -> bool {
        self.write.is_some()
    }

    /// Whether nobody else changes what the statement is about, so that it has read the newest.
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

    /// Notes that the statement has to be computed again.
    pub(super) fn note_late(&mut self, late: Late) {
        self.late = Some(late);
    }

    /// What the statement was too late for, if it was.
    pub(crate) fn take_late(&mut self) -> Option<Late> {
        self.late.take()
    }

    /// Decides commands on top of what the open write has decided.
    ///
    /// A refusal ends a write, but an INSERT may go on without the rows that are there already: then all that was decided
    /// before is decided again in a new one.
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
            // What the ended write has held is let go in a moment.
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
