//! The cluster state as an event-sourced domain with a single aggregate.
//!
//! It holds the members and their addresses, the target voters of each shard ([`super::voter_placement`]) and the
//! catalog's revision. It does not hold the shards' actual memberships. Each Raft group tracks its own, and its leader
//! moves it toward the target ([`super::manager`]).
//!
//! This state has its own shard. Files would give no consensus, and a data shard would show these events to every
//! reader of the feed.

mod codec;

use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

use bytes::Bytes;
use rotabase_engine::domain::{DecodeError, Domain, EventKind, Events};
use rotabase_engine::planted::{self, Bug};
use rotabase_engine::position::{Positions, ShardId};
use serde::{Deserialize, Serialize};

use super::voter_placement::{Placement, PlacementConstraints, Voters};
use crate::encoding::{decode, encode};
use crate::node_type::NodeType;
use crate::replica::type_config::NodeId;

/// The domain of the system shard.
#[derive(Debug)]
pub struct Control;

/// The id of the system shard's only aggregate.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub struct ClusterId;

impl fmt::Display for ClusterId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("cluster")
    }
}

/// The default number of voters per shard.
pub const VOTERS_DEFAULT: u8 = 3;

/// The maximum number of members.
pub const MEMBERS_MAX: usize = 24;

/// A member of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Member {
    /// The member's advertised address, as `host:port`.
    pub address: String,
    /// The token of the member's join request, which makes retries idempotent.
    pub token: u64,
}

/// The state of the cluster.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ClusterState {
    /// The current members, by id.
    pub members: BTreeMap<NodeId, Member>,
    /// The highest node id assigned so far. Ids are never reused.
    pub last: NodeId,
    /// The configured number of voters per shard.
    pub voters: u8,
    /// The members that are excluded from voting.
    pub draining: BTreeSet<NodeId>,
    /// The members that are write nodes. All others are full nodes.
    pub write_nodes: BTreeSet<NodeId>,
    /// The number of data shards, or 0 until it is recorded.
    pub shards: u16,
    /// The target voters of each shard.
    pub placement: Placement,
    /// The number of times that the catalog was replaced or amended.
    pub catalog_revision: u64,
    /// The protocol version that every present and future member supports, or 0 until it is recorded. It never falls.
    pub level: u16,
    /// Positions of the data shards that a member must have applied before it computes a write from its own data.
    pub required: Positions,
}

impl Default for ClusterState {
    fn default() -> Self {
        Self {
            members: BTreeMap::new(),
            last: NodeId(0),
            voters: VOTERS_DEFAULT,
            draining: BTreeSet::new(),
            write_nodes: BTreeSet::new(),
            shards: 0,
            placement: Placement::default(),
            catalog_revision: 0,
            level: 0,
            required: Positions::default(),
        }
    }
}

impl ClusterState {
    /// Returns the members that may vote, which are those not being drained.
    pub fn eligible(&self) -> Voters {
        self.members.keys().filter(|it| !self.draining.contains(it)).copied().collect()
    }

    /// Returns a member's type.
    pub fn node_type(&self, node_id: NodeId) -> NodeType {
        if self.write_nodes.contains(&node_id) { NodeType::Write } else { NodeType::Full }
    }

    /// Iterates over the full nodes in ascending order of their ids.
    pub fn full_nodes(&self) -> impl Iterator<Item = (NodeId, &Member)> {
        let members = self.members.iter().map(|(id, member)| (*id, member));
        members.filter(|(id, _)| !self.write_nodes.contains(id))
    }

    /// Returns whether the shards would have fewer voters without a member.
    pub(super) fn is_needed_as_voter(&self, node_id: NodeId) -> bool {
        let eligible = self.eligible();
        let count = |eligible| self.placement.voter_count(self.voters, eligible);
        eligible.contains(&node_id) && count(eligible.len() - 1) < count(eligible.len())
    }

    /// Checks that a node is a member, that a full node would remain without it, and that no write node would lose its
    /// votes and therefore delete its logs.
    pub(super) fn check_removal(&self, node_id: NodeId) -> Result<(), Refusal> {
        is_member(self, node_id)?;
        if self.members.len() == 1 {
            return Err(Refusal::LastMember);
        }
        if self.full_nodes().all(|(id, _)| id == node_id) {
            return Err(Refusal::LastFullNode(node_id));
        }
        let keeps_write_node = self.write_nodes.iter().any(|id| *id != node_id);
        if keeps_write_node && self.is_needed_as_voter(node_id) {
            return Err(Refusal::TooFew(node_id));
        }
        Ok(())
    }

