//! Repairs a corrupt log by rebuilding it in a new directory. Readable entries are copied, and the others are fetched
//! from a node that has the same log.
//!
//! RocksDB neither reads a block with a wrong checksum nor compacts its file, so rewriting the entries in place would
//! not help. The caller replaces the corrupt directory once the new one is complete.

use std::ops::ControlFlow;
use std::path::Path;
use std::sync::Arc;

use bytes::Bytes;

use crate::db::{Db, DbOptions, Direction, Durability, Family, KeyRange, StoreError};
use crate::entry::EntryReader;
use crate::env::Timestamp;
use crate::log::{
    Committed, Identity, Leader, LogChange, LogOptions, LogRow, LogStore, RowKind, families, meta,
    row,
};
use crate::position::{LogIndex, ShardId};
use crate::rebuild::{rebuild_derived, recorded_commit_index};

/// The number of bytes of log entries to copy in one batch.
const COPIED_BYTES: usize = 4 << 20;

/// The maximum distance, in entries, to search for a readable entry after a corrupt one.
const SEARCH_DISTANCE_MAX: u64 = 1 << 40;

/// Looks up a metadata record of the replication layer, such as the vote, by name.
pub type MetadataLookup<'r> = dyn Fn(&str) -> Result<Option<Bytes>, StoreError> + 'r;

/// A source of the log entries that cannot be read locally.
pub trait EntrySource {
    /// Called before a shard is copied, with access to its metadata records.
    fn begin(&mut self, _shard: ShardId, _record: &MetadataLookup<'_>) -> Result<(), StoreError> {
        Ok(())
    }

    /// Called before a shard is copied, with the log's identity and the commit index that the shard has saved.
    fn describe_log(&mut self, _identity: Identity, _committed: Option<Committed>) {}

    /// Returns consecutive entries of the newest log of a shard starting at `from`, or an empty list if that log ends
    /// before it. They replace the local entries from there on.
    fn rows(&mut self, shard: ShardId, from: LogIndex) -> Result<Vec<LogRow>, StoreError>;

    /// Returns consecutive entries of a gap starting at `from`, from a log that [matches](Gap::compare_end) at the gap's
    /// end. An empty list discards the intact entries after the gap, so they must be uncommitted or be resent.
    fn gap_rows(&mut self, gap: &Gap<'_>, from: LogIndex) -> Result<Vec<LogRow>, StoreError>;

    /// Returns whether the repaired log of a shard may lack committed entries, because replication will resend them.
    fn resends(&self, _shard: ShardId) -> bool {
        false
    }
}

/// Unreadable entries that an intact one follows.
#[derive(Debug)]
pub struct Gap<'l> {
    shard: ShardId,
    /// The intact entries after the gap. There is at least one.
    following: Vec<LogRow>,
    /// The first index of each leader, as the local log has recorded it.
    leaders: &'l [(LogIndex, Leader)],
}

/// How another log compares with the local one at the end of a [`Gap`].
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum GapEnd {
    /// It has the same entry, and therefore the same entries before it.
    Same,
    /// It ends earlier, or has another leader's entry.
    Absent,
    /// It has other events under the same log id, as a node can after a restore from a snapshot.
    Diverged,
}

impl Gap<'_> {
    /// Returns the shard whose log has the gap.
    pub fn shard(&self) -> ShardId {
        self.shard
    }

    /// Returns the first intact entry after the gap.
    pub fn end(&self) -> &LogRow {
        &self.following[0]
    }

    /// Returns the leader of the last entry of the local log.
    pub fn last_leader(&self) -> Leader {
        self.leaders.last().map_or(self.end().leader, |(_, leader)| *leader)
    }

    /// Compares another log's entries, which start at the index of [`Self::end`], with the local ones. The later
    /// entries count too, because only an entry with events has a timestamp.
    pub fn compare_end(&self, others: &[LogRow]) -> GapEnd {
        let pairs = self.following.iter().zip(others);
        let mut shared = pairs
            .take_while(|(own, other)| (own.index, own.leader) == (other.index, other.leader))
            .peekable();

        if shared.peek().is_none() {
            GapEnd::Absent
        } else if shared.all(|(own, other)| timestamp(own) == timestamp(other)) {
            GapEnd::Same
        } else {
            GapEnd::Diverged
        }
    }

    /// Returns those of `rows` that lie in the gap. Returns `None` unless they are consecutive from `from`, and have
    /// the leaders that the local log has recorded.
    pub fn select(&self, from: LogIndex, mut rows: Vec<LogRow>) -> Option<Vec<LogRow>> {
        let recorded = |index| {
            let after = self.leaders.partition_point(|(first, _)| *first <= index);
            after.checked_sub(1).map(|at| self.leaders[at].1)
        };
        let fits = |(row, index): (&LogRow, u64)| {
            row.index.0 == index && recorded(row.index) == Some(row.leader)
        };

        rows.retain(|row| row.index < self.end().index);
        (!rows.is_empty() && rows.iter().zip(from.0..).all(fits)).then_some(rows)
    }
}

