//! Compares the data directories of two members, after the handshake of each connection.
//!
//! ```text
//! both send   Summary   the counts of moves, the ends of each log, a difference that was found earlier
//! both send   Marks     for each log that both have: the newest entry that both know as committed
//! ```
//!
//! The [tails](super::tails) after that entry follow. Both sides decide from the same messages, so they agree and neither
//! sends a verdict. "Diverged members" in `docs/internals/replication.md` has the safety argument.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;
use std::sync::{Arc, Weak};
use std::time::Duration;

use rotabase_engine::db::StoreError;
use rotabase_engine::entry::EntryReader;
use rotabase_engine::log::{Committed, Leader, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Serialize};
use tokio::sync::Semaphore;
use tokio::time::{Instant, timeout_at};

use super::divergence::{Difference, Divergence, LogName};
use super::moves::MoveCounts;
use super::tails::{LastEntries, Uncompared};
use super::{Channel, Peers, Trust};
use crate::encoding::{decode, encode};
use crate::replica::records::leader_id_of;
use crate::replica::type_config::NodeId;
use crate::storage::shard_log::{ShardLog, read_row};

/// The number of entries in which a [`Mark`] looks for a timestamp. It is part of the protocol, because nodes with
/// different values would report different timestamps for the same log.
const SEARCHED_ENTRIES: u64 = 16;

/// The time in which a comparison reads its timestamps. It omits the rest, so that a slow disk prevents no connection.
pub(super) const READ_TIMEOUT: Duration = Duration::from_secs(1);

/// The maximum number of concurrent reads, which keeps a stalled disk from occupying a thread for each attempt.
const READS_MAX: u8 = 8;

/// The first message.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Summary {
    moves: MoveCounts,
    /// The logs in which the sender has entries.
    logs: BTreeMap<LogName, LogEnds>,
    /// The reason for which the sender has rejected the receiver so far.
    known: Option<Difference>,
}

#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct LogEnds {
    committed: Option<LogIndex>,
    last: LogIndex,
}

/// The identity of a committed entry. A part that the sender could not read is `None`, and proves nothing.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Mark {
    leader: Option<Leader>,
    /// The timestamp of the newest entry with events up to this one, or 0 if none is within [`SEARCHED_ENTRIES`].
    /// Restored nodes can elect the same leader in the same term again, so the log id alone is not enough.
    timestamp: Option<u64>,
}

impl Mark {
    fn contradicts(self, other: Self) -> bool {
        self.leader.zip(other.leader).is_some_and(|(own, other)| own != other)
            || self.timestamp.zip(other.timestamp).is_some_and(|(own, other)| own != other)
    }

    fn confirms(self, other: Self) -> bool {
        self == other && self.leader.is_some() && self.timestamp.is_some()
    }
}

/// The result of a comparison that has found no difference.
#[derive(Debug)]
pub(crate) struct Compared {
    /// The peer's count of moves.
    pub(crate) moves: u64,
    pub(crate) uncompared: Uncompared,
}

/// The logs that a member compares, by network space.
#[derive(Debug)]
pub(crate) struct ComparedLogs {
    logs: BTreeMap<u8, Weak<ShardLog>>,
    /// The commit indexes that the logs had saved when the node started. Its peers connect before it has applied them.
    saved: BTreeMap<LogName, Committed>,
    reads: Arc<Semaphore>,
}

impl Default for ComparedLogs {
    fn default() -> Self {
        let reads = Arc::new(Semaphore::new(READS_MAX.into()));
        Self { logs: BTreeMap::new(), saved: BTreeMap::new(), reads }
    }
}

impl ComparedLogs {
    pub(super) fn open(logs: &[(u8, &Arc<ShardLog>)]) -> Result<Self, StoreError> {
        let mut compared = Self::default();
        for &(space, log) in logs {
            compared.logs.insert(space, Arc::downgrade(log));
            for shard in (0..log.shards()).map(ShardId) {
                compared.saved.extend(log.committed(shard)?.map(|it| ((space, shard), it)));
            }
        }
        Ok(compared)
    }

    /// Waits for the running reads, which keep a log open, and starts no more.
    pub(crate) async fn close(&self) {
        // An error means that an earlier call has closed the semaphore.
        let _all = self.reads.acquire_many(READS_MAX.into()).await;
        self.reads.close();
    }

    fn ends(&self) -> BTreeMap<LogName, LogEnds> {
        let mut ends = BTreeMap::new();
        for (space, log) in &self.logs {
            let Some(log) = log.upgrade() else { continue };
            for shard in (0..log.shards()).map(ShardId) {
                let committed = self.committed(&log, (*space, shard));
                if let Some((last, _)) = log.last(shard) {
                    ends.insert((*space, shard), LogEnds { committed, last });
                }
            }
        }
        ends
    }

