//! Finds and drops *torn* transactions: those that have committed in one shard's log, but lack entries in another.
//!
//! The shards of a member, a read replica or a backup advance independently, so their logs normally end with torn
//! transactions. The missing entries arrive later. Once such logs become a database of their own, they never do, and
//! readers would wait forever. A conversion therefore plans and applies a [`TornRepair`] before [`crate::rebootstrap`].
//!
//! The repair turns each commit of a torn transaction into an abort. An aggregate's versions have no gaps, so it also
//! drops the later changes of the same aggregates, and their whole transactions. All other changes stay.
//!
//! Earlier releases converted logs without this repair. If the converted database has acknowledged writes that build on a
//! torn transaction, the surviving entries of that transaction are kept as independent changes.
//!
//! A restore then also applies a [`Renumbering`], which needs the same survey of the logs.

mod dependencies;
mod renumber;
pub(crate) mod survey;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use bytes::Bytes;
use rotabase_engine::db::StoreError;
use rotabase_engine::entry::{Attempt, CommitStep, Entry, EntryBuilder, EntryCounts, EntryError};
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::LogStore;
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::writer::WriteTask;
use uuid::Uuid;

use self::dependencies::{Dependencies, Unit};
pub use self::renumber::{Renumbering, ReplacedEvent, ResolveConflict};
use self::survey::Survey;
use crate::storage::directory::DirectoryStore;
use crate::storage::shard_log::submit_and_wait;

/// The name of the first shard's metadata record that marks a converted log as free of torn transactions.
const WHOLE: &str = "whole_transactions";

/// The effect of a repair on one transaction.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum RepairEffect {
    /// The transaction is torn, and is dropped.
    DroppedAsTorn,
    /// The transaction is dropped, because it changes an aggregate after a dropped transaction.
    DroppedAsDependent,
    /// The transaction is torn. Its surviving entries stay, because writes after an earlier conversion build on them.
    KeptInPart,
}

/// A transaction that a repair affects.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct AffectedTransaction {
    /// The transaction's id, if any of its events is in the log.
    pub id: Option<Uuid>,
    /// The time of its commit.
    pub timestamp: Timestamp,
    /// The role that wrote it. Empty if none of its events is in the log.
    pub user: String,
    /// The number of its events in the log.
    pub events: usize,
    /// Whether it precedes an earlier conversion. Its missing entries then exist on no node.
    pub precedes_conversion: bool,
    /// The effect of the repair.
    pub effect: RepairEffect,
}

/// The changes that leave only whole transactions in a node's logs.
#[derive(Debug, Default)]
pub struct TornRepair {
    transactions: Vec<AffectedTransaction>,
    payloads: BTreeMap<(ShardId, LogIndex), Bytes>,
}

impl TornRepair {
    /// Reads the logs of all shards, including archived entries, and counts every entry as committed. Changes nothing.
    pub fn plan(log: &LogStore) -> Result<Self, StoreError> {
        // A single log holds the prepares of each decision.
        if log.identity().shards == 1 {
            return Ok(Self::default());
        }

        let survey = Survey::of(log)?;
        let mut dependencies = Dependencies::new(log, &survey);
        let effects = dependencies.effects()?;
        let mut repair = Self { transactions: dependencies.describe(&effects), ..Self::default() };

        let effect = |unit| effects.get(&unit).copied();
        let is_aborted = |attempt| {
            survey.attempts[&attempt].commit.is_none()
                || effect(Unit::Attempt(attempt)).is_some_and(|it| it != RepairEffect::KeptInPart)
        };

        for shard in log.shards() {
            let affected = dependencies.affected_from(shard)..u64::MAX;
            survey.each_entry(log, shard, affected, |index, payload| {
                let entry = Entry::decode_verified(payload)?;
                // A leader replays the open prepares when it starts, and this one may build on dropped events.
                let is_open = survey.open_prepares.contains(&(shard, index));
                let replaced = if is_open && entry.step.attempt().is_some_and(is_aborted) {
                    Some(placeholder(index, &entry))
                } else {
                    replacement((shard, index), &entry, &effect)
                        .map_err(|error| StoreError::Corrupted(error.to_string()))?
                };
                repair.payloads.extend(replaced.map(|payload| ((shard, index), payload)));
                Ok(())
            })?;
        }

        Ok(repair)
    }

