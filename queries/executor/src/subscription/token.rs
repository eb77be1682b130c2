//! Position tokens: the text form of the set of events that a subscriber has received.

use std::convert::Infallible;
use std::fmt;
use std::str::FromStr;

use rotabase_engine::feed::Feed;
use rotabase_engine::position::{Position, Positions, ShardId};
use rotabase_values::error::{SqlError, error};

use super::check::TokenCheck;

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
/// second, so `shard:after-last` items can follow the usual `shard:position` pairs. A subscription then appends `;` and
/// its check.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct PositionToken {
    /// The position up to which all events of each shard are included.
    pub prefix: Positions,
    /// The included events beyond `prefix`.
    pub ranges: Vec<PositionRange>,
    /// `None` in a *bare* token, which comes from `SHOW` or from an earlier release.
    pub check: Option<TokenCheck>,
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
        let mut converted = Self { check: self.check, ..Self::default() };
        for (shard, position) in self.prefix.iter() {
            converted.prefix.advance(shard, convert(shard, position)?);
        }
        for &PositionRange { shard, after, last } in &self.ranges {
            let (after, last) = (convert(shard, after)?, convert(shard, last)?);
            converted.ranges.push(PositionRange { shard, after, last });
        }
        Ok(converted)
    }

    /// Formats a token of the local log with public positions.
    pub(super) fn public_text(&self, feed: &dyn Feed) -> String {
        let Ok(public) = self.try_map(|shard, position| {
            let timeline = feed.timeline(shard, position.index()).unwrap_or_default();
            Ok::<_, Infallible>(timeline.to_public(position))
        });
        public.to_string()
    }
}

impl From<Positions> for PositionToken {
    fn from(prefix: Positions) -> Self {
        Self { prefix, ..Self::default() }
    }
}

impl fmt::Display for PositionToken {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.prefix.fmt(f)?;
        for PositionRange { shard, after, last } in &self.ranges {
            write!(f, ",{shard}:{after}-{last}")?;
        }
        self.check.map_or(Ok(()), |check| write!(f, ";{check}"))
    }
}

impl FromStr for PositionToken {
    type Err = SqlError;

    fn from_str(text: &str) -> Result<Self, SqlError> {
        let token = match text.split_once(';') {
            None => parse_bare(text),
            Some((bare, check)) => parse_bare(bare)
                .zip(TokenCheck::parse(check.trim()))
                .map(|(token, check)| Self { check: Some(check), ..token }),
        };
        token.ok_or_else(|| {
            error!(INVALID_PARAMETER_VALUE, "invalid position: \"{text}\"").with_hint(
                "Use a position that the subscription has returned, such as that of a heartbeat.",
            )
        })
    }
}

fn parse_bare(text: &str) -> Option<PositionToken> {
    let Some(dash) = text.find('-') else { return Some(text.parse::<Positions>().ok()?.into()) };
    let (prefix, ranges) = text.split_at(text[..dash].rfind(',')?);
    let ranges = ranges.split(',').skip(1).map(parse_range).collect::<Option<_>>()?;
    Some(PositionToken { prefix: prefix.parse().ok()?, ranges, check: None })
}

fn parse_range(text: &str) -> Option<PositionRange> {
    let (shard, bounds) = text.trim().split_once(':')?;
    let (after, last) = bounds.split_once('-')?;
    // Parse the upper bound as a pair, which also checks the shard number.
    let (shard, last) = format!("{shard}:{last}").parse::<Positions>().ok()?.iter().next()?;
    let after = Position::from_i64(after.parse().ok()?)?;
    (after < last).then_some(PositionRange { shard, after, last })
}
