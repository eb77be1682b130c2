//! The uncommitted writes and recorded reads of an open transaction.
//!
//! ```text
//! statement ──commands──▶ draft: decided on base + own events ──events──┐
//!     ▲                                                                 ▼
//!     └──────── rows ◀─────────── view: base + own events ◀───── own events ──COMMIT──▶ commands, checks
//! ```
//!
//! The *base* is the snapshot of the projections that the transaction reads. Each statement's commands are decided
//! immediately against the base plus the transaction's own events ([`draft`]), so the statement itself reports any
//! refusal. Queries see the same state ([`view`]). No event reaches a shard before COMMIT, so an idle transaction
//! blocks other sessions only through its row locks and advisory locks.
//!
//! At COMMIT ([`crate::transaction::commit`]) the events are decided again as commands, which expect either their aggregate's
//! version or the legs that they change. Each aggregate that was only read gets a version check. If a version has changed,
//! [`Footprint::conflict`] determines whether the transaction must fail with 40001.

mod advance;
mod aggregate;
mod draft;
mod insertions;
mod inspection;
mod lost_updates;
mod memory;
#[cfg(test)]
mod model_tests;
mod partial;
mod reads;
mod rebase;
mod references;
mod savepoints;
mod scenario;
#[cfg(test)]
mod tests;
mod unchanged_rows;
mod view;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, OnceLock};

pub(crate) use aggregate::command_of;
pub(crate) use draft::PendingEvent;
pub(crate) use insertions::{UpsertedEvents, of_stored_rows};
pub use inspection::{Side, WrittenRows};
pub(crate) use partial::PartialAggregate;
pub(crate) use references::References;
use rotabase_engine::position::{Positions, Version};
use rotabase_engine::schedule::{AggregateId, Command, Event, Leg, LegId, RotationId, Schedule};
use rotabase_queries::error::{Result, SqlError};
use rotabase_queries::exec::{Footprint, Part, ReadSet};
use rotabase_queries::memory_pool::MemoryPool;
use rotabase_queries::projection::Snapshot;
use rotabase_queries::sql::Isolation;
use rotabase_queries::tables::Target;
use rotabase_raft::{Decided, Request, WriteError, offload};
use rotabase_ssim::Reasons;
pub(crate) use savepoints::SavepointState;
pub(crate) use scenario::{ReportedConflicts, Scope, merge_effects, merge_note};
use uuid::Uuid;

use self::aggregate::BareRevisions;
use self::draft::{Basis, Draft};
use self::lost_updates::ExemptWrites;
use self::memory::MemoryCharge;
use self::reads::RecordedReads;
use self::savepoints::Savepoint;
use self::unchanged_rows::UnchangedRows;
use self::view::View;
use crate::context::submit_error::SubmitError;
use crate::node::leg_ids::LegIdSource;

/// The maximum number of events that are applied to the view on a runtime worker.
const EVENTS_FOLDED_INLINE_MAX: usize = 64;

/// The modes of a transaction, from BEGIN or SET TRANSACTION.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) struct Modes {
    pub(crate) isolation: Isolation,
    pub(crate) read_only: bool,
    /// Only shown. A read-only transaction never has a serialization failure, which is all that DEFERRABLE promises.
    pub(crate) deferrable: bool,
}

/// The uncommitted state of an open transaction.
#[derive(Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub(crate) struct OpenTransaction {
    pub(crate) modes: Modes,
    /// The start time, which `now()` returns.
    pub(crate) started: i64,
    /// Whether this is the implicit transaction of statements sent together, as opposed to one started by BEGIN.
    pub(crate) implicit: bool,
    /// Whether a statement has read or written data, after which the modes are fixed.
    pub(crate) queried: bool,
    /// Where the ids of the legs that it inserts come from.
    leg_ids: LegIdSource,
    /// Whether the client can have learned an id that the server has generated for one of those legs.
    pub(crate) may_have_shown_ids: bool,
    /// The schedule that its statements read and write, once one has.
    scope: Option<Scope>,
    /// Whether it takes no locks at any isolation level, because it is on a write node or drafts a single statement.
    pub(crate) is_lock_free: bool,
    /// Whether the running statement of a locking transaction has yet to lock its rows. The snapshot stays meanwhile,
    /// because other transactions can still change those rows.
    pub(crate) has_unlocked_writes: bool,
    draft: Draft,
    upserted: UpsertedEvents,
    exempt: ExemptWrites,
    /// The commands that wait for COMMIT to be decided. A write node uses them in place of the draft.
    deferred: Vec<Request<Schedule>>,
    /// The approximate memory use of `deferred` in bytes.
    deferred_bytes: usize,
    view: View,
    /// The state that the current statement inspects, if it is an inspection.
    pub(crate) inspected: Option<Side>,
    /// The recorded reads. They are created on first use, because their form depends on the isolation level, which can
    /// change until then.
    reads: OnceLock<RecordedReads>,
    unchanged: UnchangedRows,
    savepoints: Vec<Savepoint>,
    charge: MemoryCharge,
}

