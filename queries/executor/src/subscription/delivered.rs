//! The set of events that a subscriber has received.

use std::collections::BTreeMap;

use rotabase_engine::env::Timestamp;
use rotabase_engine::feed::Feed;
use rotabase_engine::position::{LogIndex, Position, Positions, ShardId};
use rotabase_values::error::Result;

use super::check::{Selection, TokenCheck, TransactionMark};
use super::token::{PositionRange, PositionToken};

/// A prefix of each shard's log, and the ranges that were delivered ahead of it.
#[derive(Debug)]
pub struct Delivered {
    prefix: Positions,
    /// Maps the shard and exclusive lower bound of each range to its inclusive upper bound. The ranges touch neither
    /// each other nor the prefix.
    ranges: BTreeMap<(ShardId, Position), Position>,
    /// For each shard, a position after which no event is delivered, and the last transaction up to it.
    last: Vec<(Position, TransactionMark)>,
    selection: Selection,
}

impl Delivered {
    /// Creates the set of a token with internal positions. It reads one log entry with events per shard.
    pub fn read(feed: &dyn Feed, token: &PositionToken, selection: Selection) -> Result<Self> {
        let highest = token.highest();
        let last = (0..feed.shards()).map(ShardId).map(|shard| {
            let position = highest.get(shard);
            Ok((position, last_transaction(feed, shard, position)?))
        });
        let last = last.collect::<Result<_>>()?;

        let mut delivered =
            Self { prefix: token.prefix.clone(), ranges: BTreeMap::new(), last, selection };
        token.ranges.iter().for_each(|range| delivered.add(*range));
        Ok(delivered)
    }

    /// Returns the positions up to which all events are delivered.
    pub fn prefixes(&self) -> &Positions {
        &self.prefix
    }

    /// Returns the position up to which all events of a shard are delivered.
    pub(super) fn prefix(&self, shard: ShardId) -> Position {
        self.prefix.get(shard)
    }

    /// Returns a position after which no event of a shard is delivered.
    pub(super) fn highest(&self, shard: ShardId) -> Position {
        self.last[usize::from(shard.0)].0
    }

    pub(super) fn contains(&self, shard: ShardId, position: Position) -> bool {
        let preceding =
            || self.ranges.range((shard, Position::START)..(shard, position)).next_back();
        position <= self.prefix(shard) || preceding().is_some_and(|(_, last)| position <= *last)
    }

    /// Returns the number of ranges beyond a shard's prefix.
    pub(super) fn ranges_in(&self, shard: ShardId) -> usize {
        let rest = self.ranges.range((shard, Position::START)..);
        rest.take_while(|((of, _), _)| *of == shard).count()
    }

    /// Adds a range whose last event belongs to `transaction`.
    pub(super) fn add_events(&mut self, range: PositionRange, transaction: TransactionMark) {
        self.add(range);
        let last = &mut self.last[usize::from(range.shard.0)];
        if last.0 < range.last {
            *last = (range.last, transaction);
        }
    }

    /// Adds a range without new events, and merges it with the ranges and the prefix that it touches.
    pub(super) fn add(&mut self, range: PositionRange) {
        let PositionRange { shard, mut after, mut last } = range;
        while let Some((&key, &end)) =
            self.ranges.range((shard, Position::START)..=(shard, last)).next_back()
            && end >= after
        {
            self.ranges.remove(&key);
            (after, last) = (after.min(key.1), last.max(end));
        }
        if after <= self.prefix(shard) {
            self.prefix.advance(shard, last);
        } else {
            self.ranges.insert((shard, after), last);
        }
    }

    /// Returns the check of the set's token.
    pub fn check(&self) -> TokenCheck {
        TokenCheck::new(self.last.iter().map(|(_, transaction)| *transaction), self.selection)
    }

    /// Returns the token, with internal positions.
    pub(super) fn token(&self) -> PositionToken {
        let ranges =
            self.ranges.iter().map(|(&(shard, after), &last)| PositionRange { shard, after, last });
        let (prefix, check) = (self.prefix.clone(), Some(self.check()));
        PositionToken { prefix, ranges: ranges.collect(), check }
    }

    /// Returns the timestamp of a shard's first undelivered event.
    pub fn next_timestamp(&mut self, feed: &dyn Feed, shard: ShardId) -> Result<Option<Timestamp>> {
        let committed = feed.committed(shard);
        loop {
            let prefix = self.prefix(shard);
            let is_at_end = prefix == Position::end_of(prefix.index());
            let index = LogIndex(prefix.index().0 + u64::from(is_at_end)).max(LogIndex(1));
            if index > committed {
                return Ok(None);
            }

            if let Some(next) = feed.entry(shard, index)?
                && next.events().any(|(position, _)| !self.contains(shard, position))
            {
                return Ok(Some(next.entry.timestamp));
            }
            let last = Position::end_of(index);
            self.add(PositionRange { shard, after: Position::START, last });
        }
    }
}

/// Returns the transaction of a shard's last event up to `position`.
fn last_transaction(
    feed: &dyn Feed,
    shard: ShardId,
    position: Position,
) -> Result<TransactionMark> {
    for index in (1..=position.index().0).rev().map(LogIndex) {
        let ordinal = position.min(Position::end_of(index)).ordinal();
        let committed = feed.entry(shard, index)?;
        if let Some(mark) = committed.and_then(|it| TransactionMark::of_event(&it.entry, ordinal)) {
            return Ok(mark);
        }
    }
    Ok(TransactionMark::default())
}
