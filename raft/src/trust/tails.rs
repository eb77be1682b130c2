//! Compares the entries that two members hold, but do not both know as committed.
//!
//! Restored nodes can elect the same leader in the same term again, so two histories can have equal log ids. After a
//! crash, a member does not know whether its newest entries are committed. It would take them for the leader's, and apply them.
//!
//! ```text
//! both send   Runs     for each log: the last entry of each leader in the common tail
//! both send   Stamps   the timestamps at the newest entry whose log id both have
//! ```
//!
//! A leader writes one entry at each index, so one log id with two timestamps proves a difference, committed or not.

use std::collections::BTreeMap;
use std::io;
use std::ops::RangeInclusive;

use openraft::raft::AppendEntriesRequest;
use rotabase_engine::entry::EntryReader;
use rotabase_engine::log::{Leader, RowKind};
use rotabase_engine::position::{LogIndex, ShardId};

use super::Channel;
use super::comparison::{ComparedLogs, READ_TIMEOUT, exchange, malformed};
use super::divergence::{Difference, LogName};
use crate::replica::records::leader_id_of;
use crate::replica::type_config::{LeaderId, TypeConfig};
use crate::storage::shard_log::{ShardLog, read_row};

/// The number of leaders that a member reports for a tail, beginning with its oldest.
const RUNS_MAX: usize = 8;

/// The number of entries in which a member looks for one with events.
const STAMPS_MAX: usize = 8;

/// The entries of each log that both members hold, and that at least one of them does not know as committed.
pub(super) type Tails = [(LogName, RangeInclusive<LogIndex>)];

/// The last entry of each leader in a tail, in the order of the log.
pub(crate) type Runs = Vec<(LogIndex, Leader)>;

/// The leader and the timestamp of consecutive entries, newest first. Only the last one can have events, and the others
/// have the timestamp 0. Each pair comes from one row, so a concurrent truncation cannot mix two entries.
pub(crate) type Stamps = Vec<(Leader, u64)>;

impl ComparedLogs {
    /// Exchanges the tails' messages, and returns an entry that differs although both members have its log id.
    pub(super) async fn compare_tails(
        &self,
        tails: &Tails,
        connection: &mut dyn Channel,
    ) -> io::Result<Option<Difference>> {
        if tails.is_empty() {
            return Ok(None);
        }

        let own_runs: Vec<Runs> = tails.iter().map(|(name, tail)| self.runs(*name, tail)).collect();
        let other_runs = exchange(connection, &own_runs).await?;
        if other_runs.len() != own_runs.len() {
            return Err(malformed("the peer has compared other tails"));
        }

        let deadline = tokio::time::Instant::now() + READ_TIMEOUT;
        let mut own_stamps: Vec<(Difference, Stamps)> = Vec::new();
        for (&(log, _), (own, other)) in tails.iter().zip(own_runs.iter().zip(&other_runs)) {
            let Some(index) = newest_common_id(own, other) else { continue };
            let (space, shard) = log;
            let stamps =
                self.read(space, deadline, move |log| Some(stamps(log, shard, index))).await;
            own_stamps.push((Difference { log, index }, stamps.unwrap_or_default()));
        }
        let other_stamps = exchange(connection, &own_stamps).await?;

        let mut pairs = own_stamps.iter().zip(&other_stamps);
        let differing = pairs.find(|(own, other)| own.0 == other.0 && contradict(&own.1, &other.1));
        Ok(differing.map(|((entry, _), _)| *entry))
    }

    /// Returns the leader of an entry in a local log.
    pub(crate) fn leader_at(&self, (space, shard): LogName, index: LogIndex) -> Option<LeaderId> {
        self.log(space)?.leader_at(shard, index).map(leader_id_of)
    }

    fn runs(&self, (space, shard): LogName, tail: &RangeInclusive<LogIndex>) -> Runs {
        let Some(log) = self.log(space) else { return Runs::new() };
        let runs = log.store.last_of_each_leader(shard, *tail.start(), *tail.end());
        runs.into_iter().take(RUNS_MAX).collect()
    }
}

/// Returns the newest index at which both tails can have an entry of the same leader.
fn newest_common_id(own: &Runs, other: &Runs) -> Option<LogIndex> {
    let common = |(last, leader): &(LogIndex, Leader)| {
        other.iter().find(|(_, it)| it == leader).map(|(end, _)| *last.min(end))
    };
    own.iter().filter_map(common).max()
}

