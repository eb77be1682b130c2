//! Decides statements with several requests atomically. Changes go to a private draft, which takes effect only if all
//! requests succeed.

use std::borrow::Cow;

use rotabase_engine::aggregates::Aggregates;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::Domain;
use rotabase_engine::entry::{EntryError, Metadata, StoredEvent};
use rotabase_engine::position::Version;
use rustc_hash::FxHashMap;

use super::entries::EntrySink;
use super::{DecideError, Speculation, SpeculativeState, advanced, emitted, push_events};
use crate::read_values::ReadValues;
use crate::request::{Decided, Request};

/// The aggregate states that one statement has changed but not yet proposed.
#[derive(Debug)]
pub(crate) struct Draft<D: Domain> {
    pub(super) states: FxHashMap<D::Id, Drafted<D::State>>,
    /// The ids in `states`, in the order of their first change.
    pub(super) order: Vec<D::Id>,
    /// The approximate memory usage of the states.
    pub(super) bytes: usize,
}

/// The memory overhead of a drafted aggregate, in addition to its state.
const DRAFTED_OVERHEAD_BYTES: usize = 160;

#[derive(Debug)]
pub(super) struct Drafted<S> {
    pub(super) state: S,
    pub(super) version: Version,
    /// The version before the statement, against which expected versions are checked.
    pub(super) base: Version,
    /// This aggregate's share of the draft's memory usage.
    pub(super) bytes: usize,
}

impl<S> Drafted<S> {
    fn new(state: S, version: Version) -> Self {
        Self { state, version, base: version, bytes: 0 }
    }

    /// Applies events. Returns the new version and the number of events.
    fn evolve<D: Domain<State = S>>(&mut self, events: &[D::Event]) -> (Version, u32) {
        for event in events {
            D::evolve(&mut self.state, event);
        }
        self.version = advanced(self.version, events.len());
        (self.version, emitted(events.len()))
    }

    /// Remeasures this aggregate's memory usage. Takes the draft's old total and returns the new one.
    pub(super) fn count_bytes<D: Domain<State = S>>(&mut self, all: usize) -> usize {
        let before = std::mem::replace(
            &mut self.bytes,
            DRAFTED_OVERHEAD_BYTES + D::state_bytes(&self.state),
        );
        all - before + self.bytes
    }
}

impl<D: Domain> Draft<D> {
    /// Returns the approximate memory usage.
    pub(crate) fn bytes(&self) -> usize {
        self.bytes
    }

    /// Returns the changed aggregates, in the order of their first change.
    pub(crate) fn ids(&self) -> Vec<D::Id> {
        self.order.clone()
    }
}

impl<D: Domain> Default for Draft<D> {
    fn default() -> Self {
        Self { states: FxHashMap::default(), order: Vec::new(), bytes: 0 }
    }
}

impl<D: Domain> Speculation<D> {
    /// Decides all requests on top of `draft` and adds their events to `entry`. On success, only the draft holds the
    /// new states. On failure, the draft must be discarded.
    pub(crate) fn decide_all(
        &mut self,
        draft: &mut Draft<D>,
        requests: &[Request<D>],
        metadata: &Metadata,
        entry: &mut dyn EntrySink,
    ) -> Result<Decided, DecideError<D>> {
        let mut decided = Decided::default();
        let mut mismatches = Vec::new();
        let mut refused = None;
        for (number, request) in requests.iter().enumerate() {
            if !self.expectation_holds(draft, request).map_err(DecideError::Store)? {
                mismatches.push(number);
            }

            // After a failure, only check the expected versions of the remaining requests.
            if refused.is_some() || !mismatches.is_empty() {
                continue;
            }
            match self.decide_in_draft(draft, request, metadata, entry) {
                Ok((version, emitted)) => {
                    decided.versions.push(version);
                    decided.emitted.push(emitted);
                }
                Err(DecideError::Refused(_, refusal)) => refused = Some((number, refusal)),
                Err(error) => return Err(error),
            }
        }

        if !mismatches.is_empty() {
            return Err(DecideError::Mismatch(mismatches));
        }
        match refused {
            Some((number, refusal)) => Err(DecideError::Refused(number, refusal)),
            None => Ok(decided),
        }
    }