/// A transaction that is ready to commit: its events and the reads that they depend on.
#[derive(Debug)]
pub(crate) struct CommitRequest {
    /// The events in order.
    pub(crate) events: Vec<PendingEvent>,
    pub(crate) revisions: BareRevisions,
    pub(crate) unchanged: UnchangedRows,
    /// The version of each written aggregate before the transaction's events.
    pub(crate) bases: BTreeMap<AggregateId, Version>,
    /// Rotations that must exist but that the transaction has not written to.
    pub(crate) required: Vec<RotationId>,
    /// Aggregates whose version must not have changed, because a statement required that version.
    pub(crate) pinned: BTreeSet<AggregateId>,
    /// The ids of the changes that the transaction undoes.
    pub(crate) undone: Vec<Uuid>,
    /// The reasons of the ASMs that the transaction applies.
    pub(crate) reasons: Reasons,
    /// The reads to validate.
    pub(crate) reads: ReadSet,
    /// The log positions of the transaction's first snapshot.
    pub(crate) first: Positions,
    /// The transaction's latest snapshot, without its own events.
    pub(crate) base: Snapshot,
    /// Where the ids of the legs that it inserts come from.
    pub(crate) leg_ids: LegIdSource,
    /// Whether it is SERIALIZABLE.
    pub(crate) serializable: bool,
    /// Whether the transaction's rotation assignments may be added to concurrent assignments for the same airplane.
    /// An optimistic transaction needs recorded reads for that: if it saw an airplane without a rotation, it expects its
    /// own to be the only one.
    pub(crate) adds_rotations: bool,
    /// The indexes of a locking transaction's events that have set `airplanes.rotation_id`. They are never added to
    /// another assignment, because no validated read would reveal it after a lost lock.
    pub(crate) replacements: BTreeSet<usize>,
    /// Whether its statements have locked the stored rows that they wrote.
    pub(crate) is_locking: bool,
    pub(crate) upserted: UpsertedEvents,
}

impl CommitRequest {
    /// Returns the oldest version of each aggregate that the transaction has read, or has an unchanged row in.
    pub(crate) fn seen_versions(&self) -> BTreeMap<AggregateId, Version> {
        let mut versions: BTreeMap<_, _> =
            self.reads.aggregates().map(|(id, read)| (*id, read.version)).collect();
        for (id, version, _) in self.unchanged.rows() {
            let oldest = versions.entry(id).or_insert(version);
            *oldest = version.min(*oldest);
        }
        versions
    }

    /// Whether the transaction deletes a rotation. Version checks cannot validate that, because assigning a rotation to
    /// an airplane does not change the rotation's version.
    pub(crate) fn removes_rotations(&self) -> bool {
        self.removed_rotations().next().is_some()
    }

    pub(crate) fn removed_rotations(&self) -> impl Iterator<Item = AggregateId> {
        self.events.iter().filter(|it| matches!(it.2, Event::RotationRemoved)).map(|it| it.0)
    }

    /// Returns the reads and writes that concurrent changes may conflict with.
    pub(crate) fn footprint(&self) -> Footprint<'_> {
        let Self { events, bases, pinned, reads, first, base, .. } = self;
        let references = references::references_of(events);
        Footprint {
            events,
            bases,
            pinned,
            references,
            reads,
            first,
            base,
            serializable: self.serializable,
            adds_rotations: self.adds_rotations,
        }
    }
}

fn no_base() -> SqlError {
    SqlError::internal("transaction has no base snapshot")
}

