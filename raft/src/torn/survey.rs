//! Collects the two-phase commit steps of all shards' logs, and determines which transactions are torn.

use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

use bytes::Bytes;
use rotabase_engine::db::StoreError;
use rotabase_engine::entry::{Attempt, CommitStep, Entry, EntryCounts, EntryReader};
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::{LogRow, LogStore, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::threshold::Threshold;

use crate::node::rebootstrap::takeover_membership;

/// The number of bytes of log entries to read at a time.
const READ_BYTES: Threshold = Threshold::new(4 << 20, 128);

/// The facts from one pass over all entries. Its size grows with the number of two-phase commits.
#[derive(Debug, Default)]
pub(crate) struct Survey {
    pub(crate) attempts: BTreeMap<Attempt, Steps>,
    /// The entries whose events never take effect: void entries and aborted prepares.
    ineffective: BTreeSet<(ShardId, LogIndex)>,
    /// The prepares that have no outcome.
    pub(super) open_prepares: BTreeSet<(ShardId, LogIndex)>,
    /// The index at which each shard was last converted.
    converted_at: BTreeMap<ShardId, LogIndex>,
}

/// The entries of one commit attempt.
#[derive(Debug, Default)]
pub(crate) struct Steps {
    /// The prepares, and the entries that commit.
    pub(super) entries: Vec<(ShardId, LogIndex)>,
    /// The timestamp and the expected entries, if any entry commits.
    pub(crate) commit: Option<(Timestamp, EntryCounts)>,
    /// The shard of each entry that holds events which have not been aborted.
    stored: Vec<ShardId>,
    has_decision: bool,
}

impl Steps {
    /// Returns whether the transaction has committed somewhere, and recovery cannot complete it in all its shards.
    pub(super) fn is_torn(&self) -> bool {
        let Some((_, parts)) = self.commit.as_ref().filter(|(_, it)| it.entries() > 1) else {
            return false;
        };
        let stored = u64::try_from(self.stored.len()).expect("a usize fits 64 bits");
        !self.has_decision || stored < parts.entries()
    }
}

impl Survey {
    pub(crate) fn of(log: &LogStore) -> Result<Self, StoreError> {
        let mut survey = Self::default();
        for shard in log.shards() {
            let takeover = takeover_membership(shard);
            let (mut sequence, mut term) = (0, 0);
            each_row(log, shard, 0..u64::MAX, |row| {
                let starts_term = std::mem::replace(&mut term, row.leader.term) < row.leader.term;
                if row.kind == RowKind::Membership && starts_term && row.payload == takeover {
                    survey.converted_at.insert(shard, row.index);
                } else if row.kind == RowKind::Events {
                    let entry = EntryReader::new(row.payload)?;
                    if entry.sequence() == sequence {
                        sequence += 1;
                        survey.note_step(shard, row.index, &entry);
                    } else {
                        survey.ineffective.insert((shard, row.index));
                    }
                }
                Ok(())
            })?;
        }
        Ok(survey)
    }

    fn note_step(&mut self, shard: ShardId, index: LogIndex, entry: &EntryReader) {
        let Some(attempt) = entry.step().attempt() else { return };
        let steps = self.attempts.entry(attempt).or_default();
        if let CommitStep::Outcome { prepared, .. } = entry.step() {
            self.open_prepares.remove(&(shard, *prepared));
        }
        match entry.step() {
            CommitStep::Events | CommitStep::Decision { commit: false, .. } => return,
            CommitStep::Outcome { commit: false, prepared, .. } => {
                // The logs are read shard by shard, so the last stored entry is a prepare of this shard.
                steps.stored.pop_if(|stored| *stored == shard);
                self.ineffective.insert((shard, *prepared));
                return;
            }
            CommitStep::Prepare { .. } => {
                steps.stored.push(shard);
                self.open_prepares.insert((shard, index));
            }
            CommitStep::Decision { .. } => {
                steps.has_decision = true;
                steps.stored.extend((!entry.is_empty()).then_some(shard));
            }
            CommitStep::Outcome { .. } => {}
        }
        steps.entries.push((shard, index));
        if let Some((_, parts)) = entry.step().committed() {
            steps.commit = Some((entry.timestamp(), parts.clone()));
        }
    }

    /// Returns whether an entry precedes its shard's last conversion, or `None` if there was none.
    pub(super) fn precedes_conversion(&self, shard: ShardId, index: LogIndex) -> Option<bool> {
        self.converted_at.get(&shard).map(|converted| index < *converted)
    }

    /// Passes the payloads of a range of event entries to `visit`, except for void entries and aborted prepares.
    pub(super) fn each_entry(
        &self,
        log: &LogStore,
        shard: ShardId,
        indexes: Range<u64>,
        mut visit: impl FnMut(LogIndex, Bytes) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        each_row(log, shard, indexes, |row| {
            if row.kind != RowKind::Events || self.ineffective.contains(&(shard, row.index)) {
                return Ok(());
            }
            visit(row.index, row.payload)
        })
    }

    /// Visits the entries that hold a shard's committed events, in the order in which those take effect.
    pub(crate) fn each_effective(
        &self,
        log: &LogStore,
        shard: ShardId,
        mut visit: impl FnMut(LogIndex, &Entry) -> Result<(), StoreError>,
    ) -> Result<(), StoreError> {
        self.each_entry(log, shard, 0..u64::MAX, |index, payload| {
            let entry = Entry::decode_effective(payload)?;
            match entry.required_prepare() {
                Some(prepared) => visit(prepared, &read_entry(log, shard, prepared)?),
                None => visit(index, &entry),
            }
        })?;

        // The first leader will log the outcomes of these prepares.
        for &(_, index) in self.open_prepares.iter().filter(|(of, _)| *of == shard) {
            let entry = read_entry(log, shard, index)?;
            if entry.step.attempt().is_some_and(|it| self.attempts[&it].has_decision) {
                visit(index, &entry)?;
            }
        }
        Ok(())
    }
}

/// Reads an event entry, and verifies the checksum of each event.
pub(crate) fn read_entry(
    log: &LogStore,
    shard: ShardId,
    index: LogIndex,
) -> Result<Entry, StoreError> {
    let missing =
        || StoreError::Corrupted(format!("log entry {} of shard {shard} is missing", index.0));
    Ok(Entry::decode(log.get(shard, index)?.ok_or_else(missing)?.payload)?)
}

fn each_row(
    log: &LogStore,
    shard: ShardId,
    Range { start: mut next, end }: Range<u64>,
    mut visit: impl FnMut(LogRow) -> Result<(), StoreError>,
) -> Result<(), StoreError> {
    let end = end.min(log.last(shard).map_or(0, |(last, _)| last.0 + 1));
    while next < end {
        for row in log.read(shard, LogIndex(next)..LogIndex(end), READ_BYTES.get())? {
            next = row.index.0 + 1;
            visit(row)?;
        }
    }
    Ok(())
}
