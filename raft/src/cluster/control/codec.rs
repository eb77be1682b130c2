//! The binary encoding of the cluster's events, commands and state.
//!
//! Event fields are concatenated, and numbers and lengths are varints.
//!
//! | Type | Event | Payload |
//! | --- | --- | --- |
//! | 1 | Member admitted | node, address, token |
//! | 2 | Member moved | node, address |
//! | 3 | Member removed | node |
//! | 4 | Voter count set | count u8 |
//! | 5 | Catalog replaced | roles, grants and views, as in `catalog.json` |
//! | 6 | Shard count set | count |
//! | 7 | Member drained | node |
//! | 8 | Member undrained | node |
//! | 9 | Voters placed | nodes of the system shard, then the nodes of each shard |
//! | 10 | Shard placed | shard, nodes |
//! | 11 | Write node admitted | node, address, token |
//! | 12 | Level raised | protocol version |
//! | 13 | Catalog amended | whether this is the last part u8, part of an amendment |
//! | 14 | Positions required, after a change of time zones | count, then each shard and its position |
//!
//! The concatenated parts of an amendment form a JSON object. It has the new `revision`, the changed `roles` and
//! `views` by name (null if dropped), the `prepared` and `concluded` changes of committing transactions, and the
//! `origins` if they changed. On a cluster node, `catalog.json` caches the result of all events of types 5 and 13.

use bytes::Bytes;
use rotabase_engine::domain::{DecodeError, EventKind};
use rotabase_engine::varint::{Reader, write_bytes};

use super::{ClusterState, Command, Event, Member};
use crate::codec::Codec;
use crate::replica::type_config::NodeId;

pub(super) fn encode_event(event: &Event, out: &mut Vec<u8>) -> EventKind {
    let event_type = match event {
        Event::MemberAdmitted(node_id, member) => {
            node_id.put(out);
            member.put(out);
            1
        }
        Event::MemberMoved(node_id, address) => {
            node_id.put(out);
            address.put(out);
            2
        }
        Event::MemberRemoved(node_id) => {
            node_id.put(out);
            3
        }
        Event::VotersWanted(voters) => {
            out.push(*voters);
            4
        }
        Event::CatalogReplaced(catalog) => {
            out.extend_from_slice(catalog);
            5
        }
        Event::ShardsCounted(shards) => {
            shards.put(out);
            6
        }
        Event::MemberDrained(node_id) => {
            node_id.put(out);
            7
        }
        Event::MemberRestored(node_id) => {
            node_id.put(out);
            8
        }
        Event::VotersPlaced(placement) => {
            placement.put(out);
            9
        }
        Event::ShardPlaced(shard, voters) => {
            shard.put(out);
            voters.iter().copied().collect::<Vec<_>>().put(out);
            10
        }
        Event::WriteNodeAdmitted(node_id, member) => {
            node_id.put(out);
            member.put(out);
            11
        }
        Event::LevelRaised(level) => {
            level.put(out);
            12
        }
        Event::CatalogAmended { part, is_last } => {
            is_last.put(out);
            out.extend_from_slice(part);
            13
        }
        Event::PositionsRequired(positions) => {
            positions.put(out);
            14
        }
    };

    EventKind { event_type, schema_version: 1 }
}

pub(super) fn decode_event(kind: EventKind, payload: &[u8]) -> Result<Event, DecodeError> {
    let mut from = Reader::new("a cluster event", payload);
    let event = match (kind.event_type, kind.schema_version) {
        (1, 1) => Event::MemberAdmitted(Codec::get(&mut from)?, Codec::get(&mut from)?),
        (2, 1) => Event::MemberMoved(Codec::get(&mut from)?, Codec::get(&mut from)?),
        (3, 1) => Event::MemberRemoved(Codec::get(&mut from)?),
        (4, 1) => Event::VotersWanted(from.byte()?),
        (5, 1) => Event::CatalogReplaced(Bytes::copy_from_slice(from.take(from.remaining())?)),
        (6, 1) => Event::ShardsCounted(Codec::get(&mut from)?),
        (7, 1) => Event::MemberDrained(Codec::get(&mut from)?),
        (8, 1) => Event::MemberRestored(Codec::get(&mut from)?),
        (9, 1) => Event::VotersPlaced(Codec::get(&mut from)?),
        (10, 1) => {
            let shard = Codec::get(&mut from)?;
            let voters = Vec::<NodeId>::get(&mut from)?;
            Event::ShardPlaced(shard, voters.into_iter().collect())
        }
        (11, 1) => Event::WriteNodeAdmitted(Codec::get(&mut from)?, Codec::get(&mut from)?),
        (12, 1) => Event::LevelRaised(Codec::get(&mut from)?),
        (13, 1) => Event::CatalogAmended {
            is_last: Codec::get(&mut from)?,
            part: Bytes::copy_from_slice(from.take(from.remaining())?),
        },
        (14, 1) => Event::PositionsRequired(Codec::get(&mut from)?),
        (event_type, _) => return Err(from.error(format!("unknown type {event_type}"))),
    };
    from.finish()?;
    Ok(event)
}