/// The number of entries in a repaired log, by source.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct RepairReport {
    /// The number of entries copied from the local log.
    pub copied: u64,
    /// The number of entries fetched from the [`EntrySource`].
    pub fetched: u64,
}

/// Writes a repaired version of the log in `corrupt` to the new directory `to`. The corrupt log must not be open.
pub fn repair_log(
    corrupt: &Path,
    to: &Path,
    db: &DbOptions,
    missing: &mut dyn EntrySource,
) -> Result<RepairReport, StoreError> {
    let old = Db::open(corrupt, &families(), db)?;
    let log = old.family("log");
    let records = old.family("meta");
    let identity = meta::read_identity(&old, records)?.ok_or_else(|| {
        StoreError::Incompatible(format!("\"{}\" does not hold a Rotabase log", corrupt.display()))
    })?;
    let options = LogOptions { create: Some(identity), db: db.clone(), ..LogOptions::default() };
    let new = LogStore::open(to, &options)?;
    let mut mending =
        LogRepair { old, log, records, new, missing, report: RepairReport::default() };
    for shard in mending.new.shards() {
        mending.copy_shard(shard)?;
        mending.copy_records(shard)?;
    }
    let LogRepair { old, new, report, .. } = mending;
    drop(old);
    rebuild_derived(&new, &recorded_commit_index)?;
    new.flush()?;
    Ok(report)
}

struct LogRepair<'m> {
    old: Arc<Db>,
    log: Family,
    records: Family,
    new: Arc<LogStore>,
    missing: &'m mut dyn EntrySource,
    report: RepairReport,
}

/// The reason why a read of consecutive entries stopped.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum RunEnd {
    /// The batch is full, and more entries may follow.
    More,
    /// The log ended.
    Log,
    /// The next entry is corrupt or missing.
    Corruption,
}

/// The result of seeking the first entry at or after an index.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
enum SeekResult {
    Row(LogIndex),
    Nothing,
    Corruption,
}

/// How the source's log continues the new one.
enum Continuation {
    /// These entries follow. There are none if the source's log ends.
    Rows(Vec<LogRow>),
    /// The source has another leader's entry in place of the last one.
    Replaced(LogIndex),
}

