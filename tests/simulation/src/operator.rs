//! A simulated operator, who adds and removes members, moves shards and replaces hosts with lost disks. Like
//! `rotabase cluster`, it sends one request at a time to any member.

use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::Duration;

use rotabase_engine::position::ShardId;
use rotabase_raft::NodeType;
use rotabase_raft::cluster::control::ClusterState;
use rotabase_raft::cluster::voter_placement::{Placement, Voters};
use rotabase_raft::cluster::{
    AdminRequest, AdminResponse, Admission, BOOTSTRAP_NODE, Cluster, ClusterStatus, MemberStatus,
};
use rotabase_raft::type_config::NodeId;

use crate::clients::World;
use crate::host::{Host, Process, Role, Site};
use crate::random::SeededRandom;

/// The number of members at which the operator stops adding more.
const MEMBERS_MAX: usize = 5;

/// The same limit for a cluster with write nodes.
const MEMBERS_MAX_WITH_WRITE_NODES: usize = 7;

/// The number of voters per shard.
const VOTERS: usize = 3;

/// The timeout of an admin request.
const TIMEOUT: Duration = Duration::from_secs(3);

/// The number of attempts to remove a live member.
const ATTEMPTS: u32 = 3;

/// An administrative operation.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum AdminOperation {
    /// Adds a member.
    Join,
    /// Drains a member, or restores a drained one.
    Drain,
    /// Moves a shard's vote from one member to another.
    Move,
    /// Removes a member.
    Remove,
}

/// Runs one administrative operation at a time.
#[derive(Debug)]
pub(crate) struct Operator {
    world: Arc<World>,
    site: Site,
    random: SeededRandom,
    busy: AtomicBool,
    has_lost_members: AtomicBool,
    /// Whether the operator has tried to remove a member without replacing it.
    has_shrunk: AtomicBool,
}

impl Operator {
    pub(crate) fn new(world: Arc<World>, site: Site, random: SeededRandom) -> Arc<Self> {
        Arc::new(Self {
            world,
            site,
            random,
            busy: AtomicBool::new(false),
            has_lost_members: AtomicBool::new(false),
            has_shrunk: AtomicBool::new(false),
        })
    }

    /// Adds members until there are `count`, and waits until the placement has settled.
    pub(crate) async fn grow(&self, count: usize) {
        while self.members().is_empty() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
        let role = if self.world.has_write_nodes { Role::WriteNode } else { Role::Member };
        for _ in self.members().len()..count {
            self.join(role).await;
        }
        if self.world.has_write_nodes && self.random.chance(700) {
            while !matches!(self.ask(&AdminRequest::Drain(BOOTSTRAP_NODE)).await, Some(Ok(_))) {}
        }
        while !self.is_settled() {
            tokio::time::sleep(Duration::from_millis(10)).await;
        }
    }

    /// Whether an operation is in progress.
    pub(crate) fn is_busy(&self) -> bool {
        self.busy.load(Ordering::Relaxed)
    }

    /// Whether a member has lost its disk or may have been removed.
    pub(crate) fn has_lost_members(&self) -> bool {
        self.has_lost_members.load(Ordering::Relaxed)
    }

    /// Starts an operation. Returns false if another one is in progress.
    pub(crate) fn begin(self: &Arc<Self>, act: AdminOperation) -> bool {
        self.has_lost_members.fetch_or(act == AdminOperation::Remove, Ordering::Relaxed);
        let operator = Arc::clone(self);
        self.start(async move { operator.act(act).await })
    }

    /// Retires a member whose disk is lost and starts to replace it. Returns false if that is not possible now.
    pub(crate) fn lose(self: &Arc<Self>, host: &Arc<Host>) -> bool {
        !self.is_busy() && host.role.is_member() && self.replace(std::slice::from_ref(host))
    }

    /// Retires all full nodes and starts to replace them with one. Returns false unless the write nodes alone form a quorum
    /// in every shard. The cluster must be settled.
    pub(crate) fn lose_full_nodes(self: &Arc<Self>) -> bool {
        let lost = self.full_nodes();
        let Some(status) = self.statuses().into_iter().next() else { return false };
        let has_quorum = |voters: &Voters| {
            lost.iter().filter(|it| voters.contains(&it.id)).count() * 2 < voters.len()
        };
        let Placement { system, shards } = &status.placement;
        shards.iter().chain([system]).all(has_quorum) && self.replace(&lost)
    }