/// Returns the approximate memory use of a deferred command.
fn request_bytes(request: &Request<Schedule>) -> usize {
    let boxed = match &request.command {
        Some(Command::AddLeg(_) | Command::ScheduleOpenLeg(_)) => size_of::<Leg>(),
        Some(Command::CreateRotation(Some(name))) => name.len(),
        _ => 0,
    };
    // A growing vector has up to twice the capacity that it needs.
    2 * size_of::<Request<Schedule>>() + boxed
}

impl OpenTransaction {
    /// Creates an empty transaction.
    pub(crate) fn new(
        started: i64,
        modes: Modes,
        implicit: bool,
        memory: &Arc<MemoryPool>,
    ) -> Self {
        Self {
            modes,
            started,
            implicit,
            queried: false,
            leg_ids: LegIdSource::Generated,
            may_have_shown_ids: false,
            scope: None,
            is_lock_free: false,
            has_unlocked_writes: false,
            draft: Draft::default(),
            upserted: UpsertedEvents::default(),
            exempt: ExemptWrites::default(),
            deferred: Vec::new(),
            deferred_bytes: 0,
            view: View::default(),
            inspected: None,
            reads: OnceLock::new(),
            unchanged: UnchangedRows::default(),
            savepoints: Vec::new(),
            charge: MemoryCharge::new(memory),
        }
    }

    /// Creates the transaction in which a single statement is [drafted](crate::transaction::drafted).
    pub(crate) fn of_statement(started: i64, memory: &Arc<MemoryPool>) -> Self {
        let isolation = Isolation::ReadCommitted;
        let modes = Modes { isolation, read_only: false, deferrable: false };
        Self {
            charge: MemoryCharge::of_statement(memory),
            is_lock_free: true,
            ..Self::new(started, modes, true, memory)
        }
    }

    /// Whether `ROLLBACK TO` can recover it from an error.
    pub(crate) fn has_savepoints(&self) -> bool {
        !self.savepoints.is_empty()
    }

    /// Whether its isolation level is SERIALIZABLE.
    pub(crate) fn is_serializable(&self) -> bool {
        self.modes.isolation == Isolation::Serializable
    }

    /// Returns whether the transaction has any events to store.
    pub(crate) fn has_written(&self) -> bool {
        !self.draft.events().is_empty() || !self.deferred.is_empty()
    }

    /// Returns the commands that COMMIT has to decide.
    pub(crate) fn deferred(&self) -> &[Request<Schedule>] {
        &self.deferred
    }

    /// Buffers the commands of a statement without deciding them.
    pub(crate) fn defer(&mut self, requests: Vec<Request<Schedule>>) -> Result<()> {
        let before = self.deferred.len();
        self.deferred_bytes += requests.iter().map(request_bytes).sum::<usize>();
        self.deferred.extend(requests);
        self.charge.set(self.deferred_bytes).inspect_err(|_| self.truncate_deferred(before))
    }

    fn truncate_deferred(&mut self, length: usize) {
        if length < self.deferred.len() {
            self.deferred_bytes -= self.deferred[length..].iter().map(request_bytes).sum::<usize>();
            self.deferred.truncate(length);
            // Reducing the charge cannot fail.
            let _ = self.charge.set(self.deferred_bytes);
        }
    }

    /// Returns the number of uncommitted events.
    pub(crate) fn events(&self) -> usize {
        self.draft.events().len()
    }

    /// Returns the events after `mark`.
    pub(crate) fn events_since(&self, mark: savepoints::WriteMark) -> &[PendingEvent] {
        &self.draft.events()[mark.events..]
    }

    /// Returns the number of uncommitted events, deferred commands and [`UnchangedRows`].
    pub(crate) fn size(&self) -> usize {
        self.events() + self.deferred.len() + self.unchanged.len()
    }

    /// Records that the events from index `events` onward undo `changes`.
    pub(crate) fn note_undone(&mut self, events: usize, changes: &[Uuid]) {
        self.draft.note_undone(events, changes);
    }

    /// Records the reasons of the ASMs that cause the next events.
    pub(crate) fn note_reasons(&mut self, reasons: Reasons) {
        self.draft.note_reasons(reasons);
    }

    /// Records where the ids of the legs that the next statement inserts come from.
    pub(crate) fn note_leg_ids(&mut self, source: LegIdSource) {
        self.leg_ids = self.leg_ids.max(source);
    }

