//! The admin protocol: requests that need no cluster membership, such as those of joining nodes and administrators.

use std::fmt::Debug;
use std::io;
use std::ops::RangeInclusive;
use std::sync::Weak;
use std::time::Duration;

use bytes::Bytes;
use openraft::base::BoxFuture;
use rotabase_engine::position::{LogIndex, ShardId};
use serde::{Deserialize, Serialize};
use uuid::Uuid;

use super::control::{Command, Member, Refusal};
use super::fitness::HealthReport;
use super::voter_placement::{Placement, Voters};
use super::{DEADLINE, Inner, KnownMembers, LoggedRows};
use crate::encoding::{decode, encode};
use crate::net::{AdminHandler, Security, ask_as_guest};
use crate::node_type::NodeType;
use crate::replica::type_config::NodeId;
use crate::shard::ShardStatus;
use crate::trust::Exclusion;

/// The network time allowed for a response, in addition to the request's execution timeout.
const GRACE: Duration = Duration::from_secs(5);

/// An admin request to a cluster member.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum AdminRequest {
    /// Admit a node of the given type.
    Join {
        /// The new node's advertised address.
        address: String,
        /// A random token that identifies the node until it has an id.
        token: u64,
        /// The new node's type.
        node_type: NodeType,
    },
    /// Return the cluster status.
    Status,
    /// Remove a member.
    Remove(NodeId),
    /// Transfer a shard's leadership to a node.
    Transfer(ShardId, NodeId),
    /// Set the number of voters per shard.
    Voters(u8),
    /// Move all votes away from a member.
    Drain(NodeId),
    /// Allow a drained member to vote again.
    Restore(NodeId),
    /// Replace one voter of a shard with another member.
    Move {
        /// The shard to change.
        shard: ShardId,
        /// The voter to replace.
        from: NodeId,
        /// The new voter.
        to: NodeId,
    },
    /// Return the node's clock reading and whether its disk is full.
    Condition,
    /// Write and sync a record in each store, for a member whose own disk hangs.
    TestSync,
    /// Return entries of a shard's log, for a member that is repairing its own.
    Rows {
        /// The shard to read.
        shard: ShardId,
        /// The index of the first entry.
        from: LogIndex,
    },
    /// Return the node's monitoring report.
    Report,
    /// Take the sender's knowledge of the members, and return this node's.
    ExchangeMembers(KnownMembers),
}

/// The response to a successful admin request.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum AdminResponse {
    /// The request succeeded and has no result.
    Done,
    /// The node was admitted.
    Admitted(Admission),
    /// The member admits no node yet, because it is still starting.
    Starting,
    /// The cluster status.
    Status(ClusterStatus),
    /// The node's clock reading and disk state.
    Condition(HealthReport),
    /// The requested log entries.
    Rows(LoggedRows),
    /// The node's monitoring report.
    Report(String),
    /// The node's knowledge of the members.
    Members(KnownMembers),
}

/// The information that a new member receives on admission.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Admission {
    /// The cluster ID.
    pub cluster: Uuid,
    /// The number of data shards.
    pub shards: u16,
    /// The id assigned to the new member.
    pub node_id: NodeId,
    /// The ids and addresses of all members, including the new one.
    pub members: Vec<(NodeId, String)>,
    /// The cluster's protocol level.
    pub level: u16,
}

/// The status of a member, as seen by the reporting node.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct MemberStatus {
    /// The member's id.
    pub node_id: NodeId,
    /// The member's advertised address.
    pub address: String,
    /// Whether the reporting node is connected to the member.
    pub connected: bool,
    /// Whether the member is being drained of its votes.
    pub draining: bool,
    /// The member's type.
    pub node_type: NodeType,
}

/// The status of a cluster, as seen by one member.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct ClusterStatus {
    /// The reporting node.
    pub node_id: NodeId,
    /// The cluster ID.
    pub cluster: Uuid,
    /// The configured number of voters per shard.
    pub voters: u8,
    /// The status of each member.
    pub members: Vec<MemberStatus>,
    /// The status of the system shard.
    pub system: Vec<ShardStatus>,
    /// The status of each data shard.
    pub shards: Vec<ShardStatus>,
    /// The target voters of each shard.
    pub placement: Placement,
    /// Whether the reporting node was removed from the cluster.
    pub removed: bool,
}

impl ClusterStatus {
    /// Iterates over the system shard and the data shards.
    pub fn all_shards(&self) -> impl Iterator<Item = &ShardStatus> {
        self.system.iter().chain(&self.shards)
    }

    /// Returns the lowest and the highest number of members that vote in one shard.
    pub fn actual_voters(&self) -> RangeInclusive<usize> {
        let count = |shard: &ShardStatus| {
            self.members.iter().filter(|it| shard.voters.contains(&it.node_id)).count()
        };
        let counts = || self.all_shards().map(count);
        counts().min().unwrap_or(0)..=counts().max().unwrap_or(0)
    }

