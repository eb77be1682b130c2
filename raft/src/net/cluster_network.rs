//! The network interface that cluster management needs.
//!
//! [`Network`] implements it over TCP, and the simulation has its own implementation.

use std::fmt::Debug;
use std::sync::Arc;
use std::sync::atomic::Ordering;

use bytes::Bytes;
use openraft::base::BoxFuture;
use tokio::sync::watch;
use uuid::Uuid;

use super::handshake::Purpose;
use super::space::Space;
use super::{AdminHandler, Members, Network, Traffic, VersionConflict};
use crate::replica::type_config::NodeId;
use crate::transport::Transport;
use crate::trust::{Divergence, Exclusion};

/// This node's endpoint of the cluster network. See [`Network`].
pub trait ClusterNetwork: Debug + Send + Sync + 'static {
    /// Returns the transport of a network space. The control node and the data node each have their own.
    fn space(&self, number: u8) -> Arc<dyn Transport>;

    /// Sets the members. Only they may connect as peers, except as described in [`ClusterNetwork::admitted_up_to`].
    /// Connects to new ones and disconnects from removed ones.
    fn set_members(&self, members: Members);

    /// Records the highest node id assigned so far. A non-member whose id is not above it counts as removed. While the
    /// recorded id is below this node's own, the local member list is incomplete, so all nodes of the cluster may
    /// connect.
    fn admitted_up_to(&self, node_id: NodeId);

    /// Records that the cluster has reached a protocol level, which never falls again. A network whose nodes all run one
    /// build ignores it.
    fn raise_level(&self, _level: u16) {}

    /// Returns the running members that share no protocol version with this node.
    fn version_conflicts(&self) -> Vec<VersionConflict> {
        Vec::new()
    }

    /// Returns a watch that becomes `true` when a peer reports that this node was removed.
    fn removal_notice(&self) -> watch::Receiver<bool>;

    /// Returns whether anyone who reaches this node's address may connect.
    fn is_keyless(&self) -> bool {
        false
    }

    /// Returns the reason why this node has closed its peer links. Of several, it returns a final one.
    fn exclusion(&self) -> Option<Exclusion> {
        None
    }

    /// Stops all traffic with the members, and returns whether the kind of reason is new. The simulated network excludes
    /// no node.
    fn exclude(&self, _exclusion: Exclusion) -> bool {
        false
    }

    /// Ends the exclusions of this kind. The node connects to the members again unless another one remains.
    fn readmit(&self, _exclusion: &Exclusion) {}

    /// Returns the members that this node rejects because their logs differ from its own.
    fn divergences(&self) -> Vec<Divergence> {
        Vec::new()
    }

    /// Returns the unreachable members under whose numbers this node has met a copied directory with another log.
    fn diverged_copies(&self) -> Vec<Divergence> {
        Vec::new()
    }

    /// Returns the cluster ID and the number of data shards.
    fn identity(&self) -> (Uuid, u16);

    /// Returns whether the data connection to a node is up.
    fn reaches(&self, node_id: NodeId) -> bool;

    /// Sends an admin request to the node at `address`. Returns `None` if there is no response.
    fn ask(&self, address: String, request: Bytes) -> BoxFuture<'static, Option<Bytes>>;

    /// Returns the outgoing traffic counters.
    fn traffic(&self) -> Arc<Traffic>;

    /// Sets the handler for admin requests. Only the first call has an effect.
    fn set_admin_handler(&self, guests: Arc<dyn AdminHandler>);

    /// Closes all connections.
    fn stop(&self) -> BoxFuture<'static, ()>;
}

impl ClusterNetwork for Network {
    fn space(&self, number: u8) -> Arc<dyn Transport> {
        Arc::new(Space { number, shared: Arc::clone(&self.shared) })
    }

    fn set_members(&self, members: Members) {
        let here = self.shared.node_id;
        let others: Vec<NodeId> = members.keys().filter(|it| **it != here).copied().collect();
        *self.shared.members.write() = members;
        self.shared.links.lock().retain(|(node_id, _), link| {
            let stays = others.contains(node_id);
            if !stays {
                link.end();
            }
            stays
        });
        self.shared.link_members();
    }

    fn admitted_up_to(&self, node_id: NodeId) {
        self.shared.last.fetch_max(node_id.0, Ordering::AcqRel);
    }

    fn raise_level(&self, level: u16) {
        self.shared.peer_versions.raise_level(level);
    }

    fn version_conflicts(&self) -> Vec<VersionConflict> {
        let mut conflicts = self.shared.version_conflicts.all();
        conflicts.retain(|it| it.peer.is_some_and(|peer| self.shared.is_member(peer)));
        conflicts
    }

    fn removal_notice(&self) -> watch::Receiver<bool> {
        self.shared.removal_notice.subscribe()
    }

    fn is_keyless(&self) -> bool {
        self.shared.security.is_keyless()
    }

    fn exclusion(&self) -> Option<Exclusion> {
        self.shared.trust.exclusion()
    }

    fn exclude(&self, exclusion: Exclusion) -> bool {
        self.shared.trust.exclude(&self.shared, exclusion)
    }

    fn readmit(&self, exclusion: &Exclusion) {
        self.shared.trust.readmit(exclusion);
        self.shared.link_members();
    }

    fn divergences(&self) -> Vec<Divergence> {
        let mut found = self.shared.trust.divergences();
        found.retain(|it| self.shared.is_member(it.peer));
        found
    }

    fn diverged_copies(&self) -> Vec<Divergence> {
        let mut found = self.shared.trust.diverged_copies();
        found.retain(|it| self.shared.is_member(it.peer) && !self.reaches(it.peer));
        found
    }

    fn identity(&self) -> (Uuid, u16) {
        (self.shared.cluster, self.shared.shards)
    }

    fn reaches(&self, node_id: NodeId) -> bool {
        self.shared.live(node_id, Purpose::Data).is_some()
    }

    fn ask(&self, address: String, request: Bytes) -> BoxFuture<'static, Option<Bytes>> {
        let network = self.clone();
        Box::pin(async move { Self::ask(&network, &address, &request).await })
    }

    fn traffic(&self) -> Arc<Traffic> {
        Arc::clone(&self.shared.traffic)
    }

    fn set_admin_handler(&self, guests: Arc<dyn AdminHandler>) {
        let _ = self.shared.guests.set(guests);
    }

    fn stop(&self) -> BoxFuture<'static, ()> {
        let network = self.clone();
        Box::pin(async move { Self::stop(&network).await })
    }
}
