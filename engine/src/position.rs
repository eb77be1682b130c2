//! Shard ids, log indexes, event positions and aggregate versions.

use std::fmt;
use std::str::FromStr;
use std::sync::atomic::{AtomicU64, Ordering};

use serde::de::Error as _;
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use smallvec::SmallVec;

/// The maximum number of shards in a database.
pub const SHARDS_MAX: u16 = 1024;

/// The start of the pair in a session's position token that holds a revision of the roles and views. No shard has this
/// number, and [`Positions`] ignores the pair.
pub const CATALOG_PAIR_PREFIX: &str = "65535:";

/// Returns the revision of the roles and views that a position token covers, if it has one.
pub fn catalog_revision(token: &str) -> Option<u64> {
    let revision = |pair: &str| pair.trim().strip_prefix(CATALOG_PAIR_PREFIX)?.parse::<u64>().ok();
    token.split(',').filter_map(revision).max()
}

/// The number of low bits of a [`Position`] that hold the event's ordinal within its log entry.
pub const ORDINAL_BITS: u32 = 20;

/// The maximum number of events in one log entry.
pub const ENTRY_EVENTS_MAX: usize = 1 << ORDINAL_BITS;

/// Deserializes a number of at most `BITS` bits. No node produces a larger one, and arithmetic on it could overflow.
pub(crate) fn within_bits<'de, F: Deserializer<'de>, const BITS: u32>(
    from: F,
) -> Result<u64, F::Error> {
    let number = u64::deserialize(from)?;
    if number >> BITS == 0 { Ok(number) } else { Err(F::Error::custom("a number is out of range")) }
}

/// The id of a shard, which is a Raft group with its own log.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct ShardId(pub u16);

impl fmt::Display for ShardId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The index of an entry in a shard's log. The first entry has index 0 or 1, as Raft numbers them.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct LogIndex(#[serde(deserialize_with = "within_bits::<_, { 62 - ORDINAL_BITS }>")] pub u64);

/// The offset of an event in its shard's log. It packs the entry's index and the event's ordinal within the entry, so
/// that positions sort in log order. A position fits into SQL's `int8`.
///
/// As a watermark, a position covers its event and all earlier events of the shard.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Position(#[serde(deserialize_with = "within_bits::<_, 63>")] u64);

impl Position {
    /// The position before all events.
    pub const START: Self = Self(0);

    /// Returns the position of the event with the zero-based `ordinal` in the entry at `index`.
    pub fn new(index: LogIndex, ordinal: usize) -> Self {
        assert!(ordinal < ENTRY_EVENTS_MAX, "an entry holds at most ENTRY_EVENTS_MAX events");
        assert!(index.0 < 1 << (63 - ORDINAL_BITS), "positions fit an int8");
        Self(index.0 << ORDINAL_BITS | u64::try_from(ordinal).expect("the ordinal is below 2^20"))
    }

    /// Returns the watermark that covers all events of the entry at `index`. Events start at index 1, so index 0 maps
    /// to [`Position::START`].
    pub fn end_of(index: LogIndex) -> Self {
        if index == LogIndex(0) {
            return Self::START;
        }
        Self::new(index, ENTRY_EVENTS_MAX - 1)
    }

    /// Returns the index of the event's log entry.
    pub fn index(self) -> LogIndex {
        LogIndex(self.0 >> ORDINAL_BITS)
    }

    /// Returns the zero-based ordinal of the event within its entry.
    pub fn ordinal(self) -> usize {
        usize::try_from(self.0 & ((1 << ORDINAL_BITS) - 1)).expect("the ordinal is below 2^20")
    }

    /// Converts the position to its SQL `int8` value.
    pub fn to_i64(self) -> i64 {
        i64::try_from(self.0).expect("positions fit an int8")
    }

    /// Converts an SQL `int8` value to a position. Returns `None` if it is negative.
    pub fn from_i64(value: i64) -> Option<Self> {
        u64::try_from(value).ok().map(Self)
    }
}

impl fmt::Display for Position {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The sequence number of an event within its aggregate: 1, 2, 3 and so on, without gaps. An aggregate without events
/// has version 0.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Version(pub u64);

impl Version {
    /// Returns the version of the next event.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }

    /// Converts the version to its SQL `int8` value.
    pub fn to_i64(self) -> i64 {
        i64::try_from(self.0).expect("versions fit an int8")
    }
}

impl fmt::Display for Version {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// One watermark per shard, such as the last writes of a session or the progress of a projection.
///
/// The text form is the position token of `SHOW rotabase.position`: comma-separated `shard:position` pairs. Shards at
/// the start are omitted, and the token is `0` if none remain.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Positions(SmallVec<Position, 2>);

impl Positions {
    /// Creates watermarks at [`Position::START`] for `shards` shards.
    pub fn start(shards: u16) -> Self {
        Self(std::iter::repeat_n(Position::START, usize::from(shards)).collect())
    }

    /// Converts the index of each shard's next entry into the position after its last one.
    pub fn before(next: impl IntoIterator<Item = LogIndex>) -> Self {
        let end = |(shard, next): (u16, LogIndex)| {
            Some((ShardId(shard), Position::end_of(LogIndex(next.0.checked_sub(1)?))))
        };
        (0..).zip(next).filter_map(end).collect()
    }