    /// Returns the newest entry of a log that this node knows as committed.
    fn committed(&self, log: &ShardLog, name @ (_, shard): LogName) -> Option<LogIndex> {
        // A crash or a repair can have cut the log off before a saved commit index.
        let is_stored = |it: &&Committed| log.leader_at(shard, it.index) == Some(it.leader);
        let saved = self.saved.get(&name).filter(is_stored).map(|it| it.index);
        saved.max(log.applied(shard).map(|it| it.index))
    }

    pub(crate) fn held(&self) -> LastEntries {
        let last = |(space, shard): LogName| {
            let (index, leader) = self.log(space)?.last(shard)?;
            Some(((space, shard), (index, leader_id_of(leader))))
        };
        self.ends().into_keys().filter_map(last).collect()
    }

    pub(super) fn log(&self, space: u8) -> Option<Arc<ShardLog>> {
        self.logs.get(&space)?.upgrade()
    }

    /// Runs a blocking read of a log. Returns `None` if it fails, or has not returned by the deadline.
    pub(super) async fn read<T: Send + 'static>(
        &self,
        space: u8,
        deadline: Instant,
        read: impl FnOnce(&ShardLog) -> Option<T> + Send + 'static,
    ) -> Option<T> {
        let reading = async {
            let permit = Arc::clone(&self.reads).acquire_owned().await.ok()?;
            let log = self.log(space)?;
            let read = move || {
                let value = read(&log);
                drop((log, permit));
                value
            };
            crate::runtime::spawn_blocking(read).await.ok()?
        };
        timeout_at(deadline, reading).await.ok()?
    }

    async fn marks(&self, entries: &[(LogName, LogIndex)]) -> Vec<Mark> {
        let deadline = tokio::time::Instant::now() + READ_TIMEOUT;
        let mut marks = Vec::new();
        for &(name, index) in entries {
            marks.push(self.mark(name, index, deadline).await);
        }
        marks
    }

    async fn mark(&self, (space, shard): LogName, index: LogIndex, deadline: Instant) -> Mark {
        let Some(log) = self.log(space) else { return Mark::default() };
        let committed_leader = || {
            let is_committed = self.committed(&log, (space, shard)) >= Some(index);
            log.leader_at(shard, index).filter(|_| is_committed)
        };
        let leader = committed_leader();
        let timestamp =
            self.read(space, deadline, move |log| newest_timestamp(log, shard, index)).await;

        // A write node may have deleted the shard meanwhile, and received uncommitted entries for a new replica.
        if leader.is_none() || committed_leader() != leader {
            return Mark::default();
        }
        Mark { leader, timestamp }
    }
}

/// Reads [`Mark::timestamp`]. Returns `None` if an entry is archived or unreadable.
fn newest_timestamp(log: &ShardLog, shard: ShardId, index: LogIndex) -> Option<u64> {
    let first = (index.0 + 1).saturating_sub(SEARCHED_ENTRIES);
    for index in (first..=index.0).rev().map(LogIndex) {
        if index < log.first_local(shard) {
            return None;
        }
        let row = read_row(log, shard, index).ok()?;
        if row.kind == RowKind::Events {
            return Some(EntryReader::new(row.payload).ok()?.timestamp().0);
        }
    }
    Some(0)
}

/// Returns the newest entry that both sides know as committed in each of their common logs.
fn common_entries(own: &Summary, other: &Summary) -> Vec<(LogName, LogIndex)> {
    let common = |(name, ends): (&LogName, &LogEnds)| {
        Some((*name, ends.committed.min(other.logs.get(name)?.committed)?))
    };
    own.logs.iter().filter_map(common).collect()
}

/// Returns the entries after the [`common_entries`] that both sides hold.
fn common_tails(own: &Summary, other: &Summary) -> Vec<(LogName, RangeInclusive<LogIndex>)> {
    let tail = |(name, ends): (&LogName, &LogEnds)| {
        let others = other.logs.get(name)?;
        let tail = after(ends.committed.min(others.committed))..=ends.last.min(others.last);
        (!tail.is_empty()).then_some((*name, tail))
    };
    own.logs.iter().filter_map(tail).collect()
}

/// Returns the entries among those `held` that the `other` side lacks.
fn uncompared(held: LastEntries, other: &Summary) -> Uncompared {
    let lacked = |(name, (last, leader))| {
        let lacked = after(other.logs.get(&name).map(|it| it.last))..=last;
        (!lacked.is_empty()).then_some((name, (lacked, leader)))
    };
    Uncompared(held.into_iter().filter_map(lacked).collect())
}

