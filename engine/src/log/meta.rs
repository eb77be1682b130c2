//! The log's metadata records: the store's identity, and each shard's vote, commit index and leader changes.
//!
//! ```text
//! key    0xFFFF . "identity"                format u32 . cluster 16 bytes . shards u16
//!        shard u16 . "committed"            index u64 . term u64 . node u64
//!        shard u16 . "leader/" . index u64  term u64 . node u64: the leader of the entries starting at that index
//!        shard u16 . "first"                index u64: earlier entries are only in the archive
//!        shard u16 . "entry0"               index u64 . log entry: entry 0, once it is archived
//!        shard u16 . "membership"           index u64 . log entry: the newest archived membership entry
//!        shard u16 . other name             a record of the replication layer, such as the vote
//! value  as above, followed by CRC-32C u32 over key and value
//! ```
//!
//! The layers above the log add these records:
//!
//! ```text
//! key                                  value, followed by CRC-32C u32
//! 0 . "follower"                       1: this is the log of a read replica
//! 0 . "origin"                         the databases that this one derives from, one per line, newest first
//! 0 . "whole_transactions"             empty: this converted log has no torn transactions
//! 0 . "catalog"                        revision u64 of the last written catalog.json
//! 0 . "restored"                       the cluster ID of the backup from which the log was restored
//! 0 . "founded"                        written by 0.1, and ignored
//! 0 . "spoken"                         in cluster/: count, then each node and its last protocol version, as varints.
//!                                      The entry of node 0 is the level of the cluster
//! 0 . "address"                        in cluster/: the peer address of the last start
//! 0 . "moves"                          in cluster/: the number of changes of that address, as a varint
//! 0 . "peer_moves"                     in cluster/: count, then each node and its highest number of moves, as varints
//! 0 . "rolled_back", "outdated"        in cluster/: the address of the peer that revealed this state of the directory
//! 0 . "test_sync"                      empty: written to show a peer that this node's disk works
//! 0 . "node_type"                      2: this is the log of a write node
//! shard u16 . "placed_replica"         on a write node that stores the shard: replica id . index of a committed
//!                                      membership that includes it, as varints
//! shard u16 . "deleted_replica"        on a write node: the id of the last deleted replica, as a varint
//! ```
//!
//! The identity's format is 1. Releases before 0.2 stored 2 once entries had been archived, with the same layout.

use std::ops::ControlFlow;

use bytes::Bytes;
use uuid::Uuid;

use crate::db::{Db, Direction, Durability, Family, KeyRange, StoreError};
use crate::domain::DecodeError;
use crate::log::LogStore;
use crate::log::row::Leader;
use crate::position::{LogIndex, SHARDS_MAX, ShardId};
use crate::record;
use crate::varint::Reader;

/// The format of a new identity record.
const IDENTITY_FORMAT: u32 = 1;

/// The highest format of a stored identity record.
const IDENTITY_FORMAT_MAX: u32 = 2;

const STORE_WIDE: u16 = u16::MAX;
const _: () = assert!(SHARDS_MAX < STORE_WIDE, "no shard uses the store's reserved prefix");

const IDENTITY: &[u8] = b"identity";
/// The name of the metadata record that stores [`Committed`].
pub(crate) const COMMITTED: &str = "committed";
const LEADER: &[u8] = b"leader/";
pub(crate) const FIRST: &[u8] = b"first";
const ENTRY_ZERO: &[u8] = b"entry0";
const MEMBERSHIP: &[u8] = b"membership";

/// Identifies the database that a directory belongs to. It is set at creation, and only restore, promotion or recovery
/// changes the cluster ID.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Identity {
    /// The cluster ID.
    pub cluster: Uuid,
    /// The number of shards, fixed when the cluster was created.
    pub shards: u16,
}

/// The last log entry of a shard that is known to be committed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Committed {
    /// The entry's index.
    pub index: LogIndex,
    /// The leader that created the entry.
    pub leader: Leader,
}

impl Committed {
    pub(crate) fn encode(self) -> Bytes {
        let mut value = self.index.0.to_be_bytes().to_vec();
        self.leader.write(&mut value);
        value.into()
    }

    pub(crate) fn decode(value: &[u8]) -> Result<Self, DecodeError> {
        let mut reader = Reader::new("a committed mark", value);
        let committed = Self {
            index: LogIndex(u64::from_be_bytes(reader.array()?)),
            leader: Leader::read(&mut reader)?,
        };
        reader.finish()?;
        Ok(committed)
    }
}

/// Returns the key of a shard's metadata record.
pub(crate) fn key(shard: ShardId, name: &[u8]) -> Vec<u8> {
    [shard.0.to_be_bytes().as_slice(), name].concat()
}

/// The key of the local duplicate of an archived entry. A newer membership entry replaces an older one.
pub(super) fn retained_key(shard: ShardId, index: LogIndex) -> Vec<u8> {
    key(shard, if index == LogIndex(0) { ENTRY_ZERO } else { MEMBERSHIP })
}

