//! A transaction block: what it has written and read, until it commits.
//!
//! ```text
//! statement ──commands──▶ draft: decided on base + own events ──events──┐
//!     ▲                                                                 ▼
//!     └──────── rows ◀─────────── view: base + own events ◀───── own events ──COMMIT──▶ commands, checks
//! ```
//!
//! A statement's commands are decided at once, so that its errors appear with it, on the projections with the
//! block's own events on top ([`draft`]); its queries see the same ([`view`]). Nothing leaves the block before
//! COMMIT: an idle block holds nothing that another session could wait for. At COMMIT ([`super::commit`]) the events
//! are decided again as commands, each aggregate at the version that the block knew, together with a check of every
//! aggregate that it read. If another session was faster, it is looked whether that matters ([`conflicts`]): if it does, the
//! block fails with 40001.
//!
//! It must never know how rows become commands, or how a commit is carried out.

mod aggregate;
mod conflicts;
mod draft;
mod memory;
mod references;
mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

use rotabase_engine::position::{Positions, Version};
use rotabase_engine::schedule::{AggregateId, Command, RotationId, Schedule};
use rotabase_queries::error::{Result, SqlError, SqlState};
use rotabase_queries::exec::{Part, ReadSet, Reads};
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::Isolation;
use rotabase_raft::{Decided, Request, WriteError};
use uuid::Uuid;

pub(crate) use aggregate::command_of;
pub(crate) use conflicts::Conflict;
pub(crate) use draft::Pending;
pub(crate) use memory::BlockMemory;
pub(crate) use references::References;

use self::draft::Draft;
use self::memory::Charge;
use self::view::View;
use crate::leg_ids::LegIdSource;
use crate::session::settings::Saved;
use crate::session::undecided::Undecided;

/// The savepoints that a block may have set.
pub(crate) const SAVEPOINTS_MAX: usize = 10_000;

/// The events that may have to be folded for a statement on the connection's own task.
const EVENTS_FOLDED_HERE: usize = 64;

/// How a block was begun, or set since.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Modes {
    /// Its isolation.
    pub(crate) isolation: Isolation,
    /// Whether it may not write.
    pub(crate) read_only: bool,
    /// Accepted, and of no effect: no block ever waits for others.
    pub(crate) deferrable: bool,
}

/// A transaction block that has not ended.
#[derive(Debug)]
pub(crate) struct Block {
    /// How it was begun.
    pub(crate) modes: Modes,
    /// The time that `now()` gives in it.
    pub(crate) started: i64,
    /// Whether no BEGIN began it: statements that were sent together.
    pub(crate) implicit: bool,
    /// Whether a statement has looked at or written data: its modes are fixed from then on.
    pub(crate) queried: bool,
    /// Where the ids of the legs that it inserts come from.
    leg_ids: LegIdSource,
    draft: Draft,
    view: View,
    /// What it has read; its isolation says how that is kept, and may be set until then.
    reads: OnceLock<Arc<Reads>>,
    savepoints: Vec<Savepoint>,
    charge: Charge,
}

#[derive(Debug)]
struct Savepoint {
    name: String,
    /// How many events there were.
    events: usize,
    before: Before,
}

/// What a session brings back when it goes back to a savepoint.
#[derive(Clone, Debug)]
pub(crate) struct Before {
    /// Its settings.
    pub(crate) settings: Saved,
    /// How many cursors it had ever opened.
    pub(crate) cursors: u64,
    /// How often the transaction had changed roles and views.
    pub(crate) definitions: usize,
}

/// What is to be stored when a block commits, and what it rests on.
#[derive(Debug)]
pub(crate) struct Finished {
    /// Its events in order.
    pub(crate) events: Vec<Pending>,
    /// The versions of their aggregates without the block.
    pub(crate) bases: BTreeMap<AggregateId, Version>,
    /// Rotations that have to exist and that it has not written to.
    pub(crate) required: Vec<RotationId>,
    /// Aggregates that have to have the version that it knew.
    pub(crate) pinned: BTreeSet<AggregateId>,
    /// Changes that it takes back.
    pub(crate) undone: Vec<Uuid>,
    /// What it has read.
    pub(crate) reads: ReadSet,
    /// Where the first state stood that it has read.
    pub(crate) first: Positions,
    /// The last state that it has seen.
    pub(crate) base: Snapshot,
    /// Where the ids of the legs that it inserts come from.
    pub(crate) leg_ids: LegIdSource,
    /// Whether it is SERIALIZABLE.
    pub(crate) serializable: bool,
    /// Whether rotations that it gives to airplanes may come beside those that others have given them meanwhile. Only where
    /// it is known what it has read: who has read an airplane without a rotation wants it to have that one.
    pub(crate) adds_rotations: bool,
}

