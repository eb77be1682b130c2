//! Retires a dead member after a new node has joined at its address.
//!
//! The member is first drained, and removed only after its last vote has moved. Until then, it can return with its disk
//! and complete a quorum. If an operator had drained the member, the new node is drained too.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use super::control::Command;
use super::view::Replacement;
use super::{Cluster, Inner};
use crate::replica::type_config::NodeId;

/// The interval at which the leader of the system shard looks for replaced members.
const INTERVAL: Duration = Duration::from_millis(200);

impl Cluster {
    /// Returns a dead member that this node replaces, and that still has a vote.
    pub fn replaced_voter(&self) -> Option<NodeId> {
        let inner = &self.inner;
        let has_vote = |old| inner.status().all_shards().any(|shard| shard.voters.contains(&old));
        inner.view.replacements().into_iter().find_map(|(old, replacement)| {
            let is_own = replacement.new == inner.node_address.id;
            (is_own && !inner.reaches(old) && has_vote(old)).then_some(old)
        })
    }
}

impl Inner {
    /// Runs until the cluster is closed.
    pub(super) async fn retire_replaced(self: Arc<Self>) {
        let mut stopped = self.stop.subscribe();
        let retiring = async {
            let mut reported = BTreeSet::new();
            loop {
                tokio::time::sleep(INTERVAL).await;
                for (old, replacement) in self.view.replacements() {
                    if let Err(error) = self.retire(old, replacement).await
                        && reported.insert(old)
                    {
                        tracing::warn!(
                            node = old.0,
                            error,
                            "could not remove a replaced node; retrying"
                        );
                    }
                }
            }
        };
        tokio::select! { biased;
            () = retiring => {}
            _ = stopped.wait_for(|stopped| *stopped) => {}
        }
    }

    /// Takes the next step of a replacement, if one is due and this node leads the system shard.
    async fn retire(&self, old: NodeId, replacement: Replacement) -> Result<(), String> {
        let Replacement { new, was_drained } = replacement;
        let state = self.view.state();
        if !state.members.contains_key(&old) || self.reaches(old) || !self.reaches(new) {
            return Ok(());
        }
        let status = self.status();
        if !status.system.iter().all(|shard| shard.leading) {
            return Ok(());
        }

        let can_drain =
            |node_id| !state.draining.contains(&node_id) && !state.is_needed_as_voter(node_id);
        let to_drain = if was_drained { new } else { old };
        let has_votes = status.all_shards().any(|shard| shard.voters.contains(&old));
        if can_drain(to_drain) {
            self.execute(Command::Drain(to_drain)).await.map_err(|error| error.to_string())?;
            tracing::info!("draining node {to_drain}, because node {new} replaces node {old}");
        } else if !has_votes || state.is_needed_as_voter(old) {
            // A drain is refused if the admission has raised the number of voters. The removal lowers it again.
            self.remove(old).await?;
            tracing::info!("removed node {old}, which node {new} has replaced");
        }
        Ok(())
    }
}