pub(super) fn encode_command(command: &Command, out: &mut Vec<u8>) {
    match command {
        Command::Admit(member) => {
            out.push(1);
            member.put(out);
        }
        Command::AdmitWriteNode(member) => {
            out.push(10);
            member.put(out);
        }
        Command::RaiseLevel(level, last) => {
            out.push(11);
            level.put(out);
            last.put(out);
        }
        Command::Require(positions) => {
            out.push(13);
            positions.put(out);
        }
        Command::Move(node_id, address) => {
            out.push(2);
            node_id.put(out);
            address.put(out);
        }
        Command::Remove(node_id) => {
            out.push(3);
            node_id.put(out);
        }
        Command::WantVoters(voters) => out.extend_from_slice(&[4, *voters]),
        Command::AmendCatalog { revision, part, is_last } => {
            out.push(12);
            revision.put(out);
            is_last.put(out);
            out.extend_from_slice(part);
        }
        Command::CountShards(shards) => {
            out.push(6);
            shards.put(out);
        }
        Command::Drain(node_id) => {
            out.push(7);
            node_id.put(out);
        }
        Command::Restore(node_id) => {
            out.push(8);
            node_id.put(out);
        }
        Command::MoveShard { shard, from, to } => {
            out.push(9);
            shard.put(out);
            from.put(out);
            to.put(out);
        }
    }
}

pub(super) fn decode_command(bytes: &[u8]) -> Result<Command, DecodeError> {
    let mut from = Reader::new("a cluster command", bytes);
    let command = match from.byte()? {
        1 => Command::Admit(Codec::get(&mut from)?),
        2 => Command::Move(Codec::get(&mut from)?, Codec::get(&mut from)?),
        3 => Command::Remove(Codec::get(&mut from)?),
        4 => Command::WantVoters(from.byte()?),
        6 => Command::CountShards(Codec::get(&mut from)?),
        7 => Command::Drain(Codec::get(&mut from)?),
        8 => Command::Restore(Codec::get(&mut from)?),
        9 => Command::MoveShard {
            shard: Codec::get(&mut from)?,
            from: Codec::get(&mut from)?,
            to: Codec::get(&mut from)?,
        },
        10 => Command::AdmitWriteNode(Codec::get(&mut from)?),
        11 => Command::RaiseLevel(Codec::get(&mut from)?, Codec::get(&mut from)?),
        12 => Command::AmendCatalog {
            revision: Codec::get(&mut from)?,
            is_last: Codec::get(&mut from)?,
            part: Bytes::copy_from_slice(from.take(from.remaining())?),
        },
        13 => Command::Require(Codec::get(&mut from)?),
        tag => return Err(from.error(format!("unknown command type {tag}"))),
    };

    from.finish()?;
    Ok(command)
}

pub(super) fn encode_state(state: &ClusterState, out: &mut Vec<u8>) {
    let members: Vec<_> = state.members.iter().map(|(id, it)| (*id, it.clone())).collect();
    members.put(out);
    state.last.put(out);
    out.push(state.voters);
    state.catalog_revision.put(out);
    // The place of a whole catalog, which the snapshots of peer protocols up to 7 have.
    false.put(out);
    write_bytes(&[], out);
    state.draining.iter().copied().collect::<Vec<_>>().put(out);
    state.shards.put(out);
    state.placement.put(out);
    state.write_nodes.iter().copied().collect::<Vec<_>>().put(out);
    state.level.put(out);
    state.required.put(out);
}

pub(super) fn decode_state(bytes: &[u8]) -> Result<ClusterState, DecodeError> {
    let mut from = Reader::new("the cluster state", bytes);
    let members = Vec::<(NodeId, Member)>::get(&mut from)?.into_iter().collect();
    let last = Codec::get(&mut from)?;
    let voters = from.byte()?;
    let catalog_revision = Codec::get(&mut from)?;
    // The catalog is read from the log.
    let _whole_catalog = (bool::get(&mut from)?, from.bytes()?);
    let mut state = ClusterState { members, last, voters, catalog_revision, ..Default::default() };

    // The snapshots of earlier releases can end before each of these groups.
    if from.remaining() > 0 {
        state.draining = Vec::<NodeId>::get(&mut from)?.into_iter().collect();
        state.shards = Codec::get(&mut from)?;
        state.placement = Codec::get(&mut from)?;
    }
    if from.remaining() > 0 {
        state.write_nodes = Vec::<NodeId>::get(&mut from)?.into_iter().collect();
    }
    if from.remaining() > 0 {
        state.level = Codec::get(&mut from)?;
    }
    if from.remaining() > 0 {
        state.required = Codec::get(&mut from)?;
    }
    from.finish()?;
    Ok(state)
}

impl Codec for Member {
    fn put(&self, out: &mut Vec<u8>) {
        self.address.put(out);
        self.token.put(out);
    }

    fn get(from: &mut Reader<'_>) -> Result<Self, DecodeError> {
        Ok(Self { address: Codec::get(from)?, token: Codec::get(from)? })
    }
}