    /// Returns the placement adjusted to the current members and settings.
    fn adapted(&self) -> Placement {
        let eligible = self.eligible();
        let wanted =
            PlacementConstraints { eligible: &eligible, voters: self.voters, shards: self.shards };
        self.placement.adapted(&wanted)
    }
}

/// A command that changes the cluster state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Command {
    /// Admit a node. Has no effect if a member already has this token.
    Admit(Member),
    /// Like [`Command::Admit`], for a write node.
    AdmitWriteNode(Member),
    /// Change a member's address.
    Move(NodeId, String),
    /// Remove a member permanently.
    Remove(NodeId),
    /// Set the number of voters per shard.
    WantVoters(u8),
    /// Record the number of data shards, unless it is already set.
    CountShards(u16),
    /// Move all votes away from a member, so that it can be removed.
    Drain(NodeId),
    /// Allow a drained member to vote again.
    Restore(NodeId),
    /// Replace one voter of a shard with another member.
    MoveShard {
        /// The shard to change.
        shard: ShardId,
        /// The voter to replace.
        from: NodeId,
        /// The new voter.
        to: NodeId,
    },
    /// Log one part of an amendment of the catalog. All parts must belong to one write.
    AmendCatalog {
        /// The revision that the catalog must have.
        revision: u64,
        /// The next bytes of the amendment.
        part: Bytes,
        /// Whether this part completes the amendment.
        is_last: bool,
    },
    /// Raise the protocol level, unless a node was admitted after the one with the given id.
    RaiseLevel(u16, NodeId),
    /// Advance the required positions.
    Require(Positions),
}

/// A change to the cluster state.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Event {
    /// A node became a member.
    MemberAdmitted(NodeId, Member),
    /// A write node became a member.
    WriteNodeAdmitted(NodeId, Member),
    /// A member's address changed.
    MemberMoved(NodeId, String),
    /// A member was removed.
    MemberRemoved(NodeId),
    /// The number of voters per shard was set.
    VotersWanted(u8),
    /// The catalog was replaced. Only the logs of peer protocols up to 7 have this event.
    CatalogReplaced(Bytes),
    /// One part of an amendment of the catalog was logged.
    CatalogAmended {
        /// The next bytes of the amendment.
        part: Bytes,
        /// Whether this part completes the amendment.
        is_last: bool,
    },
    /// The number of data shards was recorded.
    ShardsCounted(u16),
    /// A member was excluded from voting.
    MemberDrained(NodeId),
    /// A drained member became eligible to vote again.
    MemberRestored(NodeId),
    /// The target voters of all shards were set.
    VotersPlaced(Placement),
    /// The target voters of one shard were set.
    ShardPlaced(ShardId, Voters),
    /// All members were found to support a higher protocol version.
    LevelRaised(u16),
    /// The required positions advanced to at least these.
    PositionsRequired(Positions),
}

/// The reason why a cluster command was refused.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error, Serialize, Deserialize)]
pub enum Refusal {
    /// There is no such member.
    #[error("node {0} is not a member of the cluster")]
    NoMember(NodeId),
    /// The last member cannot be removed.
    #[error("the last node of a cluster cannot be removed")]
    LastMember,
    /// The last full node cannot be removed, because write nodes serve no queries.
    #[error("cannot remove node {0}, which is the last full node: add another full node first")]
    LastFullNode(NodeId),
    /// The cluster has the maximum number of members.
    #[error("a cluster can have at most {MEMBERS_MAX} nodes")]
    Full,
    /// The requested number of voters is not 1, 3 or 5.
    #[error("a shard must have 1, 3 or 5 voters, not {0}")]
    Voters(u8),
    /// The catalog was changed concurrently.
    #[error("the catalog was changed concurrently")]
    CatalogChanged,
    /// Draining or removing the node would leave too few members for the current number of voters.
    #[error(
        "removing or draining node {0} would leave too few nodes for the configured voters: let a replacement join first, or reduce the number of voters"
    )]
    TooFew(NodeId),
    /// The target node is being drained.
    #[error("node {0} is being drained")]
    Draining(NodeId),
    /// There is no such shard.
    #[error("shard {0} does not exist")]
    NoShard(ShardId),
    /// The node to replace is not a voter of the shard.
    #[error("node {1} is not a voter in shard {0}")]
    NoVote(ShardId, NodeId),
    /// The target node is already a voter of the shard.
    #[error("node {1} is already a voter in shard {0}")]
    Votes(ShardId, NodeId),
}