/// Reads the entries from `index` back to the newest one with events. It stops at an archived or unreadable entry.
fn stamps(log: &ShardLog, shard: ShardId, index: LogIndex) -> Stamps {
    let mut stamps = Stamps::new();
    for index in (log.first_local(shard).0..=index.0).rev().take(STAMPS_MAX) {
        let Ok(row) = read_row(log, shard, LogIndex(index)) else { break };
        let leader = row.leader;
        if row.kind == RowKind::Events {
            stamps.extend(EntryReader::new(row.payload).ok().map(|it| (leader, it.timestamp().0)));
            break;
        }
        stamps.push((leader, 0));
    }
    stamps
}

fn contradict(own: &Stamps, other: &Stamps) -> bool {
    own.iter().zip(other).any(|(own, other)| own.0 == other.0 && own.1 != other.1)
}

/// The last entry of each log that has any, with its leader.
pub(super) type LastEntries = BTreeMap<LogName, (LogIndex, LeaderId)>;

/// The entries that this node held before a connection began, and that the peer lacked afterwards. Each range has the
/// leader of its last entry.
#[derive(Debug)]
pub(crate) struct Uncompared(pub(super) BTreeMap<LogName, (RangeInclusive<LogIndex>, LeaderId)>);

impl Uncompared {
    /// Fails if the peer has since written one of these log ids itself, which takes a term that it has led twice. openraft
    /// would keep the older entry. The next connection compares the two. `stored` returns the leader of a local entry.
    pub(crate) fn check(
        &self,
        log: LogName,
        request: &AppendEntriesRequest<TypeConfig>,
        stored: impl Fn(LogIndex) -> Option<LeaderId>,
    ) -> io::Result<()> {
        let Some((range, last_leader)) = self.0.get(&log) else { return Ok(()) };
        // A later leader overwrites such entries with ids of its own.
        let leader = request.vote.leader_id;
        if leader > *last_leader {
            return Ok(());
        }

        let mut ids =
            request.prev_log_id.into_iter().chain(request.entries.iter().map(|it| it.log_id));
        let is_held = |index| range.contains(&index) && stored(index) == Some(leader);
        if ids.any(|id| id.leader_id == leader && is_held(LogIndex(id.index))) {
            return Err(io::Error::other(
                "the leader has reused the log id of an entry that it lacked",
            ));
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::replica::type_config::{LogId, Vote};

    fn leader(term: u64) -> Leader {
        Leader { term, node: 1 }
    }

    #[test]
    fn tails_are_compared_at_their_newest_common_leader() {
        let runs = |runs: &[(u64, u64)]| -> Runs {
            runs.iter().map(|(last, term)| (LogIndex(*last), leader(*term))).collect()
        };
        let (one, other) = (runs(&[(4, 2), (9, 3)]), runs(&[(4, 2), (6, 3), (9, 4)]));

        assert_eq!(newest_common_id(&one, &other), Some(LogIndex(6)));
        assert_eq!(newest_common_id(&other, &one), Some(LogIndex(6)));
        assert_eq!(newest_common_id(&one, &runs(&[(9, 5)])), None);
    }

    #[test]
    fn only_a_leader_of_the_held_entries_can_reuse_their_ids() {
        let leader = |term| leader_id_of(leader(term));
        let log = (0, ShardId(0));
        let held = (LogIndex(6)..=LogIndex(10), leader(3));
        let uncompared = Uncompared([(log, held)].into());
        let accepts = |term, index| {
            let request = AppendEntriesRequest {
                vote: Vote { leader_id: leader(term), committed: true },
                prev_log_id: Some(LogId { leader_id: leader(term), index }),
                entries: Vec::new(),
                leader_commit: None,
            };
            uncompared.check(log, &request, |it| Some(leader(if it.0 < 9 { 2 } else { 3 }))).is_ok()
        };

        assert!(!accepts(3, 9));
        assert!(!accepts(2, 6), "an earlier leader of the tail");
        assert!(accepts(2, 5), "both had this entry");
        assert!(accepts(2, 9), "a deposed leader has written another entry there");
        assert!(accepts(4, 6), "a later leader has overwritten the tail");
    }

    #[test]
    fn only_entries_of_one_leader_contradict_each_other() {
        let own = vec![(leader(4), 0), (leader(3), 50)];

        assert!(contradict(&own, &vec![(leader(4), 0), (leader(3), 51)]));
        assert!(contradict(&own, &vec![(leader(4), 52)]));
        assert!(!contradict(&own, &own));
        assert!(!contradict(&own, &vec![(leader(5), 52)]), "an overwritten tail");
        assert!(!contradict(&own, &Stamps::new()), "an unreadable entry");
    }
}
