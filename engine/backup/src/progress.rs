//! How far a copy has come in one shard, and how much has happened there.

use std::collections::BTreeMap;

use rotabase_engine::entry::{EntryReader, Step};
use rotabase_engine::env::Timestamp;
use rotabase_engine::log::{Leader, LogRow, RowKind};
use serde::{Deserialize, Serialize};

use crate::error::CopyError;

/// How far a copy has come in one shard.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Progress {
    /// The index of the row that comes next.
    pub(crate) next: u64,
    /// Who proposed the row before it.
    term: u64,
    node: u64,
    /// The entries that count: the sequence of the next one.
    entries: u64,
    /// The events that have happened.
    pub(crate) events: u64,
    /// The latest time of an entry.
    pub(crate) latest: u64,
    /// How many events each prepare without outcome holds, by its index.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    prepared: BTreeMap<u64, u64>,
}

/// What a row is to a copy.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Seen {
    /// It has no events, or they were lost before it.
    Nothing,
    /// An entry that counts.
    Entry(Timestamp, Step),
}

impl Progress {
    /// Whether the row is the last one that is there, once more.
    pub(crate) fn is_last(&self, row: &LogRow) -> bool {
        row.index.0 + 1 == self.next && row.leader == Leader { term: self.term, node: self.node }
    }

    /// How many entries count so far: the sequence of the next one.
    pub(crate) fn entries(&self) -> u64 {
        self.entries
    }

    /// Looks at the next row.
    pub(crate) fn take(&mut self, row: &LogRow) -> Result<Seen, CopyError> {
        assert!(row.index.0 == self.next, "rows follow each other");
        self.next += 1;
        (self.term, self.node) = (row.leader.term, row.leader.node);
        if row.kind != RowKind::Events {
            return Ok(Seen::Nothing);
        }
        let entry = EntryReader::new(row.payload.clone())
            .map_err(|error| CopyError::Damaged(format!("row {}: {error}", row.index.0)))?;
        if entry.sequence() != self.entries {
            return Ok(Seen::Nothing);
        }
        self.entries += 1;
        self.latest = self.latest.max(entry.timestamp().0);
        let held = u64::try_from(entry.len()).expect("an entry is short");
        match entry.step() {
            Step::Events | Step::Decision { commit: true, .. } => self.events += held,
            Step::Decision { .. } => {}
            Step::Prepare { .. } => drop(self.prepared.insert(row.index.0, held)),
            Step::Outcome { commit, prepared, .. } => {
                let held = self.prepared.remove(&prepared.0).unwrap_or(0);
                self.events += if *commit { held } else { 0 };
            }
        }
        Ok(Seen::Entry(entry.timestamp(), entry.step().clone()))
    }
}
