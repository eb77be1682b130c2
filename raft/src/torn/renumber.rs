//! Gives consecutive versions to the aggregates for which a log repeats a version.
//!
//! The events keep their order, time and author. An event that does not [fit](Domain::fits) the state before it is
//! replaced, and the caller chooses the replacement. A skipped version means that an event is lost, so it is an error.
//!
//! Two writes with one version can have added overlapping legs. Both were acknowledged, so the history keeps both, and
//! an ordinary change then makes the later leg open. Rewriting its insert instead would falsify the history, and move
//! the event to another shard's log.
//!
//! Until the repair, leaders reject the aggregate's commands. They still log the outcome of a committed prepare,
//! because its decision is final.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use rotabase_engine::db::StoreError;
use rotabase_engine::domain::{Domain, Events};
use rotabase_engine::entry::{Attempt, CommitStep, Entry, EntryBuilder, EntryError, StoredEvent};
use rotabase_engine::log::LogStore;
use rotabase_engine::position::{LogIndex, ShardId, Version};
use rustc_hash::FxHashMap;
use uuid::Uuid;

use super::placeholder;
use super::survey::{Survey, read_entry};

/// Returns the events that replace one which does not fit an aggregate's state.
pub type ResolveConflict<D> =
    fn(&<D as Domain>::Id, &<D as Domain>::State, &<D as Domain>::Event) -> Events<D>;

/// An event that contradicted the events before it.
#[derive(Debug)]
pub struct ReplacedEvent<D: Domain> {
    /// The event's aggregate.
    pub aggregate: D::Id,
    /// The id of the event's transaction.
    pub transaction: Option<Uuid>,
    /// The event as it was logged.
    pub event: D::Event,
    /// The events that take its place, if any.
    pub replacement: Events<D>,
}

/// The changes that make the versions in a node's logs consecutive. It holds all changed entries in memory.
#[derive(Debug)]
pub struct Renumbering<D: Domain> {
    resolve_conflict: ResolveConflict<D>,
    /// The aggregates with a repeated version, by their encoded ids.
    aggregates: BTreeMap<Vec<u8>, Replayed<D>>,
    replaced: Vec<ReplacedEvent<D>>,
    payloads: BTreeMap<(ShardId, LogIndex), Bytes>,
}

/// An aggregate after its renumbered events so far.
#[derive(Debug)]
struct Replayed<D: Domain> {
    id: D::Id,
    state: D::State,
    version: Version,
}

impl<D: Domain> Renumbering<D> {
    /// Reads the logs, which must have no torn transactions, and counts every entry as committed. Changes nothing.
    pub fn plan(log: &LogStore, resolve_conflict: ResolveConflict<D>) -> Result<Self, StoreError> {
        let survey = Survey::of(log)?;
        let mut plan = Self {
            resolve_conflict,
            aggregates: BTreeMap::new(),
            replaced: Vec::new(),
            payloads: BTreeMap::new(),
        };

        let mut emptied = Vec::new();
        for shard in log.shards() {
            let repeating = find_repeating::<D>(log, &survey, shard)?;
            if repeating.is_empty() {
                continue;
            }
            for encoded in repeating {
                let id = D::decode_id(&encoded)?;
                let state = D::initial(&id);
                plan.aggregates.insert(encoded, Replayed { id, state, version: Version(0) });
            }

            survey.each_effective(log, shard, |index, entry| {
                let Some(events) = plan.renumber_entry(entry)? else { return Ok(()) };
                if events.is_empty() {
                    emptied.extend(entry.step.attempt().map(|attempt| (attempt, shard, index)));
                }
                plan.payloads.insert((shard, index), finish(events, index, entry));
                Ok(())
            })?;
        }

        // This changes entries of other shards, so their events must be final.
        for (attempt, shard, index) in emptied {
            plan.leave_transaction(log, &survey, attempt, shard, index)?;
        }
        Ok(plan)
    }

    /// Returns the aggregates that get new versions. There are none if the logs need no change.
    pub fn aggregates(&self) -> Vec<D::Id> {
        self.aggregates.values().map(|it| it.id.clone()).collect()
    }

    /// Returns the events that change in more than their version.
    pub fn replaced(&self) -> &[ReplacedEvent<D>] {
        &self.replaced
    }

    /// Changes the logs. See [`LogStore::rewrite`] for the conditions.
    pub fn apply(&self, log: &Arc<LogStore>, random: u64) -> Result<(), StoreError> {
        log.rewrite(&self.payloads, random)
    }

