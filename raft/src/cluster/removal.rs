//! Removes a member, unless the cluster still needs it.

use super::control::{Command, Refusal};
use super::{ClusterStatus, Inner};
use crate::node_type::NodeType;
use crate::replica::type_config::NodeId;

/// The remedy for a refused removal.
const ADVICE: &str = "add a replacement and drain the node first";

impl Inner {
    /// Removes a member. The error is the reason for a refusal.
    pub(super) async fn remove(&self, node_id: NodeId) -> Result<(), String> {
        let check = || self.check_removal(node_id);
        self.check_view(check).await?;
        // A node that has just joined or that lags knows outdated voters, or none.
        for (node, _) in self.nodes(&self.view.state()) {
            node.catch_up().await.map_err(|error| {
                format!("could not determine the voters of all shards ({error}): retry later")
            })?;
        }
        check()?;
        // Transfer its leaderships first, so that clients need not wait for elections.
        self.transfer_from(node_id).await;
        // A concurrent removal may have taken another voter of the same shard.
        self.execute_checked(Command::Remove(node_id), check).await
    }

    fn check_removal(&self, node_id: NodeId) -> Result<(), String> {
        // The command checks the state too, but only after the leaderships have been transferred.
        if let Err(refusal @ (Refusal::LastFullNode(_) | Refusal::TooFew(_))) =
            self.view.state().check_removal(node_id)
        {
            return Err(refusal.to_string());
        }
        let status = self.status();
        if status.shards.is_empty() {
            return Err("the node is starting".to_owned());
        }
        if status.shards.iter().any(|shard| !shard.stored && shard.voters.is_empty()) {
            return Err("this write node does not know the voters of all shards yet: retry, \
                 or use another node"
                .to_owned());
        }
        check_quorums(&status, node_id)?;
        check_promotions(&status, node_id)?;
        let reachable = status.members.iter().filter(|it| it.connected);
        let full_nodes = reachable.filter(|it| it.node_type == NodeType::Full);
        if full_nodes.map(|member| member.node_id).eq([node_id]) {
            return Err(format!(
                "cannot remove node {node_id}, which is the only reachable full node: start or add another full node first"
            ));
        }
        Ok(())
    }
}

/// Fails if a leader may be promoting `node_id` right now, in a shard that would have no quorum without it.
fn check_promotions(status: &ClusterStatus, node_id: NodeId) -> Result<(), String> {
    let mut targets = status.placement.shards.iter().chain([&status.placement.system]);
    if status.is_connected(node_id) && targets.any(|it| it.len() <= 2 && it.contains(&node_id)) {
        return Err(format!(
            "node {node_id} is becoming a voter of a shard that would lose its quorum without it: {ADVICE}"
        ));
    }
    Ok(())
}

/// Fails if a shard would lose its quorum without `node_id`.
fn check_quorums(status: &ClusterStatus, node_id: NodeId) -> Result<(), String> {
    let Some(shard) = status.shard_depending_on(node_id) else { return Ok(()) };
    let voters = shard.voters.len();
    if !status.is_connected(node_id) {
        return Err(format!(
            "a shard with {voters} voters has no quorum without the unreachable node {node_id}: retry, restart \
             the unreachable nodes, or run `rotabase recover` if their disks are lost"
        ));
    }

    let refusal = format!(
        "a shard with {voters} voters would lose its quorum without node {node_id}: {ADVICE}"
    );
    // If another voter is down, the operator probably meant that node.
    let unreachable = status.members.iter().find(|member| {
        !member.connected && member.node_id != node_id && shard.voters.contains(&member.node_id)
    });
    Err(match unreachable {
        Some(member) => {
            format!("{refusal}, or did you mean the unreachable node {}?", member.node_id)
        }
        None => refusal,
    })
}