fn after(index: Option<LogIndex>) -> LogIndex {
    LogIndex(index.map_or(0, |it| it.0 + 1))
}

/// Returns a difference between two members, from their summaries and their marks of the [`common_entries`].
fn find_difference(summaries: [&Summary; 2], marks: [&[Mark]; 2]) -> Option<Difference> {
    let entries = common_entries(summaries[0], summaries[1]);
    let compared = || entries.iter().zip(marks[0].iter().zip(marks[1]));
    if let Some((&(log, index), _)) = compared().find(|(_, (own, other))| own.contradicts(**other))
    {
        return Some(Difference { log, index });
    }

    // An earlier finding stands while both have the entry, unless the marks cover and confirm it. It can concern an
    // entry that a leader has not applied yet, or whose timestamp was not read this time.
    let stands = |known: &Difference| {
        let has_entry =
            |it: &&Summary| it.logs.get(&known.log).is_some_and(|ends| ends.last >= known.index);
        let is_refuted = compared().any(|(&(log, index), (own, other))| {
            log == known.log && index >= known.index && own.confirms(*other)
        });
        summaries.iter().all(has_entry) && !is_refuted
    };
    summaries.iter().filter_map(|summary| summary.known).find(stands)
}

/// Sends a message and receives the peer's.
pub(super) async fn exchange<T: Serialize + DeserializeOwned + Sync>(
    connection: &mut dyn Channel,
    own: &T,
) -> io::Result<T> {
    decode(&connection.exchange(encode(own)).await?).map_err(|error| malformed(&error.to_string()))
}

pub(super) fn malformed(why: &str) -> io::Error {
    io::Error::new(io::ErrorKind::InvalidData, why)
}

impl Trust {
    /// Fails unless this node and `peer` may use a connection whose handshake has succeeded. The side that receives
    /// appends passes the entries that it [held](ComparedLogs::held) before the handshake.
    pub(crate) async fn compare_directories(
        &self,
        peers: &dyn Peers,
        peer: NodeId,
        held: LastEntries,
        connection: &mut dyn Channel,
    ) -> io::Result<Compared> {
        let other = self.exchange_and_compare(peers, peer, connection).await?;
        self.check_peer(peer, other.moves.sender)?;
        Ok(Compared { moves: other.moves.sender, uncompared: uncompared(held, &other) })
    }

    /// Fails if a connection must close because of a finding about this node, or about the peer with this count of moves.
    pub(crate) fn check_peer(&self, peer: NodeId, moves: u64) -> io::Result<()> {
        if let Some(exclusion) = self.exclusion() {
            return Err(io::Error::other(exclusion.to_string()));
        }
        if let Some(divergence) = self.divergence(peer) {
            return Err(io::Error::other(divergence));
        }
        if moves < self.moves.counts(peer).receiver {
            return Err(io::Error::other(format!("node {peer} has an outdated data directory")));
        }
        Ok(())
    }

    /// Records the findings of a comparison, and returns the peer's summary.
    async fn exchange_and_compare(
        &self,
        peers: &dyn Peers,
        peer: NodeId,
        connection: &mut dyn Channel,
    ) -> io::Result<Summary> {
        let known = self.divergence(peer).map(|divergence| divergence.difference);
        let own = Summary { moves: self.moves.counts(peer), logs: self.logs.ends(), known };
        let other = exchange(connection, &own).await?;

        let own_marks = self.logs.marks(&common_entries(&own, &other)).await;
        let other_marks = exchange(connection, &own_marks).await?;
        if other_marks.len() != own_marks.len() {
            return Err(malformed("the peer has compared other logs"));
        }

        let in_tails = self.logs.compare_tails(&common_tails(&own, &other), connection).await?;

        // A diverged clone must not stop its original, so its count is not accepted. Nor is the difference recorded
        // under their common number, because an original that restarts may be unable to refute it.
        if let Some(difference) =
            find_difference([&own, &other], [&own_marks, &other_marks]).or(in_tails)
        {
            let divergence = Divergence { peer, difference };
            if other.moves.sender == own.moves.receiver {
                self.note_divergence(peers, divergence);
            } else {
                let directory = format!("a copied directory, because {divergence}");
                self.warn_of_directory(peer, other.moves.sender, &directory);
                self.note_diverged_copy(peers, divergence);
            }
            return Err(io::Error::other(divergence));
        }
        self.forget_diverged_copy(peer);
        if let Some(refuted) = known {
            self.forget_divergence(peer, refuted);
        }

        self.compare_moves(peers, peer, other.moves);
        Ok(other)
    }
}