impl LogRepair<'_> {
    fn copy_shard(&mut self, shard: ShardId) -> Result<(), StoreError> {
        let record =
            |name: &str| meta::read(&self.old, self.records, &meta::key(shard, name.as_bytes()));
        self.missing.begin(shard, &record)?;
        let committed = self.committed(shard)?;
        self.missing.describe_log(self.new.identity(), committed);
        let leaders = meta::read_leaders(&self.old, self.records, shard)?;
        let mut next = LogIndex(0);
        loop {
            let (rows, end) = self.read_run(shard, next)?;
            next.0 += count(&rows);
            self.report.copied += count(&rows);
            self.append(shard, rows)?;
            match end {
                RunEnd::More => {}
                RunEnd::Log => return Ok(()),
                RunEnd::Corruption => match self.next_readable(shard, next)? {
                    Some(intact) if self.fetch_gap(shard, next, intact, &leaders)? => next = intact,
                    _ => return self.fetch_end(shard),
                },
            }
        }
    }

    /// Reads one batch of consecutive intact entries, starting at `from`.
    fn read_run(
        &self,
        shard: ShardId,
        from: LogIndex,
    ) -> Result<(Vec<LogRow>, RunEnd), StoreError> {
        let mut rows = Vec::new();
        let mut bytes = 0;
        let mut next = from;
        let mut end = RunEnd::Log;

        let scanned =
            self.old.scan(&self.range(shard, from), Direction::Forward, &mut |key, value| {
                let row = LogRow::decode(shard, key, value).ok().filter(|row| row.index == next);
                let Some(row) = row else {
                    end = RunEnd::Corruption;
                    return ControlFlow::Break(());
                };

                next.0 += 1;
                bytes += row.bytes();
                rows.push(row);
                if bytes < COPIED_BYTES {
                    return ControlFlow::Continue(());
                }
                end = RunEnd::More;
                ControlFlow::Break(())
            });

        match scanned {
            Ok(()) => Ok((rows, end)),
            Err(StoreError::Corrupted(_)) => Ok((rows, RunEnd::Corruption)),
            Err(error) => Err(error),
        }
    }

    fn range(&self, shard: ShardId, from: LogIndex) -> KeyRange {
        row::key_range(self.log, shard, from, LogIndex(u64::MAX))
    }

    fn seek_entry(&self, shard: ShardId, from: LogIndex) -> Result<SeekResult, StoreError> {
        match self.old.first(&self.range(shard, from), Direction::Forward) {
            Ok(None) => Ok(SeekResult::Nothing),
            Ok(Some((key, value))) => {
                let row = LogRow::decode(shard, &key, &value);
                Ok(row.map_or(SeekResult::Corruption, |row| SeekResult::Row(row.index)))
            }
            Err(StoreError::Corrupted(_)) => Ok(SeekResult::Corruption),
            Err(error) => Err(error),
        }
    }

    /// Finds the first readable entry after the corrupt entry `at`, by exponential and then binary search. Returns
    /// `None` if there is none.
    fn next_readable(&self, shard: ShardId, at: LogIndex) -> Result<Option<LogIndex>, StoreError> {
        let mut corrupt = at.0;
        let mut step = 1;
        let mut found = loop {
            match self.seek_entry(shard, LogIndex(at.0 + step))? {
                SeekResult::Corruption if step >= SEARCH_DISTANCE_MAX => return Ok(None),
                SeekResult::Corruption => (corrupt, step) = (at.0 + step, step * 2),
                found => break found,
            }
        };
        let mut sound = at.0 + step;
        while corrupt + 1 < sound {
            let middle = corrupt + (sound - corrupt) / 2;
            match self.seek_entry(shard, LogIndex(middle))? {
                SeekResult::Corruption => corrupt = middle,
                nearer => (sound, found) = (middle, nearer),
            }
        }
        Ok(if let SeekResult::Row(index) = found { Some(index) } else { None })
    }

    /// Fetches the entries from `from` up to the intact entry `end`. Returns `false` if the source gives that entry up.
    fn fetch_gap(
        &mut self,
        shard: ShardId,
        from: LogIndex,
        end: LogIndex,
        leaders: &[(LogIndex, Leader)],
    ) -> Result<bool, StoreError> {
        let (following, _) = self.read_run(shard, end)?;
        if following.is_empty() {
            return Err(StoreError::Io(format!(
                "log entry {} of shard {shard} was readable only once",
                end.0
            )));
        }
        let gap = Gap { shard, following, leaders };

        let mut next = from;
        while next < end {
            let rows = self.missing.gap_rows(&gap, next)?;
            if rows.is_empty() {
                return Ok(false);
            }

            let rows = gap.select(next, rows).ok_or_else(|| differs(shard, next))?;
            next.0 += count(&rows);
            self.append_fetched(shard, rows)?;
        }
        Ok(true)
    }

    /// Completes the new log with the source's entries.
    ///
    /// The newest local entries may be uncommitted, and a later leader may have replaced them on the source. As in
    /// Raft's replication, an entry is therefore appended only after the one that precedes it on the source. Otherwise
    /// the log would end like the leader's, and the node would apply uncommitted entries.
    fn fetch_end(&mut self, shard: ShardId) -> Result<(), StoreError> {
        let committed = self.committed(shard)?;
        let mut copied_end = self.new.marks(shard).last;
        loop {
            let last = self.new.marks(shard).last;
            match self.continuation(shard, last)? {
                Continuation::Rows(rows) if rows.is_empty() => break,
                Continuation::Rows(rows) => self.append_fetched(shard, rows)?,
                Continuation::Replaced(index) if committed.is_some_and(|it| it.index >= index) => {
                    return Err(differs(shard, index));
                }
                Continuation::Replaced(index) => {
                    let keep = index.0.checked_sub(1).map(LogIndex);
                    self.write(&self.new.accept_truncate(shard, keep))?;
                    if keep < copied_end {
                        self.report.copied -= 1;
                        copied_end = keep;
                    } else {
                        self.report.fetched -= 1;
                    }
                }
            }
        }

        // The caller deletes the corrupt log, which may have the only copy of committed entries.
        let lost = committed.filter(|it| self.new.leader_at(shard, it.index) != Some(it.leader));
        match lost {
            Some(lost) if !self.missing.resends(shard) => Err(StoreError::Incompatible(format!(
                "no other node has supplied the committed log entries of shard {shard} up to {}",
                lost.index.0
            ))),
            _ => Ok(()),
        }
    }

    /// Requests the source's entries after `last`, which is the last one of the new log.
    fn continuation(
        &mut self,
        shard: ShardId,
        last: Option<LogIndex>,
    ) -> Result<Continuation, StoreError> {
        let Some(last) = last else {
            return Ok(Continuation::Rows(self.fetch(shard, LogIndex(0))?));
        };

        let mut rows = self.fetch(shard, last)?;
        while let [only] = rows.as_slice() {
            // One large entry can fill a response. The source's log can change between two requests, so the following
            // entries count only if the preceding one is the same before and after them.
            let leader = only.leader;
            let following = self.fetch(shard, LogIndex(last.0 + 1))?;
            rows = self.fetch(shard, last)?;
            if rows.first().is_some_and(|it| it.leader == leader) {
                rows.truncate(1);
                rows.extend(following);
                break;
            }
        }
        if rows.is_empty() {
            return Ok(Continuation::Rows(rows));
        }

        let (own, other) = (self.new.get(shard, last)?, rows.remove(0));
        match own.filter(|own| own.leader == other.leader) {
            // Nodes that were restored from snapshots can use a log id twice.
            Some(own) if timestamp(&own) != timestamp(&other) => Err(differs(shard, last)),
            Some(_) => Ok(Continuation::Rows(rows)),
            None => Ok(Continuation::Replaced(last)),
        }
    }

    /// Requests entries from the source, and checks that they are consecutive from `from`.
    fn fetch(&mut self, shard: ShardId, from: LogIndex) -> Result<Vec<LogRow>, StoreError> {
        let rows = self.missing.rows(shard, from)?;
        match rows.iter().zip(from.0..).find(|(row, index)| row.index.0 != *index) {
            Some((_, index)) => Err(differs(shard, LogIndex(index))),
            None => Ok(rows),
        }
    }

    /// Returns the commit index that the corrupt log has saved.
    fn committed(&self, shard: ShardId) -> Result<Option<Committed>, StoreError> {
        let key = meta::key(shard, meta::COMMITTED.as_bytes());
        let record = meta::read(&self.old, self.records, &key)?;
        Ok(record.map(|record| Committed::decode(&record)).transpose()?)
    }

    fn append_fetched(&mut self, shard: ShardId, rows: Vec<LogRow>) -> Result<(), StoreError> {
        self.report.fetched += count(&rows);
        self.append(shard, rows)
    }

    fn append(&self, shard: ShardId, rows: Vec<LogRow>) -> Result<(), StoreError> {
        if rows.is_empty() {
            return Ok(());
        }
        self.write(&self.new.accept_append(shard, rows))
    }

    fn write(&self, change: &LogChange) -> Result<(), StoreError> {
        let mut batch = self.new.db().batch();
        let mark = self.new.put(change, &mut batch, &mut Vec::new());
        self.new.db().write(batch, Durability::Wal)?;
        if let Some(mark) = mark {
            self.new.mark_written(mark);
        }
        Ok(())
    }

    /// Copies the replication layer's metadata records. Leader records are skipped, because appending the entries
    /// recreates them.
    fn copy_records(&self, shard: ShardId) -> Result<(), StoreError> {
        let last = self.new.marks(shard).last;
        // Drop a commit index that is past the end of the repaired log. The node learns it again through replication.
        let is_known = self.committed(shard)?.map(|it| it.index) <= last;
        let mut batch = self.new.db().batch();
        let prefix = meta::key(shard, b"");
        self.old.scan(
            &KeyRange::prefix(self.records, prefix),
            Direction::Forward,
            &mut |key, value| {
                // Skip the record of the first locally stored index, because the repaired log starts at index 0.
                let is_first = key.ends_with(meta::FIRST);
                if !meta::is_leader_key(key)
                    && !is_first
                    && (is_known || !meta::is_committed_key(key))
                {
                    batch.put(self.new.families().meta, key, value);
                }
                ControlFlow::Continue(())
            },
        )?;
        self.new.db().write(batch, Durability::Wal)
    }
}

/// Returns the timestamp of an entry with events.
fn timestamp(row: &LogRow) -> Option<Timestamp> {
    let entry = (row.kind == RowKind::Events).then(|| EntryReader::new(row.payload.clone()))?;
    entry.ok().map(|entry| entry.timestamp())
}

fn differs(shard: ShardId, index: LogIndex) -> StoreError {
    let index = index.0;
    StoreError::Incompatible(format!(
        "log entry {index} of shard {shard} differs from another node's entry"
    ))
}

fn count(rows: &[LogRow]) -> u64 {
    u64::try_from(rows.len()).expect("fits")
}
