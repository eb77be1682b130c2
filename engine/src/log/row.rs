//! The storage format of a log entry.
//!
//! ```text
//! key    shard u16 . index u64                                  big-endian, so that keys sort in log order
//! value  format u8 . kind u8 . term u64 . node u64 . payload . CRC-32C u32 over key and value
//! ```

use bytes::Bytes;
use serde::{Deserialize, Serialize};

use crate::db::{Family, KeyRange, StoreError};
use crate::domain::DecodeError;
use crate::position::{LogIndex, ShardId};
use crate::record::{self, CHECKSUM_BYTES};
use crate::varint::Reader;

/// The format version of a stored entry.
const ROW_FORMAT: u8 = 1;

const HEADER_BYTES: usize = 1 + 1 + 8 + 8;

/// The approximate memory overhead of an entry in addition to its payload.
const ROW_OVERHEAD_BYTES: usize = 96;

/// The Raft leader that proposed an entry. Two logs with the same leader at the same index are identical up to that
/// index.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize,
)]
pub struct Leader {
    /// The Raft term, which never decreases along a log.
    #[serde(deserialize_with = "crate::position::within_bits::<_, 62>")]
    pub term: u64,
    /// The id of the node that was leader in this term.
    pub node: u64,
}

impl Leader {
    /// Appends a 16-byte encoding that preserves the sort order.
    pub(crate) fn write(self, out: &mut Vec<u8>) {
        out.extend_from_slice(&self.term.to_be_bytes());
        out.extend_from_slice(&self.node.to_be_bytes());
    }

    /// Decodes the output of [`Leader::write`].
    pub(crate) fn read(reader: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self {
            term: u64::from_be_bytes(reader.array()?),
            node: u64::from_be_bytes(reader.array()?),
        })
    }
}

/// The type of a log entry.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum RowKind {
    /// The empty entry with which a new leader starts its term.
    Blank,
    /// Events: the payload is an encoded [`crate::entry::Entry`].
    Events,
    /// A Raft membership change. The replication layer defines the payload.
    Membership,
}

/// An entry of a shard's Raft log.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct LogRow {
    /// The entry's index in the log.
    pub index: LogIndex,
    /// The leader that proposed the entry.
    pub leader: Leader,
    /// The entry's type.
    pub kind: RowKind,
    /// The encoded content, whose format depends on `kind`.
    pub payload: Bytes,
}

impl LogRow {
    /// Returns the approximate memory size of the entry in bytes.
    pub fn bytes(&self) -> usize {
        self.payload.len() + ROW_OVERHEAD_BYTES
    }

    /// Encodes the entry as the stored value for `key`, replacing the contents of `out`.
    pub(crate) fn encode(&self, key: &[u8], out: &mut Vec<u8>) {
        out.clear();
        out.reserve(HEADER_BYTES + self.payload.len() + CHECKSUM_BYTES);
        out.push(ROW_FORMAT);
        out.push(match self.kind {
            RowKind::Blank => 0,
            RowKind::Events => 1,
            RowKind::Membership => 2,
        });
        self.leader.write(out);
        out.extend_from_slice(&self.payload);
        record::seal(key, out);
    }

    /// Decodes a stored entry and verifies its checksum and shard.
    pub(crate) fn decode(shard: ShardId, key: &[u8], value: &[u8]) -> Result<Self, StoreError> {
        let corrupt = |why: &str| {
            let index = decode_key(key)
                .map_or_else(|| format!("{key:02x?}"), |(_, index)| index.0.to_string());
            StoreError::Corrupted(format!("entry {index} in the log of shard {shard}: {why}"))
        };

        let content = record::unseal(key, value).ok_or_else(|| corrupt("wrong checksum"))?;
        let (stored_shard, index) = decode_key(key).ok_or_else(|| corrupt("malformed key"))?;
        if stored_shard != shard {
            return Err(corrupt("belongs to another shard"));
        }

        let mut reader = Reader::new("a log row", content);
        let format = reader.byte()?;
        let kind = reader.byte()?;
        let leader = Leader::read(&mut reader)?;
        if format != ROW_FORMAT {
            return Err(StoreError::Incompatible(format!(
                "entry {} in the log of shard {shard} has unknown format {format}",
                index.0
            )));
        }

        let kind = match kind {
            0 => RowKind::Blank,
            1 => RowKind::Events,
            2 => RowKind::Membership,
            _ => return Err(corrupt("unknown kind")),
        };
        Ok(Self {
            index,
            leader,
            kind,
            payload: Bytes::copy_from_slice(reader.take(reader.remaining())?),
        })
    }
}

/// Returns the storage key of a log entry.
pub(crate) fn key(shard: ShardId, index: LogIndex) -> [u8; 10] {
    let mut key = [0; 10];
    key[..2].copy_from_slice(&shard.0.to_be_bytes());
    key[2..].copy_from_slice(&index.0.to_be_bytes());
    key
}

/// Decodes the output of [`key`].
pub(crate) fn decode_key(key: &[u8]) -> Option<(ShardId, LogIndex)> {
    let (shard, index) = key.split_first_chunk()?;
    Some((
        ShardId(u16::from_be_bytes(*shard)),
        LogIndex(u64::from_be_bytes(index.try_into().ok()?)),
    ))
}

/// Returns the key range of a shard's entries with `from <= index < to`.
pub(crate) fn key_range(family: Family, shard: ShardId, from: LogIndex, to: LogIndex) -> KeyRange {
    KeyRange::new(family, key(shard, from), key(shard, to))
}

#[cfg(test)]
mod tests {
    use super::*;
    use proptest::prelude::*;

    proptest! {
        #[test]
        fn log_entry_round_trips_and_detects_bit_flips(
            shard: u16, index: u64, term: u64, node: u64, payload: Vec<u8>, at: prop::sample::Index, bit in 0..8,
        ) {
            let row = LogRow { index: LogIndex(index), leader: Leader { term, node }, kind: RowKind::Events, payload: payload.into() };
            let key = key(ShardId(shard), row.index);
            let mut value = Vec::new();
            row.encode(&key, &mut value);
            prop_assert_eq!(LogRow::decode(ShardId(shard), &key, &value).unwrap(), row);
            let at = at.index(value.len());
            value[at] ^= 1_u8 << bit;
            prop_assert!(matches!(LogRow::decode(ShardId(shard), &key, &value), Err(StoreError::Corrupted(_))));
        }

        #[test]
        fn keys_sort_by_shard_and_index(left: (u16, u64), right: (u16, u64)) {
            let key_of = |(shard, index)| key(ShardId(shard), LogIndex(index));
            prop_assert_eq!(key_of(left).cmp(&key_of(right)), left.cmp(&right));
            prop_assert_eq!(decode_key(&key_of(left)), Some((ShardId(left.0), LogIndex(left.1))));
        }
    }
}
