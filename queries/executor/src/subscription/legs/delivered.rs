//! The set of events that a subscriber has received.

use std::collections::BTreeMap;

use rotabase_engine::position::{Position, Positions, ShardId};
use rotabase_values::error::{SqlError, error};

use crate::subscription::token::{PositionRange, PositionToken};

/// Returns the error for a starting position that covers a transaction only in part. The feed never returns one.
pub(super) fn split_transaction() -> SqlError {
    error!(INVALID_PARAMETER_VALUE, "cannot resume the leg feed in the middle of a transaction")
        .with_detail("The position covers some events of a transaction, but not all.")
        .with_hint("Use the position of a commit or heartbeat row, or start WITH SNAPSHOT.")
}

/// A prefix of each shard's log, and the ranges that were delivered ahead of it.
#[derive(Debug, Default)]
pub(super) struct Delivered {
    prefix: Positions,
    /// Maps the shard and exclusive lower bound of each range to its inclusive upper bound. The ranges touch neither
    /// each other nor the prefix.
    ranges: BTreeMap<(ShardId, Position), Position>,
}

impl Delivered {
    pub(super) fn new(token: &PositionToken) -> Self {
        let mut delivered = Self { prefix: token.prefix.clone(), ranges: BTreeMap::new() };
        token.ranges.iter().for_each(|range| delivered.add(*range));
        delivered
    }

    /// Returns the position up to which all events of a shard are delivered.
    pub(super) fn prefix(&self, shard: ShardId) -> Position {
        self.prefix.get(shard)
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

    /// Adds a range, and merges it with the ranges and the prefix that it touches.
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

    pub(super) fn token(&self) -> PositionToken {
        let ranges =
            self.ranges.iter().map(|(&(shard, after), &last)| PositionRange { shard, after, last });
        PositionToken { prefix: self.prefix.clone(), ranges: ranges.collect() }
    }
}
