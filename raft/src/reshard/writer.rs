//! Encodes transactions as the entries that the leaders of the new shards would have logged.

use std::collections::BTreeMap;

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::{
    Attempt, CommitStep, EntryBuilder, EntryCounts, EntryError, Metadata, StoredEvent,
};
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::{Leader, LogRow, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};
use rotabase_engine::threshold::Threshold;
use rotabase_engine::timeline::Timeline;

use crate::cluster::BOOTSTRAP_NODE;
use crate::node::rebootstrap::takeover_membership;
use crate::placement::{first_replica_id, shard_of_encoded};

/// The size at which a transaction continues in another entry. A history reads a whole entry for one event.
const ENTRY_BYTES: Threshold = Threshold::new(256 << 10, 64);

/// The size of all shards' buffered entries at which they are appended.
const BUFFERED_BYTES_MAX: Threshold = Threshold::new(4 << 20, 128);

/// The logs of the new shards.
pub(super) struct NewLogs<'a> {
    shards: u16,
    logs: Vec<NewLog>,
    buffered_bytes: usize,
    transactions: u64,
    append: &'a mut dyn FnMut(ShardId, Vec<LogRow>) -> Result<(), StoreError>,
}

/// One shard's log, which is a membership followed by event entries.
struct NewLog {
    leader: Leader,
    /// The number of event entries.
    entries: u64,
    buffered: Vec<LogRow>,
}

/// Writes one transaction. It holds at most one unfinished entry for each shard.
pub(super) struct TransactionWriter<'l, 'a> {
    logs: &'l mut NewLogs<'a>,
    attempt: Attempt,
    deciding: ShardId,
    unfinished: BTreeMap<ShardId, EntryBuilder>,
    prepares: Vec<(ShardId, LogIndex)>,
}

impl<'a> NewLogs<'a> {
    /// Starts each log on the timeline that `random` selects.
    pub(super) fn new(
        shards: u16,
        random: u64,
        append: &'a mut dyn FnMut(ShardId, Vec<LogRow>) -> Result<(), StoreError>,
    ) -> Self {
        let term = Timeline::fork(0, random);
        let start = |shard| {
            let leader = Leader { term, node: first_replica_id(BOOTSTRAP_NODE, shard).0 };
            let payload = takeover_membership(shard);
            let first = LogRow { index: LogIndex(0), leader, kind: RowKind::Membership, payload };
            NewLog { leader, entries: 0, buffered: vec![first] }
        };

        let logs = (0..shards).map(ShardId).map(start).collect();
        Self { shards, logs, buffered_bytes: 0, transactions: 0, append }
    }

    /// Begins a transaction that has events in the shard `deciding`.
    pub(super) fn begin(
        &mut self,
        timestamp: Timestamp,
        deciding: ShardId,
    ) -> TransactionWriter<'_, 'a> {
        // The low 32 bits of a node's attempts hold its id, which is never 0.
        self.transactions += 1;
        let attempt = Attempt::new(timestamp, self.transactions << 32);

        let (unfinished, prepares) = (BTreeMap::new(), Vec::new());
        TransactionWriter { logs: self, attempt, deciding, unfinished, prepares }
    }

    /// Appends the buffered entries.
    pub(super) fn flush(&mut self) -> Result<(), StoreError> {
        for (shard, log) in (0..).map(ShardId).zip(&mut self.logs) {
            if !log.buffered.is_empty() {
                (self.append)(shard, std::mem::take(&mut log.buffered))?;
            }
        }
        self.buffered_bytes = 0;
        Ok(())
    }

    fn add(
        &mut self,
        shard: ShardId,
        events: EntryBuilder,
        timestamp: Timestamp,
        step: &CommitStep,
    ) -> Result<LogIndex, StoreError> {
        let log = &mut self.logs[usize::from(shard.0)];
        let payload = events.finish_step(timestamp, log.entries, step);
        log.entries += 1;
        let index = LogIndex(log.entries);

        let row = LogRow { index, leader: log.leader, kind: RowKind::Events, payload };
        self.buffered_bytes += row.bytes();
        log.buffered.push(row);
        if self.buffered_bytes >= BUFFERED_BYTES_MAX.get() {
            self.flush()?;
        }
        Ok(index)
    }
}

impl TransactionWriter<'_, '_> {
    /// Adds an event to the shard of its aggregate.
    pub(super) fn push(
        &mut self,
        event: StoredEvent<'_>,
        metadata: &Metadata,
    ) -> Result<(), StoreError> {
        let shard = shard_of_encoded(event.aggregate, self.logs.shards);
        let entry = self.unfinished.entry(shard).or_default();
        if entry.bytes() < ENTRY_BYTES.get() {
            match copy(event, metadata, entry) {
                Err(EntryError::Full) => {}
                copied => return copied.map_err(unwritable),
            }
        }

        let full = std::mem::take(entry);
        copy(event, metadata, entry).map_err(unwritable)?;
        self.prepare(shard, full)
    }

    /// Logs the remaining events. Unless one entry holds all events, it also logs a decision and the outcomes.
    pub(super) fn commit(mut self) -> Result<(), StoreError> {
        let Self { attempt, deciding, .. } = self;
        let timestamp = attempt.timestamp();

        // A decision's events take effect before those of its shard's prepares, which have the earlier versions.
        let has_prepared = self.prepares.iter().any(|(shard, _)| *shard == deciding);
        let decided = if has_prepared { None } else { self.unfinished.remove(&deciding) };
        let decided = decided.unwrap_or_default();
        for (shard, events) in std::mem::take(&mut self.unfinished) {
            self.prepare(shard, events)?;
        }
        if self.prepares.is_empty() {
            return self.logs.add(deciding, decided, timestamp, &CommitStep::Events).map(drop);
        }

        let mut counts = BTreeMap::from([(deciding, u32::from(!decided.is_empty()))]);
        for (shard, _) in &self.prepares {
            *counts.entry(*shard).or_default() += 1;
        }
        let parts = EntryCounts(counts.into_iter().collect());

        let decision = CommitStep::Decision { attempt, commit: true, parts: parts.clone() };
        self.logs.add(deciding, decided, timestamp, &decision)?;
        for (shard, prepared) in self.prepares {
            let step =
                CommitStep::Outcome { attempt, commit: true, prepared, parts: parts.clone() };
            self.logs.add(shard, EntryBuilder::new(), timestamp, &step)?;
        }
        Ok(())
    }

    fn prepare(&mut self, shard: ShardId, events: EntryBuilder) -> Result<(), StoreError> {
        let step = CommitStep::Prepare { attempt: self.attempt, deciding: self.deciding };
        let index = self.logs.add(shard, events, self.attempt.timestamp(), &step)?;
        self.prepares.push((shard, index));
        Ok(())
    }
}

fn copy(
    event: StoredEvent<'_>,
    metadata: &Metadata,
    entry: &mut EntryBuilder,
) -> Result<(), EntryError> {
    let metadata = entry.metadata(metadata)?;
    entry.push(event.aggregate, event.version, event.kind, event.payload, metadata)
}

fn unwritable(error: EntryError) -> StoreError {
    StoreError::Corrupted(format!("could not copy an event to its new shard: {error}"))
}