/// Returns the key of the record for a leader whose first entry is at `first`.
pub(crate) fn leader_key(shard: ShardId, first: LogIndex) -> Vec<u8> {
    [shard.0.to_be_bytes().as_slice(), LEADER, &first.0.to_be_bytes()].concat()
}

/// Returns whether `key` belongs to a leader record.
pub(crate) fn is_leader_key(key: &[u8]) -> bool {
    key.get(2..).is_some_and(|name| name.starts_with(LEADER))
}

/// Returns whether `key` belongs to a shard's [`Committed`] record.
pub(crate) fn is_committed_key(key: &[u8]) -> bool {
    key.get(2..) == Some(COMMITTED.as_bytes())
}

/// Encodes the value of a leader record, without its checksum.
pub(crate) fn leader_value(leader: Leader) -> Vec<u8> {
    let mut value = Vec::with_capacity(20);
    leader.write(&mut value);
    value
}

/// Reads a metadata record and verifies its checksum.
pub(crate) fn read(db: &Db, family: Family, key: &[u8]) -> Result<Option<Bytes>, StoreError> {
    let Some(value) = db.get(family, key)? else { return Ok(None) };
    let content = record::unseal_or_corrupted("a store metadata record", key, &value)?;
    Ok(Some(value.slice_ref(content)))
}

/// Stores a metadata record of shard 0 without the log writer. It becomes durable with the next sync of the log.
pub fn write_meta(log: &LogStore, name: &str, value: &[u8]) -> Result<(), StoreError> {
    let key = key(ShardId(0), name.as_bytes());
    let mut value = value.to_vec();
    record::seal(&key, &mut value);

    let mut batch = log.db.batch();
    batch.put(log.families.meta, &key, &value);
    log.db.write(batch, Durability::Wal)
}

/// Reads a shard's leaders in log order, each with the index of its first entry.
pub(crate) fn read_leaders(
    db: &Db,
    family: Family,
    shard: ShardId,
) -> Result<Vec<(LogIndex, Leader)>, StoreError> {
    let mut leaders = Vec::new();
    let prefix = key(shard, LEADER);
    let mut outcome = Ok(());
    db.scan(&KeyRange::prefix(family, prefix.clone()), Direction::Forward, &mut |key, value| {
        let change = read_leader(key, prefix.len(), value);
        outcome = change.map(|change| leaders.push(change));
        if outcome.is_ok() { ControlFlow::Continue(()) } else { ControlFlow::Break(()) }
    })?;
    outcome.map(|()| leaders)
}

fn read_leader(key: &[u8], prefix: usize, value: &[u8]) -> Result<(LogIndex, Leader), StoreError> {
    let content = record::unseal_or_corrupted("a row of the leader table", key, value)?;
    let first =
        u64::from_be_bytes(Reader::new("a key of the leader table", &key[prefix..]).array()?);
    Ok((LogIndex(first), Leader::read(&mut Reader::new("a leader", content))?))
}

/// Reads the index of a shard's first locally stored entry.
pub(crate) fn read_first(db: &Db, family: Family, shard: ShardId) -> Result<LogIndex, StoreError> {
    let Some(value) = read(db, family, &key(shard, FIRST))? else { return Ok(LogIndex(0)) };
    let mut reader = Reader::new("the first index of a log", &value);
    Ok(LogIndex(u64::from_be_bytes(reader.array()?)))
}

/// Encodes the key and value of the identity record.
pub(crate) fn identity_record(identity: &Identity) -> (Vec<u8>, Vec<u8>) {
    let key = key(ShardId(STORE_WIDE), IDENTITY);
    let mut value = IDENTITY_FORMAT.to_be_bytes().to_vec();
    value.extend_from_slice(identity.cluster.as_bytes());
    value.extend_from_slice(&identity.shards.to_be_bytes());
    record::seal(&key, &mut value);
    (key, value)
}

/// Reads the identity record, if there is one.
pub(crate) fn read_identity(db: &Db, family: Family) -> Result<Option<Identity>, StoreError> {
    let Some(value) = read(db, family, &key(ShardId(STORE_WIDE), IDENTITY))? else {
        return Ok(None);
    };
    let mut reader = Reader::new("the identity record", &value);
    let format = u32::from_be_bytes(reader.array()?);
    if !(IDENTITY_FORMAT..=IDENTITY_FORMAT_MAX).contains(&format) {
        let text = format!(
            "the data directory has format {format}, and this version reads formats up to {IDENTITY_FORMAT_MAX}"
        );
        return Err(StoreError::Incompatible(text));
    }
    let cluster = Uuid::from_bytes(reader.array()?);
    let shards = u16::from_be_bytes(reader.array()?);
    reader.finish()?;
    Ok(Some(Identity { cluster, shards }))
}
