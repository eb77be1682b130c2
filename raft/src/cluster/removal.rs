//! Removes a member, unless the cluster still needs it.

use super::control::{Command, Refusal};
use super::{ClusterStatus, Inner};
use crate::node_type::NodeType;
use crate::replica::type_config::MachineId;

impl Inner {
    /// Removes a member. The error is the reason for a refusal.
    pub(super) async fn remove(&self, machine: MachineId) -> Result<(), String> {
        self.check_removal(machine)?;
        // A node that has just joined or that lags knows outdated voters, or none.
        for (node, _) in self.nodes(&self.view.state()) {
            node.catch_up().await.map_err(|error| {
                format!("could not determine the voters of all shards ({error}): retry later")
            })?;
        }
        self.check_removal(machine)?;
        // Transfer its leaderships first, so that clients need not wait for elections.
        self.transfer_from(machine).await;
        self.execute(Command::Remove(machine)).await.map_err(|error| error.to_string())
    }

    fn check_removal(&self, machine: MachineId) -> Result<(), String> {
        // The command checks the state too, but only after the leaderships have been transferred.
        if let Err(refusal @ (Refusal::LastFullNode(_) | Refusal::TooFew(_))) =
            self.view.state().check_removal(machine)
        {
            return Err(refusal.to_string());
        }
        let status = self.status();
        if status.shards.is_empty() {
            return Err("the node is starting".to_owned());
        }
        if status.shards.iter().any(|shard| !shard.stored && shard.voters.is_empty()) {
            return Err("this write node does not know the voters of all shards yet: retry, or use another node".to_owned());
        }
        check_quorums(&status, machine)?;
        let reachable = status.members.iter().filter(|it| it.connected);
        let full_nodes = reachable.filter(|it| it.node_type == NodeType::Full);
        if full_nodes.map(|member| member.machine).eq([machine]) {
            return Err(format!(
                "cannot remove node {machine}, which is the only reachable full node: start or add another full node first"
            ));
        }
        Ok(())
    }
}

/// Fails if a shard would lose its quorum without `machine`.
fn check_quorums(status: &ClusterStatus, machine: MachineId) -> Result<(), String> {
    let is_connected = |node: &MachineId| {
        status.members.iter().any(|member| member.machine == *node && member.connected)
    };
    let needing = status.system.iter().chain(&status.shards).find(|shard| {
        let left = shard.voters.iter().filter(|it| **it != machine && is_connected(it)).count();
        shard.voters.contains(&machine) && left * 2 <= shard.voters.len()
    });
    let Some(shard) = needing else { return Ok(()) };
    let voters = shard.voters.len();
    let refusal = format!(
        "a shard with {voters} voters would lose its quorum without node {machine}: drain the node first"
    );
    // If another voter is down, the operator probably meant that node.
    let unreachable = status.members.iter().find(|member| {
        !member.connected && member.machine != machine && shard.voters.contains(&member.machine)
    });
    Err(match unreachable {
        Some(member) => {
            format!("{refusal}, or did you mean the unreachable node {}?", member.machine)
        }
        None => refusal,
    })
}
