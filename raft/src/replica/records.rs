//! The stored format of Raft's own data in a shard's log: memberships, votes and replica identities.
//!
//! openraft's types are never serialised, because their layout changes between versions. Every record starts with a
//! version byte, and numbers are little-endian with a fixed width. The underlying log adds checksums.

use std::collections::{BTreeMap, BTreeSet};

use bytes::Bytes;
use openraft::EntryPayload;
use rotabase_engine::db::StoreError;
use rotabase_engine::log::{Leader, LogRow, RowKind};
use rotabase_engine::position::LogIndex;

use crate::replica::type_config::{
    EncodedEntry, LeaderId, LogId, Membership, NodeAddress, NodeId, RaftEntry, ReplicaId, Vote,
};

const VERSION: u8 = 1;

/// Converts openraft's leader id to the stored form.
pub fn leader_of(leader_id: LeaderId) -> Leader {
    Leader { term: leader_id.term, node: leader_id.node_id.0 }
}

/// Converts a stored leader to openraft's leader id.
pub fn leader_id_of(leader: Leader) -> LeaderId {
    LeaderId { term: leader.term, node_id: ReplicaId(leader.node) }
}

/// Returns openraft's log id for a stored entry's index and leader.
pub fn log_id_of(index: LogIndex, leader: Leader) -> LogId {
    LogId { leader_id: leader_id_of(leader), index: index.0 }
}

/// Converts an openraft entry to the stored form, without copying its bytes.
pub fn row_of(entry: RaftEntry) -> LogRow {
    let (kind, payload) = match entry.payload {
        EntryPayload::Blank => (RowKind::Blank, Bytes::new()),
        EntryPayload::Normal(proposal) => (RowKind::Events, proposal.bytes),
        EntryPayload::Membership(membership) => {
            (RowKind::Membership, encode_membership(&membership))
        }
    };
    LogRow {
        index: LogIndex(entry.log_id.index),
        leader: leader_of(entry.log_id.leader_id),
        kind,
        payload,
    }
}

/// Converts a stored entry to an openraft entry.
pub fn entry_of(row: LogRow) -> Result<RaftEntry, StoreError> {
    let payload = match row.kind {
        RowKind::Blank => EntryPayload::Blank,
        RowKind::Events => EntryPayload::Normal(EncodedEntry { bytes: row.payload }),
        RowKind::Membership => EntryPayload::Membership(decode_membership(&row.payload)?),
    };
    Ok(RaftEntry { log_id: log_id_of(row.index, row.leader), payload })
}

/// The name of the metadata record that holds a shard's latest vote.
pub(crate) const VOTE: &str = "vote";

/// Encodes a vote.
pub fn encode_vote(vote: &Vote) -> Bytes {
    let mut out = vec![VERSION];
    put_u64(vote.leader_id.term, &mut out);
    put_u64(vote.leader_id.node_id.0, &mut out);
    out.push(u8::from(vote.committed));
    Bytes::from(out)
}

/// Decodes a vote.
pub fn decode_vote(record: &[u8]) -> Result<Vote, StoreError> {
    let mut fields = Fields::new("vote", record)?;
    let leader_id = LeaderId { term: fields.u64()?, node_id: ReplicaId(fields.u64()?) };
    let committed = fields.u8()? != 0;
    fields.end()?;
    Ok(Vote { leader_id, committed })
}

/// Encodes a replica's identity: its id and its node's id.
pub fn encode_replica(replica: ReplicaId, node_id: NodeId) -> Bytes {
    let mut out = vec![VERSION];
    put_u64(replica.0, &mut out);
    out.extend_from_slice(&node_id.0.to_le_bytes());
    Bytes::from(out)
}

/// Decodes a replica's id and its node's id.
pub fn decode_replica(record: &[u8]) -> Result<(ReplicaId, NodeId), StoreError> {
    let mut fields = Fields::new("replica", record)?;
    let decoded = (ReplicaId(fields.u64()?), NodeId(fields.u32()?));
    fields.end()?;
    Ok(decoded)
}

/// Encodes a shard's membership.
pub fn encode_membership(membership: &Membership) -> Bytes {
    let mut out = vec![VERSION];
    let configs = membership.get_joint_config();
    put_count(configs.len(), &mut out);
    for config in configs {
        put_count(config.len(), &mut out);
        for replica in config {
            put_u64(replica.0, &mut out);
        }
    }
    put_count(membership.nodes().count(), &mut out);
    for (replica, node_address) in membership.nodes() {
        put_u64(replica.0, &mut out);
        out.extend_from_slice(&node_address.id.0.to_le_bytes());
        put_count(node_address.address.len(), &mut out);
        out.extend_from_slice(node_address.address.as_bytes());
    }
    Bytes::from(out)
}

