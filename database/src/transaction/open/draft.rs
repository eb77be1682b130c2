//! The write set of a transaction: the events that its commands have produced and that are not stored yet.
//!
//! Each command is decided on the aggregate's state in the base snapshot plus the transaction's own events. The events
//! are authoritative. Aggregate states are only a cache, limited by [`HELD_BYTES_MAX`], and are rebuilt from the base
//! and the events when they are missing. They hold only the parts that the commands need ([`super::partial`]).

use std::collections::{BTreeMap, BTreeSet};

use rotabase_engine::domain::Domain as _;
use rotabase_engine::position::Version;
use rotabase_engine::schedule::{
    AggregateId, Command, Event, Leg, LegId, Refusal, RotationId, Schedule,
};
use rotabase_queries::error::Result;
use rotabase_queries::projection::Snapshot;
use rotabase_raft::{Decided, Request, WriteError};
use rotabase_ssim::Reasons;
use rustc_hash::FxHashMap;
use uuid::Uuid;

use super::aggregate::BareRevisions;
use super::partial::PartialAggregate;
use crate::context::submit_error::SubmitError;

/// The size limit of a transaction's cache of aggregate states.
const HELD_BYTES_MAX: usize = 64 << 20;

/// The maximum number of events that a rollback reverts in the cached states. A larger one evicts the states instead.
const EVENTS_REVERTED_MAX: usize = if cfg!(test) { 3 } else { 64 };

/// An uncommitted event with its aggregate and version.
pub(crate) type PendingEvent = (AggregateId, Version, Event);

/// The snapshot on which a statement's commands are decided.
#[derive(Clone, Copy, Debug)]
pub(super) struct Basis<'s> {
    /// The transaction's snapshot, without its own events.
    pub(super) base: &'s Snapshot,
    /// Whether the legs that the commands expect were read from `base` plus the own events.
    pub(super) is_source: bool,
}

/// The uncommitted writes of a transaction.
#[derive(Debug, Default)]
pub(super) struct Draft {
    pub(super) events: Vec<PendingEvent>,
    pub(super) revisions: BareRevisions,
    /// The indexes of the events that have set `airplanes.rotation_id`. Their rotation must stay the airplane's only one.
    pub(super) replacements: BTreeSet<usize>,
    pub(super) written: BTreeMap<AggregateId, WrittenAggregate>,
    /// Rotations that must exist, each with the number of rotations that were required before it.
    pub(super) required: BTreeMap<RotationId, usize>,
    /// Aggregates whose version a statement has required, each with the number of aggregates that were pinned before it.
    pub(super) pinned: BTreeMap<AggregateId, usize>,
    /// The changes that the transaction undoes, each with the number of events before its undo.
    undone: Vec<(usize, Uuid)>,
    /// The reasons of the ASMs in each input that has any, with the number of events before that input.
    reasons: Vec<(usize, Reasons)>,
    /// The index of each leg's first event among the first `indexed` events. [`Draft::first_event_of`] extends it.
    legs: FxHashMap<LegId, usize>,
    indexed: usize,
    pub(super) held: BTreeMap<AggregateId, PartialAggregate>,
    pub(super) held_bytes: usize,
    /// The aggregates that have entered `held` since the base last changed.
    loaded: BTreeSet<AggregateId>,
    bytes: usize,
}

/// An aggregate that the transaction has written to.
#[derive(Debug)]
pub(super) struct WrittenAggregate {
    /// Its version before the transaction's events.
    pub(super) base: Version,
    /// The indexes of its events in [`Draft::events`].
    pub(super) indexes: Vec<usize>,
}

/// The numbers of required rotations and pinned aggregates in a [`Draft`]. They can grow without an event, so the number
/// of events does not determine which of them a rollback discards.
#[derive(Clone, Copy, Debug)]
pub(super) struct RequirementCounts {
    required: usize,
    pinned: usize,
}