    /// Returns whether a node is a member that the reporting node is connected to.
    pub fn is_connected(&self, node_id: NodeId) -> bool {
        self.members.iter().any(|member| member.node_id == node_id && member.connected)
    }

    /// Returns a shard in which a node votes, and whose other connected voters are no quorum.
    pub fn shard_depending_on(&self, node_id: NodeId) -> Option<&ShardStatus> {
        self.all_shards().find(|shard| {
            let others =
                shard.voters.iter().filter(|it| **it != node_id && self.is_connected(**it));
            shard.voters.contains(&node_id) && others.count() * 2 <= shard.voters.len()
        })
    }

    /// Returns whether every shard has its target voters and is led by one of them.
    pub fn is_settled(&self) -> bool {
        self.shards.len() == self.placement.shards.len() && self.pending_targets().next().is_none()
    }

    /// Iterates over the target voters of each shard that has other voters, or is led by none of them.
    pub fn pending_targets(&self) -> impl Iterator<Item = &Voters> {
        let targets = std::iter::once(&self.placement.system).chain(&self.placement.shards);
        self.all_shards().zip(targets).filter_map(|(shard, target)| {
            let leads = shard.leader.as_ref().is_some_and(|leader| target.contains(&leader.id));
            let votes = shard.voters.iter().copied().collect::<Voters>() == *target;
            (!leads || !votes).then_some(target)
        })
    }
}

/// Sends an admin request to the node at `address`. The inner error is the node's reason for rejecting it.
pub async fn ask(
    address: &str,
    security: &dyn Security,
    request: &AdminRequest,
) -> io::Result<Result<AdminResponse, String>> {
    ask_within(address, security, request, DEADLINE + GRACE).await
}

/// Like [`ask`], but with a timeout, which begins after the lookup of the host name.
pub async fn ask_within(
    address: &str,
    security: &dyn Security,
    request: &AdminRequest,
    timeout: Duration,
) -> io::Result<Result<AdminResponse, String>> {
    let response = ask_as_guest(address, security, &encode(request), timeout).await?;
    decode(&response).map_err(|error| io::Error::new(io::ErrorKind::InvalidData, error.to_string()))
}

/// Asks the member at `seed` to admit this node to its cluster with the given type. A rejection is
/// [`io::ErrorKind::Other`], and all other errors can be retried.
pub async fn join(
    seed: &str,
    security: &dyn Security,
    address: String,
    token: u64,
    node_type: NodeType,
) -> io::Result<Admission> {
    match ask(seed, security, &AdminRequest::Join { address, token, node_type }).await? {
        Ok(AdminResponse::Admitted(admission)) => Ok(admission),
        Ok(AdminResponse::Starting) => {
            Err(io::Error::new(io::ErrorKind::ResourceBusy, "the node is starting"))
        }
        Ok(_) => Err(io::Error::other("unexpected response from the other node")),
        Err(refusal) => Err(io::Error::other(refusal)),
    }
}

/// Returns a node's clock reading in microseconds since 2000, or `None` if the node is out of service.
pub async fn ask_time(address: &str, security: &dyn Security) -> io::Result<Option<i64>> {
    Ok(match ask(address, security, &AdminRequest::Condition).await? {
        Ok(AdminResponse::Condition(condition)) => Some(condition.now_microseconds),
        Ok(_) | Err(_) => None,
    })
}

/// The server side of the admin protocol.
#[derive(Debug)]
pub(super) struct AdminService {
    pub(super) cluster: Weak<Inner>,
}

impl AdminHandler for AdminService {
    fn respond(&self, request: Bytes, version: u16) -> BoxFuture<'static, Bytes> {
        let cluster = self.cluster.upgrade();
        Box::pin(async move {
            let response = match (cluster, decode::<AdminRequest>(&request)) {
                (None, _) => Err("the node is shutting down".to_owned()),
                (_, Err(error)) => Err(error.to_string()),
                (Some(cluster), Ok(request)) => cluster.respond(request, version).await,
            };
            encode(&response)
        })
    }
}