/// Decodes a shard's membership.
pub fn decode_membership(record: &[u8]) -> Result<Membership, StoreError> {
    let mut fields = Fields::new("membership", record)?;
    let mut configs = Vec::new();
    for _ in 0..fields.u32()? {
        let mut config = BTreeSet::new();
        for _ in 0..fields.u32()? {
            config.insert(ReplicaId(fields.u64()?));
        }
        configs.push(config);
    }
    let mut node_addresses = BTreeMap::new();
    for _ in 0..fields.u32()? {
        let replica = ReplicaId(fields.u64()?);
        let id = NodeId(fields.u32()?);
        let length = usize::try_from(fields.u32()?).expect("32 bits fit a usize");
        let address = std::str::from_utf8(fields.take(length)?)
            .map_err(|_| fields.corrupted("address is not valid UTF-8"))?;
        node_addresses.insert(replica, NodeAddress { id, address: address.to_owned() });
    }
    fields.end()?;
    if configs.is_empty() {
        return Ok(Membership::default());
    }
    Membership::new(configs, node_addresses)
        .map_err(|error| StoreError::Corrupted(format!("membership: {error}")))
}

fn put_u64(value: u64, out: &mut Vec<u8>) {
    out.extend_from_slice(&value.to_le_bytes());
}

fn put_count(value: usize, out: &mut Vec<u8>) {
    let value = u32::try_from(value).expect("a membership has few members");
    out.extend_from_slice(&value.to_le_bytes());
}

/// Reads a record's fields in order. A record of the wrong length is a corruption error, never a panic.
struct Fields<'a> {
    what: &'static str,
    rest: &'a [u8],
}

impl<'a> Fields<'a> {
    fn new(what: &'static str, record: &'a [u8]) -> Result<Self, StoreError> {
        let mut fields = Self { what, rest: record };
        match fields.u8()? {
            VERSION => Ok(fields),
            version => {
                Err(StoreError::Incompatible(format!("{what} has unknown version {version}")))
            }
        }
    }

    fn corrupted(&self, why: &str) -> StoreError {
        StoreError::Corrupted(format!("{}: {why}", self.what))
    }

    fn take(&mut self, count: usize) -> Result<&'a [u8], StoreError> {
        let (taken, rest) = self
            .rest
            .split_at_checked(count)
            .ok_or_else(|| self.corrupted("record is truncated"))?;
        self.rest = rest;
        Ok(taken)
    }

    fn u8(&mut self) -> Result<u8, StoreError> {
        Ok(self.take(1)?[0])
    }

    fn u32(&mut self) -> Result<u32, StoreError> {
        Ok(u32::from_le_bytes(self.take(4)?.try_into().expect("the slice has four bytes")))
    }

    fn u64(&mut self) -> Result<u64, StoreError> {
        Ok(u64::from_le_bytes(self.take(8)?.try_into().expect("the slice has eight bytes")))
    }

    fn end(&self) -> Result<(), StoreError> {
        if self.rest.is_empty() { Ok(()) } else { Err(self.corrupted("record has trailing bytes")) }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn membership() -> Membership {
        let node_address =
            |id: u32| NodeAddress { id: NodeId(id), address: format!("host{id}:7000") };
        let voters = |ids: &[u64]| ids.iter().copied().map(ReplicaId).collect::<BTreeSet<_>>();
        let node_ids = (1..=4)
            .map(|id| (ReplicaId(u64::from(id)), node_address(id)))
            .collect::<BTreeMap<_, _>>();
        Membership::new(vec![voters(&[1, 2, 3]), voters(&[2, 3, 4])], node_ids).unwrap()
    }

    #[test]
    fn every_record_round_trips() {
        let payloads = [
            EntryPayload::Blank,
            EntryPayload::Normal(EncodedEntry { bytes: Bytes::from_static(b"events") }),
            EntryPayload::Membership(membership()),
        ];
        for payload in payloads {
            let leader_id = LeaderId { term: 3, node_id: ReplicaId(7) };
            let entry = RaftEntry { log_id: LogId { leader_id, index: 42 }, payload };
            assert_eq!(entry_of(row_of(entry.clone())).unwrap(), entry);
        }
        for committed in [false, true] {
            let vote = Vote { leader_id: LeaderId { term: 9, node_id: ReplicaId(4) }, committed };
            assert_eq!(decode_vote(&encode_vote(&vote)).unwrap(), vote);
        }
        let replica = (ReplicaId(77), NodeId(3));
        assert_eq!(decode_replica(&encode_replica(replica.0, replica.1)).unwrap(), replica);
    }

    #[test]
    fn record_of_the_wrong_length_is_an_error() {
        let record = encode_membership(&membership());
        for length in 0..record.len() {
            assert!(decode_membership(&record[..length]).is_err(), "cut at {length}");
        }
        let mut long = record.to_vec();
        long.push(0);
        assert!(decode_membership(&long).is_err());
    }
}
