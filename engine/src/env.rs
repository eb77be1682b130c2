//! Traits for time and randomness. Callers pass them in, so that simulations can substitute deterministic ones.

use std::fmt::Debug;

use serde::{Deserialize, Serialize};
use uuid::Uuid;

use crate::position::within_bits;

/// The number of low bits of a [`Timestamp`] that order events within one microsecond.
pub const LOGICAL_BITS: u32 = 11;

/// A hybrid logical clock timestamp: microseconds since 2000-01-01 00:00 UTC in the high bits, and a logical counter in
/// the low bits. It stays close to the wall clock but never repeats or decreases.
///
/// Source: Kulkarni et al., "Logical Physical Clocks", 2014.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Timestamp(#[serde(deserialize_with = "within_bits::<_, 62>")] pub u64);

impl Timestamp {
    /// Returns the first timestamp of the given microsecond since 2000-01-01 00:00 UTC.
    pub fn from_microseconds(microseconds: i64) -> Self {
        Self(u64::try_from(microseconds).unwrap_or(0) << LOGICAL_BITS)
    }

    /// Microseconds since 2000-01-01 00:00 UTC, the unit of PostgreSQL's `timestamptz`.
    pub fn microseconds(self) -> i64 {
        i64::try_from(self.0 >> LOGICAL_BITS).expect("the value has 53 bits")
    }

    /// Returns the smallest timestamp that is after `self` and not before the wall clock time `now`.
    #[must_use]
    pub fn tick(self, now: Self) -> Self {
        Self(now.0.max(self.0 + 1))
    }
}

/// The wall clock.
pub trait Clock: Debug + Send + Sync {
    /// Returns the microseconds since 2000-01-01 00:00 UTC. The value may jump in either direction.
    fn now_microseconds(&self) -> i64;
}

/// A source of randomness.
pub trait Random: Debug + Send + Sync {
    /// Returns 64 random bits.
    fn next_u64(&self) -> u64;

    /// Generates a version 7 UUID (RFC 9562, section 5.7) for the time `now_microseconds`. Ids generated close in time
    /// are adjacent in an index.
    fn uuid_v7(&self, now_microseconds: i64) -> Uuid {
        const UNIX_TO_2000_MILLISECONDS: i64 = 946_684_800_000;
        let millis =
            u64::try_from(now_microseconds / 1000 + UNIX_TO_2000_MILLISECONDS).unwrap_or(0);
        let mut random = [0; 10];
        random[..8].copy_from_slice(&self.next_u64().to_be_bytes());
        random[8..].copy_from_slice(&self.next_u64().to_be_bytes()[..2]);
        uuid::Builder::from_unix_timestamp_millis(millis, &random).into_uuid()
    }
}