impl Inner {
    async fn respond(&self, request: AdminRequest, version: u16) -> Result<AdminResponse, String> {
        // The log of such a node must not serve as the source of a repair. An exchange of members would lead the peers
        // back to it, and could displace its clone too.
        if let Some(exclusion) = self.final_exclusion()
            && !matches!(request, AdminRequest::Status | AdminRequest::Report)
        {
            return Err(format!("{exclusion}: use another node"));
        }
        if let Some(refusal) = self.keyless_refusal(&request).await {
            return refusal;
        }

        match request {
            AdminRequest::Join { address, token, node_type } => {
                self.admit(Member { address, token }, node_type, version).await
            }
            AdminRequest::Status => Ok(AdminResponse::Status(self.status())),
            AdminRequest::Condition => Ok(AdminResponse::Condition(self.condition())),
            AdminRequest::TestSync => self.disks.test_sync().await.map(|()| AdminResponse::Done),
            AdminRequest::Report => self.report().map(AdminResponse::Report),
            AdminRequest::ExchangeMembers(known) => {
                self.learn_members(known)?;
                Ok(AdminResponse::Members(self.known_members()))
            }
            AdminRequest::Remove(node_id) => match self.remove(node_id).await {
                // Operators and their scripts may also remove a replaced node, which the cluster does by itself.
                Err(reason) if !self.view.has_retired(node_id) => Err(reason),
                _ => Ok(AdminResponse::Done),
            },
            AdminRequest::Transfer(shard, to) => {
                self.check_view(|| self.check_member(to)).await?;
                let data = self.data.lock().clone();
                let data = data.ok_or_else(|| "the node is starting".to_owned())?;
                data.transfer(shard, to).await.map(|()| AdminResponse::Done)
            }
            AdminRequest::Voters(voters) => self.run(Command::WantVoters(voters)).await,
            AdminRequest::Drain(node_id) => self.run(Command::Drain(node_id)).await,
            AdminRequest::Restore(node_id) => self.run(Command::Restore(node_id)).await,
            AdminRequest::Move { shard, from, to } => {
                self.run(Command::MoveShard { shard, from, to }).await
            }
            AdminRequest::Rows { shard, from } => {
                // The repair would otherwise mix two histories.
                if let Some(exclusion @ Exclusion::Diverged(_)) = self.exclusion() {
                    return Err(exclusion.to_string());
                }
                let data = self.data.lock().clone();
                let data = data.ok_or_else(|| "the node is starting".to_owned())?;
                data.rows(shard, from).await.map(AdminResponse::Rows)
            }
        }
    }

    fn report(&self) -> Result<String, String> {
        let report = self.reporter.get().and_then(|reporter| (reporter.0)());
        report.ok_or_else(|| "the node is starting or shutting down".to_owned())
    }

    async fn run(&self, command: Command) -> Result<AdminResponse, String> {
        self.execute(command).await.map(|()| AdminResponse::Done).map_err(|error| error.to_string())
    }

    fn check_member(&self, node_id: NodeId) -> Result<(), String> {
        let is_member = self.view.state().members.contains_key(&node_id);
        if is_member { Ok(()) } else { Err(Refusal::NoMember(node_id).to_string()) }
    }

    /// Returns the cluster's protocol level, or fails if it is above a new node's `version`.
    fn check_version(&self, version: u16) -> Result<u16, String> {
        let level = self.control.protocol_level().max(self.view.state().level);
        if version < level {
            return Err(format!(
                "the cluster uses version {level} of the peer protocol, but the release of the new node supports only version {version}: upgrade it first"
            ));
        }
        Ok(level)
    }

    /// Admits a node whose release supports the protocol up to `version`.
    async fn admit(
        &self,
        member: Member,
        node_type: NodeType,
        version: u16,
    ) -> Result<AdminResponse, String> {
        // The founder logs its roles before it manages its data node. A node that joined earlier would use the default roles.
        if self.data.lock().is_none() && self.view.state().catalog_revision == 0 {
            return Ok(AdminResponse::Starting);
        }

        let token = member.token;
        let command = match node_type {
            NodeType::Full => Command::Admit(member),
            NodeType::Write => Command::AdmitWriteNode(member),
        };
        let level = self.execute_checked(command, || self.check_version(version)).await?;
        let find = || {
            let state = self.view.state();
            let admitted = state.members.iter().find(|(_, member)| member.token == token);
            let node_id = admitted.map(|(node_id, _)| *node_id);
            node_id.ok_or_else(|| "the node was admitted but is no longer a member".to_owned())
        };
        let node_id = self.check_view(find).await?;
        let state = self.view.state();
        let members =
            state.members.iter().map(|(id, member)| (*id, member.address.clone())).collect();
        let (cluster, shards) = self.network.identity();
        Ok(AdminResponse::Admitted(Admission { cluster, shards, node_id, members, level }))
    }

    pub(super) fn status(&self) -> ClusterStatus {
        let state = self.view.state();
        let member = |(id, member): (&NodeId, &Member)| MemberStatus {
            node_id: *id,
            address: member.address.clone(),
            connected: self.reaches(*id),
            draining: state.draining.contains(id),
            node_type: state.node_type(*id),
        };
        let data = self.data.lock().clone();
        ClusterStatus {
            node_id: self.node_address.id,
            cluster: self.network.identity().0,
            voters: state.voters,
            members: state.members.iter().map(member).collect(),
            system: self.control.status(),
            shards: data.map_or_default(|data| data.status()),
            placement: state.placement.clone(),
            removed: *self.removed.borrow(),
        }
    }
}