    /// Returns the ids of the changes that the transaction undoes.
    pub(crate) fn undone(&self) -> Vec<Uuid> {
        self.draft.undone().collect()
    }

    /// Returns whether the transaction has taken a snapshot.
    pub(crate) fn has_view(&self) -> bool {
        self.view.base().is_some()
    }

    /// Returns whether all statements see the same snapshot, as in REPEATABLE READ, SERIALIZABLE and scenarios.
    pub(crate) fn is_fixed(&self) -> bool {
        self.in_scenario()
            || matches!(self.modes.isolation, Isolation::RepeatableRead | Isolation::Serializable)
    }

    /// Returns whether its statements lock the rows that they write, as under READ COMMITTED. Otherwise it is *optimistic*.
    pub(crate) fn is_locking(&self) -> bool {
        !self.is_lock_free && !self.is_fixed()
    }

    /// Returns the value for [`CommitRequest::adds_rotations`].
    fn adds_rotations(&self) -> bool {
        !self.implicit || self.is_locking()
    }

    /// Adds the events from index `start` onward to the [`UpsertedEvents`].
    pub(crate) fn note_upserted(&mut self, start: usize) {
        self.upserted.push(start..self.draft.events().len());
    }

    /// Returns the transaction's snapshot without its own events, once it has one.
    pub(crate) fn base(&self) -> Option<&Snapshot> {
        self.view.base()
    }

    /// Returns an aggregate's version, including the transaction's own events.
    pub(crate) fn version(&self, id: &AggregateId) -> Result<Version> {
        self.draft.version(id, self.base().ok_or_else(no_base)?)
    }

    /// Sets the first snapshot to `base`, which need not be the latest. `base` contains everything up to the positions
    /// `first`.
    pub(crate) fn begin_at(&mut self, base: Snapshot, first: Positions) {
        self.view.begin(base, first);
    }

    fn clamp(&self, id: &AggregateId, version: Version) {
        if let Some(reads) = self.reads.get() {
            reads.clamp(id, version);
        }
    }

    /// Returns the snapshot for the next statement: the base plus the transaction's own events.
    pub(crate) fn snapshot(&mut self, now: i64) -> Result<Snapshot> {
        if let (Some(Side::Before), Some(base)) = (self.inspected, self.view.base()) {
            return Ok(base.clone());
        }

        let written = self.draft.bytes() + self.unchanged.bytes();
        let charge = &mut self.charge;
        let kept = self.savepoints.first().map(|oldest| oldest.mark.events);
        let is_far_behind = self.view.behind(&self.draft) > EVENTS_FOLDED_INLINE_MAX;
        let mut apply = || {
            self.view.snapshot(&self.draft, (now, kept), &mut |bytes| charge.set(written + bytes))
        };
        if is_far_behind { offload::run(apply) } else { apply() }
    }

    /// Returns the base if it has the same airports as the view. A statement that reads nothing else can use it, so
    /// that the transaction's events need not be applied to the view.
    pub(crate) fn base_for_airports(&self) -> Option<&Snapshot> {
        if self.draft.changes_airports() { None } else { self.view.base() }
    }

    /// Like [`Self::base_for_airports`], for a statement that reads only the legs `ids`.
    pub(crate) fn base_for_legs(
        &mut self,
        mut ids: impl Iterator<Item = LegId>,
    ) -> Option<Snapshot> {
        let are_changed = ids.any(|id| self.draft.changes_leg(id));
        if are_changed { None } else { self.view.base().cloned() }
    }

    /// Returns a snapshot that has the same row for a stored leg as the view, including the version of its aggregate.
    /// Returns `None` if only the view has that row.
    pub(crate) fn base_for_stored_leg(&mut self, id: LegId) -> Result<Option<Snapshot>> {
        let Some(base) = self.view.base() else { return Ok(None) };
        let Some(owner) = base.leg(id)?.map(|row| row.owner.aggregate()) else { return Ok(None) };
        if !self.draft.writes(&owner) {
            return Ok(Some(base.clone()));
        }

        // Only its own events change a leg's row, so the others change just the version. The base of a scenario has
        // uncommitted rows, which setting the version would copy.
        if self.in_scenario() || self.draft.changes_leg(id) {
            return Ok(None);
        }
        Ok(Some(base.clone().with_version(&owner, self.version(&owner)?)))
    }