impl Draft {
    /// Records that the events from index `events` onward undo `changes`.
    pub(super) fn note_undone(&mut self, events: usize, changes: &[Uuid]) {
        self.undone.extend(changes.iter().map(|change| (events, *change)));
    }

    /// Returns the ids of the changes that the transaction undoes.
    pub(super) fn undone(&self) -> impl Iterator<Item = Uuid> {
        self.undone.iter().map(|(_, change)| *change)
    }

    /// Records the reasons for the next events.
    pub(super) fn note_reasons(&mut self, reasons: Reasons) {
        if !reasons.is_empty() {
            self.reasons.push((self.events.len(), reasons));
        }
    }

    /// Returns the reasons of all inputs.
    pub(super) fn reasons(&self) -> Reasons {
        let mut all = Reasons::default();
        for (_, reasons) in &self.reasons {
            all.append(reasons);
        }
        all
    }

    /// Returns the events in the order in which they were decided.
    pub(super) fn events(&self) -> &[PendingEvent] {
        &self.events
    }

    /// Returns the approximate memory use in bytes.
    pub(super) fn bytes(&self) -> usize {
        self.bytes + self.held_bytes + self.legs.len() * 2 * size_of::<(LegId, usize)>()
    }

    /// Returns whether an event concerns an airport.
    pub(super) fn changes_airports(&self) -> bool {
        // Airports sort before all other aggregates.
        matches!(self.written.keys().next(), Some(AggregateId::Airport(_)))
    }

    /// Returns whether an event concerns the aggregate.
    pub(super) fn writes(&self, id: &AggregateId) -> bool {
        self.written.contains_key(id)
    }

    /// Returns the number of aggregates with events.
    pub(super) fn aggregates(&self) -> usize {
        self.written.len()
    }

    /// Returns whether an event concerns the leg.
    pub(super) fn changes_leg(&mut self, id: LegId) -> bool {
        self.first_event_of(id).is_some()
    }

    /// Returns the first event that concerns the leg.
    pub(super) fn first_event_of(&mut self, id: LegId) -> Option<&PendingEvent> {
        for (index, (_, _, event)) in self.events.iter().enumerate().skip(self.indexed) {
            if let Some(leg) = event.leg_id() {
                self.legs.entry(leg).or_insert(index);
            }
        }
        self.indexed = self.events.len();
        self.legs.get(&id).map(|index| &self.events[*index])
    }

    /// Evicts the cached states of aggregates without own events, which are stale after the base changes.
    pub(super) fn forget_unwritten(&mut self) {
        for id in std::mem::take(&mut self.loaded) {
            if !self.writes(&id)
                && let Some(held) = self.held.remove(&id)
            {
                self.held_bytes = self.held_bytes.saturating_sub(held.bytes());
            }
        }
    }

    /// Decides the commands of one statement atomically and buffers their events.
    pub(super) fn decide(
        &mut self,
        requests: &[Request<Schedule>],
        basis: Basis<'_>,
    ) -> Result<Decided, SubmitError> {
        if self.held_bytes > HELD_BYTES_MAX {
            self.held.clear();
            self.loaded.clear();
            self.held_bytes = 0;
        }
        let mark = self.events.len();
        let requirements = self.requirements();
        let decided = self.decide_all(requests, basis);
        if decided.is_err() {
            self.truncate_requirements(requirements);
            self.truncate(mark);
        }
        decided
    }

    fn decide_all(
        &mut self,
        requests: &[Request<Schedule>],
        basis: Basis<'_>,
    ) -> Result<Decided, SubmitError> {
        // Compare all versions first, because the commands raise them.
        let mut mismatches = Vec::new();
        for (number, request) in requests.iter().enumerate() {
            if let Some(expected) = request.expected_version
                && self.version(&request.id, basis.base)? != expected
            {
                mismatches.push(number);
            }
        }
        if !mismatches.is_empty() {
            return Err(WriteError::VersionMismatch { requests: mismatches }.into());
        }

        let pinned = requests.iter().filter(|request| request.expected_version.is_some());
        for request in pinned {
            let earlier = self.pinned.len();
            self.pinned.entry(request.id).or_insert(earlier);
        }

        let mut decided = Decided::default();
        for (number, request) in requests.iter().enumerate() {
            let Some(command) = &request.command else { continue };
            match self.decide_one(&request.id, command, basis)? {
                Ok((version, emitted)) => {
                    decided.versions.push(version);
                    decided.emitted.push(emitted);
                }
                Err(refusal) => return Err(WriteError::Refused { request: number, refusal }.into()),
            }
        }
        Ok(decided)
    }

