//! Leader announcements, from which a node learns about the shards that it does not store.
//!
//! Raft informs only a shard's replicas of its leader and membership. In a cluster with write nodes, each node therefore
//! also sends the state of the shards that it leads to all members ([`sender`]). Other clusters send no announcements.
//!
//! Announcements may be lost, late or reordered:
//!
//! - The leader with the highest term counts. It is only a routing hint, because a former leader rejects requests.
//! - The membership with the highest log index counts. Only committed memberships are announced, so it is never revoked.

mod message;
pub(crate) mod sender;

use std::collections::BTreeSet;
use std::sync::atomic::{AtomicBool, Ordering};

use openraft::async_runtime::watch::WatchReceiver;
use parking_lot::RwLock;
use rotabase_engine::domain::Domain;
use rotabase_engine::position::{LogIndex, ShardId};
use tokio::sync::watch;

#[cfg(test)]
pub(crate) use self::message::AnnouncedReplica;
pub(crate) use self::message::{Announcement, CommittedMembership, ShardAnnouncement};
use crate::node::NodeInner;
use crate::replica::type_config::{LeaderId, NodeAddress, NodeId};
use crate::shard::{Shard, ShardStatus};

/// The announcements that a node has received, and the members to which it sends its own.
#[derive(Debug)]
pub(crate) struct Announcements {
    shards: Vec<RwLock<Announced>>,
    /// Whether the cluster has write nodes.
    is_active: AtomicBool,
    /// The other members, or none if the cluster has no write node.
    recipients: watch::Sender<Vec<NodeId>>,
    /// Fires when a newer membership arrives, and when the node closes.
    memberships: watch::Sender<()>,
}

/// The newest announced state of one shard.
#[derive(Debug, Default)]
struct Announced {
    leader_id: Option<LeaderId>,
    /// The node of `leader_id`. `None` once that node has stopped announcing the shard.
    leader: Option<NodeAddress>,
    membership: Option<CommittedMembership>,
    catching_up: Vec<NodeId>,
    commit: LogIndex,
}

impl Announcements {
    pub(crate) fn new(shards: u16) -> Self {
        Self {
            shards: (0..shards).map(|_| RwLock::default()).collect(),
            is_active: AtomicBool::new(false),
            recipients: watch::Sender::new(Vec::new()),
            memberships: watch::Sender::new(()),
        }
    }

    /// Returns whether the cluster is known to have write nodes. All its members then support their messages.
    pub(crate) fn is_active(&self) -> bool {
        self.is_active.load(Ordering::Acquire)
    }

    /// Sets the members that receive this node's announcements.
    pub(crate) fn set_recipients(&self, recipients: Vec<NodeId>) {
        self.is_active.store(!recipients.is_empty(), Ordering::Release);
        if *self.recipients.borrow() != recipients {
            self.recipients.send_replace(recipients);
        }
    }

    /// Wakes the tasks that wait for announcements or recipients, so that they notice a shutdown.
    pub(crate) fn wake_all(&self) {
        self.recipients.send_modify(|_| ());
        self.memberships.send_replace(());
    }

    /// Returns a watch that fires when a shard's announced membership changes.
    pub(crate) fn membership_changes(&self) -> watch::Receiver<()> {
        self.memberships.subscribe()
    }

    /// Returns the newest committed membership that a leader has announced.
    pub(crate) fn membership(&self, shard: ShardId) -> Option<CommittedMembership> {
        self.shards[usize::from(shard.0)].read().membership.clone()
    }

    /// Returns the highest commit index that a leader has announced.
    pub(crate) fn commit(&self, shard: ShardId) -> LogIndex {
        self.shards[usize::from(shard.0)].read().commit
    }

    /// Returns the latest leadership that was announced for a shard.
    pub(crate) fn leadership(&self, shard: ShardId) -> Option<LeaderId> {
        self.shards[usize::from(shard.0)].read().leader_id
    }

    /// Records another node's announcement.
    pub(crate) fn receive(&self, announcement: &Announcement) {
        self.is_active.store(true, Ordering::Release);
        let mut has_new_membership = false;
        for (shard, known) in (0..).map(ShardId).zip(&self.shards) {
            let mut known = known.write();
            match announcement.shards.iter().find(|it| it.shard == shard) {
                Some(led) => has_new_membership |= known.update(&announcement.from, led),
                None => drop(known.leader.take_if(|leader| leader.id == announcement.from.id)),
            }
        }
        if has_new_membership {
            self.memberships.send_replace(());
        }
    }

    /// Returns a shard's announced leader and its term, unless the local replica knows of a later term.
    fn leader<D: Domain>(
        &self,
        shard: ShardId,
        here: Option<&Shard<D>>,
    ) -> Option<(NodeAddress, u64)> {
        let replica = here.and_then(|here| here.group.raft());
        let local = replica.map(|replica| replica.server_metrics().borrow_watched().vote.leader_id);
        let known = self.shards[usize::from(shard.0)].read();
        let leader_id = known.leader_id.filter(|announced| Some(*announced) >= local)?;
        Some((known.leader.clone()?, leader_id.term))
    }
}