    /// Returns the aggregate in which other sessions find a leg that the transaction has changed.
    pub(crate) fn stored_holder(&mut self, leg: LegId) -> Result<Option<AggregateId>> {
        let Some((id, _, event)) = self.draft.first_event_of(leg) else { return Ok(None) };
        if Target::inserted_by_event(event).is_none() {
            return Ok(Some(*id));
        }

        let Some(base) = self.view.base() else { return Ok(None) };
        Ok(base.leg(leg)?.map(|row| row.owner.aggregate()))
    }

    /// Decides the commands of a statement atomically and buffers their events. `source` is the snapshot from which the
    /// legs that they expect were read, if it is known.
    pub(crate) fn decide(
        &mut self,
        requests: &[Request<Schedule>],
        source: Option<&Snapshot>,
    ) -> Result<Decided, SubmitError> {
        let is_source = source.is_some_and(|source| self.view.is(source));
        let base = self.base().ok_or_else(no_base)?.clone();
        let mark = self.mark();
        let decided = self.draft.decide(requests, Basis { base: &base, is_source });
        if let Err(SubmitError::Write(WriteError::Refused { request, .. })) = &decided {
            self.note_refused(&requests[*request].id, &base)?;
        }
        let decided = decided?;
        self.note_time_zones(requests, &base)?;

        let noted = self.unchanged.add_written(requests, &decided, &base);
        if let Err(error) = noted.and_then(|()| self.charge.set(self.bytes())) {
            self.rewind(mark);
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

    /// Records a refusal as a read of the aggregate, because it reveals the aggregate's state and the statement may
    /// continue.
    fn note_refused(&self, id: &AggregateId, base: &Snapshot) -> Result<()> {
        if let Some(reads) = self.reads()
            && !matches!(id, AggregateId::Flight(_))
        {
            reads.note([(*id, base.version(id)?, Part::Itself)]);
        }
        Ok(())
    }

    fn truncate(&mut self, events: usize) {
        if events == self.draft.events().len() {
            return;
        }
        for (id, base) in self.draft.truncate(events) {
            self.clamp(&id, base);
        }
        self.view.truncate(events);
        self.upserted.truncate(events);
        // Reducing the charge cannot fail.
        let _ = self.charge.set(self.bytes());
    }

    /// Returns the approximate memory use of the writes and the view.
    fn bytes(&self) -> usize {
        self.draft.bytes() + self.unchanged.bytes() + self.view.bytes()
    }

    /// Prepares the transaction for commit. Returns `None` if it has neither written nor locked a row.
    pub(crate) fn finish(self) -> Option<CommitRequest> {
        let has_events = !self.draft.events().is_empty();
        if !has_events && self.unchanged.is_empty() {
            return None;
        }

        let serializable = has_events && self.is_serializable();
        let adds_rotations = self.adds_rotations();
        let is_locking = self.is_locking();
        let first = self.view.first();
        let base = self.view.base().cloned();
        let recorded = self.recorded_reads().clone();
        let reasons = self.draft.reasons();
        let undone = self.undone();
        let Draft { events, revisions, replacements, written, required, pinned, .. } = self.draft;
        let bases: BTreeMap<_, _> = written.into_iter().map(|(id, it)| (id, it.base)).collect();
        let is_unwritten = |id: &RotationId| !bases.contains_key(&AggregateId::Rotation(*id));
        let required = required.into_keys().filter(is_unwritten).collect();
        for (id, version) in &bases {
            recorded.clamp(id, *version);
        }

        // Without events, a read has no effect to protect.
        let reads = if has_events { recorded.validated() } else { ReadSet::default() };

        let base = base.unwrap_or_else(Snapshot::empty);
        Some(CommitRequest {
            events,
            revisions,
            unchanged: self.unchanged,
            bases,
            required,
            pinned: pinned.into_keys().collect(),
            undone,
            reasons,
            reads,
            first,
            base,
            leg_ids: self.leg_ids,
            serializable,
            adds_rotations,
            replacements: if is_locking { replacements } else { BTreeSet::new() },
            is_locking,
            upserted: self.upserted,
        })
    }
}