impl Domain for Control {
    type Id = ClusterId;
    type State = ClusterState;
    type Command = Command;
    type Event = Event;
    type Refusal = Refusal;

    fn initial(_: &ClusterId) -> ClusterState {
        ClusterState::default()
    }

    fn decide(
        _: &ClusterId,
        state: &ClusterState,
        command: &Command,
    ) -> Result<Events<Self>, Refusal> {
        let event = match command {
            Command::Admit(member) => admit(state, member, Event::MemberAdmitted)?,
            Command::AdmitWriteNode(member) => admit(state, member, Event::WriteNodeAdmitted)?,
            Command::Move(node_id, address) => {
                let member = state.members.get(node_id).ok_or(Refusal::NoMember(*node_id))?;
                if member.address == *address {
                    return Ok(Events::<Self>::default());
                }
                return Ok([Event::MemberMoved(*node_id, address.clone())].into_iter().collect());
            }
            Command::Remove(node_id) => {
                state.check_removal(*node_id)?;
                Some(Event::MemberRemoved(*node_id))
            }
            Command::WantVoters(voters) if !matches!(voters, 1 | 3 | 5) => {
                return Err(Refusal::Voters(*voters));
            }
            Command::WantVoters(voters) => {
                (state.voters != *voters).then_some(Event::VotersWanted(*voters))
            }
            Command::CountShards(shards) => {
                (state.shards == 0).then_some(Event::ShardsCounted(*shards))
            }
            Command::RaiseLevel(level, last) => {
                (*level > state.level && *last == state.last).then_some(Event::LevelRaised(*level))
            }
            Command::Require(positions) => Some(Event::PositionsRequired(positions.clone())),
            Command::Drain(node_id) => drain(state, *node_id)?,
            Command::Restore(node_id) => {
                is_member(state, *node_id)?;
                state.draining.contains(node_id).then_some(Event::MemberRestored(*node_id))
            }
            Command::MoveShard { shard, from, to } => {
                let voters = moved(state, *shard, *from, *to)?;
                return Ok([Event::ShardPlaced(*shard, voters)].into_iter().collect());
            }
            Command::AmendCatalog { revision, .. } if *revision != state.catalog_revision => {
                return Err(Refusal::CatalogChanged);
            }
            Command::AmendCatalog { part, is_last, .. } => {
                let event = Event::CatalogAmended { part: part.clone(), is_last: *is_last };
                return Ok([event].into_iter().collect());
            }
        };
        let Some(event) = event else { return Ok(Events::<Self>::default()) };

        // Adjust the placement to the changed members or settings.
        let mut next = state.clone();
        Self::evolve(&mut next, &event);
        let placement = next.adapted();
        let placed = (placement != next.placement).then_some(Event::VotersPlaced(placement));
        Ok([event].into_iter().chain(placed).collect())
    }

    fn evolve(state: &mut ClusterState, event: &Event) {
        match event {
            Event::MemberAdmitted(node_id, member) => {
                state.last = state.last.max(*node_id);
                state.members.insert(*node_id, member.clone());
            }
            Event::WriteNodeAdmitted(node_id, member) => {
                Self::evolve(state, &Event::MemberAdmitted(*node_id, member.clone()));
                state.write_nodes.insert(*node_id);
            }
            Event::MemberMoved(node_id, address) => {
                if let Some(member) = state.members.get_mut(node_id) {
                    member.address.clone_from(address);
                }
            }
            Event::MemberRemoved(node_id) => {
                state.members.remove(node_id);
                state.write_nodes.remove(node_id);
                state.draining.remove(node_id);
            }
            Event::VotersWanted(voters) => state.voters = *voters,
            Event::LevelRaised(level) => state.level = *level,
            Event::PositionsRequired(positions) => state.required.merge(positions),
            Event::ShardsCounted(shards) => state.shards = *shards,
            Event::MemberDrained(node_id) => {
                state.draining.insert(*node_id);
            }
            Event::MemberRestored(node_id) => {
                state.draining.remove(node_id);
            }
            Event::VotersPlaced(placement) => state.placement = placement.clone(),
            Event::ShardPlaced(shard, voters) => {
                if let Some(place) = state.placement.shards.get_mut(usize::from(shard.0)) {
                    place.clone_from(voters);
                }
            }
            Event::CatalogAmended { is_last, .. } => state.catalog_revision += u64::from(*is_last),
            Event::CatalogReplaced(_) => state.catalog_revision += 1,
        }
    }