    /// Returns the requests with those checks [renewed](crate::read_values) whose aggregates still have their `values`. The
    /// result holds only for the current speculative state, so it must be decided at once.
    pub(crate) fn renew_checks<'r>(
        &mut self,
        draft: &Draft<D>,
        requests: &'r [Request<D>],
        values: &ReadValues<D>,
    ) -> Result<Cow<'r, [Request<D>]>, StoreError> {
        let mut renewed = Cow::Borrowed(requests);
        if values.is_empty() {
            return Ok(renewed);
        }

        let source = self.source.as_mut().expect("the aggregate cache is present between loads");
        for (number, request) in requests.iter().enumerate() {
            let Request { id, expected_version: Some(expected), command: None } = request else {
                continue;
            };
            // A draft has replaced the state from before the statement.
            if draft.states.contains_key(id) {
                continue;
            }

            let (state, version) = current(&self.ahead, source, id)?;
            if version > *expected && values.match_state(id, state) {
                renewed.to_mut()[number].expected_version = Some(version);
            }
        }
        Ok(renewed)
    }

    fn expectation_holds(
        &mut self,
        draft: &Draft<D>,
        request: &Request<D>,
    ) -> Result<bool, StoreError> {
        let Some(expected) = request.expected_version else { return Ok(true) };
        if let Some(drafted) = draft.states.get(&request.id) {
            return Ok(drafted.base == expected);
        }
        let source = self.source.as_mut().expect("the aggregate cache is present between loads");
        Ok(current(&self.ahead, source, &request.id)?.1 == expected)
    }

    fn decide_in_draft(
        &mut self,
        draft: &mut Draft<D>,
        request: &Request<D>,
        metadata: &Metadata,
        entry: &mut dyn EntrySink,
    ) -> Result<(Version, u32), DecideError<D>> {
        let id = &request.id;
        if let Some(drafted) = draft.states.get_mut(id) {
            let response = decide_drafted(drafted, request, metadata, entry, &mut self.encoded)?;
            draft.bytes = drafted.count_bytes::<D>(draft.bytes);
            return Ok(response);
        }
        let source = self.source.as_mut().expect("the aggregate cache is present between loads");
        let (state, version) = current(&self.ahead, source, id)?;
        let Some(command) = &request.command else { return Ok((version, 0)) };
        let events =
            D::decide(id, state, command).map_err(|refusal| DecideError::Refused(0, refusal))?;
        if events.is_empty() {
            return Ok((version, 0));
        }
        push_all::<D>(id, version, &events, metadata, entry, &mut self.encoded)?;
        let mut drafted = Drafted::new(self.state_to_change(id)?, version);
        let response = drafted.evolve::<D>(&events);
        draft.bytes = drafted.count_bytes::<D>(draft.bytes);
        draft.states.insert(id.clone(), drafted);
        draft.order.push(id.clone());
        Ok(response)
    }

    /// Returns the initial draft state of an aggregate that the statement has not yet changed.
    pub(super) fn drafted(&mut self, id: &D::Id) -> Result<Drafted<D::State>, StoreError> {
        let source = self.source.as_mut().expect("the aggregate cache is present between loads");
        let version = current(&self.ahead, source, id)?.1;
        Ok(Drafted::new(self.state_to_change(id)?, version))
    }

    /// Returns an owned state for a draft. A committed state is moved out of the source, which can reload it if the
    /// draft is dropped. A speculative state cannot be reloaded, so it is cloned.
    fn state_to_change(&mut self, id: &D::Id) -> Result<D::State, StoreError> {
        match self.ahead.get(id) {
            Some(ahead) => Ok(ahead.state.clone()),
            None => self.source_mut().lend(id),
        }
    }

    /// Rebuilds a statement's draft from its logged events. Their aggregates must already be loaded. Returns `None` if
    /// the events do not continue the current versions of their aggregates.
    pub(crate) fn redraft<'e>(
        &mut self,
        events: impl Iterator<Item = StoredEvent<'e>>,
    ) -> Result<Option<Draft<D>>, StoreError> {
        let mut draft = Draft::default();
        for event in events {
            let id = D::decode_id(event.aggregate)?;
            if !draft.states.contains_key(&id) {
                // A damaged aggregate accepts no further command, so its state is not needed.
                if self.source_mut().is_damaged(&id) {
                    continue;
                }
                draft.states.insert(id.clone(), self.drafted(&id)?);
                draft.order.push(id.clone());
            }
            let drafted = draft.states.get_mut(&id).expect("the draft was inserted earlier");
            let decoded = D::decode_event(event.kind, event.payload)?;
            if event.version != drafted.version.next() || !D::fits(&drafted.state, &decoded) {
                return Ok(None);
            }
            D::evolve(&mut drafted.state, &decoded);
            drafted.version = event.version;
        }
        Ok(Some(draft))
    }

    /// Merges a draft into the speculative state, as part of the entry numbered `sequence`.
    pub(crate) fn accept(&mut self, draft: Draft<D>, sequence: u64) {
        let Draft { mut states, order, .. } = draft;
        assert!(sequence >= self.sequence, "a proposed entry gets no further changes");
        assert_eq!(states.len(), order.len(), "each drafted aggregate is listed once");
        for id in order {
            let Drafted { state, version, base, .. } =
                states.remove(&id).expect("every id in the order list has a state");
            assert!(version > base, "a drafted aggregate has changed");
            let ahead = SpeculativeState { state, version, sequence };
            let before = self.ahead.insert(id.clone(), ahead);
            assert!(
                before.as_ref().is_none_or(|before| before.version == base),
                "only its owner changes a drafted aggregate"
            );
            if before.is_none_or(|before| before.sequence != sequence) {
                self.changed.push_back((sequence, id));
            }
        }
    }
}

