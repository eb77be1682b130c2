//! Tracks the log position and the committed events of one shard of a backup.

use std::collections::BTreeMap;

use rotabase_engine::entry::{CommitStep, EntryReader};
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::{LogRow, RowKind};
use serde::{Deserialize, Serialize};

use crate::error::BackupError;
use crate::file::{TableOfContents, slice};

/// The progress of a backup in one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct ShardProgress {
    /// The index of the next log entry.
    pub(crate) next: u64,
    /// The Raft term of the last entry. `node` is the leader that proposed it.
    term: u64,
    node: u64,
    /// The number of valid event entries, which is also the next expected sequence number.
    pub(crate) entries: u64,
    /// The number of committed events.
    pub(crate) events: u64,
    /// The highest timestamp of any valid entry.
    pub(crate) latest: u64,
    /// The number of events in each unresolved prepare, by log index.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    prepared: BTreeMap<u64, u64>,
}

impl ShardProgress {
    /// Advances past the next log entry, and returns its timestamp and its step in two-phase commit. Returns `None` if
    /// the entry has no events, or is void because its sequence number shows that a predecessor was lost.
    pub(crate) fn take(
        &mut self,
        row: &LogRow,
    ) -> Result<Option<(Timestamp, CommitStep)>, BackupError> {
        assert!(row.index.0 == self.next, "log entries are consecutive");
        self.next += 1;
        (self.term, self.node) = (row.leader.term, row.leader.node);
        if row.kind != RowKind::Events {
            return Ok(None);
        }
        let entry = EntryReader::new(row.payload.clone())
            .map_err(|error| BackupError::Corrupt(format!("log entry {}: {error}", row.index.0)))?;
        if entry.sequence() != self.entries {
            return Ok(None);
        }
        self.entries += 1;
        self.latest = self.latest.max(entry.timestamp().0);
        let held = u64::try_from(entry.len()).expect("an entry has a bounded number of events");
        match entry.step() {
            CommitStep::Events | CommitStep::Decision { commit: true, .. } => self.events += held,
            CommitStep::Decision { .. } => {}
            CommitStep::Prepare { .. } => drop(self.prepared.insert(row.index.0, held)),
            CommitStep::Outcome { commit, prepared, .. } => {
                let held = self.prepared.remove(&prepared.0).unwrap_or(0);
                self.events += if *commit { held } else { 0 };
            }
        }
        Ok(Some((entry.timestamp(), entry.step().clone())))
    }
}

/// Advances each shard past the entries of a file that it does not cover yet. Fails if entries before them are missing.
pub(crate) fn advance(
    shards: &mut [ShardProgress],
    contents: &TableOfContents,
    file: &[u8],
) -> Result<(), BackupError> {
    for frame in &contents.frames {
        let shard = shards.get_mut(usize::from(frame.shard)).filter(|it| it.next >= frame.first);
        let shard = shard.ok_or_else(|| {
            BackupError::Corrupt(format!("log entries of shard {} are missing", frame.shard))
        })?;

        for row in frame.read(slice(file, frame.place())?)? {
            if row.index.0 == shard.next {
                shard.take(&row)?;
            }
        }
    }
    Ok(())
}
