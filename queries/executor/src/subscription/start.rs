//! Finds the events that a subscription skips if it starts with a snapshot or at a time.

use std::ops::ControlFlow;

use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, Position, ShardId};
use rotabase_projection::Snapshot;
use rotabase_projection::encoded::ChangeKey;
use rotabase_projection::history::between;
use rotabase_projection::rows::{Direction, ReadRows as _};
use rotabase_projection::waiting_entries::partly_folded;
use rotabase_values::context::Cancel;
use rotabase_values::error::Result;

use super::token::{PositionRange, PositionToken};

/// Returns the events that a snapshot contains, including those that overtook an incomplete transaction.
pub fn applied_events(snapshot: &Snapshot) -> Result<PositionToken> {
    let mut token = PositionToken::from(snapshot.positions().clone());
    for (shard, progress) in partly_folded(snapshot)? {
        let mut after = token.prefix.get(shard);
        for held in progress.held.into_iter().chain([LogIndex(progress.read_to.0 + 1)]) {
            let last = Position::end_of(LogIndex(held.0.saturating_sub(1)));
            if after < last {
                token.ranges.push(PositionRange { shard, after, last });
            }
            after = Position::end_of(held);
        }
    }
    Ok(token)
}

/// Returns the events of a snapshot whose time is not later than `time`, a `timestamptz`.
///
/// Timestamps can decrease within a log, so each shard is examined from its first later entry on. The work and the
/// memory, one byte per entry, depend only on that part of the log.
pub fn events_until(
    feed: &dyn Feed,
    snapshot: &Snapshot,
    time: i64,
    cancel: &Cancel,
) -> Result<PositionToken> {
    let ends = applied_events(snapshot)?.highest();
    let tail = |shard| LogTail { shard, end: ends.get(shard).index(), is_later: Vec::new() };
    let mut tails: Vec<LogTail> = (0..feed.shards()).map(ShardId).map(tail).collect();

    for (shard, progress) in partly_folded(snapshot)? {
        progress.held.into_iter().for_each(|held| tails[usize::from(shard.0)].mark(held));
    }
    let next = time.saturating_add(1).min(Timestamp(u64::MAX).microseconds());
    let later = between(Timestamp::from_microseconds(next), None);
    snapshot.visit(&later, Direction::Forward, &mut |key, _| {
        let (shard, index) = ChangeKey(key).entry()?;
        tails[usize::from(shard.0)].mark(index);
        Ok(if cancel.check().is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) })
    })?;
    cancel.check()?;

    let mut token = PositionToken::default();
    for tail in tails {
        tail.add_earlier(feed, &mut token, cancel)?;
    }
    Ok(token)
}

/// A shard's log from its first later entry on.
struct LogTail {
    shard: ShardId,
    end: LogIndex,
    /// Whether each entry must be delivered, by its distance from `end`.
    is_later: Vec<bool>,
}

impl LogTail {
    fn mark(&mut self, index: LogIndex) {
        let distance = self.end.0.checked_sub(index.0).and_then(|it| usize::try_from(it).ok());
        if let Some(distance) = distance {
            self.is_later.resize(self.is_later.len().max(distance + 1), false);
            self.is_later[distance] = true;
        }
    }

    /// Adds the unmarked events of the shard to `token`. Entries without events start no range, because a prepare
    /// precedes most marked entries.
    fn add_earlier(
        self,
        feed: &dyn Feed,
        token: &mut PositionToken,
        cancel: &Cancel,
    ) -> Result<()> {
        let shard = self.shard;
        let length = u64::try_from(self.is_later.len()).expect("a length fits 64 bits");
        let before = LogIndex(self.end.0.saturating_sub(length));
        token.prefix.advance(shard, Position::end_of(before));

        let mut after = Position::START;
        for (index, is_later) in (before.0 + 1..).map(LogIndex).zip(self.is_later.iter().rev()) {
            cancel.check()?;
            let last = Position::end_of(index);
            if *is_later {
                after = last;
            } else if feed.entry(shard, index)?.is_some() {
                token.ranges.pop_if(|it| (it.shard, it.after) == (shard, after));
                token.ranges.push(PositionRange { shard, after, last });
            }
        }
        Ok(())
    }
}