    fn encode_id(_: &ClusterId, out: &mut Vec<u8>) {
        out.extend_from_slice(b"cluster");
    }

    fn decode_id(bytes: &[u8]) -> Result<ClusterId, DecodeError> {
        if bytes == b"cluster" {
            Ok(ClusterId)
        } else {
            Err(DecodeError { what: "the cluster", reason: "no cluster".to_owned() })
        }
    }

    fn encode_event(event: &Event, out: &mut Vec<u8>) -> EventKind {
        codec::encode_event(event, out)
    }

    fn decode_event(kind: EventKind, payload: &[u8]) -> Result<Event, DecodeError> {
        codec::decode_event(kind, payload)
    }

    fn encode_command(command: &Command, out: &mut Vec<u8>) {
        codec::encode_command(command, out);
    }

    fn decode_command(bytes: &[u8]) -> Result<Command, DecodeError> {
        codec::decode_command(bytes)
    }

    fn encode_refusal(refusal: &Refusal, out: &mut Vec<u8>) {
        out.extend_from_slice(&encode(refusal));
    }

    fn decode_refusal(bytes: &[u8]) -> Result<Refusal, DecodeError> {
        decode(bytes)
    }

    fn encode_state(state: &ClusterState, out: &mut Vec<u8>) {
        codec::encode_state(state, out);
    }

    fn decode_state(_: &ClusterId, bytes: &[u8]) -> Result<ClusterState, DecodeError> {
        codec::decode_state(bytes)
    }

    fn state_bytes(_: &ClusterState) -> usize {
        size_of::<ClusterState>()
    }
}

fn admit(
    state: &ClusterState,
    member: &Member,
    event: fn(NodeId, Member) -> Event,
) -> Result<Option<Event>, Refusal> {
    if state.members.values().any(|it| it.token == member.token) {
        return Ok(None);
    }
    if state.members.len() >= MEMBERS_MAX {
        return Err(Refusal::Full);
    }
    let mut last = state.last;
    if planted::has(Bug::NumberGivenTwice) {
        last = state.members.keys().copied().max().unwrap_or_default();
    }
    Ok(Some(event(NodeId(last.0 + 1), member.clone())))
}

fn is_member(state: &ClusterState, node_id: NodeId) -> Result<(), Refusal> {
    if state.members.contains_key(&node_id) { Ok(()) } else { Err(Refusal::NoMember(node_id)) }
}

/// Drains a member, unless that would reduce the number of voters per shard.
fn drain(state: &ClusterState, node_id: NodeId) -> Result<Option<Event>, Refusal> {
    is_member(state, node_id)?;
    if state.is_needed_as_voter(node_id) {
        return Err(Refusal::TooFew(node_id));
    }
    Ok((!state.draining.contains(&node_id)).then_some(Event::MemberDrained(node_id)))
}

/// Returns a shard's target voters with `from` replaced by `to`.
fn moved(
    state: &ClusterState,
    shard: ShardId,
    from: NodeId,
    to: NodeId,
) -> Result<Voters, Refusal> {
    let mut voters = state.placement.of(shard).ok_or(Refusal::NoShard(shard))?.clone();
    is_member(state, to)?;
    if state.draining.contains(&to) {
        return Err(Refusal::Draining(to));
    }
    if voters.contains(&to) {
        return Err(Refusal::Votes(shard, to));
    }
    if !voters.remove(&from) {
        return Err(Refusal::NoVote(shard, from));
    }
    voters.insert(to);
    Ok(voters)
}

#[cfg(test)]
mod tests;
