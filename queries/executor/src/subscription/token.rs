//! Position tokens: the text form of the set of events that a subscriber has received.

use std::fmt;
use std::str::FromStr;

use rotabase_engine::position::{Position, Positions, PositionsParseError, ShardId};

/// The positions of one shard after `after`, up to and including `last`.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct PositionRange {
    /// The shard.
    pub shard: ShardId,
    /// The exclusive lower bound.
    pub after: Position,
    /// The inclusive upper bound.
    pub last: Position,
}

/// A prefix of each shard's log, and further ranges.
///
/// Two shards can hold two transactions in opposite orders. No prefixes then describe the first transaction without the
/// second, so the leg feed appends `shard:after-last` items to the usual `shard:position` pairs.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PositionToken {
    /// The position up to which all events of each shard are included.
    pub prefix: Positions,
    /// The included events beyond `prefix`.
    pub ranges: Vec<PositionRange>,
}

impl PositionToken {
    /// Returns the highest included position of each shard.
    pub fn highest(&self) -> Positions {
        let mut highest = self.prefix.clone();
        for range in &self.ranges {
            highest.advance(range.shard, range.last);
        }
        highest
    }

    /// Converts every position of the token, and stops at the first error.
    pub fn try_map<E>(
        &self,
        mut convert: impl FnMut(ShardId, Position) -> Result<Position, E>,
    ) -> Result<Self, E> {
        let mut converted = Self::default();
        for (shard, position) in self.prefix.iter() {
            converted.prefix.advance(shard, convert(shard, position)?);
        }
        for &PositionRange { shard, after, last } in &self.ranges {
            let (after, last) = (convert(shard, after)?, convert(shard, last)?);
            converted.ranges.push(PositionRange { shard, after, last });
        }
        Ok(converted)
    }
}

impl From<Positions> for PositionToken {
    fn from(prefix: Positions) -> Self {
        Self { prefix, ranges: Vec::new() }
    }
}

impl fmt::Display for PositionToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.prefix.fmt(f)?;
        self.ranges.iter().try_for_each(|it| write!(f, ",{}:{}-{}", it.shard, it.after, it.last))
    }
}

impl FromStr for PositionToken {
    type Err = PositionsParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        // Text without valid ranges must be a plain token, and gets the error of one.
        parse_with_ranges(text).map_or_else(|| text.parse::<Positions>().map(Self::from), Ok)
    }
}

fn parse_with_ranges(text: &str) -> Option<PositionToken> {
    let (prefix, ranges) = text.split_at(text[..text.find('-')?].rfind(',')?);
    let ranges = ranges.split(',').skip(1).map(parse_range).collect::<Option<_>>()?;
    Some(PositionToken { prefix: prefix.parse().ok()?, ranges })
}

fn parse_range(text: &str) -> Option<PositionRange> {
    let (shard, bounds) = text.trim().split_once(':')?;
    let (after, last) = bounds.split_once('-')?;
    // Parse the upper bound as a pair, which also checks the shard number.
    let (shard, last) = format!("{shard}:{last}").parse::<Positions>().ok()?.iter().next()?;
    let after = Position::from_i64(after.parse().ok()?)?;
    (after < last).then_some(PositionRange { shard, after, last })
}