    /// Returns the affected transactions in the order of their timestamps. Empty if the logs need no repair.
    pub fn transactions(&self) -> &[AffectedTransaction] {
        &self.transactions
    }

    /// Changes the logs. See [`LogStore::rewrite`] for the conditions. The caller must delete the projections first.
    pub fn apply(&self, log: &Arc<LogStore>, random: u64) -> Result<(), StoreError> {
        log.rewrite(&self.payloads, random)
    }
}

/// Returns whether an earlier release converted this log, so that it may contain torn transactions.
pub fn may_be_torn(log: &LogStore) -> Result<bool, StoreError> {
    Ok(!crate::origins(log)?.is_empty() && log.meta(ShardId(0), WHOLE)?.is_none())
}

/// Records that a converted log contains only whole transactions.
pub async fn record_whole(store: &DirectoryStore) -> Result<(), StoreError> {
    let record =
        |done| WriteTask::Meta { shard: ShardId(0), name: WHOLE, value: Bytes::new(), done };
    submit_and_wait(&store.shard_log(), record).await
}

/// Returns an entry without any effect to replace `entry`. It is an abort, because readers expect an ordinary entry to
/// have events.
fn placeholder(index: LogIndex, entry: &Entry) -> Bytes {
    let attempt = Attempt::new(entry.timestamp, index.0);
    let abort = CommitStep::Decision { attempt, commit: false, parts: EntryCounts::default() };
    EntryBuilder::new().finish_step(entry.timestamp, entry.sequence, &abort)
}

/// Returns the new payload of an entry, or `None` if it stays. Every entry keeps its sequence number.
fn replacement(
    (shard, index): (ShardId, LogIndex),
    entry: &Entry,
    effect: &dyn Fn(Unit) -> Option<RepairEffect>,
) -> Result<Option<Bytes>, EntryError> {
    let without_events =
        |step| EntryBuilder::new().finish_step(entry.timestamp, entry.sequence, &step);

    if entry.step == CommitStep::Events {
        let statements = entry.events.iter().map(|event| event.metadata);
        let dropped: BTreeSet<u16> =
            statements.filter(|it| effect(Unit::Statement(shard, index, *it)).is_some()).collect();
        if dropped.is_empty() {
            return Ok(None);
        }

        let mut builder = EntryBuilder::new();
        for event in entry.events.iter().filter(|event| !dropped.contains(&event.metadata)) {
            let metadata = builder.metadata(&entry.metadata[usize::from(event.metadata)])?;
            builder.push(event.aggregate, event.version, event.kind, event.payload, metadata)?;
        }

        return Ok(Some(if builder.is_empty() {
            placeholder(index, entry)
        } else {
            builder.finish(entry.timestamp, entry.sequence)
        }));
    }

    let Some((attempt, _)) = entry.step.committed() else { return Ok(None) };
    let Some(effect) = effect(Unit::Attempt(attempt)) else { return Ok(None) };

    let commit = effect == RepairEffect::KeptInPart;
    let parts = EntryCounts(if commit { vec![(shard, 1)] } else { Vec::new() });
    Ok(Some(match entry.step {
        CommitStep::Outcome { prepared, .. } => {
            without_events(CommitStep::Outcome { attempt, commit, prepared, parts })
        }
        _ if commit && !entry.events.is_empty() => {
            Entry { step: CommitStep::Decision { attempt, commit, parts }, ..entry.clone() }
                .encode()?
        }
        _ => without_events(CommitStep::Decision {
            attempt,
            commit: false,
            parts: EntryCounts::default(),
        }),
    }))
}