impl Announced {
    /// Merges a leader's announcement. Returns whether it has a newer membership.
    fn update(&mut self, from: &NodeAddress, led: &ShardAnnouncement) -> bool {
        if Some(led.leader) >= self.leader_id {
            self.leader_id = Some(led.leader);
            self.leader = Some(from.clone());
            self.catching_up.clone_from(&led.catching_up);
        }
        self.commit = self.commit.max(led.commit);
        let index =
            |membership: &Option<CommittedMembership>| membership.as_ref().map(|it| it.index);
        let is_newer = index(&led.membership) > index(&self.membership);
        if is_newer {
            self.membership.clone_from(&led.membership);
        }
        is_newer
    }
}

impl<D: Domain> NodeInner<D> {
    /// Returns the node that leads a shard, if it is known and is another node. `here` is the local replica.
    pub(crate) fn remote_leader(&self, shard: ShardId, here: Option<&Shard<D>>) -> Option<NodeId> {
        let announced =
            self.announcements.is_active().then(|| self.announcements.leader(shard, here));
        let announced = announced.flatten().map(|(leader, _)| leader);
        announced.or_else(|| here?.leader_elsewhere()).map(|leader| leader.id)
    }

    /// Returns a shard's status. Announcements supply the leader and the membership where the local replica is absent
    /// or outdated.
    pub(crate) fn shard_status(&self, shard: ShardId) -> ShardStatus {
        let here = self.shard(shard);
        let absent = || ShardStatus::absent(shard, self.announcements.commit(shard));
        let mut status = here.as_ref().map_or_else(absent, |here| here.status());
        if !self.announcements.is_active() {
            return status;
        }
        if let Some((leader, term)) = self.announcements.leader(shard, here.as_deref()) {
            (status.leader, status.term) = (Some(leader), term);
        }
        let local = here.and_then(|here| here.membership_index());
        if let Some(newer) =
            self.announcements.membership(shard).filter(|it| Some(it.index) > local)
        {
            (status.voters, status.learners) = (newer.node_ids(true), newer.node_ids(false));
        }
        status
    }

    /// Returns the nodes that are still copying the log of some shard.
    pub(crate) fn nodes_catching_up(&self) -> BTreeSet<NodeId> {
        let mut nodes = BTreeSet::new();
        for (shard, known) in (0..).map(ShardId).zip(&self.announcements.shards) {
            if let Some(led) = self.shard(shard).and_then(|here| ShardAnnouncement::of(&here)) {
                nodes.extend(led.catching_up);
                continue;
            }
            let known = known.read();
            if known.leader.as_ref().is_some_and(|leader| self.transport.reaches(leader.id)) {
                nodes.extend(known.catching_up.iter().copied());
            }
        }
        nodes
    }
}

#[cfg(test)]
mod tests {
    use rotabase_engine::env::Timestamp;

    use super::*;
    use crate::cluster::control::Control;
    use crate::replica::type_config::ReplicaId;

    const SHARD: ShardId = ShardId(0);

    fn announcement(node: u32, led: Option<(u64, u64)>) -> Announcement {
        let shard = |(term, index)| ShardAnnouncement {
            shard: SHARD,
            leader: LeaderId { term, node_id: ReplicaId(u64::from(node)) },
            membership: Some(CommittedMembership { index: LogIndex(index), replicas: Vec::new() }),
            catching_up: Vec::new(),
            commit: LogIndex(index),
        };
        let from = NodeAddress { id: NodeId(node), address: String::new() };
        Announcement { from, clock: Timestamp(0), shards: led.map(shard).into_iter().collect() }
    }

    fn leader(table: &Announcements) -> Option<u32> {
        table.leader::<Control>(SHARD, None).map(|(leader, _)| leader.id.0)
    }

    #[test]
    fn late_announcement_changes_neither_leader_nor_membership() {
        let table = Announcements::new(1);
        table.receive(&announcement(2, Some((5, 40))));
        table.receive(&announcement(3, Some((4, 30))));
        table.receive(&announcement(3, None));
        assert_eq!(leader(&table), Some(2));
        assert_eq!(table.membership(SHARD).map(|it| it.index), Some(LogIndex(40)));
    }

    #[test]
    fn leader_is_unknown_after_it_stops_announcing_the_shard() {
        let table = Announcements::new(1);
        table.receive(&announcement(2, Some((5, 40))));
        table.receive(&announcement(2, None));
        table.receive(&announcement(3, Some((4, 30))));
        assert_eq!(leader(&table), None);
        table.receive(&announcement(3, Some((6, 30))));
        assert_eq!((leader(&table), table.commit(SHARD)), (Some(3), LogIndex(40)));
    }
}
