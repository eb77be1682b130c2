//! The newest entries of each shard of a backup. A writer compares them with a log before it appends that log.
//!
//! A database whose disk was restored from a snapshot keeps its cluster ID and reuses terms and indexes, so only the
//! content of an entry reveals that the histories differ. An event entry has a timestamp and thus identifies its history.

use std::collections::VecDeque;

use rotabase_engine::log::{LogRow, RowKind};
use rotabase_engine::position::LogIndex;
use rotabase_engine::threshold::Threshold;

use crate::chain::Manifest;
use crate::error::BackupError;
use crate::location::Location;

/// The most entries in a tail. It is reached only after many elections without a write in between.
const ENTRIES_MAX: Threshold = Threshold::new(64, 2);

/// The entries of one shard from its last event entry to its end.
#[derive(Debug, Default)]
pub(crate) struct Tail {
    entries: VecDeque<LogRow>,
    /// Whether the first entry has yet to be compared with the database's log.
    pub(crate) is_unconfirmed: bool,
}

impl Tail {
    /// Reads the tail of each shard from the backup's newest files.
    pub(crate) async fn read_all(
        location: &Location,
        manifest: &Manifest,
    ) -> Result<Vec<Self>, BackupError> {
        let mut tails: Vec<Self> = (0..manifest.shards).map(|_| Self::default()).collect();
        let mut next = manifest.file.clone();
        while let Some(file) = next.filter(|_| !tails.iter().all(Self::is_whole)) {
            let contents = location.read_contents(&manifest.database, &file).await?;
            for frame in contents.frames.iter().rev() {
                let tail = tails.get_mut(usize::from(frame.shard)).filter(|tail| !tail.is_whole());
                let Some(tail) = tail else { continue };
                let bytes = location.read_frame(&manifest.database, &file, frame).await?;
                let mut entries = frame.read(&bytes).map_err(|error| error.in_file(&file.name))?;
                while let Some(entry) = entries.pop().filter(|_| !tail.is_whole()) {
                    tail.entries.push_front(entry);
                    tail.is_unconfirmed = true;
                }
            }
            next = contents.previous;
        }
        Ok(tails)
    }

    fn is_whole(&self) -> bool {
        let is_start = |entry: &LogRow| entry.kind == RowKind::Events || entry.index == LogIndex(0);
        self.entries.len() == ENTRIES_MAX.get() || self.entries.front().is_some_and(is_start)
    }

    /// Returns the index of the first entry, or 0 if the backup has no entry of the shard.
    pub(crate) fn start(&self) -> LogIndex {
        self.entries.front().map_or(LogIndex(0), |entry| entry.index)
    }

    /// Returns false if the tail has a different entry at the index of `entry`.
    pub(crate) fn agrees_with(&mut self, entry: &LogRow) -> bool {
        let Some(own) = self.entries.iter().find(|own| own.index == entry.index) else {
            return true;
        };
        self.is_unconfirmed = false;
        own == entry
    }

    /// Appends an entry that the backup has gained.
    pub(crate) fn push(&mut self, entry: &LogRow) {
        if entry.kind == RowKind::Events {
            self.entries.clear();
        } else if self.entries.len() == ENTRIES_MAX.get() {
            self.entries.pop_front();
        }
        self.entries.push_back(entry.clone());
    }
}