    /// Returns an aggregate's version, including the transaction's own events.
    pub(super) fn version(&self, id: &AggregateId, base: &Snapshot) -> Result<Version> {
        match (self.held.get(id), self.written.get(id)) {
            (Some(held), _) => Ok(held.version),
            (None, Some(written)) => {
                let own = u64::try_from(written.indexes.len()).expect("usize fits in u64");
                Ok(Version(written.base.0 + own))
            }
            (None, None) => Ok(base.version(id)?),
        }
    }

    fn decide_one(
        &mut self,
        id: &AggregateId,
        command: &Command,
        basis: Basis<'_>,
    ) -> Result<Result<(Version, u32), Refusal>> {
        let base = basis.base;
        if let (AggregateId::Rotation(rotation), Command::RequireRotation) = (id, command)
            && !self.written.contains_key(id)
        {
            // An existence check does not need to load the rotation's legs.
            if base.rotation(*rotation)?.is_none() {
                return Ok(Err(Refusal::Missing(*id)));
            }
            let earlier = self.required.len();
            self.required.entry(*rotation).or_insert(earlier);
            return Ok(Ok((base.version(id)?, 0)));
        }

        self.load(id, command, basis)?;
        let held = self.held.get_mut(id).expect("the aggregate was loaded");
        let before = held.bytes();
        let events = match Schedule::decide(id, &held.state, command) {
            Ok(events) => events,
            Err(refusal) => return Ok(Err(refusal)),
        };

        let emitted = u32::try_from(events.len()).expect("a command emits few events");
        for event in events {
            let first = held.version;
            held.apply(&event);
            let written = self.written.entry(*id).or_insert_with(|| {
                self.bytes += WRITTEN_BYTES;
                WrittenAggregate { base: first, indexes: Vec::new() }
            });
            written.indexes.push(self.events.len());
            self.revisions.note(self.events.len(), command);
            if matches!(command, Command::ChangeAirplane { rotation: Some(_), .. }) {
                self.replacements.insert(self.events.len());
            }
            self.bytes += event_bytes(&event);
            self.events.push((*id, held.version, event));
        }

        let version = held.version;
        self.held_bytes = (self.held_bytes + held.bytes()).saturating_sub(before);
        Ok(Ok((version, emitted)))
    }

    /// Ensures that an aggregate is cached, with the parts that `command` depends on.
    fn load(&mut self, id: &AggregateId, command: &Command, basis: Basis<'_>) -> Result<()> {
        let Basis { base, is_source } = basis;
        if !self.held.contains_key(id) {
            let mut held = PartialAggregate::load(id, base)?;
            for index in self.written.get(id).map_or(&[][..], |written| &written.indexes) {
                held.reapply(&self.events[*index].2, base)?;
            }
            self.held_bytes += held.bytes();
            self.loaded.insert(*id);
            self.held.insert(*id, held);
        }
        let held = self.held.get_mut(id).expect("the entry exists or was just inserted");
        let before = held.bytes();
        let adopted = if is_source { held.adopt_expected(command) } else { Ok(()) };
        let prepared = adopted.and_then(|()| held.prepare(command, base));
        self.held_bytes = (self.held_bytes + held.bytes()).saturating_sub(before);
        prepared
    }