    /// Retires hosts of one role, and starts to remove them and to add a new one.
    fn replace(self: &Arc<Self>, hosts: &[Arc<Host>]) -> bool {
        for host in hosts {
            host.retire();
        }
        let (operator, role) = (Arc::clone(self), hosts[0].role);
        self.has_lost_members.store(true, Ordering::Relaxed);
        if let [host] = hosts
            && self.random.chance(400)
        {
            // The cluster itself removes a member after a new node has joined at its address.
            let address = host.address().address;
            return self.start(async move { drop(operator.join_at(role, address).await) });
        }

        let lost: Vec<NodeId> = hosts.iter().map(|host| host.id).collect();
        // The last full node, and a voter beside write nodes, can be removed only after its replacement has joined.
        let joins_first = self.world.has_write_nodes || self.random.chance(500);
        self.start(async move {
            if joins_first {
                tokio::time::sleep(operator.random.milliseconds(0, 2000)).await;
                operator.join(role).await;
            }
            for node_id in lost {
                while !operator.remove(node_id).await {}
            }
            if !joins_first {
                operator.join(role).await;
            }
        })
    }

    fn full_nodes(&self) -> Vec<Arc<Host>> {
        self.world.hosts().into_iter().filter(|host| host.role == Role::Member).collect()
    }

    fn start(self: &Arc<Self>, work: impl Future<Output = ()> + Send + 'static) -> bool {
        if self.busy.swap(true, Ordering::Relaxed) {
            return false;
        }
        let operator = Arc::clone(self);
        let task = async move {
            work.await;
            operator.busy.store(false, Ordering::Relaxed);
        };
        self.world.tasks.start(None, Box::pin(task));
        true
    }

    /// Returns the serving members.
    fn members(&self) -> Vec<Process> {
        let processes = self.world.member_processes();
        processes.into_iter().filter(Process::is_member).collect()
    }

    /// Whether every shard would keep its quorum after losing any one host: all members are up, agree on the
    /// placement, and each shard has enough voters.
    pub(crate) fn is_settled(&self) -> bool {
        let hosts = self.world.hosts();
        let members = hosts.iter().filter(|host| host.role.is_member()).count();
        let status = self.statuses();
        let same = |it: &ClusterStatus| {
            it.is_settled() && it.placement == status[0].placement && it.members.len() == members
        };
        let enough = |placement: &Placement| {
            let mut voters = placement.shards.iter().chain([&placement.system]);
            voters.all(|voters| voters.len() >= VOTERS)
        };
        !self.is_busy()
            && status.len() == members
            && status.iter().all(same)
            && enough(&status[0].placement)
    }

    /// Restores a drained member if a removal has left too few others to vote. A cluster without write nodes allows
    /// such a removal, and then keeps two voters per shard. Any other lack of voters is a fault, and must stay visible.
    pub(crate) async fn restore_needed_voter(&self) {
        let has_write_node = self.world.hosts().iter().any(|host| host.role == Role::WriteNode);
        if has_write_node || !self.has_shrunk.load(Ordering::Relaxed) {
            return;
        }

        let Some(status) = self.statuses().into_iter().next() else { return };
        let (drained, undrained): (Vec<_>, Vec<_>) =
            status.members.iter().partition(|member| member.draining);

        // An operation in progress may still add a member.
        if let Some(member) = drained.first()
            && undrained.len() < VOTERS
            && !self.is_busy()
        {
            self.ask(&AdminRequest::Restore(member.node_id)).await;
        }
    }

    pub(crate) fn statuses(&self) -> Vec<ClusterStatus> {
        let members = self.members();
        let clusters = members.iter().filter_map(|process| process.cluster.as_ref());
        clusters.map(Cluster::status).collect()
    }

    async fn act(&self, act: AdminOperation) {
        // A node that has just joined knows no members yet.
        let Some(status) = self.statuses().into_iter().find(|it| !it.members.is_empty()) else {
            return;
        };
        let members: Vec<NodeId> = status.members.iter().map(|member| member.node_id).collect();
        let draining = restorable_member(&status);
        let node_id = *self.random.pick(&members);
        let has_write_nodes = self.world.has_write_nodes;
        let members_max = if has_write_nodes { MEMBERS_MAX_WITH_WRITE_NODES } else { MEMBERS_MAX };
        match act {
            AdminOperation::Join if members.len() >= members_max => {}
            AdminOperation::Remove if members.len() > VOTERS => self.let_go(node_id).await,
            AdminOperation::Drain if members.len() > VOTERS => {
                let request = draining.map_or(AdminRequest::Drain(node_id), AdminRequest::Restore);
                // Ignore a rejection, which means that the cluster changed meanwhile.
                self.ask(&request).await;
            }
            AdminOperation::Move if members.len() > VOTERS => self.move_shard(&status).await,
            // The other operations need more members, so add one.
            _ if has_write_nodes && self.random.chance(700) => {
                drop(self.join(Role::WriteNode).await);
            }
            _ => drop(self.join(Role::Member).await),
        }
    }

