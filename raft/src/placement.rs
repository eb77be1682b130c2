//! Maps aggregates to shards, and assigns the initial replica ids.

use rotabase_engine::domain::Domain;
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{LogIndex, ShardId};

use crate::replica::type_config::{NodeId, ReplicaId};

/// Returns the shard for an encoded aggregate id. The function must never change, because stored data is placed by it.
///
/// The hash is FNV-1a followed by the finaliser of `MurmurHash3`, which mixes the low bits. Both are in the public
/// domain.
pub fn shard_of_encoded(id: &[u8], shards: u16) -> ShardId {
    let mut hash = 0xcbf2_9ce4_8422_2325_u64;
    for byte in id {
        hash = (hash ^ u64::from(*byte)).wrapping_mul(0x0000_0100_0000_01b3);
    }
    for factor in [0xff51_afd7_ed55_8ccd_u64, 0xc4ce_b9fe_1a85_ec53] {
        hash = (hash ^ (hash >> 33)).wrapping_mul(factor);
    }
    hash ^= hash >> 33;
    ShardId(u16::try_from(hash % u64::from(shards)).expect("a remainder is below the divisor"))
}

/// The shard of an aggregate.
pub fn shard_of<D: Domain>(id: &D::Id, shards: u16) -> ShardId {
    if shards == 1 {
        return ShardId(0);
    }
    let mut encoded = Vec::with_capacity(rotabase_engine::domain::AGGREGATE_ID_BYTES_MAX);
    D::encode_id(id, &mut encoded);
    shard_of_encoded(&encoded, shards)
}

/// Returns the id of a full node's replica of a shard.
pub fn first_replica_id(node_id: NodeId, shard: ShardId) -> ReplicaId {
    ReplicaId(u64::from(node_id.0) << 32 | u64::from(shard.0) << 16 | 1)
}

/// Returns the id of a write node's replica that is added on top of the membership entry at `membership`.
///
/// A membership has only one committed successor, so a shard's ids ascend and never repeat. Bit 62 separates them from
/// the ids of [`first_replica_id`].
pub(crate) fn placed_replica_id(node_id: NodeId, membership: LogIndex) -> ReplicaId {
    const NODE_BITS: u32 = 20;
    let membership = if planted::has(Bug::ReplicaIdReused) { LogIndex(0) } else { membership };
    ReplicaId(1 << 62 | membership.0 << NODE_BITS | u64::from(node_id.0 % (1 << NODE_BITS)))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn an_aggregate_never_changes_its_shard() {
        let shards: Vec<u16> = [&b""[..], b"a", b"b", b"FRA", b"D-AIZA", b"LH400"]
            .map(|id| shard_of_encoded(id, 16).0)
            .to_vec();
        assert_eq!(shards, [6, 11, 0, 10, 13, 15], "changing this loses every stored aggregate");
    }

    #[test]
    fn aggregates_spread_evenly() {
        let mut counts = [0_usize; 16];
        for number in 0..16_000_u32 {
            counts[usize::from(shard_of_encoded(&number.to_le_bytes(), 16).0)] += 1;
        }
        assert!(counts.iter().all(|count| (850..1150).contains(count)), "{counts:?}");
    }
}
