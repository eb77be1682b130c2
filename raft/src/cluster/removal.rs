//! Removes a member, unless the cluster still needs it.

use super::control::{Command, Refusal};
use super::{ClusterStatus, Inner};
use crate::node_type::NodeType;
use crate::replica::type_config::NodeId;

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

/// Fails if a shard would lose its quorum without `node_id`.
fn check_quorums(status: &ClusterStatus, node_id: NodeId) -> Result<(), String> {
    let is_connected = |node: &NodeId| {
        status.members.iter().any(|member| member.node_id == *node && member.connected)
    };
    let needing = status.system.iter().chain(&status.shards).find(|shard| {
        let left = shard.voters.iter().filter(|it| **it != node_id && is_connected(it)).count();
        shard.voters.contains(&node_id) && left * 2 <= shard.voters.len()
    });
    let Some(shard) = needing else { return Ok(()) };
    let voters = shard.voters.len();
    let refusal = format!(
        "a shard with {voters} voters would lose its quorum without node {node_id}: drain the node first"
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
