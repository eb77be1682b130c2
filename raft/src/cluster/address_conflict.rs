//! Takes a node out of service if it has bootstrapped a new cluster at the address of another cluster's member.
//!
//! This happens when a member's disk is lost or not mounted and the node is started without `--join`. The real cluster
//! would never see the writes that it accepts, so it must reject them once the real members contact it. Only the caller
//! of [`Cluster::watch_address_conflicts`] knows whether the data directory could result from such a mistake.

use std::sync::Arc;

use super::{BOOTSTRAP_NODE, Cluster, Inner};
use crate::net::{AddressConflict, CALLED_WITHIN};
use crate::runtime;

impl Cluster {
    /// Makes this node stop serving if another cluster contacts it as a member, unless its own cluster ever had other
    /// members. Returns after such a cluster has had time to connect.
    pub async fn watch_address_conflicts(&self) {
        if self.inner.has_had_others() {
            return;
        }
        let heeding = runtime::spawn(Arc::clone(&self.inner).watch_address_conflicts());
        self.inner.tasks.lock().push(heeding);
        let mut conflict = self.inner.network.address_conflict();
        // A timeout means that no other cluster has contacted this node so far.
        let _ = tokio::time::timeout(CALLED_WITHIN, conflict.wait_for(Option::is_some)).await;
    }

    /// Returns the conflict that took this node out of service, if any.
    pub fn address_conflict(&self) -> Option<AddressConflict> {
        self.inner.address_conflict.get().copied()
    }
}

impl Inner {
    /// Returns whether any node has joined since the cluster was bootstrapped.
    fn has_had_others(&self) -> bool {
        self.view.state().last > BOOTSTRAP_NODE || self.node_address.id != BOOTSTRAP_NODE
    }

    async fn watch_address_conflicts(self: Arc<Self>) {
        let mut conflict = self.network.address_conflict();
        let mut stopped = self.stop.subscribe();
        let conflict = tokio::select! {
            conflict = conflict.wait_for(Option::is_some) => conflict.ok().and_then(|conflict| *conflict),
            _ = stopped.wait_for(|stopped| *stopped) => None,
        };
        let Some(conflict) = conflict else { return };
        if self.has_had_others() {
            return;
        }

        if self.address_conflict.set(conflict).is_ok() {
            let own = self.network.identity().0;
            tracing::error!(
                cluster = %own,
                "{conflict}: this node was started on an empty directory without --join, so it bootstrapped a new cluster and cannot accept statements"
            );
        }
        self.retire_data();
    }

    /// Makes the data node reject statements. The control node keeps running, so that it can report the conflict.
    pub(super) fn retire_data(&self) {
        if let Some(data) = &*self.data.lock() {
            data.retire();
        }
    }
}