#[cfg(test)]
mod tests {
    use bytes::Bytes;
    use rotabase_engine::entry::EntryBuilder;
    use rotabase_engine::env::Timestamp;
    use rotabase_engine::log::LogRow;
    use rotabase_engine::writer::WriteTask;

    use super::*;
    use crate::storage::memory::MemoryLog;

    const LOG: LogName = (0, ShardId(0));

    fn summary(committed: u64, last: u64) -> Summary {
        let ends = LogEnds { committed: Some(LogIndex(committed)), last: LogIndex(last) };
        Summary { logs: BTreeMap::from([(LOG, ends)]), ..Summary::default() }
    }

    fn mark(term: u64, timestamp: Option<u64>) -> Mark {
        Mark { leader: Some(Leader { term, node: 1 }), timestamp }
    }

    /// Returns the index of the difference, on which both sides must agree.
    fn compare(one: (&Summary, Mark), other: (&Summary, Mark)) -> Option<u64> {
        let found = find_difference([one.0, other.0], [&[one.1], &[other.1]]);
        assert_eq!(found, find_difference([other.0, one.0], [&[other.1], &[one.1]]));
        found.map(|difference| difference.index.0)
    }

    #[test]
    fn only_parts_that_both_sides_have_read_can_differ() {
        let (ahead, behind) = (summary(9, 12), summary(7, 8));
        let against = |other| compare((&ahead, mark(2, Some(50))), (&behind, other));

        assert_eq!(against(mark(2, Some(50))), None);
        assert_eq!(against(mark(2, None)), None);
        assert_eq!(against(Mark::default()), None);
        assert_eq!(against(mark(2, Some(51))), Some(7));
        assert_eq!(against(mark(3, None)), Some(7));
    }

    #[test]
    fn earlier_finding_stands_until_the_entry_is_gone_or_confirmed() {
        let known = Some(Difference { log: LOG, index: LogIndex(8) });
        let (finder, whole) = (Summary { known, ..summary(9, 9) }, mark(2, Some(50)));
        let against = |other: Summary, mark| compare((&finder, whole), (&other, mark));

        assert_eq!(against(summary(7, 8), whole), Some(8));
        assert_eq!(against(summary(8, 8), mark(2, None)), Some(8));
        assert_eq!(against(summary(8, 8), whole), None);
        assert_eq!(against(summary(7, 7), whole), None);
        assert_eq!(against(Summary::default(), whole), None);
    }

    #[test]
    fn timestamp_is_that_of_the_newest_nearby_entry_with_events() {
        let memory = MemoryLog::new(1);
        let (log, shard) = (memory.shard_log(), ShardId(0));
        let row = |index| {
            let (kind, payload) = match index {
                1 => (RowKind::Events, EntryBuilder::new().finish(Timestamp(50), 0)),
                _ => (RowKind::Blank, Bytes::new()),
            };
            LogRow { index: LogIndex(index), leader: Leader { term: 1, node: 1 }, kind, payload }
        };
        let rows = (0..=17).map(row).collect();
        log.try_submit(WriteTask::Append { shard, rows, done: Box::new(|_| ()) }).unwrap();

        let timestamps = [0, 1, 16, 17, 18].map(|it| newest_timestamp(&log, shard, LogIndex(it)));
        assert_eq!(timestamps, [Some(0), Some(50), Some(50), Some(0), None]);
    }

    #[test]
    fn saved_commit_index_counts_only_while_the_log_has_its_entry() {
        let memory = MemoryLog::new(1);
        let (log, shard) = (memory.shard_log(), LOG.1);
        let leader = |term| Leader { term, node: 1 };
        let row = |index| {
            let (kind, payload) = (RowKind::Blank, Bytes::new());
            LogRow { index: LogIndex(index), leader: leader(2), kind, payload }
        };
        let rows = (0..4).map(row).collect();
        log.try_submit(WriteTask::Append { shard, rows, done: Box::new(|_| ()) }).unwrap();

        let known = |index, term| {
            let saved = [(LOG, Committed { index: LogIndex(index), leader: leader(term) })].into();
            ComparedLogs { saved, ..ComparedLogs::default() }.committed(&log, LOG)
        };
        assert_eq!(known(2, 2), Some(LogIndex(2)));
        assert_eq!(known(2, 3), None, "the log has another entry there");
        assert_eq!(known(4, 2), None, "the log ends earlier");
    }

    #[test]
    fn summary_round_trips() {
        let known = Some(Difference { log: (1, ShardId(3)), index: LogIndex(8) });
        let summary =
            Summary { moves: MoveCounts { sender: 1, receiver: 2 }, known, ..summary(7, 9) };
        assert_eq!(decode::<Summary>(&encode(&summary)).unwrap(), summary);
    }
}