    async fn move_shard(&self, status: &ClusterStatus) {
        let shards = &status.placement.shards;
        let at = self.random.index(shards.len());
        let Some(voters) = shards.get(at) else { return };
        let others = status.members.iter().map(|member| member.node_id);
        let others: Vec<NodeId> = others.filter(|node_id| !voters.contains(node_id)).collect();
        let voters: Vec<NodeId> = voters.iter().copied().collect();
        if others.is_empty() || voters.is_empty() {
            return;
        }
        let shard = ShardId(u16::try_from(at).expect("few"));
        let (from, to) = (*self.random.pick(&voters), *self.random.pick(&others));
        self.ask(&AdminRequest::Move { shard, from, to }).await;
    }

    /// Adds a member at a new address.
    pub(crate) async fn join(&self, role: Role) -> Arc<Host> {
        self.join_at(role, format!("host-{}", self.random.below(u64::MAX))).await
    }

    /// Adds a member, retrying until it is admitted.
    async fn join_at(&self, role: Role, address: String) -> Arc<Host> {
        let node_type = if role == Role::WriteNode { NodeType::Write } else { NodeType::Full };
        let request = AdminRequest::Join { address, token: self.random.below(u64::MAX), node_type };
        let host = loop {
            match self.ask(&request).await {
                Some(Ok(AdminResponse::Admitted(admission))) => {
                    break self.admitted(admission, role);
                }
                _ => tokio::time::sleep(Duration::from_millis(100)).await,
            }
        };

        if self.world.all_hosts().iter().any(|other| other.id == host.id) {
            self.world.history.wrong(format!("the id of node {} was assigned twice", host.id));
        }
        host.boot();
        self.world.add(Arc::clone(&host));
        host
    }

    fn admitted(&self, admission: Admission, role: Role) -> Arc<Host> {
        let Admission { node_id, members, .. } = admission;
        let members = members.into_iter().collect();
        Host::new((node_id, role), members, &self.site, self.random.split())
    }

    /// Tries to remove a member, and on success retires its host after a random delay.
    async fn let_go(&self, node_id: NodeId) {
        self.has_shrunk.store(true, Ordering::Relaxed);
        for _ in 0..ATTEMPTS {
            if self.remove(node_id).await {
                tokio::time::sleep(self.random.milliseconds(0, 2000)).await;
                self.retire(node_id);
                return;
            }
        }
    }

    /// Sends one request to remove a member. Returns whether the member is known to be removed.
    pub(crate) async fn remove(&self, node_id: NodeId) -> bool {
        match self.ask(&AdminRequest::Remove(node_id)).await {
            Some(Ok(_)) => true,
            Some(Err(refusal)) if refusal.contains("not a member") => true,
            Some(Err(_)) | None => {
                tokio::time::sleep(Duration::from_millis(100)).await;
                false
            }
        }
    }

    fn retire(&self, node_id: NodeId) {
        for gone in self.world.hosts().iter().filter(|it| it.id == node_id) {
            self.world.tasks.note(format!("node {node_id} is stopped for good"));
            gone.retire();
        }
    }

    /// Retires the hosts that the cluster state lists as removed.
    pub(crate) fn retire_removed(&self) {
        let processes = self.world.member_processes();
        let clusters = processes.iter().filter_map(|process| process.cluster.as_ref());
        let states: Vec<_> = clusters.map(Cluster::state).collect();
        for node_id in processes.iter().map(|process| process.life.node_id) {
            let left = |state: &Arc<ClusterState>| {
                state.last >= node_id && !state.members.contains_key(&node_id)
            };
            if states.iter().any(left) {
                self.retire(node_id);
            }
        }
    }

    /// Sends an admin request to a random member. Returns `None` if there is no response.
    pub(crate) async fn ask(
        &self,
        request: &AdminRequest,
    ) -> Option<Result<AdminResponse, String>> {
        let members = self.members();
        if members.is_empty() {
            tokio::time::sleep(Duration::from_millis(100)).await;
            return None;
        }
        let process = self.random.pick(&members);
        let (network, host) = (Arc::clone(&self.site.network), process.life.node_id);
        let asked = request.clone();
        let asking = async move { network.ask_as_guest(host, &asked).await };
        let asking = self.world.ask(process, asking);
        let answer = tokio::time::timeout(TIMEOUT, asking).await.ok().flatten();
        let outcome = answer.as_ref().map(|answer| answer.as_ref().map(|_| ()));
        self.world.tasks.note(format!("{request:?} to node {host}: {outcome:?}"));
        answer
    }
}

/// Returns a drained member that no later one is replacing. Restoring a replaced member would make the cluster keep
/// it, although its disk is lost.
fn restorable_member(status: &ClusterStatus) -> Option<NodeId> {
    let is_replaced = |member: &MemberStatus| {
        status.members.iter().any(|it| it.address == member.address && it.node_id > member.node_id)
    };
    status.members.iter().find(|it| it.draining && !is_replaced(it)).map(|it| it.node_id)
}