impl Block {
    /// A block that has just begun.
    pub(crate) fn new(started: i64, modes: Modes, implicit: bool, memory: BlockMemory) -> Self {
        Self {
            modes,
            started,
            implicit,
            queried: false,
            leg_ids: LegIdSource::Generated,
            draft: Draft::default(),
            view: View::default(),
            reads: OnceLock::new(),
            savepoints: Vec::new(),
            charge: Charge::new(memory),
        }
    }

    /// Where its statements note what they read; none where that is of no consequence: in a block that cannot
    /// write, and among statements that were sent before any of them was answered, unless they are SERIALIZABLE.
    pub(crate) fn reads(&self) -> Option<Arc<Reads>> {
        let cannot_write = self.modes.read_only && !self.has_written();
        if cannot_write || (self.implicit && !self.is_serializable()) {
            return None;
        }
        Some(Arc::clone(self.checked_reads()))
    }

    /// The reads that COMMIT checks. Locked rows belong here in every kind of transaction, because a lock can be lost.
    pub(crate) fn checked_reads(&self) -> &Arc<Reads> {
        let serializable = self.is_serializable();
        let reads = || if serializable { Reads::of_conditions() } else { Reads::default() };
        self.reads.get_or_init(|| Arc::new(reads()))
    }

    /// The reads of a SERIALIZABLE transaction; none at other levels.
    pub(crate) fn serializable_reads(&self) -> Option<Arc<Reads>> {
        self.reads().filter(|_| self.is_serializable())
    }

    /// The references that its events from the `first` one on add and remove.
    pub(crate) fn references_since(&self, first: usize) -> References {
        references::references_of(self.draft.events().get(first..).unwrap_or_default())
    }

    /// Whether `ROLLBACK TO` can recover it from an error.
    pub(crate) fn has_savepoints(&self) -> bool {
        !self.savepoints.is_empty()
    }

    fn is_serializable(&self) -> bool {
        self.modes.isolation == Isolation::Serializable
    }

    /// Whether it has something to store.
    pub(crate) fn has_written(&self) -> bool {
        !self.draft.events().is_empty()
    }

    /// How many events it wants to have stored.
    pub(crate) fn events(&self) -> usize {
        self.draft.events().len()
    }

    /// Notes that the events behind so many take changes back.
    pub(crate) fn note_undone(&mut self, events: usize, changes: &[Uuid]) {
        self.draft.note_undone(events, changes);
    }

    /// Records where the ids of the legs that the next statement inserts come from.
    pub(crate) fn note_leg_ids(&mut self, source: LegIdSource) {
        self.leg_ids = self.leg_ids.max(source);
    }

    /// The changes that it takes back.
    pub(crate) fn undone(&self) -> Vec<Uuid> {
        self.draft.undone().collect()
    }

    /// Whether a statement has looked at the schedule.
    pub(crate) fn has_view(&self) -> bool {
        self.view.base().is_some()
    }

    /// Whether all its statements see one state of the schedule.
    pub(crate) fn is_fixed(&self) -> bool {
        matches!(self.modes.isolation, Isolation::RepeatableRead | Isolation::Serializable)
    }

    /// Goes on to the newest state, if it may.
    pub(crate) fn advance(&mut self, newest: &Snapshot) -> Result<()> {
        let fixed = self.is_fixed();
        for (id, before) in self.view.advance(newest, fixed, &mut self.draft)? {
            self.clamp(&id, before);
        }
        Ok(())
    }

    /// Begins with a state that is not the newest; `first` is a place of the feed up to where it has everything.
    pub(crate) fn begin_at(&mut self, base: Snapshot, first: Positions) {
        self.view.begin(base, first);
    }

    /// What was read of an aggregate with the block's own events counts as read before them.
    fn clamp(&self, id: &AggregateId, version: Version) {
        if let Some(reads) = self.reads.get() {
            reads.clamp(id, version);
        }
    }

    /// What its next statement sees.
    pub(crate) fn snapshot(&mut self, now: i64) -> Result<Snapshot> {
        let (written, charge) = (self.draft.bytes(), &mut self.charge);
        self.view.snapshot(&self.draft, now, &mut |bytes| charge.set(written + bytes))
    }

    /// Whether its next statement's view is much work.
    pub(crate) fn is_far_behind(&self) -> bool {
        self.view.behind(&self.draft) > EVENTS_FOLDED_HERE
    }