/// Decides a request against an aggregate that is already in the draft.
pub(super) fn decide_drafted<D: Domain>(
    drafted: &mut Drafted<D::State>,
    request: &Request<D>,
    metadata: &Metadata,
    entry: &mut dyn EntrySink,
    encoded: &mut Vec<u8>,
) -> Result<(Version, u32), DecideError<D>> {
    let Some(command) = &request.command else { return Ok((drafted.version, 0)) };
    let events = D::decide(&request.id, &drafted.state, command)
        .map_err(|refusal| DecideError::Refused(0, refusal))?;
    if !events.is_empty() {
        push_all::<D>(&request.id, drafted.version, &events, metadata, entry, encoded)?;
    }
    Ok(drafted.evolve::<D>(&events))
}

/// Adds an aggregate's events to `entry`, starting at the version after `version`.
fn push_all<D: Domain>(
    id: &D::Id,
    version: Version,
    events: &[D::Event],
    metadata: &Metadata,
    entry: &mut dyn EntrySink,
    encoded: &mut Vec<u8>,
) -> Result<(), EntryError> {
    encoded.clear();
    D::encode_id(id, encoded);
    entry.push(metadata, &mut |entry, metadata| {
        push_events::<D>(entry, encoded, version, events, metadata)
    })
}

/// Returns an aggregate's speculative state if it has one, and otherwise its committed state.
fn current<'s, D: Domain>(
    ahead: &'s FxHashMap<D::Id, SpeculativeState<D::State>>,
    source: &'s mut Aggregates<D>,
    id: &D::Id,
) -> Result<(&'s D::State, Version), StoreError> {
    match ahead.get(id) {
        Some(ahead) => Ok((&ahead.state, ahead.version)),
        None => source.load(id).map(|loaded| (loaded.state, loaded.version)),
    }
}