    /// Reverts a discarded event of the leg `leg` in its aggregate's cached state. Without a leg, evicts the state.
    fn revert(&mut self, id: &AggregateId, leg: Option<LegId>) {
        let Some(mut held) = self.held.remove(id) else { return };
        self.held_bytes = self.held_bytes.saturating_sub(held.bytes());
        let (Some(leg), Some(written)) = (leg, self.written.get(id)) else { return };
        let mut earlier = written.indexes.iter().map(|index| &self.events[*index].2);
        held.revert_leg(leg, earlier.rfind(|event| event.leg_id() == Some(leg)));
        self.held_bytes += held.bytes();
        self.held.insert(*id, held);
    }

    /// Discards all but the first `events` events. Returns the aggregates that no longer have any, with their base
    /// versions.
    pub(super) fn truncate(&mut self, events: usize) -> Vec<(AggregateId, Version)> {
        let mut unwritten = Vec::new();
        let reverts = self.events.len() <= events + EVENTS_REVERTED_MAX;
        while self.events.len() > events {
            let Some((id, _, event)) = self.events.pop() else { break };
            self.bytes = self.bytes.saturating_sub(event_bytes(&event));
            self.revisions.remove(self.events.len());
            self.replacements.remove(&self.events.len());
            self.indexed = self.indexed.min(self.events.len());
            if let Some(leg) = event.leg_id()
                && self.legs.get(&leg) == Some(&self.events.len())
            {
                self.legs.remove(&leg);
            }
            let Some(written) = self.written.get_mut(&id) else { continue };
            written.indexes.pop();
            if written.indexes.is_empty() {
                unwritten.push((id, written.base));
                self.written.remove(&id);
                self.bytes = self.bytes.saturating_sub(WRITTEN_BYTES);
            }
            let leg = if reverts { event.leg_id() } else { None };
            self.revert(&id, leg);
        }
        self.undone.retain(|(before, _)| *before < events);
        self.reasons.retain(|(before, _)| *before < events);
        unwritten
    }

    /// Returns the counts to which [`Self::truncate_requirements`] can return.
    pub(super) fn requirements(&self) -> RequirementCounts {
        RequirementCounts { required: self.required.len(), pinned: self.pinned.len() }
    }

    /// Discards the required rotations and the pins that were added after `counts`.
    pub(super) fn truncate_requirements(&mut self, counts: RequirementCounts) {
        if self.required.len() > counts.required {
            self.required.retain(|_, earlier| *earlier < counts.required);
        }
        if self.pinned.len() > counts.pinned {
            self.pinned.retain(|_, earlier| *earlier < counts.pinned);
        }
    }
}

const WRITTEN_BYTES: usize = size_of::<(AggregateId, WrittenAggregate)>() + 64;

/// Returns the approximate memory use of an event, including its entry in [`WrittenAggregate::indexes`].
fn event_bytes(event: &Event) -> usize {
    const ALLOCATION_BYTES: usize = 16;
    let behind = match event {
        Event::LegAdded(_)
        | Event::LegRescheduled(_)
        | Event::OpenLegScheduled(_)
        | Event::OpenLegRescheduled(_)
        | Event::LegRedesignated(_)
        | Event::OpenLegRedesignated(_) => size_of::<Leg>() + ALLOCATION_BYTES,
        Event::RotationCreated { name } | Event::RotationRenamed { name } => {
            name.as_ref().map_or(0, |name| name.len() + ALLOCATION_BYTES)
        }
        Event::FlightFiled(filing) => filing.stored().len() + ALLOCATION_BYTES,
        Event::MaintenancePeriodAdded(period) | Event::MaintenancePeriodChanged(period) => {
            size_of_val(&**period)
                + period.description.as_ref().map_or(0, String::len)
                + 2 * ALLOCATION_BYTES
        }
        Event::GroundTimeRuleAdded(rule) | Event::GroundTimeRuleChanged(rule) => {
            size_of_val(&**rule) + ALLOCATION_BYTES
        }
        _ => 0,
    };
    // A growing vector has up to twice the capacity that it needs.
    2 * size_of::<PendingEvent>() + behind + size_of::<usize>()
}