    /// Decides the commands of a statement, all or none, and keeps what they emit.
    pub(crate) fn decide(&mut self, requests: &[Request<Schedule>]) -> Result<Decided, Undecided> {
        let base = self.view.base().cloned();
        let base = base.ok_or_else(|| SqlError::internal("a block decides on what it has seen"))?;
        let mark = self.draft.events().len();
        let decided = self.draft.decide(requests, &base);
        if let Err(Undecided::Write(WriteError::Refused { request, .. })) = &decided {
            self.note_refused(&requests[*request].id, &base)?;
        }
        let decided = decided?;
        self.note_time_zones(requests, &base)?;
        if let Err(error) = self.charge.set(self.draft.bytes() + self.view.bytes()) {
            self.truncate(mark);
            return Err(error.into());
        }
        Ok(decided)
    }

    /// The UTC offsets of a leg may be derived from the time zones of its airports, which SERIALIZABLE counts as a read.
    fn note_time_zones(&self, requests: &[Request<Schedule>], base: &Snapshot) -> Result<()> {
        let Some(reads) = self.serializable_reads() else { return Ok(()) };
        let mut airports = BTreeSet::new();
        for command in requests.iter().filter_map(|request| request.command.as_ref()) {
            if let Command::AddLeg(leg)
            | Command::ScheduleOpenLeg(leg)
            | Command::RescheduleLeg { leg, .. }
            | Command::RescheduleOpenLeg { leg, .. } = command
            {
                airports.extend([leg.designator.departure_airport, leg.arrival_airport]);
            }
        }
        for id in airports.into_iter().map(AggregateId::Airport) {
            reads.note([(id, base.version(&id)?, Part::TimeZone)]);
        }
        Ok(())
    }

    /// A refusal says what an aggregate is, and the statement may go on without it.
    fn note_refused(&self, id: &AggregateId, base: &Snapshot) -> Result<()> {
        if let Some(reads) = self.reads().filter(|_| !matches!(id, AggregateId::Flight(_))) {
            reads.note([(*id, base.version(id)?, Part::Itself)]);
        }
        Ok(())
    }

    /// Sets a savepoint.
    pub(crate) fn savepoint(&mut self, name: String, before: Before) -> Result<()> {
        if self.savepoints.len() >= SAVEPOINTS_MAX {
            let message = format!("a transaction block has at most {SAVEPOINTS_MAX} savepoints");
            return Err(SqlError::new(SqlState::PROGRAM_LIMIT_EXCEEDED, message)
                .with_hint("Release savepoints that are not needed any more."));
        }
        self.savepoints.push(Savepoint { name, events: self.draft.events().len(), before });
        Ok(())
    }

    /// Forgets a savepoint and those after it; whether it was there.
    pub(crate) fn release(&mut self, name: &str) -> bool {
        let found = self.savepoints.iter().rposition(|it| it.name == name);
        found.map(|at| self.savepoints.truncate(at)).is_some()
    }

    /// Forgets what was written since a savepoint; what the session was before it, if it was there.
    pub(crate) fn roll_back_to(&mut self, name: &str) -> Option<Before> {
        let at = self.savepoints.iter().rposition(|it| it.name == name)?;
        self.savepoints.truncate(at + 1);
        let (events, before) = (self.savepoints[at].events, self.savepoints[at].before.clone());
        self.truncate(events);
        Some(before)
    }

    fn truncate(&mut self, events: usize) {
        if events == self.draft.events().len() {
            return;
        }
        for (id, base) in self.draft.truncate(events) {
            self.clamp(&id, base);
        }
        self.view.forget_events();
        // It has become less.
        let _ = self.charge.set(self.draft.bytes());
    }

    /// What is to be stored; none if it has written nothing.
    pub(crate) fn finish(self) -> Option<Finished> {
        if self.draft.events().is_empty() {
            return None;
        }
        let serializable = self.is_serializable();
        let adds_rotations = !self.implicit;
        let (first, base) = (self.view.first(), self.view.base().cloned());
        let draft::ToStore { events, bases, required, pinned, undone } = self.draft.finish();
        for (id, version) in &bases {
            if let Some(reads) = self.reads.get() {
                reads.clamp(id, *version);
            }
        }
        let reads = self.reads.get().map(|reads| reads.get()).unwrap_or_default();
        let base = base.unwrap_or_else(Snapshot::empty);
        Some(Finished {
            events,
            bases,
            required,
            pinned,
            undone,
            reads,
            first,
            base,
            leg_ids: self.leg_ids,
            serializable,
            adds_rotations,
        })
    }
}

#[cfg(test)]
mod tests;