    /// Returns the watermark of `shard`, or [`Position::START`] if none was set.
    pub fn get(&self, shard: ShardId) -> Position {
        self.0.get(usize::from(shard.0)).copied().unwrap_or_default()
    }

    /// Raises the watermark of `shard` to at least `position`.
    pub fn advance(&mut self, shard: ShardId, position: Position) {
        let at = usize::from(shard.0);
        if self.0.len() <= at {
            self.0.resize(at + 1, Position::START);
        }
        self.0[at] = self.0[at].max(position);
    }

    /// Raises each watermark to at least its value in `other`.
    pub fn merge(&mut self, other: &Self) {
        for (shard, position) in other.iter() {
            self.advance(shard, position);
        }
    }

    /// Returns whether each watermark is at or after its value in `other`.
    pub fn covers(&self, other: &Self) -> bool {
        other.iter().all(|(shard, position)| self.get(shard) >= position)
    }

    /// Iterates over the shards and their watermarks, skipping those at the start.
    pub fn iter(&self) -> impl Iterator<Item = (ShardId, Position)> + '_ {
        (0..)
            .zip(&self.0)
            .filter(|(_, position)| **position > Position::START)
            .map(|(shard, position)| (ShardId(shard), *position))
    }
}

impl FromIterator<(ShardId, Position)> for Positions {
    fn from_iter<I: IntoIterator<Item = (ShardId, Position)>>(watermarks: I) -> Self {
        let mut positions = Self::default();
        for (shard, position) in watermarks {
            positions.advance(shard, position);
        }
        positions
    }
}

impl Serialize for Positions {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        to.collect_seq(&self.0)
    }
}

impl<'de> Deserialize<'de> for Positions {
    fn deserialize<F: Deserializer<'de>>(from: F) -> Result<Self, F::Error> {
        let positions = Vec::deserialize(from)?;
        if positions.len() > usize::from(SHARDS_MAX) {
            return Err(F::Error::custom("positions have too many shards"));
        }
        Ok(Self(positions.into()))
    }
}

impl fmt::Display for Positions {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut separator = "";
        for (shard, position) in self.iter() {
            write!(f, "{separator}{shard}:{position}")?;
            separator = ",";
        }
        if separator.is_empty() { f.write_str("0") } else { Ok(()) }
    }
}

/// Per-shard watermarks that several threads can raise atomically.
#[derive(Debug)]
pub struct SharedPositions(Box<[AtomicU64]>);

impl SharedPositions {
    /// Creates watermarks at [`Position::START`] for `shards` shards.
    pub fn start(shards: u16) -> Self {
        Self((0..shards).map(|_| AtomicU64::new(Position::START.0)).collect())
    }

    /// Raises each watermark to at least its value in `other`. Unknown shards are ignored.
    pub fn merge(&self, other: &Positions) {
        for (shared, position) in self.0.iter().zip(&other.0) {
            if *position > Position::START {
                shared.fetch_max(position.0, Ordering::AcqRel);
            }
        }
    }

    /// Iterates over the shards and their current watermarks, skipping those at the start.
    pub fn iter(&self) -> impl Iterator<Item = (ShardId, Position)> + '_ {
        (0..)
            .zip(&self.0)
            .map(|(shard, it)| (ShardId(shard), Position(it.load(Ordering::Acquire))))
            .filter(|(_, position)| *position > Position::START)
    }

    /// Returns a copy of the current watermarks.
    pub fn get(&self) -> Positions {
        Positions(self.0.iter().map(|it| Position(it.load(Ordering::Acquire))).collect())
    }
}

/// An error for text that is not a valid position token.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("invalid position: \"{0}\"")]
pub struct PositionsParseError(String);

impl FromStr for Positions {
    type Err = PositionsParseError;

    fn from_str(text: &str) -> Result<Self, Self::Err> {
        let mut positions = Self::default();
        if text.trim() == "0" || text.trim().is_empty() {
            return Ok(positions);
        }
        for pair in text.split(',').filter(|pair| catalog_revision(pair).is_none()) {
            let parsed = pair.trim().split_once(':').and_then(|(shard, position)| {
                let shard = shard.parse().ok().filter(|shard| *shard < SHARDS_MAX)?;
                Some((ShardId(shard), Position::from_i64(position.parse().ok()?)?))
            });
            let Some((shard, position)) = parsed else {
                return Err(PositionsParseError(text.to_owned()));
            };
            positions.advance(shard, position);
        }
        Ok(positions)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn positions_sort_in_log_order() {
        let first = Position::new(LogIndex(7), 3);
        assert!(first < Position::new(LogIndex(7), 4));
        assert!(Position::end_of(LogIndex(7)) < Position::new(LogIndex(8), 0));
        assert_eq!((first.index(), first.ordinal()), (LogIndex(7), 3));
    }

    #[test]
    fn position_token_round_trips() {
        let mut positions = Positions::start(16);
        positions.advance(ShardId(3), Position::new(LogIndex(9), 1));
        let token = positions.to_string();
        let read: Positions = token.parse().expect("a token that was printed");
        assert!(read.covers(&positions) && positions.covers(&read));
        assert_eq!(Positions::start(4).to_string(), "0");
        assert!("3".parse::<Positions>().is_err());
        assert!("70000:1".parse::<Positions>().is_err());
    }
}
