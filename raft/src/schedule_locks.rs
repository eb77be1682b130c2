//! The schedule's locks that protect no single aggregate: sentinels and key locks.
//!
//! Leaders reserve only aggregates, so each lock is encoded as the id of a rotation without events. This module alone knows
//! that encoding, which all releases share.

use std::ops::Range;

use rotabase_engine::position::{Positions, ShardId};
use rotabase_engine::schedule::{AggregateId, RotationId, Schedule};
use uuid::Uuid;

use crate::{KeyLocks, Node, Request, UnusedKeys};

/// A shard's sentinel is the first of these ids that hashes to the shard, and its read guard is the second.
const SENTINEL_IDS: Range<u128> =
    0x7fb1_c9a5_0d3e_4a62_9b57_0000_0000_0000..0x7fb1_c9a5_0d3e_4a62_9b58_0000_0000_0000;

/// The ids of the key locks, in the order of their numbers.
const KEY_LOCK_IDS: Range<u128> =
    0x7fb1_c9a5_0d3e_4a62_9b58_0000_0000_0000..0x7fb1_c9a5_0d3e_4a62_9b58_0001_0000_0000;

/// The lock of a shard that orders commits whose reads neither versions nor key locks cover.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Sentinel(AggregateId);

impl Sentinel {
    /// Returns the sentinel of a shard.
    pub fn of(node: &Node<Schedule>, shard: ShardId) -> Self {
        Self::nth(node, shard, 0)
    }

    /// Returns a shard's second sentinel, which only commits with an overflowed read set hold exclusively.
    pub fn read_guard(node: &Node<Schedule>, shard: ShardId) -> Self {
        Self::nth(node, shard, 1)
    }

    fn nth(node: &Node<Schedule>, shard: ShardId, index: usize) -> Self {
        let mut ids = SENTINEL_IDS.map(encode).filter(|id| node.shard_of(id) == shard);
        Self(ids.nth(index).expect("many ids hash to every shard"))
    }

    /// Returns the id under which leaders reserve the sentinel.
    pub fn id(self) -> AggregateId {
        self.0
    }

    /// Returns the request that holds the sentinel until its write ends.
    pub fn request(self) -> Request<Schedule> {
        Request::lock(self.0)
    }
}

impl KeyLocks<Schedule> {
    /// Returns the locks for leg ids and for the hashes of idempotency keys.
    pub fn for_keys(keys: impl IntoIterator<Item = u128>) -> Self {
        Self::new(keys, key_lock_id)
    }
}

impl UnusedKeys<Schedule> {
    /// Describes the leg ids and the hashes of idempotency keys that a snapshot at `positions` lacks.
    pub fn at(keys: Vec<u128>, positions: &Positions) -> Self {
        Self::new(keys, positions, key_lock_id)
    }
}

fn key_lock_id(number: u32) -> AggregateId {
    encode(KEY_LOCK_IDS.start + u128::from(number))
}

/// Returns whether `id` may encode a lock. A client can look it up like any other rotation.
pub fn may_be_lock(id: &AggregateId) -> bool {
    let AggregateId::Rotation(rotation) = id else { return false };
    [SENTINEL_IDS, KEY_LOCK_IDS].iter().any(|ids| ids.contains(&rotation.0.as_u128()))
}

fn encode(number: u128) -> AggregateId {
    AggregateId::Rotation(RotationId(Uuid::from_u128(number)))
}