    /// Returns the new events of an entry, or `None` if all of them stay as they are.
    fn renumber_entry(&mut self, entry: &Entry) -> Result<Option<EntryBuilder>, StoreError> {
        if !entry.events.iter().any(|event| self.aggregates.contains_key(event.aggregate)) {
            return Ok(None);
        }

        let mut builder = EntryBuilder::new();
        let mut has_changed = false;

        for stored in entry.events.iter() {
            let StoredEvent { aggregate, version, kind, payload, .. } = stored;
            let metadata = &entry.metadata[usize::from(stored.metadata)];
            let Some(replayed) = self.aggregates.get_mut(aggregate) else {
                let metadata = builder.metadata(metadata).map_err(unwritable)?;
                builder.push(aggregate, version, kind, payload, metadata).map_err(unwritable)?;
                continue;
            };

            let event = D::decode_event(kind, payload)?;
            let fits = D::fits(&replayed.state, &event);
            has_changed |= !fits || version != replayed.version.next();
            let events = if fits {
                [event].into()
            } else {
                let replacement = (self.resolve_conflict)(&replayed.id, &replayed.state, &event);
                self.replaced.push(ReplacedEvent {
                    aggregate: replayed.id.clone(),
                    transaction: metadata.transaction,
                    event,
                    replacement: replacement.clone(),
                });
                replacement
            };

            for event in &events {
                D::evolve(&mut replayed.state, event);
                replayed.version = replayed.version.next();
                let metadata = builder.metadata(metadata).map_err(unwritable)?;
                builder
                    .push_event::<D>(aggregate, replayed.version, event, metadata)
                    .map_err(unwritable)?;
            }
        }
        Ok(has_changed.then_some(builder))
    }

    /// Removes the entry `emptied` of `shard` from the counts of its transaction, so that no reader waits for its events.
    fn leave_transaction(
        &mut self,
        log: &LogStore,
        survey: &Survey,
        attempt: Attempt,
        shard: ShardId,
        emptied: LogIndex,
    ) -> Result<(), StoreError> {
        for &(step_shard, index) in &survey.attempts[&attempt].entries {
            let mut entry = match self.payloads.get(&(step_shard, index)) {
                Some(payload) => Entry::decode(payload.clone())?,
                None => read_entry(log, step_shard, index)?,
            };

            let payload = match &mut entry.step {
                CommitStep::Outcome { prepared, .. }
                    if step_shard == shard && *prepared == emptied =>
                {
                    placeholder(index, &entry)
                }
                CommitStep::Decision { parts, .. } | CommitStep::Outcome { parts, .. } => {
                    if let Some((_, entries)) = parts.0.iter_mut().find(|(of, _)| *of == shard) {
                        *entries -= 1;
                    }
                    parts.0.retain(|(_, entries)| *entries > 0);
                    entry.encode().map_err(unwritable)?
                }
                CommitStep::Events | CommitStep::Prepare { .. } => continue,
            };
            self.payloads.insert((step_shard, index), payload);
        }
        Ok(())
    }
}

/// Returns the encoded ids of a shard's aggregates that have a repeated version.
fn find_repeating<D: Domain>(
    log: &LogStore,
    survey: &Survey,
    shard: ShardId,
) -> Result<BTreeSet<Vec<u8>>, StoreError> {
    let mut highest: FxHashMap<Vec<u8>, Version> = FxHashMap::default();
    let mut repeating = BTreeSet::new();

    survey.each_effective(log, shard, |index, entry| {
        for ordinals in entry.events.by_aggregate() {
            let first = entry.events.at(ordinals.start);
            let highest = highest.entry(first.aggregate.to_vec()).or_default();
            if first.version > highest.next() {
                let id = D::decode_id(first.aggregate)?;
                let missing = highest.next();
                return Err(StoreError::Corrupted(format!(
                    "version {missing} of {id} is missing before log entry {} of shard {shard}",
                    index.0
                )));
            }
            if first.version <= *highest {
                repeating.insert(first.aggregate.to_vec());
            }
            *highest = entry.events.at(ordinals.end - 1).version.max(*highest);
        }
        Ok(())
    })?;
    Ok(repeating)
}

/// Encodes `entry` with other events. Only a decision can exist without any.
fn finish(events: EntryBuilder, index: LogIndex, entry: &Entry) -> Bytes {
    if events.is_empty() && !matches!(entry.step, CommitStep::Decision { .. }) {
        return placeholder(index, entry);
    }
    events.finish_step(entry.timestamp, entry.sequence, &entry.step)
}

fn unwritable(error: EntryError) -> StoreError {
    StoreError::Corrupted(format!("could not renumber a log entry: {error}"))
}
